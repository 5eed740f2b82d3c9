//! The cluster's networks as one node has to know them: managers send them, and the node's kernel is made to match.
//!
//! ```text
//!  manager (a function of its view) ── session ──> agent (keeps it on disk) ──> exec::Networking ──> kernel, names
//!                                   <── number ──
//! ```
//! A map is numbered by the managers, and whole; only on its way to a node it is a [`NetworkMapChange`] to the one before. A node
//! that has applied number 7 acknowledges 7, and managers wait for that before they stop a task that connections may still be going
//! to: no fixed pauses, nothing to go stale.

mod change;

pub use change::NetworkMapChange;

use crate::route::{Reach, Routing};
use crate::{DualStack, NetworkId, NodeId, PortProtocol, PortSpan, ServiceId, TaskId, WireguardKey};
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;

/// The UDP port of overlay networks' tunnels from board to board, on all boards (Swarm's).
pub const TUNNEL_PORT: u16 = 4789;
/// The UDP port of WireGuard, which carries those of encrypted networks, on all boards.
pub const WIREGUARD_PORT: u16 = 4790;

/// All networks that concern a board: those that its tasks are in, and the routing mesh's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NetworkMap {
    /// Counts up within one leader's epoch; only for acknowledging.
    pub number: u64,
    /// The board's own public key for encrypted networks, as the other nodes get it: a new one is a reason to apply the map.
    pub key: Option<WireguardKey>,
    /// Networks, by id.
    pub networks: Vec<Overlay>,
    /// Ports that every board listens at, by protocol and number.
    pub ports: Vec<MeshPort>,
    /// Ports that are listened at by one address only. Apart from the others, so that a board of an earlier release does not open
    /// them to everybody.
    #[serde(default)]
    pub bound_ports: Vec<BoundPort>,
    /// Ports in mode `host`, for the holder of the floating address.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub board_ports: Vec<BoardPort>,
    /// Networks on the LAN that the board's tasks are in, for their names: they have no subnet, peers or virtual addresses here. Apart
    /// from the others, so that a board of an earlier release does not carry them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lans: Vec<Overlay>,
    /// Routes and their certificates.
    #[serde(default, skip_serializing_if = "Routing::is_empty")]
    pub routing: Arc<Routing>,
}

/// An overlay network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overlay {
    /// Its id.
    pub id: NetworkId,
    /// Its name.
    pub name: String,
    /// Its VXLAN number, 24 bits.
    pub vni: u32,
    /// Its subnet's first address.
    pub subnet: Ipv4Addr,
    /// Its subnet's prefix length, in bits.
    pub prefix: u8,
    /// The IPv6 addresses that stand beside all of tasks and services, if it carries IPv6. Boards have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dual_stack: Option<DualStack>,
    /// This board's own address in it: its bridge's. Hardware addresses follow from addresses (02:42 and the four
    /// octets), so they are known without asking.
    pub board: Ipv4Addr,
    /// True if tasks have no way out by it.
    pub internal: bool,
    /// True of the one network that carries the routing mesh.
    pub ingress: bool,
    /// True if nothing of it may go from board to board but encrypted.
    #[serde(default)]
    pub encrypted: bool,
    /// Largest packet, in bytes, if the user chose it; else what the underlay leaves.
    pub mtu: Option<u16>,
    /// True if it carries packets of Ethernet's full size, in fragments where the underlay is too small for them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub full_packets: bool,
    /// The other boards in it.
    pub peers: Vec<Peer>,
    /// All tasks in it, of every board, this one's included.
    pub endpoints: Vec<Endpoint>,
    /// The services whose tasks are in it.
    pub services: Vec<NetworkService>,
}

impl Default for Overlay {
    /// A network without addresses, and with nobody in it.
    fn default() -> Self {
        Self {
            id: NetworkId::default(),
            name: String::new(),
            vni: 0,
            subnet: Ipv4Addr::UNSPECIFIED,
            prefix: 0,
            dual_stack: None,
            board: Ipv4Addr::UNSPECIFIED,
            internal: false,
            ingress: false,
            encrypted: false,
            mtu: None,
            full_packets: false,
            peers: Vec::new(),
            endpoints: Vec::new(),
            services: Vec::new(),
        }
    }
}

impl Overlay {
    /// The IPv6 address beside an IPv4 one of a task or service; none if the network carries no IPv6.
    pub fn ipv6_of(&self, address: Ipv4Addr) -> Option<Ipv6Addr> {
        self.dual_stack.map(|both| both.ipv6_of(address))
    }
}

/// Another board in a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// Its node.
    pub node: NodeId,
    /// Its bridge's address in the network.
    pub address: Ipv4Addr,
    /// Its address on the LAN: the other end of the VXLAN tunnel, or of the WireGuard one around it.
    pub underlay: Ipv4Addr,
    /// Its public key, by which an encrypted network reaches it; without, it does not.
    #[serde(default)]
    pub key: Option<WireguardKey>,
    /// In the ingress network: true if its tasks can take IPv6 connections.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mesh_ipv6: bool,
}

/// A task in a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoint {
    /// The task.
    pub task: TaskId,
    /// `service.slot.id`.
    pub name: String,
    /// The host name that its service gives it, if any: others find it by that, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// Its service.
    pub service: ServiceId,
    /// Its board.
    pub node: NodeId,
    /// Its address in the network.
    pub address: Ipv4Addr,
    /// True while new connections may go to it: it runs, is healthy, and is wanted. One that ends is still in the list,
    /// with `false`, until it is gone, so that what it serves can be finished.
    #[serde(rename = "takes")]
    pub accepts_connections: bool,
    /// Ports of the mesh that lead elsewhere in it than they say: it was made before its service's ports changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub targets: Vec<Target>,
}

impl Endpoint {
    /// The port in it that one of its service's ports leads to; none if it was made without that port, so that nothing may listen
    /// there.
    pub fn target(&self, port: &MeshPort) -> Option<u16> {
        let same = |own: &&Target| (own.protocol, own.published) == (port.protocol, port.published);
        match self.targets.iter().find(same) {
            Some(own) => own.target,
            None => Some(port.target),
        }
    }
}

/// The port in one task that a port of the mesh leads to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Protocol.
    pub protocol: PortProtocol,
    /// On the boards.
    pub published: u16,
    /// In the task; none if it was made without this port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<u16>,
}

/// A service in a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkService {
    /// The service.
    pub service: ServiceId,
    /// Its name: answers to `name` and `tasks.name`.
    pub name: String,
    /// Other names that it answers to in this network.
    pub aliases: Vec<String>,
    /// Its virtual address; none with endpoint mode `dnsrr`, whose name stands for all its tasks.
    pub address: Option<Ipv4Addr>,
}

/// A port that every board listens at. Its backends are the endpoints of its service in the ingress network that take
/// connections, and have it if any do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeshPort {
    /// Protocol.
    pub protocol: PortProtocol,
    /// On the boards.
    pub published: u16,
    /// In the tasks, but for those with [`targets`](Endpoint::targets) of their own.
    pub target: u16,
    /// The service.
    pub service: ServiceId,
    /// The number of ports after this one in a range. The [`Target`] of a range names its first port.
    #[serde(default, skip_serializing_if = "crate::swarm::endpoint::is_single")]
    pub following: u16,
    /// The clients that it answers by IPv6.
    #[serde(default, skip_serializing_if = "Reach::is_lan")]
    pub reach: Reach,
}

impl MeshPort {
    /// The ports on the boards.
    pub fn span(&self) -> PortSpan {
        PortSpan::new(self.protocol, self.published, self.following)
    }
}

/// A port that is published at one address: it answers on the board that has it, and at a loopback address on every board, for that
/// board's own programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoundPort {
    /// The address.
    pub address: Ipv4Addr,
    /// The port, and where it leads.
    pub port: MeshPort,
}

/// A range of ports in mode `host`, and a board that answers there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BoardPort {
    /// Protocol.
    pub protocol: PortProtocol,
    /// The first port.
    pub first: u16,
    /// The last port.
    pub last: u16,
    /// The board's address on the LAN.
    pub board: Ipv4Addr,
}
