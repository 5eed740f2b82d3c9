//! Check that no other program has a port of the board.
//!
//! Translated packets never reach a program that listens on the same port of the board, so a published port could silently
//! cut off the board's ssh or the daemon itself. A short bind tells, by a socket that hears nobody: one that listened, or
//! heard the LAN, would for that moment take the calls of a port that the mesh serves, and they would be lost.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddrV4},
    os::fd::{AsRawFd, OwnedFd},
};

use exec::HostPort;
use model::{PortProtocol, PortSpan};
use netstate::Error;
use nix::{
    errno::Errno,
    sys::socket::{
        AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket,
        sockopt::{BindToDevice, ReuseAddr},
    },
};

/// Succeeds if no program on the board is bound to the port. SCTP is not looked at: the kernel may lack it.
///
/// # Errors
/// [`Error::PortBound`]
pub fn unused_by_programs(port: &HostPort) -> Result<(), Error> {
    let listed = if port.following > 0 {
        listed()
    } else {
        BTreeSet::new()
    };
    let mut ports = suspects(port.span(), &listed).into_iter();
    ports.try_for_each(|(protocol, number)| unused_at(Ipv4Addr::UNSPECIFIED, protocol, number))
}

/// The ports that are worth a bind: a single one, or those of a range that are [`listed`].
pub fn suspects(span: PortSpan, listed: &BTreeSet<(PortProtocol, u16)>) -> Vec<(PortProtocol, u16)> {
    match span.first == span.last {
        true => vec![(span.protocol, span.first)],
        false => listed.range(span.bounds()).copied().collect(),
    }
}

/// The ports at which the kernel lists a socket that waits for callers, at any address.
pub fn listed() -> BTreeSet<(PortProtocol, u16)> {
    // The states of a listening socket, and of one without a peer.
    let kinds = [(PortProtocol::Tcp, "0A"), (PortProtocol::Udp, "07")];
    let mut ports = BTreeSet::new();
    for (protocol, waiting) in kinds {
        for family in ["", "6"] {
            let table = std::fs::read_to_string(format!("/proc/thread-self/net/{protocol}{family}"));
            let port = |line: &str| {
                let mut fields = line.split_whitespace();
                let (local, state) = (fields.nth(1)?, fields.nth(1)?);
                let number = u16::from_str_radix(local.split_once(':')?.1, 16).ok()?;
                (state == waiting).then_some((protocol, number))
            };
            ports.extend(table.unwrap_or_default().lines().filter_map(port));
        }
    }
    ports
}

/// Succeeds if no program on the board is bound to a port at an address; at any if that is unspecified.
///
/// # Errors
/// As for [`unused_by_programs`].
pub fn unused_at(address: Ipv4Addr, protocol: PortProtocol, published: u16) -> Result<(), Error> {
    let kind = match protocol {
        PortProtocol::Tcp => SockType::Stream,
        PortProtocol::Udp => SockType::Datagram,
        PortProtocol::Sctp => return Ok(()),
    };
    match hold(kind, address, published) {
        Err(Errno::EADDRINUSE) => Err(Error::PortBound(published)),
        // Any other refusal says nothing about the port.
        _ => Ok(()),
    }
}

/// Has the port for as long as the socket lives.
fn hold(kind: SockType, address: Ipv4Addr, port: u16) -> nix::Result<OwnedFd> {
    let socket = socket(AddressFamily::Inet, kind, SockFlag::SOCK_CLOEXEC, None)?;
    // Packets that come from elsewhere are not for it, but who is bound without a device is in its way.
    setsockopt(&socket, BindToDevice, &"lo".into())?;
    if kind == SockType::Stream {
        // Connections that have ended do not keep the port; who listens does.
        setsockopt(&socket, ReuseAddr, &true)?;
    }
    bind(
        socket.as_raw_fd(),
        &SockaddrIn::from(SocketAddrV4::new(address, port)),
    )?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream, UdpSocket};

    fn taken(protocol: PortProtocol, published: u16) -> bool {
        let port = HostPort {
            protocol,
            published,
            target: 80,
            following: 0,
        };
        unused_by_programs(&port).is_err()
    }

    #[test]
    fn a_program_s_port_is_known_wherever_it_listens() {
        for place in ["0.0.0.0:0", "127.0.0.1:0", "[::]:0"] {
            let listener = TcpListener::bind(place).unwrap();
            let port = listener.local_addr().unwrap().port();
            assert!(taken(PortProtocol::Tcp, port), "{place}");
            drop(listener);
            assert!(!taken(PortProtocol::Tcp, port), "{place}");
            let socket = UdpSocket::bind(place).unwrap();
            let port = socket.local_addr().unwrap().port();
            assert!(taken(PortProtocol::Udp, port), "{place}");
            drop(socket);
            assert!(!taken(PortProtocol::Udp, port), "{place}");
        }
    }

    #[test]
    fn a_program_s_port_is_found_within_a_range() {
        let (listener, socket) = (
            TcpListener::bind("[::]:0").unwrap(),
            UdpSocket::bind("127.0.0.1:0").unwrap(),
        );
        for (protocol, at) in [
            (PortProtocol::Tcp, listener.local_addr()),
            (PortProtocol::Udp, socket.local_addr()),
        ] {
            let range = HostPort {
                protocol,
                published: at.unwrap().port() - 20,
                target: 80,
                following: 20,
            };
            assert!(unused_by_programs(&range).is_err(), "{protocol}");
        }
    }

    #[test]
    fn looking_takes_nobody_s_call() {
        // Not one that the kernel gives out by itself: a caller that got it would call itself.
        let free = |port: &u16| TcpListener::bind(("127.0.0.1", *port)).is_ok();
        let port = (20_000..32_768).find(free).unwrap();
        let _held = hold(SockType::Stream, Ipv4Addr::UNSPECIFIED, port).unwrap();
        let refusal = TcpStream::connect(("127.0.0.1", port)).unwrap_err();
        assert_eq!(refusal.kind(), std::io::ErrorKind::ConnectionRefused);
    }
}
