//! Saving several folders as they are at one moment, while programs write to them.
//!
//! ```text
//!  begin: all files ──→ catch up: the changes ──→ prepare ──→ read paused: the last changes ──→ finish: the snapshots
//!                        ▲                                                   │
//!                        └─────────────── if files changed even then ────────┘
//! ```
//! The caller pauses the programs for one call only. That call reads the changed files and nothing else; their trees are merged later.

use crate::error::Error;
use crate::graft::Graft;
use crate::kind::Kind;
use crate::lock::{LONG_WAIT, Lock, Mode};
use crate::open_files::writable_inodes;
use crate::problems::Problems;
use crate::repository::Opened;
use crate::save::{Parents, Saved, Saving};
use crate::selection::Selection;
use crate::source::{Source, TICK};
use crate::watch::{Changes, Watch};
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::SnapshotFile;
use rustic_core::{IndexedIdsStatus, Repository};
use std::collections::HashSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// Folders whose first pass is done.
pub struct Moment {
    opened: Opened,
    /// None while it lacks what a pass has stored.
    index: Option<Repository<IndexedIdsStatus>>,
    /// Each folder, or the reason why it can't be opened.
    parts: Vec<Result<Part, String>>,
    _lock: Lock,
}

struct Part {
    saving: Saving,
    identity: Option<(u64, u64)>,
    source: Source,
    watch: Watch,
    problems: Problems,
    /// The last pass over all files.
    base: SnapshotFile,
    /// The passes since then.
    later: Vec<(SnapshotFile, Selection)>,
    /// Incomplete snapshots that were written as the parents of passes.
    provisional: Vec<String>,
    added: u64,
}

/// Tells a folder from another one that takes its place.
fn identity(folder: &Path) -> Option<(u64, u64)> {
    let meta = std::fs::metadata(folder).ok()?;
    Some((meta.dev(), meta.ino()))
}

fn added_by(pass: &SnapshotFile) -> u64 {
    pass.summary
        .as_ref()
        .map_or(0, |summary| summary.data_added_packed)
}

impl Opened {
    /// Reads the folders for the first time.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn begin_moment(self, savings: Vec<Saving>) -> Result<Moment, Error> {
        let lock = self.lock(Mode::Shared, LONG_WAIT)?;
        let index = self.indexed_for_saving()?;
        let mut parts = Vec::new();
        for saving in savings {
            self.report.begin(&saving.name);
            let (identity, problems) = (identity(&saving.folder), Problems::default());
            let watch = Watch::new(&saving.folder, &saving.entries);
            parts.push(
                match Source::new(&saving.folder, &saving.entries, problems.clone()) {
                    Err(error) => Err(error.to_string()),
                    Ok(source) => {
                        let source = source.watched_by(&watch);
                        let base = self.pass(&index, &saving, &source, Parents::Last)?;
                        Ok(Part {
                            added: added_by(&base),
                            later: Vec::new(),
                            provisional: Vec::new(),
                            saving,
                            identity,
                            source,
                            watch,
                            problems,
                            base,
                        })
                    }
                },
            );
        }
        Ok(Moment {
            opened: self,
            index: None,
            parts,
            _lock: lock,
        })
    }
}

/// The index with all that passes have stored.
fn current<'i>(
    index: &'i mut Option<Repository<IndexedIdsStatus>>,
    opened: &Opened,
) -> Result<&'i Repository<IndexedIdsStatus>, Error> {
    match index {
        Some(index) => Ok(index),
        None => Ok(index.insert(opened.indexed_for_saving()?)),
    }
}

impl Moment {
    /// Reads what has changed since the last pass. Returns the names of the folders that have changed again meanwhile; without any, the
    /// files are of one moment.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn catch_up(&mut self) -> Result<Vec<String>, Error> {
        let mut earlier = Vec::new();
        for part in self.parts.iter_mut().flatten() {
            earlier.push(part.source.synced);
            part.sync();
        }
        self.read_changes(earlier)?;
        let open = writable_inodes();
        Ok(self.changed(|part| part.watch.peek(&open, part.source.synced)))
    }

    /// Does all that [`Self::read_paused`] can have done before.
    ///
    /// # Errors
    /// If the repository can't be read.
    pub fn prepare(&mut self) -> Result<(), Error> {
        current(&mut self.index, &self.opened).map(drop)
    }

    /// The same as [`Self::catch_up`], as quickly as possible, while the programs are paused.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn read_paused(&mut self) -> Result<Vec<String>, Error> {
        let begun = Timestamp::now();
        self.read_changes(
            self.parts
                .iter()
                .flatten()
                .map(|part| part.source.synced)
                .collect(),
        )?;
        // Only a program that has started meanwhile can have written, and opening or closing its files has left events.
        Ok(self.changed(|part| part.watch.peek(&HashSet::new(), begun)))
    }

    /// `since`: for each folder, the last sync before its last pass.
    fn read_changes(&mut self, since: Vec<Timestamp>) -> Result<(), Error> {
        // Files that are closed after this look have an event.
        let (open, mut has_stored) = (writable_inodes(), false);
        for (part, since) in self.parts.iter_mut().flatten().zip(since) {
            let changes = part.watch.take(&open, since);
            if !matches!(&changes, Changes::Known(selection) if selection.entries.is_empty()) {
                self.opened.report.begin(&part.saving.name);
                part.read(&self.opened, current(&mut self.index, &self.opened)?, changes)?;
                has_stored = true;
            }
        }
        if has_stored {
            self.index = None;
        }
        Ok(())
    }

    fn changed(&self, changes: impl Fn(&Part) -> Changes) -> Vec<String> {
        let has_changed = |part: &&Part| match changes(part) {
            Changes::Known(selection) => !selection.entries.is_empty(),
            Changes::Unknown => part.source.has_changed(),
        };
        let changed = self.parts.iter().flatten().filter(has_changed);
        changed.map(|part| part.saving.name.clone()).collect()
    }

    /// True if a folder could not be read completely.
    pub fn falls_short(&self) -> bool {
        self.parts
            .iter()
            .any(|part| part.as_ref().map_or(true, |part| !part.problems().is_empty()))
    }

    /// Writes the snapshots, in the order of the folders. With any `reasons`, all are marked as incomplete.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn finish(mut self, reasons: &[String]) -> Result<Vec<Saved>, Error> {
        let opened = &self.opened;
        if self.parts.iter().flatten().any(|part| !part.later.is_empty()) {
            let mut graft = Graft::new(opened, current(&mut self.index, opened)?);
            for part in self.parts.iter_mut().flatten() {
                for pass in std::mem::take(&mut part.later) {
                    graft.add(&mut part.base, &part.saving.name, pass)?;
                }
            }
            graft.store()?;
        }
        if self
            .parts
            .iter()
            .flatten()
            .any(|part| part.source.collides_with_empty_tree())
        {
            opened.store_empty_tree_twice()?;
        }
        let finish = |part: &Result<Part, String>| match part {
            Ok(part) => part.finish(opened, reasons),
            Err(problem) => Ok(Saved {
                problems: vec![problem.clone()],
                ..Saved::default()
            }),
        };
        self.parts.iter().map(finish).collect()
    }
}

impl Part {
    fn sync(&mut self) {
        if let Err(error) = self.source.sync() {
            self.problems
                .note(format!("syncing {}: {error}", self.saving.folder.display()));
        }
    }

    fn problems(&self) -> Vec<String> {
        let mut problems = self.problems.lines();
        if identity(&self.saving.folder) != self.identity {
            // To the reader, the files that it did not find looked like files that programs had removed.
            problems.push("the volume was removed, moved or replaced during the backup".to_owned());
        }
        problems
    }

    fn read(
        &mut self,
        opened: &Opened,
        index: &Repository<IndexedIdsStatus>,
        changes: Changes,
    ) -> Result<(), Error> {
        let Changes::Known(selection) = changes else {
            return self.read_all(opened, index);
        };
        let source = self.source.select(selection.clone());
        let pass = opened.pass(index, &self.saving, &source, Parents::Chosen(Vec::new()))?;
        self.added += added_by(&pass);
        self.later.push((pass, selection));
        Ok(())
    }

    /// Looks at all files, and reads those that differ from the last such pass.
    fn read_all(&mut self, opened: &Opened, index: &Repository<IndexedIdsStatus>) -> Result<(), Error> {
        let unfinished = vec!["a later pass follows".to_owned()];
        let parent = opened
            .write_snapshot(self.base.clone(), &self.saving, unfinished, 0)?
            .id;
        self.provisional.push(parent.clone());
        // Changes from just before a pause must not look like changes during it.
        std::thread::park_timeout(2 * TICK.unsigned_abs());
        self.sync();
        self.watch.reset();
        self.source = self.source.select(Selection::whole(&self.saving.entries));
        let mut pass = opened.pass(index, &self.saving, &self.source, Parents::Chosen(vec![parent]))?;
        // The parents tell the order of snapshots, so they have to be ones that stay.
        (pass.parent, pass.parents) = (self.base.parent, self.base.parents.clone());
        self.added += added_by(&pass);
        (self.base, self.later) = (pass, Vec::new());
        Ok(())
    }

    fn finish(&self, opened: &Opened, reasons: &[String]) -> Result<Saved, Error> {
        let own = self.problems();
        // An earlier pass may have the files that the last one could not read.
        let superseded = self.provisional.iter().filter(|_| own.is_empty());
        let problems = if own.is_empty() { reasons } else { &own };
        let mut snapshot = self.base.clone();
        if own.is_empty() && !reasons.is_empty() {
            snapshot.tags.add(model::SnapshotTag::Read.with("all"));
        }
        let saved = opened.write_snapshot(snapshot, &self.saving, problems.to_vec(), self.added)?;
        for id in superseded.filter_map(|id| id.parse().ok()) {
            opened.storage.discard(Kind::Snapshot, &id)?;
        }
        Ok(saved)
    }
}
