//! Actions: a form is parsed, and performed through the Engine API with the user's role.

mod alerts;
mod app;
mod app_settings;
pub(crate) mod backups;
mod board;
mod board_settings;
pub(crate) mod compose;
mod devices;
pub(crate) mod files;
mod first_steps;
mod git;
mod household;
mod new_board;
mod operation;
mod selection;
mod service;
pub(crate) mod settings;
mod shares;
mod storage;
mod stores;
mod upgrade;
mod ups;

use crate::downloads::{Content, Download};
use crate::form::{Fields, Reply};
use crate::names::Names;
use crate::page::Page;
use crate::refusal::Refusal;
use client::ApiClient;
use model::AccessRole;
use model::errdefs::Error;
use std::sync::Arc;

/// The user of an action.
pub(crate) struct Context {
    pub page: Arc<Page>,
    role: AccessRole,
    /// The Engine API, with that role.
    engine: ApiClient,
    /// The names from before the action, which may remove its app.
    names: Names,
}

impl Context {
    pub fn new(page: Arc<Page>, role: AccessRole) -> Self {
        let engine = page.engine.with_role(role);
        let names = page.observer.names();
        Self {
            page,
            role,
            engine,
            names,
        }
    }

    /// Has the browser save the reply to a call under the last name of a path.
    fn download(&self, path: &str, call: management::api::Call<serde_json::Value>) -> Reply {
        self.offer(path, Content::File(call))
    }

    /// Gives out a ticket for any content.
    fn offer(&self, path: &str, content: Content) -> Reply {
        let (name, engine) = (
            path.rsplit('/').next().unwrap_or(path).to_owned(),
            self.engine.clone(),
        );
        Reply::Download(self.page.downloads.offer(Download {
            name,
            content,
            engine,
        }))
    }

    fn require(&self, least: AccessRole) -> Result<(), Error> {
        require(self.role, least)
    }
}

fn require(role: AccessRole, least: AccessRole) -> Result<(), Error> {
    match role >= least {
        true => Ok(()),
        false => Err(Error::Forbidden(format!(
            "This needs the role {least}; you have the role {role}."
        ))),
    }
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

/// Performs the action of a form that was posted to `target`. Must run to completion even if the client disconnects: half an update would
/// leave a container stopped.
///
/// # Errors
/// A mistake in the form, or the API's error.
pub(crate) async fn act(context: &Context, target: &str, form: &Fields) -> Result<Reply, Refusal> {
    let segments: Vec<&str> = target.split('/').skip(1).collect();
    match segments[..] {
        ["stack"] => Box::pin(compose::submit(context, form)).await,
        ["act", "apps"] => Box::pin(compose::remove(context, form)).await,
        ["act", "app"] => Box::pin(app::act(context, form)).await,
        ["act", "git"] => Box::pin(git::act(context, form)).await,
        ["act", "stores"] => Box::pin(stores::act(context, form)).await,
        ["act", "balance"] => Box::pin(app::balance(context, form)).await,
        ["act", "services", id] => Box::pin(service::on_service(context, id, form)).await,
        ["act", "containers", id] => Box::pin(service::on_container(context, id, form)).await,
        ["act", "updates", id] => Box::pin(operation::on_update(context, id, form)).await,
        ["act", "operations", id] => Box::pin(operation::cancel(context, id, form)).await,
        ["act", "nodes", id] => Box::pin(board::on_board(context, id, form)).await,
        ["act", "boards"] => Box::pin(board::on_cluster(context, form)).await,
        ["act", "storage"] => Box::pin(storage::on_storage(context, form)).await,
        ["act", "shares"] => Box::pin(shares::act(context, form)).await,
        ["act", "disks", id] => Box::pin(storage::on_disk(context, id, form)).await,
        ["act", "backups"] => Box::pin(backups::act(context, form)).await,
        ["act", "first-steps"] => Box::pin(first_steps::act(context, form)).await,
        ["act", "files"] => Box::pin(files::act(context, form)).await,
        ["act", "ups"] => Box::pin(ups::act(context, form)).await,
        ["act", "alerts"] => Box::pin(alerts::act(context, form)).await,
        ["act", "household"] => Box::pin(household::choose(context, form)).await,
        ["act", "devices"] => Box::pin(devices::act(context, form)).await,
        ["act", "secrets"] => Box::pin(settings::on_secrets(context, form)).await,
        ["act", "https"] => Box::pin(settings::on_https(context, form)).await,
        ["act", "contexts"] => Box::pin(settings::on_contexts(context, form)).await,
        _ => Err(form.unknown().into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_no_path() {
        assert_eq!(path("services", "a1"), Ok("/services/a1".to_owned()));
        for id in ["", "..", "a/b", "a?force=1"] {
            assert!(path("services", id).is_err(), "{id}");
        }
        assert!(path("distribution/10.0.0.1/a/json?", "a1").is_err());
    }
}
