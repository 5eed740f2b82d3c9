//! Atomic replacement of one membership by another, while the board's tasks keep running.
//!
//! ```text
//!  joining.part/   is being written: counts for nothing
//!  joining/        whole: takes the place of what is there, at once or at the next start
//! ```

use super::copies;
use super::membership::{self, SavedMembership};
use super::steps::{self, Step};
use pki::Identity;
use std::path::Path;

const READY: &str = "joining";
const PART: &str = "joining.part";

/// Stages a membership beside the current one. It takes effect at the next [`settle`].
///
/// # Errors
/// If the disk can't be written; the new membership is then discarded.
pub fn write(state: &Path, saved: &SavedMembership, identity: &Identity) -> anyhow::Result<()> {
    steps::take(state, &[Step::Remove(PART.into())])?;
    identity.save(&state.join(PART), None)?;
    let written = [
        saved.written(Path::new(PART).join(membership::FILE))?,
        Step::Move(PART.into(), READY.into()),
    ];
    steps::take(state, &written).inspect_err(|_| {
        // The caller gets an error, so the next start must not use the new membership.
        if let Err(error) = steps::take(state, &[Step::Remove(READY.into())]) {
            tracing::error!(
                error = format!("{error:#}"),
                "cleaning up after a failed change of membership failed"
            );
        }
    })
}

/// Moves a completely staged membership into place, if there is one.
///
/// # Errors
/// If the disk can't be used. Safe to retry.
pub fn settle(state: &Path) -> anyhow::Result<()> {
    steps::take(state, &replacing(state))
}

fn replacing(state: &Path) -> Vec<Step> {
    let ready = Path::new(READY);
    let mut steps = Vec::new();
    if state.join(PART).exists() {
        steps.push(Step::Remove(PART.into()));
    }
    // This file is moved last: if it is gone, the move is complete.
    if state.join(ready).join(membership::FILE).exists() {
        steps.extend(["raft", "seal.key", "lock", copies::FOLDER].map(|name| Step::Remove(name.into())));
        if state.join(ready).join("tls").exists() {
            steps.push(Step::Remove("tls".into()));
            steps.push(Step::Move(ready.join("tls"), "tls".into()));
        }
        steps.push(Step::Move(ready.join(membership::FILE), membership::FILE.into()));
    }
    if state.join(ready).exists() {
        steps.push(Step::Remove(READY.into()));
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Timestamp;
    use std::fs;

    /// A board with a store of its own, and a new membership beside it.
    fn folder() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        for name in ["raft/log", "tls/old", "agent/tasks", "seal.key", "lock"] {
            fs::create_dir_all(state.join(name).parent().unwrap()).unwrap();
            fs::write(state.join(name), name).unwrap();
        }
        fs::write(state.join("node.json"), r#"{"member":true,"standalone":true}"#).unwrap();
        let identity = Identity::provisional("board", Timestamp::now()).unwrap();
        let saved = SavedMembership {
            member: true,
            ..SavedMembership::default()
        };
        write(state, &saved, &identity).unwrap();
        dir
    }

    #[test]
    fn a_membership_takes_the_place_of_another_wherever_the_power_goes() {
        let steps = replacing(folder().path());
        for cut in 0..=steps.len() {
            let dir = folder();
            let state = dir.path();
            steps::take(state, &steps[..cut]).unwrap();
            settle(state).unwrap();
            let saved = SavedMembership::load(state).unwrap();
            assert!(saved.member && !saved.standalone, "after {cut} steps");
            assert!(
                Identity::load(state, None).unwrap().is_some(),
                "after {cut} steps"
            );
            assert!(!state.join("tls/old").exists() && state.join("agent/tasks").exists());
            for gone in ["raft", "seal.key", "lock", READY] {
                assert!(!state.join(gone).exists(), "{gone} after {cut} steps");
            }
        }
    }

    #[test]
    fn the_store_that_follows_a_replacement_stays() {
        let dir = folder();
        let state = dir.path();
        settle(state).unwrap();
        // The power went before the empty folder was gone; then the node became a manager.
        fs::create_dir(state.join(READY)).unwrap();
        fs::create_dir(state.join("raft")).unwrap();
        settle(state).unwrap();
        assert!(state.join("raft").exists() && !state.join(READY).exists());
    }

    #[test]
    fn a_membership_that_is_not_whole_counts_for_nothing() {
        let dir = folder();
        let state = dir.path();
        fs::rename(state.join(READY), state.join(PART)).unwrap();
        settle(state).unwrap();
        assert!(SavedMembership::load(state).unwrap().standalone);
        assert!(state.join("raft").exists() && !state.join(PART).exists());
    }
}
