//! Watches the shares that this board uses, and restarts the containers whose mount was replaced. It needs no leader.

use crate::Backend;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::{HistoryEntry, LocalState, Timestamp};
use node::loop_inputs::Inputs;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Between two checks, while any share is in use.
const INTERVAL: Duration = Duration::from_secs(10);

/// Keeps the folders of shares up to date with the leader's list.
pub async fn update_copies(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let volumes = backend.runtime.volumes().clone();
        let has_leftover = run_blocking(move || volumes.update_share_copies())
            .await
            .unwrap_or_default();
        inputs.changed_or(has_leftover.then_some(INTERVAL)).await;
    }
}

/// Checks the shares that are in use. Without any, it only waits for its input.
pub async fn watch(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let names = backend.runtime.volumes().watched_shares();
        let stale = join_all(
            names
                .iter()
                .map(|name| Box::pin(backend.runtime.check_share(name))),
        )
        .await;

        let by_container = names
            .iter()
            .zip(stale)
            .flat_map(|(name, ids)| ids.into_iter().map(move |id| (id, name)));
        let by_container: BTreeMap<String, &String> = by_container.collect();
        join_all(
            by_container
                .iter()
                .map(|(id, share)| Box::pin(restart(&backend, id, share))),
        )
        .await;

        inputs.changed_or((!names.is_empty()).then_some(INTERVAL)).await;
    }
}

async fn restart(backend: &Backend, id: &str, share: &str) {
    let local = backend.runtime.local();
    let Ok(Some(container)) = local.container(id).await else {
        return;
    };
    if container.state != LocalState::Running || container.is_asleep {
        return;
    }
    match Box::pin(local.hold(&container)).await {
        Ok(held) => Box::pin(held.release(true)).await,
        Err(error) => {
            return tracing::warn!(container = id, %error, "stopping a container for its share failed");
        }
    }

    let (board, task) = (&backend.node.config.hostname, &container.task);
    let (object, name) = if task.is_standalone() {
        ("container", task.name())
    } else {
        ("service", task.origin.service_name.clone())
    };
    let message = format!("was restarted on {board}, because the share {share} was mounted anew");
    backend.history.add(HistoryEntry {
        board: Some(board.clone()),
        ..HistoryEntry::event(Timestamp::now(), object, &name, "share-remounted", message)
    });
}
