//! Files of Docker's engine that programs look for.
//!
//! By `/.dockerenv` in its root a program knows that it runs in a container: Home Assistant installs packages elsewhere without it, and
//! Testcontainers looks for other containers at another address.
//!
//! cAdvisor reads a part of the engine's folder of state. It shows a container without its name unless it finds the layer that the container
//! writes to:
//!
//! ```text
//!  image/overlay2/layerdb/mounts/ID/mount-id    names the layer; the folders of all containers are linked there
//!  overlay2/NAME/diff                           the layer; the name is empty, so that all share one folder without a file
//! ```

use std::fs::OpenOptions;
use std::io::ErrorKind::AlreadyExists;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// The file in a container's folder that names its layer.
pub(crate) const MOUNT_ID: &str = "mount-id";

/// Makes what all containers share.
pub(crate) fn make(state_dir: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(state_dir.join("overlay2/diff"))?;
    let layers = state_dir.join("image/overlay2/layerdb");
    std::fs::create_dir_all(&layers)?;
    // Relative: cAdvisor sees the board's root as a folder.
    match std::os::unix::fs::symlink("../../../containers", layers.join("mounts")) {
        Err(error) if error.kind() != AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

/// Marks the root of a container, whose changes are in `upper`. A container may have removed the file, or put a link there.
pub(crate) fn mark(upper: &Path) -> std::io::Result<()> {
    if !upper.is_absolute() {
        return Ok(());
    }
    let mut new = OpenOptions::new();
    let made = new.write(true).create_new(true).mode(0o755);
    match made.open(upper.join(".dockerenv")) {
        Err(error) if error.kind() != AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_containers_root_is_marked_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let (upper, outside) = (dir.path().join("upper"), dir.path().join("outside"));
        std::fs::create_dir(&upper).unwrap();
        mark(&upper).unwrap();
        let file = upper.join(".dockerenv");
        assert!(std::fs::metadata(&file).unwrap().is_file());
        std::fs::remove_file(&file).unwrap();
        std::os::unix::fs::symlink(&outside, &file).unwrap();
        mark(&upper).unwrap();
        assert!(!outside.exists());
    }

    /// As `container/docker/handler.go` of cAdvisor does.
    #[test]
    fn cadvisor_finds_a_containers_layer() {
        let dir = tempfile::tempdir().unwrap();
        make(dir.path()).unwrap();
        make(dir.path()).unwrap();
        let folder = dir.path().join("containers/abc");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join(MOUNT_ID), "").unwrap();
        let named = dir.path().join("image/overlay2/layerdb/mounts/abc/mount-id");
        let name = std::fs::read_to_string(named).unwrap();
        assert!(dir.path().join("overlay2").join(name).join("diff").is_dir());
    }
}
