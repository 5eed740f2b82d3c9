//! Installing images on this board.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use management::BundleManifest;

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

/// Installs images on this board.
#[async_trait]
pub trait Updates: Send + Sync {
    /// Takes a bundle for this board; then installs it and restarts the board.
    async fn install(&self, bundle: Source) -> Result<Stream<Step>, Error>;
    /// The manifest of the bundle at a URL, if it is for this board.
    async fn bundle_manifest(&self, url: &str) -> Result<BundleManifest, Error>;
    /// Verifies a bundle of so many bytes, and keeps it for an operation.
    async fn keep_bundle(&self, size: Option<u64>, bundle: Stream<Bytes>) -> Result<BundleManifest, Error>;
    /// The bundle that this board keeps.
    async fn kept_bundle(&self) -> Result<Stream<Bytes>, Error>;
}
