//! The state that all handlers share.

use crate::backend::Backend;
use crate::boards::ClusterBoards;
use crate::builds::Builds;
use crate::find::find;
use crate::peers::PeerClient;
use crate::unconfirmed_images::UnconfirmedImages;
use crate::{Deployer, Error};
use containers::Containers;
use containers::local::LocalContainers;
use controlapi::Request;
use exec::local::LocalRuntime;
use model::Node;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Requests answered at the same time; more wait.
const CONCURRENT: usize = 256;

/// The state that all handlers share. Cheap to clone.
#[derive(Clone)]
pub struct ApiState {
    /// The rest of the daemon.
    pub backend: Arc<dyn Backend>,
    /// This board's containers and images.
    pub runtime: Arc<dyn LocalRuntime>,
    /// Containers and volumes of all boards.
    pub containers: Containers,
    /// Containers of this board.
    pub local: LocalContainers,
    /// The builder of images.
    pub builds: Arc<dyn Builds>,
    /// The reader of compose files.
    pub deployer: Option<Arc<dyn Deployer>>,
    /// Images that clients were given lately without a registry's word.
    pub unconfirmed_images: Arc<UnconfirmedImages>,
    /// Bounds the requests that are answered at the same time.
    pub requests: Arc<Semaphore>,
}

impl ApiState {
    /// The state for requests to this backend.
    pub fn new(backend: Arc<dyn Backend>, builds: Arc<dyn Builds>) -> Self {
        let containers = Containers::new(backend.clone(), Arc::new(ClusterBoards(backend.clone())));
        Self {
            local: LocalContainers::new(backend.runtime(), containers.clone()),
            runtime: backend.runtime(),
            containers,
            backend,
            builds,
            deployer: None,
            unconfirmed_images: Arc::default(),
            requests: Arc::new(Semaphore::new(CONCURRENT)),
        }
    }

    /// The client for requests to other nodes.
    pub fn peers(&self) -> PeerClient<'_> {
        PeerClient(&*self.backend)
    }

    /// Submits a request of Swarm's part of the API, where Docker puts a gRPC status in front of each refusal.
    ///
    /// # Errors
    /// The leader's refusal.
    pub async fn submit_to_swarm(&self, request: Request) -> Result<(), Error> {
        let submitted = self.backend.submit(request).await;
        submitted.map_err(Error::with_grpc_prefix)
    }

    /// The node of this id or name, if it is another board than this one.
    ///
    /// # Errors
    /// If there is no such node.
    pub async fn other_board(&self, id: &str) -> Result<Option<Node>, Error> {
        let node = find(self.backend.members().await?, id)?;
        Ok((!self.backend.is_me(&node)).then_some(node))
    }
}
