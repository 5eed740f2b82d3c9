//! Restored files that are sealed: they wait beside their volumes until the leader has committed the operation.
//!
//! ```text
//!  hold_for_restore ── seal_restore ── settle: committed, all are swapped in; undone, all are discarded
//! ```
//! One journal holds all of the operation's volumes. The sealed files survive a power cut, as the store relies on them. With one volume,
//! the journal and the folder are those of protocol 3, which a board on trial may return to.

use super::pinned::{Pinned, ignore_missing};
use super::restore::broken;
use super::staging::{StagingArea, inode, key, throw_away};
use super::{Journal, Side, VolumeError, Volumes, folder_swap};
use fsutil::data_disks;
use fsutil::mounts::is_in_container;
use model::OperationId;

impl Journal {
    /// `inodes`: those of all volumes' sealed files, or none.
    fn restoring(volumes: Vec<String>, inodes: &[u64], receipt: Option<String>) -> Self {
        let side = Side::Restoring {
            staged: inodes.first().copied(),
            others: inodes.iter().skip(1).copied().collect(),
            receipt,
        };
        Self { volumes, side }
    }

    /// The volumes whose files are sealed, with the inodes of those files.
    fn sealed(&self) -> Vec<(&str, u64)> {
        let Side::Restoring { staged, others, .. } = &self.side else {
            return Vec::new();
        };
        let inodes = staged.iter().chain(others).copied();
        self.volumes.iter().map(String::as_str).zip(inodes).collect()
    }

    /// The name of the folder with a volume's sealed files.
    fn sealed_name(&self, id: &OperationId, name: &str) -> String {
        match self.volumes.len() {
            1 => format!(".restored-{id}"),
            _ => format!(".restored-{id}-{}", key(name)),
        }
    }
}

impl Volumes {
    /// The folder with a volume's sealed files, on whichever disk. After the swap it has the old files.
    fn sealed_folder(&self, id: &OperationId, journal: &Journal, name: &str) -> std::io::Result<Pinned> {
        self.beside(name, &journal.sealed_name(id, name))
    }

    /// A folder of the daemon's that belongs to a volume or an included folder, on whichever disk.
    pub(super) fn beside(&self, name: &str, folder: &str) -> std::io::Result<Pinned> {
        if let Some(target) = self.saved_folder(name) {
            return Ok(Pinned::open_private(&target.home)?.entry(folder));
        }
        let found = self
            .homes()
            .map(|home| home.join(folder))
            .find(|folder| folder.exists());
        Ok(Pinned::own(found.unwrap_or_else(|| self.entry(folder))))
    }

    fn sealed_inode(&self, id: &OperationId, journal: &Journal, name: &str) -> Option<u64> {
        let folder = self.sealed_folder(id, journal, name).ok()?;
        inode(&folder)
    }

    /// The receipt that [`Self::seal_restore`] was given, while all of the operation's files wait for [`Self::settle`].
    pub fn staged_receipt(&self, id: &OperationId) -> Option<String> {
        let journal = self.journals().remove(id)?;
        let Side::Restoring { receipt, .. } = &journal.side else {
            return None;
        };
        let waits = |(name, staged): (&str, u64)| self.sealed_inode(id, &journal, name) == Some(staged);
        receipt
            .clone()
            .filter(|_| journal.sealed().into_iter().all(waits))
    }

    /// Refuses to restore a volume whose name is held, unless this operation holds it.
    pub(super) fn check_restorable_by(
        &self,
        id: Option<&OperationId>,
        name: &str,
    ) -> Result<(), VolumeError> {
        let journal = id.and_then(|id| self.journals().remove(id));
        match journal.is_some_and(|journal| journal.volumes.iter().any(|held| held == name)) {
            true => Ok(()),
            false => self.check_restorable(name),
        }
    }

    /// Keeps containers from beginning to use local volumes until [`Self::settle`]. Discards files that the operation has sealed.
    ///
    /// # Errors
    /// [`VolumeError`] if another operation has one of the volumes.
    pub fn hold_for_restore(&self, id: &OperationId, names: &[String]) -> Result<(), VolumeError> {
        let lock = self.shared.lock.lock();
        names
            .iter()
            .try_for_each(|name| self.check_restorable_by(Some(id), name))?;
        let (earlier, journal) = (
            self.journals().remove(id),
            Journal::restoring(names.to_vec(), &[], None),
        );
        if earlier.as_ref() != Some(&journal) {
            self.write_journal(id, &journal)?;
            self.hold(id, journal);
        }
        drop(lock);
        earlier.map_or(Ok(()), |earlier| self.discard_sealed(id, &earlier, &[]))
    }

    /// Keeps the complete staged files of all held volumes until [`Self::settle`].
    ///
    /// # Errors
    /// [`VolumeError`] if some could not take their volume's place, or the operation was undone meanwhile.
    pub fn seal_restore(
        &self,
        id: &OperationId,
        areas: &[StagingArea],
        receipt: &str,
    ) -> Result<(), VolumeError> {
        check_apart(areas)?;
        let mut complete = Vec::new();
        for area in areas {
            let failed = |error| broken(&area.name, &error);
            let files = self.files_to_seal(area).map_err(failed)?;
            self.prepare_restored(&files, &area.name)?;
            let unsaved = area.keep_excluded(&files).map_err(failed)?;
            self.prepare_entry(id, area, &files, &unsaved).map_err(failed)?;
            complete.push(files);
        }

        let _lock = self.shared.lock.lock();
        let names: Vec<String> = areas.iter().map(|area| area.name.clone()).collect();
        let Some(held) = self.journals().remove(id).filter(|held| held.volumes == names) else {
            let names = names.join(", ");
            return Err(VolumeError::Invalid(format!(
                "the restore of {names} was cancelled"
            )));
        };
        for StagingArea { name, replace, .. } in areas.iter().filter(|area| area.target.is_none()) {
            self.check_replaceable(name, *replace)?;
            if is_in_container(&self.data(name)).unwrap_or(false) {
                return Err(VolumeError::Invalid(format!(
                    "a container that uses {name} has just been started: stop the container, and try again"
                )));
            }
        }
        let mut inodes = Vec::new();
        for (area, files) in areas.iter().zip(&complete) {
            let moved = area.move_out(files, &held.sealed_name(id, &area.name));
            let found = moved.and_then(|folder| inode(&folder).ok_or(std::io::ErrorKind::NotFound.into()));
            inodes.push(found.map_err(|error| broken(&area.name, &error))?);
        }
        let sealed = Journal::restoring(names, &inodes, Some(receipt.to_owned()));
        self.write_journal(id, &sealed)?;
        self.hold(id, sealed);
        Ok(())
    }

    /// Puts all sealed files in place, or none. The old files are set aside, and the rest is only discarded, so that no container waits for its deletion.
    pub(super) fn settle_restore(
        &self,
        id: &OperationId,
        journal: &Journal,
        committed: bool,
    ) -> Result<(), VolumeError> {
        let waits = |name: &str, staged: u64| self.sealed_inode(id, journal, name) == Some(staged);
        let is_swapped =
            |name: &str, staged: u64| !waits(name, staged) && inode(&self.folder(name)) == Some(staged);
        // A board that has begun to swap has seen the commit, even if its leader has forgotten the operation since.
        let sealed = journal.sealed();
        let has_begun = |name: &str| {
            self.sealed_folder(id, journal, name)
                .is_ok_and(|folder| folder_swap::has_begun(&folder))
        };
        let committed = committed
            || sealed
                .iter()
                .any(|(name, staged)| is_swapped(name, *staged) || has_begun(name));
        let mut swapped = Vec::new();
        for (name, staged) in sealed.into_iter().filter(|_| committed) {
            if name.starts_with('/') || self.saved_folder(name).is_some() {
                self.swap_folder(id, journal, name)
                    .map_err(|error| broken(name, &error))?;
                self.mark_restored_folder(name);
            } else if waits(name, staged) {
                let _lock = self.shared.lock.lock();
                let folder = self
                    .sealed_folder(id, journal, name)
                    .map_err(|error| broken(name, &error))?;
                self.swap_in(&folder, name)?;
            } else if !is_swapped(name, staged) {
                self.check_no_disk_is_missing(name)?;
                tracing::warn!(
                    volume = name,
                    "the restored files of a volume are no longer on this board"
                );
                continue;
            }
            swapped.push(name);
        }
        self.discard_sealed(id, journal, &swapped)
    }

    fn swap_folder(&self, id: &OperationId, journal: &Journal, name: &str) -> std::io::Result<()> {
        let target = self
            .saved_folder(name)
            .ok_or_else(|| std::io::Error::other("the record of the folder can't be read"))?;
        target.check_mounted()?;
        // The home is removed after a finished swap.
        self.sealed_folder(id, journal, name)
            .map_or_else(ignore_missing, |sealed| folder_swap::swap(&sealed, &target.path))
    }

    fn check_no_disk_is_missing(&self, name: &str) -> Result<(), VolumeError> {
        match data_disks::all(&self.shared.state).find(|disk| !disk.is_open) {
            None => Ok(()),
            Some(disk) => Err(VolumeError::Failed(format!(
                "the restored files of {name} may be on {}, which is missing",
                disk.name
            ))),
        }
    }

    /// `swapped`: the volumes that have their restored files.
    fn discard_sealed(
        &self,
        id: &OperationId,
        journal: &Journal,
        swapped: &[&str],
    ) -> Result<(), VolumeError> {
        let discard = |name: &str| {
            // A home that is gone or replaced has no files of this restore.
            let Ok(sealed) = self.sealed_folder(id, journal, name) else {
                return self.discard_set_aside(id, name);
            };
            self.settle_entry(id, name, &sealed, swapped.contains(&name))?;
            throw_away(&sealed)
        };

        let mut names = journal.volumes.iter();
        names.try_for_each(|name| discard(name).map_err(|error| broken(name, &error)))
    }
}

/// The swap of an outer folder would take the sealed files of an inner folder away.
fn check_apart(areas: &[StagingArea]) -> Result<(), VolumeError> {
    let folders = || {
        areas
            .iter()
            .filter_map(|area| Some((&area.name, &area.target.as_ref()?.path)))
    };
    for (inner, path) in folders() {
        if let Some((outer, _)) = folders().find(|(name, other)| *name != inner && path.starts_with(other)) {
            return Err(VolumeError::Invalid(format!(
                "{inner} is a part of {outer}: include only {outer} (bramble.backup.include), and try again"
            )));
        }
    }
    Ok(())
}
