//! Base images of builds, in the form that BuildKit reads: a manifest, a config and uncompressed layers. A layer whose archive was kept
//! is served unchanged.

use super::BuildContent;
use crate::config::ImageConfig;
use crate::layers::chain_ids;
use crate::manifest::{compose, parse};
use crate::{archives, content, tar_split};
use bytes::Bytes;
use containerd::{Client, snapshot};
use containerd_client::types::Descriptor;
use exec::Error;
use fsutil::threads::run_blocking;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use oci_spec::image::MediaType;
use registry::digest::digest_of;
use std::time::Duration;

/// Most bytes of one answer: BuildKit asks for a megabyte at most, or for a whole manifest.
const MAX_ANSWER: u64 = 16 << 20;
/// The timeout for getting a thread while many archives are being reassembled.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A part of a base image.
#[derive(Clone)]
pub(super) enum Part {
    /// A manifest or a config.
    Small(Bytes),
    /// The archive of an unpacked layer. It is made again of that layer, or was kept if there is no `chain`.
    Layer { chain: Option<String>, size: u64 },
}

impl Part {
    fn size(&self) -> u64 {
        match self {
            Self::Small(bytes) => bytes.len() as u64,
            Self::Layer { size, .. } => *size,
        }
    }
}

/// A layer that is read piece by piece, one answer after the other.
pub(super) struct Reading {
    /// The next byte.
    at: u64,
    /// Bytes that have come already.
    rest: Bytes,
    data: BoxStream<'static, Result<Bytes, Error>>,
}

/// The digest by which a build refers to a base image with this ID. It is not a content digest: the manifest is only generated when
/// BuildKit requests it, as that requires measuring all layers.
pub fn base_digest(id: &str) -> String {
    digest_of(format!("base {id}").as_bytes())
}

impl BuildContent {
    /// Makes an image of this board readable; the digest and the size of its manifest.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it is not here, [`Error::Fatal`] if a layer can't be had as it was; others if containerd can't be asked.
    pub async fn offer(&self, id: &str) -> Result<(String, u64), Error> {
        let client = self.client().await?;
        let config = content::read(client, id).await?;
        let diffs = parse::<ImageConfig>(&config)?.rootfs.diff_ids;
        let (chain, mut layers, mut parts) = (chain_ids(&diffs), Vec::new(), Vec::new());
        if let Some(top) = chain.last()
            && !snapshot::hold(client, top).await?
        {
            return Err(Error::NotFound(id.to_owned()));
        }
        for (chain, diff) in chain.into_iter().zip(diffs) {
            let (layer, part) = layer(client, chain, diff).await?;
            parts.push((layer.digest.clone(), part));
            layers.push(layer);
        }
        let manifest = Bytes::from(compose(id, config.len(), &layers));
        let (digest, size) = (digest_of(&manifest), manifest.len() as u64);
        parts.push((id.to_owned(), Part::Small(config.into())));
        parts.push((digest.clone(), Part::Small(manifest)));
        self.parts.lock().extend(parts);
        Ok((digest, size))
    }

    /// The size of a part of an offered image; `None` if it is unknown.
    pub fn size(&self, digest: &str) -> Option<u64> {
        self.parts.lock().get(digest).map(Part::size)
    }

    /// Reads such a part from a byte on, at most `size` bytes: fewer only at its end.
    ///
    /// # Errors
    /// [`Error::NotFound`] if it is none; others if it can't be read.
    pub async fn read(&self, digest: &str, from: u64, size: u64) -> Result<Vec<Bytes>, Error> {
        let part = self.parts.lock().get(digest).cloned();
        let part = part.ok_or_else(|| Error::NotFound(digest.to_owned()))?;
        let whole = part.size();
        let end = if size == 0 {
            whole
        } else {
            from.saturating_add(size).min(whole)
        };
        let length = end.saturating_sub(from);
        if length > MAX_ANSWER {
            return Err(Error::Fatal(format!(
                "a read of {length} bytes exceeds the response size limit"
            )));
        }
        match part {
            Part::Small(bytes) => {
                let range = |at: u64| usize::try_from(at).unwrap_or(usize::MAX).min(bytes.len());
                Ok(vec![bytes.slice(range(from).min(range(end))..range(end))])
            }
            Part::Layer { .. } if length == 0 => Ok(Vec::new()),
            Part::Layer { chain, .. } => {
                let under_way = self.readings.lock().remove(digest);
                let mut reading = match under_way.filter(|reading| reading.at == from) {
                    Some(reading) => reading,
                    None => self.begin(chain.as_deref(), digest, from).await?,
                };
                let pieces = reading.take(end).await?;
                if end < whole {
                    self.readings.lock().insert(digest.to_owned(), reading);
                }
                Ok(pieces)
            }
        }
    }

    async fn begin(&self, chain: Option<&str>, digest: &str, from: u64) -> Result<Reading, Error> {
        let data = match chain {
            Some(chain) => {
                let permit = self.images.threads.acquire(TIMEOUT).await?;
                self.images.archive_of(chain, from, permit).await?.data
            }
            None => content::stream_from(self.client().await?, digest, from).await?,
        };
        Ok(Reading {
            at: from,
            rest: Bytes::new(),
            data,
        })
    }
}

/// A layer as its manifest names it, and the way to read it.
async fn layer(client: &Client, chain: String, diff: String) -> Result<(Descriptor, Part), Error> {
    let Some(description) = archives::description(client, &chain).await? else {
        let kept = archives::kept(client, &chain).await?.ok_or_else(|| {
            Error::Fatal(
                "a layer of the image can't be repacked with its original digest: build with --pull"
                    .to_owned(),
            )
        })?;
        let size = u64::try_from(kept.size).unwrap_or(0);
        return Ok((kept, Part::Layer { chain: None, size }));
    };
    let size = run_blocking(move || tar_split::size(&description)).await?;
    let size = size.map_err(|error| Error::Fatal(format!("a layer's description: {error}")))?;
    let plain = content::descriptor(MediaType::ImageLayer, diff, size);
    let chain = Some(chain);
    Ok((plain, Part::Layer { chain, size }))
}

impl Reading {
    /// Takes the bytes up to this one.
    async fn take(&mut self, end: u64) -> Result<Vec<Bytes>, Error> {
        let mut pieces = Vec::new();
        while self.at < end {
            if self.rest.is_empty() {
                let next = self.data.next().await;
                self.rest =
                    next.unwrap_or_else(|| Err(Error::Temporary("a layer is truncated".to_owned())))?;
                continue;
            }
            let left = usize::try_from(end - self.at).unwrap_or(usize::MAX);
            let piece = self.rest.split_to(left.min(self.rest.len()));
            self.at += piece.len() as u64;
            pieces.push(piece);
        }
        Ok(pieces)
    }
}
