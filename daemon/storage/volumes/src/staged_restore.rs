//! Restored files that wait beside their volume until the leader has committed the operation.
//!
//! The journal holds the volume's name from the start of the restore. The staged files survive a power cut, as the store relies on them.

use super::remove::discard;
use super::{Journal, Side, VolumeError, Volumes, sync};
use fsutil::data_disks;
use fsutil::mounts::is_in_container;
use model::OperationId;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

fn inode(folder: &Path) -> Option<u64> {
    Some(folder.join("_data").metadata().ok()?.ino())
}

fn staged_name(id: &OperationId) -> String {
    format!(".restored-{id}")
}

fn journal(name: &str, staged: Option<u64>, receipt: Option<String>) -> Journal {
    Journal {
        volumes: vec![name.to_owned()],
        side: Side::Restoring { staged, receipt },
    }
}

impl Volumes {
    /// The folder with an operation's staged files, on whichever disk.
    fn staged_folder(&self, id: &OperationId) -> PathBuf {
        let found = self
            .homes()
            .map(|home| home.join(staged_name(id)))
            .find(|folder| folder.exists());
        found.unwrap_or_else(|| self.entry(&staged_name(id)))
    }

    /// The receipt that [`Self::stage_restore`] was given, while the operation's files wait for [`Self::settle`].
    pub fn staged_receipt(&self, id: &OperationId) -> Option<String> {
        let Side::Restoring { staged, receipt } = self.journals().remove(id)?.side else {
            return None;
        };
        receipt.filter(|_| staged.is_some() && inode(&self.staged_folder(id)) == staged)
    }

    /// Keeps containers from beginning to use the volume until [`Self::settle`]. Discards files that the operation has staged.
    ///
    /// # Errors
    /// [`VolumeError`] if another operation has the volume.
    pub fn hold_for_restore(&self, id: &OperationId, name: &str) -> Result<(), VolumeError> {
        let lock = self.shared.lock.lock();
        if !self.journals().contains_key(id) {
            self.check_restorable(name)?;
        }
        self.write_journal(id, &journal(name, None, None))?;
        self.hold(id, journal(name, None, None));
        drop(lock);
        self.abandon_restore(&self.staged_folder(id))
    }

    /// Keeps the complete folder from [`Self::begin_restore`] until [`Self::settle`], or removes it.
    ///
    /// # Errors
    /// [`VolumeError`] if it could not take the volume's place, or the operation was undone meanwhile.
    pub fn stage_restore(
        &self,
        id: &OperationId,
        folder: &Path,
        name: &str,
        replace: bool,
        receipt: &str,
    ) -> Result<(), VolumeError> {
        let stage = || {
            self.prepare_restored(folder, name)?;
            let _lock = self.shared.lock.lock();
            self.check_replaceable(name, replace)?;
            if is_in_container(&self.data(name)).unwrap_or(false) {
                return Err(VolumeError::Invalid(format!(
                    "a container that uses {name} has just been started: stop the container, and try again"
                )));
            }
            if !self.journals().contains_key(id) {
                return Err(VolumeError::Invalid(format!(
                    "the restore of {name} was cancelled"
                )));
            }
            let staged = journal(name, inode(folder), Some(receipt.to_owned()));
            let moved = std::fs::rename(folder, folder.with_file_name(staged_name(id)));
            let moved = moved.and_then(|()| folder.parent().map_or(Ok(()), sync));
            moved.map_err(|error| VolumeError::Failed(format!("restore {name}: {error}")))?;
            self.write_journal(id, &staged)?;
            self.hold(id, staged);
            Ok(())
        };
        stage().inspect_err(|_| drop(discard(folder)))
    }

    /// Puts the staged files in place, or discards them. `staged`: their inode, which tells after a power cut whether they are in place already.
    pub(super) fn settle_restore(
        &self,
        id: &OperationId,
        name: &str,
        staged: Option<u64>,
        committed: bool,
    ) -> Result<(), VolumeError> {
        let folder = self.staged_folder(id);
        let missing = data_disks::all(&self.shared.state).find(|disk| !disk.is_open);
        if let Some(disk) = missing.filter(|_| {
            committed && staged.is_some() && !folder.exists() && inode(&self.folder(name)) != staged
        }) {
            return Err(VolumeError::Failed(format!(
                "the restored files of {name} may be on {}, which is missing",
                disk.name
            )));
        }
        if committed && staged.is_some() && inode(&folder) == staged {
            let _lock = self.shared.lock.lock();
            self.swap_in(&folder, name)?;
        }
        self.abandon_restore(&folder)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stage(volumes: &Volumes, id: &OperationId, content: &str) {
        let folder = volumes.begin_restore("db", true).unwrap();
        volumes.hold_for_restore(id, "db").unwrap();
        std::fs::create_dir(folder.join("_data")).unwrap();
        std::fs::write(folder.join("_data/file"), content).unwrap();
        assert_eq!(volumes.staged_receipt(id), None);
        volumes.stage_restore(id, &folder, "db", true, content).unwrap();
    }

    #[test]
    fn staged_files_replace_the_volume_only_when_committed_whenever_the_power_is_cut() {
        let dir = tempfile::tempdir().unwrap();
        let restart = || Volumes::open(dir.path(), Default::default());
        let content = || std::fs::read_to_string(restart().data("db").join("file")).ok();
        let id = OperationId::from("r".repeat(25));
        for (new, committed, expected) in [
            ("one", false, None),
            ("two", true, Some("two")),
            ("three", false, Some("two")),
        ] {
            stage(&restart(), &id, "an attempt that the leader has not heard of");
            stage(&restart(), &id, new);
            assert_eq!(restart().staged_receipt(&id).as_deref(), Some(new));
            assert!(
                restart().check_not_held("db").is_err() && restart().inventory().volumes.contains_key("db")
            );
            restart().settle(&id, committed).unwrap();
            assert_eq!(content().as_deref(), expected);
        }
        // Between the exchange and the removal of the old files.
        stage(&restart(), &id, "four");
        restart().swap_in(&restart().staged_folder(&id), "db").unwrap();
        assert_eq!(restart().staged_receipt(&id), None);
        restart().settle(&id, true).unwrap();
        assert_eq!(content().as_deref(), Some("four"));
        assert_eq!(std::fs::read_dir(dir.path().join("volumes")).unwrap().count(), 1);
        restart().check_not_held("db").unwrap();
    }
}
