//! Nodes that have been silent for too long.

use super::{Inner, ReportedState};
use model::{NodeId, NodeState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time between two looks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl ReportedState {
    /// Gives the leader before this one no more time than a node gets that falls silent. Its silence is what has caused the election, and its
    /// tasks would stand still twice as long as those of any other lost board.
    pub fn note_previous_leader(&self, id: &NodeId) {
        let mut inner = self.inner.lock();
        if let Some((grace, deadline)) = inner.grace.zip(inner.deadlines.get_mut(id)) {
            *deadline = Instant::now() + grace;
        }
    }

    /// Ends the wait for a node that a user has given up, unless it has a session.
    pub fn give_up(&self, id: &NodeId) {
        let mut inner = self.inner.lock();
        if !inner.heard.contains_key(id) {
            inner.deadlines.insert(id.clone(), Instant::now());
        }
        drop(inner);
        self.touch();
    }

    /// Marks nodes down whose deadline has passed; gives the time of the next look. Time in which this manager did not run, for want of
    /// memory, say, doesn't count. Else all nodes would be down after it, and the cluster's only leader would start all tasks anew.
    pub fn expire(&self) -> Instant {
        let (now, instant) = (self.clock.now(), Instant::now());
        let mut inner = self.inner.lock();
        let Inner {
            reports,
            deadlines,
            raft_reports,
            next_look,
            ..
        } = &mut *inner;
        let paused = next_look.map_or(Duration::ZERO, |due| instant.saturating_duration_since(due));
        for deadline in deadlines.values_mut() {
            *deadline += paused;
        }
        let mut news = false;
        Arc::make_mut(reports).edit_nodes(|id, report| {
            let late = deadlines.get(id).is_none_or(|deadline| *deadline <= instant);
            news |= late && std::mem::take(&mut report.provisional);
            if late && report.state != NodeState::Down {
                tracing::warn!(node = %id, "node is down: it has missed its heartbeats");
                report.state = NodeState::Down;
                report.since = now;
                report.message = Some("heartbeat failure".to_owned());
                raft_reports.remove(id);
                news = true;
            }
        });
        let deadlines = deadlines.values().filter(|deadline| **deadline > instant);
        let next = deadlines.copied().fold(instant + CHECK_INTERVAL, Instant::min);
        *next_look = Some(next);
        drop(inner);
        if news {
            self.touch();
        }
        next
    }
}

#[cfg(test)]
mod tests {
    use super::super::RaftReport;
    use super::*;
    use model::Node;
    use pki::Clock;
    use state::{Transaction, View};

    #[tokio::test(start_paused = true)]
    async fn an_incompatible_node_stays_up_while_it_retries() {
        let (reported, id) = (ReportedState::new(Clock::system()), NodeId::from("n1"));
        let mismatch = model::Protocol::V1.mismatch(model::Protocol::CURRENT).unwrap();
        let state_after = async |seconds| {
            for _ in 0..seconds {
                tokio::time::advance(Duration::from_secs(1)).await;
                reported.expire();
            }
            reported.reports().nodes[&id].state
        };
        for _ in 0..20 {
            reported.note_refused_session(&id, ([10, 0, 0, 1], 2377).into(), mismatch.clone());
            assert_eq!(state_after(3).await, NodeState::Ready);
        }
        assert_eq!(
            *reported.changes().borrow(),
            1,
            "only the first refusal wakes the planner"
        );
        let unfit = reported.reports().nodes[&id].unfit.clone().unwrap();
        assert_eq!(unfit.ailment, model::Ailment::Incompatible);
        assert_eq!(state_after(15).await, NodeState::Down);
    }

    #[tokio::test(start_paused = true)]
    async fn a_lost_leader_is_down_as_soon_as_any_lost_node_while_others_may_still_find_the_new_one() {
        let [me, previous, other] = ["n1", "n2", "n3"].map(NodeId::from);
        let mut all = Transaction::new();
        for id in [&me, &previous, &other] {
            all.create(Node {
                id: id.clone(),
                ..Node::default()
            });
        }
        let view = View::default().apply(1, &all).unwrap();
        let reported = ReportedState::new(Clock::system());
        reported.reset(Some(&me), &view);
        reported.note_previous_leader(&previous);
        tokio::time::advance(super::super::grace(&view)).await;
        reported.expire();
        let state = |id: &NodeId| reported.reports().nodes[id].state;
        assert_eq!(
            (state(&previous), state(&other)),
            (NodeState::Down, NodeState::Unknown)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn only_time_in_which_the_leader_ran_makes_a_node_late() {
        let (reported, id) = (ReportedState::new(Clock::system()), NodeId::from("n1"));
        let raft_report = RaftReport {
            address: ([10, 0, 0, 1], 2377).into(),
            raft_id: None,
            lost: None,
        };
        reported.note_heartbeat(&id, raft_report, None);
        let mut next = reported.expire();
        tokio::time::advance(Duration::from_secs(60)).await;
        reported.expire();
        let state = || reported.reports().nodes[&id].state;
        assert_eq!(state(), NodeState::Ready);
        for _ in 0..20 {
            next = reported.expire().max(next);
            tokio::time::sleep_until(next).await;
        }
        assert_eq!(state(), NodeState::Down);
    }
}
