//! The effects of operations. `plan` names the current step of each, and `executor` runs it.
//!
//! ```text
//!  runner: the executor's leader ─┬─ on_leader, backups
//!                                 └─→ steps: the executor's board ── receive, send, followers, import, system, backups
//! ```

mod followers;
mod import;
mod on_leader;
mod receive;
pub mod runner;
mod send;
mod steps;
mod system;

use super::Backend;
use async_trait::async_trait;
use bytes::Bytes;
use futures::StreamExt as _;
use model::{StepEvent, StepRequest};
use server::Error;
use server::backend::Stream;
use server::backend::operations::Operations;

#[async_trait]
impl Operations for Backend {
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        Ok(Box::pin(self.perform_step(request)?.map(Ok)))
    }

    async fn volume_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        self.send_changes(volume, has).await
    }
}
