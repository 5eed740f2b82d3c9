//! TCP's segment size on connections that cross a router.
//!
//! A path may have a smaller MTU than its links, and a firewall may drop the ICMP errors that say so. A TLS handshake would then hang,
//! before a board could join or measure the path. The segment size that a client announces applies to both directions.

use nix::sys::socket::{setsockopt, sockopt};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use tokio::net::{TcpSocket, TcpStream};

/// Fits an MTU of 1280 bytes with either version of IP. VPNs keep at least that MTU, as IPv6 requires it.
const ROUTED_SEGMENT: u32 = 1220;

/// Connects, with small segments if the address is behind a router.
pub(crate) async fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let socket = match address {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if may_be_routed(address) {
        setsockopt(&socket, sockopt::TcpMaxSeg, &ROUTED_SEGMENT)?;
    }
    socket.connect(address).await
}

fn may_be_routed(address: SocketAddr) -> bool {
    match address.ip().to_canonical() {
        IpAddr::V4(ip) => connect_without_router((ip, address.port()).into())
            .is_err_and(|error| error.kind() == ErrorKind::NetworkUnreachable),
        // IPv6 ignores `SO_DONTROUTE`.
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    }
}

/// Looks up a route that has no gateway. Connecting a UDP socket sends nothing and does not block.
fn connect_without_router(address: SocketAddr) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))?;
    setsockopt(&socket, sockopt::DontRoute, &true)?;
    socket.connect(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_beyond_the_link_count_as_routed() {
        for (address, expected) in [
            ("127.0.0.1:2377", false),
            ("[::ffff:127.0.0.1]:2377", false),
            ("[::1]:2377", false),
            ("[fe80::1]:2377", false),
            ("[2001:db8::1]:2377", true),
        ] {
            assert_eq!(may_be_routed(address.parse().unwrap()), expected, "{address}");
        }
    }
}
