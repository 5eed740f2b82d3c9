//! Resolves the targets' names ahead of need, on each board that may have to send. A board's first alert may be about the name server.

use crate::Backend;
use node::loop_inputs::Inputs;
use std::sync::Arc;

/// Keeps the last known addresses of the targets current.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let node = &backend.node;
    loop {
        let fallback = node.session_state.borrow().alert_fallback.clone().flatten();
        let stored = node.store().map(|store| controlapi::alerts::spec(&store.view()));
        // A follower's store may be behind its session.
        for spec in [stored, fallback.map(|fallback| fallback.spec)] {
            notifier::resolve_names(&spec.unwrap_or_default()).await;
        }
        inputs.changed().await;
    }
}
