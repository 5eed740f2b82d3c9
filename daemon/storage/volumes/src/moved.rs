//! Volumes that go to another board, or into a replicated volume. Their old files stay for a day, unless their room is needed.
//!
//! ```text
//!  put aside: the name is free ── confirm: the files are elsewhere ──→ discarded after a day
//!        └─ put back: all is as before
//! ```
//! An operation's journal says who decides (`transfers`). Files without a journal or a confirmation, as an earlier release leaves them in a power cut,
//! are put back at the next start.
//!
//! Nothing is put back once a replicated volume has the name. If the files were set aside for that volume, it has them. If they were
//! meant for another board, a user created the replicated volume while the name was free, and they stay until a user removes them.
//! After a power cut only managers can tell which, so a volume that was being converted waits for them.

use super::remove::{UNFINISHED, discard, failed};
use super::{Journal, VolumeError, Volumes, anonymous_id, places, sync};
use exec::VolumeMounts;
use fsutil::aside;
use fsutil::mounts::is_in_container;
use fsutil::threads::run_blocking;
use model::OperationId;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// The folder for them, beside that of volumes.
pub(crate) const FOLDER: &str = "moved-volumes";
/// A marker in the folder of a volume whose files have moved, with the time of the move.
const NOTE: &str = "moved";
/// In the folder of a volume whose files go into a replicated one.
const REPLICATED: &str = "replicated";
/// The retry interval for asking the managers, which may be electing a leader.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The retry interval for putting files back on a failing disk.
const DISK_RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// The place to which the files of a volume go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// A volume of the same name on another board.
    Board,
    /// A replicated volume, which gets the name.
    Replicated,
}

/// Volumes that are about to go. The caller keeps containers from using them.
pub(crate) struct Leaving {
    volumes: Volumes,
    names: Vec<String>,
}

impl Volumes {
    /// Releases the volumes that wait for a manager, now that this board knows its replicated volumes. Volumes that were being
    /// converted are put back, unless a replicated volume has their name. `ask` returns the names of all replicated volumes, including
    /// those only on other boards; `None` if no manager answers, which is retried.
    pub async fn release_held<F: Future<Output = Option<BTreeSet<String>>>>(&self, ask: impl Fn() -> F) {
        let mut names = BTreeSet::new();
        self.shared.held.send_modify(|held| {
            held.local = None;
            names.clone_from(&held.undecided);
        });
        if names.is_empty() {
            return;
        }
        let elsewhere = loop {
            match ask().await {
                Some(elsewhere) => break elsewhere,
                None => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        };
        let leaving = Arc::new(Leaving::of(self, names.into_iter().collect()));
        let elsewhere = Arc::new(elsewhere);
        loop {
            let (leaving, elsewhere) = (leaving.clone(), elsewhere.clone());
            match run_blocking(move || leaving.put_back_beside(&elsewhere)).await {
                Ok(Err(error)) => tracing::warn!(%error, "rolling back a volume move failed, retrying"),
                // Not before: a container could get an empty volume.
                _ => return self.shared.held.send_modify(|held| held.undecided.clear()),
            }
            tokio::time::sleep(DISK_RETRY_INTERVAL).await;
        }
    }

    /// Discards files of volumes that went elsewhere so long ago, and all such files on a disk that is nearly full.
    ///
    /// # Errors
    /// If they can't be removed.
    pub fn discard_moved(&self, age: Duration) -> Result<()> {
        for folder in self.homes().flat_map(|home| folders(&moved(&home))) {
            let is_full = fsutil::space::Space::of(&folder).is_some_and(|space| space.is_nearly_full());
            let age = if is_full { Duration::ZERO } else { age };
            // Without the marker, the files may not exist elsewhere.
            if aside::is_older(&folder.join(NOTE), age).unwrap_or(false) {
                tracing::info!(folder = %folder.display(), "discarding the old files of a moved volume");
                self.discard_old(&folder)?;
            }
        }
        Ok(())
    }

    /// Discards the old files of a moved volume, if there are any. They are renamed before: a power cut could leave a part without its note,
    /// which would be put back.
    fn discard_old(&self, folder: &Path) -> Result<()> {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let home = folder.parent().unwrap_or(folder).with_file_name(places::FOLDER);
        let gone = home.join(format!("{UNFINISHED}{}", anonymous_id(&name, "moved")));
        discard(&gone)?;
        match std::fs::rename(folder, &gone) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            renamed => renamed.and_then(|()| discard(&gone)),
        }
    }
}

impl Leaving {
    pub fn of(volumes: &Volumes, names: Vec<String>) -> Self {
        let volumes = volumes.clone();
        Self { volumes, names }
    }

    /// The folder of a volume that was put aside.
    pub(crate) fn place(&self, name: &str) -> PathBuf {
        moved(&self.volumes.home(name)).join(name)
    }

    /// Takes the volumes' names away, and keeps their files.
    ///
    /// # Errors
    /// [`VolumeError::Failed`], also if a container has one of them: then all are as before.
    pub fn put_aside(&self, to: Destination) -> std::result::Result<(), VolumeError> {
        let aside = self.names.iter().try_for_each(|name| {
            let place = self.place(name);
            if place.exists() && !place.join(NOTE).exists() {
                let text = "contains files from an earlier move that could not be rolled back: save what you need, then remove the folder";
                return Err(Error::other(format!("{} {text}", place.display())));
            }
            self.volumes.discard_old(&place)?;
            std::fs::create_dir_all(moved(&self.volumes.home(name)))?;
            mark(&self.volumes.folder(name), to)?;
            self.volumes.retire_mark(name);
            std::fs::rename(self.volumes.folder(name), &place)?;
            self.volumes.publish("destroy", name);
            // A container started just before would continue with the old files.
            if is_in_container(&place)? {
                return Err(Error::other(format!("a container was just started with volume {name}: try again")));
            }
            sync(&self.volumes.home(name))
        });
        self.volumes.shared.changed.notify_one();
        if let Err(error) = aside {
            self.put_back()?;
            let advice = match error.kind() {
                ErrorKind::StorageFull => ": delete a few files, and try again",
                _ => "",
            };
            return Err(VolumeError::Failed(format!(
                "setting volumes aside: {error}{advice}"
            )));
        }
        Ok(())
    }

    /// Notes that the files are elsewhere by now.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn confirm(&self) -> std::result::Result<(), VolumeError> {
        let mut aside = self.names.iter().filter(|name| self.place(name).exists());
        aside.try_for_each(|name| {
            failed(
                name,
                confirm(&self.place(name)).and_then(|()| self.volumes.unlink_if_stale(name)),
            )
        })
    }

    /// Gives a volume that was put aside the files in `folder`, on another disk of this board.
    pub fn replace(&self, name: &str, folder: &Path) -> Result<()> {
        let old = self.place(name);
        if !old.exists() || self.volumes.find(name).is_some() {
            return Err(Error::other(
                "its old files are not set aside, or their disk is missing",
            ));
        }
        self.volumes.put_in_place(folder, name)?;
        self.volumes.publish("create", name);
        confirm(&old)
    }

    /// Gives back the names that were taken, unless a replicated volume has them by now.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]: then the next start does it, unless the move was confirmed.
    pub fn put_back(&self) -> std::result::Result<(), VolumeError> {
        self.put_back_beside(&BTreeSet::new())
    }

    /// The same beside replicated volumes of which this board may have no copy.
    fn put_back_beside(&self, elsewhere: &BTreeSet<String>) -> std::result::Result<(), VolumeError> {
        let mut outcome = Ok(());
        for name in &self.names {
            let is_replicated = self.volumes.is_replicated(name) || elsewhere.contains(name);
            let back = put_back(&self.place(name), &self.volumes.folder(name), is_replicated);
            match back {
                Ok(true) => self.volumes.publish("create", name),
                Ok(false) if is_replicated && self.place(name).exists() => explain(&self.place(name)),
                _ => {}
            }
            outcome = outcome.and(failed(name, back.map(drop)));
        }
        self.volumes.shared.changed.notify_one();
        outcome
    }
}

/// The folder of volumes that went elsewhere.
fn moved(volumes: &Path) -> PathBuf {
    volumes.with_file_name(FOLDER)
}

fn folders(moved: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = std::fs::read_dir(moved).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

/// Notes where the files of a volume go, before it is put aside.
fn mark(folder: &Path, to: Destination) -> Result<()> {
    // A user may have moved the files back after an earlier move, with its marker: they would count as already moved.
    atomicfile::remove(&folder.join(NOTE))?;
    let mark = folder.join(REPLICATED);
    match to {
        Destination::Replicated => drop(std::fs::File::create(mark)?),
        Destination::Board => atomicfile::remove(&mark)?,
    }
    sync(folder)
}

/// Says in the log what became of files that are not put back, as a replicated volume has their name.
fn explain(folder: &Path) {
    match folder.join(NOTE).exists() {
        true => {
            tracing::info!(folder = %folder.display(), "this volume's files are now in a replicated volume")
        }
        false => tracing::warn!(
            folder = %folder.display(),
            "a replicated volume took the name of a volume that was being moved: keeping the old volume's files in this folder"
        ),
    }
}

/// Notes that the files of a volume that was put aside are elsewhere.
fn confirm(folder: &Path) -> Result<()> {
    aside::note(&folder.join(NOTE))?;
    sync(folder)
}

/// Gives a volume its place again; false if it was not put aside. Nothing that is there by now is replaced. `is_replicated`: a replicated
/// volume has its name. If its files went there, these are the old ones.
fn put_back(folder: &Path, place: &Path, is_replicated: bool) -> Result<bool> {
    if is_replicated && folder.join(REPLICATED).exists() && !folder.join(NOTE).exists() {
        confirm(folder)?;
    }
    if is_replicated || !folder.exists() || place.exists() {
        return Ok(false);
    }
    std::fs::rename(folder, place)?;
    atomicfile::remove(&place.join(NOTE))?;
    atomicfile::remove(&place.join(REPLICATED))?;
    place.parent().map_or(Ok(()), sync)?;
    Ok(true)
}

/// Puts back volumes whose move was unconfirmed at a power cut. Returns the names that can't be decided yet: see [`Volumes::release_held`].
pub(crate) fn recover(
    volumes: &Path,
    replicated: &VolumeMounts,
    journals: &BTreeMap<OperationId, Journal>,
) -> BTreeSet<String> {
    let (moved, mut undecided) = (moved(volumes), BTreeSet::new());
    let unconfirmed = folders(&moved).filter(|folder| !folder.join(NOTE).exists());
    for folder in unconfirmed {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        if journals
            .values()
            .flat_map(|journal| &journal.volumes)
            .any(|held| *held == name)
        {
            continue;
        }
        let place = volumes.join(&*name);
        let is_replicated = replicated.get(&name).is_some();
        if !is_replicated && (replicated.is_partial || folder.join(REPLICATED).exists()) {
            undecided.insert(name.into_owned());
            continue;
        }
        match put_back(&folder, &place, is_replicated) {
            Ok(true) => {
                tracing::info!(volume = %place.display(), "rolled back an unfinished volume move")
            }
            Ok(false) if is_replicated => explain(&folder),
            Ok(false) => {
                tracing::warn!(folder = %folder.display(), "a volume move can't be rolled back: another volume has taken the name")
            }
            Err(error) => {
                tracing::warn!(%error, folder = %folder.display(), "rolling back a volume move failed")
            }
        }
    }
    undecided
}

/// Puts back the volumes of a data disk whose moves ended while the disk was missing. `home` is its folder of volumes.
pub(crate) fn recover_on_disk(volumes: &Volumes, home: &Path) {
    for folder in folders(&moved(home)).filter(|folder| !folder.join(NOTE).exists()) {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        let _lock = volumes.shared.lock.lock();
        let is_held = volumes.shared.held.borrow().side(&name).is_some();
        // The operation may have confirmed the move meanwhile.
        if is_held || folder.join(NOTE).exists() || volumes.replicated.borrow().is_partial {
            continue;
        }
        if let Err(error) = put_back(&folder, &home.join(&*name), volumes.is_replicated(&name)) {
            tracing::debug!(%error, folder = %folder.display(), "rolling back a volume move failed, retrying");
        }
    }
}

#[cfg(test)]
#[path = "moved_tests.rs"]
mod tests;
