//! The stream of a copy: for each entry of the folder, its path, its type and its changed content.

use rustic_core::repofile::Node;
use serde::{Deserialize, Serialize};
use std::io::{Error, ErrorKind, Read, Result, Write};

/// Files are compared and sent in blocks of so many bytes.
pub(super) const BLOCK: usize = 1 << 20;
/// Longest frame, in bytes: a block, or the metadata of a file with many attributes.
const MAX_FRAME: usize = 4 << 20;

/// Kinds of frames. Their numbers are those of their places in [`KINDS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Bytes of all files, for the progress.
    Total,
    /// The path of an entry, which begins it.
    Path,
    /// An [`Entry`].
    Entry,
    /// The path of an entry before, which is the same file.
    Link,
    /// The hash of a file's next block, and the block.
    Data,
    /// The hash of the next block, which is as it was.
    Same,
    /// The hash of the next block, which has only zeros.
    Zeros,
    /// The length of the file, which has no more blocks.
    End,
    /// All entries were sent.
    Done,
    /// The reason why no more is sent.
    Failed,
}

const KINDS: [Kind; 10] = [
    Kind::Total,
    Kind::Path,
    Kind::Entry,
    Kind::Link,
    Kind::Data,
    Kind::Same,
    Kind::Zeros,
    Kind::End,
    Kind::Done,
    Kind::Failed,
];

/// An entry of the folder.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Entry {
    pub node: Node,
    /// The name of its content among what the other side has.
    pub key: u64,
    /// Changes whenever the entry is modified.
    pub stamp: u64,
    pub content: Content,
}

/// The content of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Content {
    /// None: it is a folder, a link, a device.
    None,
    /// As the other side has it, and all else too.
    Unchanged,
    /// It is the same file as an entry before.
    Link,
    /// Its blocks follow.
    New,
    /// The same, in the place of those that the other side has.
    Changed,
}

/// Writes a frame.
pub(super) fn write(out: &mut impl Write, kind: Kind, body: &[&[u8]]) -> Result<()> {
    let length: usize = body.iter().map(|part| part.len()).sum();
    if length > MAX_FRAME {
        return Err(invalid("a file has too many attributes"));
    }
    let kind = KINDS.iter().position(|known| *known == kind);
    out.write_all(&[u8::try_from(kind.unwrap_or_default()).unwrap_or_default()])?;
    out.write_all(&u32::try_from(length).unwrap_or_default().to_le_bytes())?;
    body.iter().try_for_each(|part| out.write_all(part))
}

/// Reads a frame.
pub(super) fn read(input: &mut impl Read) -> Result<(Kind, Vec<u8>)> {
    let mut head = [0; 5];
    input.read_exact(&mut head)?;
    let [kind, length @ ..] = head;
    let length = usize::try_from(u32::from_le_bytes(length)).map_err(Error::other)?;
    let kind = KINDS.get(usize::from(kind)).filter(|_| length <= MAX_FRAME);
    let kind = kind.ok_or_else(|| {
        invalid("the other board sent an invalid frame: check that both boards run the same release")
    })?;
    let mut body = vec![0; length];
    input.read_exact(&mut body)?;
    Ok((*kind, body))
}

/// Reads a number, and what follows it.
pub(super) fn number(body: &[u8]) -> Result<(u64, &[u8])> {
    match body.split_first_chunk() {
        Some((number, rest)) => Ok((u64::from_le_bytes(*number), rest)),
        None => Err(invalid("truncated frame: a number is missing")),
    }
}

pub(super) fn invalid(text: &str) -> Error {
    Error::new(ErrorKind::InvalidData, text)
}
