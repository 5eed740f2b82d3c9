//! The ports of a container, for `docker ps` and `inspect`. Pure.

use exec::HostPort;
use model::{LocalContainer, LocalPort, PortConfig, Task, container_port};
use std::collections::HashSet;

/// The boards' ports that lead to a container: `host_ports` of its own board, and of a standalone one those of all boards. While nothing
/// runs in it (`lives`), they are not published.
pub(super) fn published(task: &Task, host_ports: &[HostPort], lives: bool) -> Vec<LocalPort> {
    let own = host_ports.iter().flat_map(|port| {
        port.span()
            .numbers()
            .zip(port.target..=u16::MAX)
            .map(move |(published, target)| LocalPort {
                protocol: port.protocol.as_str(),
                target,
                published: lives.then_some(published),
                host_ip: None,
            })
    });
    let mesh = task.origin.ports.iter();
    let mesh = mesh.filter(|port| task.is_standalone() && port.is_of_mesh());
    let mesh = mesh.flat_map(PortConfig::unfolded).map(|port| LocalPort {
        protocol: port.protocol.unwrap_or_default().as_str(),
        target: port.target_port,
        published: port.published().filter(|_| lives),
        host_ip: port.host_ip,
    });
    own.chain(mesh).collect()
}

/// Adds the ports that a container, or its image, only exposes.
pub(super) fn add_exposed(container: &mut LocalContainer) {
    let standalone = container.task.origin.standalone.as_ref();
    let ranges = standalone
        .into_iter()
        .flat_map(|standalone| &standalone.exposed_ranges);
    let request = standalone.and_then(|standalone| standalone.request.as_ref());
    let configs = [request, Some(&container.image_config)].into_iter().flatten();
    let exposed = configs.flat_map(|config| config.exposed_ports.iter().flatten());
    let exposed = exposed.filter_map(|(port, _)| container_port(port));
    let ports = &mut container.ports;
    // An image may expose thousands.
    let mut known: HashSet<_> = ports.iter().map(|port| (port.target, port.protocol)).collect();
    for (protocol, target) in exposed.chain(ranges.flat_map(|span| span.ports())) {
        if known.insert((target, protocol.as_str())) {
            ports.push(LocalPort {
                protocol: protocol.as_str(),
                target,
                published: None,
                host_ip: None,
            });
        }
    }
    ports.sort_by_key(|port| (port.target, port.protocol));
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{CreateRequest, PortProtocol};

    #[test]
    fn exposed_ports_are_shown_beside_published_ones() {
        let image = serde_json::json!({ "ExposedPorts": { "80/tcp": {}, "53/UDP": {}, "x/tcp": {} } });
        let image: CreateRequest = serde_json::from_value(image).unwrap();
        let http = HostPort {
            protocol: PortProtocol::Tcp,
            published: 8080,
            target: 80,
            following: 0,
        };
        let shown = |lives: bool| {
            let mut container = LocalContainer {
                ports: published(&Task::default(), std::slice::from_ref(&http), lives),
                image_config: Box::new(image.clone()),
                ..LocalContainer::default()
            };
            add_exposed(&mut container);
            let ports = container.ports.iter();
            let ports = ports.map(|port| (port.target, port.protocol, port.published));
            ports.collect::<Vec<_>>()
        };
        assert_eq!(shown(true), [(53, "udp", None), (80, "tcp", Some(8080))]);
        assert_eq!(shown(false), [(53, "udp", None), (80, "tcp", None)]);
    }
}
