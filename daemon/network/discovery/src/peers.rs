//! The table of other boards, by what they announce. Pure.

use crate::Announcement;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Boards that are remembered, so that a noisy LAN does not fill the memory.
const MAX_BOARDS: usize = 1024;
/// Addresses of one board that are remembered.
pub(crate) const MAX_ADDRESSES: usize = 64;
/// For a board to announce itself again after the responder was restarted.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(10);

/// Another board, as it last announced itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Peer {
    /// Its own words.
    pub announcement: Announcement,
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// The time when it was first seen.
    pub since: Instant,
}

/// Boards by the names of their DNS services.
#[derive(Default)]
pub(crate) struct Peers {
    all: BTreeMap<String, Peer>,
    /// Those that only an earlier responder has seen, and their deadlines.
    unconfirmed: BTreeMap<String, Instant>,
}

impl Peers {
    pub fn list(&self) -> Vec<Peer> {
        self.all.values().cloned().collect()
    }

    /// True if a board may expire.
    pub fn has_unconfirmed(&self) -> bool {
        !self.unconfirmed.is_empty()
    }

    /// True if there is no room for another board.
    pub fn is_full(&self) -> bool {
        self.all.len() >= MAX_BOARDS && !self.has_unconfirmed()
    }

    /// Notes a board that is seen at `peer.since`; true if the list has changed.
    pub fn insert(&mut self, name: &str, mut peer: Peer) -> bool {
        peer.addresses.sort();
        peer.addresses.truncate(MAX_ADDRESSES);
        if let Some(known) = self.all.get(name) {
            peer.since = known.since;
        } else if self.all.len() >= MAX_BOARDS {
            let Some((stale, _)) = self.unconfirmed.pop_first() else {
                return false;
            };
            self.all.remove(&stale);
        }
        self.unconfirmed.remove(name);
        self.all.insert(name.to_owned(), peer.clone()) != Some(peer)
    }

    /// Forgets a board; true if the list has changed.
    pub fn remove(&mut self, name: &str) -> bool {
        self.unconfirmed.remove(name);
        self.all.remove(name).is_some()
    }

    /// Notes a restart of the responder. Boards stay listed for a while: an empty list would make a new board found a cluster of its own.
    pub fn doubt_all(&mut self, now: Instant) {
        for name in self.all.keys() {
            let deadline = self.unconfirmed.entry(name.clone());
            deadline.or_insert(now + CONFIRM_TIMEOUT);
        }
    }

    /// Forgets the boards that were not seen again in time; true if the list has changed.
    pub fn expire(&mut self, now: Instant) -> bool {
        let before = self.all.len();
        for (name, _) in self.unconfirmed.extract_if(.., |_, deadline| *deadline <= now) {
            self.all.remove(&name);
        }
        self.all.len() != before
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_has_room_for_new_boards_after_a_restart() {
        let (mut peers, now) = (Peers::default(), Instant::now());
        let peer = || Peer {
            announcement: Announcement::default(),
            addresses: (0..100).map(|last| IpAddr::from([10, 0, 0, last])).collect(),
            since: now,
        };
        for number in 0..MAX_BOARDS {
            assert!(peers.insert(&number.to_string(), peer()));
        }
        assert!(peers.is_full() && !peers.insert("new", peer()));
        peers.doubt_all(now);
        assert!(!peers.is_full() && peers.insert("new", peer()));
        assert!(!peers.insert("7", peer()) && !peers.expire(now));
        assert!(peers.expire(now + CONFIRM_TIMEOUT));
        assert_eq!(peers.all.keys().collect::<Vec<_>>(), ["7", "new"]);
        assert_eq!(peers.list()[0].addresses.len(), MAX_ADDRESSES);
    }
}
