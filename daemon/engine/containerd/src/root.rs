//! Sets the contents of containerd's root aside, and puts them back. They move to a folder within the root, which may be a mount point.
//! All functions block.

use fsutil::aside;
use fsutil::space::Space;
use nix::unistd::{AccessFlags, access};
use std::ffi::OsString;
use std::fs;
use std::io::Result;
use std::path::Path;
use std::time::Duration;

/// The folder of what is set aside, and the note of its age in that.
const ASIDE: &str = "damaged";
const NOTE: &str = "since";
/// The folder of `meta.db`.
const METADATA: &str = "io.containerd.metadata.v1.bolt";
/// The time for which an owner can still take files from there.
const KEPT: Duration = Duration::from_secs(7 * 24 * 3600);
/// With fewer free bytes, containerd may fail for that reason alone.
const MIN_FREE: u64 = 16 << 20;

/// False if the card is full or read-only.
pub(crate) fn is_writable(root: &Path) -> bool {
    let has_room = Space::of(root).is_some_and(|space| space.free >= MIN_FREE);
    has_room && access(root, AccessFlags::W_OK).is_ok()
}

/// Empties the root. What an earlier repair has set aside is deleted.
pub(crate) fn set_aside(root: &Path) -> Result<()> {
    let folder = root.join(ASIDE);
    atomicfile::remove_folder(&folder)?;
    fs::create_dir(&folder)?;
    aside::note(&folder.join(NOTE))?;

    // `meta.db` goes last: after a power cut in between, the root is still found damaged.
    let mut names = names_in(root)?;
    names.sort_by_key(|name| name == METADATA);
    for name in names {
        fs::rename(root.join(&name), folder.join(&name))?;
    }
    fs::File::open(root)?.sync_all()
}

/// Replaces what a fresh containerd has created with what was set aside.
pub(crate) fn put_back(root: &Path) -> Result<()> {
    let folder = root.join(ASIDE);
    for name in names_in(&folder)? {
        let place = root.join(&name);
        if place.is_dir() {
            atomicfile::remove_folder(&place)?;
        }
        fs::rename(folder.join(&name), place)?;
    }
    delete_aside(root)
}

pub(crate) fn delete_aside(root: &Path) -> Result<()> {
    atomicfile::remove_folder(&root.join(ASIDE))
}

/// Deletes what was set aside, once it is old or its room is needed.
pub(crate) fn expire(root: &Path) -> Result<()> {
    let folder = root.join(ASIDE);
    if !folder.exists() {
        return Ok(());
    }

    // Without its note, a deletion was interrupted.
    let is_old = aside::is_older(&folder.join(NOTE), KEPT).unwrap_or(true);
    if is_old || Space::of(root).is_some_and(|space| space.is_nearly_full()) {
        delete_aside(root)?;
    }
    Ok(())
}

/// The names of containerd's own entries in a folder.
fn names_in(folder: &Path) -> Result<Vec<OsString>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()));
    let mut names = names.collect::<Result<Vec<_>>>()?;
    names.retain(|name| name != ASIDE && name != NOTE && name != "lost+found");
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_that_is_put_back_is_as_before() {
        let root = tempfile::tempdir().unwrap();
        let database = root.path().join(METADATA).join("meta.db");
        let create = |text: &str| {
            fs::create_dir(root.path().join(METADATA)).unwrap();
            fs::write(&database, text).unwrap();
        };
        create("old");

        set_aside(root.path()).unwrap();
        assert!(names_in(root.path()).unwrap().is_empty());
        create("fresh");

        put_back(root.path()).unwrap();
        assert_eq!(fs::read_to_string(&database).unwrap(), "old");
        assert!(!root.path().join(ASIDE).exists());
    }
}
