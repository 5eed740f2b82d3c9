//! The steps of operations, such as moves of volumes, that this board performs.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use model::{StepEvent, StepRequest};

/// This board's part in operations.
#[async_trait]
pub trait Operations: Send + Sync {
    /// Performs a step on this board, or follows it if it has begun. The step goes on when the stream is dropped.
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error>;
    /// Sends what has changed in a volume of this board since another board got what it `has`.
    async fn volume_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error>;
}
