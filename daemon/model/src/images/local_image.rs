//! Images of a board.

use crate::{Labels, NameClaim, Platform, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// An image on this board.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LocalImage {
    /// The digest of the config.
    pub id: String,
    /// Names with tags, in their short form.
    pub tags: Vec<String>,
    /// Names with digests, in their short form.
    pub digests: Vec<String>,
    /// The time at which the image got each tag.
    pub tag_times: BTreeMap<String, Timestamp>,
    /// The names that users gave, as opposed to a registry.
    pub users_tags: BTreeSet<String>,
    /// The users' tags that the store has or had: see [`crate::ImageNames`].
    pub marked_tags: BTreeSet<String>,
    /// The creation time.
    pub created: Option<Timestamp>,
    /// The time at which the image last got a tag here.
    pub tagged: Option<Timestamp>,
    /// The config's JSON, as it was written.
    pub config: Vec<u8>,
    /// Labels.
    pub labels: Labels,
    /// Unpacked layers, lowest first.
    pub layers: Vec<LocalLayer>,
    /// The platform that it runs on.
    pub platform: Platform,
    /// The platforms of all images that its registry has by the same digest, this one among them.
    pub platforms: Vec<Platform>,
    /// `repository@digest`, by which every board can pull it.
    pub shared: Option<String>,
    /// The number of its containers: other boards report theirs with their images, and lists of images add this board's.
    pub containers: u64,
}

impl LocalImage {
    /// Size of all layers, in bytes.
    pub fn size(&self) -> u64 {
        self.layers.iter().map(|layer| layer.size).sum()
    }

    /// The image's claim to one of its tags.
    pub fn claim(&self, tag: &str) -> NameClaim {
        let given_at = self.tag_times.get(tag).filter(|_| self.users_tags.contains(tag));
        NameClaim::new(
            &self.id,
            given_at.copied(),
            self.created,
            self.marked_tags.contains(tag),
        )
    }

    /// True if a registry has it, as far as its names tell.
    pub fn is_in_registry(&self) -> bool {
        let mut digests = self.digests.iter();
        digests.any(|digest| !self.users_tags.contains(digest))
    }
}

/// An unpacked layer.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalLayer {
    /// Names it and all below it.
    pub chain: String,
    /// Digest of its archive, unpacked.
    pub diff: String,
    /// In bytes.
    pub size: u64,
}
