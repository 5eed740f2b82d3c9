//! This board's membership in a swarm, and the bodies of requests about the swarm and client certificates.

use crate::Error;
use async_trait::async_trait;
use model::{Availability, ClusterSpec, Hidden};
use serde::Deserialize;

/// This board's membership in a swarm.
#[async_trait]
pub trait Swarm {
    /// Founds a cluster, and returns this board's node id.
    async fn init(&self, request: InitRequest) -> Result<String, Error>;
    /// Joins a cluster.
    async fn join(&self, request: JoinRequest) -> Result<(), Error>;
    /// Leaves the cluster.
    async fn leave(&self, force: bool) -> Result<(), Error>;
    /// Unlocks this manager.
    async fn unlock(&self, key: Hidden<String>) -> Result<(), Error>;
    /// Fails with Swarm's 503 on a board whose store only serves its own containers.
    fn in_swarm(&self) -> Result<(), Error>;
    /// Opens a store for containers and networks on a board outside of a swarm. Does nothing on other boards.
    async fn ensure_store(&self) -> Result<(), Error>;
}

/// `POST /swarm/init`
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
#[allow(missing_docs)]
pub struct InitRequest {
    pub listen_addr: String,
    pub advertise_addr: String,
    pub data_path_addr: String,
    pub data_path_port: u32,
    pub default_addr_pool: Option<Vec<String>>,
    pub subnet_size: u32,
    pub force_new_cluster: bool,
    pub auto_lock_managers: bool,
    pub availability: Availability,
    pub spec: ClusterSpec,
}

/// `POST /swarm/join`
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
#[allow(missing_docs)]
pub struct JoinRequest {
    pub listen_addr: String,
    pub advertise_addr: String,
    pub data_path_addr: String,
    pub remote_addrs: Vec<String>,
    pub join_token: Hidden<String>,
    pub availability: Availability,
}

/// `POST /swarm/unlock`
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Clone, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
#[allow(missing_docs)]
pub struct UnlockRequest {
    pub unlock_key: Hidden<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_not_printed() {
        let join: JoinRequest = serde_json::from_str(r#"{ "JoinToken": "SWMTKN-1-pa55" }"#).unwrap();
        assert_eq!(join.join_token.reveal(), "SWMTKN-1-pa55");
        assert!(!format!("{join:?}").contains("pa55"));
    }
}
