//! Repairs a layer's folder in place, from a fresh copy of the layer.
//!
//! Files are renamed over the damaged ones. Running containers keep those that they have open, and later ones find the new files.

use std::fs::{self, File, Metadata};
use std::io::{BufRead as _, BufReader, Result};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Moves all that is missing or different in `old` there from `fresh`, durably. Returns the first such path. Blocks.
pub(crate) fn replace_damaged(fresh: &Path, old: &Path) -> Result<Option<PathBuf>> {
    fs::create_dir_all(old)?;

    let mut first = None;
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        let entries = fs::read_dir(fresh.join(&folder))?.collect::<Result<Vec<_>>>()?;
        for entry in entries {
            let path = folder.join(entry.file_name());
            let (good, suspect) = (fresh.join(&path), old.join(&path));
            let wanted = entry.metadata()?;
            let found = suspect.symlink_metadata().ok();

            match found {
                Some(found) if found.is_dir() && wanted.is_dir() => {
                    folders.push(path);
                    continue;
                }
                Some(found) if is_same((&good, &wanted), (&suspect, &found)).unwrap_or(false) => continue,
                Some(found) if found.is_dir() => fs::remove_dir_all(&suspect)?,
                Some(_) if wanted.is_dir() => fs::remove_file(&suspect)?,
                _ => {}
            }
            fs::rename(good, suspect)?;
            first.get_or_insert(path);
        }
    }

    if first.is_some() {
        nix::unistd::syncfs(&File::open(old)?)?;
    }
    Ok(first)
}

fn is_same((good, wanted): (&Path, &Metadata), (suspect, found): (&Path, &Metadata)) -> Result<bool> {
    if wanted.file_type() != found.file_type() {
        return Ok(false);
    }
    if wanted.is_symlink() {
        return Ok(fs::read_link(good)? == fs::read_link(suspect)?);
    }
    if !wanted.is_file() {
        return Ok(true);
    }

    let facts = |file: &Metadata| (file.len(), file.mode(), file.uid(), file.gid());
    Ok(facts(wanted) == facts(found) && has_same_bytes(good, suspect)?)
}

/// Compares two files of one length.
fn has_same_bytes(one: &Path, other: &Path) -> Result<bool> {
    let open = |path| File::open(path).map(|file| BufReader::with_capacity(fsutil::PIECE, file));
    let (mut one, mut other) = (open(one)?, open(other)?);
    loop {
        let (left, right) = (one.fill_buf()?, other.fill_buf()?);
        let length = left.len().min(right.len());
        if length == 0 || left[..length] != right[..length] {
            return Ok(left.is_empty() && right.is_empty());
        }
        one.consume(length);
        other.consume(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    fn layer() -> tempfile::TempDir {
        let layer = tempfile::tempdir().unwrap();
        fs::create_dir_all(layer.path().join("etc/conf.d")).unwrap();
        for name in ["program", "whole", "etc/conf.d/settings"] {
            fs::write(layer.path().join(name), "good").unwrap();
        }
        symlink("program", layer.path().join("link")).unwrap();
        layer
    }

    #[test]
    fn only_damaged_files_are_replaced() {
        let old = layer();
        let at = |name: &str| old.path().join(name);
        let inode = at("whole").metadata().unwrap().ino();
        assert_eq!(replace_damaged(layer().path(), old.path()).unwrap(), None);

        fs::write(at("program"), "g\0od").unwrap();
        fs::remove_dir_all(at("etc/conf.d")).unwrap();
        fs::remove_file(at("link")).unwrap();
        symlink("elsewhere", at("link")).unwrap();
        assert!(replace_damaged(layer().path(), old.path()).unwrap().is_some());

        for name in ["program", "link", "etc/conf.d/settings"] {
            assert_eq!(fs::read_to_string(at(name)).unwrap(), "good");
        }
        assert_eq!(at("whole").metadata().unwrap().ino(), inode);
    }
}
