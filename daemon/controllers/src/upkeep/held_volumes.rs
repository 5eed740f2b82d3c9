//! Volumes that containers wait for after a power cut, until a manager has said which ones are replicated.

use crate::Backend;
use node::{LocalNodeState, Node};
use std::sync::Arc;

/// Ends the waits for volumes of which only managers know whether they are replicated, once those have said it.
pub async fn release(backend: Arc<Backend>) {
    let volumes = backend.runtime.volumes();
    for reason in volumes.undecided() {
        tracing::warn!("{reason}");
    }
    wait_for_managers(&backend.node).await;
    let ask = || backend.names_of_replicated_volumes();
    volumes.release_held(ask).await;
}

/// Waits until a manager has said which copies of replicated volumes this board has: that comes before the node's role. Outside of a cluster nobody
/// could say it.
async fn wait_for_managers(node: &Node) {
    let (mut state, mut session_state) = (node.state.clone(), node.session_state.clone());
    let is_outside = |state: &LocalNodeState| !state.has_tasks() && *state != LocalNodeState::Locked;
    tokio::select! {
        _ = session_state.wait_for(|session_state| session_state.role.is_some()) => {}
        _ = state.wait_for(is_outside) => {}
    }
}
