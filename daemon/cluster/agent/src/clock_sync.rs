//! What a session and the board's clock tell each other.

use model::Timestamp;
use rpc::proto;
use tokio::sync::watch;
use tokio::time::Instant;

/// What has set this board's clock, and the time that the leader advises. Clones share both.
#[derive(Clone, Debug, Default)]
pub struct ClockSync {
    /// Written by the board's clock loop and by the owner's request to set the clock. Sent with each heartbeat.
    pub origin: watch::Sender<ClockOrigin>,
    /// Written by the session; none while the clock is to stay as it is.
    pub advice: watch::Sender<Option<ClockAdvice>>,
}

/// What has last set the clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClockOrigin {
    /// Nothing but the boot, or another board.
    #[default]
    Free,
    /// The owner, at this moment.
    Owner(Instant),
    /// A time server.
    Server,
}

/// The cluster's best clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClockAdvice {
    /// Its time at the moment `received`.
    pub time: Timestamp,
    /// The arrival of the leader's heartbeat.
    pub received: Instant,
    /// The name of its board.
    pub board: String,
}

impl ClockSync {
    pub(crate) fn is_synchronized(&self) -> bool {
        *self.origin.borrow() == ClockOrigin::Server
    }

    pub(crate) fn set_seconds_ago(&self) -> Option<u64> {
        match *self.origin.borrow() {
            ClockOrigin::Owner(at) => Some(at.elapsed().as_secs()),
            _ => None,
        }
    }

    /// Takes the advice of a leader's heartbeat. Heartbeats without one wake nobody.
    pub(crate) fn receive(&self, heartbeat: proto::LeaderHeartbeat) {
        let time = heartbeat
            .best_time_ms
            .and_then(|time| Timestamp::from_millisecond(time).ok());
        let advice = time.map(|time| ClockAdvice {
            time,
            received: Instant::now(),
            board: heartbeat.best_board,
        });
        self.advice.send_if_modified(|known| {
            let is_news = *known != advice;
            *known = advice;
            is_news
        });
    }
}
