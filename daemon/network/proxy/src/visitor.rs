//! Finds the client of a request: the connection's peer, or the client of a trusted proxy. Pure.

use crate::headers::{X_FORWARDED_FOR, X_FORWARDED_PROTO};
use http::header::{HeaderMap, HeaderName};
use model::route::TrustedProxies;
use std::net::{IpAddr, SocketAddr};

/// The kind of a connection's peer. Headers don't affect the kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerKind {
    /// The peer asks for itself.
    Direct,
    /// A tunnel or a named proxy. All of its requests are the internet's.
    Proxy,
    /// A program in the cluster that may relay a tunnel's requests. Its requests with `X-Forwarded-For` count as the internet's.
    Relay,
}

impl PeerKind {
    /// Both addresses must be canonical. The packet filter leads the calls of the board's own programs to a loopback address.
    pub fn of(proxies: &TrustedProxies, peer: SocketAddr, local: IpAddr) -> Self {
        if proxies.is_proxy(peer, local) {
            Self::Proxy
        } else if proxies.relays.contains(peer.ip()) || local.is_loopback() && !proxies.relays.0.is_empty() {
            Self::Relay
        } else {
            Self::Direct
        }
    }
}

/// The client of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Visitor {
    pub address: IpAddr,
    pub is_on_lan: bool,
    /// True if the client itself speaks HTTPS.
    pub is_tls: bool,
}

impl Visitor {
    /// The client for whom this peer asks. None if the peer is trusted, and its header names no address.
    pub fn behind(self, proxies: &TrustedProxies, kind: PeerKind, headers: &HeaderMap) -> Option<Self> {
        if kind == PeerKind::Direct || kind == PeerKind::Relay && !headers.contains_key(X_FORWARDED_FOR) {
            return Some(self);
        }
        // Each proxy appends its peer, so the entries before the last untrusted address are the client's own claims.
        let mut address = self.address;
        for entry in from_last(headers, X_FORWARDED_FOR) {
            let with_port = |_| entry.parse::<SocketAddr>().map(|socket| socket.ip());
            address = entry.parse::<IpAddr>().or_else(with_port).ok()?.to_canonical();
            if !proxies.named.contains(address) {
                break;
            }
        }
        let scheme = from_last(headers, X_FORWARDED_PROTO).next();
        let is_secure = |scheme: &str| {
            ["https", "wss"]
                .iter()
                .any(|known| scheme.eq_ignore_ascii_case(known))
        };
        Some(Self {
            address,
            is_on_lan: false,
            is_tls: scheme.map_or(self.is_tls, is_secure),
        })
    }

    pub fn scheme(self) -> &'static str {
        if self.is_tls { "https" } else { "http" }
    }
}

/// The entries of a list in all lines of a header. An entry that is no text is empty.
fn from_last(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().rev();
    let entries = lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b','));
    entries.map(|entry| str::from_utf8(entry).unwrap_or_default().trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trusted_proxies_name_the_client_and_never_make_it_the_lan() {
        let proxies = TrustedProxies {
            named: "192.168.1.5, 10.8.0.0/24".parse().unwrap(),
            relays: "172.30.0.0/16".parse().unwrap(),
            tasks: vec![model::route::TunnelTask {
                board: "192.168.1.11".parse().ok(),
                ..Default::default()
            }],
        };
        for (peer, lines, expected) in [
            ("192.168.1.6", &["203.0.113.9"][..], Some(("192.168.1.6", true))),
            ("192.168.1.5", &["203.0.113.9"], Some(("203.0.113.9", false))),
            ("192.168.1.5", &["192.168.1.7"], Some(("192.168.1.7", false))),
            ("192.168.1.5", &[], Some(("192.168.1.5", false))),
            (
                "192.168.1.5",
                &["10.0.0.1", "forged, 203.0.113.9:4711, 10.8.0.2"],
                Some(("203.0.113.9", false)),
            ),
            ("192.168.1.5", &["203.0.113.9, unknown"], None),
            (
                "127.0.0.1",
                &["10.0.0.1,2001:db8::1"],
                Some(("2001:db8::1", false)),
            ),
            ("172.30.0.2", &["203.0.113.9"], Some(("203.0.113.9", false))),
            ("192.168.1.11", &[], Some(("192.168.1.11", false))),
            ("127.0.0.1", &[], Some(("127.0.0.1", true))),
        ] {
            let lines = lines.iter().map(|line| (X_FORWARDED_FOR, line.parse().unwrap()));
            let headers = lines
                .chain([(X_FORWARDED_PROTO, "https".parse().unwrap())])
                .collect();
            let visitor = |(address, is_on_lan): (&str, bool)| Visitor {
                address: address.parse().unwrap(),
                is_on_lan,
                is_tls: !is_on_lan,
            };
            let address: IpAddr = peer.parse().unwrap();
            let kind = PeerKind::of(&proxies, SocketAddr::new(address, 40000), address);
            assert_eq!(
                visitor((peer, true)).behind(&proxies, kind, &headers),
                expected.map(visitor),
                "{peer}: {headers:?}"
            );
        }
    }
}
