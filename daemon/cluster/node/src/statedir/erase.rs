//! Erases the state folder of a board that is retired or reset.
//!
//! A reset only leaves a marker. The next daemon erases the files before anything has opened them, and again after a power cut in between.

use super::membership::{self, PARTS};
use super::steps::{self, Step};
use anyhow::{Context, ensure};
use std::path::Path;

const MARKER: &str = "reset";

/// The files that have keys of the cluster, and that outlive a membership. Stores that were set aside have them too.
const KEYS: [&str; 4] = ["set-aside", "joining", "alerts.json", "join-key.json"];

/// What a reset erases beside the membership. The card's repairs, its data disks and the join key stay.
const CONTENTS: [&str; 15] = [
    "set-aside",
    "joining",
    "alerts.json",
    "app-stores",
    "backup-cache",
    "backup-checkpoint.json",
    "board.json",
    "containers",
    "disk-id.json",
    "expected-marks.json",
    "history",
    "replicated",
    "transfers",
    "volumes",
    membership::WIREGUARD,
];

/// Erases the keys that a board still has after it has left its cluster.
///
/// # Errors
/// If the disk can't be written.
pub fn keys(state: &Path) -> anyhow::Result<()> {
    let mut removals = Vec::from(KEYS.map(|name| Step::Remove(name.into())));
    removals.extend(old_stores(state)?);
    steps::take(state, &removals)
}

/// Has the next daemon reset the board.
///
/// # Errors
/// If the disk can't be written.
pub fn request_reset(state: &Path) -> anyhow::Result<()> {
    steps::take(state, &[Step::Write(MARKER.into(), Vec::new())])
}

/// Carries out a reset that was requested.
///
/// # Errors
/// If the disk can't be written, or a volume still has a share or a disk mounted, whose files would be erased too.
pub(super) fn settle(state: &Path) -> anyhow::Result<()> {
    if !state.join(MARKER).exists() {
        return Ok(());
    }
    tracing::warn!("resetting the board");

    let mounts = std::fs::read_to_string("/proc/self/mountinfo").context("reading the mounts")?;
    let root = state.canonicalize().context("finding the state folder")?;
    for name in CONTENTS.iter().chain(&PARTS) {
        let folder = root.join(name);
        ensure!(
            !has_mount(&mounts, &folder),
            "the reset can't erase {}, as something is mounted there: restart the board",
            folder.display()
        );
    }

    let names = CONTENTS.iter().chain(&PARTS).chain(&[membership::FILE]);
    let mut removals: Vec<Step> = names.map(|name| Step::Remove(name.into())).collect();
    removals.extend(old_stores(state)?);
    steps::take(state, &removals)?;
    steps::take(state, &[Step::Remove(MARKER.into())])
}

fn has_mount(mountinfo: &str, folder: &Path) -> bool {
    let mut points = mountinfo.lines().filter_map(|line| line.split(' ').nth(4));
    points.any(|point| Path::new(&point.replace("\\040", " ")).starts_with(folder))
}

/// The removals of stores that were damaged, set back or superseded.
fn old_stores(state: &Path) -> anyhow::Result<Vec<Step>> {
    let entries = std::fs::read_dir(state)
        .context("listing the state folder")?
        .flatten();
    let stores = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("raft."));
    Ok(stores
        .map(|entry| Step::Remove(entry.file_name().into()))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state_with(files: &[&str]) -> tempfile::TempDir {
        let state = tempfile::tempdir().unwrap();
        let writes: Vec<Step> = files
            .iter()
            .map(|file| Step::Write(file.into(), vec![1]))
            .collect();
        steps::take(state.path(), &writes).unwrap();
        state
    }

    fn names(state: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(state).unwrap();
        let mut names: Vec<String> = entries
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    #[test]
    fn a_reset_needs_its_marker_and_spares_data_disks() {
        let state = state_with(&[
            "node.json",
            "raft.damaged/x",
            "volumes/db/x",
            "join-key.json",
            "disk/photos/x",
        ]);
        std::os::unix::fs::symlink(
            state.path().join("disk/photos"),
            state.path().join("volumes/photos"),
        )
        .unwrap();
        settle(state.path()).unwrap();
        assert!(state.path().join("volumes/db/x").exists());

        request_reset(state.path()).unwrap();
        settle(state.path()).unwrap();
        assert_eq!(names(state.path()), ["disk", "join-key.json"]);
        assert!(state.path().join("disk/photos/x").exists());
    }

    #[test]
    fn a_retired_card_keeps_its_volumes_and_no_keys() {
        let state = state_with(&[
            "set-aside/1/seal.key",
            "raft.damaged/x",
            "volumes/db/x",
            "join-key.json",
        ]);
        keys(state.path()).unwrap();
        assert_eq!(names(state.path()), ["volumes"]);
    }

    #[test]
    fn a_mounted_share_is_found() {
        let mounts = "90 25 0:51 / /my\\040state/volumes/nas/_data rw - nfs nas:/films rw\n";
        assert!(has_mount(mounts, Path::new("/my state/volumes")));
        assert!(!has_mount(mounts, Path::new("/my state/containers")));
    }
}
