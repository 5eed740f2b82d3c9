//! This board's addresses: all of them, and the one that it advertises.
//!
//! They can change at any moment, through DHCP or when Wi-Fi takes over from a cable. The kernel reports changes immediately.

use crate::config::{Advertise, Config};
use crate::node::set;
use crate::statedir::SavedMembership;
use dataplane::Changes;
use manager::Callers;
use model::Subnet;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::{InterfaceFlags, if_nametoindex};
use pki::Identity;
use sources::{Kind, SourceUrl};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The polling interval, in case the kernel reports no change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// Changes come in bursts: an address is removed, another is added, then the routes follow.
const BATCH_DELAY: Duration = Duration::from_millis(50);
/// The number of other boards sampled to choose the advertised address.
const SAMPLE: usize = 32;
/// An address that only the default route leads to (RFC 5737). Nothing is sent there.
const ELSEWHERE: IpAddr = IpAddr::V4(Ipv4Addr::new(203, 0, 113, 1));

/// This board's own addresses.
#[derive(Clone)]
pub struct LocalAddresses {
    /// All addresses, reachable or not.
    pub held: watch::Receiver<Arc<BTreeSet<IpAddr>>>,
    /// The addresses at which other boards may reach this one.
    pub reached: watch::Receiver<Vec<IpAddr>>,
    /// The advertised address.
    pub address: watch::Receiver<SocketAddr>,
    /// The listen address from the settings. While the board lacks it, this is unspecified, which stands for the source address.
    pub listen: watch::Receiver<SocketAddr>,
    /// The subnet of the advertised address, if that is on a cable.
    pub wired_subnet: watch::Receiver<Option<Subnet>>,
}

/// Other boards, whose addresses determine which source address this board uses.
pub struct Others {
    /// The membership, with the managers' last addresses.
    pub membership: watch::Receiver<SavedMembership>,
    /// The identity of this node.
    pub identity: watch::Receiver<Arc<Identity>>,
    /// Members that have called.
    pub callers: Arc<Callers>,
}

/// Keeps this board's own addresses up to date.
pub struct Watcher {
    /// The address to listen at by the settings.
    wanted: SocketAddr,
    advertise: Option<Advertise>,
    /// See [`landmarks`].
    landmarks: Vec<IpAddr>,
    held: watch::Sender<Arc<BTreeSet<IpAddr>>>,
    reached: watch::Sender<Vec<IpAddr>>,
    address: watch::Sender<SocketAddr>,
    listen: watch::Sender<SocketAddr>,
    wired_subnet: watch::Sender<Option<Subnet>>,
}

impl Watcher {
    /// Reads the current addresses.
    pub fn new(config: &Config) -> Self {
        let links = read();
        let reached = reached(&links, config.advertise.as_ref());
        let listen = reached_at(config.listen, &links);
        let landmarks = landmarks(&config.discovery);
        let address = address(
            listen,
            &reached,
            &sources_towards(landmarks.iter().copied(), listen.port()),
            None,
        );
        Self {
            wanted: config.listen,
            advertise: config.advertise.clone(),
            landmarks,
            held: watch::Sender::new(Arc::new(held(&links))),
            reached: watch::Sender::new(reached),
            address: watch::Sender::new(address),
            listen: watch::Sender::new(listen),
            wired_subnet: watch::Sender::new(wired_subnet(&links, address.ip())),
        }
    }

    /// The addresses, to read and to follow.
    pub fn addresses(&self) -> LocalAddresses {
        LocalAddresses {
            held: self.held.subscribe(),
            reached: self.reached.subscribe(),
            address: self.address.subscribe(),
            listen: self.listen.subscribe(),
            wired_subnet: self.wired_subnet.subscribe(),
        }
    }

    /// Reads the addresses whenever the kernel says that something has changed, until shutdown.
    pub async fn follow(self, mut others: Others, shutdown: CancellationToken) {
        let mut changes = None;
        loop {
            if changes.is_none() {
                changes = Changes::follow()
                    .inspect_err(|error| tracing::warn!(%error, "subscribing to address changes failed: polling every 10 seconds instead"))
                    .ok();
            }
            self.look(&mut others);
            let changed = async {
                match &mut changes {
                    Some(changes) => changes.next().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = shutdown.cancelled() => return,
                watched = changed => {
                    tokio::time::sleep(BATCH_DELAY).await;
                    if !watched {
                        changes = None;
                    }
                }
                Ok(()) = others.membership.changed() => {}
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
            }
        }
    }

    fn look(&self, others: &mut Others) {
        let links = read();
        let reached = reached(&links, self.advertise.as_ref());
        let me = others.identity.borrow().node_id().to_owned();
        let managers = others.membership.borrow_and_update().managers.clone();
        let (own, managers): (Vec<_>, Vec<_>) = managers.into_iter().partition(|(id, _)| *id == me);
        let managers = managers.into_iter().map(|(_, address)| address.ip());
        let callers = others.callers.addresses().into_iter();
        let mut towards = sources_towards(callers.chain(managers), self.wanted.port());
        // A leader also calls itself.
        towards.retain(|source| !source.is_loopback());
        if towards.is_empty() {
            towards = sources_towards(self.landmarks.iter().copied(), self.wanted.port());
        }
        let known = own.first().map(|(_, address)| address.ip());
        let known = known.unwrap_or_else(|| self.address.borrow().ip());
        let listen = reached_at(self.wanted, &links);
        let address = address(listen, &reached, &towards, Some(known));
        // Set these first: a new address starts a new session, which reports them to the leader.
        set(&self.listen, listen);
        set(&self.wired_subnet, wired_subnet(&links, address.ip()));
        if set(&self.address, address) {
            tracing::info!(%address, "this board's advertised address changed");
        }
        set(&self.reached, reached);
        set(&self.held, Arc::new(held(&links)));
    }
}

/// The source addresses of connections to a sample of `others`.
fn sources_towards(others: impl Iterator<Item = IpAddr>, port: u16) -> Vec<IpAddr> {
    let sample = others.take(SAMPLE);
    sample
        .filter_map(|other| calls_from(SocketAddr::new(other, port)))
        .collect()
}

/// Destinations that stand for other boards while none is known, so that a board with several interfaces registers an address that works
/// across routers: the servers of its stores, or the default route if they only have names.
fn landmarks(urls: &[SourceUrl]) -> Vec<IpAddr> {
    let servers = urls.iter().flat_map(|url| match &url.kind {
        Kind::Etcd(store) | Kind::Consul(store) | Kind::ZooKeeper(store) => store.endpoints.as_slice(),
        _ => &[],
    });
    let landmark = |host: &str| {
        host.parse::<IpAddr>()
            .ok()
            .filter(|ip| !ip.is_loopback())
            .unwrap_or(ELSEWHERE)
    };
    servers.map(|server| landmark(&server.host)).collect()
}

/// An address of one of the board's links.
struct Held {
    link: String,
    address: IpAddr,
    /// The LAN that it is in, if it is an IPv4 address.
    lan: Option<Subnet>,
    /// True if the link is up and has a carrier.
    runs: bool,
    /// False of tunnels and of loopback.
    broadcasts: bool,
}

impl Held {
    fn has_in_lan(&self, address: IpAddr) -> bool {
        match (self.lan, address) {
            (Some(lan), IpAddr::V4(address)) => lan.contains(address),
            _ => false,
        }
    }
}

fn read() -> Vec<Held> {
    let all =
        getifaddrs().inspect_err(|error| tracing::warn!(%error, "reading the board's addresses failed"));
    let held = |link: nix::ifaddrs::InterfaceAddress| {
        let address = link.address?;
        let ipv4 = address.as_sockaddr_in().map(|v4| v4.ip());
        let mask = link.netmask.and_then(|mask| Some(mask.as_sockaddr_in()?.ip()));
        let prefix = |mask: Ipv4Addr| u8::try_from(mask.to_bits().count_ones()).unwrap_or(32);
        Some(Held {
            address: match ipv4 {
                Some(ipv4) => ipv4.into(),
                None => address.as_sockaddr_in6()?.ip().into(),
            },
            lan: ipv4
                .zip(mask)
                .map(|(ipv4, mask)| Subnet::around(ipv4, prefix(mask))),
            runs: link
                .flags
                .contains(InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING),
            broadcasts: link.flags.contains(InterfaceFlags::IFF_BROADCAST),
            link: link.interface_name,
        })
    };
    all.into_iter().flatten().filter_map(held).collect()
}

/// True if a name is an alternative name of a link, such as `end0` of `eth0`.
fn is_other_name(name: &str, link: &str) -> bool {
    if_nametoindex(name).is_ok_and(|index| if_nametoindex(link) == Ok(index))
}

fn held(links: &[Held]) -> BTreeSet<IpAddr> {
    links.iter().map(|held| held.address).collect()
}

/// The subnet of an address of this board, unless its link is a radio or a tunnel, which may lose all packets for seconds.
fn wired_subnet(links: &[Held], address: IpAddr) -> Option<Subnet> {
    let held = links.iter().find(|held| held.address == address)?;
    // A radio's link may be renamed, and a tap device of a VPN broadcasts like Ethernet.
    let has = |file: &str| Path::new("/sys/class/net").join(&held.link).join(file).exists();
    let is_radio = held.link.starts_with("wl") || held.link.starts_with("ww") || has("phy80211");
    held.lan
        .filter(|_| held.broadcasts && !is_radio && !has("tun_flags"))
}

/// Addresses to be found by, the likeliest first: those of the interface or address in the settings, else all that are
/// neither loopback nor of a bridge of ours.
pub fn own(advertise: Option<&Advertise>) -> Vec<IpAddr> {
    reached(&read(), advertise)
}

/// The addresses of one interface.
pub fn of_interface(name: &str) -> Vec<IpAddr> {
    let mut links = read();
    links.retain(|held| held.link == name);
    reached(&links, None)
}

/// The addresses at which other boards may reach this one. An interface without a carrier only counts if no other has one, even if the
/// settings name it: being found at an unwanted address is better than not being found.
fn reached(links: &[Held], advertise: Option<&Advertise>) -> Vec<IpAddr> {
    let named = |held: &Held| match advertise {
        Some(Advertise::Interface(name)) => held.link == *name || is_other_name(name, &held.link),
        Some(Advertise::Address(address)) => held.address == *address,
        None => false,
    };
    // The address may be the router's, which forwards to the board. An address in the board's own LAN is unreachable while the board
    // lacks it.
    if let Some(Advertise::Address(address)) = advertise
        && !links.iter().any(|held| held.has_in_lan(*address))
    {
        return vec![*address];
    }
    let usable = links.iter().filter(|held| {
        let ours = held.link.starts_with("bramble") || held.link.starts_with("veth");
        !ours && is_reachable(&held.address)
    });
    let rank = |held: &Held| (!held.runs, !named(held));
    let mut ranked: BTreeMap<_, Vec<IpAddr>> = BTreeMap::new();
    for held in usable {
        ranked.entry(rank(held)).or_default().push(held.address);
    }
    let mut found = ranked.into_values().next().unwrap_or_default();
    found.sort();
    found
}

/// Others can't reach loopback, and IPv6 link-local addresses mean nothing without an interface.
fn is_reachable(address: &IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => !v4.is_loopback() && !v4.is_unspecified(),
        IpAddr::V6(v6) => !v6.is_loopback() && !v6.is_unspecified() && !v6.is_unicast_link_local(),
    }
}

/// The listen address to advertise: the configured one while it is reachable, otherwise an unspecified one. The board is then known by
/// its source address, which overlay networks need, but still only listens where its settings say.
fn reached_at(wanted: SocketAddr, links: &[Held]) -> SocketAddr {
    if links.iter().any(|held| held.runs && held.address == wanted.ip()) {
        return wanted;
    }
    SocketAddr::new(unspecified(wanted), wanted.port())
}

/// The unspecified address of the same family.
fn unspecified(address: SocketAddr) -> IpAddr {
    match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    }
}

/// The addresses at which a board reaches itself, whatever becomes of its network.
pub(crate) fn itself(listen: SocketAddr) -> Vec<SocketAddr> {
    let loopback = SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port()));
    let all = [loopback, listen].into_iter();
    all.filter(|address| !address.ip().is_unspecified()).collect()
}

/// The address to advertise to the cluster.
fn address(listen: SocketAddr, reached: &[IpAddr], towards: &[IpAddr], known: Option<IpAddr>) -> SocketAddr {
    if !listen.ip().is_unspecified() {
        return listen;
    }
    let ip = choose(reached, towards, known).or(known);
    SocketAddr::new(ip.unwrap_or(listen.ip()), listen.port())
}

/// Chooses the source address that this board uses towards other boards (`towards`), as that is the one they see. Prefers the already
/// known address, then the one that most boards see.
fn choose(reached: &[IpAddr], towards: &[IpAddr], known: Option<IpAddr>) -> Option<IpAddr> {
    let seen = |address: &IpAddr| towards.iter().filter(|one| *one == address).count();
    let any = reached.iter().any(|address| seen(address) > 0);
    let fit = || {
        reached
            .iter()
            .copied()
            .filter(|address| !any || seen(address) > 0)
    };
    let known = known.filter(|known| fit().any(|address| address == *known));
    // The first of equals.
    known.or_else(|| fit().rev().max_by_key(seen))
}

/// The source address for connections to `other`; `None` if there is no route. Sends nothing.
pub fn calls_from(other: SocketAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind((unspecified(other), 0)).ok()?;
    socket.connect(other).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests;
