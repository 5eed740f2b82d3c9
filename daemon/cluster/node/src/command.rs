//! Users' commands to the node's life cycle, received through the Engine API.

use model::errdefs::Error;
use model::{Availability, ClusterSpec};
use pki::lock::UnlockKey;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

/// Takes the outcome of a command.
pub type Answer<T = ()> = oneshot::Sender<Result<T, Error>>;

/// A command; each is answered.
pub enum Command {
    /// `docker swarm init`; the answer is this node's id.
    Init(Box<Init>, Answer<String>),
    /// `docker swarm init --force-new-cluster`, or `bramble takeover`
    ForceNewCluster {
        /// The address at which others reach this board; its own choice if absent.
        advertise: Option<SocketAddr>,
        /// True for `bramble takeover`: the store is a standby's copy.
        as_standby: bool,
        /// Takes this node's id.
        done: Answer<String>,
    },
    /// A container or a network is asked for on a board that is in no cluster.
    StartStandalone(Answer),
    /// `docker swarm unlock`
    Unlock(UnlockKey, Answer),
    /// `docker swarm join`
    Join(Join, Answer),
    /// `docker swarm leave`
    Leave {
        /// Even if the cluster loses its quorum by it.
        force: bool,
        /// Takes the outcome.
        done: Answer,
    },
}

impl Command {
    /// Replies with an error.
    pub fn refuse(self, why: Error) {
        match self {
            Self::Init(_, done) | Self::ForceNewCluster { done, .. } => drop(done.send(Err(why))),
            Self::Unlock(_, done)
            | Self::Join(_, done)
            | Self::StartStandalone(done)
            | Self::Leave { done, .. } => drop(done.send(Err(why))),
        }
    }
}

/// `docker swarm init`
#[derive(Clone, Debug, Default)]
pub struct Init {
    /// Settings of the cluster.
    pub spec: ClusterSpec,
    /// The address at which others reach this board; its own choice if absent.
    pub advertise: Option<SocketAddr>,
    /// Pools that networks get their subnets from.
    pub pools: Vec<String>,
    /// Prefix length of such a subnet.
    pub subnet_size: u32,
    /// A second listener for other boards.
    pub also: Option<Arc<TcpListener>>,
    /// UDP port of the overlay.
    pub data_path_port: u32,
    /// The availability for tasks.
    pub availability: Availability,
}

/// `docker swarm join`
#[derive(Clone, Debug, Default)]
pub struct Join {
    /// Managers to ask, `host[:port]`.
    pub remotes: Vec<String>,
    /// A second listener for other boards.
    pub also: Option<Arc<TcpListener>>,
    /// The token.
    pub token: model::Hidden<String>,
    /// The availability for tasks.
    pub availability: Availability,
}

/// The error for a member that is asked to found or join a cluster.
pub(crate) fn already_in() -> Error {
    Error::Unavailable(
        "This node is already part of a swarm. Use \"docker swarm leave\" to leave this swarm and join another one."
            .to_owned(),
    )
}

/// The error for a board outside any cluster that is asked to leave.
pub(crate) fn not_in() -> Error {
    Error::Unavailable("This node is not part of a swarm".to_owned())
}

/// The error for a board outside any cluster that is asked to force a new cluster.
pub(crate) fn no_cluster_to_force() -> Error {
    Error::Unavailable(
        "This node is not part of a swarm: there is no state to force a new cluster from.".to_owned(),
    )
}

/// The error for unlocking a board that is not locked.
pub(crate) fn not_locked() -> Error {
    Error::Conflict("swarm is not locked".to_owned())
}

/// The failure of a command that was tried.
pub(crate) fn failed(error: anyhow::Error) -> Error {
    Error::Internal(format!("{error:#}"))
}
