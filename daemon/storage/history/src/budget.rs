//! The budget of writes to the card: a token bucket of blocks. Every write records the balance, so a restart does not refill it. Pure.

use model::Timestamp;
use std::time::Duration;

/// The unit of writes, in bytes.
pub const BLOCK: u64 = 4096;
/// The most blocks that can be saved up: 1 MiB.
pub const BURST: u64 = 256;
/// The seconds that earn one block: 2 MiB a day.
const PRICE: u64 = 169;

/// The balance at a time, as it is kept on the card.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Balance {
    seconds: u64,
    at: i64,
}

impl Balance {
    pub fn parse(text: &str) -> Option<Self> {
        let (seconds, at) = text.strip_prefix("budget ")?.split_once(' ')?;
        Some(Self {
            seconds: seconds.parse().ok()?,
            at: at.parse().ok()?,
        })
    }

    /// What the balance has grown to. A clock that was set back earns nothing.
    fn seconds_at(self, now: Timestamp) -> u64 {
        let earned = u64::try_from(now.as_second().saturating_sub(self.at));
        self.seconds.saturating_add(earned.unwrap_or(0))
    }
}

impl std::fmt::Display for Balance {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "budget {} {}", self.seconds, self.at)
    }
}

/// The blocks that may be written.
pub struct Budget {
    seconds: u64,
    /// The daemon's age at the last refill, in seconds.
    refilled: u64,
}

impl Budget {
    /// Continues from recorded balances. The lowest one knows of the most writes.
    pub fn resume(recorded: impl Iterator<Item = Balance>, now: Timestamp) -> Self {
        let balances = recorded.map(|balance| balance.seconds_at(now));
        Self {
            seconds: balances.fold(BURST * PRICE, u64::min),
            refilled: 0,
        }
    }

    /// Adds what has been earned until the daemon is so old.
    pub fn refill(&mut self, age: Duration) {
        let earned = age.as_secs().saturating_sub(self.refilled);
        self.seconds = (self.seconds + earned).min(BURST * PRICE);
        self.refilled += earned;
    }

    pub fn blocks(&self) -> u64 {
        self.seconds / PRICE
    }

    pub fn spend(&mut self, blocks: u64) {
        self.seconds = self.seconds.saturating_sub(blocks * PRICE);
    }

    /// The balance after a write of so many blocks.
    pub fn after(&self, blocks: u64, now: Timestamp) -> Balance {
        Balance {
            seconds: self.seconds.saturating_sub(blocks * PRICE),
            at: now.as_second(),
        }
    }
}
