//! Saving several folders as they are at one moment, while programs write to them.
//!
//! ```text
//!  begin ────→ catch up ────→ prepare ─────→ read paused ───→ store ─────→ finish
//!  uploads     uploads the    captures the   captures the     uploads the  writes the
//!  all files   changes        changes        last changes     captures     snapshots
//!                 ▲                               │
//!                 └─ if files changed even then, ─┘
//!                    or could not be captured
//! ```
//! Before the upload, an audit checks the changed blocks that the kernel has reported. After a miss, the caller
//! goes back to catching up, and the kernel is no longer asked.
//!
//! The caller pauses the programs for one call only, which copies to a spool on the board and makes no request to the repository.

use crate::error::Error;
use crate::job::WARNING;
use crate::lock::{LONG_WAIT, Lock, Mode};
use crate::open_files::writable_inodes;
use crate::repository::Opened;
use crate::save::{Follower, MemoryUse, NotCaptured, Part, Saved, Saving, Store};
use crate::selection::Selection;
use rustic_core::jiff::{SignedDuration, Timestamp};
use std::collections::HashSet;
use std::rc::Rc;

/// The limit of captures before a pause. The rounds also end after a short capture, or once captures no longer get shorter.
const MAX_ROUNDS: usize = 5;
const SHORT_ROUND: SignedDuration = SignedDuration::from_millis(200);
const SHORT_WRITEBACK: SignedDuration = SignedDuration::from_millis(20);
/// The first pause ends early rather than copy more bytes of whole files, as when an idle database has just got its first write.
const FIRST_PAUSE_ALLOWANCE: u64 = 128 << 20;
/// A capture before the pause uploads instead of copying more bytes of whole files.
const ROUND_ALLOWANCE: u64 = 1 << 30;

/// Folders whose first pass is done.
pub struct Moment {
    opened: Opened,
    store: Store,
    /// Each folder, or the reason why it can't be opened.
    parts: Vec<Result<Part, String>>,
    has_paused: bool,
    /// For each part, its folder if it is an anonymous volume.
    anonymous: Vec<Option<std::path::PathBuf>>,
    has_missed_write: bool,
    obstacle: Option<String>,
    _lock: Lock,
}

impl Opened {
    /// Reads the folders for the first time.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn begin_moment(self, savings: Vec<Saving>) -> Result<Moment, Error> {
        let lock = self.lock(Mode::Shared, LONG_WAIT)?;
        let is_saved = |path: &String| savings.iter().any(|saving| saving.name == *path);
        let (known, _) = self.snapshot_files_where(|file| file.paths.iter().any(is_saved))?;
        let mut store = Store::new(&self)?;
        let (follower, memory) = (Rc::new(Follower::new()?), MemoryUse::default());
        if savings.iter().any(|saving| saving.is_untraced) {
            follower.stop_tracing();
        }
        let anonymous = savings.iter().map(|saving| {
            let is_anonymous = model::data_name(&saving.name).is_some_and(model::is_anonymous_name);
            is_anonymous.then(|| saving.folder.clone())
        });
        let anonymous = anonymous.collect();

        let (open, mut parts) = (writable_inodes(), Vec::new());
        for saving in savings {
            let mut part = Part::new(saving, follower.clone(), memory.clone());
            if let Ok(part) = &mut part {
                part.store_all(&mut store, &known, &open)?;
            }
            parts.push(part.map_err(|error| error.to_string()));
        }
        Ok(Moment {
            opened: self,
            store,
            parts,
            anonymous,
            has_paused: false,
            has_missed_write: false,
            obstacle: None,
            _lock: lock,
        })
    }
}

impl Moment {
    /// Reads what has changed since the last pass. Returns the names of the folders that have changed again meanwhile; without any, the
    /// files are of one moment.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn catch_up(&mut self) -> Result<Vec<String>, Error> {
        let mut taken = self.sync_and_take_changes();
        for (part, changes) in self.parts.iter_mut().flatten().zip(&mut taken) {
            part.catch_up(&mut self.store, changes)?;
        }
        let open = writable_inodes();
        // Folders that are synced one after the other have a moment in common only if none has changed at all.
        let is_alone = taken.len() == 1;
        let changed = self.parts.iter().flatten().zip(&taken).filter(|(part, changes)| {
            let scope = if is_alone { *changes } else { Selection::all() };
            part.has_changed(scope, &open, part.synced())
        });
        Ok(changed.map(|(part, _)| part.saving.name.clone()).collect())
    }

    /// Captures changes until few are left for [`Self::read_paused`]. Changes that the spool can't take are uploaded.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn prepare(&mut self) -> Result<(), Error> {
        let mut last = SignedDuration::MAX;
        for _ in 0..MAX_ROUNDS {
            let begun = Timestamp::now();
            let taken = self.sync_and_take_changes();
            self.write_back();
            for (part, changes) in self.parts.iter_mut().flatten().zip(&taken) {
                if part.capture(changes, ROUND_ALLOWANCE).is_err() {
                    part.store_pending(&mut self.store)?;
                    // The changes during a long upload must not be left for the pause.
                    last = SignedDuration::MAX;
                }
            }
            if has_converged(begun, &mut last, SHORT_ROUND) {
                break;
            }
        }
        self.write_back();
        Ok(())
    }

    /// Leaves few dirty pages. The kernel reports a dirty page as its whole folio, of up to 2 MiB, but a written block exactly.
    fn write_back(&self) {
        let mut last = SignedDuration::MAX;
        for _ in 0..MAX_ROUNDS {
            let begun = Timestamp::now();
            self.parts.iter().flatten().for_each(Part::write_back);
            if has_converged(begun, &mut last, SHORT_WRITEBACK) {
                break;
            }
        }
    }

    fn sync_and_take_changes(&mut self) -> Vec<Selection> {
        let earlier: Vec<Timestamp> = self.parts.iter_mut().flatten().map(Part::sync).collect();
        // Files that are closed after this look have an event.
        let open = writable_inodes();
        let parts = self.parts.iter_mut().flatten().zip(earlier);
        parts
            .map(|(part, since)| part.take_changes(&open, since).0)
            .collect()
    }

    /// Captures the last changes, while the programs are paused. Returns the names of the folders that have changed meanwhile, or
    /// whose changes could not be captured.
    pub fn read_paused(&mut self) -> Vec<String> {
        let allowance = if self.has_paused {
            u64::MAX
        } else {
            FIRST_PAUSE_ALLOWANCE
        };
        (self.has_paused, self.obstacle) = (true, None);
        let (open, mut captures) = (writable_inodes(), Vec::new());
        for part in self.parts.iter_mut().flatten() {
            let (changes, begun) = part.take_changes(&open, part.synced());
            part.spool.is_paused = true;
            let outcome = part.capture(&changes, allowance);
            part.spool.is_paused = false;
            if let Err(failure) = &outcome {
                self.obstacle = Some(explain(failure, &part.saving));
            }
            captures.push(outcome.ok().map(|()| (changes, begun)));
        }
        // Only a program that has started meanwhile can have written, and opening or closing its files has left events.
        let changed = self
            .parts
            .iter()
            .flatten()
            .zip(captures)
            .filter(|(part, capture)| {
                capture
                    .as_ref()
                    .is_none_or(|(changes, begun)| part.has_changed(changes, &HashSet::new(), *begun))
            });
        changed.map(|(part, _)| part.saving.name.clone()).collect()
    }

    /// Compares the traced files with their captures, while the programs run. If the kernel has missed a write,
    /// returns the names of all folders: they have to be captured again, from [`Self::catch_up`] on.
    pub fn audit(&mut self) -> Vec<String> {
        if !self.parts.iter_mut().flatten().any(Part::audit) {
            return Vec::new();
        }

        eprintln!("{WARNING}the kernel did not report a write, so the backup is repeated without tracing");
        self.has_missed_write = true;
        self.obstacle = Some("the kernel did not report a write. Repeat the backup".to_owned());

        let mut names = Vec::new();
        for part in self.parts.iter_mut().flatten() {
            part.start_over_untraced();
            names.push(part.saving.name.clone());
        }
        names
    }

    /// The reason why the last pause could not capture all changes, with the remedy.
    pub fn obstacle(&self) -> Option<&str> {
        self.obstacle.as_deref()
    }

    /// Uploads the captured changes. Changes that could not be captured are read now, so that no file is missing.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn store(&mut self) -> Result<(), Error> {
        self.parts
            .iter_mut()
            .flatten()
            .try_for_each(|part| part.store_pending(&mut self.store))
    }

    /// True if a folder could not be read completely. An anonymous volume that has gone with its container is not missed.
    pub fn falls_short(&self) -> bool {
        self.parts.iter().zip(&self.anonymous).any(|(part, anonymous)| {
            let has_problems = part.as_ref().map_or(true, |part| !part.problems().is_empty());
            has_problems
                && anonymous
                    .as_ref()
                    .is_none_or(|folder| !matches!(folder.try_exists(), Ok(false)))
        })
    }

    /// Writes the snapshots, in the order of the folders. With any `reasons`, all are marked as incomplete.
    ///
    /// # Errors
    /// If the repository can't be written.
    pub fn finish(mut self, reasons: &[String]) -> Result<Vec<Saved>, Error> {
        self.store()?;
        let finish = |part: &Result<Part, String>| match part {
            Ok(part) => Ok(Saved {
                has_missed_write: self.has_missed_write,
                ..part.finish(&self.opened, &mut self.store, reasons)?
            }),
            Err(problem) => Ok(Saved {
                problems: vec![problem.clone()],
                ..Saved::default()
            }),
        };
        self.parts.iter().map(finish).collect()
    }

    #[cfg(test)]
    pub(crate) fn part(&mut self) -> &mut Part {
        self.parts[0].as_mut().unwrap()
    }
}

/// True if the round that ends now was short, or hardly shorter than the `last` round, whose duration is then replaced.
fn has_converged(begun: Timestamp, last: &mut SignedDuration, short: SignedDuration) -> bool {
    let took = Timestamp::now().duration_since(begun);
    took + took / 4 > std::mem::replace(last, took) || took < short
}

fn explain(failure: &NotCaptured, saving: &Saving) -> String {
    let folder = saving.folder.display();
    match failure {
        NotCaptured::NoRoom(error) => format!(
            "there was no room for a copy of the last changes in {folder} ({error}). Free space on that disk"
        ),
        NotCaptured::Unreadable(error) => format!("reading {folder} failed: {error}"),
        NotCaptured::TooMuch => format!(
            "too many files changed in {folder} just before the pause. Make the backup at a quieter time"
        ),
    }
}
