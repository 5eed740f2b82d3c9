//! An archive is unpacked into a folder of a container, by Docker's rules.

use super::capabilities;
use fsutil::compressed::decompressed;
use fsutil::root::{Root, invalid, set_mode, split};
use fsutil::tar_limit::limit_headers;
use model::LocalMount;
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{Mode, SFlag, UtimensatFlags, makedev, mknod, utimensat};
use nix::sys::time::TimeSpec;
use std::io::{Error, ErrorKind, Read, Result};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Component, Path, PathBuf};
use tar::{Entry, EntryType, Header};

/// The target and options of an archive that is unpacked.
pub(super) struct Unpack<'a> {
    pub root: &'a Root,
    /// A folder, as [`writable`] found it.
    pub into: &'a Path,
    /// A folder is never replaced by something else, nor the other way round.
    pub keep_kinds: bool,
    /// User and group that get all of it; else those in the archive.
    pub owner: Option<(u32, u32)>,
}

/// The folder that a path leads to, if it may be written to.
///
/// # Errors
/// Docker's words: what is mounted read-only stays as it is, and so does a read-only root, but for what is mounted in it.
pub(super) fn writable(root: &Root, path: &Path, mounts: &[LocalMount], read_only: bool) -> Result<PathBuf> {
    let at = root.follow(path)?;
    if let Err(error) = root.folder(&at) {
        return Err(match error.kind() {
            ErrorKind::NotADirectory => invalid("extraction point is not a directory".to_owned()),
            _ => error,
        });
    }
    let refused = |why: &str| Err(Error::new(ErrorKind::PermissionDenied, why));
    match innermost(&at, mounts) {
        Some(mount) if !mount.writable => refused("mounted volume is marked read-only"),
        None if read_only => refused("container rootfs is marked read-only"),
        _ => Ok(at),
    }
}

/// Finds the mount that a path is in, the innermost.
fn innermost<'a>(at: &Path, mounts: &'a [LocalMount]) -> Option<&'a LocalMount> {
    let above = mounts.iter().filter(|mount| at.starts_with(&mount.target));
    above.max_by_key(|mount| Path::new(&mount.target).components().count())
}

/// Unpacks an archive, which may be compressed by gzip or zstd.
pub(super) fn unpack(to: &Unpack<'_>, archive: impl Read) -> Result<()> {
    let (whole, limit) = limit_headers(decompressed(archive)?);
    let mut archive = tar::Archive::new(whole);
    let entries = archive.entries().map_err(|error| invalid(error.to_string()))?;
    let mut folders = Vec::new();
    for entry in entries {
        let mut entry = entry.map_err(|error| invalid(format!("the archive can't be read: {error}")))?;
        limit.add_entry(entry.size());
        let inside = inside(&entry.path()?)?;
        if inside.as_os_str().is_empty() {
            continue;
        }
        to.place(&inside, &mut entry)?;
        if entry.header().entry_type().is_dir() {
            folders.push((inside, entry.header().mtime().unwrap_or(0)));
        }
    }
    // Times of a folder change with what is put into it.
    for (folder, time) in folders.iter().rev() {
        // Skip a folder that a later entry has replaced.
        if let Ok(folder) = to.root.folder(&to.into.join(folder)) {
            set_time(&folder.at(".".as_ref()), *time)?;
        }
    }
    Ok(())
}

/// The path of an entry below the folder that it is unpacked into.
fn inside(path: &Path) -> Result<PathBuf> {
    let mut inside = PathBuf::new();
    for part in path.components() {
        match part {
            Component::Normal(name) => inside.push(name),
            Component::ParentDir if !inside.pop() => {
                return Err(invalid(format!("{} points outside the archive", path.display())));
            }
            _ => {}
        }
    }
    Ok(inside)
}

fn set_time(at: &Path, seconds: u64) -> Result<()> {
    let time = TimeSpec::new(i64::try_from(seconds).unwrap_or(0), 0);
    Ok(utimensat(
        AT_FDCWD,
        at,
        &time,
        &time,
        UtimensatFlags::NoFollowSymlink,
    )?)
}

impl Unpack<'_> {
    /// Puts one entry in its place.
    fn place(&self, inside: &Path, entry: &mut Entry<'_, impl Read>) -> Result<()> {
        let kind = entry.header().entry_type();
        if matches!(kind, EntryType::XGlobalHeader) {
            return Ok(());
        }
        let path = self.into.join(inside);
        let (parent, name) = split(&path);
        let folder = match self.root.folder(&parent) {
            // Archives need not name the folders on the way.
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.root.make_folders(&parent)?;
                self.root.folder(&parent)?
            }
            found => found?,
        };
        let at = folder.at(&name.unwrap_or_default());
        let there = self.make_room(&at, &path, kind.is_dir())?;
        if !there {
            self.create(&at, entry)?;
        }
        if kind == EntryType::Link {
            return Ok(());
        }
        let (uid, gid) = match self.owner {
            Some((uid, gid)) => (Some(uid), Some(gid)),
            None => {
                let number = |id: u64| u32::try_from(id).ok();
                (number(entry.header().uid()?), number(entry.header().gid()?))
            }
        };
        std::os::unix::fs::lchown(&at, uid, gid)?;
        if kind != EntryType::Symlink {
            set_mode(&at, entry.header().mode()?)?;
        }
        if kind.is_file() {
            // After the owner, as chown clears capabilities.
            capabilities::unpack(&at, entry)?;
        }
        set_time(&at, entry.header().mtime().unwrap_or(0))
    }

    /// Removes what is in the way. True if the same folder is there already.
    fn make_room(&self, at: &Path, path: &Path, folder: bool) -> Result<bool> {
        let known = match std::fs::symlink_metadata(at) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            known => known?,
        };
        let refused = |what: &str, by: &str| {
            let (path, into) = (path.display(), self.into.display());
            Err(invalid(format!(
                "cannot overwrite {what} \"{path}\" with {by} \"{into}\""
            )))
        };
        match (known.is_dir(), folder) {
            (true, true) => return Ok(true),
            (true, false) if self.keep_kinds => return refused("directory", "non-directory"),
            (false, true) if self.keep_kinds => return refused("non-directory", "directory"),
            (true, false) => {
                // What is mounted below it would lose its files.
                if holds_mounts(self.root, path)? {
                    return Err(nix::errno::Errno::EBUSY.into());
                }
                std::fs::remove_dir_all(at)?;
            }
            (false, _) => std::fs::remove_file(at)?,
        }
        Ok(false)
    }

    fn create(&self, at: &Path, entry: &mut Entry<'_, impl Read>) -> Result<()> {
        let kind = entry.header().entry_type();
        match kind {
            EntryType::Directory => std::fs::create_dir(at),
            EntryType::Regular | EntryType::Continuous | EntryType::GNUSparse => {
                let mut file = std::fs::File::options()
                    .write(true)
                    .create_new(true)
                    .mode(0o600)
                    .open(at)?;
                std::io::copy(entry, &mut file).map(drop)
            }
            EntryType::Symlink => std::os::unix::fs::symlink(target(entry)?, at),
            EntryType::Link => {
                let (parent, name) = split(&self.into.join(inside(&target(entry)?)?));
                std::fs::hard_link(self.root.folder(&parent)?.at(&name.unwrap_or_default()), at)
            }
            EntryType::Fifo => special(at, SFlag::S_IFIFO, entry.header()),
            EntryType::Char => special(at, SFlag::S_IFCHR, entry.header()),
            EntryType::Block => special(at, SFlag::S_IFBLK, entry.header()),
            other => Err(invalid(format!("unhandled tar header type {}", other.as_byte()))),
        }
    }
}

fn target(entry: &Entry<'_, impl Read>) -> Result<PathBuf> {
    let target = entry.link_name()?;
    let target = target.ok_or_else(|| invalid("a link in the archive has no target".to_owned()))?;
    Ok(target.into_owned())
}

fn special(at: &Path, kind: SFlag, header: &Header) -> Result<()> {
    let (major, minor) = (header.device_major()?, header.device_minor()?);
    let device = makedev(major.unwrap_or(0).into(), minor.unwrap_or(0).into());
    Ok(mknod(at, kind, Mode::from_bits_truncate(0o600), device)?)
}

/// True if something is mounted at a folder or below it.
fn holds_mounts(root: &Root, path: &Path) -> Result<bool> {
    use std::os::unix::fs::MetadataExt as _;
    let of = |path: &Path| -> Result<u64> { Ok(root.look(path)?.0.dev()) };
    let own = of(path.parent().unwrap_or(Path::new("/")))?;
    let mut waiting = vec![path.to_owned()];
    while let Some(folder) = waiting.pop() {
        if of(&folder)? != own {
            return Ok(true);
        }
        for entry in std::fs::read_dir(root.folder(&folder)?.path())? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                waiting.push(folder.join(entry.file_name()));
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests;
