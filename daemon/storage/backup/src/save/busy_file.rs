//! A large file that is written during its backup, such as a database's.
//!
//! Each stored chunk is divided into blocks, whose hashes stay in memory. A capture spools only the blocks whose hashes differ: the
//! patches. The captured file consists of the patches and of the stored blocks, however the live file changes afterwards.

use super::spool::{NotCaptured, Piece, Spool};
use super::{Failure, Store};
use crate::changed_blocks::{ChangedBlocks, TrackedFile};
use crate::error::Error;
use crate::source::{read_piece, read_range};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};
use rustic_core::repofile::BlobType;
use rustic_core::{DataId, Id};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// Smaller files are captured whole.
pub(super) const MIN_SIZE: u64 = 1 << 20;
/// The limit of followed files in one folder. Each takes a descriptor, and the memory for its hashes.
pub(super) const MAX_FILES: usize = 128;
const MIN_BLOCK: u64 = 8 << 10;
const MAX_BLOCK: u64 = 1 << 20;
/// A larger file gets larger blocks.
const BLOCKS_PER_FILE: u64 = 32 << 10;
/// The bytes of stored chunks that are downloaded together, and the number of chunks among which they are chosen.
const DOWNLOAD_SIZE: u64 = 12 << 20;
const LOOKAHEAD: usize = 64;

/// A file's device and inode.
pub(super) type FileId = (u64, u64);
pub(super) type BusyFiles = BTreeMap<FileId, BusyFile>;

/// Hashes blocks with Poly1305, which is much faster than SHA-256 on a Pi. Neither the key nor a hash leaves the process, so the
/// nonce may repeat, and no program can construct a collision.
struct Hasher(LessSafeKey);

impl Hasher {
    fn hash(&self, block: &[u8]) -> io::Result<u64> {
        let nonce = Nonce::assume_unique_for_key([0; 12]);
        let tag = self
            .0
            .seal_in_place_separate_tag(nonce, Aad::from(block), &mut [])
            .ok();
        let half = tag.and_then(|tag| tag.as_ref().first_chunk::<8>().copied());
        half.map(u64::from_le_bytes)
            .ok_or_else(|| io::Error::other("hashing a block failed"))
    }
}

/// What the busy files of a job share.
pub(crate) struct Follower {
    hasher: Arc<Hasher>,
    /// None if the kernel is not asked for changes.
    kernel: RefCell<Option<ChangedBlocks>>,
}

impl Follower {
    pub fn new() -> Result<Self, Error> {
        let mut secret = [0; 32];
        let filled = SystemRandom::new().fill(&mut secret);
        let key = filled.and_then(|()| UnboundKey::new(&CHACHA20_POLY1305, &secret));
        let key = key.map_err(|_| Error::Failed("generating a random key failed".to_owned()))?;
        Ok(Self {
            hasher: Arc::new(Hasher(LessSafeKey::new(key))),
            kernel: RefCell::new(Some(ChangedBlocks::new())),
        })
    }

    /// Files that are followed from now on are compared as a whole.
    pub fn stop_tracing(&self) {
        self.kernel.take();
    }

    /// Begins to follow a file of which nothing is stored yet.
    pub(super) fn follow(&self, file: File, size: u64) -> BusyFile {
        BusyFile {
            tracked: self
                .kernel
                .borrow()
                .as_ref()
                .and_then(|kernel| kernel.track(&file)),
            rests_on_reports: false,
            needs_full_comparison: true,
            version: Version {
                file,
                hasher: self.hasher.clone(),
                block_size: (size / BLOCKS_PER_FILE)
                    .next_power_of_two()
                    .clamp(MIN_BLOCK, MAX_BLOCK),
                chunks: Vec::new(),
                patches: BTreeMap::new(),
                size: 0,
            },
        }
    }
}

#[derive(Clone)]
struct Chunk {
    range: Range<u64>,
    id: Id,
    hashes: Vec<u64>,
}

/// A file as it was last stored or captured.
struct Version {
    /// The live file, under whatever name.
    file: File,
    hasher: Arc<Hasher>,
    block_size: u64,
    chunks: Vec<Chunk>,
    /// By their offsets, each with its hash. All blocks after the last chunk are patches.
    patches: BTreeMap<u64, (u64, Piece)>,
    size: u64,
}

impl Version {
    fn stored_size(&self) -> u64 {
        self.chunks.last().map_or(0, |chunk| chunk.range.end)
    }

    fn chunk_at(&self, at: u64) -> Option<&Chunk> {
        self.chunks
            .get(self.chunks.partition_point(|chunk| chunk.range.end <= at))
    }

    /// The block that has this byte, which lies before the file's end.
    fn block_at(&self, at: u64) -> Range<u64> {
        let within = self
            .chunk_at(at)
            .map_or(self.stored_size()..self.size, |chunk| chunk.range.clone());
        let start = at - (at - within.start) % self.block_size;
        start..(start + self.block_size).min(within.end).min(self.size)
    }

    /// The blocks that overlap a range.
    fn blocks(&self, range: Range<u64>) -> impl Iterator<Item = Range<u64>> {
        let end = range.end.min(self.size);
        let block = move |at: u64| (at < end).then(|| self.block_at(at));
        std::iter::successors(block(range.start), move |last| block(last.end))
    }

    fn hash_at(&self, start: u64) -> Option<u64> {
        self.patches.get(&start).map(|(hash, _)| *hash).or_else(|| {
            let chunk = self.chunk_at(start)?;
            chunk
                .hashes
                .get(((start - chunk.range.start) / self.block_size) as usize)
                .copied()
        })
    }

    /// A block of the live file, if that block is still as in this version.
    fn read_unchanged(&self, block: &Range<u64>) -> io::Result<Option<Vec<u8>>> {
        let Some(hash) = self.hash_at(block.start) else {
            return Ok(None);
        };
        let bytes = read_range(&self.file, block.clone())?;
        let is_same = bytes.len() as u64 == block.end - block.start && self.hasher.hash(&bytes)? == hash;
        Ok(is_same.then_some(bytes))
    }

    /// A block that can't be read counts as changed, so the error shows when the block is copied.
    fn has_changed(&self, block: &Range<u64>) -> bool {
        !matches!(self.read_unchanged(block), Ok(Some(_)))
    }

    /// The changed blocks among these, compared on both of the job's processors.
    fn changed(&self, blocks: &[Range<u64>]) -> Vec<Range<u64>> {
        let compare = |blocks: &[Range<u64>]| -> Vec<Range<u64>> {
            blocks
                .iter()
                .filter(|block| self.has_changed(block))
                .cloned()
                .collect()
        };
        let (first, second) = blocks.split_at(blocks.len() / 2);
        std::thread::scope(|scope| {
            let thread = std::thread::Builder::new().spawn_scoped(scope, || compare(second));
            let mut changed = compare(first);
            let rest = thread.ok().and_then(|thread| thread.join().ok());
            changed.extend(rest.unwrap_or_else(|| compare(second)));
            changed
        })
    }

    /// This version's bytes from `at` to the end of that block. `download` gets a stored chunk.
    fn read(
        &self,
        at: u64,
        download: impl FnOnce(Id, Range<usize>) -> Result<Vec<u8>, Failure>,
    ) -> Result<Vec<u8>, Failure> {
        if at >= self.size {
            return Ok(Vec::new());
        }
        let block = self.block_at(at);
        let mut bytes = if let Some((_, piece)) = self.patches.get(&block.start) {
            piece.read()?
        } else if let Ok(Some(bytes)) = self.read_unchanged(&block) {
            bytes
        } else {
            let chunk = self.chunk_at(at).ok_or_else(missing_block)?;
            let within = |at: u64| (at - chunk.range.start) as usize;
            download(chunk.id, within(block.start)..within(block.end))?
        };
        if bytes.len() as u64 != block.end - block.start {
            return Err(missing_block().into());
        }
        bytes.drain(..(at - block.start) as usize);
        Ok(bytes)
    }

    /// The chunk that has this byte, and the next patched chunks whose other blocks the live file no longer has.
    fn to_download(&self, at: u64) -> Vec<Id> {
        let first = self.chunks.partition_point(|chunk| chunk.range.end <= at);
        let is_lost =
            |block: Range<u64>| !self.patches.contains_key(&block.start) && self.has_changed(&block);
        let (mut ids, mut size) = (Vec::new(), 0);
        for chunk in self.chunks.iter().skip(first).take(LOOKAHEAD) {
            let is_patched = self.patches.range(chunk.range.clone()).next().is_some();
            if ids.is_empty() || is_patched && self.blocks(chunk.range.clone()).any(is_lost) {
                size += chunk.range.end - chunk.range.start;
                if size > DOWNLOAD_SIZE {
                    break;
                }
                ids.push(chunk.id);
            }
        }
        ids
    }

    /// The stored chunk that begins here, if the chunker would cut the same chunk again.
    fn reusable(&self, at: u64, is_live: bool) -> Option<&Chunk> {
        let chunk = self.chunk_at(at).filter(|chunk| chunk.range.start == at)?;
        let end = chunk.range.end;
        let fits = end == self.size || end < self.size.min(self.stored_size());
        let is_unchanged = match is_live {
            true => !self.blocks(at..end).any(|block| self.has_changed(&block)),
            false => self.patches.range(at..end).next().is_none(),
        };
        (fits && is_unchanged).then_some(chunk)
    }

    /// Stores this version, or the live file, and makes that the stored version.
    fn store(&mut self, store: &mut Store, is_live: bool) -> Result<(Vec<DataId>, u64), Failure> {
        let (mut chunks, mut buffer, mut at) = (Vec::new(), Vec::new(), 0);
        let mut downloaded: BTreeMap<Id, Vec<u8>> = BTreeMap::new();
        while at < self.size {
            if let Some(chunk) = self.reusable(at, is_live) {
                store.advance(chunk.range.end - at);
                at = chunk.range.end;
                chunks.push(chunk.clone());
                buffer.clear();
                continue;
            }
            let (mut next, blobs) = (at + buffer.len() as u64, &mut store.blobs);
            let length = store.chunker.cut::<Failure>(&mut buffer, || {
                if is_live {
                    return Ok(read_piece(&self.file, &mut next, self.size)?);
                }
                let bytes = self.read(next, |id, range| {
                    if !downloaded.contains_key(&id) {
                        let mut wanted = self.to_download(next);
                        downloaded.retain(|id, _| wanted.contains(id));
                        wanted.retain(|id| !downloaded.contains_key(id));
                        downloaded.extend(blobs.read(BlobType::Data, wanted)?);
                    }
                    let block = downloaded.get(&id).and_then(|content| content.get(range));
                    Ok(block.ok_or_else(missing_block)?.to_vec())
                })?;
                next += bytes.len() as u64;
                Ok(bytes)
            })?;
            if length == 0 {
                break;
            }
            let blocks = buffer[..length].chunks(self.block_size as usize);
            chunks.push(Chunk {
                range: at..at + length as u64,
                hashes: blocks
                    .map(|block| self.hasher.hash(block))
                    .collect::<io::Result<_>>()?,
                id: store.add_chunk(&buffer[..length])?,
            });
            buffer.drain(..length);
            at += length as u64;
        }
        (self.chunks, self.patches, self.size) = (chunks, BTreeMap::new(), at);
        Ok((
            self.chunks.iter().map(|chunk| DataId::from(chunk.id)).collect(),
            at,
        ))
    }
}

fn missing_block() -> io::Error {
    io::Error::other("a part that was saved earlier can't be read back: run bramble backup check")
}

/// A file whose changes are followed block by block.
pub(super) struct BusyFile {
    version: Version,
    tracked: Option<TrackedFile>,
    /// True if the version lacks changes that the kernel will not report again.
    needs_full_comparison: bool,
    /// True if the version is only right if the kernel has reported all changes.
    rests_on_reports: bool,
}

impl BusyFile {
    pub fn size(&self) -> u64 {
        self.version.size
    }

    /// True if the kernel reports the changed ranges.
    pub fn is_tracked(&self) -> bool {
        self.tracked.is_some()
    }

    /// Compares all blocks with the live file. True if a block differs that the kernel has not reported, so that
    /// the version may lack changes from before the last capture too.
    pub fn audit(&mut self) -> bool {
        let is_due = self.rests_on_reports && !self.needs_full_comparison;
        let Some(tracked) = self.tracked.as_mut().filter(|_| is_due) else {
            return false;
        };

        // The comparison comes first: a write during it is then in the report.
        let blocks: Vec<Range<u64>> = self.version.blocks(0..self.version.size).collect();
        tracked.has_missed(&self.version.changed(&blocks))
    }

    /// From now on, each capture compares all blocks.
    pub fn stop_tracing(&mut self) {
        self.tracked = None;
    }

    /// Loses the kernel's reports of the writes so far. False if the file is not tracked.
    #[cfg(test)]
    pub fn withhold_reports(&mut self) -> bool {
        self.version.file.sync_all().unwrap();
        self.tracked.as_mut().and_then(TrackedFile::take).is_some()
    }

    /// Spools the blocks that have changed since the last call.
    pub fn capture(&mut self, spool: &mut Spool) -> Result<(), NotCaptured> {
        let reported = self.tracked.as_mut().and_then(TrackedFile::take);
        let reported = reported.filter(|_| !self.needs_full_comparison);
        self.needs_full_comparison = true;
        self.rests_on_reports = reported.is_some();
        let version = &mut self.version;
        let size = version.file.metadata().map_err(NotCaptured::Unreadable)?.len();
        // With the file's size, the length of its last block changes.
        let tail = if reported.is_some() {
            size.min(version.size).saturating_sub(1)
        } else {
            0
        };
        version.size = size;
        version.patches.retain(|start, _| *start < size);
        let ranges = reported.into_iter().flatten().chain(std::iter::once(tail..size));
        let mut blocks: Vec<Range<u64>> = ranges.flat_map(|range| version.blocks(range)).collect();
        blocks.sort_unstable_by_key(|block| block.start);
        blocks.dedup();
        let mut has_shrunk = false;
        for block in version.changed(&blocks) {
            let mut bytes = read_range(&version.file, block.clone()).map_err(NotCaptured::Unreadable)?;
            let length = (block.end - block.start) as usize;
            has_shrunk |= bytes.len() < length;
            bytes.resize(length, 0);
            let hash = version.hasher.hash(&bytes).map_err(NotCaptured::Unreadable)?;
            version.patches.insert(block.start, (hash, spool.add(bytes)?));
        }
        self.needs_full_comparison = has_shrunk;
        Ok(())
    }

    /// Goes back to the stored version, which frees the spool.
    pub fn drop_patches(&mut self) {
        self.version.patches.clear();
        self.version.size = self.version.stored_size();
        self.needs_full_comparison = true;
        self.rests_on_reports = false;
    }

    /// Stores the file as it was at the last capture. Returns its chunks and its size.
    pub fn store_captured(&mut self, store: &mut Store) -> Result<(Vec<DataId>, u64), Failure> {
        self.version.store(store, false)
    }

    /// The same for the live file.
    pub fn store_live(&mut self, store: &mut Store) -> Result<(Vec<DataId>, u64), Failure> {
        self.drop_patches();
        // All blocks are read now, so the earlier changes don't matter.
        let _ = self.tracked.as_mut().and_then(TrackedFile::take);
        self.version.size = self.version.file.metadata()?.len();
        let stored = self.version.store(store, true)?;
        self.needs_full_comparison = false;
        Ok(stored)
    }
}
