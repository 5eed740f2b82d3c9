//! One list of peers from mDNS and from calls. Pure.

use crate::contacts::{Found, Reached};
use crate::{Announcement, Peer};
use std::collections::BTreeMap;
use tokio::time::Instant;

/// Lists each board once, with the addresses at which it answers first. `called` is in the order of [`crate::contacts::Contacts::peers`].
/// A board keeps its `since` from `previous`, the last result.
pub fn combine(mdns: &[Peer], called: &[Reached<'_>], previous: &[Peer], now: Instant) -> Vec<Peer> {
    let is_announced = |node: &str| mdns.iter().any(|peer| peer.announcement.node == node);
    let mut by_key: BTreeMap<&str, (&Announcement, Vec<Reached<'_>>)> = BTreeMap::new();
    for reached in called {
        let announcement = match reached.found {
            Found::Board(announcement) | Found::OtherKey(announcement) => announcement,
            Found::EarlierMember(announcement) if !is_announced(&announcement.node) => announcement,
            _ => continue,
        };
        let board = by_key.entry(&announcement.board);
        board.or_insert((announcement, Vec::new())).1.push(*reached);
    }
    let mut all = mdns.to_vec();
    for (key, (announcement, places)) in by_key {
        // A silent address of a board that answers elsewhere is an old one, and would delay every call.
        let is_answering = places.iter().any(|place| place.is_answering);
        let places = places
            .iter()
            .filter(|place| place.is_answering == is_answering && place.address.port() == announcement.port);
        let mut peer = Peer {
            announcement: announcement.clone(),
            addresses: places.map(|place| place.address.ip()).collect(),
            since: now,
        };
        peer.addresses.sort();
        match all.iter_mut().find(|known| known.announcement.board == key) {
            // Where multicast is lossy, mDNS has the older announcement.
            Some(announced) if is_answering => {
                for address in &announced.addresses {
                    if announced.announcement.port == announcement.port && !peer.addresses.contains(address) {
                        peer.addresses.push(*address);
                    }
                }
                peer.since = announced.since;
                *announced = peer;
            }
            Some(_) => {}
            None => all.push(peer),
        }
    }
    let first_seen: BTreeMap<&str, Instant> = previous
        .iter()
        .map(|peer| (peer.announcement.board.as_str(), peer.since))
        .collect();
    for peer in &mut all {
        if let Some(since) = first_seen.get(peer.announcement.board.as_str()) {
            peer.since = *since;
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Role;
    use std::net::IpAddr;
    use std::time::Duration;

    fn ip(last: u8) -> IpAddr {
        [10, 0, 0, last].into()
    }

    fn announcement(board: &str, role: Role) -> Announcement {
        Announcement {
            board: board.into(),
            role,
            node: format!("node-{board}"),
            port: 2377,
            ..Announcement::default()
        }
    }

    fn peer(board: &str, role: Role, addresses: &[u8], since: Instant) -> Peer {
        Peer {
            announcement: announcement(board, role),
            addresses: addresses.iter().copied().map(ip).collect(),
            since,
        }
    }

    fn reached(found: &Found, last: u8, is_answering: bool) -> Reached<'_> {
        Reached {
            address: (ip(last), 2377).into(),
            found,
            is_answering,
        }
    }

    #[test]
    fn a_board_is_listed_once_and_keeps_the_time_it_was_first_seen() {
        let start = Instant::now();
        let later = start + Duration::from_secs(9);
        let [a, b] = ["a", "b"].map(|key| Found::Board(announcement(key, Role::Manager)));
        let called = [reached(&a, 7, true), reached(&b, 2, true), reached(&b, 3, false)];
        let first = combine(&[], &called, &[], start);
        assert_eq!(combine(&[], &called, &first, later), first);
        let mdns = [peer("a", Role::New, &[1, 7], later)];
        let expected = [
            peer("a", Role::Manager, &[7, 1], start),
            peer("b", Role::Manager, &[2], start),
        ];
        assert_eq!(combine(&mdns, &called, &first, later), expected);
    }

    #[test]
    fn mdns_describes_boards_that_are_silent_or_of_an_earlier_release() {
        let now = Instant::now();
        let silent = Found::Board(announcement("a", Role::New));
        let earlier = Found::EarlierMember(Announcement {
            board: "node-b".into(),
            ..announcement("b", Role::Worker)
        });
        let copy = Found::Duplicate(announcement("me", Role::Worker));
        let called = [
            reached(&earlier, 2, true),
            reached(&copy, 3, true),
            reached(&silent, 9, false),
        ];
        let mdns = [
            peer("a", Role::Worker, &[1], now),
            peer("b", Role::Manager, &[2], now),
        ];
        assert_eq!(combine(&mdns, &called, &[], now), mdns);
        assert_eq!(combine(&[], &called, &[], now).len(), 2);
    }
}
