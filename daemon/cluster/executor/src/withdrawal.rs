//! Finds out that the planner has withdrawn a running backup step.
//!
//! No message announces a withdrawal, as its sender could die first. The board asks the leader instead. Without an answer the step goes on.

use crate::{BackupSlot, Board};
use management::Operation;
use model::{Backoff, OperationId};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// Between questions, while nobody follows the step or a job waits for the slot.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(2));
/// Between questions otherwise: the connection of a leader that has lost power still looks open.
const INTERVAL: Duration = Duration::from_secs(30);
/// For an election, and the leader's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

/// Completes once the step is withdrawn. Each follower of the step holds a receiver of `followers`.
pub(crate) async fn withdrawn<B: Board>(
    board: &B,
    operation: &OperationId,
    number: u32,
    followers: &watch::Sender<()>,
    slot: &BackupSlot,
) {
    let mut backoff = BACKOFF;
    loop {
        tokio::select! {
            () = followers.closed() => {}
            () = slot.contended() => {}
            () = sleep(INTERVAL) => backoff.reset(),
        }
        if timeout(ANSWER_TIMEOUT, is_withdrawn(board, operation, number)).await == Ok(true) {
            return;
        }
        sleep(backoff.advance()).await;
    }
}

async fn is_withdrawn<B: Board>(board: &B, id: &OperationId, number: u32) -> bool {
    let Some(operations) = board.operations_by_leader().await else {
        return false;
    };
    !is_current(&operations, id, number)
}

fn is_current(operations: &[Operation], id: &OperationId, number: u32) -> bool {
    operations.iter().any(|operation| {
        let status = &operation.status;
        operation.id == *id && status.step_number == number && status.admitted_step().is_some()
    })
}
