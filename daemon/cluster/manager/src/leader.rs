//! The one loop that a leader runs: watch, plan, propose, sleep until woken.
//!
//! It holds no policy: `plan` decides. The leader's loops end together, when another manager leads or the store is closed.

use crate::ManagerContext;
use crate::pace::Rest;
use crate::planner::Planner;
use crate::propose::{NextPlan, Outcome, Proposer};
use model::NodeState;
use std::sync::Arc;
use std::time::Duration;
use store::RaftStatus;
use tokio::sync::watch;
use tokio::time::Instant;

/// Changes are batched for this long, so that a burst of statuses becomes one transaction.
const BATCH_DELAY: Duration = Duration::from_millis(15);

/// The delay before restarting loops that ended while this manager is still the leader.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The terms in which this manager leads, one after the other.
struct Terms {
    status: watch::Receiver<RaftStatus>,
    /// The last one that has begun.
    last: Option<u64>,
}

impl Terms {
    /// Waits until this manager is the leader, in a new term or still in the last one; false once the store is closed. The leader's
    /// loops end with the store, just before its status shows that, and must not restart in between.
    async fn begin(&mut self) -> bool {
        let last = self.last;
        let is_new = |status: &RaftStatus| status.is_leader && Some(status.term) != last;
        let begun = tokio::time::timeout(RESTART_DELAY, self.status.wait_for(is_new)).await;
        let begun = begun.map(|status| status.ok().map(|status| status.term));
        self.last = match begun {
            Ok(term) => term,
            Err(_) => {
                let leads = self.status.wait_for(|status| status.is_leader).await;
                leads.ok().map(|status| status.term)
            }
        };
        self.last.is_some()
    }

    /// Waits until this manager does not lead in the last term any more.
    async fn end(&mut self) {
        let last = self.last;
        let is_over = |status: &RaftStatus| !status.is_leader || Some(status.term) != last;
        // An error means that the store is closed: then this manager doesn't lead either.
        let _ = self.status.wait_for(is_over).await;
    }
}

/// Leads whenever the store says so, until the manager is closed.
pub(crate) async fn lead_whenever_elected(manager: Arc<ManagerContext>) {
    let mut terms = Terms {
        status: manager.store.status(),
        last: None,
    };
    while terms.begin().await {
        tracing::info!("became the leader");
        let view = manager.store.view();
        manager.reported.reset(Some(&manager.me), &view);
        if let Some(previous) = manager.store.last_followed() {
            manager.reported.note_previous_leader(&previous);
            manager
                .reported
                .inherit_contacts(&view, &previous, manager.store.leader_heard_at());
        }
        let awaited = view.nodes().filter(|node| node.status.state != NodeState::Down);
        manager
            .network_states
            .mark_away(awaited.map(|node| node.id.clone()), Instant::now());
        manager.new_epoch();
        tokio::select! {
            () = terms.end() => {}
            () = plan_and_commit(&manager) => {}
            () = expire(&manager) => {}
            () = crate::dispatcher::feed::publish(&manager) => {}
            () = crate::reachability::watch(&manager) => {}
            () = crate::role_manager::reconcile(&manager) => {}
            () = crate::root_rotation::reconcile(&manager) => {}
            () = crate::certificates::reconcile(&manager) => {}
            () = crate::step_down::watch(&manager) => {}
        }
        tracing::info!("no longer the leader");
        manager.new_epoch();
        manager.reported.reset(None, &manager.store.view());
    }
}

async fn plan_and_commit(manager: &ManagerContext) {
    let mut views = manager.store.watch();
    // The status also changes when a manager becomes unreachable or reachable.
    let mut status = manager.store.status();
    let mut reports = manager.reported.changes();
    let (mut planner, mut proposer) = (Planner::default(), Proposer::default());
    loop {
        let claim = manager.claims.lock().await;
        // A plan's writes may still take effect later. The next plan would create the same tasks again, and duplicate a standalone
        // container.
        let next = match manager.store.settle().await {
            Ok(()) => {
                let view = views.borrow_and_update().clone();
                let planned_from = *reports.borrow_and_update();
                let managers = status.borrow_and_update().members.clone();
                let Some(plan) = planner.plan(manager, view, &managers).await else {
                    return;
                };
                let next = match plan.changes.is_empty() {
                    true => proposer.rest(plan.wake_at, manager.clock.now()),
                    false => {
                        let outcome = proposer.propose(manager, plan.changes).await;
                        proposer.next(outcome)
                    }
                };
                manager.planned.send_replace(planned_from);
                next
            }
            Err(error) => proposer.next(Outcome::failed(error)),
        };
        drop(claim);
        let sleep = match next {
            NextPlan::Now => continue,
            NextPlan::After(pause) => {
                tokio::time::sleep(pause).await;
                continue;
            }
            NextPlan::News(longest) => longest,
            NextPlan::Over => return,
        };
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = status.changed() => if changed.is_err() { return },
            changed = reports.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(sleep) => {}
        }
        tokio::time::sleep(BATCH_DELAY).await;
    }
}

async fn expire(manager: &ManagerContext) {
    let mut reports = manager.reported.changes();
    loop {
        reports.mark_unchanged();
        let begun = Instant::now();
        let next = manager.reported.expire();
        // Each look goes through all nodes, and every status of a task causes one.
        let rest = Rest::after(begun.elapsed(), 20);
        tokio::select! {
            () = tokio::time::sleep_until(next) => {}
            changed = reports.changed() => if changed.is_err() { return },
        }
        rest.finish().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test]
    async fn the_loops_of_a_leader_begin_once_in_each_term() {
        let status = |is_leader, term| RaftStatus {
            is_leader,
            term,
            ..RaftStatus::default()
        };
        let (store, receiver) = watch::channel(status(true, 3));
        let mut terms = Terms {
            status: receiver,
            last: None,
        };
        assert_eq!(terms.begin().now_or_never(), Some(true));
        // They have ended, and the status doesn't say yet that the store is closed.
        assert_eq!(terms.begin().now_or_never(), None);
        assert_eq!(terms.end().now_or_never(), None);
        // Elected again before anybody looked.
        store.send_replace(status(true, 5));
        assert_eq!(terms.end().now_or_never(), Some(()));
        assert_eq!(terms.begin().now_or_never(), Some(true));
        store.send_replace(status(false, 5));
        assert_eq!(terms.end().now_or_never(), Some(()));
        drop(store);
        assert_eq!(terms.begin().now_or_never(), Some(false));
    }

    #[tokio::test(start_paused = true)]
    async fn loops_that_ended_begin_again_if_this_manager_leads_on() {
        let leads = RaftStatus {
            is_leader: true,
            term: 3,
            ..RaftStatus::default()
        };
        let (_store, receiver) = watch::channel(leads);
        let mut terms = Terms {
            status: receiver,
            last: Some(3),
        };
        let began = Instant::now();
        assert!(terms.begin().await);
        assert_eq!(began.elapsed(), RESTART_DELAY);
    }
}
