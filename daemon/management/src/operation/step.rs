//! Steps of operations. Every step is idempotent: a new leader asks for the current one again.

use crate::{BackupOutput, BackupStep, SystemStep};
use model::{
    Labels, Mention, NodeId, Notice, OperationId, ReplicatedVolumeSpec, ServiceId, TaskId, VolumeId,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// One step of an operation.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Step {
    /// The board that performs it; absent for the leader.
    pub node: Option<NodeId>,
    /// The work to do.
    pub action: Action,
}

impl Step {
    /// A step for a board.
    pub fn on(node: &NodeId, action: Action) -> Self {
        Self {
            node: Some(node.clone()),
            action,
        }
    }

    /// A step for the leader.
    pub fn on_leader(action: Action) -> Self {
        Self { node: None, action }
    }

    /// The boards that do the step's work; none if the leader does it alone.
    pub fn boards(&self) -> Vec<NodeId> {
        match &self.action {
            Action::Backup(BackupStep::SaveTogether(shares)) => {
                shares.iter().map(|(node, _)| node.clone()).collect()
            }
            _ => self.node.iter().cloned().collect(),
        }
    }

    /// The step that stops this one and takes back what it has staged, however far it got.
    pub fn undo(&self) -> Option<Self> {
        let action = match &self.action {
            Action::Copy(_)
            | Action::Stop(_)
            | Action::Sync(_)
            | Action::Import(_)
            | Action::Backup(BackupStep::Restore { .. } | BackupStep::Stage(_) | BackupStep::PutBack(_)) => {
                Action::Settle { committed: false }
            }
            Action::CreateReplicated(id, _) => Action::RemoveReplicated(id.clone()),
            Action::StartRehearsal => Action::EndRehearsal,
            // Images, snapshots and a written idle slot do no harm.
            Action::Measure(_) | Action::Pull(_) | Action::Backup(_) | Action::System(_) => return None,
            // These only go forward.
            Action::Settle { .. }
            | Action::Start(_)
            | Action::RemoveReplicated(_)
            | Action::EndRehearsal
            | Action::ReadLog(_)
            | Action::RemoveVolumes(_)
            | Action::RemoveNodes(_)
            | Action::Board(_)
            | Action::MoveSystem(_)
            | Action::Settings(_)
            | Action::RemoveApp(_) => return None,
        };
        Some(Self {
            node: self.node.clone(),
            action,
        })
    }
}

/// The work of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Action {
    /// Adds up the files of these volumes, and reports the board's room.
    Measure(Vec<String>),
    /// Pulls these images.
    Pull(Vec<String>),
    /// Copies volumes while programs write, until little is left.
    Copy(Transfer),
    /// Stops the containers that use the volumes, and sets the files aside. Until [`Action::Settle`] no container uses the volumes, also after a power cut.
    Stop(Transfer),
    /// Copies the last changes, and puts the copies in place.
    Sync(Transfer),
    /// Ends a transfer on a board, and lets containers use its volumes again.
    Settle {
        /// True: the new files count. False: the old ones do.
        committed: bool,
    },
    /// Starts these standalone containers once the board has them.
    Start(Vec<ServiceId>),
    /// Creates a replicated volume.
    CreateReplicated(VolumeId, ReplicatedVolumeSpec),
    /// Removes a replicated volume, if it exists.
    RemoveReplicated(VolumeId),
    /// Works on the backup repository.
    Backup(BackupStep),
    /// Creates a rehearsal's network and services.
    StartRehearsal,
    /// Removes them, if they exist.
    EndRehearsal,
    /// Adds the last lines of a rehearsal's task to the notes.
    ReadLog(TaskId),
    /// Removes these local volumes once no container has them.
    RemoveVolumes(Vec<String>),
    /// Removes these nodes from the cluster, unless they are up.
    RemoveNodes(Vec<NodeId>),
    /// Removes those of an app's objects that still exist.
    RemoveApp(crate::RemoveApp),
    /// Works on the board's system.
    System(SystemStep),
    /// Copies the files of a disk that the volume still lacks.
    Import(crate::Import),
    /// Works on the board itself.
    Board(crate::BoardStep),
    /// Works on the move of the board's system to another disk.
    MoveSystem(crate::SystemMoveStep),
    /// Works on the board's settings.
    Settings(crate::SettingsStep),
}

/// Volumes whose files are copied.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Transfer {
    /// Their names.
    pub volumes: Vec<String>,
    /// The board that has them.
    pub from: NodeId,
    /// The room that they take, in bytes.
    pub bytes: u64,
    /// The replicated volume that gets the files; absent if they become local volumes of another board.
    pub into: Option<String>,
    /// As in [`crate::Move::disk`].
    pub disk: Option<String>,
}

/// The leader's request that a board performs a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct StepRequest {
    /// The step's operation.
    pub operation: OperationId,
    /// The step's number in that operation.
    pub number: u32,
    /// The work to do.
    pub action: Action,
    /// The service's login, for the pull of an app's update. It is not part of the stored step, which every role may read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry_auth: Option<model::Hidden<String>>,
    /// The repository of a backup step. It is not stored either, and only trusted boards get it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<crate::StepRepository>,
    /// The app whose volumes the step removes. The board sets those aside for an undo.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed_app: Option<String>,
    /// The settings of an [`Action::Settings`]. They are not stored with the step, as they may have a passphrase.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<Box<model::board_settings::TrialOrder>>,
}

impl StepRequest {
    /// A request without secrets.
    pub fn new(operation: OperationId, number: u32, action: Action) -> Self {
        Self {
            operation,
            number,
            action,
            registry_auth: None,
            repository: None,
            removed_app: None,
            settings: None,
        }
    }
}

/// A board's report on a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(
    clippy::large_enum_variant,
    reason = "an event is passed on, and only the last is kept"
)]
pub enum StepEvent {
    /// The step is under way.
    Progress(Progress),
    /// It succeeded.
    Done(StepOutput),
    /// It failed for a reason that may pass: the leader retries it.
    Interrupted(String),
    /// It failed.
    Failed(String),
}

impl StepEvent {
    /// True if no event follows.
    pub fn is_last(&self) -> bool {
        !matches!(self, Self::Progress(_))
    }

    /// True if the step is over, and is not retried.
    pub fn is_outcome(&self) -> bool {
        matches!(self, Self::Done(_) | Self::Failed(_))
    }
}

/// The progress of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Progress {
    /// What is being worked on, or waited for.
    pub message: String,
    /// The objects that the message names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// Bytes that are done.
    pub current: u64,
    /// All bytes; 0 if unknown.
    pub total: u64,
}

impl Progress {
    /// Progress without numbers.
    pub fn message(message: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = message.into();
        Self {
            message: text,
            mentions,
            ..Self::default()
        }
    }

    /// The message with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.message, &self.mentions)
    }

    /// The part that is done, if the total is known.
    pub fn percent(&self) -> Option<u64> {
        let done = self.current.min(self.total);
        done.saturating_mul(100).checked_div(self.total)
    }
}

/// The result of a step that succeeded. Each action fills in its own fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct StepOutput {
    /// Of [`Action::Measure`]: the room that the files take.
    pub bytes: u64,
    /// Of [`Action::Measure`]: the bytes that new volumes may take.
    pub room: u64,
    /// Of [`Action::Measure`]: the bytes of memory that are available.
    pub memory: u64,
    /// Of [`Action::Measure`]: the volumes' labels.
    pub labels: Labels,
    /// Of [`Action::Stop`]: the standalone containers that ran.
    pub stopped: Vec<ServiceId>,
    /// Of [`Action::Pull`]: the paths that the images declare as volumes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub image_volumes: Vec<String>,
    /// Of [`crate::BoardStep::ListImages`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Of [`crate::SettingsStep::Prepare`]: false if the board has taken the settings without a trial.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_restart: bool,
    /// Of [`Action::Backup`].
    pub backup: BackupOutput,
    /// Lines for the user, which are added to the operation's notes.
    pub notes: Vec<String>,
}
