//! Standalone containers and volumes of the whole cluster: finds the board that has one, and creates, changes and removes them.
//!
//! ```text
//!  docker run      server → [`Containers::create`] at the leader → [`Cluster::create_container`] → the board makes it ready
//!                  server → [`Containers::check_start`] at the board that was asked → the container's board starts its process
//!  rename, update  [`Containers`] at the leader → [`Cluster`] → the container's [`Board`] answers when it has taken the change
//! ```
//!
//! [`Cluster`] is what it needs of the managers' store, and [`Board`] what it needs of a board, this one or another. [`local`] has what
//! users do with the containers of this board, and [`inspect`](inspect()) shows one. This crate must not know HTTP, containerd or Raft.

mod attach_network;
mod board;
mod cluster;
mod create;
#[cfg(test)]
mod fake;
pub mod images;
mod inspect;
mod list;
pub mod local;
mod remove;
mod start;
mod update;
pub mod volumes;

pub use board::{Board, BoardContainer, BoardImage, Boards};
pub use cluster::{Cluster, ClusterContainer, matches};
pub use create::{AskedBoard, ContainerCreateConfig, CreatedContainer, log_warnings};
pub use exec::local::Stream;
pub use inspect::{inspect, networks, of_its_image, summary};
pub use list::{CreationTime, LIST_FILTERS, ListOptions};
pub use model::errdefs::Error;
pub use remove::PrunedContainers;

use model::LocalState;
use std::sync::Arc;

/// The containers and volumes of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Containers {
    cluster: Arc<dyn Cluster>,
    boards: Arc<dyn Boards>,
}

impl Containers {
    /// Containers that `cluster` knows, on `boards`.
    pub fn new(cluster: Arc<dyn Cluster>, boards: Arc<dyn Boards>) -> Self {
        Self { cluster, boards }
    }
}

/// True in the states that Docker counts as running: also while a container is paused, or about to be restarted.
fn is_live(state: LocalState) -> bool {
    matches!(
        state,
        LocalState::Running | LocalState::Paused | LocalState::Restarting
    )
}
