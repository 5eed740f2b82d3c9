//! The cluster's DHCP lease (RFC 2131). Every holder asks as the same client, and keeps no state but the address.
//!
//! The client has a MAC address of its own, because many routers ignore client identifiers. No interface has that address, so all
//! messages are broadcast, and a renewal is the request of a rebooted client.

use crate::claim::broadcast_socket;
use crate::{Link, Mac};
use dhcproto::Encodable as _;
use dhcproto::v4::{self, DhcpOption, Flags, Message, MessageType, Opcode, OptionCode, borrowed};
use ring::digest;
use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// A message is sent so often, and its answer awaited so long each time. Servers ping a new address for up to three seconds.
const TRIES: usize = 3;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Bounds of a lease's duration in seconds, which limit how often and how rarely it is renewed.
const MIN_LEASE: u32 = 10;
const MAX_LEASE: u32 = 86_400;
/// The hardware type in a client identifier.
const ETHERNET: u8 = 1;

/// The result of asking for a lease.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Leased(Lease),
    /// A server has refused the known address, and none gave another.
    Refused,
    /// The reason why there is no news.
    Failed(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Lease {
    pub address: Ipv4Addr,
    pub duration: Duration,
    server: Option<Ipv4Addr>,
}

/// The cluster as a DHCP client on one link.
#[derive(Clone)]
pub(crate) struct Client {
    pub link: Link,
    pub mac: Mac,
    pub hostname: String,
}

/// The MAC address of a cluster's client: unicast and locally administered.
pub(crate) fn mac_of(cluster_id: &str) -> Mac {
    let mut mac = [2; 6];
    mac[1..].copy_from_slice(&digest::digest(&digest::SHA256, cluster_id.as_bytes()).as_ref()[..5]);
    Mac(mac)
}

impl Client {
    /// Renews the `known` address, or gets another. `declined`: a lease whose address turned out to be in use.
    pub async fn lease(self, known: Option<Ipv4Addr>, declined: Option<Lease>) -> Outcome {
        match self.negotiate(known, declined).await {
            Ok(Outcome::Leased(lease))
                if !self.link.fits(lease.address) || lease.address == self.link.address =>
            {
                Outcome::Failed(format!(
                    "the DHCP server gave {}, which is this board's own or in another subnet",
                    lease.address
                ))
            }
            Ok(outcome) => outcome,
            Err(error) => Outcome::Failed(error.to_string()),
        }
    }

    async fn negotiate(&self, known: Option<Ipv4Addr>, declined: Option<Lease>) -> io::Result<Outcome> {
        // The board's own DHCP client has the port too, so the socket is only open for the exchange.
        let socket = broadcast_socket(&self.link, v4::CLIENT_PORT, true)?;
        let mut otherwise = Outcome::Failed("no DHCP server answers".to_owned());
        if let Some(lease) = declined {
            send(
                &socket,
                &self.message(MessageType::Decline, Some(lease.address), lease.server),
            )
            .await?;
            otherwise = Outcome::Refused;
        } else if known.is_some() {
            match ask(&socket, &self.message(MessageType::Request, known, None)).await? {
                Some((MessageType::Ack, lease)) => return Ok(Outcome::Leased(lease)),
                Some(_) => otherwise = Outcome::Refused,
                // A server that has forgotten the client may stay silent.
                None => {}
            }
        }
        let discover = self.message(MessageType::Discover, known.filter(|_| declined.is_none()), None);
        let Some((_, offer)) = ask(&socket, &discover).await? else {
            return Ok(otherwise);
        };
        let mut request = self.message(MessageType::Request, Some(offer.address), offer.server);
        request.set_xid(discover.xid());
        Ok(match ask(&socket, &request).await? {
            Some((MessageType::Ack, lease)) => Outcome::Leased(lease),
            _ => otherwise,
        })
    }

    fn message(&self, kind: MessageType, address: Option<Ipv4Addr>, server: Option<Ipv4Addr>) -> Message {
        let none = Ipv4Addr::UNSPECIFIED;
        let mut message = Message::new(none, none, none, none, &self.mac.0);
        message.set_flags(Flags::default().set_broadcast());
        let options = [
            Some(DhcpOption::MessageType(kind)),
            Some(DhcpOption::ClientIdentifier(
                [&[ETHERNET], &self.mac.0[..]].concat(),
            )),
            (kind != MessageType::Decline).then(|| DhcpOption::Hostname(self.hostname.clone())),
            address.map(DhcpOption::RequestedIpAddress),
            server.map(DhcpOption::ServerIdentifier),
        ];
        for option in options.into_iter().flatten() {
            message.opts_mut().insert(option);
        }
        message
    }
}

async fn send(socket: &UdpSocket, message: &Message) -> io::Result<usize> {
    let mut bytes = message
        .to_vec()
        .map_err(|error| io::Error::other(error.to_string()))?;
    // Some servers and relays drop messages that are shorter than BOOTP's.
    bytes.resize(bytes.len().max(v4::MIN_PACKET_SIZE), 0);
    socket
        .send_to(&bytes, (Ipv4Addr::BROADCAST, v4::SERVER_PORT))
        .await
}

/// Sends a message until a server answers it.
async fn ask(socket: &UdpSocket, message: &Message) -> io::Result<Option<(MessageType, Lease)>> {
    let expected: &[MessageType] = match message.opts().msg_type() {
        Some(MessageType::Discover) => &[MessageType::Offer],
        _ => &[MessageType::Ack, MessageType::Nak],
    };
    let mut datagram = vec![0; 1500];
    for _ in 0..TRIES {
        send(socket, message).await?;
        let answer = async {
            loop {
                let length = socket.recv(&mut datagram).await?;
                let answer = read(&datagram[..length], message.xid());
                if answer.is_some_and(|(kind, _)| expected.contains(&kind)) {
                    return io::Result::Ok(answer);
                }
            }
        };
        if let Ok(answer) = timeout(ANSWER_TIMEOUT, answer).await {
            return answer;
        }
    }
    Ok(None)
}

/// Reads a server's answer in the transaction `xid`. Other options stay unparsed: dhcproto's parsers of some can overflow.
fn read(datagram: &[u8], xid: u32) -> Option<(MessageType, Lease)> {
    let message = borrowed::Message::new(datagram).ok()?;
    if message.opcode() != Opcode::BootReply || message.xid() != xid {
        return None;
    }
    let option = |code| {
        Some(
            message
                .opts()
                .find(|option| option.code() == code)?
                .data()
                .to_vec(),
        )
    };
    let word = |code| <[u8; 4]>::try_from(option(code)?).ok();
    let seconds = word(OptionCode::AddressLeaseTime).map_or(MAX_LEASE, u32::from_be_bytes);
    let lease = Lease {
        address: message.yiaddr(),
        duration: Duration::from_secs(seconds.clamp(MIN_LEASE, MAX_LEASE).into()),
        server: word(OptionCode::ServerIdentifier).map(Ipv4Addr::from),
    };
    Some((
        MessageType::from(*option(OptionCode::MessageType)?.first()?),
        lease,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_read_and_damaged_ones_do_no_harm() {
        let (none, address) = (Ipv4Addr::UNSPECIFIED, Ipv4Addr::new(10, 0, 0, 77));
        let mut message = Message::new_with_id(7, none, address, none, none, &mac_of("c1").0);
        message.set_opcode(Opcode::BootReply);
        message
            .opts_mut()
            .insert(DhcpOption::MessageType(MessageType::Ack));
        message.opts_mut().insert(DhcpOption::AddressLeaseTime(0));
        let bytes = message.to_vec().unwrap();
        let (kind, lease) = read(&bytes, 7).unwrap();
        assert_eq!(
            (kind, lease.address, lease.duration.as_secs()),
            (MessageType::Ack, address, 10)
        );
        assert_eq!(read(&bytes, 8), None);
        for at in 0..bytes.len() {
            read(&bytes[..at], 7);
            for value in [0, 1, 51, 53, 81, 254, 255] {
                let mut damaged = bytes.clone();
                damaged[at] = value;
                read(&damaged, 7);
            }
        }
    }

    /// Routers reserve addresses by it, so it must not change between releases.
    #[test]
    fn mac_address_follows_from_the_cluster() {
        assert_eq!(mac_of("abc").to_string(), "02:ba:78:16:bf:8f");
    }
}
