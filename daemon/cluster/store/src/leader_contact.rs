//! The last messages from this manager's leader, and from one that may be the next.

use crate::types::Vote;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;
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
    /// The vote of a leader whose port was found closed, until a leader speaks again.
    pub closed: Option<Vote>,
}

/// Keeps them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct LeaderContact {
    heard: Arc<Mutex<Heard>>,
    /// The time at which this manager last ceased to know a leader, itself included.
    lost_at: Arc<Mutex<Option<Instant>>>,
    doubts: Arc<Notify>,
}

impl LeaderContact {
    pub fn new() -> Self {
        let heard = Heard {
            leader: Instant::now(),
            sender: None,
            voted: None,
            closed: None,
        };
        Self {
            heard: Arc::new(Mutex::new(heard)),
            lost_at: Arc::default(),
            doubts: Arc::default(),
        }
    }

    /// The leader with this vote has sent entries or a heartbeat.
    pub fn note(&self, vote: &Vote) {
        let mut heard = self.heard.lock();
        heard.leader = Instant::now();
        heard.sender = Some(vote.leader_id.node_id);
        heard.closed = None;
    }

    /// The port of the leader with this vote is closed.
    pub fn note_closed(&self, vote: Vote) {
        self.heard.lock().closed = Some(vote);
    }

    /// This manager has stopped leading, or has given up on its leader.
    pub fn note_loss(&self) {
        *self.lost_at.lock() = Some(Instant::now());
    }

    /// The time since which this manager has been without a leader. The last message alone can't tell: a leader hears no other leader, and
    /// followers wait for a slow leader before they elect the next.
    pub fn leaderless_since(&self) -> Instant {
        let heard = self.heard().leader;
        self.lost_at.lock().map_or(heard, |lost| lost.max(heard))
    }

    /// The leader's daemon may have ended.
    pub fn doubt(&self) {
        self.doubts.notify_one();
    }

    /// Waits for a doubt, or returns at once if one was raised since the last call.
    pub async fn doubted(&self) {
        self.doubts.notified().await;
    }

    /// This manager voted for another.
    pub fn note_vote(&self, vote: Vote) {
        self.heard.lock().voted = Some(vote);
    }

    pub fn heard(&self) -> Heard {
        *self.heard.lock()
    }

    /// Moves the last message of a leader into the past.
    #[cfg(test)]
    pub fn age(&self, by: std::time::Duration) {
        self.heard.lock().leader -= by;
    }
}
