//! A repository's files in a folder of this machine: usually a USB disk or a share that is mounted there.
//!
//! Every file is written under a temporary name and renamed, so an unplugged disk has only complete files. A folder without its
//! `config` file rejects writes: the disk is not mounted, and the folder is on the board's own card.

use crate::kind::Kind;
use crate::unfinished::{is_left, new_ending};
use bytes::Bytes;
use rustic_core::Id;
use std::fs::{self, File, OpenOptions};
use std::io::{Error, ErrorKind, Read as _, Result, Seek as _, SeekFrom, Write};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tokio::runtime::Handle;

/// Folders of the board's system and of its data.
const SYSTEM: [&str; 2] = ["/", "/var/lib/bramble"];
/// What file systems and NAS put into an empty folder.
const NOT_OF_USERS: [&str; 9] = [
    ".",
    "..",
    "lost+found",
    "#recycle",
    "#snapshot",
    "@eaDir",
    "@Recycle",
    "@Recently-Snapshot",
    ".snapshot",
];
/// The bytes that backups leave free, as removing old backups needs space too.
pub(crate) const RESERVE: u64 = 32 << 20;

/// A repository's files in a folder.
#[derive(Clone, Debug)]
pub struct Folder {
    path: PathBuf,
}

/// The path of a file below its repository.
pub(crate) fn layout(kind: Kind, id: &Id) -> String {
    let name = id.to_hex();
    match kind {
        Kind::Config => "config".to_owned(),
        Kind::Pack => format!("data/{}/{}", &name[..2], &*name),
        _ => format!("{}/{}", kind.dirname(), &*name),
    }
}

/// Refuses a folder for a new repository if it has something else. `names`: what is in it.
pub(crate) fn check_unused(folder: &Path, mut names: impl Iterator<Item = String>) -> Result<()> {
    let other = names.find(|name| {
        let is_known = Kind::named(name).is_some() || NOT_OF_USERS.contains(&name.as_str());
        !is_known
    });
    let Some(other) = other else {
        return Ok(());
    };
    let text = format!(
        "the folder already contains {}: use an empty or new folder",
        folder.join(other).display()
    );
    Err(Error::new(ErrorKind::AlreadyExists, text))
}

impl Folder {
    /// The files in `path`.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into() }
    }

    /// The folder itself.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// True if a repository is there.
    pub fn exists(&self) -> bool {
        self.path.join("config").is_file()
    }

    fn file(&self, kind: Kind, id: &Id) -> PathBuf {
        self.path.join(layout(kind, id))
    }

    /// Makes the folders of a new repository.
    ///
    /// # Errors
    /// If the disk can't be written, or the folder has something else.
    pub fn create(&self) -> Result<()> {
        if let Some(link) = self
            .path
            .ancestors()
            .find(|path| path.is_symlink() && !path.exists())
        {
            let text = format!("{} leads nowhere: is its disk missing?", link.display());
            return Err(Error::new(ErrorKind::NotFound, text));
        }
        // A board has a link for each of its data disks. A plain folder of that name would be on the card.
        let disk = self.path.to_str().and_then(model::disk_of_path);
        let is_link = |disk: &str| {
            self.path
                .ancestors()
                .any(|path| path.ends_with(disk) && path.is_symlink())
        };
        if let Some(disk) = disk.filter(|disk| !is_link(disk)) {
            let text = format!("{disk} is no data disk of this board: see bramble disk ls");
            return Err(Error::new(ErrorKind::NotFound, text));
        }
        let there = fs::read_dir(&self.path).into_iter().flatten().flatten();
        let names = there.map(|entry| entry.file_name().to_string_lossy().into_owned());
        check_unused(&self.path, names)?;
        for kind in Kind::FOLDERS {
            fs::create_dir_all(self.path.join(kind.dirname()))?;
        }
        Ok(())
    }

    /// Lists the files of a kind with their sizes.
    ///
    /// # Errors
    /// If the disk can't be read: an incomplete listing would look like removed files.
    pub fn list(&self, kind: Kind) -> Result<Vec<(Id, u32)>> {
        if kind == Kind::Config {
            return match fs::metadata(self.path.join("config")) {
                Ok(file) => Ok(vec![(Id::default(), size(&file)?)]),
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                Err(error) => Err(error),
            };
        }
        let mut found = Vec::new();
        let top = self.path.join(kind.dirname());
        match kind {
            Kind::Pack => {
                for part in fs::read_dir(top)? {
                    let part = part?;
                    if part.file_type()?.is_dir() {
                        list_into(&part.path(), &mut found)?;
                    }
                }
            }
            _ => list_into(&top, &mut found)?,
        }
        Ok(found)
    }

    /// The size of a file, in bytes.
    ///
    /// # Errors
    /// If it is not there, or the disk can't be read.
    pub fn size(&self, kind: Kind, id: &Id) -> Result<u64> {
        fs::metadata(self.file(kind, id)).map(|file| file.len())
    }

    /// Reads a file, or `length` bytes of it from `offset`.
    ///
    /// # Errors
    /// If it is not there, shorter, or can't be read.
    pub fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> Result<Bytes> {
        let mut file = File::open(self.file(kind, id))?;
        let Some((offset, length)) = part else {
            let mut all = Vec::new();
            file.read_to_end(&mut all)?;
            return Ok(all.into());
        };
        // The length comes from an index, which may be corrupt: the daemon must not allocate four gigabytes.
        if u64::from(offset) + u64::from(length) > file.metadata()?.len() {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        file.seek(SeekFrom::Start(offset.into()))?;
        let mut read = vec![0; usize::try_from(length).map_err(Error::other)?];
        file.read_exact(&mut read)?;
        Ok(read.into())
    }

    /// Begins to write a file.
    ///
    /// # Errors
    /// If the repository is gone, or its disk can't be written.
    pub fn write(&self, kind: Kind, id: &Id) -> Result<NewFile> {
        // A new repository gets its key before its config.
        if !matches!(kind, Kind::Config | Kind::Key) && !self.exists() {
            let text = format!(
                "{} no longer contains a repository: was its disk removed?",
                self.path.display()
            );
            return Err(Error::new(ErrorKind::NotFound, text));
        }
        if kind == Kind::Pack && self.free().is_some_and(|free| free < RESERVE) {
            return Err(Error::new(ErrorKind::StorageFull, "No space left on device"));
        }
        let place = self.file(kind, id);
        if kind.has_lazy_folder()
            && let Some(folder) = place.parent()
            && let Err(error) = fs::create_dir(folder)
            && error.kind() != ErrorKind::AlreadyExists
        {
            return Err(error);
        }
        let mut unfinished = place.clone().into_os_string();
        unfinished.push(new_ending());
        let unfinished = PathBuf::from(unfinished);
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&unfinished)?;
        Ok(NewFile {
            file,
            unfinished: Some(unfinished),
            place,
        })
    }

    /// Free bytes of its disk, if that tells.
    fn free(&self) -> Option<u64> {
        let disk = rustix::fs::statvfs(&self.path).ok()?;
        (disk.f_blocks > 0).then_some(disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    /// True if the folder is on the system's disk, whose failure would lose the backups too.
    pub fn is_on_system_disk(&self) -> bool {
        let disk = |path: &Path| fs::metadata(path).map(|meta| meta.dev()).ok();
        let own = disk(&self.path);
        own.is_some() && SYSTEM.iter().any(|path| disk(Path::new(path)) == own)
    }

    /// Removes a file.
    ///
    /// # Errors
    /// If it is not there, or the disk can't be written.
    pub fn remove(&self, kind: Kind, id: &Id) -> Result<()> {
        fs::remove_file(self.file(kind, id))
    }
}

fn size(file: &fs::Metadata) -> Result<u32> {
    u32::try_from(file.len()).map_err(Error::other)
}

fn list_into(folder: &Path, found: &mut Vec<(Id, u32)>) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        // Others are no part of the repository.
        if let Ok(id) = name.parse() {
            found.push((id, size(&entry.metadata()?)?));
            continue;
        }
        let modified = entry.metadata().and_then(|file| file.modified());
        if is_left(&name, modified.ok(), Some(SystemTime::now())) {
            let _ = fs::remove_file(entry.path());
        }
    }
    Ok(())
}

/// A file that is being written; without [`Self::finish`] nothing of it stays.
pub struct NewFile {
    file: File,
    unfinished: Option<PathBuf>,
    place: PathBuf,
}

impl Write for NewFile {
    fn write(&mut self, bytes: &[u8]) -> Result<usize> {
        self.file.write(bytes)
    }

    fn flush(&mut self) -> Result<()> {
        self.file.flush()
    }
}

impl NewFile {
    /// Puts it in its place, once the disk has it.
    ///
    /// # Errors
    /// If the disk can't be written.
    pub fn finish(mut self) -> Result<()> {
        self.file.sync_all()?;
        if let Some(unfinished) = &self.unfinished {
            fs::rename(unfinished, &self.place)?;
        }
        self.unfinished = None;
        let synced = self.place.parent().map(|folder| File::open(folder)?.sync_all());
        match synced {
            // Some servers' file systems can't sync a folder. They have the rename once they have answered it.
            Some(Err(error)) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
                Ok(())
            }
            synced => synced.unwrap_or(Ok(())),
        }
    }
}

impl Drop for NewFile {
    fn drop(&mut self) {
        let Some(unfinished) = self.unfinished.take() else {
            return;
        };
        // Nothing can be done if the disk is gone.
        let remove = move || drop(fs::remove_file(unfinished));
        match Handle::try_current() {
            // The request was cancelled, and a runtime thread must not block on the disk.
            Ok(runtime) => drop(runtime.spawn_blocking(remove)),
            Err(_) => remove(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::unfinished::MAX_AGE;

    #[test]
    fn a_try_that_was_broken_off_leaves_the_next_one_alone() {
        let place = tempfile::tempdir().unwrap();
        let (folder, id) = (Folder::new(place.path()), Id::default());
        folder.create().unwrap();
        let first = folder.write(Kind::Key, &id).unwrap();
        let second = folder.write(Kind::Key, &id).unwrap();
        drop(first);
        second.finish().unwrap();
        assert_eq!(folder.list(Kind::Key).unwrap(), [(id, 0)]);
    }

    #[test]
    fn what_a_power_cut_has_left_does_not_stay_for_ever() {
        let place = tempfile::tempdir().unwrap();
        let folder = Folder::new(place.path());
        folder.create().unwrap();
        let at = |name: &str| place.path().join("keys").join(name);
        for name in ["a.1-0.new", "b.1-1.new"] {
            fs::write(at(name), "x").unwrap();
        }
        let old = File::options().write(true).open(at("a.1-0.new")).unwrap();
        old.set_modified(SystemTime::now() - 2 * MAX_AGE).unwrap();
        assert!(folder.list(Kind::Key).unwrap().is_empty());
        assert!(!at("a.1-0.new").exists() && at("b.1-1.new").exists());
    }

    #[test]
    fn no_repository_is_made_on_the_card_in_place_of_a_data_disk() {
        let state = tempfile::tempdir().unwrap();
        let disk = state.path().join("disks/disk-3f2a9c1b");
        let folder = Folder::new(disk.join("backups"));
        assert_eq!(folder.create().unwrap_err().kind(), ErrorKind::NotFound);
        fs::create_dir(state.path().join("disks")).unwrap();
        std::os::unix::fs::symlink(state.path(), disk).unwrap();
        folder.create().unwrap();
    }

    #[test]
    fn only_what_is_there_is_read() {
        let place = tempfile::tempdir().unwrap();
        let (folder, id) = (Folder::new(place.path()), Id::default());
        folder.create().unwrap();
        let mut file = folder.write(Kind::Key, &id).unwrap();
        file.write_all(b"abc").unwrap();
        file.finish().unwrap();
        let read = |part| folder.read(Kind::Key, &id, Some(part));
        assert_eq!(read((1, 2)).unwrap(), &b"bc"[..]);
        assert_eq!(read((1, u32::MAX)).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    }
}
