//! Addresses of a node, by all that this board knows of it, the likeliest first. They are candidates: whoever
//! answers there has to prove by its key that it is the node.

use crate::node::Node;
use discovery::{Peer, Role};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// So many addresses of one node are tried.
const MAX_CANDIDATES: usize = 16;
/// Anybody can announce an address for any node: those must not leave without a place what is known otherwise.
const MAX_ANNOUNCED: usize = 6;

/// Addresses of a node, by their source.
#[derive(Clone, Debug, Default)]
struct Known {
    /// The address of its last call, which its key has proven.
    called: Option<SocketAddr>,
    /// Those that discovery has found.
    announced: Vec<SocketAddr>,
    /// The store's word, then the leader's, then what was kept on disk: each as old as the network change before it.
    written: Vec<SocketAddr>,
}

/// Lists addresses of a node, the likeliest first.
pub fn of_node(node: &Node, id: &str) -> Vec<SocketAddr> {
    let mut written = Vec::new();
    if let Some(store) = node.store() {
        written.extend(
            store
                .view()
                .node(&id.into())
                .and_then(|node| node.membership.address),
        );
        let status = store.status();
        let status = status.borrow();
        let members = status.members.iter();
        let member = members.filter(|member| member.node.as_str() == id);
        written.extend(member.filter_map(|member| member.address.parse::<SocketAddr>().ok()));
    }
    let managers = managers(node);
    written.extend(managers.iter().filter(|(of, _)| of == id).map(|(_, at)| *at));
    let port = written
        .first()
        .map_or(node.config.listen.port(), SocketAddr::port);
    let called = node.callers.address(&id.into());
    let known = Known {
        called: called.map(|ip| SocketAddr::new(ip, port)),
        announced: announced_by(&node.peers.borrow(), id),
        written,
    };
    in_order(known, |address| is_own(node, address))
}

/// Lists addresses of managers: of those that are known, each one's likeliest first, then of those that only discovery has found.
pub fn of_managers(node: &Node) -> Vec<SocketAddr> {
    let ids: BTreeSet<String> = managers(node).into_iter().map(|(id, _)| id).collect();
    let known: Vec<_> = ids.iter().map(|id| of_node(node, id)).collect();
    let cluster = node.membership.borrow().cluster.clone();
    let announced = announced_managers(&node.peers.borrow(), &cluster);
    let announced = announced.into_iter().filter(|address| !is_own(node, address));
    in_turns(&known, announced)
}

/// All addresses where managers may be, those too that are this board's own in the cluster's networks.
pub fn of_all_managers(node: &Node) -> BTreeSet<Ipv4Addr> {
    let cluster = node.membership.borrow().cluster.clone();
    let announced = announced_managers(&node.peers.borrow(), &cluster);
    let written = managers(node).into_iter().map(|(_, address)| address);
    let all = announced.into_iter().chain(written);
    all.filter_map(|address| match address.ip() {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    })
    .collect()
}

/// The first address of each, then the second, and so on; then some of the others.
fn in_turns(known: &[Vec<SocketAddr>], others: impl Iterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let turns = (0..MAX_CANDIDATES).flat_map(|turn| known.iter().filter_map(move |of_one| of_one.get(turn)));
    let mut all = Vec::new();
    for address in turns.copied().chain(others.take(MAX_CANDIDATES)) {
        if !all.contains(&address) {
            all.push(address);
        }
    }
    all
}

/// The ids of other managers, the one that led last first.
pub fn managers_by_id(node: &Node) -> Vec<String> {
    let mut ids = Vec::new();
    for (id, _) in managers(node) {
        if !ids.contains(&id) {
            ids.push(id);
        }
    }
    ids
}

/// Other managers and where they were, by the leader's word and by what was kept.
fn managers(node: &Node) -> Vec<(String, SocketAddr)> {
    let (session_state, identity, saved) = (
        node.session_state.borrow(),
        node.identity.borrow(),
        node.membership.borrow(),
    );
    let reported = addresses_of(&session_state.managers).into_iter();
    let all = reported.chain(saved.managers.iter().cloned());
    all.filter(|(id, _)| id != identity.node_id()).collect()
}

/// The ids and addresses in a message of the leader, in its order.
pub(crate) fn addresses_of(managers: &[rpc::proto::Manager]) -> Vec<(String, SocketAddr)> {
    let parse = |manager: &rpc::proto::Manager| Some((manager.node.clone(), manager.address.parse().ok()?));
    managers.iter().filter_map(parse).collect()
}

/// An address that was another's may be this board's by now.
pub(crate) fn is_own(node: &Node, address: &SocketAddr) -> bool {
    address.port() == node.config.listen.port() && node.own.held.borrow().contains(&address.ip())
}

/// Addresses at which a board can be reached.
pub fn reach(peer: &Peer) -> impl Iterator<Item = SocketAddr> + '_ {
    let usable = peer.addresses.iter().filter(|address| match address {
        std::net::IpAddr::V6(v6) => !v6.is_unicast_link_local(),
        std::net::IpAddr::V4(_) => true,
    });
    usable.map(|address| SocketAddr::new(*address, peer.announcement.port))
}

/// Addresses that a node announces.
fn announced_by(peers: &[Peer], node: &str) -> Vec<SocketAddr> {
    let of_node = peers.iter().filter(|peer| peer.announcement.node == node);
    of_node.flat_map(reach).collect()
}

/// Addresses that managers of a cluster announce.
fn announced_managers(peers: &[Peer], cluster: &str) -> Vec<SocketAddr> {
    let ours = |peer: &&Peer| {
        !cluster.is_empty() && peer.announcement.cluster == cluster && peer.announcement.role == Role::Manager
    };
    peers.iter().filter(ours).flat_map(reach).collect()
}

fn in_order(known: Known, is_own: impl Fn(&SocketAddr) -> bool) -> Vec<SocketAddr> {
    let announced = known.announced.into_iter().take(MAX_ANNOUNCED);
    let mut all = Vec::new();
    for address in known.called.into_iter().chain(announced).chain(known.written) {
        let usable = !address.ip().is_unspecified() && !is_own(&address);
        if usable && all.len() < MAX_CANDIDATES && !all.contains(&address) {
            all.push(address);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(last: u8) -> SocketAddr {
        SocketAddr::from(([10, 0, 0, last], 2377))
    }

    #[test]
    fn the_newest_and_surest_word_comes_first_and_each_address_once() {
        let known = Known {
            called: Some(at(1)),
            announced: vec![at(2), at(1), at(3)],
            written: vec![at(3), at(4), at(9)],
        };
        let mine = at(9);
        assert_eq!(
            in_order(known, |address| *address == mine),
            [at(1), at(2), at(3), at(4)]
        );
    }

    #[test]
    fn announcements_without_end_leave_room_for_what_is_written() {
        let known = Known {
            called: None,
            announced: (10..200).map(at).collect(),
            written: vec![at(1)],
        };
        let all = in_order(known, |_| false);
        assert_eq!(all.len(), MAX_ANNOUNCED + 1);
        assert_eq!(all.last(), Some(&at(1)));
    }

    #[test]
    fn no_manager_s_old_addresses_come_before_the_likeliest_of_another() {
        let known = [vec![at(1), at(2), at(3)], vec![at(4)], vec![at(5), at(1)]];
        let all = in_turns(&known, [at(4), at(6)].into_iter());
        assert_eq!(all, [at(1), at(4), at(5), at(2), at(3), at(6)]);
    }

    #[test]
    fn nothing_is_known_of_a_stranger() {
        assert!(in_order(Known::default(), |_| false).is_empty());
        let nowhere = Known {
            written: vec![([0, 0, 0, 0], 2377).into()],
            ..Known::default()
        };
        assert!(in_order(nowhere, |_| false).is_empty());
    }
}
