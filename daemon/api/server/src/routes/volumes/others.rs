//! Questions about volumes that all other boards answer for themselves.

use crate::http::Query;
use crate::state::ApiState;
use crate::{Error, engine_client};
use model::{Node, Protocol, Volume};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use spec::ServiceReferences;
use std::time::Duration;

/// For another board to look at all files of its volumes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A board's answer to `GET /system/df`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Usage {
    volumes: Vec<Volume>,
}

/// A board's answer to `POST /volumes/prune`.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Pruned {
    pub volumes_deleted: Option<Vec<String>>,
    pub space_reclaimed: i64,
}

/// Answers in JSON of the other boards that `is_asked` is true of; without those that do not answer.
async fn ask_others<T: DeserializeOwned>(
    state: &ApiState,
    is_asked: impl Fn(&Node) -> bool,
    method: &str,
    path: &str,
) -> Vec<T> {
    let answers = engine_client::ask_those(&*state.backend, is_asked, method, path, TIMEOUT).await;
    let answers = answers.into_iter();
    answers.filter_map(|(_, answer)| answer.ok()).collect()
}

/// Has all other boards remove volumes that nobody uses. `all`: also volumes with names. A board of an earlier release is left out if it
/// would remove a volume that a service refers to.
pub(super) async fn prune(
    state: &ApiState,
    query: &Query,
    all: bool,
    references: &ServiceReferences,
) -> Result<Vec<Pruned>, Error> {
    let filters = query.text("filters").filter(|text| *text != "null");
    let filters = filters.unwrap_or("{}");
    let mut filters: Map<String, Value> =
        serde_json::from_str(filters).map_err(|error| Error::Invalid(format!("invalid filters: {error}")))?;
    // Without the client's version of the API: they answer with the newest.
    filters.insert("all".to_owned(), json!([all.to_string()]));
    let path = form_urlencoded::Serializer::new("/volumes/prune?".to_owned())
        .append_pair("filters", &Value::Object(filters).to_string())
        .finish();
    let mut at_risk = state.containers.volumes().await?;
    at_risk.retain(|one| (all || one.volume.is_anonymous()) && references.has_volume(&one.volume.name));
    let is_asked = |node: &Node| {
        let mut boards = at_risk.iter().filter_map(|one| one.node.as_ref());
        node.protocol() >= Protocol::V2 || !boards.any(|board| board.id == node.id)
    };
    Ok(ask_others(state, is_asked, "POST", &path).await)
}

/// Volumes of the other boards with their sizes (`docker system df`).
pub(crate) async fn usage(state: &ApiState) -> Vec<Volume> {
    let shown: Vec<Usage> = ask_others(state, |_| true, "GET", "/system/df?type=volume").await;
    shown.into_iter().flat_map(|usage| usage.volumes).collect()
}
