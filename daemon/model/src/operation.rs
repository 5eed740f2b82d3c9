//! Operations: long work on volumes and apps that the leader advances step by step, and that outlives the client, the leader and the boards.
//!
//! ```text
//!  running ── commit ──→ finishing ──→ done
//!     └─ a failure, or a user cancels ──→ undoing ──→ failed, cancelled
//! ```
//! The status names one [`Step`] at a time. The leader has a board perform it, and `plan` chooses the next step by the outcome. Clean-up steps for a
//! board that is down stay in an operation that has ended, until the board returns.

mod apps;
mod backups;
mod fire;
mod rehearsals;
mod step;
mod system;

pub use apps::{MoveApp, OperationParts, ProtectApp, RecoverApp};
pub use backups::*;
pub use fire::*;
pub use rehearsals::*;
pub use step::{Action, Progress, Step, StepEvent, StepOutput, StepRequest, Transfer, size_in_words};
pub use system::*;

use crate::{AppProgress, Meta, NodeId, OperationId, RestoreApp, ServiceId, UpdateApp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::fmt;

/// An operation.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Operation {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: OperationId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// What it is to do.
    pub spec: OperationSpec,
    /// The same for people: `move db from board-1 to board-2`.
    #[serde(default)]
    pub title: String,
    /// True if the leader started it by itself.
    #[serde(default)]
    pub is_automatic: bool,
    /// The operation that this one is a part of.
    #[serde(default)]
    pub parent: Option<OperationId>,
    /// True once a user has cancelled it. Without effect after the commit.
    #[serde(default)]
    pub cancel: bool,
    /// How far it has come; written by the plan.
    #[serde(default)]
    pub status: OperationStatus,
    /// The progress of the current step: filled in for the API, never stored.
    #[serde(default)]
    pub progress: Option<Progress>,
}

impl Operation {
    /// An operation that has not begun.
    pub fn new(id: OperationId, spec: OperationSpec, title: String, now: crate::Timestamp) -> Self {
        Self {
            id,
            meta: Meta::new(now),
            spec,
            title,
            is_automatic: false,
            parent: None,
            cancel: false,
            status: OperationStatus::default(),
            progress: None,
        }
    }

    /// Removes what only administrators may see: every role may list operations.
    pub fn redact(&mut self) {
        if let OperationSpec::UpdateSystem(spec) = &mut self.spec {
            spec.bundle.redact();
        }
        if let Some(Action::System(SystemStep::Write(bundle))) =
            self.status.step.as_mut().map(|step| &mut step.action)
        {
            bundle.redact();
        }
    }

    /// The part that is under way.
    pub fn current_part(&self) -> Option<&OperationId> {
        self.status.parts.as_ref()?.current.as_ref()
    }

    /// The services that an update changes, or the service whose failed update is restored.
    pub fn updated_services(&self) -> impl Iterator<Item = &ServiceId> {
        let others = self.status.app.iter().flat_map(|progress| &progress.others);
        self.spec
            .updated_service()
            .into_iter()
            .chain(others.map(|other| &other.service))
    }

    /// True while no other operation may work on the volume.
    pub fn locks(&self, volume: &str) -> bool {
        let is_busy = !self.status.state.has_ended() || self.status.step.is_some();
        is_busy && self.spec.volumes().iter().any(|name| name == volume)
    }
}

/// What an operation is to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum OperationSpec {
    /// Moves local volumes to another board, with the services and containers that use them.
    Move(Move),
    /// Moves replicated volumes to another board, with the services that use them.
    MoveReplicated(MoveReplicated),
    /// Turns a local volume into a replicated one.
    Replicate(Replicate),
    /// Saves volumes, and the cluster itself.
    Backup(Backup),
    /// Reads the whole backup repository back.
    CheckBackups,
    /// Restores a volume from a backup.
    Restore(Restore),
    /// Updates a service to a newer image of its tag, and rolls it back if that fails.
    UpdateApp(UpdateApp),
    /// Restores an app's volumes as they were before its failed update, or at a moment that a user chose.
    RestoreApp(RestoreApp),
    /// Moves an app's volumes and services to a board or disk.
    MoveApp(MoveApp),
    /// Replicates an app's volumes, and frees its services from their board.
    ProtectApp(ProtectApp),
    /// Continues an app on another board, from its last backups.
    RecoverApp(RecoverApp),
    /// Proves an app's last backup, by running a copy of the app on it.
    Rehearse(Rehearse),
    /// Replaces a replicated volume whose copies are all lost by its backup.
    RestoreLost(RestoreLost),
    /// Brings back the images, volumes and containers of a cluster whose store was restored.
    RestoreCluster(RestoreCluster),
    /// Installs a new system on all boards.
    UpdateSystem(UpdateSystem),
    /// Copies a disk's files into a volume.
    Import(crate::Import),
}

impl OperationSpec {
    /// The volumes that the operation needs for itself alone.
    pub fn volumes(&self) -> &[String] {
        match self {
            Self::Move(spec) => &spec.volumes,
            Self::MoveReplicated(spec) => &spec.volumes,
            Self::Replicate(spec) => std::slice::from_ref(&spec.volume),
            Self::Restore(spec) => std::slice::from_ref(&spec.volume),
            Self::RestoreLost(spec) => std::slice::from_ref(&spec.volume),
            Self::RestoreApp(spec) => &spec.volumes,
            Self::Import(spec) => std::slice::from_ref(&spec.volume),
            Self::Backup(_)
            | Self::CheckBackups
            | Self::UpdateApp(_)
            | Self::MoveApp(_)
            | Self::ProtectApp(_)
            | Self::RecoverApp(_)
            | Self::Rehearse(_)
            | Self::RestoreCluster(_)
            | Self::UpdateSystem(_) => &[],
        }
    }

    /// The place that the operation saves to, or restores from.
    pub fn backup_place(&self) -> BackupPlace {
        match self {
            Self::Backup(Backup { place, .. })
            | Self::Restore(Restore { place, .. })
            | Self::RestoreApp(RestoreApp { place, .. })
            | Self::RestoreLost(RestoreLost { place, .. })
            | Self::Rehearse(Rehearse { place, .. }) => *place,
            _ => BackupPlace::First,
        }
    }

    /// The app of an operation that has parts.
    pub fn app(&self) -> Option<&str> {
        match self {
            Self::MoveApp(spec) => Some(&spec.app),
            Self::ProtectApp(spec) => Some(&spec.app),
            Self::RecoverApp(spec) => Some(&spec.app),
            _ => None,
        }
    }

    /// The service of an app's update or restore.
    pub fn updated_service(&self) -> Option<&ServiceId> {
        match self {
            Self::UpdateApp(spec) => Some(&spec.service),
            Self::RestoreApp(spec) => Some(&spec.service),
            _ => None,
        }
    }
}

/// A move of local volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Move {
    /// Their names.
    pub volumes: Vec<String>,
    /// The board that has them.
    pub from: NodeId,
    /// The board that gets them.
    pub to: NodeId,
    /// True if that board has the same files in all folders that their users mount.
    pub same_folders: bool,
    /// The data disk that gets them, or [`crate::CARD`]; absent for the place of new volumes. With it, both boards may be the same.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<String>,
}

impl Move {
    /// True if the volumes only go to another disk of their board.
    pub fn is_within_board(&self) -> bool {
        self.from == self.to && self.disk.is_some()
    }
}

/// A move of replicated volumes.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct MoveReplicated {
    /// Their names.
    pub volumes: Vec<String>,
    /// The board that is to open them.
    pub to: NodeId,
    /// As in [`Move`].
    pub same_folders: bool,
    /// As in [`Move`]. A copy that the board has elsewhere is made anew there.
    pub disk: Option<String>,
}

/// The replication of a local volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Replicate {
    /// Its name.
    pub volume: String,
    /// The board that has it.
    pub node: NodeId,
    /// The size of the replicated volume, such as `8g`; by default it follows from the files.
    pub size: Option<String>,
}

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
    /// The step that is being performed; none while the operation waits for the cluster.
    pub step: Option<Step>,
    /// Counts the steps. A board refuses a step if it has seen a later one.
    pub step_number: u32,
    /// Clean-up steps that are still to be performed, after the commit or a failure.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remaining: Vec<Step>,
    /// The size of the volumes' files.
    pub bytes: u64,
    /// The standalone containers that ran when the operation stopped them.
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
    /// The reason for a failure. A restore that is done has one if files are lost.
    pub error: Option<String>,
    /// Results and warnings for the user, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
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
    /// Ended with an error.
    Failed,
    /// Undone at a user's request, or because it was not needed any more.
    Cancelled,
}

impl OperationState {
    /// True of the final states.
    pub fn has_ended(self) -> bool {
        matches!(self, Self::Done | Self::Failed | Self::Cancelled)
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
    /// The backup repository is read back.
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
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SavingCluster => out.pad("saving the cluster"),
            Self::RollingBack => out.pad("rolling back"),
            _ => out.pad(&format!("{self:?}").to_lowercase()),
        }
    }
}
