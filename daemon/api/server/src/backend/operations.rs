//! Operations, and the local volumes that they work on.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use model::{NodeId, Operation, OperationId, OperationSpec, StepEvent, StepRequest};

/// Operations. The first four methods are for the leader, the others for the boards that do the work.
#[async_trait]
pub trait Operations: Send + Sync {
    /// All operations with their progress, the oldest first.
    async fn list(&self) -> Result<Vec<Operation>, Error>;
    /// Starts an operation with this id, unless it exists.
    async fn create(&self, id: &OperationId, spec: &OperationSpec) -> Result<(), Error>;
    /// Has an operation undone.
    async fn cancel(&self, id: &OperationId) -> Result<(), Error>;
    /// Makes the files on a node the volume or folder of this name. Without a node, its users go on without the lost copies.
    async fn choose_copy(&self, name: &str, node: Option<&NodeId>) -> Result<(), Error>;

    /// Performs a step on this board, or follows it if it has begun. The step goes on when the stream is dropped.
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error>;
    /// Sends what has changed in a volume of this board since another board got what it `has`.
    async fn changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error>;
}
