//! The cluster as users see it.

use crate::Manager;
use controlapi::{conditions, nodes, volumes};
use model::errdefs::Error;
use model::{
    Condition, Node, NodeId, NodeState, Reachability, ReplicatedVolume, Task, VolumeId, VolumeReport,
};
use state::View;
use std::collections::BTreeSet;

/// The store together with the states that nodes last reported. Only the leader has the latter.
#[derive(Clone)]
pub struct ClusterView {
    /// The store.
    pub view: View,
    pub(crate) manager: Manager,
}

impl ClusterView {
    /// A task with its newest status.
    pub fn task(&self, task: &Task) -> Task {
        let mut shown = task.clone();
        if let Some(status) = self.manager.inner.reported.task(&task.id)
            && (status.state, status.timestamp) > (shown.status.state, shown.status.timestamp)
        {
            shown.status = status;
        }
        shown
    }

    /// The newest report of each board on its copy of a replicated volume; none where this manager does not lead.
    pub fn volume_reports(&self, id: &VolumeId) -> Vec<(NodeId, VolumeReport)> {
        self.manager.inner.reported.volume(id)
    }

    /// The reason why a replicated volume has fewer copies than it is to have; none where this manager does not lead.
    pub fn missing_copy(&self, volume: &ReplicatedVolume) -> Option<String> {
        let reports = self.manager.inner.reported.reports();
        // Without reports nothing is known of any board.
        let knows_boards = !reports.nodes.is_empty();
        knows_boards
            .then(|| volumes::missing_copy(&self.view, &reports, volume))
            .flatten()
    }

    /// The reason why the move of a replicated volume to another board has to wait; none where this manager does not lead.
    pub fn move_obstacle(&self, volume: &ReplicatedVolume) -> Option<String> {
        volume.move_to.as_ref()?;
        let reports = self.manager.inner.reported.reports();
        let (now, knows_boards) = (self.manager.now(), !reports.nodes.is_empty());
        knows_boards
            .then(|| volumes::move_obstacle(&self.view, &reports, volume, now, &mut rand::rng()))
            .flatten()
    }

    /// The conditions of the whole cluster; only the leader knows them. `wrong_clocks`: nodes that announce on the LAN that their clocks may be wrong.
    pub fn conditions(&self, wrong_clocks: &BTreeSet<NodeId>) -> Vec<Condition> {
        self.with_inputs(wrong_clocks, |inputs| conditions::all(inputs, &mut rand::rng()))
    }

    /// Those of [`Self::conditions`] that are about boards.
    pub fn board_conditions(&self, wrong_clocks: &BTreeSet<NodeId>) -> Vec<Condition> {
        self.with_inputs(wrong_clocks, conditions::of_boards)
    }

    fn with_inputs<T>(
        &self,
        wrong_clocks: &BTreeSet<NodeId>,
        derive: impl FnOnce(&conditions::Inputs<'_>) -> T,
    ) -> T {
        let reported = &self.manager.inner.reported;
        derive(&conditions::Inputs {
            view: &self.view,
            reports: &reported.reports(),
            reported: &reported.conditions(),
            wrong_clocks,
            now: self.manager.now(),
        })
    }

    /// A node with its state and its part in the quorum.
    pub fn node(&self, node: &Node) -> Node {
        let mut shown = node.clone();
        // Only for plans.
        shown.lan_since = None;
        shown.spec_version = None;
        shown.membership.trusted = Some(node.is_trusted_by(self.view.cluster().map(|cluster| &**cluster)));
        if let Some(report) = self.manager.inner.reported.node(&node.id) {
            shown.status.state = report.state;
            shown.status.message = report.message.or(report.unfit.map(|unfit| unfit.text));
            shown.status.addr = report.addr.or(shown.status.addr);
        }
        if shown.status.state == NodeState::Down
            && let Some(advice) = nodes::successor_advice(&self.view, node)
        {
            shown.status.message = Some(advice);
        }
        let standing = self.manager.inner.store.status().borrow().clone();
        // One whose vote doesn't count yet would be taken for a manager that others can be lost for.
        let member = standing
            .members
            .iter()
            .find(|member| member.voter && Some(member.id) == node.membership.raft_id);
        shown.manager_status = member.map(|member| model::ManagerStatus {
            leader: standing.leader.as_ref() == Some(&node.id),
            reachability: match member.reachable && shown.status.state != NodeState::Down {
                true => Reachability::Reachable,
                false => Reachability::Unreachable,
            },
            addr: member.address.clone(),
        });
        shown
    }
}

impl Manager {
    /// The cluster as of now: linearizable, so only the leader has an answer.
    ///
    /// # Errors
    /// [`Error::Unavailable`] without quorum or on a follower.
    pub async fn merged(&self) -> Result<ClusterView, Error> {
        Ok(ClusterView {
            view: self.read().await?,
            manager: self.clone(),
        })
    }

    /// The cluster as this manager knows it by itself: a moment old perhaps, and on a follower without the nodes' reports.
    pub fn seen(&self) -> ClusterView {
        ClusterView {
            view: self.inner.store.view(),
            manager: self.clone(),
        }
    }
}
