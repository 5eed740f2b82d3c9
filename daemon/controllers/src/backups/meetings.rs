//! A board's side of the points at which the boards of one moment wait for each other. The board sends a line, and the leader answers by a request.

use crate::lines::Lines;
use parking_lot::Mutex;
use serde_json::json;
use server::backend::backups::Meeting;
use std::collections::BTreeMap;
use tokio::sync::watch;

/// The last outcome of each moment that this board takes part in.
static OUTCOMES: Mutex<BTreeMap<String, watch::Sender<Meeting>>> = Mutex::new(BTreeMap::new());

/// Passes the outcome of a meeting on to the backup that waits for it.
pub(super) fn end(moment: &str, outcome: Meeting) {
    if let Some(sender) = OUTCOMES.lock().get(moment) {
        sender.send_replace(outcome);
    }
}

/// This board's part in a moment.
pub(super) struct Party {
    moment: String,
    /// None if no other board takes part.
    outcomes: Option<watch::Receiver<Meeting>>,
    meetings: u32,
}

impl Party {
    /// `moment`: empty if this board saves alone.
    pub fn join(moment: &str) -> Self {
        let outcomes =
            (!moment.is_empty()).then(|| OUTCOMES.lock().entry(moment.to_owned()).or_default().subscribe());
        Self {
            moment: moment.to_owned(),
            outcomes,
            meetings: 0,
        }
    }

    pub fn is_alone(&self) -> bool {
        self.outcomes.is_none()
    }

    /// Waits for all boards, and returns what is true of any.
    pub async fn meet(&mut self, mut own: Meeting, lines: &Lines) -> Result<Meeting, String> {
        let Some(outcomes) = &mut self.outcomes else {
            return Ok(own);
        };
        self.meetings += 1;
        own.number = self.meetings;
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

impl Drop for Party {
    fn drop(&mut self) {
        OUTCOMES.lock().remove(&self.moment);
    }
}
