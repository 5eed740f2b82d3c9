//! The health of this board's containers as `docker inspect` shows it: kept in memory as long as the daemon runs.

use crate::health::{Check, Health};
use crate::probe::Answer;
use model::{LocalHealth, LocalProbe, Timestamp};
use parking_lot::Mutex;
use std::collections::HashMap;

/// Health checks that are kept of each container (Docker's number).
const CHECKS: usize = 5;

/// The health of containers, by their ids.
#[derive(Default)]
pub(crate) struct HealthStatuses(Mutex<HashMap<String, LocalHealth>>);

impl HealthStatuses {
    /// Returns a container's health; none if it was never checked.
    pub fn get(&self, id: &str) -> Option<LocalHealth> {
        self.0.lock().get(id).cloned()
    }

    /// Begins with a container that has just been started, or found again.
    pub fn begin(&self, id: &str, well: bool) {
        let status = if well { "healthy" } else { "starting" };
        let fresh = || LocalHealth {
            status,
            ..LocalHealth::default()
        };
        self.0.lock().entry(id.to_owned()).or_insert_with(fresh);
    }

    /// Adds a check, after which the container has this health; returns the status if it is another one now.
    pub fn add(
        &self,
        id: &str,
        probe: LocalProbe,
        health: &Health,
        is_unhealthy: bool,
    ) -> Option<&'static str> {
        let mut all = self.0.lock();
        let known = all.entry(id.to_owned()).or_default();
        if known.log.len() == CHECKS {
            known.log.remove(0);
        }
        known.log.push(probe);
        known.failing = health.streak();
        let status = match (is_unhealthy, health.well) {
            (true, _) => "unhealthy",
            (false, true) => "healthy",
            (false, false) => "starting",
        };
        let changed = known.status != status;
        known.status = status;
        changed.then_some(status)
    }

    /// Removes a container that is gone.
    pub fn forget(&self, id: &str) {
        self.0.lock().remove(id);
    }
}

/// A check that has just been answered, as it is shown.
pub(crate) fn ended_probe(check: &Check, answer: Answer, start: Timestamp) -> LocalProbe {
    LocalProbe {
        start,
        end: Timestamp::now(),
        code: answer.code.map_or(-1, i64::from),
        output: match answer.code {
            None if answer.output.is_empty() => {
                format!("Health check exceeded timeout ({:?})", check.timeout)
            }
            None => format!(
                "Health check exceeded timeout ({:?}): {}",
                check.timeout, answer.output
            ),
            Some(_) => answer.output,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_of_the_status_is_returned() {
        let statuses = HealthStatuses::default();
        statuses.begin("c", false);
        let add = |health: Health, is_unhealthy: bool| {
            let probe = LocalProbe {
                start: Timestamp::UNIX_EPOCH,
                end: Timestamp::UNIX_EPOCH,
                code: 0,
                output: String::new(),
            };
            statuses.add("c", probe, &health, is_unhealthy)
        };
        assert_eq!(add(Health::default(), false), None);
        assert_eq!(add(Health::well(), false), Some("healthy"));
        assert_eq!(add(Health::well(), false), None);
        assert_eq!(add(Health::default(), true), Some("unhealthy"));
        for _ in 0..CHECKS {
            assert_eq!(add(Health::default(), true), None);
        }
        let shown = statuses.get("c").unwrap();
        assert_eq!((shown.status, shown.log.len()), ("unhealthy", CHECKS));
    }
}
