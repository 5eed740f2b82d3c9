//! `node.json`: the membership, persisted across restarts.
//!
//! ```text
//!  not a member ── files of the new membership ── node.json says member ──→ member
//!       ↑ ←── files are removed ── node.json says no member ─────────────────┘
//! ```
//! Writing this file is the commit point. Files that a power cut leaves beside a `node.json` that says "not a member" are orphans, and
//! are removed. If no checksum confirms that file, they are set aside instead.

use super::set_aside::{self, Reason};
use super::steps::{self, Step};
use super::{board, copies, join_key};
use anyhow::Context as _;
use model::{Hidden, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use tokio::sync::watch;

/// The file's name.
pub(crate) const FILE: &str = "node.json";
/// Its name once a user has moved it away, to make the board a new node.
const MOVED_AWAY: &str = "node.json.damaged";
/// Files and folders of a membership, beside `node.json`.
pub(super) const PARTS: [&str; 6] = [
    "tls",
    "raft",
    "agent",
    copies::SEAL_KEY,
    copies::LOCK,
    copies::FOLDER,
];
/// The key of encrypted networks; a board that leaves makes a new one.
pub(super) const WIREGUARD: &str = "wireguard.key";

/// `node.json`
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedMembership {
    /// True while this board is a member of a cluster (its certificate is in `tls/`).
    pub member: bool,
    /// True of a board that is in no cluster and has a store of its own, for its containers and networks. It is a `member` of that.
    pub standalone: bool,
    /// True after `docker swarm leave`: the board stays outside until a user runs join or init.
    pub left: bool,
    /// The cluster's name, as boards announce it.
    pub cluster: String,
    /// Its Raft ID while it holds a store.
    pub raft_id: Option<u64>,
    /// The Raft ID whose store was damaged and set aside, until a new ID is assigned.
    pub lost: Option<u64>,
    /// The Raft ID of its copy of the store while it is a standby.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub standby_id: Option<u64>,
    /// The generation of the quorum that this board last switched to: a store that is still being refilled does not know it yet.
    pub generation: u64,
    /// This board's last address: a machine that answers there as the same node has the original of this card.
    pub address: Option<SocketAddr>,
    /// The board's key, by which the managers know it, in case `board.json` is damaged.
    pub board: String,
    /// The card's last machine, if that has a serial number or a substitute for one.
    pub machine: String,
    /// Starts of the machine in which the card took part as this node, this one last; see `manager::copied_card`.
    pub starts: Vec<String>,
    /// A second address to listen at, as its user chose.
    pub listens_also_at: Option<SocketAddr>,
    /// The last addresses of managers, leader first.
    pub managers: Vec<(String, SocketAddr)>,
    /// Ids of removed nodes whose certificates may still be valid.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<String>,
    /// The cluster's floating address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub floating: Option<SavedFloating>,
    /// The cluster's settings that boards need.
    #[serde(skip_serializing_if = "model::Labels::is_empty")]
    pub settings: model::Labels,
}

/// What a board needs to hold the floating address without a leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedFloating {
    /// An address, or `dhcp`.
    pub setting: String,
    /// Authenticates the members' claims.
    pub secret: Hidden<String>,
    /// The cluster's id.
    pub cluster_id: String,
    /// The address that the cluster leased last.
    pub leased: Option<Ipv4Addr>,
}

impl SavedMembership {
    /// True if the node holds a store, or is waiting to replace a damaged one.
    pub fn is_manager(&self) -> bool {
        self.raft_id.is_some() || self.lost.is_some()
    }

    /// True if the node `me` is the only manager of a quorum that has superseded another. It must follow no other leader: a former
    /// manager that was alone leads again when it starts, until it learns of the takeover.
    pub fn is_sole_successor(&self, me: &str) -> bool {
        let is_alone = matches!(&*self.managers, [(manager, _)] if manager == me);
        self.generation > 0 && self.raft_id.is_some() && is_alone
    }

    /// True if the board joined through its card's settings, not through `docker swarm init` or `join`.
    pub fn by_card(&self) -> bool {
        !["", model::DEFAULT_CLUSTER_NAME].contains(&self.cluster.as_str())
    }

    /// Reads it; a board that was never in a cluster has none.
    ///
    /// # Errors
    /// If it is there and can't be read.
    pub fn load(state: &Path) -> anyhow::Result<Self> {
        Ok(read(state)?.unwrap_or_default())
    }

    pub(super) fn written(&self, at: impl Into<PathBuf>) -> anyhow::Result<Step> {
        Ok(Step::Write(at.into(), serde_json::to_vec_pretty(self)?))
    }
}

fn read(state: &Path) -> anyhow::Result<Option<SavedMembership>> {
    Ok(atomicfile::read_json(&state.join(FILE))?)
}

/// Writes it into a folder that is not the board's own.
///
/// # Errors
/// If the disk can't be written.
pub fn write(folder: &Path, saved: &SavedMembership) -> anyhow::Result<()> {
    steps::take(folder, &[saved.written(FILE)?])
}

/// The membership, in memory and on disk: its only writer.
pub struct Membership {
    state: PathBuf,
    saved: watch::Sender<SavedMembership>,
}

impl Membership {
    /// The membership that was loaded from this state folder.
    pub fn new(state: PathBuf, saved: SavedMembership) -> Self {
        Self {
            state,
            saved: watch::Sender::new(saved),
        }
    }

    /// Follows its changes.
    pub fn subscribe(&self) -> watch::Receiver<SavedMembership> {
        self.saved.subscribe()
    }

    /// A copy of what is known now.
    pub fn get(&self) -> SavedMembership {
        self.saved.borrow().clone()
    }

    /// Changes it on disk, then in memory.
    ///
    /// # Errors
    /// If the disk can't be written; then nothing has changed.
    pub fn update(&self, change: impl FnOnce(&mut SavedMembership)) -> anyhow::Result<()> {
        let mut saved = self.get();
        change(&mut saved);
        if saved != *self.saved.borrow() {
            // A write may take seconds, and the async runtime has only two threads.
            tokio::task::block_in_place(|| {
                steps::take(&self.state, &[saved.written(FILE)?])?;
                if saved.member {
                    // The others are older than the membership, so nothing else makes their first copies.
                    for file in [FILE, board::FILE, join_key::FILE] {
                        if self.state.join(file).exists() {
                            copies::try_renew(&self.state, file);
                        }
                    }
                }
                anyhow::Ok(())
            })?;
            self.saved.send_replace(saved);
        }
        Ok(())
    }

    /// Reloads the membership after it was replaced on disk.
    ///
    /// # Errors
    /// If it can't be read.
    pub fn reload(&self) -> anyhow::Result<()> {
        let saved = tokio::task::block_in_place(|| SavedMembership::load(&self.state))?;
        self.saved.send_replace(saved);
        Ok(())
    }

    /// Makes room for the files of a new membership.
    ///
    /// # Errors
    /// If the disk can't be written.
    pub fn begin(&self) -> anyhow::Result<()> {
        let saved = self.get();
        tokio::task::block_in_place(|| steps::take(&self.state, &beginning(&saved)?))
            .context("preparing a new membership")
    }

    /// Ends the membership. With `left`, the board stays outside until a user asks otherwise.
    ///
    /// # Errors
    /// If the disk can't be written: the next start finishes what was begun.
    pub fn end(&self, left: bool) -> anyhow::Result<()> {
        let ended = SavedMembership {
            left,
            ..SavedMembership::default()
        };
        tokio::task::block_in_place(|| steps::take(&self.state, &end(&ended)?))
            .context("removing the membership")?;
        self.saved.send_replace(ended);
        Ok(())
    }
}

fn beginning(saved: &SavedMembership) -> anyhow::Result<Vec<Step>> {
    let outside = SavedMembership {
        member: false,
        ..saved.clone()
    };
    let mut steps = vec![outside.written(FILE)?];
    steps.extend(PARTS.map(|name| Step::Remove(name.into())));
    Ok(steps)
}

fn end(ended: &SavedMembership) -> anyhow::Result<Vec<Step>> {
    let mut steps = beginning(ended)?;
    steps.push(Step::Remove(WIREGUARD.into()));
    Ok(steps)
}

/// Restores a damaged or missing `node.json` from its copy. A board that is not a member continues without it.
///
/// # Errors
/// If a member has no copy: its node identity is unknown, and a new node would lose its containers.
pub(super) fn repair(state: &Path) -> anyhow::Result<()> {
    let path = state.join(FILE);
    if !path.exists() && state.join(MOVED_AWAY).exists() {
        return Ok(());
    }

    let error = match copies::load(state, FILE, read) {
        Ok(Some(saved)) if saved.member => {
            copies::try_renew(state, FILE);
            // A leftover would keep the copy from replacing a lost file.
            let _ = atomicfile::remove(&state.join(MOVED_AWAY));
            return Ok(());
        }
        Ok(_) => return Ok(()),
        Err(error) => error,
    };

    let at = path.display();
    if PARTS.iter().any(|name| state.join(name).exists()) {
        return Err(error.context(format!(
            "{at} holds this board's node identity, but is unreadable and has no copy. The daemon refuses to start, because as a \
             new node this board would lose its containers. Run \"mv {at} {at}.damaged\". Then restore the file from a copy of \
             the card, or the board becomes a new node"
        )));
    }

    tracing::warn!(error = format!("{error:#}"), "reading {FILE} failed");
    steps::take(state, &[Step::Move(FILE.into(), MOVED_AWAY.into())])?;
    fsutil::repairs::record(
        state,
        "node.json of a board outside of any cluster was damaged, and was set aside",
    );
    Ok(())
}

/// Removes what a power cut left of an incomplete or ended membership.
///
/// # Errors
/// If the disk can't be used.
pub(super) fn settle(state: &Path) -> anyhow::Result<()> {
    let Some(saved) = read(state)? else {
        return Ok(());
    };
    if saved.member || !PARTS.iter().any(|name| state.join(name).exists()) {
        return Ok(());
    }

    // One flipped bit in the word "member" reads as "not a member".
    let is_verified = atomicfile::read(&state.join(FILE))?.is_some_and(|content| content.is_verified);
    if !is_verified && ["raft", "tls"].iter().any(|name| state.join(name).exists()) {
        tracing::warn!(
            "{FILE} has no checksum and says that this board is no member: its keys and store are set aside"
        );
        let mut about = set_aside::about_now(state, Reason::Unusable, Timestamp::now());
        about.stays_out = saved.left;
        return set_aside::put(state, &about);
    }

    tracing::info!("removing the leftovers of an ended or incomplete membership");
    steps::take(state, &PARTS.map(|name| Step::Remove(name.into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(state: &Path) {
        std::fs::create_dir_all(state.join("raft")).unwrap();
        for name in ["raft/log", "seal.key", "lock", WIREGUARD] {
            std::fs::write(state.join(name), "a").unwrap();
        }
        let saved = SavedMembership {
            member: true,
            ..SavedMembership::default()
        };
        steps::take(state, &[saved.written(FILE).unwrap()]).unwrap();
    }

    fn remains(state: &Path) -> bool {
        PARTS.iter().any(|name| state.join(name).exists())
    }

    #[test]
    fn a_board_that_leaves_is_outside_or_a_whole_member_wherever_the_power_goes() {
        let ended = SavedMembership {
            left: true,
            ..SavedMembership::default()
        };
        let steps = end(&ended).unwrap();
        for cut in 0..=steps.len() {
            let dir = tempfile::tempdir().unwrap();
            let state = dir.path();
            member(state);
            steps::take(state, &steps[..cut]).unwrap();
            settle(state).unwrap();
            let saved = SavedMembership::load(state).unwrap();
            match cut {
                0 => assert!(saved.member && state.join("raft/log").exists()),
                _ => assert!(saved == ended && !remains(state), "after {cut} steps"),
            }
        }
    }

    #[test]
    fn files_of_a_membership_that_did_not_begin_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        steps::take(state, &beginning(&SavedMembership::default()).unwrap()).unwrap();
        // The power goes before `node.json` says member.
        std::fs::create_dir(state.join("tls")).unwrap();
        std::fs::write(state.join("seal.key"), "new").unwrap();
        settle(state).unwrap();
        assert!(!remains(state));
        // A store without any `node.json` may be a person's last one.
        atomicfile::remove(&state.join(FILE)).unwrap();
        std::fs::create_dir(state.join("raft")).unwrap();
        settle(state).unwrap();
        assert!(state.join("raft").exists());
    }

    #[test]
    fn a_flipped_bit_in_a_file_of_an_earlier_release_deletes_no_store() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        member(state);
        super::super::tests::replace(&state.join(FILE), r#"{"mdmber":true}"#);

        repair(state).unwrap();
        settle(state).unwrap();
        let aside = set_aside::list(state).unwrap();
        assert!(aside.len() == 1 && aside[0].store, "{aside:?}");
    }

    #[test]
    fn a_missing_file_is_restored_unless_a_user_has_moved_it_away() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path();
        member(state);
        std::fs::write(state.join(MOVED_AWAY), "of an earlier membership").unwrap();
        repair(state).unwrap();

        std::fs::remove_file(state.join(FILE)).unwrap();
        repair(state).unwrap();
        assert!(SavedMembership::load(state).unwrap().member);

        std::fs::rename(state.join(FILE), state.join(MOVED_AWAY)).unwrap();
        repair(state).unwrap();
        assert!(!state.join(FILE).exists());
    }
}
