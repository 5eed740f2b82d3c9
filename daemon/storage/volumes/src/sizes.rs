//! Adds up the files of volumes. Blocks for as long as there are files, and writes nothing.

use super::{Volumes, folder_names};
use rustix::fs::{Dir, Mode, OFlags};
use std::collections::{BTreeSet, HashSet};
use std::ffi::OsStr;
use std::fs::Metadata;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// A measurement checks after so many files whether its disk is being ejected.
const FILES_PER_CHECK: usize = 256;

impl Volumes {
    /// The names in the card's folder of volumes. Reads no data disk.
    pub fn entry_names(&self) -> BTreeSet<String> {
        folder_names(&self.shared.volumes).collect()
    }

    /// The bytes that a volume takes on its disk; 0 if its files are on a server. None if it is no local volume, or its disk is closed
    /// meanwhile. Hard links share their file's blocks, so that no list of files is kept in memory.
    pub fn disk_usage(&self, name: &str) -> Option<u64> {
        if self.find(name)?.options.is_some() {
            return Some(0);
        }
        let mut bytes: u64 = 0;
        for (count, facts) in files(self.data(name)).enumerate() {
            if count.is_multiple_of(FILES_PER_CHECK) && self.is_offline(name) {
                return None;
            }
            bytes = bytes.saturating_add(share_of_room(&facts));
        }
        (!self.is_offline(name)).then_some(bytes)
    }
}

/// Size of the files in a folder, in bytes, each once however many names it has.
pub(super) fn size(folder: &Path) -> u64 {
    sum(folder, Metadata::len)
}

/// The room that the files take on the card, in bytes: less than their size where they have holes.
pub(super) fn room(folder: &Path) -> u64 {
    sum(folder, allocated)
}

/// The room of a file, divided among its names.
pub(super) fn share_of_room(facts: &Metadata) -> u64 {
    allocated(facts) / facts.nlink().max(1)
}

fn allocated(facts: &Metadata) -> u64 {
    facts.blocks().saturating_mul(512)
}

fn sum(folder: &Path, of: fn(&Metadata) -> u64) -> u64 {
    let mut linked = HashSet::new();
    files(folder.to_owned())
        .filter(|facts| facts.nlink() < 2 || linked.insert((facts.dev(), facts.ino())))
        .map(|facts| of(&facts))
        .fold(0, u64::saturating_add)
}

/// Everything below a folder that can be read, except folders.
pub(super) fn files(top: PathBuf) -> impl Iterator<Item = Metadata> {
    let (mut current, mut folders) = (entries(top), Vec::new());
    std::iter::from_fn(move || {
        loop {
            let Some(path) = current.next() else {
                current = entries(folders.pop()?);
                continue;
            };
            match std::fs::symlink_metadata(&path) {
                Ok(facts) if facts.is_dir() => folders.push(path),
                Ok(facts) => return Some(facts),
                Err(_) => {}
            }
        }
    })
}

/// Lists a folder without updating its access time, which would be a write to the card.
fn entries(folder: PathBuf) -> impl Iterator<Item = PathBuf> {
    let open = |flags: OFlags| {
        rustix::fs::open(
            folder.as_path(),
            flags | OFlags::DIRECTORY | OFlags::CLOEXEC,
            Mode::empty(),
        )
    };
    // Only root and the folder's owner may use the flag.
    let opened = open(OFlags::NOATIME).or_else(|_| open(OFlags::RDONLY));
    let all = opened
        .and_then(Dir::new)
        .into_iter()
        .flatten()
        .map_while(Result::ok);
    all.filter_map(move |entry| {
        let name = OsStr::from_bytes(entry.file_name().to_bytes());
        (name != "." && name != "..").then(|| folder.join(name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NewVolume;
    use std::fs;

    #[test]
    fn a_file_counts_once_and_no_access_time_changes() {
        let state = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(state.path(), Default::default());
        let name = volumes.create(NewVolume::default()).unwrap().name;
        let folder = volumes.data(&name).join("photos");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("a"), vec![1; 1 << 20]).unwrap();
        fs::hard_link(folder.join("a"), folder.join("b")).unwrap();
        std::os::unix::fs::symlink("..", folder.join("loop")).unwrap();
        let long_ago = fs::FileTimes::new().set_accessed(std::time::UNIX_EPOCH);
        fs::File::open(&folder).unwrap().set_times(long_ago).unwrap();

        assert_eq!(volumes.disk_usage(&name).unwrap() >> 20, 1);
        assert_eq!(size(&folder) >> 20, 1);
        assert_eq!(fs::metadata(&folder).unwrap().atime(), 0);
        assert!(volumes.entry_names().contains(&name));
        assert_eq!(volumes.disk_usage("../volumes"), None);
    }
}
