//! Rotation of the cluster's keys: what the store keeps of it, and which nodes have the new keys.

use crate::{Hidden, NodeId, NodeState, Timestamp};
use serde::{Deserialize, Serialize};

/// A join key that lets no board in any more.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ReplacedJoinKey {
    /// The key. A card that proves it is told why it is refused.
    pub key: Hidden<String>,
    /// The time of the replacement.
    pub at: Timestamp,
}

/// The join key after a rotation, as nodes get it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinKeyUpdate {
    /// The cluster's join key.
    pub key: Hidden<String>,
    /// Ids of the keys before it.
    pub replaced: Vec<String>,
}

/// The answer to `GET /bramble/keys`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct KeyStatus {
    /// The cluster's name.
    pub cluster: String,
    /// Absent in a cluster that was founded by hand.
    pub join_key: Option<Hidden<String>>,
    /// Absent without autolock.
    pub unlock_key: Option<Hidden<String>>,
    /// True while the old root key still counts.
    pub root_rotation_in_progress: bool,
    /// All nodes, by host name.
    pub nodes: Vec<NodeKeyStatus>,
}

/// A node's part in a rotation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct NodeKeyStatus {
    /// The node.
    #[serde(rename = "ID")]
    pub id: NodeId,
    /// Its host name.
    pub hostname: String,
    /// Up or down.
    pub state: NodeState,
    /// True while it is a manager, or becomes or ceases to be one.
    pub is_manager: bool,
    /// True if its release knows no rotation of the join key, or it has a new release on trial.
    pub is_outdated: bool,
    /// True if it is to have the join key, and has not saved the newest one.
    pub lacks_join_key: bool,
    /// True if it has not followed the rotation of the root key.
    pub lacks_root: bool,
}
