//! `join-key.json`: a member's join key, once it has been removed from the card. Managers keep using it to authenticate to boards that
//! join later. The file also lists replaced keys, as a card or settings file may still contain one.

use super::copies;
use anyhow::Context as _;
use model::{Hidden, JoinKeyUpdate};
use pki::join_key_id;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// In the state folder. It outlives the membership, as a board that leaves needs it to rejoin.
pub(super) const FILE: &str = "join-key.json";

/// Replaced keys that are remembered.
const MAX_REPLACED: usize = 256;

/// The key of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptJoinKey {
    cluster: String,
    key: Hidden<String>,
    /// The id of the last key that the cluster gave this board.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    given: Option<String>,
    /// Ids of keys that were replaced, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    replaced: Vec<String>,
}

impl KeptJoinKey {
    /// The key of the cluster with this name.
    pub fn new(cluster: String, key: Hidden<String>) -> Self {
        Self {
            cluster,
            key,
            given: None,
            replaced: Vec::new(),
        }
    }

    /// The key in use.
    pub fn key(&self) -> &Hidden<String> {
        &self.key
    }

    /// The id of the key in use, if the cluster gave it.
    pub fn given_id(&self) -> Option<String> {
        self.given.clone().filter(|id| *id == join_key_id(&self.key))
    }

    /// True if it is of the cluster with this name. The card may have the name in another letter case.
    pub fn is_of(&self, cluster: &str) -> bool {
        self.cluster.eq_ignore_ascii_case(cluster)
    }

    /// Switches to the key that a user has put into the board's settings, unless that key was replaced.
    #[must_use]
    pub fn with_configured(mut self, key: Hidden<String>) -> Self {
        if !self.replaced.contains(&join_key_id(&key)) {
            self.key = key;
        }
        self
    }

    /// Switches to a key from the cluster. It replaces the current key, even one that the cluster never had, because the page's initial
    /// password is derived from that. An already replaced key, from a lagging store, is ignored.
    #[must_use]
    pub fn with_update(mut self, update: &JoinKeyUpdate) -> Self {
        let id = join_key_id(&update.key);
        if self.given.as_ref() == Some(&id) || self.replaced.contains(&id) {
            return self;
        }
        let own = join_key_id(&self.key);
        for old in update.replaced.iter().take(MAX_REPLACED).chain([&own]) {
            if *old != id && !self.replaced.contains(old) {
                self.replaced.push(old.clone());
            }
        }
        self.replaced
            .drain(..self.replaced.len().saturating_sub(MAX_REPLACED));
        (self.key, self.given) = (update.key.clone(), Some(id));
        self
    }

    /// Loads the key, from its copy if the file is damaged or missing; `None` if the key must come from the card again. Changes nothing.
    ///
    /// # Errors
    /// If it is there and can't be read.
    pub fn load(state: &Path) -> anyhow::Result<Option<Self>> {
        let found = Self::read(state);
        if !matches!(found, Ok(Some(_)))
            && let Ok(Some(copied)) = Self::read(&copies::folder(state))
        {
            return Ok(Some(copied));
        }

        match found {
            Err(error) if error.kind() == std::io::ErrorKind::InvalidData => Ok(None),
            found => Ok(found?),
        }
    }

    fn read(folder: &Path) -> std::io::Result<Option<Self>> {
        atomicfile::read_json(&folder.join(FILE))
    }

    /// Restores a member's damaged or missing file from its copy, or renews the copy.
    pub(super) fn repair(state: &Path) {
        if let Ok(Some(_)) = copies::load(state, FILE, |folder| Ok(Self::read(folder)?)) {
            copies::try_renew(state, FILE);
        }
    }

    /// The key, if it is this cluster's.
    pub fn key_of(&self, cluster: &str) -> Option<Hidden<String>> {
        self.is_of(cluster).then(|| self.key.clone())
    }

    /// Writes it, so that only root can read it.
    ///
    /// # Errors
    /// If the disk can't be written.
    pub fn save(&self, state: &Path) -> anyhow::Result<()> {
        atomicfile::write(
            &state.join(FILE),
            &serde_json::to_vec_pretty(self)?,
            atomicfile::PRIVATE,
        )
        .context("saving the join key")?;

        // Only a member has copies.
        if copies::folder(state).exists() {
            copies::try_renew(state, FILE);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> Hidden<String> {
        Hidden::new(text.to_owned())
    }

    fn update(new: &str, replaced: &[&str]) -> JoinKeyUpdate {
        JoinKeyUpdate {
            key: key(new),
            replaced: replaced.iter().map(|old| join_key_id(&key(old))).collect(),
        }
    }

    #[test]
    fn a_replaced_key_does_not_come_back() {
        let kept = KeptJoinKey::new("home".to_owned(), key("only on this card"));
        let kept = kept.with_update(&update("third", &["first", "second"]));
        assert_eq!(kept.given_id(), Some(join_key_id(&key("third"))));
        for old in ["first", "second", "only on this card"] {
            assert_eq!(kept.clone().with_configured(key(old)), kept, "{old}");
        }
        assert_eq!(kept.clone().with_update(&update("second", &["first"])), kept);
    }

    /// The board is to go to another cluster of this name.
    #[test]
    fn a_key_that_a_user_writes_later_counts_until_the_next_rotation() {
        let second = update("second", &["first"]);
        let kept = KeptJoinKey::new("home".to_owned(), key("second")).with_update(&second);
        let kept = kept.with_configured(key("other")).with_update(&second);
        assert_eq!((kept.key(), kept.given_id()), (&key("other"), None));
        let kept = kept.with_update(&update("third", &["first", "second"]));
        assert_eq!(kept.with_configured(key("other")).key(), &key("third"));
    }

    #[test]
    fn the_file_of_an_earlier_release_is_read() {
        let read: KeptJoinKey = serde_json::from_str(r#"{"cluster":"home","key":"first"}"#).unwrap();
        assert_eq!(read, KeptJoinKey::new("home".to_owned(), key("first")));
    }
}
