//! The status of an operation: its state, its phase, what it waits for, and how it ended.

use crate::{AppProgress, BackupStatus, OperationParts, Recovery, RehearsalProgress, Step, SystemProgress};
use model::{OperationId, ServiceId, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::fmt;

/// How far an operation has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct OperationStatus {
    /// Its state.
    pub state: OperationState,
    /// The current phase; after a failure, the phase that failed.
    pub phase: Phase,
    /// The start of the current phase, step or clean-up, or the end of its last wait.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub phase_started_at: Option<Timestamp>,
    /// Set while the operation can't go on.
    pub waiting: Option<Waiting>,
    /// The step that is being performed; none while the operation waits for the cluster.
    pub step: Option<Step>,
    /// Counts the steps. A board refuses a step if it has seen a later one.
    pub step_number: u32,
    /// The number of times that the operation has gone on after a board was away.
    pub retries: u32,
    /// Clean-up steps that are still to be performed, after the commit or a failure.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remaining: Vec<Step>,
    /// The size of the volumes' files.
    pub bytes: u64,
    /// The standalone containers that ran when the operation stopped them; of a shutdown, the services that it holds.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<ServiceId>,
    /// Of a backup: what was saved so far.
    pub backup: Option<BackupStatus>,
    /// Of an app's update or restore.
    pub app: Option<Box<AppProgress>>,
    /// Of an operation that has parts.
    pub parts: Option<Box<OperationParts>>,
    /// Of a rehearsal.
    pub rehearsal: Option<Box<RehearsalProgress>>,
    /// Of a cluster's restore.
    pub recovery: Option<Box<Recovery>>,
    /// Of a system update.
    pub system: Option<Box<SystemProgress>>,
    /// Of an operation on a board.
    pub board: Option<Box<crate::BoardProgress>>,
    /// Of a trial of the boards' settings.
    pub settings: Option<Box<crate::SettingsProgress>>,
    /// The reason why the operation has failed, or is incomplete.
    pub error: Option<String>,
    /// The kind of that error.
    pub error_kind: Option<FailureKind>,
    /// Results and warnings for the user, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
    /// The objects that the error and each note name.
    #[serde(skip_serializing_if = "crate::MentionTable::is_empty")]
    pub mentions: crate::MentionTable,
}

impl OperationStatus {
    /// The state to report. Before store format 11, an incomplete operation is stored as done, with an error.
    pub fn reported_state(&self) -> OperationState {
        match self.state {
            OperationState::Done if self.error.is_some() => OperationState::Incomplete,
            state => state,
        }
    }

    /// True of an app's restore that stages its files. Once it replaces a volume, it can't be cancelled.
    pub fn has_staged(&self) -> bool {
        self.app
            .as_ref()
            .is_some_and(|progress| !progress.staged_on.is_empty())
    }

    /// True while the operation waits for claims that another operation has.
    pub fn is_queued(&self) -> bool {
        self.waiting
            .as_ref()
            .is_some_and(|waiting| waiting.operation.is_some())
    }

    /// Whether a board commits its part by itself, or undoes it; none while the leader still has a step for that board.
    pub fn commits_alone(&self, board: &str) -> Option<bool> {
        let mut nodes = self.remaining.iter().filter_map(|step| step.node.as_ref());
        let is_tracked = !self.state.has_ended() || nodes.any(|node| node.as_str() == board);
        (!is_tracked).then_some(self.state.is_committed())
    }

    /// The current step, unless it has to wait for its turn.
    pub fn admitted_step(&self) -> Option<&Step> {
        self.step.as_ref().filter(|_| !self.is_queued())
    }
}

/// What an operation waits for.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Waiting {
    /// The operation that is in the way; absent if a board is away. An operation that yields to a low battery names itself.
    pub operation: Option<OperationId>,
    /// The reason for people: `waiting for board-2, which does not answer`.
    pub message: String,
}

/// The kind of an operation's error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum FailureKind {
    /// The cluster does not allow the work any more: room is lacking, or a user has changed something.
    Precondition,
    /// A board has reported that its step failed. The step may have taken effect.
    Step,
    /// A board was removed, or did not return in time.
    BoardLost,
    /// A phase took too long.
    Timeout,
    /// An app did not become healthy.
    Unhealthy,
    /// Some data was not saved, or did not come back.
    MissingData,
}

/// The state of an operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum OperationState {
    /// Under way, and can still be undone.
    #[default]
    Running,
    /// Committed: the boards clean up, and programs start.
    Finishing,
    /// Failed or cancelled: the boards restore what was before.
    Undoing,
    /// Ended well.
    Done,
    /// Took effect, but some data did not come back.
    Incomplete,
    /// Ended with an error.
    Failed,
    /// Undone at a user's request, or because it was not needed any more.
    Cancelled,
}

impl OperationState {
    /// True of the final states.
    pub fn has_ended(self) -> bool {
        matches!(
            self,
            Self::Done | Self::Incomplete | Self::Failed | Self::Cancelled
        )
    }

    /// True of the states after the commit.
    pub fn is_committed(self) -> bool {
        matches!(self, Self::Finishing | Self::Done | Self::Incomplete)
    }
}

impl fmt::Display for OperationState {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(&format!("{self:?}").to_lowercase())
    }
}

/// A phase of a running operation. Each kind of operation goes through some of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Not begun.
    #[default]
    Pending,
    /// The board adds up the volumes' files.
    Measuring,
    /// The new board pulls the images.
    Pulling,
    /// A replicated volume is created.
    Creating,
    /// A replicated volume is opened.
    Opening,
    /// Files are copied while programs run.
    Copying,
    /// Programs are stopped.
    Stopping,
    /// The last changes are copied.
    Syncing,
    /// A replicated volume is closed.
    Closing,
    /// Tasks go to the new board.
    Switching,
    /// The backup repository is read back, or boards check new settings.
    Checking,
    /// Boards save their volumes.
    Saving,
    /// The leader saves the cluster itself.
    #[serde(rename = "saving-cluster")]
    SavingCluster,
    /// Old backups are removed.
    Pruning,
    /// A board writes the files of a backup.
    Restoring,
    /// An app's update waits for its turn, a part for the other parts, or a restored cluster for its boards.
    Queued,
    /// An app's tasks are replaced, and have to keep running.
    Watching,
    /// An app goes back to its previous image.
    #[serde(rename = "rolling-back")]
    RollingBack,
    /// Boards write a new system to their idle slots.
    Writing,
    /// Boards restart into a new system, one at a time.
    Restarting,
    /// Services leave a board.
    Draining,
    /// A board gives up its seat as a manager.
    Demoting,
    /// Boards switch off.
    #[serde(rename = "switching-off")]
    SwitchingOff,
    /// A board takes another name.
    Renaming,
    /// An app's objects are removed, or a board leaves the cluster.
    Removing,
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SavingCluster => out.pad("saving the cluster"),
            Self::RollingBack => out.pad("rolling back"),
            Self::Draining => out.pad("moving services"),
            Self::Demoting => out.pad("changing the managers"),
            Self::SwitchingOff => out.pad("switching off"),
            _ => out.pad(&format!("{self:?}").to_lowercase()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Action;

    #[test]
    fn a_board_settles_a_transfer_only_once_the_leader_has_no_step_for_it() {
        let decide = |state, waiting: &str| {
            let remaining = vec![Step::on(&waiting.into(), Action::Settle { committed: true })];
            let status = OperationStatus {
                state,
                remaining,
                ..OperationStatus::default()
            };
            status.commits_alone("own")
        };
        assert_eq!(decide(OperationState::Running, "other"), None);
        assert_eq!(decide(OperationState::Done, "own"), None);
        assert_eq!(decide(OperationState::Done, "other"), Some(true));
        assert_eq!(decide(OperationState::Failed, "other"), Some(false));
    }
}
