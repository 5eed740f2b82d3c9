//! Our types, as openraft is given them.

use crate::request::Request;
use model::NodeId;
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
        Entry = openraft::Entry<Types>,
        SnapshotData = crate::snapshot::SnapshotData,
        AsyncRuntime = crate::runtime::Runtime,
);

pub(crate) type Raft = openraft::Raft<Types>;
pub(crate) type Metrics = openraft::RaftMetrics<u64, ManagerNode>;
pub(crate) type Entry = openraft::Entry<Types>;
pub(crate) type LogId = openraft::LogId<u64>;
pub(crate) type Vote = openraft::Vote<u64>;
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<u64, ManagerNode>;
pub(crate) type Snapshot = openraft::Snapshot<Types>;
pub(crate) type Membership = openraft::Membership<u64, ManagerNode>;
pub(crate) type StoredMembership = openraft::StoredMembership<u64, ManagerNode>;
pub(crate) type StorageError = openraft::StorageError<u64>;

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
    use std::collections::BTreeMap;

    #[test]
    fn a_majority_is_needed_of_the_members_before_and_after_a_change() {
        let quorum = |voters: &[&[u64]]| {
            let voters = voters.iter().map(|ids| ids.iter().copied().collect());
            Membership::new(voters.collect(), BTreeMap::<u64, ManagerNode>::new())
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
