//! The backends of published ports.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, SocketAddrV4},
};

use model::network_map::{Endpoint, MeshPort, Overlay};
use model::{PortProtocol, PortSpan};

use super::DesiredState;

/// UDP ports of the board, and who may have the datagrams that come in there. A range is listed by its first port.
pub type UdpPorts = BTreeMap<u16, UdpBackends>;

/// The tasks that may have what is sent to a port.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UdpBackends {
    /// Whoever calls.
    pub new: BTreeSet<SocketAddrV4>,
    /// Only from who called them before.
    pub draining: BTreeSet<SocketAddrV4>,
    /// The number of further ports in a range. Each leads to the backends' ports that are as much further.
    pub following: u16,
}

/// The changed ports whose datagrams may still go to somebody who is not to have them: those that lead to tasks only now,
/// or no longer to all that they did.
pub fn redirected(before: &UdpPorts, now: &UdpPorts) -> UdpPorts {
    let nobody = UdpBackends::default();
    let ports: BTreeSet<u16> = before.keys().chain(now.keys()).copied().collect();
    let redirected = ports.into_iter().filter_map(|port| {
        let had = before.get(&port).unwrap_or(&nobody);
        let has = now.get(&port).unwrap_or(&nobody);
        let began = had.new.is_empty() && !has.new.is_empty();
        let mut takers =
            (began || has.following > had.following || !had.new.is_subset(&has.new)).then(|| has.clone())?;
        takers.following = has.following.max(had.following);
        Some((port, takers))
    });
    redirected.collect()
}

impl DesiredState {
    /// The sockets that get new connections to a port of the mesh. Tasks that were made before their service had that port get
    /// none while others have it: nothing of theirs may listen there.
    pub fn backends(&self, port: &MeshPort) -> BTreeSet<SocketAddrV4> {
        let takers = || self.tasks_of(port).filter(|one| one.accepts_connections);
        let having: BTreeSet<SocketAddrV4> = takers().filter_map(|one| socket_of(one, port)).collect();
        if having.is_empty() {
            let at = |one: &Endpoint| SocketAddrV4::new(one.address, port.target);
            takers().map(at).collect()
        } else {
            having
        }
    }

    /// All UDP ports with their backends.
    pub fn udp_ports(&self) -> UdpPorts {
        let of_mesh = self.network_map.ports.iter();
        let of_mesh = of_mesh.filter(|port| port.protocol == PortProtocol::Udp);
        let of_mesh = of_mesh.map(|port| {
            let draining = self.tasks_of(port).filter(|one| !one.accepts_connections);
            let takers = UdpBackends {
                new: self.backends(port),
                draining: draining.filter_map(|one| socket_of(one, port)).collect(),
                following: port.following,
            };
            (port.published, takers)
        });
        let of_board = self.host_ports().into_iter();
        let of_board = of_board.filter(|(port, _)| port.protocol == PortProtocol::Udp);
        let of_board = of_board.map(|(port, to)| {
            let takers = UdpBackends {
                new: [SocketAddrV4::new(to, port.target)].into(),
                draining: BTreeSet::new(),
                following: port.following,
            };
            (port.published, takers)
        });
        // The board's win, as in the rules.
        let mut udp_ports: UdpPorts = of_mesh.chain(of_board).collect();
        let bound = self.bound_ports().map(|bound| &bound.port);
        for port in bound.filter(|port| port.protocol == PortProtocol::Udp) {
            let takers = udp_ports.entry(port.published).or_default();
            takers.following = takers.following.max(port.following);
            takers.new.extend(self.backends(port));
            let draining = self.tasks_of(port).filter(|one| !one.accepts_connections);
            takers
                .draining
                .extend(draining.filter_map(|one| socket_of(one, port)));
        }
        udp_ports
    }

    /// The ports that the mesh leads to in the task with this address.
    pub fn targets(&self, mesh: &Overlay, address: Ipv4Addr) -> Vec<PortSpan> {
        let Some(own) = mesh.endpoints.iter().find(|one| one.address == address) else {
            return Vec::new();
        };
        let bound = self.network_map.bound_ports.iter().map(|bound| &bound.port);
        let ports = self.network_map.ports.iter().chain(bound);
        let span = |port: &MeshPort| {
            PortSpan::new(
                port.protocol,
                own.target(port).unwrap_or(port.target),
                port.following,
            )
        };
        ports
            .filter(|port| port.service == own.service)
            .map(span)
            .collect()
    }

    /// All tasks of a port's service that the mesh reaches.
    fn tasks_of(&self, port: &MeshPort) -> impl Iterator<Item = &Endpoint> {
        // Without a route, what a port is translated to would be looked for on the LAN.
        let mut meshes = self.network_map.networks.iter().filter(|one| one.ingress);
        let mesh = meshes.find(|one| self.is_routed(one));
        let endpoints = mesh.into_iter().flat_map(|overlay| &overlay.endpoints);
        endpoints.filter(|one| one.service == port.service)
    }
}

/// A task's socket for a port, if the task was made with that.
fn socket_of(task: &Endpoint, port: &MeshPort) -> Option<SocketAddrV4> {
    Some(SocketAddrV4::new(task.address, task.target(port)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_has_turned_when_somebody_lost_it_or_nobody_had_it() {
        // Somebody who is starting or ending is always there.
        let udp_ports = |tasks: &[u8]| -> UdpPorts {
            let at = |last: &u8| SocketAddrV4::new([10, 0, 0, *last].into(), 514);
            let takers = UdpBackends {
                new: tasks.iter().map(at).collect(),
                draining: [at(&9)].into(),
                following: 0,
            };
            [(514, takers)].into()
        };
        for (before, now, expected) in [
            (udp_ports(&[]), udp_ports(&[1]), true),
            (udp_ports(&[1]), udp_ports(&[1, 2]), false),
            (udp_ports(&[1, 2]), udp_ports(&[2]), true),
            (udp_ports(&[1]), udp_ports(&[2]), true),
            (udp_ports(&[1]), udp_ports(&[]), true),
            (udp_ports(&[]), udp_ports(&[]), false),
            (UdpPorts::new(), udp_ports(&[1]), true),
            (UdpPorts::new(), udp_ports(&[]), false),
        ] {
            let moved = if expected { now.clone() } else { UdpPorts::new() };
            assert_eq!(redirected(&before, &now), moved, "from {before:?}");
        }
        let over = UdpPorts::from([(514, UdpBackends::default())]);
        assert_eq!(
            redirected(&udp_ports(&[1]), &UdpPorts::new()),
            over,
            "it is not published any more"
        );
    }
}
