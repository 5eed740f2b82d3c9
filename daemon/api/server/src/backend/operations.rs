//! The steps of operations, such as moves of volumes, that this board performs.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use management::{StepEvent, StepRequest};

/// This board's part in operations.
#[async_trait]
pub trait Operations: Send + Sync {
    /// Starts a step, or attaches to it if it is running. Dropping the stream does not cancel the step.
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error>;
    /// The differences between a volume of this board and the copy that another board `has`.
    async fn volume_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error>;
}
