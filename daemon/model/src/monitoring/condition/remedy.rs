//! The remedies of conditions, for clients that offer a button in place of the advice's command.

use super::ConditionKind;
use serde::{Deserialize, Serialize};

/// The action that mends a condition. It applies to the condition's subject.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Remedy {
    /// What to do.
    pub action: RemedyAction,
    /// A further object that the action needs, such as a disk of the board.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub target: String,
}

/// The actions of remedies. Their names are sent: never change one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RemedyAction {
    /// Makes the standby the manager.
    TakeOver,
    /// Removes a board that is gone for good.
    RemoveBoard,
    /// Gives the apps of a dead board to the node that the target names.
    ReplaceBoard,
    /// Has the board give up containerd's damaged state, and fetch its images again.
    RepairBoard,
    /// Deletes unused images.
    FreeSpace,
    /// Mounts the disk that the target names.
    UseDisk,
    /// Gives up the disk that the target names.
    ForgetDisk,
    /// Moves volumes to another disk. The target, if any, is the largest volume.
    MoveVolumes,
    /// Makes the proposed moves of apps.
    Balance,
    /// Continues the service's app on another board, from its backups.
    ContinueApp,
    /// Shows the service's log.
    ReadLog,
    /// Gives the service its previous spec.
    RollBack,
    /// Updates the service to its tag's newer image.
    InstallImage,
    /// Gives the app the newer file of its catalog, store or Git repository.
    UpgradeApp,
    /// Restores the data from before a failed update, or keeps the present data.
    SettleUpdate,
    /// Repeats the unfinished restore of the app that the target names.
    RepeatRestore,
    /// Replicates the app's volumes.
    ProtectApp,
    /// Chooses among the volume's copies.
    ChooseCopy,
    /// Continues with the volume's files on the node that the target names, or without files if there is no target.
    AcceptData,
    /// Gives the replicated volume a larger size.
    EnlargeVolume,
    /// Chooses a place for backups.
    SetUpBackups,
    /// Chooses a second place for backups.
    AddSecondPlace,
    /// Saves the app that the target names, or everything.
    BackUp,
    /// Brings back the cluster whose backups are at the place.
    RestoreCluster,
    /// Lets the backups of the volume that the target names expire, which a restore has passed over.
    ReleaseBackups,
    /// Restores the volume's files from the snapshot that the target names, or dismisses their loss.
    SettleLoss,
    /// Accepts the volume's rotten files as they are, or repairs them if the target names the volume.
    RepairFiles,
    /// Updates the boards to the latest release.
    InstallRelease,
    /// Sets the floating address.
    SetAddress,
    /// Orders certificates, or changes the settings for that.
    GetCertificates,
    /// Sets the password for routes with a sign-in.
    SetRoutesPassword,
    /// Tests or replaces a target of alerts.
    TestAlerts,
    /// An action of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

impl ConditionKind {
    /// The path of the remedy's description on a board's web server.
    pub fn remedy_path(self) -> String {
        format!("/manual/condition/{}.html", self.as_str())
    }

    /// The usual remedy.
    pub(super) fn remedy(self) -> Option<Remedy> {
        let action = match self {
            Self::ManagerLost => RemedyAction::TakeOver,
            Self::BoardDown => RemedyAction::RemoveBoard,
            Self::Full => RemedyAction::FreeSpace,
            Self::DiskFull | Self::DiskFailing => RemedyAction::MoveVolumes,
            Self::WaitsForData => RemedyAction::ContinueApp,
            Self::TasksFailing => RemedyAction::ReadLog,
            Self::DataLeftBehind => RemedyAction::RollBack,
            Self::AppUpdateAvailable => RemedyAction::InstallImage,
            Self::AppFileNewer => RemedyAction::UpgradeApp,
            Self::AppUpdateFailed => RemedyAction::SettleUpdate,
            Self::AppUnprotected => RemedyAction::ProtectApp,
            Self::VolumeTwins | Self::VolumeSuperseded | Self::VolumeUnavailable => RemedyAction::ChooseCopy,
            Self::VolumeFull => RemedyAction::EnlargeVolume,
            Self::BackupSharesDisk => RemedyAction::AddSecondPlace,
            Self::BackupFailed
            | Self::BackupOverdue
            | Self::BackupOld
            | Self::BackupDamaged
            | Self::NoBackup => RemedyAction::BackUp,
            Self::BackupOfOtherCluster => RemedyAction::RestoreCluster,
            Self::ReleaseAvailable | Self::ReleaseFailed => RemedyAction::InstallRelease,
            Self::FloatingAddress => RemedyAction::SetAddress,
            Self::CertificateFailed | Self::CertificateExpiring | Self::NoCertificate => {
                RemedyAction::GetCertificates
            }
            Self::NoSignInPassword => RemedyAction::SetRoutesPassword,
            Self::AlertFailed => RemedyAction::TestAlerts,
            _ => return None,
        };
        Some(Remedy {
            action,
            target: String::new(),
        })
    }
}
