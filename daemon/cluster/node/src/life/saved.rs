//! The node's saved state, loaded when the daemon starts.

use crate::lock;
use crate::statedir::set_aside::{self, Reason};
use crate::statedir::{BoardIdentity, SavedMembership, copies};
use anyhow::Context as _;
use pki::{Clock, Identity};
use std::path::Path;

/// A node as the state folder has it.
pub(super) struct Saved {
    pub membership: SavedMembership,
    /// Provisional for a board outside of clusters, and for one that is locked.
    pub identity: Identity,
    pub is_locked: bool,
}

impl Saved {
    /// Reads it. A membership whose certificate is missing is set aside.
    ///
    /// # Errors
    /// If the files can't be read, or the certificate is damaged.
    pub fn read(board: &BoardIdentity, clock: &Clock) -> anyhow::Result<Self> {
        let mut membership = SavedMembership::load(&board.state)?;
        let is_locked = membership.member && lock::locked(&board.state);
        let identity = match (membership.member, is_locked) {
            (false, _) => None,
            // One that is sealed is read once the board is unlocked.
            (true, true) => Identity::load(&board.state, None).ok().flatten(),
            (true, false) => load_identity(&board.state)?,
        };
        if membership.member && !is_locked && identity.is_none() {
            tracing::error!("this node's certificate is missing: its membership is set aside");
            let about = set_aside::about_now(&board.state, Reason::Unusable, clock.now());
            set_aside::put(&board.state, &about)?;
            membership = SavedMembership::default();
        }
        let identity = match identity {
            Some(identity) => identity,
            None => Identity::provisional(&board.key, clock.now())?,
        };
        Ok(Self {
            membership,
            identity,
            is_locked,
        })
    }
}

fn load_identity(state: &Path) -> anyhow::Result<Option<Identity>> {
    let loaded = copies::load(state, copies::NODE_KEY, |dir| Ok(Identity::load(dir, None)?));
    let identity = loaded.with_context(|| {
        let at = pki::identity::key_file(state);
        let at = at.display();
        format!(
            "{at} holds this node's key and certificate, but is unusable and has no copy. The daemon refuses to start, because \
             as a new node this board would lose its containers. Run \"mv {at} {at}.damaged\". Then restore the file from \
             a copy of the card, or the board becomes a new node"
        )
    })?;
    if identity.is_some() {
        copies::try_renew(state, copies::NODE_KEY);
    }
    Ok(identity)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_without_a_certificate_is_outside_and_its_store_is_kept() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        std::fs::create_dir_all(state.join("raft")).unwrap();
        std::fs::write(state.join("node.json"), r#"{"member":true,"cluster":"home"}"#).unwrap();
        let board = BoardIdentity::open(&state, &dir.path().join("run"), dir.path()).unwrap();
        let saved = Saved::read(&board, &Clock::system()).unwrap();
        assert_eq!(saved.membership, SavedMembership::default());
        assert_eq!(saved.identity.node_id(), board.key);
        let aside = set_aside::list(&state).unwrap();
        assert!(aside.len() == 1 && aside[0].store, "{aside:?}");
        assert_eq!(aside[0].about.cluster, "home");
    }

    #[test]
    fn a_damaged_key_is_replaced_by_its_copy_and_by_no_new_one() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        let identity = Identity::provisional("n1", Clock::system().now()).unwrap();
        identity.save(&state, None).unwrap();
        std::fs::write(state.join("node.json"), r#"{"member":true}"#).unwrap();
        let read = || {
            let board = BoardIdentity::open(&state, &dir.path().join("run"), dir.path()).unwrap();
            Saved::read(&board, &Clock::system())
        };
        read().unwrap();
        let key = state.join("tls/node.key");
        std::fs::write(&key, [0; 64]).unwrap();
        let saved = read().unwrap();
        assert_eq!(saved.identity.node_id(), "n1");
        assert!(saved.membership.member && crate::statedir::tests::repaired(&state).len() == 1);

        for file in [&key, &state.join("copies/tls/node.key")] {
            std::fs::write(file, [0; 64]).unwrap();
        }
        let error = read().map(drop).unwrap_err();
        let error = format!("{error:#}");
        assert!(error.contains(&format!("mv {}", key.display())), "{error}");
    }

    #[test]
    fn sealed_keys_of_a_membership_that_has_ended_keep_no_board_from_starting() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        std::fs::create_dir_all(state.join("tls")).unwrap();
        std::fs::write(state.join("tls/node.key"), "sealed").unwrap();
        std::fs::write(state.join("node.json"), r#"{"member":false,"left":true}"#).unwrap();
        let board = BoardIdentity::open(&state, &dir.path().join("run"), dir.path()).unwrap();
        let saved = Saved::read(&board, &Clock::system()).unwrap();
        assert!(saved.membership.left && !saved.is_locked);
        assert!(!state.join("tls").exists());
    }
}
