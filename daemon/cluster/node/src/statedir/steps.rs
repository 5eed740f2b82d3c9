//! Steps by which the state folder is changed. A power cut leaves each of them done or not done, and each may be done again.

use anyhow::Context as _;
use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// A step; its paths are below the state folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Writes a file that only root reads, and makes its folder.
    Write(PathBuf, Vec<u8>),
    /// Moves a file or folder, if it is there.
    Move(PathBuf, PathBuf),
    /// Removes a file or folder, if it is there.
    Remove(PathBuf),
}

/// Takes the steps, and returns once they are on the disk.
///
/// # Errors
/// If the disk can't be used. The steps before that are done.
pub fn take(state: &Path, steps: &[Step]) -> anyhow::Result<()> {
    let mut changed = BTreeSet::new();
    for step in steps {
        match step {
            Step::Write(path, content) => {
                let path = state.join(path);
                if let Some(folder) = path.parent() {
                    fs::create_dir_all(folder).with_context(|| format!("creating {}", folder.display()))?;
                }
                atomicfile::write(&path, content, atomicfile::PRIVATE)
                    .with_context(|| format!("writing {}", path.display()))?;
            }
            Step::Move(from, to) => {
                let (from, to) = (state.join(from), state.join(to));
                changed.extend([&from, &to].map(|path| path.parent().map(Path::to_owned)));
                absent_is_fine(fs::rename(&from, &to))
                    .with_context(|| format!("moving {} to {}", from.display(), to.display()))?;
            }
            Step::Remove(path) => {
                let path = state.join(path);
                changed.insert(path.parent().map(Path::to_owned));
                remove(&path)?;
            }
        }
    }
    // A file that was written is on the disk already.
    for folder in changed.into_iter().flatten() {
        let synced = fs::File::open(&folder).and_then(|folder| folder.sync_all());
        absent_is_fine(synced).with_context(|| format!("writing {}", folder.display()))?;
    }
    Ok(())
}

fn remove(path: &Path) -> anyhow::Result<()> {
    let removed = match path.is_dir() {
        true => fs::remove_dir_all(path),
        false => fs::remove_file(path),
    };
    absent_is_fine(removed).with_context(|| format!("removing {}", path.display()))
}

fn absent_is_fine(result: std::io::Result<()>) -> std::io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}
