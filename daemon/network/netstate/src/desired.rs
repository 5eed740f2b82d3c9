//! The desired state of a board's network: attached tasks, their addresses and their host ports. Pure: it decides and does nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    path::Path,
};

use exec::{HostPort, LanEndpoint, Sandbox, SandboxOptions};
use model::network_map::{BoundPort, NetworkMap};
use model::{PortProtocol, TaskId};

use crate::{BridgeSubnet, Error, Mac, mesh_ipv6::BoardIpv6};

mod addresses;
mod link_names;
mod local_endpoints;
mod published;
mod scope;

pub use addresses::NextHop;
pub use link_names::LinkNames;
pub use local_endpoints::LocalEndpoint;
pub use published::{UdpBackends, UdpPorts, redirected};
pub use scope::Scope;

/// One attached task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attachment {
    /// Its address on the board's bridge.
    pub address: Ipv4Addr,
    /// Its address in the board's block of the default network, if the first one is outside. A running container keeps the first one:
    /// its sockets may be bound to that.
    pub second_address: Option<Ipv4Addr>,
    /// It reaches the containers of the default network on all boards, and they reach it.
    pub in_default_network: bool,
    /// The board's ports that lead to it.
    pub host_ports: Vec<HostPort>,
    /// Being detached: no port leads to it any more, but its address is not yet free.
    pub is_detaching: bool,
    /// Its places in overlay networks, in the order of its links.
    pub local_endpoints: Vec<LocalEndpoint>,
    /// Its user put it into the board's own network too, which is its way out.
    pub in_bridge: bool,
    /// It has no way out: all its networks are internal.
    pub internal_only: bool,
    /// Its hardware address on the board's bridge, if that does not follow from its address.
    pub mac: Option<Mac>,
    /// Its places on the LAN.
    pub lans: Vec<LanEndpoint>,
    /// The names of its links.
    pub links: LinkNames,
}

/// The name of the board's end of a task's veth pair. It follows from the address, so no two tasks share it.
pub fn bridge_link_name(address: Ipv4Addr) -> String {
    format!("bt{:08x}", u32::from(address))
}

/// The address that a name made by [`bridge_link_name`] stands for.
pub fn address_of_bridge_link(name: &str) -> Option<Ipv4Addr> {
    let hex = name.strip_prefix("bt").filter(|hex| hex.len() == 8)?;
    u32::from_str_radix(hex, 16).ok().map(Ipv4Addr::from)
}

/// Everything that this board's network must be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredState {
    /// The bridge's name.
    pub bridge: String,
    /// The subnet behind it.
    pub subnet: BridgeSubnet,
    attachments: BTreeMap<TaskId, Attachment>,
    /// The index of the next address to try. Freed addresses are reused as late as possible, because neighbour tables and connection
    /// tracking still remember their former owner.
    cursor: u32,
    network_map: NetworkMap,
    /// The networks that are no longer in the managers' map, but still in use here.
    lingering: BTreeSet<u32>,
    /// The numbers of networks whose addresses the board's LAN has: the board has no route to them.
    unrouted: BTreeSet<u32>,
    /// Ports of the mesh on which host processes were listening at the last check.
    program_ports: BTreeSet<(PortProtocol, u16)>,
    /// Ports of the mesh at which programs listened at loopback addresses only. They are not in `program_ports`.
    loopback_ports: BTreeSet<(PortProtocol, u16)>,
    /// Ports that are published at one address, and at which programs listened there.
    bound_program_ports: BTreeSet<(Ipv4Addr, PortProtocol, u16)>,
    /// The daemon's server that answers on port 80 while nothing else does.
    pub port_80: Option<u16>,
    /// The routes' proxy while it runs. It takes the place of `port_80`, and passes other names on to that server.
    pub proxy: Option<model::route::ProxyPorts>,
    /// The cluster's floating address, whichever board holds it.
    pub floating: Option<Ipv4Addr>,
    /// The largest packet that crosses the ingress network's tunnel unfragmented, in bytes.
    pub ingress_path_mtu: Option<u32>,
    /// The state of IPv6 on the board.
    pub ipv6: BoardIpv6,
    /// The top-level control groups that hold the board's own programs, and no task.
    pub system_groups: Vec<&'static str>,
}

impl DesiredState {
    /// An empty board.
    pub fn new(bridge: impl Into<String>, subnet: BridgeSubnet) -> Self {
        DesiredState {
            bridge: bridge.into(),
            subnet,
            attachments: BTreeMap::new(),
            cursor: 0,
            network_map: NetworkMap::default(),
            lingering: BTreeSet::new(),
            unrouted: BTreeSet::new(),
            program_ports: BTreeSet::new(),
            loopback_ports: BTreeSet::new(),
            bound_program_ports: BTreeSet::new(),
            port_80: None,
            proxy: None,
            floating: None,
            ingress_path_mtu: None,
            ipv6: BoardIpv6::default(),
            system_groups: Vec::new(),
        }
    }

    /// All attachments by their tasks' ids, those being detached too.
    pub fn attachments(&self) -> &BTreeMap<TaskId, Attachment> {
        &self.attachments
    }

    /// Ports of the mesh that belong to programs of the board here.
    pub fn program_ports(&self) -> &BTreeSet<(PortProtocol, u16)> {
        &self.program_ports
    }

    /// Leaves these ports to programs of the board. Returns those that are new among them.
    pub fn set_program_ports(&mut self, own: BTreeSet<(PortProtocol, u16)>) -> Vec<(PortProtocol, u16)> {
        let before = std::mem::replace(&mut self.program_ports, own);
        self.program_ports.difference(&before).copied().collect()
    }

    /// Ports of the mesh that belong to programs of the board at its loopback addresses, and to the mesh at all others.
    pub fn loopback_ports(&self) -> &BTreeSet<(PortProtocol, u16)> {
        &self.loopback_ports
    }

    /// Leaves these ports to programs of the board at its loopback addresses.
    pub fn set_loopback_ports(&mut self, own: BTreeSet<(PortProtocol, u16)>) {
        self.loopback_ports = own;
    }

    /// Ports that are published at one address, and belong to programs of the board there.
    pub fn bound_program_ports(&self) -> &BTreeSet<(Ipv4Addr, PortProtocol, u16)> {
        &self.bound_program_ports
    }

    /// Leaves these ports, each at one address, to programs of the board. Returns those that are new among them.
    pub fn set_bound_program_ports(
        &mut self,
        own: BTreeSet<(Ipv4Addr, PortProtocol, u16)>,
    ) -> Vec<(Ipv4Addr, PortProtocol, u16)> {
        let before = std::mem::replace(&mut self.bound_program_ports, own);
        self.bound_program_ports.difference(&before).copied().collect()
    }

    /// Ports that are published at one address, but for single ones that programs of the board have.
    pub fn bound_ports(&self) -> impl Iterator<Item = &BoundPort> {
        let of_program = |bound: &&BoundPort| {
            let port = (bound.address, bound.port.protocol, bound.port.published);
            bound.port.following > 0 || !self.bound_program_ports.contains(&port)
        };
        self.network_map.bound_ports.iter().filter(of_program)
    }

    /// Adds a task, or changes the host ports of an attached one. Returns the previous attachment.
    ///
    /// # Errors
    /// [`Error::Invalid`], [`Error::PortTaken`], [`Error::AddressTaken`], [`Error::UnknownNetwork`] or [`Error::Full`]; then nothing has
    /// changed.
    pub fn add_task(&mut self, options: &SandboxOptions) -> Result<Option<Attachment>, Error> {
        check(options)?;
        for port in &options.host_ports {
            if let Some(by) = self.owner(port).filter(|by| **by != options.task) {
                return Err(Error::PortTaken {
                    port: port.published,
                    by: by.to_string(),
                });
            }
        }
        let before = self.attachments.get(&options.task).cloned();
        let (local_endpoints, internal_only) = self.local_endpoints_for(options, before.as_ref())?;
        let address = match &before {
            Some(attachment) => attachment.address,
            None => self.free_address(options)?,
        };
        let ingress = self.ingress().map(|mesh| mesh.vni);
        let links = LinkNames::choose(options, &local_endpoints, ingress, before.as_ref());
        let mut host_ports = options.host_ports.clone();
        host_ports.sort_unstable();
        host_ports.dedup();
        self.attachments.insert(
            options.task.clone(),
            Attachment {
                address,
                second_address: before.as_ref().and_then(|before| before.second_address),
                in_default_network: options.in_default_network,
                host_ports,
                is_detaching: false,
                local_endpoints,
                in_bridge: options.in_bridge,
                internal_only,
                mac: options.mac.map(Mac),
                lans: options.lans.clone(),
                links,
            },
        );
        if let Some(network) = self.default_network() {
            self.add_second_address(&network, &options.task);
        }
        Ok(before)
    }

    /// Restores an attachment after a failed change.
    pub fn restore(&mut self, id: &TaskId, before: Option<Attachment>) {
        match before {
            Some(attachment) => self.attachments.insert(id.clone(), attachment),
            None => self.attachments.remove(id),
        };
    }

    /// Takes the ports of a task away and returns its attachment; its address is free only when it is [removed](Self::remove_task).
    pub fn begin_detach(&mut self, id: &TaskId) -> Option<&Attachment> {
        let attachment = self.attachments.get_mut(id)?;
        attachment.is_detaching = true;
        Some(attachment)
    }

    /// Frees the address of a task of which nothing is left.
    pub fn remove_task(&mut self, id: &TaskId) -> Option<Attachment> {
        self.attachments.remove(id)
    }

    /// Takes in a task found on the board. False if its address cannot be one of this subnet or is another's.
    pub fn take_over(&mut self, id: &TaskId, attachment: Attachment) -> bool {
        let Some(number) = self.subnet.number(attachment.address) else {
            return false;
        };
        let address_taken = self
            .attachments
            .values()
            .any(|other| other.address == attachment.address);
        let port_taken = attachment
            .host_ports
            .iter()
            .any(|port| self.owner(port).is_some());
        let endpoint_taken = attachment.endpoint_links().any(|name| {
            let mut others = self.attachments.values().flat_map(Attachment::endpoint_links);
            others.any(|other| other == name)
        });
        if address_taken || port_taken || endpoint_taken || self.attachments.contains_key(id) {
            return false;
        }
        if number < self.subnet.local_capacity() {
            self.cursor = self.cursor.max(number + 1);
        }
        self.attachments.insert(id.clone(), attachment);
        true
    }

    /// The network that a task was given. None for those being detached and those unknown.
    pub fn attached(&self, id: &TaskId, netns_dir: &Path) -> Option<Sandbox> {
        let attachment = self
            .attachments
            .get(id)
            .filter(|attachment| !attachment.is_detaching)?;
        Some(Sandbox {
            namespace: netns_dir.join(id.as_str()),
            address: attachment.second_address.unwrap_or(attachment.address),
            prefix: self.subnet.prefix(),
            gateway: self.subnet.gateway(),
        })
    }

    /// All attachments but those being detached.
    pub fn remaining(&self) -> impl Iterator<Item = &Attachment> {
        self.attachments
            .values()
            .filter(|attachment| !attachment.is_detaching)
    }

    /// Every host port in force and the address that it leads to, in the order of the ports.
    pub fn host_ports(&self) -> BTreeMap<HostPort, Ipv4Addr> {
        self.remaining()
            .flat_map(|attachment| {
                attachment
                    .host_ports
                    .iter()
                    .map(|port| (*port, attachment.address))
            })
            .collect()
    }

    fn owner(&self, port: &HostPort) -> Option<&TaskId> {
        let has = |attachment: &Attachment| {
            !attachment.is_detaching && attachment.host_ports.iter().any(|p| same_place(p, port))
        };
        self.attachments
            .iter()
            .find(|(_, attachment)| has(attachment))
            .map(|(id, _)| id)
    }
}

/// True if `id` can be the name of a namespace's file.
pub fn is_id(id: &str) -> bool {
    let named = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    (1..=200).contains(&id.len()) && !id.starts_with('.') && id.chars().all(named)
}

fn same_place(one: &HostPort, other: &HostPort) -> bool {
    one.span().overlaps(other.span())
}

fn check(options: &SandboxOptions) -> Result<(), Error> {
    let refuse = |reason: &str| {
        Err(Error::Invalid {
            task: options.task.clone(),
            reason: reason.to_owned(),
        })
    };
    if !is_id(options.task.as_str()) {
        return refuse("the ID is not a valid file name");
    }
    for (n, port) in options.host_ports.iter().enumerate() {
        if port.published == 0 || port.target == 0 {
            return refuse("port 0 is not valid");
        }
        if options.host_ports[..n]
            .iter()
            .any(|other| same_place(other, port) && other != port)
        {
            return refuse("a host port cannot map to two container ports");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
