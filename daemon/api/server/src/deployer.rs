//! The part of the Engine API that reads compose files, which another crate implements.

use crate::Error;
use crate::roles::Client;
use async_trait::async_trait;
use management::compose::{ComposeInput, ComposeOutput, ComposePlan, ComposeProject};

/// Plans and deploys compose files. Each call has only the rights of its `client`.
#[async_trait]
pub trait Deployer: Send + Sync {
    /// Returns the plan for an app, and changes nothing.
    async fn plan(&self, client: Client, app: &str, project: ComposeProject) -> Result<ComposePlan, Error>;

    /// Applies that plan, and returns it with the number of the app's version.
    async fn deploy(&self, client: Client, app: &str, project: ComposeProject) -> Result<ComposePlan, Error>;

    /// Runs Compose's loader for a client that has none.
    async fn load(&self, input: ComposeInput) -> Result<ComposeOutput, Error>;
}
