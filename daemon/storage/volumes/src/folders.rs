//! Folders of the board that backups save: bind mounts by their paths, and volumes with `device` by their names.
//!
//! ```text
//!  STATE/folders/KEY.json    where the folder was at its last backup or restore
//!                KEY/_data   the folder, mounted read-only during a backup, so that its snapshot looks like a volume's
//!  STATE/folder-exclusions/KEY/   the patterns that its last backup left out
//! ```

use super::folder_swap::{KEPT_IN_PLACE, STAGING_HOME};
use super::pinned::Pinned;
use super::staging::key;
use super::{Volumes, device, folder_names, note_exclusions};
use fsutil::mounts::Mounts;
use model::{Exclusions, Labels};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

const FOLDER: &str = "folders";
/// The folders that the daemon keeps on a data disk.
const OWN_FOLDERS: [&str; 3] = ["volumes", "moved-volumes", "replicated"];

/// The place of a saved folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SavedFolder {
    /// Its path without links.
    pub path: PathBuf,
    /// The mount point of its file system.
    mount_point: PathBuf,
    /// The folder in which restores stage: beside it, or inside if it is the top of its file system.
    pub home: PathBuf,
}

impl SavedFolder {
    /// Refuses what an unplugged disk leaves at its mount point.
    pub fn check_mounted(&self) -> Result<()> {
        match self.mount_point == Path::new("/") || device::is_mounted(&self.mount_point)? {
            true => Ok(()),
            false => Err(Error::other(format!(
                "no disk is mounted at {}: mount the folder's disk",
                self.mount_point.display()
            ))),
        }
    }

    /// Creates a folder in the staging home, which keeps the home from being removed as empty.
    pub fn create_area(&self, name: &str) -> Result<Pinned> {
        let create = |folder: &Path| match fs::DirBuilder::new().mode(0o700).create(folder) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            created => created,
        };
        let parent = Pinned::open(self.home.parent().unwrap_or(&self.path))?;
        create(&parent.join(STAGING_HOME))?;
        let area = Pinned::open_private(&self.home)?.entry(name);
        create(&area)?;
        Ok(area)
    }

    pub fn has_files(&self) -> Result<bool> {
        let mut entries = fs::read_dir(&self.path)?.flatten();
        Ok(entries.any(|entry| KEPT_IN_PLACE.iter().all(|kept| entry.file_name() != *kept)))
    }

    /// A backup would save a repository into itself, and a restore would take the repository back in time.
    pub fn check_no_repository(&self, excluded: &Exclusions) -> Result<()> {
        let mut folders = vec![PathBuf::new()];
        while let Some(below) = folders.pop() {
            let folder = self.path.join(&below);
            let entries = fs::read_dir(&folder).into_iter().flatten().flatten();
            let inner = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
            let mut inner: Vec<PathBuf> = inner.map(|entry| below.join(entry.file_name())).collect();
            inner.retain(|path| !excluded.excludes(path) && !path.ends_with(STAGING_HOME));
            if ["keys", "snapshots"]
                .iter()
                .all(|name| inner.contains(&below.join(name)))
                && folder.join("config").is_file()
            {
                return Err(Error::other(format!(
                    "{} is a backup repository: move it out of the folder, or leave it out of new backups (bramble.backup.exclude)",
                    folder.display()
                )));
            }
            folders.append(&mut inner);
        }
        Ok(())
    }
}

/// A folder that is mounted for a backup, until this value is dropped. Dropping blocks.
pub struct FolderView(PathBuf);

impl FolderView {
    fn mount(&self, folder: &Path) -> Result<()> {
        let data = self.0.join("_data");
        fs::create_dir_all(&data)?;
        let options = Labels::from([
            ("device".to_owned(), folder.display().to_string()),
            ("o".to_owned(), "bind,ro".to_owned()),
        ]);
        device::read(&options)
            .and_then(|device| device.mount(&data))
            .map_err(Error::other)
    }

    fn close(&self) -> Result<()> {
        let data = self.0.join("_data");
        device::unmount(&data)?;
        // Never recursively: if a mount is left, these are the owner's files.
        match fs::remove_dir(data) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
            _ => atomicfile::remove_folder(&self.0),
        }
    }
}

impl Drop for FolderView {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::warn!(%error, folder = %self.0.display(), "unmounting a saved folder failed");
        }
    }
}

/// Unmounts the folders that a killed daemon was saving.
pub(super) fn close_views(state: &Path) {
    let all = state.join(FOLDER);
    let views = folder_names(&all)
        .map(|name| all.join(name))
        .filter(|path| path.is_dir());
    views.map(FolderView).for_each(drop);
}

/// Resolves the links in a path whose end may not exist.
fn resolve(path: &Path) -> Result<PathBuf> {
    let existing = path
        .ancestors()
        .find(|part| part.symlink_metadata().is_ok())
        .unwrap_or(path);
    let missing = |error: Error| {
        Error::other(format!(
            "{}: {error}. Check that its disk is there",
            existing.display()
        ))
    };
    let mut real = existing.canonicalize().map_err(missing)?;
    real.extend(path.iter().skip(existing.iter().count()));
    Ok(real)
}

impl Volumes {
    /// The place at which [`Self::open_folder`] shows a folder as a volume.
    pub fn folder_view(&self, name: &str) -> PathBuf {
        self.shared.state.join(FOLDER).join(key(name))
    }

    /// Mounts a folder for its backup.
    ///
    /// # Errors
    /// If the folder or its disk is missing, or a restore could not replace the folder safely.
    pub fn open_folder(&self, name: &str, excluded: &Exclusions) -> Result<FolderView> {
        let view = FolderView(self.folder_view(name));
        view.close()?;
        self.check_disk_of(name)?;
        self.check_marks();
        self.check_not_held(name).map_err(Error::other)?;
        let folder = self.locate_folder(name, false)?;
        folder.check_no_repository(excluded)?;
        self.note_folder_exclusions(name, excluded)?;
        view.mount(&folder.path)?;
        Ok(view)
    }

    /// Mounts the share that is open at `path` once more, read-only, for its backup. The view keeps its files if the share is changed or
    /// removed meanwhile, whereas `path` would lead to other files, or to none.
    ///
    /// # Errors
    /// If the mount fails.
    pub fn view_share(&self, name: &str, path: &Path, excluded: &Exclusions) -> Result<FolderView> {
        let view = FolderView(self.folder_view(name));
        view.close()?;
        view.mount(path)?;
        note_exclusions(&view.0, excluded)?;
        Ok(view)
    }

    /// The place of the patterns that a folder's last backup left out.
    pub(super) fn folder_exclusions(&self, name: &str) -> PathBuf {
        self.shared.state.join("folder-exclusions").join(key(name))
    }

    pub(super) fn note_folder_exclusions(&self, name: &str, excluded: &Exclusions) -> Result<()> {
        let place = self.folder_exclusions(name);
        if !excluded.is_empty() {
            fs::create_dir_all(&place)?;
        }
        note_exclusions(&place, excluded)
    }

    /// The folder that a restore of this name goes into; none for an ordinary volume. A volume with `device` counts only if this board has
    /// saved its folder.
    pub(super) fn folder_to_restore(&self, name: &str, replace: bool) -> Result<Option<SavedFolder>> {
        if !name.starts_with('/') && self.saved_folder(name).is_none() {
            return Ok(None);
        }
        let folder = self.locate_folder(name, true)?;
        if !replace && folder.has_files()? {
            return Err(Error::other(format!(
                "the folder has files, which stay as they are. To go on with them: bramble volume use {name} BOARD. To replace them: \
                 bramble restore --volume {name} --replace"
            )));
        }
        Ok(Some(folder))
    }

    /// True if a mounted volume or folder has any part of the data `name`, also through a link or a volume's `device`. Blocks.
    pub fn reaches(&self, mounted: &str, name: &str) -> bool {
        model::data_overlaps(mounted, name)
            || self.saved_folder(name).is_some_and(|saved| {
                let real = self.path_of(mounted).and_then(|path| fs::canonicalize(path).ok());
                real.is_some_and(|real| real.starts_with(&saved.path) || saved.path.starts_with(&real))
            })
    }

    /// The place of a folder at its last backup or restore.
    pub(super) fn saved_folder(&self, name: &str) -> Option<SavedFolder> {
        atomicfile::read_json(&self.record_of(&self.path_of(name)?)).ok()?
    }

    /// The staging homes of folders that exist now.
    pub(super) fn folder_homes(&self) -> Vec<PathBuf> {
        let all = self.shared.state.join(FOLDER);
        let records = folder_names(&all)
            .filter_map(|name| atomicfile::read_json::<SavedFolder>(&all.join(name)).ok()?);
        let homes = records.map(|folder| folder.home);
        homes
            .filter(|home| home.symlink_metadata().is_ok_and(|facts| facts.is_dir()))
            .collect()
    }

    fn record_of(&self, path: &str) -> PathBuf {
        self.folder_view(path).with_extension("json")
    }

    /// The folder of the board that a path, or a volume with `device`, stands for.
    pub(super) fn path_of(&self, name: &str) -> Option<String> {
        match name.starts_with('/') {
            true => Some(name.to_owned()),
            false => device::read(&self.find(name)?.options?).ok()?.into_folder(),
        }
    }

    /// Refuses a folder while the disk of its last backup or restore is not mounted.
    fn check_disk_of(&self, name: &str) -> Result<()> {
        let (Some(path), Some(known)) = (self.path_of(name), self.saved_folder(name)) else {
            return Ok(());
        };

        let Err(error) = known.check_mounted() else {
            return Ok(());
        };

        // The owner has taken the folder to another disk, or has accepted the folder that is there now.
        if self.has_expected_mark(name) {
            return Ok(());
        }

        self.check_marks();
        let advice = if self.unexpected().contains(name) {
            "accept the folder that is there now (bramble status shows how), and try again".to_owned()
        } else {
            format!("delete {}", self.record_of(&path).display())
        };
        Err(Error::other(format!(
            "{error}, or another disk in its place. To do without a disk there, {advice}"
        )))
    }

    /// Checks a folder, and records its place.
    fn locate_folder(&self, name: &str, is_restore: bool) -> Result<SavedFolder> {
        let given = self
            .path_of(name)
            .ok_or_else(|| Error::other("the volume's device is not a folder of the board"))?;
        let (path, record, known) = (
            resolve(Path::new(&given))?,
            self.record_of(&given),
            self.saved_folder(name),
        );
        self.check_disk_of(name)?;
        let mounts = Mounts::read()?;
        self.check_folder(&path, &mounts)?;
        let mount_point = path.ancestors().find(|part| !mounts.devices_at(part).is_empty());
        let mount_point = mount_point.unwrap_or(Path::new("/")).to_owned();
        // A new board has no record, but these paths are meant for disks.
        let lacks_disk = ["/mnt", "/media"]
            .iter()
            .any(|top| path.starts_with(top) && !mount_point.starts_with(top));
        if is_restore && !lacks_disk {
            fs::create_dir_all(&path)?;
        }
        let Some(parent) = path.parent().filter(|_| path.is_dir()) else {
            return Err(Error::other(format!(
                "the board has no folder {given}: mount its disk, or create the folder"
            )));
        };
        let is_top = mount_point == path || parent.metadata()?.dev() != path.metadata()?.dev();
        let home = if is_top {
            path.join(STAGING_HOME)
        } else {
            parent.join(STAGING_HOME)
        };
        let folder = SavedFolder {
            path,
            mount_point,
            home,
        };
        if known.as_ref() != Some(&folder) {
            if is_restore && known.is_some() && folder.has_files()? {
                return Err(Error::other(format!(
                    "{given} leads to another disk or folder than at its last backup, so its files may be in no backup: back them up or move them away, and try again"
                )));
            }
            fs::create_dir_all(self.shared.state.join(FOLDER))?;
            atomicfile::write_json(&record, &folder)?;
        }
        Ok(folder)
    }

    /// Refuses a folder with files of the system, of the daemon, or of another file system.
    fn check_folder(&self, path: &Path, mounts: &Mounts) -> Result<()> {
        model::check_data_name(&path.to_string_lossy()).map_err(Error::other)?;
        let overlaps = |own: &Path| own.starts_with(path) || path.starts_with(own);
        let state = &self.shared.state;
        let mut disks = fsutil::data_disks::open(state).filter_map(|disk| disk.folder.canonicalize().ok());
        let is_own = match disks.find(|disk| path.starts_with(disk)) {
            Some(disk) => OWN_FOLDERS.iter().any(|name| overlaps(&disk.join(name))),
            None => overlaps(&state.canonicalize()?),
        };
        match mounts.below(path) {
            _ if is_own => Err(Error::other(
                "the folder has Bramble's own files: give the app a folder of its own",
            )),
            Some(place) => Err(Error::other(format!(
                "another file system is mounted at {place}, inside the folder: include folders that are on one disk each"
            ))),
            None => Ok(()),
        }
    }
}
