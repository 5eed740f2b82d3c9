//! A board's side of the barriers of a moment. The board reports its arrival in a line, and the leader releases it by a request.

use crate::lines::Lines;
use parking_lot::Mutex;
use serde_json::json;
use server::backend::backups::Barrier;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;

/// The last released barrier of each moment that this board takes part in.
#[derive(Clone, Default)]
pub(crate) struct Barriers(Arc<Mutex<BTreeMap<String, watch::Sender<Barrier>>>>);

impl Barriers {
    /// Passes the outcome of a barrier to the backup that waits there.
    pub(super) fn release(&self, moment: &str, outcome: Barrier) {
        if let Some(sender) = self.0.lock().get(moment) {
            sender.send_replace(outcome);
        }
    }

    /// `moment`: empty if this board saves alone.
    pub(super) fn join(&self, moment: &str) -> Participant {
        let outcomes =
            (!moment.is_empty()).then(|| self.0.lock().entry(moment.to_owned()).or_default().subscribe());
        Participant {
            barriers: self.clone(),
            moment: moment.to_owned(),
            outcomes,
            reached: 0,
        }
    }
}

/// This board's part in a moment.
pub(super) struct Participant {
    barriers: Barriers,
    moment: String,
    /// None if no other board takes part.
    outcomes: Option<watch::Receiver<Barrier>>,
    /// The number of barriers that this board has reached.
    reached: u32,
}

impl Participant {
    pub fn is_alone(&self) -> bool {
        self.outcomes.is_none()
    }

    /// Waits for all boards, and returns what is true of any.
    pub async fn wait(&mut self, mut own: Barrier, lines: &Lines) -> Result<Barrier, String> {
        let Some(outcomes) = &mut self.outcomes else {
            return Ok(own);
        };
        self.reached += 1;
        own.number = self.reached;
        lines.send(&json!({ "meeting": own })).await?;
        let outcome = async {
            outcomes
                .wait_for(|outcome| outcome.number >= own.number)
                .await
                .map(|outcome| *outcome)
        };
        tokio::select! {
            Ok(outcome) = outcome => Ok(outcome),
            () = lines.closed() => Err("the client disconnected".to_owned()),
        }
    }
}

impl Drop for Participant {
    fn drop(&mut self) {
        self.barriers.0.lock().remove(&self.moment);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;
    use std::pin::pin;

    fn outcome(number: u32, has_changed: bool) -> Barrier {
        Barrier {
            number,
            has_changed,
            ..Barrier::default()
        }
    }

    #[tokio::test]
    async fn a_board_waits_for_the_release_of_its_own_barrier() {
        let barriers = Barriers::default();
        let mut board = barriers.join("night");
        let (lines, _leader) = Lines::channel();
        barriers.release("night", outcome(1, false));
        board.wait(Barrier::default(), &lines).await.unwrap();

        let mut second = pin!(board.wait(Barrier::default(), &lines));
        barriers.release("another moment", outcome(2, false));
        assert_eq!(second.as_mut().now_or_never(), None);

        barriers.release("night", outcome(2, true));
        assert_eq!(second.await, Ok(outcome(2, true)));
    }

    #[tokio::test]
    async fn a_board_stops_waiting_when_the_leader_is_gone() {
        let barriers = Barriers::default();
        let mut board = barriers.join("night");
        let (lines, leader) = Lines::channel();

        let mut waiting = pin!(board.wait(Barrier::default(), &lines));
        assert_eq!(waiting.as_mut().now_or_never(), None);

        drop(leader);
        assert!(waiting.await.is_err());
    }
}
