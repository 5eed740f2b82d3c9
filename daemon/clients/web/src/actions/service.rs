//! Actions on a service or a container.

use super::{Context, path};
use crate::form::{Fields, Reply};
use crate::image::{self, Image};
use crate::names::Names;
use crate::place::link;
use crate::refusal::{Refusal, at, mistake};
use crate::{consent, recreate, start};
use axum::http::Method;

use model::errdefs::{Error, Reason};
use model::{Service, ServiceSpec, UPDATE_LABEL};
use spec::owner_settings::{self, REACH_LABEL};
use spec::{ROUTE_LABEL, SIGN_IN_LABEL};

/// Tries of a change that conflicts with another user's.
pub(super) const TRIES: usize = 5;

/// A change of a service's specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SpecChange {
    Scale(u64),
    Image(Image),
    Restart,
    Rollback,
    Environment(Vec<String>),
    /// Closes the ports that lead past the sign-in.
    ClosePorts,
    /// Sets the paths that backups include, and those that they exclude.
    BackupScope(Option<String>, Option<String>),
    /// Sets a label, or removes it.
    Label(&'static str, Option<String>),
    /// The same for a label of the containers.
    ContainerLabel(&'static str, Option<String>),
}

impl SpecChange {
    fn read(form: &Fields) -> Result<Self, Refusal> {
        match form.act() {
            "scale" => Ok(Self::Scale(form.number("value", 0..=u16::MAX)?.into())),
            "restart" => Ok(Self::Restart),
            "rollback" => Ok(Self::Rollback),
            "environment" => {
                let lines = form.raw("value").lines().filter(|line| !line.trim().is_empty());
                let variables = lines.map(|line| start::variable(line.trim_start()).map(str::to_owned));
                Ok(Self::Environment(
                    variables.collect::<Result<_, _>>().map_err(at("value"))?,
                ))
            }
            "backup-scope" => Ok(Self::BackupScope(
                form.optional("include"),
                form.optional("exclude"),
            )),
            "close-ports" => Ok(Self::ClosePorts),
            "route" => Ok(Self::Label(ROUTE_LABEL, form.optional("value"))),
            "sign-in" => Ok(Self::Label(SIGN_IN_LABEL, form.optional("value"))),
            "reach" => Ok(Self::Label(
                REACH_LABEL,
                form.is_set("value").then(|| "internet".to_owned()),
            )),
            "updates" => Ok(Self::Label(UPDATE_LABEL, form.optional("value"))),
            _ => Err(form.unknown().into()),
        }
    }

    pub(super) fn apply(&self, spec: &mut ServiceSpec) -> Result<(), Error> {
        let nothing = || Error::Invalid("This service cannot be changed in this way.".to_owned());
        match self {
            Self::Scale(replicas) => {
                let mode = spec.mode.replicated.as_mut().ok_or_else(nothing)?;
                mode.replicas = Some(*replicas);
            }
            Self::Image(image) => {
                let is_given = image.give_to(&mut spec.task_template);
                is_given.then_some(()).ok_or_else(nothing)?;
            }
            Self::Restart => spec.task_template.force_update += 1,
            Self::Rollback => {}
            Self::Environment(variables) => {
                let container = spec.task_template.container_spec.as_mut().ok_or_else(nothing)?;
                container.env = Some(variables.clone()).filter(|all| !all.is_empty());
            }
            Self::BackupScope(included, excluded) => {
                let container = spec.task_template.container_spec.as_mut().ok_or_else(nothing)?;
                owner_settings::set_container_label(container, spec::INCLUDE_LABEL, included.as_ref());
                owner_settings::set_container_label(container, spec::EXCLUDE_LABEL, excluded.as_ref());
            }
            Self::ContainerLabel(name, value) => {
                let container = spec.task_template.container_spec.as_mut().ok_or_else(nothing)?;
                owner_settings::set_container_label(container, name, value.as_ref());
            }
            Self::ClosePorts => {
                let exposure = spec::PortExposure::of(spec);
                spec::close_ports(spec, |port| exposure.is_bypass(port));
            }
            Self::Label(name, Some(value)) => drop(spec.labels.insert((*name).to_owned(), value.clone())),
            Self::Label(name, None) => drop(spec.labels.remove(*name)),
        }
        Ok(())
    }

    /// The spec that a service would get.
    fn result(&self, service: &Service) -> Result<ServiceSpec, Error> {
        if let (Self::Rollback, Some(previous)) = (self, &service.previous_spec) {
            return Ok(previous.clone());
        }
        let mut spec = service.spec.clone();
        self.apply(&mut spec)?;
        owner_settings::note(&service.spec, &mut spec);
        Ok(spec)
    }

    fn done(&self, names: &Names, spec: &ServiceSpec) -> String {
        let name = names.member(&spec.name);
        match self {
            Self::Scale(0) => format!("{name} is stopped."),
            Self::Scale(1) => format!("{name} is set to 1 replica."),
            Self::Scale(replicas) => format!("{name} is set to {replicas} replicas."),
            Self::Image(image) => image.with_warning(format!("{name} is updated to {}.", image.short())),
            Self::Restart => format!("{name} is restarting."),
            Self::Rollback => format!("{name} is rolling back to its previous configuration."),
            Self::Environment(_) => {
                format!("The variables of {name} are saved. It restarts if they have changed.")
            }
            Self::BackupScope(..) => {
                format!("The paths count from the next backup on. {name} restarts if they have changed.")
            }
            Self::Label(ROUTE_LABEL, _) => format!("The address of {name} is saved."),
            Self::ClosePorts => format!("No port of {name} leads past its sign-in now."),
            Self::Label(SIGN_IN_LABEL | REACH_LABEL, _) => format!(
                "The setting of {name} is saved.{}",
                crate::port_notes::open_ports(spec)
            ),
            Self::Label(..) | Self::ContainerLabel(..) => format!("The setting of {name} is saved."),
        }
    }
}

/// The field at which mistakes are shown, if the action has one for text.
fn field(form: &Fields) -> Option<&'static str> {
    ["image", "route", "environment"]
        .contains(&form.act())
        .then_some("value")
}

pub(super) async fn on_service(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, path) = (&context.engine, path("services", id)?);
    let done = match form.act() {
        "remove" => {
            engine.ask(Method::DELETE, &path, None).await?;
            return Ok(Reply::Go("The service is removed.".to_owned(), link(&["apps"])));
        }
        "image" => Box::pin(set_image(context, &path, form)).await,
        _ => {
            Box::pin(change_service(
                context,
                &path,
                &SpecChange::read(form)?,
                form.agreed(),
            ))
            .await
        }
    };
    done.map_err(|error| mistake(error, field(form)))
}

async fn set_image(context: &Context, path: &str, form: &Fields) -> Result<Reply, Error> {
    let engine = &context.engine;
    let image = image::find(engine, form.raw("value")).await?;
    let service: Service = engine.get(path).await?;
    let known = service.spec.image();
    let is_same = known == image.name && known.contains('@');
    match image.no_update(
        &context.names.member(&service.spec.name),
        (known, service.meta.updated_at),
        is_same,
    )? {
        Some(said) => Ok(said.into()),
        None => {
            Box::pin(change_service(
                context,
                path,
                &SpecChange::Image(image),
                form.agreed(),
            ))
            .await
        }
    }
}

/// Has the leader review a change, and then asks the user or makes the change. Only the reviewed version of the service is changed.
async fn change_service(
    context: &Context,
    path: &str,
    wanted: &SpecChange,
    agreed: Option<&str>,
) -> Result<Reply, Error> {
    let Context { engine, names, .. } = context;
    let mut retries = 1..TRIES;
    loop {
        let service: Box<Service> = engine.get(path).await?;
        let spec = Box::new(wanted.result(&service)?);
        let mut consequences = Box::pin(apps::review_service(engine, Some(&*service), &spec)).await?;
        if let Some(question) = consent::question(names, &consequences, agreed) {
            return Ok(question);
        }
        // A browser has shown the risks in its question.
        consequences.retain(|one| agreed.is_none() || one.verdict == management::Verdict::Update);
        let (query, body) = match wanted {
            SpecChange::Rollback => ("rollback=previous&", serde_json::to_value(&service.spec)),
            _ => ("", serde_json::to_value(&*spec)),
        };
        let update = format!("{path}/update?{query}version={}", service.meta.version.index);
        match engine
            .ask(Method::POST, &update, Some(body.map_err(Error::internal)?))
            .await
        {
            // After another user's change, a rollback would undo that change.
            Err(error)
                if error.is(Reason::OutOfSequence)
                    && *wanted != SpecChange::Rollback
                    && retries.next().is_some() => {}
            answer => {
                return answer.map(|_| consent::told(names, wanted.done(names, &spec), &consequences).into());
            }
        }
    }
}

pub(super) async fn on_container(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    let (engine, path) = (&context.engine, path("containers", id)?);
    match form.act() {
        act @ ("start" | "stop" | "restart" | "unpause") => {
            engine.ask(Method::POST, &format!("{path}/{act}"), None).await?;
            Ok(Reply::from(match act {
                "start" | "unpause" => "The container is running.",
                "stop" => "The container is stopped.",
                _ => "The container was restarted.",
            }))
        }
        "image" => {
            let refusal = |error| mistake(error, field(form));
            let image = image::find(engine, form.raw("value")).await.map_err(refusal)?;
            Box::pin(recreate::update(engine, id, &image, form.agreed()))
                .await
                .map_err(refusal)
        }
        "remove" => {
            engine
                .ask(Method::DELETE, &format!("{path}?force=1"), None)
                .await?;
            Ok(Reply::Go("The container is removed.".to_owned(), link(&["apps"])))
        }
        _ => Err(form.unknown().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(act: &str, value: &str) -> Fields {
        Fields::parse(format!("act={act}&value={value}").as_bytes())
    }

    #[test]
    fn a_form_becomes_a_change_or_a_sentence() {
        assert_eq!(SpecChange::read(&form("scale", " 3 ")), Ok(SpecChange::Scale(3)));
        assert_eq!(SpecChange::read(&form("restart", "")), Ok(SpecChange::Restart));
        for (act, value) in [
            ("scale", "-1"),
            ("scale", "many"),
            ("explode", ""),
            ("environment", "COLOUR"),
        ] {
            assert!(SpecChange::read(&form(act, value)).is_err(), "{act} {value}");
        }
    }

    #[test]
    fn the_form_of_the_backups_sets_and_clears_container_labels() {
        let mut service: ServiceSpec = serde_json::from_value(serde_json::json!({
            "Name": "web",
            "TaskTemplate": { "ContainerSpec": { "Labels": { "bramble.backup.exclude": "/cache" } } },
        }))
        .unwrap();
        let form = Fields::parse(b"act=backup-scope&include=/photos&exclude=");
        SpecChange::read(&form).unwrap().apply(&mut service).unwrap();
        let labels = service.task_template.container_spec.unwrap().labels.unwrap();
        assert_eq!(
            Vec::from_iter(labels),
            [(spec::INCLUDE_LABEL.to_owned(), "/photos".to_owned())]
        );
    }

    #[test]
    fn a_change_touches_what_it_is_about() {
        let mut spec: ServiceSpec = serde_json::from_value(serde_json::json!({
            "Name": "web", "Mode": { "Replicated": { "Replicas": 1 } },
            "TaskTemplate": { "ContainerSpec": { "Image": "nginx:1.10" } },
        }))
        .unwrap();
        for change in [
            SpecChange::Scale(3),
            SpecChange::Image(Image {
                name: "nginx:1.11".to_owned(),
                ..Image::default()
            }),
            SpecChange::Restart,
        ] {
            change.apply(&mut spec).unwrap();
        }
        assert_eq!((spec.replicas(), spec.task_template.force_update), (Some(3), 1));
        let container = spec.task_template.container_spec.unwrap();
        assert_eq!(container.image.as_deref(), Some("nginx:1.11"));
        let global = &mut ServiceSpec::default();
        assert!(SpecChange::Scale(3).apply(global).is_err());
    }
}
