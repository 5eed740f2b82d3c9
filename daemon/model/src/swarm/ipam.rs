//! Management of a network's addresses.

use crate::{Driver, Labels};
use ipnet::Ipv6Net;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The management of a network's addresses.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct IpamOptions {
    /// Always the default driver.
    pub driver: Option<Driver>,
    /// Subnets.
    pub configs: Option<Vec<IpamConfig>>,
}

impl IpamOptions {
    /// The settings for IPv4.
    pub fn of_ipv4(&self) -> Option<&IpamConfig> {
        self.configs.iter().flatten().find(|config| !config.is_ipv6())
    }

    /// The settings for IPv6.
    pub fn of_ipv6(&self) -> Option<&IpamConfig> {
        self.configs.iter().flatten().find(|config| config.is_ipv6())
    }
}

/// A subnet.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct IpamConfig {
    /// Such as `10.0.1.0/24`.
    pub subnet: Option<String>,
    /// The part of it that addresses are taken from.
    pub range: Option<String>,
    /// Its gateway.
    pub gateway: Option<String>,
    /// Addresses that are kept for others, by what they are called.
    #[serde(rename = "BrambleAuxiliaryAddresses")]
    pub auxiliary: Option<Labels>,
}

impl IpamConfig {
    /// True if it is about IPv6.
    pub fn is_ipv6(&self) -> bool {
        let said = [&self.subnet, &self.range, &self.gateway];
        said.into_iter().flatten().any(|text| text.contains(':'))
    }

    /// An IPv6 subnet; bits behind the prefix are cleared, as Docker does.
    pub fn subnet6(&self) -> Option<Ipv6Net> {
        let subnet: Ipv6Net = self.subnet.as_ref()?.parse().ok()?;
        Some(subnet.trunc())
    }

    /// The part of an IPv6 subnet that addresses are taken from.
    pub fn range6(&self) -> Option<Ipv6Net> {
        let range: Ipv6Net = self.range.as_ref()?.parse().ok()?;
        Some(range.trunc())
    }
}
