//! An image's layers: fetched concurrently, and unpacked in order. The next layer is unpacked while it still arrives.

use super::Fetch;
use super::choose::SourceImage;
use crate::layers::{Pieces, chain_ids, unpack, unpack_arriving};
use crate::manifest::layer_type;
use crate::neighbours::ContentRef;
use crate::transfers::Transfer;
use crate::{arriving, content};
use containerd::snapshot;
use containerd_client::types;
use exec::Error;
use fsutil::threads::{Permit, ThreadPool};
use futures::StreamExt as _;
use futures::stream::FuturesOrdered;
use oci_spec::image::{Descriptor, MediaType};
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};

/// Layers that are fetched at the same time: each may come from another board.
const AT_ONCE: usize = 3;
/// The polling interval for the beginning of a layer. A layer that arrives sooner is unpacked when it is whole.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// For layers that still arrive. A slow registry keeps these threads for long, and must not hold up the layers that are here.
static THREADS: LazyLock<ThreadPool> = LazyLock::new(|| ThreadPool::new("extractions of arriving layers", 2));

/// A layer that is not here.
pub(super) struct Layer<'a> {
    pub descriptor: &'a Descriptor,
    /// Its name among unpacked layers, and that of the one below.
    pub chain: &'a str,
    pub below: &'a str,
    /// The digest of its archive, unpacked.
    pub diff: &'a str,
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
        let mut unpacking = Box::pin(async {
            for layer in &missing {
                let Some(archive) = self.unpack_until(layer, unpacked.recv()).await else {
                    break;
                };
                self.unpack(layer, archive).await?;
            }
            Ok::<(), Error>(())
        });
        tokio::select! {
            biased;
            // After a failed download, unpacking goes on to remove the files of the layer that broke off.
            fetched = fetching => fetched.and(unpacking.await)?,
            unpacked = &mut unpacking => unpacked?,
        }
        Ok(chain.last().cloned().unwrap_or_default())
    }

    /// True if a layer needs no archive any more. The lease holds it then.
    pub(super) async fn has_layer(&self, chain: &str) -> Result<bool, Error> {
        Ok(!self.is_repair && snapshot::hold(self.client, chain).await?)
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

    /// Waits for the download of a layer, and meanwhile unpacks what has arrived. If that fails, the layer is unpacked once it is whole.
    async fn unpack_until<T>(&self, layer: &Layer<'_>, download: impl Future<Output = T>) -> T {
        let mut download = pin!(download);
        let transfer = self.unpacking(layer.chain);
        let ready = async { (self.arriving(layer).await, transfer.lock.lock().await) };
        let (arriving, alone) = tokio::select! {
            biased;
            downloaded = &mut download => return downloaded,
            ready = ready => ready,
        };
        let unpacking = async move {
            // The download waits for this lock.
            let _alone = alone;
            match snapshot::hold(self.client, layer.chain).await? {
                true => Ok(()),
                false => unpack_arriving(self.client, arriving, layer.below, layer.diff).await,
            }
        };
        let (downloaded, unpacked) = tokio::join!(download, Box::pin(unpacking));
        if let Err(error) = unpacked {
            tracing::debug!(layer = layer.diff, %error, "unpacking an arriving layer failed");
        }
        downloaded
    }

    /// Waits until one of the layer's archives is being written and a thread is free. Returns the archive's bytes with that thread.
    async fn arriving(&self, layer: &Layer<'_>) -> (Pieces, Permit) {
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            for (archive, _) in layer.archives() {
                if let Some(arrival) = self.transfers.arrival(&archive.digest)
                    && let Ok(thread) = THREADS.acquire(Duration::ZERO).await
                    && let Ok(Some(file)) = content::open_partial(self.client, &archive.digest).await
                {
                    return (arriving::follow(file, 0, &arrival), thread);
                }
            }
        }
    }

    /// Its lock is held while the layer is unpacked.
    pub(super) fn unpacking(&self, chain: &str) -> Arc<Transfer> {
        self.transfers.of(&format!("unpack {chain}"))
    }

    async fn unpack(&self, layer: &Layer<'_>, archive: Option<types::Descriptor>) -> Result<(), Error> {
        let transfer = self.unpacking(layer.chain);
        let _alone = transfer.lock.lock().await;
        // It was unpacked as it arrived, or another image has brought it.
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
