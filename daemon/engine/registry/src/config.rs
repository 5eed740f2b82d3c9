//! A board's settings of registries, and the places that are asked for an image: a mirror, then the registry of its name.

use crate::hosts::{host_of, is_loopback};
use crate::proxy::Proxy;
use crate::{Reference, registry_of};
use futures::FutureExt as _;
use ipnet::IpNet;
use model::{DEFAULT_REGISTRY, Hidden};
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::timeout;

/// Docker Hub, as its API is reached.
const DOCKER_HUB: &str = "https://registry-1.docker.io";
/// For the addresses of a name that may be in an insecure network.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// The same behind a proxy, where a board often has no name server for the internet.
const PROXIED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Settings of registries.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// A registry that is asked first for images with plain names, as a URL.
    pub mirror: Option<String>,
    /// Registries that may have any certificate, or no TLS: `host[:port]`, an address, or a network. Loopback is always insecure.
    pub insecure: Vec<String>,
    /// Certificate authorities beside the system's.
    pub authorities: Vec<Authority>,
    /// The HTTP proxy.
    pub proxy: Proxy,
}

/// Certificates that the owner trusts: of authorities, or of self-signed registries.
#[derive(Clone, Debug)]
pub struct Authority {
    /// The only registry that they count for, as `host[:port]`; none for all registries.
    pub registry: Option<String>,
    /// The certificates.
    pub pem: Vec<u8>,
}

/// A server that is asked for an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Place {
    /// The beginning of its URLs.
    pub url: String,
    /// False if HTTPS is only assumed, as an image's name has no scheme.
    pub has_scheme: bool,
}

impl Place {
    /// The registry with this host and port.
    pub fn of(registry: &str) -> Self {
        match registry {
            // The last one is how the docker command calls it at login.
            "" | DEFAULT_REGISTRY | "index.docker.io" => Self {
                url: DOCKER_HUB.to_owned(),
                has_scheme: true,
            },
            registry => Self {
                url: format!("https://{registry}"),
                has_scheme: false,
            },
        }
    }

    /// Its host and port, without the password that a mirror's URL may have.
    pub fn registry(&self) -> &str {
        registry_of(&self.url).rsplit('@').next().unwrap_or_default()
    }
}

impl Config {
    /// The places that an image is asked for at, in this order.
    pub(super) fn places(&self, reference: &Reference) -> Vec<Place> {
        let mirror = self.mirror_of(reference).map(|url| Place {
            url: url.to_owned(),
            has_scheme: true,
        });
        mirror
            .into_iter()
            .chain([Place::of(&reference.registry)])
            .collect()
    }

    fn mirror_of(&self, reference: &Reference) -> Option<&str> {
        let mirror = self.mirror.as_deref();
        let mirror = mirror.filter(|_| reference.registry == DEFAULT_REGISTRY);
        mirror.map(|url| url.trim_end_matches('/'))
    }

    /// True if an image of Docker Hub is asked for at the mirror.
    pub(super) fn is_mirror(&self, reference: &Reference, url: &str) -> bool {
        self.mirror_of(reference)
            .is_some_and(|mirror| url.starts_with(mirror))
    }

    /// True of a registry, by its host and port, whose certificate is not verified and which may speak plain HTTP. As with Docker, a network
    /// covers the names that resolve into it.
    pub async fn is_insecure(&self, registry: &str) -> bool {
        let host = host_of(registry);
        let is_listed = |known: &String| {
            known.eq_ignore_ascii_case(registry) || known.trim_matches(['[', ']']).eq_ignore_ascii_case(host)
        };
        if is_loopback(host) || self.insecure.iter().any(is_listed) {
            return true;
        }
        if let Ok(address) = host.parse() {
            return self.covers(&[address]);
        }
        if self.networks().next().is_none() || [DEFAULT_REGISTRY, registry_of(DOCKER_HUB)].contains(&registry)
        {
            return false;
        }
        let limit = match self.proxy.is_direct(registry) {
            true => LOOKUP_TIMEOUT,
            false => PROXIED_LOOKUP_TIMEOUT,
        };
        let found = timeout(limit, resolver::addresses(host).boxed()).await;
        matches!(found, Ok(Ok(addresses)) if self.covers(&addresses))
    }

    fn networks(&self) -> impl Iterator<Item = IpNet> {
        self.insecure
            .iter()
            .filter_map(|known| known.parse::<IpNet>().ok())
    }

    fn covers(&self, addresses: &[IpAddr]) -> bool {
        self.networks()
            .any(|network| addresses.iter().any(|address| network.contains(address)))
    }

    /// The proxy as environment variables for another program. `NO_PROXY` has no way to say "all names without a dot", so registries of the
    /// settings are listed there by name.
    pub fn proxy_variables(&self) -> Vec<(&'static str, Hidden<String>)> {
        let known = self.mirror.iter().chain(&self.insecure);
        let known = known.map(|address| registry_of(address));
        self.proxy.variables(known.filter(|host| !host.contains('.')))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> Config {
        Config {
            mirror: Some("http://mirror/".into()),
            insecure: ["10.9.0.0/24", "nas:5000", "fd00::1", "[fd00::2]:5000"]
                .map(String::from)
                .into(),
            ..Config::default()
        }
    }

    #[tokio::test]
    async fn only_loopback_and_declared_registries_are_insecure() {
        let config = config();
        for (registry, expected) in [
            ("127.0.0.1:5000", true),
            ("10.9.0.1:5000", true),
            ("10.8.0.1:5000", false),
            ("nas:5000", true),
            ("NAS:5000", true),
            ("[::1]", true),
            ("[fd00::1]:5000", true),
            ("[fd00::2]:5000", true),
            ("[fd00::2]", false),
            ("registry-1.docker.io", false),
        ] {
            assert_eq!(config.is_insecure(registry).await, expected, "{registry}");
        }
        let addresses = ["fd00::7", "10.9.0.7"].map(|address| address.parse().unwrap());
        assert!(config.covers(&addresses) && !config.covers(&addresses[..1]));
        let by_name = Config {
            insecure: vec!["nas:5000".to_owned()],
            ..Config::default()
        };
        assert!(!by_name.is_insecure("nas:5001").await);
    }

    #[test]
    fn the_mirror_is_asked_first_and_only_for_docker_hub() {
        let config = config();
        let urls = |name: &str| {
            let places = config.places(&Reference::parse(name).unwrap());
            places.into_iter().map(|place| place.url).collect::<Vec<_>>()
        };
        assert_eq!(urls("ghcr.io/a"), ["https://ghcr.io"]);
        assert_eq!(urls("nginx"), ["http://mirror", DOCKER_HUB]);
        let is_mirror = |name, url| config.is_mirror(&Reference::parse(name).unwrap(), url);
        assert!(is_mirror("nginx", "http://mirror/v2/") && !is_mirror("nginx", DOCKER_HUB));
        // Its own images take its own credentials.
        assert!(!is_mirror("mirror:80/a", "http://mirror/v2/"));
        assert_eq!(Place::of("index.docker.io").url, DOCKER_HUB);
        assert_eq!(Place::of("ann:sesame@mirror:5000").registry(), "mirror:5000");
    }
}
