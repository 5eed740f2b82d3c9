//! The places of volumes: the board's card, and its data disks.
//!
//! A data disk has the folders `volumes` and `moved-volumes` like the state folder. For each of its volumes, the card has a link in place of the volume's
//! folder. The link keeps the name taken while the disk is missing.

use super::remove::{discard, remove_unfinished};
use super::restore::exchange;
use super::uses::TASK_FILE;
use super::{VolumeError, Volumes, folder_names, is_empty, moved, sync};
use fsutil::data_disks::{self, KnownDisk};
use model::Task;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};

/// The folder of volumes, in the state folder and on a data disk.
pub(crate) const FOLDER: &str = "volumes";

/// Prepares a data disk that is mounted at `folder`, before it is opened.
///
/// # Errors
/// If the disk can't be written, or has a link that the daemon would follow.
pub fn prepare_disk(folder: &Path) -> Result<()> {
    let folders = [FOLDER, moved::FOLDER, "replicated"].map(|name| folder.join(name));
    if let Some(link) = folders.iter().find_map(|folder| find_link(folder, 2)) {
        let link = link.strip_prefix(folder).unwrap_or(&link).display();
        return Err(Error::other(format!(
            "{link} is a symbolic link, which could lead to the board's own files: remove the link on another computer"
        )));
    }
    let volumes = folder.join(FOLDER);
    remove_unfinished(&volumes);
    std::fs::create_dir_all(volumes)?;
    // Made in advance, as a volume must be able to leave a disk without a free block. A disk that is full already must still be opened.
    let _ = std::fs::create_dir(folder.join(moved::FOLDER));
    Ok(())
}

/// The first link at `path`, or at most `depth` levels below. Links within a volume's files are only followed inside containers.
fn find_link(path: &Path, depth: usize) -> Option<PathBuf> {
    if path.is_symlink() {
        return Some(path.to_owned());
    }
    let depth = depth.checked_sub(1)?;
    let mut entries = std::fs::read_dir(path).ok()?.flatten();
    entries.find_map(|entry| find_link(&entry.path(), depth))
}

impl Volumes {
    /// A volume's folder on the card, or its link.
    pub(crate) fn entry(&self, name: &str) -> PathBuf {
        self.shared.volumes.join(name)
    }

    /// A disk's folder of volumes, by a path that leads nowhere while the disk is missing.
    fn through_links(&self, disk: &str) -> PathBuf {
        self.shared.state.join(data_disks::FOLDER).join(disk).join(FOLDER)
    }

    fn open_disk(&self, disk: &str) -> Option<KnownDisk> {
        data_disks::find(&self.shared.state, disk).filter(|disk| disk.is_open)
    }

    /// The data disk that has a volume; none for a volume on the card.
    pub fn disk_of(&self, name: &str) -> Option<String> {
        let target = std::fs::read_link(self.entry(name)).ok()?;
        let disk = target.ancestors().nth(2)?.file_name()?.to_str()?;
        model::is_disk_name(disk).then(|| disk.to_owned())
    }

    /// True if the volume is on a data disk that is not open.
    pub(crate) fn is_offline(&self, name: &str) -> bool {
        self.disk_of(name)
            .is_some_and(|disk| self.open_disk(&disk).is_none())
    }

    /// The folder of volumes that has this one.
    pub(crate) fn home(&self, name: &str) -> PathBuf {
        let Some(disk) = self.disk_of(name) else {
            return self.shared.volumes.clone();
        };
        let open = self.open_disk(&disk);
        open.map_or_else(|| self.through_links(&disk), |open| open.folder.join(FOLDER))
    }

    /// The folders of volumes that can be used now, the card's first.
    pub(crate) fn homes(&self) -> impl Iterator<Item = PathBuf> {
        let disks = data_disks::open(&self.shared.state).map(|disk| disk.folder.join(FOLDER));
        std::iter::once(self.shared.volumes.clone()).chain(disks)
    }

    /// The folder of volumes of a data disk or of [`model::CARD`]; without a name, the one that gets new volumes.
    pub(crate) fn home_on(&self, disk: Option<&str>) -> std::result::Result<PathBuf, VolumeError> {
        let disk = match disk {
            None => data_disks::roomiest(&self.shared.state),
            Some(model::CARD) => None,
            Some(name) => {
                let missing = || {
                    VolumeError::Invalid(format!(
                        "disk {name:?} is not in use on this board: see bramble disk ls"
                    ))
                };
                Some(self.open_disk(name).ok_or_else(missing)?)
            }
        };
        Ok(disk.map_or_else(|| self.shared.volumes.clone(), |disk| disk.folder.join(FOLDER)))
    }

    /// A folder on the file system that gets a new volume. `disk` is as for [`Self::begin_arrival`].
    pub fn disk_for_new(&self, disk: Option<&str>) -> Option<PathBuf> {
        self.home_on(disk).ok()
    }

    /// A folder on the file system that a local volume shares with other files of the board.
    pub fn disk_of_files(&self, name: &str) -> Option<PathBuf> {
        let volume = self.find(name)?;
        volume.options.is_none().then(|| self.home(name))
    }

    /// The bytes that new volumes may take where they go by default.
    pub fn room(&self) -> u64 {
        let space = self
            .home_on(None)
            .ok()
            .and_then(|home| home.ancestors().find_map(fsutil::space::Space::of));
        space.map_or(0, |space| space.free.saturating_sub(space.reserve()))
    }

    /// The data disk that has a folder which is in a folder of volumes.
    pub(crate) fn disk_at(&self, folder: &Path) -> Option<String> {
        let mut disks = data_disks::all(&self.shared.state);
        disks
            .find(|disk| folder.starts_with(&disk.folder))
            .map(|disk| disk.name)
    }

    /// True if the volume's files are in place on this data disk, or on [`model::CARD`].
    pub fn is_on(&self, name: &str, disk: &str) -> bool {
        self.disk_of(name).as_deref().unwrap_or(model::CARD) == disk && self.has_files_of(name)
    }

    /// True if the files of a local volume are in place on this board.
    pub fn has_files_of(&self, name: &str) -> bool {
        !self.is_replicated(name) && self.data(name).is_dir()
    }

    /// The volumes that are on data disks, with their disks. Waits for no disk.
    pub fn on_disks(&self) -> BTreeMap<String, String> {
        let names = folder_names(&self.shared.volumes).filter(|name| model::check_volume_name(name).is_ok());
        names
            .filter_map(|name| Some((name.clone(), self.disk_of(&name)?)))
            .collect()
    }

    /// Waits until the disk that would get a new volume takes a write. Call it before taking the lock: a disk that hangs then holds up no other volume.
    pub(crate) fn wait_for_new_home(&self, name: &str) {
        if let Some(disk) = data_disks::roomiest(&self.shared.state)
            && self.entry(name).symlink_metadata().is_err()
        {
            // The creation reports an error of the disk.
            let _ = atomicfile::write(
                &disk.folder.join(FOLDER).join(".written"),
                b"",
                atomicfile::PRIVATE,
            );
        }
    }

    /// Makes a folder the volume, where the folder is. The name must be free or a link. The caller holds the lock.
    pub(crate) fn put_in_place(&self, folder: &Path, name: &str) -> Result<()> {
        let place = folder.with_file_name(name);
        if place.is_symlink() {
            // Atomically, so that the name is never free.
            exchange(folder, &place)?;
            atomicfile::remove(folder)?;
        } else if place.exists() {
            return Err(Error::new(
                ErrorKind::AlreadyExists,
                format!("{} already exists", place.display()),
            ));
        } else {
            std::fs::rename(folder, &place)?;
        }
        place.parent().map_or(Ok(()), sync)?;
        self.disk_at(&place).map_or(Ok(()), |disk| self.link(name, &disk))
    }

    fn link(&self, name: &str, disk: &str) -> Result<()> {
        data_disks::set_link(&self.entry(name), &self.through_links(disk).join(name))
    }

    /// Gives a free name to the volume of an open disk that has no link yet. The caller holds the lock.
    pub(crate) fn link_if_on_disk(&self, name: &str) -> Result<()> {
        let mut disks = data_disks::open(&self.shared.state);
        let disk = disks.find(|disk| disk.folder.join(FOLDER).join(name).is_dir());
        disk.map_or(Ok(()), |disk| self.link(name, &disk.name))
    }

    /// True of a link to a volume that its disk no longer has.
    pub(crate) fn is_stale(&self, name: &str) -> bool {
        let is_gone = |error: Error| error.kind() == ErrorKind::NotFound;
        // The disk is checked last, as it may be closed at any moment.
        self.disk_of(name).is_some()
            && self.folder(name).symlink_metadata().is_err_and(is_gone)
            && !self.is_offline(name)
    }

    /// Frees the name of a volume that has left its disk.
    pub(crate) fn unlink_if_stale(&self, name: &str) -> Result<()> {
        match self.is_stale(name) {
            true => atomicfile::remove(&self.entry(name)),
            false => Ok(()),
        }
    }

    /// Keeps containers from the volumes of disks that are not open, until [`Self::link_disks`] finds these disks. Returns all such volumes. Waits for
    /// no disk.
    pub fn hold_offline(&self) -> BTreeSet<String> {
        let mut offline = self.on_disks();
        offline.retain(|_, disk| self.open_disk(disk).is_none());
        let is_news = self.shared.held.send_if_modified(|held| {
            let before = held.offline.len();
            held.offline.append(&mut offline);
            held.offline.len() > before
        });
        if is_news {
            self.shared.changed.notify_one();
        }
        self.shared.held.borrow().offline.keys().cloned().collect()
    }

    /// Brings the links up to date with the data disks. Returns the volumes whose names are taken on this board, after the names of their disks.
    /// `has_ended` is true of the folder of a container whose process has ended.
    pub fn link_disks(&self, has_ended: fn(&Path) -> bool) -> Vec<(String, String)> {
        let disks: Vec<KnownDisk> = data_disks::open(&self.shared.state).collect();
        let mut conflicts = Vec::new();
        for disk in &disks {
            let volumes = disk.folder.join(FOLDER);
            moved::recover_on_disk(self, &volumes);
            for name in folder_names(&volumes).filter(|name| model::check_volume_name(name).is_ok()) {
                let target = self.through_links(&disk.name).join(&name);
                if !std::fs::read_link(self.entry(&name)).is_ok_and(|linked| linked == target)
                    && let Err(error) = self.adopt_from(disk, &name)
                {
                    tracing::debug!(volume = name, disk = disk.name, %error, "a disk's volume can't get its name");
                    conflicts.push((disk.name.clone(), name));
                }
            }
        }
        for (name, disk) in self.on_disks() {
            if let Err(error) = self.unlink_if_unneeded(&name, &disk, has_ended) {
                tracing::debug!(volume = name, %error, "removing a volume's link failed, retrying");
            }
        }
        let open: BTreeSet<String> = disks.into_iter().map(|disk| disk.name).collect();
        self.shared.held.send_if_modified(|held| {
            let before = held.offline.len();
            held.offline
                .retain(|name, disk| !open.contains(disk) && self.disk_of(name).as_ref() == Some(disk));
            held.offline.len() < before
        });
        self.hold_offline();
        if std::mem::replace(&mut *self.shared.linked.lock(), open.clone()) != open {
            self.shared.changed.notify_one();
        }
        conflicts
    }

    /// Links a disk's volume. An empty volume that no container uses gives way.
    fn adopt_from(&self, disk: &KnownDisk, name: &str) -> Result<()> {
        let _lock = self.shared.lock.lock();
        // An operation decides about the name, or the volume was removed meanwhile.
        if self.shared.held.borrow().side(name).is_some() || !disk.folder.join(FOLDER).join(name).is_dir() {
            return Ok(());
        }
        if self.is_replicated(name) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        if let Some(other) = self
            .find(name)
            .filter(|_| self.disk_of(name).as_ref() != Some(&disk.name))
        {
            let is_unused = self.users(name).is_ok_and(|users| users.is_empty());
            if other.options.is_some() || !is_empty(&self.data(name)) || !is_unused {
                return Err(ErrorKind::AlreadyExists.into());
            }
            let gone = self.put_aside(name).map_err(Error::other)?;
            gone.map_or(Ok(()), |gone| discard(&gone))?;
        }
        self.link(name, &disk.name)?;
        self.publish("create", name);
        self.shared.changed.notify_one();
        Ok(())
    }

    /// Removes the link of a volume that its disk no longer has, or whose disk the board has forgotten. The link to a forgotten disk stays while
    /// a container that may start again uses it: the container would get an empty volume. A service's container never starts after its end.
    fn unlink_if_unneeded(&self, name: &str, disk: &str, has_ended: fn(&Path) -> bool) -> Result<()> {
        let is_over = |container: &String| {
            let folder = self.shared.containers.join(container);
            let task = atomicfile::read_json::<Task>(&folder.join(TASK_FILE));
            has_ended(&folder) && task.is_ok_and(|task| task.is_some_and(|task| !task.is_standalone()))
        };
        let is_unneeded = || {
            let is_forgotten = data_disks::find(&self.shared.state, disk).is_none();
            let is_free =
                self.shared.held.borrow().side(name).is_none() && self.disk_of(name).as_deref() == Some(disk);
            is_free
                && (self.is_stale(name)
                    || is_forgotten && self.users(name).is_ok_and(|users| users.iter().all(is_over)))
        };
        if !is_unneeded() {
            return Ok(());
        }
        let _lock = self.shared.lock.lock();
        if is_unneeded() {
            atomicfile::remove(&self.entry(name))?;
            self.shared.changed.notify_one();
        }
        Ok(())
    }
}

#[cfg(test)]
#[path = "places_tests.rs"]
mod tests;
