//! The files below a folder, for a user who browses and changes them while containers write there too. All functions block.
//!
//! A container can put a link, a pipe or a device at any name at any moment. So no link is followed, and an entry is opened for reading or
//! writing only after a descriptor without such rights has shown it to be a regular file.

mod access;
mod archives;
mod attributes;
mod copy_back;
mod keeping;
mod listing;
mod packing;
mod put_back;
mod unpacking;
mod uploads;
mod zip_names;

pub use access::{Access, visit_all};
pub use archives::{unpack_file, unpack_stream};
pub use packing::pack;
pub use unpacking::Progress;

use crate::root::{Folder, Root};
use model::errdefs::Error;
use model::{FileChange, file_name_bytes};
use nix::fcntl::OFlag;
use std::ffi::OsString;
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

/// The most names in a path.
const MAX_DEPTH: usize = 64;

/// The files below a folder, which is held open.
pub struct FileTree(Root);

/// The names of a user's path.
fn names(path: &str) -> io::Result<Vec<OsString>> {
    let names: Vec<&str> = path.split('/').filter(|name| !["", "."].contains(name)).collect();
    if names.contains(&"..") || names.len() > MAX_DEPTH {
        return Err(crate::root::invalid(format!(
            "a path can't have \"..\", or more than {MAX_DEPTH} names"
        )));
    }
    Ok(names
        .into_iter()
        .map(|name| OsString::from_vec(file_name_bytes(name)))
        .collect())
}

/// Turns the system's error about a path into the user's.
fn failed(path: &str) -> impl Fn(io::Error) -> Error {
    let path = format!("/{}", path.trim_start_matches('/'));
    move |error| match error.kind() {
        ErrorKind::NotFound => Error::NotFound(format!("{path} does not exist")),
        ErrorKind::AlreadyExists => Error::exists(format!("{path} exists already")),
        ErrorKind::NotADirectory => Error::Invalid(format!("{path}: a part of the path is no folder")),
        ErrorKind::InvalidFilename => Error::Invalid(format!("{path}: a name is too long")),
        ErrorKind::InvalidInput => Error::Invalid(format!("{path}: {error}")),
        ErrorKind::StorageFull => Error::Conflict(format!("{path}: the disk is full")),
        _ => Error::Internal(format!("{path}: {error}")),
    }
}

fn open_regular(at: &Path, options: &OpenOptions) -> io::Result<File> {
    let flags = (OFlag::O_PATH | OFlag::O_NOFOLLOW).bits();
    let found = OpenOptions::new().read(true).custom_flags(flags).open(at)?;
    if !found.metadata()?.is_file() {
        return Err(crate::root::invalid("it is not a regular file".to_owned()));
    }
    options.open(format!("/proc/self/fd/{}", found.as_raw_fd()))
}

/// Gives an entry the owner of another, and those of its permissions that are in `mask`.
fn inherit(entry: &File, from: &Metadata, mask: u32) -> io::Result<()> {
    let owned = std::os::unix::fs::fchown(entry, Some(from.uid()), Some(from.gid()));
    attributes::unless_refused(
        owned.and_then(|()| entry.set_permissions(Permissions::from_mode(from.mode() & mask))),
    )
}

fn sync(folder: &Folder) -> io::Result<()> {
    File::open(folder.path())?.sync_all()
}

impl FileTree {
    /// Opens the top folder.
    ///
    /// # Errors
    /// If it is missing.
    pub fn at(top: &Path) -> io::Result<Self> {
        Root::at(top).map(Self)
    }

    fn folder(&self, names: &[OsString]) -> io::Result<Folder> {
        self.0.folder_without_links(&PathBuf::from_iter(names))
    }

    /// The folder of an entry, which must stay open while the entry's path is used, and that path.
    fn entry(&self, path: &str) -> io::Result<(Folder, PathBuf)> {
        self.entry_in(path, Self::folder)
    }

    fn entry_in(
        &self,
        path: &str,
        open: fn(&Self, &[OsString]) -> io::Result<Folder>,
    ) -> io::Result<(Folder, PathBuf)> {
        let mut names = names(path)?;
        let name = names
            .pop()
            .ok_or_else(|| crate::root::invalid("name a file or folder in the volume".to_owned()))?;
        let folder = open(self, &names)?;
        let at = folder.at(&name);
        Ok((folder, at))
    }

    /// Opens a folder. Each folder that is missing on the way is made, with the owner and permissions of its parent.
    fn make_folder(&self, names: &[OsString]) -> io::Result<Folder> {
        let mut parent = self.folder(&[])?;
        for (depth, name) in names.iter().enumerate() {
            let made = fs::create_dir(parent.at(name));
            let folder = self.folder(&names[..=depth]);
            let folder = match made {
                Ok(()) => {
                    let folder = folder?;
                    inherit(&File::open(folder.path())?, &fs::metadata(parent.path())?, 0o2777)?;
                    sync(&parent)?;
                    folder
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => folder?,
                Err(error) => return Err(error),
            };
            parent = folder;
        }
        Ok(parent)
    }

    /// Opens a regular file for reading.
    ///
    /// # Errors
    /// If the path leads to anything else.
    pub fn open(&self, path: &str) -> Result<File, Error> {
        let (_folder, at) = self.entry(path).map_err(failed(path))?;
        open_regular(&at, OpenOptions::new().read(true)).map_err(failed(path))
    }

    /// Makes a change, and waits until the disk has it.
    ///
    /// # Errors
    /// If a path is invalid, missing or taken.
    pub fn change(&self, change: &FileChange) -> Result<(), Error> {
        self.change_keeping(change, None)
    }

    /// The same, but deleted entries go to the tree `aside`.
    ///
    /// # Errors
    /// As [`Self::change`].
    pub fn change_keeping(&self, change: &FileChange, aside: Option<&Self>) -> Result<(), Error> {
        match change {
            FileChange::MakeFolder(path) => names(path)
                .and_then(|names| self.make_folder(&names))
                .map(drop)
                .map_err(failed(path)),
            FileChange::Remove(path) => self
                .unlink(path, aside)
                .and_then(|folder| sync(&folder))
                .map_err(failed(path)),
            FileChange::RemoveAll(paths) => {
                for path in paths {
                    match self.unlink(path, aside) {
                        Err(error)
                            if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {}
                        removed => drop(removed.map_err(failed(path))?),
                    }
                }
                self.sync_all().map_err(failed(""))
            }
            FileChange::SetAttributes(path, new) => self
                .at_entry(path, |at| attributes::apply(at, *new))
                .and_then(|()| self.sync_all())
                .map_err(failed(path)),
            FileChange::Rename(from, to) => {
                let (_folder, old) = self.entry(from).map_err(failed(from))?;
                old.symlink_metadata().map_err(failed(from))?;
                self.rename(&old, to).map_err(failed(to))
            }
        }
    }

    /// Syncs the whole file system.
    fn sync_all(&self) -> io::Result<()> {
        let top = self.folder(&[])?;
        Ok(nix::unistd::syncfs(File::open(top.path())?)?)
    }

    /// Deletes an entry, and returns its folder.
    fn unlink(&self, path: &str, aside: Option<&Self>) -> io::Result<Folder> {
        let (folder, at) = self.entry(path)?;
        let is_folder = at.symlink_metadata()?.is_dir();
        match aside {
            Some(aside) => aside.keep_entry(self, &names(path)?, &at)?,
            None if is_folder => fs::remove_dir_all(&at)?,
            None => fs::remove_file(&at)?,
        }
        Ok(folder)
    }

    fn rename(&self, old: &Path, to: &str) -> io::Result<()> {
        let (folder, new) = self.entry_in(to, Self::make_folder)?;
        // NFS has no RENAME_NOREPLACE.
        if new.symlink_metadata().is_ok() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        fs::rename(old, new)?;
        sync(&folder)
    }
}

#[cfg(test)]
mod archive_tests;
#[cfg(test)]
mod tests;
