//! Image names that users give (`docker tag`, `build`, `load`, `commit`, `import`). The store holds the names; boards hold the layers.
//!
//! A board also keeps a containerd record for each name, and marks the record once the store has the name ([`ImageNames::mark`]).
//! A marked record only mirrors the store. An unmarked record was written while the store could not take the name: outside a swarm, or by
//! a release before 97078229. Its board offers it to the store ([`NameChange::Adopt`]); until then it is a [`NameClaim`].

use crate::{LocalImage, Meta, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name of the container that builds images, and of the volume with its cache. Substitutes have a number after it.
pub const BUILDKIT: &str = "bramble-buildkit";

/// The most image names in a store.
pub const MAX_IMAGE_NAMES: usize = 2000;

/// A name that a user gave to an image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageName {
    /// The name in its short form, with a tag: `mine:1`.
    pub name: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The image's id.
    pub image: String,
    /// The digest of the image's manifest.
    pub digest: String,
    /// The time at which the image got the name. It increases with every move of the name, even if the leader's clock goes back.
    pub given_at: Timestamp,
    /// True if the name came from an unmarked record. Other boards may still offer theirs.
    pub is_adopted: bool,
}

/// A removal that unmarked records may have missed. Marked records need none: they go when the store lacks their name.
///
/// The entries of protocol 1's `removed-images.json` have the same JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageRemoval {
    /// The key in the store: name and id.
    pub key: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The removed name, or the image's id if all its names were removed.
    pub name: String,
    /// The image's id; empty for any image of that name.
    pub id: String,
    /// The time of the removal.
    pub at: Timestamp,
}

impl ImageRemoval {
    /// True if this removal took the name that image `id` got at `given_at`.
    pub fn covers(&self, name: &str, id: &str, given_at: Timestamp) -> bool {
        (self.name == name || self.name == id) && (self.id == id || self.id.is_empty()) && given_at < self.at
    }
}

/// A node's request to change the stored names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameChange {
    /// A user gives these names, which other images may have had.
    Give(Vec<ImageName>),
    /// A user removes these names.
    Remove(Vec<String>),
    /// A board offers its unmarked records, and the removals that it noted under protocol 1.
    Adopt(Vec<ImageName>, Vec<ImageRemoval>),
}

/// The stored names, as the leader reports them to one node. The default stands for a store that takes no names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageNames {
    /// Identifies the node's membership in this store. Joining and restoring begin a new epoch.
    pub epoch: String,
    /// The store's index.
    pub index: u64,
    /// True if the store takes names from the node.
    pub is_trusted: bool,
    /// True if the store also adopts the node's unmarked records.
    pub adopts: bool,
    /// The names.
    pub names: BTreeMap<String, ImageName>,
    /// The removals.
    pub removals: Vec<ImageRemoval>,
}

impl ImageNames {
    /// The mark for a record whose name is among these.
    pub fn mark(&self) -> String {
        format!("{} {}", self.epoch, self.index)
    }

    /// True if this store made the mark. Other marks count as none: their names can't have been removed from this store.
    pub fn made(&self, mark: &str) -> bool {
        let (epoch, index) = mark.rsplit_once(' ').unwrap_or_default();
        epoch == self.epoch && index.parse().is_ok_and(|index: u64| index <= self.index)
    }

    /// True if a board's record of `name` counts.
    pub fn admits(&self, name: &str, claim: &NameClaim) -> bool {
        if let Some(stored) = self.names.get(name) {
            return stored.image == claim.id;
        }
        let is_removed = |at| self.removals.iter().any(|one| one.covers(name, &claim.id, at));
        self.epoch.is_empty() || !(claim.is_marked || claim.given_at.is_some_and(is_removed))
    }

    /// Gives a board's images their stored names, and takes away the names that don't count. An untrusted worker keeps its own view.
    pub fn apply(&self, images: &mut [LocalImage]) {
        if !self.is_trusted {
            return;
        }
        let mut by_id = BTreeMap::new();
        for image in images {
            let mut tags = std::mem::take(&mut image.tags);
            tags.retain(|tag| !self.names.contains_key(tag) && self.admits(tag, &image.claim(tag)));
            image.tags = tags;
            by_id.insert(image.id.clone(), image);
        }
        for ImageName {
            name,
            image,
            given_at,
            ..
        } in self.names.values()
        {
            if let Some(image) = by_id.get_mut(image) {
                let at = image.tags.partition_point(|tag| tag < name);
                image.tags.insert(at, name.clone());
                image.tag_times.insert(name.clone(), *given_at);
                image.users_tags.insert(name.clone());
                image.marked_tags.insert(name.clone());
            }
        }
    }
}

/// A board's record of a name. If the store lacks the name, the greatest claim wins: a user's before a registry's, and of pulled images
/// the one that was built last.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NameClaim {
    /// The time at which a user gave the name, in whole milliseconds; none for a pulled image. Protocol 1 knows no other order.
    pub given_at: Option<Timestamp>,
    /// The creation time in the image's config, in seconds.
    pub created: i64,
    /// The image's id.
    pub id: String,
    /// True if the record has a mark.
    pub is_marked: bool,
}

impl NameClaim {
    /// Rounds the times to the precision in which boards report them, so that all boards find the same order.
    pub fn new(id: &str, given_at: Option<Timestamp>, created: Option<Timestamp>, is_marked: bool) -> Self {
        Self {
            given_at: given_at.and_then(|at| Timestamp::from_millisecond(at.as_millisecond()).ok()),
            created: created.map_or(0, Timestamp::as_second),
            id: id.to_owned(),
            is_marked,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn store() -> ImageNames {
        let moved = ImageName {
            name: "moved:1".to_owned(),
            image: "new".to_owned(),
            ..ImageName::default()
        };
        let removal = ImageRemoval {
            name: "noted:1".to_owned(),
            at: at(100),
            ..ImageRemoval::default()
        };
        ImageNames {
            epoch: "node/0".to_owned(),
            index: 9,
            is_trusted: true,
            adopts: true,
            names: [(moved.name.clone(), moved)].into(),
            removals: vec![removal],
        }
    }

    #[test]
    fn the_store_overrides_records_whatever_their_times() {
        let tags = ["moved:1", "noted:1", "pulled:1", "removed:1", "unmarked:1"].map(str::to_owned);
        let stale = LocalImage {
            id: "old".to_owned(),
            tags: tags.to_vec(),
            users_tags: tags.iter().filter(|tag| *tag != "pulled:1").cloned().collect(),
            marked_tags: ["removed:1".to_owned()].into(),
            tag_times: tags.iter().cloned().zip([999, 99, 1, 999, 1].map(at)).collect(),
            ..LocalImage::default()
        };
        let copy = LocalImage {
            id: "new".to_owned(),
            ..LocalImage::default()
        };
        let shown = |names: ImageNames| {
            let mut images = [stale.clone(), copy.clone()];
            names.apply(&mut images);
            images.map(|image| image.tags.join(" "))
        };
        assert_eq!(shown(store()), ["pulled:1 unmarked:1", "moved:1"]);
        assert_eq!(shown(ImageNames::default()), [tags.join(" "), String::new()]);
    }

    #[test]
    fn marks_of_another_membership_or_of_a_lost_future_are_foreign() {
        let store = store();
        assert!(store.made(&store.mark()) && store.made("node/0 3"));
        for foreign in ["node/1 3", "node/0 10", "", "node/0"] {
            assert!(!store.made(foreign), "{foreign}");
        }
    }

    #[test]
    fn a_users_claim_beats_a_pulled_image_and_pulled_images_go_by_their_age() {
        let claim = |id, given_at: Option<i64>, created| {
            NameClaim::new(id, given_at.map(at), Some(at(created)), false)
        };
        assert!(claim("a", Some(1), 1) > claim("b", None, 9));
        assert!(claim("a", None, 2) > claim("b", None, 1));
        assert!(claim("a", Some(2), 1) > claim("b", Some(1), 9));
    }
}
