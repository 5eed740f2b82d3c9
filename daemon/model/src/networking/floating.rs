//! The floating address: an IPv4 address of the cluster, which one board at a time holds.

use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::net::Ipv4Addr;

/// The address's label in the kernel. `getifaddrs` gives a label as the interface's name, and lists of the board's own addresses leave out the names
/// that begin with `bramble`.
pub const FLOATING_LABEL: &str = "bramble-float";

/// The user's choice of a floating address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FloatingSetting {
    /// This address.
    Fixed(Ipv4Addr),
    /// An address that the LAN's DHCP server leases to the cluster.
    Dhcp,
}

impl FloatingSetting {
    /// The values that can be written, for messages.
    pub const ALLOWED: &str = "an unused IPv4 address of the boards' subnet, such as 192.168.1.50, or dhcp";

    /// Reads `dhcp`, or an address that a host can have.
    pub fn parse(text: &str) -> Option<Self> {
        if text.eq_ignore_ascii_case("dhcp") {
            return Some(Self::Dhcp);
        }
        let address: Ipv4Addr = text.parse().ok()?;
        let is_unicast = (1..224).contains(&address.octets()[0]) && !address.is_loopback();
        is_unicast.then_some(Self::Fixed(address))
    }

    /// The address, unless it is leased.
    pub fn fixed(self) -> Option<Ipv4Addr> {
        match self {
            Self::Fixed(address) => Some(address),
            Self::Dhcp => None,
        }
    }
}

impl std::fmt::Display for FloatingSetting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Fixed(address) => address.fmt(f),
            Self::Dhcp => f.write_str("dhcp"),
        }
    }
}

/// The floating address as one board sees it. All fields are absent in a cluster without one.
///
/// ```json
/// { "Setting": "dhcp", "Address": "192.168.1.50", "MAC": "02:5f:1c:07:aa:3e", "Holder": { "ID": "…", "Hostname": "home-2", "Manager": true } }
/// ```
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FloatingStatus {
    /// An address, or `dhcp`.
    pub setting: Option<String>,
    /// The address; with `dhcp`, absent until the first lease.
    pub address: Option<Ipv4Addr>,
    /// The cluster's MAC address, under which a router lists the address. A holder on Wi-Fi answers with its own.
    #[serde(rename = "MAC")]
    pub mac: Option<String>,
    /// The board that answers at the address; absent if none does.
    pub holder: Option<FloatingHolder>,
    /// What is wrong and what to do; the board also has a condition with this text.
    pub problem: Option<String>,
}

/// The board that holds the floating address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct FloatingHolder {
    /// The id of its node.
    #[serde(rename = "ID")]
    pub id: String,
    /// Its name.
    pub hostname: String,
    /// False of a worker, which does not serve the Engine API over TCP.
    pub manager: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn setting_is_dhcp_or_a_host_address() {
        for text in ["dhcp", "192.168.1.50"] {
            assert_eq!(FloatingSetting::parse(text).unwrap().to_string(), text);
        }
        let invalid = "0.0.0.0 127.0.0.1 224.0.0.251 255.255.255.255 10.0.0.5/24 fd00::5 home";
        for text in invalid.split(' ').chain([""]) {
            assert_eq!(FloatingSetting::parse(text), None, "{text}");
        }
    }
}
