//! The restore of a whole cluster on new boards.

use model::{Hidden, Labels, NodeId, ServiceId, Timestamp, VolumeBackup};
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
}

/// The operation with which a restored store begins.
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
    /// The copies of volumes to restore, in order.
    pub volumes: Vec<LostVolume>,
    /// The apps that wait for their data.
    pub apps: Vec<String>,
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
}
