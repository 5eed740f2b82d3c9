//! Routes: the names under which every board passes HTTP and HTTPS on to a service.

use crate::{Hidden, ServiceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The clients that a route, or a published port at an IPv6 address, answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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

/// Everything that a board's proxy needs, except the backends.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Routing {
    /// The routes, by name.
    pub routes: Vec<Route>,
    /// Certificates and challenges.
    pub https: Https,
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
