//! The effects of operations. `plan` names the current step of each; the rest is here.
//!
//! ```text
//!  leader: runner ── step, again until it has an outcome ──→ board: steps ──→ receive, send, followers
//!          plan ←── outcome ──────────────────────────────────────┘
//! ```

mod followers;
mod import;
mod on_leader;
mod receive;
pub mod runner;
mod send;
mod steps;
mod system;

pub(crate) use steps::Steps;

use super::Backend;
use async_trait::async_trait;
use bytes::Bytes;
use model::{StepEvent, StepRequest};
use server::Error;
use server::backend::Stream;
use server::backend::operations::Operations;

#[async_trait]
impl Operations for Backend {
    async fn perform(&self, request: StepRequest) -> Result<Stream<StepEvent>, Error> {
        self.steps.perform(self.shared()?, request)
    }

    async fn volume_changes(&self, volume: &str, has: Stream<Bytes>) -> Result<Stream<Bytes>, Error> {
        self.send_changes(volume, has).await
    }
}
