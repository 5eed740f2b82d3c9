//! Small persistent files, written atomically.

use crate::slots::Error;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::Path;

/// Writes a file so that a power cut leaves either the old one or the new one.
pub(crate) fn write<T: Serialize>(path: &Path, value: &T) -> Result<(), Error> {
    let failed = |source| Error::file("writing", path)(source);
    let text = serde_json::to_vec_pretty(value).map_err(|error| failed(error.into()))?;
    let folder = path.parent().unwrap_or(Path::new("/"));
    std::fs::create_dir_all(folder).map_err(failed)?;
    atomicfile::write(path, &text, atomicfile::PRIVATE).map_err(failed)
}

/// Reads a file; none if it is missing or invalid. An invalid file is logged.
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Option<T> {
    let text = std::fs::read(path).ok()?;
    serde_json::from_slice(&text)
        .inspect_err(|error| tracing::warn!(path = %path.display(), %error, "ignoring an invalid file"))
        .ok()
}
