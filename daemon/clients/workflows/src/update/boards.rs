//! The boards' states during an update, for display.

use management::rollout::{Cluster, ClusterNode};
use management::{Operation, OperationSpec};
use model::{Availability, Node};

/// A board during an update.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoardProgress {
    /// Its host name.
    pub name: String,
    /// Its role in the cluster.
    pub role: &'static str,
    /// The version that it runs.
    pub version: String,
    /// The step that is being taken, or its state.
    pub state: String,
}

fn role(board: &ClusterNode) -> &'static str {
    match (board.leader, board.manager) {
        (true, _) => "leader",
        (_, true) => "manager",
        _ => "worker",
    }
}

pub(super) fn version(board: &ClusterNode) -> String {
    board.version.clone().unwrap_or_else(|| "-".to_owned())
}

/// The state of a board that is not being updated right now.
fn rest(board: &ClusterNode, wanted: &str) -> String {
    let mut words = match (board.is_at(wanted), board.ready) {
        _ if board.version.is_none() => "skipped, does not run Bramble's image".to_owned(),
        (true, _) => "up to date".to_owned(),
        (false, true) => "pending".to_owned(),
        (false, false) => "offline".to_owned(),
    };
    if board.mark.is_none() && board.availability != Availability::Active {
        words.push_str(match board.availability {
            Availability::Drain => ", drained",
            _ => ", paused",
        });
    }
    words
}

/// All boards, in update order. `now`: the ID of the board being updated, and its current step.
pub(super) fn boards(cluster: &Cluster, wanted: &str, now: Option<(&str, &str)>) -> Vec<BoardProgress> {
    let boards = cluster.in_update_order().into_iter();
    let progress = |board: &ClusterNode| BoardProgress {
        name: board.name.clone(),
        role: role(board),
        version: version(board),
        state: match now {
            Some((id, doing)) if id == board.id => doing.to_owned(),
            _ => rest(board, wanted),
        },
    };
    boards.map(progress).collect()
}

/// The boards during an operation, and what it waits for beside them; none if the operation is no system update.
pub fn boards_of(operation: &Operation, nodes: &[Node]) -> Option<(Vec<BoardProgress>, Option<String>)> {
    let OperationSpec::UpdateSystem(spec) = &operation.spec else {
        return None;
    };
    let cluster = Cluster {
        boards: nodes.iter().map(ClusterNode::of).collect(),
        lacking: Vec::new(),
    };
    let progress = operation
        .status
        .system
        .as_ref()
        .filter(|_| !operation.status.state.has_ended());
    let activity = progress.and_then(|progress| progress.activity.as_ref());
    let of_step = operation
        .progress
        .as_ref()
        .map(|step| step.message.as_str())
        .filter(|message| !message.is_empty());
    let now = activity.and_then(|activity| {
        Some((
            activity.node.as_ref()?.as_str(),
            of_step.unwrap_or(&activity.text),
        ))
    });
    let note = activity
        .filter(|activity| activity.node.is_none())
        .map(|activity| activity.text.clone());
    Some((boards(&cluster, &spec.bundle.version, now), note))
}
