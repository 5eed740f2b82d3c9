//! The folder of this node's store.

use anyhow::Context as _;
use std::path::{Path, PathBuf};

/// The store's folder.
pub fn dir(state: &Path) -> PathBuf {
    state.join("raft")
}

/// Keeps a store where nothing reads it, for whoever wants to know what happened; the last one of a name only.
///
/// # Errors
/// If the disk can't be written.
pub fn set_aside(state: &Path, name: &str) -> anyhow::Result<()> {
    // After a power cut it is there already.
    if !dir(state).exists() {
        return Ok(());
    }
    let aside = state.join(name);
    remove_dir(&aside)?;
    std::fs::rename(dir(state), &aside).context("setting the store aside")
}

/// Removes the store.
///
/// # Errors
/// If the disk can't be written.
pub fn remove(state: &Path) -> anyhow::Result<()> {
    remove_dir(&dir(state))
}

fn remove_dir(dir: &Path) -> anyhow::Result<()> {
    atomicfile::remove_folder(dir).context("removing the old store")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_that_is_set_aside_again_after_a_power_cut_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let state = folder.path();
        for content in ["old", "new"] {
            std::fs::create_dir(dir(state)).unwrap();
            std::fs::write(dir(state).join("log"), content).unwrap();
            for _ in 0..2 {
                set_aside(state, "raft.damaged").unwrap();
            }
            let saved = std::fs::read_to_string(state.join("raft.damaged/log")).unwrap();
            assert_eq!(saved, content);
        }
    }
}
