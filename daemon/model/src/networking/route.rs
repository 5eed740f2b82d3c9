//! Routes: the names under which every board passes HTTP and HTTPS on to a service.

mod names;
mod proxies;

pub use names::RouteNames;
pub use proxies::{TUNNEL_LABEL, TrustedProxies, TunnelTask, VOUCHED_PORTS};

use crate::household::ServedApp;
use crate::remote::Gateway;
use crate::sign_in::{SignedOut, Tokens};
use crate::{Hidden, ServiceId, Subnet};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use serde_with::{DeserializeFromStr, SerializeDisplay};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;

/// The web page's default port, at which the page answers only the LAN.
pub const PAGE_PORT: u16 = 2378;
/// The address at which the proxy passes the LAN's requests on to the household's page. The packet filter leads no client of port 80 there.
pub const FALLBACK_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 80);
/// The DSCP of the proxy's connections for uptime monitors, which neither wake an app nor count as its use. From RFC 2474's pool for local use.
pub const MONITOR_DSCP: u32 = 0b01_0011;
/// The `User-Agent` with which the web page asks an app for its icon. The proxy treats these requests like those of an uptime monitor.
pub const ICON_AGENT: &str = "bramble-icons";

/// The clients that a route, or a published port at an IPv6 address, answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Reach {
    /// Clients with a private address, or in one of the board's subnets.
    #[default]
    Lan,
    /// All clients.
    Internet,
}

impl Reach {
    /// True for the default.
    pub fn is_lan(&self) -> bool {
        *self == Self::Lan
    }
}

/// A host name, and the service that answers it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// The full name in lower case, such as `photos.local`.
    pub name: String,
    /// The service. The backends are its endpoints in the ingress network that accept connections.
    pub service: ServiceId,
    /// The port in the tasks.
    pub port: u16,
    /// The clients that get an answer.
    #[serde(default, skip_serializing_if = "Reach::is_lan")]
    pub reach: Reach,
    /// Present if clients must sign in first: the paths that are exempt.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sign_in: Option<Vec<String>>,
    /// True if only clients outside the LAN must sign in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lan_is_exempt: bool,
    /// With a sign-in, the service's app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
    /// True if the service's app may sleep, so that a connection can take as long as the app's start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_sleep: bool,
}

/// Addresses and subnets, written as `192.168.1.5,10.8.0.0/24`.
#[derive(Clone, Debug, Default, PartialEq, Eq, SerializeDisplay, DeserializeFromStr)]
pub struct AddressList(pub Vec<IpNet>);

impl AddressList {
    /// True if an entry covers the address.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|entry| entry.contains(&address))
    }
}

impl FromIterator<Subnet> for AddressList {
    fn from_iter<I: IntoIterator<Item = Subnet>>(subnets: I) -> Self {
        Self(subnets.into_iter().map(|subnet| subnet.0.into()).collect())
    }
}

impl FromStr for AddressList {
    type Err = std::net::AddrParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let entries = text.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let parse = |entry: &str| {
            entry
                .parse()
                .or_else(|_| entry.parse::<IpAddr>().map(IpNet::from))
        };
        entries.map(parse).collect::<Result<_, _>>().map(Self)
    }
}

impl fmt::Display for AddressList {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&Vec::from_iter(self.0.iter().map(IpNet::to_string)).join(","))
    }
}

/// A certificate that boards present.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServedCertificate {
    /// The names that it is valid for; `*.example.org` is a wildcard.
    pub names: Vec<String>,
    /// The certificate and its intermediates, PEM.
    pub chain: String,
    /// Its private key, PEM.
    pub key: Hidden<String>,
}

/// What boards need to serve HTTPS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Https {
    /// In order of preference: a board presents the first certificate that is valid for the requested name.
    pub certificates: Vec<ServedCertificate>,
    /// The key authorizations of pending HTTP-01 challenges, by token.
    pub challenges: BTreeMap<String, String>,
}

/// Everything that a board needs to serve routes, except the backends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Routing {
    /// The routes, by name.
    pub routes: Vec<Route>,
    /// Certificates and challenges.
    pub https: Https,
    /// The proxies whose forwarded headers count.
    #[serde(skip_serializing_if = "TrustedProxies::is_empty")]
    pub proxies: TrustedProxies,
    /// The hash of the password for routes with a sign-in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub password: Option<Hidden<String>>,
    /// The tokens that pass the sign-in.
    #[serde(skip_serializing_if = "Tokens::is_empty")]
    pub tokens: Tokens,
    /// The sessions that no longer pass it.
    #[serde(skip_serializing_if = "SignedOut::is_empty")]
    pub signed_out: SignedOut,
    /// None unless the cluster has devices, or answers the LAN's DNS queries.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<Gateway>,
    /// The apps of the routes and of the household's page.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<ServedApp>,
    /// The names of the apps on the household's page.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub household: Vec<String>,
}

impl Routing {
    /// True in a cluster that uses none of this.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The ports at which a board's proxy listens. The packet filter redirects ports 80 and 443 to them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxyPorts {
    /// For port 80.
    pub http: u16,
    /// For port 443.
    pub https: u16,
}

/// True if a certificate for `pattern` is valid for `name`. A wildcard stands for exactly one label.
pub fn covers(pattern: &str, name: &str) -> bool {
    match pattern.strip_prefix("*.") {
        Some(domain) => name.split_once('.').is_some_and(|(_, rest)| rest == domain),
        None => pattern == name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_one_label() {
        assert!(covers("photos.local", "photos.local"));
        assert!(covers("*.example.org", "photos.example.org"));
        assert!(!covers("*.example.org", "example.org"));
        assert!(!covers("*.example.org", "a.photos.example.org"));
        assert!(!covers("example.org", "photos.example.org"));
    }
}
