//! The board's WireGuard links, for encrypted networks and for the VPN: made over rtnetlink, configured over generic netlink.

use std::collections::BTreeMap;

use futures::StreamExt;
use model::network_map::WIREGUARD_PORT;
use model::remote::{VPN_ADDRESS, VPN_SUBNET, Vpn};
use model::{WireguardKey, WireguardPair};
use netlink_packet_generic::{
    GenlMessage,
    ctrl::{GenlCtrl, GenlCtrlCmd, nlas::GenlCtrlAttrs},
};
use netlink_packet_wireguard::{
    WireguardAddressFamily, WireguardAllowedIp, WireguardAllowedIpAttr, WireguardAttribute, WireguardCmd,
    WireguardMessage, WireguardPeer, WireguardPeerAttribute, WireguardPeerFlags,
};
use netstate::gateway;
use netstate::wireguard::{DEVICE, Found, PREFIX, PeerChange, Peers, address, difference, settings};
use nix::libc;
use rtnetlink::{
    LinkWireguard,
    packet_core::{NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload},
    proto::{self, ConnectionHandle},
    sys::{SocketAddr, protocols::NETLINK_GENERIC},
};

use super::{
    Link, Links, bridge,
    links::{allow, refused},
};
use crate::Error;

/// Peers in one message: the kernel takes 64 KiB of them in one message.
const AT_ONCE: usize = 100;

/// The kernel's WireGuard.
pub struct Wireguard {
    /// The number of its messages.
    family: u16,
}

/// A connection to it.
struct Connection {
    kernel: ConnectionHandle<GenlMessage<WireguardMessage>>,
    family: u16,
}

/// The device as the kernel has it.
#[derive(Default)]
struct Observed {
    private: Option<[u8; 32]>,
    port: u16,
    peers: BTreeMap<WireguardKey, Found>,
    /// In seconds since 1970, of the peers that have had one.
    handshakes: BTreeMap<WireguardKey, i64>,
}

impl Wireguard {
    /// In the calling thread's namespace; none if the kernel has no WireGuard (its module is loaded if there is one), or no
    /// IPv6, which is spoken inside.
    ///
    /// # Errors
    /// [`Error::Kernel`] if the socket can't be opened, or the kernel does not answer.
    pub async fn open() -> Result<Option<Self>, Error> {
        let Some(family) = family().await? else {
            return Ok(None);
        };
        if !bridge::has_ipv6().await {
            return Ok(None);
        }
        Ok(Some(Wireguard { family }))
    }

    /// Makes the device, or what is missing of it: its keys, address, largest packet and peers. Returns its number.
    ///
    /// # Errors
    /// [`Error::Kernel`] with the step that failed.
    pub async fn ensure(
        &self,
        board: &Links,
        pair: &WireguardPair,
        mtu: u32,
        peers: &Peers,
    ) -> Result<u32, Error> {
        let link = ensure_link(board, DEVICE).await?;
        let connection = Connection::open(self.family)?;
        connection
            .configure(&link, (pair, WIREGUARD_PORT), &settings(peers))
            .await?;
        board.ensure_mtu(&link, mtu).await?;
        // A board may have disabled IPv6 for new links; this link does not lead to the Internet.
        bridge::allow_ipv6(DEVICE).await?;
        board.ensure_up(&link).await?;
        board
            .set_address6(link.index, address(&pair.public), PREFIX)
            .await?;
        Ok(link.index)
    }
}

/// Makes the VPN's link, or what is missing of it.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed.
pub async fn ensure_vpn(board: &Links, vpn: &Vpn) -> Result<(), Error> {
    let connection = Connection::for_vpn().await?;
    let (link, pair) = (
        ensure_link(board, gateway::LINK).await?,
        WireguardPair::of(*vpn.key.reveal()),
    );
    connection
        .configure(&link, (&pair, vpn.port), &gateway::peers(vpn))
        .await?;
    board.ensure_up(&link).await?;
    board
        .set_address(link.index, VPN_ADDRESS, VPN_SUBNET.prefix())
        .await
}

/// The times of the devices' last handshakes, in seconds since 1970.
///
/// # Errors
/// [`Error::Kernel`] if the link can't be read.
pub async fn handshakes(link: &Link) -> Result<BTreeMap<WireguardKey, i64>, Error> {
    Ok(Connection::for_vpn().await?.observe(link).await?.handshakes)
}

impl Connection {
    async fn for_vpn() -> Result<Self, Error> {
        Self::open(
            family()
                .await?
                .ok_or_else(|| refused("making", gateway::LINK, "the kernel has no WireGuard"))?,
        )
    }

    fn open(family: u16) -> Result<Self, Error> {
        let (connection, kernel, _) = proto::new_connection(NETLINK_GENERIC)
            .map_err(Error::kernel("opening", "a generic netlink socket"))?;
        // Ends when the last handle is dropped.
        tokio::spawn(connection);
        Ok(Self { kernel, family })
    }

    /// Keys and peers. The private key is set before the peers, so that no session begins with the old one.
    async fn configure(
        &self,
        link: &Link,
        (pair, port): (&WireguardPair, u16),
        peers: &BTreeMap<WireguardKey, Found>,
    ) -> Result<(), Error> {
        let found = self.observe(link).await?;
        let mut own = Vec::new();
        if found.private.as_ref() != Some(pair.private.reveal()) {
            own.push(WireguardAttribute::PrivateKey(*pair.private.reveal()));
        }
        if found.port != port {
            own.push(WireguardAttribute::ListenPort(port));
        }
        if !own.is_empty() {
            self.set(link, own).await?;
        }
        for changes in difference(&found.peers, peers).chunks(AT_ONCE) {
            let peers = changes.iter().map(peer).collect();
            self.set(link, vec![WireguardAttribute::Peers(peers)]).await?;
        }
        Ok(())
    }

    async fn observe(&self, link: &Link) -> Result<Observed, Error> {
        let about = vec![WireguardAttribute::IfIndex(link.index)];
        let mut answers = self.ask(WireguardCmd::GetDevice, about, NLM_F_DUMP)?;
        let mut observed = Observed::default();
        while let Some(answer) = answers.next().await {
            match answer.payload {
                NetlinkPayload::InnerMessage(message) => observed.add(message.payload.attributes),
                NetlinkPayload::Error(error) => return Err(Error::kernel("reading", &link.name)(error)),
                _ => {}
            }
        }
        Ok(observed)
    }

    async fn set(&self, link: &Link, attributes: Vec<WireguardAttribute>) -> Result<(), Error> {
        let about = std::iter::once(WireguardAttribute::IfIndex(link.index));
        let mut answers = self.ask(
            WireguardCmd::SetDevice,
            about.chain(attributes).collect(),
            NLM_F_ACK,
        )?;
        while let Some(answer) = answers.next().await {
            match answer.payload {
                NetlinkPayload::Error(error) if error.code.is_some() => {
                    return Err(Error::kernel("setting keys and peers of", &link.name)(error));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn ask(
        &self,
        cmd: WireguardCmd,
        attributes: Vec<WireguardAttribute>,
        flags: u16,
    ) -> Result<impl futures::Stream<Item = NetlinkMessage<GenlMessage<WireguardMessage>>> + use<>, Error>
    {
        let mut message = GenlMessage::from_payload(WireguardMessage { cmd, attributes });
        message.set_resolved_family_id(self.family);
        let mut request = NetlinkMessage::from(message);
        request.header.flags = NLM_F_REQUEST | flags;
        self.kernel
            .request(request, SocketAddr::new(0, 0))
            .map_err(Error::kernel("asking", "the kernel's WireGuard"))
    }
}

/// The number that the kernel gave to WireGuard's messages, if it has it.
async fn family() -> Result<Option<u16>, Error> {
    let (connection, handle, _) = proto::new_connection::<GenlMessage<GenlCtrl>>(NETLINK_GENERIC)
        .map_err(Error::kernel("opening", "a generic netlink socket"))?;
    tokio::spawn(connection);
    let mut request = NetlinkMessage::from(GenlMessage::from_payload(GenlCtrl {
        cmd: GenlCtrlCmd::GetFamily,
        nlas: vec![GenlCtrlAttrs::FamilyName("wireguard".to_owned())],
    }));
    // An answer that can't be read is dropped. The acknowledgement behind it ends the wait.
    request.header.flags = NLM_F_REQUEST | NLM_F_ACK;
    let mut answers = handle
        .request(request, SocketAddr::new(0, 0))
        .map_err(Error::kernel("asking", "the kernel for WireGuard"))?;
    while let Some(answer) = answers.next().await {
        match answer.payload {
            NetlinkPayload::InnerMessage(message) => {
                let id = message.payload.nlas.iter().find_map(|one| match one {
                    GenlCtrlAttrs::FamilyId(id) => Some(*id),
                    _ => None,
                });
                return Ok(id);
            }
            NetlinkPayload::Error(error) if error.raw_code() == -libc::ENOENT => return Ok(None),
            NetlinkPayload::Error(error) => {
                return Err(Error::kernel("asking", "the kernel for WireGuard")(error));
            }
            _ => {}
        }
    }
    Err(refused("asking", "the kernel for WireGuard", "no reply"))
}

async fn ensure_link(board: &Links, name: &str) -> Result<Link, Error> {
    let before = board.find(name).await?;
    if let Some(link) = before.filter(|link| link.is_wireguard) {
        return Ok(link);
    }
    board.remove(name).await?;
    let message = LinkWireguard::new(name).build();
    allow(board.0.link().add(message).execute().await, libc::EEXIST)
        .map_err(Error::kernel("making", name))?;
    let found = board.find(name).await?;
    found.ok_or_else(|| refused("making", name, "the new link is missing"))
}

impl Observed {
    /// Takes in one of the messages that make up an answer: long lists of peers come in several.
    fn add(&mut self, attributes: Vec<WireguardAttribute>) {
        for attribute in attributes {
            match attribute {
                WireguardAttribute::PrivateKey(key) => self.private = Some(key),
                WireguardAttribute::ListenPort(port) => self.port = port,
                WireguardAttribute::Peers(peers) => peers.iter().for_each(|peer| self.add_peer(peer)),
                _ => {}
            }
        }
    }

    fn add_peer(&mut self, peer: &WireguardPeer) {
        let key = peer.0.iter().find_map(|one| match one {
            WireguardPeerAttribute::PublicKey(key) => Some(WireguardKey(*key)),
            _ => None,
        });
        let Some(key) = key else { return };
        // One that goes on from the message before has only what was left of its addresses.
        let found = self.peers.entry(key).or_default();
        for attribute in &peer.0 {
            match attribute {
                WireguardPeerAttribute::Endpoint(end) => found.endpoint = Some(*end),
                WireguardPeerAttribute::LastHandshake(time) if time.seconds != 0 => {
                    self.handshakes.insert(key, time.seconds);
                }
                WireguardPeerAttribute::AllowedIps(ips) => {
                    found.allowed.extend(ips.iter().filter_map(allowed))
                }
                _ => {}
            }
        }
    }
}

fn allowed(one: &WireguardAllowedIp) -> Option<(std::net::IpAddr, u8)> {
    let (mut address, mut prefix) = (None, None);
    for attribute in &one.0 {
        match attribute {
            WireguardAllowedIpAttr::IpAddr(found) => address = Some(*found),
            WireguardAllowedIpAttr::Cidr(found) => prefix = Some(*found),
            _ => {}
        }
    }
    address.zip(prefix)
}

/// A change as a part of a message to the kernel.
fn peer(change: &PeerChange) -> WireguardPeer {
    WireguardPeer(match change {
        PeerChange::Remove(key) => vec![
            WireguardPeerAttribute::PublicKey(key.0),
            WireguardPeerAttribute::Flags(WireguardPeerFlags::RemoveMe),
        ],
        PeerChange::Set(key, wanted) => {
            let allow = |(address, prefix): &(std::net::IpAddr, u8)| {
                let family = match address.is_ipv4() {
                    true => WireguardAddressFamily::Ipv4,
                    false => WireguardAddressFamily::Ipv6,
                };
                WireguardAllowedIp(vec![
                    WireguardAllowedIpAttr::Family(family),
                    WireguardAllowedIpAttr::IpAddr(*address),
                    WireguardAllowedIpAttr::Cidr(*prefix),
                ])
            };
            let mut attributes = vec![
                WireguardPeerAttribute::PublicKey(key.0),
                WireguardPeerAttribute::Flags(WireguardPeerFlags::ReplaceAllowedIps),
                WireguardPeerAttribute::AllowedIps(wanted.allowed.iter().map(allow).collect()),
            ];
            attributes.extend(wanted.endpoint.map(WireguardPeerAttribute::Endpoint));
            attributes
        }
    })
}
