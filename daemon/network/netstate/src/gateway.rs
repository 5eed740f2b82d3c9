//! The VPN and the name server on the board that holds the floating address. Pure.
//!
//! ```text
//!   device ──WireGuard── floating address ── bramble-vpn 172.29.83.1 ──┬─ routes, published ports, the page
//!                                                                      ├─ :53 ── name server
//!                                                                      └─ the LAN, masqueraded, if the device may
//! ```
//! Routes and published ports answer at every address of a board, so this table only has to keep devices from everything else.

use crate::rules::OF_PROGRAM;
use crate::wireguard::Found;
use model::WireguardKey;
use model::remote::{Gateway, NAME_SERVER_PORT, VPN_ADDRESS, Vpn};
use nftables::{Family, Rule, Table, TableId};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The WireGuard link of the devices.
pub const LINK: &str = "bramble-vpn";
/// Apart from the board's table, as only one board has it.
pub const TABLE: TableId = TableId {
    family: Family::Inet,
    name: "bramble_gateway",
};
/// The name server must be no open resolver, even if the router forwards its port.
pub(crate) const PRIVATE: &str = "10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16";
const DNS: &str = "meta l4proto { tcp, udp } th dport";

/// The kernel's peers. Devices roam, so they have no endpoints.
pub fn peers(vpn: &Vpn) -> BTreeMap<WireguardKey, Found> {
    let settings = |address: Ipv4Addr| Found {
        endpoint: None,
        allowed: vec![(address.into(), 32)],
    };
    vpn.peers
        .iter()
        .map(|peer| (peer.key, settings(peer.address)))
        .collect()
}

/// The addresses at which the name server listens. It answers for routes with the address that was asked.
pub fn name_servers(gateway: &Gateway, floating: Ipv4Addr) -> Vec<Ipv4Addr> {
    let (for_devices, for_lan) = (
        gateway.vpn.as_ref().map(|_| VPN_ADDRESS),
        gateway.upstream.map(|_| floating),
    );
    for_devices.into_iter().chain(for_lan).collect()
}

/// The holder's packet filter. `page_port`: the port of its web page.
pub fn table(gateway: &Gateway, floating: Ipv4Addr, page_port: Option<u16>) -> Table {
    let mut table = Table::new(TABLE);
    let closed = |address| {
        format!("ip daddr {address} {DNS} {NAME_SERVER_PORT} ip saddr != {{ {PRIVATE} }} drop").into()
    };
    table.base_chain(
        "entering",
        "filter hook input priority filter",
        name_servers(gateway, floating).into_iter().map(closed),
    );
    if gateway.upstream.is_some() {
        // After the published ports, as the first translation is final: Pi-hole keeps port 53.
        let rules = [Rule::Optional(OF_PROGRAM.into()), to_name_server(floating)];
        table.base_chain("lan_dns", "nat hook prerouting priority -99", rules);
        table.base_chain(
            "own_dns",
            "nat hook output priority -99",
            [to_name_server(floating)],
        );
    }
    if let Some(vpn) = &gateway.vpn {
        add_devices(&mut table, vpn, page_port);
    }
    table
}

fn to_name_server(address: Ipv4Addr) -> Rule {
    format!("ip daddr {address} {DNS} 53 dnat ip to {address}:{NAME_SERVER_PORT}").into()
}

fn add_devices(table: &mut Table, vpn: &Vpn, page_port: Option<u16>) {
    // Before the published ports: Pi-hole would not know the routes' names.
    table.base_chain(
        "devices_dns",
        "nat hook prerouting priority -101",
        [to_name_server(VPN_ADDRESS)],
    );
    let to_lan = |verdict: &'static str| {
        let peers = vpn.peers.iter();
        peers.filter_map(move |peer| {
            Some(Rule::from(format!(
                "ip saddr {} ip daddr {} {verdict}",
                peer.address, peer.lan?
            )))
        })
    };
    let to_apps = [
        "ct state established,related accept".into(),
        "ct status dnat accept".into(),
    ];
    table.chain("from_device", to_apps.into_iter().chain(to_lan("accept")));
    let ping = format!("ip daddr {VPN_ADDRESS} icmp type echo-request accept");
    let page = page_port.map(|port| format!("ip daddr {VPN_ADDRESS} tcp dport {port} accept"));
    let refusal = [Rule::Optional("reject".into()), "drop".into()];
    table.chain(
        "from_device",
        page.into_iter().chain([ping]).map(Rule::from).chain(refusal),
    );
    let from_device = || Rule::from(format!("iifname \"{LINK}\" jump from_device"));
    table.chain("entering", [from_device()]);
    let to_device = format!("oifname \"{LINK}\" ct state new drop").into();
    table.base_chain(
        "passing",
        "filter hook forward priority filter",
        [to_device, from_device()],
    );
    table.base_chain(
        "leaving",
        "nat hook postrouting priority srcnat",
        to_lan("masquerade"),
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wireguard::{PeerChange, difference};
    use model::Hidden;
    use model::remote::VpnPeer;

    fn vpn(numbers: &[u8]) -> Vpn {
        let peer = |number: &u8| VpnPeer {
            key: WireguardKey([*number; 32]),
            address: Ipv4Addr::new(172, 29, 83, *number),
            lan: (*number == 3).then(|| "192.168.1.0/24".parse().unwrap()),
        };
        Vpn {
            key: Hidden::new([1; 32]),
            port: 51820,
            peers: numbers.iter().map(peer).collect(),
        }
    }

    #[test]
    fn only_a_device_with_the_right_reaches_the_lan() {
        let gateway = Gateway {
            vpn: Some(vpn(&[2, 3])),
            ..Gateway::default()
        };
        let text = table(&gateway, Ipv4Addr::new(192, 168, 1, 50), None).to_string();
        assert!(
            text.contains("ip saddr 172.29.83.3 ip daddr 192.168.1.0/24 accept"),
            "{text}"
        );
        assert!(
            !text.contains("172.29.83.2") && !text.contains("192.168.1.50"),
            "{text}"
        );
    }

    #[test]
    fn a_revocation_leaves_the_sessions_of_other_devices_alone() {
        let mut found = peers(&vpn(&[2, 3]));
        found
            .values_mut()
            .for_each(|peer| peer.endpoint = "203.0.113.9:4000".parse().ok());
        assert_eq!(
            difference(&found, &peers(&vpn(&[3]))),
            [PeerChange::Remove(WireguardKey([2; 32]))]
        );
    }
}
