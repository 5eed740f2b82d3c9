//! The rate at which this board gives images to others: what it serves goes the same way, and comes first.

use parking_lot::Mutex;
use std::path::Path;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The folder in which the kernel lists network interfaces.
const INTERFACES: &str = "/sys/class/net";
/// For a board whose interfaces don't say how fast they are, as Wi-Fi does not: in megabits a second.
const UNKNOWN: u64 = 100;
/// So much may go at once after a pause.
const BURST: Duration = Duration::from_millis(100);
/// For a new stream to show how much of the rate it takes.
const SETTLING: Duration = Duration::from_secs(2);

/// Lets bytes go at a rate, for all streams together.
pub(crate) struct RateLimiter {
    /// Bytes a second.
    rate: u64,
    used: Mutex<Used>,
}

/// The use of the rate.
struct Used {
    /// The time at which all that has gone would have gone at that rate.
    gone: Instant,
    /// The last time at which bytes had to wait, or may soon have to, as a stream has begun.
    full: Instant,
}

impl RateLimiter {
    /// Two thirds of what the board's slowest wired interface carries.
    pub fn of_board() -> Self {
        let speeds = std::fs::read_dir(INTERFACES).into_iter().flatten().flatten();
        let speed = speeds.filter_map(|interface| speed(&interface.path())).min();
        Self::new(speed.unwrap_or(UNKNOWN) * 1_000_000 / 8 * 2 / 3)
    }

    fn new(rate: u64) -> Self {
        Self {
            rate: rate.max(1),
            used: Mutex::new(Used {
                gone: Instant::now(),
                full: Instant::now(),
            }),
        }
    }

    /// Says that a stream begins.
    pub fn begin_stream(&self) {
        self.used.lock().full = Instant::now();
    }

    /// True if the streams have left some of the rate for a while.
    pub fn has_room(&self) -> bool {
        self.used.lock().full.elapsed() > SETTLING
    }

    /// Waits until so many bytes may go.
    pub async fn wait(&self, bytes: usize) {
        let takes = Duration::from_secs_f64(bytes as f64 / self.rate as f64);
        let until = {
            let (now, mut used) = (Instant::now(), self.used.lock());
            used.gone = used.gone.max(now) + takes;
            let until = used.gone.checked_sub(BURST).unwrap_or(used.gone);
            if until > now {
                used.full = now;
            }
            until
        };
        sleep_until(until).await;
    }
}

/// The speed of a hardware interface that is connected, in megabits a second.
fn speed(interface: &Path) -> Option<u64> {
    if !interface.join("device").exists() {
        return None;
    }
    let speed = std::fs::read_to_string(interface.join("speed")).ok()?;
    speed.trim().parse().ok().filter(|speed| *speed > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn all_streams_share_the_rate() {
        let (pace, begin) = (RateLimiter::new(1000), Instant::now());
        tokio::join!(pace.wait(500), pace.wait(500), pace.wait(1000));
        let took = begin.elapsed().as_secs_f64();
        assert!((1.8..2.0).contains(&took), "{took}");
    }

    #[tokio::test(start_paused = true)]
    async fn there_is_room_once_no_bytes_had_to_wait_for_a_while() {
        let pace = RateLimiter::new(1000);
        pace.begin_stream();
        assert!(!pace.has_room());
        for _ in 0..30 {
            tokio::time::advance(Duration::from_millis(100)).await;
            pace.wait(90).await;
        }
        assert!(pace.has_room());
        pace.wait(1000).await;
        assert!(!pace.has_room());
    }

    #[test]
    fn only_interfaces_of_the_boards_own_count() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("speed"), "10000\n").unwrap();
        assert_eq!(speed(folder.path()), None);
        std::fs::create_dir(folder.path().join("device")).unwrap();
        assert_eq!(speed(folder.path()), Some(10_000));
        std::fs::write(folder.path().join("speed"), "-1\n").unwrap();
        assert_eq!(speed(folder.path()), None);
    }
}
