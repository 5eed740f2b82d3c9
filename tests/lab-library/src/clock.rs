//! Time: the lab's only clock and its only pause.

use std::{
    fmt::Write,
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow};

use crate::Timeout;

const TICK: Duration = Duration::from_millis(50);
/// The longest pause between two looks at what is waited for.
const LONGEST_PAUSE: Duration = Duration::from_millis(500);

/// A moment to count from.
#[derive(Debug, Clone, Copy)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    /// Starts counting.
    #[expect(
        clippy::disallowed_methods,
        reason = "the lab has no runtime whose clock a test could pause"
    )]
    pub fn now() -> Self {
        Stopwatch(Instant::now())
    }

    /// The time since then.
    pub fn elapsed(self) -> Duration {
        self.0.elapsed()
    }

    /// The same in seconds, for people.
    pub fn seconds(self) -> f64 {
        self.elapsed().as_secs_f64()
    }
}

/// Waits for a moment, between two looks at something.
pub fn pause() {
    sleep(TICK);
}

#[expect(
    clippy::disallowed_methods,
    reason = "the lab has threads and processes, and no runtime to block"
)]
fn sleep(time: Duration) {
    std::thread::sleep(time);
}

/// The pause after a look that took so long. Most looks are docker commands: one right after the other, they would take a processor from
/// the boards that are waited for.
fn pause_after(look: Duration) -> Duration {
    look.saturating_mul(3).clamp(TICK, LONGEST_PAUSE)
}

/// A time limit, multiplied by `LAB_PATIENCE` on slow machines, as emulated ones are (tests/vm).
pub fn patience(usual: Duration) -> Duration {
    let factor = std::env::var("LAB_PATIENCE").ok();
    usual.saturating_mul(factor.and_then(|factor| factor.parse().ok()).unwrap_or(1).max(1))
}

/// Asks until the answer is there. An error from `ask` is not the end, as boards come and go: the last one is shown when the
/// time is up. On a slow machine the time is longer: `LAB_PATIENCE` times.
///
/// # Errors
/// A [`Timeout`] when there is no answer after `deadline`; the error names `what` and the last error.
pub fn wait_for<T>(what: &str, deadline: Duration, mut ask: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let (since, deadline) = (Stopwatch::now(), patience(deadline));
    loop {
        let look = Stopwatch::now();
        let last = match ask() {
            Ok(Some(answer)) => return Ok(answer),
            Ok(None) => None,
            Err(error) => Some(error),
        };
        if since.elapsed() >= deadline {
            let mut text = format!("{what}: not within {} s", deadline.as_secs_f32());
            if let Some(error) = last {
                // Writing to a string cannot fail.
                let _ = write!(text, "; last seen: {error:#}");
            }
            return Err(Timeout::error(text));
        }
        sleep(pause_after(look.elapsed()));
    }
}

/// Repeats a check of data, which boards may need a moment to pass. Unlike with [`wait_for`], a check that still fails at the deadline has
/// found a wrong value, and the test is not retried.
///
/// # Errors
/// When `check` still fails after `deadline`; the error names `what` and the last failure.
pub fn must_become(what: &str, deadline: Duration, mut check: impl FnMut() -> Result<()>) -> Result<()> {
    wait_for(what, deadline, || check().map(Some)).map_err(|error| anyhow!("{error:#}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::bail;

    #[test]
    fn looks_take_a_quarter_of_the_time_at_most_unless_they_are_slow() {
        let pauses =
            [0, 10, 60, 100, 10_000].map(|look| pause_after(Duration::from_millis(look)).as_millis());
        assert_eq!(pauses, [50, 50, 180, 300, 500]);
    }

    #[test]
    fn an_error_on_the_way_is_forgiven_and_one_at_the_end_is_told() {
        let mut asked = 0;
        let answer = wait_for("third time", Duration::from_secs(5), || {
            asked += 1;
            if asked < 3 {
                bail!("not yet")
            }
            Ok(Some(asked))
        });
        assert_eq!(answer.unwrap(), 3);
        let error = wait_for::<()>("never", Duration::ZERO, || bail!("no wish")).unwrap_err();
        assert_eq!(error.to_string(), "never: not within 0 s; last seen: no wish");
    }
}
