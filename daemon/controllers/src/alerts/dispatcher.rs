//! Applies the rules to a log, and delivers its news. Each target has its own attempts and backoff, so a server that hangs delays no other.

use controlapi::alerts::{self, Observation, Receipt, Timers};
use model::alert::{AlertLog, AlertSpec, PING};
use model::errdefs::Error;
use model::{Backoff, Timestamp};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

/// The bounds of the time between two observations.
const MIN_PERIOD: Duration = Duration::from_millis(250);
const MAX_PERIOD: Duration = Duration::from_secs(10);
/// The longest delay of a retry, unless the waiting time is shorter.
const MAX_BACKOFF: Duration = Duration::from_secs(300);
/// How long attempts must fail before that is recorded, unless the waiting time is shorter.
const FAILURE_GRACE: Duration = Duration::from_secs(30);

/// The attempts at one target, or at the ping.
#[derive(Default)]
struct Attempts {
    is_running: bool,
    not_before: Option<Instant>,
    failures: u32,
    failing_since: Option<Instant>,
}

/// An attempt that has ended.
struct Ended {
    name: String,
    began: Instant,
    outcome: Result<Receipt, String>,
}

/// Dropping it cancels the running attempts.
#[derive(Default)]
pub(super) struct Dispatcher {
    spec: AlertSpec,
    timers: Timers,
    observed_at: Option<Instant>,
    attempts: BTreeMap<String, Attempts>,
    running: JoinSet<Ended>,
}

impl Dispatcher {
    /// Takes an observation, and starts the attempts that are due.
    pub fn step(&mut self, log: &mut AlertLog, spec: &AlertSpec, seen: &Observation) {
        if *spec != self.spec {
            self.spec = spec.clone();
            self.attempts.retain(|_, attempts| attempts.is_running);
        }
        let now = Instant::now();
        let elapsed = self
            .observed_at
            .replace(now)
            .map_or(Duration::ZERO, |last| now - last);
        // Nothing is known about the time in which this process was stalled.
        self.timers
            .advance(log, spec, seen, elapsed.min(2 * self.period()));
        for (name, target) in &spec.targets {
            match alerts::message(log, &self.timers, spec, name) {
                Some((message, receipt)) => {
                    let target = target.clone();
                    self.start(name, async move {
                        notifier::send(&target, &message).await.map(|()| receipt)
                    });
                }
                // No attempt would ever end the failure.
                None if log.alerts.iter().all(|alert| !alert.unsent.contains(name)) => {
                    log.failures.remove(name);
                    self.attempts
                        .retain(|other, attempts| other != name || attempts.is_running);
                }
                None => {}
            }
        }
        if let Some(ping) = spec.ping.clone() {
            self.start(PING, async move {
                notifier::ping(&ping).await.map(|()| Receipt::default())
            });
        }
    }

    /// Waits until the next step is due, and records an attempt that ends meanwhile. Cancel safe.
    pub async fn wait(&mut self, log: &mut AlertLog) {
        tokio::select! {
            () = sleep(self.period()) => {}
            Some(ended) = self.running.join_next() => match ended {
                Ok(ended) => self.record(log, ended),
                Err(_) => self.attempts.clear(),
            },
        }
    }

    /// Ends the backoff of all failing targets.
    pub fn retry_now(&mut self) {
        for attempts in self
            .attempts
            .values_mut()
            .filter(|attempts| attempts.failures > 0)
        {
            attempts.not_before = None;
        }
    }

    fn period(&self) -> Duration {
        let ping = self
            .spec
            .ping
            .as_ref()
            .map_or(Duration::MAX, |ping| ping.interval());
        (self.spec.wait().min(ping) / 10).clamp(MIN_PERIOD, MAX_PERIOD)
    }

    fn start(&mut self, name: &str, attempt: impl Future<Output = Result<Receipt, Error>> + Send + 'static) {
        let (name, began) = (name.to_owned(), Instant::now());
        let attempts = self.attempts.entry(name.clone()).or_default();
        if !attempts.is_running && attempts.not_before.is_none_or(|time| time <= began) {
            attempts.is_running = true;
            self.running.spawn(async move {
                let outcome = attempt.await.map_err(|error| error.to_string());
                Ended { name, began, outcome }
            });
        }
    }

    fn record(&mut self, log: &mut AlertLog, Ended { name, began, outcome }: Ended) {
        let ping = self.spec.ping.as_ref().filter(|_| name == PING);
        let interval = ping.map(|ping| ping.interval());
        let before = self.attempts.remove(&name).unwrap_or_default();
        let mut attempts = Attempts::default();
        match outcome {
            Ok(receipt) => {
                alerts::record_delivery(log, &name, &receipt);
                attempts.not_before = interval.map(|interval| began + interval);
                if name != PING {
                    tracing::info!(target_name = name, "sent an alert");
                }
                // The line may be back for all.
                if before.failures > 0 {
                    self.retry_now();
                }
            }
            Err(error) => {
                let wait = self.spec.wait();
                let longest = MAX_BACKOFF.min(interval.unwrap_or(wait));
                let delay = Backoff::new(self.period(), longest).nth(before.failures);
                let since = before.failing_since.unwrap_or(began);
                (attempts.not_before, attempts.failing_since) = (Some(Instant::now() + delay), Some(since));
                attempts.failures = before.failures.saturating_add(1);
                if since.elapsed() >= FAILURE_GRACE.min(wait) && !log.failures.contains_key(&name) {
                    tracing::warn!(
                        target_name = name,
                        error,
                        "sending an alert or the ping failed, retrying"
                    );
                    alerts::record_failure(log, &name, &error, Timestamp::now());
                }
            }
        }
        self.attempts.insert(name, attempts);
    }
}
