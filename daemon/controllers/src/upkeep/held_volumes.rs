//! Volumes that containers wait for after a power cut, until a manager has said which ones are replicated.

use crate::Backend;
use crate::access::replicated_volumes;
use node::loop_inputs::Inputs;
use node::{LocalNodeState, Node};
use std::sync::Arc;

/// Ends the waits for volumes of which only managers know whether they are replicated, once those have said it.
pub async fn release(backend: Arc<Backend>, mut inputs: Inputs) {
    let volumes = backend.runtime.volumes();
    for reason in volumes.undecided() {
        tracing::warn!("{reason}");
    }
    while !is_decided(&backend.node) {
        inputs.changed().await;
    }
    let ask = || replicated_volumes::confirmed_names(&backend.cluster);
    volumes.release_held(ask).await;
}

/// True once a manager has said which copies of replicated volumes this board has: that comes before the node's role. Outside of a cluster nobody
/// could say it.
fn is_decided(node: &Node) -> bool {
    let state = *node.state.borrow();
    node.session_state.borrow().role.is_some() || !state.has_tasks() && state != LocalNodeState::Locked
}
