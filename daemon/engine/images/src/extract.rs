//! Writes a layer's files in one pass over its archive, which may still be arriving.
//!
//! ```text
//!  archive ── inflate ─┬─ hash ─────────────────── the layer's digest
//!                      └─ write files, describe ── writeback
//! ```
//! Each step has a thread. containerd would need the whole archive first, and the description would inflate that a second time.
//!
//! The files are those that containerd would write. Archives for which that is in doubt are refused, and [`crate::layers`] leaves those to
//! containerd.

use crate::tar_split::{self, Entry};
use bytes::{Buf as _, Bytes};
use fsutil::compressed::decompressed;
use fsutil::root::{Root, split};
use fsutil::unpack::{Unpack, Unpacking, inside};
use fsutil::writeback::Writeback;
use fsutil::{PIECE, capabilities};
use nix::sys::stat::{Mode, SFlag, mknod};
use ring::digest::{Context, SHA256};
use rustix::fs::{XattrFlags, setxattr};
use std::ffi::OsStr;
use std::io::{Error, ErrorKind, Read, Result};
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::Builder;

/// The pieces that may wait for each step.
const QUEUE: usize = 8;
/// The prefix of an entry that hides a name of the layers below (OCI image-spec, "whiteouts").
const WHITEOUT: &[u8] = b".wh.";
/// After that prefix, this name hides all that the layers below have in the folder.
const OPAQUE: &[u8] = b".wh..opq";
/// The PAX records that are applied here, or have no effect on a file.
const RECORDS: [&str; 11] = [
    "path",
    "linkpath",
    "size",
    "uid",
    "gid",
    "uname",
    "gname",
    "mtime",
    "atime",
    "ctime",
    capabilities::RECORD,
];

/// A layer whose files are on the card.
pub(crate) struct Extracted {
    /// The digest of its plain archive.
    pub diff: String,
    /// See [`tar_split`].
    pub description: Vec<u8>,
}

/// Writes a layer into the empty folder of an overlay's layer, durably. Blocks.
///
/// # Errors
/// If the archive is unusual or can't be read, or a file can't be written. The folder is then incomplete.
pub(crate) fn extract(archive: impl Read + Send, folder: &Path, is_lowest: bool) -> Result<Extracted> {
    let (root, mut writeback) = (Root::at(folder)?, Writeback::of(folder)?);
    let unpack = Unpack::all_of(&root);
    let mut files = Files {
        root: &root,
        unpacking: unpack.begin(),
        is_lowest,
    };
    let extracted = std::thread::scope(|scope| {
        let ((to_hash, unhashed), (to_write, unwritten)) = (sync_channel(QUEUE), sync_channel(QUEUE));
        let inflating = Builder::new().spawn_scoped(scope, move || inflate(archive, &[to_hash, to_write]))?;
        let hashing = Builder::new().spawn_scoped(scope, move || hash(&unhashed))?;
        let mut plain = Plain {
            pieces: unwritten,
            piece: Bytes::new(),
            writeback: &mut writeback,
        };
        let description = tar_split::describe_plain(&mut plain, &mut |entry| files.add(entry));
        // After an error, this ends the other threads.
        drop(plain);
        let panicked = |_| Error::other("a thread has panicked");
        inflating.join().map_err(panicked)??;
        Result::Ok(Extracted {
            description: description?,
            diff: hashing.join().map_err(panicked)?,
        })
    })?;
    files.unpacking.finish()?;
    writeback.finish().map(|()| extracted)
}

/// Sends the plain archive to each step, until one of them has ended.
fn inflate(archive: impl Read, steps: &[SyncSender<Bytes>]) -> Result<()> {
    let mut plain = decompressed(archive)?;
    loop {
        let mut piece = vec![0; PIECE];
        let length = plain.read(&mut piece)?;
        piece.truncate(length);
        let piece = Bytes::from(piece);
        if length == 0 || steps.iter().any(|step| step.send(piece.clone()).is_err()) {
            return Ok(());
        }
    }
}

fn hash(pieces: &Receiver<Bytes>) -> String {
    let mut hash = Context::new(&SHA256);
    pieces.iter().for_each(|piece| hash.update(&piece));
    registry::digest::text_of(&hash.finish())
}

/// The plain archive, as the step that writes the files reads it.
struct Plain<'a> {
    pieces: Receiver<Bytes>,
    piece: Bytes,
    writeback: &'a mut Writeback,
}

impl Read for Plain<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> Result<usize> {
        if self.piece.is_empty() {
            self.piece = self.pieces.recv().unwrap_or_default();
            self.writeback.wrote(self.piece.len() as u64);
        }
        (&mut self.piece).reader().read(buffer)
    }
}

/// The files of a layer, as the kernel's overlay file system needs them.
struct Files<'a> {
    root: &'a Root,
    unpacking: Unpacking<'a>,
    is_lowest: bool,
}

impl Files<'_> {
    fn add(&mut self, entry: &mut Entry<'_, '_>) -> Result<()> {
        check_header(entry)?;
        let (parent, name) = split(&inside(&entry.path()?)?);
        let name = name.unwrap_or_default();
        let hidden = name.as_bytes().strip_prefix(WHITEOUT);
        if self.is_lowest {
            return match hidden {
                Some(_) => Err(unusual("a whiteout in the lowest layer")),
                None => self.unpacking.add(entry),
            };
        }
        // A folder that the archive does not list gets its owner and mode from the layers below.
        let folder = self
            .root
            .folder(&parent)
            .map_err(|_| unusual("a folder without an entry"))?;
        match hidden {
            None => self.unpacking.add(entry),
            Some(OPAQUE) => Ok(setxattr(
                folder.path(),
                "trusted.overlay.opaque",
                b"y",
                XattrFlags::empty(),
            )?),
            Some(hidden) if hidden.starts_with(WHITEOUT) => Err(unusual("the metadata of AUFS")),
            Some(hidden) => {
                let at = folder.at(OsStr::from_bytes(hidden));
                mknod(&at, SFlag::S_IFCHR, Mode::empty(), 0)?;
                let [user, group] =
                    [entry.header().uid()?, entry.header().gid()?].map(|id| id.try_into().ok());
                std::os::unix::fs::lchown(at, user, group)
            }
        }
    }
}

/// Refuses a header that Go's library for archives reads differently, or that has more than is applied here.
fn check_header(entry: &mut Entry<'_, '_>) -> Result<()> {
    let kind = entry.header().entry_type();
    if !kind.is_file() && entry.size() > 0 || !kind.is_dir() && entry.path_bytes().ends_with(b"/") {
        return Err(unusual("an entry of an ambiguous type"));
    }
    for record in entry.pax_extensions()?.into_iter().flatten() {
        let key = record?.key().unwrap_or_default();
        if !RECORDS.contains(&key) {
            return Err(unusual(&format!("the record {key:.80}")));
        }
    }
    Ok(())
}

fn unusual(what: &str) -> Error {
    Error::new(ErrorKind::Unsupported, format!("the archive has {what}"))
}

#[cfg(test)]
mod tests;
