//! The changes in a folder since its last pass, so that the next pass need not look at all files.
//!
//! inotify reports most changes. It misses writes through mappings, by asynchronous I/O, and through a file's other names. Such a file
//! is still open, or has an event for being closed, so its inode is known; its names are found by the folders in which a pass saw that inode.

use crate::metadata::changed_at;
use crate::selection::Selection;
use crate::source::is_recent;
use parking_lot::Mutex;
use rustic_core::jiff::Timestamp;
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::ffi::OsStr;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// With more changed entries, the next pass looks at all files.
pub(crate) const MAX_CHANGES: usize = 50_000;
/// A volume with more files or folders is not watched. A file takes 8 bytes of memory, and a folder about 150.
const MAX_FILES: usize = 2_000_000;
const MAX_FOLDERS: usize = 200_000;
/// The kernel's queue takes 16,384 events.
const DRAIN_INTERVAL: Duration = Duration::from_millis(50);

/// The ID of a watched folder.
pub(crate) type FolderId = i32;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    /// The file was open for writing. Its time of change tells whether it was written.
    Possible,
    /// The entry itself.
    Entry,
    /// The entry and all below it: a folder was created, removed or renamed.
    Whole,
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
    /// None once a limit is reached.
    events: Option<OwnedFd>,
    /// The paths of the folders, below the root.
    folders: HashMap<FolderId, PathBuf>,
    /// The lower half of each file's inode, with its folder.
    files: Vec<(u32, FolderId)>,
    changes: BTreeMap<PathBuf, Change>,
    has_lost_events: bool,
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
    pub fn new(root: &Path, names: &[String]) -> Self {
        let state = Arc::new(Mutex::new(State {
            root: root.to_owned(),
            names: names.to_vec(),
            events: inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok(),
            folders: HashMap::new(),
            files: Vec::new(),
            changes: BTreeMap::new(),
            has_lost_events: false,
        }));
        let weak = Arc::downgrade(&state);
        // Without the thread, a busy volume overflows the queue, which is noticed.
        let _ = std::thread::Builder::new().spawn(move || {
            while weak.upgrade().map(|state| state.lock().drain()).is_some() {
                std::thread::park_timeout(DRAIN_INTERVAL);
            }
        });
        Self(state)
    }

    /// Watches a folder below the root. A pass calls this before it lists the folder.
    pub fn add_folder(&self, below: &Path) -> Option<FolderId> {
        let mut state = self.0.lock();
        let contents = WatchFlags::MODIFY | WatchFlags::ATTRIB | WatchFlags::CLOSE_WRITE;
        let names = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
        let flags =
            contents | names | WatchFlags::DONT_FOLLOW | WatchFlags::ONLYDIR | WatchFlags::EXCL_UNLINK;
        match inotify::add_watch(state.events.as_ref()?, state.root.join(below), flags) {
            Ok(id) if state.folders.len() < MAX_FOLDERS => {
                state.folders.insert(id, below.to_owned());
                return Some(id);
            }
            // Its parent has an event for that.
            Err(Errno::NOENT | Errno::NOTDIR) => {}
            _ => state.give_up(),
        }
        None
    }

    /// Notes the folder in which a pass has seen a file.
    pub fn add_file(&self, inode: u64, folder: FolderId) {
        let mut state = self.0.lock();
        match state.files.len() < MAX_FILES && state.events.is_some() {
            true => state.files.push((short(inode), folder)),
            false => state.give_up(),
        }
    }

    /// Forgets all that is known, before a pass over all files.
    pub fn reset(&self) {
        let mut state = self.0.lock();
        state.drain();
        (state.files, state.changes, state.has_lost_events) = (Vec::new(), BTreeMap::new(), false);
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
        state.changes.clear();
        changes
    }
}

impl State {
    fn give_up(&mut self) {
        (self.events, self.folders, self.files) = (None, HashMap::new(), Vec::new());
    }

    fn drain(&mut self) {
        let Some(events) = self.events.take() else { return };
        let mut buffer = [MaybeUninit::uninit(); 8192];
        let mut reader = inotify::Reader::new(&events, &mut buffer);
        // Programs may write faster than this reads. The queue is shorter than the limit, so all earlier events are read.
        for _ in 0..4 * MAX_CHANGES {
            match reader.next() {
                Ok(event) => {
                    let name = event.file_name().map(|name| OsStr::from_bytes(name.to_bytes()));
                    self.note(event.wd(), event.events(), name);
                }
                Err(Errno::INTR) => {}
                Err(error) => {
                    self.has_lost_events |= error != Errno::AGAIN;
                    break;
                }
            }
        }
        self.events = Some(events);
    }

    fn note(&mut self, folder: FolderId, flags: ReadFlags, name: Option<&OsStr>) {
        if flags.intersects(ReadFlags::QUEUE_OVERFLOW | ReadFlags::UNMOUNT)
            || self.changes.len() >= MAX_CHANGES
        {
            self.has_lost_events = true;
            return;
        }
        if flags.contains(ReadFlags::IGNORED) {
            self.folders.remove(&folder);
        }
        // A folder's own events also reach its parent, with its name.
        let Some(path) = self
            .folders
            .get(&folder)
            .zip(name)
            .map(|(folder, name)| folder.join(name))
        else {
            return;
        };
        let change = match (
            flags.contains(ReadFlags::ISDIR),
            flags.contains(ReadFlags::CLOSE_WRITE),
        ) {
            (true, _) if !flags.intersects(ReadFlags::ATTRIB | ReadFlags::MODIFY) => Change::Whole,
            (_, true) => Change::Possible,
            _ => Change::Entry,
        };
        if self.names.iter().any(|name| path.starts_with(name)) {
            let known = self.changes.entry(path).or_insert(change);
            *known = change.max(*known);
        }
    }

    fn select(&self, open: &HashSet<u64>, since: Timestamp) -> Changes {
        if self.events.is_none() || self.has_lost_events {
            return Changes::Unknown;
        }
        let is_written = |facts: &std::fs::Metadata| {
            changed_at(facts).is_none_or(|at| is_recent(at, since, Timestamp::now()))
        };
        let (mut selection, mut inodes) = (Selection::default(), open.clone());
        for (path, change) in &self.changes {
            let facts = self.root.join(path).symlink_metadata().ok();
            if *change > Change::Possible || facts.as_ref().is_some_and(is_written) {
                selection.add(path, *change == Change::Whole);
                inodes.extend(
                    facts
                        .filter(|facts| facts.is_file() && facts.nlink() > 1)
                        .map(|facts| facts.ino()),
                );
            }
        }
        for folder in self.folders_with(&inodes) {
            let entries = std::fs::read_dir(self.root.join(folder))
                .into_iter()
                .flatten()
                .flatten();
            for entry in entries.filter(|entry| inodes.contains(&entry.ino())) {
                let path = folder.join(entry.file_name());
                if entry.metadata().is_ok_and(|facts| is_written(&facts))
                    && self.names.iter().any(|name| path.starts_with(name))
                {
                    selection.add(&path, false);
                }
            }
        }
        Changes::Known(selection)
    }

    fn folders_with(&self, inodes: &HashSet<u64>) -> BTreeSet<&PathBuf> {
        let mut wanted: Vec<u32> = inodes.iter().copied().map(short).collect();
        wanted.sort_unstable();
        let found = self
            .files
            .iter()
            .filter(|(inode, _)| wanted.binary_search(inode).is_ok());
        found.filter_map(|(_, folder)| self.folders.get(folder)).collect()
    }
}
