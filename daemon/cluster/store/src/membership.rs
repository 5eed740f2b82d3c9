//! Raft membership changes, made by the leader. Every call is idempotent.

use crate::error::MembershipError;
use crate::metrics;
use crate::status::{MemberInfo, has_newest};
use crate::store::Store;
use crate::types::{ManagerNode, Member, Metrics};
use model::NodeId;
use openraft::ChangeMembers;
use openraft::errors::{ClientWriteError, RaftError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// For a change of members: a learner may have to catch up.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

impl Store {
    /// Adds a non-voting learner. Its store must be open.
    ///
    /// # Errors
    /// [`MembershipError`]
    pub async fn add_learner(&self, peer: Member) -> Result<(), MembershipError> {
        if self.member(peer.id).is_some() {
            return Ok(());
        }
        let added = BTreeMap::from([(peer.id, peer.place())]);
        self.change(ChangeMembers::AddNodes(added), true).await
    }

    /// Promotes a learner to voter. Also completes a change that a leader of the last release has left in
    /// joint consensus, which needs a majority of the old managers too, and they may be gone.
    ///
    /// # Errors
    /// [`MembershipError`]
    pub async fn promote(&self, id: u64) -> Result<(), MembershipError> {
        if self.member(id).is_some_and(|member| member.voter) {
            return Ok(());
        }
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id])), true)
            .await
    }

    /// Takes a manager out of the quorum, or removes a standby.
    ///
    /// # Errors
    /// [`MembershipError::WouldLoseQuorum`] if too few of the others answer.
    pub async fn remove(&self, id: u64) -> Result<(), MembershipError> {
        if self.member(id).is_none() {
            return Ok(());
        }
        let members = self.status().borrow().members.clone();
        // Includes voters that are being added or removed.
        let voters: BTreeSet<u64> = metrics::latest(&self.raft)
            .membership_config
            .voter_ids()
            .collect();
        if !voters.contains(&id) {
            return self
                .change(ChangeMembers::RemoveNodes(BTreeSet::from([id])), false)
                .await;
        }
        let others: Vec<_> = members
            .iter()
            .filter(|member| member.id != id && voters.contains(&member.id))
            .collect();
        let answering = others.iter().filter(|member| member.reachable).count();
        if answering * 2 <= others.len() {
            return Err(MembershipError::WouldLoseQuorum(format!(
                "only {answering} of the {} remaining managers would be reachable",
                others.len()
            )));
        }
        self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id])), false)
            .await
    }

    /// Updates a manager's address.
    ///
    /// # Errors
    /// [`MembershipError`]
    pub async fn set_address(&self, id: u64, address: String) -> Result<(), MembershipError> {
        match self.member(id) {
            Some(known) if known.address != address => {
                let place = ManagerNode {
                    node: known.node,
                    address,
                };
                self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, place)])), true)
                    .await
            }
            _ => Ok(()),
        }
    }

    /// Transfers leadership: this manager stops sending heartbeats until another is elected. Commits and reads wait meanwhile, as each
    /// would reset the followers' election timers.
    ///
    /// # Errors
    /// [`MembershipError::Failed`] if no other manager is electable, or none was elected in time.
    pub async fn transfer_leadership(&self) -> Result<(), MembershipError> {
        let mut status = self.status();
        if !status.borrow().is_leader {
            return Ok(());
        }
        if self.successors().is_empty() {
            return Err(MembershipError::Failed(
                "no other reachable manager has the latest log entries".to_owned(),
            ));
        }
        let _paused = PausedHeartbeats::begin(self);
        let other = status.wait_for(|status| !status.is_leader);
        match tokio::time::timeout(CHANGE_TIMEOUT, other).await {
            Ok(_) => Ok(()),
            Err(_) => Err(MembershipError::Failed("no other manager was elected".to_owned())),
        }
    }

    /// The other managers that are electable right now. A manager that is still receiving a snapshot gets no votes, and nothing commits
    /// while this one is silent. Empty unless this manager is the leader.
    pub fn successors(&self) -> Vec<NodeId> {
        // Never hold both locks: the status is locked while it is derived from the metrics.
        let members = self.status().borrow().members.clone();
        successors(&members, &metrics::latest(&self.raft))
    }

    async fn change(
        &self,
        change: ChangeMembers<u64, ManagerNode>,
        retain: bool,
    ) -> Result<(), MembershipError> {
        let changing =
            tokio::time::timeout(CHANGE_TIMEOUT, self.raft.change_membership(change, retain)).await;
        match changing
            .map_err(|_| MembershipError::Failed("timed out waiting for a majority of managers".to_owned()))?
        {
            Ok(_) => Ok(()),
            Err(RaftError::APIError(
                ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
            )) => Err(MembershipError::NotLeader),
            Err(error) => Err(MembershipError::Failed(error.to_string())),
        }
    }
}

fn successors(members: &[MemberInfo], metrics: &Metrics) -> Vec<NodeId> {
    let voters: BTreeSet<u64> = metrics.membership_config.voter_ids().collect();
    let others = members
        .iter()
        .filter(|member| member.id != metrics.id && member.reachable);
    others
        .filter(|member| voters.contains(&member.id) && has_newest(metrics, member.id))
        .map(|member| member.node.clone())
        .collect()
}

/// Suppresses this manager's heartbeats until dropped, which also covers a cancelled transfer.
struct PausedHeartbeats<'a>(&'a Store);

impl<'a> PausedHeartbeats<'a> {
    fn begin(store: &'a Store) -> Self {
        store.transferring.send_replace(true);
        store.raft.runtime_config().heartbeat(false);
        Self(store)
    }
}

impl Drop for PausedHeartbeats<'_> {
    fn drop(&mut self) {
        self.0.raft.runtime_config().heartbeat(true);
        self.0.transferring.send_replace(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status::CATCH_UP;
    use crate::types::StoredMembership;
    use crate::types::log_id;
    use openraft::Membership;
    use std::sync::Arc;

    #[test]
    fn only_managers_that_answer_and_have_the_newest_entries_can_lead_next() {
        const LAST: u64 = 1_000;
        let entry = |index| Some(log_id(1, 1, index));
        // This one, one that lacks a few entries, one that gets a snapshot, one that is away, and one that does not vote.
        let managers = [
            (1, entry(LAST), true),
            (2, entry(LAST - CATCH_UP), true),
            (3, None, true),
            (4, entry(LAST), false),
            (5, entry(LAST), true),
        ];
        let members = managers.map(|(id, _, reachable)| MemberInfo {
            id,
            node: NodeId::from(format!("n{id}")),
            address: String::new(),
            voter: true,
            reachable,
            caught_up: true,
        });
        let places = members.iter().map(|member| {
            let place = ManagerNode {
                node: member.node.clone(),
                address: String::new(),
            };
            (member.id, place)
        });
        let membership = Membership::new(
            vec![BTreeSet::from([1, 2, 3, 4])],
            places.collect::<BTreeMap<_, _>>(),
        )
        .unwrap();
        let metrics = Metrics {
            last_applied: entry(LAST),
            membership_config: Arc::new(StoredMembership::new(None, membership)),
            replication: Some(managers.map(|(id, matching, _)| (id, matching)).into()),
            ..Metrics::new_initial(1)
        };
        assert_eq!(successors(&members, &metrics), [NodeId::from("n2")]);
    }
}
