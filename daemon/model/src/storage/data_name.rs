//! The names of an app's data: a volume has its own name, and a folder of a board has its absolute path.

use crate::{VOLUMES_PATH, check_volume_name, path_parts};
use std::path::Path;

/// Precedes a folder's path in snapshots.
const FOLDERS_PATH: &str = "/folders";
/// The longest path of a saved folder, in bytes.
const MAX_PATH: usize = 1024;
/// These belong to a board's system, with all that is below them.
const SYSTEM_TREES: [&str; 13] = [
    "/bin",
    "/boot",
    "/dev",
    "/etc/bramble",
    "/etc/ssh",
    "/etc/systemd",
    "/lib",
    "/proc",
    "/run",
    "/sbin",
    "/sys",
    "/usr",
    "/var/lib/containerd",
];
/// These belong to the system too, but apps have their own folders below them.
const SYSTEM_FOLDERS: [&str; 8] = [
    "/", "/etc", "/home", "/root", "/tmp", "/var", "/var/lib", "/var/log",
];

/// Checks the name of a volume, or the path of a folder that backups may save and restores may replace.
///
/// # Errors
/// What is wrong with the name.
pub fn check_data_name(name: &str) -> Result<(), String> {
    let Some(relative) = name.strip_prefix('/') else {
        return check_volume_name(name);
    };
    if path_parts(name).join("/") != relative || name.len() > MAX_PATH || name.contains(char::is_control) {
        return Err(format!(
            "invalid folder {name:?}: expected a plain path such as /srv/photos"
        ));
    }
    match SYSTEM_FOLDERS.contains(&name) || SYSTEM_TREES.iter().any(|tree| Path::new(name).starts_with(tree))
    {
        true => Err(format!(
            "{name} belongs to the board's system, which a restore must not replace: give the app a folder of its own"
        )),
        false => Ok(()),
    }
}

/// True of the same volume, and of two folders if one contains the other.
pub fn data_overlaps(one: &str, other: &str) -> bool {
    data_contains(one, other) || data_contains(other, one)
}

/// True of the same volume, and of a folder and any path in it.
pub fn data_contains(outer: &str, inner: &str) -> bool {
    outer == inner || outer.starts_with('/') && Path::new(inner).starts_with(outer)
}

/// The path of a volume or folder in its snapshots. The files are in `_data` below that path.
pub fn snapshot_path(name: &str) -> String {
    let prefix = if name.starts_with('/') {
        FOLDERS_PATH
    } else {
        VOLUMES_PATH
    };
    format!("{prefix}{name}")
}

/// The inverse of [`snapshot_path`].
pub fn data_name(path: &str) -> Option<&str> {
    let folder = path
        .strip_prefix(FOLDERS_PATH)
        .filter(|name| name.starts_with('/'));
    folder.or_else(|| path.strip_prefix(VOLUMES_PATH))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_folders_outside_the_system_are_data() {
        for name in ["db", "/srv/my photos", "/etc/pihole", "/library"] {
            assert_eq!(check_data_name(name), Ok(()));
            assert_eq!(data_name(&snapshot_path(name)), Some(name));
        }
        for name in [
            "/",
            "/etc",
            "/usr/bin",
            "/srv/../etc",
            "/srv/a/",
            "srv/a",
            "/a\nb",
        ] {
            assert!(check_data_name(name).is_err(), "{name}");
        }
        assert!(data_overlaps("/srv/a/b", "/srv/a"));
        assert!(!data_overlaps("/srv/ab", "/srv/a") && !data_overlaps("", "/srv"));
    }
}
