//! When a condition becomes an alert, and when the alert is resolved.
//!
//! Times are sums of monotonic intervals in the sender's memory. Setting the clock therefore sends nothing, and waiting writes nothing.

use crate::ClusterView;
use model::alert::{Alert, AlertLog, AlertSpec, one_line};
use model::{Condition, ConditionKind, NodeState, Severity, Subject, SubjectKind, Timestamp, first_names};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The most alerts in a log.
pub(super) const MAX_ALERTS: usize = 100;
/// The longest message or advice of an alert, and the longest name of its subject, in bytes.
const MAX_TEXT: usize = 600;
const MAX_NAME: usize = 200;
/// A condition that returns within this time after its end is flapping.
const FLAP_MEMORY: Duration = Duration::from_secs(24 * 3600);
/// Each return multiplies the delay of the all-clear by this factor, up to [`MAX_HOLD`].
const HOLD_FACTOR: u32 = 4;
const MAX_HOLD: Duration = Duration::from_secs(6 * 3600);
/// Kinds that report an event. They are sent at any severity, and again for each new message, which names a revision, an image or a release.
const NEWS: [ConditionKind; 4] = [
    ConditionKind::AppFileNewer,
    ConditionKind::AppUpdateAvailable,
    ConditionKind::AppUpdateFailed,
    ConditionKind::ReleaseAvailable,
];

/// Identifies a condition while its message changes.
type Key = (ConditionKind, SubjectKind, String);

fn key(Condition { kind, subject, .. }: &Condition) -> Key {
    let name = if subject.id.is_empty() {
        &subject.name
    } else {
        &subject.id
    };
    (*kind, subject.kind, one_line(name, MAX_NAME))
}

/// The conditions at one moment, and how much their absence proves.
#[derive(Clone, Debug, Default)]
pub struct Observation {
    /// The conditions, the most serious first.
    pub conditions: Vec<Condition>,
    /// The ids of the boards that don't report. A full card is not resolved by the loss of its board.
    pub silent_boards: BTreeSet<String>,
    /// True while a new leader waits for the first reports.
    pub is_partial: bool,
    /// The time of day.
    pub now: Timestamp,
}

impl Observation {
    /// The leader's observation.
    pub fn of(cluster: &ClusterView) -> Self {
        let reports = &cluster.reports.nodes;
        let nodes = cluster.view.nodes();
        let silent = nodes.filter(|node| {
            reports
                .get(&node.id)
                .is_none_or(|it| it.state != NodeState::Ready)
        });
        Self {
            conditions: cluster.conditions(),
            silent_boards: silent.map(|node| node.id.to_string()).collect(),
            is_partial: reports.is_empty() || reports.values().any(|it| it.state == NodeState::Unknown),
            now: cluster.now,
        }
    }

    /// The one condition of a board without a leader. `silent` names the boards that don't answer it, and `own` has its other conditions.
    pub fn no_leader(board: Subject, silent: &[String], own: &[Condition]) -> Condition {
        let mut parts =
            vec!["it reaches no leader, so nothing can be changed and no lost task is replaced".to_owned()];
        if !silent.is_empty() {
            parts.push(format!("no answer from {}", first_names(silent)));
        }
        let is_implied = |kind| matches!(kind, ConditionKind::NoLeader | ConditionKind::NoSession);
        let own = own.iter().filter(|one| one.is_warning() && !is_implied(one.kind));
        parts.extend(own.map(Condition::text));
        Condition::new(ConditionKind::NoLeader, parts.join("; "))
            .about(board)
            .with_severity(Severity::Critical)
            .advise(
                "check the boards' power and network cables: more than half of the managers must be reachable. Running tasks \
                 go on. For details, run \"docker info\" on this board",
            )
    }

    fn covers(&self, subject: &Subject) -> bool {
        !self.is_partial && !self.silent_boards.contains(&subject.id)
    }

    fn before(&self, time: Duration) -> Timestamp {
        self.now.checked_sub(time).unwrap_or(self.now)
    }

    /// The conditions that deserve an alert, as one alert for each kind and subject.
    fn candidates(&self, log: &AlertLog) -> BTreeMap<Key, Alert> {
        let mut found: BTreeMap<Key, Alert> = BTreeMap::new();
        for condition in &self.conditions {
            let unsent = recipients(log, condition);
            if unsent.is_empty() || !(condition.is_warning() || NEWS.contains(&condition.kind)) {
                continue;
            }
            let alert = found.entry(key(condition)).or_default();
            if alert.count == 0 {
                (alert.condition, alert.unsent) = (condition.clone(), unsent);
            } else {
                alert.condition.message += &format!("; {}", condition.message);
            }
            alert.count += 1;
            let merged = &mut alert.condition;
            merged.message = one_line(&merged.message, MAX_TEXT);
            merged.mentions.clear();
            merged.advice = one_line(&merged.advice, MAX_TEXT);
            merged.subject.name = one_line(&merged.subject.name, MAX_NAME);
        }
        found
    }
}

/// A target's failure goes only to targets that work: while the line is down, it would be out of date when it arrives.
fn recipients(log: &AlertLog, condition: &Condition) -> BTreeSet<String> {
    let is_failure = condition.kind == ConditionKind::AlertFailed;
    let names = log.targets.keys();
    let names = names.filter(|name| !(is_failure && log.failures.contains_key(*name)));
    names.cloned().collect()
}

/// True if the open alert does not tell all that the candidate does.
fn is_news(candidate: &Alert, open: &Alert) -> bool {
    let (new, old) = (&candidate.condition, &open.condition);
    new.severity > old.severity
        || candidate.count > open.count
        || (NEWS.contains(&new.kind) && new.message != old.message)
}

/// How long an alert's condition must be gone before the all-clear.
fn hold(alert: &Alert, wait: Duration) -> Duration {
    let hold = wait.saturating_mul(HOLD_FACTOR.saturating_pow(alert.repeats));
    hold.min(MAX_HOLD).max(wait)
}

/// A condition that waits for its alert. Gaps shorter than the waiting time only pause the timer, or a crash loop would never be sent.
#[derive(Clone, Copy, Debug, Default)]
struct Pending {
    lasted: Duration,
    gap: Duration,
}

/// The waiting times that are running.
#[derive(Clone, Debug, Default)]
pub struct Timers {
    pending: BTreeMap<Key, Pending>,
    /// For how long the conditions of open alerts have been gone.
    gone: BTreeMap<Key, Duration>,
}

impl Timers {
    /// Takes an observation that was made `elapsed` after the last one, and raises and resolves the alerts that are due.
    pub fn advance(&mut self, log: &mut AlertLog, spec: &AlertSpec, seen: &Observation, elapsed: Duration) {
        super::delivery::follow_targets(log, spec);
        let wait = spec.wait();
        let mut news = seen.candidates(log);
        for open in log.alerts.iter().filter(|alert| alert.resolved_at.is_none()) {
            let key = key(&open.condition);
            if news.get(&key).is_some_and(|candidate| !is_news(candidate, open)) {
                news.remove(&key);
            }
        }
        self.time_news(&news, wait, elapsed);
        self.time_ends(log, seen, elapsed);

        // Changes that are half due go with one that is due, so that one fault with many effects makes one message.
        let gone_for = |alert: &Alert| self.gone.get(&key(&alert.condition)).copied();
        let has_ended =
            |alert: &Alert, share| gone_for(alert).is_some_and(|gone| gone >= hold(alert, wait) / share);
        let lasted = |key: &Key| self.pending.get(key).map_or(Duration::ZERO, |timer| timer.lasted);
        // A battery may not outlast the waiting time.
        let is_due = |key: &Key, share: u32| key.0 == ConditionKind::OnBattery || lasted(key) >= wait / share;
        if !news.keys().any(|key| is_due(key, 1)) && !log.alerts.iter().any(|alert| has_ended(alert, 1)) {
            return;
        }
        let last_number = log.last_number;
        for alert in log.alerts.iter_mut().filter(|alert| has_ended(alert, 2)) {
            log.last_number += 1;
            alert.number = log.last_number;
            alert.resolved_at = gone_for(alert).map(|gone| seen.before(gone));
            // A hint was no problem, and gets no all-clear.
            let recipients = log.targets.keys().filter(|_| alert.condition.is_warning());
            alert.unsent = recipients.cloned().collect();
        }
        let mut due: Vec<(Key, Alert)> = news.into_iter().filter(|(key, _)| is_due(key, 2)).collect();
        due.sort_by_key(|(_, alert)| std::cmp::Reverse(alert.condition.severity));
        for (key, mut alert) in due {
            alert.condition.since.get_or_insert(seen.before(lasted(&key)));
            raise(log, alert, seen.now);
        }
        for changed in log.alerts.iter().filter(|alert| alert.number > last_number) {
            self.pending.remove(&key(&changed.condition));
            self.gone.remove(&key(&changed.condition));
        }
        // Expired records go with a write that happens anyway.
        if log.last_number > last_number {
            log.alerts
                .retain(|alert| !alert.unsent.is_empty() || !has_expired(alert, seen.now));
        }
    }

    /// True of an open alert whose condition is gone. A target that still lacks the alert gets only its all-clear.
    pub(super) fn is_ending(&self, alert: &Alert) -> bool {
        self.gone.contains_key(&key(&alert.condition))
    }

    fn time_news(&mut self, news: &BTreeMap<Key, Alert>, wait: Duration, elapsed: Duration) {
        self.pending.retain(|key, timer| {
            match news.contains_key(key) {
                true => (timer.lasted, timer.gap) = (timer.lasted + elapsed, Duration::ZERO),
                false => timer.gap += elapsed,
            }
            timer.gap < wait
        });
        for key in news.keys() {
            self.pending.entry(key.clone()).or_default();
        }
    }

    /// A condition that has become a hint has not ended: a new leader counts the failed checks of a registry from one again.
    fn time_ends(&mut self, log: &AlertLog, seen: &Observation, elapsed: Duration) {
        let listed: BTreeSet<Key> = seen.conditions.iter().map(key).collect();
        let open = log.alerts.iter().filter(|alert| alert.resolved_at.is_none());
        let covered = open.filter(|alert| seen.covers(&alert.condition.subject));
        let gone = covered
            .map(|alert| key(&alert.condition))
            .filter(|key| !listed.contains(key));
        let timed = gone.map(|key| {
            let time = self.gone.get(&key).map_or(Duration::ZERO, |time| *time + elapsed);
            (key, time)
        });
        self.gone = timed.collect();
    }
}

fn has_expired(alert: &Alert, now: Timestamp) -> bool {
    let age = alert
        .resolved_at
        .map(|end| now.duration_since(end).unsigned_abs());
    age.is_some_and(|age| age > FLAP_MEMORY)
}

/// Puts an alert into the log, in the place of an earlier one for its condition. In a log that is full of open alerts, it has to wait.
fn raise(log: &mut AlertLog, mut alert: Alert, now: Timestamp) {
    let wanted = key(&alert.condition);
    if let Some(index) = log.alerts.iter().position(|old| key(&old.condition) == wanted) {
        let old = log.alerts.remove(index);
        match old.resolved_at {
            None => {
                (alert.repeats, alert.count) = (old.repeats, alert.count.max(old.count));
            }
            Some(_) if has_expired(&old, now) => {}
            Some(_) => alert.repeats = old.repeats.saturating_add(1),
        }
    } else if log.alerts.len() >= MAX_ALERTS {
        let resolved = log.alerts.iter().enumerate();
        let resolved = resolved.filter(|(_, old)| old.resolved_at.is_some());
        let Some((index, _)) = resolved.min_by_key(|(_, old)| (!old.unsent.is_empty(), old.number)) else {
            return;
        };
        for name in log.alerts.remove(index).unsent {
            let dropped = log.targets.entry(name).or_default();
            *dropped = dropped.saturating_add(1);
        }
    }
    log.last_number += 1;
    alert.number = log.last_number;
    log.alerts.push(alert);
}
