//! Our types, as openraft is given them.

use crate::request::Request;
use crate::snapshot::SnapshotData;
use crate::state_machine::StateMachine;
use model::NodeId;
use openraft::impls::leader_id_adv::LeaderId;
use openraft::type_config::alias;
use serde::{Deserialize, Serialize};
use state::Conflict;
use std::collections::BTreeSet;

/// A manager's place in the quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ManagerNode {
    pub node: NodeId,
    pub address: String,
}

/// An entry's outcome once it is applied: decided by `state`, the same on every manager.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Applied {
    pub index: u64,
    pub outcome: Result<(), Conflict>,
}

openraft::declare_raft_types!(
    pub(crate) Types:
        D = Request,
        R = Applied,
        NodeId = u64,
        Node = ManagerNode,
        AsyncRuntime = crate::runtime::Runtime,
);

pub(crate) type Raft = openraft::Raft<Types, StateMachine>;
pub(crate) type Metrics = openraft::RaftMetrics<Types>;
pub(crate) type Entry = alias::EntryOf<Types>;
pub(crate) type LogId = alias::LogIdOf<Types>;
pub(crate) type Vote = alias::VoteOf<Types>;
pub(crate) type RaftSnapshotMeta = alias::SnapshotMetaOf<Types>;
pub(crate) type Snapshot = alias::SnapshotOf<Types, SnapshotData>;
pub(crate) type Membership = openraft::Membership<u64, ManagerNode>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<Types>;

/// The ID of the entry at `index`, written by the leader `node_id` in `term`.
pub(crate) fn log_id(term: u64, node_id: u64, index: u64) -> LogId {
    LogId::new(LeaderId { term, node_id }, index)
}

/// The oldest vote there is.
pub(crate) fn no_vote() -> Vote {
    Vote::new(0, 0)
}

/// A snapshot's description on the disk and between managers. Unlike openraft's, it has an ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotMeta {
    pub last_log_id: Option<LogId>,
    pub last_membership: StoredMembership,
    /// Tells the pieces of two snapshots apart. Format 1 also seals the snapshot's bytes with it.
    pub snapshot_id: String,
}

impl From<RaftSnapshotMeta> for SnapshotMeta {
    fn from(meta: RaftSnapshotMeta) -> Self {
        let id = |last: LogId| {
            format!(
                "{}-{}-{}",
                last.leader_id.term, last.leader_id.node_id, last.index
            )
        };
        Self {
            last_log_id: meta.last_log_id,
            last_membership: meta.last_membership,
            snapshot_id: meta.last_log_id.map_or_else(|| "0".to_owned(), id),
        }
    }
}

impl From<SnapshotMeta> for RaftSnapshotMeta {
    fn from(meta: SnapshotMeta) -> Self {
        Self {
            last_log_id: meta.last_log_id,
            last_membership: meta.last_membership,
        }
    }
}

/// True if these managers can decide: more than half of those that vote, and while members change, of those before and of those after.
pub(crate) fn is_majority(membership: &Membership, there: &BTreeSet<u64>) -> bool {
    let quorums = membership.get_joint_config();
    quorums
        .iter()
        .all(|voters| voters.intersection(there).count() * 2 > voters.len())
}

/// A manager, as a member of the quorum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its number in Raft, never used before.
    pub id: u64,
    /// Its node.
    pub node: NodeId,
    /// The last known address at which others reach it.
    pub address: String,
}

impl Member {
    /// The manager as openraft lists it.
    pub(crate) fn place(&self) -> ManagerNode {
        ManagerNode {
            node: self.node.clone(),
            address: self.address.clone(),
        }
    }

    /// The manager of this number, as the quorum's members list it.
    pub(crate) fn of(metrics: &Metrics, id: u64) -> Option<Self> {
        let place = metrics.membership_config.membership().get_node(&id)?;
        Some(Self {
            id,
            node: place.node.clone(),
            address: place.address.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_needed_of_the_members_before_and_after_a_change() {
        let quorum = |voters: &[&[u64]]| {
            let voters = voters.iter().map(|ids| ids.iter().copied().collect());
            Membership::new_with_defaults(voters.collect(), [])
        };
        let decides =
            |voters: &[&[u64]], there: &[u64]| is_majority(&quorum(voters), &there.iter().copied().collect());
        assert!(decides(&[&[1]], &[1]));
        assert!(!decides(&[&[1, 2]], &[1]));
        assert!(decides(&[&[1, 2, 3]], &[1, 3]));
        assert!(!decides(&[&[1, 2, 3]], &[1, 4]));
        assert!(!decides(&[&[1, 2, 3], &[2, 3, 4, 5]], &[1, 2]));
        assert!(decides(&[&[1, 2, 3], &[2, 3, 4, 5]], &[2, 3, 4]));
    }
}
