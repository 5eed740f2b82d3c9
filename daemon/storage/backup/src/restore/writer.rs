//! Writes the entries of a snapshot.

use super::Restored;
use super::steps::{Draft, Step};
use crate::error::Error;
use crate::metadata;
use crate::problems::Problems;
use crate::progress::Counter;
use crate::target::Target;
use bytes::Bytes;
use fsutil::root::Root;
use fsutil::space::Space;
use fsutil::writeback::Writeback;
use rustic_core::RusticProgress as _;
use rustic_core::repofile::Metadata;
use rustix::fs::{Mode, OFlags};
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// A run of this many zeros becomes a hole in the file.
pub(super) const HOLE: usize = 4096;
/// The bytes written between two checks of free space.
const CHECK_INTERVAL: u64 = 16 << 20;
/// Lost files that a restore lists by name.
pub(super) const MAX_LOST: usize = 200;

/// The folder of a restore.
pub(super) struct Writer<'a> {
    root: Root,
    room: Room<'a>,
    writeback: Writeback,
    counter: &'a Counter,
    /// The file that has parts left.
    open: Option<OpenFile>,
    problems: Problems,
    lost: Problems,
}

struct OpenFile {
    target: Target,
    /// Its place until it is complete, if that is not its target.
    draft: Option<PathBuf>,
    file: File,
    length: u64,
    has_holes: bool,
    /// False if a part is lost.
    is_whole: bool,
}

impl<'a> Writer<'a> {
    /// `reserve`: the bytes of the disk that must stay free.
    pub fn new(folder: &'a Path, reserve: u64, counter: &'a Counter) -> Result<Self, Error> {
        let failed = |error: io::Error| writing(folder, &error);
        Ok(Self {
            root: Root::at(folder).map_err(failed)?,
            room: Room::of(folder, reserve),
            writeback: Writeback::of(folder).map_err(failed)?,
            counter,
            open: None,
            problems: Problems::default(),
            lost: Problems::up_to(MAX_LOST),
        })
    }

    /// Takes a step. `data` is its blob, unless that is lost.
    pub fn take(&mut self, step: Step, data: Option<Bytes>) -> Result<(), Error> {
        match step {
            Step::Enter(path) => {
                fs::create_dir(&self.target(&path)?.path).map_err(|error| writing(&path, &error))
            }
            Step::Leave(path, meta) => self.leave(&self.target(&path)?, &meta),
            Step::Lost { name, .. } => {
                self.lost.note(name);
                Ok(())
            }
            Step::Special(path, node) => {
                let target = self.target(&path)?;
                metadata::create_special(&target.path, &node.node_type)
                    .map_err(|error| writing(&path, &error))?;
                metadata::set(&target, &node.meta, node.is_symlink(), &self.problems)
                    .map_err(|error| setting(&target, &error))
            }
            Step::Link { path, first } => self.link(&path, &first),
            Step::Part {
                path,
                draft,
                blob,
                last,
            } => {
                let mut open = self.open.take().map_or_else(|| self.create(&path, draft), Ok)?;
                open.is_whole &= blob.is_none() || data.is_some();
                self.append(&mut open, &data.unwrap_or_default())
                    .map_err(|error| writing(&path, &error))?;
                match last {
                    Some(meta) => return self.close(&open, &meta),
                    None => self.open = Some(open),
                }
                Ok(())
            }
        }
    }

    /// Waits until everything is on the disk.
    pub fn finish(self) -> Result<Restored, Error> {
        self.writeback
            .finish()
            .map_err(|error| writing(self.room.folder, &error))?;
        Ok(Restored {
            rescued: Vec::new(),
            problems: self.problems.lines(),
            lost: self.lost.lines(),
        })
    }

    fn target(&self, path: &Path) -> Result<Target, Error> {
        Target::of(&self.root, path).map_err(|error| writing(path, &error))
    }

    fn leave(&self, target: &Target, meta: &Metadata) -> Result<(), Error> {
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let folder = rustix::fs::open(&target.path, flags, Mode::empty())
            .map_err(|error| writing(&target.name, &error))?;
        metadata::set_open(&File::from(folder), target, meta, &self.problems)
            .map_err(|error| setting(target, &error))
    }

    fn link(&self, path: &Path, first: &Path) -> Result<(), Error> {
        match fs::hard_link(&self.target(first)?.path, &self.target(path)?.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                self.lost.note(path.display().to_string());
                Ok(())
            }
            linked => linked.map_err(|error| writing(path, &error)),
        }
    }

    fn create(&self, path: &Path, draft: Option<Draft>) -> Result<OpenFile, Error> {
        let (target, mut options) = (self.target(path)?, OpenOptions::new());
        options.write(true).mode(0o600);
        let length = draft.as_ref().map_or(0, |draft| draft.length);
        let file = match &draft {
            // Holes are not written, so nothing may follow the verified bytes.
            Some(draft) => {
                let file = options.create(true).truncate(false).open(&draft.path);
                file.and_then(|file| file.set_len(length).map(|()| file))
            }
            None => options.create_new(true).open(&target.path),
        };
        Ok(OpenFile {
            file: file.map_err(|error| writing(path, &error))?,
            target,
            draft: draft.map(|draft| draft.path),
            length,
            has_holes: false,
            is_whole: true,
        })
    }

    /// Writes a part, with holes where it has only zeros.
    fn append(&mut self, open: &mut OpenFile, data: &[u8]) -> io::Result<()> {
        let mut at = 0;
        while at < data.len() {
            let blocks = data[at..].chunks(HOLE).take_while(|block| *block != [0; HOLE]);
            let length: usize = blocks.map(<[u8]>::len).sum();
            self.room.take(length)?;
            open.file
                .write_all_at(&data[at..at + length], open.length + at as u64)?;
            self.writeback.wrote(length as u64);
            open.has_holes |= at + length < data.len();
            at += length + HOLE;
        }
        open.length += data.len() as u64;
        self.counter.inc(data.len() as u64);
        Ok(())
    }

    fn close(&self, open: &OpenFile, meta: &Metadata) -> Result<(), Error> {
        let failed = |error: io::Error| writing(&open.target.name, &error);
        if !open.is_whole {
            self.lost.note(open.target.name.display().to_string());
            return fs::remove_file(open.draft.as_ref().unwrap_or(&open.target.path)).map_err(failed);
        }
        // The end may be a hole.
        if open.has_holes {
            open.file.set_len(open.length).map_err(failed)?;
        }
        if let Some(draft) = &open.draft {
            fs::rename(draft, &open.target.path).map_err(failed)?;
        }
        metadata::set_open(&open.file, &open.target, meta, &self.problems)
            .map_err(|error| setting(&open.target, &error))
    }
}

pub(super) fn writing(place: &Path, error: &dyn std::fmt::Display) -> Error {
    Error::Failed(format!("writing {}: {error}", place.display()))
}

fn setting(target: &Target, error: &io::Error) -> Error {
    Error::Failed(format!(
        "setting owner, mode and times of {}: {error}",
        target.name.display()
    ))
}

/// The room on a disk. A snapshot doesn't say how much of it its files take: they may have holes.
struct Room<'a> {
    folder: &'a Path,
    /// The bytes that stay free.
    reserve: u64,
    /// Bytes until the next look.
    unchecked: u64,
}

impl<'a> Room<'a> {
    fn of(folder: &'a Path, reserve: u64) -> Self {
        Self {
            folder,
            reserve,
            unchecked: 0,
        }
    }

    /// Refuses to write so many bytes if the disk is as full as it may get.
    fn take(&mut self, bytes: usize) -> io::Result<()> {
        let bytes = bytes as u64;
        if bytes <= self.unchecked {
            self.unchecked -= bytes;
            return Ok(());
        }
        self.unchecked = CHECK_INTERVAL;
        if Space::of(self.folder).is_some_and(|space| space.free < self.reserve) {
            let text = format!(
                "there is no room for the whole backup: {} MB of the disk must stay free",
                self.reserve.div_ceil(1_000_000)
            );
            return Err(io::Error::new(io::ErrorKind::StorageFull, text));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_volume_leaves_room_for_others() {
        let folder = tempfile::tempdir().unwrap();
        let refused = Room::of(folder.path(), u64::MAX).take(1).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::StorageFull);
        let mut room = Room::of(folder.path(), 0);
        room.take(1).unwrap();
        assert_eq!(room.unchecked, CHECK_INTERVAL);
        room.take(HOLE).unwrap();
        assert_eq!(room.unchecked, CHECK_INTERVAL - HOLE as u64);
    }
}
