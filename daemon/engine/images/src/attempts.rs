//! Attempts to pull images before a task needs them: how long to wait after each.

use model::Backoff;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// After consecutive failures.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(60), MAX_PAUSE);
/// The longest pause after failures. An image that is here is looked for again after the same time: somebody may have removed it.
const MAX_PAUSE: Duration = Duration::from_secs(10 * 60);

/// The last attempts, by names of images.
#[derive(Debug, Default)]
pub struct PullAttempts(BTreeMap<String, Attempt>);

#[derive(Debug)]
struct Attempt {
    /// Failures in a row, this one among them.
    failures: u32,
    /// The time of the next attempt.
    next: Instant,
}

impl PullAttempts {
    /// Forgets images that are not among these.
    pub fn retain(&mut self, wanted: impl Fn(&str) -> bool) {
        self.0.retain(|name, _| wanted(name));
    }

    /// True if it is time to pull an image, or to look whether it is still here.
    pub fn is_due(&self, name: &str, now: Instant) -> bool {
        self.0.get(name).is_none_or(|last| last.next <= now)
    }

    /// Notes how an attempt has ended.
    pub fn note(&mut self, name: String, succeeded: bool, now: Instant) {
        let before = self.0.get(&name).map_or(0, |last| last.failures);
        let failures = if succeeded { 0 } else { before.saturating_add(1) };
        let next = now + pause(failures);
        self.0.insert(name, Attempt { failures, next });
    }
}

/// The pause after an attempt, by the number of failures in a row.
fn pause(failures: u32) -> Duration {
    match failures.checked_sub(1) {
        None => MAX_PAUSE,
        Some(more) => BACKOFF.nth(more),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_grow_up_to_a_limit() {
        let seconds = [1, 2, 3, 4, 5, u32::MAX].map(|failures| pause(failures).as_secs());
        assert_eq!(seconds, [60, 120, 240, 480, 600, 600]);
        assert_eq!(pause(0), MAX_PAUSE);
    }

    #[test]
    fn an_image_that_came_is_looked_for_again_later_and_one_that_did_not_earlier() {
        let (mut attempts, now) = (PullAttempts::default(), Instant::now());
        assert!(attempts.is_due("web:1", now));
        attempts.note("web:1".to_owned(), false, now);
        assert!(!attempts.is_due("web:1", now + BACKOFF.delay() / 2));
        assert!(attempts.is_due("web:1", now + BACKOFF.delay()));
        attempts.note("web:1".to_owned(), true, now);
        assert!(!attempts.is_due("web:1", now + BACKOFF.delay()));
        assert!(attempts.is_due("web:1", now + MAX_PAUSE));
        attempts.retain(|name| name != "web:1");
        assert!(attempts.is_due("web:1", now));
    }
}
