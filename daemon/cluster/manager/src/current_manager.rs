//! The manager of this node while it is one.

use crate::Manager;
use rpc::LEADER_HEADER;
use tokio::sync::watch;
use tonic::Status;

/// The manager here, if this node is one now. The listener is up before there is one.
#[derive(Clone)]
pub struct CurrentManager(pub watch::Receiver<Option<Manager>>);

impl CurrentManager {
    pub(crate) fn here(&self) -> Result<Manager, Status> {
        self.0
            .borrow()
            .clone()
            .ok_or_else(|| Status::unavailable("this node is not a manager"))
    }

    /// The manager, if it leads; else the status says where the leader is.
    pub(crate) fn leading(&self) -> Result<Manager, Status> {
        let manager = self.here()?;
        let standing = manager.inner.store.status().borrow().clone();
        if standing.is_leader {
            return Ok(manager);
        }
        let mut status = Status::unavailable("this manager is not the leader");
        let leader = standing
            .members
            .iter()
            .find(|member| Some(&member.node) == standing.leader.as_ref());
        if let Some(address) = leader.and_then(|member| member.address.parse().ok()) {
            status.metadata_mut().insert(LEADER_HEADER, address);
        }
        Err(status)
    }
}
