//! The kinds of conditions. `daemon/docs/reference/monitoring.md#kinds` explains them to users.

use super::Severity;
use crate::Ailment;
use serde::{Deserialize, Serialize};

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $name:literal, $severity:ident;)*) => {
        /// The kind of a condition. Of one subject's conditions of equal severity, the earlier kind is listed first.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
        pub enum ConditionKind {
            $($(#[$doc])* #[serde(rename = $name)] $kind,)*
            /// A kind that only newer releases know, or a problem that an earlier release reports as a sentence.
            #[default]
            #[serde(rename = "other", other)]
            Other,
        }

        impl ConditionKind {
            /// All kinds.
            pub const ALL: &[Self] = &[$(Self::$kind,)* Self::Other];

            /// As it is written in JSON, metrics and `docker node ls`.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$kind => $name,)*
                    Self::Other => "other",
                }
            }

            /// The usual severity.
            pub fn severity(self) -> Severity {
                match self {
                    $(Self::$kind => Severity::$severity,)*
                    Self::Other => Severity::Warning,
                }
            }
        }
    };
}

kinds! {
    /// None of the board's network interfaces works.
    NoNetwork = "no-network", Warning;
    /// The board has missed its heartbeats.
    BoardDown = "board-down", Critical;
    /// The standby has lost contact with the only manager, and can take over.
    ManagerLost = "manager-lost", Critical;
    /// The only manager has not heard its standby since it started, and the standby may have taken over.
    StandbyAwaited = "standby-awaited", Warning;
    /// The board's release is too old or too new for the leader's.
    Incompatible = "incompatible", Critical;
    /// The leader can't reach the manager's store, though the board has a session.
    ManagerUnreachable = "manager-unreachable", Warning;
    /// The manager's keys are sealed.
    Locked = "locked", Warning;
    /// The member can't take up its tasks or its role.
    NotReady = "not-ready", Warning;
    /// The board is on its way into a cluster.
    Joining = "joining", Hint;
    /// The card and the board's membership disagree.
    OtherCluster = "other-cluster", Warning;
    /// The board lacks the address at which it is to listen.
    AddressLost = "address-lost", Warning;
    /// The floating address is in use, in another subnet, or without a lease.
    FloatingAddress = "floating-address", Warning;
    /// The board has no session with a manager.
    NoSession = "no-session", Warning;
    /// The manager knows no leader.
    NoLeader = "no-leader", Warning;
    /// The data partition is read-only.
    ReadOnly = "read-only", Warning;
    /// Reading or writing the data partition fails.
    Failing = "failing", Warning;
    /// The data partition is full.
    Full = "full", Warning;
    /// containerd does not answer.
    Containerd = "containerd", Warning;
    /// The board's clock is far from the other boards'.
    Clock = "clock", Warning;
    /// The UPS runs on its battery. Critical once the apps are stopped for that.
    OnBattery = "on-battery", Warning;
    /// Boards can't read the UPS, or can't log in at its server.
    UpsUnwatched = "ups-unwatched", Warning;
    /// The power supply is too weak.
    UnderVoltage = "under-voltage", Warning;
    /// The board is too hot.
    Hot = "hot", Warning;
    /// The card shows wear.
    CardWorn = "card-worn", Warning;
    /// The board's containers keep waiting for memory.
    MemoryPressure = "memory-pressure", Warning;
    /// The board's apps need more memory than it has.
    BoardCrowded = "board-crowded", Warning;
    /// The board could take apps from a busy board.
    BoardUnderused = "board-underused", Hint;
    /// The cluster has failed to move the app, by itself, to a board with more room.
    MoveFailed = "move-failed", Warning;
    /// The board is drained, and still has the only copy of a volume.
    DataOnDrainedBoard = "data-on-drained-board", Warning;
    /// The runtime hangs for containers of the board.
    ContainerHangs = "container-hangs", Warning;
    /// The server of shares does not answer, or refuses a share.
    ShareUnavailable = "share-unavailable", Warning;
    /// A name means a share on some boards, and other files on others.
    ShareConflict = "share-conflict", Warning;
    /// A data disk of the board is not plugged in, or was ejected.
    DiskMissing = "disk-missing", Critical;
    /// A data disk has failed, or shows signs of it.
    DiskFailing = "disk-failing", Warning;
    /// A data disk is nearly full.
    DiskFull = "disk-full", Warning;
    /// A data disk has a volume whose name another volume of the board has.
    DiskConflict = "disk-conflict", Warning;
    /// The board's settings have a mistake.
    Settings = "settings", Warning;
    /// The cluster's settings have failed their trial on the board.
    SettingsFailed = "settings-failed", Warning;
    /// The last system update failed, or the card does not say which system starts.
    SystemUpdate = "system-update", Warning;
    /// A file of the state folder was damaged.
    StateDamaged = "state-damaged", Warning;
    /// Layers of an image are damaged on the card, and can't be fetched again.
    ImageDamaged = "image-damaged", Warning;
    /// The join key can't be taken off the card.
    JoinKeyOnCard = "join-key-on-card", Warning;
    /// Boards with another join key want to join.
    JoinKeyMismatch = "join-key-mismatch", Warning;
    /// A discovery source can't be read.
    DiscoveryDown = "discovery-down", Warning;
    /// A discovery source has invalid entries, or addresses at which no board of the cluster answers.
    DiscoveryEntries = "discovery-entries", Warning;
    /// Two clusters have the same name and join key.
    TwoClusters = "two-clusters", Warning;
    /// The LAN has the addresses of a network of the cluster.
    SubnetConflict = "subnet-conflict", Warning;
    /// A setting has an address in a subnet that the boards have left.
    SettingStranded = "setting-stranded", Warning;
    /// A firewall blocks a port between two boards in different subnets.
    PortBlocked = "port-blocked", Warning;
    /// Other boards are behind a router, which mDNS names don't cross.
    LocalNames = "local-names", Hint;
    /// The board has a network, but not its Wi-Fi, or no address from a DHCP server.
    NetworkDegraded = "network-degraded", Hint;
    /// A Pi 5's firmware is so old that a newer kernel may not start on it.
    EepromOutdated = "eeprom-outdated", Hint;
    /// The board has containers that the store does not list.
    UnlistedContainers = "unlisted-containers", Warning;
    /// The board waits for a manager to say whether a volume is replicated.
    VolumeUndecided = "volume-undecided", Warning;
    /// The board keeps files of a replicated volume that no manager knows.
    KeptCopy = "kept-copy", Warning;
    /// The board keeps an earlier membership.
    SetAside = "set-aside", Hint;
    /// The service waits for a board that has its data.
    WaitsForData = "waits-for-data", Critical;
    /// Tasks of the service fail or can't be placed.
    TasksFailing = "tasks-failing", Warning;
    /// The service does not run yet, and waits for something that is on its way.
    Starting = "starting", Hint;
    /// An update or rollback of the service has stopped.
    UpdatePaused = "update-paused", Warning;
    /// Several replicas of the service write to one volume.
    SeveralWriters = "several-writers", Warning;
    /// The service's last update took a volume with files away from its program.
    DataLeftBehind = "data-left-behind", Hint;
    /// The service publishes port 80 or 443, and so gets the requests for other services' routes.
    TakesRoutes = "takes-routes", Warning;
    /// The service's update to a newer image was rolled back.
    AppUpdateFailed = "app-update-failed", Warning;
    /// The service can't be updated as its label asks, or the pull or backup for its update failed.
    AppUpdateBlocked = "app-update-blocked", Warning;
    /// The service's registry does not tell the digest of its tag.
    AppCheckFailed = "app-check-failed", Warning;
    /// The service's tag has a newer image.
    AppUpdateAvailable = "app-update-available", Hint;
    /// The app's catalog, store or Git repository has a newer file.
    AppFileNewer = "app-file-newer", Hint;
    /// A restore of the app ended halfway, so its volumes may be of two moments.
    RestoreUnfinished = "restore-unfinished", Critical;
    /// The import of the app from another server is under way, or was interrupted.
    ImportUnfinished = "import-unfinished", Hint;
    /// The app is to survive the loss of a board, and would not.
    AppUnprotected = "app-unprotected", Warning;
    /// No board that is up has a complete copy of the replicated volume.
    VolumeUnavailable = "volume-unavailable", Critical;
    /// A board can't keep or open its copy of the replicated volume.
    VolumeError = "volume-error", Warning;
    /// The replicated volume has fewer complete copies than it is to have.
    VolumeDegraded = "volume-degraded", Warning;
    /// The replicated volume is full.
    VolumeFull = "volume-full", Warning;
    /// The volume can't go to another board.
    MoveBlocked = "move-blocked", Warning;
    /// The volume is gone from its board, has gone back in time, or has unknown files.
    WrongData = "wrong-data", Warning;
    /// Other boards have volumes of the same name, with other files.
    VolumeTwins = "volume-twins", Warning;
    /// A board has files that the volume had before it went on elsewhere.
    VolumeSuperseded = "volume-superseded", Warning;
    /// The volume has lost much of its files, and its backup from before is held until the owner decides.
    VolumeShrunk = "volume-shrunk", Warning;
    /// Files of the volume have rotted on their disk, and their good backup is held until the owner decides.
    FilesRotten = "files-rotten", Warning;
    /// The last backup failed.
    BackupFailed = "backup-failed", Warning;
    /// A scheduled backup is overdue.
    BackupOverdue = "backup-overdue", Warning;
    /// The last complete backups of volumes are old.
    BackupOld = "backup-old", Warning;
    /// The repository of backups is damaged.
    BackupDamaged = "backup-damaged", Warning;
    /// A board's kernel has failed to report a write to a backup that was tracing it.
    BackupTracingFailed = "backup-tracing-failed", Warning;
    /// Backups leave out the volumes of a worker that is not trusted.
    BackupLeftOut = "backup-left-out", Warning;
    /// An app writes to a folder or an external volume that backups don't save.
    DataNotSaved = "data-not-saved", Hint;
    /// Volumes or folders are on the disk that has their only backups.
    BackupSharesDisk = "backup-shares-disk", Warning;
    /// The place of backups has those of another cluster, and the schedule waits for a user's decision.
    BackupOfOtherCluster = "backup-of-other-cluster", Warning;
    /// The volume continues with older files than its backups have, which are kept until the owner decides.
    BackupPassedOver = "backup-passed-over", Warning;
    /// An app did not become healthy on its last backup.
    RehearsalFailed = "rehearsal-failed", Warning;
    /// The last proof of an app's backup is old.
    RehearsalOld = "rehearsal-old", Hint;
    /// Volumes have files and no backup.
    NoBackup = "no-backup", Hint;
    /// There is a newer release of Bramble.
    ReleaseAvailable = "release-available", Hint;
    /// The look for a newer release failed.
    ReleaseCheckFailed = "release-check-failed", Hint;
    /// The automatic installation of the latest release failed.
    ReleaseFailed = "release-failed", Warning;
    /// An obstacle has kept the cluster from new releases for a week.
    ReleaseBlocked = "release-blocked", Warning;
    /// A client certificate is near its end, or has just expired.
    ContextExpiring = "context-expiring", Warning;
    /// An order of a route's certificate failed, or no certificate can be issued at present.
    CertificateFailed = "certificate-failed", Warning;
    /// A route's certificate is near its end, or has expired.
    CertificateExpiring = "certificate-expiring", Warning;
    /// The local authority of the routes is near its end.
    AuthorityExpiring = "authority-expiring", Warning;
    /// A route has a public name, and ACME is off.
    NoCertificate = "no-certificate", Hint;
    /// Devices can't reach the VPN, or the cluster's name server can't listen.
    Vpn = "vpn", Warning;
    /// The public name's record can't be kept current.
    DynamicDns = "dynamic-dns", Warning;
    /// Routes ask for a sign-in, and no password is set.
    NoSignInPassword = "no-sign-in-password", Warning;
    /// A published port or an address on the LAN leads past the sign-in of the app's routes.
    SignInBypassed = "sign-in-bypassed", Warning;
    /// Alerts can't be delivered to a target, or the ping fails.
    AlertFailed = "alert-failed", Warning;
    /// The list lacks the rest of the cluster.
    Incomplete = "incomplete", Warning;
}

/// The kinds that keep new tasks from a board, and their names in `plan` and in heartbeats.
const AILMENTS: [(ConditionKind, Ailment); 8] = [
    (ConditionKind::Incompatible, Ailment::Incompatible),
    (ConditionKind::ReadOnly, Ailment::ReadOnly),
    (ConditionKind::Failing, Ailment::Failing),
    (ConditionKind::Full, Ailment::Full),
    (ConditionKind::Containerd, Ailment::Containerd),
    (ConditionKind::Clock, Ailment::Clock),
    (ConditionKind::UnderVoltage, Ailment::UnderVoltage),
    (ConditionKind::Hot, Ailment::Hot),
];

impl ConditionKind {
    /// The ailment for which a board with such a condition gets no new tasks.
    pub fn ailment(self) -> Option<Ailment> {
        let found = AILMENTS.iter().find(|(kind, _)| *kind == self);
        found.map(|(_, ailment)| *ailment)
    }
}

impl From<Ailment> for ConditionKind {
    fn from(ailment: Ailment) -> Self {
        let found = AILMENTS.iter().find(|(_, known)| *known == ailment);
        found.map_or(Self::Other, |(kind, _)| *kind)
    }
}
