//! Networks whose addresses a board's LAN has get another subnet, and all who have an address in them follow.
//!
//! A router is replaced, or the boards are carried elsewhere, and the LAN has addresses that a network of the cluster has had all along.
//! Then boards reach the LAN, and not the network. A subnet that the cluster chose is chosen anew. One that a user chose stays: their
//! boards say what to do.
//!
//! Everybody keeps the number in the subnet: 10.0.0.7 becomes 10.0.5.7. So it does not matter who follows first, and what one leader
//! leaves undone the next one finds and finishes.

use super::networks::taken;
use crate::draft::{Draft, Reason, Subject, time};
use crate::ipam::TakenSubnets;
use jiff::SignedDuration;
use model::{Cluster, Network, NetworkId, Node, NodeState, Subnet, Task};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// A LAN counts once its board has reported no other for so long: addresses do not follow a router that is being set up.
const SETTLE_TIME: SignedDuration = SignedDuration::from_secs(5);
/// So many subnets that a network had to leave are remembered.
const REMEMBERED: usize = 16;
/// The prefix length of a routing mesh that has outgrown its subnet, if the cluster's pools have room.
const WIDEST_MESH: u8 = 16;

/// Gives other subnets to networks that are in the way of a LAN.
pub fn leave_lans(draft: &mut Draft<'_>) {
    let present = |node: &&Arc<Node>| node.status.state == NodeState::Ready;
    let boards: Vec<Arc<Node>> = draft.nodes().filter(present).cloned().collect();
    let cluster = draft.cluster().map(|cluster| &**cluster);
    let lans = TakenSubnets::by_boards(boards.iter().map(|node| &**node));
    let movable = draft.networks().filter(|network| !is_chosen_by_user(network));
    let hidden: Vec<(Arc<Network>, Subnet)> = movable
        .filter_map(|network| Some((network.clone(), network.subnet()?)))
        .filter(|(_, subnet)| lans.overlaps_lans(*subnet, cluster))
        .collect();
    for (network, subnet) in hidden {
        let of_one = |node: &&Arc<Node>| {
            TakenSubnets::by_boards([&***node].into_iter()).overlaps_lans(subnet, cluster)
        };
        let causes = boards.iter().filter(of_one);
        let since = |node: &Node| node.lan_since.unwrap_or(node.meta.updated_at);
        let conditions = causes.map(|node| time::wait(since(node), SETTLE_TIME, draft.now));
        if let Some(until) = conditions.min().flatten() {
            draft.wake(until);
            continue;
        }
        // In case no subnet is free.
        draft.retry(Subject::Networks);
        let free = taken(draft).free_subnet_of(subnet.prefix(), cluster);
        // Where no other is free of LANs either, nothing is won.
        if let Some(to) = free.filter(|to| !lans.overlaps_lans(*to, cluster)) {
            give(draft, &network, subnet, to);
        }
    }
}

/// Every board has an address in the routing mesh. Once boards take more than half of its subnet, the mesh gets a larger one.
pub fn widen_mesh(draft: &mut Draft<'_>) {
    let mesh = draft.ingress();
    let mesh = mesh.filter(|network| !is_chosen_by_user(network) && !network.has_ipv6());
    let Some((mesh, from)) = mesh.and_then(|mesh| Some((mesh.clone(), mesh.subnet()?))) else {
        return;
    };
    let half = (u32::from(from.last()) - u32::from(from.first())) / 2;
    if from.prefix() <= WIDEST_MESH || draft.nodes().len() <= half as usize + 1 {
        return;
    }
    // In case no subnet is free.
    draft.retry(Subject::Networks);
    let (taken, cluster) = (taken(draft), draft.cluster().map(|cluster| &**cluster));
    let mut wider = (WIDEST_MESH..from.prefix()).filter_map(|prefix| taken.free_subnet_of(prefix, cluster));
    if let Some(to) = wider.find(|to| to.prefix() < from.prefix()) {
        draft.edit_network(&mesh.id, |network| renumber(network, from, to));
        draft.add_reason(Reason::MeshWidened(to.to_string()));
    }
}

fn is_chosen_by_user(network: &Network) -> bool {
    let asked = network.asked().into_iter();
    let mut said = asked.flat_map(|asked| [&asked.subnet, &asked.range, &asked.gateway]);
    said.any(|text| text.as_ref().is_some_and(|text| !text.is_empty()))
}

/// A network with another subnet of the same size, which nobody has. None if its user chose the one that it has, or no other is free.
/// Whoever has an address in it follows with the next plan.
pub fn with_free_subnet(
    network: &Network,
    taken: &TakenSubnets,
    cluster: Option<&Cluster>,
) -> Option<Network> {
    let from = network.subnet().filter(|_| !is_chosen_by_user(network))?;
    let to = taken.free_subnet_of(from.prefix(), cluster)?;
    let mut network = network.clone();
    renumber(&mut network, from, to);
    (to.prefix() == from.prefix()).then_some(network)
}

fn renumber(network: &mut Network, from: Subnet, to: Subnet) {
    let left = network.left.get_or_insert_default();
    left.push(from.to_string());
    let forgotten = left.len().saturating_sub(REMEMBERED);
    left.drain(..forgotten);
    network.next = network.next.map(|next| moved(next, to));
    let configs = network.ipam_options.iter_mut();
    let configs = configs.flat_map(|options| options.configs.iter_mut().flatten());
    for config in configs.filter(|config| !config.is_ipv6()) {
        config.subnet = Some(to.to_string());
        let gateway = config.gateway.as_ref().and_then(|gateway| gateway.parse().ok());
        config.gateway = gateway.map(|gateway| moved(gateway, to).to_string());
    }
}

fn give(draft: &mut Draft<'_>, network: &Network, from: Subnet, to: Subnet) {
    draft.edit_network(&network.id, |network| renumber(network, from, to));
    draft.add_reason(Reason::Renumbered {
        network: network.spec.name.clone(),
        from: from.to_string(),
        to: to.to_string(),
    });
}

/// The address with the same number in another subnet that is at least as large.
fn moved(address: Ipv4Addr, to: Subnet) -> Ipv4Addr {
    let numbers = u32::from(to.first()) ^ u32::from(to.last());
    Ipv4Addr::from(u32::from(to.first()) | u32::from(address) & numbers)
}

/// Gives an address in their network's subnet to all who have one outside of it.
pub fn follow(draft: &mut Draft<'_>) {
    let renumbered = draft.networks().filter(|network| network.left.is_some());
    let networks: BTreeMap<NetworkId, (Arc<Network>, Subnet)> = renumbered
        .filter_map(|network| Some((network.id.clone(), (network.clone(), network.subnet()?))))
        .collect();
    if networks.is_empty() {
        return;
    }
    let stray = |id: &NetworkId, address: Ipv4Addr| {
        let (_, subnet) = networks.get(id)?;
        (!subnet.contains(address)).then(|| moved(address, *subnet))
    };
    let nodes: Vec<Arc<Node>> = draft.due_nodes().cloned().collect();
    for node in nodes {
        let mut places = node.places.clone();
        for (id, address) in &mut places {
            *address = stray(id, *address).unwrap_or(*address);
        }
        draft.set_places(&node.id, places);
    }
    for service in draft.due_services() {
        let mut given = service.endpoint.virtual_ips.iter().flatten();
        let strays = |given: &model::VirtualIp| stray(given.network_id.as_ref()?, given.address()?);
        if !given.any(|given| strays(given).is_some()) {
            continue;
        }
        draft.edit_service(&service.id, |service| {
            for given in service.endpoint.virtual_ips.iter_mut().flatten() {
                let subnet = given.network_id.as_ref().and_then(|id| networks.get(id));
                if let (Some(address), Some((_, subnet))) = (strays(given), subnet) {
                    given.addr = Some(subnet.with_prefix(address));
                }
            }
        });
    }
    let strays = |task: &Task| {
        let mut held = task.held().iter();
        held.any(|held| {
            let known = networks.get(&held.network.id);
            known.is_some_and(|(network, _)| given(network) != given(&held.network))
        })
    };
    for task in draft.due_tasks(strays) {
        draft.edit_task(&task.id, |task| {
            for held in task.networks_attachments.iter_mut().flatten() {
                let (Some((network, subnet)), Some(address)) =
                    (networks.get(&held.network.id), held.address())
                else {
                    continue;
                };
                if given(network) != given(&held.network) {
                    *held = network.attachment(moved(address, *subnet), *subnet);
                }
            }
        });
    }
}

/// A network's subnet, as it is written.
fn given(network: &Network) -> Option<&String> {
    network.given()?.subnet.as_ref()
}
