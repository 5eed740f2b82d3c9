//! Errors of attaching a task to its networks.

use std::net::Ipv4Addr;

use model::TaskId;

use crate::BridgeSubnet;

/// The reason why a task can't have its network on this board.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request is invalid, regardless of the board's state.
    #[error("cannot attach {task}: {reason}")]
    Invalid {
        /// The task.
        task: TaskId,
        /// The mistake.
        reason: String,
    },
    /// The host port is in use on this board.
    #[error("host port {port} is already in use by {by}")]
    PortTaken {
        /// The published port.
        port: u16,
        /// The task that has it.
        by: String,
    },
    /// A program on the board that is no task is bound to the host port.
    #[error("host port {0} is already in use by another program")]
    PortBound(u16),
    /// Every address of the subnet is given out.
    #[error("no address is left in {0}")]
    Full(BridgeSubnet),
    /// The address in an overlay network still belongs to another task on this board.
    #[error("address {address} is still in use by {by}")]
    AddressTaken {
        /// The address.
        address: Ipv4Addr,
        /// The task that has it.
        by: String,
    },
    /// The network is not in this board's network map yet.
    #[error("this board does not know network {0} yet")]
    UnknownNetwork(String),
}
