//! Paths that lead through a folder's descriptor, so that a rename or a link in the folder's parent can't redirect them.

use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;
use std::fs::{self, File};
use std::io::{Error, ErrorKind, Result};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A path that is valid while this value lives, also in the daemon's jobs.
#[derive(Clone, Debug)]
pub(super) struct Pinned {
    path: PathBuf,
    handle: Option<Arc<File>>,
}

impl Pinned {
    /// A path in the daemon's own folders, which needs no descriptor.
    pub fn own(path: PathBuf) -> Self {
        Self { path, handle: None }
    }

    /// Opens a folder, unless its absolute path has a link.
    pub fn open(folder: &Path) -> Result<Self> {
        let handle = File::from(open(
            folder,
            OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC,
            Mode::empty(),
        )?);
        let link = fs::canonicalize("/proc/self")?.join(format!("fd/{}", handle.as_raw_fd()));
        if fs::read_link(&link)? != folder {
            return Err(Error::other(format!(
                "{} leads to another folder now: remove the link, and put the folder back",
                folder.display()
            )));
        }
        // With the dot, calls that follow no link reach the folder too.
        Ok(Self {
            path: link.join("."),
            handle: Some(Arc::new(handle)),
        })
    }

    /// The same, but refuses a folder in which another user could place links.
    pub fn open_private(folder: &Path) -> Result<Self> {
        let pinned = Self::open(folder)?;
        let writers = |facts: fs::Metadata| (facts.uid(), facts.mode() & 0o022 != 0);
        let found = writers(pinned.metadata()?);
        if found == (nix::unistd::geteuid().as_raw(), false) || found == writers(pinned.probe()?) {
            return Ok(pinned);
        }
        Err(Error::other(format!(
            "other users can write to {}: move that folder away, and try again",
            folder.display()
        )))
    }

    /// The metadata of a new private file. On exFAT and some shares, the mount dictates owners and modes.
    fn probe(&self) -> Result<fs::Metadata> {
        let path = self.join(".probe");
        let remove = || fs::remove_file(&path).or_else(ignore_missing);
        remove()?;
        let facts = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?
            .metadata();
        remove().and(facts)
    }

    /// An entry of the folder.
    pub fn entry(&self, name: &str) -> Self {
        Self {
            path: self.join(name),
            handle: self.handle.clone(),
        }
    }
}

impl std::ops::Deref for Pinned {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.path
    }
}

pub(super) fn ignore_missing(error: Error) -> Result<()> {
    match error.kind() {
        ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    }
}
