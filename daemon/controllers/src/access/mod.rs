//! What the controllers and the API's adapter both use: the store, the leader, other boards, and this board's
//! volumes and disks.

mod cluster_store;
pub mod data_disks;
mod leader;
mod peers;
pub mod references;
pub mod remote;
pub(crate) mod replicated_volumes;
pub mod updates;
mod volumes;

pub use self::volumes::VolumeAccess;
pub use leader::{NOT_A_MANAGER, NoManager};

use ::volumes::Volumes;
use node::Node;
use std::sync::Arc;

/// A board's access to the store, the leader and the other boards, whatever the board's role. Cheap to clone.
#[derive(Clone)]
pub struct ClusterAccess {
    pub(crate) node: Arc<Node>,
    /// Without a leader, a worker knows the replicated volumes by its own copies.
    volumes: Volumes,
}

impl ClusterAccess {
    pub(crate) fn new(node: Arc<Node>, volumes: Volumes) -> Self {
        Self { node, volumes }
    }
}
