//! ARP probes and announcements (RFC 5227). The kernel answers requests for the address itself.

use crate::Link;
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::AsRawFd as _;
use tokio::net::UdpSocket;

const ETHER_TYPE: u16 = 0x0806;
/// The EtherType, and the start of an ARP packet for IPv4 over Ethernet.
const HEADER: [u8; 8] = [0x08, 0x06, 0, 1, 0x08, 0, 6, 4];
const REQUEST: [u8; 2] = [0, 1];
/// The length of a frame without padding.
const FRAME: usize = 42;

/// A MAC address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mac(pub(crate) [u8; 6]);

impl std::fmt::Display for Mac {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// A socket for the ARP packets of one link.
pub(crate) struct Arp {
    /// A packet socket. Tokio has no type for those, and `recv` is the same call for all datagram sockets.
    socket: UdpSocket,
    mac: Mac,
}

impl Arp {
    pub fn open(link: &Link) -> io::Result<Self> {
        let protocol = Protocol::from(i32::from(ETHER_TYPE.to_be()));
        let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), Some(protocol))?;
        // The link's address has no protocol, so the socket keeps its own.
        nix::sys::socket::bind(socket.as_raw_fd(), &link.hardware)?;
        Ok(Self {
            socket: UdpSocket::from_std(socket.into())?,
            mac: link.mac(),
        })
    }

    /// Asks who has the address, without changing anybody's cache.
    pub fn probe(&self, address: Ipv4Addr) -> io::Result<usize> {
        SockRef::from(&self.socket).send(&request(self.mac, Ipv4Addr::UNSPECIFIED, address))
    }

    /// Tells the LAN that this board has the address.
    pub fn announce(&self, address: Ipv4Addr) -> io::Result<usize> {
        SockRef::from(&self.socket).send(&request(self.mac, address, address))
    }

    /// Sends an announcement to this board's own MAC address. The switch learns the sender's port from the frame, and passes it on to nobody.
    pub fn remind_switch(&self, address: Ipv4Addr) -> io::Result<usize> {
        let mut frame = request(self.mac, address, address);
        frame.splice(..self.mac.0.len(), self.mac.0);
        SockRef::from(&self.socket).send(&frame)
    }

    /// The sender of the next packet, unless that is malformed.
    pub async fn receive(&self) -> Option<(Mac, Ipv4Addr)> {
        let mut frame = [0; FRAME];
        let length = self.socket.recv(&mut frame).await.ok()?;
        sender(frame.get(..length)?)
    }
}

fn request(mac: Mac, from: Ipv4Addr, target: Ipv4Addr) -> Vec<u8> {
    let (from, target) = (from.octets(), target.octets());
    let parts: [&[u8]; 8] = [
        &[0xff; 6], &mac.0, &HEADER, &REQUEST, &mac.0, &from, &[0; 6], &target,
    ];
    parts.concat()
}

fn sender(frame: &[u8]) -> Option<(Mac, Ipv4Addr)> {
    let packet = frame
        .get(12..FRAME)?
        .strip_prefix(&HEADER)?
        .get(REQUEST.len()..)?;
    let (mac, rest) = packet.split_first_chunk::<6>()?;
    Some((Mac(*mac), Ipv4Addr::from(*rest.first_chunk::<4>()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sender_is_read_from_whole_frames_only() {
        let (mac, address) = (Mac([2, 0, 0, 0, 0xa, 0xb]), Ipv4Addr::new(10, 0, 0, 50));
        let mut frame = request(mac, address, Ipv4Addr::new(10, 0, 0, 1));
        assert_eq!(sender(&frame), Some((mac, address)));
        assert_eq!(mac.to_string(), "02:00:00:00:0a:0b");
        assert!((0..FRAME).all(|length| sender(&frame[..length]).is_none()));
        frame[18] = 8;
        assert_eq!(sender(&frame), None);
    }
}
