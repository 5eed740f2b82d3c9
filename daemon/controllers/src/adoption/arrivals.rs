//! The boards that ask to join, by their announcements. Pure.

use discovery::{Peer, Role};
use management::adoption::{Arrival, Proof};
use node::candidates::reach;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// The most boards that are listed.
const MAX_ARRIVALS: usize = 16;

/// The most other clusters that are named.
const MAX_ADOPTERS: usize = 3;

/// The most addresses at which a board is called.
const MAX_ADDRESSES: usize = 4;

/// The boards that ask, and their addresses. Anybody can announce boards, so an address counts once, and later boards don't displace
/// earlier ones.
pub(super) fn arrivals(peers: &[Peer]) -> Vec<(Arrival, Vec<SocketAddr>)> {
    let mut peers: Vec<&Peer> = peers.iter().collect();
    peers.sort_by_key(|peer| peer.since);

    let mut taken = BTreeSet::new();
    let arrival = |peer: &Peer| {
        let announced = &peer.announcement;
        let proof = Proof::parse(&announced.adoption)?;
        let addresses: Vec<SocketAddr> = reach(peer).take(MAX_ADDRESSES).collect();
        let address = addresses.first()?.ip();

        let is_plain = model::is_board_name(&announced.hostname) && model::is_board_name(&announced.board);
        (is_plain && taken.insert(address)).then(|| {
            let arrival = Arrival {
                id: announced.board.clone(),
                name: announced.hostname.clone(),
                address: address.to_string(),
                proof,
            };
            (arrival, addresses)
        })
    };
    peers.into_iter().filter_map(arrival).take(MAX_ARRIVALS).collect()
}

/// The name of a manager of each cluster that is in use, except the cluster `own`.
pub(super) fn adopters(peers: &[Peer], own: &str) -> Vec<String> {
    let mut managers: Vec<_> = peers.iter().map(|peer| &peer.announcement).collect();
    managers.retain(|one| {
        one.role == Role::Manager && one.adoption.is_empty() && model::is_board_name(&one.hostname)
    });
    managers.sort_by_key(|one| &one.hostname);

    let mut clusters = BTreeSet::from([own]);
    managers.retain(|one| clusters.insert(&one.cluster));
    managers
        .iter()
        .take(MAX_ADOPTERS)
        .map(|one| one.hostname.clone())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use discovery::Announcement;
    use std::time::Duration;
    use tokio::time::Instant;

    fn peer(name: &str, host: u8, adoption: &str, since: Instant) -> Peer {
        Peer {
            announcement: Announcement {
                board: format!("key{host}"),
                hostname: name.to_owned(),
                cluster: name.split('-').next().unwrap().to_owned(),
                role: Role::Manager,
                adoption: adoption.to_owned(),
                ..Announcement::default()
            },
            addresses: vec![[10, 0, 0, host].into()],
            since,
        }
    }

    #[test]
    fn a_flood_of_announcements_is_bounded_and_displaces_nobody() {
        let (early, late) = (Instant::now(), Instant::now() + Duration::from_secs(1));
        let mut peers: Vec<Peer> = (0..=255).map(|host| peer("flood", host, "code", late)).collect();
        peers.push(peer("home-3", 3, "password", early));
        peers.push(peer("home-1", 1, "", early));
        peers.push(peer("<b>\u{1b}", 2, "code", early));

        let listed = arrivals(&peers);

        assert_eq!(listed.len(), MAX_ARRIVALS);
        assert_eq!(
            (listed[0].0.name.as_str(), listed[0].0.proof),
            ("home-3", Proof::Password)
        );
        let is_flood = |(one, _): &(Arrival, _)| one.name == "flood" && one.address != "10.0.0.3";
        assert!(listed[1..].iter().all(is_flood), "{listed:?}");
    }

    #[test]
    fn each_other_cluster_in_use_is_named_once() {
        let now = Instant::now();
        let peers = [
            ("home-2", ""),
            ("home-1", ""),
            ("own-1", ""),
            ("new-1", "password"),
        ];
        let peers = peers.map(|(name, adoption)| peer(name, 1, adoption, now));

        assert_eq!(adopters(&peers, "own"), ["home-1"]);
    }
}
