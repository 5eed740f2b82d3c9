//! Operations on a board: its restart, its name, and its departure from the cluster.

use super::{OperationSpec, Step};
use model::{Availability, NodeId, Notice};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The last words of a retirement. A client that asks the retired board itself never gets them from the cluster.
pub const RETIRED: &str = "The board leaves the cluster, and erases the cluster's keys. With Bramble's image it switches off: once its green \
     light stays dark, you can unplug it.";

/// An operation on one board.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct BoardChange {
    /// The board.
    pub node: NodeId,
    /// What happens to it.
    pub action: BoardAction,
}

/// What happens to a board.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum BoardAction {
    /// It restarts, after its services have moved or stopped. Its volumes stay.
    Restart,
    /// It switches off, after the same.
    SwitchOff,
    /// It gets this host name.
    Rename(String),
    /// All that it has moves to other boards. It then leaves the cluster, and switches off.
    Retire(Departure),
    /// It is dead: its apps continue from their backups, and the cluster forgets it.
    Replace(Departure),
    /// Its system and its data move to this disk, and it restarts from there.
    MoveSystem(crate::SystemDisk),
}

impl BoardAction {
    /// The operation that does this to a board.
    pub fn on(self, node: &NodeId) -> OperationSpec {
        OperationSpec::Board(BoardChange {
            node: node.clone(),
            action: self,
        })
    }
}

/// The owner's choices for a board that leaves the cluster.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Departure {
    /// The board that gets its apps and its labels; absent to spread the apps over the other boards.
    pub successor: Option<NodeId>,
    /// As in [`crate::Move`].
    pub same_folders: bool,
    /// True if the cluster may go on without files that can't be moved, or that are on a dead board's data disk.
    pub leaves_files: bool,
    /// The volumes and folders of a dead board that have no backup, and whose loss the owner has accepted.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub given_up: Vec<String>,
}

/// The leader's plan for a board that is to leave the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct DeparturePlan {
    /// True if the board does not answer, so that its apps continue from their backups.
    pub is_dead: bool,
    /// The board that takes its place: the chosen one, or the same board with a new card.
    pub successor: Option<NodeId>,
    /// What will happen, in order.
    pub steps: Vec<Notice>,
    /// The data that the cluster will not have afterwards.
    pub losses: Vec<Notice>,
    /// The reasons why the operation would be refused.
    pub obstacles: Vec<Notice>,
    /// The files that keep the board from leaving, unless the owner chooses [`Departure::leaves_files`].
    pub stuck: Vec<Notice>,
    /// The services that need folders of the board, unless the owner chooses [`Departure::same_folders`].
    pub folders: Vec<Notice>,
    /// The operation to start.
    pub operation: OperationSpec,
}

impl DeparturePlan {
    /// True if the operation can begin.
    pub fn is_ready(&self) -> bool {
        self.obstacles.is_empty() && self.stuck.is_empty() && self.folders.is_empty()
    }
}

/// What the reset of a board would erase.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ResetPlan {
    /// The board's host name.
    pub board: String,
    /// A phrase for each kind of thing that is erased.
    pub erased: Vec<Notice>,
    /// A phrase for each kind of thing that stays.
    pub kept: Vec<Notice>,
    /// The reason why the board can't be reset.
    pub refusal: Option<String>,
}

/// A board's own part in an operation on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum BoardStep {
    /// Restarts in a few seconds.
    Restart,
    /// Switches off in a few seconds.
    SwitchOff,
    /// Writes this host name to the card, and restarts the daemon.
    Rename(String),
    /// Reports the names of the images that users have built, loaded or tagged.
    ListImages,
    /// Leaves the cluster in a few seconds, erases the cluster's keys, and switches off.
    Leave,
}

/// How far an operation on a board has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardProgress {
    /// The stage of the work.
    pub stage: BoardStage,
    /// The start of the machine that was told to go down. Another start proves that it did.
    pub start: Option<String>,
    /// The availability that the board had before a retirement drained it.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub availability: Option<Availability>,
    /// The steps that start the containers that were created again on other boards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub starts: Vec<Step>,
}

/// The stages of operations on boards, in order. Each operation goes through some of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum BoardStage {
    /// Nothing has changed yet.
    #[default]
    New,
    /// The board's repositories of backups are copied.
    Backups,
    /// The images that only the board may have are copied.
    Images,
    /// Volumes are moved or restored.
    Data,
    /// The remaining services and containers leave the board.
    Services,
    /// The board gives up its seat as a manager.
    Quorum,
    /// The board has been told to restart, switch off, leave or change its name.
    Told,
    /// The node is removed.
    Removal,
}
