//! Saves an app's settings: all edits of its services in one reviewed transaction, or none.

use super::Context;
use super::service::{SpecChange, TRIES};
use crate::app_settings::{Edit, Setting, variables};
use crate::form::{Fields, Reply};
use crate::html::app_settings::mistakes;
use crate::names::Names;
use crate::refusal::Refusal;
use crate::{consent, image, port_notes, start};
use axum::http::Method;
use client::ApiClient;
use management::diagnosis::readable;
use management::{
    Consequence, DeployedService, Deployment, DeploymentRemark, DeploymentReview, ServiceRevision, Verdict,
    api,
};
use model::errdefs::{Error, Reason};
use model::{AccessRole, Service, ServiceSpec, UPDATE_LABEL};
use spec::owner_settings::{self, REACH_LABEL};

/// A valid edit, with the service that it changes.
#[derive(Clone)]
struct Step<'a> {
    edit: &'a Edit,
    service: &'a Service,
    change: SpecChange,
}

pub(super) async fn save(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Deploy)?;
    let (app, edits) = (form.required("name")?, Edit::all(form));
    if edits.is_empty() && !has_git_edits(form) {
        return Ok("Nothing was changed.".into());
    }
    let mut retries = 1..TRIES;
    loop {
        match Box::pin(try_to_save(context, app, &edits, form)).await {
            // A service has changed since it was read.
            Err(error)
                if (error.is(Reason::OutOfSequence) || error.status() == 409) && retries.next().is_some() => {
            }
            reply => return Ok(reply?),
        }
    }
}

fn has_git_edits(form: &Fields) -> bool {
    form.has("was:automatic") || form.has("was:token")
}

/// The Git settings are a request of their own. The leader can't review that request, so it comes before the services' reviewed change.
async fn save_git(context: &Context, app: &str, form: &Fields) -> Result<(), Error> {
    if has_git_edits(form) {
        context.require(AccessRole::Admin)?;
        Box::pin(super::git::save(context, app, form)).await?;
    }
    Ok(())
}

async fn try_to_save(context: &Context, app: &str, edits: &[Edit], form: &Fields) -> Result<Reply, Error> {
    let (engine, agreed) = (&context.engine, form.agreed());
    let mut services: Vec<Service> = engine.get("/services").await?;
    services.retain(|service| service.app() == app);
    let (mut steps, mut wrong) = (Vec::new(), Vec::new());
    for edit in edits {
        let gone = || {
            let name = context.names.member(&edit.service);
            Error::NotFound(format!("Nothing was saved: {name} was removed."))
        };
        let service = services
            .iter()
            .find(|one| one.spec.name == edit.service)
            .ok_or_else(gone)?;
        match Box::pin(change_of(engine, edit, &service.spec)).await {
            Ok(change) => steps.push(Step {
                edit,
                service,
                change,
            }),
            Err(error) => wrong.push((edit.field(), readable(error.to_string(), error.reason()))),
        }
    }
    if !wrong.is_empty() {
        return Ok(Reply::Shown(mistakes(&wrong)));
    }
    // After a lost reply, a second update would replace the spec that "Undo the last change" goes back to.
    steps.retain(|step| step.edit.setting.value(&step.service.spec) != step.edit.typed);
    if steps.is_empty() {
        save_git(context, app, form).await?;
        return Ok("The settings are saved.".into());
    }
    let reviewed = Box::pin(review(engine, &steps)).await?;
    if let Some(refusal) = reviewed.refusal {
        let field = Box::pin(refused_field(engine, &steps, &refusal)).await;
        let text = readable(refusal.text, None);
        return Ok(Reply::Shown(mistakes(&[(field.unwrap_or_default(), text)])));
    }
    let mut consequences = reviewed.consequences.unwrap_or_default();
    if let Some(question) = consent::question_with(
        &context.names,
        conflicts(&context.names, &steps),
        &consequences,
        agreed,
    ) {
        return Ok(question);
    }
    let deployment = Deployment {
        agreed: Some(consequences.iter().map(Consequence::key).collect()),
        ..deployment_of(&steps)?
    };
    save_git(context, app, form).await?;
    Box::pin(commit(engine, &deployment)).await?;
    // A browser has shown the risks in its question.
    consequences.retain(|one| agreed.is_none() || one.verdict == Verdict::Update);
    Ok(consent::told(
        &context.names,
        saved(&context.names, &steps, &deployment),
        &consequences,
    )
    .into())
}

async fn change_of(engine: &ApiClient, edit: &Edit, current: &ServiceSpec) -> Result<SpecChange, Error> {
    let value = (!edit.typed.is_empty()).then(|| edit.typed.clone());
    Ok(match edit.setting {
        Setting::Route => SpecChange::Label(spec::ROUTE_LABEL, value),
        Setting::SignIn => SpecChange::Label(spec::SIGN_IN_LABEL, value),
        Setting::Reach => SpecChange::Label(REACH_LABEL, value.map(|_| "internet".to_owned())),
        Setting::Image => SpecChange::Image(image::find(engine, &edit.typed).await?),
        Setting::Updates => SpecChange::Label(UPDATE_LABEL, value),
        Setting::Replicas => {
            let replicas = edit.typed.parse::<u16>();
            SpecChange::Scale(
                replicas
                    .map_err(|_| Error::invalid("Enter a number from 0 to 65535."))?
                    .into(),
            )
        }
        Setting::Environment => {
            let (all, known) = (edit.merged_variables(current), variables(current));
            for line in all.iter().filter(|line| !known.contains(&line.as_str())) {
                start::variable(line)?;
            }
            SpecChange::Environment(all)
        }
        Setting::Include => SpecChange::ContainerLabel(spec::INCLUDE_LABEL, value),
        Setting::Exclude => SpecChange::ContainerLabel(spec::EXCLUDE_LABEL, value),
    })
}

fn conflicts(names: &Names, steps: &[Step<'_>]) -> Vec<String> {
    steps
        .iter()
        .filter_map(|step| step.edit.conflict(names, &step.service.spec))
        .collect()
}

/// The new specs. The deployment has no version, as the app's file stays the same.
fn deployment_of(steps: &[Step<'_>]) -> Result<Deployment, Error> {
    let mut deployment = Deployment::default();
    for own in steps.chunk_by(|a, b| a.service.id == b.service.id) {
        let service = own[0].service;
        let mut spec = service.spec.clone();
        for step in own {
            step.change.apply(&mut spec)?;
        }
        owner_settings::note(&service.spec, &mut spec);
        let replaces = Some(ServiceRevision {
            id: service.id.clone(),
            version: service.meta.version,
        });
        deployment.services.push(DeployedService { replaces, spec });
    }
    Ok(deployment)
}

async fn review(engine: &ApiClient, steps: &[Step<'_>]) -> Result<DeploymentReview, Error> {
    let deployment = deployment_of(steps)?;
    if let ([only], [step, ..]) = (deployment.services.as_slice(), steps) {
        return Box::pin(apps::check_service(engine, Some(step.service), &only.spec)).await;
    }
    engine.call(api::check_deployment(&deployment)).await
}

/// A single service takes Docker's route.
async fn commit(engine: &ApiClient, deployment: &Deployment) -> Result<(), Error> {
    let [
        DeployedService {
            replaces: Some(seen),
            spec,
        },
    ] = deployment.services.as_slice()
    else {
        return engine.call(api::deploy(deployment)).await;
    };
    let path = format!("/services/{}/update?version={}", seen.id, seen.version.index);
    let body = serde_json::to_value(spec).map_err(Error::internal)?;
    engine.ask(Method::POST, &path, Some(body)).await.map(drop)
}

/// The leader names no field. The field at fault is the first one without whose edit the refusal goes away.
async fn refused_field(engine: &ApiClient, steps: &[Step<'_>], refusal: &DeploymentRemark) -> Option<String> {
    for (index, step) in steps.iter().enumerate() {
        if refusal
            .service
            .as_ref()
            .is_some_and(|name| *name != step.edit.service)
        {
            continue;
        }
        let mut others = steps.to_vec();
        others.remove(index);
        let remaining = match others.is_empty() {
            true => None,
            false => Box::pin(review(engine, &others)).await.ok()?.refusal,
        };
        if remaining.is_none_or(|other| other.text != refusal.text) {
            return Some(step.edit.field());
        }
    }
    None
}

/// The message, with what the owner should know about new images and open ports.
fn saved(names: &Names, steps: &[Step<'_>], deployment: &Deployment) -> String {
    let mut text = "The settings are saved.".to_owned();
    for step in steps {
        if let SpecChange::Image(image) = &step.change {
            text = image.with_warning(format!(
                "{text} {} is updated to {}.",
                names.member(&step.edit.service),
                image.short()
            ));
        }
    }
    for DeployedService { spec, .. } in &deployment.services {
        let mut own = steps.iter().filter(|step| step.edit.service == spec.name);
        if own.any(|step| matches!(step.edit.setting, Setting::SignIn | Setting::Reach)) {
            text.push_str(&port_notes::open_ports(spec));
        }
    }
    text
}
