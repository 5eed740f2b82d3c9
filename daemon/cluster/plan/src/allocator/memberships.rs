//! Networks that services and tasks are to have addresses in.

use crate::draft::Draft;
use model::{EndpointMode, NetworkAttachmentConfig, NetworkId, PortConfig, Service, Task};
use std::net::Ipv4Addr;

/// The address that a task asks for in a network. Only standalone containers do.
pub(super) fn asked(task: &Task, network: &NetworkId) -> Option<Ipv4Addr> {
    let mut attachments = task.spec.networks.iter().flatten();
    let wish = attachments.find(|wish| wish.target() == network.as_str())?;
    wish.ipv4_address()
}

/// The overlays among `networks`, after the routing mesh's if that is needed.
pub(super) fn wanted(draft: &Draft<'_>, networks: &[NetworkAttachmentConfig], mesh: bool) -> Vec<NetworkId> {
    if networks.iter().any(|network| network.target() == "host") {
        return Vec::new();
    }
    let ingress = mesh.then(|| draft.ingress());
    // A mesh that is not there yet is a network without addresses.
    let ingress = ingress.map(|found| found.map(|network| network.id.clone()).unwrap_or_default());
    let named = networks.iter().filter(|network| !network.is_local());
    ingress
        .into_iter()
        .chain(named.map(|network| network.target().into()))
        .collect()
}

/// The networks in which a service's tasks are to find it at a virtual address.
pub(super) fn virtual_wanted(draft: &Draft<'_>, service: &Service) -> Vec<NetworkId> {
    if service.spec.endpoint_mode() == EndpointMode::Dnsrr {
        return Vec::new();
    }
    let ports = service.endpoint.ports.as_deref().unwrap_or_default();
    wanted(
        draft,
        service.spec.networks(),
        ports.iter().any(PortConfig::is_of_mesh),
    )
}

/// The networks in which a service is to have a virtual address: those that it wants, and those that it has left, until its last
/// task that was made for them has ended. Callers know the service by it.
pub(super) fn virtual_in(draft: &Draft<'_>, service: &Service) -> Vec<NetworkId> {
    if service.spec.endpoint_mode() == EndpointMode::Dnsrr {
        return Vec::new();
    }
    let mut networks = virtual_wanted(draft, service);
    for target in draft.networks_in_use_by(&service.id) {
        if !networks.iter().any(|known| known.as_str() == target) {
            networks.push(target.as_str().into());
        }
    }
    networks
}
