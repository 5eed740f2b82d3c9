//! Boards of the cluster, as its containers need them: this one by its runtime, others by their Engine API.

mod local;
mod remote;

use crate::Error;
use crate::backend::{Backend, RegistryAuth};
use async_trait::async_trait;
use containers::{Board, Boards};
use local::LocalBoard;
use model::{Node, Platform};
use remote::RemoteBoard;
use std::sync::Arc;

/// All boards of the cluster.
pub(crate) struct ClusterBoards(pub Arc<dyn Backend>);

#[async_trait]
impl Boards for ClusterBoards {
    fn own(&self) -> Arc<dyn Board> {
        Arc::new(LocalBoard(self.0.clone()))
    }

    fn of(&self, node: &Node) -> Arc<dyn Board> {
        if self.0.is_me(node) {
            return self.own();
        }
        Arc::new(RemoteBoard {
            backend: self.0.clone(),
            node: node.clone(),
        })
    }

    async fn cgroup_version(&self) -> String {
        self.0.facts().await.cgroup_version
    }

    async fn registry_platforms(
        &self,
        image: &str,
        auth: Option<RegistryAuth>,
    ) -> Result<Vec<Platform>, Error> {
        Ok(self.0.resolve_image(image, auth).await?.platforms)
    }
}
