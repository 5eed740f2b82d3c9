//! Layers on their way to a registry: their archives are made again, and packed by gzip as they come.

use crate::tar_split;
use bytes::Bytes;
use exec::Error;
use flate2::Compression;
use flate2::write::GzEncoder;
use fsutil::root::Root;
use registry::digest::text_of;
use ring::digest::{Context, SHA256};
use std::io::{ErrorKind, Write as _};
use std::path::Path;
use tokio::sync::mpsc;

/// Bytes of a piece, at least.
const PIECE: usize = 64 << 10;

/// A piece of a packed archive.
pub(super) struct Piece {
    pub data: Bytes,
    /// Bytes of the plain archive that have been packed by now.
    pub read: u64,
}

struct Packer<'a> {
    packed: GzEncoder<Vec<u8>>,
    plain: Context,
    read: u64,
    out: &'a mpsc::Sender<Result<Piece, Error>>,
}

/// Packs the archive of a layer, whose digest is `diff` when it is plain, until it is whole or nobody takes it any more. An error is its
/// last piece.
pub(super) fn pack(description: &[u8], folder: &Path, diff: &str, out: &mpsc::Sender<Result<Piece, Error>>) {
    let mut packer = Packer {
        packed: GzEncoder::new(Vec::new(), Compression::default()),
        plain: Context::new(&SHA256),
        read: 0,
        out,
    };
    let made = Root::at(folder)
        .and_then(|files| tar_split::assemble(description, &files, 0, |piece| packer.add(&piece)));
    let packed = match made {
        Ok(()) => packer.end(diff),
        Err(error) if is_damage(error.kind()) => Err(damaged(diff)),
        Err(error) => Err(Error::Temporary(format!("a layer's files: {error}"))),
    };
    if let Err(error) = packed {
        let _ = out.blocking_send(Err(error));
    }
}

/// True if a file is not there as it was: the next try would find the same.
fn is_damage(error: ErrorKind) -> bool {
    use ErrorKind::{InvalidData, NotADirectory, NotFound, UnexpectedEof};
    matches!(error, InvalidData | NotADirectory | NotFound | UnexpectedEof)
}

fn damaged(diff: &str) -> Error {
    Error::Fatal(format!(
        "this board's copy of the layer {diff} is damaged: remove the image, and pull, load or build it again"
    ))
}

impl Packer<'_> {
    /// Packs some more; false if nobody takes it.
    fn add(&mut self, plain: &[u8]) -> bool {
        self.plain.update(plain);
        self.read += plain.len() as u64;
        if self.packed.write_all(plain).is_err() {
            return false;
        }
        if self.packed.get_ref().len() < PIECE {
            return true;
        }
        let piece = Piece {
            data: std::mem::take(self.packed.get_mut()).into(),
            read: self.read,
        };
        self.out.blocking_send(Ok(piece)).is_ok()
    }

    /// Sends the rest, unless the files are not what they were: nobody could use such a layer.
    fn end(self, diff: &str) -> Result<(), Error> {
        if text_of(&self.plain.finish()) != diff {
            return Err(damaged(diff));
        }
        let rest = self.packed.finish();
        let rest = rest.map_err(|error| Error::Temporary(format!("packing a layer: {error}")))?;
        // Nobody may take it any more.
        let _ = self.out.blocking_send(Ok(Piece {
            data: rest.into(),
            read: self.read,
        }));
        Ok(())
    }
}
