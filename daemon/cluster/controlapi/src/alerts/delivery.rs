//! The log's record of which target has which news.

use model::Timestamp;
use model::alert::{AlertLog, AlertSpec, DeliveryFailure, PING, one_line};

/// The longest error that is stored, in bytes.
const MAX_ERROR: usize = 400;

/// The news that a message has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Receipt {
    pub(super) numbers: Vec<u64>,
    pub(super) dropped: u32,
}

/// Forgets the targets that were removed. A new target is to get the open alerts, as it will get their all-clears.
pub(super) fn follow_targets(log: &mut AlertLog, spec: &AlertSpec) {
    let exists = |name: &String| spec.targets.contains_key(name);
    if spec.targets.is_empty() {
        log.alerts.clear();
    }
    let new = spec
        .targets
        .keys()
        .filter(|name| !log.targets.contains_key(*name));
    let new: Vec<String> = new.cloned().collect();
    for alert in &mut log.alerts {
        alert.unsent.retain(exists);
        if alert.resolved_at.is_none() {
            alert.unsent.extend(new.iter().cloned());
        }
    }
    log.targets.retain(|name, _| exists(name));
    log.targets.extend(new.into_iter().map(|name| (name, 0)));
    log.failures
        .retain(|name, _| exists(name) || (name == PING && spec.ping.is_some()));
}

/// Records that a target, or the ping's server, has taken a message.
pub fn record_delivery(log: &mut AlertLog, target: &str, receipt: &Receipt) {
    for alert in &mut log.alerts {
        if receipt.numbers.contains(&alert.number) {
            alert.unsent.remove(target);
        }
    }
    if let Some(dropped) = log.targets.get_mut(target) {
        *dropped = dropped.saturating_sub(receipt.dropped);
    }
    log.failures.remove(target);
}

/// Records that a target, or the ping's server, keeps failing. The first error stays, so that retries cause no writes.
pub fn record_failure(log: &mut AlertLog, target: &str, error: &str, now: Timestamp) {
    let failure = DeliveryFailure {
        since: now,
        error: one_line(error, MAX_ERROR),
    };
    log.failures.entry(target.to_owned()).or_insert(failure);
}
