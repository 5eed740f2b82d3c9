//! The table of mounts that a process sees (proc_pid_mountinfo(5)).

use std::io::{Error, ErrorKind, Result};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

const EIO: i32 = 5;

/// All that is mounted.
pub struct Mounts(String);

/// A line of the table.
struct Mount<'a> {
    id: &'a str,
    /// `major:minor`
    device: &'a str,
    /// The part of its file system that is mounted.
    root: &'a str,
    place: &'a str,
    /// The type of its file system, such as `ext4`.
    kind: &'a str,
    /// The path of its device, or a name.
    source: &'a str,
    /// The options of its file system, which all its mounts share.
    options: &'a str,
}

impl Mounts {
    /// Reads what is mounted for this process.
    ///
    /// # Errors
    /// If the table can't be read. Callers must not treat that as an empty table.
    pub fn read() -> Result<Self> {
        Self::read_from("/proc/self/mountinfo")
    }

    /// Reads what is mounted for each process, by the processes' ids.
    ///
    /// # Errors
    /// If the processes can't be listed.
    pub fn of_all() -> Result<impl Iterator<Item = (i32, Self)>> {
        let entries = std::fs::read_dir("/proc")?.flatten();
        let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
        // A process that has exited in the meantime has no mounts.
        let mounts = |id: i32| Self::read_from(&format!("/proc/{id}/mountinfo")).ok();
        Ok(ids.filter_map(move |id| Some((id, mounts(id)?))))
    }

    fn read_from(path: &str) -> Result<Self> {
        let text = std::fs::read_to_string(path);
        text.map(Self)
            .map_err(|error| Error::new(error.kind(), format!("{path}: {error}")))
    }

    /// Parses the text of a table.
    pub fn parse(text: &str) -> Self {
        Self(text.to_owned())
    }

    fn all(&self) -> impl Iterator<Item = Mount<'_>> {
        self.0.lines().filter_map(|line| {
            let mut words = line.split(' ');
            Some(Mount {
                id: words.next()?,
                device: words.nth(1)?,
                root: words.next()?,
                place: words.next()?,
                options: words.next_back().unwrap_or_default(),
                source: words.next_back().unwrap_or_default(),
                kind: words.next_back().unwrap_or_default(),
            })
        })
    }

    /// Lists the devices that are mounted exactly there, as `major:minor`.
    pub fn devices_at(&self, place: &Path) -> Vec<&str> {
        let place = escaped(place);
        let there = self.all().filter(|mount| mount.place == place);
        there.map(|mount| mount.device).collect()
    }

    /// The type of the uppermost file system that is mounted exactly there.
    pub fn kind_at(&self, place: &Path) -> Option<&str> {
        let place = escaped(place);
        let there = self.all().filter(|mount| mount.place == place);
        there.last().map(|mount| mount.kind)
    }

    /// The value of an option of the uppermost file system that is mounted exactly there.
    pub fn option_at(&self, place: &Path, key: &str) -> Option<&str> {
        let place = escaped(place);
        let mut options = self
            .all()
            .filter(|mount| mount.place == place)
            .last()?
            .options
            .split(',');
        options.find_map(|option| option.strip_prefix(key)?.strip_prefix('='))
    }

    /// True if a file system is mounted exactly there, and takes writes. Since Linux 6.15, ext4 stays `rw` after an error, and adds an option.
    pub fn is_writable(&self, place: &Path) -> bool {
        let place = escaped(place);
        let is_stopped = |option: &str| matches!(option, "ro" | "emergency_ro" | "shutdown");
        self.all()
            .any(|mount| mount.place == place && !mount.options.split(',').any(is_stopped))
    }

    /// True if a device (`major:minor`) is mounted anywhere.
    pub fn has_device(&self, device: &str) -> bool {
        self.all().any(|mount| mount.device == device)
    }

    /// The device from which a path's file system was mounted. The path has no links.
    pub fn source_of(&self, path: &Path) -> Option<PathBuf> {
        let path = PathBuf::from(escaped(path));
        let above = self.all().filter(|mount| path.starts_with(mount.place));
        let source = above.max_by_key(|mount| mount.place.len())?.source;
        source.starts_with("/dev/").then(|| source.into())
    }

    /// Finds the first mount in a folder: its place, as the table writes it.
    pub fn below(&self, folder: &Path) -> Option<&str> {
        let folder = format!("{}/", escaped(folder));
        let mut places = self.all().map(|mount| mount.place);
        places.find(|place| place.starts_with(&folder))
    }

    /// Translates a path below the mount with this id into a path of that mount's file system.
    fn locate(&self, mount_id: &str, path: &Path) -> Option<Location> {
        let mount = self.all().find(|mount| mount.id == mount_id)?;
        let below = Path::new(&escaped(path))
            .strip_prefix(mount.place)
            .ok()?
            .to_owned();
        Some(Location {
            device: mount.device.to_owned(),
            path: Path::new(mount.root).join(below),
        })
    }

    /// True if a folder, or a part of it, is the root of a mount.
    fn has_part_of(&self, folder: &Location) -> bool {
        self.all()
            .any(|mount| mount.device == folder.device && Path::new(mount.root).starts_with(&folder.path))
    }
}

/// A folder's location, independent of mount namespaces.
struct Location {
    /// `major:minor`
    device: String,
    /// From the root of the file system, as the table writes it.
    path: PathBuf,
}

impl Location {
    /// Locates a folder in its parent's file system, whatever is mounted on the folder itself.
    fn of(folder: &Path) -> Result<Self> {
        let unknown = || Error::other(format!("no mount contains {}", folder.display()));
        let (parent, name) = folder.parent().zip(folder.file_name()).ok_or_else(unknown)?;
        let parent = parent.canonicalize()?;
        let open = std::fs::File::open(&parent)?;
        let info = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", open.as_raw_fd()))?;
        let mount_id = info.lines().find_map(|line| line.strip_prefix("mnt_id:"));
        let located = Mounts::read()?.locate(mount_id.ok_or_else(unknown)?.trim(), &parent.join(name));
        located.ok_or_else(unknown)
    }
}

/// True if an ext4 file system has stopped after an error, which Linux 6.12 shows in no option of the mount. `errors`: its `errors_count` in
/// sysfs, which stays until a check. The probe only opens a file in `folder`, so it writes nothing once that file exists.
pub fn has_stopped(folder: &Path, errors: u64) -> bool {
    let probe = || {
        std::fs::File::options()
            .append(true)
            .create(true)
            .open(folder.join(".writable"))
    };
    let is_refusal =
        |error: Error| error.kind() == ErrorKind::ReadOnlyFilesystem || error.raw_os_error() == Some(EIO);
    errors > 0 && probe().is_err_and(is_refusal)
}

/// True if a folder, or a part of it, is mounted in a container.
///
/// # Errors
/// If the mounts can't be read.
pub fn is_in_container(folder: &Path) -> Result<bool> {
    let folder = Location::of(folder)?;
    Ok(Mounts::of_all()?.any(|(_, mounts)| mounts.has_part_of(&folder)))
}

/// A path as the table writes it.
fn escaped(path: &Path) -> String {
    let path = path.display().to_string();
    path.replace('\\', "\\134").replace(' ', "\\040")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_are_found_by_place_and_by_device() {
        let mounts = Mounts::parse(
            "22 1 8:1 / / rw - ext4 /dev/a rw\n80 22 8:17 / /v/db/_data/my\\040disk rw - ext4 /dev/b rw\n",
        );
        assert_eq!(mounts.below(Path::new("/v/db")), Some("/v/db/_data/my\\040disk"));
        assert_eq!(mounts.below(Path::new("/v/d")), None);
        assert_eq!(mounts.below(Path::new("/v/web")), None);
        assert_eq!(mounts.devices_at(Path::new("/v/db/_data/my disk")), ["8:17"]);
        assert!(mounts.devices_at(Path::new("/v/db")).is_empty());
        assert!(mounts.has_device("8:17") && !mounts.has_device("8:7"));
    }

    #[test]
    fn a_container_has_a_part_of_a_folder() {
        let board = Mounts::parse(
            "30 22 179:7 /bramble /var/lib/bramble rw - ext4 /dev/mmcblk0p7 rw\n\
             31 22 179:7 / /data rw - ext4 /dev/mmcblk0p7 rw\n\
             32 22 8:1 / /mnt/usb rw - ext4 /dev/sda1 rw\n",
        );
        let container =
            Mounts::parse("91 90 179:7 /bramble/volumes/db/_data /data rw - ext4 /dev/mmcblk0p7 rw\n");
        for (mount_id, folder, is_mounted) in [
            ("30", "/var/lib/bramble/volumes/db", true),
            ("30", "/var/lib/bramble/volumes/db/_data", true),
            ("30", "/var/lib/bramble/volumes/d", false),
            ("30", "/var/lib/bramble/volumes/db.local", false),
            ("31", "/data/docker/volumes/db", false),
            ("32", "/mnt/usb/bramble/volumes/db", false),
        ] {
            let location = board.locate(mount_id, Path::new(folder)).unwrap();
            assert_eq!(container.has_part_of(&location), is_mounted, "{folder}");
        }
    }

    #[test]
    fn a_folder_is_located_in_the_file_system_of_its_parent() {
        let location = Location::of(Path::new("/proc/self/../sys")).unwrap();
        assert_eq!(location.path, Path::new("/sys"));
        assert!(
            Mounts::read()
                .unwrap()
                .devices_at(Path::new("/proc"))
                .contains(&&*location.device)
        );
    }
}
