//! Operations: long work on volumes and apps that the leader advances step by step, and that outlives the client, the leader and the boards.
//!
//! ```text
//!  running ── commit ──→ finishing ──→ done, incomplete
//!     └─ a failure, or a user cancels ──→ undoing ──→ failed, cancelled
//! ```
//! The status names one [`Step`] at a time. The leader has a board perform it, and `plan` chooses the next step by the outcome. Clean-up steps for a
//! board that is down stay in an operation that has ended, until the board returns.

mod apps;
mod backups;
mod board_settings;
mod boards;
mod disaster_recovery;
mod rehearsals;
mod restores;
mod status;
mod step;
mod system;
mod system_move;
mod updates;

pub use apps::{MoveApp, OperationParts, ProtectApp, RecoverApp, RemoveApp};
pub use backups::*;
pub use board_settings::{ApplySettings, SettingsProgress, SettingsStep};
pub use boards::*;
pub use disaster_recovery::*;
pub use rehearsals::*;
pub use restores::*;
pub use status::*;
pub use step::{Action, Progress, Step, StepEvent, StepOutput, StepRequest, Transfer};
pub use system::*;
pub use system_move::*;
pub use updates::*;

use model::{BackupPlace, Mention, Meta, NodeId, Notice, OperationId, ServiceId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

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
    /// The objects that the title names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// True if the leader started it by itself.
    #[serde(default)]
    pub is_automatic: bool,
    /// The operation that this one is a part of.
    #[serde(default)]
    pub parent: Option<OperationId>,
    /// The IDs of equal backups that were requested while this one waited. The API finds the operation by those too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub merged: Vec<OperationId>,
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
    pub fn new(
        id: OperationId,
        spec: OperationSpec,
        title: impl Into<Notice>,
        now: model::Timestamp,
    ) -> Self {
        let Notice { text, mentions } = title.into();
        Self {
            id,
            meta: Meta::new(now),
            spec,
            title: text,
            mentions,
            is_automatic: false,
            parent: None,
            merged: Vec::new(),
            cancel: false,
            status: OperationStatus::default(),
            progress: None,
        }
    }

    /// The title with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.title, &self.mentions)
    }

    /// Removes what only administrators may see: every role may list operations.
    pub fn redact(&mut self) {
        if let Some(change) = self
            .status
            .app
            .as_mut()
            .and_then(|progress| progress.change.as_mut())
        {
            change.services.clear();
        }
        if let OperationSpec::UpdateSystem(spec) = &mut self.spec {
            spec.bundle.redact();
        }
        if let Some(Action::System(SystemStep::Write(bundle))) =
            self.status.step.as_mut().map(|step| &mut step.action)
        {
            bundle.redact();
        }
    }

    /// True if this is the operation that a client has started with `id`.
    pub fn has_id(&self, id: &OperationId) -> bool {
        self.id == *id || self.merged.contains(id)
    }

    /// The time from which the current phase's timeouts count. A leader of 04db3721 does not record it.
    pub fn phase_start(&self) -> model::Timestamp {
        self.status.phase_started_at.unwrap_or(self.meta.updated_at)
    }

    /// The part that is under way.
    pub fn current_part(&self) -> Option<&OperationId> {
        self.status.parts.as_ref()?.current.as_ref()
    }

    /// The change that a running update guards.
    pub fn change(&self) -> Option<&AppChange> {
        let change = self.status.app.as_ref()?.change.as_ref();
        change.filter(|_| self.status.state == OperationState::Running)
    }

    /// The same while the change is held.
    pub fn held_change(&self) -> Option<&AppChange> {
        self.change().filter(|change| change.is_held)
    }

    /// True of an update that guards a change, or has guarded one.
    pub fn is_of_change(&self) -> bool {
        self.status
            .app
            .as_ref()
            .is_some_and(|progress| progress.change.is_some())
    }

    /// The services that an update changes, or the service whose failed update is restored.
    pub fn updated_services(&self) -> impl Iterator<Item = &ServiceId> {
        let others = self.status.app.iter().flat_map(|progress| &progress.others);
        let changed = self.change().into_iter().flat_map(|change| &change.services);
        self.spec
            .updated_service()
            .into_iter()
            .chain(others.map(|other| &other.service))
            .chain(changed.map(|member| &member.id))
    }

    /// True until the operation has ended, and again while a board that has returned cleans up.
    pub fn is_active(&self) -> bool {
        !self.status.state.has_ended() || self.status.step.is_some()
    }

    /// True if this is a restore that is under way, and will end that unfinished restore.
    pub fn completes(&self, unfinished: &RestoreApp) -> bool {
        matches!(
            self.status.state,
            OperationState::Running | OperationState::Finishing
        ) && matches!(self.spec, OperationSpec::RestoreApp(_))
            && unfinished
                .volumes
                .iter()
                .all(|name| self.spec.volumes().contains(name))
    }

    /// True while no other operation may work on the volume.
    pub fn locks(&self, volume: &str) -> bool {
        self.is_active() && self.spec.volumes().iter().any(|name| name == volume)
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
    /// Removes an app's services, containers, networks and mounted files, and the volumes that it names.
    RemoveApp(RemoveApp),
    /// Proves an app's last backup, by running a copy of the app on it.
    Rehearse(Rehearse),
    /// Replaces a replicated volume whose copies are all lost by its backup.
    RestoreLost(RestoreLost),
    /// Brings back the images, volumes and containers of a cluster whose store was restored.
    RestoreCluster(RestoreCluster),
    /// Installs a new system on all boards.
    UpdateSystem(UpdateSystem),
    /// Copies a disk's files into a volume.
    Import(Import),
    /// Restores a file or folder within its volume.
    PutBack(PutBack),
    /// Replaces a volume's rotten files by their good versions.
    RepairFiles(RepairFiles),
    /// Moves several apps, one after another.
    Balance(crate::Balance),
    /// Restarts, switches off, renames, retires or replaces a board.
    Board(BoardChange),
    /// Stops the services that depend on services of other boards, so that all boards can switch off together.
    PrepareShutdown,
    /// Has boards try the cluster's settings that they lack, one board at a time.
    ApplySettings(ApplySettings),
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
            Self::RemoveApp(spec) => &spec.volumes,
            Self::Import(spec) => std::slice::from_ref(&spec.volume),
            Self::RepairFiles(spec) => std::slice::from_ref(&spec.volume),
            Self::PutBack(spec) => std::slice::from_ref(&spec.volume),
            Self::Backup(_)
            | Self::CheckBackups
            | Self::UpdateApp(_)
            | Self::MoveApp(_)
            | Self::Balance(_)
            | Self::Board(_)
            | Self::ApplySettings(_)
            | Self::PrepareShutdown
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
            | Self::RestoreCluster(RestoreCluster { place, .. })
            | Self::PutBack(PutBack { place, .. })
            | Self::RepairFiles(RepairFiles { place, .. })
            | Self::Rehearse(Rehearse { place, .. }) => *place,
            _ => BackupPlace::First,
        }
    }

    /// The restore that the operation undoes.
    pub fn undoes(&self) -> Option<&OperationId> {
        match self {
            Self::Restore(Restore { undoes, .. }) | Self::RestoreApp(RestoreApp { undoes, .. }) => {
                undoes.as_ref()
            }
            _ => None,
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
    /// The data disk that gets them, or [`model::CARD`]; absent for the place of new volumes. With it, both boards may be the same.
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

/// The copy of a disk's files into a volume of the same board.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Import {
    /// The board.
    pub node: NodeId,
    /// The [`model::ReadablePartition::id`].
    pub partition: String,
    /// The folder on the partition whose content is copied.
    pub from: String,
    /// The volume.
    pub volume: String,
    /// The folder in the volume.
    pub to: String,
}
