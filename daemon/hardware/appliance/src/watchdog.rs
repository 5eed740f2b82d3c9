//! The hardware watchdog, which is fed only while the daemon works.
//!
//! Three liveness signals cover the parts that must work: the runtime's timers and threads (this loop, and the write to the device), an
//! iteration of the agent's loop, and a response from the store. An absent part (the agent outside a cluster, the store on a worker) cannot
//! hang. If a part is silent for [`TIMEOUT`], feeding stops and the hardware reboots the board: a half-working daemon would keep its tasks
//! without serving them.

use crate::board::Watchdog;
use futures::future::BoxFuture;
use model::{LastMessage, WatchdogStatus};
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The device, below the root of the kernel's files.
pub const DEVICE: &str = "dev/watchdog0";
/// Between two feedings, unless the hardware needs them more often.
const FEED_INTERVAL: Duration = Duration::from_secs(10);
/// For an answer of the store.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Long enough for slow but healthy work: unreachable addresses, a slow card, adopting tasks.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The liveness signals at one moment; none for a part that is not running.
#[derive(Clone, Copy, Debug, Default)]
pub struct Liveness {
    /// Iterations of the agent's loop so far.
    pub turns: Option<u64>,
    /// True if the store answered within [`ANSWER_TIMEOUT`].
    pub store: Option<bool>,
}

/// Feeds the watchdog at `device` until shutdown, and stops it then. `look` gathers the signs of life; `status` gets the
/// outcome of each feeding.
pub async fn feed(
    device: PathBuf,
    look: impl Fn() -> BoxFuture<'static, Liveness> + Send + Sync,
    status: watch::Sender<WatchdogStatus>,
    shutdown: CancellationToken,
) {
    status.send_modify(|status| status.wanted = true);
    let Some(mut watchdog) = open(device, &status, &shutdown).await else {
        return;
    };
    let timeout = watchdog.timeout();
    tracing::info!(?timeout, "feeding the hardware watchdog");
    let interval = timeout.map_or(FEED_INTERVAL, |timeout| {
        (timeout / 4).clamp(Duration::from_secs(1), FEED_INTERVAL)
    });
    let mut health = Health::new(Instant::now());
    loop {
        let mut signs = look().await;
        if shutdown.is_cancelled() {
            // The agent's loop has ended by then.
            signs.turns = None;
        }
        let checked = health.check(signs, Instant::now());
        let error = match checked {
            Ok(()) => {
                let fed = tokio::task::spawn_blocking(move || {
                    let fed = watchdog.feed();
                    (watchdog, fed)
                });
                let Ok((back, fed)) = fed.await else { return };
                watchdog = back;
                if let Err(error) = &fed {
                    tracing::warn!(%error, "writing to the hardware watchdog failed");
                }
                fed.err().map(|error| format!("writing to it failed: {error}"))
            }
            Err(part) => {
                tracing::error!(
                    part,
                    "a part of the daemon is hung: the hardware watchdog will reboot this board"
                );
                Some(format!("{part} hangs"))
            }
        };
        status.send_modify(|status| {
            (status.error, status.starving) = (error, checked.is_err());
            status.timeout_seconds = timeout.map(|timeout| timeout.as_secs());
        });
        tokio::select! {
            () = shutdown.cancelled() => break,
            () = tokio::time::sleep(interval) => {}
        }
    }
    if let Err(error) = watchdog.release() {
        tracing::warn!(%error, "cannot stop the hardware watchdog");
    }
}

/// Opens the watchdog, retrying until it succeeds; none after shutdown. The image starts the watchdog before the daemon, so giving up at
/// the first error would reboot the board needlessly.
async fn open(
    device: PathBuf,
    status: &watch::Sender<WatchdogStatus>,
    shutdown: &CancellationToken,
) -> Option<Watchdog> {
    let mut last_error = LastMessage::default();
    loop {
        let path = device.clone();
        match tokio::task::spawn_blocking(move || Watchdog::open(&path)).await {
            Ok(Ok(watchdog)) => return Some(watchdog),
            Ok(Err(error)) => {
                status.send_modify(|status| status.error = Some(format!("opening it failed: {error}")));
                if last_error.is_news(&error.to_string()) {
                    tracing::warn!(%error, "cannot open the hardware watchdog: the board will not reboot if the daemon hangs");
                }
            }
            Err(_) => return None,
        }
        tokio::select! {
            () = shutdown.cancelled() => return None,
            () = tokio::time::sleep(FEED_INTERVAL) => {}
        }
    }
}

/// Times of the last signs of life.
struct Health {
    turns: Option<u64>,
    agent: Instant,
    store: Instant,
}

impl Health {
    fn new(now: Instant) -> Self {
        Self {
            turns: None,
            agent: now,
            store: now,
        }
    }

    /// Fails with the part that has given no sign of life for too long.
    fn check(&mut self, seen: Liveness, now: Instant) -> Result<(), &'static str> {
        if seen.turns.is_none() || seen.turns != self.turns {
            self.agent = now;
        }
        self.turns = seen.turns;
        if seen.store != Some(false) {
            self.store = now;
        }
        if now - self.agent >= TIMEOUT {
            return Err("the agent's loop");
        }
        if now - self.store >= TIMEOUT {
            return Err("the store");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::sync::Notify;

    #[tokio::test(start_paused = true)]
    async fn a_device_that_could_not_be_opened_is_fed_later() {
        let dir = tempfile::tempdir().unwrap();
        let device = dir.path().join("watchdog0");
        let (shutdown, fed) = (CancellationToken::new(), Arc::new(Notify::new()));
        let feeds = fed.clone();
        let look = move || -> BoxFuture<'static, Liveness> {
            feeds.notify_one();
            Box::pin(async { Liveness::default() })
        };
        let feeding = tokio::spawn(feed(
            device.clone(),
            look,
            watch::Sender::default(),
            shutdown.clone(),
        ));
        tokio::time::sleep(FEED_INTERVAL / 2).await;
        std::fs::write(&device, "").unwrap();
        tokio::time::timeout(TIMEOUT, fed.notified()).await.unwrap();
        shutdown.cancel();
        feeding.await.unwrap();
        assert!(std::fs::read(&device).unwrap().ends_with(b"V"));
    }

    fn seen(turns: Option<u64>, store: Option<bool>) -> Liveness {
        Liveness { turns, store }
    }

    #[tokio::test(start_paused = true)]
    async fn a_part_without_a_sign_for_too_long_hangs() {
        let begin = Instant::now();
        let mut health = Health::new(begin);
        let at = |seconds| begin + Duration::from_secs(seconds);
        assert_eq!(health.check(seen(Some(1), Some(true)), at(10)), Ok(()));
        assert_eq!(health.check(seen(Some(1), Some(true)), at(189)), Ok(()));
        assert_eq!(
            health.check(seen(Some(1), Some(true)), at(190)),
            Err("the agent's loop")
        );
        // It was only slow.
        assert_eq!(health.check(seen(Some(2), Some(false)), at(200)), Ok(()));
        assert_eq!(
            health.check(seen(Some(3), Some(false)), at(370)),
            Err("the store")
        );
        assert_eq!(health.check(seen(Some(4), Some(true)), at(371)), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_part_that_is_not_there_does_not_hang() {
        let begin = Instant::now();
        let mut health = Health::new(begin);
        let at = |seconds| begin + Duration::from_secs(seconds);
        assert_eq!(health.check(seen(Some(7), Some(true)), at(0)), Ok(()));
        assert_eq!(health.check(seen(None, None), at(1000)), Ok(()));
        // A part that recovers gets the full timeout again.
        assert_eq!(health.check(seen(Some(7), None), at(1010)), Ok(()));
        assert_eq!(health.check(seen(Some(7), None), at(1100)), Ok(()));
    }
}
