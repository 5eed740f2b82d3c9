//! Apps: the services or containers that an owner handles as one, with their volumes.
//!
//! An app's members are found by [`model::Service::app`]. The store has an [`App`] for each app with a version, and for any other app while its
//! [`AppSpec`] is not the default, or it has had a rehearsal or an unfinished restore.

use model::{Labels, Meta, ServiceId, VolumeBackup, first_names};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The label of an app's configs and secrets, with the app's name.
pub const APP_LABEL: &str = "com.bramble.app";
/// The label of a version's config, with its number.
pub const APP_VERSION_LABEL: &str = "com.bramble.app.version";
/// The label of a version's config, with the name of its ready app.
pub const APP_ORIGIN_LABEL: &str = "com.bramble.app.origin";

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
    /// Its newest version, whose source is in a config.
    pub deployed: Option<AppVersion>,
    /// The host name that its services' constraints ask for. It is kept when the services are removed, as their volumes are.
    pub board: Option<String>,
    /// The outcome of its rehearsals.
    pub rehearsals: Option<crate::Rehearsals>,
    /// A restore that has not reached its commit, with its snapshots. The volumes may be of two moments: no task that mounts them starts, and no backup of
    /// them is complete. The API shows the restore only once it has ended.
    pub unfinished_restore: Option<crate::RestoreApp>,
}

impl App {
    /// The ways out of an unfinished restore.
    pub fn restore_advice(&self) -> String {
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
    /// Its services.
    pub services: Vec<ServiceId>,
    /// The number of its services' tasks that run, including those that are stopping.
    pub running_tasks: usize,
    /// The names of its standalone containers.
    pub containers: Vec<String>,
    /// The services that stand for those containers in the store.
    pub container_services: Vec<ServiceId>,
    /// The volumes and folders that its programs can't do without.
    pub volumes: Vec<AppVolume>,
    /// The reasons why it would not survive the loss of a board, as phrases.
    pub risks: Vec<String>,
    /// True if the cluster has too few managers to act on the loss of a manager by itself.
    pub lacks_managers: bool,
    /// The lost boards that have its data, or that its constraints ask for.
    pub lost_boards: Vec<String>,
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
    /// Its last complete backup.
    pub last_backup: Option<VolumeBackup>,
    /// The same at the second place.
    pub second_backup: Option<VolumeBackup>,
}

impl AppStatus {
    /// True if its programs would continue with all their data after the loss of any one board.
    pub fn survives(&self) -> bool {
        self.risks.is_empty() && !self.lacks_managers
    }

    /// [`Self::survives`] as a sentence, with the reasons.
    pub fn survival(&self) -> String {
        match (self.risks.is_empty(), self.lacks_managers) {
            (true, false) => "It would survive the loss of a board.".to_owned(),
            (true, true) => "It would survive the loss of a worker. With fewer than three managers, a lost manager needs your help.".to_owned(),
            (false, _) => format!("It would not survive the loss of a board: {}.", self.risks.join("; ")),
        }
    }

    /// The ids of the backups that stand in for its lost volumes.
    pub fn recovery_snapshots(&self) -> Vec<String> {
        let lost = self.volumes.iter().filter(|volume| volume.is_lost);
        lost.filter_map(|volume| Some(volume.last_backup.as_ref()?.snapshot.clone()))
            .collect()
    }

    /// The data that the app loses if it continues from its backups, as sentences; empty if it loses none.
    pub fn recovery_loss(&self, time: &dyn Fn(model::Timestamp) -> String) -> Vec<String> {
        let (lost, kept): (Vec<_>, Vec<_>) = self.volumes.iter().partition(|volume| volume.is_lost);
        let loss = |volume: &AppVolume| {
            let since = time(volume.last_backup.as_ref()?.time);
            Some(format!("All changes to {} since {since} are lost.", volume.name))
        };
        let mut lines: Vec<String> = lost.into_iter().filter_map(loss).collect();
        if !lines.is_empty() && !kept.is_empty() {
            let names: Vec<String> = kept.iter().map(|volume| volume.name.clone()).collect();
            lines.push(format!(
                "The newer data in {} stays, and may not match.",
                first_names(&names)
            ));
        }
        lines
    }
}
