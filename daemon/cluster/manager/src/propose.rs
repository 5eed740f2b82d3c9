//! Commits a plan in parts, and says when to plan again.

use crate::ManagerContext;
use model::{Backoff, LastMessage, Timestamp};
use plan::{Limits, Part};
use state::{Change, Key, Object, Transaction};
use std::collections::BTreeSet;
use std::time::Duration;
use store::CommitError;
use tokio::time::Instant;

/// The usual size of a part, in bytes: a slow card writes it within a heartbeat or two.
const USUAL: usize = 512 << 10;
/// After this long, once at least one task has progressed, the remainder is replanned: new requests are included, and callers waiting
/// for the claims lock get a turn.
const REPLAN_AFTER: Duration = Duration::from_secs(1);
/// The delay after a failed commit.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The longest pause between two plans, as a safety net.
const MAX_PAUSE: Duration = Duration::from_secs(60);

/// The outcome of a plan.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// Parts that took effect.
    committed: usize,
    /// Parts that were planned on an older view.
    conflicts: usize,
    /// Objects that no transaction can hold.
    too_large: BTreeSet<String>,
    /// The error for which the rest was not tried.
    failed: Option<CommitError>,
}

/// The time of the next plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NextPlan {
    /// Immediately: the commit may lead to further changes.
    Now,
    /// After a pause, whatever happens meanwhile.
    After(Duration),
    /// As soon as something happens, or after this time.
    News(Duration),
    /// Never: this manager does not lead.
    Over,
}

/// The history of the previous plans.
#[derive(Debug, Default)]
pub(crate) struct Proposer {
    /// Plans in a row of which nothing was committed.
    fruitless: u32,
    too_large: BTreeSet<String>,
    /// The last error for which a plan was not committed.
    last_error: LastMessage,
}

impl Proposer {
    /// Commits what it can of a plan.
    pub async fn propose(&self, manager: &ManagerContext, changes: Transaction) -> Outcome {
        let (mut outcome, begun) = (Outcome::default(), Instant::now());
        let mut got_on = false;
        let limits = Limits {
            // After a fruitless plan, isolate changes so that a failing one does not block the others.
            usual: if self.fruitless == 0 { USUAL } else { 0 },
            most: state::MAX_TRANSACTION,
        };
        for part in plan::parts(changes, limits) {
            let part = match part {
                Part::Changes(part) => part,
                Part::TooLarge(key, size) => {
                    outcome.note(&key, size);
                    continue;
                }
            };
            // Networks come first and change with every plan: unless a task is committed, the next plan makes no progress.
            got_on |= part.changes.iter().any(|change| {
                matches!(
                    change,
                    Change::Create(Object::Task(_)) | Change::Update(Object::Task(_))
                )
            });
            match manager.store.commit(part).await {
                Ok(_) => outcome.committed += 1,
                Err(CommitError::Conflict(conflict)) => {
                    tracing::debug!(%conflict, "part of a plan is outdated, planning again");
                    outcome.conflicts += 1;
                }
                Err(error) => {
                    outcome.failed = Some(error);
                    break;
                }
            }
            if got_on && begun.elapsed() > REPLAN_AFTER {
                break;
            }
        }
        outcome
    }

    /// Decides when to plan again.
    pub fn next(&mut self, outcome: Outcome) -> NextPlan {
        let Outcome {
            committed,
            conflicts,
            too_large,
            failed,
        } = outcome;
        // Logged once, not for every plan.
        for what in too_large.difference(&self.too_large) {
            tracing::error!(%what, "object too large for the store, left unchanged");
        }
        self.too_large = too_large;
        match failed {
            Some(CommitError::Stopped | CommitError::NotLeader { .. }) => return NextPlan::Over,
            Some(error) => {
                if self.last_error.is_news(&error.to_string()) {
                    tracing::warn!(%error, "committing a plan failed, retrying");
                }
                return NextPlan::After(RETRY_DELAY);
            }
            None => self.last_error.clear(),
        }
        if committed > 0 {
            self.fruitless = 0;
            return NextPlan::Now;
        }
        self.fruitless = self.fruitless.saturating_add(1);
        // Usually a concurrent commit won, and the next plan sees it.
        if conflicts > 0 && self.fruitless < 4 {
            return NextPlan::Now;
        }
        NextPlan::News(Backoff::new(RETRY_DELAY, MAX_PAUSE).nth(self.fruitless))
    }

    /// There was nothing to commit: the plan wants to look again at `wake_at`.
    pub fn rest(&mut self, wake_at: Option<Timestamp>, now: Timestamp) -> NextPlan {
        *self = Self::default();
        let wait = wake_at.map(|at| Duration::try_from(at.duration_since(now)).unwrap_or_default());
        NextPlan::News(wait.unwrap_or(MAX_PAUSE).min(MAX_PAUSE))
    }
}

impl Outcome {
    /// The outcome of a plan that was not even made.
    pub(crate) fn failed(error: CommitError) -> Self {
        Self {
            failed: Some(error),
            ..Self::default()
        }
    }

    fn note(&mut self, key: &Key, size: usize) {
        self.too_large.insert(format!("{key}, {} kB", size / 1_000));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(committed: usize, conflicts: usize) -> Outcome {
        Outcome {
            committed,
            conflicts,
            ..Outcome::default()
        }
    }

    #[test]
    fn a_plan_that_goes_through_is_followed_by_the_next_at_once() {
        let mut proposer = Proposer::default();
        assert_eq!(proposer.next(outcome(1, 0)), NextPlan::Now);
        assert_eq!(proposer.next(outcome(1, 3)), NextPlan::Now);
    }

    #[test]
    fn objects_that_can_never_be_committed_are_not_retried_at_once() {
        let mut proposer = Proposer::default();
        let waits: Vec<NextPlan> = (0..12).map(|_| proposer.next(outcome(0, 1))).collect();
        assert_eq!(waits[..3], [NextPlan::Now; 3]);
        assert_eq!(waits[3], NextPlan::News(Duration::from_secs(8)));
        assert_eq!(waits[11], NextPlan::News(MAX_PAUSE));
        assert_eq!(proposer.next(outcome(1, 1)), NextPlan::Now);
        assert_eq!(proposer.next(outcome(0, 1)), NextPlan::Now);
        let large = Outcome {
            too_large: BTreeSet::from(["task a, 3000 kB".to_owned()]),
            ..Outcome::default()
        };
        assert!(matches!(proposer.next(large), NextPlan::News(_)));
    }

    #[test]
    fn a_leader_at_rest_sleeps_until_the_plan_wants_to_look_again() {
        let now = Timestamp::from_second(1_000).unwrap();
        let in_seconds = |seconds: i64| Some(Timestamp::from_second(1_000 + seconds).unwrap());
        let mut proposer = Proposer::default();
        for (wake_at, sleeps) in [
            (None, 60),
            (in_seconds(5), 5),
            (in_seconds(-5), 0),
            (in_seconds(600), 60),
        ] {
            assert_eq!(
                proposer.rest(wake_at, now),
                NextPlan::News(Duration::from_secs(sleeps))
            );
        }
    }

    #[test]
    fn without_a_majority_it_is_tried_again_and_without_the_lead_it_is_over() {
        let failed = |error| Outcome {
            failed: Some(error),
            ..outcome(1, 0)
        };
        let mut proposer = Proposer::default();
        assert_eq!(
            proposer.next(failed(CommitError::NoQuorum)),
            NextPlan::After(RETRY_DELAY)
        );
        assert_eq!(proposer.next(failed(CommitError::Stopped)), NextPlan::Over);
    }
}
