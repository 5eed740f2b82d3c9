//! Path resolution confined to a container's root file system: whatever links untrusted files contain, the kernel resolves every path
//! inside that root (openat2 with RESOLVE_IN_ROOT).
//!
//! No crate fits: `cap-std` rejects absolute links, which are common in images, and `pathrs` would replace only two short functions.

use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use std::ffi::OsString;
use std::fs::Metadata;
use std::io::{Error, ErrorKind, Result};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// The maximum number of links followed while resolving one path.
const MAX_LINKS: usize = 255;
/// The kernel's pseudo file systems, which contain nothing to copy.
const KERNELS: [u32; 6] = [0x9fa0, 0x6265_6572, 0x27_e0eb, 0x6367_7270, 0x1cd1, 0x1980_0202];

/// A root file system.
pub struct Root(OwnedFd);

/// A folder in it, held open.
pub struct Folder(OwnedFd);

impl Folder {
    /// The path of a name in it: one step from the open folder, with no link in between.
    pub fn at(&self, name: &std::ffi::OsStr) -> PathBuf {
        self.path().join(name)
    }

    /// Its own path, for as long as it is open.
    pub fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }

    /// True for a pseudo file system of the kernel.
    pub fn is_kernels(&self) -> bool {
        let kind = nix::sys::statfs::fstatfs(&self.0).map(|stat| stat.filesystem_type());
        kind.is_ok_and(|kind| {
            KERNELS
                .iter()
                .any(|known| nix::sys::statfs::FsType(known.cast_signed().into()) == kind)
        })
    }
}

impl Root {
    /// Opens what a running process sees, mounts included.
    pub fn of_process(pid: u32) -> Result<Self> {
        Self::at(Path::new(&format!("/proc/{pid}/root")))
    }

    /// A folder of the board as a root.
    pub fn at(place: &Path) -> Result<Self> {
        let flags = OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
        Ok(Self(nix::fcntl::open(
            place,
            flags,
            nix::sys::stat::Mode::empty(),
        )?))
    }

    fn open(&self, path: &Path, flags: OFlag) -> Result<OwnedFd> {
        let how = OpenHow::new()
            .flags(flags | OFlag::O_CLOEXEC)
            .resolve(ResolveFlag::RESOLVE_IN_ROOT | ResolveFlag::RESOLVE_NO_MAGICLINKS);
        let path = if path.as_os_str().is_empty() {
            Path::new("/")
        } else {
            path
        };
        Ok(openat2(&self.0, path, how)?)
    }

    /// Opens what is at a path, whatever it is, links followed.
    pub fn find(&self, path: &Path) -> Result<OwnedFd> {
        self.open(path, OFlag::O_PATH)
    }

    /// A folder, links followed.
    pub fn folder(&self, path: &Path) -> Result<Folder> {
        Ok(Folder(self.open(path, OFlag::O_RDONLY | OFlag::O_DIRECTORY)?))
    }

    /// A folder whose path has no symbolic link in it: for paths from a stream that creates links as well.
    pub fn folder_without_links(&self, path: &Path) -> Result<Folder> {
        let how = OpenHow::new()
            .flags(OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC)
            .resolve(ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS);
        match openat2(&self.0, &Path::new(".").join(path), how) {
            Err(nix::errno::Errno::ELOOP) => Err(invalid("the path contains a symbolic link".to_owned())),
            opened => Ok(Folder(opened?)),
        }
    }

    /// Resolves all links in a path. Components that don't exist are kept as written.
    ///
    /// # Errors
    /// On a loop of links.
    pub fn follow(&self, path: &Path) -> Result<PathBuf> {
        follow(path, |at| self.look(at).ok()?.1)
    }

    /// Makes a folder and those on the way to it, as far as they are not there.
    pub fn make_folders(&self, path: &Path) -> Result<()> {
        let mut at = PathBuf::from("/");
        for part in path.components() {
            let next = at.join(part);
            match self.find(&next) {
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    let parent = self.folder(&at)?;
                    let name = next.file_name().unwrap_or_default();
                    std::fs::DirBuilder::new().mode(0o755).create(parent.at(name))?;
                }
                found => drop(found?),
            }
            at = next;
        }
        Ok(())
    }

    /// Returns the metadata of what is at a path, and the target of its link if it is one; a last link is not followed.
    pub fn look(&self, path: &Path) -> Result<(Metadata, Option<PathBuf>)> {
        let (parent, Some(name)) = split(path) else {
            let root = self.folder(Path::new("/"))?;
            return Ok((std::fs::metadata(root.path())?, None));
        };
        let parent = self.folder(&parent)?;
        let at = parent.at(&name);
        let meta = std::fs::symlink_metadata(&at)?;
        let link = if meta.is_symlink() {
            Some(std::fs::read_link(&at)?)
        } else {
            None
        };
        Ok((meta, link))
    }
}

/// Resolves all links in a path. `link_at` returns the target of a link, and `None` for anything else.
///
/// # Errors
/// On a loop of links.
pub fn follow(path: &Path, link_at: impl Fn(&Path) -> Option<PathBuf>) -> Result<PathBuf> {
    let parts = |path: &Path| -> Vec<OsString> {
        let parts = path.components().rev();
        parts.map(|part| part.as_os_str().to_owned()).collect()
    };
    let (mut rest, mut at, mut links) = (parts(path), PathBuf::from("/"), 0);
    while let Some(part) = rest.pop() {
        match part.as_encoded_bytes() {
            b"/" => at = PathBuf::from("/"),
            b"." => {}
            b".." => {
                at.pop();
            }
            _ => match link_at(&at.join(&part)) {
                Some(link) if links < MAX_LINKS => {
                    links += 1;
                    rest.extend(parts(&link));
                }
                Some(_) => return Err(nix::errno::Errno::ELOOP.into()),
                None => at.push(&part),
            },
        }
    }
    Ok(at)
}

/// A path's folder and last name; none of the root's.
pub fn split(path: &Path) -> (PathBuf, Option<std::ffi::OsString>) {
    let name = path.file_name().map(std::ffi::OsStr::to_owned);
    let parent = path.parent().unwrap_or(Path::new("/")).to_owned();
    match name {
        // `..` at the end names a folder, not an entry.
        None if path.components().next_back() == Some(std::path::Component::ParentDir) => {
            (path.to_owned(), Some(".".into()))
        }
        name => (parent, name),
    }
}

/// A mode as Go's `os.FileMode` writes it.
pub fn go_mode(meta: &Metadata) -> u32 {
    use std::os::unix::fs::FileTypeExt as _;
    let (mode, kind) = (meta.mode(), meta.file_type());
    let bit = |is: bool, bit: u32| if is { 1u32 << bit } else { 0 };
    mode & 0o777
        | bit(kind.is_dir(), 31)
        | bit(kind.is_symlink(), 27)
        | bit(kind.is_block_device() || kind.is_char_device(), 26)
        | bit(kind.is_fifo(), 25)
        | bit(kind.is_socket(), 24)
        | bit(mode & 0o4000 != 0, 23)
        | bit(mode & 0o2000 != 0, 22)
        | bit(kind.is_char_device(), 21)
        | bit(mode & 0o1000 != 0, 20)
}

/// Sets permissions without following links: a running container may have swapped in a link to a file of the board.
pub fn set_mode(at: &Path, mode: u32) -> Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let there = nix::fcntl::open(at, flags, nix::sys::stat::Mode::empty())?;
    let there = format!("/proc/self/fd/{}", there.as_raw_fd());
    std::fs::set_permissions(there, std::fs::Permissions::from_mode(mode & 0o7777))
}

/// The error for an invalid path.
pub fn invalid(text: String) -> Error {
    Error::new(ErrorKind::InvalidInput, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_gives_nobody_elses_permissions_away() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::write(at("boards"), "").unwrap();
        std::os::unix::fs::symlink(at("boards"), at("link")).unwrap();
        set_mode(&at("boards"), 0o600).unwrap();
        let _ = set_mode(&at("link"), 0o777);
        assert_eq!(std::fs::metadata(at("boards")).unwrap().mode() & 0o7777, 0o600);
    }

    #[test]
    fn links_never_lead_out() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::create_dir_all(at("inside/etc")).unwrap();
        std::fs::write(at("inside/etc/passwd"), "inside").unwrap();
        std::fs::write(at("outside"), "outside").unwrap();
        std::os::unix::fs::symlink("/etc", at("inside/absolute")).unwrap();
        std::os::unix::fs::symlink("../../..", at("inside/etc/up")).unwrap();
        let root = Root::at(&at("inside")).unwrap();
        let read = |path: &str| {
            let (parent, name) = split(Path::new(path));
            std::fs::read_to_string(root.folder(&parent)?.at(&name.unwrap()))
        };
        assert_eq!(read("/absolute/passwd").unwrap(), "inside");
        assert_eq!(read("/etc/up/etc/passwd").unwrap(), "inside");
        assert!(read("/../outside").is_err());
        assert!(read("/etc/up/outside").is_err());
        let (meta, link) = root.look(Path::new("/absolute")).unwrap();
        assert_eq!((go_mode(&meta) >> 27, link), (1, Some("/etc".into())));
        assert!(root.look(Path::new("/")).unwrap().0.is_dir());
    }

    #[test]
    fn a_path_is_followed_to_its_end_and_folders_are_made_inside() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        std::fs::create_dir_all(at("srv/data")).unwrap();
        std::os::unix::fs::symlink("/srv", at("first")).unwrap();
        std::os::unix::fs::symlink("../first/data", at("srv/second")).unwrap();
        std::os::unix::fs::symlink("loop", at("loop")).unwrap();
        let root = Root::at(folder.path()).unwrap();
        for (path, leads_to) in [
            ("/first/second/x", "/srv/data/x"),
            ("first/../../a", "/a"),
            ("/", "/"),
        ] {
            assert_eq!(root.follow(Path::new(path)).unwrap(), Path::new(leads_to));
        }
        assert!(root.follow(Path::new("/loop")).is_err());
        root.make_folders(Path::new("/first/second/new/deep")).unwrap();
        assert!(at("srv/data/new/deep").is_dir());
        assert!(root.make_folders(Path::new("/loop/x")).is_err());
    }
}
