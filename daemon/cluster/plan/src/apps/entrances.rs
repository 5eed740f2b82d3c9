//! Who can reach a service, by which ways, and with what proof. An app's status, the review and the conditions all read this.

use management::{Audience, Entrance, EntranceKind};
use model::remote::RemoteAccess;
use model::route::Route;
use model::settings::TRUSTED_PROXIES;
use model::{NetworkAttachmentConfig, NetworkId, PortConfig, Service};
use spec::{LabelOptions, PortExposure};
use state::View;
use std::collections::BTreeSet;
use std::sync::Arc;

const IPV6: &str = "IPv6";
const FORWARDING: &str = "port forwarding";
/// The longest chain of shared networks that is followed.
const MAX_HOSTS: usize = 8;

/// The entrances of a service or standalone container, whether it runs or not.
pub fn entrances(view: &View, service: &Service) -> Vec<Entrance> {
    let mut all = own_entrances(view, service);
    all.extend(of_shared_network(view, service));
    let has_devices = view
        .remote_access(RemoteAccess::ID)
        .is_some_and(|access| !access.devices.is_empty());
    for entrance in &mut all {
        entrance.service.clone_from(&service.spec.name);
        if has_devices && entrance.audience == Audience::Lan && entrance.kind != EntranceKind::LanAddress {
            entrance.through.push("the VPN".to_owned());
        }
    }
    all
}

fn own_entrances(view: &View, service: &Service) -> Vec<Entrance> {
    let routes = spec::routes_of(service).into_iter();
    let mut all: Vec<Entrance> = routes.map(|route| of_route(view, route)).collect();
    let has_sign_in = all
        .iter()
        .any(|route| route.sign_in.is_some() && !route.lan_is_exempt);
    let exposure = PortExposure::of(&service.spec);
    all.extend(
        numbered_ports(service)
            .iter()
            .map(|port| of_port(&exposure, port)),
    );
    let networks = service.spec.networks().iter();
    all.extend(networks.filter_map(|network| of_network(view, network, has_sign_in)));
    all
}

fn of_route(view: &View, route: Route) -> Entrance {
    let (audience, through) = match route.reach.is_lan() {
        true => (Audience::Lan, Vec::new()),
        false => (Audience::Internet, ways_to_open_routes(view)),
    };
    Entrance {
        kind: EntranceKind::Route,
        name: route.name,
        target: Some(route.port),
        audience,
        through,
        sign_in: route.sign_in,
        lan_is_exempt: route.lan_is_exempt,
        ..Entrance::default()
    }
}

fn ways_to_open_routes(view: &View) -> Vec<String> {
    let mut ways = vec![IPV6.to_owned(), FORWARDING.to_owned()];
    let tunnels = view.services().filter(|service| spec::is_tunnel(service));
    ways.extend(tunnels.map(|tunnel| format!("the tunnel {}", tunnel.spec.name)));
    if view
        .setting(TRUSTED_PROXIES)
        .is_some_and(|proxies| !proxies.0.is_empty())
    {
        ways.push("trusted proxies".to_owned());
    }
    ways
}

/// The spec's ports, with the numbers that the cluster has chosen so far.
fn numbered_ports(service: &Service) -> Vec<PortConfig> {
    let mut ports = service.spec.ports().to_vec();
    let asked: BTreeSet<_> = ports.iter().filter_map(PortConfig::published_span).collect();
    let given = service.endpoint.ports.iter().flatten();
    let chosen: Vec<&PortConfig> = given
        .filter(|port| port.published_span().is_some_and(|span| !asked.contains(&span)))
        .collect();
    for port in ports
        .iter_mut()
        .filter(|port| port.published().is_none() && port.is_of_mesh())
    {
        let number = chosen.iter().find_map(|given| given.published_for(port));
        port.published_port = number;
    }
    ports
}

fn of_port(exposure: &PortExposure, port: &PortConfig) -> Entrance {
    let (audience, through) = if port.host_ip.is_some_and(|address| address.is_loopback()) {
        (Audience::Boards, None)
    } else if exposure.is_forwarded(port) {
        (Audience::Internet, Some(FORWARDING))
    } else if exposure.is_open(port) {
        (Audience::Internet, Some(IPV6))
    } else {
        (Audience::Lan, None)
    };
    Entrance {
        kind: EntranceKind::Port,
        name: spec::port_name(port),
        target: Some(port.target_port),
        audience,
        through: Vec::from_iter(through.map(str::to_owned)),
        is_bypass: exposure.is_bypass(port),
        ..Entrance::default()
    }
}

fn of_network(view: &View, attachment: &NetworkAttachmentConfig, has_sign_in: bool) -> Option<Entrance> {
    if attachment.target() == "host" {
        // The packet filter does not guard the board's own ports.
        return Some(Entrance {
            kind: EntranceKind::HostNetwork,
            name: "host".to_owned(),
            audience: Audience::Internet,
            through: vec![IPV6.to_owned()],
            ..Entrance::default()
        });
    }
    let network = view.network(&NetworkId::from(attachment.target()))?;
    network.lan().map(|_| Entrance {
        kind: EntranceKind::LanAddress,
        name: network.spec.name.clone(),
        is_bypass: has_sign_in,
        ..Entrance::default()
    })
}

/// A guest may listen at any port of its host, so it is as open as the host's most open entrance.
fn of_shared_network(view: &View, guest: &Service) -> Option<Entrance> {
    let hosts = std::iter::successors(host_of(view, guest), |host| host_of(view, host));
    let host = hosts.take(MAX_HOSTS).last()?;
    let widest = own_entrances(view, host)
        .into_iter()
        .max_by_key(|one| (one.audience, one.sign_in.is_none()))?;
    Some(Entrance {
        kind: EntranceKind::SharedNetwork,
        name: host.spec.name.clone(),
        target: None,
        is_bypass: false,
        ..widest
    })
}

fn host_of<'v>(view: &'v View, guest: &Service) -> Option<&'v Arc<Service>> {
    if let Some(id) = guest
        .spec
        .networks()
        .iter()
        .find_map(NetworkAttachmentConfig::container)
    {
        let task = view.tasks().find(|task| model::container_id(&task.id) == id)?;
        return view.service(&task.service_id);
    }
    let name = LabelOptions::checked(&guest.spec.labels).network_of?;
    crate::shared_networks::host_named(&name, guest.spec.stack(), |name| view.service_named(name))
}
