//! Measures the entries, and gives them up when they are old or their room is needed. All functions block.

use super::{PREFIX, data_in, name_of, restores};
use crate::staging::throw_away;
use crate::{Volumes, folder_names, sizes};
use fsutil::space::Space;
use model::{AsideCause, AsideSize, MAX_SET_ASIDE, OperationId, SET_ASIDE_DAYS, SetAside};
use std::collections::BTreeMap;
use std::io::Result;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const RETENTION: Duration = Duration::from_secs(SET_ASIDE_DAYS * 24 * 3600);

impl Volumes {
    /// The entries that no operation may be using, the oldest first.
    fn idle_entries(&self) -> Vec<SetAside> {
        let mut all = self.set_aside_entries();
        all.retain(|entry| self.is_idle(entry));
        all
    }

    fn is_idle(&self, entry: &SetAside) -> bool {
        self.shared.held.borrow().side(&entry.volume).is_none()
    }

    /// Finishes new entries. Until then they have hard links to the files of their volumes, which a backup
    /// would take for the volumes' own, and which keep a restore from sharing those files.
    pub fn finish_set_aside(&self) {
        for entry in self.idle_entries() {
            if let Err(error) = self.finish_entry(&entry) {
                tracing::debug!(%error, volume = entry.volume, "finishing files that are set aside failed, retrying");
            }
        }
    }

    fn finish_entry(&self, entry: &SetAside) -> Result<()> {
        let records = &self.shared.set_aside;
        let _work = records.work.lock();
        let record = records.get(&entry.id, &entry.volume);
        let Some(record) = record.filter(|record| record.writers == 0 && self.is_idle(entry)) else {
            return Ok(());
        };

        // A folder that is absent may be on a missing disk. A folder without files is left from a power cut.
        let folder = self.aside_folder(&entry.id, &entry.volume)?;
        if !folder.exists() {
            return Ok(());
        }
        if !data_in(&folder).try_exists()? {
            return self.discard_set_aside(&entry.id, &entry.volume);
        }

        restores::unshare(&folder)?;
        if record.entry.size.is_some() {
            return Ok(());
        }

        let mut size = AsideSize::default();
        for file in sizes::files(data_in(&folder)) {
            size.files += 1;
            size.bytes = size.bytes.saturating_add(sizes::share_of_room(&file));
        }
        if let Some(record) = records.all.lock().get_mut(&name_of(&entry.id, &entry.volume)) {
            record.entry.size = Some(size);
        }
        self.shared.changed.notify_one();
        Ok(())
    }

    /// Gives up the entries that have expired, or that are too many.
    ///
    /// # Errors
    /// If a disk fails.
    pub fn expire_set_aside(&self) -> Result<()> {
        let records = &self.shared.set_aside;
        if records.all.lock().is_empty() {
            return Ok(());
        }

        let now = records.now()?;
        let is_expired = |entry: &SetAside| {
            let record = records.get(&entry.id, &entry.volume);
            record.is_some_and(|record| now.saturating_sub(record.since) >= RETENTION)
        };
        let (mut going, mut staying): (Vec<_>, Vec<_>) =
            self.idle_entries().into_iter().partition(is_expired);

        // Many small deletions must not push out a whole volume.
        staying.sort_by_key(|entry| {
            matches!(
                entry.cause,
                AsideCause::Restore { .. } | AsideCause::Removal { .. }
            )
        });
        going.extend(staying.drain(..staying.len().saturating_sub(MAX_SET_ASIDE)));

        for entry in going {
            self.discard_set_aside(&entry.id, &entry.volume)?;
        }
        Ok(())
    }

    /// Discards the folders that have no record, as after a disk's move to this board.
    pub(crate) fn discard_unrecorded(&self, home: &Path) {
        let records = &self.shared.set_aside;
        for folder in folder_names(home) {
            let is_unrecorded = |name: &str| !records.all.lock().contains_key(name);
            if folder.strip_prefix(PREFIX).is_some_and(is_unrecorded)
                && let Err(error) = throw_away(&home.join(&folder))
            {
                tracing::debug!(%error, folder, "discarding files without a record failed, retrying");
            }
        }
    }

    /// Each idle entry with the device of its file system, and a folder there.
    fn located_entries(&self) -> Vec<(SetAside, u64, PathBuf)> {
        let locate = |entry: SetAside| {
            let folder = self.aside_folder(&entry.id, &entry.volume).ok()?;
            let home = folder.canonicalize().ok()?.parent()?.to_owned();
            Some((entry, home.metadata().ok()?.dev(), home))
        };
        self.idle_entries().into_iter().filter_map(locate).collect()
    }

    /// A folder on each file system that has entries.
    pub fn disks_with_set_aside(&self) -> Vec<PathBuf> {
        let all = self.located_entries().into_iter();
        let by_device: BTreeMap<u64, PathBuf> = all.map(|(_, device, home)| (device, home)).collect();
        by_device.into_values().collect()
    }

    /// The entries on a folder's file system, the oldest first, but not those of the action `spared`.
    fn entries_on(&self, folder: &Path, spared: Option<&OperationId>) -> Vec<SetAside> {
        let device = folder.metadata().map(|facts| facts.dev()).ok();
        let mut all = self.located_entries();
        all.retain(|(entry, own, _)| Some(*own) == device && Some(&entry.id) != spared);
        all.into_iter().map(|(entry, ..)| entry).collect()
    }

    /// The room that [`Self::give_up_set_aside`] can free.
    pub fn set_aside_bytes(&self, folder: &Path, spared: Option<&OperationId>) -> u64 {
        self.finish_set_aside();
        let sizes = self
            .entries_on(folder, spared)
            .into_iter()
            .filter_map(|entry| entry.size);
        sizes.fold(0, |sum, size| sum.saturating_add(size.bytes))
    }

    /// Deletes the oldest entries on a folder's file system, until so many bytes are free.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn give_up_set_aside(&self, folder: &Path, free: u64, spared: Option<&OperationId>) -> Result<()> {
        for entry in self.entries_on(folder, spared) {
            if Space::of(folder).is_none_or(|space| space.free >= free) {
                break;
            }

            tracing::info!(volume = entry.volume, id = %entry.id, "deleting files that were set aside: their room is needed");
            self.discard_set_aside(&entry.id, &entry.volume)?;
            self.empty_trash();
        }
        Ok(())
    }

    /// Lets the entries age by so much.
    #[cfg(test)]
    pub(super) fn age_set_aside(&self, days: u64) {
        let clock = self.shared.set_aside.folder.join(super::CLOCK);
        let boot = std::fs::read_to_string(&clock).unwrap();
        let (boot, _) = boot.trim().rsplit_once(' ').unwrap();
        std::fs::write(clock, format!("{boot} {}", days * 24 * 3600)).unwrap();
    }
}
