//! Keeps entries that leave a tree in a second tree, at the same paths. Both are on one file system.

use super::{FileTree, inherit};
use crate::root::Folder;
use nix::fcntl::{AT_FDCWD, RenameFlags, renameat2};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

impl FileTree {
    /// Takes the entry `at` out of `source`, where it has the path `names`.
    pub(super) fn keep_entry(&self, source: &Self, names: &[OsString], at: &Path) -> io::Result<()> {
        let (_folder, place) = self.place_for(source, names)?;
        Ok(renameat2(
            AT_FDCWD,
            at,
            AT_FDCWD,
            &place,
            RenameFlags::RENAME_NOREPLACE,
        )?)
    }

    /// The same for a file that is about to be replaced, and must not be missing meanwhile.
    pub(super) fn keep_link(&self, source: &Self, names: &[OsString], at: &Path) -> io::Result<()> {
        let (_folder, place) = self.place_for(source, names)?;
        match fs::hard_link(at, place) {
            // An interrupted attempt has kept the original, and may have replaced it since.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
            linked => linked,
        }
    }

    /// Makes the folders above an entry like those of `source`, as they come back too if `source` loses them.
    fn place_for(&self, source: &Self, names: &[OsString]) -> io::Result<(Folder, PathBuf)> {
        let (name, above) = names.split_last().ok_or(ErrorKind::InvalidInput)?;

        let mut parent = self.folder(&[])?;
        for (depth, step) in above.iter().enumerate() {
            let is_new = match fs::create_dir(parent.at(step)) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => false,
                made => made.map(|()| true)?,
            };

            parent = self.folder(&above[..=depth])?;
            if is_new {
                let original = fs::metadata(source.folder(&above[..=depth])?.path())?;
                inherit(&File::open(parent.path())?, &original, 0o7777)?;
            }
        }

        let place = parent.at(name);
        Ok((parent, place))
    }
}
