//! Files on the board's card, written whole or not at all: after a power cut there is the old content or the new one.
//!
//! Each file gets a checksum, which [`read`] and [`read_json`] verify. They distinguish a damaged file from a missing one, as callers treat them
//! differently. This crate must not know what is in the files.

mod checksum;
pub mod journal;

pub use checksum::{Content, add_checksum, read};

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// Permissions of what only root reads.
pub const PRIVATE: u32 = 0o600;

/// Ends the names of temporary files.
const SUFFIX: &str = ".new";

/// Replaces a file: a temporary one beside it is written and synced, renamed over it, and its folder synced.
///
/// # Errors
/// If the folder is not there, or the card can't be written. Then the old content stays.
pub fn write(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    replace(path, content, mode, true)
}

/// Replaces a file for readers at the same time: they find the old content or the new one. Nothing is synced, so after a
/// power cut the file may be damaged. For what managers send again, and for folders that a power cut empties.
///
/// # Errors
/// Those of [`write`].
pub fn write_unsynced(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    replace(path, content, mode, false)
}

fn replace(path: &Path, content: &[u8], mode: u32, sync: bool) -> io::Result<()> {
    replace_by_new(path, content, mode, sync).map_err(without_path)
}

/// tempfile adds the name of the temporary file, which is another one each time: callers tell a new failure from an old one by the text.
fn without_path(error: io::Error) -> io::Error {
    let text = error.to_string();
    match text.split_once(" at path ") {
        Some((cause, _)) => io::Error::new(error.kind(), cause),
        None => error,
    }
}

fn replace_by_new(path: &Path, content: &[u8], mode: u32, sync: bool) -> io::Result<()> {
    let (folder, prefix) = place(path)?;
    // Two may write the same file at the same time: each has a temporary one of its own.
    let mut new = tempfile::Builder::new()
        .prefix(&prefix)
        .suffix(SUFFIX)
        .permissions(Permissions::from_mode(mode))
        .tempfile_in(folder)?;
    new.write_all(content)?;
    checksum::set(new.as_file(), content);
    if sync {
        new.as_file().sync_all()?;
    }
    new.persist(path)?;
    if sync {
        // The new name is on the card only once the folder is.
        File::open(folder)?.sync_all()?;
    }
    Ok(())
}

/// Removes a file. It is no error if there is none.
///
/// # Errors
/// If the folder can't be written.
pub fn remove(path: &Path) -> io::Result<()> {
    allow_missing(std::fs::remove_file(path))
}

/// Removes a folder with all that is in it. It is no error if there is none.
///
/// # Errors
/// If a folder can't be read or written; a part may be gone by then.
pub fn remove_folder(path: &Path) -> io::Result<()> {
    allow_missing(std::fs::remove_dir_all(path))
}

fn allow_missing(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Removes what a process that was killed had not finished writing in place of a file.
///
/// # Errors
/// If the folder can't be read or written.
pub fn remove_unfinished(path: &Path) -> io::Result<()> {
    let (folder, prefix) = place(path)?;
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with(&prefix) && name.ends_with(SUFFIX) {
            std::fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// A file's folder, and how the names of temporary files beside it begin.
fn place(path: &Path) -> io::Result<(&Path, String)> {
    let name = path.file_name().ok_or(ErrorKind::InvalidInput)?.to_string_lossy();
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    Ok((folder, format!(".{name}.")))
}

/// Replaces a file that only root reads by a value's JSON, as [`write`] does.
///
/// # Errors
/// Those of [`write`].
pub fn write_json(path: &Path, value: &impl Serialize) -> io::Result<()> {
    write(path, &serde_json::to_vec(value)?, PRIVATE)
}

/// Reads a value from a file's JSON; none if there is no such file.
///
/// # Errors
/// [`ErrorKind::InvalidData`] with the file's path if its content is damaged, or what reading it failed with.
pub fn read_json<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    parse(
        path,
        read(path).map(|content| content.map(|content| content.bytes)),
    )
}

/// As [`read_json`], for a file that users edit: an edit in place keeps the checksum of the old content.
///
/// # Errors
/// Those of [`read_json`].
pub fn read_json_unverified<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    match std::fs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        bytes => parse(path, bytes.map(Some)),
    }
}

fn parse<T: DeserializeOwned>(path: &Path, bytes: io::Result<Option<Vec<u8>>>) -> io::Result<Option<T>> {
    let from_json = |bytes: Vec<u8>| {
        serde_json::from_slice(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
    };
    let value = bytes.and_then(|bytes| bytes.map(from_json).transpose());

    value.map_err(|error| {
        let text = match error.kind() {
            ErrorKind::InvalidData => format!("{} is damaged: {error}", path.display()),
            _ => format!("{}: {error}", path.display()),
        };
        io::Error::new(error.kind(), text)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    type Write = fn(&Path, &[u8], u32) -> io::Result<()>;

    #[test]
    fn what_is_not_there_is_as_good_as_removed() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().join("folder");
        let file = folder.join("file");
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(&file, "text").unwrap();
        for _ in 0..2 {
            remove(&file).unwrap();
            assert!(!file.exists());
        }
        std::fs::write(&file, "text").unwrap();
        for _ in 0..2 {
            remove_folder(&folder).unwrap();
            assert!(!folder.exists());
        }
    }

    #[test]
    fn what_can_not_be_removed_is_an_error() {
        let root = tempfile::tempdir().unwrap();
        assert!(remove(root.path()).is_err());
    }

    #[test]
    fn a_file_is_replaced_with_its_permissions_and_nothing_is_left_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file.json");
        std::fs::write(&path, "old").unwrap();
        for (write, mode) in [(write as Write, 0o640), (write_unsynced as Write, PRIVATE)] {
            write(&path, b"new", mode).unwrap();
            assert_eq!(std::fs::read(&path).unwrap(), b"new");
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, mode);
        }
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
        let error = write(&folder.path().join("none/file"), b"new", PRIVATE).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::NotFound);
        assert!(!error.to_string().contains(".new"), "{error}");
        // A process that was killed.
        std::fs::write(folder.path().join(".file.json.x7.new"), "ne").unwrap();
        remove_unfinished(&path).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_damaged_file_is_distinguished_from_a_missing_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file.json");
        assert_eq!(read_json::<Vec<u8>>(&path).unwrap(), None);
        write_json(&path, &[1, 2]).unwrap();
        assert_eq!(read_json::<Vec<u8>>(&path).unwrap(), Some(vec![1, 2]));
        // A power cut may leave zeros.
        std::fs::write(&path, [0; 5]).unwrap();
        let damaged = read_json::<Vec<u8>>(&path).unwrap_err();
        assert_eq!(damaged.kind(), ErrorKind::InvalidData);
        assert!(damaged.to_string().contains("file.json is damaged"), "{damaged}");
    }
}
