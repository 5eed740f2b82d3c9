//! The snapshot file format: individually sealed chunks, each prefixed by its length.

use crate::reserve::Reserve;
use crate::seal::Seal;
use std::fs::{File, OpenOptions};
use std::io::{Error, ErrorKind, Read, Result, Write};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Bytes of a piece before it is sealed.
pub(crate) const PIECE_SIZE: usize = 512 << 10;
/// Bytes that sealing may add to a piece.
const SEAL_OVERHEAD: usize = 4 << 10;
/// Sync after this many chunks: a commit may have to wait for all unsynced data.
const SYNC_EVERY: u64 = 8;
/// A file of this size is partly synced. A smaller file that is removed immediately never reaches the card.
pub(super) const SYNCED_SIZE: u64 = SYNC_EVERY * PIECE_SIZE as u64;
/// The prefix of snapshot file names.
const PREFIX: &str = "snapshot-";

/// The folder with the store's files. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Files {
    dir: PathBuf,
    seal: Arc<dyn Seal>,
    reserve: Arc<Reserve>,
}

impl Files {
    /// The files in `dir`.
    pub fn new(dir: PathBuf, seal: Arc<dyn Seal>, reserve: Arc<Reserve>) -> Self {
        Self { dir, seal, reserve }
    }

    fn path(&self, id: u64) -> PathBuf {
        self.dir.join(format!("{PREFIX}{id:016x}"))
    }

    /// Begins a new file.
    pub fn create(&self) -> Result<Writer> {
        let id = rand::random();
        let path = self.path(id);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        let data = SnapshotFile {
            id,
            size: 0,
            file: Arc::new(file),
            seal: self.seal.clone(),
        };
        Ok(Writer {
            files: self.clone(),
            draft: Draft {
                data,
                path: Some(path),
            },
            piece: Vec::with_capacity(PIECE_SIZE),
            pieces: 0,
            end: 0,
        })
    }

    /// Opens the file that has this id and holds `size` bytes.
    pub fn open(&self, id: u64, size: u64) -> Result<SnapshotFile> {
        let file = File::open(self.path(id)).map_err(|error| match error.kind() {
            // The database exists, so the file should too.
            ErrorKind::NotFound => damaged("the snapshot file is missing"),
            _ => error,
        })?;
        Ok(SnapshotFile {
            id,
            size,
            file: Arc::new(file),
            seal: self.seal.clone(),
        })
    }

    /// Removes a file. Open readers are unaffected.
    pub fn remove(&self, id: u64) {
        remove(&self.path(id));
    }

    /// Removes all snapshots but one: a power cut may have left some that were never finished.
    pub fn remove_others(&self, kept: Option<u64>) -> Result<()> {
        let kept = kept.map(|id| self.path(id));
        for entry in std::fs::read_dir(&self.dir)? {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default();
            if name.as_encoded_bytes().starts_with(PREFIX.as_bytes()) && Some(&path) != kept.as_ref() {
                remove(&path);
            }
        }
        Ok(())
    }
}

fn remove(path: &Path) {
    if let Err(error) = std::fs::remove_file(path)
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(%error, path = %path.display(), "removing an old snapshot failed, retrying when the store is next opened");
    }
}

fn damaged(what: &str) -> Error {
    Error::new(ErrorKind::InvalidData, what)
}

/// A snapshot's file that is open.
#[derive(Clone)]
pub(crate) struct SnapshotFile {
    /// Part of its name.
    pub id: u64,
    /// Bytes that it holds, before sealing.
    pub size: u64,
    file: Arc<File>,
    seal: Arc<dyn Seal>,
}

impl SnapshotFile {
    /// Reads it from the beginning.
    pub fn reader(&self) -> Reader {
        Reader {
            from: self.clone(),
            at: 0,
            pieces: 0,
            left: self.size,
            piece: Vec::new(),
            used: 0,
        }
    }

    /// The associated data that binds a chunk to its file and position.
    fn place(&self, piece: u64) -> [u8; 16] {
        (u128::from(self.id) << 64 | u128::from(piece)).to_be_bytes()
    }
}

/// A file that the database does not reference yet. It is removed on drop unless it is kept.
pub(crate) struct Draft {
    pub data: SnapshotFile,
    path: Option<PathBuf>,
}

impl Draft {
    /// Leaves the file where it is.
    pub fn keep(mut self) {
        self.path = None;
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        if let Some(path) = &self.path {
            remove(path);
        }
    }
}

/// Writes a snapshot's file. Blocks.
pub(crate) struct Writer {
    files: Files,
    draft: Draft,
    /// Not written yet.
    piece: Vec<u8>,
    pieces: u64,
    /// The next piece's offset.
    end: u64,
}

impl Writer {
    /// Bytes that it was given.
    pub fn size(&self) -> u64 {
        self.draft.data.size
    }

    fn write_piece(&mut self) -> Result<()> {
        let SnapshotFile { file, seal, .. } = &self.draft.data;
        let sealed = seal
            .seal(&self.draft.data.place(self.pieces), &self.piece)
            .ok_or_else(|| Error::other("reading random bytes from the kernel failed"))?;
        let length = u32::try_from(sealed.len()).map_err(Error::other)?.to_be_bytes();
        let body = self.end + length.len() as u64;
        self.files.reserve.with_half(|| {
            file.write_all_at(&length, self.end)?;
            file.write_all_at(&sealed, body)
        })?;
        self.end = body + sealed.len() as u64;
        self.pieces += 1;
        if self.pieces.is_multiple_of(SYNC_EVERY) {
            file.sync_data()?;
        }
        self.piece.clear();
        Ok(())
    }

    /// Ends the file; it is on disk when this returns.
    pub fn finish(mut self) -> Result<Draft> {
        if !self.piece.is_empty() {
            self.write_piece()?;
        }
        self.draft.data.file.sync_data()?;
        File::open(&self.files.dir)?.sync_all()?;
        Ok(self.draft)
    }
}

impl Write for Writer {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        let taken = bytes.len().min(PIECE_SIZE - self.piece.len());
        self.piece.extend_from_slice(&bytes[..taken]);
        self.draft.data.size += taken as u64;
        if self.piece.len() == PIECE_SIZE {
            self.write_piece()?;
        }
        Ok(taken)
    }

    /// Pieces are written when they are whole.
    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}

/// Reads a snapshot file and detects any corruption. Blocks.
pub(crate) struct Reader {
    from: SnapshotFile,
    at: u64,
    pieces: u64,
    left: u64,
    piece: Vec<u8>,
    used: usize,
}

impl Reader {
    fn read_piece(&mut self) -> Result<()> {
        let SnapshotFile { file, seal, .. } = &self.from;
        let mut length = [0; 4];
        file.read_exact_at(&mut length, self.at)?;
        let length = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
        if length > PIECE_SIZE + SEAL_OVERHEAD {
            return Err(damaged("a snapshot chunk has an invalid length"));
        }
        let mut sealed = vec![0; length];
        file.read_exact_at(&mut sealed, self.at + 4)?;
        let piece = seal
            .open(&self.from.place(self.pieces), &sealed)
            .filter(|piece| !piece.is_empty() && piece.len() as u64 <= self.left)
            .ok_or_else(|| damaged("the snapshot is damaged, or sealed with another key"))?;
        self.at += 4 + length as u64;
        self.pieces += 1;
        self.left -= piece.len() as u64;
        (self.piece, self.used) = (piece, 0);
        Ok(())
    }
}

impl Read for Reader {
    fn read(&mut self, out: &mut [u8]) -> Result<usize> {
        if self.used == self.piece.len() && self.left > 0 {
            self.read_piece()?;
        }
        let rest = &self.piece[self.used..];
        let given = rest.len().min(out.len());
        out[..given].copy_from_slice(&rest[..given]);
        self.used += given;
        Ok(given)
    }
}
