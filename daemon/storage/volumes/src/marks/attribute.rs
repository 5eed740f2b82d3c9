//! A mark as an extended attribute of a folder, so that the mark goes wherever the folder goes.

use model::{DataMark, MARK_ATTRIBUTE};
use rustix::fs::{XattrFlags, getxattr, setxattr};
use rustix::io::Errno;
use std::io::Result;
use std::path::Path;

/// Longer than an ID with the largest generation.
const MAX_VALUE: usize = 64;

/// Reads a folder's mark. A damaged mark counts as none.
pub(super) fn read(folder: &Path) -> Result<DataMark> {
    let mut value = [0_u8; MAX_VALUE];
    match getxattr(folder, MARK_ATTRIBUTE, &mut value) {
        Ok(length) => Ok(parse(&value[..length]).unwrap_or_default()),
        Err(Errno::NODATA | Errno::RANGE | Errno::NOTSUP) => Ok(DataMark::default()),
        Err(error) => Err(error.into()),
    }
}

fn parse(value: &[u8]) -> Option<DataMark> {
    let (id, generation) = str::from_utf8(value).ok()?.split_once(' ')?;
    Some(DataMark {
        id: Some(id).filter(|id| DataMark::is_id(id))?.to_owned(),
        generation: generation.parse().ok()?,
    })
}

/// Writes a folder's mark durably.
pub(super) fn write(folder: &Path, mark: &DataMark) -> Result<()> {
    let value = format!("{} {}", mark.id, mark.generation);
    setxattr(folder, MARK_ATTRIBUTE, value.as_bytes(), XattrFlags::empty())?;
    crate::sync(folder)
}

/// The mark of a folder; none if the folder is missing, or is empty and unmarked, as a bare mount point is.
pub(super) fn find(folder: &Path) -> Result<Option<DataMark>> {
    match read(folder) {
        Ok(mark) => Ok(Some(mark).filter(|mark| mark.is_set() || !crate::is_empty(folder))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}
