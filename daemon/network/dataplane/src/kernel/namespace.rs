//! A task's network namespace, open for work on its links.

use std::{
    fs::File,
    os::fd::{AsRawFd, RawFd},
    path::Path,
};

use super::Links;
use crate::Error;

/// An open namespace.
pub struct Namespace {
    /// Its links.
    pub links: Links,
    file: File,
}

impl Namespace {
    /// Opens the namespace mounted at `path`, after making it if it is not there.
    ///
    /// # Errors
    /// [`Error::Kernel`] with the step that failed.
    pub async fn open(path: &Path) -> Result<Self, Error> {
        let (file, links) = nftables::netns::open(path, Links::open).await?;
        Ok(Namespace { links, file })
    }

    /// The descriptor to name it by to netlink.
    pub fn fd(&self) -> RawFd {
        self.file.as_raw_fd()
    }
}
