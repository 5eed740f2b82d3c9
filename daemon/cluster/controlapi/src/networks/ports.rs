//! Published ports: each belongs to one service.

use model::errdefs::Error;
use model::{PortProtocol, PortSpan, PublishMode, Service, ServiceId, ServiceSpec};
use state::View;
use std::collections::BTreeSet;

/// The ports that boards use to communicate.
fn of_cluster(view: &View) -> impl Iterator<Item = ((PortProtocol, u16), &'static str)> {
    let listening = view.nodes().filter_map(|node| node.membership.address);
    let members = listening.map(|address| (PortProtocol::Tcp, address.port()));
    let members = members.map(|port| (port, "nodes use it to communicate"));
    let networks = [
        model::network_map::TUNNEL_PORT,
        model::network_map::WIREGUARD_PORT,
    ]
    .map(|port| (PortProtocol::Udp, port));
    members.chain(networks.map(|port| (port, "overlay networks use it")))
}

/// No two services may publish one port: Swarm's rules and words. Standalone containers may, for only one of them can run with it.
///
/// # Errors
/// [`Error::Invalid`]
pub fn ports(
    view: &View,
    own: Option<&ServiceId>,
    spec: &ServiceSpec,
    is_standalone: bool,
) -> Result<(), Error> {
    let (mut mesh, mut host) = (BTreeSet::new(), BTreeSet::new());
    for port in spec.ports() {
        let kind = if port.is_of_mesh() { &mut mesh } else { &mut host };
        kind.extend(port.published_span().into_iter().flat_map(PortSpan::ports));
    }
    if mesh.is_empty() && host.is_empty() {
        return Ok(());
    }
    if let Some((number, what)) =
        of_cluster(view).find(|(number, _)| mesh.contains(number) || host.contains(number))
    {
        return Err(Error::invalid(format!(
            "port '{}' is already in use by the swarm itself: {what}",
            number.1
        )));
    }
    let may_share = |other: &Service| is_standalone && other.standalone.is_some();
    let others = view
        .services()
        .filter(|service| Some(&service.id) != own && !may_share(service));
    for service in others {
        for port in service
            .spec
            .ports()
            .iter()
            .chain(service.endpoint.ports.iter().flatten())
        {
            let Some(span) = port.published_span() else {
                continue;
            };
            let first_of = |asked: &BTreeSet<(PortProtocol, u16)>| asked.range(span.bounds()).next().copied();
            let (clash, what) = match port.publish_mode.unwrap_or_default() {
                // Several services may publish one port on their own boards.
                PublishMode::Host => (first_of(&mesh), "a host-published port"),
                PublishMode::Ingress => (first_of(&mesh).or_else(|| first_of(&host)), "an ingress port"),
            };
            if let Some(number) = clash {
                return Err(Error::invalid(format!(
                    "port '{}' is already in use by service '{}' ({}) as {what}",
                    number.1, service.spec.name, service.id
                )));
            }
        }
    }
    Ok(())
}
