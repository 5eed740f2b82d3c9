//! Other boards' requests in operations.

use crate::Adapter;
use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt as _;
use management::{StepEvent, StepRequest};
use server::Error;
use server::backend::Stream;
use server::backend::operations::Operations;

#[async_trait]
impl Operations for Adapter {
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        Ok(Box::pin(self.backend.steps.perform(request)?.map(Ok)))
    }

    async fn volume_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        self.backend.transfers.send_changes(volume, has).await
    }
}
