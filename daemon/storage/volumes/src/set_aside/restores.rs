//! Sets aside the files that a restore replaces, and makes them whole again for its undo.
//!
//! A restore shares unchanged files with the old volume by hard links, and programs may write into those
//! afterwards. The snapshot has the same files. So the entry only lists them, and an undo takes them from a new
//! staging of that snapshot.
//!
//! ```text
//!  .aside-ID-KEY/shared      the paths of those files, each ended by a zero byte
//!                unshared    exists while the entry has no link to them
//! ```

use super::{FILES, PREFIX, data_in, name_of};
use crate::folder_swap::LEFT;
use crate::pinned::{Pinned, ignore_missing};
use crate::{StagingArea, Volumes, sync};
use fsutil::root::{Folder, Root};
use model::{AsideCause, Exclusions, OperationId, SetAside, Timestamp};
use nix::fcntl::OFlag;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, BufWriter, Error, ErrorKind, Read as _, Result, Write as _};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

const SHARED: &str = "shared";
const UNSHARED: &str = "unshared";
/// The longest path in the list, in bytes.
const MAX_PATH: u64 = 8192;

/// Where a restore's files come from.
#[derive(Clone, Debug, Default)]
pub struct RestoreOrigin {
    /// The snapshot's ID.
    pub snapshot: String,
    /// The volume's name in the snapshot.
    pub source: String,
    /// The restore whose replaced files come back. The snapshot only completes those.
    pub undoes: Option<OperationId>,
}

impl Volumes {
    /// The folder that is to take the volume's place: the staged files, or the completed files of the restore
    /// that is undone.
    pub(crate) fn files_to_seal(&self, area: &StagingArea) -> Result<Pinned> {
        let Some(undone) = &area.origin.undoes else {
            return Ok(area.folder.entry("files"));
        };

        let _work = self.shared.set_aside.work.lock();
        let folder = self.aside_folder(undone, &area.name)?;
        if self.shared.set_aside.get(undone, &area.name).is_none() || !data_in(&folder).exists() {
            return Err(Error::other("the replaced files are no longer set aside"));
        }
        if folder.metadata()?.dev() != area.folder.metadata()?.dev() {
            return Err(Error::other(
                "it has moved to another disk since: move the volume back (bramble volume move), and try again",
            ));
        }

        atomicfile::remove(&folder.join(UNSHARED))?;
        let staged = area.files().join("_data");
        for_each_shared(&open_without_links(&folder)?, |path, at| {
            fs::remove_file(at).or_else(ignore_missing)?;
            fs::hard_link(staged.join(path), at).map_err(|error| {
                Error::other(format!(
                    "the backup has lost {}, so the undo would lack that file ({error}). The files that the \
                     restore has replaced are in {}",
                    path.display(),
                    data_in(&folder).canonicalize().unwrap_or_default().display()
                ))
            })
        })?;
        nix::unistd::syncfs(File::open(&*folder)?)?;

        Ok(folder.entry(FILES))
    }

    /// Records the entry of a restore that is about to be sealed. `unsaved`: the paths of `files` that are not
    /// from the snapshot.
    pub(crate) fn prepare_entry(
        &self,
        id: &OperationId,
        area: &StagingArea,
        files: &Path,
        unsaved: &Exclusions,
    ) -> Result<()> {
        let live = area.live_data().filter(|live| live.is_dir());
        let is_worth_keeping = match &area.target {
            Some(target) => target.has_files()?,
            None => live.is_some(),
        };
        // The record of an undo also leads the files back if the undo is cancelled.
        if !is_worth_keeping && area.origin.undoes.is_none() {
            return Ok(());
        }

        let RestoreOrigin {
            snapshot,
            source,
            undoes,
        } = area.origin.clone();
        let cause = AsideCause::Restore { snapshot, source };
        let entry = SetAside::new(id, &area.name, cause, Timestamp::now());
        let folder = area
            .folder
            .with_file_name(format!("{PREFIX}{}", name_of(id, &area.name)));

        let prepare = || {
            self.shared.set_aside.add(entry, undoes, 0)?;
            fs::create_dir_all(&folder)?;
            list_shared(live.as_deref(), &files.join("_data"), unsaved, &folder)?;
            folder.parent().map_or(Ok(()), sync)
        };
        match prepare() {
            Err(error) if error.kind() == ErrorKind::StorageFull && area.origin.undoes.is_none() => {
                tracing::warn!(
                    volume = area.name,
                    "a restore can't be undone, as the disk is full"
                );
                self.discard_set_aside(id, &area.name)
            }
            prepared => prepared,
        }
    }

    /// Ends a restore's entry. After the swap, `sealed` has the old files, which the entry gets. Otherwise the
    /// files of a cancelled undo return to their own entry. Can be repeated.
    pub(crate) fn settle_entry(
        &self,
        id: &OperationId,
        name: &str,
        sealed: &Path,
        is_swapped: bool,
    ) -> Result<()> {
        let Some(record) = self.shared.set_aside.get(id, name) else {
            return Ok(());
        };
        let folder = self.aside_folder(id, name)?;

        if is_swapped && !data_in(&folder).exists() {
            let moved = if self.saved_folder(name).is_some() {
                fs::create_dir_all(folder.join(FILES))
                    .and_then(|()| fs::rename(sealed.join(LEFT), data_in(&folder)))
            } else {
                fs::rename(sealed, folder.join(FILES))
            };
            match moved.and_then(|()| sync(&folder)) {
                Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::StorageFull) => {}
                moved => moved?,
            }
        }

        let is_kept = data_in(&folder).exists();
        match &record.undoes {
            Some(undone) if is_swapped || is_kept => self.discard_set_aside(undone, name)?,
            Some(undone) => {
                let home = self.aside_folder(undone, name)?;
                let returned = fs::rename(sealed, home.join(FILES)).and_then(|()| sync(&home));
                returned.or_else(ignore_missing)?;
            }
            None => {}
        }

        if is_kept {
            Ok(())
        } else {
            self.discard_set_aside(id, name)
        }
    }
}

/// Removes an entry's links to the files of its volume, unless that is done.
pub(super) fn unshare(folder: &Path) -> Result<()> {
    if !folder.join(SHARED).exists() || folder.join(UNSHARED).exists() {
        return Ok(());
    }

    let folder = open_without_links(folder)?;
    for_each_shared(&folder, |_, at| fs::remove_file(at).or_else(ignore_missing))?;
    File::create_new(folder.at(UNSHARED.as_ref())).map(drop)
}

/// Writes the list of the files that `staged` shares with `live` into an entry's folder.
fn list_shared(live: Option<&Path>, staged: &Path, unsaved: &Exclusions, folder: &Path) -> Result<()> {
    let mut list = BufWriter::new(File::create(folder.join(SHARED))?);
    let live = live.and_then(|live| Root::at(live).ok());

    let mut folders = vec![PathBuf::new()];
    while let Some(parent) = folders.pop() {
        // A part of the volume that can't be read shares nothing, and must not prevent the restore.
        let Some(Ok(old)) = live.as_ref().map(|live| live.folder_without_links(&parent)) else {
            continue;
        };

        for entry in fs::read_dir(staged.join(&parent))? {
            let entry = entry?;
            let path = parent.join(entry.file_name());
            if unsaved.excludes(&path) {
                continue;
            }

            let new = entry.metadata()?;
            let is_shared = || {
                let old = old.at(&entry.file_name()).symlink_metadata();
                old.is_ok_and(|old| (old.dev(), old.ino()) == (new.dev(), new.ino()))
            };
            if new.is_dir() {
                folders.push(path);
            } else if new.nlink() > 1 && is_shared() {
                list.write_all(path.as_os_str().as_bytes())?;
                list.write_all(&[0])?;
            }
        }
    }

    list.into_inner()?.sync_all()?;
    sync(folder)
}

/// Opens an entry's folder without following a link. Containers can reach the entries of an included folder
/// that is the top of its file system.
fn open_without_links(folder: &Path) -> Result<Folder> {
    let (home, name) = folder
        .parent()
        .zip(folder.file_name())
        .ok_or(ErrorKind::InvalidInput)?;
    Root::at(home)?.folder_without_links(name.as_ref())
}

/// Visits each listed path, and its place in the entry. The entry's folders keep their times.
fn for_each_shared(folder: &Folder, mut visit: impl FnMut(&Path, &Path) -> Result<()>) -> Result<()> {
    let data = Root::at(&folder.path())?.folder_without_links(&data_in(Path::new("")))?;
    let root = Root::at(&data.path())?;

    let flags = (OFlag::O_NOFOLLOW | OFlag::O_NONBLOCK).bits();
    let list = File::options()
        .read(true)
        .custom_flags(flags)
        .open(folder.at(SHARED.as_ref()))?;
    let mut list = BufReader::new(list);

    loop {
        let mut path = Vec::new();
        list.by_ref().take(MAX_PATH).read_until(0, &mut path)?;
        match path.pop() {
            None => return Ok(()),
            Some(0) => {}
            Some(_) => return Err(Error::other("the list of unchanged files is damaged")),
        }

        let path = PathBuf::from(OsString::from_vec(path));
        let (parent, name) = path
            .parent()
            .zip(path.file_name())
            .ok_or(ErrorKind::InvalidData)?;
        let parent = root.folder_without_links(parent)?;
        let opened = File::open(parent.path())?;
        let modified = opened.metadata()?.modified()?;
        visit(&path, &parent.at(name))?;
        opened.set_modified(modified)?;
    }
}
