//! The last messages from this manager's leader, and from one that may be the next.

use crate::types::Vote;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::time::Instant;

/// The last signs of a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heard {
    /// The time of a leader's last message; until there is one, the time at which the store was opened.
    pub leader: Instant,
    /// The number of the last leader that has sent entries or a heartbeat since the store was opened.
    pub sender: Option<u64>,
    /// The last vote that this manager gave to another.
    pub voted: Option<Vote>,
}

/// Keeps them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LeaderContact(Arc<Mutex<Heard>>);

impl LeaderContact {
    pub fn new() -> Self {
        Self(Arc::new(Mutex::new(Heard {
            leader: Instant::now(),
            sender: None,
            voted: None,
        })))
    }

    /// A leader spoke.
    pub fn note(&self) {
        self.0.lock().leader = Instant::now();
    }

    /// The leader that spoke has this vote.
    pub fn note_sender(&self, vote: &Vote) {
        self.0.lock().sender = vote.leader_id().voted_for();
    }

    /// This manager voted for another.
    pub fn note_vote(&self, vote: Vote) {
        self.0.lock().voted = Some(vote);
    }

    pub fn heard(&self) -> Heard {
        *self.0.lock()
    }
}
