//! Compresses, encrypts and uploads new blobs on other threads, in their order and within bounded memory.
//!
//! ```text
//!  batch ──→ sealing threads ──→ an open pack for each type ──→ uploading threads ──→ index files
//! ```

use crate::cipher::{COMPRESSED, Cipher};
use crate::error::Error;
use crate::kind::Kind;
use crate::packs::{NewPack, SealedBlob, sealed_blob};
use crate::repository::{Opened, PACK_SIZE};
use crate::storage::Storage;
use rustic_core::Id;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::{BlobType, IndexFile, IndexPack};
use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::thread::JoinHandle;
use zstd::bulk::{Compressor, Decompressor};

/// The bytes, and the blobs, that share a thread and a zstd context.
const BATCH_SIZE: usize = 1 << 20;
const BATCH_BLOBS: usize = 2_000;
const MAX_SEALING: usize = 3;
const MAX_UPLOADS: usize = 3;
/// Keeps the header of a pack with tiny blobs small.
const PACK_BLOBS: usize = 10_000;
/// An index file is written after so many blobs, or so much time: an interrupted backup resumes from there.
const INDEX_BLOBS: usize = 20_000;
const INDEX_INTERVAL: SignedDuration = SignedDuration::from_mins(5);

type Batch = Vec<(BlobType, Id, Vec<u8>)>;

fn failed(error: impl std::fmt::Display) -> Error {
    Error::Failed(format!("packing data for the backup: {error}"))
}

/// Threads whose results are taken in the order of their start.
struct Threads<T>(VecDeque<JoinHandle<Result<T, Error>>>);

impl<T: Send + 'static> Threads<T> {
    fn start(&mut self, work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<(), Error> {
        self.0
            .push_back(std::thread::Builder::new().spawn(work).map_err(failed)?);
        Ok(())
    }

    /// The oldest thread's result. Only waits for it if there are more than `allowed` threads.
    fn result(&mut self, allowed: usize) -> Result<Option<T>, Error> {
        if self.0.len() <= allowed && !self.0.front().is_some_and(JoinHandle::is_finished) {
            return Ok(None);
        }
        match self.0.pop_front() {
            Some(thread) => thread.join().map_err(|_| failed("a thread panicked"))?.map(Some),
            None => Ok(None),
        }
    }
}

impl<T> Drop for Threads<T> {
    /// No upload may outlast the repository's lock.
    fn drop(&mut self) {
        self.0.drain(..).for_each(|thread| drop(thread.join()));
    }
}

/// Each blob is opened again, as restic does: a bit that flips in a board's memory would otherwise go unnoticed until a restore.
fn seal(cipher: &Cipher, level: Option<i32>, batch: Batch) -> Result<Vec<SealedBlob>, Error> {
    let mut compressor = level.map(Compressor::new).transpose().map_err(failed)?;
    let mut decompressor = Decompressor::new().map_err(failed)?;
    let mut blobs = Vec::with_capacity(batch.len());
    for (kind, id, plain) in batch {
        let packed = compressor.as_mut().map(|compressor| compressor.compress(&plain));
        let packed = packed
            .transpose()
            .map_err(failed)?
            .filter(|packed| packed.len() < plain.len());
        let sealed = cipher.seal(packed.as_ref().unwrap_or(&plain))?;
        let uncompressed = packed.map(|_| plain.len());
        let opened = cipher.open(&sealed).and_then(|opened| match uncompressed {
            Some(length) => decompressor.decompress(&opened, length).ok(),
            None => Some(opened),
        });
        if opened != Some(plain) {
            return Err(failed(
                "the data changed in memory: check the board and its power supply",
            ));
        }
        blobs.push(sealed_blob(id, kind, sealed, uncompressed)?);
    }
    Ok(blobs)
}

/// The blobs that are on their way to the repository.
pub(super) struct Packer {
    storage: Arc<Storage>,
    cipher: Cipher,
    /// zstd's level; none if the repository is not compressed.
    level: Option<i32>,
    batch: Batch,
    batch_size: usize,
    sealing: Threads<Vec<SealedBlob>>,
    data: NewPack,
    trees: NewPack,
    uploading: Threads<IndexPack>,
    unindexed: Vec<IndexPack>,
    indexed_at: Timestamp,
    /// Packs that have arrived, until the caller takes them.
    pub uploaded: Vec<IndexPack>,
}

impl Packer {
    pub fn new(opened: &Opened) -> Result<Self, Error> {
        Ok(Self {
            storage: opened.storage.clone(),
            cipher: opened.cipher.clone(),
            level: opened.checked(opened.repository.config().zstd())?,
            batch: Vec::new(),
            batch_size: 0,
            sealing: Threads(VecDeque::new()),
            data: NewPack::default(),
            trees: NewPack::default(),
            uploading: Threads(VecDeque::new()),
            unindexed: Vec::new(),
            indexed_at: Timestamp::now(),
            uploaded: Vec::new(),
        })
    }

    pub fn add(&mut self, kind: BlobType, id: Id, plain: &[u8]) -> Result<(), Error> {
        self.batch.push((kind, id, plain.to_vec()));
        self.batch_size += plain.len();
        if self.batch_size >= BATCH_SIZE || self.batch.len() >= BATCH_BLOBS {
            self.seal_batch()?;
        }
        Ok(())
    }

    /// Returns once the repository has all blobs, and its index lists them.
    pub fn flush(&mut self) -> Result<(), Error> {
        self.seal_batch()?;
        self.collect_sealed(0)?;
        for pack in [take(&mut self.data), take(&mut self.trees)] {
            if pack.blobs() > 0 {
                self.upload(pack)?;
            }
        }
        self.collect_uploaded(0)?;
        self.write_index()
    }

    fn seal_batch(&mut self) -> Result<(), Error> {
        if self.batch.is_empty() {
            return Ok(());
        }
        // Sealing takes three times a batch's size in memory, and one blob may have 8 MiB.
        let is_large = take(&mut self.batch_size) > 4 * BATCH_SIZE;
        self.collect_sealed(if is_large { 0 } else { MAX_SEALING - 1 })?;
        let (cipher, level, batch) = (self.cipher.clone(), self.level, take(&mut self.batch));
        self.sealing.start(move || seal(&cipher, level, batch))
    }

    fn collect_sealed(&mut self, allowed: usize) -> Result<(), Error> {
        while let Some(blobs) = self.sealing.result(allowed)? {
            for blob in blobs {
                let pack = match blob.0.tpe {
                    BlobType::Data => &mut self.data,
                    BlobType::Tree => &mut self.trees,
                };
                pack.push(blob)?;
                if pack.size() >= PACK_SIZE as usize || pack.blobs() >= PACK_BLOBS {
                    let full = take(pack);
                    self.upload(full)?;
                }
            }
        }
        Ok(())
    }

    fn upload(&mut self, pack: NewPack) -> Result<(), Error> {
        self.collect_uploaded(MAX_UPLOADS - 1)?;
        let (storage, cipher) = (self.storage.clone(), self.cipher.clone());
        self.uploading.start(move || pack.write(&storage, &cipher))?;
        let blobs: usize = self.unindexed.iter().map(|pack| pack.blobs.len()).sum();
        if blobs >= INDEX_BLOBS || Timestamp::now().duration_since(self.indexed_at).abs() >= INDEX_INTERVAL {
            self.write_index()?;
        }
        Ok(())
    }

    fn collect_uploaded(&mut self, allowed: usize) -> Result<(), Error> {
        while let Some(pack) = self.uploading.result(allowed)? {
            self.uploaded.push(pack.clone());
            self.unindexed.push(pack);
        }
        Ok(())
    }

    fn write_index(&mut self) -> Result<(), Error> {
        if self.unindexed.is_empty() {
            return Ok(());
        }
        let file = IndexFile {
            packs: take(&mut self.unindexed),
            ..IndexFile::default()
        };
        let mut content = serde_json::to_vec(&file).map_err(failed)?;
        if let Some(level) = self.level {
            content = zstd::bulk::compress(&content, level).map_err(failed)?;
            content.insert(0, COMPRESSED);
        }
        self.indexed_at = Timestamp::now();
        self.storage
            .add(Kind::Index, self.cipher.seal(&content)?)
            .map(drop)
    }
}
