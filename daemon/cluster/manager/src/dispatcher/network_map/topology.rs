//! The members of all networks, the mesh's ports and the routes, kept up to date by the differences of the store and the reports. Pure.

use super::entries::{Attached, Hosted, Inputs, Place, PublishedPort, has_host_ports};
use super::hubs::Hubs;
use super::routing;
use super::served_apps::{self, ServedApps};
use crate::dispatcher::feed::Concerned;
use imbl::{OrdMap, OrdSet};
use model::network_map::{BoardPort, BoundPort, MeshPort, NetworkService};
use model::route::{Route, Routing};
use model::{Network, NetworkId, Node, NodeId, Service, ServiceId, Task, TaskId};
use plan::Reports;
use state::{Kind as _, View, changed};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All networks at one moment. Cheap to clone: moments share what did not change.
#[derive(Clone, Debug, Default)]
pub(in crate::dispatcher) struct Topology {
    inputs: Inputs,
    networks: OrdMap<NetworkId, Members>,
    hubs: Arc<Hubs>,
    /// Of services that hold any.
    published: OrdMap<ServiceId, Arc<Vec<PublishedPort>>>,
    pub(super) ports: Arc<Ports>,
    /// Of tasks that have any.
    hosted: OrdMap<TaskId, Arc<Hosted>>,
    pub(super) board_ports: Arc<Vec<BoardPort>>,
    /// Of services that have any.
    routes: OrdMap<ServiceId, Arc<Vec<Route>>>,
    tunnels: OrdSet<ServiceId>,
    apps: ServedApps,
    pub(super) routing: Arc<Routing>,
}

/// All that is in one network.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Members {
    pub places: OrdMap<NodeId, Arc<Place>>,
    pub endpoints: OrdMap<TaskId, Arc<Attached>>,
    pub services: OrdMap<ServiceId, Arc<NetworkService>>,
}

/// The ports of the mesh.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Ports {
    pub everywhere: Vec<MeshPort>,
    pub bound: Vec<BoundPort>,
}

/// The objects whose entries may have changed.
#[derive(Default)]
struct Stale {
    nodes: BTreeSet<NodeId>,
    tasks: BTreeSet<TaskId>,
    services: BTreeSet<ServiceId>,
    /// Services whose tasks began as tunnels. A new leader knows a removed tunnel only by its tasks.
    tunnels: BTreeSet<ServiceId>,
}

impl Topology {
    /// The store that it follows from.
    pub fn view(&self) -> &View {
        &self.inputs.view
    }

    /// True if the node was removed or is down, or its board does not answer.
    pub fn is_gone(&self, node: &NodeId) -> bool {
        self.inputs.is_gone(node)
    }

    fn members(&self, network: &NetworkId) -> Members {
        self.networks.get(network).cloned().unwrap_or_default()
    }

    /// The members of a network that a node has to know.
    pub(super) fn members_for(&self, node: &NodeId, network: &NetworkId) -> Members {
        let mut members = self.members(network);
        if self.inputs.ingress.as_ref() == Some(network) && !self.hubs.hosts.contains(node) {
            members.places = self.hubs.places.clone();
        }
        members
    }

    fn mesh(&self) -> Option<&Members> {
        self.networks.get(self.inputs.ingress.as_ref()?)
    }

    /// True if the routing mesh has changed only in nodes that are no hubs.
    fn has_same_hubs(&self, before: &Self) -> bool {
        let is_same = |(old, new): (&Members, &Members)| {
            (&old.endpoints, &old.services) == (&new.endpoints, &new.services)
        };
        self.hubs == before.hubs && before.mesh().zip(self.mesh()).is_some_and(is_same)
    }

    /// The topology at a later moment.
    pub fn advanced(&self, view: &View, reports: &Reports) -> Self {
        let old = &self.inputs;
        let ingress = match Network::table(view).ptr_eq(Network::table(&old.view)) {
            true => old.ingress.as_ref(),
            false => view.networks().find(|one| one.is_ingress()).map(|one| &one.id),
        };
        let new = Inputs {
            view: view.clone(),
            services: match view.index() == old.view.index()
                && Service::table(view).ptr_eq(Service::table(&old.view))
            {
                true => old.services.clone(),
                false => plan::served_services(view),
            },
            nodes: reports.nodes.clone(),
            statuses: reports.tasks.clone(),
            ingress: ingress.cloned(),
        };
        let (mut next, stale) = (self.clone(), Stale::between(old, &new));
        for id in &stale.nodes {
            next.replace(id, old.places(id), new.places(id), |all| &mut all.places);
        }
        for id in &stale.tasks {
            next.replace(id, old.endpoints(id), new.endpoints(id), |all| &mut all.endpoints);
            match new.hosted(id) {
                Some(hosted) => next.hosted.insert(id.clone(), Arc::new(hosted)),
                None => next.hosted.remove(id),
            };
        }
        for id in &stale.services {
            next.replace(id, old.names(id), new.names(id), |all| &mut all.services);
            match new.ports(id) {
                ports if ports.is_empty() => next.published.remove(id),
                ports => next.published.insert(id.clone(), Arc::new(ports)),
            };
            if new
                .services
                .get(id)
                .is_some_and(|service| spec::is_tunnel(service))
            {
                next.tunnels.insert(id.clone());
            }
        }
        for id in stale
            .services
            .iter()
            .chain(&routing::members_of_changed_apps(&old.view, view))
        {
            match new.routes(id) {
                routes if routes.is_empty() => next.routes.remove(id),
                routes => next.routes.insert(id.clone(), Arc::new(routes)),
            };
        }
        if next.published != self.published {
            next.ports = Arc::new(Ports::of(next.published.values().flat_map(|ports| ports.iter())));
        }
        next.tunnels = next
            .tunnels
            .iter()
            .chain(&stale.tunnels)
            .filter(|id| routing::is_open_tunnel(&new, id))
            .cloned()
            .collect();
        let has_tunnel = !next.tunnels.is_empty();
        let tunnel_tasks = routing::tunnel_tasks(&new, &next.tunnels);
        next.apps = served_apps::advanced(&self.apps, old, &new, !stale.nodes.is_empty());
        if (&next.routes, &next.tunnels, &next.apps) != (&self.routes, &self.tunnels, &self.apps)
            || routing::settings_differ(&old.view, view)
            || tunnel_tasks != self.routing.proxies.tasks
            || has_tunnel && !stale.nodes.is_empty()
        {
            let routes = next.routes.values().flat_map(|routes| routes.iter().cloned());
            let apps = next.apps.values().cloned().collect();
            next.routing = Arc::new(routing::of(
                &new,
                routes.collect(),
                apps,
                has_tunnel,
                tunnel_tasks,
            ));
        }
        if next.hosted != self.hosted || !stale.nodes.is_empty() || view.cluster() != old.view.cluster() {
            next.board_ports = Arc::new(next.list_board_ports(&new));
        }
        next.inputs = new;
        if next.mesh() != self.mesh() {
            let mesh = next.inputs.ingress.as_ref().and_then(|id| view.network(id));
            let is_encrypted = mesh.is_some_and(|mesh| mesh.is_encrypted());
            let hubs = next.mesh().map(|mesh| self.hubs.advanced(mesh, is_encrypted));
            next.hubs = Arc::new(hubs.unwrap_or_default());
        }
        next
    }

    /// One board for each port in mode `host`. Only the holder of a floating address has a use for them.
    fn list_board_ports(&self, inputs: &Inputs) -> Vec<BoardPort> {
        let is_used = inputs.view.setting(model::settings::FLOATING_ADDRESS).is_some();
        let mut boards = BTreeMap::new();
        for hosted in self.hosted.values().take_while(|_| is_used) {
            if let Some(board) = inputs
                .view
                .node(&hosted.node)
                .and_then(|node| inputs.underlay(node))
            {
                boards.extend(hosted.spans.iter().map(|span| (*span, board)));
            }
        }
        let port = |(span, board): (model::PortSpan, _)| BoardPort {
            protocol: span.protocol,
            first: span.first,
            last: span.last,
            board,
        };
        boards.into_iter().map(port).collect()
    }

    /// Replaces the entries of one object in its networks.
    fn replace<K: Ord + Clone, V: PartialEq>(
        &mut self,
        key: &K,
        old: BTreeMap<NetworkId, V>,
        new: BTreeMap<NetworkId, V>,
        table: fn(&mut Members) -> &mut OrdMap<K, Arc<V>>,
    ) {
        for network in old.keys().filter(|network| !new.contains_key(*network)) {
            let Some(members) = self.networks.get_mut(network) else {
                continue;
            };
            table(members).remove(key);
            if *members == Members::default() {
                self.networks.remove(network);
            }
        }
        for (network, entry) in new {
            if old.get(&network) != Some(&entry) {
                table(self.networks.entry(network).or_default()).insert(key.clone(), Arc::new(entry));
            }
        }
    }

    /// The nodes whose maps may differ from those at an earlier moment.
    pub fn concerned_since(&self, before: &Self) -> Concerned {
        if self.ports != before.ports
            || self.board_ports != before.board_ports
            || self.routing != before.routing
            // The cluster decides which workers are trusted with keys.
            || !self.routing.is_empty() && self.view().cluster() != before.view().cluster()
        {
            return Concerned::All;
        }
        let (old, new) = (before.view(), self.view());
        let defined = changed(Network::table(old), Network::table(new)).map(|(id, ..)| id);
        let filled = changed(&before.networks, &self.networks).map(|(id, ..)| id);
        let mut nodes = BTreeSet::new();
        for id in defined.chain(filled).collect::<BTreeSet<_>>() {
            let members = self.members(id);
            // Nodes have no places in a network on the LAN.
            let network = new.network(id).or(old.network(id));
            if network.is_some_and(|network| network.lan().is_some()) {
                return Concerned::All;
            }
            let is_mesh = self.inputs.ingress.as_ref() == Some(id) && old.network(id) == new.network(id);
            match is_mesh && self.has_same_hubs(before) {
                true => nodes.extend(self.hubs.hosts.iter().cloned()),
                false => nodes.extend(members.places.keys().cloned()),
            }
        }
        nodes.extend(changed(Node::table(old), Node::table(new)).map(|(id, ..)| id.clone()));
        for (_, old, new) in changed(Task::table(old), Task::table(new)) {
            let attached = old.into_iter().chain(new).filter(|task| !task.held().is_empty());
            nodes.extend(attached.filter_map(|task| task.node_id.clone()));
        }
        Concerned::Nodes(nodes)
    }
}

impl Ports {
    /// Of several services with the same port, the first counts.
    fn of<'a>(published: impl Iterator<Item = &'a PublishedPort>) -> Self {
        let (mut ports, mut numbers) = (Self::default(), BTreeSet::new());
        for (address, port) in published.filter(|(at, port)| numbers.insert((*at, port.span()))) {
            let port = port.clone();
            match *address {
                Some(address) => ports.bound.push(BoundPort { address, port }),
                None => ports.everywhere.push(port),
            }
        }
        ports
    }
}

impl Stale {
    fn between(old: &Inputs, new: &Inputs) -> Self {
        let (mut stale, view) = (Self::default(), &new.view);
        if old.ingress != new.ingress {
            stale.services.extend(new.services.keys().cloned());
            stale.tasks.extend(view.tasks().map(|one| one.id.clone()));
        }
        for (id, before, after) in changed(Node::table(&old.view), Node::table(view)) {
            // Tasks' host names may be made of the description.
            let with_tasks = before.map(|node| &node.description) != after.map(|node| &node.description);
            stale.add_node(view, id, with_tasks);
        }
        for (id, ..) in changed(&old.nodes, &new.nodes) {
            stale.add_node(view, id, old.is_unreachable(id) != new.is_unreachable(id));
        }
        for (id, before, after) in changed(&old.services, &new.services) {
            stale.services.insert(id.clone());
            if before.map(|one| &one.endpoint.ports) != after.map(|one| &one.endpoint.ports) {
                stale
                    .tasks
                    .extend(view.tasks_of_service(id).map(|task| task.id.clone()));
            }
        }
        let stored = changed(Task::table(&old.view), Task::table(view));
        let stored = stored.flat_map(|(_, before, after)| before.into_iter().chain(after));
        let reported = changed(&old.statuses, &new.statuses).filter_map(|(id, ..)| view.task(id));
        for task in stored.chain(reported) {
            if task.began_as_tunnel() {
                stale.tunnels.insert(task.service_id.clone());
            }
            let is_standalone = |service: &Arc<Service>| service.standalone.is_some();
            if !task.held().is_empty()
                || has_host_ports(task)
                || view.service(&task.service_id).is_some_and(is_standalone)
            {
                stale.tasks.insert(task.id.clone());
                stale.services.insert(task.service_id.clone());
            }
        }
        stale
    }

    fn add_node(&mut self, view: &View, id: &NodeId, with_tasks: bool) {
        self.nodes.insert(id.clone());
        if with_tasks {
            self.tasks
                .extend(view.tasks_of_node(id).map(|task| task.id.clone()));
        }
    }
}
