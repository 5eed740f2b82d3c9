//! Reads blobs: trees through the cache, and neighbouring parts of files by one range.

use crate::cipher::{Cipher, id_of};
use crate::empty_tree::{self, EMPTY_TREE};
use crate::error::Error;
use crate::kind::Kind;
use crate::storage::Storage;
use crate::{parallel, trees};
use bytes::Bytes;
use rustic_core::repofile::{IndexBlob, Tree};
use rustic_core::{DataId, Id, IndexedFullStatus, Repository, TreeId};
use std::cell::RefCell;
use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::num::NonZeroU32;
use zstd::bulk::Decompressor;

/// A batch is closed by the blob that brings it to this size. A blob has 1.5 MB on average, and 8 MiB at most.
pub(crate) const BATCH_BYTES: u32 = 2 << 20;
/// Unwanted bytes between two blobs that are read to save a request.
const MAX_GAP: u32 = 64 << 10;
/// The longest range that has several blobs.
const MAX_RANGE: u32 = 3 << 20;
/// The ranges of a batch that are requested at a time. Files of many nights lie in many packs.
const RANGE_READS: usize = 4;

/// Groups items until their sizes add up to [`BATCH_BYTES`].
pub(crate) fn batches<T>(
    items: impl Iterator<Item = T>,
    size: impl Fn(&T) -> u32,
) -> impl Iterator<Item = Vec<T>> {
    let mut items = items.fuse();
    std::iter::from_fn(move || {
        let (mut batch, mut bytes) = (Vec::new(), 0_u32);
        while bytes < BATCH_BYTES
            && let Some(item) = items.next()
        {
            bytes = bytes.saturating_add(size(&item));
            batch.push(item);
        }
        (!batch.is_empty()).then_some(batch)
    })
}

/// Decrypts a blob, and decompresses it if it has a `plain_length`. Returns `None` if it is damaged.
pub(crate) fn unseal(cipher: &Cipher, sealed: &[u8], plain_length: Option<NonZeroU32>) -> Option<Vec<u8>> {
    thread_local! {
        // Setting up a context is more work than a small blob.
        static CONTEXT: RefCell<Decompressor<'static>> = RefCell::default();
    }
    let content = cipher.open(sealed)?;
    let Some(length) = plain_length.map(|length| length.get() as usize) else {
        return Some(content);
    };
    let plain = CONTEXT.with_borrow_mut(|context| context.decompress(&content, length));
    plain.ok().filter(|plain| plain.len() == length)
}

/// True if a sealed blob has the content that its ID names.
pub(crate) fn is_intact(cipher: &Cipher, blob: &IndexBlob, sealed: &[u8]) -> bool {
    let plain = unseal(cipher, sealed, blob.location.uncompressed_length);
    plain.is_some_and(|plain| id_of(&plain) == *blob.id)
}

/// A blob's place in the repository.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Location {
    pack: Id,
    start: u32,
    end: u32,
    plain_length: Option<NonZeroU32>,
    id: DataId,
}

/// Blobs that one request reads.
struct Run {
    pack: Id,
    start: u32,
    end: u32,
    blobs: Vec<Location>,
}

impl Run {
    fn of(blob: Location) -> Self {
        Self {
            pack: blob.pack,
            start: blob.start,
            end: blob.end,
            blobs: vec![blob],
        }
    }

    fn reaches(&self, next: &Location) -> bool {
        self.pack == next.pack
            && next.start.saturating_sub(self.end) <= MAX_GAP
            && next.end - self.start <= MAX_RANGE
    }
}

fn coalesce(mut blobs: Vec<Location>) -> Vec<Run> {
    blobs.sort_unstable();
    blobs.dedup();
    let mut runs: Vec<Run> = Vec::new();
    for blob in blobs {
        match runs.last_mut().filter(|run| run.reaches(&blob)) {
            Some(run) => {
                run.end = run.end.max(blob.end);
                run.blobs.push(blob);
            }
            None => runs.push(Run::of(blob)),
        }
    }
    runs
}

/// The blobs of a repository. Reads only fail if the whole repository is unreachable.
#[derive(Clone, Copy)]
pub(crate) struct Blobs<'a> {
    pub repository: &'a Repository<IndexedFullStatus>,
    pub storage: &'a Storage,
    pub cipher: &'a Cipher,
}

impl Blobs<'_> {
    /// A tree, or `None` if it is lost.
    pub fn tree(&self, id: TreeId) -> Result<Option<Tree>, Error> {
        let Ok(entry) = self.repository.get_index_entry(&id) else {
            return Ok(None);
        };
        let (storage, at) = (self.storage, entry.location);
        match storage
            .cache
            .tree(&*storage.files, &entry.pack, at.offset, at.length)
        {
            Ok(sealed) => {
                Ok(unseal(self.cipher, &sealed, at.uncompressed_length).and_then(|json| trees::parse(&json)))
            }
            Err(error) => self.tolerate(&error).map(|()| None),
        }
    }

    /// The length of a part of a file; 0 if the index lacks it.
    pub fn length(&self, id: &DataId) -> u32 {
        self.repository
            .get_index_entry(id)
            .map_or(0, |entry| entry.data_length())
    }

    /// Reads a batch of parts of files. Lost parts are left out.
    pub fn read(&self, ids: &[DataId]) -> Result<HashMap<DataId, Bytes>, Error> {
        let runs = coalesce(ids.iter().filter_map(|id| self.locate(*id)).collect());
        let read = parallel::map(runs, RANGE_READS, |run| self.read_run(&run))?;
        let mut parts: HashMap<DataId, Bytes> = read.into_iter().flatten().collect();
        let empty_tree = DataId::from(empty_tree::id());
        if ids.contains(&empty_tree) {
            parts.insert(empty_tree, Bytes::from_static(EMPTY_TREE));
        }
        Ok(parts)
    }

    fn locate(&self, id: DataId) -> Option<Location> {
        let entry = self.repository.get_index_entry(&id).ok()?;
        Some(Location {
            pack: *entry.pack,
            start: entry.location.offset,
            end: entry.location.offset.checked_add(entry.location.length)?,
            plain_length: entry.location.uncompressed_length,
            id,
        })
    }

    fn read_run(&self, run: &Run) -> Result<Vec<(DataId, Bytes)>, Error> {
        let range = (run.start, run.end - run.start);
        let content = match self.storage.files.read(Kind::Pack, &run.pack, Some(range)) {
            Ok(content) => content,
            Err(error) => {
                self.tolerate(&error)?;
                if error.kind() == ErrorKind::NotFound {
                    return Ok(Vec::new());
                }
                Bytes::new()
            }
        };
        let mut parts = Vec::new();
        for blob in &run.blobs {
            let sealed = content.get((blob.start - run.start) as usize..(blob.end - run.start) as usize);
            match sealed.and_then(|sealed| unseal(self.cipher, sealed, blob.plain_length)) {
                Some(plain) => parts.push((blob.id, Bytes::from(plain))),
                // A bad sector, or a missing end of the pack, must not cost the blobs beside it.
                None if run.blobs.len() > 1 => parts.extend(self.read_run(&Run::of(*blob))?),
                None => {}
            }
        }
        Ok(parts)
    }

    fn tolerate(&self, error: &io::Error) -> Result<(), Error> {
        match self.storage.is_reachable() {
            true => Ok(()),
            false => Err(self.storage.error(format!("reading failed: {error}"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_blobs_of_one_pack_share_a_range() {
        let far = 31 + MAX_GAP;
        let blobs = [
            (1, 20, 30),
            (2, 30, 40),
            (1, 0, 10),
            (1, 0, 10),
            (1, far, far + 1),
            (2, 40, 40 + MAX_RANGE),
        ];
        let blobs = blobs.map(|(pack, start, end)| Location {
            pack: Id::new([pack; 32]),
            start,
            end,
            ..Location::default()
        });
        let runs = coalesce(blobs.to_vec());
        let runs = Vec::from_iter(runs.iter().map(|run| (run.start, run.end, run.blobs.len())));
        assert_eq!(
            runs,
            [
                (0, 30, 2),
                (far, far + 1, 1),
                (30, 40, 1),
                (40, 40 + MAX_RANGE, 1)
            ]
        );
    }
}
