//! The nightly check of an old repository, whose requests must not grow with its years.
//!
//! Snapshots, index and trees come from the card's cache, and are read back in shares like the data. All that a kept snapshot needs is read
//! back within [`MAX_NIGHTS`]. The other packs take longer on a server that never deletes them. Any doubt leads to the thorough check.

use super::{Checked, Depth, Findings, Losses, MAX_NIGHTS, describe, is_due, is_unsettled, nights_for};
use crate::cache::MIN_FILES;
use crate::damage::Survey;
use crate::error::Error;
use crate::kind::Kind;
use crate::prune::expired;
use crate::repository::Opened;
use crate::retention::Retention;
use crate::snapshots::is_own;
use rustic_core::Id;
use rustic_core::jiff::Timestamp;
use std::collections::{BTreeMap, HashSet};

/// Needed metadata and needed data each get up to about so many requests a night, unless [`MAX_NIGHTS`] calls for more.
const NIGHTLY_FILES: u64 = 80;
/// The same for the other packs.
const NIGHTLY_UNNEEDED: u64 = 40;
/// Cycles for many small files. Each divides the next, so no file misses its turn when its cycle changes.
const CYCLES: [u64; 4] = [1, 3, 15, MAX_NIGHTS];

/// A file with its kind and size.
type File = (Kind, Id, u32);

enum Outcome {
    Intact(Checked),
    /// With the files that failed when they were read back.
    Doubtful(Vec<Id>),
}

/// A repository's files by their cycles.
#[derive(Default)]
struct Groups {
    /// Kept snapshots, with their trees and index files.
    metadata: Vec<File>,
    /// Their other packs.
    data: Vec<File>,
    /// Packs that no kept snapshot needs.
    unneeded: Vec<File>,
}

impl Groups {
    /// The share of this day. `total_bytes` is the size of all packs.
    fn due(self, total_bytes: u64, now: Timestamp) -> Vec<File> {
        let wanted = |files: &[File]| (files.len() as u64).div_ceil(NIGHTLY_FILES);
        let bounded = |files: &[File]| {
            let fitting = CYCLES.into_iter().find(|nights| *nights >= wanted(files));
            fitting.unwrap_or(MAX_NIGHTS)
        };
        let by_size = nights_for(total_bytes);
        let rounds = (self.unneeded.len() as u64)
            .div_ceil(NIGHTLY_UNNEEDED * MAX_NIGHTS)
            .next_power_of_two();
        let cycles = [
            (bounded(&self.metadata), self.metadata),
            (bounded(&self.data).max(by_size), self.data),
            (bounded(&self.unneeded).max(by_size) * rounds, self.unneeded),
        ];

        let shares = cycles.into_iter().map(|(nights, mut files)| {
            files.retain(|(_, id, _)| is_due(id, nights, now));
            files
        });
        shares.flatten().collect()
    }
}

impl Opened {
    /// Checks the share of the day of `now`. Without a retention, all snapshots are kept.
    ///
    /// # Errors
    /// As [`Self::check`].
    pub fn check_nightly(&self, retention: Option<&Retention>, now: Timestamp) -> Result<Checked, Error> {
        if !self.storage.cache.uses_card() || self.storage.list(Kind::Snapshot)?.len() < MIN_FILES {
            return self.check(Depth::Share);
        }

        let lock = self.lock_for_reading()?;
        let outcome = self.check_share(retention, now);
        drop(lock);

        match outcome {
            Ok(Outcome::Intact(checked)) => Ok(checked),
            Ok(Outcome::Doubtful(suspects)) => self.check_with(Depth::Share, &suspects),
            Err(error) if !self.storage.is_reachable() => Err(error),
            Err(_) => self.check(Depth::Share),
        }
    }

    fn check_share(&self, retention: Option<&Retention>, now: Timestamp) -> Result<Outcome, Error> {
        let doubtful = || Ok(Outcome::Doubtful(Vec::new()));
        // In this order: a backup that runs now writes its packs, then their index, and its snapshot last.
        let (mut snapshots, bad_snapshots) = self.snapshot_files()?;
        let (packs, bad_indexes) = self.indexed_packs()?;
        let stored: BTreeMap<Id, u32> = self.storage.list(Kind::Pack)?.into_iter().collect();
        let packs = packs.into_iter().filter(|pack| !pack.is_marked);
        let packs = BTreeMap::from_iter(packs.map(|pack| (pack.id, pack)));
        if !bad_snapshots.is_empty()
            || !bad_indexes.is_empty()
            || !self.storage.cache.quarantined().is_empty()
            || packs
                .values()
                .any(|pack| stored.get(&pack.id) != Some(&pack.size))
        {
            return doubtful();
        }

        if let Some(retention) = retention {
            let expired = expired(retention, snapshots.iter().filter(|file| is_own(file)), now);
            snapshots.retain(|file| !expired.contains(file.id.to_hex().as_str()));
        }
        let mut survey = Survey::new(self)?;
        let losses = snapshots
            .into_iter()
            .map(|file| survey.loss(&file).map(|loss| (file, loss)));
        let losses: Losses = losses.collect::<Result<_, _>>()?;
        if losses.iter().any(is_unsettled) {
            return doubtful();
        }

        let mut groups = Groups {
            metadata: self.files_that_lead_to(&losses, &survey.packs)?,
            ..Groups::default()
        };
        for pack in packs.values() {
            let group = match survey.packs.contains(&pack.id) {
                true if pack.has_trees => &mut groups.metadata,
                true => &mut groups.data,
                false => &mut groups.unneeded,
            };
            group.push((Kind::Pack, pack.id, pack.size));
        }
        drop(survey);

        let total = packs.values().map(|pack| u64::from(pack.size)).sum();
        let due = groups.due(total, now);
        let due_packs = due.iter().filter(|(kind, _, _)| *kind == Kind::Pack);
        let mut checked = Checked {
            read: due_packs.map(|(_, _, size)| u64::from(*size)).sum(),
            total,
            ..Checked::default()
        };
        let mut findings = Findings::default();
        self.verify_all(due, &mut findings)?;
        describe(&losses, &mut checked);

        Ok(match findings.files.is_empty() {
            true => Outcome::Intact(checked),
            false => Outcome::Doubtful(findings.files),
        })
    }

    /// The files of these snapshots, and the index files that list any of these packs.
    fn files_that_lead_to(&self, snapshots: &Losses, packs: &HashSet<Id>) -> Result<Vec<File>, Error> {
        let kept: HashSet<Id> = snapshots.iter().map(|(file, _)| *file.id).collect();
        let lists_any = |index: &Id| {
            let listed = self.storage.cache.summary(index);
            listed.is_some_and(|listed| listed.iter().any(|pack| packs.contains(&pack.id)))
        };

        let mut files = Vec::new();
        for kind in [Kind::Snapshot, Kind::Index] {
            let listed = self.storage.list(kind)?.into_iter();
            let needed = listed.filter(|(id, _)| kept.contains(id) || lists_any(id));
            files.extend(needed.map(|(id, size)| (kind, id, size)));
        }
        Ok(files)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cipher::id_of;
    use rustic_core::jiff::SignedDuration;

    #[test]
    fn needed_files_are_read_within_a_month_and_unneeded_ones_cost_a_bounded_share() {
        let files = |kind: Kind, numbers: std::ops::Range<u32>| -> Vec<File> {
            numbers
                .map(|number| (kind, id_of(&number.to_be_bytes()), 1))
                .collect()
        };
        for needed in [30, 100, 1_000, 3_000] {
            let mut read = HashSet::new();
            for day in 0..30 {
                let groups = Groups {
                    metadata: files(Kind::Index, 0..needed),
                    data: Vec::new(),
                    unneeded: files(Kind::Pack, 10_000..20_000),
                };
                let due = groups.due(0, Timestamp::UNIX_EPOCH + SignedDuration::from_hours(24 * day));
                let (unneeded, others): (Vec<File>, Vec<File>) =
                    due.into_iter().partition(|file| file.0 == Kind::Pack);
                assert!((1..60).contains(&unneeded.len()), "{}", unneeded.len());
                read.extend(others.into_iter().map(|(_, id, _)| id));
            }
            assert_eq!(read.len(), needed as usize);
        }
    }
}
