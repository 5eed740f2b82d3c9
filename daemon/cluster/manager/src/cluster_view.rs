//! Snapshots of the cluster as this manager knows it.

use crate::Manager;
use controlapi::ClusterView;
use model::errdefs::Error;
use model::{ManagerStatus, Reachability};
use state::View;

impl Manager {
    /// The current state of the cluster. The read is linearizable, so only the leader answers.
    ///
    /// # Errors
    /// [`Error::Unavailable`] without a quorum, or on a follower.
    pub async fn merged(&self) -> Result<ClusterView, Error> {
        Ok(self.with_reports(self.read().await?))
    }

    /// The cluster according to this manager's own store, which may lag behind. A follower has no reports.
    pub fn seen(&self) -> ClusterView {
        self.with_reports(self.inner.store.view())
    }

    fn with_reports(&self, view: View) -> ClusterView {
        let raft = self.inner.store.status().borrow().clone();
        let voters = raft.members.into_iter().filter(|member| member.voter);
        let voters = voters.map(|member| {
            let status = ManagerStatus {
                leader: raft.leader.as_ref() == Some(&member.node),
                reachability: match member.reachable {
                    true => Reachability::Reachable,
                    false => Reachability::Unreachable,
                },
                addr: member.address,
            };
            (member.id, status)
        });
        ClusterView {
            view,
            reports: self.inner.reported.reports(),
            node_conditions: self.inner.reported.conditions(),
            wrong_clocks: Default::default(),
            voters: voters.collect(),
            now: self.now(),
        }
    }
}
