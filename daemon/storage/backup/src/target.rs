//! Entries of a folder that a copy or a restore writes as root. Their paths come from another board or a repository, as do the links
//! among them, so no link is ever followed.

use fsutil::root::{Folder, Root, invalid};
use std::io::Result;
use std::path::{Component, Path, PathBuf};

/// An entry of the folder, which may not exist yet.
pub(crate) struct Target {
    /// Its path in the folder, for messages.
    pub name: PathBuf,
    /// Its path by way of the open parent. Only the last component can be a link.
    pub path: PathBuf,
    _parent: Folder,
}

impl Target {
    /// Opens the parent of a path.
    ///
    /// # Errors
    /// If the path leads out of the root, or through a symbolic link.
    pub fn of(root: &Root, name: &Path) -> Result<Self> {
        let is_inside = name.components().all(|part| matches!(part, Component::Normal(_)));
        let parts = name.parent().zip(name.file_name()).filter(|_| is_inside);
        let (parent, last) = parts.ok_or_else(|| invalid("the path is outside the volume".to_owned()))?;
        let parent = root.folder_without_links(parent)?;
        Ok(Self {
            name: name.to_owned(),
            path: parent.at(last),
            _parent: parent,
        })
    }

    /// Refuses anything but a regular file: opening a link or a device node would reach the board's own files.
    pub fn check_regular(&self) -> Result<()> {
        match std::fs::symlink_metadata(&self.path)?.is_file() {
            true => Ok(()),
            false => Err(invalid(format!("{} is not a regular file", self.name.display()))),
        }
    }
}
