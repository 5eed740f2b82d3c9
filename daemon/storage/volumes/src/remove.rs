//! Removing volumes that no container uses.

use super::{VolumeError, Volumes, anonymous_id, device};
use model::{AsideCause, OperationId, SetAside, Timestamp, Volume};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// Begins the name of a folder that is being made or removed. No volume's name begins so.
pub(crate) const UNFINISHED: &str = ".half-";

impl Volumes {
    /// Removes one that no container uses; `force`: one that is not there is gone already.
    ///
    /// # Errors
    /// [`VolumeError`]
    pub fn remove(&self, name: &str, force: bool) -> Result<(), VolumeError> {
        self.remove_as(name, force, None)
    }

    /// Removes a volume of an app, if it exists, and sets its files aside where that is possible.
    ///
    /// # Errors
    /// [`VolumeError`]
    pub fn remove_with_undo(&self, name: &str, id: &OperationId, app: &str) -> Result<(), VolumeError> {
        let cause = AsideCause::Removal { app: app.to_owned() };
        self.remove_as(name, true, Some(SetAside::new(id, name, cause, Timestamp::now())))
    }

    fn remove_as(&self, name: &str, force: bool, entry: Option<SetAside>) -> Result<(), VolumeError> {
        let lock = self.shared.lock.lock();
        self.check_mark(name);
        if self.share_here(name).is_some() {
            return Err(VolumeError::Invalid(format!(
                "remove {name}: it is a share of the cluster: use bramble share rm {name}"
            )));
        }
        match self.find(name) {
            None if force => return Ok(()),
            None if !self.unexpected().contains(name) => return Err(VolumeError::NotFound(name.to_owned())),
            _ => {}
        }
        if let Some(mismatch) = self.shared.held.borrow().unexpected.get(name) {
            return Err(VolumeError::Failed(format!(
                "remove {name}: the volume {}. Restore it or accept it first: \"bramble status\" shows the choices",
                mismatch.predicate(name, "this board")
            )));
        }
        self.check_not_held(name)?;
        let users = self.users(name)?;
        if !users.is_empty() {
            return Err(VolumeError::InUse {
                name: name.to_owned(),
                users,
            });
        }

        if let Some(entry) = entry
            && let Some(open) = failed(name, self.open_entry(entry))?
        {
            return self.take_name(name, open.files()).map(drop);
        }

        let gone = self.put_aside(name)?;
        drop(lock);
        gone.map_or(Ok(()), |gone| failed(name, discard(&gone)))
    }

    /// Removes those that no container uses and that `wanted` is true of. Returns their names and their size in bytes.
    ///
    /// # Errors
    /// [`VolumeError::MayBeInUse`], or [`VolumeError::Failed`].
    pub fn prune(&self, wanted: impl Fn(&Volume) -> bool) -> Result<(Vec<String>, i64), VolumeError> {
        let (mut names, mut bytes) = (Vec::new(), 0);
        for volume in self.list() {
            // Its labels may keep it.
            if let Err(error) = self.metadata(&volume.name) {
                tracing::warn!(%error, "pruning a volume failed");
                continue;
            }
            // Those who use it may still be on their way to this board.
            let arrives = self.check_not_held(&volume.name).is_err();
            let is_share = volume.status.as_ref().is_some_and(|status| status.is_share);
            if arrives || is_share || !wanted(&volume) || !self.users(&volume.name)?.is_empty() {
                continue;
            }
            let size = self.size(&volume);
            match self.remove(&volume.name, false) {
                Ok(()) => {
                    bytes += size;
                    names.push(volume.name);
                }
                // Another request was faster.
                Err(VolumeError::InUse { .. } | VolumeError::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok((names, bytes))
    }

    /// Takes a volume's name away, for a caller that has the lock. Returns the folder that is left to be discarded without it: that
    /// takes as long as there are files.
    pub(crate) fn put_aside(&self, name: &str) -> Result<Option<PathBuf>, VolumeError> {
        let aside = anonymous_id(name, &format!("{:?}", std::time::SystemTime::now()));
        self.take_name(name, self.home(name).join(format!("{UNFINISHED}{aside}")))
    }

    /// Moves a volume's folder to `aside`, and returns that path; none if the volume is gone.
    fn take_name(&self, name: &str, aside: PathBuf) -> Result<Option<PathBuf>, VolumeError> {
        let free = device::unmount(&self.data(name)).and_then(|()| device::check_free(&self.folder(name)));
        failed(name, free)?;
        self.retire_mark(name);
        match std::fs::rename(self.folder(name), &aside) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            renamed => {
                failed(name, renamed.and_then(|()| self.unlink_if_stale(name)))?;
                tracing::info!(volume = name, "volume removed");
                self.publish("destroy", name);
                self.shared.changed.notify_one();
                Ok(Some(aside))
            }
        }
    }
}

/// Names the volume that could not be removed.
pub(crate) fn failed<T>(name: &str, outcome: std::io::Result<T>) -> Result<T, VolumeError> {
    outcome.map_err(|error| VolumeError::Failed(format!("remove {name}: {error}")))
}

/// Removes a folder with all in it, never what is mounted in it.
pub(crate) fn discard(folder: &Path) -> std::io::Result<()> {
    device::unmount(&folder.join("_data"))?;
    device::check_free(folder)?;
    atomicfile::remove_folder(folder)
}

/// Removes what a power cut left half made or half removed, and the empty folders where replicated volumes were mounted: they would pass for local
/// volumes, without files.
pub(crate) fn remove_unfinished(volumes: &Path) {
    for entry in std::fs::read_dir(volumes).into_iter().flatten().flatten() {
        // Those that have something in them stay, and those where something is mounted.
        let _ = std::fs::remove_dir(entry.path());
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED)
            && let Err(error) = discard(&entry.path())
        {
            tracing::warn!(%error, "removing an unfinished volume failed");
        }
    }
}
