//! One folder of a moment: its stored tree, and the changes that have been captured since.

use super::busy_file::{BusyFile, BusyFiles, Follower};
use super::capture::{Capture, Captured};
use super::clock::ClockReading;
use super::pass::Pass;
use super::rot::{Rot, RotCheck};
use super::spool::{MemoryUse, NotCaptured, Spool};
use super::{Saved, Saving, Store, Totals};
use crate::error::Error;
use crate::problems::Problems;
use crate::repository::Opened;
use crate::selection::Selection;
use crate::source::{Source, TICK};
use crate::watch::{Changes, Watch};
use rustic_core::TreeId;
use rustic_core::jiff::{Timestamp, Zoned};
use rustic_core::repofile::SnapshotFile;
use std::collections::HashSet;
use std::mem::take;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::rc::Rc;

/// A folder that is being saved.
pub(crate) struct Part {
    pub saving: Saving,
    pub spool: Spool,
    identity: Vec<Option<(u64, u64)>>,
    source: Source,
    watch: Watch,
    problems: Problems,
    follower: Rc<Follower>,
    busy: BusyFiles,
    begun: Timestamp,
    /// The clocks at the last sync.
    clock: ClockReading,
    /// True if the clock was set back before that sync, and no search for changes has followed.
    was_set_back: bool,
    snapshot: SnapshotFile,
    parent_tree: Option<TreeId>,
    tree: Option<TreeId>,
    totals: Totals,
    /// The entries that are outdated in the tree.
    pending: Selection,
    /// Their copies; none unless all were captured.
    captured: Option<Captured>,
    rot: Option<Rot>,
}

/// Identifies the folder and the folders among its entries, to detect their replacement. An entry may be a mount point.
fn identity(saving: &Saving) -> Vec<Option<(u64, u64)>> {
    let names = saving.entries.iter().map(String::as_str).chain(["."]);
    let identities = names.map(|name| {
        let facts = saving.folder.join(name).symlink_metadata().ok()?;
        facts.is_dir().then(|| (facts.dev(), facts.ino()))
    });
    identities.collect()
}

impl Part {
    /// Fails if the folder can't be opened.
    pub fn new(saving: Saving, follower: Rc<Follower>, memory: MemoryUse) -> Result<Self, Error> {
        // The snapshot's start precedes the first sync: a file with an earlier time of change was at rest.
        let snapshot = saving.new_snapshot();
        let problems = Problems::default();
        let watch = Watch::new(&saving.folder, &saving.entries, &saving.excluded);
        Ok(Self {
            clock: ClockReading::now(),
            was_set_back: false,
            identity: identity(&saving),
            source: Source::new(&saving.folder, &saving.entries, problems.clone())?
                .for_backup(&watch, &saving.excluded),
            spool: Spool::new(&saving.folder, memory),
            snapshot,
            busy: BusyFiles::new(),
            begun: Timestamp::now(),
            parent_tree: None,
            tree: None,
            totals: Totals::default(),
            pending: Selection::all().clone(),
            captured: None,
            rot: None,
            saving,
            watch,
            problems,
            follower,
        })
    }

    /// The first pass. Files that are unchanged since the last of the `known` snapshots are not read.
    pub fn store_all(
        &mut self,
        store: &mut Store,
        known: &[SnapshotFile],
        open: &HashSet<u64>,
    ) -> Result<(), Error> {
        let parents = self.saving.parents(known);
        self.snapshot.parents = parents.iter().map(|parent| parent.id).collect();
        self.snapshot.parent = self.snapshot.parents.first().copied();
        self.tree = store.descend(parents.first().map(|parent| parent.tree), &self.saving.name)?;
        self.parent_tree = self.tree;
        // The exact size would take another look at all files.
        let size = match parents.first().and_then(|parent| parent.summary.as_ref()) {
            Some(summary) => summary.total_bytes_processed,
            None => self.source.size(),
        };
        store.begin(&self.saving.name, size);

        let mut check = parents
            .first()
            .and_then(|parent| RotCheck::new(&self.saving.rot, parent));
        self.pass(store, open, None, check.as_mut())?;
        self.rot = check.and_then(RotCheck::finish);
        Ok(())
    }

    /// Stores the pending entries: as they were captured, or else as they are now.
    pub fn store_pending(&mut self, store: &mut Store) -> Result<(), Error> {
        if self.pending.is_empty() {
            return Ok(());
        }
        store.begin(&self.saving.name, 0);
        self.pass(store, &HashSet::new(), None, None)
    }

    /// Stores these changes too, but only captures those of followed files, as long as the spool has room.
    /// `changes` gets the entries that were still pending, since those are read again as well.
    pub fn catch_up(&mut self, store: &mut Store, changes: &mut Selection) -> Result<(), Error> {
        self.pending.merge(changes);
        changes.clone_from(&self.pending);
        self.captured = None;
        if self.pending.is_empty() {
            return Ok(());
        }
        store.begin(&self.saving.name, 0);
        self.pass(store, &HashSet::new(), Some(Selection::default()), None)?;
        self.capture(&Selection::default(), u64::MAX)
            .or_else(|_| self.store_pending(store))
    }

    fn pass(
        &mut self,
        store: &mut Store,
        open: &HashSet<u64>,
        deferred: Option<Selection>,
        rot: Option<&mut RotCheck>,
    ) -> Result<(), Error> {
        let (selection, captured) = (take(&mut self.pending), self.captured.take());
        if selection.is_whole {
            (self.totals.files, self.totals.bytes) = (0, 0);
        }
        let mut pass = Pass {
            store: &mut *store,
            source: &mut self.source,
            busy: &mut self.busy,
            follower: &self.follower,
            totals: &mut self.totals,
            begun: self.begun,
            open,
            deferred,
            rot,
        };
        let tree = pass.folder(Path::new(""), self.tree, &selection, captured.as_ref())?;
        self.pending = pass.deferred.unwrap_or_default();
        self.tree = Some(tree);
        self.snapshot.tree = store.ascend(tree, &self.saving.name)?;
        self.totals.added += store.blobs.flush()?;
        Ok(())
    }

    /// Copies changes into the spool, with up to `allowance` bytes of files that are not followed. After a failure they stay pending.
    pub fn capture(&mut self, changes: &Selection, allowance: u64) -> Result<(), NotCaptured> {
        self.pending.merge(changes);
        let (mut captured, selection) = match self.captured.take() {
            _ if self.pending.is_whole => return Err(NotCaptured::TooMuch),
            Some(captured) => (captured, changes),
            None => (Captured::default(), &self.pending),
        };
        let mut capture = Capture {
            source: &mut self.source,
            busy: &mut self.busy,
            follower: &self.follower,
            spool: &mut self.spool,
            entries: captured.count(),
            allowance,
        };
        let outcome = capture.folder(Path::new(""), selection, &mut captured);
        match &outcome {
            Ok(()) => self.captured = Some(captured),
            Err(NotCaptured::NoRoom(_)) => self.busy.values_mut().for_each(BusyFile::drop_patches),
            Err(_) => {}
        }
        outcome
    }

    /// True if the kernel has failed to report a change of a followed file.
    pub fn audit(&mut self) -> bool {
        self.busy.values_mut().any(BusyFile::audit)
    }

    /// Discards what was captured with the kernel's help. The next pass looks at all files.
    pub fn start_over_untraced(&mut self) {
        self.follower.stop_tracing();
        self.busy.values_mut().for_each(BusyFile::stop_tracing);
        self.pending = Selection::all().clone();
        self.captured = None;
    }

    #[cfg(test)]
    pub fn withhold_reports(&mut self) -> bool {
        self.busy.values_mut().any(BusyFile::withhold_reports)
    }

    /// Has the effect of setting the clock back.
    #[cfg(test)]
    pub fn set_clock_back(&mut self, step: rustic_core::jiff::SignedDuration) {
        self.clock.wall += step;
        self.source.synced += step;
    }

    /// Writes the dirty pages of tracked files to the disk. A failure only makes the next capture longer.
    pub fn write_back(&self) {
        if self.busy.values().any(BusyFile::is_tracked) {
            let _ = self.source.write_back();
        }
    }

    /// The time of the last sync.
    pub fn synced(&self) -> Timestamp {
        self.source.synced
    }

    /// Syncs the folder, and returns the time of the sync before.
    pub fn sync(&mut self) -> Timestamp {
        let earlier = std::mem::replace(&mut self.clock, ClockReading::now());
        self.was_set_back |= earlier.was_set_back();

        let before = self.source.synced;
        if let Err(error) = self.source.sync() {
            self.problems
                .note(format!("syncing {}: {error}", self.saving.folder.display()));
        }
        before
    }

    /// The changes since the last call, and the time at which the search for them began. `since`: the last sync before that call.
    pub fn take_changes(&mut self, open: &HashSet<u64>, since: Timestamp) -> (Selection, Timestamp) {
        self.snapshot.time = Zoned::now();
        self.source.begun = Timestamp::now();
        // A pass over all files compares their times for equality, which needs no steady clock.
        if take(&mut self.was_set_back) || self.clock.was_set_back() {
            self.watch.reset();
            return (Selection::all().clone(), self.source.begun);
        }
        if let Changes::Known(selection) = self.watch.take(open, since) {
            return (selection, self.source.begun);
        }
        // Changes from just before a pause must not look like changes during it.
        let end = Timestamp::now() + TICK;
        while (0..=TICK.as_nanos()).contains(&end.duration_since(Timestamp::now()).as_nanos()) {
            std::thread::park_timeout(TICK.unsigned_abs());
        }
        let begun = Timestamp::now();
        self.watch.reset();
        (self.source.find_changes(since), begun)
    }

    /// True if the folder may not be as it was at `since`, before the `taken` changes were found and read.
    pub fn has_changed(&self, taken: &Selection, open: &HashSet<u64>, since: Timestamp) -> bool {
        if self.clock.was_set_back() {
            return true;
        }
        match self.watch.peek(open, since) {
            Changes::Known(selection) => !selection.is_empty(),
            // The other entries were still unchanged after `since`.
            Changes::Unknown => self.source.has_changed(Path::new(""), taken, since),
        }
    }

    pub fn problems(&self) -> Vec<String> {
        let mut problems = self.problems.lines();
        if identity(&self.saving) != self.identity {
            // To the reader, the files that it did not find looked like files that programs had removed.
            problems.push("the volume was removed, moved or replaced during the backup".to_owned());
        }
        problems
    }

    /// Writes the snapshot of the stored tree.
    pub fn finish(&self, opened: &Opened, store: &mut Store, reasons: &[String]) -> Result<Saved, Error> {
        let mut totals = self.totals;
        (totals.new_files, totals.changed_files) = match self.parent_tree {
            Some(_) => store.count_changes(self.parent_tree, self.tree)?,
            None => (totals.files, 0),
        };
        let own = self.problems();
        let problems = if own.is_empty() { reasons } else { &own };
        let mut snapshot = self.snapshot.clone();
        if own.is_empty() && !reasons.is_empty() {
            snapshot.tags.add(model::SnapshotTag::Read.with("all"));
        }

        let mut saved = opened.write_snapshot(snapshot, &self.saving, problems.to_vec(), totals)?;
        saved.rot.clone_from(&self.rot);
        saved.is_traced = self.busy.values().any(BusyFile::is_tracked);
        Ok(saved)
    }
}
