//! Copies changed entries into the spool. This is all that happens in a pause, and it has no access to the repository.

use super::busy_file::{BusyFiles, FileId, Follower, MAX_FILES, MIN_SIZE};
use super::spool::{NotCaptured, Piece, Spool};
use crate::selection::Selection;
use crate::source::{Source, read_piece};
use rustic_core::repofile::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Bounds the memory for metadata.
const MAX_ENTRIES: usize = 50_000;
/// From this size on, a reflink is worth the wait for the file's writeback.
const MIN_REFLINK: u64 = 64 << 20;

/// The selected entries of a folder at their last capture. A selected entry that is missing here did not exist.
#[derive(Default)]
pub(super) struct Captured {
    /// True if these are all entries of the folder.
    pub is_whole: bool,
    /// All names in the folder, if the selection has asked for them.
    pub names: Option<BTreeSet<OsString>>,
    pub entries: BTreeMap<OsString, Box<(Node, Content)>>,
}

/// The content of a captured entry.
pub(super) enum Content {
    Folder(Captured),
    /// Links and devices have no pieces.
    Pieces(Vec<Piece>),
    Reflink(File),
    Patched(FileId),
}

impl Captured {
    /// The number of entries, at any depth.
    pub fn count(&self) -> usize {
        let counts = self.entries.values().map(|entry| match &entry.1 {
            Content::Folder(folder) => 1 + folder.count(),
            _ => 1,
        });
        counts.sum()
    }
}

/// One capture.
pub(super) struct Capture<'a> {
    pub source: &'a mut Source,
    pub busy: &'a mut BusyFiles,
    pub follower: &'a Follower,
    pub spool: &'a mut Spool,
    /// The bytes that may still be copied of files that are not followed yet.
    pub allowance: u64,
    /// The entries in memory.
    pub entries: usize,
}

impl Capture<'_> {
    /// Brings the selected entries up to date. The recursion is no deeper than a path is long.
    pub fn folder(
        &mut self,
        below: &Path,
        selection: &Selection,
        captured: &mut Captured,
    ) -> Result<(), NotCaptured> {
        let watched = self.source.enter(below);
        if selection.is_whole {
            self.entries -= std::mem::take(captured).count();
            captured.is_whole = true;
        } else if selection.has_lost_names {
            let names = self.source.list(below);
            captured.entries.retain(|name, _| names.contains(name));
            captured.names = Some(names);
        }
        for name in self.source.selected(below, selection) {
            let (path, earlier) = (below.join(&name), captured.entries.remove(&name));
            let Some(node) = self.source.visit(&path, watched) else {
                continue;
            };
            self.entries += usize::from(earlier.is_none());
            if self.entries > MAX_ENTRIES {
                return Err(NotCaptured::TooMuch);
            }
            let mut folder = match earlier.map(|entry| entry.1) {
                Some(Content::Folder(folder)) => folder,
                _ => Captured::default(),
            };
            let content = if node.is_dir() {
                self.folder(&path, selection.below(&name), &mut folder)?;
                Some(Content::Folder(folder))
            } else if node.is_file() {
                match self.source.open(&path).map(|file| self.file(file)).transpose() {
                    Err(NotCaptured::Unreadable(error)) => self.source.tolerate(&path, Err(error)),
                    other => other?,
                }
            } else {
                Some(Content::Pieces(Vec::new()))
            };
            if let Some(content) = content {
                captured.entries.insert(name, Box::new((node, content)));
            }
        }
        Ok(())
    }

    fn file(&mut self, file: File) -> Result<Content, NotCaptured> {
        let facts = file.metadata().map_err(NotCaptured::Unreadable)?;
        let (id, size) = ((facts.dev(), facts.ino()), facts.len());
        if self.spool.is_paused
            && size >= MIN_REFLINK
            && self.busy.get(&id).is_none_or(|busy| !busy.is_tracked())
            && let Some(copy) = self.spool.reflink(&file, size)
        {
            return Ok(Content::Reflink(copy));
        }
        if !self.busy.contains_key(&id) {
            self.allowance = self.allowance.checked_sub(size).ok_or(NotCaptured::TooMuch)?;
            if self.spool.is_paused || size < MIN_SIZE || self.busy.len() >= MAX_FILES {
                return self.copy(&file, size).map(Content::Pieces);
            }
        }
        let busy = self
            .busy
            .entry(id)
            .or_insert_with(|| self.follower.follow(file, size));
        busy.capture(self.spool).map(|()| Content::Patched(id))
    }

    fn copy(&mut self, file: &File, size: u64) -> Result<Vec<Piece>, NotCaptured> {
        let (mut pieces, mut at) = (Vec::new(), 0);
        loop {
            let bytes = read_piece(file, &mut at, size).map_err(NotCaptured::Unreadable)?;
            if bytes.is_empty() {
                return Ok(pieces);
            }
            pieces.push(self.spool.add(bytes)?);
        }
    }
}
