//! The cluster's networks as one node has to know them: a pure function of the store and of what nodes said since.

mod port_ranges;

use model::network_map::{BoundPort, Endpoint, MeshPort, NetworkMap, NetworkService, Overlay, Peer};
use model::{
    EndpointMode, MTU_OPTION, Network, NetworkId, Node, NodeId, PortConfig, Protocol, Service, Task,
    TaskState, TaskStatus,
};
use plan::Reports;
use spec::template::{TemplateBoard, fields, render};
use state::View;
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};

/// In bytes; the kernel takes no longer one.
const MAX_HOSTNAME: usize = 64;

/// The network map of a node: the networks that the plan gave it a place in, with all that is in them, and the mesh's ports.
/// Its number is 0.
pub(super) fn of_node(view: &View, reports: &Reports, me: &NodeId) -> NetworkMap {
    let own = view.node(me);
    let places = own.map(|node| node.places.clone()).unwrap_or_default();
    let mut networks: BTreeMap<NetworkId, Overlay> = places
        .iter()
        .filter_map(|(id, board)| Some((id.clone(), overlay(definition(view, me, id)?, *board)?)))
        .collect();
    // While tasks still end in a mesh that was removed, there may be another one.
    for network in networks.values_mut() {
        network.ingress &= view.network(&network.id).is_some();
        network.full_packets = network.ingress && network.mtu.is_none() && accept_full_packets(view);
    }
    let lans = lans(view, me);
    let on_lan: BTreeSet<NetworkId> = lans.keys().cloned().collect();
    networks.extend(lans);
    for node in view.nodes().filter(|node| node.id != *me) {
        let Some(underlay) = underlay(node, reports) else {
            continue;
        };
        for (id, address) in &node.places {
            // Without a key there is no way to it but in the clear.
            let reaches = |network: &Overlay| !network.encrypted || node.description.wireguard.is_some();
            if let Some(network) = networks.get_mut(id).filter(|network| reaches(network)) {
                network.peers.push(Peer {
                    node: node.id.clone(),
                    address: *address,
                    underlay,
                    key: node.description.wireguard,
                });
            }
        }
    }
    for task in view
        .tasks()
        .filter(|task| task.status.state >= TaskState::Assigned)
    {
        endpoints(view, task, reports, me, &mut networks);
    }
    let (mut ports, mut bound_ports, mut numbers) = (Vec::new(), Vec::new(), BTreeSet::new());
    let ingress = networks.values().find(|network| network.ingress);
    let ingress = ingress.map(|network| network.id.clone());
    for service in view.services() {
        // Several standalone containers may publish one port, of which one can run.
        let holds = service.standalone.is_none()
            || view
                .tasks_of_service(&service.id)
                .any(|task| runs(status(task, reports)));
        let held = mesh_ports(service).filter(|_| holds);
        for (address, port) in held.filter(|(at, port)| numbers.insert((*at, port.span()))) {
            match address {
                Some(address) => bound_ports.push(BoundPort { address, port }),
                None => ports.push(port),
            }
        }
        let mut places = aliases(view, service);
        // The mesh needs its virtual address, not its name.
        if let Some(ingress) = ingress.as_ref().filter(|_| mesh_ports(service).next().is_some()) {
            places.entry(ingress.clone()).or_default();
        }
        for (id, aliases) in places {
            if let Some(network) = networks.get_mut(&id) {
                let mut named = in_network(service, &id, aliases);
                // No board answers at a virtual address on the LAN.
                named.address = named.address.filter(|_| !on_lan.contains(&id));
                network.services.push(named);
            }
        }
    }
    let (lans, networks): (Vec<_>, Vec<_>) = networks
        .into_values()
        .partition(|network| on_lan.contains(&network.id));
    let mut network_map = NetworkMap {
        number: 0,
        key: own.and_then(|node| node.description.wireguard),
        networks,
        ports,
        bound_ports,
        lans,
    };
    if own.is_none_or(|node| node.protocol() < Protocol::V2) {
        port_ranges::for_earlier_release(view, &mut network_map);
    }
    network_map
}

/// True unless a node of an earlier release is up, which would drop such packets silently. A node that is still joining has no tasks.
fn accept_full_packets(view: &View) -> bool {
    view.nodes().all(|node| {
        let is_described = node.description.engine.engine_version.is_some();
        node.protocol() >= Protocol::V2 || !is_described || node.status.state == model::NodeState::Down
    })
}

/// The networks on the LAN that a node's tasks are in, without endpoints and services yet. The node itself has no address there.
fn lans(view: &View, me: &NodeId) -> BTreeMap<NetworkId, Overlay> {
    let held = view.tasks_of_node(me).flat_map(|task| task.held());
    let networks = held.map(|held| &held.network);
    let lans = networks.filter(|network| network.lan().is_some());
    lans.map(|network| {
        let lan = Overlay {
            id: network.id.clone(),
            name: network.spec.name.clone(),
            ..Overlay::default()
        };
        (network.id.clone(), lan)
    })
    .collect()
}

/// The network itself; one that was removed while tasks still end in it is remembered by them.
fn definition<'a>(view: &'a View, me: &NodeId, id: &NetworkId) -> Option<&'a Network> {
    let kept = || {
        view.tasks_of_node(me)
            .flat_map(|task| task.held())
            .map(|held| &held.network)
            .find(|network| network.id == *id)
    };
    view.network(id).map(|network| &**network).or_else(kept)
}

fn overlay(network: &Network, board: Ipv4Addr) -> Option<Overlay> {
    let subnet = network.subnet()?;
    Some(Overlay {
        id: network.id.clone(),
        name: network.spec.name.clone(),
        vni: network.vni()?,
        subnet: subnet.first(),
        prefix: subnet.prefix(),
        dual_stack: network.dual_stack(),
        board,
        internal: network.spec.internal == Some(true),
        ingress: network.is_ingress(),
        encrypted: network.is_encrypted(),
        mtu: network.option(MTU_OPTION).and_then(|mtu| mtu.parse().ok()),
        full_packets: false,
        peers: Vec::new(),
        endpoints: Vec::new(),
        services: Vec::new(),
    })
}

/// The address that a node has on the LAN.
fn underlay(node: &Node, reports: &Reports) -> Option<Ipv4Addr> {
    let seen = reports
        .nodes
        .get(&node.id)
        .and_then(|report| report.addr.as_deref());
    let known = seen.or(node.status.addr.as_deref());
    match known.and_then(|addr| addr.parse().ok()) {
        Some(IpAddr::V4(address)) => Some(address),
        _ => None,
    }
}

/// Ports of the mesh that lead elsewhere in a task than in those that its service has made since: its program listens where it
/// did when it was made, until it is replaced.
fn targets(view: &View, task: &Task) -> Vec<model::network_map::Target> {
    let service = view.service(&task.service_id);
    let ports = service.into_iter().flat_map(|service| mesh_ports(service));
    let ports = ports.map(|(_, port)| port);
    let own = ports.map(|port| (target(&task.origin.ports, &port), port));
    let differing = own.filter(|(target, port)| *target != Some(port.target));
    differing
        .map(|(target, port)| model::network_map::Target {
            protocol: port.protocol,
            published: port.published,
            target,
        })
        .collect()
}

/// The port in a task that was made with these: the one that the number led to, or that it leads to now if the task had that
/// published by another number. None if it had neither. A range goes by the first of the task's ports that it overlaps.
fn target(made: &[PortConfig], port: &MeshPort) -> Option<u16> {
    let by_number = |own: &PortConfig| {
        let published = own.published_span().filter(|span| span.overlaps(port.span()))?;
        let first = i32::from(own.target_port) + i32::from(port.published) - i32::from(published.first);
        u16::try_from(first)
            .ok()
            .filter(|first| *first != 0 && first.checked_add(port.following).is_some())
    };
    let targets = model::PortSpan::new(port.protocol, port.target, port.following);
    let by_target = || {
        made.iter()
            .any(|own| own.target_span().overlaps(targets))
            .then_some(port.target)
    };
    made.iter().find_map(by_number).or_else(by_target)
}

/// The latest that its board has said of a task.
fn status<'a>(task: &'a Task, reports: &'a Reports) -> &'a TaskStatus {
    let reported = reports.tasks.get(&task.id);
    reported
        .filter(|reported| reported.state >= task.status.state)
        .unwrap_or(&task.status)
}

/// After a power cut a task is Running without a process, until its container is made anew and well.
fn runs(status: &TaskStatus) -> bool {
    let container = status.container_status.as_ref();
    status.state == TaskState::Running && container.is_none_or(|container| container.pid > 0)
}

/// A task in its networks, until nothing of it runs any more or its board can't be reached: then connections to it are
/// reset, not left to hang.
fn endpoints(
    view: &View,
    task: &Task,
    reports: &Reports,
    me: &NodeId,
    networks: &mut BTreeMap<NetworkId, Overlay>,
) {
    let status = status(task, reports);
    let state = status.state;
    let Some(node) = task.node_id.as_ref().filter(|_| !state.is_final()) else {
        return;
    };
    let lost = reports.nodes.get(node).is_some_and(|report| report.unreachable);
    if lost && node != me {
        return;
    }
    // Of a thousand tasks, most are in networks that this node is not in.
    let hostname = LazyCell::new(|| hostname(task, view.node(node)?));
    for held in task.held() {
        let (Some(network), Some(address)) = (networks.get_mut(&held.network.id), held.address()) else {
            continue;
        };
        network.endpoints.push(Endpoint {
            task: task.id.clone(),
            name: task.name(),
            hostname: (*hostname).clone(),
            service: task.service_id.clone(),
            node: node.clone(),
            address,
            accepts_connections: runs(status) && task.desired_state <= TaskState::Complete,
            targets: if network.ingress {
                targets(view, task)
            } else {
                Vec::new()
            },
        });
    }
}

/// The host name inside a task, filled in as its board does it. One that can't be is the board's to refuse.
fn hostname(task: &Task, board: &Node) -> Option<String> {
    let chosen = task.spec.container_spec.as_ref()?.hostname.as_deref()?;
    let board = &board.description;
    let board = TemplateBoard {
        hostname: board.hostname.clone(),
        os: board.platform.os.clone().unwrap_or_default(),
        architecture: board.platform.architecture.clone().unwrap_or_default(),
    };
    let name = render(chosen, &fields(task, &board), &|_, _| None).ok()?;
    (1..=MAX_HOSTNAME).contains(&name.len()).then_some(name)
}

/// Ports of the mesh, and the one address that each is published at.
fn mesh_ports(service: &Service) -> impl Iterator<Item = (Option<Ipv4Addr>, MeshPort)> {
    let ports = service.endpoint.ports.iter().flatten();
    ports
        .filter(|port| port.is_of_mesh())
        .filter_map(|port: &PortConfig| {
            let mesh = MeshPort {
                protocol: port.protocol.unwrap_or_default(),
                published: port.published()?,
                target: port.target_port,
                service: service.id.clone(),
                following: port.following,
            };
            Some((port.host_ip, mesh))
        })
}

/// The networks that a service is in, with its aliases there. As long as tasks from before an update run, it is also where these
/// are, and answers to their names too: else its callers would lose it before anything has taken their place.
fn aliases(view: &View, service: &Service) -> BTreeMap<NetworkId, BTreeSet<String>> {
    let mut networks: BTreeMap<NetworkId, BTreeSet<String>> = BTreeMap::new();
    let joined = view.tasks_of_service(&service.id).flat_map(|task| task.joined());
    for config in service.spec.networks().iter().chain(joined) {
        let aliases = networks.entry(config.target().into()).or_default();
        aliases.extend(config.aliases.iter().flatten().cloned());
    }
    networks
}

/// The service in a network that it is in.
fn in_network(service: &Service, network: &NetworkId, aliases: BTreeSet<String>) -> NetworkService {
    let mut given = service.endpoint.virtual_ips.iter().flatten();
    let given = given.find(|given| given.network_id.as_ref() == Some(network));
    let address = given
        .and_then(model::VirtualIp::address)
        .filter(|_| service.spec.endpoint_mode() == EndpointMode::Vip);
    NetworkService {
        service: service.id.clone(),
        name: service.spec.name.clone(),
        aliases: aliases.into_iter().collect(),
        address,
    }
}

#[cfg(test)]
#[path = "network_map_tests.rs"]
mod tests;
