//! `docker diff`: what a container changed of its image.

use fsutil::root::Root;
use fsutil::rootfs::RootFs;
use model::{LocalChange, LocalLayers};
use std::collections::HashSet;
use std::fs::Metadata;
use std::io::{Error, Result};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

/// Most changes that are listed.
const MAX_CHANGES: usize = 100_000;
/// Places that are made for what every container has mounted. They are not its changes, as with Docker.
const PLACES: [&str; 10] = [
    "/.dockerenv",
    "/dev/console",
    "/dev/mqueue",
    "/dev/pts",
    "/dev/shm",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/resolv.conf",
    "/proc",
    "/sys",
];

/// Compares the writable layer of a container with the layers below. Blocks.
pub(super) fn of(layers: LocalLayers) -> Result<Vec<LocalChange>> {
    let LocalLayers { upper, mut lower, .. } = layers;
    let own = Root::at(Path::new(&upper))?;
    if lower.is_empty() {
        return changed(&own, None);
    }
    let image = RootFs {
        layers: LocalLayers {
            upper: lower.remove(0),
            lower,
            ..LocalLayers::default()
        },
        ..RootFs::default()
    };
    changed(&own, Some(&image.open()?))
}

/// Something in a container's own layer.
struct Found {
    path: PathBuf,
    kind: u8,
    /// Counts only if something below it does.
    unchanged: bool,
}

fn changed(own: &Root, image: Option<&Root>) -> Result<Vec<LocalChange>> {
    let mut all = Vec::new();
    let mut waiting = vec![PathBuf::from("/")];
    while let Some(folder) = waiting.pop() {
        for entry in std::fs::read_dir(own.folder(&folder)?.path())? {
            let path = folder.join(entry?.file_name());
            let (meta, _) = own.look(&path)?;
            let was = image.and_then(|image| image.look(&path).ok()).map(|(was, _)| was);
            // The kernel's mark of something that is gone.
            let gone = meta.file_type().is_char_device() && meta.rdev() == 0;
            if meta.is_dir() {
                waiting.push(path.clone());
            }
            let kind = match (gone, &was) {
                (true, _) => 2,
                (false, Some(_)) => 0,
                (false, None) => 1,
            };
            all.push(Found {
                unchanged: is_place(&path, &meta) || !gone && is_way(own, &path, &meta, was.as_ref()),
                path,
                kind,
            });
            if all.len() > MAX_CHANGES {
                return Err(Error::other(format!("more than {MAX_CHANGES} changes")));
            }
        }
    }
    Ok(counted(all))
}

/// True of a place that was made for a mount, and nothing else.
fn is_place(path: &Path, meta: &Metadata) -> bool {
    PLACES.iter().any(|place| path == Path::new(place))
        && (meta.is_dir() || meta.is_file() && meta.len() == 0)
}

/// True of a folder that is there only for what is in it: that has changed, not the folder.
fn is_way(own: &Root, path: &Path, meta: &Metadata, was: Option<&Metadata>) -> bool {
    // Such a place changes the times of its folder, or has it made.
    let has_places = || {
        let mut places = PLACES.iter().map(Path::new);
        places.any(|place| place.parent() == Some(path) && own.look(place).is_ok())
    };
    let facts = |meta: &Metadata| (meta.mode(), meta.uid(), meta.gid());
    let time = |meta: &Metadata| (meta.mtime(), meta.mtime_nsec());
    meta.is_dir()
        && match was {
            Some(was) => facts(was) == facts(meta) && (time(was) == time(meta) || has_places()),
            None => has_places(),
        }
}

/// Those that count, by their paths.
fn counted(mut all: Vec<Found>) -> Vec<LocalChange> {
    all.sort_by(|one, other| one.path.cmp(&other.path));
    let (mut parents, mut counted) = (HashSet::new(), Vec::new());
    // What is in a folder comes after it.
    for found in all.into_iter().rev() {
        if found.unchanged && !parents.contains(&found.path) {
            continue;
        }
        parents.extend(found.path.parent().map(Path::to_owned));
        counted.push(LocalChange {
            path: found.path.to_string_lossy().into_owned(),
            kind: found.kind,
        });
    }
    counted.reverse();
    counted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_of_mounts_are_no_changes() {
        let dir = tempfile::tempdir().unwrap();
        let at = |path: &str| dir.path().join(path);
        for folder in [
            "image/etc",
            "image/srv",
            "own/etc",
            "own/proc",
            "own/dev/shm",
            "own/srv/new",
            "own/empty",
        ] {
            std::fs::create_dir_all(at(folder)).unwrap();
        }
        for file in [
            "own/etc/hosts",
            "own/srv/new/file",
            "image/srv/old",
            "own/srv/old",
        ] {
            std::fs::write(at(file), "").unwrap();
        }
        let changes = || {
            let all = changed(
                &Root::at(&at("own")).unwrap(),
                Some(&Root::at(&at("image")).unwrap()),
            );
            let all = all.unwrap().into_iter();
            all.map(|change| format!("{} {}", change.kind, change.path))
                .collect::<Vec<_>>()
        };
        let mut expected = vec![
            "1 /empty",
            "0 /srv",
            "1 /srv/new",
            "1 /srv/new/file",
            "0 /srv/old",
        ];
        assert_eq!(changes(), expected);
        // What is written over such a place is one.
        std::fs::write(at("own/etc/hosts"), "mine").unwrap();
        expected.splice(1..1, ["0 /etc", "1 /etc/hosts"]);
        assert_eq!(changes(), expected);
    }
}
