//! Folders and files inside volumes, as mounts of containers (`volume-subpath`).
//!
//! A container that shares the volume can replace any entry at any moment, for example with a link to the board's root. To avoid that
//! race, the kernel resolves the path once, confined to the volume. The result is held open and bind-mounted at a path that only the
//! board controls, and runc mounts it from there.

use crate::rootfs::MAX_OPTIONS;
use exec::Error;
use nix::errno::Errno;
use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::stat::Mode;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};

/// Resolution fails if folders are renamed concurrently: retry this many times.
const TRIES: usize = 100;

/// Something inside a volume that a container mounts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subpath {
    /// The volume's files.
    pub data: PathBuf,
    /// Its path in there.
    pub path: String,
    /// The place where runc finds it while a container is started.
    pub place: PathBuf,
}

/// Volume subpaths that stay mounted for runc until this value is dropped.
#[derive(Debug, Default)]
pub struct Mounted(Vec<PathBuf>);

impl Drop for Mounted {
    fn drop(&mut self) {
        for place in &self.0 {
            if let Err(error) = clear(place) {
                tracing::warn!(place = %place.display(), %error, "unmounting a volume subpath failed");
            }
        }
    }
}

impl Subpath {
    /// Opens it.
    ///
    /// # Errors
    /// [`Error::Fatal`] if it is not there, or outside the volume.
    pub fn open(&self) -> Result<OwnedFd, Error> {
        let fail = |why: &dyn std::fmt::Display| {
            let whole = self.data.join(&self.path);
            Error::Fatal(format!("cannot access path {}: {why}", whole.display()))
        };
        let flags = OFlag::O_PATH | OFlag::O_CLOEXEC;
        let data = nix::fcntl::open(&self.data, flags | OFlag::O_DIRECTORY, Mode::empty());
        let data = data.map_err(|error| fail(&error.desc()))?;
        let how = OpenHow::new()
            .flags(flags)
            .resolve(ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_MAGICLINKS);
        for _ in 0..TRIES {
            match openat2(&data, self.path.as_str(), how) {
                Ok(found) => return Ok(found),
                Err(Errno::EAGAIN) => {}
                Err(Errno::EXDEV) => return Err(fail(&"path concatenation escapes the base directory")),
                Err(error) => return Err(fail(&error.desc().to_lowercase())),
            }
        }
        Err(Error::Temporary(format!(
            "subpath {} keeps changing while it is being resolved",
            self.path
        )))
    }

    fn mount(&self) -> Result<(), Error> {
        let found = self.open()?;
        let mounted = || -> io::Result<()> {
            clear(&self.place)?;
            let from = PathBuf::from(format!("/proc/self/fd/{}", found.as_raw_fd()));
            if let Some(parent) = self.place.parent() {
                std::fs::create_dir_all(parent)?;
            }
            if std::fs::metadata(&from)?.is_dir() {
                std::fs::create_dir(&self.place)?;
            } else {
                std::fs::File::create_new(&self.place)?;
            }
            let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
            Ok(mount(
                Some(&from),
                &self.place,
                None::<&str>,
                flags,
                None::<&str>,
            )?)
        };
        mounted().map_err(|error| Error::Temporary(format!("mounting volume subpath {}: {error}", self.path)))
    }
}

/// Mounts all of them at their places.
///
/// # Errors
/// [`Error::Fatal`] for one that is not there, or outside its volume.
pub fn mount_all(wanted: &[Subpath]) -> Result<Mounted, Error> {
    let mut mounted = Mounted::default();
    for one in wanted {
        // Recorded first, so that a half-finished mount is cleaned up too.
        mounted.0.push(one.place.clone());
        one.mount()?;
    }
    Ok(mounted)
}

/// Mounts the layers of an image read-only at a subpath's `data`, and the subpath at its place. `layers`: the highest first.
///
/// # Errors
/// [`Error::Fatal`] for a path that is not there or outside the image, or for more layers than the kernel takes.
pub fn mount_of_image(layers: &[String], part: &Subpath) -> Result<Mounted, Error> {
    let whole = Mounted(vec![part.data.clone()]);
    let mounted = || -> io::Result<()> {
        clear(&part.data)?;
        std::fs::create_dir_all(&part.data)?;
        let (nothing, options) = (None::<&str>, format!("lowerdir={}", layers.join(":")));
        Ok(match layers {
            // An overlay needs two.
            [only] => mount(
                Some(only.as_str()),
                &part.data,
                nothing,
                MsFlags::MS_BIND,
                nothing,
            ),
            _ if options.len() > MAX_OPTIONS => Err(Errno::E2BIG),
            _ => mount(
                Some("overlay"),
                &part.data,
                Some("overlay"),
                MsFlags::MS_RDONLY,
                Some(options.as_str()),
            ),
        }?)
    };
    mounted()
        .map_err(|error| Error::Fatal(format!("mounting an image of {} layers: {error}", layers.len())))?;
    let mounted = mount_all(std::slice::from_ref(part));
    drop(whole);
    mounted
}

/// Unmounts what a killed daemon left mounted. Only removes an empty mount point, never recursively: a volume's files may be below it.
fn clear(place: &Path) -> io::Result<()> {
    while umount2(place, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW).is_ok() {}
    let removed = match std::fs::symlink_metadata(place) {
        Ok(facts) if facts.is_dir() => std::fs::remove_dir(place),
        Ok(_) => std::fs::remove_file(place),
        Err(error) => Err(error),
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    /// A volume beside something that is none of its containers' business.
    fn volume() -> (tempfile::TempDir, impl Fn(&str) -> Subpath) {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("_data");
        std::fs::create_dir_all(data.join("sub/inner")).unwrap();
        std::fs::write(data.join("sub/inner/file"), "inside").unwrap();
        std::fs::create_dir(dir.path().join("boards")).unwrap();
        std::fs::write(dir.path().join("boards/file"), "the board's").unwrap();
        symlink("sub/inner", data.join("within")).unwrap();
        symlink("../boards", data.join("out")).unwrap();
        symlink(dir.path().join("boards"), data.join("absolute")).unwrap();
        let place = dir.path().join("places/one");
        let of = move |path: &str| Subpath {
            data: data.clone(),
            path: path.to_owned(),
            place: place.clone(),
        };
        (dir, of)
    }

    #[test]
    fn a_path_never_leads_out_of_the_volume() {
        let (_dir, subpath) = volume();
        for path in ["sub", "sub/inner/file", "within", "within/file"] {
            subpath(path).open().unwrap();
        }
        for path in ["out", "out/file", "absolute", "absolute/file"] {
            let refused = subpath(path).open().unwrap_err().to_string();
            assert!(refused.contains("escapes the base directory"), "{refused}");
        }
        let refused = subpath("none").open().unwrap_err().to_string();
        assert!(refused.contains("no such file or directory"), "{refused}");
    }

    #[test]
    #[ignore = "needs root"]
    fn the_folder_that_was_found_is_mounted_though_it_is_replaced_later() {
        let (dir, subpath) = volume();
        let one = subpath("sub/inner");
        let mounted = mount_all(std::slice::from_ref(&one)).unwrap();
        // Another container of the volume exchanges it before runc comes to it.
        let data = dir.path().join("_data");
        std::fs::rename(data.join("sub/inner"), data.join("aside")).unwrap();
        symlink("../../boards", data.join("sub/inner")).unwrap();
        assert_eq!(std::fs::read_to_string(one.place.join("file")).unwrap(), "inside");
        // A second daemon, after the first was killed.
        assert!(mount_all(std::slice::from_ref(&one)).is_err());
        drop(mounted);
        assert!(!one.place.exists());
        assert_eq!(
            std::fs::read_to_string(data.join("aside/file")).unwrap(),
            "inside"
        );
        // A file.
        let file = subpath("aside/file");
        let mounted = mount_all(std::slice::from_ref(&file)).unwrap();
        assert_eq!(std::fs::read_to_string(&file.place).unwrap(), "inside");
        drop(mounted);
        assert!(!file.place.exists() && data.join("aside/file").exists());
    }
}
