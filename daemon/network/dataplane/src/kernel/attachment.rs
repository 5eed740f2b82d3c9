//! One task's links to the board's bridges, and its default route.

use std::{
    collections::{BTreeMap, HashSet},
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use netstate::{
    BridgeSubnet, Mac,
    desired::{Attachment, LinkNames, LocalEndpoint, address_of_bridge_link, bridge_link_name},
    mesh_ipv6::{twin, twin_prefix},
    overlay::{OverlayLinks, endpoint_link_name, endpoint_of_link},
    recover::Found,
    rules::PolicyRoutes,
};

use super::{
    Link, Links, bridge, lan_links,
    links::{Veth, refused},
    namespace::Namespace,
    routes::Family,
};
use crate::Error;

/// The loopback link is the first in every namespace.
const LOOPBACK: u32 = 1;

/// The links that a task is to have.
pub struct DesiredLinks<'a> {
    /// Its namespace's place.
    pub netns: &'a Path,
    /// Its addresses and endpoints.
    pub attachment: &'a Attachment,
    /// The number of the board's bridge.
    pub bridge: u32,
    /// The subnet behind it.
    pub subnet: BridgeSubnet,
    /// The networks that there are, by number. Endpoints in others wait for theirs.
    pub overlays_on_board: &'a BTreeMap<u32, OverlayLinks>,
}

/// Makes namespace, veth pairs, addresses and route, or what is missing of them. Addresses and a default route that a container has made itself, as
/// those with a VPN do, stay.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed; what was made before stays.
pub async fn ensure(board: &Links, desired_links: &DesiredLinks<'_>) -> Result<(), Error> {
    let task = Namespace::open(desired_links.netns).await?;
    task.links.up(LOOPBACK).await?;
    let (attachment, subnet) = (desired_links.attachment, desired_links.subnet);
    let pair = Pair {
        port: bridge_link_name(attachment.address),
        inside: attachment.links.bridge.clone(),
        bridge: desired_links.bridge,
        address: attachment.address,
        prefix: subnet.prefix(),
        mac: attachment.mac.unwrap_or(Mac::of(attachment.address)),
        mtu: None,
    };
    let (port, inside) = ensure_link_pair(board, &task, &pair).await?;
    if let Some((address, range)) = attachment.second_address.zip(subnet.cluster_range()) {
        // The longer prefix makes it the source address towards the containers of all boards.
        task.links.replace_address(inside.index, address, range).await?;
    }
    board.guard_port(port.index, attachment.is_isolated()).await?;
    if !attachment.local_endpoints.is_empty() {
        let ipv6 = attachment
            .local_endpoints
            .iter()
            .filter_map(|local_endpoint| desired_links.overlays_on_board.get(&local_endpoint.vni))
            .any(|overlay_links| overlay_links.dual_stack.is_some());
        let bridge = attachment.links.bridge.clone();
        nftables::netns::inside(desired_links.netns, move || set_sysctls(&bridge, ipv6)).await?;
    }
    for (local_endpoint, name) in attachment.named_endpoints() {
        if let Some(overlay_links) = desired_links.overlays_on_board.get(&local_endpoint.vni) {
            ensure_endpoint(board, &task, name.to_owned(), local_endpoint, overlay_links).await?;
        }
    }
    let by_lan = lan_links::ensure(board, &task, attachment).await?;
    let found = task.links.default_gateways().await?;
    if !found.iter().all(|gateway| is_ours(*gateway, attachment, subnet)) {
        return Ok(());
    }
    match by_lan {
        Some((Some(link), gateway)) => task.links.set_default_route(link, gateway).await,
        // The route returns with the interface. Meanwhile the container must not use another route to the outside.
        Some((None, _)) => Ok(()),
        None if attachment.internal_only => task.links.remove_default_route().await,
        None => task.links.set_default_route(inside.index, subnet.gateway()).await,
    }
}

/// True if a task's default route is one that was made here, by its gateway.
fn is_ours(gateway: Option<Ipv4Addr>, attachment: &Attachment, subnet: BridgeSubnet) -> bool {
    let by_lan = |gateway| attachment.lans.iter().any(|lan| lan.gateway == Some(gateway));
    gateway.is_some_and(|gateway| gateway == subnet.gateway() || by_lan(gateway))
}

/// Makes a task's link into one network of the cluster, or what is missing of it. `inside` is its name in the task's namespace.
async fn ensure_endpoint(
    board: &Links,
    task: &Namespace,
    inside: String,
    local_endpoint: &LocalEndpoint,
    overlay_links: &OverlayLinks,
) -> Result<(), Error> {
    let pair = Pair {
        port: endpoint_link_name(local_endpoint.vni, local_endpoint.address),
        inside,
        bridge: overlay_links.bridge,
        address: local_endpoint.address,
        prefix: local_endpoint.prefix,
        mac: Mac::of(local_endpoint.address),
        mtu: Some(overlay_links.mtu),
    };
    let (port, inside) = ensure_link_pair(board, task, &pair).await?;
    board.guard_endpoint(port.index).await?;
    if let Some(both) = overlay_links.dual_stack {
        let address = both.ipv6_of(local_endpoint.address);
        task.links
            .add_address6(inside.index, address, both.prefix())
            .await?;
    }
    if overlay_links.has_twins {
        let (address, prefix) = (twin(local_endpoint.address), twin_prefix(local_endpoint.prefix));
        // A container may have disabled IPv6.
        if let Err(error) = task.links.add_address6(inside.index, address, prefix).await {
            tracing::debug!(%error, "a task's published ports don't answer by IPv6");
        }
    }
    Ok(())
}

/// Makes the policy routes of a task's answers.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed, or if a link is not there.
pub async fn set_policy_routes(netns: &Path, policy_routes: &PolicyRoutes) -> Result<(), Error> {
    Namespace::open(netns)
        .await?
        .links
        .set_policy_routes(Family::Ipv4, policy_routes)
        .await
}

/// Makes the policy routes of a task's answers to IPv6 clients. Errors are only logged: a container may have disabled IPv6.
pub async fn set_twin_routes(netns: &Path, twin_routes: &PolicyRoutes) {
    // Without a default route, the kernel's own answers, such as the reset of a closed port, need the mark of the packet that they answer.
    let reflect = || {
        let switch = "/proc/sys/net/ipv6/fwmark_reflect";
        std::fs::write(switch, "1").map_err(Error::kernel("writing", switch))?;
        Links::open()
    };
    let set = async {
        let links = nftables::netns::inside(netns, reflect).await?;
        links.set_policy_routes(Family::Twins, twin_routes).await
    };
    if let Err(error) = set.await {
        tracing::debug!(%error, "a task's published ports don't answer by IPv6");
    }
}

/// Sets the sysctls of the calling thread's namespace: connections that arrive on another link than the default route's are answered,
/// and carry their mark from the first packet. IPv6 links get their addresses from here, without duplicate address detection or router
/// advertisements.
fn set_sysctls(bridge_link: &str, ipv6: bool) -> Result<(), Error> {
    let of_bridge_link = format!("ipv4/conf/{bridge_link}/rp_filter");
    let ipv4 = [
        ("ipv4/conf/all/rp_filter", "0"),
        ("ipv4/conf/default/rp_filter", "0"),
        (of_bridge_link.as_str(), "0"),
        ("ipv4/tcp_fwmark_accept", "1"),
    ];
    // Before the links are made, which take them over.
    let ipv6 = [
        ("ipv6/conf/default/disable_ipv6", "0"),
        ("ipv6/conf/default/accept_dad", "0"),
        ("ipv6/conf/default/accept_ra", "0"),
    ]
    .into_iter()
    .filter(|_| ipv6);
    for (switch, value) in ipv4.into_iter().chain(ipv6) {
        let path = Path::new("/proc/sys/net").join(switch);
        std::fs::write(&path, value).map_err(Error::kernel("writing", path.display()))?;
    }
    super::conntrack::keep_half_closed();
    Ok(())
}

/// A veth pair as it is to be.
struct Pair {
    port: String,
    inside: String,
    bridge: u32,
    address: Ipv4Addr,
    prefix: u8,
    mac: Mac,
    mtu: Option<u32>,
}

/// Makes a pair and its inner end's address, or what is missing of them.
async fn ensure_link_pair(board: &Links, task: &Namespace, pair: &Pair) -> Result<(Link, Link), Error> {
    let (port, inside) = ensure_pair(board, task, pair).await?;
    board.ensure_joined(&port, pair.bridge).await?;
    if let Some(mtu) = pair.mtu {
        board.ensure_mtu(&port, mtu).await?;
        task.links.ensure_mtu(&inside, mtu).await?;
    }
    if inside.mac != Some(pair.mac) {
        task.links.set_mac(inside.index, pair.mac).await?;
    }
    if !inside.up {
        task.links.up(inside.index).await?;
    }
    task.links
        .add_address(inside.index, pair.address, pair.prefix)
        .await?;
    Ok((port, inside))
}

/// All that is to be removed of one task.
#[derive(Clone)]
pub struct Leftovers {
    /// The place where its namespace is mounted.
    pub netns: PathBuf,
    /// The board's ends of its veth pairs, as far as they are known.
    pub ports: Vec<String>,
}

impl Leftovers {
    /// All that an attachment consists of.
    pub fn of(netns: PathBuf, attachment: &Attachment) -> Self {
        let ports = std::iter::once(bridge_link_name(attachment.address)).chain(attachment.endpoint_links());
        Leftovers {
            netns,
            ports: ports.collect(),
        }
    }
}

/// Removes everything of these tasks and goes on after errors; the answers are in the same order. Nothing there is fine.
pub async fn remove(board: &Links, leftovers: Vec<Leftovers>) -> Vec<Vec<Error>> {
    if leftovers.is_empty() {
        return Vec::new();
    }
    // Don't wait for the namespaces to go: processes may hold them, and the addresses must be free on return.
    let ports: HashSet<String> = leftovers
        .iter()
        .flat_map(|one| one.ports.iter().cloned())
        .collect();
    let unlinked = board.remove_all(&ports).await.err();
    let count = leftovers.len();
    let unmount = move || {
        leftovers
            .iter()
            .map(|one| nftables::netns::remove(&one.netns).err().map(Error::from))
            .collect()
    };
    let unmounted: Vec<Option<Error>> = tokio::task::spawn_blocking(unmount)
        .await
        .unwrap_or_else(|error| vec![Some(Error::kernel("waiting for", "a thread")(error)); count]);
    unmounted
        .into_iter()
        .map(|error| unlinked.clone().into_iter().chain(error).collect())
        .collect()
}

/// Finds the addresses in a task's namespace, for a daemon that lost its saved state.
///
/// # Errors
/// [`Error::Kernel`] if the namespace cannot be entered.
pub async fn found(board: &Links, netns: &Path) -> Result<Option<Found>, Error> {
    let task = Namespace::open(netns).await?;
    let ports = board.all().await?;
    let (mut bridge, mut local_endpoints, mut endpoints) = (None, Vec::new(), Vec::new());
    for link in task.links.all().await? {
        // Link indexes are per namespace, so the peer must refer back to this link's index too.
        let is_peer = |port: &&Link| Some(port.index) == link.peer && port.peer == Some(link.index);
        let Some(port) = ports.iter().find(is_peer) else {
            continue;
        };
        let addresses = task.links.addresses(link.index).await?;
        let prefix_of = |address| Some(addresses.iter().find(|(found, _)| *found == address)?.1);
        if let Some(address) =
            address_of_bridge_link(&port.name).filter(|address| prefix_of(*address).is_some())
        {
            bridge = Some((address, link.name));
        } else if let Some((vni, address)) = endpoint_of_link(&port.name)
            && let Some(prefix) = prefix_of(address)
        {
            local_endpoints.push(LocalEndpoint { vni, address, prefix });
            endpoints.push(link.name);
        }
    }
    let Some((address, bridge)) = bridge else {
        return Ok(None);
    };
    let internal_only = !local_endpoints.is_empty() && task.links.default_gateways().await?.is_empty();
    Ok(Some(Found {
        address,
        local_endpoints,
        internal_only,
        links: LinkNames {
            bridge,
            endpoints,
            lans: Vec::new(),
            are_provisional: false,
        },
    }))
}

/// Both ends of the pair, made anew unless they are there and belong together.
async fn ensure_pair(board: &Links, task: &Namespace, pair: &Pair) -> Result<(Link, Link), Error> {
    if let Some(ends) = ends(board, task, pair).await? {
        return Ok(ends);
    }
    board.remove(&pair.port).await?;
    task.links.remove(&pair.inside).await?;
    let veth = Veth {
        name: &pair.port,
        bridge: pair.bridge,
        peer: &pair.inside,
        peer_mac: pair.mac,
        peer_namespace: task.fd(),
        mtu: pair.mtu,
    };
    board.add_veth(&veth).await?;
    // The port has no carrier yet, and so no address.
    bridge::without_addresses(&pair.port).await;
    ends(board, task, pair)
        .await?
        .ok_or_else(|| refused("creating veth", &pair.port, "the new veth pair is missing"))
}

async fn ends(board: &Links, task: &Namespace, pair: &Pair) -> Result<Option<(Link, Link)>, Error> {
    let (Some(port), Some(inside)) = (
        board.find(&pair.port).await?,
        task.links.find(&pair.inside).await?,
    ) else {
        return Ok(None);
    };
    let paired = port.peer == Some(inside.index) && inside.peer == Some(port.index);
    Ok(paired.then_some((port, inside)))
}
