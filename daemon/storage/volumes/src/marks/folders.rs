//! The marks of included folders, and of the folders of volumes with `device`.
//!
//! Only the board's own Linux file systems are touched, as a server that is gone would block the check of all
//! volumes. The folders of all other file systems share one mark, which shows only that such a disk or share is
//! mounted.

use super::{Finding, attribute};
use crate::Volumes;
use fsutil::data_disks;
use fsutil::mounts::Mounts;
use model::DataMark;
use std::ffi::OsString;
use std::io::{ErrorKind, Result};
use std::path::{Path, PathBuf};

/// The file systems that keep the attribute.
const NATIVE: [&str; 10] = [
    "bcachefs", "btrfs", "ext2", "ext3", "ext4", "f2fs", "overlay", "tmpfs", "xfs", "zfs",
];
/// Linux's limit for the links in one path.
const MAX_LINKS: usize = 40;

/// Where a path leads.
#[derive(Debug, PartialEq, Eq)]
enum Place {
    /// To this path without links, on a file system that keeps marks.
    Native(PathBuf),
    /// Onto another file system.
    Foreign,
    Nowhere,
    /// To a disk that does not answer, or that the kernel mounts at its first use.
    Unknown,
}

/// Follows a path, and stops before it would touch a foreign file system.
fn locate(path: &Path, mounts: &Mounts) -> Place {
    let reversed = |path: &Path| Vec::from_iter(path.iter().rev().map(OsString::from));
    let (mut real, mut rest, mut links) = (PathBuf::new(), reversed(path), 0);

    while let Some(part) = rest.pop() {
        if part == ".." {
            real.pop();
            continue;
        }
        real.push(part);

        match mounts.kind_at(&real).filter(|_| real.parent().is_some()) {
            Some("autofs") => return Place::Unknown,
            Some(kind) if !NATIVE.contains(&kind) => return Place::Foreign,
            _ => {}
        }

        match std::fs::read_link(&real).map_err(|error| error.kind()) {
            Ok(target) if links < MAX_LINKS => {
                links += 1;
                real.pop();
                rest.extend(reversed(&target));
            }
            Err(ErrorKind::InvalidInput) => {}
            Ok(_) | Err(ErrorKind::NotFound | ErrorKind::NotADirectory) => return Place::Nowhere,
            Err(_) => return Place::Unknown,
        }
    }
    Place::Native(real)
}

/// A path without its links, if it leads to something on a file system that keeps marks.
pub(super) fn real_path(path: &str, mounts: &Mounts) -> Option<String> {
    match locate(Path::new(path), mounts) {
        Place::Native(real) => real.into_os_string().into_string().ok(),
        Place::Foreign | Place::Nowhere | Place::Unknown => None,
    }
}

impl Volumes {
    /// True if a folder has the mark that the cluster expects, on whichever disk.
    pub(crate) fn has_expected_mark(&self, name: &str) -> bool {
        let found = self
            .path_of(name)
            .and_then(|path| self.examine_folder(&path).known()?);
        let expected = self.shared.marks.expected(name);
        found
            .zip(expected)
            .is_some_and(|(found, expected)| found.id == expected.id)
    }

    fn place_of(&self, path: &str) -> Place {
        let place = Mounts::read().map_or(Place::Unknown, |mounts| locate(Path::new(path), &mounts));

        // A missing data disk has a condition of its own. It is checked last, as it may be closed at any moment.
        let links = self.shared.state.join(data_disks::FOLDER);
        let mut closed = data_disks::all(&self.shared.state).filter(|disk| !disk.is_open);
        if closed.any(|disk| Path::new(path).starts_with(links.join(disk.name))) {
            return Place::Unknown;
        }
        place
    }

    pub(super) fn examine_folder(&self, path: &str) -> Finding {
        match self.place_of(path) {
            Place::Native(folder) => match attribute::find(&folder) {
                Ok(found) => found.map_or(Finding::Absent, Finding::Present),
                Err(_) => Finding::Unknown,
            },
            Place::Foreign => Finding::Present(DataMark::new("a foreign file system")),
            Place::Nowhere => Finding::Absent,
            Place::Unknown => Finding::Unknown,
        }
    }

    /// Gives a folder a mark if it has none, and with `advance` the next generation. The caller holds the lock.
    pub(super) fn mark_folder(&self, name: &str, path: &str, advance: bool) -> Result<()> {
        if let Place::Native(folder) = self.place_of(path) {
            let found = attribute::read(&folder)?;
            if !self.is_valid(&found) {
                attribute::write(&folder, &self.new_mark(name, &found))?;
            } else if advance {
                attribute::write(&folder, &found.next())?;
            }
        }

        self.announce_mark(name);
        Ok(())
    }

    /// Makes the files that a restore has put into a folder the expected data.
    pub(crate) fn mark_restored_folder(&self, name: &str) {
        let (_lock, marks) = (self.shared.lock.lock(), &self.shared.marks);
        let Some(path) = self.path_of(name) else {
            return;
        };

        if let (Some(expected), Some(found)) = (marks.expected(name), self.examine_folder(&path).known())
            && expected.compare(found.as_ref(), &marks.retired()).is_some()
        {
            marks.retire(&expected.id);
        }
        if let Err(error) = self.mark_folder(name, &path, true) {
            tracing::warn!(folder = name, %error, "marking a restored folder failed");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_path_is_followed_through_links_but_not_onto_a_server() {
        let dir = tempfile::tempdir().unwrap();
        let top = dir.path().canonicalize().unwrap();
        std::fs::create_dir_all(top.join("usb/photos")).unwrap();
        for (link, target) in [
            ("relative", PathBuf::from("usb/../usb/photos")),
            ("share", top.join("nas/films")),
            ("loop", PathBuf::from("loop")),
        ] {
            symlink(target, top.join(link)).unwrap();
        }

        let line = |(name, kind)| format!("1 1 0:1 / {}/{name} rw - {kind} source rw\n", top.display());
        let table = [
            ("usb", "autofs"),
            ("usb", "ext4"),
            ("nas", "nfs4"),
            ("idle", "autofs"),
        ];
        let mounts = Mounts::parse(&table.map(line).concat());

        for (path, place) in [
            ("relative", Place::Native(top.join("usb/photos"))),
            ("share/2026", Place::Foreign),
            ("idle/photos", Place::Unknown),
            ("usb/films", Place::Nowhere),
            ("loop", Place::Nowhere),
        ] {
            assert_eq!(locate(&top.join(path), &mounts), place, "{path}");
        }
    }
}
