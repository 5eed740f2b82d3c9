//! The root file system of a stopped container: its merged layers, with volumes and folders mounted inside.
//!
//! It is mounted in a mount namespace private to the calling thread, so it disappears with that thread, even if the daemon is killed.
//! Open it only on a dedicated thread ([`crate::threads::Permit`]).

use crate::root::Root;
use crate::subpath::Subpath;
use model::LocalLayers;
use nix::fcntl::OFlag;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::stat::Mode;
use std::io::{Error, ErrorKind, Result};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

/// The kernel's limit on mount options: one page minus the terminating byte.
pub(crate) const MAX_OPTIONS: usize = 4095;

/// Layers of a root file system, and mounts in it.
#[derive(Clone, Debug, Default)]
pub struct RootFs {
    /// The layers, as the snapshotter has them.
    pub layers: LocalLayers,
    /// True if changes are the container's; else nothing can be changed.
    pub writable: bool,
    /// Mounts in it, parents first.
    pub inside: Vec<InnerMount>,
}

/// Something of the board that is mounted in a root file system.
#[derive(Clone, Debug)]
pub struct InnerMount {
    /// Its place on the board.
    pub source: Source,
    /// Its place in the root file system.
    pub target: PathBuf,
    /// True if it can be changed.
    pub writable: bool,
}

/// Something of the board that can be mounted.
#[derive(Clone, Debug)]
pub enum Source {
    /// A folder or file.
    Folder(PathBuf),
    /// A volume, or a part of it.
    Volume(Subpath),
}

impl RootFs {
    /// Mounts the root file system for the calling thread, which must be a dedicated one.
    ///
    /// # Errors
    /// If the kernel can't mount it, or something that is mounted inside is gone.
    pub fn open(&self) -> Result<Root> {
        unshare(CloneFlags::CLONE_NEWNS)?;
        let nothing = None::<&str>;
        mount(
            nothing,
            "/",
            nothing,
            MsFlags::MS_SLAVE | MsFlags::MS_REC,
            nothing,
        )?;
        let LocalLayers { lower, upper, work } = &self.layers;
        // Any mount point will do, as no other thread sees this namespace: use the upper layer's folder.
        match (lower.is_empty(), self.writable) {
            (true, _) => {}
            (false, true) => overlay(lower, Some((upper, work)), upper)?,
            (false, false) => {
                let all: Vec<String> = [upper].into_iter().chain(lower).cloned().collect();
                // Mount points may have to be created. Keep them out of the container's own layer, which its process may use soon.
                match self.inside.is_empty() {
                    true => overlay(&all, None, upper)?,
                    false => overlay_in_memory(&all, work, upper)?,
                }
            }
        }
        let root = Root::at(Path::new(upper))?;
        let may_create = self.writable || !lower.is_empty();
        for one in &self.inside {
            one.mount(&root, may_create)?;
        }
        Ok(root)
    }
}

fn overlay_in_memory(lower: &[String], memory: &str, at: &str) -> Result<()> {
    mount(
        Some("tmpfs"),
        memory,
        Some("tmpfs"),
        MsFlags::empty(),
        Some("mode=755,size=1m"),
    )?;
    let (upper, work) = (format!("{memory}/upper"), format!("{memory}/work"));
    std::fs::create_dir(&upper)?;
    std::fs::create_dir(&work)?;
    overlay(lower, Some((&upper, &work)), at)
}

fn overlay(lower: &[String], upper: Option<(&str, &str)>, at: &str) -> Result<()> {
    let (parent, names) = shorten(lower);
    let (mut options, mut flags) = (format!("lowerdir={names}"), MsFlags::MS_RDONLY);
    if let Some((upper, work)) = upper {
        options = format!("{options},upperdir={upper},workdir={work}");
        flags = MsFlags::empty();
    }
    if options.len() > MAX_OPTIONS {
        return Err(Error::other(format!(
            "an image of {} layers exceeds what this board's kernel can mount",
            lower.len()
        )));
    }
    // The thread has a private working directory, like its mounts.
    nix::unistd::chdir(&parent)?;
    let mounted = mount(
        Some("overlay"),
        at,
        Some("overlay"),
        flags,
        Some(options.as_str()),
    );
    nix::unistd::chdir("/")?;
    Ok(mounted?)
}

/// The common parent of the folders, and their relative paths joined by colons.
fn shorten(folders: &[String]) -> (PathBuf, String) {
    let mut parent = folders
        .first()
        .and_then(|first| Path::new(first).parent())
        .unwrap_or(Path::new("/"));
    while let Some(above) = parent.parent()
        && !folders.iter().all(|folder| {
            Path::new(folder)
                .parent()
                .is_some_and(|own| own.starts_with(parent))
        })
    {
        parent = above;
    }
    let names = folders.iter().map(|folder| {
        let below = Path::new(folder).strip_prefix(parent);
        below.unwrap_or(Path::new(folder)).to_string_lossy()
    });
    let names: Vec<_> = names.collect();
    (parent.to_owned(), names.join(":"))
}

/// A path to an open file descriptor.
fn way(held: &OwnedFd) -> PathBuf {
    format!("/proc/self/fd/{}", held.as_raw_fd()).into()
}

impl InnerMount {
    fn mount(&self, root: &Root, may_create: bool) -> Result<()> {
        let source = match &self.source {
            // Other users of the volume may have planted links in it.
            Source::Volume(volume) => volume.open().map_err(|error| Error::other(error.to_string()))?,
            Source::Folder(path) => {
                let flags = OFlag::O_PATH | OFlag::O_CLOEXEC;
                nix::fcntl::open(path, flags, Mode::empty())
                    .map_err(|error| Error::other(format!("{}: {}", path.display(), error.desc())))?
            }
        };
        let target = match root.find(&self.target) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                if !may_create {
                    return Ok(());
                }
                self.create(root, std::fs::metadata(way(&source))?.is_dir())?;
                root.find(&self.target)?
            }
            found => found?,
        };
        let nothing = None::<&str>;
        let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
        mount(Some(&way(&source)), &way(&target), nothing, flags, nothing)?;
        if !self.writable {
            let flags = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY;
            mount(nothing, &way(&root.find(&self.target)?), nothing, flags, nothing)?;
        }
        Ok(())
    }

    /// Makes the place where it is mounted, as runc does.
    fn create(&self, root: &Root, folder: bool) -> Result<()> {
        // A link in the image may dangle, as /etc/localtime does without time zone data.
        let target = root.follow(&self.target)?;
        if folder {
            return root.make_folders(&target);
        }
        let parent = target.parent().unwrap_or(Path::new("/"));
        root.make_folders(parent)?;
        let name = target.file_name().unwrap_or_default();
        std::fs::File::create_new(root.folder(parent)?.at(name)).map(drop)
    }
}

#[cfg(test)]
mod tests;
