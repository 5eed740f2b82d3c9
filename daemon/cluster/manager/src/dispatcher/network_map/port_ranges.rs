//! Ranges of ports for a node of an earlier release, which would take a range for its first port. Such a node can join after the store took ranges.

use model::network_map::{BoundPort, MeshPort, NetworkMap, Target};

/// Lists the ports of ranges one by one. Unless they fit, ranges are left out, and the node has the condition `ranges-unserved`.
pub(super) fn for_earlier_release(fits: bool, network_map: &mut NetworkMap) {
    let bound = network_map.bound_ports.iter().map(|bound| &bound.port);
    let ranges = network_map
        .ports
        .iter()
        .chain(bound)
        .filter(|port| port.following > 0);
    let ranges: Vec<MeshPort> = ranges.cloned().collect();
    if ranges.is_empty() {
        return;
    }
    let singles = |port: &MeshPort| -> Vec<MeshPort> {
        let offsets = (0..=port.following).take_while(|_| fits || port.following == 0);
        let single = |offset| MeshPort {
            published: port.published.saturating_add(offset),
            target: port.target.saturating_add(offset),
            following: 0,
            ..port.clone()
        };
        offsets.map(single).collect()
    };
    network_map.ports = network_map.ports.iter().flat_map(singles).collect();
    let bound = network_map.bound_ports.iter().flat_map(|bound| {
        let address = bound.address;
        singles(&bound.port)
            .into_iter()
            .map(move |port| BoundPort { address, port })
    });
    network_map.bound_ports = bound.collect();
    // Targets for each port of each task would not fit either. During an update, tasks from before it get the ports that the service has now.
    for endpoint in network_map
        .networks
        .iter_mut()
        .flat_map(|network| &mut network.endpoints)
    {
        let is_of_range = |own: &Target| {
            ranges
                .iter()
                .any(|range| range.span().contains(own.protocol, own.published))
        };
        endpoint.targets.retain(|own| !is_of_range(own));
    }
}
