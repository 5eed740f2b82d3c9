//! Installing images, as the API asks for it.

use crate::Adapter;
use appliance::slots::Progress;
use async_trait::async_trait;
use bytes::Bytes;
use controllers::updates::{manifest, refused};
use futures::TryStreamExt as _;
use management::BundleManifest;
use server::Error;
use server::backend::Stream;
use server::backend::updates::{Source, Step, Updates};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::io::ReaderStream;

const CHUNK_SIZE: usize = 256 << 10;

#[async_trait]
impl Updates for Adapter {
    async fn install(&self, bundle: Source) -> Result<Stream<Step>, Error> {
        let installer = &self.backend.node.installer;
        let received = match bundle {
            Source::Sent(size, bundle) => installer.receive(size, bundle).await,
            Source::Remote { url, version } => installer.stream(&url, version).await,
        };
        let received = received.map_err(refused)?;
        let member = self.backend.node.membership.borrow().member;
        let (out, steps) = mpsc::channel(64);
        // Continues if the client disconnects, so that a slot is not left half-written.
        tokio::spawn(async move {
            let tell = |progress| {
                let step = match progress {
                    Progress::Checking => Step::Checking,
                    Progress::Writing { percent, what } => Step::Writing(percent, what),
                    Progress::Restarting { slot, version } => Step::Restarting(slot.to_string(), version),
                };
                // A slow client misses a step.
                let _ = out.try_send(Ok(step));
            };
            if let Err(error) = received.install(member, tell).await {
                tracing::warn!(%error, "installing an update failed");
                let _ = out.send(Err(error.to_string())).await;
            }
        });
        Ok(Box::pin(ReceiverStream::new(steps)))
    }

    async fn bundle_manifest(&self, url: &str) -> Result<BundleManifest, Error> {
        self.backend
            .node
            .installer
            .look(url)
            .await
            .map(manifest)
            .map_err(refused)
    }

    async fn keep_bundle(&self, size: Option<u64>, bundle: Stream<Bytes>) -> Result<BundleManifest, Error> {
        let received = self
            .backend
            .node
            .installer
            .receive(size, bundle)
            .await
            .map_err(refused)?;
        let bundle = received.verify().await.map_err(refused)?;
        received.keep();
        Ok(manifest(bundle))
    }

    async fn kept_bundle(&self) -> Result<Stream<Bytes>, Error> {
        let file = tokio::fs::File::open(self.backend.node.installer.paths().bundle()).await;
        let file = file.map_err(|_| {
            Error::NotFound("this board has restarted, and no longer has the bundle".to_owned())
        })?;
        Ok(Box::pin(
            ReaderStream::with_capacity(file, CHUNK_SIZE).map_err(|error| error.to_string()),
        ))
    }
}
