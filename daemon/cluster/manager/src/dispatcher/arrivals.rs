//! Admits nodes to their sessions at the rate that the leader can serve.
//!
//! The beginning of a session costs far more than its heartbeats. If thousands began at once, all would be late, and begin again.

use crate::ManagerContext;
use model::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio::time::timeout;
use tonic::Status;

/// Sessions that begin at the same time.
const AT_ONCE: usize = 64;
/// A node that has waited for so long is sent away, and retries: its watchdog expects progress.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// A node that is slow to apply its first network map holds up others for no longer.
const MAX_TURN: Duration = Duration::from_secs(2);

/// The queue of nodes that ask for a session.
pub(crate) struct Arrivals(Arc<Semaphore>);

/// A node's turn to begin its session.
pub(super) struct Turn(Option<OwnedSemaphorePermit>);

impl Default for Arrivals {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(AT_ONCE)))
    }
}

/// Waits for a node's turn. Managers don't wait: a leader that their nodes can't reach steps down.
pub(super) async fn turn(inner: &ManagerContext, node: &NodeId) -> Result<Turn, Status> {
    let (turns, epoch_over) = (&inner.arrivals.0, inner.epoch_over());
    let free = turns.clone().try_acquire_owned().ok();
    let is_manager = || {
        let status = inner.store.status();
        status.borrow().members.iter().any(|member| member.node == *node)
    };
    if free.is_some() || is_manager() {
        return Ok(Turn(free));
    }

    inner.reported.note_waiting(node, MAX_WAIT);
    tokio::select! {
        turn = timeout(MAX_WAIT, turns.clone().acquire_owned()) => match turn {
            Ok(turn) => Ok(Turn(turn.ok())),
            Err(_) => Err(Status::unavailable("the leader is busy with other nodes' new sessions")),
        },
        () = epoch_over => Err(super::session::deposed()),
    }
}

impl Turn {
    /// Ends the turn once the node has acknowledged a network map. Never returns.
    pub async fn end_when_served(self, mut acknowledged: watch::Receiver<u64>) -> Status {
        let _ = timeout(MAX_TURN, acknowledged.changed()).await;
        drop(self.0);
        std::future::pending().await
    }
}
