//! What commands print while the cluster has no quorum.

use crate::terminal::table;
use client::ApiClient;
use management::api;
use model::errdefs::Error;
use model::{KnownApp, LastKnown};

/// What this board knows, if a request has failed because too few managers answer.
pub(crate) async fn explain(api_client: &ApiClient, error: &Error) -> Option<LastKnown> {
    if error.status() != 503 {
        return None;
    }
    let known = api_client.call(api::last_known()).await.ok()?;
    (known.needed > 0).then_some(known)
}

/// The diagnosis, and the way on if the boards are gone for good.
pub(crate) fn advice(known: &LastKnown) -> [String; 2] {
    let they = if known.missing.len() == 1 {
        "it is"
    } else {
        "they are"
    };
    let way_on = match known.answering.first() {
        Some(manager) => format!("run bramble takeover on {manager}"),
        None => "restore the cluster from a backup: see bramble restore --help".to_owned(),
    };
    [known.diagnosis(), format!("If {they} gone for good, {way_on}.")]
}

/// A table of the apps; nothing if this board knows none.
pub(crate) fn apps(known: &LastKnown) -> Vec<String> {
    if known.apps.is_empty() {
        return Vec::new();
    }

    let row = |app: &KnownApp| {
        let place = match app.boards.join(", ") {
            boards if boards.is_empty() => "stopped".to_owned(),
            boards if app.is_offline(&known.missing) => format!("on {boards}, offline"),
            boards => format!("on {boards}"),
        };
        [app.name.clone(), place]
    };
    table(["APP", "LAST KNOWN"], known.apps.iter().map(row).collect())
}
