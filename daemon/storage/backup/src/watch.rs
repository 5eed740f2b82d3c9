//! The changes in a folder since its last pass, so that the next pass need not look at all files.
//!
//! fanotify or inotify reports most changes by name. That misses writes through mappings, by asynchronous I/O, and through a file's other
//! names. Such a file is still open, or has an event, so its inode is known; its names are found by the folders in which a pass saw that inode.
//! Only inotify can't tell the inode of a name that is gone, and then each file's time of change is checked.

mod fanotify;
mod folders;
mod inodes;
mod inotify;
#[cfg(test)]
mod tests;

use crate::metadata::changed_at;
use crate::selection::Selection;
use crate::source::is_recent;
use fanotify::Fanotify;
use folders::Folders;
use inodes::Inodes;
use inotify::Inotify;
use model::Exclusions;
use parking_lot::Mutex;
use rustic_core::jiff::Timestamp;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// With more changed entries, the next pass looks at all files.
pub(crate) const MAX_CHANGES: usize = 50_000;
/// A volume with more files is not watched. A file takes 8 bytes of memory.
const MAX_FILES: usize = 2_000_000;
/// The kernel's queue takes 16,384 events.
const DRAIN_INTERVAL: Duration = Duration::from_millis(50);

/// The ID of a watched folder.
pub(crate) type FolderId = u32;
/// How events name a folder: a hash of fanotify's handle, or the number of inotify's watch.
type FolderKey = u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    /// The file was open for writing. Its time of change tells whether it was written.
    Possible,
    /// The entry itself.
    Entry,
    /// The entry and all below it: a folder was created, removed or renamed.
    Whole,
}

/// How to learn the inode behind a changed name, which may be one of several hard links.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    /// It has an [`Event::File`].
    Reported,
    /// The name leads to it, unless the name is gone.
    ByName,
    /// The name was removed or replaced, or is a new folder in which links may have come and gone.
    Unknown,
}

enum Event<'n> {
    Lost,
    /// An entry of a folder has changed.
    Name {
        folder: FolderKey,
        name: &'n OsStr,
        change: Change,
        identity: Identity,
    },
    /// A folder's own attributes have changed.
    Folder(FolderKey),
    /// The file with this lower half of an inode may have changed, through any name.
    File(u32),
}

/// What has changed.
pub(crate) enum Changes {
    /// Events were lost, or the folder is not watched.
    Unknown,
    /// These entries and no others.
    Known(Selection),
}

/// The watch of a folder.
#[derive(Clone)]
pub(crate) struct Watch(Arc<Mutex<State>>);

struct State {
    root: PathBuf,
    /// The root's entries that matter.
    names: Vec<String>,
    excluded: Exclusions,
    /// None once a limit is reached.
    notifiers: Option<Notifiers>,
    /// The paths of the folders, below the root.
    folders: Folders,
    /// The lower half of each file's inode, with its folder.
    files: Vec<(u32, FolderId)>,
    pending: Pending,
    has_lost_events: bool,
}

/// What events have reported since the last take.
#[derive(Default)]
struct Pending {
    entries: BTreeMap<PathBuf, (Change, Identity)>,
    inodes: Inodes,
    /// Changed folders that were not added yet. A pass reads a folder's attributes before it adds the folder.
    /// The set has a fixed size, because the folders of all other programs on the file system end up here too.
    unknown_folders: Inodes,
}

#[derive(Default)]
struct Notifiers {
    fanotify: Fanotify,
    /// For the folders that fanotify can't watch.
    inotify: Option<Inotify>,
}

impl Notifiers {
    fn add(&mut self, path: &Path) -> Result<FolderKey, Errno> {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let folder = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        if let Some(key) = self.fanotify.add(&folder) {
            return Ok(key);
        }
        self.inotify = self.inotify.take().or_else(Inotify::new);
        self.inotify.as_mut().ok_or(Errno::NOSPC)?.add(path)
    }
}

#[allow(
    clippy::cast_possible_truncation,
    reason = "a collision only costs the listing of a folder"
)]
fn short(inode: u64) -> u32 {
    inode as u32
}

impl Watch {
    /// Begins to watch these entries of a folder. Passes add the folders below them.
    pub fn new(root: &Path, names: &[String], excluded: &Exclusions) -> Self {
        let state = Arc::new(Mutex::new(State {
            root: root.to_owned(),
            names: names.to_vec(),
            excluded: excluded.clone(),
            notifiers: Some(Notifiers::default()),
            folders: Folders::default(),
            files: Vec::new(),
            pending: Pending::default(),
            has_lost_events: false,
        }));
        let weak = Arc::downgrade(&state);
        // Without the thread, a busy volume overflows the queue, which is noticed.
        let _ = std::thread::Builder::new().spawn(move || {
            // The job's other threads must not starve this thread.
            let _ = rustix::process::setpriority_process(None, 0);
            while weak.upgrade().map(|state| state.lock().drain()).is_some() {
                std::thread::park_timeout(DRAIN_INTERVAL);
            }
        });
        Self(state)
    }

    /// Watches a folder below the root. A pass calls this before it lists the folder.
    pub fn add_folder(&self, below: &Path) -> Option<FolderId> {
        let mut state = self.0.lock();
        let path = state.root.join(below);
        let id = match state.notifiers.as_mut()?.add(&path) {
            Ok(key) => {
                if state.pending.unknown_folders.may_contain(key) && state.folders.id(key).is_none() {
                    state.note_entry(below.to_owned(), Change::Entry, Identity::Reported);
                }
                state.folders.add(key, below)
            }
            // Its parent has an event for that.
            Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => return None,
            Err(_) => None,
        };
        if id.is_none() {
            state.give_up();
        }
        id
    }

    /// Notes the folder in which a pass has seen a file.
    pub fn add_file(&self, inode: u64, folder: FolderId) {
        let mut state = self.0.lock();
        match state.files.len() < MAX_FILES && state.notifiers.is_some() {
            true => state.files.push((short(inode), folder)),
            false => state.give_up(),
        }
    }

    /// Forgets all that is known, before a pass over all files.
    pub fn reset(&self) {
        let mut state = self.0.lock();
        state.drain();
        (state.files, state.pending, state.has_lost_events) = (Vec::new(), Pending::default(), false);
    }

    /// The changes that no pass has taken. `open`: the inodes that processes may be writing; those changed after `since` count.
    pub fn peek(&self, open: &HashSet<u64>, since: Timestamp) -> Changes {
        let mut state = self.0.lock();
        state.drain();
        state.select(open, since)
    }

    /// The same, for a pass that reads them.
    pub fn take(&self, open: &HashSet<u64>, since: Timestamp) -> Changes {
        let mut state = self.0.lock();
        state.drain();
        let changes = state.select(open, since);
        state.pending = Pending::default();
        changes
    }
}

impl State {
    fn give_up(&mut self) {
        (self.notifiers, self.folders, self.files) = (None, Folders::default(), Vec::new());
    }

    fn matters(&self, path: &Path) -> bool {
        self.names.iter().any(|name| path.starts_with(name)) && !self.excluded.excludes(path)
    }

    fn drain(&mut self) {
        let Some(notifiers) = self.notifiers.take() else {
            return;
        };
        let mut note = |event: Event<'_>| self.note(event);
        notifiers.fanotify.drain(&mut note);
        if let Some(inotify) = &notifiers.inotify {
            inotify.drain(&mut note);
        }
        self.notifiers = Some(notifiers);
    }

    fn note(&mut self, event: Event<'_>) {
        let is_full = self.pending.entries.len() >= MAX_CHANGES;
        match event {
            Event::File(inode) => self.pending.inodes.add(inode.into()),
            Event::Name {
                folder,
                name,
                change,
                identity,
            } if !is_full => {
                if let Some(id) = self.folders.id(folder) {
                    self.note_entry(self.folders.path(id).join(name), change, identity);
                }
            }
            Event::Folder(folder) if !is_full => match self.folders.id(folder) {
                Some(id) => self.note_entry(self.folders.path(id), Change::Entry, Identity::Reported),
                None => self.pending.unknown_folders.add(folder),
            },
            _ => self.has_lost_events = true,
        }
    }

    fn note_entry(&mut self, path: PathBuf, change: Change, identity: Identity) {
        if self.matters(&path) {
            let known = self.pending.entries.entry(path).or_insert((change, identity));
            *known = (change.max(known.0), identity.max(known.1));
        }
    }

    fn select(&self, open: &HashSet<u64>, since: Timestamp) -> Changes {
        if self.notifiers.is_none() || self.has_lost_events {
            return Changes::Unknown;
        }
        let is_written = |facts: &std::fs::Metadata| {
            changed_at(facts).is_none_or(|at| is_recent(at, since, Timestamp::now()))
        };
        let (mut selection, mut inodes) = (Selection::default(), self.pending.inodes.clone());
        open.iter().for_each(|inode| inodes.add(*inode));
        let mut suspects_all = false;
        for (path, &(change, identity)) in &self.pending.entries {
            let facts = self.root.join(path).symlink_metadata().ok();
            if change > Change::Possible || facts.as_ref().is_some_and(is_written) {
                selection.add(path, change == Change::Whole);
            }
            match (identity, facts) {
                (Identity::Unknown, _) | (Identity::ByName, None) => suspects_all = true,
                (_, Some(facts)) if facts.is_file() && facts.nlink() > 1 => inodes.add(facts.ino()),
                _ => {}
            }
        }
        let is_suspect = |inode: u64| suspects_all || inodes.may_contain(inode);
        let suspects = self
            .files
            .iter()
            .filter(|(inode, _)| is_suspect(u64::from(*inode)));
        for id in suspects.map(|(_, folder)| *folder).collect::<BTreeSet<_>>() {
            let folder = self.folders.path(id);
            let entries = std::fs::read_dir(self.root.join(&folder))
                .into_iter()
                .flatten()
                .flatten();
            for entry in entries.filter(|entry| is_suspect(entry.ino())) {
                let path = folder.join(entry.file_name());
                if entry
                    .metadata()
                    .is_ok_and(|facts| !facts.is_dir() && is_written(&facts))
                    && self.matters(&path)
                {
                    selection.add(&path, false);
                }
            }
        }
        Changes::Known(selection)
    }
}
