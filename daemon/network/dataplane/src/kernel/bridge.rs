//! The board's bridge and the switches of the kernel that it needs.

use std::path::PathBuf;

use netstate::{BridgeSubnet, Mac};

use super::{Link, Links, links::refused};
use crate::Error;

const FORWARDING: &str = "/proc/sys/net/ipv4/ip_forward";
/// Switches of each link; not there without IPv6.
const IPV6: &str = "/proc/sys/net/ipv6/conf";

/// Makes the bridge of the board's own subnet, or what is missing of it. Returns its number.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed, or if the name is that of another kind of link.
pub async fn ensure(board: &Links, name: &str, subnet: BridgeSubnet) -> Result<u32, Error> {
    let link = ensure_link(board, name, Mac::of(subnet.gateway())).await?;
    board
        .set_address(link.index, subnet.gateway(), subnet.prefix())
        .await?;
    allow_loopback(name).await?;
    answer_for_other_boards(name).await?;
    Ok(link.index)
}

/// Turns proxy ARP on, without its random delay: containers take those of other boards for neighbours on the bridge.
async fn answer_for_other_boards(name: &str) -> Result<(), Error> {
    let ipv4 = PathBuf::from("/proc/sys/net/ipv4");
    write(ipv4.join("neigh").join(name).join("proxy_delay"), "0").await?;
    write(ipv4.join("conf").join(name).join("proxy_arp"), "1").await
}

/// Makes a bridge with its hardware address, or what is missing of it.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed, or if the name is that of another kind of link.
pub(super) async fn ensure_link(board: &Links, name: &str, mac: Mac) -> Result<Link, Error> {
    board.add_bridge(name, mac).await?;
    let link = board
        .find(name)
        .await?
        .ok_or_else(|| refused("creating bridge", name, "the new link is missing"))?;
    if !link.is_bridge {
        let reason = "there is a link of that name which is no bridge";
        return Err(refused("creating bridge", name, reason));
    }
    if link.mac != Some(mac) {
        board.set_mac(link.index, mac).await?;
    }
    // A daemon that was killed may have been about to remove it.
    board.ensure_up(&link).await?;
    Ok(link)
}

/// Lets the board's own 127.0.0.1 be translated to addresses behind a bridge.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses.
pub(super) async fn allow_loopback(name: &str) -> Result<(), Error> {
    let switch = PathBuf::from("/proc/sys/net/ipv4/conf")
        .join(name)
        .join("route_localnet");
    write(switch, "1").await
}

/// Lets a bridge know IPv6 neighbours, also on a board whose owner switched IPv6 off.
///
/// # Errors
/// [`Error::Kernel`] if the kernel has no IPv6.
pub async fn allow_ipv6(name: &str) -> Result<(), Error> {
    write(PathBuf::from(IPV6).join(name).join("disable_ipv6"), "0").await
}

/// Keeps a new port from getting a link-local address, which it has no use for. Each new address of the board makes the daemon check the LAN.
pub(super) async fn without_addresses(port: &str) {
    // A kernel without IPv6 has no such switch.
    let _ = write(PathBuf::from(IPV6).join(port).join("addr_gen_mode"), "1").await;
}

/// True if the kernel has IPv6: it may be started without (`ipv6.disable=1`).
pub async fn has_ipv6() -> bool {
    tokio::fs::try_exists(IPV6).await.unwrap_or(false)
}

/// True if the board forwards packets between its links.
///
/// # Errors
/// [`Error::Kernel`] if the kernel does not say.
pub async fn forwarding() -> Result<bool, Error> {
    let text = tokio::fs::read_to_string(FORWARDING)
        .await
        .map_err(Error::kernel("reading", FORWARDING))?;
    Ok(text.trim() != "0")
}

/// Switches the forwarding of the board.
///
/// # Errors
/// [`Error::Kernel`] if the kernel refuses.
pub async fn set_forwarding(on: bool) -> Result<(), Error> {
    write(PathBuf::from(FORWARDING), if on { "1" } else { "0" }).await
}

async fn write(path: PathBuf, value: &str) -> Result<(), Error> {
    tokio::fs::write(&path, value)
        .await
        .map_err(Error::kernel("writing", path.display()))
}
