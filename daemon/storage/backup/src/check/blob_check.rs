//! Opens the blobs of a pack while the pack is read piece by piece.
//!
//! A pack's name proves only that the pack is as it was written. A bit may have flipped in memory before that.

use crate::blobs::is_intact;
use crate::cipher::Cipher;
use rustic_core::repofile::IndexBlob;

/// The blobs of one pack, which lie one after another from its start.
pub(super) struct BlobCheck<'a> {
    cipher: &'a Cipher,
    remaining: &'a [IndexBlob],
    /// The start of a blob that continues in the next piece.
    begun: Vec<u8>,
    has_damage: bool,
}

impl<'a> BlobCheck<'a> {
    pub fn new(cipher: &'a Cipher, blobs: &'a [IndexBlob]) -> Self {
        Self {
            cipher,
            remaining: blobs,
            begun: Vec::new(),
            has_damage: false,
        }
    }

    /// Takes the pack's next bytes.
    pub fn feed(&mut self, mut piece: &[u8]) {
        while let Some((blob, later)) = self.remaining.split_first() {
            let missing = blob.location.length as usize - self.begun.len();
            let Some((end, rest)) = piece.split_at_checked(missing) else {
                return self.begun.extend_from_slice(piece);
            };

            let mut joined = std::mem::take(&mut self.begun);
            let sealed = if joined.is_empty() {
                end
            } else {
                joined.extend_from_slice(end);
                &joined
            };
            self.has_damage |= !is_intact(self.cipher, blob, sealed);

            self.remaining = later;
            piece = rest;
        }
    }

    /// True if every blob has arrived, and has the content that its ID names.
    pub fn has_passed(&self) -> bool {
        self.remaining.is_empty() && !self.has_damage
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cipher::id_of;
    use crate::packs::sealed_blob;
    use rustic_core::repofile::BlobType;

    /// Whether a pack passes whose blobs each have an ID's text and a content.
    fn passes(blobs: &[(&str, &str)], piece_size: usize) -> bool {
        let cipher = Cipher::from_bytes([7; 64]);
        let mut entries = Vec::new();
        let mut pack = Vec::new();
        for (named, content) in blobs {
            let sealed = cipher.seal(content.as_bytes()).unwrap();
            let (entry, sealed) = sealed_blob(id_of(named.as_bytes()), BlobType::Data, sealed, None).unwrap();
            entries.push(entry);
            pack.extend_from_slice(&sealed);
        }
        pack.extend_from_slice(b"the header");

        let mut check = BlobCheck::new(&cipher, &entries);
        pack.chunks(piece_size).for_each(|piece| check.feed(piece));
        check.has_passed()
    }

    #[test]
    fn a_blob_is_hashed_wherever_the_pieces_end() {
        for piece_size in 1..130 {
            assert!(passes(
                &[("one", "one"), ("two", "two"), ("three", "three")],
                piece_size
            ));
            assert!(!passes(
                &[("one", "one"), ("two", "tw0"), ("three", "three")],
                piece_size
            ));
        }
    }
}
