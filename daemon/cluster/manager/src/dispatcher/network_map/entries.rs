//! What a single node, task or service adds to the network maps. Pure.

use imbl::OrdMap;
use model::network_map::{Endpoint, MeshPort, NetworkService};
use model::route::Route;
use model::{
    EndpointMode, NetworkId, Node, NodeId, NodeState, PortConfig, PortSpan, PublishMode, Service, ServiceId,
    Task, TaskId, TaskState, TaskStatus, WireguardKey,
};
use plan::NodeReport;
use spec::template::{TemplateBoard, fields, render};
use state::{Table, View};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// In bytes; the kernel takes no longer one.
const MAX_HOSTNAME: usize = 64;

/// All that the network maps follow from. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(super) struct Inputs {
    pub view: View,
    /// They differ from the store's services while an update holds a change back.
    pub services: Table<Service>,
    pub nodes: OrdMap<NodeId, NodeReport>,
    pub statuses: OrdMap<TaskId, TaskStatus>,
    /// The routing mesh's network. While tasks still end in a mesh that was removed, there may be another one.
    pub ingress: Option<NetworkId>,
}

/// A node in a network.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub address: Ipv4Addr,
    /// The node's address on the LAN, once that is known.
    pub underlay: Option<Ipv4Addr>,
    pub key: Option<WireguardKey>,
    pub mesh_ipv6: bool,
}

impl Place {
    /// The address by which other nodes reach it. Without a key there is no way to it but in the clear.
    pub fn underlay(&self, is_encrypted: bool) -> Option<Ipv4Addr> {
        self.underlay.filter(|_| !is_encrypted || self.key.is_some())
    }
}

/// A task in a network.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Attached {
    pub endpoint: Endpoint,
    pub for_others: Sight,
}

/// How other nodes see an endpoint.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Sight {
    AsItIs,
    /// Its board is silent, so it takes no new connections. The open ones wait, as the board may return.
    Suspected(Box<Endpoint>),
    /// Its board is silent, and the task was replaced or removed. Connections to it are reset.
    Gone,
}

/// The ports in mode `host` that a running task answers at.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Hosted {
    pub node: NodeId,
    pub spans: Vec<PortSpan>,
}

/// A port of the mesh, and the one address that it is published at.
pub(super) type PublishedPort = (Option<Ipv4Addr>, MeshPort);

impl Inputs {
    pub fn is_unreachable(&self, node: &NodeId) -> bool {
        self.nodes.get(node).is_some_and(|report| report.unreachable)
    }

    pub fn is_gone(&self, node: &NodeId) -> bool {
        let report = self.nodes.get(node);
        self.view.node(node).is_none()
            || report.is_some_and(|report| report.unreachable || report.state == NodeState::Down)
    }

    /// A node in the networks that the plan gave it a place in.
    pub fn places(&self, id: &NodeId) -> BTreeMap<NetworkId, Place> {
        let Some(node) = self.view.node(id) else {
            return BTreeMap::new();
        };
        let underlay = self.underlay(node);
        let place = |address: &Ipv4Addr| Place {
            address: *address,
            underlay,
            key: node.description.wireguard,
            mesh_ipv6: node.description.mesh_ipv6,
        };
        let places = node.places.iter();
        places.map(|(id, address)| (id.clone(), place(address))).collect()
    }

    /// A task in its networks, until nothing of it runs any more.
    pub fn endpoints(&self, id: &TaskId) -> BTreeMap<NetworkId, Attached> {
        let task = self.view.task(id);
        let task = task.filter(|task| task.status.state >= TaskState::Assigned);
        let Some((task, node)) = task.and_then(|task| Some((task, task.node_id.as_ref()?))) else {
            return BTreeMap::new();
        };
        let status = self.status(task);
        let hostname = LazyCell::new(|| hostname(task, self.view.node(node)?));
        let held = task.held().iter().filter(|_| !status.state.is_final());
        let attached = held.filter_map(|held| {
            let endpoint = Endpoint {
                task: task.id.clone(),
                name: task.name(),
                hostname: (*hostname).clone(),
                service: task.service_id.clone(),
                node: node.clone(),
                address: held.address()?,
                accepts_connections: runs(status) && task.desired_state <= TaskState::Complete,
                targets: match self.ingress.as_ref() == Some(&held.network.id) {
                    true => targets(&self.services, task),
                    false => Vec::new(),
                },
            };
            let for_others = match self.is_unreachable(node) {
                false => Sight::AsItIs,
                true if task.desired_state > TaskState::Complete => Sight::Gone,
                true => Sight::Suspected(Box::new(Endpoint {
                    accepts_connections: false,
                    ..endpoint.clone()
                })),
            };
            Some((held.network.id.clone(), Attached { endpoint, for_others }))
        });
        attached.collect()
    }

    /// A task's ports in mode `host`, while it takes connections there.
    pub fn hosted(&self, id: &TaskId) -> Option<Hosted> {
        let task = self.view.task(id).filter(|task| has_host_ports(task))?;
        let (node, status) = (task.node_id.clone()?, self.status(task));
        let ports = status
            .port_status
            .iter()
            .flat_map(|status| status.ports.iter().flatten());
        let spans = ports.filter_map(PortConfig::published_span).collect();
        let serves = runs(status) && task.desired_state <= TaskState::Complete && !self.is_unreachable(&node);
        serves.then_some(Hosted { node, spans })
    }

    /// A node's address on the LAN.
    pub fn underlay(&self, node: &Node) -> Option<Ipv4Addr> {
        let seen = self.nodes.get(&node.id).and_then(|report| report.addr.as_deref());
        seen.or(node.status.addr.as_deref())?.parse().ok()
    }

    /// A service in its networks.
    pub fn names(&self, id: &ServiceId) -> BTreeMap<NetworkId, NetworkService> {
        let Some(service) = self.services.get(id) else {
            return BTreeMap::new();
        };
        let mut networks = aliases(&self.view, service);
        // The mesh needs its virtual address, not its name.
        if let Some(ingress) = self
            .ingress
            .as_ref()
            .filter(|_| mesh_ports(service).next().is_some())
        {
            networks.entry(ingress.clone()).or_default();
        }
        let named = networks.into_iter().map(|(id, aliases)| {
            let named = in_network(service, &id, aliases);
            (id, named)
        });
        named.collect()
    }

    /// The ports of the mesh that a service holds.
    pub fn ports(&self, id: &ServiceId) -> Vec<PublishedPort> {
        // Several standalone containers may publish one port, of which one can run.
        let holds = |service: &Service| {
            let mut tasks = self.view.tasks_of_service(id);
            service.standalone.is_none() || tasks.any(|task| runs(self.status(task)))
        };
        let service = self.services.get(id).filter(|service| holds(service));
        service
            .into_iter()
            .flat_map(|service| mesh_ports(service))
            .collect()
    }

    /// A service's routes.
    pub fn routes(&self, id: &ServiceId) -> Vec<Route> {
        let Some(service) = self.services.get(id) else {
            return Vec::new();
        };
        let mut routes = spec::routes_of(service);
        for route in &mut routes {
            route.may_sleep = plan::sleep::may_sleep(&self.view, service.app());
        }
        routes
    }

    /// The latest that its board has said of a task.
    pub fn status<'a>(&'a self, task: &'a Task) -> &'a TaskStatus {
        let reported = self.statuses.get(&task.id);
        reported
            .filter(|reported| reported.state >= task.status.state)
            .unwrap_or(&task.status)
    }
}

/// Ports of the mesh that lead elsewhere in a task than in those that its service has made since: its program listens where it
/// did when it was made, until it is replaced.
fn targets(services: &Table<Service>, task: &Task) -> Vec<model::network_map::Target> {
    let service = services.get(&task.service_id);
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

pub(super) fn has_host_ports(task: &Task) -> bool {
    let mut ports = task.origin.ports.iter();
    ports.any(|port| port.publish_mode == Some(PublishMode::Host))
}

/// After a power cut a task is Running without a process, until its container is made anew and well.
pub(super) fn runs(status: &TaskStatus) -> bool {
    let container = status.container_status.as_ref();
    status.state == TaskState::Running && container.is_none_or(|container| container.pid > 0)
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

fn mesh_ports(service: &Service) -> impl Iterator<Item = PublishedPort> {
    let reach = LazyCell::new(|| spec::PortExposure::of(&service.spec).reach);
    let ports = service.endpoint.ports.iter().flatten();
    ports
        .filter(|port| port.is_of_mesh())
        .filter_map(move |port: &PortConfig| {
            let mesh = MeshPort {
                protocol: port.protocol.unwrap_or_default(),
                published: port.published()?,
                target: port.target_port,
                service: service.id.clone(),
                following: port.following,
                reach: *reach,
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
