//! Datagrams that show which packet sizes and tunnel ports get through from another board, without ICMP.
//!
//! The kernel owns the tunnels' ports. A rule at the very end of the packet filter, after any firewall of the board, hands datagrams
//! that begin with a magic number to the daemon's socket.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use model::network_map::{TUNNEL_PORT, WIREGUARD_PORT};
use nftables::{Family, TableId};
use nix::{
    libc,
    sys::socket::{setsockopt, sockopt::SetStruct},
};
use tokio::net::UdpSocket;

use crate::Error;

/// Apart from the board's table, as it exists only while there are boards behind routers.
const TABLE: TableId = TableId {
    family: Family::Ip,
    name: "bramble_probes",
};
/// Neither VXLAN's nor WireGuard's packets begin with a zero.
const MAGIC: [u8; 8] = *b"\0bramble";
/// The length of the magic number, the nonce, the port and the size. Zeros follow.
const HEAD: usize = 20;
/// The size of the IPv4 and UDP headers, in bytes.
const HEADERS: u16 = 28;
/// The probe that a board sends to itself after all others. No other board can be asked for so small a probe.
const END: Probe = Probe {
    port: TUNNEL_PORT,
    size: 64,
};
/// The time for probes that the other board's reply has overtaken.
const STRAGGLERS: Duration = Duration::from_millis(200);
const END_TIMEOUT: Duration = Duration::from_secs(1);

/// The packet size that every IPv4 host must accept, in bytes.
pub const MIN_SIZE: u16 = 576;
/// The usual size of jumbo frames, in bytes.
pub const MAX_SIZE: u16 = 9000;

/// One datagram.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Probe {
    /// Its destination port.
    pub port: u16,
    /// The size of its IP packet, in bytes.
    pub size: u16,
}

impl Probe {
    /// None unless the port is a tunnel's, and the size is from [`MIN_SIZE`] to [`MAX_SIZE`].
    pub fn checked(port: u32, size: u32) -> Option<Self> {
        let (port, size) = (port.try_into().ok()?, size.try_into().ok()?);
        let is_valid = [TUNNEL_PORT, WIREGUARD_PORT].contains(&port) && (MIN_SIZE..=MAX_SIZE).contains(&size);
        is_valid.then_some(Self { port, size })
    }

    fn encode(self, nonce: u64) -> Vec<u8> {
        let (port, size) = (self.port.to_be_bytes(), self.size.to_be_bytes());
        let mut datagram = [&MAGIC[..], &nonce.to_be_bytes(), &port, &size].concat();
        datagram.resize(self.size.saturating_sub(HEADERS).into(), 0);
        datagram
    }

    fn decode(head: &[u8], nonce: u64) -> Option<Self> {
        let rest = head.strip_prefix(&MAGIC)?.strip_prefix(&nonce.to_be_bytes())?;
        let &[a, b, c, d] = rest.first_chunk::<4>()?;
        Some(Self {
            port: u16::from_be_bytes([a, b]),
            size: u16::from_be_bytes([c, d]),
        })
    }
}

/// The socket option `IP_MTU_DISCOVER`, which nix lacks.
#[derive(Clone, Copy)]
struct MtuDiscover;
nix::setsockopt_impl!(
    MtuDiscover,
    libc::IPPROTO_IP,
    libc::IP_MTU_DISCOVER,
    libc::c_int,
    SetStruct<'_, libc::c_int>
);

/// Sends probes with "don't fragment", whatever MTU the route has. Probes that the link or the board's firewall refuses are left out.
///
/// # Errors
/// If there is no socket or no route.
pub async fn send(to: Ipv4Addr, nonce: u64, probes: &[Probe]) -> io::Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    setsockopt(&socket, MtuDiscover, &libc::IP_PMTUDISC_PROBE)?;
    for probe in probes {
        match socket.send_to(&probe.encode(nonce), (to, probe.port)).await {
            Err(error) if !matches!(error.raw_os_error(), Some(libc::EMSGSIZE | libc::EPERM)) => {
                return Err(error);
            }
            _ => {}
        }
    }
    Ok(())
}

/// The socket that receives probes.
pub struct Listener(UdpSocket);

impl Listener {
    /// Opens the socket, and directs probes to it in place of any earlier listener.
    ///
    /// # Errors
    /// If the kernel refuses the socket or the rule.
    pub async fn open() -> Result<Self, Error> {
        let failed = || Error::kernel::<io::Error>("opening", "a socket for probes");
        let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0))
            .await
            .map_err(failed())?;
        let port = socket.local_addr().map_err(failed())?.port();
        let magic = u64::from_be_bytes(MAGIC);
        let script = format!(
            "table {TABLE}
            delete table {TABLE}
            table {TABLE} {{
                chain entering {{
                    type filter hook input priority 1000;
                    udp dport {{ {TUNNEL_PORT}, {WIREGUARD_PORT} }} @th,64,64 {magic:#x} udp dport set {port}
                }}
            }}\n"
        );
        nftables::by_nft(None, &script).await?;
        Ok(Self(socket))
    }

    /// Closes the socket and removes its rule.
    ///
    /// # Errors
    /// If the kernel refuses that.
    pub async fn close(self) -> Result<(), Error> {
        Ok(nftables::remove(None, &[TABLE]).await?)
    }

    /// Empties the socket's buffer, so that the next probes have room.
    pub fn clear(&self) {
        // Bounded, as a flood would never end.
        let discarded = std::iter::from_fn(|| self.0.try_recv_from(&mut [0; HEAD]).ok());
        discarded.take(1024).for_each(drop);
    }

    /// The probes with this nonce that have arrived, after their sender has reported them as sent. None if the board misses its own probe:
    /// then the rule was removed, the buffer is full or the board is overloaded, and missing probes say nothing about the path.
    pub async fn collect(&self, nonce: u64) -> Option<BTreeSet<Probe>> {
        tokio::time::sleep(STRAGGLERS).await;
        send(Ipv4Addr::LOCALHOST, nonce, &[END]).await.ok()?;
        let reading = async {
            let (mut arrived, mut head) = (BTreeSet::new(), [0; HEAD]);
            loop {
                let (length, from) = self.0.recv_from(&mut head).await.ok()?;
                match Probe::decode(&head[..length], nonce) {
                    Some(END) if from.ip() == IpAddr::V4(Ipv4Addr::LOCALHOST) => return Some(arrived),
                    probe => arrived.extend(probe),
                }
            }
        };
        tokio::time::timeout(END_TIMEOUT, reading).await.ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_probe_fills_its_packet_and_is_recognized_by_its_nonce() {
        let probe = Probe::checked(4790, 1500).unwrap();
        let datagram = probe.encode(7);
        assert_eq!(datagram.len(), 1472);
        assert_eq!(Probe::decode(&datagram[..HEAD], 7), Some(probe));
        assert_eq!(Probe::decode(&datagram[..HEAD], 8), None);
        assert_eq!(Probe::decode(&datagram[..HEAD - 1], 7), None);
    }

    #[test]
    fn other_ports_and_sizes_are_refused() {
        for (port, size) in [
            (53, 1500),
            (4789 + 65_536, 1500),
            (4789, 64),
            (4789, 9001),
            (0, 0),
        ] {
            assert_eq!(Probe::checked(port, size), None, "{port} {size}");
        }
    }
}
