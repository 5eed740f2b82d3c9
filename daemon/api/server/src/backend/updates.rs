//! Installing images on this board.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use serde::Serialize;

/// Progress of an installation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// The bundle is looked at.
    Checking,
    /// The slot is being written: percent, and what is done.
    Writing(u8, String),
    /// The board restarts into this slot, with this version.
    Restarting(String, Option<String>),
}

/// The source of a bundle.
pub enum Source {
    /// With the request: of so many bytes, if they were announced.
    Sent(Option<u64>, Stream<Bytes>),
    /// The board fetches it from a URL.
    Remote {
        /// As somebody wrote it.
        url: String,
        /// The only version that will do, if that was said.
        version: Option<String>,
    },
}

/// The manifest of a bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "PascalCase")]
pub struct Manifest {
    /// The boards that it is for.
    pub compatible: String,
    /// Its version.
    pub version: Option<String>,
    /// The protocol version of its daemon; absent before version 2.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub protocol: Option<model::Protocol>,
}

/// Installs images on this board.
#[async_trait]
pub trait Updates: Send + Sync {
    /// Takes a bundle for this board; then installs it and restarts the board.
    async fn install(&self, bundle: Source) -> Result<Stream<Step>, Error>;
    /// The manifest of the bundle at a URL, if it is for this board.
    async fn bundle_manifest(&self, url: &str) -> Result<Manifest, Error>;
}
