//! A tar archive that is written as somebody takes it.

use crate::content;
use crate::layout::blob_path;
use bytes::Bytes;
use containerd::Client;
use containerd_client::types::Descriptor;
use exec::Error;
use futures::StreamExt as _;
use registry::digest::digest_of;
use std::collections::BTreeSet;
use tokio::sync::mpsc;

/// An archive with blobs by their digests.
pub(super) struct Archive<'a> {
    out: &'a mpsc::Sender<Result<Bytes, String>>,
    /// Digests of the blobs that it has.
    written: BTreeSet<String>,
}

impl<'a> Archive<'a> {
    pub fn new(out: &'a mpsc::Sender<Result<Bytes, String>>) -> Self {
        Self {
            out,
            written: BTreeSet::new(),
        }
    }

    /// Writes content of containerd's as a blob.
    pub async fn content(&mut self, client: &Client, blob: &Descriptor) -> Result<(), Error> {
        if !self.written.insert(blob.digest.clone()) {
            return Ok(());
        }
        let size = u64::try_from(blob.size).unwrap_or(0);
        self.head(&blob_path(&blob.digest), size).await?;
        let mut pieces = content::stream(client, &blob.digest).await?;
        while let Some(piece) = pieces.next().await {
            self.send(piece?).await?;
        }
        self.pad(size).await
    }

    /// Writes a small blob; its digest.
    pub async fn blob(&mut self, bytes: Vec<u8>) -> Result<String, Error> {
        let digest = digest_of(&bytes);
        if self.written.insert(digest.clone()) {
            self.file(&blob_path(&digest), bytes).await?;
        }
        Ok(digest)
    }

    /// Writes a small file.
    pub async fn file(&self, path: &str, bytes: Vec<u8>) -> Result<(), Error> {
        let size = bytes.len() as u64;
        self.head(path, size).await?;
        self.send(bytes.into()).await?;
        self.pad(size).await
    }

    /// Writes the end of the archive: two empty blocks.
    pub async fn end(&self) -> Result<(), Error> {
        self.send(Bytes::from_static(&[0; 1024])).await
    }

    async fn head(&self, path: &str, size: u64) -> Result<(), Error> {
        let mut header = tar::Header::new_gnu();
        header
            .set_path(path)
            .map_err(|error| Error::Fatal(error.to_string()))?;
        header.set_size(size);
        header.set_mode(0o644);
        header.set_entry_type(tar::EntryType::Regular);
        header.set_cksum();
        self.send(Bytes::copy_from_slice(header.as_bytes())).await
    }

    async fn pad(&self, size: u64) -> Result<(), Error> {
        match usize::try_from(size.next_multiple_of(512) - size).unwrap_or(0) {
            0 => Ok(()),
            rest => self.send(vec![0; rest].into()).await,
        }
    }

    async fn send(&self, bytes: Bytes) -> Result<(), Error> {
        self.out.send(Ok(bytes)).await.map_err(|_| Error::Cancelled)
    }
}
