//! Notices that the clock was set back. A write then gets a time from before the last sync, and does not look like a change.

use crate::source::TICK;
use rustic_core::jiff::{SignedDuration, Timestamp};
use std::time::Instant;

/// A reading of the clock that files get their times from, and of a clock that is never set.
pub(super) struct ClockReading {
    pub wall: Timestamp,
    steady: Instant,
}

impl ClockReading {
    #[expect(
        clippy::disallowed_methods,
        reason = "a backup job has no runtime, and compares real clocks"
    )]
    pub fn now() -> Self {
        Self {
            wall: Timestamp::now(),
            steady: Instant::now(),
        }
    }

    /// True if the clock was set back since this reading.
    pub fn was_set_back(&self) -> bool {
        // The wall clock is read first and last, so a delay between two readings never looks like a step.
        let passed = SignedDuration::try_from(self.steady.elapsed()).unwrap_or_default();
        Timestamp::now().duration_since(self.wall) + TICK < passed
    }
}
