//! Content that waits on the board for its upload: in memory, and then in a file without a name, which no crash can leave behind.

use crate::source::read_range;
use fsutil::space::Space;
use rustix::fs::{Mode, OFlags, ioctl_ficlone};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};

/// The bytes of memory for all spools of a job. Half of them are kept for the pause.
const MEMORY: usize = 32 << 20;
/// The free space is checked again after so many bytes.
const CHECK_INTERVAL: u64 = 4 << 20;

/// The bytes that a job's spools have in memory.
pub(crate) type MemoryUse = Arc<AtomicUsize>;

/// The reason why a file was not captured.
pub(crate) enum NotCaptured {
    /// The file can't be read.
    Unreadable(io::Error),
    /// The spool can't be written.
    NoRoom(io::Error),
    /// Another pause, after an upload, takes less time than the capture.
    TooMuch,
}

/// Spooled bytes. The spool's file is freed with its last piece.
pub(crate) enum Piece {
    Zeros(usize),
    Memory(Vec<u8>, MemoryUse),
    Disk {
        file: Arc<File>,
        offset: u64,
        length: usize,
    },
}

impl Piece {
    pub fn read(&self) -> io::Result<Vec<u8>> {
        match self {
            Self::Zeros(length) => Ok(vec![0; *length]),
            Self::Memory(bytes, _) => Ok(bytes.clone()),
            Self::Disk { file, offset, length } => {
                let bytes = read_range(file, *offset..*offset + *length as u64)?;
                match bytes.len() == *length {
                    true => Ok(bytes),
                    false => Err(io::ErrorKind::UnexpectedEof.into()),
                }
            }
        }
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        if let Self::Memory(bytes, used) = self {
            used.fetch_sub(bytes.len(), Relaxed);
        }
    }
}

/// The spool of one saved folder, on that folder's file system.
pub(crate) struct Spool {
    folder: PathBuf,
    memory: MemoryUse,
    file: Weak<File>,
    end: u64,
    /// The file may grow up to here without another check.
    checked_end: u64,
    /// True while the programs are paused.
    pub is_paused: bool,
}

impl Spool {
    pub fn new(folder: &Path, memory: MemoryUse) -> Self {
        Self {
            folder: folder.to_owned(),
            memory,
            file: Weak::new(),
            end: 0,
            checked_end: 0,
            is_paused: false,
        }
    }

    /// A spool that has room for nothing.
    #[cfg(test)]
    pub fn full() -> Self {
        Self::new(Path::new(""), Arc::new(MEMORY.into()))
    }

    /// The bytes that the spool holds.
    #[cfg(test)]
    pub fn size(&self) -> u64 {
        self.memory.load(Relaxed) as u64 + self.end
    }

    pub fn add(&mut self, bytes: Vec<u8>) -> Result<Piece, NotCaptured> {
        static ZEROS: [u8; 1024] = [0; 1024];
        if bytes.chunks(ZEROS.len()).all(|part| ZEROS.starts_with(part)) {
            return Ok(Piece::Zeros(bytes.len()));
        }
        let limit = if self.is_paused { MEMORY } else { MEMORY / 2 };
        if self.memory.load(Relaxed) + bytes.len() <= limit {
            self.memory.fetch_add(bytes.len(), Relaxed);
            return Ok(Piece::Memory(bytes, self.memory.clone()));
        }
        self.write(&bytes).map_err(NotCaptured::NoRoom)
    }

    /// A copy that shares the file's blocks, where the file system can make one. The programs may then overwrite all `size` bytes.
    pub fn reflink(&self, file: &File, size: u64) -> Option<File> {
        let copy = self.check_room(size).and_then(|()| self.create()).ok()?;
        ioctl_ficlone(&copy, file).ok().map(|()| copy)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<Piece> {
        let file = match self.file.upgrade() {
            Some(file) => file,
            None => {
                let file = Arc::new(self.create()?);
                (self.file, self.end, self.checked_end) = (Arc::downgrade(&file), 0, 0);
                file
            }
        };
        let (offset, end) = (self.end, self.end + bytes.len() as u64);
        if end > self.checked_end {
            self.check_room(end - offset + CHECK_INTERVAL)?;
            self.checked_end = end + CHECK_INTERVAL;
        }
        file.write_all_at(bytes, offset)?;
        self.end = end;
        Ok(Piece::Disk {
            file,
            offset,
            length: bytes.len(),
        })
    }

    fn create(&self) -> io::Result<File> {
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        Ok(File::from(rustix::fs::open(
            self.folder.as_path(),
            flags,
            Mode::RUSR | Mode::WUSR,
        )?))
    }

    fn check_room(&self, bytes: u64) -> io::Result<()> {
        match Space::of(&self.folder) {
            Some(space) if space.free.saturating_sub(space.reserve()) < bytes => {
                Err(io::Error::other("the disk is nearly full"))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_beyond_the_memory_go_to_a_file_without_a_name() {
        let folder = tempfile::tempdir().unwrap();
        let used = Arc::new(AtomicUsize::new(MEMORY / 2 - 3));
        let mut spool = Spool::new(folder.path(), used.clone());
        let contents = [b"one", b"two", b"\0\0\0", b"six"].map(|bytes| bytes.to_vec());
        let pieces = contents.clone().map(|bytes| spool.add(bytes).ok().unwrap());
        assert_eq!(pieces.each_ref().map(|piece| piece.read().unwrap()), contents);
        assert_eq!((spool.end, folder.path().read_dir().unwrap().count()), (6, 0));
        drop(pieces);
        assert_eq!(
            (used.load(Relaxed), spool.file.strong_count()),
            (MEMORY / 2 - 3, 0)
        );
    }
}
