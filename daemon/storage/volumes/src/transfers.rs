//! This board's durable state in an operation that moves volumes.
//!
//! ```text
//!  old board:  begin_leaving ── set_aside ──┐
//!                                           ├─ settle: committed, the new files count; undone, the old ones do
//!  new board:  install ─────────────────────┘
//! ```
//! A journal in `STATE/transfers` is written first and removed last. While it is there no container uses the volumes, and nothing removes them. The
//! board decides nothing by itself: only the leader knows whether the operation was committed.

use super::move_decisions::check_name;
use super::moved::{Destination, Leaving};
use super::{VolumeError, Volumes, folder_names, sizes};
use model::{OperationId, ServiceId, Volume, is_id};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The folder of journals, beside that of volumes.
const FOLDER: &str = "transfers";

/// The record of a transfer that is not settled.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// The volumes' names.
    pub volumes: Vec<String>,
    /// This board's side.
    pub side: Side,
}

/// A board's side in a transfer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Side {
    /// It has the old files.
    Leaving {
        /// True if they go into a replicated volume.
        is_replicated: bool,
        /// The standalone containers that ran before.
        stopped: Vec<ServiceId>,
    },
    /// It gets the new files.
    Arriving {
        /// True once all volumes are in place.
        is_complete: bool,
    },
    /// It restores the volumes from a backup.
    Restoring {
        /// The inode of the first volume's restored folder, once the files of all volumes are complete.
        staged: Option<u64>,
        /// The same for the other volumes.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        others: Vec<u64>,
        /// The caller's description of those files, with which it answers a repeated step.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        receipt: Option<String>,
    },
}

/// Reads the journals of a state folder.
pub(crate) fn read(state: &Path) -> BTreeMap<OperationId, Journal> {
    let folder = state.join(FOLDER);
    let journal = |name: String| match atomicfile::read_json(&folder.join(&name)) {
        Ok(journal) => Some((name.into(), journal?)),
        Err(error) => {
            // Its volumes are put back or stay, and the store says which copy counts.
            tracing::warn!(%error, "ignored an unreadable journal of a volume move");
            None
        }
    };
    folder_names(&folder)
        .filter(|name| is_id(name))
        .filter_map(journal)
        .collect()
}

fn failed(error: std::io::Error) -> VolumeError {
    VolumeError::Failed(format!("accessing the journal of a volume move: {error}"))
}

impl Volumes {
    /// The transfers that are not settled.
    pub fn journals(&self) -> BTreeMap<OperationId, Journal> {
        self.shared.held.borrow().journals.clone()
    }

    fn journal_path(&self, id: &OperationId) -> Result<PathBuf, VolumeError> {
        match is_id(id.as_str()) {
            true => Ok(self.shared.volumes.with_file_name(FOLDER).join(id.as_str())),
            false => Err(VolumeError::Invalid(format!("invalid operation ID {id}"))),
        }
    }

    pub(super) fn write_journal(&self, id: &OperationId, journal: &Journal) -> Result<(), VolumeError> {
        let (path, folder) = (self.journal_path(id)?, self.shared.volumes.with_file_name(FOLDER));
        std::fs::create_dir_all(&folder).map_err(failed)?;
        atomicfile::write_json(&path, journal).map_err(failed)?;
        // The folder may be new.
        let state = folder.parent().map(std::fs::File::open);
        state.map_or(Ok(()), |state| state?.sync_all()).map_err(failed)
    }

    pub(super) fn hold(&self, id: &OperationId, journal: Journal) {
        self.shared
            .held
            .send_modify(|held| drop(held.journals.insert(id.clone(), journal)));
    }

    /// A volume that can leave this board.
    fn movable(&self, name: &str) -> Result<Volume, VolumeError> {
        self.check_not_held(name)?;
        let volume = self
            .find(name)
            .ok_or_else(|| VolumeError::NotFound(name.to_owned()))?;
        match volume.options {
            None => Ok(volume),
            Some(_) => Err(VolumeError::Invalid(format!(
                "volume {name} stores its files externally: create it on the other board with the same options"
            ))),
        }
    }

    /// A volume that is to leave, with the room that its files take, in bytes.
    ///
    /// # Errors
    /// As for [`Self::begin_leaving`].
    pub fn measure(&self, name: &str) -> Result<(Volume, u64), VolumeError> {
        Ok((self.movable(name)?, sizes::room(&self.data(name))))
    }

    /// Keeps containers from beginning to use the volumes. Returns the journal, which is that of the first call if this is a retry.
    ///
    /// # Errors
    /// [`VolumeError`] if a volume is not there, has its files elsewhere, or is in another transfer.
    pub fn begin_leaving(&self, id: &OperationId, journal: Journal) -> Result<Journal, VolumeError> {
        let _lock = self.shared.lock.lock();
        if let Some(first) = self.journals().remove(id) {
            return Ok(first);
        }
        journal
            .volumes
            .iter()
            .try_for_each(|name| self.movable(name).map(drop))?;
        self.write_journal(id, &journal)?;
        self.hold(id, journal.clone());
        Ok(journal)
    }

    /// Takes the names of leaving volumes away, so that their files can't change any more.
    ///
    /// # Errors
    /// [`VolumeError::Failed`], also if a container still has one of them.
    pub fn set_aside(&self, journal: &Journal) -> Result<(), VolumeError> {
        let to = match journal.side {
            Side::Leaving {
                is_replicated: true, ..
            } => Destination::Replicated,
            _ => Destination::Board,
        };
        let in_place = journal.volumes.iter().filter(|name| self.find(name).is_some());
        Leaving::of(self, in_place.cloned().collect()).put_aside(to)
    }

    /// The folder that has a volume's files now, also while it is leaving.
    ///
    /// # Errors
    /// [`VolumeError::NotFound`]
    pub fn source_folder(&self, name: &str) -> Result<PathBuf, VolumeError> {
        let is_leaving = matches!(self.shared.held.borrow().side(name), Some(Side::Leaving { .. }));
        let aside = is_leaving.then(|| Leaving::of(self, Vec::new()).place(name));
        let mut folders = [Some(self.folder(name)), aside].into_iter().flatten();
        let found = folders.find(|folder| folder.join("_data").is_dir());
        found.ok_or_else(|| VolumeError::NotFound(name.to_owned()))
    }

    /// Makes volumes of folders from [`Self::begin_arrival`], by their names. `board` is this board's name, for messages.
    ///
    /// # Errors
    /// [`VolumeError`], also if the board has another volume with files by one of these names.
    pub fn install(
        &self,
        id: &OperationId,
        folders: &[(String, PathBuf)],
        board: &str,
    ) -> Result<(), VolumeError> {
        let volumes: Vec<String> = folders.iter().map(|(name, _)| name.clone()).collect();
        let journal = |is_complete| Journal {
            volumes: volumes.clone(),
            side: Side::Arriving { is_complete },
        };
        let lock = self.shared.lock.lock();
        let all = self.list();
        for name in &volumes {
            self.check_not_held(name)?;
            check_name(&all, name, board)?;
        }
        self.write_journal(id, &journal(false))?;
        self.hold(id, journal(false));
        drop(lock);
        for (name, folder) in folders {
            self.finish_restore(folder, name, true)?;
        }
        self.write_journal(id, &journal(true))?;
        self.hold(id, journal(true));
        Ok(())
    }

    /// Gives volumes that are set aside their copies from [`Self::begin_arrival`], on another disk of this board. That is final however the
    /// operation ends: both have the same files.
    ///
    /// # Errors
    /// [`VolumeError`]; the volumes that are still set aside can be put back.
    pub fn switch_disks(&self, folders: &[(String, PathBuf)]) -> Result<(), VolumeError> {
        for (name, folder) in folders {
            self.prepare_restored(folder, name)?;
            let _lock = self.shared.lock.lock();
            let replaced = Leaving::of(self, Vec::new()).replace(name, folder);
            replaced.map_err(|error| VolumeError::Failed(format!("move {name}: {error}")))?;
        }
        Ok(())
    }

    /// Ends a transfer. The files that don't count stay for a day. Nothing happens without a journal.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]: then the journal stays, and this can be retried.
    pub fn settle(&self, id: &OperationId, committed: bool) -> Result<(), VolumeError> {
        let Some(journal) = self.journals().remove(id) else {
            return Ok(());
        };
        let leaving = Leaving::of(self, journal.volumes.clone());
        match (&journal.side, committed) {
            (Side::Leaving { .. }, true) => leaving.confirm()?,
            (Side::Leaving { .. }, false) => leaving.put_back()?,
            (Side::Restoring { .. }, _) => self.settle_restore(id, &journal, committed)?,
            (Side::Arriving { .. }, true) => {}
            (Side::Arriving { .. }, false) => self.set_aside(&journal).and_then(|()| leaving.confirm())?,
        }
        let lock = self.shared.lock.lock();
        let path = self.journal_path(id)?;
        atomicfile::remove(&path).map_err(failed)?;
        // A journal that a power cut brought back would hold the volumes again, with containers that have written since.
        let folder = path.parent().map(std::fs::File::open);
        folder
            .map_or(Ok(()), |folder| folder?.sync_all())
            .map_err(failed)?;
        self.shared
            .held
            .send_modify(|held| drop(held.journals.remove(id)));
        journal.volumes.iter().for_each(|name| self.check_mark(name));
        drop(lock);
        self.announce_set_aside();
        Ok(())
    }
}

#[cfg(test)]
#[path = "transfers_tests.rs"]
mod tests;
