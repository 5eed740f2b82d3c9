//! What `bramble confirm` asks of a board whose settings are on trial, beside its return to the cluster.

use super::in_effect;
use crate::board::Files;
use crate::uplink::links;
use card::from_cluster::Proofs;
use client::ApiClient;
use model::{BoardReport, BoardState, ConditionKind, Node, NodeState};
use std::net::{IpAddr, UdpSocket};
use std::path::Path;

/// The port of the protocol Discard.
const DISCARD: u16 = 9;

/// The first proof that is still missing. Reads files of the kernel, which answer at once.
pub(crate) async fn missing(
    root: &Path,
    proofs: Proofs,
    report: &BoardReport,
    api_client: &ApiClient,
) -> Option<String> {
    let addresses = links::addresses().unwrap_or_default();
    let links = links::read(&Files::below(root), &addresses);

    if proofs.radio && !links.iter().any(|link| link.is_wireless && link.has_carrier) {
        let kinds = [ConditionKind::NoNetwork, ConditionKind::NetworkDegraded];
        let mut conditions = report.conditions.iter().flatten();
        let diagnosis = conditions.find(|condition| kinds.contains(&condition.kind));
        let unexplained = || "the radio has not joined the Wi-Fi network".to_owned();
        return Some(diagnosis.map_or_else(unexplained, |condition| condition.message.clone()));
    }

    if proofs.address
        && let Some(network) = in_effect(root).network
        && let Some(wanted) = network.address
    {
        let Some((interface, _)) = addresses.iter().find(|(_, address)| *address == wanted.address) else {
            return Some(format!("no interface with a link has the address {wanted}"));
        };
        if let Some(gateway) = network
            .gateway
            .filter(|gateway| !answers(root, *gateway, interface))
        {
            return Some(format!("the gateway {gateway} does not answer"));
        }
    }

    if proofs.link && !is_online(root) {
        return Some("the board has no network any more".to_owned());
    }

    // Any other state proves a session with a leader on another board.
    if proofs.peer && report.state == BoardState::Leader {
        let nodes: Vec<Node> = api_client.list("/nodes").await.unwrap_or_default();
        let is_peer = |node: &Node| Some(node.id.as_str()) != report.node_id.as_deref();
        if !nodes
            .iter()
            .any(|node| is_peer(node) && node.status.state == NodeState::Ready)
        {
            return Some("no other board reaches this board".to_owned());
        }
    }
    None
}

/// True if a cable or a radio has an address from the LAN.
pub(super) fn is_online(root: &Path) -> bool {
    let links = links::read(&Files::below(root), &links::addresses().unwrap_or_default());
    links
        .iter()
        .any(|link| link.has_carrier && link.reach == links::Reach::Routable)
}

/// True if the router has answered ARP, which no firewall blocks. The datagram makes the kernel ask, in time for the next call.
fn answers(root: &Path, gateway: IpAddr, interface: &str) -> bool {
    if gateway.is_ipv6() {
        return true;
    }
    if let Err(error) =
        UdpSocket::bind("0.0.0.0:0").and_then(|socket| socket.send_to(&[], (gateway, DISCARD)))
    {
        tracing::debug!(%error, "sending to the gateway failed");
    }

    let table = std::fs::read_to_string(root.join("proc/net/arp")).unwrap_or_default();
    is_resolved(&table, &gateway.to_string(), interface)
}

fn is_resolved(arp_table: &str, address: &str, interface: &str) -> bool {
    arp_table
        .lines()
        .any(|line| match Vec::from_iter(line.split_whitespace())[..] {
            [known, _, flags, _, _, device] => known == address && flags != "0x0" && device == interface,
            _ => false,
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_entry_on_the_interface_proves_the_gateway() {
        let table = "IP address  HW type  Flags  HW address         Mask  Device\n\
                     10.0.0.1    0x1      0x2    52:54:00:00:00:01  *     eth0\n\
                     10.0.0.2    0x1      0x0    00:00:00:00:00:00  *     eth0\n";
        assert!(is_resolved(table, "10.0.0.1", "eth0"));
        assert!(!is_resolved(table, "10.0.0.1", "wlan0"));
        assert!(!is_resolved(table, "10.0.0.2", "eth0"));
    }
}
