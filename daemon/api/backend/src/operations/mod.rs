//! The effects of operations. `plan` names the current step of each; the rest is here.
//!
//! ```text
//!  leader: runner ── step, again until it has an outcome ──→ board: steps ──→ receive, send, followers
//!          plan ←── outcome ──────────────────────────────────────┘
//! ```

mod followers;
mod receive;
pub(crate) mod runner;
mod send;
mod steps;

pub(crate) use steps::Steps;

use super::Backend;
use async_trait::async_trait;
use bytes::Bytes;
use model::{LocalVolume, NodeId, Operation, OperationId, OperationSpec, StepEvent, StepRequest};
use server::Error;
use server::backend::Stream;
use server::backend::operations::Operations;
use server::peers::{Target, calls};

#[async_trait]
impl Operations for Backend {
    async fn list(&self) -> Result<Vec<Operation>, Error> {
        Ok(self.manager()?.merged().await?.operations())
    }

    async fn create(&self, id: &OperationId, spec: &OperationSpec) -> Result<(), Error> {
        self.manager()?
            .create_operation(id, spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn cancel(&self, id: &OperationId) -> Result<(), Error> {
        self.manager()?
            .cancel_operation(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn choose_copy(&self, name: &str, node: Option<&NodeId>) -> Result<(), Error> {
        self.manager()?
            .choose_copy(name, node)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        self.steps.perform(self.shared()?, request)
    }

    async fn changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        self.send_changes(volume, has).await
    }
}

impl Backend {
    /// All local volumes and folders, as this manager's store has them, or as the leader tells a worker. None if nobody says.
    pub(crate) async fn known_local_volumes(&self) -> Vec<LocalVolume> {
        let Ok(manager) = self.manager() else {
            let volumes = self.peers().call(Target::Leader, calls::local_volumes()).await;
            return volumes.unwrap_or_default();
        };
        let all = manager.seen().local_volumes().into_iter();
        all.map(std::sync::Arc::unwrap_or_clone).collect()
    }
}
