//! Set-aside memberships: the files that made this board a node, kept in case leaving the cluster was a mistake.
//!
//! ```text
//! state/set-aside/2026-12-21-copy/    board.json node.json tls/ raft/ agent/ … as they were
//!                                 about.json  when, why, which node of which cluster
//! state/set-aside/restore             the name of one that is to come back: done when the daemon starts
//! ```
//! Files are moved one by one. A power cut in between leaves a folder ending in `.part`, or the file `restoring`; the next start
//! finishes the move before anything else is read.

mod about;
mod listed;
pub mod stores;

use super::membership::{self, SavedMembership};
use super::steps::{self, Step};
use anyhow::{Context as _, bail};
use model::Timestamp;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

pub use about::{Reason, SetAsideInfo};
pub use listed::listed;
pub use stores::{StoreAside, stores};

/// The board's own key.
const BOARD: &str = super::board::FILE;
const FOLDER: &str = "set-aside";
const ABOUT: &str = "about.json";
const PART: &str = ".part";
/// Contains the name of the membership to restore.
const RESTORE: &str = "set-aside/restore";
/// The same, once the current membership is out of the way.
const RESTORING: &str = "set-aside/restoring";
/// Exists if the current membership is to be set aside at the next start.
const ABANDON: &str = "set-aside/abandon";
/// The number of memberships kept: most are small, but a manager's includes the store.
pub const MAX_KEPT: usize = 5;

/// Names of what makes a board a member of a cluster; images and volumes are no part of it.
fn all_parts() -> impl Iterator<Item = &'static str> {
    let first = std::iter::once(membership::FILE);
    first.chain(membership::PARTS).chain([membership::WIREGUARD])
}

/// A membership that was set aside.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetAside {
    /// The name by which it is restored.
    pub name: String,
    /// Its `about.json`.
    pub about: SetAsideInfo,
    /// True if a manager's store is in it.
    pub store: bool,
    /// Its size in bytes.
    pub size: u64,
}

/// Sets aside what makes this board a member. Does nothing if there is no such thing.
///
/// # Errors
/// If the disk can't be written: what was not moved is moved at the next start.
pub fn put(state: &Path, about: &SetAsideInfo) -> anyhow::Result<()> {
    put_without_trimming(state, about)?;
    trim(state)
}

fn put_without_trimming(state: &Path, about: &SetAsideInfo) -> anyhow::Result<()> {
    if !all_parts().any(|name| state.join(name).exists()) {
        return Ok(());
    }
    let folder = state.join(FOLDER);
    let day = about.at.strftime("%Y-%m-%d");
    let name = format!("{day}-{}", about.reason.as_str());
    let taken = |name: &str| folder.join(name).exists() || folder.join(format!("{name}{PART}")).exists();
    let free = (2..).map(|number| format!("{name}-{number}"));
    let name = std::iter::once(name.clone())
        .chain(free)
        .find(|name| !taken(name));
    let part = format!("{}{PART}", name.unwrap_or_default());
    let about_it = Path::new(FOLDER).join(&part).join(ABOUT);
    steps::take(state, &[Step::Write(about_it, serde_json::to_vec_pretty(about)?)])?;
    steps::take(state, &steps_to_set_aside(state, &part)?)
}

/// Adds the board's own key and `about.json` to a copy of its membership.
///
/// # Errors
/// If the disk can't be read or written.
pub fn write_copied(state: &Path, to: &Path, now: Timestamp) -> anyhow::Result<()> {
    let key = std::fs::read(state.join(BOARD)).context("reading the board's key")?;
    let about = serde_json::to_vec_pretty(&about_now(state, Reason::Backup, now))?;
    steps::take(
        to,
        &[Step::Write(BOARD.into(), key), Step::Write(ABOUT.into(), about)],
    )
}

/// Adds a membership restored from a backup (a complete folder on the same disk) to the set-aside ones. Returns its name.
///
/// # Errors
/// If the folder is not a membership, or the disk can't be written.
pub fn put_restored(state: &Path, from: &Path) -> anyhow::Result<String> {
    let about = std::fs::read(from.join(ABOUT)).context("the backup contains no cluster")?;
    let about: SetAsideInfo = serde_json::from_slice(&about).context("reading the cluster in the backup")?;
    let day = about.at.strftime("%Y-%m-%d");
    let name = format!("{day}-{}", Reason::Backup.as_str());
    let place = state.join(FOLDER).join(&name);
    // The same backup, restored before and not used.
    steps::take(state, &[Step::Remove(Path::new(FOLDER).join(&name))])?;
    std::fs::create_dir_all(state.join(FOLDER))?;
    std::fs::rename(from, &place)
        .with_context(|| format!("moving {} to {}", from.display(), place.display()))?;
    std::fs::File::open(state.join(FOLDER))?.sync_all()?;
    Ok(name)
}

/// Sets aside a store of unknown ownership: it may be its cluster's last copy.
///
/// # Errors
/// If the disk can't be written.
pub fn put_unknown_store(state: &Path, now: Timestamp) -> anyhow::Result<()> {
    match state.join("raft").exists() && !state.join(membership::FILE).exists() {
        true => put(state, &about_now(state, Reason::Unusable, now)),
        false => Ok(()),
    }
}

/// Finishes interrupted moves and performs a requested restore. Call before anything else reads the state folder.
///
/// # Errors
/// If the disk can't be used.
pub fn settle(state: &Path, now: Timestamp) -> anyhow::Result<()> {
    for name in names(&state.join(FOLDER))? {
        if name.ends_with(PART) {
            let steps = match state.join(FOLDER).join(&name).join(ABOUT).exists() {
                true => steps_to_set_aside(state, &name)?,
                // Nothing was moved yet.
                false => vec![Step::Remove(Path::new(FOLDER).join(&name))],
            };
            steps::take(state, &steps)?;
        }
    }
    if state.join(ABANDON).exists() {
        put(state, &about_now(state, Reason::Replaced, now))?;
        steps::take(state, &[Step::Remove(ABANDON.into())])?;
    }
    if let Some(name) = read_name(state, RESTORE) {
        if state.join(FOLDER).join(&name).join(ABOUT).exists() {
            // Trimmed afterwards, as the membership to restore may be the oldest.
            put_without_trimming(state, &about_now(state, Reason::Replaced, now))?;
            let (wanted, under_way) = (RESTORE.into(), RESTORING.into());
            steps::take(
                state,
                &[Step::Remove(BOARD.into()), Step::Move(wanted, under_way)],
            )?;
        } else {
            tracing::warn!(name, "no membership is set aside under this name");
            steps::take(state, &[Step::Remove(RESTORE.into())])?;
        }
    }
    if let Some(name) = read_name(state, RESTORING) {
        steps::take(state, &steps_to_restore(&name))?;
        tracing::info!(name, "restored a membership that was set aside");
        trim(state)?;
    }
    Ok(())
}

fn read_name(state: &Path, file: &str) -> Option<String> {
    let name = std::fs::read_to_string(state.join(file)).ok()?;
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

/// Lists memberships that are set aside, the oldest first.
///
/// # Errors
/// If it can't be read.
pub fn list(state: &Path) -> anyhow::Result<Vec<SetAside>> {
    let folder = state.join(FOLDER);
    let mut all = Vec::new();
    for name in names(&folder)? {
        let Ok(about) = std::fs::read(folder.join(&name).join(ABOUT)) else {
            continue;
        };
        all.push(SetAside {
            about: serde_json::from_slice(&about).unwrap_or_default(),
            store: folder.join(&name).join("raft").exists(),
            size: size(&folder.join(&name)),
            name,
        });
    }
    all.sort_by(|a, b| (a.about.at, &a.name).cmp(&(b.about.at, &b.name)));
    Ok(all)
}

/// Requests a restore at the daemon's next start.
///
/// # Errors
/// If there is none of this name, or the disk can't be written.
pub fn request_restore(state: &Path, name: &str) -> anyhow::Result<()> {
    known(state, name)?;
    steps::take(state, &[Step::Write(RESTORE.into(), name.into())])
}

/// Has the next start set the current membership aside, so that the board looks for the cluster on its card again.
///
/// # Errors
/// If the disk can't be written.
pub fn request_abandon(state: &Path) -> anyhow::Result<()> {
    steps::take(state, &[Step::Write(ABANDON.into(), Vec::new())])
}

/// Permanently removes a set-aside membership or store by name.
///
/// # Errors
/// If there is none of this name, or the disk can't be written.
pub fn remove(state: &Path, name: &str) -> anyhow::Result<()> {
    if stores(state).iter().any(|store| store.name == name) {
        return steps::take(state, &[Step::Remove(name.into())]);
    }
    known(state, name)?;
    steps::take(state, &[Step::Remove(Path::new(FOLDER).join(name))])
}

/// Describes the membership that is there.
pub fn about_now(state: &Path, reason: Reason, at: Timestamp) -> SetAsideInfo {
    let saved = SavedMembership::load(state).unwrap_or_default();
    let identity = pki::Identity::load(state, None).ok().flatten();
    SetAsideInfo {
        at,
        reason,
        cluster: saved.cluster,
        node: identity
            .map(|identity| identity.node_id().to_owned())
            .unwrap_or_default(),
        stays_out: false,
    }
}

fn known(state: &Path, name: &str) -> anyhow::Result<()> {
    if let Some(store) = stores(state).iter().find(|store| store.name == name) {
        bail!("{name} can't be restored: it is {}", store.text);
    }
    let all = list(state)?;
    if all.iter().any(|aside| aside.name == name) {
        return Ok(());
    }
    let names: Vec<&str> = all.iter().map(|aside| aside.name.as_str()).collect();
    match names.is_empty() {
        true => bail!("nothing is set aside on this board"),
        false => bail!("nothing is set aside as {name}; available: {}", names.join(", ")),
    }
}

/// The steps that move the membership into a folder ending in `.part`, and then drop that suffix.
fn steps_to_set_aside(state: &Path, part: &str) -> anyhow::Result<Vec<Step>> {
    let folder = Path::new(FOLDER).join(part);
    let about = std::fs::read(state.join(&folder).join(ABOUT)).ok();
    let about: SetAsideInfo = about
        .and_then(|bytes| serde_json::from_slice(&bytes).ok())
        .unwrap_or_default();
    let mut steps = Vec::new();
    // Move the key first: with only the old key left, this board would be admitted as the node that it must no longer be.
    if !state.join(&folder).join(BOARD).exists() {
        match (about.reason.takes_key(), std::fs::read(state.join(BOARD))) {
            (true, _) => steps.push(Step::Move(BOARD.into(), folder.join(BOARD))),
            (false, Ok(key)) => steps.push(Step::Write(folder.join(BOARD), key)),
            (false, Err(_)) => {}
        }
    }
    for name in all_parts() {
        // What is there already is older than a `node.json` that was written since.
        if !state.join(&folder).join(name).exists() {
            steps.push(Step::Move(name.into(), folder.join(name)));
        }
    }
    if about.stays_out {
        let outside = SavedMembership {
            left: true,
            ..SavedMembership::default()
        };
        steps.push(outside.written(membership::FILE)?);
    }
    let whole = Path::new(FOLDER).join(part.trim_end_matches(PART));
    steps.push(Step::Move(folder, whole));
    Ok(steps)
}

fn steps_to_restore(name: &str) -> Vec<Step> {
    let folder = Path::new(FOLDER).join(name);
    let parts = all_parts().chain([BOARD]);
    let mut steps: Vec<Step> = parts
        .map(|name| Step::Move(folder.join(name), name.into()))
        .collect();
    steps.push(Step::Remove(folder));
    steps.push(Step::Remove(RESTORING.into()));
    steps
}

/// Keeps at most [`MAX_KEPT`] memberships. Removes the oldest, preferring unused ones and sparing those with a store.
fn trim(state: &Path) -> anyhow::Result<()> {
    let mut all = list(state)?;
    while all.len() > MAX_KEPT {
        let unused = all.iter().position(|aside| aside.about.reason == Reason::Merged);
        let oldest = unused.or_else(|| all.iter().position(|aside| !aside.store));
        let oldest = oldest.unwrap_or_default();
        let gone = all.remove(oldest);
        tracing::warn!(name = %gone.name, "at most {MAX_KEPT} set-aside memberships are kept: removing the oldest");
        remove(state, &gone.name)?;
    }
    Ok(())
}

fn names(folder: &Path) -> anyhow::Result<Vec<String>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| format!("reading {}", folder.display()))?,
    };
    let name = |entry: std::io::Result<std::fs::DirEntry>| entry.ok()?.file_name().into_string().ok();
    Ok(entries.filter_map(name).collect())
}

fn size(path: &PathBuf) -> u64 {
    let Ok(entries) = std::fs::read_dir(path) else {
        return std::fs::symlink_metadata(path).map_or(0, |file| file.len());
    };
    entries.flatten().map(|entry| size(&entry.path())).sum()
}

#[cfg(test)]
#[path = "set_aside_tests.rs"]
mod tests;
