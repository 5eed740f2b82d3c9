//! Restart policies of standalone containers.

use serde::{Deserialize, Serialize};

/// The restart policy of a standalone container: `RestartPolicy` of the Engine API.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Restart {
    /// The condition for starting it again.
    pub name: RestartName,
    /// The most restarts in a row after failures; 0: without end. Only with [`RestartName::OnFailure`].
    pub maximum_retry_count: u64,
}

/// The condition for starting a standalone container again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RestartName {
    /// Never.
    #[default]
    #[serde(alias = "")]
    No,
    /// However it ended. One that a person stopped stays so until its board starts the next time.
    Always,
    /// However it ended. One that a person stopped stays so.
    UnlessStopped,
    /// If it ended with another code than 0.
    OnFailure,
}
