//! Files to be saved, read by `rustic_core`, which only logs those that can't be read.

use crate::empty_tree::EMPTY_TREE;
use crate::error::Error;
use crate::metadata::{self, changed_at, sync};
use crate::problems::Problems;
use crate::selection::Selection;
use crate::watch::{FolderId, Watch};
use fsutil::PIECE;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::Node;
use rustic_core::{ReadSource, ReadSourceEntry, ReadSourceOpen, RusticError, RusticResult};
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;
use std::collections::btree_map;
use std::ffi::OsString;
use std::fs::File;
use std::io::{BufReader, ErrorKind, Read, Result, Take};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The kernel's clock for files is no finer.
pub(crate) const TICK: SignedDuration = SignedDuration::from_millis(50);

/// True if a file changed after reading began, or just before. Timestamps in the future come from clock skew and are ignored.
pub(crate) fn is_recent(changed: Timestamp, begun: Timestamp, now: Timestamp) -> bool {
    begun.duration_since(changed) <= TICK && changed <= now
}

/// Opens a file below a folder; none if it is gone. A program may have put a link or a pipe in its place, or a link in that of a folder above
/// it: what that leads to may be the board's own.
pub(crate) fn open(folder: &File, path: &Path) -> Result<Option<File>> {
    let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NONBLOCK | OFlags::NOFOLLOW;
    let resolve = ResolveFlags::BENEATH | ResolveFlags::NO_SYMLINKS;
    match openat2(folder, path, flags, Mode::empty(), resolve) {
        Ok(file) => {
            let file = File::from(file);
            let is_file = file.metadata()?.is_file();
            Ok(Some(file).filter(|_| is_file))
        }
        Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::NXIO) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Selected entries of a folder.
///
/// A file that was changed just before may change once more without a newer time. Its time of change is that of the reading instead, so the
/// next reading finds that it is another one.
#[derive(Clone)]
pub(crate) struct Source {
    folder: PathBuf,
    opened: Arc<File>,
    selection: Selection,
    begun: Timestamp,
    /// The last time at which the folder's file system was synced.
    pub synced: Timestamp,
    watch: Option<Watch>,
    problems: Problems,
    has_collision: Arc<AtomicBool>,
}

impl Source {
    /// The entries of `folder` with these names; `problems` gets what can't be read.
    pub fn new(folder: &Path, names: &[String], problems: Problems) -> std::result::Result<Self, Error> {
        let failed = |error: std::io::Error| Error::Failed(format!("reading {}: {error}", folder.display()));
        let mut source = Self {
            opened: Arc::new(File::open(folder).map_err(failed)?),
            begun: Timestamp::now(),
            synced: Timestamp::now(),
            folder: folder.to_owned(),
            selection: Selection::whole(names),
            watch: None,
            problems,
            has_collision: Arc::default(),
        };
        source.sync().map_err(failed).map(|()| source)
    }

    /// A write through a mapping gives its file a newer time only if the page was on the card before.
    pub fn sync(&mut self) -> Result<()> {
        let begun = Timestamp::now();
        sync(&self.folder).map(|()| self.synced = begun)
    }

    /// Has a watch follow all that is read.
    pub fn watched_by(self, watch: &Watch) -> Self {
        Self {
            watch: Some(watch.clone()),
            ..self
        }
    }

    /// A later pass over other entries of the same folder.
    pub fn select(&self, selection: Selection) -> Self {
        Self {
            selection,
            begun: Timestamp::now(),
            ..self.clone()
        }
    }

    /// True if a file was read that has the same id as an empty folder ([`crate::empty_tree`]).
    pub fn collides_with_empty_tree(&self) -> bool {
        self.has_collision.load(Relaxed)
    }

    /// True if a selected entry has changed since the last sync, by a look at all of them.
    pub fn has_changed(&self) -> bool {
        let mut changes = self.look().filter_map(|facts| changed_at(&facts));
        changes.any(|changed| is_recent(changed, self.synced, Timestamp::now()))
    }

    /// The facts of all that is below the selected names. Of an entry that is gone, its folder tells.
    fn look(&self) -> impl Iterator<Item = std::fs::Metadata> {
        let mut paths: Vec<PathBuf> = self
            .selection
            .entries
            .keys()
            .map(|name| self.folder.join(name))
            .collect();
        std::iter::from_fn(move || {
            let path = paths.pop()?;
            let facts = path.symlink_metadata().ok();
            if facts.as_ref().is_some_and(std::fs::Metadata::is_dir) {
                let entries = std::fs::read_dir(&path).into_iter().flatten().flatten();
                paths.extend(entries.map(|entry| entry.path()));
            }
            Some(facts)
        })
        .flatten()
    }

    fn look_for_collision(&self, path: &Path) {
        let mut content = [0; EMPTY_TREE.len()];
        if let Ok(Some(mut file)) = open(&self.opened, path)
            && file.read_exact(&mut content).is_ok()
            && content == EMPTY_TREE
        {
            self.has_collision.store(true, Relaxed);
        }
    }

    /// Notes an error, unless the entry was merely removed after its folder was listed.
    fn tolerate<T>(&self, below: &Path, result: Result<T>) -> Option<T> {
        let note = |error: &std::io::Error| {
            if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) {
                self.problems
                    .note(format!("{}: {error}", self.folder.join(below).display()));
            }
        };
        result.inspect_err(note).ok()
    }

    /// Lists what is selected of a folder.
    fn enter(&self, below: PathBuf, mut selection: Selection) -> Level {
        let id = self.watch.as_ref().and_then(|watch| watch.add_folder(&below));
        if selection.is_whole {
            let listed = self.tolerate(&below, std::fs::read_dir(self.folder.join(&below)));
            let entries = listed
                .into_iter()
                .flatten()
                .map_while(|entry| self.tolerate(&below, entry));
            let whole = entries.map(|entry| (entry.file_name(), selection.clone()));
            selection.entries = whole.collect();
        }
        Level {
            below,
            id,
            entries: selection.entries.into_iter(),
        }
    }

    fn entry(&self, below: &Path, mut node: Node) -> ReadSourceEntry<Opening> {
        let is_new = |changed| is_recent(changed, self.synced, Timestamp::now());
        if node.is_file() && node.meta.ctime.is_none_or(is_new) {
            node.meta.ctime = Some(self.begun);
        }
        if node.is_file() && node.meta.size == EMPTY_TREE.len() as u64 {
            self.look_for_collision(below);
        }
        let path = self.folder.join(below);
        let open = Some(Opening {
            folder: self.opened.clone(),
            below: below.to_owned(),
            size: node.meta.size,
            path: path.clone(),
            problems: self.problems.clone(),
        });
        ReadSourceEntry { path, node, open }
    }
}

impl ReadSource for Source {
    type Open = Opening;
    type Iter = Entries;

    fn size(&self) -> RusticResult<Option<u64>> {
        let sizes = self
            .look()
            .filter(std::fs::Metadata::is_file)
            .map(|facts| facts.len());
        Ok(Some(sizes.fold(0, u64::saturating_add)))
    }

    fn entries(&self) -> Entries {
        Entries {
            levels: vec![self.enter(PathBuf::new(), self.selection.clone())],
            source: self.clone(),
        }
    }
}

/// A folder whose entries are being read.
struct Level {
    below: PathBuf,
    id: Option<FolderId>,
    entries: btree_map::IntoIter<OsString, Selection>,
}

/// The entries in the order of restic's trees, each folder before its content.
pub(crate) struct Entries {
    levels: Vec<Level>,
    source: Source,
}

impl Iterator for Entries {
    type Item = RusticResult<ReadSourceEntry<Opening>>;

    fn next(&mut self) -> Option<Self::Item> {
        let source = &self.source;
        loop {
            let level = self.levels.last_mut()?;
            let Some((name, selection)) = level.entries.next() else {
                self.levels.pop();
                continue;
            };
            let (below, id) = (level.below.join(name), level.id);
            let Some(node) = source.tolerate(&below, metadata::read(&source.folder.join(&below))) else {
                continue;
            };
            if node.is_dir() {
                self.levels.push(source.enter(below.clone(), selection));
            } else if let Some((watch, folder)) = source.watch.as_ref().zip(id) {
                watch.add_file(node.meta.inode, folder);
            }
            return Some(Ok(source.entry(&below, node)));
        }
    }
}

/// A file that is to be opened.
pub(crate) struct Opening {
    folder: Arc<File>,
    /// Its path below the folder.
    below: PathBuf,
    size: u64,
    path: PathBuf,
    problems: Problems,
}

impl ReadSourceOpen for Opening {
    type Reader = Reading;

    fn open(self) -> RusticResult<Reading> {
        let opened = open(&self.folder, &self.below).inspect_err(|error| {
            self.problems.note(format!("{}: {error}", self.path.display()));
        });
        // One that is gone by now is left out, like those that went before.
        let opened = opened.and_then(|file| file.ok_or_else(|| ErrorKind::NotFound.into()));
        let opened = opened.map_err(|error| {
            RusticError::with_source(
                rustic_core::ErrorKind::InputOutput,
                "opening a file failed",
                error,
            )
        });
        // `rustic_core` reads 4 KiB at a time.
        let buffer = usize::try_from(self.size).map_or(PIECE, |size| size.min(PIECE));
        Ok(Reading {
            // One that grows is saved as long as it was.
            file: BufReader::with_capacity(buffer, opened?.take(self.size)),
            path: self.path,
            problems: self.problems,
        })
    }
}

/// A file that is being read.
pub(crate) struct Reading {
    file: BufReader<Take<File>>,
    path: PathBuf,
    problems: Problems,
}

impl Read for Reading {
    fn read(&mut self, bytes: &mut [u8]) -> Result<usize> {
        self.file.read(bytes).inspect_err(|error| {
            if error.kind() != ErrorKind::Interrupted {
                self.problems.note(format!("{}: {error}", self.path.display()));
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustix::fs::{CWD, FileType, mknodat};
    use std::os::unix::fs::symlink;

    #[test]
    fn files_of_a_clock_that_was_ahead_are_not_read_again_for_ever() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap();
        let (begun, now) = (at("2026-06-01T03:00:00Z"), at("2026-06-01T03:05:00Z"));
        for (changed, expected) in [
            ("2026-06-01T02:59:59Z", false),
            ("2026-06-01T02:59:59.99Z", true),
            ("2026-06-01T03:04:00Z", true),
            ("2027-06-01T03:04:00Z", false),
        ] {
            assert_eq!(is_recent(at(changed), begun, now), expected, "{changed}");
        }
    }

    #[test]
    fn only_removed_entries_are_left_out_silently() {
        let dir = tempfile::tempdir().unwrap();
        let is_gone = |errno: Errno| {
            let source = Source::new(dir.path(), &[], Problems::default()).unwrap();
            source.tolerate::<()>(Path::new("a/b"), Err(errno.into()));
            source.problems.lines().is_empty()
        };
        assert!(is_gone(Errno::NOENT));
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOSPC, Errno::IO] {
            assert!(!is_gone(errno), "{errno}");
        }
    }

    #[test]
    fn what_has_taken_the_place_of_a_file_is_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let at = |path: &str| dir.path().join(path);
        for folder in ["volume", "board"] {
            std::fs::create_dir(at(folder)).unwrap();
            std::fs::write(at(folder).join("file"), folder).unwrap();
        }
        symlink(at("board/file"), at("volume/link")).unwrap();
        symlink(at("board"), at("volume/folder")).unwrap();
        mknodat(CWD, at("volume/pipe"), FileType::Fifo, 0o600.into(), 0).unwrap();
        let volume = File::open(at("volume")).unwrap();
        for (path, is_read) in [
            ("file", true),
            ("link", false),
            ("folder/file", false),
            ("pipe", false),
            ("none", false),
        ] {
            let opened = open(&volume, Path::new(path)).unwrap();
            assert_eq!(opened.is_some(), is_read, "{path}");
        }
    }
}
