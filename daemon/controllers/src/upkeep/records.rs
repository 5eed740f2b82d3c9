//! Feeds the history with conditions, failures of containers and the watchdog's state, and copies the leader's entries.
//!
//! The leader records for the cluster, and the other managers keep copies. A board records its own conditions only while no leader does.

use crate::Backend;
use controlapi::history::ContainerFailures;
use exec::local::LocalRuntime;
use futures::StreamExt as _;
use history::{ConditionTracker, Ending};
use model::{HistoryEntry, Timestamp};
use node::loop_inputs::Inputs;
use server::peers::{Target, calls};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// For the leader's entries.
const COPY_TIMEOUT: Duration = Duration::from_secs(15);
/// The pause after the leader has refused: it has an older release, or does not trust this worker.
const REFUSAL_PAUSE: Duration = Duration::from_secs(60);
/// With fewer managers, workers keep copies too.
const ENOUGH_MANAGERS: usize = 3;

/// Records when conditions begin and end.
pub async fn note_conditions(backend: Arc<Backend>, mut inputs: Inputs) {
    let history = &backend.history;
    let (mut of_cluster, mut of_board) = (ConditionTracker::default(), ConditionTracker::default());
    loop {
        inputs.changed().await;
        if !history.is_loaded() {
            continue;
        }
        let (open, mut own) = (
            history.open_conditions(false),
            node::report::conditions(&backend.node),
        );
        if backend.cluster.has_session() {
            own.retain(|condition| open.iter().any(|begin| begin.kind == condition.kind.as_str()));
        }
        for entry in of_board.look(open, &own, Timestamp::now()) {
            history.add(entry);
        }
        let Some(manager) = backend
            .cluster
            .manager()
            .ok()
            .filter(|_| backend.cluster.leads_cluster())
        else {
            of_cluster = ConditionTracker::default();
            continue;
        };
        let all = backend.conditions.as_leader(&manager);
        for entry in of_cluster.look(history.open_conditions(true), &all, Timestamp::now()) {
            history.add(HistoryEntry {
                shared: true,
                ..entry
            });
        }
    }
}

/// Copies the leader's new entries.
pub async fn copy_from_leader(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut after = "none".to_owned();
    loop {
        inputs.changed().await;
        let managers = backend.node.session_state.borrow().managers.len();
        let keeps_copy = !backend.cluster.is_worker() || managers < ENOUGH_MANAGERS;
        if !keeps_copy
            || !backend.cluster.has_session()
            || backend.cluster.leads_cluster()
            || !backend.history.is_loaded()
        {
            continue;
        }
        let asked = backend
            .cluster
            .peers()
            .call(Target::Leader, calls::shared_history(&after));
        match timeout(COPY_TIMEOUT, Box::pin(asked)).await {
            Ok(Ok(page)) => {
                after = page.entries.last().map_or(after, |last| last.id.clone());
                backend.history.copy(page.entries);
            }
            Ok(Err(error)) if error.status() < 500 || backend.cluster.is_untrusted().await => {
                sleep(REFUSAL_PAUSE).await
            }
            _ => {}
        }
    }
}

/// Records the failures among the events of the board's containers.
pub async fn note_containers(backend: Arc<Backend>) {
    let runtime: Arc<dyn LocalRuntime> = Arc::new(backend.runtime.local());
    let (_, mut events) = runtime.events_since(None);
    let mut failures = ContainerFailures::default();
    while let Some(event) = events.next().await {
        let entry = event
            .ok()
            .and_then(|event| failures.entry(&event, &backend.node.config.hostname));
        entry.into_iter().for_each(|entry| backend.history.add(entry));
    }
}

/// Saves the log before the watchdog resets the board.
pub async fn note_watchdog(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut was_starving = false;
    loop {
        inputs.changed().await;
        let is_starving = backend.watchdog.borrow().starving;
        if std::mem::replace(&mut was_starving, is_starving) != is_starving {
            backend.history.expect(if is_starving {
                Ending::Hang
            } else {
                Ending::Unexpected
            });
        }
    }
}
