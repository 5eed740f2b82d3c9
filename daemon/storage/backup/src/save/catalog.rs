//! The repository's blobs as a backup sees them. The index is read once, and follows what the backup adds.

use super::packer::Packer;
use crate::blobs::unseal;
use crate::cipher::{Cipher, id_of};
use crate::error::Error;
use crate::parallel;
use crate::repository::Opened;
use crate::storage::Storage;
use crate::trees;
use rustic_core::repofile::{BlobType, IndexFile, IndexPack, Node, Tree};
use rustic_core::{FileType, Id, ReadBackend as _, RusticResult, TreeId};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::sync::Arc;

/// The nonce and the tag of an encrypted blob.
const SEAL_LENGTH: u32 = 32;

type Key = (BlobType, Id);

#[derive(Clone, Copy)]
struct Location {
    /// A position in [`Index::packs`].
    pack: u32,
    offset: u32,
    length: u32,
    uncompressed: Option<NonZeroU32>,
}

#[derive(Default)]
struct Index {
    packs: Vec<Id>,
    /// The blobs from before this backup. A sorted list takes the least memory.
    old: Vec<(Key, Location)>,
    new: BTreeMap<Key, Location>,
}

/// Adds a pack to `packs`, and returns the entries for its blobs.
fn register(packs: &mut Vec<Id>, pack: &IndexPack) -> Vec<(Key, Location)> {
    let number = u32::try_from(packs.len()).unwrap_or(u32::MAX);
    packs.push(*pack.id);
    let entries = pack.blobs.iter().map(|blob| {
        let location = Location {
            pack: number,
            offset: blob.location.offset,
            length: blob.location.length,
            uncompressed: blob.location.uncompressed_length,
        };
        ((blob.tpe, *blob.id), location)
    });
    entries.collect()
}

impl Index {
    fn read(opened: &Opened) -> RusticResult<Self> {
        let mut index = Self::default();
        for file in opened.repository.stream_files::<IndexFile>()? {
            for pack in file?.1.packs {
                index.old.extend(register(&mut index.packs, &pack));
            }
        }
        let quarantined = opened.storage.cache.quarantined();
        index
            .old
            .retain(|(_, at)| !quarantined.contains(&index.packs[at.pack as usize]));
        index.old.sort_unstable_by_key(|(key, _)| *key);
        Ok(index)
    }

    fn find(&self, key: &Key) -> Option<Location> {
        self.new.get(key).copied().or_else(|| {
            let at = self.old.binary_search_by(|(other, _)| other.cmp(key)).ok()?;
            Some(self.old[at].1)
        })
    }
}

/// Reads and adds blobs.
pub(crate) struct Catalog {
    storage: Arc<Storage>,
    cipher: Cipher,
    index: Index,
    packer: Packer,
    /// The blobs that the packer has not uploaded yet.
    queued: BTreeSet<Key>,
    /// Indexed blobs that could not be read. They are stored again.
    damaged: BTreeSet<Key>,
    added: u64,
}

impl Catalog {
    /// The caller holds a lock on the repository.
    pub fn new(opened: &Opened) -> Result<Self, Error> {
        opened.storage.cache.verify_trees();
        let index = Index::read(opened).or_else(|_| {
            opened.storage.tolerate()?;
            opened.patch_index_in_memory()?;
            opened.checked(Index::read(opened))
        })?;
        Ok(Self {
            storage: opened.storage.clone(),
            cipher: opened.cipher.clone(),
            index,
            packer: Packer::new(opened)?,
            queued: BTreeSet::new(),
            damaged: BTreeSet::new(),
            added: 0,
        })
    }

    pub fn has(&self, kind: BlobType, id: Id) -> bool {
        let key = (kind, id);
        self.queued.contains(&key) || !self.damaged.contains(&key) && self.index.find(&key).is_some()
    }

    /// True if the repository had this chunk before the backup.
    pub fn had_data(&self, id: Id) -> bool {
        let key = (BlobType::Data, id);
        self.index
            .old
            .binary_search_by(|(other, _)| other.cmp(&key))
            .is_ok()
    }

    /// The length of a chunk's content.
    pub fn data_length(&self, id: Id) -> Option<u64> {
        let at = self.index.find(&(BlobType::Data, id))?;
        let unsealed = at.length.saturating_sub(SEAL_LENGTH);
        Some(at.uncompressed.map_or(unsealed, NonZeroU32::get).into())
    }

    /// Adds a blob, unless the repository has it. The blob can be read after the next [`Self::flush`].
    pub fn add(&mut self, kind: BlobType, plain: &[u8]) -> Result<Id, Error> {
        let id = id_of(plain);
        if !self.has(kind, id) {
            self.queued.insert((kind, id));
            self.packer.add(kind, id, plain)?;
            self.note_uploads();
        }
        Ok(id)
    }

    /// Adds a folder's tree. The nodes are sorted by name.
    pub fn add_tree(&mut self, nodes: Vec<Node>) -> Result<TreeId, Error> {
        let encoded = serde_json::to_vec(&Tree { nodes });
        let mut encoded = encoded.map_err(|error| Error::Failed(format!("encoding a folder: {error}")))?;
        encoded.push(b'\n');
        self.add(BlobType::Tree, &encoded).map(TreeId::from)
    }

    /// Waits for all uploads. Returns the bytes that were added since the last call.
    pub fn flush(&mut self) -> Result<u64, Error> {
        self.packer.flush()?;
        self.note_uploads();
        Ok(std::mem::take(&mut self.added))
    }

    fn note_uploads(&mut self) {
        for pack in self.packer.uploaded.drain(..) {
            if pack.blob_type() == BlobType::Tree {
                self.storage.cache.note_tree_pack(*pack.id, pack.pack_size());
            }
            for (key, location) in register(&mut self.index.packs, &pack) {
                self.added += u64::from(location.length);
                self.queued.remove(&key);
                self.damaged.remove(&key);
                self.index.new.insert(key, location);
            }
        }
    }

    /// Reads a few blobs concurrently. Missing and damaged blobs are left out.
    pub fn read(&mut self, kind: BlobType, ids: Vec<Id>) -> Result<BTreeMap<Id, Vec<u8>>, Error> {
        let (index, storage, cipher) = (&self.index, &self.storage, &self.cipher);
        let fetch = |id: Id| -> Option<Vec<u8>> {
            let at = index.find(&(kind, id))?;
            let (pack, is_tree) = (index.packs.get(at.pack as usize)?, kind == BlobType::Tree);
            let sealed = storage
                .read_partial(FileType::Pack, pack, is_tree, at.offset, at.length)
                .ok()?;
            unseal(cipher, &sealed, at.uncompressed).filter(|plain| id_of(plain) == id)
        };
        let fetched = parallel::map(ids, parallel::SMALL_REQUESTS, |id| {
            Ok::<_, Error>((id, fetch(id)))
        })?;
        let mut blobs = BTreeMap::new();
        for (id, plain) in fetched {
            if let Some(plain) = plain {
                blobs.insert(id, plain);
            } else {
                self.storage.tolerate()?;
                self.damaged.insert((kind, id));
            }
        }
        Ok(blobs)
    }

    /// A tree's nodes; none if there is no readable tree.
    pub fn nodes(&mut self, tree: Option<TreeId>) -> Result<Option<Vec<Node>>, Error> {
        let Some(tree) = tree else { return Ok(None) };
        let plain = self.read(BlobType::Tree, vec![*tree])?.into_values().next();
        Ok(plain
            .and_then(|plain| trees::parse(&plain))
            .map(|tree| tree.nodes))
    }
}
