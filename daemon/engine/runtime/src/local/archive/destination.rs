//! The folders of a container into which an archive may be unpacked.

use fsutil::root::{Root, invalid};
use model::LocalMount;
use std::io::{Error, ErrorKind, Result};
use std::path::{Path, PathBuf};

/// The folder that a path leads to, if it may be written to.
///
/// # Errors
/// Docker's words: what is mounted read-only stays as it is, and so does a read-only root, but for what is mounted in it.
pub(super) fn writable(root: &Root, path: &Path, mounts: &[LocalMount], read_only: bool) -> Result<PathBuf> {
    let at = root.follow(path)?;
    if let Err(error) = root.folder(&at) {
        return Err(match error.kind() {
            ErrorKind::NotADirectory => invalid("extraction point is not a directory".to_owned()),
            _ => error,
        });
    }
    let refused = |why: &str| Err(Error::new(ErrorKind::PermissionDenied, why));
    match innermost(&at, mounts) {
        Some(mount) if !mount.writable => refused("mounted volume is marked read-only"),
        None if read_only => refused("container rootfs is marked read-only"),
        _ => Ok(at),
    }
}

/// Finds the mount that a path is in, the innermost.
fn innermost<'a>(at: &Path, mounts: &'a [LocalMount]) -> Option<&'a LocalMount> {
    let above = mounts.iter().filter(|mount| at.starts_with(&mount.target));
    above.max_by_key(|mount| Path::new(&mount.target).components().count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_only_mounts_stay_unchanged() {
        let place = tempfile::tempdir().unwrap();
        for folder in ["data/ro", "tmp"] {
            std::fs::create_dir_all(place.path().join(folder)).unwrap();
        }
        std::fs::write(place.path().join("file"), "").unwrap();
        std::os::unix::fs::symlink("data/ro", place.path().join("link")).unwrap();
        let mount = |target: &str, writable| LocalMount {
            target: target.to_owned(),
            writable,
            ..LocalMount::default()
        };
        let mounts = [mount("/data", true), mount("/data/ro", false)];
        let root = Root::at(place.path()).unwrap();
        let may = |path: &str, read_only| {
            let may = writable(&root, Path::new(path), &mounts, read_only);
            may.map(drop).map_err(|error| error.to_string())
        };
        assert_eq!(may("/data", true), Ok(()));
        assert_eq!(may("/tmp", false), Ok(()));
        assert_eq!(
            may("/tmp", true).unwrap_err(),
            "container rootfs is marked read-only"
        );
        assert_eq!(
            may("/link", false).unwrap_err(),
            "mounted volume is marked read-only"
        );
        assert_eq!(
            may("/file", false).unwrap_err(),
            "extraction point is not a directory"
        );
        assert!(may("/none", false).is_err());
    }
}
