//! The part of the cache that outlives a job: a [`Shelf`] each for snapshot files, index files and the trees of small packs.
//!
//! Every backup adds a few small files to its repository, and an append-only server keeps all of them. Each is written to the card once.

use super::shelf::Shelf;
use crate::kind::Kind;
use rustic_core::Id;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Fewer files of a kind are quickly fetched, and cost no write to the card.
pub(crate) const MIN_FILES: usize = 32;
/// The two places of backups, and the repository before a move.
const MAX_REPOSITORIES: usize = 3;
const KINDS: [Kind; 3] = [Kind::Snapshot, Kind::Index, Kind::Pack];

pub(super) struct CardCache {
    /// The repository's own folder.
    folder: PathBuf,
    /// In the order of [`KINDS`]. None if the card has failed.
    shelves: [OnceLock<Option<Shelf>>; KINDS.len()],
}

impl CardCache {
    pub fn new(folder: PathBuf) -> Self {
        Self {
            folder,
            shelves: Default::default(),
        }
    }

    /// Opens the shelf of a kind, if the repository has enough such files. Only the first call counts.
    pub fn open(&self, kind: Kind, files: usize, exists: impl Fn(&Id) -> bool) -> Option<&Shelf> {
        let open = || {
            if !self.folder.exists() {
                remove_oldest(self.folder.parent()?);
                fs::create_dir_all(&self.folder).ok()?;
            }
            Shelf::open(&self.path(kind), exists).ok()
        };
        match files >= MIN_FILES {
            true => self.slot(kind)?.get_or_init(open).as_ref(),
            false => self.shelf(kind),
        }
    }

    /// The shelf of a kind, if it is open.
    pub fn shelf(&self, kind: Kind) -> Option<&Shelf> {
        self.slot(kind)?.get()?.as_ref()
    }

    /// Forgets files that are damaged in the repository, so that later jobs meet the damage too.
    pub fn evict(&self, ids: &[Id]) {
        for path in KINDS.map(|kind| self.path(kind)) {
            if path.exists() && Shelf::evict(&path, ids).is_err() {
                let _ = fs::remove_file(path);
            }
        }
    }

    fn slot(&self, kind: Kind) -> Option<&OnceLock<Option<Shelf>>> {
        self.shelves.get(KINDS.iter().position(|other| *other == kind)?)
    }

    fn path(&self, kind: Kind) -> PathBuf {
        self.folder.join(kind.dirname())
    }
}

/// Makes room for another repository's folder.
fn remove_oldest(parent: &Path) {
    let folders = fs::read_dir(parent).into_iter().flatten().flatten();
    let mut folders: Vec<PathBuf> = folders.map(|entry| entry.path()).collect();
    folders.sort_by_cached_key(|folder| {
        let snapshots = folder.join(Kind::Snapshot.dirname()).metadata();
        std::cmp::Reverse(snapshots.and_then(|file| file.modified()).ok())
    });

    for folder in folders.iter().skip(MAX_REPOSITORIES - 1) {
        let _ = fs::remove_dir_all(folder);
    }
}
