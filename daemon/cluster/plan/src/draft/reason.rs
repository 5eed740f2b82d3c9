//! Reasons for a plan: values that the manager logs and the API shows.

use jiff::SignedDuration;
use model::{TaskId, TaskState};
use std::fmt;

/// The reason why a task can't stay on its board.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    /// It ended by itself.
    Ended {
        /// Its last state.
        state: TaskState,
        /// The error that the node reported.
        err: Option<String>,
    },
    /// Its board is down.
    NodeDown,
    /// Its board was removed from the cluster.
    NodeGone,
    /// Its board is being drained.
    NodeDrained,
    /// Its board no longer meets its constraints.
    Misfit,
    /// Its board can't run its image, and another one may.
    Platform,
    /// Its board no longer has what it reserves.
    NoRoom,
    /// Its board can't open one of its volumes, and another one can.
    VolumeUnavailable,
    /// Its volume is on another board now, or is moving to a board with an up-to-date copy.
    VolumeMoves,
    /// An operation saves or restores the volumes of its app.
    VolumeHeld,
    /// The task whose network it shares has ended.
    NetworkGone,
}

/// One decision. Tasks are named `service.slot`, or `service.board`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are what the sentence below each says")]
pub enum Reason {
    /// A task is replaced.
    Replaced {
        task: String,
        cause: Cause,
        by: TaskId,
        delay: SignedDuration,
    },
    /// A task stops without a replacement.
    Stopped { task: String, cause: Cause },
    /// Tasks are made because the service wants more.
    ScaledUp { service: String, by: u64, to: u64 },
    /// Tasks go because the service wants fewer.
    ScaledDown { service: String, by: u64, to: u64 },
    /// A global service comes to a board.
    NodeJoined { service: String, node: String },
    /// A global service leaves a board.
    NodeLeft {
        service: String,
        node: String,
        cause: Cause,
    },
    /// A standalone container is removed: it exited with auto-remove set, or its board was removed.
    ContainerOver { container: String, board_gone: bool },
    /// A task's service was removed.
    ServiceGone { task: String },
    /// A job starts over.
    JobAgain { service: String, iteration: u64 },
    /// A replacement starts.
    Started { task: String, waited_in_vain: bool },
    /// A task has a board.
    Placed { task: String, id: TaskId, node: String },
    /// A task has no board.
    Unplaced { task: String, err: String },
    /// An update or rollback changed its state.
    Update { service: String, message: String },
    /// An update takes the next slot.
    Updated { task: String, by: TaskId },
    /// An update's new task runs, so the old one goes.
    Outlived { task: String },
    /// An update's new task is ready to start, so the old one stops.
    HandsOver { task: String },
    /// A task is rebalanced to a better board.
    Moves { task: String, from: String, by: TaskId },
    /// A rebalancing was abandoned because the replacement did not start.
    StaysPut { task: String },
    /// A job's schedule led to this.
    Scheduled { service: String, message: String },
    /// A port was chosen.
    Port {
        service: String,
        target: u16,
        published: u16,
    },
    /// No port is left to choose.
    NoPort { service: String, target: u16 },
    /// A network was assigned its subnet and VNI.
    Network {
        network: String,
        subnet: String,
        vni: u32,
    },
    /// A network overlapped a board's LAN, and got another subnet.
    Renumbered {
        network: String,
        from: String,
        to: String,
    },
    /// The routing mesh has got this larger subnet.
    MeshWidened(String),
    /// A replicated volume has another copy or another writer.
    Volume { volume: String, message: String },
    /// An operation has come to another phase or state.
    Operation { title: String, message: String },
    /// A task's board has been gone for too long.
    Orphaned { task: String, node: String },
    /// A task is deleted from the store.
    Reaped { task: String, id: TaskId },
    /// A board becomes a manager.
    Promoted { node: String, managers: usize },
    /// A board is no longer to be a manager.
    Demoted { node: String, managers: usize },
    /// Planning hit its limit of rounds; the next plan continues.
    Unsettled,
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ended {
                state,
                err: Some(err),
            } => write!(out, "{}: {err}", verb(*state)),
            Self::Ended { state, err: None } => out.write_str(verb(*state)),
            Self::NodeDown => out.write_str("lost its board, which is down"),
            Self::NodeGone => out.write_str("lost its board, which was removed"),
            Self::NodeDrained => out.write_str("leaves its board, which is drained"),
            Self::Misfit => {
                out.write_str("leaves its board, which no longer meets its constraints or has lost a device")
            }
            Self::Platform => out.write_str("leaves its board, which can't run its image"),
            Self::NoRoom => out.write_str("leaves its board, which no longer has the reserved resources"),
            Self::VolumeUnavailable => out.write_str("leaves its board, where the volume's copy is unusable"),
            Self::VolumeMoves => out.write_str("follows its volume to another board"),
            Self::NetworkGone => out.write_str("has lost the network that it shares"),
            Self::VolumeHeld => out.write_str("stops while its app's volumes are saved or restored"),
        }
    }
}

fn verb(state: TaskState) -> &'static str {
    match state {
        TaskState::Complete => "completed",
        TaskState::Shutdown => "was shut down",
        TaskState::Failed => "failed",
        TaskState::Rejected => "was rejected",
        TaskState::Orphaned => "was orphaned",
        other => other.as_str(),
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replaced {
                task,
                cause,
                by,
                delay,
            } if *delay == SignedDuration::ZERO => {
                write!(out, "{task} {cause}; replaced by {by}")
            }
            Self::Replaced {
                task,
                cause,
                by,
                delay,
            } => {
                write!(
                    out,
                    "{task} {cause}; replaced by {by} in {}",
                    crate::draft::time::in_words(*delay)
                )
            }
            Self::Stopped { task, cause } => write!(out, "{task} {cause}; not replaced"),
            Self::ScaledUp { service, by, to } => write!(out, "{service} scales up to {to}: {by} more"),
            Self::ScaledDown { service, by, to } => write!(out, "{service} scales down to {to}: {by} fewer"),
            Self::NodeJoined { service, node } => write!(out, "{service} gets a task on {node}"),
            Self::NodeLeft { service, node, cause } => write!(out, "{service}.{node} {cause}"),
            Self::ContainerOver {
                container,
                board_gone: true,
            } => write!(out, "container {container} is removed with its board"),
            Self::ContainerOver { container, .. } => {
                write!(out, "container {container} has exited and is removed")
            }
            Self::ServiceGone { task } => write!(out, "{task} is removed with its service"),
            Self::JobAgain { service, iteration } => {
                write!(out, "{service} starts iteration {iteration}")
            }
            Self::Started {
                task,
                waited_in_vain: false,
            } => write!(out, "{task} may start"),
            Self::Started {
                task,
                waited_in_vain: true,
            } => {
                write!(
                    out,
                    "{task} starts although the task that it replaces has not stopped"
                )
            }
            Self::Placed { task, id, node } => write!(out, "{task} {id} is assigned to {node}"),
            Self::Unplaced { task, err } => write!(out, "{task} is not placed: {err}"),
            Self::Update { service, message } => write!(out, "{service}: {message}"),
            Self::Updated { task, by } => write!(out, "{task} is updated by {by}"),
            Self::Outlived { task } => write!(out, "{task} stops: its replacement is running"),
            Self::HandsOver { task } => write!(out, "{task} stops: its replacement is waiting to start"),
            Self::Moves { task, from, by } => {
                write!(out, "{task} moves away from {from}: {by} takes its place")
            }
            Self::StaysPut { task } => {
                write!(out, "{task} stays on its board: its replacement did not start")
            }
            Self::Scheduled { service, message } => write!(out, "{service}: {message}"),
            Self::Port {
                service,
                target,
                published,
            } => write!(out, "{service} port {target} is published at {published}"),
            Self::NoPort { service, target } => {
                write!(out, "{service} port {target}: no dynamic port is left")
            }
            Self::Network { network, subnet, vni } => {
                write!(out, "network {network} gets subnet {subnet}, VNI {vni}")
            }
            Self::Renumbered { network, from, to } => {
                write!(
                    out,
                    "network {network} is renumbered to {to}: a board's LAN overlaps {from}"
                )
            }
            Self::MeshWidened(to) => write!(out, "the routing mesh has outgrown its subnet, and gets {to}"),
            Self::Volume { volume, message } => write!(out, "volume {volume}: {message}"),
            Self::Operation { title, message } => write!(out, "{title}: {message}"),
            Self::Orphaned { task, node } => write!(out, "{task} is orphaned: {node} is gone"),
            Self::Reaped { task, id } => write!(out, "{task} {id} is removed from the store"),
            Self::Promoted { node, managers } => {
                write!(out, "{node} is promoted: {managers} managers wanted")
            }
            Self::Demoted { node, managers } => write!(out, "{node} is demoted: {managers} managers wanted"),
            Self::Unsettled => out.write_str("planning stopped before it converged"),
        }
    }
}
