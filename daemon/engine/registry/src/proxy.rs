//! The HTTP proxy for registries, and the hosts that bypass it. Pure.

use crate::hosts::{host_of, is_loopback};
use ipnet::IpNet;
use model::Hidden;
use reqwest::Url;
use std::fmt;
use std::net::IpAddr;

/// The entry of the card's `no-proxy` that stands for [`LAN_HOSTS`] and for names without a dot.
const LAN: &str = "lan";
const LAN_HOSTS: [&str; 10] = [
    "10.0.0.0/8",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "169.254.0.0/16",
    "fc00::/7",
    "fe80::/10",
    ".local",
    ".lan",
    ".home.arpa",
    ".internal",
];

/// The proxies of a board; by default none. Their credentials are never printed.
#[derive(Clone, Default)]
pub struct Proxy {
    /// For requests in plain HTTP.
    http: Option<Url>,
    /// For TLS, by `CONNECT`.
    https: Option<Url>,
    /// Entries as in `NO_PROXY`.
    direct: Vec<String>,
    /// True if names without a dot are asked directly too.
    plain_names_are_direct: bool,
}

impl Proxy {
    /// As the card's keys `proxy` and `no-proxy` say. Without `no-proxy`, the LAN is asked directly.
    pub fn new(url: &str, no_proxy: Option<&[String]>) -> Self {
        let mut direct = no_proxy.map_or_else(|| vec![LAN.to_owned()], <[String]>::to_vec);
        let has_lan = direct.iter().any(|entry| entry == LAN);
        if has_lan {
            direct.retain(|entry| entry != LAN);
            direct.extend(LAN_HOSTS.map(str::to_owned));
        }
        let url = parse("proxy", url);
        Self {
            http: url.clone(),
            https: url,
            direct,
            plain_names_are_direct: has_lan,
        }
    }

    /// As `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY` say, in either letter case. `variable` reads one.
    pub fn from_environment(variable: impl Fn(&str) -> Option<String>) -> Self {
        let text = |name: &str| {
            let read = |name: &str| variable(name).filter(|text| !text.trim().is_empty());
            read(name).or_else(|| read(&name.to_lowercase()))
        };
        let url = |name: &str| parse(name, &text(name).or_else(|| text("ALL_PROXY"))?);
        let direct = text("NO_PROXY").unwrap_or_default();
        let direct = direct.split([',', ' ']).filter(|entry| !entry.is_empty());
        Self {
            http: url("HTTP_PROXY"),
            https: url("HTTPS_PROXY"),
            direct: direct.map(str::to_owned).collect(),
            plain_names_are_direct: false,
        }
    }

    /// The proxy for a URL; none if its server is asked directly.
    pub(super) fn route(&self, url: &Url) -> Option<&Url> {
        let proxy = match url.scheme() {
            "https" => self.https.as_ref()?,
            _ => self.http.as_ref()?,
        };
        let host = url.host_str()?.trim_matches(['[', ']']);
        let is_plain_name = !host.contains(['.', ':']);
        let port = url.port_or_known_default();
        let is_direct = is_loopback(host)
            || (is_plain_name && self.plain_names_are_direct)
            || self.direct.iter().any(|entry| covers(entry, host, port));
        (!is_direct).then_some(proxy)
    }

    /// True if a registry, by its host and port, is asked by TLS without a proxy.
    pub(super) fn is_direct(&self, registry: &str) -> bool {
        let url = Url::parse(&format!("https://{registry}"));
        !url.is_ok_and(|url| self.route(&url).is_some())
    }

    /// The equivalent environment variables for another program; empty without a proxy. The `registries` that bypass it are added to
    /// `NO_PROXY`.
    pub(super) fn variables<'a>(
        &'a self,
        registries: impl Iterator<Item = &'a str>,
    ) -> Vec<(&'static str, Hidden<String>)> {
        let urls = [("HTTP_PROXY", &self.http), ("HTTPS_PROXY", &self.https)].into_iter();
        let mut all: Vec<_> = urls
            .filter_map(|(name, url)| Some((name, Hidden::new(url.as_ref()?.to_string()))))
            .collect();
        if !all.is_empty() {
            let direct = self.direct.iter().map(String::as_str);
            let direct: Vec<&str> = direct
                .chain(registries.filter(|one| self.is_direct(one)))
                .collect();
            all.push(("NO_PROXY", Hidden::new(direct.join(","))));
        }
        all
    }

    /// The fields of `docker info`, without credentials; none without a proxy.
    pub fn shown(&self) -> Vec<(&'static str, String)> {
        let urls = [("HttpProxy", &self.http), ("HttpsProxy", &self.https)].into_iter();
        let mut all: Vec<_> = urls
            .filter_map(|(name, url)| Some((name, masked(url.as_ref()?))))
            .collect();
        if !all.is_empty() {
            all.push(("NoProxy", self.direct.join(",")));
        }
        all
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_map().entries(self.shown()).finish()
    }
}

/// A proxy's URL with its credentials masked, as Docker shows it.
pub(super) fn masked(url: &Url) -> String {
    let origin = url.origin().ascii_serialization();
    match url.username().is_empty() && url.password().is_none() {
        true => origin,
        false => origin.replacen("://", "://xxxxx:xxxxx@", 1),
    }
}

/// Reads the URL of a proxy, which may lack its scheme.
fn parse(setting: &str, text: &str) -> Option<Url> {
    let url = match text.contains("://") {
        true => Url::parse(text.trim()),
        false => Url::parse(&format!("http://{}", text.trim())),
    };
    // With an unescaped `/`, `?` or `#` in the password, the beginning of the credentials would be taken for the host.
    let is_bare = |url: &Url| url.path() == "/" && url.query().is_none() && url.fragment().is_none();
    let url = url.ok();
    let url = url.filter(|url| ["http", "https"].contains(&url.scheme()) && is_bare(url));
    if url.is_none() {
        tracing::warn!(
            setting,
            "ignoring a proxy setting: expected a URL such as http://host:3128"
        );
    }
    url
}

/// True if an entry of `NO_PROXY` covers a server: `*`, a network, or an address or a domain with an optional port.
fn covers(entry: &str, host: &str, port: Option<u16>) -> bool {
    let address: Option<IpAddr> = host.parse().ok();
    let single = entry.parse::<IpAddr>().map(IpNet::from);
    if let Ok(network) = entry.parse::<IpNet>().or(single.map_err(drop)) {
        return address.is_some_and(|address| network.contains(&address));
    }
    let named_port = entry
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse::<u16>().ok());
    let domain = host_of(entry).trim_start_matches(['*', '.']).to_lowercase();
    let is_meant = entry == "*" || host == domain || host.ends_with(&format!(".{domain}"));
    is_meant && (named_port.is_none() || named_port == port)
}

#[cfg(test)]
mod tests {
    use super::*;

    const URL: &str = "http://ann:sesame@proxy.lan:3128";

    fn environment(variables: &[(&str, &str)]) -> Proxy {
        Proxy::from_environment(|wanted| {
            let found = variables.iter().find(|(name, _)| *name == wanted);
            found.map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn the_lan_is_asked_directly_unless_the_card_says_otherwise() {
        let usual = Proxy::new(URL, None);
        for registry in [
            "nas:5000",
            "nas.local",
            "r.lan",
            "192.168.1.2:5000",
            "[fd00::1]",
            "localhost",
        ] {
            assert!(usual.is_direct(registry), "{registry}");
        }
        for registry in ["ghcr.io", "203.0.113.7", "milan.example"] {
            assert!(!usual.is_direct(registry), "{registry}");
        }
        let with = |entries: &[&str]| {
            let entries: Vec<String> = entries.iter().map(|&entry| entry.to_owned()).collect();
            let proxy = Proxy::new(URL, Some(&entries));
            ["10.0.0.2", "r.example.com", "127.0.0.1"].map(|registry| proxy.is_direct(registry))
        };
        assert_eq!(with(&["lan", "example.com"]), [true, true, true]);
        assert_eq!(with(&["localhost"]), [false, false, true]);
    }

    #[test]
    fn variables_mean_what_they_mean_to_docker() {
        let direct = "*.a.example, B.example:5000,10.1.0.0/16,fd00::1,[fd00::2]:5000";
        let proxy = environment(&[("https_proxy", "proxy.lan:3128"), ("NO_PROXY", direct)]);
        for (registry, expected) in [
            ("r.a.example", true),
            ("ra.example", false),
            ("b.example:5000", true),
            ("b.example", false),
            ("10.1.2.3", true),
            ("10.2.2.3", false),
            ("[fd00::1]:5000", true),
            ("[fd00::2]:5000", true),
        ] {
            assert_eq!(proxy.is_direct(registry), expected, "{registry}");
        }
        assert_eq!(proxy.route(&Url::parse("http://r.example").unwrap()), None);
        assert!(!environment(&[("ALL_PROXY", URL)]).is_direct("ghcr.io"));
        assert!(environment(&[("ALL_PROXY", URL), ("no_proxy", "*")]).is_direct("ghcr.io"));
    }

    #[test]
    fn credentials_are_never_shown() {
        let proxy = Proxy::new(URL, None);
        assert_eq!(proxy.shown()[1].1, "http://xxxxx:xxxxx@proxy.lan:3128");
        let printed = format!("{proxy:?} {:?}", proxy.variables(std::iter::empty()));
        assert!(
            !printed.contains("sesame") && !printed.contains("ann"),
            "{printed}"
        );
        for wrong in ["http://ann:12/34@proxy.lan", "socks5://proxy.lan", "http://"] {
            assert!(Proxy::new(wrong, None).shown().is_empty(), "{wrong}");
        }
    }
}
