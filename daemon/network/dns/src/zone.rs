//! The addresses that names stand for to a task: a pure function of the board's network map and of the task's own places in it.
//!
//! A task knows the names of the networks that it is in, in the order of its places, and no others: the first network that has a
//! name decides who is meant, as in Docker; if these take no connections there, they are reached by another network that they share
//! with the task, as while an update brings them from one to the other. `web.front` is `web` in the network `front` alone. The
//! routing mesh's network has no names: two services that publish ports are not thereby in each other's reach.
//!
//! A service's name stands for its virtual address. Of several services under one name those are meant that take connections. A standalone
//! container's name stands for its own address, as in Docker: programs are told to listen at the name that others call them by.
//!
//! A service of the task's own app wins over others of that name, in whichever network. Otherwise a later app could take an earlier app's `db`.
//!
//! In this order answer: whom the task itself has given that name (`--link`); services by name and alias, and with `tasks.` before it;
//! the task itself; single tasks by name, host name and short container id. So no task can take a service's name by calling itself so.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use exec::{Link, OverlayEndpoint};
use model::network_map::{Endpoint, NetworkMap, NetworkService, Overlay};
use model::{Subnet, TaskId, container_id, is_short_id};
use serde::{Deserialize, Serialize};

/// The beginning of the name of a service whose tasks are asked for one by one.
const TASKS: &str = "tasks.";

/// A task's own part of the answers. As JSON it is read by later releases.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskDns {
    /// Its host name.
    pub hostname: String,
    /// Its address on the board's bridge.
    pub address: Ipv4Addr,
    /// Its places in overlay networks, in the order of its interfaces.
    pub places: Vec<OverlayEndpoint>,
    /// It is in the board's own network too, or on the LAN, and so in the world.
    #[serde(default)]
    pub in_bridge: bool,
    /// Its id, if it is on the LAN: by that the network map has its networks there, and its addresses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_lan: Option<TaskId>,
    /// The servers for names of the world, in this order; the board's own resolvers if there are none.
    pub resolvers: Vec<IpAddr>,
    /// Names that it alone has for others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<Link>,
}

/// All names that a task knows.
#[derive(Clone, Copy)]
pub struct Zone<'a> {
    /// The board's networks.
    pub network_map: &'a NetworkMap,
    /// The task.
    pub dns: &'a TaskDns,
}

/// A network of the task that asks, and the task's address there.
type Place<'a> = (&'a Overlay, Ipv4Addr);

/// Somebody's addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses {
    /// The IPv4 address.
    pub ipv4: Ipv4Addr,
    /// The IPv6 address beside it in a network that carries IPv6.
    pub ipv6: Option<Ipv6Addr>,
}

impl Addresses {
    fn of(network: &Overlay, ipv4: Ipv4Addr) -> Self {
        let ipv6 = network.ipv6_of(ipv4);
        Addresses { ipv4, ipv6 }
    }
}

/// The result of looking up a name or an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Lookup {
    /// The addresses of these; none if the name is known and nobody is there.
    Addresses(Vec<Addresses>),
    /// This name, for an address.
    Name(String),
    /// Nothing, and nobody else need be asked.
    NotFound,
    /// Something of the world, perhaps: somebody else is to be asked.
    External,
}

impl<'a> Zone<'a> {
    /// True if the map has all of the task's networks. It may come a moment later than the task.
    pub fn is_whole(&self) -> bool {
        let there = |place: &OverlayEndpoint| {
            self.network_map
                .networks
                .iter()
                .any(|one| one.id == place.network)
        };
        let has_lan = self.dns.on_lan.is_none() || self.lans().next().is_some();
        has_lan && self.dns.places.iter().all(there)
    }

    /// True if the world is none of the task's business: all its networks are internal, as in the board's packet filter. A network
    /// that the board has not received may be one, too.
    pub fn is_closed(&self) -> bool {
        if self.dns.in_bridge {
            return false;
        }
        let mut networks = self.networks().peekable();
        let internal = networks.peek().is_some() && networks.all(|(network, _)| network.internal);
        internal || !self.is_whole()
    }

    /// The task's networks that have names: those on the LAN come last.
    fn networks(&self) -> impl Iterator<Item = Place<'a>> {
        self.overlays().chain(self.lans())
    }

    /// Those of them that are overlay networks.
    fn overlays(&self) -> impl Iterator<Item = Place<'a>> {
        let (network_map, dns) = (self.network_map, self.dns);
        dns.places.iter().filter_map(|place| {
            let known = |network: &&Overlay| network.id == place.network && !network.ingress;
            Some((network_map.networks.iter().find(known)?, place.address))
        })
    }

    /// Those of them that are on the LAN.
    fn lans(&self) -> impl Iterator<Item = Place<'a>> {
        let (network_map, dns) = (self.network_map, self.dns);
        network_map.lans.iter().filter_map(move |network| {
            let is_own = |one: &&Endpoint| dns.on_lan.as_ref() == Some(&one.task);
            Some((network, network.endpoints.iter().find(is_own)?.address))
        })
    }

    /// Looks up a name, without the dot at its end; capitals are small letters.
    pub fn forward(&self, name: &str) -> Lookup {
        let found = self
            .linked(name)
            .or_else(|| self.services(name))
            .or_else(|| self.with_network(name, services))
            .or_else(|| same(name, &self.dns.hostname).then(|| vec![self.own_address()]))
            .or_else(|| self.networks().find_map(|place| tasks(place, name)))
            .or_else(|| self.with_network(name, tasks));
        found.map_or(Lookup::External, Lookup::Addresses)
    }

    /// True if the name is that of standalone containers of which none runs, as far as the map knows.
    pub fn is_stopped_container(&self, name: &str) -> bool {
        let link = self.dns.links.iter().find(|link| same(&link.alias, name));
        let name = link.map_or(name, |link| &link.name);
        let named = |place: Place<'a>| {
            Named::of(place, name).or_else(|| Named::of(place, without_network(name, place.0)?))
        };
        let first = self.networks().find_map(named);
        first.is_some_and(|first| !first.accepts_connections() && first.has_container())
    }

    /// Containers that the task itself has given that name.
    fn linked(&self, name: &str) -> Option<Vec<Addresses>> {
        let mut links = self.dns.links.iter().filter(|link| same(&link.alias, name));
        links.find_map(|link| {
            let place = self.networks().find(|(network, _)| network.id == link.network)?;
            services(place, &link.name).or_else(|| tasks(place, &link.name))
        })
    }

    /// The services of a name, in the first network where they take connections.
    fn services(&self, name: &str) -> Option<Vec<Addresses>> {
        let mut all: Vec<Named<'a>> = self
            .networks()
            .filter_map(|place| Named::of(place, name))
            .collect();
        self.keep_own_app(&mut all);

        let mut all = all.into_iter();
        let first = all.next()?;
        if first.accepts_connections() {
            return Some(first.addresses());
        }
        let elsewhere = all.find(|other| other.are_among(&first) && other.accepts_connections());
        Some(elsewhere.unwrap_or(first).addresses())
    }

    /// Drops the services of other apps, if the task's own app has one.
    fn keep_own_app(&self, all: &mut Vec<Named<'a>>) {
        if all.iter().map(|named| named.services.len()).sum::<usize>() < 2 {
            return;
        }
        let own = self.networks().find_map(|(network, address)| {
            let task = network.endpoints.iter().find(|one| one.address == address)?;
            network.services.iter().find(|one| one.service == task.service)
        });
        let Some(own) = own else { return };

        // A one-off container has no aliases, but its name begins as that of its service.
        let is_prefix = |app: &&str| {
            own.name
                .strip_prefix(app)
                .is_some_and(|rest| rest.starts_with(['_', '-']))
        };
        let apps = all
            .iter()
            .flat_map(|named| &named.services)
            .filter_map(|service| app_of(service));
        let Some(app) = app_of(own).or_else(|| apps.filter(is_prefix).max_by_key(|app| app.len())) else {
            return;
        };

        let is_own = |service: &&NetworkService| app_of(service) == Some(app);
        if all.iter().any(|named| named.services.iter().any(is_own)) {
            all.iter_mut().for_each(|named| named.services.retain(is_own));
            all.retain(|named| !named.services.is_empty());
        }
    }

    fn with_network(&self, name: &str, find: Find) -> Option<Vec<Addresses>> {
        self.networks()
            .find_map(|place| find(place, without_network(name, place.0)?))
    }

    /// The addresses that a task calls its own: those in its first network, else that on the board's bridge.
    fn own_address(&self) -> Addresses {
        let on_bridge = Addresses {
            ipv4: self.dns.address,
            ipv6: None,
        };
        let first = self.networks().next();
        first.map_or(on_bridge, |(network, address)| Addresses::of(network, address))
    }

    /// Looks up the name of an address. No other server is asked for one in the task's overlay networks.
    pub fn reverse(&self, address: IpAddr) -> Lookup {
        match address {
            IpAddr::V4(address) => self.reverse_ipv4(address),
            IpAddr::V6(address) => self.reverse_ipv6(address),
        }
    }

    fn reverse_ipv6(&self, address: Ipv6Addr) -> Lookup {
        let both = |network: &Overlay| network.dual_stack.filter(|both| both.subnet().contains(&address));
        let found = self
            .networks()
            .find_map(|(network, _)| Some((network, both(network)?)));
        let Some((network, both)) = found else {
            return Lookup::External;
        };
        let beside = both.ipv4_of(address);
        let name = beside.and_then(|beside| name_of(network, beside));
        name.map_or(Lookup::NotFound, Lookup::Name)
    }

    fn reverse_ipv4(&self, address: Ipv4Addr) -> Lookup {
        if let Some(name) = self.networks().find_map(|(network, _)| name_of(network, address)) {
            return Lookup::Name(name);
        }
        if address == self.dns.address {
            return Lookup::Name(self.dns.hostname.clone());
        }
        if self.overlays().any(|(network, _)| contains(network, address)) {
            return Lookup::NotFound;
        }
        Lookup::External
    }
}

/// A service's app: its name is `APP_KEY` in a stack and `APP-KEY-1` under Compose, and the key is among its aliases.
fn app_of(service: &NetworkService) -> Option<&str> {
    let numbered = service
        .name
        .rsplit_once('-')
        .filter(|(_, number)| number.parse::<u32>().is_ok());
    let of_alias = |alias: &String| service.name.strip_suffix(alias)?.strip_suffix('_');
    let of_compose = |alias: &String| numbered?.0.strip_suffix(alias)?.strip_suffix('-');

    let aliases = || service.aliases.iter();
    aliases()
        .filter_map(of_alias)
        .chain(aliases().filter_map(of_compose))
        .min_by_key(|app| app.len())
}

/// The name of the task or service that has an address in a network.
fn name_of(network: &Overlay, address: Ipv4Addr) -> Option<String> {
    let task = network.endpoints.iter().find(|one| one.address == address);
    let service = || network.services.iter().find(|one| one.address == Some(address));
    let name = task
        .map(|one| &one.name)
        .or_else(|| service().map(|one| &one.name))?;
    Some(format!("{name}.{}", network.name))
}

/// `web` for `web.front` in the network `front`.
fn without_network<'a>(name: &'a str, network: &Overlay) -> Option<&'a str> {
    // By length, for a network's name may have dots too.
    let at = name.len().checked_sub(network.name.len() + 1)?;
    let (bare, suffix) = name.split_at_checked(at)?;
    same(suffix.strip_prefix('.')?, &network.name).then_some(bare)
}

/// A lookup of a name in one network; none if it has no such name.
type Find = fn(Place<'_>, &str) -> Option<Vec<Addresses>>;

fn services(place: Place<'_>, name: &str) -> Option<Vec<Addresses>> {
    Named::of(place, name).map(|services| services.addresses())
}

/// Tasks by their name, their host name, or the short id of their container. One asked for by name is the caller's own choice,
/// whether or not new connections are sent to it: members of a cluster find each other before they are well. If several have one
/// host name, as a task and its replacement may, those are meant that take connections.
fn tasks((network, _): Place<'_>, name: &str) -> Option<Vec<Addresses>> {
    let is_id = is_short_id(name);
    let id = name.to_ascii_lowercase();
    let called = |one: &&Endpoint| {
        same(&one.name, name)
            || one.hostname.as_ref().is_some_and(|hostname| same(hostname, name))
            || is_id && container_id(&one.task).starts_with(&id)
    };
    let (taking, others): (Vec<_>, Vec<_>) = network
        .endpoints
        .iter()
        .filter(called)
        .partition(|one| one.accepts_connections);
    let meant = if taking.is_empty() { others } else { taking };
    let all = meant.iter().map(|one| Addresses::of(network, one.address));
    (!meant.is_empty()).then(|| all.collect())
}

/// The services of a name in one network, at least one.
struct Named<'a> {
    place: Place<'a>,
    services: Vec<&'a NetworkService>,
    /// Their tasks are asked for one by one.
    one_by_one: bool,
}

impl<'a> Named<'a> {
    fn of(place: Place<'a>, name: &str) -> Option<Self> {
        let start = name.split_at_checked(TASKS.len());
        let bare = start.filter(|(start, _)| same(start, TASKS));
        let ways = [(name, false), (bare.map_or("", |(_, bare)| bare), true)];
        ways.into_iter().find_map(|(name, one_by_one)| {
            let services = named(place.0, name);
            (!services.is_empty()).then_some(Named {
                place,
                services,
                one_by_one,
            })
        })
    }

    fn addresses(&self) -> Vec<Addresses> {
        // A virtual address without tasks refuses all calls.
        let accepts_connections = self.accepts_connections();
        let all = self
            .services
            .iter()
            .map(|service| (service, self.tasks_of(service)));
        let meant = all.filter(|(_, tasks)| !accepts_connections || !tasks.is_empty());
        let addresses = meant.flat_map(|(service, tasks)| match (service.address, tasks.as_slice()) {
            (Some(_), [task]) if is_container(task, service) => vec![task.address],
            // A health check may call its service by name, and the virtual address leads to the task only after the check has passed.
            (Some(_), []) if !self.one_by_one && self.is_own(service) => vec![self.place.1],
            (Some(address), _) if !self.one_by_one => vec![address],
            _ => tasks.iter().map(|task| task.address).collect(),
        });
        let (network, _) = self.place;
        let addresses = unique(addresses).into_iter();
        addresses.map(|address| Addresses::of(network, address)).collect()
    }

    /// True if somebody takes connections to them here.
    fn accepts_connections(&self) -> bool {
        let mut services = self.services.iter();
        services.any(|service| !self.tasks_of(service).is_empty())
    }

    /// True if the task that asks belongs to the service.
    fn is_own(&self, service: &NetworkService) -> bool {
        let (network, own) = self.place;
        let mut endpoints = network.endpoints.iter();
        endpoints.any(|one| one.address == own && one.service == service.service)
    }

    /// True if one of them is a standalone container.
    fn has_container(&self) -> bool {
        let (network, _) = self.place;
        let mut services = self.services.iter();
        services.any(|service| network.endpoints.iter().any(|one| is_container(one, service)))
    }

    /// A service's tasks that take connections. A container that asks for itself runs, whether or not managers know that yet.
    fn tasks_of(&self, service: &NetworkService) -> Vec<&'a Endpoint> {
        let (network, own) = self.place;
        let tasks = network
            .endpoints
            .iter()
            .filter(|one| one.service == service.service);
        let takes =
            |one: &&Endpoint| one.accepts_connections || (one.address == own && is_container(one, service));
        tasks.filter(takes).collect()
    }

    /// Another network may have the same name for somebody else, who must not be taken for a service that is down.
    fn are_among(&self, others: &Named<'_>) -> bool {
        let known = |one: &&NetworkService| others.services.iter().any(|other| other.service == one.service);
        self.services.iter().all(known)
    }
}

/// The services that answer to a name. Several may share an alias.
fn named<'a>(network: &'a Overlay, name: &str) -> Vec<&'a NetworkService> {
    let answers = |service: &&NetworkService| {
        same(&service.name, name) || service.aliases.iter().any(|alias| same(alias, name))
    };
    network.services.iter().filter(answers).collect()
}

/// True if a service's task is a standalone container: that is called as its service is.
fn is_container(task: &Endpoint, service: &NetworkService) -> bool {
    task.name == service.name
}

fn unique(addresses: impl Iterator<Item = Ipv4Addr>) -> Vec<Ipv4Addr> {
    let mut all: Vec<Ipv4Addr> = addresses.collect();
    all.sort_unstable();
    all.dedup();
    all
}

fn same(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

fn contains(network: &Overlay, address: Ipv4Addr) -> bool {
    Subnet::around(network.subnet, network.prefix).contains(address)
}
