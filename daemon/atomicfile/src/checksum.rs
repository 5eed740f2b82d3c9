//! A file's checksum, in an extended attribute: it is renamed together with the content, and releases that don't know it still read the file.
//!
//! A file has none if an earlier release or an editor has replaced it, or if its file system lacks extended attributes.

use rustix::fs::{XattrFlags, fgetxattr, fsetxattr};
use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::Path;

/// Its value is the content's CRC-32, big-endian. Both fit into the inode of ext4, so they cost no block.
const ATTRIBUTE: &str = "user.bramble.crc32";

/// A file's content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// True if they match the file's checksum; false if the file has none.
    pub is_verified: bool,
}

fn of(bytes: &[u8]) -> [u8; 4] {
    crc32fast::hash(bytes).to_be_bytes()
}

/// Gives an open file the checksum of `bytes`, if its file system can keep it.
pub(crate) fn set(file: &File, bytes: &[u8]) {
    let _ = fsetxattr(file, ATTRIBUTE, &of(bytes), XattrFlags::empty());
}

/// Reads a file, and verifies its checksum if it has one; none if there is no such file.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if the content does not match the checksum, or what reading it failed with.
pub fn read(path: &Path) -> io::Result<Option<Content>> {
    match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        file => verify(&file?).map(Some),
    }
}

/// Gives a checksum to a file that has none, once its content has proved good. A failure leaves the file without one.
pub fn add_checksum(path: &Path) {
    if let Ok(file) = File::open(path)
        && let Ok(content) = verify(&file)
        && !content.is_verified
    {
        set(&file, &content.bytes);
    }
}

/// Content and checksum come from one descriptor, as a writer may replace the file in between.
fn verify(mut file: &File) -> io::Result<Content> {
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;

    let mut stored = [0; 4];
    let is_verified = fgetxattr(file, ATTRIBUTE, &mut stored) == Ok(4);
    if is_verified && stored != of(&bytes) {
        return Err(io::Error::new(
            ErrorKind::InvalidData,
            "its content does not match its checksum",
        ));
    }
    Ok(Content { bytes, is_verified })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{read_json, read_json_unverified, write_json};

    #[test]
    fn a_flipped_bit_is_damage_although_the_file_parses() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file.json");
        write_json(&path, &2).unwrap();
        if !read(&path).unwrap().unwrap().is_verified {
            eprintln!("skipped: the temporary folder has no extended attributes");
            return;
        }

        std::fs::write(&path, "3").unwrap();
        add_checksum(&path);
        let error = read_json::<u8>(&path).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
        assert!(error.to_string().contains("file.json is damaged"), "{error}");
        assert_eq!(read_json_unverified::<u8>(&path).unwrap(), Some(3));

        // As an earlier release writes it.
        std::fs::remove_file(&path).unwrap();
        std::fs::write(&path, "4").unwrap();
        assert!(!read(&path).unwrap().unwrap().is_verified);
        add_checksum(&path);
        assert!(read(&path).unwrap().unwrap().is_verified);
    }
}
