//! Uploading an image's layers to a registry, skipping those that it already has.

use super::Push;
use super::known_blobs::{KnownBlobs, LayerBlob, descriptor};
use super::packer::{Piece, pack};
use crate::content;
use crate::records::Layer;
use containerd_client::types::Descriptor;
use exec::Error;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use model::{LayerPush, PushStep};
use oci_spec::image::MediaType;
use std::time::Duration;
use tokio::time::Instant;

/// Layers that are sent at the same time. Each keeps a core of the processor busy.
const AT_ONCE: usize = 2;
/// Between two steps that tell how much of a layer is sent.
const INTERVAL: Duration = Duration::from_millis(250);
/// The timeout for getting a thread while other archives are being processed.
const THREAD_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of repositories tried for a cross-repository mount: many registries reject all of them.
const MAX_MOUNTS: usize = 3;

impl Push<'_> {
    /// Makes sure that the registry has all layers. Returns the archives that it has of them.
    pub(super) async fn layers(&self, layers: &[Layer]) -> Result<Vec<Descriptor>, Error> {
        let known = KnownBlobs::collect(self.client, self.to).await?;
        for layer in layers {
            self.report(layer, LayerPush::Waiting);
        }
        let pushed = layers.iter().map(|layer| self.layer(layer, known.of(layer)));
        let pushed: Vec<_> = pushed.collect();
        stream::iter(pushed).buffered(AT_ONCE).try_collect().await
    }

    async fn layer(&self, layer: &Layer, blobs: Vec<LayerBlob>) -> Result<Descriptor, Error> {
        self.with_retries(|| self.try_layer(layer, &blobs)).await
    }

    async fn try_layer(&self, layer: &Layer, blobs: &[LayerBlob]) -> Result<Descriptor, Error> {
        for blob in blobs {
            if let Some(size) = self.registry.blob_size(self.to, &blob.archive.digest).await? {
                self.report(layer, LayerPush::Exists);
                return Ok(blob.clone().sized(size));
            }
        }
        for (blob, from) in mounts(blobs, &self.to.repository) {
            if self.registry.mount(self.to, &blob.archive.digest, from).await {
                self.report(layer, LayerPush::Mounted(from.clone()));
                return Ok(blob.archive.clone());
            }
        }
        self.send(layer).await
    }

    /// Sends a layer: its archive is made again, and compressed on the way. One that can't be made again was kept, and goes as it is.
    async fn send(&self, layer: &Layer) -> Result<Descriptor, Error> {
        let permit = self.images.threads.acquire(THREAD_TIMEOUT).await?;
        let diff = layer.diff.clone();
        let made = self
            .images
            .reassemble(&layer.chain, permit, move |description, folder, out| {
                pack(description, folder, &diff, out);
            });
        let (size, pieces) = match made.await {
            Err(Error::NotFound(_)) => return self.send_kept(layer).await,
            made => made?,
        };
        let mut reported = Instant::now();
        let data = pieces.map(|piece| {
            let Piece { data, read } = piece?;
            if reported.elapsed() >= INTERVAL {
                reported = Instant::now();
                self.report(layer, LayerPush::Sending(read, size));
            }
            Ok(data)
        });
        let (digest, sent) = self.registry.upload(self.to, data).await?;
        self.report(layer, LayerPush::Sent);
        Ok(content::descriptor(MediaType::ImageLayerGzip, digest, sent))
    }

    async fn send_kept(&self, layer: &Layer) -> Result<Descriptor, Error> {
        let archive = descriptor(layer);
        if !content::has(self.client, &archive.digest).await? {
            return Err(Error::Fatal(
                "a layer of the image can't be repacked with its original digest: run docker save and docker load on the image, \
                 then push it again"
                    .to_owned(),
            ));
        }
        let data = content::stream(self.client, &archive.digest).await?;
        self.registry.upload(self.to, data).await?;
        self.report(layer, LayerPush::Sent);
        Ok(archive)
    }

    fn report(&self, layer: &Layer, state: LayerPush) {
        let _ = self
            .steps
            .try_send(Ok(PushStep::Layer(layer.diff.clone(), state)));
    }
}

/// Blobs of a layer, each with another repository of the registry that had it, for a push to this repository.
fn mounts<'a>(blobs: &'a [LayerBlob], repository: &str) -> Vec<(&'a LayerBlob, &'a String)> {
    let mut all = Vec::new();
    for blob in blobs {
        all.extend(blob.other_repositories(repository).map(|from| (blob, from)));
    }
    all.truncate(MAX_MOUNTS);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_layer_is_mounted_from_a_few_other_repositories() {
        let blob = |repositories: &[&str]| LayerBlob {
            archive: Descriptor::default(),
            repositories: repositories.iter().map(|name| (*name).to_owned()).collect(),
        };
        let blobs = [blob(&["a", "own"]), blob(&["b", "c", "d", "e"])];
        let mounts = mounts(&blobs, "own").into_iter();
        let from: Vec<&str> = mounts.map(|(_, from)| from.as_str()).collect();
        assert_eq!(from, ["a", "b", "c"]);
    }
}
