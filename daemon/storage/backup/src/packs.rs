//! The format of packs: encrypted blobs, an encrypted header that lists them, and the header's length.

use crate::blobs::is_intact;
use crate::cipher::{Cipher, id_of};
use crate::error::Error;
use crate::folder::layout;
use crate::kind::Kind;
use crate::repository::Opened;
use crate::storage::{Storage, is_damage};
use bytes::Bytes;
use rustic_core::Id;
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{BlobType, IndexBlob, IndexPack};
use serde_json::json;
use std::io::{self, ErrorKind};

/// Bits of the first byte of a header's entry.
const TREE: u8 = 1;
const COMPRESSED: u8 = 2;
/// restic's limit for a header, in bytes.
const MAX_HEADER: u32 = 16 << 20;

/// A blob as it is in a pack.
pub(crate) type SealedBlob = (IndexBlob, Bytes);

/// `rustic_core` does not export the type of a blob's location.
fn entry(id: Id, kind: BlobType, offset: u32, length: u32, uncompressed: Option<u32>) -> Option<IndexBlob> {
    let entry = json!({ "id": id, "type": kind, "offset": offset, "length": length, "uncompressed_length": uncompressed });
    serde_json::from_value(entry).ok()
}

fn write_header(blobs: &[IndexBlob]) -> Vec<u8> {
    let mut header = Vec::new();
    for blob in blobs {
        let uncompressed = blob.location.uncompressed_length;
        let kind = if blob.tpe == BlobType::Tree { TREE } else { 0 };
        header.push(kind | uncompressed.map_or(0, |_| COMPRESSED));
        header.extend(blob.location.length.to_le_bytes());
        header.extend(uncompressed.iter().flat_map(|length| length.get().to_le_bytes()));
        let hex = blob.id.to_hex();
        header.extend(
            (0..hex.len())
                .step_by(2)
                .filter_map(|at| u8::from_str_radix(&hex[at..at + 2], 16).ok()),
        );
    }
    header
}

fn parse_header(mut header: &[u8]) -> Option<Vec<IndexBlob>> {
    fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
        let (taken, rest) = bytes.split_first_chunk()?;
        *bytes = rest;
        Some(*taken)
    }
    let (mut blobs, mut offset) = (Vec::new(), 0_u32);
    while let Some([flags]) = take(&mut header) {
        let length = u32::from_le_bytes(take(&mut header)?);
        let uncompressed = match flags & COMPRESSED {
            0 => None,
            _ => Some(u32::from_le_bytes(take(&mut header)?)),
        };
        let kind = if flags & TREE == 0 {
            BlobType::Data
        } else {
            BlobType::Tree
        };
        blobs.push(entry(
            Id::new(take(&mut header)?),
            kind,
            offset,
            length,
            uncompressed,
        )?);
        offset = offset.checked_add(length)?;
    }
    Some(blobs)
}

fn indexed(id: Id, blobs: Vec<IndexBlob>) -> IndexPack {
    IndexPack {
        id: id.into(),
        blobs,
        time: Some(Timestamp::now()),
        size: None,
    }
}

fn too_large() -> Error {
    Error::Failed("a repository pack would exceed 4 GiB".to_owned())
}

/// `uncompressed`: the plain length of a blob that was compressed before it was sealed.
pub(crate) fn sealed_blob(
    id: Id,
    kind: BlobType,
    sealed: Vec<u8>,
    uncompressed: Option<usize>,
) -> Result<SealedBlob, Error> {
    let narrow = |length: usize| u32::try_from(length).map_err(|_| too_large());
    let entry = entry(
        id,
        kind,
        0,
        narrow(sealed.len())?,
        uncompressed.map(narrow).transpose()?,
    );
    Ok((entry.ok_or_else(too_large)?, sealed.into()))
}

/// A pack that is being filled.
#[derive(Default)]
pub(crate) struct NewPack {
    content: Vec<u8>,
    entries: Vec<IndexBlob>,
}

impl NewPack {
    pub fn size(&self) -> usize {
        self.content.len()
    }

    pub fn blobs(&self) -> usize {
        self.entries.len()
    }

    pub fn push(&mut self, (mut entry, sealed): SealedBlob) -> Result<(), Error> {
        entry.location.offset = u32::try_from(self.content.len()).map_err(|_| too_large())?;
        self.content.extend_from_slice(&sealed);
        self.entries.push(entry);
        Ok(())
    }

    /// Writes the pack. The caller adds it to the index.
    pub fn write(mut self, storage: &Storage, cipher: &Cipher) -> Result<IndexPack, Error> {
        let header = cipher.seal(&write_header(&self.entries))?;
        let length = u32::try_from(header.len()).map_err(|_| too_large())?;
        self.content.extend(header);
        self.content.extend(length.to_le_bytes());
        Ok(indexed(storage.add(Kind::Pack, self.content)?, self.entries))
    }
}

impl Opened {
    pub(crate) fn seal_blob(&self, kind: BlobType, plain: &[u8]) -> Result<SealedBlob, Error> {
        sealed_blob(id_of(plain), kind, self.cipher.seal(plain)?, None)
    }

    /// Writes a pack. The caller adds it to the index.
    pub(crate) fn add_pack(&self, blobs: Vec<SealedBlob>) -> Result<IndexPack, Error> {
        let mut pack = NewPack::default();
        blobs.into_iter().try_for_each(|blob| pack.push(blob))?;
        pack.write(&self.storage, &self.cipher)
    }

    /// Reads a pack's header. Returns `None` if that is damaged.
    pub(crate) fn read_header(&self, id: Id, size: u32) -> Option<IndexPack> {
        let read = |offset, length| self.storage.files.read(Kind::Pack, &id, Some((offset, length)));
        self.header_from(id, size, read).ok()?
    }

    /// The same with a function that reads the pack's bytes by their offset and length.
    pub(crate) fn header_from(
        &self,
        id: Id,
        size: u32,
        read: impl Fn(u32, u32) -> io::Result<Bytes>,
    ) -> io::Result<Option<IndexPack>> {
        let Some(end) = size.checked_sub(4) else {
            return Ok(None);
        };
        let length = (*read(end, 4)?).try_into().map_or(0, u32::from_le_bytes);
        if !(1..=MAX_HEADER.min(end)).contains(&length) {
            return Ok(None);
        }

        let header = self.cipher.open(&read(end - length, length)?);
        let pack = header
            .and_then(|header| parse_header(&header))
            .map(|blobs| indexed(id, blobs));
        Ok(pack.filter(|pack| pack.pack_size() == size))
    }

    /// Copies the intact blobs of a damaged pack into a new one, if there are any.
    pub(crate) fn salvage(&self, pack: &IndexPack) -> Result<Option<IndexPack>, Error> {
        let mut intact = Vec::new();
        for blob in &pack.blobs {
            let part = (blob.location.offset, blob.location.length);
            match self.storage.files.read(Kind::Pack, &pack.id, Some(part)) {
                Ok(sealed) if is_intact(&self.cipher, blob, &sealed) => intact.push((*blob, sealed)),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::NotFound => break,
                Err(error) if is_damage(&error) => {}
                Err(error) => {
                    let name = layout(Kind::Pack, &pack.id);
                    return Err(self.storage.error(format!("reading {name} failed: {error}")));
                }
            }
        }
        match intact.is_empty() {
            true => Ok(None),
            false => self.add_pack(intact).map(Some),
        }
    }
}
