//! Questions about volumes that all other boards answer for themselves.

use crate::Error;
use crate::peers::Call;
use crate::peers::calls::{self, PrunedVolumes};
use crate::state::ApiState;
use httpd::Query;
use model::{Node, Protocol, Volume};
use serde_json::json;
use spec::ServiceReferences;
use std::time::Duration;

/// For another board to look at all files of its volumes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The replies of the other nodes that pass the filter. Nodes that fail are left out.
async fn replies<T>(state: &ApiState, filter: impl Fn(&Node) -> bool, call: Call<T>) -> Vec<T> {
    let replies = state.peers().call_all(filter, call, TIMEOUT).await;
    replies.into_iter().filter_map(|(_, reply)| reply.ok()).collect()
}

/// Has all other boards remove volumes that nobody uses. `all`: also volumes with names. A board of an earlier release is left out if it
/// would remove a volume that a service refers to.
pub(super) async fn prune(
    state: &ApiState,
    query: &Query,
    all: bool,
    references: &ServiceReferences,
) -> Result<Vec<PrunedVolumes>, Error> {
    let mut filters = query.raw_filters()?;
    // Without the client's version of the API: they answer with the newest.
    filters.insert("all".to_owned(), json!([all.to_string()]));
    let mut at_risk = state.containers.volumes().await?;
    at_risk.retain(|one| (all || one.volume.is_anonymous()) && references.has_volume(&one.volume.name));
    let is_asked = |node: &Node| {
        let mut boards = at_risk.iter().filter_map(|one| one.node.as_ref());
        node.protocol() >= Protocol::V2 || !boards.any(|board| board.id == node.id)
    };
    Ok(replies(state, is_asked, calls::prune_volumes(filters)).await)
}

/// Volumes of the other boards with their sizes (`docker system df`).
pub(crate) async fn usage(state: &ApiState) -> Vec<Volume> {
    let shown = replies(state, |_| true, calls::volume_usage()).await;
    shown.into_iter().flat_map(|usage| usage.volumes).collect()
}
