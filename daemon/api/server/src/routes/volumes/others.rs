//! Questions about volumes that all other boards answer for themselves.

use crate::Error;
use crate::peers::Call;
use crate::peers::calls::{self, PrunedVolumes};
use crate::state::ApiState;
use httpd::Query;
use model::{Node, Volume};
use serde_json::json;
use std::time::Duration;

/// For another board to look at all files of its volumes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The replies of the other nodes. Nodes that fail are left out.
async fn replies<T>(state: &ApiState, call: Call<T>) -> Vec<T> {
    let replies = state.peers().call_all(Node::is_compatible, call, TIMEOUT).await;
    replies.into_iter().filter_map(|(_, reply)| reply.ok()).collect()
}

/// Has all other boards remove volumes that nobody uses. `all`: also volumes with names.
pub(super) async fn prune(state: &ApiState, query: &Query, all: bool) -> Result<Vec<PrunedVolumes>, Error> {
    let mut filters = query.raw_filters()?;
    // Without the client's version of the API: they answer with the newest.
    filters.insert("all".to_owned(), json!([all.to_string()]));
    Ok(replies(state, calls::prune_volumes(filters)).await)
}

/// Volumes of the other boards with their sizes (`docker system df`).
pub(crate) async fn usage(state: &ApiState) -> Vec<Volume> {
    let shown = replies(state, calls::volume_usage()).await;
    shown.into_iter().flat_map(|usage| usage.volumes).collect()
}
