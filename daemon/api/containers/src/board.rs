//! Boards, as the cluster's containers need them.

use crate::Error;
use crate::volumes::NewVolume;
use async_trait::async_trait;
use model::{
    ContainerImage, Hidden, LocalImage, LocalMount, LocalState, NameClaim, Node, Platform, Volume, familiar,
};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A standalone container, as its board knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardContainer {
    /// The state of its process.
    pub state: LocalState,
    /// The last change that its board has taken (`Standalone::edition`).
    pub edition: u64,
    /// The reason why the limits of its last change could not be applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused_limits: Option<String>,
    /// Its mounts.
    pub mounts: Vec<LocalMount>,
}

/// An image that a board has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardImage {
    /// Its digests.
    pub image: ContainerImage,
    /// The platform that it runs on.
    pub platform: Platform,
    /// Platforms of all images that its registry has by the same digest.
    pub platforms: Vec<Platform>,
    /// Ports that its config exposes: `80/tcp`.
    pub exposed: Vec<String>,
    /// Its claim to the tag that it was found by.
    pub claim: NameClaim,
}

impl BoardImage {
    /// An image that was found by a name or an id.
    pub fn new(image: &LocalImage, wanted: &str) -> Self {
        Self {
            image: ContainerImage {
                id: image.id.clone(),
                repo_digest: image.shared.clone(),
            },
            platform: image.platform.clone(),
            platforms: image.platforms.clone(),
            exposed: exposed_ports(&image.config),
            claim: image.claim(&familiar(wanted)),
        }
    }
}

/// The exposed ports in an image's config.
fn exposed_ports(config: &[u8]) -> Vec<String> {
    let config: serde_json::Value = serde_json::from_slice(config).unwrap_or_default();
    let ports = config["config"]["ExposedPorts"].as_object();
    ports
        .into_iter()
        .flatten()
        .map(|(port, _)| port.clone())
        .collect()
}

/// A board: this one, or another one by way of the network. Containers are named by their whole ids.
#[async_trait]
pub trait Board: Send + Sync {
    /// A container's status, as soon as the board has taken the change `edition`.
    async fn container(&self, id: &str, edition: u64) -> Result<BoardContainer, Error>;
    /// Bytes that a container has written to its root.
    async fn written_bytes(&self, id: &str) -> Result<u64, Error>;
    /// Kills a container's process.
    async fn kill(&self, id: &str) -> Result<(), Error>;
    /// Waits until a container is gone.
    async fn wait_removed(&self, id: &str) -> Result<(), Error>;
    /// The image of this name or id.
    async fn image(&self, name: &str) -> Result<BoardImage, Error>;
    /// All volumes.
    async fn volumes(&self) -> Result<Vec<Volume>, Error>;
    /// Creates a volume, or finds it.
    async fn create_volume(&self, volume: NewVolume) -> Result<Volume, Error>;
    /// Removes a volume that no container uses; `force`: one that is not there is no error.
    async fn remove_volume(&self, name: &str, force: bool) -> Result<(), Error>;
}

/// All boards of the cluster, and what only the board that was asked tells.
#[async_trait]
pub trait Boards: Send + Sync + 'static {
    /// This board.
    fn own(&self) -> Arc<dyn Board>;
    /// The board of a node, which may be this one.
    fn of(&self, node: &Node) -> Arc<dyn Board>;
    /// The version of this board's control groups: `1` or `2`.
    async fn cgroup_version(&self) -> String;
    /// Platforms of an image, as its registry tells this board.
    async fn registry_platforms(
        &self,
        image: &str,
        auth: Option<Hidden<String>>,
    ) -> Result<Vec<Platform>, Error>;
}
