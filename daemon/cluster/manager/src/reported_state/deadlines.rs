//! Nodes that have been silent for too long.

use super::{Inner, ReportedState, session_pace};
use model::{NodeId, NodeState};
use state::View;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest time between two looks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The nodes of a large cluster that have yet to find their new leader. Their return takes as long as the leader needs to serve them, so
/// none is late while others still arrive.
#[derive(Default)]
pub(super) struct Returns {
    awaited: HashSet<NodeId>,
    last: Option<Instant>,
}

impl Returns {
    pub fn of(view: &View) -> Self {
        let is_large = session_pace(view).is_slow;
        let nodes = view.nodes().filter(|_| is_large);
        Self {
            awaited: nodes.map(|node| node.id.clone()).collect(),
            last: None,
        }
    }

    /// Notes that a node has a session.
    pub fn note(&mut self, id: &NodeId) {
        if self.awaited.remove(id) {
            self.last = Some(Instant::now());
        }
    }

    /// Gives the awaited nodes `grace` from the last return on, and awaits those no longer that are late even so.
    fn extend(&mut self, deadlines: &mut HashMap<NodeId, Instant>, grace: Duration, now: Instant) {
        let earliest = self.last.map(|last| last + grace);
        self.awaited.retain(|id| {
            let Some(deadline) = deadlines.get_mut(id) else {
                return false;
            };
            *deadline = earliest.map_or(*deadline, |earliest| earliest.max(*deadline));
            *deadline > now
        });
    }
}

impl ReportedState {
    /// Notes that a node is there, but may have to wait so long for its session.
    pub fn note_waiting(&self, id: &NodeId, longest: Duration) {
        let mut inner = self.inner.lock();
        let until = Instant::now() + longest + inner.grace.unwrap_or_default();
        if let Some(deadline) = inner.deadlines.get_mut(id) {
            *deadline = until.max(*deadline);
        }
    }

    /// Gives the leader before this one no more time than a node gets that falls silent. Its silence is what has caused the election, and its
    /// tasks would stand still twice as long as those of any other lost board.
    pub fn note_previous_leader(&self, id: &NodeId) {
        let mut inner = self.inner.lock();
        inner.returns.awaited.remove(id);
        if let Some((grace, deadline)) = inner.grace.zip(inner.deadlines.get_mut(id)) {
            *deadline = Instant::now() + grace;
        }
    }

    /// Ends the wait for a node that a user has given up, unless it has a session.
    pub fn give_up(&self, id: &NodeId) {
        let mut inner = self.inner.lock();
        if !inner.heard.contains_key(id) {
            inner.returns.awaited.remove(id);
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
            returns,
            grace,
            ..
        } = &mut *inner;
        let paused = next_look.map_or(Duration::ZERO, |due| instant.saturating_duration_since(due));
        for deadline in deadlines.values_mut() {
            *deadline += paused;
        }
        returns.extend(deadlines, grace.unwrap_or_default(), instant);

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
    use state::Transaction;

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
    async fn nodes_of_a_large_cluster_are_awaited_for_as_long_as_others_return() {
        for (size, while_others_return) in [(100, NodeState::Down), (1_001, NodeState::Unknown)] {
            let ids: Vec<NodeId> = (0..size).map(|number| format!("n{number}").into()).collect();
            let mut all = Transaction::new();
            for id in &ids {
                all.create(Node {
                    id: id.clone(),
                    ..Node::default()
                });
            }
            let reported = ReportedState::new(Clock::system());
            reported.reset(Some(&ids[0]), &View::default().apply(1, &all).unwrap());
            let state_after = async |returning: &[NodeId]| {
                for id in returning {
                    reported.note_heartbeat(id, raft_report(), None);
                    tokio::time::advance(Duration::from_secs(1)).await;
                    reported.expire();
                }
                reported.reports().nodes[&ids[99]].state
            };

            assert_eq!(state_after(&ids[..90]).await, while_others_return);
            assert_eq!(state_after(&ids[..16]).await, NodeState::Down);
        }
    }

    fn raft_report() -> RaftReport {
        RaftReport {
            address: ([10, 0, 0, 1], 2377).into(),
            raft_id: None,
            lost: None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_time_in_which_the_leader_ran_makes_a_node_late() {
        let (reported, id) = (ReportedState::new(Clock::system()), NodeId::from("n1"));
        reported.note_heartbeat(&id, raft_report(), None);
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
