//! Decides when an interrupted step is attempted again, and when it has failed.

use management::Progress;
use model::Backoff;
use std::collections::BTreeMap;
use std::time::Duration;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(2));
/// A step fails once it has spent this time on attempts without progress.
const TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// The most that one attempt counts. A board that has restarted may need hours to get as far as it was, and some steps report no numbers.
const MAX_ATTEMPT: Duration = Duration::from_secs(60);
/// The number of subjects, such as volumes, whose progress is remembered.
const MAX_SUBJECTS: usize = 1024;

/// The retries of one step.
pub(crate) struct Retries {
    backoff: Backoff,
    spent: Duration,
    /// The most bytes that any attempt has reported, by subject.
    furthest: BTreeMap<String, u64>,
}

impl Retries {
    pub fn new() -> Self {
        Self {
            backoff: BACKOFF,
            spent: Duration::ZERO,
            furthest: BTreeMap::new(),
        }
    }

    /// Resets the timeout if the step has come further than ever before.
    pub fn note(&mut self, progress: &Progress) {
        let is_further = match self.furthest.get(&progress.message) {
            Some(furthest) => progress.current > *furthest,
            None => progress.current > 0 && self.furthest.len() < MAX_SUBJECTS,
        };
        if is_further {
            self.furthest.insert(progress.message.clone(), progress.current);
            self.spent = Duration::ZERO;
            self.backoff.reset();
        }
    }

    /// The delay after an attempt of this duration; none if the step has failed. The planner limits the time for which an operation waits.
    pub fn delay_after(&mut self, attempt: Duration, is_waiting: bool) -> Option<Duration> {
        let delay = self.backoff.advance();
        if !is_waiting {
            self.spent += attempt.min(MAX_ATTEMPT) + delay;
        }
        (self.spent <= TIMEOUT).then_some(delay)
    }
}
