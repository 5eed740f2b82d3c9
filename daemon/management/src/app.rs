//! Apps: the services or containers that an owner handles as one, with their volumes.
//!
//! An app's members are found by [`model::Service::app`]. The store has an [`App`] for each app with a version, and for any other app while its
//! [`AppSpec`] is not the default, or it has had a rehearsal, an unfinished restore or a backup of an anonymous volume. A forgotten app
//! keeps its object as long as its data.

use model::{BackupPlace, Labels, Meta, MountPoint, NodeId, Notice, ServiceId, VolumeBackup, notice};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The label of an app's configs and secrets, with the app's name.
pub const APP_LABEL: &str = "com.bramble.app";
/// The label of a version's config, with its number.
pub const APP_VERSION_LABEL: &str = "com.bramble.app.version";
/// The label of a version's config, with the name of its ready app.
pub const APP_ORIGIN_LABEL: &str = "com.bramble.app.origin";

/// The label of a version's config with the Git commit that its files come from.
pub const APP_COMMIT_LABEL: &str = "com.bramble.app.commit";
/// The label of a version's config, with the name of the user who deployed it. Only the leader sets it.
pub const APP_AUTHOR_LABEL: &str = "com.bramble.app.author";
/// The label of a version's config, with that user's role. Only the leader sets it.
pub const APP_ROLE_LABEL: &str = "com.bramble.app.role";

/// An app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct App {
    /// Its name.
    pub name: String,
    /// Version and times of this object.
    #[serde(flatten)]
    pub meta: Meta,
    /// The owner's wishes.
    pub spec: AppSpec,
    /// Its newest version that no update holds or has undone. The source is in a config.
    pub deployed: Option<AppVersion>,
    /// The host name that its services' constraints ask for. It is kept when the services are removed, as their volumes are.
    pub board: Option<String>,
    /// The outcome of its rehearsals.
    pub rehearsals: Option<crate::Rehearsals>,
    /// A restore that has yet to put some volumes in place, with its snapshots. The volumes may be of two moments: no task that mounts them starts, and no backup of
    /// them is complete. The API shows the restore only once it has ended.
    pub unfinished_restore: Option<crate::RestoreApp>,
    /// The last backups of its anonymous volumes, which have no objects of their own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub anonymous_backups: Vec<AnonymousBackup>,
    /// The images that its data belongs to, with their digests. They are kept when the services are removed, as the volumes are.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<AppImage>,
    /// The outcomes of its stored versions. A version has none until it has run or failed, nor has a replaced version of an earlier release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outcomes: Vec<VersionOutcome>,
    /// The offer of its failed update. It is kept when the service is removed, and goes to the app's next service.
    pub offer: Option<Box<RestoreOffer>>,
    /// The offer to make if the app fails, after an update whose watch has ended early.
    pub unproven: Option<Box<RestoreOffer>>,
    /// The repository that it follows, until its services are removed.
    pub git: Option<Box<crate::GitLink>>,
}

/// The offer to restore an app's data from before an update.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreOffer {
    /// The service that shows the offer.
    pub service: model::ServiceId,
    /// The update and its snapshots.
    pub failure: model::AppFailure,
}

/// An image of an app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppImage {
    /// Its name, tag and digest, as in a service's spec.
    pub image: String,
    /// The platforms that it runs on.
    pub platforms: Option<Vec<model::Platform>>,
    /// The volumes and folders that it has written to.
    pub data: Vec<String>,
}

/// Whether a version of an app has run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct VersionOutcome {
    /// The version's number.
    pub number: u32,
    /// True if all its services have run; false if it has failed.
    pub has_run: bool,
    /// True if an update has undone the version, so that the services are those of an earlier version.
    pub is_undone: bool,
    /// True if the update failed before any new task started, as in a pull or a backup. Recorded only for apps from Git.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_untried: bool,
}

/// The last complete backups of an anonymous volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AnonymousBackup {
    /// The volume's user.
    pub mounted: MountPoint,
    /// The volume's 64 digits.
    pub name: String,
    /// The board that had the volume.
    pub node: NodeId,
    /// The backup at the first place.
    pub last_backup: Option<VolumeBackup>,
    /// The backup at the second place.
    pub second_backup: Option<VolumeBackup>,
}

impl AnonymousBackup {
    /// The backup at a place.
    pub fn at(&self, place: BackupPlace) -> Option<&VolumeBackup> {
        match place {
            BackupPlace::First => self.last_backup.as_ref(),
            BackupPlace::Second => self.second_backup.as_ref(),
        }
    }

    /// The same, to change it.
    pub fn at_mut(&mut self, place: BackupPlace) -> &mut Option<VolumeBackup> {
        match place {
            BackupPlace::First => &mut self.last_backup,
            BackupPlace::Second => &mut self.second_backup,
        }
    }
}

impl App {
    /// The offers whose snapshots must be kept.
    pub fn offers(&self) -> impl Iterator<Item = &RestoreOffer> {
        self.offer.as_deref().into_iter().chain(self.unproven.as_deref())
    }

    /// The anonymous volumes of a mount point that have a backup at a place, the newest first. A second volume was replaced by the first, and was larger.
    pub fn anonymous_backups_of(&self, mounted: &MountPoint, place: BackupPlace) -> Vec<&AnonymousBackup> {
        let all = self.anonymous_backups.iter().rev();
        let mut found: Vec<_> = all
            .filter(|one| one.mounted == *mounted && one.at(place).is_some())
            .collect();
        found.sort_by_key(|one| std::cmp::Reverse(one.at(place).map(|backup| backup.time)));
        found
    }

    /// Its unfinished restore, if a damaged backup is the cause.
    pub fn damaged_restore(&self) -> Option<&crate::RestoreApp> {
        let restore = self.unfinished_restore.as_ref();
        restore.filter(|restore| !restore.damaged.is_empty())
    }

    /// The ways out of an unfinished restore.
    pub fn restore_advice(&self) -> String {
        if self.damaged_restore().is_some() {
            return format!(
                "\"bramble restore --app {0}\" takes the backup at the other place, or with --snapshot ID an \
                 earlier backup. \"bramble app start {0} --mixed\" starts the app without the lost files",
                self.name
            );
        }

        format!(
            "\"bramble restore --app {0}\" repeats the restore, \"bramble app start {0} --mixed\" starts the app on its volumes as they are",
            self.name
        )
    }

    /// The reason why the app can't start, with advice; none without an unfinished restore.
    pub fn start_refusal(&self) -> Option<String> {
        self.unfinished_restore.as_ref()?;
        Some(format!(
            "{} is half restored, and does not start: {}",
            self.name,
            self.restore_advice()
        ))
    }
}

/// The owner's wishes for an app.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppSpec {
    /// True if its services are to run no tasks.
    pub is_stopped: bool,
    /// True if it is to survive the loss of a board.
    pub is_protected: bool,
}

/// A change of an [`AppSpec`] that needs no operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppWish {
    /// Ends all tasks.
    Stop,
    /// Gives the services their tasks again.
    Start,
    /// The same after an unfinished restore, on the volumes as they are.
    StartMixed,
    /// Ends the warning that the app would not survive the loss of a board.
    Unprotect,
}

impl AppWish {
    /// Its word in a route.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Start => "start",
            Self::StartMixed => "start-mixed",
            Self::Unprotect => "unprotect",
        }
    }
}

/// A version of an app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppVersion {
    /// Its number, from 1.
    pub number: u32,
    /// The ready app that it is.
    pub origin: Option<String>,
}

impl AppVersion {
    /// The app and the version of a config with these labels.
    pub fn of_config(labels: &Labels) -> Option<(&str, Self)> {
        let version = Self {
            number: labels.get(APP_VERSION_LABEL)?.parse().ok()?,
            origin: labels.get(APP_ORIGIN_LABEL).cloned(),
        };
        Some((labels.get(APP_LABEL)?, version))
    }
}

/// An app with all that the leader knows of it. Never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppStatus {
    /// The object; a default one if the store has none.
    #[serde(flatten)]
    pub app: App,
    /// Its newest update that has not ended.
    pub update: Option<model::OperationId>,
    /// Its services.
    pub services: Vec<ServiceId>,
    /// The number of its services' tasks that run, including those that are stopping.
    pub running_tasks: usize,
    /// Whether it sleeps while it is idle.
    pub sleep: crate::AppSleep,
    /// The names of its standalone containers.
    pub containers: Vec<String>,
    /// The services that stand for those containers in the store.
    pub container_services: Vec<ServiceId>,
    /// The ways to its services and containers.
    pub entrances: Vec<crate::Entrance>,
    /// The volumes and folders that its programs can't do without.
    pub volumes: Vec<AppVolume>,
    /// The shares that it includes in backups. No board has their files, and the app's restore leaves them alone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub saved_shares: Vec<AppVolume>,
    /// The volumes that other apps mount too, each with those apps.
    pub shared_volumes: Vec<(String, Vec<String>)>,
    /// Its other anonymous volumes. A volume that only an image declares is known from its first backup on.
    pub anonymous_volumes: Vec<AppAnonymousVolume>,
    /// What it mounts, but a restore does not bring back, as phrases: `the folder /srv/photos`.
    pub left_out: Vec<String>,
    /// Those of these phrases that name files which no backup has: folders, external volumes and excluded paths.
    pub unsaved: Vec<String>,
    /// The titles of its volumes whose last backup at the first place is old.
    pub old_backups: Vec<String>,
    /// The titles of its volumes that have lost much of their files.
    pub shrunk_volumes: Vec<String>,
    /// The reasons why it would not survive the loss of a board, as phrases.
    pub risks: Vec<String>,
    /// The objects that each phrase of `Risks`, `LeftOut` and `Unsaved` names.
    #[serde(skip_serializing_if = "crate::MentionTable::is_empty")]
    pub mentions: crate::MentionTable,
    /// True if the cluster has too few managers to act on the loss of a manager by itself.
    pub lacks_managers: bool,
    /// The lost boards that have its data, or that its constraints ask for.
    pub lost_boards: Vec<String>,
    /// If it has lost a board: the host name of the best board to continue on.
    pub continue_on: Option<String>,
    /// The places of backups that are on a lost board, each with that board.
    pub absent_places: Vec<(model::BackupPlace, String)>,
}

/// A volume or folder of an app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppVolume {
    /// The volume's name, or the folder's path.
    pub name: String,
    /// The boards that have all of its files.
    pub boards: Vec<String>,
    /// True of a replicated volume.
    pub is_replicated: bool,
    /// True if none of these boards answers, or still has the files.
    pub is_lost: bool,
    /// True of a folder, or a volume with `device`, that no app includes in backups.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_left_out: bool,
    /// True if all of the app's programs mount it read-only. The app's restore leaves it alone.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_only_read: bool,
    /// Its last complete backup.
    pub last_backup: Option<VolumeBackup>,
    /// The same at the second place.
    pub second_backup: Option<VolumeBackup>,
}

/// An anonymous volume of an app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppAnonymousVolume {
    /// Its user.
    pub mounted: MountPoint,
    /// The volume, with its 64 digits as the name.
    #[serde(flatten)]
    pub volume: AppVolume,
    /// The last backup of a larger volume whose place this volume has taken, as a new task starts with a new anonymous volume.
    pub replaced_backup: Option<VolumeBackup>,
}

impl AppAnonymousVolume {
    /// Its name for people: `/data of shop_db`.
    pub fn title(&self) -> Notice {
        notice![&self.mounted.target, " of ", Notice::member(&self.mounted.member)]
    }
}

impl AppStatus {
    /// All its volumes and folders, each with a name for people.
    pub fn titled_volumes(&self) -> impl Iterator<Item = (Notice, &AppVolume)> {
        let named = self
            .volumes
            .iter()
            .map(|volume| (Notice::volume(&volume.name), volume));
        let anonymous = self.anonymous_volumes.iter();
        named.chain(anonymous.map(|one| (one.title(), &one.volume)))
    }

    /// The shares that it includes in backups, each with a name for people.
    pub fn titled_shares(&self) -> impl Iterator<Item = (Notice, &AppVolume)> {
        let all = self.saved_shares.iter();
        all.map(|share| (Notice::volume(&share.name), share))
    }

    /// The mention of the volume with this title.
    fn titled(&self, title: &str) -> Notice {
        let all = self.titled_volumes().chain(self.titled_shares());
        let mut titles = all.map(|(title, _)| title);
        titles
            .find(|known| known.text == title)
            .unwrap_or_else(|| title.into())
    }

    /// The files that no backup has, as a sentence.
    pub fn unsaved_notice(&self) -> Option<Notice> {
        if self.unsaved.is_empty() {
            return None;
        }
        let unsaved = self.mentions.join(&self.unsaved, ", ");
        Some(notice![
            "Backups of ",
            Notice::app(&self.app.name),
            " leave out ",
            unsaved,
            "."
        ])
    }

    /// True if the app mounts this volume, but can't write to it.
    pub fn only_reads(&self, name: &str) -> bool {
        self.volumes
            .iter()
            .any(|volume| volume.name == name && volume.is_only_read)
    }

    /// The shared volumes that the app's restore replaces, each with the other apps.
    pub fn shared_written_volumes(&self) -> impl Iterator<Item = &(String, Vec<String>)> {
        self.shared_volumes
            .iter()
            .filter(|(name, _)| !self.only_reads(name))
    }

    /// The data that its last backup lacks, and the data of other apps that a restore replaces, as sentences.
    pub fn backup_gaps(&self, time: &dyn Fn(model::Timestamp) -> String) -> Vec<Notice> {
        let left_out = (!self.left_out.is_empty()).then(|| {
            notice![
                "A restore does not bring back ",
                self.mentions.join(&self.left_out, ", "),
                "."
            ]
        });

        let replaced = self.anonymous_volumes.iter().filter_map(|one| {
            let backup = one.replaced_backup.as_ref()?;
            Some(Notice::member(&one.mounted.member).and(format!(
                " has a new anonymous volume at {}. The previous volume was larger, and was saved {} in the \
                 snapshot {:.8}.",
                one.mounted.target,
                time(backup.time),
                backup.snapshot
            )))
        });

        let only_read = self
            .volumes
            .iter()
            .filter(|volume| volume.is_only_read)
            .map(|volume| {
                notice![
                    "A restore leaves ",
                    Notice::volume(&volume.name),
                    " as it is, because the app only reads those files."
                ]
            });

        let shared = self.shared_written_volumes().map(|(volume, others)| {
            notice![
                "A restore replaces the whole volume ",
                Notice::volume(volume),
                ", also for ",
                Notice::first(others.iter().map(|app| Notice::app(app))),
                if volume.starts_with('/') {
                    "."
                } else {
                    ". To restore one folder, use bramble files put-back."
                },
            ]
        });

        left_out
            .into_iter()
            .chain(replaced)
            .chain(only_read)
            .chain(shared)
            .collect()
    }

    /// The reasons not to rely on its last backup, as sentences.
    pub fn backup_warnings(&self, now: model::Timestamp) -> Vec<Notice> {
        let old = (!self.old_backups.is_empty()).then(|| {
            let volumes = Notice::first(self.old_backups.iter().map(|title| self.titled(title)));
            notice!["There is no recent backup of ", volumes, "."]
        });

        let shrunk = self.shrunk_volumes.iter().map(|title| {
            self.titled(title)
                .and(" has lost much of its files. The backup from before is held: see bramble backup ls.")
        });

        let proof = self.app.rehearsals.as_ref().filter(|last| last.is_proof_old(now));
        let proof = proof.map(|_| "The last proof is old: rehearse the backup again.".into());

        old.into_iter().chain(shrunk).chain(proof).collect()
    }

    /// True if its programs would continue with all their data after the loss of any one board.
    pub fn survives(&self) -> bool {
        self.risks.is_empty() && !self.lacks_managers
    }

    /// [`Self::survives`] as a sentence, with the reasons.
    pub fn survival(&self) -> Notice {
        if !self.risks.is_empty() {
            let risks = self.mentions.join(&self.risks, "; ");
            return notice!["It would not survive the loss of a board: ", risks, "."];
        }
        if self.lacks_managers {
            return "It would survive the loss of a worker. With fewer than three managers, a lost manager \
                    needs your help."
                .into();
        }
        "It would survive the loss of a board.".into()
    }
}
