//! What wakes one of the board's loops.

use futures::StreamExt as _;
use futures::stream::{self, BoxStream};
use std::sync::LazyLock;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

/// The average time between two passes of a loop whose inputs never rest, for example because the loop changes them itself.
const MIN_PERIOD: Duration = Duration::from_millis(5);
/// Passes that may follow each other without that pause.
const BURST: u32 = 10;
/// The most changes that one pass takes.
const BATCH: usize = 16;

/// Yields whenever one input has changed.
pub type Changes = BoxStream<'static, ()>;

/// Each change of a value.
pub fn changes<T: Send + Sync + 'static>(value: watch::Receiver<T>) -> Changes {
    let next = |mut value: watch::Receiver<T>| async move { Some((value.changed().await.ok()?, value)) };
    stream::unfold(value, next).boxed()
}

/// Each change of a part of a value.
pub fn changes_of<T: Send + Sync + 'static, Part: PartialEq + Send + Sync + 'static>(
    value: watch::Receiver<T>,
    part: fn(&T) -> Part,
) -> Changes {
    let known = part(&value.borrow());
    let next = move |(mut value, known): (watch::Receiver<T>, Part)| async move {
        let now = part(&*value.wait_for(|now| part(now) != known).await.ok()?);
        Some(((), (value, now)))
    };
    stream::unfold((value, known), next).boxed()
}

/// Rounds a longer interval, so that it ends at a whole second of the daemon's life: all loops that are due then share one wake-up.
fn aligned(interval: Duration) -> Duration {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    let (second, age) = (Duration::from_secs(1), START.elapsed());
    match interval > second {
        true => Duration::from_secs((age + interval + second / 2).as_secs()) - age,
        false => interval,
    }
}

/// All inputs of a loop.
pub struct Inputs {
    changes: Changes,
    interval: Option<Duration>,
    /// When the passes so far would have ended if each took [`MIN_PERIOD`].
    busy_until: Instant,
}

impl Inputs {
    /// Inputs that change with any of `changes`, and when the loop has waited for `interval`.
    pub fn new(changes: Vec<Changes>, interval: Option<Duration>) -> Self {
        let batches = stream::select_all(changes).ready_chunks(BATCH).map(drop);
        Self {
            changes: batches.chain(stream::pending()).boxed(),
            interval,
            busy_until: Instant::now(),
        }
    }

    /// Waits until an input changes, or has changed since the last call. Cancel safe.
    pub async fn changed(&mut self) {
        self.changed_or(None).await;
    }

    /// As [`Self::changed`], but for no longer than `limit`.
    pub async fn changed_or(&mut self, limit: Option<Duration>) {
        if self.busy_until > Instant::now() + MIN_PERIOD * BURST {
            sleep_until(self.busy_until - MIN_PERIOD * BURST).await;
        }
        let limit = limit.into_iter().chain(self.interval.map(aligned)).min();
        tokio::select! {
            _ = self.changes.next() => {}
            () = sleep(limit.unwrap_or_default()), if limit.is_some() => {}
        }
        self.busy_until = self.busy_until.max(Instant::now()) + MIN_PERIOD;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::daemon_tasks::Tasks;
    use tokio::time::timeout;
    use tokio_util::sync::CancellationToken;

    const SECOND: Duration = Duration::from_secs(1);

    /// On one thread, whose paused clock advances only while every task waits.
    #[tokio::test(start_paused = true)]
    async fn a_loop_that_spins_or_hangs_stalls_no_other() {
        let mut tasks = Tasks::new(CancellationToken::new());
        let (own_output, passes) = watch::channel(0);
        let mut inputs = Inputs::new(vec![changes(passes.clone())], None);
        tasks.spawn("spins", async move {
            while *own_output.borrow() < 10_000 {
                own_output.send_modify(|passes| *passes += 1);
                inputs.changed().await;
            }
        });
        tasks.spawn("hangs", std::future::pending());

        Inputs::new(Vec::new(), Some(SECOND)).changed().await;
        assert!((100..300).contains(&*passes.borrow()), "{}", *passes.borrow());
    }

    #[tokio::test(start_paused = true)]
    async fn loops_with_intervals_wake_together() {
        let mut ends = Vec::new();
        for seconds in [3, 5, 10] {
            Inputs::new(Vec::new(), Some(seconds * SECOND)).changed().await;
            ends.push(Instant::now());
            sleep(SECOND / 3).await;
        }

        // Timers have whole milliseconds.
        for end in &ends[1..] {
            let offset = (*end - ends[0] + SECOND / 100).subsec_millis();
            assert!(offset < 20, "{offset}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn changes_during_a_pass_cause_one_more_pass() {
        let (first, second) = (watch::Sender::new(0), watch::Sender::new((0, 0)));
        let all = vec![
            changes(first.subscribe()),
            changes_of(second.subscribe(), |(part, _)| *part),
        ];
        let mut inputs = Inputs::new(all, None);
        let mut wakes = async || timeout(SECOND, inputs.changed()).await.is_ok();
        first.send_replace(1);
        second.send_replace((1, 0));
        assert_eq!([wakes().await, wakes().await], [true, false]);
        second.send_replace((1, 1));
        assert!(!wakes().await, "another part has changed");
        drop((first, second));
        assert!(!wakes().await, "closed inputs must not make the loop spin");
    }
}
