//! Starting and cancelling operations, and those that update an app.

use super::{Context, path};
use crate::form::{Fields, Reply};
use crate::place::link;
use crate::refusal::Refusal;
use management::api;
use management::{ImageUpdateStatus, OperationSpec, RestoreApp, UpdateApp};
use model::errdefs::Error;
use model::{AccessRole, OperationId};

/// Starts an operation, and leads to its progress.
pub(super) async fn start(context: &Context, spec: OperationSpec) -> Result<Reply, Error> {
    let id = OperationId::generate(&mut rand::rng());
    context
        .engine
        .call(api::start_operation(id.as_str(), &spec))
        .await?;
    Ok(started(&id))
}

/// Leads to the progress of an operation that has begun.
pub(super) fn started(id: &OperationId) -> Reply {
    let message = "Started. The cluster carries on if you leave this page.";
    Reply::Go(message.to_owned(), link(&["activity", "operation", id.as_str()]))
}

pub(super) async fn cancel(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    if form.act() != "cancel" {
        return Err(form.unknown().into());
    }
    path("operations", id)?;
    context.engine.call(api::cancel_operation(id)).await?;
    Ok("The operation is being cancelled.".into())
}

/// Acts on a service that follows its image's tag. The form has the digest that the user saw.
pub(super) async fn on_update(context: &Context, id: &str, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    path("services", id)?;
    let engine = &context.engine;
    let (service, digest) = (id.into(), form.text("digest").to_owned());
    let spec = match form.act() {
        "install" => {
            let warning = engine.call(api::image_update(id)).await?.warning;
            if let Some(question) = crate::consent::ask(warning.as_slice(), false, form.agreed()) {
                return Ok(question);
            }
            OperationSpec::UpdateApp(UpdateApp {
                service,
                digest,
                is_of_whole_app: true,
                skips_backup: false,
            })
        }
        "restore" => {
            let app: ImageUpdateStatus = engine.call(api::image_update(id)).await?;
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
            engine.call(api::dismiss_update(id)).await?;
            return Ok("The app keeps its data.".into());
        }
        _ => return Err(form.unknown().into()),
    };
    Ok(start(context, spec).await?)
}
