//! Work on servers: from threads that may block, and tried again where that helps.

use std::io::{Error, ErrorKind, Result};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

/// The backoff, in seconds; the last pause repeats.
const PAUSES: [u64; 4] = [1, 3, 10, 30];
/// Retries on a server that was working go on for this long, as restic's do: a home line drops for minutes.
const OUTAGE: Duration = Duration::from_secs(15 * 60);

/// The pause before the next attempt, or `None` to give up. A server that has not worked yet is probably off, and the user is waiting for the error.
fn backoff(failures: usize, since_first_failure: Duration, was_working: bool) -> Option<Duration> {
    let repeated = PAUSES
        .last()
        .filter(|_| was_working && since_first_failure < OUTAGE);
    PAUSES
        .get(failures)
        .or(repeated)
        .copied()
        .map(Duration::from_secs)
}

/// A failure, and whether it may be over soon.
#[derive(Debug)]
pub(crate) struct Failure(pub Error, pub bool);

/// Does work on a server while its caller waits.
#[derive(Debug)]
pub(crate) struct Tries {
    runtime: Runtime,
    was_working: AtomicBool,
}

impl Tries {
    /// With a thread of its own for connections.
    ///
    /// # Errors
    /// If the board gives no more threads.
    pub fn new() -> Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()?;
        Ok(Self {
            runtime,
            was_working: AtomicBool::new(false),
        })
    }

    /// Tries until it is done, or it is no use.
    ///
    /// # Errors
    /// That of the last try; of the kind `HostUnreachable` if the server stayed unavailable.
    pub fn run<T>(&self, work: impl AsyncFn() -> std::result::Result<T, Failure>) -> Result<T> {
        self.runtime.block_on(async {
            let (mut failures, mut first_failure) = (0, None);
            loop {
                let error = match work().await {
                    Ok(done) => {
                        self.was_working.store(true, Relaxed);
                        return Ok(done);
                    }
                    Err(Failure(error, false)) => return Err(error),
                    Err(Failure(error, true)) => error,
                };
                let elapsed = first_failure.get_or_insert_with(Instant::now).elapsed();
                let Some(pause) = backoff(failures, elapsed, self.was_working.load(Relaxed)) else {
                    // The other requests of this job need not wait as long.
                    self.was_working.store(false, Relaxed);
                    return Err(match error.kind() {
                        ErrorKind::Other | ErrorKind::TimedOut => {
                            Error::new(ErrorKind::HostUnreachable, error)
                        }
                        _ => error,
                    });
                };
                failures += 1;
                tokio::time::sleep(pause).await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_line_is_retried_for_fifteen_minutes() {
        let total = |was_working| {
            let (mut failures, mut elapsed) = (0, Duration::ZERO);
            while let Some(pause) = backoff(failures, elapsed, was_working) {
                (failures, elapsed) = (failures + 1, elapsed + pause);
            }
            elapsed.as_secs()
        };
        assert_eq!((total(false), total(true)), (44, 914));
    }
}
