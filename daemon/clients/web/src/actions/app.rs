//! Actions on a whole app.

use super::{Context, backups, operation, storage};
use crate::form::{Fields, Reply};
use crate::html::whole_app::passed_over_question;
use crate::refusal::{Refusal, mistake, of_workflow};
use management::{
    Balance, ContinueWish, MoveApp, OperationSpec, ProtectApp, RestoreNoticeKind, RestoreSubject, api,
};
use model::errdefs::Error;
use model::{AccessRole, Service};
use workflows::backup::plan_restore;

pub(super) async fn act(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Deploy)?;
    let (api, name) = (context.engine.clone(), form.required("name")?);
    let is_running = match form.act() {
        "start" => true,
        "stop" => false,
        "start-mixed" => {
            api.call(management::api::start_mixed_app(name)).await?;
            true
        }
        "sleep" => {
            let after = form.optional("after");
            return Ok(Box::pin(apps::set_sleep(&api, name, after.as_deref()))
                .await?
                .into());
        }
        "save-settings" => return Box::pin(super::app_settings::save(context, form)).await,
        "check-updates" => return Ok(Box::pin(check_updates(context, name)).await?),
        "continue" | "continue-anyway" => return Box::pin(continue_elsewhere(context, form, name)).await,
        _ => {
            let started = operation::start(context, operation_of(form)?).await;
            return started.map_err(|error| mistake(error, form.is_set("to").then_some("to")));
        }
    };
    let status = apps::status(&api, name).await?;
    let status = status.ok_or_else(|| Error::NotFound(format!("There is no app {name}.")))?;
    apps::set_running(&api, &status, is_running).await?;

    let state = if is_running { "starting" } else { "stopping" };
    Ok(format!("{} is {state}.", context.names.title(name)).into())
}

/// Continues an app from the backups that the form has shown, and asks if the leader takes other backups.
async fn continue_elsewhere(context: &Context, form: &Fields, app: &str) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let seen = form.text("snapshots").split_whitespace();
    let subject = RestoreSubject::Continue(ContinueWish {
        app: app.to_owned(),
        to: form.required("to")?.into(),
        snapshots: Some(seen.map(str::to_owned).collect()),
    });
    let plan = plan_restore(&context.engine, &subject.into()).await;
    let plan = plan.map_err(of_workflow)?;

    let is_surprising = plan.has(RestoreNoticeKind::PassedOver) || plan.has(RestoreNoticeKind::Defect);
    if is_surprising && form.act() == "continue" {
        let names = &context.names;
        return Ok(Reply::Shown(passed_over_question(names, &plan.notices)));
    }

    let started = backups::carry_out(context, plan).await;
    started.map_err(|error| mistake(error, Some("to")))
}

/// Makes the proposed moves. Their fields are named `move:NUMBER:APP`, and so are sorted in order.
pub(super) async fn balance(context: &Context, form: &Fields) -> Result<Reply, Refusal> {
    context.require(AccessRole::Admin)?;
    let moves = form
        .below("move:")
        .filter_map(|(name, to)| Some(MoveApp::to_board(name.split_once(':')?.1, to.into())))
        .collect();
    Ok(operation::start(context, Balance::operation(moves)).await?)
}

async fn check_updates(context: &Context, app: &str) -> Result<Reply, Error> {
    context.require(AccessRole::Admin)?;
    let (engine, mut has_newer) = (&context.engine, false);
    let services: Vec<Service> = engine.get("/services").await?;
    for service in services
        .iter()
        .filter(|service| service.app() == app && !service.spec.is_job())
        .filter(|service| {
            service
                .spec
                .labels
                .get(model::UPDATE_LABEL)
                .is_none_or(|mode| mode != "off")
        })
    {
        let status = engine.call(api::check_image(service.id.as_str())).await?;
        if let Some(error) = status.check.and_then(|check| check.error) {
            return Err(Error::Unavailable(format!(
                "Checking {} failed: {error}",
                context.names.member(&status.name)
            )));
        }
        has_newer |= status.updates.newer.is_some();
    }

    let app = context.names.title(app);
    Ok(match has_newer {
        true => format!("{app} has an update.").into(),
        false => format!("No update of {app} was found.").into(),
    })
}

/// The form of a recovery has the backups that the user saw.
fn operation_of(form: &Fields) -> Result<OperationSpec, Refusal> {
    let app = form.required("name")?.to_owned();
    Ok(match form.act() {
        "move" => {
            let (to, disk) = storage::destination(form)?;
            OperationSpec::MoveApp(MoveApp {
                app,
                to,
                disk,
                same_folders: false,
            })
        }
        "protect" => {
            let given = form.below("size:").filter(|(_, size)| !size.trim().is_empty());
            let sizes = given.map(|(volume, size)| (volume.to_owned(), format!("{}g", size.trim())));
            OperationSpec::ProtectApp(ProtectApp {
                app,
                sizes: sizes.collect(),
            })
        }
        _ => return Err(form.unknown().into()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_sizes_that_were_typed_are_sent() {
        let spec = operation_of(&Fields::parse(b"act=protect&name=shop&size:db=8&size:files="));
        let expected = ProtectApp {
            app: "shop".to_owned(),
            sizes: [("db".to_owned(), "8g".to_owned())].into(),
        };
        assert_eq!(spec, Ok(OperationSpec::ProtectApp(expected)));
    }
}
