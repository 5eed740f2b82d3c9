//! The manager of this board, and the one that leads.

use super::Backend;
use super::peers::NOT_A_MANAGER;
use manager::Manager;
use node::LocalNodeState;
use server::{Error, Place};

/// Swarm's words outside of a cluster.
pub(super) const NOT_IN_SWARM: &str = "This node is not a swarm manager. Use \"docker swarm init\" or \"docker swarm join\" to connect this \
     node to swarm and try again.";

/// The reason why this board has no manager that answers.
pub(super) enum NoManager {
    /// Its store is not open, with an explanation for a person.
    NotOpen(String),
    /// It is a worker.
    Worker,
    /// It is in no swarm.
    NotInSwarm,
}

impl From<NoManager> for Error {
    fn from(reason: NoManager) -> Self {
        Self::Unavailable(match reason {
            NoManager::NotOpen(text) => text,
            NoManager::Worker => NOT_A_MANAGER.to_owned(),
            NoManager::NotInSwarm => NOT_IN_SWARM.to_owned(),
        })
    }
}

impl Backend {
    /// This board's manager.
    ///
    /// # Errors
    /// The reason why there is none.
    pub(super) fn manager(&self) -> Result<Manager, NoManager> {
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

    /// The manager that can answer for the cluster.
    pub(super) async fn find_leader(&self) -> Place {
        let manager = match self.manager() {
            Ok(manager) => manager,
            Err(_) if self.is_worker() => return self.place_of_worker().await,
            Err(reason) => return Place::Nobody(reason.into()),
        };
        let nobody = || {
            let why = self.node.session_error();
            let here = why
                .map(|why| format!(" This board says: {why}."))
                .unwrap_or_default();
            Place::Nobody(Error::Unavailable(format!(
                "The swarm does not have a leader. It's possible that too few managers are online. Make sure more than \
                 half of the managers are online (running tasks keep running meanwhile).{here}"
            )))
        };
        match manager.store().wait_for_leader().await {
            _ if manager.leads() => Place::Here,
            Some(leader) if leader == *manager.node_id() => {
                manager.store().wait_until_caught_up().await;
                let standing = manager.store().status().borrow().clone();
                match standing.leader {
                    _ if standing.is_leader => Place::Here,
                    Some(other) if other != leader => Place::Elsewhere,
                    _ => nobody(),
                }
            }
            Some(_) => Place::Elsewhere,
            None => nobody(),
        }
    }
}
