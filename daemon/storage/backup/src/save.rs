//! Saving a folder as a snapshot.

use crate::error::Error;
use crate::kind::Kind;
use crate::lock::{LONG_WAIT, Mode};
use crate::problems::Problems;
use crate::repository::Opened;
use crate::snapshots::{COMMAND, INCOMPLETE, TWIN, order};
use crate::source::Source;
use rustic_core::{BackupOptions, IndexedIdsStatus, Repository, SnapshotOptions};
use serde::{Deserialize, Serialize};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A folder to be saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Saving {
    /// Its path in the snapshot, such as `/volumes/db`: snapshots of one path belong together.
    pub name: String,
    /// The folder.
    pub folder: PathBuf,
    /// Names of its entries that are saved, with all that is in them.
    pub entries: Vec<String>,
    /// The board's name.
    pub host: String,
    /// True if the name refers to another board's folder: a restore then only uses this snapshot on request.
    pub is_twin: bool,
    /// Marks the snapshot as incomplete if files change while they are read.
    pub needs_one_moment: bool,
    /// Id of an earlier pass that this one replaces. Containers may be paused, so this pass does not wait for locks.
    pub instead_of: Option<String>,
}

/// The outcome of saving a folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Saved {
    /// The snapshot's id.
    pub id: String,
    /// Files that are in the snapshot.
    pub files: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// Bytes that the snapshot added to the repository.
    pub added: u64,
    /// Files that could not be read, and why: then the snapshot is marked as incomplete.
    pub problems: Vec<String>,
    /// True if files changed during the pass, so that the snapshot is not point-in-time consistent.
    pub changed: bool,
}

/// Tells a folder from another one that takes its place.
fn identity(folder: &Path) -> Option<(u64, u64)> {
    let meta = std::fs::metadata(folder).ok()?;
    Some((meta.dev(), meta.ino()))
}

impl Opened {
    /// Saves entries of a folder. Files that have not changed since the last snapshot of this path are
    /// not read again.
    ///
    /// # Errors
    /// If the repository can't be written: then there is no new snapshot.
    pub fn save(self, saving: &Saving) -> Result<Saved, Error> {
        let wait = saving.instead_of.as_ref().map_or(LONG_WAIT, |_| Duration::ZERO);
        let _lock = self.lock(Mode::Shared, wait)?;
        let options = self.options(saving)?;
        let there = identity(&saving.folder);
        let problems = Problems::default();
        let source = Source::new(&saving.folder, &saving.entries, problems.clone())?;
        let repository = self.indexed_for_saving()?;
        let new = SnapshotOptions::default()
            .host(saving.host.clone())
            .command(COMMAND.to_owned());
        let new = self.checked(new.to_snapshot())?;
        // If the tag were added afterwards, a power cut could leave a snapshot that looks complete.
        self.storage.overlay.lock().drops_snapshots = true;
        let folder = [saving.folder.clone()];
        let mut snapshot = self.checked(repository.archive(&options, &source, new, &folder))?;
        let changed = source.has_changed();
        let mut problems = problems.lines();
        if identity(&saving.folder) != there {
            // To the reader, the files that it did not find looked like files that programs had removed.
            problems.push("the volume was removed, moved or replaced during the backup".to_owned());
        }
        if !problems.is_empty() || (changed && saving.needs_one_moment) {
            snapshot.tags.add(INCOMPLETE.to_owned());
        }
        if saving.is_twin {
            snapshot.tags.add(TWIN.to_owned());
        }
        if source.collides_with_empty_tree() {
            self.store_empty_tree_twice()?;
        }
        let id = self.add_snapshot(snapshot.clone())?;
        let before = saving.instead_of.as_ref().and_then(|id| id.parse().ok());
        // The earlier pass may have the files that this one could not read.
        if let Some(before) = before.filter(|_| problems.is_empty()) {
            self.storage.discard(Kind::Snapshot, &before)?;
        }
        let summary = snapshot.summary.unwrap_or_default();
        Ok(Saved {
            id: id.to_hex().to_string(),
            files: summary.total_files_processed,
            bytes: summary.total_bytes_processed,
            added: summary.data_added_packed,
            problems,
            changed,
        })
    }

    fn options(&self, saving: &Saving) -> Result<BackupOptions, Error> {
        let path = &saving.name;
        let mut known = self.snapshots()?;
        // rustic would refer to the parent's unchanged trees even if they are missing.
        known.retain(|snapshot| !snapshot.damaged);
        // With a twin as the parent, all files would be read again.
        known.retain(|snapshot| snapshot.host == saving.host || !(snapshot.twin || saving.is_twin));
        let mut options = BackupOptions::default().as_path(PathBuf::from(path));
        // A volume may have come from another board.
        options.parent_opts.group_by = "paths".parse().ok();
        options.parent_opts.parents = order::parents(&known, path);
        options.parent_opts.force = options.parent_opts.parents.is_empty();
        Ok(options)
    }

    fn indexed_for_saving(&self) -> Result<Repository<IndexedIdsStatus>, Error> {
        if let Ok(repository) = self.reopen()?.to_indexed_ids() {
            return Ok(repository);
        }
        self.storage.tolerate()?;
        self.patch_index_in_memory()?;
        self.checked(self.reopen()?.to_indexed_ids())
    }
}
