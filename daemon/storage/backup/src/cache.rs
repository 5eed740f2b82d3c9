//! What a job has read of a repository's metadata: snapshot files, index files and trees.
//!
//! The cache is in memory, as one on disk would wear the card, and ends with its job. Every hit is verified, a file by its hash and a tree
//! by its MAC, and is read from the repository if that fails. Listings are never cached.

mod summary;
mod tree_packs;

pub(crate) use summary::PackSummary;
pub(crate) use tree_packs::SMALL_PACK;

use crate::cipher::{Cipher, id_of};
use crate::kind::Kind;
use crate::parallel::{self, SMALL_REQUESTS};
use crate::storage::{Files, is_damage};
use bytes::Bytes;
use parking_lot::Mutex;
use rustic_core::Id;
use std::collections::{BTreeSet, HashMap};
use std::io::Result;
use std::sync::{Arc, OnceLock};
use tree_packs::TreePacks;

/// The bytes of snapshot files and index files that are kept. None is evicted: readers go through all of them in turn.
const FILE_BYTES: usize = 12 << 20;

#[derive(Default)]
struct WholeFiles {
    contents: HashMap<Id, Bytes>,
    bytes: usize,
}

#[derive(Default)]
pub(crate) struct Cache {
    /// Set once the repository is open.
    cipher: OnceLock<Cipher>,
    whole: Mutex<WholeFiles>,
    /// The packs of each index file that was read.
    summaries: Mutex<HashMap<Id, Arc<[PackSummary]>>>,
    quarantined: Mutex<BTreeSet<Id>>,
    trees: TreePacks,
}

impl Cache {
    pub fn unlock(&self, cipher: &Cipher) {
        self.cipher.get_or_init(|| cipher.clone());
    }

    pub fn clear(&self) {
        *self.whole.lock() = WholeFiles::default();
        self.summaries.lock().clear();
        self.quarantined.lock().clear();
        self.trees.clear();
    }

    /// Drops a snapshot file or an index file.
    pub fn forget(&self, id: &Id) {
        let mut whole = self.whole.lock();
        let freed = whole.contents.remove(id).map_or(0, |content| content.len());
        whole.bytes -= freed;
    }

    /// Reads a whole file.
    pub fn file(&self, files: &dyn Files, kind: Kind, id: &Id) -> Result<Bytes> {
        if !matches!(kind, Kind::Snapshot | Kind::Index) {
            return files.read(kind, id, None);
        }
        let cached = self.whole.lock().contents.get(id).cloned();
        if let Some(content) = cached.filter(|content| id_of(content) == *id) {
            return Ok(content);
        }
        self.forget(id);
        let content = files.read(kind, id, None)?;
        let mut whole = self.whole.lock();
        // A copy, as the buffer of a response may have twice its size.
        if whole.bytes + content.len() <= FILE_BYTES && !whole.contents.contains_key(id) {
            whole.contents.insert(*id, Bytes::copy_from_slice(&content));
            whole.bytes += content.len();
        }
        Ok(content)
    }

    /// Fetches the listed files that fit, the smallest first.
    pub fn prefetch(&self, files: &dyn Files, kind: Kind, listed: &[(Id, u32)]) {
        let mut wanted = listed.to_vec();
        wanted.sort_unstable_by_key(|(_, size)| *size);
        let whole = self.whole.lock();
        wanted.retain(|(id, _)| !whole.contents.contains_key(id));
        let mut bytes = whole.bytes;
        drop(whole);
        wanted.retain(|(_, size)| {
            bytes = bytes.saturating_add(*size as usize);
            bytes <= FILE_BYTES
        });
        // The file's reader meets the error again, and reports it.
        let _ = parallel::map(wanted, SMALL_REQUESTS, |(id, _)| {
            match self.file(files, kind, &id) {
                Err(error) if !is_damage(&error) => Err(error),
                _ => Ok(()),
            }
        });
    }

    /// The packs of an index file, if it has passed [`Self::note_index`] intact.
    pub fn summary(&self, index: &Id) -> Option<Arc<[PackSummary]>> {
        self.summaries.lock().get(index).cloned()
    }

    /// The packs that the index files read so far have quarantined.
    pub fn quarantined(&self) -> BTreeSet<Id> {
        self.quarantined.lock().clone()
    }

    /// Learns which packs have trees, and where they end. `rustic_core` tells its backend neither.
    pub fn note_index(&self, id: &Id, sealed: &[u8]) {
        if self.summary(id).is_none()
            && let Some((packs, quarantined)) =
                self.cipher.get().and_then(|cipher| summary::read(cipher, sealed))
        {
            for pack in packs.iter().filter(|pack| pack.has_trees && !pack.is_marked) {
                self.trees.announce(pack.id, pack.size);
            }
            self.quarantined.lock().extend(quarantined);
            self.summaries.lock().insert(*id, packs.into());
        }
    }

    /// Learns of a pack of trees that this job has written.
    pub fn note_tree_pack(&self, id: Id, size: u32) {
        self.trees.announce(id, size);
    }

    /// Keeps a piece of a pack that was read anyway, if the pack has trees and there is room.
    pub fn offer(&self, pack: &Id, offset: u32, content: &[u8]) {
        self.trees.offer(pack, offset, content);
    }

    /// Reads a sealed tree.
    pub fn tree(&self, files: &dyn Files, pack: &Id, offset: u32, length: u32) -> Result<Bytes> {
        if let Some(cipher) = self.cipher.get()
            && let Some(sealed) = self.trees.read(files, pack, offset, length)?
            && cipher.open(&sealed).is_some()
        {
            return Ok(sealed.into());
        }
        files.read(Kind::Pack, pack, Some((offset, length)))
    }
}
