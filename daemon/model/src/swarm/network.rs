//! Networks, in the shapes that the store and tasks' attachments use.

use crate::{
    Driver, DualStack, EndpointSettings, IpamConfig, IpamOptions, Labels, LanLink, LanMode, Meta, NetworkId,
    PARENT_OPTION, Subnet,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::net::Ipv4Addr;

/// The option in which Swarm keeps an overlay's VXLAN number.
pub const VXLAN_OPTION: &str = "com.docker.network.driver.overlay.vxlanid_list";

/// The option by which a user chooses the largest packet, in bytes.
pub const MTU_OPTION: &str = "com.docker.network.driver.mtu";

/// The option by which a user asks for an encrypted network. The docker command itself makes `""` of `--opt encrypted`.
pub const ENCRYPTED_OPTION: &str = "encrypted";

/// Networks that every board has for itself; services name them like those of the cluster.
pub const PREDEFINED: [&str; 3] = [BRIDGE, "host", "none"];

/// The one of them that a container is in if its user names no network.
pub const BRIDGE: &str = "bridge";

/// The prefix of the id of a container whose network namespace another one shares.
pub const CONTAINER_MODE: &str = "container:";

/// A network of the cluster.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Network {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: NetworkId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: NetworkSpec,
    /// The driver's options, as the allocator chose them.
    pub driver_state: Option<Driver>,
    /// Its subnets, as the allocator chose them.
    #[serde(rename = "IPAMOptions")]
    pub ipam_options: Option<IpamOptions>,
    /// The address after the one that was given last: what is given back rests until all others had their turn.
    #[serde(rename = "BrambleNext")]
    pub next: Option<Ipv4Addr>,
    /// Subnets that it had before boards came to LANs with their addresses, the last one last. No network gets one of them.
    #[serde(rename = "BrambleLeft")]
    pub left: Option<Vec<String>>,
}

impl Network {
    /// Its VXLAN number, once it was given one.
    pub fn vni(&self) -> Option<u32> {
        let options = self.driver_state.as_ref()?.options.as_ref()?;
        options.get(VXLAN_OPTION)?.parse().ok()
    }

    /// Its subnet, once it was given one.
    pub fn subnet(&self) -> Option<Subnet> {
        self.given()?.subnet.as_ref()?.parse().ok()
    }

    /// The IPv4 addresses and the gateway that it was given.
    pub fn given(&self) -> Option<&IpamConfig> {
        self.ipam_options.as_ref()?.of_ipv4()
    }

    /// The IPv4 addresses that its user asked for.
    pub fn asked(&self) -> Option<&IpamConfig> {
        self.spec.ipam_options.as_ref()?.of_ipv4()
    }

    /// True if it carries IPv6 beside IPv4.
    pub fn has_ipv6(&self) -> bool {
        self.spec.ipv6_enabled == Some(true)
    }

    /// Its IPv6 addresses beside its IPv4 ones, once it was given both.
    pub fn dual_stack(&self) -> Option<DualStack> {
        let given = self.ipam_options.as_ref()?.of_ipv6()?;
        DualStack::new(self.subnet()?, given.subnet6()?, given.range6())
    }

    /// A task's place in it, at an IPv4 address of its subnet.
    pub fn attachment(&self, address: Ipv4Addr, subnet: Subnet) -> NetworkAttachment {
        let ipv6 = self.dual_stack();
        let ipv6 = ipv6.map(|both| format!("{}/{}", both.ipv6_of(address), both.prefix()));
        let ipv4 = subnet.with_prefix(address);
        NetworkAttachment {
            network: Network {
                next: None,
                left: None,
                ..self.clone()
            },
            addresses: Some(std::iter::once(ipv4).chain(ipv6).collect()),
        }
    }

    /// True of the one that carries the routing mesh.
    pub fn is_ingress(&self) -> bool {
        self.spec.ingress == Some(true)
    }

    /// True if this is its name or its id.
    pub fn is_named(&self, name: &str) -> bool {
        self.id.as_str() == name || self.spec.name == name
    }

    /// True if it only has settings for other networks: it gets no addresses, and no container can be in it.
    pub fn is_config_only(&self) -> bool {
        self.spec.config_only == Some(true)
    }

    /// True if what goes from board to board must be encrypted. Any value but a clear "no" means it.
    pub fn is_encrypted(&self) -> bool {
        let value = self.option(ENCRYPTED_OPTION);
        value.is_some_and(|value| !matches!(value, "false" | "0"))
    }

    /// The driver that its user asked for. Whatever it is called, containers of all boards are in it.
    pub fn driver(&self) -> &str {
        let driver = self.spec.driver_configuration.as_ref();
        let name = driver.and_then(|driver| driver.name.as_deref());
        name.filter(|name| !name.is_empty()).unwrap_or("overlay")
    }

    /// True of one that was asked for by a driver that is a board's own with Docker.
    pub fn is_of_board(&self) -> bool {
        self.driver() != "overlay"
    }

    /// Its connection to the LAN, if that is what it is for: its containers have addresses of their own there (`macvlan`,
    /// `ipvlan`). Without a parent such a network leads nowhere, and is carried like any other.
    pub fn lan(&self) -> Option<LanLink> {
        let parent = self.option(PARENT_OPTION).filter(|parent| !parent.is_empty())?;
        let mode = |key| self.option(key).filter(|mode| !mode.is_empty());
        let mode = match self.driver() {
            "macvlan" => match mode("macvlan_mode") {
                None | Some("bridge") => LanMode::MacvlanBridge,
                Some("private") => LanMode::MacvlanPrivate,
                Some("vepa") => LanMode::MacvlanVepa,
                Some(_) => LanMode::MacvlanPassthru,
            },
            "ipvlan" => match mode("ipvlan_mode") {
                None | Some("l2") => LanMode::IpvlanL2,
                Some("l3") => LanMode::IpvlanL3,
                Some(_) => LanMode::IpvlanL3s,
            },
            _ => return None,
        };
        Some(LanLink {
            parent: parent.to_owned(),
            mode,
        })
    }

    /// An option that its user gave.
    pub fn option(&self, key: &str) -> Option<&str> {
        let driver = self.spec.driver_configuration.as_ref()?;
        driver.options.as_ref()?.get(key).map(String::as_str)
    }
}

/// The user's specification of a network.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NetworkSpec {
    /// Its name, unique among networks.
    pub name: String,
    /// Labels.
    pub labels: Labels,
    /// Such as `overlay`.
    pub driver_configuration: Option<Driver>,
    /// True if it carries IPv6.
    #[serde(rename = "IPv6Enabled")]
    pub ipv6_enabled: Option<bool>,
    /// True if it has no way out.
    pub internal: Option<bool>,
    /// True if standalone containers may join.
    pub attachable: Option<bool>,
    /// True of one with another driver than `overlay` that was asked to be attachable: such networks take containers anyway.
    #[serde(rename = "BrambleAskedAttachable")]
    pub asked_attachable: Option<bool>,
    /// True if it is the routing mesh's.
    pub ingress: Option<bool>,
    /// The management of its addresses.
    #[serde(rename = "IPAMOptions")]
    pub ipam_options: Option<IpamOptions>,
    /// `swarm` or `local`.
    pub scope: Option<String>,
    /// True if it is no network itself, but has settings for others (`--config-only`).
    #[serde(rename = "BrambleConfigOnly")]
    pub config_only: Option<bool>,
    /// The name of the configuration-only network that its settings were taken from (`--config-from`).
    #[serde(rename = "BrambleConfigFrom")]
    pub config_from: Option<String>,
}

/// A task's place in a network.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NetworkAttachment {
    /// The network as it was when the task was made.
    pub network: Network,
    /// The task's addresses in it, with prefix length: IPv4's, then IPv6's if the network carries it.
    pub addresses: Option<Vec<String>>,
}

impl NetworkAttachment {
    /// The task's IPv4 address.
    pub fn address(&self) -> Option<Ipv4Addr> {
        let first = self.addresses.as_ref()?.first()?;
        first.split_once('/')?.0.parse().ok()
    }
}

/// A network that a task is to be in.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct NetworkAttachmentConfig {
    /// The network's id or name.
    pub target: Option<String>,
    /// Other names that the task answers to in it.
    pub aliases: Option<Vec<String>>,
    /// Options of the driver.
    pub driver_opts: Option<Labels>,
    /// Options that only standalone containers have.
    #[serde(rename = "BrambleEndpoint")]
    pub endpoint: Option<EndpointSettings>,
}

impl NetworkAttachmentConfig {
    /// The network's id or name; empty if none is named.
    pub fn target(&self) -> &str {
        self.target.as_deref().unwrap_or_default()
    }

    /// True if it is a network that each board has for itself, or another container's.
    pub fn is_local(&self) -> bool {
        PREDEFINED.contains(&self.target()) || self.container().is_some()
    }

    /// The address that a standalone container asks for.
    pub fn ipv4_address(&self) -> Option<Ipv4Addr> {
        let ipam = self.endpoint.as_ref()?.ipam_config.as_ref()?;
        ipam.ipv4_address.parse().ok()
    }

    /// The container whose network namespace is meant, by its id: `container:ID`.
    pub fn container(&self) -> Option<&str> {
        self.target().strip_prefix(CONTAINER_MODE)
    }
}
