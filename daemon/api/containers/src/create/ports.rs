//! Published ports of a new container that depend on its image, and on what else is in the cluster.

use super::new_container::NewContainer;
use super::published_ports::{self, exposed};
use crate::{Containers, Error};
use model::{EndpointMode, Network, PortConfig, PortSpan};
use std::collections::BTreeSet;

/// Bounds the work for ranges that overlap: every port of the three protocols, by the request and by the image.
const MAX_EXPOSED: usize = 6 << 16;

impl Containers {
    /// Chooses numbers for ports that are published somewhere in a range.
    ///
    /// # Errors
    /// 500 as Docker's, if there is none left.
    pub(super) async fn choose_ports(&self, new: &mut NewContainer) -> Result<(), Error> {
        let published = new.spec.endpoint_spec.iter().any(|spec| spec.ports.is_some());
        if new.ranges.is_empty() || !published {
            return Ok(());
        }
        let services = self.cluster.view().await?.services();
        let containers = self.list().await.unwrap_or_default();
        let of_services = services
            .iter()
            .flat_map(|service| service.endpoint.ports.iter().flatten());
        let of_containers = containers.iter().flat_map(|other| &other.task.origin.ports);
        let spans = of_services
            .chain(of_containers)
            .filter_map(PortConfig::published_span);
        let taken = spans.flat_map(PortSpan::ports).collect();
        let endpoint = new.spec.endpoint_spec.get_or_insert_default();
        published_ports::choose(endpoint.ports.get_or_insert_default(), &new.ranges, taken)
    }
}

/// Leaves out published ports of a container that is on the LAN alone, as Docker does: it answers there at all ports. `networks`: those of the
/// cluster that it is in.
pub(super) fn leave_out_on_lan(new: &mut NewContainer, networks: &[Network]) {
    let on_lan = networks.iter().filter(|network| network.lan().is_some()).count();
    let is_on_lan_alone = on_lan > 0 && on_lan == new.spec.networks().len();
    let endpoint = new.spec.endpoint_spec.as_mut();
    if let Some(endpoint) = endpoint.filter(|spec| spec.ports.is_some() && is_on_lan_alone) {
        endpoint.ports = None;
        endpoint.mode = Some(EndpointMode::Dnsrr);
        let warning =
            "the container has its own address on the LAN: its ports are not published on the boards";
        new.warnings.push(warning.to_owned());
    }
}

/// Publishes all exposed ports if the user asks for it (`--publish-all`), each at a number that the allocator chooses.
pub(super) fn publish_all(new: &mut NewContainer, of_image: &[String]) {
    let Some(own) = new.publish_all.take() else {
        return;
    };
    let endpoint = new.spec.endpoint_spec.get_or_insert_default();
    let mut ports = endpoint.ports.take().unwrap_or_default();
    let served = |port: &PortConfig| (port.protocol, port.target_port);
    // An image may serve at thousands of ports.
    let mut known: BTreeSet<_> = ports.iter().map(served).collect();
    for port in own
        .iter()
        .chain(of_image)
        .flat_map(|text| exposed(text))
        .take(MAX_EXPOSED)
    {
        if known.insert(served(&port)) {
            ports.push(port);
        }
    }
    if !ports.is_empty() {
        endpoint.mode = Some(EndpointMode::Vip);
        endpoint.ports = Some(ports);
    }
}
