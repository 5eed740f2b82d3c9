//! Endpoints of services: ports, and virtual addresses.

use crate::{NetworkId, PortSpan};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::net::Ipv4Addr;

/// The ports of a service, and the way in which its name is resolved.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct EndpointSpec {
    /// By a virtual address or by names.
    pub mode: Option<EndpointMode>,
    /// Ports to publish.
    pub ports: Option<Vec<PortConfig>>,
}

/// By a virtual address or by names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum EndpointMode {
    /// A virtual address.
    #[default]
    #[serde(alias = "")]
    Vip,
    /// Names that resolve to all tasks.
    Dnsrr,
}

/// A port to publish, or a range of them.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PortConfig {
    /// A name for it.
    pub name: Option<String>,
    /// TCP if absent.
    pub protocol: Option<PortProtocol>,
    /// In the container.
    pub target_port: u16,
    /// On the boards; 0 or absent: chosen by the allocator.
    pub published_port: Option<u16>,
    /// By the mesh or on the task's board; the mesh if absent.
    pub publish_mode: Option<PublishMode>,
    /// The one address at which boards listen, a loopback one perhaps; any if absent. Only of standalone containers.
    #[serde(rename = "BrambleHostIP")]
    pub host_ip: Option<Ipv4Addr>,
    /// The number of ports after this one in a range, in the container and on the boards alike. Answers of the Engine API have single ports.
    #[serde(rename = "BrambleFollowing", skip_serializing_if = "is_single")]
    pub following: u16,
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde calls it so.
pub(crate) fn is_single(following: &u16) -> bool {
    *following == 0
}

impl PortConfig {
    /// The same, with the protocol and the mode that it has if a client names none.
    #[must_use]
    pub fn with_defaults(&self) -> Self {
        Self {
            protocol: Some(self.protocol.unwrap_or_default()),
            publish_mode: Some(self.publish_mode.unwrap_or_default()),
            ..self.clone()
        }
    }

    /// True if every board listens at it.
    pub fn is_of_mesh(&self) -> bool {
        self.publish_mode.unwrap_or_default() == PublishMode::Ingress
    }

    /// Its number on the boards, if it has one yet; of a range the first.
    pub fn published(&self) -> Option<u16> {
        self.published_port.filter(|number| *number != 0)
    }
}

/// A port's protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PortProtocol {
    /// TCP.
    #[default]
    #[serde(alias = "")]
    Tcp,
    /// UDP.
    Udp,
    /// SCTP.
    Sctp,
}

impl PortProtocol {
    /// The protocol as Docker writes it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Sctp => "sctp",
        }
    }

    /// Reads it, in any letter case.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Tcp, Self::Udp, Self::Sctp];
        all.into_iter()
            .find(|protocol| protocol.as_str().eq_ignore_ascii_case(text))
    }
}

impl std::fmt::Display for PortProtocol {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(self.as_str())
    }
}

/// Parses a single port of a container, `80/udp` or `80`.
pub fn container_port(text: &str) -> Option<(PortProtocol, u16)> {
    let span = PortSpan::parse(text).filter(|span| span.first == span.last)?;
    Some((span.protocol, span.first))
}

/// The mode of a published port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PublishMode {
    /// On every board.
    #[default]
    #[serde(alias = "")]
    Ingress,
    /// On the task's own board.
    Host,
}

/// Addresses and ports that a service really has.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Endpoint {
    /// The specification.
    pub spec: EndpointSpec,
    /// The ports that were given.
    pub ports: Option<Vec<PortConfig>>,
    /// Virtual addresses.
    #[serde(rename = "VirtualIPs")]
    pub virtual_ips: Option<Vec<VirtualIp>>,
}

/// A virtual address.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VirtualIp {
    /// The network.
    #[serde(rename = "NetworkID")]
    pub network_id: Option<NetworkId>,
    /// The address, with prefix length.
    pub addr: Option<String>,
}

impl VirtualIp {
    /// The address alone.
    pub fn address(&self) -> Option<Ipv4Addr> {
        self.addr.as_ref()?.split_once('/')?.0.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_containers_port_has_a_number_and_a_protocol() {
        for (text, port) in [
            ("80", Some((PortProtocol::Tcp, 80))),
            ("53/UDP", Some((PortProtocol::Udp, 53))),
            ("8000-8010/tcp", None),
            ("+1/tcp", None),
            ("70000", None),
            ("80/http", None),
            ("", None),
        ] {
            assert_eq!(container_port(text), port, "{text}");
        }
    }
}
