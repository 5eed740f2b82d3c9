//! The paths that a backup leaves out. Their patterns are saved beside the files, and a restore keeps today's files at those paths.

use model::Exclusions;
use std::fs::{self, File, Metadata};
use std::io::{Error, ErrorKind, Result};
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::{Path, PathBuf};

/// The file with the patterns, beside `_data`.
pub const EXCLUSIONS_FILE: &str = "excluded.json";
/// The largest such file that is read, in bytes.
const MAX_SIZE: u64 = 1 << 20;

/// The patterns in a volume's folder, which may come from a repository.
pub(super) fn read(folder: &Path) -> Result<Exclusions> {
    let path = folder.join(EXCLUSIONS_FILE);
    match path.symlink_metadata() {
        Ok(facts) if facts.is_file() && facts.len() <= MAX_SIZE => {
            Ok(atomicfile::read_json(&path)?.unwrap_or_default())
        }
        Ok(_) => Err(Error::other(format!("{} is not a list of paths", path.display()))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Exclusions::default()),
        Err(error) => Err(error),
    }
}

/// Writes the patterns of the next backup into a volume's folder, unless they are there already.
///
/// # Errors
/// If the folder can't be written. The backup must then leave nothing out.
pub fn note_exclusions(folder: &Path, excluded: &Exclusions) -> Result<()> {
    match read(folder) {
        Ok(noted) if noted == *excluded => Ok(()),
        _ if excluded.is_empty() => atomicfile::remove(&folder.join(EXCLUSIONS_FILE)),
        _ => atomicfile::write_json(&folder.join(EXCLUSIONS_FILE), excluded),
    }
}

/// Adds the excluded files of `live` to `staged`. They are linked, not moved, so the restore can still be undone. No program may be using
/// either folder. `skipped`: names at the top that the swap leaves in place.
pub(super) fn carry_over(live: &Path, staged: &Path, excluded: &Exclusions, skipped: &[&str]) -> Result<()> {
    if excluded.is_empty() || !live.exists() {
        return Ok(());
    }
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        let mut is_mirrored = false;
        for entry in fs::read_dir(live.join(&folder))? {
            let entry = entry?;
            let path = folder.join(entry.file_name());
            if !excluded.reaches_into(&path) || skipped.iter().any(|name| path == Path::new(name)) {
                continue;
            }
            if excluded.excludes(&path) && !excluded.excludes(&folder) {
                // A backup from before the exclusion has older files here, which must not mix with today's.
                mirror_folders(live, staged, &folder)?;
                remove_entry(&staged.join(&path))?;
            }
            if entry.file_type()?.is_dir() {
                folders.push(path);
            } else if excluded.excludes(&path) {
                if !std::mem::replace(&mut is_mirrored, true) {
                    mirror_folders(live, staged, &folder)?;
                }
                link_or_copy(&entry.path(), staged, &path)?;
            }
        }
        if !is_mirrored && excluded.excludes(&folder) {
            mirror_folders(live, staged, &folder)?;
        }
    }
    Ok(nix::unistd::syncfs(File::open(staged)?)?)
}

fn remove_entry(path: &Path) -> Result<()> {
    match path.symlink_metadata() {
        Ok(facts) if facts.is_dir() => atomicfile::remove_folder(path),
        Ok(_) => fs::remove_file(path),
        Err(error) => super::pinned::ignore_missing(error),
    }
}

/// Creates the folders of a path that `staged` lacks. Follows no link of the backup.
fn mirror_folders(live: &Path, staged: &Path, path: &Path) -> Result<()> {
    let mut below = PathBuf::new();
    for name in path {
        below.push(name);
        let folder = staged.join(&below);
        match folder.symlink_metadata() {
            Ok(facts) if facts.is_dir() => {}
            Ok(_) => {
                return Err(Error::other(format!(
                    "{} has files that the backup left out, but is not a folder in the backup: move or delete them, and try again",
                    below.display()
                )));
            }
            Err(_) => {
                fs::create_dir(&folder)?;
                copy_access(&live.join(&below).symlink_metadata()?, &folder)?;
            }
        }
    }
    Ok(())
}

fn link_or_copy(from: &Path, staged: &Path, path: &Path) -> Result<()> {
    match fs::hard_link(from, staged.join(path)) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        // exFAT has no hard links.
        Err(_) if from.symlink_metadata()?.is_file() => {
            let draft = staged.with_file_name("copy");
            std::io::copy(&mut File::open(from)?, &mut File::create_new(&draft)?)?;
            copy_access(&from.symlink_metadata()?, &draft)?;
            fs::rename(draft, staged.join(path))
        }
        linked => linked,
    }
}

/// Sets the owner and the mode where they differ: some file systems refuse any change.
pub(super) fn copy_access(wanted: &Metadata, path: &Path) -> Result<()> {
    let present = path.symlink_metadata()?;
    if (present.uid(), present.gid()) != (wanted.uid(), wanted.gid()) {
        lchown(path, Some(wanted.uid()), Some(wanted.gid()))?;
    }
    match present.mode() == wanted.mode() {
        true => Ok(()),
        false => fs::set_permissions(path, wanted.permissions()),
    }
}
