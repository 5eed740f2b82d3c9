//! Removing old snapshots, and the data that only they had.

use crate::cipher::id_of;
use crate::error::Error;
use crate::kind::Kind;
use crate::lock::{Mode, SHORT_WAIT};
use crate::parallel::{self, SMALL_REQUESTS};
use crate::repository::Opened;
use crate::retention::Retention;
use crate::snapshots::{DAMAGED, in_order, is_own};
use rustic_core::jiff::{Span, Timestamp};
use rustic_core::repofile::{BlobType, SnapshotFile};
use rustic_core::{Id, LimitOption, PruneOptions};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::ErrorKind;

/// Bounds of the days for which unused packs stay, so that an interrupted backup resumes with what it has uploaded. Between them it is the
/// days that are kept: packs of those are mostly in use anyway.
const KEEP_PACK_DAYS: (u8, u8) = (2, 14);

/// A prune merges index files of up to about this size. Each backup that adds data leaves one, and every job reads them all.
const SMALL_INDEX: u32 = 256 << 10;
/// More small index files call for a prune. That also frees what earlier prunes have left, such as packs that were too young.
const MAX_SMALL_INDEXES: usize = 12;

/// The IDs of those of our snapshots that a retention does not keep.
pub(crate) fn expired<'a>(
    retention: &Retention,
    own: impl Iterator<Item = &'a SnapshotFile>,
    now: Timestamp,
) -> BTreeSet<String> {
    let all = in_order(own);

    // A repair gives a snapshot another ID, and the cluster still holds it by an earlier one.
    let is_held = |one: &&model::Snapshot| {
        let mut former = one.values(model::SnapshotTag::FormerId);
        former.any(|id| retention.protected.iter().any(|held| held == id))
    };
    let repaired = all.iter().filter(is_held).map(|one| one.id.clone());

    let mut retention = retention.clone();
    retention.protected.extend(repaired);
    retention.old(&all, now)
}

/// True if an old snapshot has a tree that no remaining snapshot has.
fn frees_trees(snapshots: &[SnapshotFile], old: &BTreeSet<String>) -> bool {
    let is_old = |file: &SnapshotFile| old.contains(file.id.to_hex().as_str());
    let kept = BTreeSet::from_iter(
        snapshots
            .iter()
            .filter(|file| !is_old(file))
            .map(|file| file.tree),
    );
    snapshots.iter().any(|file| !kept.contains(&file.tree))
}

/// The outcome of removing old snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Forgotten {
    /// The number of snapshots that were removed.
    pub removed: usize,
    /// The holder of a lock, if nothing was done because of that.
    pub locked_by: Option<String>,
    /// The server's refusal, if nothing was removed because the server is append-only.
    pub append_only: Option<String>,
}

impl Opened {
    /// Removes the snapshots that are old at this time, and what only they had. Removes nothing while the repository is in use
    /// or append-only.
    ///
    /// # Errors
    /// If the repository can't be read or written.
    pub fn forget(&self, retention: &Retention, now: Timestamp) -> Result<Forgotten, Error> {
        if let Some(refusal) = self.refusal_to_delete()? {
            self.keep_interrupted_uploads()?;
            return Ok(Forgotten {
                append_only: Some(refusal),
                ..Forgotten::default()
            });
        }
        self.remove_chosen(retention.days, |files| expired(retention, files.iter(), now))
    }

    /// The same for the snapshots with these IDs, unless other programs made them.
    ///
    /// # Errors
    /// If the repository can't be read or written, or is append-only.
    pub fn remove(&self, ids: &[String]) -> Result<Forgotten, Error> {
        self.check_may_delete()?;
        let named = |all: &[SnapshotFile]| {
            all.iter()
                .map(|one| one.id.to_hex().to_string())
                .filter(|id| ids.contains(id))
                .collect()
        };
        self.remove_chosen(0, named)
    }

    /// Lets the next backup reuse what an interrupted backup has uploaded. The lock is shared, as an exclusive lock that can't be deleted
    /// would block other boards. At worst, the packs of a running backup are indexed twice.
    fn keep_interrupted_uploads(&self) -> Result<(), Error> {
        let _lock = match self.lock(Mode::Shared, SHORT_WAIT) {
            Err(Error::Locked { .. }) => return Ok(()),
            lock => lock?,
        };
        self.index_loose_packs().map(drop)
    }

    fn remove_chosen(
        &self,
        days: usize,
        choose: impl Fn(&[SnapshotFile]) -> BTreeSet<String>,
    ) -> Result<Forgotten, Error> {
        let _lock = match self.lock(Mode::Exclusive, SHORT_WAIT) {
            Err(Error::Locked { holder, .. }) => {
                return Ok(Forgotten {
                    locked_by: Some(holder),
                    ..Forgotten::default()
                });
            }
            lock => lock?,
        };
        self.storage.remove_released_locks();
        self.complete_index()?;
        // A prune might keep the damaged copy of a blob, and drop the intact copy.
        if !self.storage.cache.quarantined().is_empty() {
            self.replace_damaged(&BTreeSet::new())?;
        }
        let mut own = self.own_snapshots()?;
        let damaged = Vec::from_iter(own.extract_if(.., |snapshot| snapshot.tags.contains(DAMAGED)));
        let has_damage = !damaged.is_empty();
        if has_damage {
            self.settle_losses(damaged)?;
            own = self.own_snapshots()?;
        }
        let old = choose(&own);
        let ids: Vec<Id> = old.iter().filter_map(|id| id.parse().ok()).collect();
        parallel::map(ids, SMALL_REQUESTS, |id| {
            self.storage.discard(Kind::Snapshot, &id)
        })?;
        // A prune walks all trees, so it needs a reason. A full disk gets no new snapshots, so none would ever become old.
        let is_full = self.is_full();
        if is_full || has_damage || frees_trees(&own, &old) || self.index_needs_pruning()? {
            let has_collision = self.empty_tree_types()?.contains(&BlobType::Data);
            self.prune(days, is_full)?;
            if has_collision {
                self.store_empty_tree_twice()?;
            }
        }
        Ok(Forgotten {
            removed: old.len(),
            ..Forgotten::default()
        })
    }

    /// True if marked packs await their deletion, or small index files have piled up.
    fn index_needs_pruning(&self) -> Result<bool, Error> {
        let files = self.storage.list(Kind::Index)?;
        let small = files.iter().filter(|(_, size)| *size <= SMALL_INDEX).count();
        Ok(small > MAX_SMALL_INDEXES || self.indexed_packs()?.0.iter().any(|pack| pack.is_marked))
    }

    fn own_snapshots(&self) -> Result<Vec<SnapshotFile>, Error> {
        let (mut files, unreadable) = self.snapshot_files()?;
        self.discard_damaged(Kind::Snapshot, &unreadable)?;
        files.retain(is_own);
        Ok(files)
    }

    /// Unused packs are marked, and deleted a day later: boards of earlier releases save without a lock.
    pub(crate) fn prune(&self, days: usize, is_full: bool) -> Result<(), Error> {
        let days = match is_full {
            true => 0,
            false => u8::try_from(days)
                .unwrap_or(u8::MAX)
                .clamp(KEEP_PACK_DAYS.0, KEEP_PACK_DAYS.1),
        };
        let options = PruneOptions::default().keep_pack(Span::new().days(i64::from(days)));
        let repository = self.reopen()?;
        let prune = |options: &PruneOptions| {
            let plan = self
                .checked(repository.prune_plan(options))
                .map_err(|error| match error {
                    Error::Failed(reason) => Error::Failed(format!(
                        "{reason}. Run bramble backup check to find and repair damage"
                    )),
                    other => other,
                })?;
            self.checked(repository.prune(options, plan))
        };
        // Repacking needs free space before it frees any.
        prune(&options).or_else(|_| prune(&options.clone().max_repack(LimitOption::Percentage(0))))
    }

    /// True if the disk takes no more packs. Not every kind of server tells its free space, so this tries.
    fn is_full(&self) -> bool {
        const PROBE: &[u8] = b"bramble: is there room?";
        let (files, id) = (&self.storage.files, id_of(PROBE));
        let written = files.write(Kind::Pack, &id, PROBE.to_vec().into());
        // If it stays, the prune marks it like any pack without an index.
        let removed = written.and_then(|()| files.remove(Kind::Pack, &id));
        removed.is_err_and(|error| error.kind() == ErrorKind::StorageFull)
    }
}
