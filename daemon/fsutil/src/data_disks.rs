//! The folders of a board's data disks. The crate `disks` makes the links, and all who keep files on a disk read them.
//!
//! ```text
//!  STATE/disks/NAME ──→ RUN/disks/NAME ──→ RUN/disks/NAME.mount
//!  while the board       while the disk     the mount point
//!  knows the disk        is open
//! ```
//! Every path to a missing disk ends in a dangling link, below which no program can create a folder. Reading the links never waits for a disk.

use crate::space::Space;
use std::path::{Path, PathBuf};

/// The folder of the links, in the state folder and in the run folder.
pub const FOLDER: &str = "disks";

/// A data disk that the board knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownDisk {
    /// Its name.
    pub name: String,
    /// Its mount point. Create nothing there unless the disk is open.
    pub folder: PathBuf,
    /// True if it is mounted, and is not being unmounted.
    pub is_open: bool,
}

/// The mount point that belongs to a disk's link in the run folder.
pub fn mount_point(link: &Path) -> PathBuf {
    link.with_extension("mount")
}

/// The data disk of this name.
pub fn find(state: &Path, name: &str) -> Option<KnownDisk> {
    let name = Some(name).filter(|name| model::is_disk_name(name))?;
    let link = std::fs::read_link(state.join(FOLDER).join(name)).ok()?;
    Some(KnownDisk {
        name: name.to_owned(),
        folder: mount_point(&link),
        is_open: link.is_symlink(),
    })
}

/// All data disks that the board knows.
pub fn all(state: &Path) -> impl Iterator<Item = KnownDisk> {
    let entries = std::fs::read_dir(state.join(FOLDER))
        .into_iter()
        .flatten()
        .flatten();
    entries.filter_map(move |entry| find(state, entry.file_name().to_str()?))
}

/// The data disks that are open.
pub fn open(state: &Path) -> impl Iterator<Item = KnownDisk> {
    all(state).filter(|disk| disk.is_open)
}

/// True if a backup repository is at the top of an open disk, or in a folder there.
pub fn has_backups(top: &Path) -> bool {
    let is_repository = |folder: &Path| folder.join("config").is_file() && folder.join("snapshots").is_dir();
    let mut folders = std::fs::read_dir(top).into_iter().flatten().flatten();
    is_repository(top) || folders.any(|entry| is_repository(&entry.path()))
}

/// The disk that gets new volumes: of the open disks without backups, the one with the most free space.
pub fn roomiest(state: &Path) -> Option<KnownDisk> {
    open(state)
        .filter(|disk| !has_backups(&disk.folder))
        .max_by_key(|disk| Space::of(&disk.folder).map(|space| space.free))
}

/// Makes `link` a symbolic link to `target`, in place of any other link. A power cut leaves the old link or the new one.
///
/// # Errors
/// If the folder can't be written, or has a folder of that name.
pub fn set_link(link: &Path, target: &Path) -> std::io::Result<()> {
    if std::fs::read_link(link).is_ok_and(|old| old == target) {
        return Ok(());
    }
    let name = link.file_name().unwrap_or_default().to_string_lossy();
    // A name of the greatest length has no room for a prefix.
    let new = link.with_file_name(format!(".link-{}", model::container_id(&(*name).into())));
    let _ = std::fs::remove_file(&new);
    std::os::unix::fs::symlink(target, &new)?;
    std::fs::rename(&new, link).inspect_err(|_| drop(std::fs::remove_file(&new)))?;
    std::fs::File::open(link.parent().unwrap_or(link))?.sync_all()
}
