//! The update of an app's images, and the restore of its data.

use model::{
    AppSnapshot, AppUpdateMode, AppUpdates, ImageCheck, NodeId, OperationId, Service, ServiceId, Timestamp,
    Version,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeSet;

/// The update of a service to another digest of its tag, or the update that guards an [`AppChange`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateApp {
    /// The service.
    pub service: ServiceId,
    /// The new digest.
    pub digest: String,
    /// True if the app's other services get their newer images too. An automatic update takes those that are due.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_of_whole_app: bool,
    /// True if nothing is to be saved first.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skips_backup: bool,
}

/// The return of an app to the data of a chosen backup, or from before a failed update.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreApp {
    /// The service.
    pub service: ServiceId,
    /// [`model::AppFailure::digest`]: the user's consent is for one failure.
    pub digest: String,
    /// [`model::AppFailure::volumes`], or the volumes of the snapshots.
    pub volumes: Vec<String>,
    /// The snapshots that a user chose; empty for those of the failed update.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<AppSnapshot>,
    /// The place that has them.
    #[serde(default, skip_serializing_if = "model::BackupPlace::is_first")]
    pub place: model::BackupPlace,
    /// Newer snapshots of these volumes that are not restored, as they are incomplete. They are kept from then on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<AppSnapshot>,
    /// Of an app's unfinished restore: the volumes that lack files, as their backups are damaged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<String>,
    /// The restore that this operation undoes. The volumes get the files that the boards have set aside, and
    /// the snapshots, which are those of that restore, only supply the files that it had left unchanged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undoes: Option<OperationId>,
}

/// How far an [`UpdateApp`] or a [`RestoreApp`] has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppProgress {
    /// As in [`ServiceUpdate`], of the service that the operation names.
    pub previous_image: String,
    /// The same.
    pub spec_version: Option<Version>,
    /// The same.
    pub pulled: Vec<NodeId>,
    /// The app's other services that are updated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<ServiceUpdate>,
    /// The snapshots that an update has made, or that a restore has yet to restore.
    pub snapshots: Vec<AppSnapshot>,
    /// Set while an update keeps the app stopped, so that all its volumes are saved at one moment.
    pub stop: Option<AppStop>,
    /// Of a restore: the boards that were asked to stage files.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub staged_on: BTreeSet<NodeId>,
    /// Of a restore: the volumes that have come through the current pass, each with its board.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub passed: BTreeSet<(String, NodeId)>,
    /// Of a restore: the snapshots that have taken their volumes' places.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replaced: Vec<AppSnapshot>,
    /// Of a restore: the app's name, as its service may be removed meanwhile.
    pub name: Option<String>,
    /// Of an update that guards a user's change.
    pub change: Option<AppChange>,
    /// Of an update: the paths that each new image declares as volumes.
    #[serde(skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub image_volumes: std::collections::BTreeMap<String, Vec<String>>,
}

/// A change of an app's services that is in the store already, and that an update can hold back and undo.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppChange {
    /// The app.
    pub app: String,
    /// The numbers of the versions that the change has deployed.
    pub versions: Vec<u32>,
    /// True until the images are pulled and the data is saved. The app runs with its previous specs meanwhile.
    pub is_held: bool,
    /// True if the app's previous change had not run yet, and so is no way back.
    pub extends_earlier: bool,
    /// Its services, until the operation ends. In no API answer, as they have registry logins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[cfg_attr(test, schemars(skip))]
    pub services: Vec<ChangedService>,
    /// The app's images before the change.
    pub earlier_images: Vec<crate::AppImage>,
    /// The images that boards were asked to pull.
    pub pulled: BTreeSet<(String, NodeId)>,
    /// Set by a later change of the app.
    pub ending: Option<ChangeEnding>,
    /// The cause of the rollback.
    pub error: Option<String>,
}

/// The way in which a later change ends an [`AppChange`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ChangeEnding {
    /// The change has run, and the later change builds on it.
    Accepted,
    /// The later change has taken over the way back.
    Replaced,
    /// The app has its previous images again.
    TakenBack,
}

/// A service that an [`AppChange`] adds, changes or removes.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ChangedService {
    /// Its id.
    #[serde(rename = "ID")]
    pub id: ServiceId,
    /// The service before the change; none if the change adds it.
    pub previous: Option<Box<Service>>,
    /// True if the change removes it. Any other service that is gone was removed on purpose, and stays gone.
    pub is_removed: bool,
}

impl ChangedService {
    /// Makes this service the way back.
    pub fn keep(&mut self, service: Option<&Service>) {
        self.previous = service.map(|service| {
            Box::new(Service {
                previous_spec: None,
                previous_registry_auth: None,
                ..service.clone()
            })
        });
    }
}

impl AppChange {
    /// One of its services.
    pub fn member(&self, id: &ServiceId) -> Option<&ChangedService> {
        self.services.iter().find(|member| member.id == *id)
    }

    /// Adds a service. A service that the change has already keeps its way back.
    pub fn include(&mut self, id: &ServiceId, previous: Option<&Service>) -> &mut ChangedService {
        let known = self.services.iter().position(|member| member.id == *id);
        let at = known.unwrap_or(self.services.len());
        if known.is_none() {
            let mut member = ChangedService {
                id: id.clone(),
                ..ChangedService::default()
            };
            member.keep(previous);
            self.services.push(member);
        }
        &mut self.services[at]
    }
}

/// One service's share in an update.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceUpdate {
    /// The service.
    pub service: ServiceId,
    /// Its new digest.
    pub digest: String,
    /// Its image at the start.
    pub previous_image: String,
    /// The version of its spec that the operation expects. Any other is a user's update.
    pub spec_version: Option<Version>,
    /// The boards that were asked to pull the image.
    pub pulled: Vec<NodeId>,
}

/// The stop of an app for the last pass of its backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppStop {
    /// The volumes to which no task may write.
    pub volumes: Vec<String>,
    /// Its beginning.
    #[cfg_attr(test, schemars(with = "String"))]
    pub since: Timestamp,
}

impl AppProgress {
    /// All services of an update, beginning with the service that it names.
    pub fn services(&self, spec: &UpdateApp) -> Vec<ServiceUpdate> {
        let first = ServiceUpdate {
            service: spec.service.clone(),
            digest: spec.digest.clone(),
            previous_image: self.previous_image.clone(),
            spec_version: self.spec_version,
            pulled: self.pulled.clone(),
        };
        std::iter::once(first)
            .chain(self.others.iter().cloned())
            .collect()
    }

    /// The inverse of [`Self::services`].
    pub fn set_services(&mut self, all: Vec<ServiceUpdate>) {
        let mut all = all.into_iter();
        let first = all.next().unwrap_or_default();
        (self.previous_image, self.spec_version, self.pulled) =
            (first.previous_image, first.spec_version, first.pulled);
        self.others = all.collect();
    }
}

/// The state of a service's image and its updates.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageUpdateStatus {
    /// The service's id.
    #[serde(rename = "ID")]
    pub id: ServiceId,
    /// The service's name.
    pub name: String,
    /// Its image.
    pub image: String,
    /// The value of its label.
    pub mode: AppUpdateMode,
    /// Its state.
    pub state: ImageUpdateState,
    /// The reason for the states `waiting`, `blocked` and `skipped`.
    pub reason: Option<String>,
    /// The review's warning about the newer image, for a user who starts the update.
    pub warning: Option<String>,
    /// The operation of the state `updating`.
    pub operation: Option<OperationId>,
    /// The last check under this leader.
    pub check: Option<ImageCheck>,
    /// The stored state.
    pub updates: AppUpdates,
}

/// The state of a service's updates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ImageUpdateState {
    /// The registry has not answered yet, or is not polled.
    #[default]
    Unknown,
    /// The service has the tag's image.
    Current,
    /// There is a newer image, which a user may install.
    Available,
    /// There is a newer image, and its update will begin later.
    Waiting,
    /// The newer image has been tried.
    Skipped,
    /// No update is possible until a user changes something.
    Blocked,
    /// An update or a restore is under way.
    Updating,
}
