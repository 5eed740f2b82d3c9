//! Looking for damage, and repairing the repository so that the next backup saves again what was lost.
//!
//! The scan takes a shared lock, so backups can run concurrently. The exclusive lock is only taken if there is something to repair.

mod blob_check;
mod nightly;

use crate::cache::SMALL_PACK;
use crate::cipher::id_from;
use crate::damage::{Loss, Survey};
use crate::error::Error;
use crate::folder::layout;
use crate::kind::Kind;
use crate::lock::{Mode, SHORT_WAIT};
use crate::parallel::{self, SMALL_REQUESTS};
use crate::problems::Problems;
use crate::repository::Opened;
use crate::snapshots::in_order;
use crate::storage::{Listing, is_damage};
use blob_check::BlobCheck;
use model::Snapshot;
use ring::digest::{Context, SHA256};
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::SnapshotFile;
use rustic_core::{Id, RusticProgress as _};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// Bytes that are read at a time: restic's packs have up to 128 MiB.
const PIECE: u32 = 8 << 20;
/// Large packs that are read at a time: one is hashed while the other arrives. More would make a disk seek.
const LARGE_READS: usize = 2;
/// Every pack is read back within so many nights.
const MAX_NIGHTS: u64 = 30;
/// A night reads about this much at least, so small repositories are read more often.
const NIGHTLY_BYTES: u64 = 256 << 20;
/// Damaged files, and damaged snapshots, that are named.
const MAX_NAMED: usize = 20;

/// How much of the data a check reads back. Snapshots, index and trees are always read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Depth {
    /// All of it.
    All,
    /// Today's share.
    Share,
}

/// The outcome of a check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Checked {
    /// Bytes of packs that were read back.
    pub read: u64,
    /// Bytes of all packs.
    pub total: u64,
    /// Damaged files of the repository, and backups that have lost files by them.
    pub damage: Vec<String>,
    /// Backups whose lost files were reported and written off earlier.
    pub written_off: Vec<String>,
    /// Paths, such as `/volumes/db`, whose last backup has lost files.
    pub last_damaged: Vec<String>,
    /// True if the repair has failed, so that new backups may refer to the damaged data.
    pub is_unrepaired: bool,
}

/// What is wrong with a file.
enum Fault {
    /// It is missing, or its content is wrong.
    Damaged(String),
    /// The server fails to return it. It may be intact, so it is left alone.
    Unreadable(String),
}

/// The nights in which packs of so many bytes are read back.
fn nights_for(total_bytes: u64) -> u64 {
    total_bytes.div_ceil(NIGHTLY_BYTES).clamp(1, MAX_NIGHTS)
}

/// True if a file that is read back once in so many nights is in the share of this day.
fn is_due(file: &Id, nights: u64, now: Timestamp) -> bool {
    let day = now.as_second().unsigned_abs() / 86_400;
    u64::from(file.as_u32()) % nights == day % nights
}

/// Damaged files of the repository.
#[derive(Default)]
struct Findings {
    lines: Vec<String>,
    files: Vec<Id>,
    /// The packs that are damaged beyond doubt.
    packs: BTreeSet<Id>,
}

impl Findings {
    fn add(&mut self, kind: Kind, id: Id, fault: Fault) {
        let name = layout(kind, &id);
        self.files.push(id);
        match fault {
            Fault::Damaged(reason) => {
                self.lines.push(format!("{name} is damaged: {reason}"));
                self.packs.extend((kind == Kind::Pack).then_some(id));
            }
            Fault::Unreadable(reason) => self.lines.push(format!("{name} can't be read: {reason}")),
        }
    }
}

type Losses = Vec<(SnapshotFile, Loss)>;

/// True if a repair has to record the loss.
fn is_unsettled((snapshot, loss): &(SnapshotFile, Loss)) -> bool {
    loss.missing > 0 || loss.contradicts(snapshot)
}

impl Opened {
    /// Reads the repository back, and repairs what it can.
    ///
    /// # Errors
    /// If the repository is unreachable. Damage is not an error.
    pub fn check(&self, depth: Depth) -> Result<Checked, Error> {
        self.check_with(depth, &[])
    }

    /// The same, with packs that are read back even if they are not due.
    fn check_with(&self, depth: Depth, suspects: &[Id]) -> Result<Checked, Error> {
        // Only what the repository has now counts.
        self.storage.cache.clear();
        let mut checked = Checked::default();
        let lock = self.lock_for_reading()?;
        let mut findings = self.find_damaged_files(depth, suspects, &mut checked)?;
        self.storage.cache.evict(&findings.files);
        let mut losses = match findings.lines.is_empty() {
            true => self.losses()?.0,
            false => Vec::new(),
        };
        drop(lock);
        let mut unrepaired = None;
        if !findings.lines.is_empty() || losses.iter().any(is_unsettled) {
            match self.repair(&findings.packs) {
                Ok(after) => losses = after,
                // Only tags are out of date.
                Err(_) if findings.lines.is_empty() && losses.iter().all(|(_, loss)| loss.missing == 0) => {}
                Err(error) => unrepaired = Some(format!("the damage was not repaired: {error}")),
            }
        }
        let files = Problems::up_to(MAX_NAMED);
        findings.lines.drain(..).for_each(|line| files.note(line));
        checked.damage = files.lines();
        describe(&losses, &mut checked);
        checked.is_unrepaired = unrepaired.is_some();
        checked.damage.extend(unrepaired);
        Ok(checked)
    }

    fn find_damaged_files(
        &self,
        depth: Depth,
        suspects: &[Id],
        checked: &mut Checked,
    ) -> Result<Findings, Error> {
        let mut findings = Findings::default();
        let bad_snapshots = self.snapshot_files()?.1;
        let (packs, bad_indexes) = self.indexed_packs()?;
        let packs = packs.into_iter().filter(|pack| !pack.is_marked);
        let mut indexed = BTreeMap::from_iter(packs.map(|pack| (pack.id, (pack.size, pack.has_trees))));
        for (kind, files) in [(Kind::Snapshot, bad_snapshots), (Kind::Index, bad_indexes)] {
            for (id, size) in files {
                let unknown = || Fault::Unreadable("unknown file format".to_owned());
                findings.add(kind, id, self.verify(kind, &id, size)?.unwrap_or_else(unknown));
            }
        }
        // After the index: a backup that runs now writes packs before their index.
        let stored: BTreeMap<Id, u32> = self.storage.list(Kind::Pack)?.into_iter().collect();
        checked.total = indexed.values().map(|(size, _)| u64::from(*size)).sum();
        let (nights, now) = (nights_for(checked.total), Timestamp::now());
        indexed.retain(|id, (size, has_trees)| {
            depth == Depth::All
                || *has_trees
                || stored.get(id) != Some(size)
                || suspects.contains(id)
                || is_due(id, nights, now)
        });
        checked.read = indexed.values().map(|(size, _)| u64::from(*size)).sum();

        let size_now = |id: &Id, size: u32| stored.get(id).copied().unwrap_or(size);
        let due = indexed
            .into_iter()
            .map(|(id, (size, _))| (Kind::Pack, id, size_now(&id, size)));
        self.verify_all(due.collect(), &mut findings)?;
        Ok(findings)
    }

    /// Reads files back, each of which has a kind and a size, and reports the progress.
    fn verify_all(&self, files: Vec<(Kind, Id, u32)>, findings: &mut Findings) -> Result<(), Error> {
        let counter = self.report.counter();
        counter.set_length(files.iter().map(|(_, _, size)| u64::from(*size)).sum());

        let (small, large): (Vec<_>, Vec<_>) =
            files.into_iter().partition(|(_, _, size)| *size <= SMALL_PACK);
        for (files, threads) in [(small, SMALL_REQUESTS), (large, LARGE_READS)] {
            let faults = parallel::map(files, threads, |(kind, id, size)| {
                let fault = self.verify(kind, &id, size)?;
                counter.inc(size.into());
                Ok::<_, Error>(fault.map(|fault| (kind, id, fault)))
            })?;
            for (kind, id, fault) in faults.into_iter().flatten() {
                findings.add(kind, id, fault);
            }
        }
        Ok(())
    }

    /// Compares a file with the hash that is its name, and each blob of a pack with its ID. Returns the damage.
    fn read_back(&self, kind: Kind, id: &Id, size: u32) -> io::Result<Option<&'static str>> {
        let read = |offset, length| self.storage.files.read(kind, id, Some((offset, length)));

        // A file of one piece costs one request.
        let whole = (1..=PIECE).contains(&size).then(|| read(0, size)).transpose()?;
        let part = |offset: u32, length: u32| match &whole {
            Some(whole) if whole.len() == size as usize => {
                Ok(whole.slice(offset as usize..(offset + length) as usize))
            }
            _ => read(offset, length),
        };

        let header = match kind {
            Kind::Pack => self.header_from(*id, size, part)?,
            _ => None,
        };
        let mut blobs = header
            .as_ref()
            .map(|pack| BlobCheck::new(&self.cipher, &pack.blobs));

        let mut hash = Context::new(&SHA256);
        for offset in (0..size).step_by(PIECE as usize) {
            let piece = part(offset, PIECE.min(size - offset))?;
            hash.update(&piece);
            blobs.iter_mut().for_each(|blobs| blobs.feed(&piece));
            self.storage.cache.offer(id, offset, &piece);
        }

        Ok(if id_from(&hash.finish()) != *id {
            Some("its content does not match its checksum")
        } else if kind == Kind::Pack && !blobs.is_some_and(|blobs| blobs.has_passed()) {
            Some(
                "its content was wrong when it was written; check the memory and the power supply of the boards",
            )
        } else {
            None
        })
    }

    /// Reads a file back. A bad file is read twice: the fault may have been in the cable.
    fn verify(&self, kind: Kind, id: &Id, size: u32) -> Result<Option<Fault>, Error> {
        if let Ok(None) = self.read_back(kind, id, size) {
            return Ok(None);
        }

        Ok(match self.read_back(kind, id, size) {
            Ok(damage) => damage.map(|reason| Fault::Damaged(reason.to_owned())),
            Err(error) if !self.storage.is_reachable() => {
                return Err(self.storage.error(format!("reading failed: {error}")));
            }
            Err(error) if is_damage(&error) => Some(Fault::Damaged(error.to_string())),
            Err(error) => Some(Fault::Unreadable(error.to_string())),
        })
    }

    /// Removes those of the files that are damaged beyond doubt.
    pub(crate) fn discard_damaged(&self, kind: Kind, files: &Listing) -> Result<(), Error> {
        for (id, size) in files {
            if let Some(Fault::Damaged(_)) = self.verify(kind, id, *size)? {
                self.storage.discard(kind, id)?;
            }
        }
        Ok(())
    }

    /// All snapshots with their losses, and whether the blob of an empty folder is among the missing ones.
    fn losses(&self) -> Result<(Losses, bool), Error> {
        // Before the index: a backup that runs now writes its snapshot last.
        let snapshots = self.snapshot_files()?.0;
        let mut survey = Survey::new(self)?;
        let losses = snapshots
            .into_iter()
            .map(|snapshot| survey.loss(&snapshot).map(|loss| (snapshot, loss)));
        Ok((losses.collect::<Result<_, _>>()?, survey.lacks_empty_tree))
    }

    fn repair(&self, damaged_packs: &BTreeSet<Id>) -> Result<Losses, Error> {
        let permission = self.check_may_delete();
        if matches!(permission, Err(Error::AppendOnly { .. })) {
            self.quarantine(damaged_packs)?;
        }
        permission?;
        let _lock = self.lock(Mode::Exclusive, SHORT_WAIT)?;
        self.complete_index()?;
        self.replace_damaged(damaged_packs)
    }

    /// Replaces these packs and the quarantined packs, and tags the snapshots that lose files. Needs the exclusive lock, and a complete index.
    pub(crate) fn replace_damaged(&self, packs: &BTreeSet<Id>) -> Result<Losses, Error> {
        self.replace_packs(&(packs | &self.storage.cache.quarantined()))?;
        self.discard_damaged(Kind::Snapshot, &self.snapshot_files()?.1)?;
        let (mut losses, lacks_empty_tree) = self.losses()?;
        if lacks_empty_tree {
            self.store_empty_tree_twice()?;
            losses = self.losses()?.0;
        }
        for (snapshot, loss) in &mut losses {
            self.record_loss(snapshot, loss)?;
        }
        Ok(losses)
    }
}

/// Names the snapshots that have lost files, the newest first.
fn describe(losses: &Losses, checked: &mut Checked) {
    let by_id = losses
        .iter()
        .map(|(file, loss)| (file.id.to_hex().to_string(), loss));
    let by_id: BTreeMap<String, &Loss> = by_id.collect();
    let (damage, written_off) = (Problems::up_to(MAX_NAMED), Problems::up_to(MAX_NAMED));
    let mut paths = BTreeSet::new();
    for Snapshot { id, path, time, .. } in in_order(losses.iter().map(|(file, _)| file)).into_iter().rev() {
        let is_last = paths.insert(path.clone());
        let Some(loss) = by_id.get(&id).filter(|loss| loss.count() > 0) else {
            continue;
        };
        let inside = format!("{}/_data/", path.trim_start_matches('/'));
        let names: Vec<&str> = loss
            .names
            .iter()
            .map(|name| name.trim_start_matches(&inside))
            .collect();
        let more = match loss.count() - names.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let (id, day) = (
            id.get(..8).unwrap_or_default(),
            time.get(..10).unwrap_or_default(),
        );
        let name = model::data_name(&path).unwrap_or(&path);
        let line = format!(
            "backup {id} of {name} ({day}) has lost {}{more}",
            names.join(", ")
        );
        if loss.missing > 0 { &damage } else { &written_off }.note(line);
        checked.last_damaged.extend(is_last.then_some(path));
    }
    checked.damage.extend(damage.lines());
    checked.written_off = written_off.lines();
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cipher::id_of;

    #[test]
    fn every_pack_is_read_once_in_thirty_nights_and_small_repositories_more_often() {
        for number in 0..100_u8 {
            let nights = |total: u64| {
                (1000..1030)
                    .map(|day| Timestamp::from_second(day * 86_400).unwrap())
                    .filter(|now| is_due(&id_of(&[number]), nights_for(total), *now))
                    .count()
            };
            assert_eq!((nights(1 << 40), nights(700 << 20), nights(1 << 20)), (1, 10, 30));
        }
    }
}
