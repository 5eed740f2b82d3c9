//! An image's layers: fetched concurrently, and unpacked in order as they arrive.

use super::Fetch;
use super::choose::SourceImage;
use crate::layers::{chain_ids, unpack};
use crate::manifest::layer_type;
use crate::neighbours::ContentRef;
use containerd::snapshot;
use containerd_client::types;
use exec::Error;
use futures::StreamExt as _;
use futures::stream::FuturesOrdered;
use oci_spec::image::{Descriptor, MediaType};
use tokio::sync::{Semaphore, mpsc};

/// Layers that are fetched at the same time: each may come from another board.
const AT_ONCE: usize = 3;

/// A layer that is not here.
pub(super) struct Layer<'a> {
    pub descriptor: &'a Descriptor,
    /// Its name among unpacked layers, and that of the one below.
    pub chain: &'a str,
    below: &'a str,
    /// The digest of its archive, unpacked.
    diff: &'a str,
}

impl Layer<'_> {
    /// Its archive, as its manifest has it and as boards make it again.
    pub fn archives(&self) -> [(ContentRef, String); 2] {
        let again = ContentRef {
            digest: self.diff.to_owned(),
            layer: self.chain.to_owned(),
        };
        [
            (
                ContentRef::plain(self.descriptor.digest().as_ref()),
                layer_type(self.descriptor.media_type()),
            ),
            (again, MediaType::ImageLayer.to_string()),
        ]
    }
}

impl Fetch<'_> {
    /// Fetches and unpacks the layers that are not here; the snapshot of the topmost one.
    pub(super) async fn layers(&self, chosen: &SourceImage, diffs: &[String]) -> Result<String, Error> {
        let (chain, layers) = (chain_ids(diffs), chosen.manifest.layers());
        let here = self.unpacked(&chain).await?;
        let missing: Vec<Layer<'_>> = (here..layers.len())
            .map(|at| Layer {
                descriptor: &layers[at],
                chain: &chain[at],
                below: at.checked_sub(1).map_or("", |below| chain[below].as_str()),
                diff: &diffs[at],
            })
            .collect();
        let transfer = self.transfers.of(self.name);
        let sizes = missing.iter().map(|layer| layer.descriptor.size());
        transfer.progress.begin(sizes.sum());
        let places = Semaphore::new(AT_ONCE);
        let archives = missing
            .iter()
            .map(|layer| self.archive(layer, &places, &transfer.progress));
        let mut archives: FuturesOrdered<_> = archives.collect();
        let (fetched, mut unpacked) = mpsc::channel(missing.len().max(1));
        let fetching = async move {
            while let Some(archive) = archives.next().await {
                // If the receiver is gone, unpacking has failed.
                if fetched.send(archive?).await.is_err() {
                    break;
                }
            }
            Ok::<(), Error>(())
        };
        let unpacking = async {
            for layer in &missing {
                let Some(archive) = unpacked.recv().await else {
                    break;
                };
                self.unpack(layer, archive).await?;
            }
            Ok::<(), Error>(())
        };
        tokio::try_join!(fetching, unpacking)?;
        Ok(chain.last().cloned().unwrap_or_default())
    }

    /// The number of layers, from the lowest on, that are here unpacked. The lease holds the topmost of them, and that all below.
    async fn unpacked(&self, chain: &[String]) -> Result<usize, Error> {
        for (at, layer) in chain.iter().enumerate().rev() {
            if snapshot::hold(self.client, layer).await? {
                return Ok(at + 1);
            }
        }
        Ok(0)
    }

    async fn unpack(&self, layer: &Layer<'_>, archive: Option<types::Descriptor>) -> Result<(), Error> {
        let transfer = self.transfers.of(&format!("unpack {}", layer.chain));
        let _alone = transfer.lock.lock().await;
        // Another image may have brought it meanwhile.
        if snapshot::hold(self.client, layer.chain).await? {
            return Ok(());
        }
        let archive = archive
            .ok_or_else(|| Error::Temporary("a layer was removed while it was being fetched".to_owned()))?;
        unpack(self.client, &archive, layer.below, Some(layer.diff))
            .await
            .map(drop)
    }
}
