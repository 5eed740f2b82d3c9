//! Files to be saved, read by `rustic_core`, which only logs those that can't be read.

use crate::empty_tree::EMPTY_TREE;
use crate::error::{Error, explain};
use crate::metadata::sync;
use crate::problems::Problems;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::NodeType;
use rustic_core::{
    Excludes, LocalSource, LocalSourceFilterOptions, LocalSourceSaveOptions, ReadSource, ReadSourceEntry,
    ReadSourceOpen, RusticError, RusticResult,
};
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;
use std::fs::File;
use std::io::{ErrorKind, Read, Result, Take};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// The kernel's clock for files is no finer.
pub(crate) const TICK: SignedDuration = SignedDuration::from_millis(50);

/// True if a file changed after reading began, or just before. Timestamps in the future come from clock skew and are ignored.
fn is_recent(changed: Timestamp, begun: Timestamp, now: Timestamp) -> bool {
    begun.duration_since(changed) <= TICK && changed <= now
}

/// True if an entry was removed after its folder was read. `rustic_core` gives the cause only as text.
fn is_gone(error: &str) -> bool {
    let mut gone = [Errno::NOENT, Errno::NOTDIR].into_iter();
    gone.any(|errno| error.contains(&std::io::Error::from(errno).to_string()))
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

/// Entries of a folder that have one of some names, and all that is in them.
///
/// A file that was changed just before may change once more without a newer time. Its time of change is that of the reading instead, so the
/// next reading finds that it is another one.
#[derive(Clone)]
pub(crate) struct Source {
    all: Arc<LocalSource>,
    folder: PathBuf,
    opened: Arc<File>,
    names: Vec<String>,
    begun: Timestamp,
    problems: Problems,
    has_collision: Arc<AtomicBool>,
}

impl Source {
    /// Those of `folder`; `problems` gets what can't be read.
    pub fn new(folder: &Path, names: &[String], problems: Problems) -> std::result::Result<Self, Error> {
        let all = walk(folder).map_err(|error| Error::Failed(explain(&error)))?;
        let failed = |error: std::io::Error| Error::Failed(format!("reading {}: {error}", folder.display()));
        // What programs write by way of memory has a newer time only once the card has got what they wrote before.
        sync(folder).map_err(failed)?;
        Ok(Self {
            opened: Arc::new(File::open(folder).map_err(failed)?),
            begun: Timestamp::now(),
            all: Arc::new(all),
            folder: folder.to_owned(),
            names: names.to_vec(),
            problems,
            has_collision: Arc::default(),
        })
    }

    /// True if a file was read that has the same id as an empty folder ([`crate::empty_tree`]).
    pub fn collides_with_empty_tree(&self) -> bool {
        self.has_collision.load(Relaxed)
    }

    /// True if anything has changed since this was made: then what was read meanwhile is of different moments.
    pub fn has_changed(&self) -> bool {
        let mut paths: Vec<PathBuf> = self.names.iter().map(|name| self.folder.join(name)).collect();
        while let Some(path) = paths.pop() {
            // Of what is gone, its folder tells.
            let Ok(meta) = path.symlink_metadata() else {
                continue;
            };
            let part = i32::try_from(meta.ctime_nsec()).unwrap_or_default();
            let changed = Timestamp::new(meta.ctime(), part).unwrap_or(self.begun);
            if is_recent(changed, self.begun, Timestamp::now()) {
                return true;
            }
            if meta.is_dir() {
                let entries = std::fs::read_dir(&path).into_iter().flatten().flatten();
                paths.extend(entries.map(|entry| entry.path()));
            }
        }
        false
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

    fn is_wanted(&self, path: &Path) -> bool {
        let below = path.strip_prefix(&self.folder).ok();
        let name = below.and_then(|below| below.components().next());
        name.is_some_and(|name| {
            self.names
                .iter()
                .any(|wanted| name.as_os_str() == wanted.as_str())
        })
    }
}

fn walk(folder: &Path) -> RusticResult<LocalSource> {
    LocalSource::new(
        LocalSourceSaveOptions::default(),
        &Excludes::default(),
        &LocalSourceFilterOptions::default(),
        &[folder],
    )
}

impl ReadSource for Source {
    type Open = Opening;
    type Iter = Entries;

    fn size(&self) -> RusticResult<Option<u64>> {
        let mut size = 0;
        for path in self.names.iter().map(|name| self.folder.join(name)) {
            if path.exists() {
                size += walk(&path)?.size()?.unwrap_or_default();
            }
        }
        Ok(Some(size))
    }

    fn entries(&self) -> Entries {
        Entries {
            all: self.all.entries(),
            source: self.clone(),
        }
    }
}

/// Entries as they are found.
pub(crate) struct Entries {
    all: <LocalSource as ReadSource>::Iter,
    source: Source,
}

impl Iterator for Entries {
    type Item = RusticResult<ReadSourceEntry<Opening>>;

    fn next(&mut self) -> Option<Self::Item> {
        let source = &self.source;
        loop {
            match self.all.next()? {
                Ok(mut entry) if source.is_wanted(&entry.path) => {
                    let changed = &mut entry.node.meta.ctime;
                    let is_new = |changed| is_recent(changed, source.begun, Timestamp::now());
                    if entry.node.node_type == NodeType::File && changed.is_none_or(is_new) {
                        *changed = Some(source.begun);
                    }
                    let below = entry.path.strip_prefix(&source.folder).unwrap_or(&entry.path);
                    if entry.node.is_file() && entry.node.meta.size == EMPTY_TREE.len() as u64 {
                        source.look_for_collision(below);
                    }
                    let open = entry.open.map(|_| Opening {
                        folder: source.opened.clone(),
                        below: below.to_owned(),
                        size: entry.node.meta.size,
                        path: entry.path.clone(),
                        problems: source.problems.clone(),
                    });
                    return Some(Ok(ReadSourceEntry {
                        path: entry.path,
                        node: entry.node,
                        open,
                    }));
                }
                Ok(_) => {}
                Err(error) => {
                    let text = explain(&error);
                    if !is_gone(&text) {
                        source.problems.note(text);
                    }
                }
            }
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
        Ok(Reading {
            // One that grows is saved as long as it was.
            file: opened?.take(self.size),
            path: self.path,
            problems: self.problems,
        })
    }
}

/// A file that is being read.
pub(crate) struct Reading {
    file: Take<File>,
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
        let text = |errno: Errno| format!("reading a/b: {}", std::io::Error::from(errno));
        assert!(is_gone(&text(Errno::NOENT)));
        for errno in [Errno::MFILE, Errno::NFILE, Errno::NOSPC, Errno::IO] {
            assert!(!is_gone(&text(errno)), "{errno}");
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
