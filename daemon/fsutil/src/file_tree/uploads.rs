//! Uploads. A file grows in a folder at the top of the tree, and is renamed once it is whole, so apps never see a part of it.
//!
//! No function keeps a file open for the next: a stalled client must not keep a file system from being unmounted.

use super::attributes::apply_to_copy;
use super::{FileTree, failed, inherit, open_regular, sync};
use crate::space::Space;
use model::errdefs::Error;
use model::{FileAttributes, FileKind, FileUpload, Replace, UploadStatus, size_in_words};
use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

/// The folder of unfinished uploads. It exists only while there are any.
const FOLDER: &str = ".unfinished-uploads";
/// The age at which the next upload deletes an unfinished one.
const MAX_AGE: Duration = Duration::from_secs(7 * 24 * 3600);
/// A file up to this size may replace another on a disk that is nearly full: an owner must be able to edit settings there.
const SMALL: u64 = 1 << 20;
/// The unit in which a file takes room.
const BLOCK: u64 = 4096;
/// Another upload may remove the empty folder at any moment.
const TRIES: usize = 10;

fn attributes(upload: &FileUpload) -> FileAttributes {
    let mask = if upload.owner.is_some() { 0o7777 } else { 0o777 };
    FileAttributes {
        mode: upload.mode.map(|mode| mode & mask),
        owner: upload.owner,
        modified: None,
    }
}

pub(super) fn unfinished(upload: &FileUpload) -> String {
    let identity = format!(
        "{} {:?} {}",
        upload.path.trim_start_matches('/'),
        upload.size,
        upload.modified
    );
    format!("{FOLDER}/{}", model::container_id(&identity.as_str().into()))
}

/// The bytes that must be free beyond the reserve. `replaced` is the size of the file at the upload's path, if there is a file.
pub(super) fn needed_room(upload: &FileUpload, received: u64, replaced: Option<u64>) -> u64 {
    let size = upload.size.unwrap_or_default();
    match (replaced.filter(|_| size <= SMALL), upload.replace) {
        (None, _) => size.saturating_sub(received),
        // An editor saves a single file.
        (Some(_), Replace::Version(_)) => 0,
        (Some(old), _) => size.div_ceil(BLOCK).saturating_sub(old.div_ceil(BLOCK)) * BLOCK,
    }
}

impl FileTree {
    /// The status of an upload. A file of the same size and time counts as uploaded.
    ///
    /// # Errors
    /// If the path is invalid, or has an entry that the upload may not replace.
    pub fn upload_status(&self, upload: &FileUpload) -> Result<UploadStatus, Error> {
        let path = &upload.path;
        let existing = match self.look(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            found => Some(found.map_err(failed(path))?),
        };
        let changed = || Error::Conflict(format!("{path} was changed or deleted meanwhile"));
        match (existing, upload.replace) {
            (Some(old), _) if old.kind != FileKind::File => {
                return Err(Error::Conflict(format!("{path} exists, and is not a file")));
            }
            (Some(old), _) if (Some(old.size), old.modified) == (upload.size, upload.modified) => {
                return Ok(UploadStatus {
                    received: old.size,
                    is_done: true,
                });
            }
            (Some(_), Replace::Nothing) => {
                return Err(Error::exists(format!("another file {path} exists already")));
            }
            (old, Replace::Version(seen)) if old.as_ref().is_none_or(|old| old.modified != seen) => {
                return Err(changed());
            }
            _ => {}
        }
        let received = self.look(&unfinished(upload)).map_or(0, |part| part.size);
        Ok(UploadStatus {
            received,
            is_done: false,
        })
    }

    /// Refuses so many more bytes if they would take the room that running programs need.
    ///
    /// # Errors
    /// With the free space.
    pub fn check_room(&self, bytes: u64) -> Result<(), Error> {
        let space = Space::of(&self.folder(&[]).map_err(failed(""))?.path()).filter(|space| space.total > 0);
        match space.map(|space| space.free.saturating_sub(space.reserve())) {
            Some(room) if room < bytes => Err(Error::Conflict(format!(
                "the volume has room for {}, and {} are needed: delete files, or move the volume to a larger disk",
                size_in_words(room),
                size_in_words(bytes)
            ))),
            _ => Ok(()),
        }
    }

    /// Prepares for the writes from the upload's offset, unless the upload is done or has no offset. A file that is done gets the upload's mode and owner.
    ///
    /// # Errors
    /// As [`Self::upload_status`]; also if the offset would leave a gap, or the file does not fit.
    pub fn begin_upload(&self, upload: &FileUpload) -> Result<UploadStatus, Error> {
        let status = self.upload_status(upload)?;
        if status.is_done {
            self.at_entry(&upload.path, |at| apply_to_copy(at, attributes(upload)))
                .map_err(failed(&upload.path))?;
        }
        let Some(offset) = upload.offset.filter(|_| !status.is_done) else {
            return Ok(status);
        };
        if offset > status.received {
            return Err(Error::Conflict(format!(
                "the upload of {} continues at byte {}",
                upload.path, status.received
            )));
        }
        let replaced = self.look(&upload.path).ok().map(|old| old.size);
        self.check_room(needed_room(upload, status.received, replaced))?;
        if offset == 0 {
            self.start_unfinished(upload).map_err(failed(&upload.path))?;
        }
        Ok(status)
    }

    pub(super) fn start_unfinished(&self, upload: &FileUpload) -> io::Result<()> {
        let mut tries = std::iter::repeat_with(|| self.create_unfinished(upload)).take(TRIES);
        let created = tries.find(|tried| !matches!(tried, Err(error) if error.kind() == ErrorKind::NotFound));
        created.unwrap_or(Err(ErrorKind::ResourceBusy.into()))
    }

    /// Deletes what is left of an upload, if anything is.
    pub(super) fn discard_unfinished(&self, upload: &FileUpload) {
        let _ = self.unlink(&unfinished(upload), None);
        self.remove_empty_uploads();
    }

    fn remove_empty_uploads(&self) {
        // It fails while other uploads are unfinished.
        let _ = self
            .entry(FOLDER)
            .and_then(|(_top, uploads)| fs::remove_dir(uploads));
    }

    fn create_unfinished(&self, upload: &FileUpload) -> io::Result<()> {
        let (folder, at) = self.entry_in(&unfinished(upload), Self::make_folder)?;
        for entry in fs::read_dir(folder.path())?.flatten() {
            // Not by the time of modification: a file gets its own shortly before it is renamed.
            let changed = entry
                .metadata()
                .ok()
                .and_then(|metadata| u64::try_from(metadata.ctime()).ok());
            let age = changed.and_then(|seconds| {
                UNIX_EPOCH
                    .elapsed()
                    .ok()?
                    .checked_sub(Duration::from_secs(seconds))
            });
            if age > Some(MAX_AGE) && entry.path() != at {
                let _ = fs::remove_file(entry.path());
            }
        }
        match OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(at)
        {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            _ => Ok(()),
        }
    }

    fn open_unfinished(&self, upload: &FileUpload) -> io::Result<(File, crate::root::Folder, PathBuf)> {
        let (folder, at) = self.entry(&unfinished(upload))?;
        Ok((open_regular(&at, OpenOptions::new().write(true))?, folder, at))
    }

    /// Writes a piece of an upload that has begun.
    ///
    /// # Errors
    /// If the piece ends behind the file's size or does not fit, or the disk fails.
    pub fn write_upload(&self, upload: &FileUpload, offset: u64, piece: &[u8]) -> Result<(), Error> {
        let length = piece.len() as u64;
        match upload.size {
            Some(size) if offset.saturating_add(length) > size => {
                return Err(Error::Invalid(format!(
                    "{} has more than the {size} bytes that were announced",
                    upload.path
                )));
            }
            Some(size) if size <= SMALL => {}
            // Apps and other uploads may have taken the room since this upload began.
            _ => self.check_room(length)?,
        }
        let written = self
            .open_unfinished(upload)
            .and_then(|(file, ..)| file.write_all_at(piece, offset));
        written.map_err(failed(&upload.path))
    }

    /// Ends a request whose writes reach to `end`: they are synced, and a whole file is put in place.
    ///
    /// # Errors
    /// As [`Self::upload_status`], or if the disk fails.
    pub fn end_upload(&self, upload: &FileUpload, end: u64) -> Result<UploadStatus, Error> {
        let is_done = upload.size.is_none_or(|size| size == end);
        if is_done {
            // An app may have written the file during the upload.
            self.upload_status(upload)?;
        }
        let ended = match is_done {
            true => self.put_in_place(upload, end),
            false => self
                .open_unfinished(upload)
                .and_then(|(file, ..)| file.sync_data()),
        };
        ended.map_err(failed(&upload.path))?;
        Ok(UploadStatus {
            received: end,
            is_done,
        })
    }

    fn put_in_place(&self, upload: &FileUpload, size: u64) -> io::Result<()> {
        let (file, _uploads, part) = self.open_unfinished(upload)?;
        let (folder, at) = self.entry_in(&upload.path, Self::make_folder)?;
        file.set_len(size)?;
        match at.symlink_metadata().ok().filter(fs::Metadata::is_file) {
            Some(old) => inherit(&file, &old, 0o777)?,
            None => inherit(&file, &fs::metadata(folder.path())?, 0o666)?,
        }
        file.set_modified(upload.modified.try_into().map_err(io::Error::other)?)?;
        apply_to_copy(&part, attributes(upload))?;
        file.sync_all()?;
        fs::rename(part, at)?;
        self.remove_empty_uploads();
        sync(&folder)
    }
}
