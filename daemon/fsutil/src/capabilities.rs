//! Capabilities of programs such as `ping`. They are an attribute of the file, and a record before its entry in an archive, as Docker and
//! GNU's tar have it.

use rustix::fs::{XattrFlags, fgetxattr, lsetxattr};
use rustix::io::Errno;
use std::fs::File;
use std::io::{Read, Result, Write};
use std::path::Path;

const ATTRIBUTE: &str = "security.capability";
/// The key of the record.
pub const RECORD: &str = "SCHILY.xattr.security.capability";

/// Room for any value: the kernel's longest has 24 bytes.
const MAX_SIZE: usize = 64;

/// Writes the capabilities of a file, if it has some. Its entry has to follow.
///
/// # Errors
/// If the archive can't be written.
pub fn pack(archive: &mut tar::Builder<&mut dyn Write>, file: &File) -> Result<()> {
    let mut value = [0_u8; MAX_SIZE];
    match fgetxattr(file, ATTRIBUTE, &mut value) {
        Ok(length) => archive.append_pax_extensions([(RECORD, &value[..length])]),
        // Most files have none, and some file systems have no attributes.
        Err(_) => Ok(()),
    }
}

/// Gives a file the capabilities that its entry has. Other attributes are left out: some mean something to overlay file systems.
pub(crate) fn unpack(at: &Path, entry: &mut tar::Entry<'_, impl Read>) -> Result<()> {
    let records = entry.pax_extensions()?.into_iter().flatten();
    // The library can't read a record with a line feed in its value.
    let mut readable = records.filter_map(Result::ok);
    let Some(record) = readable.find(|record| record.key_bytes() == RECORD.as_bytes()) else {
        return Ok(());
    };
    match lsetxattr(at, ATTRIBUTE, record.value_bytes(), XattrFlags::empty()) {
        // As Docker: the file is worth having without them.
        Err(Errno::NOTSUP | Errno::PERM) => Ok(()),
        set => Ok(set?),
    }
}
