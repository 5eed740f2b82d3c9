//! Links, addresses and routes of one network namespace, over one netlink socket.

use std::{
    collections::{BTreeMap, HashSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    os::fd::RawFd,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt};
use model::{LanMode, Subnet};
use netstate::Mac;
use nix::libc;
use rtnetlink::{
    Handle, LinkBridge, LinkBridgePort, LinkIpVlan, LinkMacVlan, LinkMessageBuilder, LinkUnspec, LinkVeth,
    packet_core::{NLM_F_ACK, NLM_F_REQUEST, NetlinkMessage, NetlinkPayload},
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        address::{AddressHeaderFlags, AddressMessage},
        link::{InfoData, InfoVeth, IpVlanMode, LinkAttribute, LinkExtentMask, LinkMessage, MacVlanMode},
    },
};
use tokio::task::JoinHandle;

use super::link::{Link, ipv4, ipv6};
use crate::Error;

/// The link group for links that are removed together. Any otherwise unused number will do.
const GOING: u32 = 0x6272_6d62;
/// The attempts to bring up a link whose MAC address is still in use, and their interval.
const TRIES: u32 = 100;
const PAUSE: Duration = Duration::from_millis(20);

/// IPv4 addresses and their prefixes' lengths, by the numbers of the links that have them.
pub type Addresses = BTreeMap<u32, Vec<(Ipv4Addr, u8)>>;

/// The reason why a request for one object has failed.
pub(super) const NO_ANSWER: &str = "the kernel's reply is malformed";

/// A namespace's links, and what reads from the socket. The socket belongs to the namespace of the thread that opened it, for good.
pub struct Links(pub(super) Handle, JoinHandle<()>);

/// A veth pair to be made.
pub struct Veth<'a> {
    /// The end that stays here.
    pub name: &'a str,
    /// The bridge that it becomes a port of.
    pub bridge: u32,
    /// The other end.
    pub peer: &'a str,
    /// The other end's hardware address.
    pub peer_mac: Mac,
    /// The other end's namespace.
    pub peer_namespace: i32,
    /// The largest packet of both ends, in bytes; none for the usual one.
    pub mtu: Option<u32>,
}

impl Links {
    /// Opens a socket in the calling thread's namespace. Must be called within a tokio runtime, which then reads from it.
    ///
    /// # Errors
    /// [`Error::Kernel`] if the socket can't be opened.
    pub fn open() -> Result<Self, Error> {
        let (connection, handle, _) =
            rtnetlink::new_connection().map_err(Error::kernel("opening", "a netlink socket"))?;
        // Ends when the last handle is dropped, or when reading fails.
        Ok(Links(handle, tokio::spawn(connection)))
    }

    /// Opens another socket if reading from this one has failed: all requests would fail from then on.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn reopen_if_ended(&mut self) -> Result<(), Error> {
        if self.1.is_finished() {
            *self = Self::open()?;
        }
        Ok(())
    }

    /// One link by name, if it exists.
    pub async fn find(&self, name: &str) -> Result<Option<Link>, Error> {
        let mut link = LinkMessage::default();
        link.attributes.push(LinkAttribute::IfName(name.to_owned()));
        match self.ask(RouteNetlinkMessage::GetLink(link)).await {
            Ok(Some(RouteNetlinkMessage::NewLink(link))) => Ok(Some(Link::from(&link))),
            Ok(_) => Err(refused("looking up", name, NO_ANSWER)),
            Err(error) if is(&error, libc::ENODEV) => Ok(None),
            Err(error) => Err(Error::kernel("looking up", name)(error)),
        }
    }

    /// Asks for one object; none if the answer can't be read. `rtnetlink` drops such an answer, and would wait for another without end: the
    /// acknowledgement that is asked for here comes after it.
    pub(super) async fn ask(
        &self,
        question: RouteNetlinkMessage,
    ) -> Result<Option<RouteNetlinkMessage>, rtnetlink::Error> {
        let mut request = NetlinkMessage::from(question);
        request.header.flags = NLM_F_REQUEST | NLM_F_ACK;
        let mut answers = self.0.clone().request(request)?;
        match answers.next().await.map(|answer| answer.payload) {
            Some(NetlinkPayload::InnerMessage(answer)) => Ok(Some(answer)),
            Some(NetlinkPayload::Error(error)) => Err(rtnetlink::Error::NetlinkError(error)),
            _ => Ok(None),
        }
    }

    /// All links.
    pub async fn all(&self) -> Result<Vec<Link>, Error> {
        // Their counters are not needed.
        let without = vec![LinkExtentMask::SkipStats];
        let messages: Vec<LinkMessage> = self
            .0
            .link()
            .get()
            .set_filter_mask(AddressFamily::Unspec, without)
            .execute()
            .try_collect()
            .await
            .map_err(Error::kernel("listing", "links"))?;
        Ok(messages.iter().map(Link::from).collect())
    }

    /// Creates a bridge and brings it up. An existing bridge is fine.
    pub async fn add_bridge(&self, name: &str, mac: Mac) -> Result<(), Error> {
        // Without an address of its own a bridge takes the lowest of its ports', a new one with every task.
        let message = LinkBridge::new(name).address(mac.0.to_vec()).build();
        allow(self.0.link().add(message).execute().await, libc::EEXIST)
            .map_err(Error::kernel("creating bridge", name))
    }

    /// Creates a veth pair in one step: this end up and attached to the bridge, the peer in its namespace and down, as it can't be
    /// brought up before the pair is complete.
    pub async fn add_veth(&self, veth: &Veth<'_>) -> Result<(), Error> {
        let mut peer = LinkMessageBuilder::<LinkUnspec>::new()
            .name(veth.peer)
            .address(veth.peer_mac.0.to_vec())
            .setns_by_fd(veth.peer_namespace);
        let mut port = LinkVeth::new(veth.name, veth.peer).controller(veth.bridge).up();
        if let Some(mtu) = veth.mtu {
            (peer, port) = (peer.mtu(mtu), port.mtu(mtu));
        }
        let message = port
            .set_info_data(InfoData::Veth(InfoVeth::Peer(peer.build())))
            .build();
        self.0
            .link()
            .add(message)
            .execute()
            .await
            .map_err(Error::kernel("creating veth", veth.name))
    }

    /// Makes a link on an interface of the board, in a task's namespace; off.
    pub async fn add_lan(
        &self,
        name: &str,
        parent: u32,
        mode: LanMode,
        mac: Mac,
        namespace: RawFd,
    ) -> Result<(), Error> {
        let macvlan = |mode| {
            let link = LinkMacVlan::new(name, parent, mode);
            link.address(mac.0.to_vec()).setns_by_fd(namespace).build()
        };
        let ipvlan = |mode| LinkIpVlan::new(name, parent, mode).setns_by_fd(namespace).build();
        let message = match mode {
            LanMode::MacvlanBridge => macvlan(MacVlanMode::Bridge),
            LanMode::MacvlanPrivate => macvlan(MacVlanMode::Private),
            LanMode::MacvlanVepa => macvlan(MacVlanMode::Vepa),
            LanMode::MacvlanPassthru => {
                let link = LinkMacVlan::new(name, parent, MacVlanMode::Passthrough);
                link.setns_by_fd(namespace).build()
            }
            LanMode::IpvlanL2 => ipvlan(IpVlanMode::L2),
            LanMode::IpvlanL3 => ipvlan(IpVlanMode::L3),
            LanMode::IpvlanL3s => ipvlan(IpVlanMode::L3S),
        };
        let made = self.0.link().add(message).execute().await;
        made.map_err(Error::kernel("creating a link on the LAN", name))
    }

    /// Gives a link that is off another name.
    pub async fn rename(&self, index: u32, name: &str) -> Result<(), Error> {
        let message = LinkUnspec::new_with_index(index).name(name).build();
        self.change(message, "renaming link", index).await
    }

    /// Brings a link up, and takes it out of the removal group.
    pub async fn up(&self, index: u32) -> Result<(), Error> {
        let switch = || {
            let message = LinkUnspec::new_with_index(index).link_group(0).up().build();
            self.0.link().change(message).execute()
        };
        let mut switched = switch().await;
        for _ in 0..TRIES {
            // The kernel removes namespaces asynchronously: a removed container may still have this MAC address on the LAN.
            match &switched {
                Err(error) if is(error, libc::EADDRINUSE) => tokio::time::sleep(PAUSE).await,
                _ => break,
            }
            switched = switch().await;
        }
        switched.map_err(Error::kernel("bringing up link", index))
    }

    /// As [`Self::up`], unless the link is up already and not marked for removal.
    pub async fn ensure_up(&self, link: &Link) -> Result<(), Error> {
        match link.up && link.group == 0 {
            true => Ok(()),
            false => self.up(link.index).await,
        }
    }

    /// Attaches a link to a bridge, brings it up, and takes it out of the removal group, unless all that is so already.
    pub async fn ensure_joined(&self, port: &Link, bridge: u32) -> Result<(), Error> {
        if port.bridge == Some(bridge) && port.up && port.group == 0 {
            return Ok(());
        }
        let index = port.index;
        let message = LinkUnspec::new_with_index(index)
            .controller(bridge)
            .link_group(0)
            .up()
            .build();
        self.change(message, "adding port to bridge", index).await
    }

    pub(super) async fn change(
        &self,
        message: LinkMessage,
        doing: &'static str,
        index: u32,
    ) -> Result<(), Error> {
        let changed = self.0.link().change(message).execute().await;
        changed.map_err(Error::kernel(doing, index))
    }

    /// Configures a task's port on the board's bridge. Hairpin mode lets a task reach itself through a published port. Isolated ports
    /// do not reach each other.
    pub async fn guard_port(&self, index: u32, isolated: bool) -> Result<(), Error> {
        let message = LinkBridgePort::new(index)
            .hairpin(true)
            .isolated(isolated)
            .build();
        self.set_port(message, index).await
    }

    pub(super) async fn set_port(&self, message: LinkMessage, index: u32) -> Result<(), Error> {
        self.0
            .link()
            .set_port(message)
            .execute()
            .await
            .map_err(Error::kernel("setting options of the bridge's port", index))
    }

    /// Gives a link its hardware address.
    pub async fn set_mac(&self, index: u32, mac: Mac) -> Result<(), Error> {
        let message = LinkUnspec::new_with_index(index).address(mac.0.to_vec()).build();
        self.change(message, "setting address of link", index).await
    }

    /// Removes a link, if it exists.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        let Some(link) = self.find(name).await? else {
            return Ok(());
        };
        allow(self.0.link().del(link.index).execute().await, libc::ENODEV)
            .map_err(Error::kernel("removing link", name))
    }

    /// Removes several links by one request: the kernel waits for all its cores once for each, which is 30 ms a time. Those
    /// that are not there are fine.
    pub async fn remove_all(&self, names: &HashSet<String>) -> Result<(), Error> {
        if let (true, Some(name)) = (names.len() < 2, names.iter().next()) {
            return self.remove(name).await;
        }
        let mut found = false;
        for name in names {
            let Some(link) = self.find(name).await? else {
                continue;
            };
            let message = LinkUnspec::new_with_index(link.index).link_group(GOING).build();
            allow(self.0.link().change(message).execute().await, libc::ENODEV)
                .map_err(Error::kernel("grouping link", link.name))?;
            found = true;
        }
        if found {
            let group = LinkMessageBuilder::<LinkUnspec>::new().link_group(GOING).build();
            allow(
                self.0.link().del_with_message(group).execute().await,
                libc::ENODEV,
            )
            .map_err(Error::kernel("removing", "links"))?;
        }
        Ok(())
    }

    /// The IPv4 addresses of a link, with the lengths of their prefixes in bits.
    pub async fn addresses(&self, index: u32) -> Result<Vec<(Ipv4Addr, u8)>, Error> {
        let messages = self.address_messages(index).await?;
        let found = messages.iter();
        Ok(found
            .filter_map(|message| Some((ipv4(message)?, message.header.prefix_len)))
            .collect())
    }

    /// The IPv4 addresses and prefix lengths of all links, by link index. The kernel dumps all addresses even for one link, so call
    /// this once when several are needed.
    pub async fn all_addresses(&self) -> Result<Addresses, Error> {
        let found = self.0.address().get().execute();
        let found: Vec<AddressMessage> = found
            .try_collect()
            .await
            .map_err(Error::kernel("listing", "addresses"))?;
        let mut addresses = Addresses::new();
        for message in &found {
            if let Some(address) = ipv4(message) {
                let of_link = addresses.entry(message.header.index).or_default();
                of_link.push((address, message.header.prefix_len));
            }
        }
        Ok(addresses)
    }

    /// The IPv6 addresses of all links.
    pub async fn all_addresses6(&self) -> Result<Vec<Ipv6Addr>, Error> {
        let found = self.0.address().get().execute();
        let found: Vec<AddressMessage> = found
            .try_collect()
            .await
            .map_err(Error::kernel("listing", "addresses"))?;
        Ok(found.iter().filter_map(ipv6).collect())
    }

    /// Makes `address` the only IPv4 address of a link.
    pub async fn set_address(&self, index: u32, address: Ipv4Addr, prefix: u8) -> Result<(), Error> {
        if !self.remove_addresses(index, Some((address, prefix))).await? {
            self.add_address(index, address, prefix).await?;
        }
        Ok(())
    }

    /// Gives a link an IPv4 address beside those that it has.
    pub async fn add_address(&self, index: u32, address: Ipv4Addr, prefix: u8) -> Result<(), Error> {
        let added = self.0.address().add(index, IpAddr::V4(address), prefix);
        allow(added.execute().await, libc::EEXIST).map_err(Error::kernel("adding address", address))
    }

    /// Makes `address` the only address of a link in a subnet. Addresses with other prefixes stay.
    pub async fn replace_address(&self, index: u32, address: Ipv4Addr, subnet: Subnet) -> Result<(), Error> {
        for message in self.address_messages(index).await? {
            let is_outdated =
                |found| found != address && Subnet::around(found, message.header.prefix_len) == subnet;
            if ipv4(&message).is_some_and(is_outdated) {
                allow(self.0.address().del(message).execute().await, libc::EADDRNOTAVAIL)
                    .map_err(Error::kernel("removing an address of link", index))?;
            }
        }
        self.add_address(index, address, subnet.prefix()).await
    }

    /// Removes all IPv4 addresses of a link but one. True if the link has that one.
    pub async fn remove_addresses(&self, index: u32, but: Option<(Ipv4Addr, u8)>) -> Result<bool, Error> {
        let mut there = false;
        for message in self.address_messages(index).await? {
            match ipv4(&message) {
                Some(found) if but == Some((found, message.header.prefix_len)) => there = true,
                Some(_) => allow(self.0.address().del(message).execute().await, libc::EADDRNOTAVAIL)
                    .map_err(Error::kernel("removing an address of link", index))?,
                None => {}
            }
        }
        Ok(there)
    }

    /// Makes `address` the only IPv6 address of a link, but for what the kernel gives it by itself.
    pub async fn set_address6(&self, index: u32, address: Ipv6Addr, prefix: u8) -> Result<(), Error> {
        let mut there = false;
        for message in self.address_messages(index).await? {
            match ipv6(&message) {
                Some(found) if found == address && message.header.prefix_len == prefix => there = true,
                Some(found) if !found.is_unicast_link_local() => {
                    allow(self.0.address().del(message).execute().await, libc::EADDRNOTAVAIL)
                        .map_err(Error::kernel("removing an address of link", index))?;
                }
                _ => {}
            }
        }
        if !there {
            self.add_address6(index, address, prefix).await?;
        }
        Ok(())
    }

    /// Gives a link an IPv6 address beside those that it has.
    pub async fn add_address6(&self, index: u32, address: Ipv6Addr, prefix: u8) -> Result<(), Error> {
        let mut added = self.0.address().add(index, IpAddr::V6(address), prefix);
        // The address is unique, so skip duplicate address detection.
        added.message_mut().header.flags |= AddressHeaderFlags::Nodad;
        allow(added.execute().await, libc::EEXIST).map_err(Error::kernel("adding address", address))
    }

    async fn address_messages(&self, index: u32) -> Result<Vec<AddressMessage>, Error> {
        let found = self.0.address().get().set_link_index_filter(index).execute();
        found
            .try_collect()
            .await
            .map_err(Error::kernel("listing addresses of link", index))
    }
}

/// An [`Error::Kernel`] for a failure that we detected ourselves.
pub(super) fn refused(doing: &'static str, what: &str, reason: &str) -> Error {
    Error::kernel(doing, what)(reason)
}

pub(super) fn is(error: &rtnetlink::Error, errno: i32) -> bool {
    matches!(error, rtnetlink::Error::NetlinkError(message) if message.raw_code() == -errno)
}

pub(super) fn allow(result: Result<(), rtnetlink::Error>, errno: i32) -> Result<(), rtnetlink::Error> {
    result.or_else(|error| if is(&error, errno) { Ok(()) } else { Err(error) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_connection_that_has_ended_is_opened_again() {
        let mut links = Links::open().unwrap();
        links.1.abort();
        while !links.1.is_finished() {
            tokio::task::yield_now().await;
        }
        assert!(links.find("lo").await.is_err());
        links.reopen_if_ended().unwrap();
        assert!(links.find("lo").await.unwrap().is_some());
        assert_eq!(links.find("not-there").await, Ok(None));
    }
}
