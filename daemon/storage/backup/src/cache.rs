//! What a job has read of a repository's metadata: snapshot files, index files and trees.
//!
//! The cache is in memory, and ends with its job; only an old repository's small files stay on the [`card`]. Every hit is verified, a file by
//! its hash and a tree by its MAC, and is read from the repository if that fails. Listings are never cached.

mod card;
mod shelf;
mod summary;
mod tree_packs;

pub(crate) use card::MIN_FILES;
pub(crate) use summary::PackSummary;
pub(crate) use tree_packs::SMALL_PACK;

use crate::cipher::{Cipher, id_of};
use crate::kind::Kind;
use crate::parallel::{self, SMALL_REQUESTS};
use crate::storage::{Files, is_damage};
use bytes::Bytes;
use card::CardCache;
use parking_lot::Mutex;
use rustic_core::Id;
use shelf::Shelf;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::Result;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use tree_packs::TreePacks;

/// The bytes of snapshot files and index files that are kept. None is evicted: readers go through all of them in turn.
const FILE_BYTES: usize = 12 << 20;

/// A backup bypasses the card's cache for the trees of this many small packs. Trees in further packs come from the card, and only the
/// nightly check verifies them.
const VERIFIED_PACKS: usize = 64;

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
    card: OnceLock<CardCache>,
    /// True once the job has asked for what the repository has now.
    bypasses_card: AtomicBool,
    /// See [`Self::verify_trees`].
    verified_packs: Mutex<Option<HashSet<Id>>>,
}

impl Cache {
    pub fn unlock(&self, cipher: &Cipher) {
        self.cipher.get_or_init(|| cipher.clone());
    }

    /// Keeps small files in this folder of the card.
    pub fn keep_in(&self, folder: PathBuf) {
        self.card.get_or_init(|| CardCache::new(folder));
    }

    fn card(&self) -> Option<&CardCache> {
        self.card.get().filter(|_| !self.bypasses_card.load(Relaxed))
    }

    pub fn uses_card(&self) -> bool {
        self.card().is_some()
    }

    /// Reads trees from the repository and not from the card, as a new snapshot will refer to them: a damaged tree must be stored again.
    pub fn verify_trees(&self) {
        self.verified_packs.lock().get_or_insert_default();
    }

    fn is_verified(&self, pack: &Id) -> bool {
        self.verified_packs.lock().as_mut().is_some_and(|packs| {
            if packs.len() < VERIFIED_PACKS {
                packs.insert(*pack);
            }
            packs.contains(pack)
        })
    }

    /// Removes damaged files from the card.
    pub fn evict(&self, ids: &[Id]) {
        if let Some(card) = self.card.get().filter(|_| !ids.is_empty()) {
            card.evict(ids);
        }
    }

    /// From now on, every file is read from the repository again.
    pub fn clear(&self) {
        self.bypasses_card.store(true, Relaxed);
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
        let shelf = self.card().and_then(|card| card.shelf(kind));
        let is_intact = |content: &[u8]| id_of(content) == *id;
        if let Some(content) = shelf.and_then(|shelf| shelf.get(&(*id, 0), is_intact)) {
            return Ok(content);
        }

        let content = files.read(kind, id, None)?;
        if let Some(shelf) = shelf.filter(|_| is_intact(&content)) {
            shelf.add((*id, 0), &content);
        }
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
        let shelf = self.card().and_then(|card| {
            let existing: HashSet<&Id> = listed.iter().map(|(id, _)| id).collect();
            card.open(kind, listed.len(), |id| existing.contains(id))
        });

        let mut wanted = listed.to_vec();
        wanted.retain(|(id, _)| shelf.is_none_or(|shelf| !shelf.has(&(*id, 0))));
        wanted.sort_unstable_by_key(|(_, size)| *size);
        let whole = self.whole.lock();
        wanted.retain(|(id, _)| !whole.contents.contains_key(id));
        let mut bytes = whole.bytes;
        drop(whole);
        wanted.retain(|(_, size)| {
            bytes = bytes.saturating_add(*size as usize);
            bytes <= FILE_BYTES || shelf.is_some_and(|shelf| shelf.has_room(*size))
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
            // A prune also reads trees from the packs that the last prune has marked.
            for pack in packs.iter().filter(|pack| pack.has_trees) {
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
        let is_intact = |sealed: &[u8]| {
            self.cipher
                .get()
                .is_some_and(|cipher| cipher.open(sealed).is_some())
        };
        let shelf = self.shelf_for_trees_of(pack);
        let is_verified = shelf.is_some() && self.is_verified(pack);
        let shelf = shelf.filter(|_| !is_verified);
        if let Some(sealed) = shelf.and_then(|shelf| shelf.get(&(*pack, offset), is_intact)) {
            return Ok(sealed);
        }

        // Most packs of an old repository are of no use to this walk, or the card has their trees.
        if is_verified || shelf.is_some_and(|shelf| shelf.inherited >= MIN_FILES) {
            self.trees.expect_few_misses();
        }
        if let Some(sealed) = self.trees.read(files, pack, offset, length)?
            && is_intact(&sealed)
        {
            shelf.inspect(|shelf| shelf.add((*pack, offset), &sealed));
            return Ok(sealed.into());
        }
        files.read(Kind::Pack, pack, Some((offset, length)))
    }

    /// The trees of a large pack come in few requests, and would fill the card.
    fn shelf_for_trees_of(&self, pack: &Id) -> Option<&Shelf> {
        let is_small = self.trees.size(pack).is_some_and(|size| size <= SMALL_PACK);
        let card = self.card().filter(|_| is_small)?;
        card.open(Kind::Pack, self.trees.count(), |pack| {
            self.trees.size(pack).is_some()
        })
    }
}
