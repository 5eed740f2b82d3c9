//! Starting and cancelling operations, and those that update an app.

use super::{Context, path};
use crate::form::{Fields, Reply};
use crate::object::to_json;
use crate::place::link;
use crate::refusal::Refusal;
use axum::http::Method;
use model::errdefs::Error;
use model::{
    AccessRole, IMAGE_UPDATES_ROUTE, ImageUpdateStatus, OPERATIONS_ROUTE, OperationId, OperationSpec,
    RestoreApp, UpdateApp,
};

/// Starts an operation, and leads to its progress.
pub(super) async fn start(context: &Context, spec: OperationSpec) -> Result<Reply, Error> {
    let id = OperationId::generate(&mut rand::rng());
    let path = format!("{OPERATIONS_ROUTE}/{id}");
    context
        .engine
        .ask(Method::PUT, &path, Some(to_json(&spec)?))
        .await?;
    let message = "Started. The cluster carries on if you leave this page.";
    Ok(Reply::Go(
        message.to_owned(),
        link(&["activity", "operation", id.as_str()]),
    ))
}

pub(super) async fn cancel(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    if form.act() != "cancel" {
        return Err(form.unknown().into());
    }
    let path = format!("/bramble{}/cancel", path("operations", id)?);
    context.engine.ask(Method::PUT, &path, None).await?;
    Ok("The operation is being cancelled.".into())
}

/// Acts on a service that follows its image's tag. The form has the digest that the user saw.
pub(super) async fn on_update(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    path("services", id)?;
    let (engine, path) = (&context.engine, format!("{IMAGE_UPDATES_ROUTE}/{id}"));
    let (service, digest) = (id.into(), form.text("digest").to_owned());
    let spec = match form.act() {
        "install" => OperationSpec::UpdateApp(UpdateApp {
            service,
            digest,
            is_of_whole_app: true,
        }),
        "restore" => {
            let app: ImageUpdateStatus = engine.get(&path).await?;
            let volumes = app
                .updates
                .failure
                .map(|failure| failure.volumes())
                .unwrap_or_default();
            OperationSpec::RestoreApp(RestoreApp {
                service,
                digest,
                volumes,
                ..RestoreApp::default()
            })
        }
        "dismiss" => {
            engine.ask(Method::PUT, &format!("{path}/dismiss"), None).await?;
            return Ok("The app keeps its data.".into());
        }
        _ => return Err(form.unknown().into()),
    };
    Ok(start(context, spec).await?)
}
