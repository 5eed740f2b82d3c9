//! The packs of an index file, without their blobs.

use crate::cipher::{COMPRESSED, Cipher};
use rustic_core::Id;
use rustic_core::repofile::BlobType;
use serde::Deserialize;

/// The bytes of a pack's header without entries: the nonce, the MAC and the length.
const EMPTY_HEADER: u32 = 36;
/// The bytes of a blob's entry in the header.
const PLAIN_ENTRY: u32 = 37;
const COMPRESSED_ENTRY: u32 = 41;

/// A pack that the index lists.
#[derive(Clone, Copy)]
pub(crate) struct PackSummary {
    pub id: Id,
    pub size: u32,
    pub has_trees: bool,
    /// True if a prune has marked the pack for deletion.
    pub is_marked: bool,
}

#[derive(Deserialize)]
struct Index {
    packs: Vec<Pack>,
    #[serde(default)]
    packs_to_delete: Vec<Pack>,
    #[serde(default)]
    quarantined: Vec<Id>,
}

#[derive(Deserialize)]
struct Pack {
    id: Id,
    blobs: Vec<Blob>,
    size: Option<u32>,
}

#[derive(Deserialize)]
struct Blob {
    #[serde(rename = "type")]
    kind: BlobType,
    length: u32,
    uncompressed_length: Option<u32>,
}

impl Pack {
    fn summary(&self, is_marked: bool) -> PackSummary {
        let size = self.blobs.iter().fold(EMPTY_HEADER, |size, blob| {
            let entry = blob.uncompressed_length.map_or(PLAIN_ENTRY, |_| COMPRESSED_ENTRY);
            size.saturating_add(blob.length).saturating_add(entry)
        });
        PackSummary {
            id: self.id,
            size: self.size.unwrap_or(size),
            has_trees: self.blobs.first().is_some_and(|blob| blob.kind == BlobType::Tree),
            is_marked,
        }
    }
}

/// The listed packs and the quarantined packs; `None` if the file is damaged.
pub(super) fn read(cipher: &Cipher, sealed: &[u8]) -> Option<(Vec<PackSummary>, Vec<Id>)> {
    let plain = cipher.open(sealed)?;
    let index: Index = match plain.split_first()? {
        (&COMPRESSED, rest) => serde_json::from_slice(&zstd::decode_all(rest).ok()?).ok()?,
        _ => serde_json::from_slice(&plain).ok()?,
    };
    let used = index.packs.iter().map(|pack| pack.summary(false));
    let marked = index.packs_to_delete.iter().map(|pack| pack.summary(true));
    Some((used.chain(marked).collect(), index.quarantined))
}
