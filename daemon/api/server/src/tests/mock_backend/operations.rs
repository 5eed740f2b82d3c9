//! The operations API of a mock cluster that has no operations.

use super::MockBackend;
use super::backups::said;
use crate::Error;
use crate::backend::Stream;
use crate::backend::operations::Operations;
use async_trait::async_trait;
use bytes::Bytes;
use model::{NodeId, Operation, OperationId, OperationSpec, StepEvent, StepRequest};

#[async_trait]
impl Operations for MockBackend {
    async fn list(&self) -> Result<Vec<Operation>, Error> {
        Ok(Vec::new())
    }
    async fn create(&self, _: &OperationId, _: &OperationSpec) -> Result<(), Error> {
        Ok(())
    }
    async fn cancel(&self, _: &OperationId) -> Result<(), Error> {
        Ok(())
    }
    async fn choose_copy(&self, _: &str, _: Option<&NodeId>) -> Result<(), Error> {
        Ok(())
    }
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        let event = StepEvent::Failed(format!("{:?}", request.action));
        Ok(Box::pin(futures::stream::iter([Ok(event)])))
    }
    async fn changes(&self, volume: &str, _: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        Ok(said(format!("changes of {volume}")))
    }
}
