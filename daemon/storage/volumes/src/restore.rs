//! Volumes that are saved, and complete folders that take a volume's place atomically. A volume that is moved here arrives in a temporary
//! folder, which is discarded after a power cut.

use super::metadata::{self, Metadata};
use super::remove::{UNFINISHED, discard, failed};
use super::{VolumeError, Volumes, anonymous_id, sync};
use exec::{UNFINISHED_RESTORE, VolumeMount};
use fsutil::mounts::is_in_container;
use model::{ANONYMOUS, Timestamp};
use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use std::io::{Error as IoError, ErrorKind, Result as IoResult};
use std::path::{Path, PathBuf};

/// Largest `volume.json` that is read of restored files, in bytes.
const MAX_METADATA: u64 = 4 << 20;
const JUST_STARTED: &str =
    "a container that uses the volume has just been started: stop the container, and try again";

impl Volumes {
    /// Lists users' volumes whose files are on this board now, with their folders: local ones, and replicated ones that this board writes.
    pub fn with_files(&self) -> Vec<(String, PathBuf)> {
        let replicated = self.replicated_names();
        replicated.iter().for_each(|name| self.check_replicated(name));
        self.check_marks();
        let unexpected = self.unexpected();

        // Files on servers are the servers' to back up, and are not mounted while unused.
        let local = self
            .list()
            .into_iter()
            .filter(|volume| volume.options.is_none() && !self.is_offline(&volume.name))
            .filter(|volume| !unexpected.contains(&volume.name));
        let mut names: Vec<String> = local.map(|volume| volume.name).collect();
        let mounts = self.replicated.borrow();
        let mounted = mounts
            .known
            .iter()
            .filter(|(_, mount)| **mount == VolumeMount::Mounted);
        let mounted = mounted.map(|(name, _)| name.clone());
        names.extend(mounted.filter(|name| !model::is_being_filled(name) && !unexpected.contains(name)));
        drop(mounts);
        names
            .into_iter()
            .map(|name| (name.clone(), self.folder(&name)))
            .collect()
    }

    /// Makes an empty folder for a volume that is moved here: its files go to `_data` there, and its `volume.json` beside them. `disk`: a
    /// data disk or [`model::CARD`]; none for the place of new volumes.
    ///
    /// # Errors
    /// [`VolumeError`], also if the board has no such disk.
    pub fn begin_arrival(&self, name: &str, disk: Option<&str>) -> Result<PathBuf, VolumeError> {
        let home = self.home_on(disk)?;
        let folder = match self.check_target(name, true)? {
            true => self.folder(name).join(UNFINISHED_RESTORE),
            false => {
                let id = anonymous_id("restored", &format!("{:?}", std::time::SystemTime::now()));
                home.join(format!("{UNFINISHED}{id}"))
            }
        };
        // The daemon may have ended before, and left a part in a replicated volume.
        let made = discard(&folder).and_then(|()| std::fs::create_dir(&folder));
        made.map_err(|error| VolumeError::Failed(format!("creating a folder to restore {name}: {error}")))?;
        Ok(folder)
    }

    /// Refuses a volume that exists and is not to be replaced, or that is not mounted. Returns true if it is replicated.
    pub(super) fn check_target(&self, name: &str, replace: bool) -> Result<bool, VolumeError> {
        if self.share(name).is_some() {
            return Err(VolumeError::Invalid(format!(
                "{name} is a share: restore the backup under another name (--as NAME)"
            )));
        }

        let mount = self.replicated.borrow().get(name).cloned();
        if !replace && (mount.is_some() || self.find(name).is_some()) {
            return Err(VolumeError::Invalid(format!(
                "volume {name} already exists: restore the backup under another name (--as NAME), or in its place (--replace)"
            )));
        }
        match mount {
            Some(VolumeMount::Waiting(reason)) => Err(VolumeError::Failed(reason)),
            mount => Ok(mount.is_some()),
        }
    }

    /// Makes a volume of that folder, or removes the folder. With `replace` it takes the place of the volume that has the name; no running
    /// container may use that.
    ///
    /// # Errors
    /// [`VolumeError`]; then all other volumes are as they were.
    pub fn finish_restore(&self, folder: &Path, name: &str, replace: bool) -> Result<(), VolumeError> {
        let put = self.put_restored(folder, name, replace);
        // The volume that was there before, or one that could not take its place.
        let left = discard(folder);
        put?;
        failed(name, left)
    }

    /// Removes that folder with all that came back so far.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]: then the next start removes it.
    pub fn abandon_restore(&self, folder: &Path) -> Result<(), VolumeError> {
        failed("a partially restored volume", discard(folder))
    }

    pub(super) fn put_restored(&self, folder: &Path, name: &str, replace: bool) -> Result<(), VolumeError> {
        model::check_volume_name(name).map_err(|text| invalid(name, &text))?;
        self.prepare_restored(folder, name)?;
        if self.is_replicated(name) {
            let (place, data) = (self.folder(name), folder.join("_data"));
            let replaced = self
                .mark_restored_files(name, &data)
                .and_then(|()| replace_unused(&data, &place.join("_data"), &data))
                .and_then(|()| sync(&place));
            self.check_replicated(name);
            return replaced.map_err(|error| broken(name, &error));
        }
        let _lock = self.shared.lock.lock();
        // The name of one that is being moved is free for a moment, and may be needed again.
        if !matches!(
            self.shared.held.borrow().side(name),
            Some(super::Side::Arriving { .. })
        ) {
            self.check_restorable(name)?;
        }
        self.check_replaceable(name, replace)?;
        self.swap_in(folder, name)
    }

    /// Gives restored files the metadata of a new volume.
    pub(super) fn prepare_restored(&self, folder: &Path, name: &str) -> Result<(), VolumeError> {
        model::check_data_name(name).map_err(|text| invalid(name, &text))?;
        // Another board or a repository has written the folder. Containers would mount whatever a link here leads to.
        if !std::fs::symlink_metadata(folder.join("_data")).is_ok_and(|data| data.is_dir()) {
            return Err(invalid(name, "the backup contains no volume data"));
        }
        if self.is_replicated(name) {
            // Its labels are the cluster's.
            return Ok(());
        }
        remove_foreign_entries(folder).map_err(|error| broken(name, &error))?;
        let saved: Option<Metadata> = atomicfile::read_json(&folder.join(metadata::FILE)).ok().flatten();
        let mut labels = saved.and_then(|saved| saved.labels).unwrap_or_default();
        if !model::is_anonymous_name(name) {
            // A user has named the volume since: with this label, docker volume prune would remove it, and managers would not track it.
            labels.remove(ANONYMOUS);
        }
        let metadata = Metadata {
            created_at: Timestamp::now(),
            labels: Some(labels).filter(|labels| !labels.is_empty()),
            // The old options describe where the files used to be.
            options: None,
            filling: false,
            share: None,
        };
        atomicfile::write_json(&folder.join(metadata::FILE), &metadata).map_err(|error| broken(name, &error))
    }

    pub(super) fn check_replaceable(&self, name: &str, replace: bool) -> Result<(), VolumeError> {
        match self.find(name) {
            Some(_) if !replace => Err(invalid(name, "a volume with this name already exists")),
            Some(there) if there.options.is_some() => Err(invalid(
                name,
                "the existing volume stores its files externally: restore under another name",
            )),
            _ => Ok(()),
        }
    }

    /// Makes the folder the local volume. The files that were there are in the folder afterwards. The caller holds the lock.
    pub(super) fn swap_in(&self, folder: &Path, name: &str) -> Result<(), VolumeError> {
        self.retire_mark(name);
        let place = self.folder(name);
        let swapped = match self.find(name) {
            // An atomic exchange, so that the volume never goes missing.
            Some(_) if self.disk_of(name) == self.disk_at(folder) => {
                replace_unused(folder, &place, &folder.join("_data")).and_then(|()| sync(&self.home(name)))
            }
            Some(_) if !self.is_offline(name) => self
                .discard_unused(name)
                .and_then(|()| self.put_in_place(folder, name)),
            _ => self.put_in_place(folder, name),
        };
        swapped.map_err(|error| broken(name, &error))?;
        tracing::info!(volume = name, "volume moved into place");
        self.publish("create", name);
        self.shared
            .held
            .send_modify(|held| drop(held.offline.remove(name)));
        self.shared.changed.notify_one();
        Ok(())
    }

    /// Removes the volume whose name goes to files on another disk. The caller holds the lock.
    fn discard_unused(&self, name: &str) -> IoResult<()> {
        if is_in_container(&self.data(name))? {
            return Err(IoError::new(ErrorKind::ResourceBusy, JUST_STARTED));
        }
        let gone = self.put_aside(name).map_err(IoError::other)?;
        gone.map_or(Ok(()), |gone| discard(&gone))
    }
}

/// Leaves only the files and the metadata that is safe to read: the daemon takes everything in a volume's folder for its own.
fn remove_foreign_entries(folder: &Path) -> IoResult<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let (name, facts) = (entry.file_name(), entry.metadata()?);
        let is_metadata = (name == metadata::FILE || name == super::EXCLUSIONS_FILE)
            && facts.is_file()
            && facts.len() <= MAX_METADATA;
        match facts.is_dir() {
            _ if name == "_data" || is_metadata => {}
            true => atomicfile::remove_folder(&entry.path())?,
            false => atomicfile::remove(&entry.path())?,
        }
    }
    Ok(())
}

fn invalid(name: &str, text: &str) -> VolumeError {
    VolumeError::Invalid(format!("restore {name}: {text}"))
}

pub(super) fn broken(name: &str, error: &IoError) -> VolumeError {
    VolumeError::Failed(format!("restore {name}: {error}"))
}

/// Atomically exchanges the restored files with the existing ones, unless a container uses those: it would keep using them after their
/// removal. `old` is their path after the exchange.
fn replace_unused(restored: &Path, place: &Path, old: &Path) -> IoResult<()> {
    exchange(restored, place)?;
    // Check only after the exchange: a container could start in between.
    let is_used = is_in_container(old);
    if matches!(is_used, Ok(false)) {
        return Ok(());
    }
    exchange(restored, place)?;
    is_used?;
    Err(IoError::new(ErrorKind::ResourceBusy, JUST_STARTED))
}

/// Gives two folders each other's name.
pub(crate) fn exchange(one: &Path, other: &Path) -> IoResult<()> {
    Ok(renameat2(
        AT_FDCWD,
        one,
        AT_FDCWD,
        other,
        RenameFlags::RENAME_EXCHANGE,
    )?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NewVolume;
    use model::{Labels, Volume};

    fn restored(volumes: &Volumes, content: &str) -> PathBuf {
        let folder = volumes.begin_arrival("db", None).unwrap();
        std::fs::create_dir(folder.join("_data")).unwrap();
        std::fs::write(folder.join("_data/file"), content).unwrap();
        let metadata = Metadata {
            labels: Some(Labels::from([("use".to_owned(), "test".to_owned())])),
            ..Metadata::default()
        };
        atomicfile::write_json(&folder.join(metadata::FILE), &metadata).unwrap();
        folder
    }

    #[test]
    fn a_restored_volume_takes_its_place_as_a_whole() {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(dir.path(), Default::default());
        let content = |name: &str| std::fs::read_to_string(volumes.data(name).join("file")).unwrap();
        let folder = restored(&volumes, "old");
        // Not there before it is whole.
        assert_eq!(volumes.list(), []);
        volumes.finish_restore(&folder, "db", false).unwrap();
        assert_eq!(volumes.list()[0].labels.as_ref().unwrap()["use"], "test");
        let refused = volumes.staging_area(None, "db", false).unwrap_err().to_string();
        assert!(refused.starts_with("volume db already exists"), "{refused}");
        // Made while the other was restored.
        let refused = volumes.finish_restore(&restored(&volumes, "new"), "db", false);
        assert!(refused.is_err());
        assert_eq!(content("db"), "old");
        volumes
            .finish_restore(&restored(&volumes, "new"), "db", true)
            .unwrap();
        assert_eq!(content("db"), "new");
        let empty = volumes.begin_arrival("db", None).unwrap();
        assert!(volumes.finish_restore(&empty, "db", true).is_err());
        assert_eq!(content("db"), "new");
        // A power cut in the middle.
        volumes.begin_arrival("db", None).unwrap();
        Volumes::open(dir.path(), Default::default());
        assert_eq!(std::fs::read_dir(dir.path().join("volumes")).unwrap().count(), 1);
        assert!(volumes.create(NewVolume::default()).is_ok());
    }

    /// Its container is gone, and a person has restored it under a name.
    #[test]
    fn a_volume_that_was_anonymous_is_not_pruned_under_its_new_name() {
        let dir = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(dir.path(), Default::default());
        let anonymous = volumes.create(NewVolume::default()).unwrap().name;
        let saved = volumes.metadata(&anonymous).unwrap();
        for name in [anonymous.as_str(), "db"] {
            let folder = volumes.begin_arrival(name, None).unwrap();
            std::fs::create_dir(folder.join("_data")).unwrap();
            atomicfile::write_json(&folder.join(metadata::FILE), &saved).unwrap();
            volumes.finish_restore(&folder, name, true).unwrap();
        }
        assert_eq!(volumes.names(), ["db"]);
        assert_eq!(volumes.prune(Volume::is_anonymous).unwrap().0, [anonymous]);
    }

    #[test]
    fn a_replicated_volume_is_saved_and_replaced_where_it_is_mounted() {
        let dir = tempfile::tempdir().unwrap();
        let restoring = model::restoring_name(&"v".repeat(25).into());
        let replicating = model::replicating_name(&"board-1".into(), "photos");
        let mounts = [
            ("db", VolumeMount::Mounted),
            (restoring.as_str(), VolumeMount::Mounted),
            (replicating.as_str(), VolumeMount::Mounted),
            ("other", VolumeMount::Waiting("board-2 writes it".to_owned())),
        ];
        let mounts = mounts.map(|(name, mount)| (name.to_owned(), mount));
        let (_mounts, replicated) = tokio::sync::watch::channel(mounts.into_iter().collect());
        let volumes = Volumes::open_beside(dir.path(), Default::default(), replicated);
        let mounted = volumes.folder("db");
        std::fs::create_dir_all(mounted.join("_data")).unwrap();
        std::fs::write(mounted.join("_data/file"), "old").unwrap();
        assert_eq!(volumes.with_files(), [("db".to_owned(), mounted.clone())]);
        assert!(volumes.staging_area(None, "db", false).is_err());
        let refused = volumes.begin_arrival("other", None).unwrap_err().to_string();
        assert_eq!(refused, "board-2 writes it");
        let folder = restored(&volumes, "new");
        assert!(folder.starts_with(&mounted));
        volumes.finish_restore(&folder, "db", true).unwrap();
        assert_eq!(
            std::fs::read_to_string(mounted.join("_data/file")).unwrap(),
            "new"
        );
        assert!(!folder.exists());
    }

    #[test]
    fn links_at_the_top_of_arriving_files_do_not_become_a_volume() {
        let (state, beside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let volumes = Volumes::open(state.path(), Default::default());
        let folder = volumes.begin_arrival("db", None).unwrap();
        std::os::unix::fs::symlink(beside.path(), folder.join("_data")).unwrap();
        assert!(volumes.finish_restore(&folder, "db", true).is_err());
        assert!(volumes.list().is_empty() && beside.path().is_dir());

        let (folder, other) = (restored(&volumes, "new"), beside.path().join("other"));
        std::fs::rename(folder.join(metadata::FILE), &other).unwrap();
        for name in [metadata::FILE, "leftover.json"] {
            std::os::unix::fs::symlink(&other, folder.join(name)).unwrap();
        }
        volumes.finish_restore(&folder, "db", true).unwrap();
        assert_eq!(volumes.list()[0].labels, None);
        assert_eq!(std::fs::read_dir(volumes.folder("db")).unwrap().count(), 2);
    }
}
