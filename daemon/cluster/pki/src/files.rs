//! Reading and writing keys and certificates.

use crate::Error;
use std::path::Path;

/// Replaces a file: after losing power it holds the old content or the new.
///
/// # Errors
/// [`Error::File`] with the path.
pub(crate) fn write(path: &Path, content: &[u8], mode: u32) -> Result<(), Error> {
    atomicfile::write(path, content, mode).map_err(Error::file(path))
}

/// A file's content, verified by its checksum; none if there is no such file.
pub(crate) fn read_if_there(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    let content = atomicfile::read(path).map_err(Error::file(path))?;
    Ok(content.map(|content| content.bytes))
}
