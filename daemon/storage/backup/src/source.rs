//! The files that are saved or copied: listing them, reading them, and finding changes by their times.

use crate::error::Error;
use crate::metadata::{self, changed_at, sync};
use crate::problems::Problems;
use crate::selection::Selection;
use crate::watch::{FolderId, MAX_CHANGES, Watch};
use fsutil::PIECE;
use model::Exclusions;
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::repofile::Node;
use rustix::fs::{Mode, OFlags, ResolveFlags, openat2};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{ErrorKind, Result};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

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
            Ok(is_file.then_some(file))
        }
        Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP | Errno::NXIO) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Reads until the block is full, or the file ends.
pub(crate) fn read_at(file: &File, block: &mut [u8], at: u64) -> Result<usize> {
    let mut length = 0;
    while length < block.len() {
        match file.read_at(&mut block[length..], at + length as u64) {
            Ok(0) => break,
            Ok(more) => length += more,
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(length)
}

/// Reads a short range, as far as the file has it.
pub(crate) fn read_range(file: &File, range: Range<u64>) -> Result<Vec<u8>> {
    let mut bytes = vec![0; range.end.saturating_sub(range.start) as usize];
    let length = read_at(file, &mut bytes, range.start)?;
    bytes.truncate(length);
    Ok(bytes)
}

/// Reads the next piece before `end`, and advances `at`.
pub(crate) fn read_piece(file: &File, at: &mut u64, end: u64) -> Result<Vec<u8>> {
    let bytes = read_range(file, *at..end.min(*at + PIECE as u64))?;
    *at += bytes.len() as u64;
    Ok(bytes)
}

fn has_changed_since(facts: &Metadata, since: Timestamp) -> bool {
    changed_at(facts).is_none_or(|changed| is_recent(changed, since, Timestamp::now()))
}

/// Some entries of a folder, with all that is in them. Paths are relative to that folder.
pub(crate) struct Source {
    folder: PathBuf,
    opened: File,
    names: BTreeSet<OsString>,
    excluded: Exclusions,
    /// The start of the current pass.
    pub begun: Timestamp,
    /// The last time at which the file systems were synced.
    pub synced: Timestamp,
    watch: Option<Watch>,
    /// The inodes of the visited folders, by the hashes of their paths. The files in a moved folder keep their times.
    inodes: BTreeMap<u64, u64>,
    hasher: RandomState,
    problems: Problems,
}

impl Source {
    /// The entries of `folder` with these names; `problems` gets what can't be read.
    pub fn new(folder: &Path, names: &[String], problems: Problems) -> std::result::Result<Self, Error> {
        let failed = |error: std::io::Error| Error::Failed(format!("reading {}: {error}", folder.display()));
        let mut source = Self {
            opened: File::open(folder).map_err(failed)?,
            begun: Timestamp::now(),
            synced: Timestamp::now(),
            folder: folder.to_owned(),
            names: names.iter().map(OsString::from).collect(),
            excluded: Exclusions::default(),
            watch: None,
            inodes: BTreeMap::new(),
            hasher: RandomState::new(),
            problems,
        };
        source.sync().map_err(failed).map(|()| source)
    }

    /// Leaves paths out, and has a watch follow all that is visited.
    pub fn for_backup(self, watch: &Watch, excluded: &Exclusions) -> Self {
        Self {
            watch: Some(watch.clone()),
            excluded: excluded.clone(),
            ..self
        }
    }

    /// A write through a mapping gives its file a newer time only if the page was on the card before.
    pub fn sync(&mut self) -> Result<()> {
        let begun = Timestamp::now();
        self.write_back().map(|()| self.synced = begun)
    }

    /// Syncs without advancing the time from which changes are searched.
    pub fn write_back(&self) -> Result<()> {
        let device = self.opened.metadata()?.dev();
        for path in self.names.iter().map(|name| self.folder.join(name)) {
            if path
                .symlink_metadata()
                .is_ok_and(|facts| facts.is_dir() && facts.dev() != device)
            {
                sync(&path)?;
            }
        }
        sync(&self.folder)
    }

    /// Notes a problem with an entry.
    pub fn note(&self, below: &Path, problem: impl std::fmt::Display) {
        self.problems
            .note(format!("{}: {problem}", self.folder.join(below).display()));
    }

    /// Notes an error, unless the entry was merely removed after its folder was listed.
    pub fn tolerate<T>(&self, below: &Path, result: Result<T>) -> Option<T> {
        let note = |error: &std::io::Error| {
            if !matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) {
                self.note(below, error);
            }
        };
        result.inspect_err(note).ok()
    }

    /// Has the watch follow a folder, before the folder is listed.
    pub fn enter(&self, below: &Path) -> Option<FolderId> {
        self.watch.as_ref()?.add_folder(below)
    }

    /// The names in a folder, in the order of restic's trees.
    pub fn list(&self, below: &Path) -> BTreeSet<OsString> {
        if below.as_os_str().is_empty() {
            return self.names.clone();
        }
        let listed = self.tolerate(below, std::fs::read_dir(self.folder.join(below)));
        let entries = listed
            .into_iter()
            .flatten()
            .map_while(|entry| self.tolerate(below, entry));
        entries.map(|entry| entry.file_name()).collect()
    }

    /// The selected names in a folder.
    pub fn selected(&self, below: &Path, selection: &Selection) -> BTreeSet<OsString> {
        match selection.is_whole {
            true => self.list(below),
            false => selection.entries.keys().cloned().collect(),
        }
    }

    /// An entry's full path, unless the entry is excluded.
    fn included(&self, below: &Path) -> Option<PathBuf> {
        (!self.excluded.excludes(below)).then(|| self.folder.join(below))
    }

    fn facts(&self, below: &Path) -> Option<Metadata> {
        self.included(below)?.symlink_metadata().ok()
    }

    /// Describes an entry; none if it is gone, excluded or unreadable.
    ///
    /// A file that was changed just before may change again without a newer time. Its node gets the time of the pass instead, so the
    /// next pass reads the file again.
    fn node(&self, below: &Path) -> Option<Node> {
        let mut node = self.tolerate(below, metadata::read(&self.included(below)?))?;
        let is_new = |changed| is_recent(changed, self.synced, Timestamp::now());
        if node.is_file() && node.meta.ctime.is_none_or(is_new) {
            node.meta.ctime = Some(self.begun);
        }
        Some(node)
    }

    /// Describes an entry of an [entered](Self::enter) folder, and remembers it for the search for changes.
    pub fn visit(&mut self, below: &Path, folder: Option<FolderId>) -> Option<Node> {
        let Some(node) = self.node(below) else {
            self.inodes.remove(&self.hasher.hash_one(below));
            return None;
        };
        if node.is_dir() {
            self.inodes.insert(self.hasher.hash_one(below), node.meta.inode);
        } else {
            self.watch_file(node.meta.inode, folder);
        }
        Some(node)
    }

    fn watch_file(&self, inode: u64, folder: Option<FolderId>) {
        if let Some((watch, folder)) = self.watch.as_ref().zip(folder) {
            watch.add_file(inode, folder);
        }
    }

    /// Opens a file; none if it is gone or unreadable.
    pub fn open(&self, below: &Path) -> Option<File> {
        self.tolerate(below, open(&self.opened, below)).flatten()
    }

    /// All entries in the order of restic's trees, each folder before its content.
    pub fn entries(&self) -> impl Iterator<Item = (PathBuf, Node)> {
        let mut paths: Vec<PathBuf> = self.names.iter().rev().map(PathBuf::from).collect();
        std::iter::from_fn(move || {
            let path = paths.pop()?;
            let node = self.node(&path);
            if node.as_ref().is_some_and(Node::is_dir) {
                paths.extend(self.list(&path).iter().rev().map(|name| path.join(name)));
            }
            Some(node.map(|node| (path, node)))
        })
        .flatten()
    }

    /// The size of all files.
    pub fn size(&self) -> u64 {
        let (mut paths, mut size) = (Vec::from_iter(self.names.iter().map(PathBuf::from)), 0_u64);
        while let Some(path) = paths.pop() {
            match self.facts(&path) {
                Some(facts) if facts.is_file() => size = size.saturating_add(facts.len()),
                Some(facts) if facts.is_dir() => {
                    let entries = std::fs::read_dir(self.folder.join(&path))
                        .into_iter()
                        .flatten()
                        .flatten();
                    paths.extend(entries.map(|entry| path.join(entry.file_name())));
                }
                _ => {}
            }
        }
        size
    }

    /// True if a selected entry has changed. A removal changes the entry's folder.
    pub fn has_changed(&self, below: &Path, selection: &Selection, since: Timestamp) -> bool {
        self.selected(below, selection).into_iter().any(|name| {
            let path = below.join(&name);
            self.facts(&path).is_some_and(|facts| {
                has_changed_since(&facts, since)
                    || facts.is_dir() && self.has_changed(&path, selection.below(&name), since)
            })
        })
    }

    /// Finds changes without the watch's events, by the times of all entries. Selects everything if the changes are too many.
    pub fn find_changes(&mut self, since: Timestamp) -> Selection {
        // Folders that are gone are forgotten: a new folder may get both the name and the inode.
        let (mut known, mut allowed) = (std::mem::take(&mut self.inodes), MAX_CHANGES);
        self.changes_in(Path::new(""), since, &mut known, &mut allowed)
            .unwrap_or_else(|| Selection::all().clone())
    }

    fn changes_in(
        &mut self,
        below: &Path,
        since: Timestamp,
        known: &mut BTreeMap<u64, u64>,
        allowed: &mut usize,
    ) -> Option<Selection> {
        let (watched, mut selection) = (self.enter(below), Selection::default());
        for name in self.list(below) {
            let path = below.join(&name);
            let key = self.hasher.hash_one(path.as_path());
            let inode = known.remove(&key);
            let inner = match self.facts(&path) {
                None => (!self.excluded.excludes(&path)).then(|| Selection::all().clone()),
                Some(facts) if !facts.is_dir() => {
                    self.watch_file(facts.ino(), watched);
                    has_changed_since(&facts, since).then(Selection::default)
                }
                Some(facts) if inode == Some(facts.ino()) => {
                    self.inodes.insert(key, facts.ino());
                    let mut inner = self.changes_in(&path, since, known, allowed)?;
                    // After the listing, so that a removal just before the listing is noticed.
                    inner.has_lost_names = self
                        .facts(&path)
                        .is_none_or(|facts| has_changed_since(&facts, since));
                    (!inner.is_empty()).then_some(inner)
                }
                Some(_) => Some(Selection::all().clone()),
            };
            if let Some(inner) = inner {
                *allowed = allowed.checked_sub(1)?;
                selection.entries.insert(name, inner);
            }
        }
        Some(selection)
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
