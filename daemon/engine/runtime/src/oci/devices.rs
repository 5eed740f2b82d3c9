//! Devices of this board that tasks may ask for.

use exec::Error;
use nix::sys::stat::{major, minor};
use spec::{Device, HostOptions};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

/// Most devices that a board lists, and most in one folder that a task asks for.
const MAX_DEVICES: usize = 512;
/// Folders are looked into so deep (`/dev/bus/usb/001/002`).
const DEPTH: usize = 5;
/// A device node, as a container is to have it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its path in the container.
    pub target: String,
    /// `c` or `b`.
    pub kind: char,
    /// Its major number.
    pub major: i64,
    /// Its minor number.
    pub minor: i64,
    /// Its permissions.
    pub mode: u32,
    /// Its owner.
    pub uid: u32,
    /// Its group.
    pub gid: u32,
    /// Of `r`, `w` and `m`.
    pub access: String,
}

/// The paths of all devices that a service may name, sorted.
pub fn list_devices() -> Vec<String> {
    let mut found = Vec::new();
    look(Path::new("/dev"), DEPTH, &mut found);
    found.sort();
    found.truncate(MAX_DEVICES);
    found
}

/// The path itself if it is a device, else the paths of the devices in that folder.
pub fn device_paths(path: &str) -> Vec<String> {
    if std::fs::metadata(path).is_ok_and(|facts| is_device(&facts)) {
        return vec![path.to_owned()];
    }
    let mut found = Vec::new();
    look(Path::new(path), DEPTH, &mut found);
    found
}

fn look(folder: &Path, depth: usize, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.to_str().is_none_or(spec::is_on_every_board) || found.len() > MAX_DEVICES {
            continue;
        }
        // Follows links: /dev/serial/by-id has the persistent names of USB devices.
        let Ok(facts) = std::fs::metadata(&path) else {
            continue;
        };
        let linked = entry.file_type().is_ok_and(|kind| kind.is_symlink());
        if facts.is_dir() && depth > 1 && !linked {
            look(&path, depth - 1, found);
        } else if is_device(&facts) {
            found.extend(path.to_str().map(str::to_owned));
        }
    }
}

/// The device nodes that a task asks for.
///
/// # Errors
/// [`Error::Fatal`] for one that is not there.
pub fn devices_of(options: &HostOptions) -> Result<Vec<Node>, Error> {
    let mut nodes = Vec::new();
    for device in &options.devices {
        add(device, DEPTH, &mut nodes)?;
    }
    if options.privileged {
        for path in list_devices() {
            let device = Device {
                target: path.clone(),
                path,
                access: "rwm".to_owned(),
            };
            // Ignore a device that was just unplugged.
            let _ = add(&device, DEPTH, &mut nodes);
        }
    }
    Ok(nodes)
}

fn add(device: &Device, depth: usize, nodes: &mut Vec<Node>) -> Result<(), Error> {
    let missing =
        |error: std::io::Error| Error::Fatal(format!("device {} is not on this board: {error}", device.path));
    let facts = std::fs::metadata(&device.path).map_err(missing)?;
    if facts.is_dir() {
        for entry in std::fs::read_dir(&device.path)
            .map_err(missing)?
            .flatten()
            .take(MAX_DEVICES)
        {
            let (path, name) = (entry.path(), entry.file_name());
            let inner = Device {
                path: path.to_string_lossy().into_owned(),
                target: format!("{}/{}", device.target, name.to_string_lossy()),
                access: device.access.clone(),
            };
            let Ok(facts) = std::fs::metadata(&path) else {
                continue;
            };
            let linked = entry.file_type().is_ok_and(|kind| kind.is_symlink());
            if is_device(&facts) || facts.is_dir() && depth > 1 && !linked {
                add(&inner, depth - 1, nodes)?;
            }
        }
        return Ok(());
    }
    let kind = match facts.file_type() {
        kind if kind.is_char_device() => 'c',
        kind if kind.is_block_device() => 'b',
        _ => return Err(Error::Fatal(format!("{} is not a device", device.path))),
    };
    if nodes.iter().all(|known| known.target != device.target) {
        nodes.push(Node {
            target: device.target.clone(),
            kind,
            major: major(facts.rdev()).cast_signed(),
            minor: minor(facts.rdev()).cast_signed(),
            mode: facts.mode() & 0o777,
            uid: facts.uid(),
            gid: facts.gid(),
            access: device.access.clone(),
        });
    }
    Ok(())
}

/// Major and minor number of a device; none if it is none.
pub(crate) fn numbers(path: &str) -> Option<(i64, i64)> {
    let facts = std::fs::metadata(path).ok()?;
    is_device(&facts).then(|| {
        (
            major(facts.rdev()).cast_signed(),
            minor(facts.rdev()).cast_signed(),
        )
    })
}

fn is_device(facts: &std::fs::Metadata) -> bool {
    facts.file_type().is_char_device() || facts.file_type().is_block_device()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(path: &str) -> HostOptions {
        HostOptions {
            devices: vec![Device {
                path: path.to_owned(),
                target: "/dev/x".to_owned(),
                access: "r".to_owned(),
            }],
            ..HostOptions::default()
        }
    }

    #[test]
    fn a_device_is_found_with_its_numbers_and_anything_else_is_refused() {
        let found = devices_of(&options("/dev/null")).unwrap();
        assert_eq!((found[0].kind, found[0].major, found[0].minor), ('c', 1, 3));
        assert_eq!(
            (found[0].target.as_str(), found[0].access.as_str()),
            ("/dev/x", "r")
        );
        assert!(devices_of(&options("/dev/nosuch")).is_err());
        assert!(devices_of(&options("/etc/passwd")).is_err());
        assert!(!list_devices().contains(&"/dev/null".to_owned()));
    }
}
