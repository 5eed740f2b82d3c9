//! Actions on a service, container, board or operation: parsed from a form, and performed through the Engine API.

use crate::image::{self, Image};
use crate::object::{Object, change, to_json};
use crate::{recreate, removal};
use axum::http::Method;
use model::{Availability, NodeSpec, Service, ServiceSpec};
use serde::Deserialize;
use server::{Engine, Error, OPERATIONS};

/// A form of the page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Form {
    act: String,
    value: String,
}

impl Form {
    /// The field at which mistakes are shown, if the form has one for text.
    pub fn field(&self) -> Option<&'static str> {
        (self.act == "image").then_some("value")
    }
}

/// A change of a service's specification.
#[derive(Clone, Debug, PartialEq, Eq)]
enum SpecChange {
    Scale(u64),
    Image(Image),
    Restart,
}

impl SpecChange {
    fn read(form: &Form) -> Result<Self, Error> {
        let value = form.value.trim();
        match form.act.as_str() {
            "scale" => value
                .parse()
                .map(Self::Scale)
                .map_err(|_| Error::Invalid(format!("\"{value}\" is not a valid number of replicas."))),
            "restart" => Ok(Self::Restart),
            _ => Err(unknown(form)),
        }
    }

    fn apply(&self, spec: &mut ServiceSpec) -> Result<(), Error> {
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
        }
        Ok(())
    }

    fn done(&self, name: &str) -> String {
        match self {
            Self::Scale(0) => format!("{name} is stopped."),
            Self::Scale(1) => format!("{name} is set to 1 replica."),
            Self::Scale(replicas) => format!("{name} is set to {replicas} replicas."),
            Self::Image(image) => image.with_warning(format!("{name} is updated to {}.", image.short())),
            Self::Restart => format!("{name} is restarting."),
        }
    }
}

fn unknown(form: &Form) -> Error {
    Error::Invalid(format!("The action \"{}\" is not available here.", form.act))
}

/// An object's path in the Engine API, built from untrusted parts.
pub(crate) fn path(kind: &str, id: &str) -> Result<String, Error> {
    let is_id = !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
    match is_id && ["services", "containers", "nodes", "operations"].contains(&kind) {
        true => Ok(format!("/{kind}/{id}")),
        false => Err(Error::NotFound(
            "There is no such service, container, board or operation.".to_owned(),
        )),
    }
}

/// Performs an action on an object (`kind` as in the API's paths), and returns a message for the user. Must run to completion even if the
/// client disconnects: half an update would leave a container stopped.
///
/// # Errors
/// The API's error.
pub(crate) async fn act(engine: &Engine, kind: &str, id: &str, form: &Form) -> Result<String, Error> {
    let path = path(kind, id)?;
    match kind {
        "services" => act_on_service(engine, &path, form).await,
        "containers" => act_on_container(engine, id, form).await,
        "operations" => act_on_operation(engine, id, form).await,
        _ => act_on_board(engine, &path, form).await,
    }
}

async fn act_on_service(engine: &Engine, path: &str, form: &Form) -> Result<String, Error> {
    match form.act.as_str() {
        "remove" => {
            engine.ask(Method::DELETE, path, None).await?;
            Ok("The service is removed.".to_owned())
        }
        "remove-stack" => {
            let service: Object<ServiceSpec> = engine.get(path).await?;
            let stack = service.spec.stack();
            let stack =
                stack.ok_or_else(|| Error::Invalid("This service is not part of a stack.".to_owned()))?;
            removal::stack(engine, stack).await
        }
        "rollback" => {
            let service: Object<ServiceSpec> = engine.get(path).await?;
            let version = service.version.index;
            let path = format!("{path}/update?rollback=previous&version={version}");
            let spec = to_json(&service.spec)?;
            engine.ask(Method::POST, &path, Some(spec)).await?;
            Ok(format!(
                "{} is rolling back to its previous configuration.",
                service.spec.name
            ))
        }
        "image" => {
            let image = image::find(engine, &form.value).await?;
            let service: Service = engine.get(path).await?;
            let container = service.spec.task_template.container_spec.as_ref();
            let known = container.and_then(|container| container.image.as_deref());
            let known = known.unwrap_or_default();
            let is_same = known == image.name && known.contains('@');
            if let Some(said) =
                image.no_update(&service.spec.name, (known, service.meta.updated_at), is_same)?
            {
                return Ok(said);
            }
            change_service(engine, path, &SpecChange::Image(image)).await
        }
        _ => change_service(engine, path, &SpecChange::read(form)?).await,
    }
}

async fn change_service(engine: &Engine, path: &str, wanted: &SpecChange) -> Result<String, Error> {
    let spec = change(engine, path, |spec: &mut ServiceSpec| wanted.apply(spec)).await?;
    Ok(wanted.done(&spec.name))
}

async fn act_on_container(engine: &Engine, id: &str, form: &Form) -> Result<String, Error> {
    match form.act.as_str() {
        act @ ("start" | "stop" | "restart" | "unpause") => {
            let path = format!("/containers/{id}/{act}");
            engine.ask(Method::POST, &path, None).await?;
            Ok(match act {
                "start" | "unpause" => "The container is running.".to_owned(),
                "stop" => "The container is stopped.".to_owned(),
                _ => "The container was restarted.".to_owned(),
            })
        }
        "image" => {
            let image = image::find(engine, &form.value).await?;
            Box::pin(recreate::update(engine, id, &image)).await
        }
        "remove" => {
            let path = format!("/containers/{id}?force=1");
            engine.ask(Method::DELETE, &path, None).await?;
            Ok("The container is removed.".to_owned())
        }
        _ => Err(unknown(form)),
    }
}

async fn act_on_board(engine: &Engine, path: &str, form: &Form) -> Result<String, Error> {
    match form.act.as_str() {
        act @ ("blink" | "restart") => {
            let path = format!("/bramble{path}/{act}");
            engine.ask(Method::POST, &path, None).await?;
            Ok(match act {
                "blink" => "Its light blinks for 30 seconds.".to_owned(),
                _ => "The board is restarting. Meanwhile, its services run on other boards if possible."
                    .to_owned(),
            })
        }
        "remove" => removal::board(engine, path).await,
        "drain" => {
            set_availability(engine, path, Availability::Drain).await?;
            Ok("The board's services are moving to other boards. Services that can only run here wait until \
                 the board is active again.".to_owned())
        }
        "activate" => {
            set_availability(engine, path, Availability::Active).await?;
            Ok("The board accepts services again.".to_owned())
        }
        _ => Err(unknown(form)),
    }
}

/// The path at which the Engine API cancels an operation.
pub(crate) fn cancel_path(id: &str) -> String {
    format!("{OPERATIONS}/{id}/cancel")
}

async fn act_on_operation(engine: &Engine, id: &str, form: &Form) -> Result<String, Error> {
    if form.act != "cancel" {
        return Err(unknown(form));
    }
    engine.ask(Method::PUT, &cancel_path(id), None).await?;
    Ok("The operation is being cancelled.".to_owned())
}

async fn set_availability(engine: &Engine, path: &str, availability: Availability) -> Result<(), Error> {
    let set = |spec: &mut NodeSpec| {
        spec.availability = availability;
        Ok(())
    };
    change(engine, path, set).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(act: &str, value: &str) -> Form {
        Form {
            act: act.to_owned(),
            value: value.to_owned(),
        }
    }

    #[test]
    fn a_form_becomes_a_change_or_a_sentence() {
        assert_eq!(SpecChange::read(&form("scale", " 3 ")), Ok(SpecChange::Scale(3)));
        assert_eq!(SpecChange::read(&form("restart", "")), Ok(SpecChange::Restart));
        for (act, value) in [("scale", "-1"), ("scale", "many"), ("explode", "")] {
            assert!(SpecChange::read(&form(act, value)).is_err(), "{act} {value}");
        }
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

    #[test]
    fn an_id_is_no_path() {
        assert_eq!(path("services", "a1"), Ok("/services/a1".to_owned()));
        for id in ["", "..", "a/b", "a?force=1"] {
            assert!(path("services", id).is_err(), "{id}");
        }
        assert!(path("distribution/10.0.0.1/a/json?", "a1").is_err());
    }
}
