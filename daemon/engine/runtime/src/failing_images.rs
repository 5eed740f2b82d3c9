//! Verifies the images whose containers keep failing. A bad block in a layer looks like a program's own fault.

use crate::Runtime;
use crate::container::Container;
use crate::engine::Engine;
use crate::exit_status::ExitStatus;
use images::Verdict;
use model::{Backoff, Condition, ConditionKind, Task, first_names};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

/// The number of failures that cause a verification.
const FAILURES: u32 = 3;
/// The least time between two verifications of a whole image: each reads all of it from the card.
const INTERVAL: Duration = Duration::from_secs(6 * 3600);
/// The same for an image that is not here, or could not be verified.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);
/// The delays between attempts to fetch a damaged image.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(30), Duration::from_secs(3600));
/// A server that exits with 0 sooner has not run. A shell does so with a script of zeros.
const TOO_SHORT: Duration = Duration::from_secs(5);
/// The exit codes after SIGINT, SIGKILL and SIGTERM.
const STOPPED: [i64; 3] = [130, 137, 143];
/// The number of images whose failures are remembered.
const MAX_IMAGES: usize = 64;

/// The failures of containers, by the names of their images.
#[derive(Default)]
pub(crate) struct FailingImages {
    all: Mutex<BTreeMap<String, Suspect>>,
    wake: Notify,
    condition: watch::Sender<Option<Condition>>,
}

/// An image whose containers have failed.
struct Suspect {
    /// The last task that failed. Its service may have the registry's credentials.
    task: Box<Task>,
    failed_at: Instant,
    schedule: Schedule,
}

/// When an image is verified.
#[derive(Default)]
struct Schedule {
    failures: u32,
    not_before: Option<Instant>,
    /// For a damaged image: the failed repairs, whether a registry has had it, and why it can't be fetched.
    damage: Option<(u32, bool, String)>,
}

impl Schedule {
    /// The time of the next verification; none without a reason for one.
    fn due(&self, now: Instant) -> Option<Instant> {
        (self.failures >= FAILURES || self.damage.is_some()).then(|| self.not_before.unwrap_or(now))
    }

    /// Takes the outcome of a verification; none if that has failed.
    fn take(&mut self, verdict: Option<Verdict>, now: Instant) {
        let attempts = self.damage.as_ref().map_or(0, |(attempts, ..)| *attempts);
        let (delay, damage) = match verdict {
            None => (RETRY_INTERVAL, self.damage.take()),
            Some(Verdict::Absent) => (RETRY_INTERVAL, None),
            Some(Verdict::Whole) => (INTERVAL, None),
            Some(Verdict::Damaged { is_pulled, reason }) => (
                BACKOFF.nth(attempts),
                Some((attempts.saturating_add(1), is_pulled, reason)),
            ),
        };
        *self = Self {
            failures: 0,
            not_before: Some(now + delay),
            damage,
        };
    }
}

impl FailingImages {
    /// Counts a container that could not be created or started, or is unhealthy.
    pub fn note_failure(&self, task: &Task) {
        let Some(image) = task
            .spec
            .container_spec
            .as_ref()
            .and_then(|spec| spec.image.clone())
        else {
            return;
        };
        let mut all = self.all.lock();
        let mut schedule = all
            .remove(&image)
            .map(|suspect| suspect.schedule)
            .unwrap_or_default();
        schedule.failures = schedule.failures.saturating_add(1);
        if schedule.failures == FAILURES {
            self.wake.notify_one();
        }

        if all.len() >= MAX_IMAGES {
            let oldest = all
                .iter()
                .min_by_key(|(_, suspect)| (suspect.schedule.damage.is_some(), suspect.failed_at));
            if let Some(oldest) = oldest.map(|(name, _)| name.clone()) {
                all.remove(&oldest);
            }
        }
        let suspect = Suspect {
            task: Box::new(task.clone()),
            failed_at: Instant::now(),
            schedule,
        };
        all.insert(image, suspect);
    }

    /// Counts an exit, unless it is a regular one.
    pub fn note_exit(&self, task: &Task, ended: &ExitStatus) {
        let is_server = !task.is_standalone() && !task.is_job() && !task.may_finish();
        let has_failed = match ended.exit_code {
            0 => is_server && ended.lasted() < TOO_SHORT,
            code => !STOPPED.contains(&code),
        };
        if has_failed {
            self.note_failure(task);
        }
    }

    /// The image to verify next, with its time and its task.
    fn next(&self) -> Option<(Instant, String, Box<Task>)> {
        let all = self.all.lock();
        let now = Instant::now();
        let due = all
            .iter()
            .filter_map(|(name, suspect)| Some((suspect.schedule.due(now)?, name, suspect)));
        let (at, name, suspect) = due.min_by_key(|(at, ..)| *at)?;
        Some((at, name.clone(), suspect.task.clone()))
    }

    fn take(&self, image: &str, verdict: Option<Verdict>) {
        let mut all = self.all.lock();
        if let Some(suspect) = all.get_mut(image) {
            suspect.schedule.take(verdict, Instant::now());
        }
        self.condition.send_replace(condition(&all));
    }

    fn retry_damaged(&self) {
        for suspect in self.all.lock().values_mut() {
            if suspect.schedule.damage.is_some() {
                suspect.schedule.not_before = None;
            }
        }
    }
}

fn condition(all: &BTreeMap<String, Suspect>) -> Option<Condition> {
    let without_digest = |name: &str| name.split('@').next().unwrap_or(name).to_owned();
    let damaged = all
        .iter()
        .filter_map(|(name, suspect)| Some((without_digest(name), suspect.schedule.damage.as_ref()?)));
    let (names, damage): (Vec<String>, Vec<_>) = damaged.unzip();
    let (first, (_, is_pulled, reason)) = names.first().zip(damage.first())?;

    let message = format!(
        "the image {} is damaged on this board's card",
        first_names(&names)
    );
    let (message, advice) = if *is_pulled {
        (
            format!("{message}, and fetching it again fails: {reason}"),
            format!("on this board: docker pull {first}"),
        )
    } else {
        (
            format!("{message}, and no running board has another copy"),
            format!("load or build {first} again on this board"),
        )
    };
    Some(Condition::new(ConditionKind::ImageDamaged, message).advise(advice))
}

/// Verifies and repairs one image at a time, for as long as the daemon runs.
pub(crate) async fn follow(engine: Arc<Engine>) {
    let failing = &engine.failing_images;
    loop {
        let due = async {
            let Some((at, image, task)) = failing.next() else {
                return std::future::pending().await;
            };
            tokio::time::sleep_until(at).await;
            (image, task)
        };
        let (image, task) = tokio::select! {
            due = due => due,
            () = failing.wake.notified() => continue,
            () = engine.images.renewed() => {
                failing.retry_damaged();
                continue;
            }
        };

        // The cause may be containerd's own state as well.
        engine.recovery.suspect();
        let container = Box::new(Container::new(engine.clone(), *task));
        let verdict = Box::pin(container.repair_image(&image)).await;
        tracing::info!(image, ?verdict, "verified an image whose containers keep failing");
        failing.take(&image, verdict.ok());
    }
}

impl Runtime {
    /// Follows the condition of images that are damaged, and can't be fetched again.
    pub fn damaged_images(&self) -> watch::Receiver<Option<Condition>> {
        self.engine.failing_images.condition.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_whole_image_is_verified_after_repeated_failures_and_then_rarely() {
        let now = Instant::now();
        let mut schedule = Schedule {
            failures: FAILURES - 1,
            ..Schedule::default()
        };
        assert_eq!(schedule.due(now), None);
        schedule.failures += 1;
        assert_eq!(schedule.due(now), Some(now));

        schedule.take(Some(Verdict::Whole), now);
        assert_eq!(schedule.due(now), None);
        schedule.failures = 1000;
        assert_eq!(schedule.due(now), Some(now + INTERVAL));
    }

    #[test]
    fn a_damaged_image_is_retried_until_it_is_whole_or_gone() {
        let now = Instant::now();
        let mut schedule = Schedule::default();
        for attempt in 0..3 {
            let (is_pulled, reason) = (true, "the registry does not answer".to_owned());
            schedule.take(Some(Verdict::Damaged { is_pulled, reason }), now);
            assert_eq!(schedule.due(now), Some(now + BACKOFF.nth(attempt)));
        }

        schedule.take(None, now);
        assert!(schedule.damage.is_some());
        schedule.take(Some(Verdict::Absent), now);
        assert_eq!(schedule.due(now), None);
    }
}
