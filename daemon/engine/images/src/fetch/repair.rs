//! Verifies an image that is here, and fetches its damaged parts again.

use super::Fetch;
use super::layers::Layer;
use super::small::Kind;
use crate::layers::unpack;
use crate::manifest::Manifest;
use crate::{records, verify};
use containerd::snapshot;
use exec::Error;
use tokio::sync::Semaphore;

/// Why a repair has failed.
pub(crate) enum Failure {
    /// The image could not be verified.
    Unverified(Error),
    /// The image is damaged, and a part of it can't be had.
    Unavailable(Error),
}

impl Fetch<'_> {
    /// Repairs the image with this manifest. Its layers keep their folders, so containers and other images that use them stay as they are.
    pub async fn repair(&self, manifest: &str) -> Result<(), Failure> {
        self.client.check().await.map_err(Failure::Unverified)?;
        self.repair_small_parts(manifest)
            .await
            .map_err(Failure::Unavailable)?;

        let layers = records::layers(self.client, manifest).await;
        let mut below = "";
        for layer in &layers.map_err(Failure::Unverified)? {
            let is_whole = verify::is_whole(self.client, &layer.chain, &layer.diff).await;
            if !is_whole.map_err(Failure::Unverified)? {
                let layer = Layer {
                    descriptor: &layer.archive,
                    chain: &layer.chain,
                    below,
                    diff: &layer.diff,
                };
                Box::pin(self.unpack_again(&layer))
                    .await
                    .map_err(Failure::Unavailable)?;
            }
            below = &layer.chain;
        }
        Ok(())
    }

    /// Reading small content verifies it, and fetches it again if necessary.
    async fn repair_small_parts(&self, manifest: &str) -> Result<(), Error> {
        if let Manifest::Image(manifest) = Manifest::parse(&self.small(manifest, Kind::Manifest).await?)? {
            self.small(manifest.config().digest().as_ref(), Kind::Config)
                .await?;
        }
        Ok(())
    }

    async fn unpack_again(&self, layer: &Layer<'_>) -> Result<(), Error> {
        snapshot::hold(self.client, layer.chain).await?;
        let transfer = self.transfers.of(&format!("repair {}", layer.chain));
        let archive = self
            .archive(layer, &Semaphore::new(1), &transfer.progress)
            .await?;
        let archive = archive.ok_or_else(|| self.nobody_has(layer.diff))?;

        unpack(self.client, &archive, layer.below, Some(layer.diff))
            .await
            .map(drop)
    }
}
