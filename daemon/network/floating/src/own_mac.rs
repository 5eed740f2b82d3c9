//! Gives the floating address the cluster's MAC address on a wired link, for routers that forward ports to a device.
//!
//! The packet filter rewrites the frames. A macvlan link would send its replies by the board's own link and MAC address, need changed
//! settings for ARP on that link, and rule out networks of the driver `ipvlan`.

use crate::{Link, Mac};
use std::net::Ipv4Addr;

const TABLE: &str = "netdev bramble_floating";
/// The vendor prefixes of VMware, Hyper-V and VirtualBox, which by default drop the frames of a second MAC address.
const FILTERING: [[u8; 3]; 5] = [
    [0x00, 0x05, 0x69],
    [0x00, 0x0c, 0x29],
    [0x00, 0x50, 0x56],
    [0x00, 0x15, 0x5d],
    [0x08, 0x00, 0x27],
];

/// True if the link carries a second MAC address. An access point takes only one from each station.
pub(crate) fn fits(link: &Link) -> bool {
    link.wired && !FILTERING.iter().any(|vendor| link.mac().0.starts_with(vendor)) && !link.name.contains('"')
}

/// Makes the address's frames come from `mac`, and takes in the frames to `mac`.
pub(crate) async fn rewrite(link: &Link, address: Ipv4Addr, mac: Mac) -> Result<(), nftables::Error> {
    let (name, own) = (&link.name, link.mac());
    let table = format!(
        "table {TABLE} {{
            chain arriving {{
                type filter hook ingress device \"{name}\" priority filter;
                ether daddr {mac} ether daddr set {own} meta pkttype set host
            }}
            chain leaving {{
                type filter hook egress device \"{name}\" priority filter;
                ip saddr {address} ether saddr set {mac}
                arp saddr ip {address} arp saddr ether set {mac} ether saddr set {mac}
            }}
        }}\n"
    );
    nftables::by_nft(None, &(removal() + &table)).await
}

/// Ends the rewriting, also that of an earlier daemon. A kernel without such tables has nothing to remove.
pub(crate) async fn stop_rewriting() {
    let _ = nftables::by_nft(None, &removal()).await;
}

fn removal() -> String {
    format!("table {TABLE}\ndelete table {TABLE}\n")
}
