//! The parts of a node that carry out what its agent decides.

use crate::{Error, Executor, Networking, Replication};
use model::{NodeDescription, PluginDescription, REPLICATED};
use std::sync::Arc;

/// A node's containers, its networks and its copies of volumes. Cheap to clone.
#[derive(Clone)]
pub struct Engine {
    /// Runs tasks.
    pub executor: Arc<dyn Executor>,
    /// Connects them.
    pub networking: Arc<dyn Networking>,
    /// Keeps copies of volumes.
    pub replication: Arc<dyn Replication>,
}

impl Engine {
    /// Describes the node to its managers.
    ///
    /// # Errors
    /// If one of them can't say what it has.
    pub async fn describe(&self) -> Result<NodeDescription, Error> {
        let mut described = self.executor.describe().await?;
        let missing = self.replication.missing().await;
        if missing.is_none() {
            described
                .engine
                .plugins
                .get_or_insert_default()
                .push(PluginDescription {
                    kind: "Volume".to_owned(),
                    name: REPLICATED.to_owned(),
                });
        }
        let lan = self.networking.lan().await;
        Ok(NodeDescription {
            lan: Some(lan.iter().map(ToString::to_string).collect()),
            no_replication: missing,
            wireguard: self.networking.wireguard().await?,
            mesh_ipv6: self.networking.has_mesh_ipv6(),
            ..described
        })
    }
}
