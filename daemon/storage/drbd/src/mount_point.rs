//! The folder where a volume's file system is mounted, in the place of a local volume's.
//!
//! A local volume may be there all the same: it came with a restore of the whole cluster, say, or from a board that was lost while its volume became
//! a replicated one.

use crate::kept::numbered;
use exec::Error;
use fsutil::mounts::is_in_container;
use fsutil::threads::run_blocking;
use std::io::{ErrorKind, Result as IoResult};
use std::path::{Path, PathBuf};

/// Ends the new name of a local volume.
const LOCAL: &str = ".local";

/// Creates the mount point. An existing local volume there is renamed.
///
/// # Errors
/// [`Error::Temporary`], also while containers use the local volume.
pub(crate) async fn make(at: PathBuf) -> Result<(), Error> {
    let made = run_blocking(move || make_folder(&at)).await?;
    made.map_err(|error| {
        Error::Temporary(match error.kind() {
            ErrorKind::DirectoryNotEmpty => {
                "containers of this board still use a local volume of the same name: restart them".to_owned()
            }
            ErrorKind::ResourceBusy => {
                "a removed volume of the same name is still open on this board".to_owned()
            }
            _ => format!("creating the volume's mount point: {error}"),
        })
    })
}

fn make_folder(at: &Path) -> IoResult<()> {
    // An empty folder goes: one that a power cut left.
    match std::fs::remove_dir(at) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => {
            if is_in_container(at)? {
                return Err(error);
            }
            let other = other_name(at);
            std::fs::rename(at, &other)?;
            tracing::warn!(
                folder = %other.display(),
                "renamed a local volume that had the name of a replicated volume"
            );
        }
        // The link to a local volume on a data disk, which keeps the files.
        Err(_) if at.is_symlink() => std::fs::remove_file(at)?,
        Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    std::fs::create_dir_all(at)
}

fn other_name(at: &Path) -> PathBuf {
    let name = PathBuf::from(format!("{}{LOCAL}", at.display()));
    match name.exists() {
        true => numbered(&name),
        false => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_volume_of_the_same_name_gets_another_one() {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path().join("volumes/volume-of-this-test");
        make_folder(&at).unwrap();
        for content in ["1", "2"] {
            std::fs::create_dir(at.join("_data")).unwrap();
            std::fs::write(at.join("_data/file"), content).unwrap();
            make_folder(&at).unwrap();
            assert_eq!(std::fs::read_dir(&at).unwrap().count(), 0);
        }
        let read = |name: &str| std::fs::read_to_string(at.with_file_name(name).join("_data/file")).unwrap();
        assert_eq!(read("volume-of-this-test.local"), "1");
        assert_eq!(read("volume-of-this-test.local-1"), "2");
    }
}
