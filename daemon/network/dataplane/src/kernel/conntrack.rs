//! Connections to removed tasks are cut immediately, so that clients need not wait for a timeout.
//!
//! The packet filter refuses whatever is sent to an address that no task has any more. That is not enough:
//!
//! - UDP: datagrams from one port go to the same task for as long as they keep coming. The kernel is made to forget the connection,
//!   and the next datagram goes to another task. That is done as soon as a task takes no new connections, and for datagrams that came
//!   before their port was published, or while it led elsewhere.
//! - TCP without an answer yet: the caller sends its SYN again within a second. The kernel is made to forget the first one, so that the
//!   next one goes to another task. That is also done for a task that takes no new connections and stays silent, as on a lost board:
//!   the kernel would keep the entry for two minutes, and send even a new connection from the same port there.
//! - TCP with an answer: a caller that waits sends nothing that could be refused. An empty segment from far outside its window makes it
//!   send an acknowledgement (RFC 9293, 3.10.7.4), and that is refused.
//! - SCTP ignores refusals once an association is established. Its caller gets an ABORT.

mod entry;
mod limits;

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4},
    os::fd::{AsRawFd, OwnedFd},
    path::Path,
    time::Duration,
};

use futures::StreamExt;
use netlink_packet_netfilter::{
    NetfilterHeader, NetfilterMessage, NetfilterProtoFamily,
    conntrack::{ConntrackAttribute, ConntrackMessage, Protocol},
};
use netstate::{
    desired::{UdpBackends, UdpPorts},
    mesh_ipv6::original,
    rules::PROMPT,
};
use nix::{
    libc,
    sys::socket::{
        AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, SockaddrStorage, sendto, setsockopt,
        socket, sockopt::Mark,
    },
};
use rtnetlink::{
    packet_core::{NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload},
    proto::{self, ConnectionHandle},
    sys::{SocketAddr as NetlinkAddr, protocols::NETLINK_NETFILTER},
};
use tokio::runtime::Handle;

use super::packets::{abort, segment};
use crate::Error;
use entry::ConntrackEntry;

pub use limits::{keep_half_closed, raise_limits};

/// A draining task that is there answers a SYN within this time. Forgetting a connection whose answer is on its way would reset it.
const ANSWER_TIME: Duration = Duration::from_millis(200);

/// Connections that are to end, by their servers' addresses.
#[derive(Debug)]
pub struct StaleConnections {
    /// Addresses of removed endpoints: all connections to them are cut.
    pub gone: BTreeSet<IpAddr>,
    /// Addresses of draining endpoints: UDP flows that did not address them directly are cut. A client waiting for its first reply
    /// still gets it from the endpoint that it asked.
    pub draining: BTreeSet<IpAddr>,
    /// Datagrams to the board's ports that go elsewhere than these lead now.
    pub misdirected: ChangedPorts,
}

/// Published ports that led elsewhere before, or nowhere.
#[derive(Debug, Default)]
pub struct ChangedPorts {
    /// The board's own addresses: the same port on another host is not affected.
    pub here: BTreeSet<IpAddr>,
    /// The ports and their valid destinations. A host process that has one loses nothing: the next datagram reaches it as the first did.
    pub ports: UdpPorts,
}

impl ChangedPorts {
    fn concerns(&self, entry: &ConntrackEntry) -> bool {
        let server = match entry.server.ip() {
            IpAddr::V4(address) => address,
            IpAddr::V6(address) => original(address).unwrap_or(Ipv4Addr::UNSPECIFIED),
        };
        let (called, port) = (entry.called.ip(), entry.called.port());
        let misled = |(first, takers): (&u16, &UdpBackends)| {
            let offset = port - first;
            let at_first = SocketAddrV4::new(server, entry.server.port().wrapping_sub(offset));
            offset <= takers.following
                && !takers.new.contains(&at_first)
                && !takers.draining.contains(&at_first)
        };
        entry.protocol == Protocol::Udp
            && (called.is_loopback() || self.here.contains(&called))
            && self.ports.range(..=port).any(misled)
    }
}

impl StaleConnections {
    fn families(&self) -> impl Iterator<Item = Family> {
        let has = |of: fn(&IpAddr) -> bool| self.gone.union(&self.draining).any(of);
        let ipv4 = has(IpAddr::is_ipv4) || !self.misdirected.ports.is_empty();
        let ipv4 = ipv4.then_some(Family::Ipv4);
        let ipv6 = has(IpAddr::is_ipv6) || self.misdirected.here.iter().any(IpAddr::is_ipv6);
        let ipv6 = ipv6.then_some(Family::Ipv6);
        ipv4.into_iter().chain(ipv6)
    }

    fn concerns(&self, entry: &ConntrackEntry) -> bool {
        let server = entry.server.ip();
        let translated = entry.protocol == Protocol::Udp && entry.called.ip() != server;
        let rests = translated && entry.answered && self.draining.contains(&server);
        rests || self.gone.contains(&server) || self.misdirected.concerns(entry)
    }

    /// True of a TCP connection that was balanced to a draining task, and has no answer yet.
    fn awaits_draining(&self, entry: &ConntrackEntry) -> bool {
        let server = entry.server.ip();
        entry.protocol == Protocol::Tcp
            && !entry.answered
            && entry.called.ip() != server
            && self.draining.contains(&server)
    }
}

/// The connections of a namespace, over one family of addresses.
struct ConntrackTable {
    family: Family,
    netfilter: ConnectionHandle<NetfilterMessage>,
    prompter: OwnedFd,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Family {
    Ipv4,
    Ipv6,
}

/// Cuts the board's connections to these.
///
/// # Errors
/// [`Error::Kernel`] if the kernel does not list its connections, or keeps one.
pub async fn cut_connections(stale: &StaleConnections) -> Result<(), Error> {
    let mut errors = Vec::new();
    for family in stale.families() {
        errors.extend(ConntrackTable::open(family)?.cut_connections(stale).await.err());
    }
    Error::all(errors)
}

/// Cuts connections to these of the namespace mounted at `path`.
///
/// # Errors
/// Those of [`cut_connections`], or if the namespace cannot be entered.
pub async fn cut_in_namespace(path: &Path, stale: &StaleConnections) -> Result<(), Error> {
    let mut errors = Vec::new();
    for family in stale.families() {
        let conntrack = nftables::netns::inside(path, move || ConntrackTable::open(family)).await?;
        errors.extend(conntrack.cut_connections(stale).await.err());
    }
    Error::all(errors)
}

impl ConntrackTable {
    /// In the calling thread's namespace.
    fn open(family: Family) -> Result<Self, Error> {
        let (connection, netfilter, _) = proto::new_connection(NETLINK_NETFILTER)
            .map_err(Error::kernel("opening", "a netfilter socket"))?;
        // Ends when the last handle is dropped. Closing it waits until the packet filter's changes are cleared away, which must not
        // hold up the runtime's threads.
        let runtime = Handle::current();
        std::thread::Builder::new()
            .name("conntrack".to_owned())
            .spawn(move || runtime.block_on(connection))
            .map_err(Error::kernel("starting", "a thread"))?;
        let prompter = prompter(family).map_err(Error::kernel("opening", "a raw socket"))?;
        Ok(ConntrackTable {
            family,
            netfilter,
            prompter,
        })
    }

    async fn cut_connections(&self, stale: &StaleConnections) -> Result<(), Error> {
        let mut errors = Vec::new();
        let listed = self
            .list(|entry| stale.concerns(entry) || stale.awaits_draining(entry))
            .await?;
        for entry in listed.iter().filter(|entry| stale.concerns(entry)) {
            if entry.protocol == Protocol::Tcp && entry.answered {
                self.prompt(entry, segment(entry.called, entry.caller));
                continue;
            }
            if let Some(tag) = entry.tag {
                self.prompt(entry, abort(entry.called, entry.caller, tag));
            }
            errors.extend(self.forget(entry).await.err());
        }
        if listed.iter().any(|entry| stale.awaits_draining(entry)) {
            tokio::time::sleep(ANSWER_TIME).await;
            for entry in &self.list(|entry| stale.awaits_draining(entry)).await? {
                errors.extend(self.forget(entry).await.err());
            }
        }
        Error::all(errors)
    }

    /// The connections that are wanted. The others, of which there may be hundreds of thousands, are not kept in memory.
    async fn list(&self, is_wanted: impl Fn(&ConntrackEntry) -> bool) -> Result<Vec<ConntrackEntry>, Error> {
        let mut concerned = Vec::new();
        let mut answers = self.ask(ConntrackMessage::Get(Vec::new()), NLM_F_DUMP)?;
        while let Some(answer) = answers.next().await {
            match answer.payload {
                NetlinkPayload::InnerMessage(message) => {
                    concerned.extend(ConntrackEntry::of(message).filter(&is_wanted));
                }
                NetlinkPayload::Error(error) => {
                    return Err(Error::kernel("listing", "connections")(error));
                }
                _ => {}
            }
        }
        Ok(concerned)
    }

    async fn forget(&self, entry: &ConntrackEntry) -> Result<(), Error> {
        let message = ConntrackMessage::Delete(vec![ConntrackAttribute::CtaTupleOrig(entry.tuple.clone())]);
        let mut answers = self.ask(message, NLM_F_ACK)?;
        while let Some(answer) = answers.next().await {
            match answer.payload {
                NetlinkPayload::Error(error) if ![0, -libc::ENOENT].contains(&error.raw_code()) => {
                    return Err(Error::kernel("deleting the conntrack entry for", entry.server)(
                        error,
                    ));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn ask(
        &self,
        message: ConntrackMessage,
        flags: u16,
    ) -> Result<impl futures::Stream<Item = NetlinkMessage<NetfilterMessage>> + use<>, Error> {
        let family = match self.family {
            Family::Ipv4 => NetfilterProtoFamily::IPv4,
            Family::Ipv6 => NetfilterProtoFamily::IPv6,
        };
        let header = NetfilterHeader::new(family, 0, 0);
        let mut request = NetlinkMessage::from(NetfilterMessage::new(header, message));
        request.header.flags = NLM_F_REQUEST | flags;
        self.netfilter
            .request(request, NetlinkAddr::new(0, 0))
            .map_err(Error::kernel("asking", "netfilter"))
    }

    /// Sends the client a packet that appears to come from the address that it connected to. If that fails, the connection ends when
    /// the client next sends.
    fn prompt(&self, entry: &ConntrackEntry, packet: Option<Vec<u8>>) {
        let Some(packet) = packet else {
            return;
        };
        // For raw sockets the kernel reads the port as a protocol number, so it must be 0.
        let to = SockaddrStorage::from(SocketAddr::new(entry.caller.ip(), 0));
        if let Err(error) = sendto(self.prompter.as_raw_fd(), &packet, &to, MsgFlags::empty()) {
            tracing::debug!(caller = %entry.caller, %error, "ending a connection to a task that is gone failed");
        }
    }
}

fn prompter(family: Family) -> nix::Result<OwnedFd> {
    let family = match family {
        Family::Ipv4 => AddressFamily::Inet,
        Family::Ipv6 => AddressFamily::Inet6,
    };
    let (kind, protocol) = (SockType::Raw, SockProtocol::Raw);
    let socket = socket(family, kind, SockFlag::SOCK_CLOEXEC, protocol)?;
    setsockopt(&socket, Mark, &PROMPT)?;
    Ok(socket)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_datagrams_that_a_port_misleads_are_astray() {
        let at = |text: &str| -> SocketAddr { text.parse().unwrap() };
        let takers = UdpBackends {
            new: ["10.0.0.7:514".parse().unwrap()].into(),
            draining: ["10.0.0.8:514".parse().unwrap()].into(),
            following: 0,
        };
        let range = UdpBackends {
            following: 100,
            ..takers.clone()
        };
        let misdirected = ChangedPorts {
            here: ["192.168.0.2", "fd00::2"]
                .map(|text| text.parse().unwrap())
                .into(),
            ports: [(514, takers), (515, UdpBackends::default()), (600, range)].into(),
        };
        let concerns = |protocol, called, server| {
            misdirected.concerns(&ConntrackEntry {
                tuple: Vec::new(),
                protocol,
                caller: at("192.168.0.9:514"),
                called: at(called),
                server: at(server),
                answered: false,
                tag: None,
            })
        };
        for (called, server, expected, why) in [
            ("192.168.0.2:514", "10.0.0.7:514", false, "it is right"),
            ("192.168.0.2:514", "10.0.0.8:514", false, "it may finish"),
            ("192.168.0.2:514", "192.168.0.2:514", true, "it began too early"),
            ("127.0.0.1:514", "127.0.0.1:514", true, "also by the board itself"),
            ("192.168.0.2:514", "172.30.0.5:514", true, "that one left"),
            ("192.168.0.2:514", "10.0.0.7:80", true, "nothing listens there"),
            (
                "192.168.0.2:700",
                "10.0.0.7:614",
                false,
                "the last port of a range",
            ),
            (
                "192.168.0.2:700",
                "192.168.0.2:700",
                true,
                "before the range was published",
            ),
            ("192.168.0.2:701", "192.168.0.2:701", false, "beyond the range"),
            (
                "[fd00::2]:514",
                "[fd62:7261:6d62::a00:7]:514",
                false,
                "the twin of a backend",
            ),
            ("[fd00::2]:514", "[fd00::2]:514", true, "too early by IPv6"),
            ("192.168.0.2:513", "192.168.0.2:513", false, "no port of ours"),
            (
                "8.8.8.8:514",
                "8.8.8.8:514",
                false,
                "the board calls somebody else",
            ),
            ("192.168.0.2:515", "172.30.0.5:515", true, "nobody is to have it"),
        ] {
            assert_eq!(
                concerns(Protocol::Udp, called, server),
                expected,
                "{called} {server}: {why}"
            );
            assert!(!concerns(Protocol::Tcp, called, server));
        }
    }
}
