//! Asks the LAN for the addresses of a `.local` name (RFC 6762). Nothing is kept of what other hosts announce, and no thread is started.
//!
//! The first query is a one-shot query from a random port, which hosts answer at once and by unicast. A moment later the name is also asked for
//! from port 5353: some devices answer only by multicast, and some firewalls drop the unicast answer.

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use hickory_proto::op::{Message, MessageType, Query};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::{InterfaceFlags, if_nametoindex};
use nix::sys::socket::sockopt::{BindToDevice, ReuseAddr};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, SockaddrIn, bind, setsockopt, socket};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::os::fd::AsRawFd as _;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::{sleep, timeout};

const PORT: u16 = 5353;
const GROUP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(224, 0, 0, 251), PORT);
const GROUP_IPV6: Ipv6Addr = Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 0xfb);
/// Before the other ways are tried too.
const HEAD_START: Duration = Duration::from_millis(400);
/// Between two queries by one way (section 5.2).
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The largest message (section 17).
const MAX_MESSAGE: usize = 9000;
const MAX_LINKS: usize = 8;
const MAX_ADDRESSES: usize = 8;
/// The beginnings of names of links that lead to containers, which must not answer for the LAN.
const OF_CONTAINERS: [&str; 4] = ["bramble", "veth", "docker", "br-"];

/// The families of addresses that a caller can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Families {
    /// IPv4.
    Ipv4,
    /// IPv6 too, if the host does not answer by IPv4.
    Both,
}

/// A way to ask on one link.
#[derive(Clone, Copy)]
enum Way<'a> {
    /// From a random port of the link's address.
    OneShot(Ipv4Addr),
    /// From port 5353: the link's name and address.
    Group(&'a str, Ipv4Addr),
    /// From a random port, by IPv6: the link's number.
    Ipv6(u32),
}

/// The addresses of the first host that answers to a name; none if no host does within `limit`.
pub async fn addresses(name: &str, families: Families, limit: Duration) -> Vec<IpAddr> {
    let Ok(name) = Name::from_ascii(format!("{}.", name.trim_end_matches('.'))) else {
        return Vec::new();
    };
    let links = links();
    let mut ways = Vec::new();
    for (link, address) in links.iter().take(MAX_LINKS) {
        ways.extend(
            address
                .iter()
                .flat_map(|address| [Way::OneShot(*address), Way::Group(link, *address)]),
        );
        ways.extend(
            if_nametoindex(link.as_str())
                .ok()
                .filter(|_| families == Families::Both)
                .map(Way::Ipv6),
        );
    }
    let mut asking = FuturesUnordered::new();
    for way in ways {
        asking.push(ask(&name, way));
    }
    let first = async {
        while let Some(answer) = asking.next().await {
            if let Ok(found) = answer {
                return found;
            }
        }
        Vec::new()
    };
    timeout(limit, first).await.unwrap_or_default()
}

/// The links to LANs by name, each with an IPv4 address if it has one.
fn links() -> BTreeMap<String, Option<Ipv4Addr>> {
    let leads_to_lan = |held: &InterfaceAddress| {
        held.flags
            .contains(InterfaceFlags::IFF_UP | InterfaceFlags::IFF_MULTICAST)
            && !held
                .flags
                .intersects(InterfaceFlags::IFF_LOOPBACK | InterfaceFlags::IFF_POINTOPOINT)
            && !OF_CONTAINERS
                .iter()
                .any(|start| held.interface_name.starts_with(start))
    };
    let mut links = BTreeMap::new();
    for held in getifaddrs().into_iter().flatten().filter(leads_to_lan) {
        let Some(address) = held.address else { continue };
        let ipv4 = address.as_sockaddr_in().map(SockaddrIn::ip);
        // A port of a bridge has at most an address of the link.
        if ipv4.is_some()
            || address
                .as_sockaddr_in6()
                .is_some_and(|one| is_usable(&one.ip().into()))
        {
            let known: &mut Option<Ipv4Addr> = links.entry(held.interface_name).or_default();
            *known = known.or(ipv4);
        }
    }
    links
}

/// Repeats the query until it is answered.
async fn ask(name: &Name, way: Way<'_>) -> io::Result<Vec<IpAddr>> {
    if !matches!(way, Way::OneShot(_)) {
        sleep(HEAD_START).await;
    }
    let (socket, to, kind, id): (_, SocketAddr, _, u16) = match way {
        // Multicast leaves by the link that has the socket's address.
        Way::OneShot(address) => (
            UdpSocket::bind((address, 0)).await?,
            GROUP.into(),
            RecordType::A,
            rand::random(),
        ),
        Way::Group(link, address) => (in_group(link, address)?, GROUP.into(), RecordType::A, 0),
        Way::Ipv6(link) => {
            let to = SocketAddrV6::new(GROUP_IPV6, PORT, 0, link).into();
            (
                UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).await?,
                to,
                RecordType::AAAA,
                rand::random(),
            )
        }
    };
    let mut query = Message::query();
    query.metadata.id = id;
    query.add_query(Query::query(name.clone(), kind));
    let query = query.to_vec().map_err(io::Error::other)?;
    loop {
        socket.send_to(&query, to).await?;
        if let Ok(found) = timeout(RETRY_DELAY, answer(&socket, name, kind)).await {
            return found;
        }
    }
}

/// A socket at port 5353 of one link. It is bound to the group's address, so it takes no unicast from the board's responder.
fn in_group(link: &str, address: Ipv4Addr) -> io::Result<UdpSocket> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(AddressFamily::Inet, SockType::Datagram, flags, None)?;
    setsockopt(&socket, ReuseAddr, &true)?;
    setsockopt(&socket, BindToDevice, &link.into())?;
    bind(socket.as_raw_fd(), &SockaddrIn::from(GROUP))?;
    let socket = UdpSocket::from_std(socket.into())?;
    socket.join_multicast_v4(*GROUP.ip(), address)?;
    Ok(socket)
}

async fn answer(socket: &UdpSocket, name: &Name, kind: RecordType) -> io::Result<Vec<IpAddr>> {
    let mut buffer = vec![0; MAX_MESSAGE];
    loop {
        let (length, from) = socket.recv_from(&mut buffer).await?;
        let found = addresses_in(buffer.get(..length).unwrap_or_default(), name, kind);
        if from.port() == PORT && !found.is_empty() {
            return Ok(found);
        }
    }
}

/// The addresses that a response has for a name.
pub fn addresses_in(bytes: &[u8], name: &Name, kind: RecordType) -> Vec<IpAddr> {
    let Ok(message) = Message::from_vec(&only_answers(bytes)) else {
        return Vec::new();
    };
    // A query may list answers that its sender knows already.
    let is_response = message.metadata.message_type == MessageType::Response;
    // A time to live of 0 takes an address back.
    let fits = |record: &&Record| {
        is_response && record.name == *name && record.record_type() == kind && record.ttl > 0
    };
    let address = |record: &Record| match &record.data {
        RData::A(address) => Some(IpAddr::from(address.0)),
        RData::AAAA(address) => Some(IpAddr::from(address.0)),
        _ => None,
    };
    let found = message.answers.iter().filter(fits).filter_map(address);
    found.filter(is_usable).take(MAX_ADDRESSES).collect()
}

/// A message that is said to end after its answers: the decoder rejects some further records of mDNS. Empty if it claims more queries or answers
/// than it can hold, as the decoder makes room for them first.
fn only_answers(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    match bytes.get_mut(4..12) {
        Some([0, _, 0, _, further @ ..]) => further.fill(0),
        _ => bytes.clear(),
    }
    bytes
}

/// False of addresses that can't be connected to as they are, or lead to the caller itself. Link-local ones of IPv6 need an interface as well.
pub(crate) fn is_usable(address: &IpAddr) -> bool {
    let is_link_local = matches!(address, IpAddr::V6(address) if address.is_unicast_link_local());
    !(is_link_local || address.is_loopback() || address.is_unspecified() || address.is_multicast())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A response of `nas.local` with the cache-flush bit, and a further record that can't be read.
    fn response(flags: u8, ttl: u8, address: [u8; 4]) -> Vec<u8> {
        let header = [0, 0, flags, 0, 0, 0, 0, 1, 0, 0, 0, 1];
        let record = [0, 1, 0x80, 1, 0, 0, 0, ttl, 0, 4];
        [&header[..], b"\x03NAS\x05local\0", &record, &address, &[0xc0]].concat()
    }

    #[test]
    fn only_usable_addresses_of_the_name_in_a_response_count() {
        let found =
            |bytes: &[u8], name: &str| addresses_in(bytes, &Name::from_ascii(name).unwrap(), RecordType::A);
        let good = response(0x84, 120, [10, 0, 0, 7]);
        assert_eq!(found(&good, "nas.local."), [IpAddr::from([10, 0, 0, 7])]);
        assert!(found(&good, "other.local.").is_empty());
        for bad in [
            response(0, 120, [10, 0, 0, 7]),
            response(0x84, 0, [10, 0, 0, 7]),
            response(0x84, 120, [127, 0, 0, 1]),
            good[..20].to_vec(),
            vec![0xff; 12],
            Vec::new(),
        ] {
            assert!(found(&bad, "nas.local.").is_empty(), "{bad:?}");
        }
    }

    #[test]
    fn addresses_that_need_an_interface_are_left_out() {
        let usable =
            ["fe80::1", "fd00::7", "169.254.0.7"].map(|address| is_usable(&address.parse().unwrap()));
        assert_eq!(usable, [false, true, true]);
    }
}
