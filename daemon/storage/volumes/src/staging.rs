//! The folders in which restores stage their files while containers still use the volumes.
//!
//! ```text
//!  .staged-OPERATION-KEY/files      becomes the volume's folder
//!                        scratch    the restore's own records
//!                        swap.json  of a replicated volume: written before its files are exchanged
//!  .discarded-…                     no longer needed, and deleted when no container waits for that
//! ```
//! They lie beside the volume, or in the file system of a replicated volume, as hard links and renames stay within a file system. They hold
//! no name and need no journal: their names say which operation they belong to.

use super::folder_swap::{KEPT_IN_PLACE, STAGING_HOME};
use super::folders::SavedFolder;
use super::pinned::Pinned;
use super::remove::{UNFINISHED, discard};
use super::restore::broken;
use super::{RestoreOrigin, VolumeError, Volumes, anonymous_id, device, excluded, folder_names, sync};
use exec::UNFINISHED_RESTORE;
use model::{Exclusions, OperationId, is_id};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{ErrorKind, Result as IoResult};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const STAGED: &str = ".staged-";
const DISCARDED: &str = ".discarded-";
const SWAP: &str = "swap.json";

/// The place where one volume's restored files are staged.
#[derive(Clone, Debug)]
pub struct StagingArea {
    /// The volume's name.
    pub name: String,
    /// The volume's folder, if it has files on this board.
    pub live: Option<PathBuf>,
    /// True if the volume is replicated.
    pub is_replicated: bool,
    pub(super) replace: bool,
    /// The folder of the board that gets the files, instead of a volume.
    pub(super) target: Option<SavedFolder>,
    /// The folder with the patterns that the last backup left out.
    last_exclusions: PathBuf,
    /// The patterns of today's labels, which no backup may have followed yet.
    exclusions: Exclusions,
    /// The paths that the snapshot has lost.
    lost: Exclusions,
    pub(super) origin: RestoreOrigin,
    pub(super) folder: Pinned,
}

/// Tells a repeated step that a replicated volume has its files already.
#[derive(Serialize, Deserialize)]
struct Swap {
    inode: Option<u64>,
    receipt: String,
}

impl StagingArea {
    /// The same area, whose restore also keeps today's files at these paths.
    #[must_use]
    pub fn keeping(self, exclusions: Exclusions) -> Self {
        Self { exclusions, ..self }
    }

    /// The same area, for a restore from this origin.
    #[must_use]
    pub fn with_origin(self, origin: RestoreOrigin) -> Self {
        Self { origin, ..self }
    }

    /// The same area, whose restore keeps today's files where the snapshot has lost its own: those may be the
    /// only good copies.
    #[must_use]
    pub fn lacking(self, paths: &[String]) -> Self {
        // As a pattern, a name with a star would also keep other files from being restored.
        let lost = paths.iter().filter(|path| !path.contains('*')).collect();
        Self { lost, ..self }
    }

    /// The folder of today's files, which the staged `_data` replaces.
    pub fn live_data(&self) -> Option<PathBuf> {
        let of_board = self.target.as_ref().map(|target| target.path.clone());
        of_board.or_else(|| Some(self.live.as_ref()?.join("_data")))
    }

    /// True if the area is inside the folder that containers mount. Nothing may be staged there while they run: they could redirect the writes.
    pub fn is_exposed(&self) -> bool {
        self.target
            .as_ref()
            .is_some_and(|target| target.home.starts_with(&target.path))
    }

    /// Adds to `files` today's files at the paths that the labels exclude, or that the restored or the last
    /// backup has left out or lost. Returns those paths.
    pub(super) fn keep_excluded(&self, files: &Path) -> IoResult<Exclusions> {
        let staged = files.join("_data");
        let has_data = staged.symlink_metadata().is_ok_and(|facts| facts.is_dir());
        let Some(live) = self.live_data().filter(|_| has_data) else {
            return Ok(Exclusions::default());
        };
        let restored = excluded::read(files)?;
        // A damaged volume must not prevent its own restore.
        let last = excluded::read(&self.last_exclusions).unwrap_or_default();
        let all = [&restored, &last, &self.exclusions];
        let patterns: Exclusions = all.into_iter().flat_map(Exclusions::patterns).collect();

        // The kept files are still unsaved at the next restore.
        excluded::note_exclusions(files, &patterns)?;
        let mut skipped: &[&str] = &[];
        if let Some(target) = &self.target {
            target.check_no_repository(&patterns)?;
            skipped = &KEPT_IN_PLACE;
        }
        excluded::carry_over(&live, &staged, &patterns, skipped)?;

        // A volume that is damaged too must not prevent its own restore.
        if let Err(error) = excluded::carry_over(&live, &staged, &self.lost, skipped) {
            tracing::warn!(%error, volume = self.name, "keeping the files that a backup has lost failed");
        }
        Ok(patterns.patterns().chain(self.lost.patterns()).collect())
    }

    /// The folder that gets `_data` and `volume.json`.
    pub fn files(&self) -> PathBuf {
        self.folder.join("files")
    }

    /// A folder for records about [`Self::files`]. It is emptied whenever those files leave.
    pub fn scratch(&self) -> PathBuf {
        self.folder.join("scratch")
    }

    /// Makes the folders, unless an earlier attempt has.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn create(&self) -> Result<(), VolumeError> {
        // Not the folders above: a disk may just have been unmounted.
        let create = |folder: &PathBuf| match std::fs::create_dir(folder) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            created => created,
        };
        let stale = match self.files().exists() {
            true => Ok(()),
            false => atomicfile::remove_folder(&self.scratch()),
        };
        let folders = [self.folder.to_path_buf(), self.files(), self.scratch()];
        let created = stale.and_then(|()| folders.iter().try_for_each(create));
        created.map_err(|error| broken(&self.name, &error))
    }

    /// The receipt that [`Volumes::swap_staged`] was given, if the staged files of a replicated volume are in place.
    pub fn swapped_receipt(&self) -> Option<String> {
        let swap: Swap = atomicfile::read_json(&self.folder.join(SWAP)).ok()??;
        (swap.inode == Some(inode(self.live.as_ref()?)?)).then_some(swap.receipt)
    }

    /// Gives up the area, with all that is in it.
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn discard(&self) -> Result<(), VolumeError> {
        throw_away(&self.folder).map_err(|error| broken(&self.name, &error))
    }

    /// Deletes what was discarded on the area's file system. Until then that takes room, and has hard links to the volume's files.
    pub fn empty_trash(&self) {
        match &self.target {
            Some(target) => empty_folder_trash(&target.home),
            None => self.folder.parent().into_iter().for_each(empty_trash),
        }
    }

    /// Moves the files into the folder of volumes, where they can take a volume's place.
    pub(super) fn move_out(&self, files: &Path, name: &str) -> IoResult<PathBuf> {
        let folder = self.folder.with_file_name(name);
        atomicfile::remove_folder(&self.scratch())?;
        std::fs::rename(files, &folder)?;
        folder.parent().map_or(Ok(()), sync).map(|()| folder)
    }
}

/// The inode of a volume folder's files. It tells after a power cut which of two exchanged folders is which.
pub(super) fn inode(folder: &Path) -> Option<u64> {
    Some(folder.join("_data").symlink_metadata().ok()?.ino())
}

/// Stands for a volume in the name of a folder, as the volume's own name may be too long for that.
pub(super) fn key(name: &str) -> String {
    anonymous_id(name, "staged").chars().take(16).collect()
}

/// The operation and the volume's key in the name of a staging area.
fn parse(folder: &str) -> Option<(&str, &str)> {
    let parts = folder.strip_prefix(STAGED)?.split_once('-');
    parts.filter(|(operation, _)| is_id(operation))
}

/// Gets a folder out of the way at once, if it exists.
pub(super) fn throw_away(folder: &Path) -> IoResult<()> {
    let now = format!("{:?}", std::time::SystemTime::now());
    let name = format!("{DISCARDED}{}", anonymous_id(&folder.to_string_lossy(), &now));
    match std::fs::rename(folder, folder.with_file_name(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == ErrorKind::StorageFull => delete(folder),
        renamed => renamed,
    }
}

fn delete(folder: &Path) -> IoResult<()> {
    // The table of mounts knows a pinned folder only by its real path.
    if folder.starts_with("/proc")
        && let Ok(real) = folder.canonicalize()
    {
        device::check_free(&real)?;
    }
    discard(folder)
}

/// Several threads may do this at once: each returns when the files are gone.
fn empty_trash(home: &Path) {
    for name in folder_names(home).filter(|name| name.starts_with(DISCARDED)) {
        if let Err(error) = delete(&home.join(&name)) {
            tracing::warn!(%error, folder = %home.join(name).display(), "deleting the leftovers of a restore failed, retrying");
        }
    }
}

/// The same in the staging home of a board's folder.
fn empty_folder_trash(home: &Path) {
    if let (Ok(pinned), Some(Ok(parent))) = (Pinned::open(home), home.parent().map(Pinned::open)) {
        empty_trash(&pinned);
        // The home stays while another restore has files in it.
        let _ = std::fs::remove_dir(parent.join(STAGING_HOME));
    }
}

impl Volumes {
    /// Finds the staging area of a volume, or pins that of a folder. An operation's area survives a restart, so that its restore resumes. The
    /// volume's other areas are discarded, so the caller must be the board's only restore at work.
    ///
    /// # Errors
    /// [`VolumeError`] if the volume exists and is not to be replaced, can't be replaced, or is held by another operation.
    pub fn staging_area(
        &self,
        operation: Option<&OperationId>,
        name: &str,
        replace: bool,
    ) -> Result<StagingArea, VolumeError> {
        model::check_data_name(name).map_err(VolumeError::Invalid)?;
        if let Some(target) = self
            .folder_to_restore(name, replace)
            .map_err(|error| broken(name, &error))?
        {
            return self.staging_area_of_folder(operation, name, target);
        }
        let is_replicated = self.check_target(name, replace)?;
        if !is_replicated {
            self.check_replaceable(name, replace)?;
            self.check_restorable_by(operation, name)?;
        }
        let key = key(name);
        let own = match operation {
            Some(id) if is_id(id.as_str()) => format!("{STAGED}{id}-{key}"),
            Some(id) => return Err(VolumeError::Invalid(format!("invalid operation ID {id}"))),
            None if is_replicated => UNFINISHED_RESTORE.to_owned(),
            None => format!("{UNFINISHED}{key}"),
        };
        let is_here = is_replicated || self.find(name).is_some() && !self.is_offline(name);
        let homes = match is_replicated {
            true => vec![self.folder(name)],
            false => self.homes().collect(),
        };
        let home = match homes.iter().find(|home| home.join(&own).exists()) {
            _ if is_replicated => self.folder(name),
            _ if is_here => self.home(name),
            Some(home) => home.clone(),
            None => self.home_on(None)?,
        };
        let folder = home.join(own);
        // Their hard links would keep the volume's files from being shared.
        let others = areas(homes.into_iter().map(Pinned::own).collect())
            .filter(|(_, other, area)| *other == key && area.to_path_buf() != folder);
        let mut stale = others
            .map(|(.., area)| area)
            .chain(operation.is_none().then(|| Pinned::own(folder.clone())));
        stale
            .try_for_each(|area| throw_away(&area))
            .map_err(|error| broken(name, &error))?;
        Ok(StagingArea {
            name: name.to_owned(),
            live: is_here.then(|| self.folder(name)),
            is_replicated,
            replace,
            target: None,
            last_exclusions: self.folder(name),
            exclusions: Exclusions::default(),
            lost: Exclusions::default(),
            origin: RestoreOrigin::default(),
            folder: Pinned::own(folder),
        })
    }

    fn staging_area_of_folder(
        &self,
        operation: Option<&OperationId>,
        name: &str,
        target: SavedFolder,
    ) -> Result<StagingArea, VolumeError> {
        let id = operation
            .filter(|id| is_id(id.as_str()))
            .ok_or_else(|| needs_journal(name))?;
        self.check_restorable_by(operation, name)?;
        Ok(StagingArea {
            name: name.to_owned(),
            live: None,
            is_replicated: false,
            replace: true,
            last_exclusions: self.folder_exclusions(name),
            exclusions: Exclusions::default(),
            lost: Exclusions::default(),
            origin: RestoreOrigin::default(),
            folder: target
                .create_area(&format!("{STAGED}{id}-{}", key(name)))
                .map_err(|error| broken(name, &error))?,
            target: Some(target),
        })
    }

    /// Puts complete staged files in place at once. No running container may use the volume. The old files are discarded.
    ///
    /// # Errors
    /// [`VolumeError`]; then the volume is as it was.
    pub fn swap_staged(&self, area: &StagingArea, receipt: &str) -> Result<(), VolumeError> {
        let failed = |error: std::io::Error| broken(&area.name, &error);
        if self.is_replicated(&area.name) != area.is_replicated {
            return Err(VolumeError::Invalid(format!(
                "volume {} was replaced during its restore: repeat the restore",
                area.name
            )));
        }
        if area.target.is_some() {
            return Err(needs_journal(&area.name));
        }
        area.keep_excluded(&area.files()).map_err(failed)?;
        let folder = if area.is_replicated {
            let swap = Swap {
                inode: inode(&area.files()),
                receipt: receipt.to_owned(),
            };
            // First, as the file system may be full.
            atomicfile::remove_folder(&area.scratch()).map_err(failed)?;
            atomicfile::write_json(&area.folder.join(SWAP), &swap).map_err(failed)?;
            sync(&area.folder).map_err(failed)?;
            area.files()
        } else {
            let name = format!("{UNFINISHED}restored-{}", key(&area.name));
            throw_away(&area.folder.with_file_name(&name)).map_err(failed)?;
            area.move_out(&area.files(), &name).map_err(failed)?
        };
        let put = self.put_restored(&folder, &area.name, area.replace);
        // A replicated volume's old files go with the area.
        if !area.is_replicated
            && let Err(error) = throw_away(&folder)
        {
            tracing::warn!(%error, volume = area.name, "discarding a volume's old files failed, retrying at the next start");
        }
        put
    }

    /// The folders that may have staging areas.
    fn staging_homes(&self) -> Vec<Pinned> {
        let of_folders = self
            .folder_homes()
            .into_iter()
            .filter_map(|home| Pinned::open(&home).ok());
        self.volume_homes()
            .into_iter()
            .map(Pinned::own)
            .chain(of_folders)
            .collect()
    }

    fn volume_homes(&self) -> Vec<PathBuf> {
        let mounted = self
            .replicated_names()
            .into_iter()
            .filter(|name| self.is_open(name));
        self.homes()
            .chain(mounted.map(|name| self.folder(&name)))
            .collect()
    }

    /// The operations that have staging areas on this board.
    pub fn staging_operations(&self) -> BTreeSet<OperationId> {
        areas(self.staging_homes())
            .map(|(operation, ..)| operation)
            .collect()
    }

    /// Discards an operation's staging areas. Sealed files are not in those: see [`Self::settle`].
    ///
    /// # Errors
    /// [`VolumeError::Failed`]
    pub fn discard_staging(&self, id: &OperationId) -> Result<(), VolumeError> {
        let mut own = areas(self.staging_homes()).filter(|(operation, ..)| operation == id);
        let discarded = own.try_for_each(|(.., area)| throw_away(&area));
        discarded.map_err(|error| VolumeError::Failed(format!("discarding the files of a restore: {error}")))
    }

    /// Deletes all that restores have discarded. It takes as long as there are files.
    pub fn empty_trash(&self) {
        for home in self.staging_homes() {
            self.discard_unrecorded(&home);
        }
        self.volume_homes().iter().for_each(|home| empty_trash(home));
        self.folder_homes()
            .iter()
            .for_each(|home| empty_folder_trash(home));
    }

    /// The same on the file system of one volume. A backup would take the hard links from there for the volume's own.
    pub fn empty_trash_beside(&self, name: &str) {
        self.finish_set_aside();
        if let Some(folder) = self.saved_folder(name) {
            return empty_folder_trash(&folder.home);
        }
        empty_trash(&match self.is_replicated(name) {
            true => self.folder(name),
            false => self.home(name),
        });
    }
}

/// The swap of a board's folder takes several steps.
fn needs_journal(name: &str) -> VolumeError {
    VolumeError::Invalid(format!(
        "{name} is a folder of the board, which only bramble restore can replace"
    ))
}

/// The staging areas of operations in some folders, each after its operation and its volume's key.
fn areas(homes: Vec<Pinned>) -> impl Iterator<Item = (OperationId, String, Pinned)> {
    homes.into_iter().flat_map(|home| {
        let area = |name: String| {
            let (operation, key) = parse(&name)?;
            Some((OperationId::from(operation), key.to_owned(), home.entry(&name)))
        };
        Vec::from_iter(folder_names(&home).filter_map(area))
    })
}

#[cfg(test)]
#[path = "staging_tests.rs"]
mod tests;
