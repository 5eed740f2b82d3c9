//! Snapshots of a repository.

pub(crate) mod order;

use crate::error::Error;
use crate::kind::Kind;
use crate::repository::Opened;
use crate::storage::Listing;
use model::{Snapshot, SnapshotTag};
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{SnapshotFile, SnapshotId};
use rustic_core::{Id, RusticResult};
use std::collections::BTreeSet;

/// The tag of a snapshot that fell short, or belongs to a moment that did.
pub(crate) const INCOMPLETE: &str = "incomplete";
/// The tag of a snapshot that has lost files to damage of the repository.
pub(crate) const DAMAGED: &str = "damaged";
/// The tag of a snapshot of a volume whose primary copy is on another board.
pub(crate) const TWIN: &str = "twin";
/// The command that is noted in our snapshots.
pub(crate) const COMMAND: &str = "bramble backup";

/// False for snapshots of other programs: people may save other computers to the same repository.
pub(crate) fn is_own(file: &SnapshotFile) -> bool {
    file.summary
        .as_ref()
        .is_some_and(|summary| summary.command == COMMAND)
}

fn describe(file: &SnapshotFile) -> Snapshot {
    let summary = file.summary.as_ref();

    // Repairs by earlier releases have noted only the first ID.
    let mut tags: Vec<String> = file.tags.iter().cloned().collect();
    let original = file.original.filter(|id| *id != file.id);
    let original = original.map(|id| SnapshotTag::FormerId.with(id.to_hex().as_str()));
    tags.extend(original.filter(|tag| !file.tags.contains(tag)));

    Snapshot {
        id: file.id.to_hex().to_string(),
        time: file.time.timestamp().to_string(),
        host: file.hostname.clone(),
        path: file.paths.iter().next().cloned().unwrap_or_default(),
        size: summary.map_or(0, |summary| summary.total_bytes_processed),
        incomplete: file.tags.contains(INCOMPLETE),
        damaged: file.tags.contains(DAMAGED),
        twin: file.tags.contains(TWIN),
        unreadable: false,
        parents: file
            .get_parents()
            .iter()
            .map(|id| id.to_hex().to_string())
            .collect(),
        tags,
    }
}

/// Snapshots as they were made, the oldest first.
pub(crate) fn in_order<'a>(files: impl Iterator<Item = &'a SnapshotFile>) -> Vec<Snapshot> {
    let mut all: Vec<Snapshot> = files.map(describe).collect();
    order::sort(&mut all, &Timestamp::now().to_string());
    all
}

impl Opened {
    /// Lists all snapshots, the oldest first, after those whose files can't be read.
    ///
    /// # Errors
    /// If the repository can't be read.
    pub fn snapshots(&self) -> Result<Vec<Snapshot>, Error> {
        let (files, unreadable) = self.snapshot_files()?;
        let unreadable = unreadable.iter().map(|(id, _)| Snapshot {
            id: id.to_hex().to_string(),
            unreadable: true,
            ..Snapshot::default()
        });
        Ok(unreadable.chain(in_order(files.iter())).collect())
    }

    /// The snapshots, and the files that can't be read as snapshots.
    pub(crate) fn snapshot_files(&self) -> Result<(Vec<SnapshotFile>, Listing), Error> {
        self.snapshot_files_where(|_| true)
    }

    /// The same without the snapshots that are not `wanted`: an old repository has tens of thousands.
    pub(crate) fn snapshot_files_where(
        &self,
        wanted: impl Fn(&SnapshotFile) -> bool,
    ) -> Result<(Vec<SnapshotFile>, Listing), Error> {
        let (mut files, mut failed) = (Vec::new(), BTreeSet::new());
        for (id, _) in self.storage.list_and_prefetch(Kind::Snapshot)? {
            match self.snapshot_file(id) {
                Ok(file) => files.extend(Some(file).filter(&wanted)),
                Err(_) => {
                    self.storage.tolerate()?;
                    failed.insert(id);
                }
            }
        }
        if failed.is_empty() {
            return Ok((files, Vec::new()));
        }
        // Another board may have removed one meanwhile.
        let mut unreadable = self.storage.list(Kind::Snapshot)?;
        unreadable.retain(|(id, _)| failed.contains(id));
        Ok((files, unreadable))
    }

    pub(crate) fn snapshot_file(&self, id: Id) -> RusticResult<SnapshotFile> {
        let mut file: SnapshotFile = self.repository.get_file(&id.into())?;
        file.id = id.into();
        Ok(file)
    }

    pub(crate) fn add_snapshot(&self, mut file: SnapshotFile) -> Result<Id, Error> {
        file.id = SnapshotId::default();
        self.add_json(Kind::Snapshot, &file)
    }
}
