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
use model::errdefs::REASON_HEADER;
use model::{LocalVolume, Node, NodeId, Operation, OperationId, OperationSpec, StepEvent, StepRequest};
use server::Error;
use server::backend::operations::Operations;
use server::backend::{Peers as _, Stream};
use server::http::body::whole;

/// Longest error of another board, in bytes.
const MAX_ERROR: usize = 64 << 10;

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
            return self
                .get_from_leader(server::LOCAL_VOLUMES)
                .await
                .unwrap_or_default();
        };
        let all = manager.seen().local_volumes().into_iter();
        all.map(std::sync::Arc::unwrap_or_clone).collect()
    }

    /// Posts a body to another board, and returns the answer as it comes.
    pub(crate) async fn post_to_board(
        &self,
        node: &Node,
        path: &str,
        body: Bytes,
    ) -> Result<Stream<Bytes>, Error> {
        let request = http::Request::post(path)
            .header(server::roles::HEADER, model::AccessRole::Admin.as_str())
            .body(once(body))
            .map_err(|error| Error::Internal(error.to_string()))?;
        let answer = self.ask_node(node, request).await?;
        let reason = answer.headers().get(REASON_HEADER).cloned();
        let (status, body) = (answer.status(), answer.into_body());
        match status.is_success() {
            true => Ok(body),
            false => Err(Error::from_answer(
                status.as_u16(),
                reason.as_ref().map(AsRef::as_ref),
                &whole(body, MAX_ERROR).await?,
            )),
        }
    }
}

fn once(bytes: Bytes) -> Stream<Bytes> {
    Box::pin(futures::stream::once(async move { Ok(bytes) }))
}
