//! Applies the cluster's SSH keys and time servers, and keeps the board's report on its settings current.

use crate::Backend;
use appliance::from_cluster;
use fsutil::threads::run_blocking;
use model::LastMessage;
use node::Node;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;

/// `bramble confirm` ends a trial, and is another process.
const TRIAL_POLL: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Follows the leader's settings, on a board that runs the image.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let node = &backend.node;
    if node.settings_report.borrow().is_none() {
        return;
    }

    let (mut is_first, mut last_error) = (true, LastMessage::default());
    loop {
        let mut limit = None;
        let order = node.session_state.borrow().board_settings.clone();
        if let Some(order) = order {
            let root = node.config.board_root.clone();
            let received = run_blocking(move || from_cluster::receive(&root, &order, is_first)).await;
            is_first = false;

            if let Ok(Err(error)) = received {
                let error = format!("{error:#}");
                if last_error.is_news(&error) {
                    tracing::warn!(
                        error,
                        "applying the cluster's SSH keys or time servers failed, retrying"
                    );
                }
                limit = Some(RETRY_INTERVAL);
            }
        }

        publish(node).await;
        if node
            .settings_report
            .borrow()
            .as_ref()
            .is_some_and(|report| report.is_on_trial())
        {
            limit = Some(TRIAL_POLL);
        }
        inputs.changed_or(limit).await;
    }
}

/// Reads the board's settings anew, for its description.
pub(crate) async fn publish(node: &Node) {
    let (root, sender) = (node.config.board_root.clone(), node.settings_report.clone());
    let published = run_blocking(move || {
        let report = from_cluster::report(&root);
        sender.send_if_modified(|known| std::mem::replace(known, report) != *known)
    });
    if let Err(error) = published.await {
        tracing::warn!(%error, "reading the board's settings failed");
    }
}
