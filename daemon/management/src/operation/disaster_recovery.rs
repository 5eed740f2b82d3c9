//! The restore of a whole cluster on new boards.

use model::{
    AppSnapshot, BackupPlace, Hidden, Labels, NodeId, ServiceId, Timestamp, VolumeBackup, first_names,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// A request to [`RESTORE_CLUSTER_ROUTE`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreClusterRequest {
    /// The repository's location.
    pub repository: String,
    /// Its key.
    pub key: Hidden<String>,
    /// The credentials for its server; null for a disk.
    pub access: Hidden<serde_json::Value>,
    /// The ID of the cluster's snapshot.
    pub snapshot: String,
    /// True if an earlier snapshot may stand in for a damaged one.
    pub or_earlier: bool,
    /// The volumes to skip.
    pub without: Vec<String>,
    /// The other boards that are on, and are to join the restored cluster.
    pub others: Vec<NodeId>,
    /// The data disks that are plugged into these boards. Their volumes need no backup.
    pub disks: Vec<String>,
    /// True if the saved store is to replace that of a cluster which was restored before.
    pub start_over: bool,
}

/// What a [`RestoreClusterRequest`] would do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreClusterPlan {
    /// True if the saved store would replace the board's. Otherwise the running cluster only gets what it lacks.
    pub replaces_store: bool,
    /// False if no data is missing, or a restore is under way, which the request would only follow.
    pub needs_consent: bool,
    /// What the user has to know beforehand, such as the newer backups that are passed over.
    pub notes: Vec<String>,
}

/// The operation with which a restored store begins, or that brings back what a running cluster still lacks.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreCluster {
    /// The time of the cluster's backup.
    #[cfg_attr(test, schemars(with = "String"))]
    pub saved_at: Timestamp,
    /// The host names of the new boards that are waited for.
    pub boards: Vec<String>,
    /// As in [`RestoreClusterRequest::disks`].
    pub disks: Vec<String>,
    /// The place that has the backups.
    #[serde(skip_serializing_if = "BackupPlace::is_first")]
    pub place: BackupPlace,
    /// What a running cluster lacks.
    pub rest: Option<Box<Recovery>>,
}

/// What a cluster's restore has yet to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Recovery {
    /// The boards of the saved cluster that have neither returned nor been replaced.
    pub boards: Vec<OldBoard>,
    /// The images to load.
    pub images: Vec<LostImage>,
    /// The images that could not be loaded, for the next restore.
    pub failed_images: Vec<LostImage>,
    /// The copies of volumes to restore, in order.
    pub volumes: Vec<LostVolume>,
    /// The volumes that are back so far.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub restored: Vec<LostVolume>,
    /// The restores of apps that lack files, as an earlier restore has met a damaged backup.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub repairs: Vec<crate::RestoreApp>,
    /// The apps that wait for their data.
    pub apps: Vec<String>,
    /// The other apps that need their new boards. They are not started.
    pub other_apps: Vec<String>,
    /// The bytes that new volumes may take on each new board.
    pub rooms: BTreeMap<NodeId, u64>,
    /// The board that continues each old board's part of an app: the app, the old board, the new one.
    pub homes: Vec<(String, NodeId, NodeId)>,
    /// Recreated containers that have yet to be started, with their boards.
    pub containers: Vec<(NodeId, ServiceId)>,
    /// What did not come back, and what to do about it.
    pub missing: Vec<String>,
    /// True if a backup could not be restored.
    pub has_failed: bool,
}

impl Recovery {
    /// True if nothing is left to restore.
    pub fn is_done(&self) -> bool {
        self.volumes.is_empty()
            && self.repairs.is_empty()
            && self.images.is_empty()
            && self.containers.is_empty()
            && self.boards.is_empty()
    }

    /// The notes on newer backups that are passed over.
    pub fn offers(&self) -> Vec<String> {
        self.volumes.iter().filter_map(|one| one.offer.clone()).collect()
    }

    /// Tells the user of a running cluster what a restore does.
    pub fn summary(&self) -> Vec<String> {
        let repaired = self.repairs.iter().flat_map(|repair| &repair.volumes);
        let volumes = self.volumes.iter().map(|one| &one.name).chain(repaired);
        let volumes = volumes.map(|name| format!("volume {name}"));
        let images = self.images.iter().map(|one| format!("image {}", one.name));
        let started = (!self.containers.is_empty()).then(|| "containers that were not started".to_owned());
        let all = Vec::from_iter(volumes.chain(images).chain(started));
        let rest = match all.is_empty() {
            true if !self.boards.is_empty() => "No volume or image is missing.".to_owned(),
            true if self.missing.is_empty() => "Nothing is missing.".to_owned(),
            true => "Nothing is missing that these backups can bring back.".to_owned(),
            false => format!("Only what is missing comes back: {}.", first_names(&all)),
        };
        let kept = "This cluster is running already: its settings, its running boards and their volumes stay as they are.";
        let old = Vec::from_iter(self.boards.iter().map(|one| one.name.clone()));
        let old = (!old.is_empty()).then(|| {
            format!(
                "These boards count as lost, and are removed once their containers are back: {}.",
                first_names(&old)
            )
        });
        [kept.to_owned(), rest].into_iter().chain(old).collect()
    }
}

/// A board of the saved cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct OldBoard {
    /// Its node.
    pub node: NodeId,
    /// Its host name.
    pub name: String,
    /// Its labels, which go to the new board of that name.
    pub labels: Labels,
    /// True once a new board has that name.
    pub is_replaced: bool,
    /// The services that were bound to it, each with the board that stands in until a new board has that name.
    pub services: Vec<(ServiceId, NodeId)>,
    /// Its standalone containers that are not back, each with the volume or folder that it waits for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub waiting: Vec<(ServiceId, String)>,
}

/// An image that had a user's name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LostImage {
    /// Its name.
    pub name: String,
    /// The digest by which services refer to it. A loaded image has another.
    pub digest: String,
    /// The ID of its snapshot.
    pub snapshot: String,
}

/// A board's copy of a volume, or a replicated volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LostVolume {
    /// Its name.
    pub name: String,
    /// Its name in the backup, if it was the anonymous volume of a service.
    pub source: Option<String>,
    /// The board that had it.
    pub from: NodeId,
    /// The data disk that it was on.
    pub disk: Option<String>,
    /// The apps that use it, or share other volumes with those. Their volumes from one board stay together.
    pub apps: Vec<String>,
    /// True if it belongs to a board rather than to the cluster, as the copies of a global service do.
    pub is_twin: bool,
    /// Its backup.
    pub backup: VolumeBackup,
    /// The board that gets it, once that is chosen.
    pub to: Option<NodeId>,
    /// Its newer snapshots, until they are held.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<AppSnapshot>,
    /// The note that offers those to the user.
    pub offer: Option<String>,
}

impl LostVolume {
    /// Its snapshot, as the restore of an app names it.
    pub fn as_snapshot(&self) -> AppSnapshot {
        AppSnapshot {
            volume: self.name.clone(),
            node: self.to.as_ref().unwrap_or(&self.from).clone(),
            snapshot: self.backup.snapshot.clone(),
            time: self.backup.time,
            source: self.source.clone(),
            mounted: None,
        }
    }

    /// True if its backup counts as the last backup of the volume with its name.
    pub fn is_recorded(&self) -> bool {
        !self.is_twin && self.source.is_none()
    }
}
