//! The manager of this board, and the one that leads.

use super::ClusterAccess;
use super::peers::Unready;
use manager::Manager;
use model::NodeId;
use model::errdefs::Reason;
use node::{LocalNodeState, neighbours};
use server::{Error, Place};
use std::collections::BTreeSet;

/// Swarm's words outside of a cluster.
const NOT_IN_SWARM: &str = "This node is not a swarm manager. Use \"docker swarm init\" or \"docker swarm join\" to connect this \
     node to swarm and try again.";

/// Swarm's refusal on a worker.
pub const NOT_A_MANAGER: &str = "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. \
     Please run this command on a manager node or promote the current node to a manager.";

/// The reason why this board has no manager that answers.
pub enum NoManager {
    /// Its store is not open, with an explanation for a person.
    NotOpen(String),
    /// It is a worker.
    Worker,
    /// It is in no swarm.
    NotInSwarm,
}

impl From<NoManager> for Error {
    fn from(reason: NoManager) -> Self {
        let refusal = |text: &str| Self::Unavailable(text.to_owned()).because(Reason::NoClusterAccess);
        match reason {
            NoManager::NotOpen(text) => Self::Unavailable(text),
            NoManager::Worker => refusal(NOT_A_MANAGER),
            NoManager::NotInSwarm => refusal(NOT_IN_SWARM),
        }
    }
}

impl ClusterAccess {
    /// This board's manager.
    ///
    /// # Errors
    /// The reason why there is none.
    pub fn manager(&self) -> Result<Manager, NoManager> {
        self.node
            .manager
            .borrow()
            .clone()
            .ok_or_else(|| match *self.node.state.borrow() {
                LocalNodeState::Locked => NoManager::NotOpen(node::lock::LOCKED.to_owned()),
                LocalNodeState::Active | LocalNodeState::Standalone
                    if self.node.membership.borrow().is_manager() =>
                {
                    let obstacle = self.node.obstacle();
                    let why = obstacle.as_deref().unwrap_or("it is being opened");
                    NoManager::NotOpen(format!(
                        "This manager's store is not open: {why}. Meanwhile ask another manager."
                    ))
                }
                LocalNodeState::Active => NoManager::Worker,
                LocalNodeState::Inactive | LocalNodeState::Standalone | LocalNodeState::Pending => {
                    NoManager::NotInSwarm
                }
            })
    }

    /// True if this node is a member that is not, and is not to become, a manager.
    pub fn is_worker(&self) -> bool {
        matches!(self.manager(), Err(NoManager::Worker))
    }

    /// True if this board leads a cluster, and not merely its own store.
    pub(crate) fn leads_cluster(&self) -> bool {
        self.is_member() && self.manager().is_ok_and(|manager| manager.leads())
    }

    /// True if this board is in a cluster, and connected to its leader.
    pub(crate) fn has_session(&self) -> bool {
        self.is_member() && self.node.session_state.borrow().connected
    }

    fn is_member(&self) -> bool {
        *self.node.state.borrow() == LocalNodeState::Active
    }

    /// Nodes that announce on the LAN that their clocks may be wrong.
    pub(crate) fn wrong_clocks(&self) -> BTreeSet<NodeId> {
        neighbours::wrong_clocks(&self.node.peers.borrow())
    }

    /// Where the leader is. During an election this waits for the result.
    pub(crate) async fn find_leader(&self) -> Place {
        let manager = match self.manager() {
            Ok(manager) => manager,
            // Only the leader can tell whether it answers this worker.
            Err(NoManager::Worker) => {
                return match self.leader_channel().await {
                    Ok(_) => Place::Elsewhere,
                    // The session has not noticed the failure yet: the caller's retries wait for the next leader.
                    Err(Unready::Silent(_)) if self.node.wait_for_leader().await.is_some() => {
                        Place::Elsewhere
                    }
                    Err(unready) => Place::Nobody(unready.into()),
                };
            }
            Err(reason) => return Place::Nobody(reason.into()),
        };
        let me = manager.node_id().as_str();
        if self.node.wait_for_leader().await.as_deref() == Some(me) {
            manager.store().wait_until_caught_up().await;
        }
        match self.node.leader() {
            _ if manager.leads() => Place::Here,
            Some(leader) if leader != me => Place::Elsewhere,
            _ => Place::Nobody(self.no_leader()),
        }
    }

    /// The error while no leader is known.
    pub(crate) fn no_leader(&self) -> Error {
        let cause = self.node.session_error();
        let cause = cause
            .map(|cause| format!(" This board says: {cause}."))
            .unwrap_or_default();
        Error::Unavailable(format!(
            "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than half of the \
             managers are online (running tasks keep running meanwhile).{cause}"
        ))
    }
}
