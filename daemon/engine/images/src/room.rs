//! Decides which images go: of those that nobody needs, the ones that were used longest ago. Pure.

use jiff::SignedDuration;
use model::{LocalLayer, Timestamp};
use std::collections::{BTreeSet, HashMap};

/// An image that was used or pulled within this time stays: somebody may be about to run it.
const RECENT: SignedDuration = SignedDuration::from_hours(1);
/// So many percent below the limit is room enough.
const MARGIN: u8 = 10;

/// An image that nobody has needed for so long goes even if the card has room.
const EXPIRY: SignedDuration = SignedDuration::from_hours(14 * 24);

/// The unused images that are to go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Surplus {
    /// As many as free so many bytes.
    Bytes(u64),
    /// Those that nothing has used for two weeks.
    Expired,
}

/// The size of a card and the part of it that is free, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// All of it.
    pub total: u64,
    /// The free part.
    pub free: u64,
}

impl Space {
    /// The images that have to go; none unless more than `limit` percent of the card are used.
    pub fn surplus(self, limit: u8) -> Option<Surplus> {
        let wanted = self.used_above(limit.saturating_sub(MARGIN));
        (self.used_above(limit) > 0).then_some(Surplus::Bytes(wanted))
    }

    /// The bytes that are used beyond this part of the card.
    fn used_above(self, percent: u8) -> u64 {
        let used = self.total.saturating_sub(self.free);
        used.saturating_sub(self.total / 100 * u64::from(percent))
    }
}

/// An image of this board, with what speaks for keeping it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidate {
    pub id: String,
    /// Other images may have the same ones.
    pub layers: Vec<LocalLayer>,
    /// The time at which a container last began or ended to use it, or at which it came here.
    pub last_use: Timestamp,
    /// True if a container of this board or a service needs it.
    pub is_needed: bool,
    /// True if a registry gave it, or another board keeps it.
    pub is_elsewhere: bool,
}

/// The ids of images that go now, in this order, and the bytes that this frees.
pub(crate) fn choose(images: &[Candidate], surplus: Surplus, now: Timestamp) -> (Vec<String>, u64) {
    let (wanted, rest) = match surplus {
        Surplus::Bytes(bytes) => (bytes, RECENT),
        Surplus::Expired => (u64::MAX, EXPIRY),
    };

    // A use far in the future was noted while the clock was ahead. For a year perhaps, such images would stay on a full card.
    let is_recent = |image: &Candidate| now.duration_since(image.last_use).abs() < rest;
    let may_go = |image: &&Candidate| !image.is_needed && image.is_elsewhere && !is_recent(image);
    let mut holders: HashMap<&str, usize> = HashMap::new();
    for layer in images.iter().flat_map(|image| &image.layers) {
        *holders.entry(&layer.chain).or_default() += 1;
    }
    let staying = images.iter().filter(|image| !may_go(image));
    let kept: BTreeSet<&str> = staying
        .flat_map(|image| &image.layers)
        .map(|layer| layer.chain.as_str())
        .collect();
    let frees = |image: &&Candidate| {
        let mut layers = image.layers.iter();
        layers.any(|layer| layer.size > 0 && !kept.contains(layer.chain.as_str()))
    };
    let mut going: Vec<&Candidate> = images.iter().filter(may_go).filter(frees).collect();
    going.sort_by_key(|image| (image.last_use, &image.id));
    let (mut freed, mut chosen) = (0, Vec::new());
    for image in going {
        if freed >= wanted {
            break;
        }
        for layer in &image.layers {
            let left = holders.entry(&layer.chain).or_default();
            *left = left.saturating_sub(1);
            if *left == 0 {
                freed += layer.size;
            }
        }
        chosen.push(image.id.clone());
    }
    (chosen, freed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3600;
    const FULL: Space = Space {
        total: 1000,
        free: 100,
    };

    /// An image that is on other boards as well and was used `hours` after 1970. Its layers: name and size.
    fn image(id: &str, hours: i64, layers: &[(&str, u64)]) -> Candidate {
        let layer = |(chain, size): &(&str, u64)| LocalLayer {
            chain: (*chain).to_owned(),
            size: *size,
            ..LocalLayer::default()
        };
        Candidate {
            id: id.to_owned(),
            layers: layers.iter().map(layer).collect(),
            last_use: Timestamp::from_second(hours * HOUR).unwrap(),
            is_needed: false,
            is_elsewhere: true,
        }
    }

    fn going(images: &[Candidate], space: Space) -> String {
        let now = Timestamp::from_second(100 * HOUR).unwrap();
        let chosen = space.surplus(85).map(|surplus| choose(images, surplus, now).0);
        chosen.unwrap_or_default().join(" ")
    }

    #[test]
    fn an_image_expires_after_two_weeks_without_use() {
        let images = [image("old", 0, &[("a", 7)]), image("newer", 48, &[("b", 9)])];
        let now = Timestamp::from_second(15 * 24 * HOUR).unwrap();
        assert_eq!(
            choose(&images, Surplus::Expired, now),
            (vec!["old".to_owned()], 7)
        );
    }

    #[test]
    fn the_images_that_were_used_longest_ago_go_until_there_is_room() {
        let images = [
            image("new", 9, &[("a", 100)]),
            image("old", 1, &[("b", 100)]),
            image("older", 0, &[("c", 60)]),
        ];
        // 900 of 1000 are used, and 750 are to be.
        assert_eq!(going(&images, FULL), "older old");
        for free in [150, 1000] {
            assert_eq!(going(&images, Space { free, ..FULL }), "");
        }
    }

    #[test]
    fn what_is_needed_or_recent_or_only_here_stays() {
        let layers = |name| [(name, 100)];
        let images = [
            Candidate {
                is_needed: true,
                ..image("needed", 0, &layers("a"))
            },
            Candidate {
                is_elsewhere: false,
                ..image("only here", 0, &layers("b"))
            },
            image("recent", 100, &layers("c")),
            image("unused", 90, &layers("d")),
        ];
        assert_eq!(going(&images, FULL), "unused");
    }

    #[test]
    fn images_that_were_used_while_the_clock_was_ahead_go_last() {
        let images = [
            image("ahead", 9000, &[("a", 100)]),
            image("unused", 90, &[("b", 100)]),
        ];
        assert_eq!(going(&images, FULL), "unused ahead");
    }

    #[test]
    fn a_layer_is_free_once_no_image_has_it() {
        let shared = [("base", 140), ("own", 10)];
        let images = [
            image("base", 0, &shared[..1]),
            image("app", 1, &shared),
            image("other", 2, &[("c", 500)]),
        ];
        assert_eq!(going(&images, FULL), "base app");
        // Nothing is won by an image whose layers another one needs.
        let user = Candidate {
            is_needed: true,
            ..image("app", 1, &shared)
        };
        let images = [images[0].clone(), user, images[2].clone()];
        assert_eq!(going(&images, FULL), "other");
    }
}
