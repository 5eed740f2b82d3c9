//! The rules as nft reads them.

use super::*;
use crate::{BridgeSubnet, desired::DesiredState};
use exec::{HostPort, OverlayEndpoint, SandboxOptions};
use model::network_map::{Endpoint, MeshPort, NetworkMap, NetworkService, Overlay, Peer, Target};
use model::{DualStack, PortProtocol as Protocol};
use std::net::Ipv4Addr;

mod task;

fn board_script(desired: &DesiredState) -> String {
    board_table(desired).to_string()
}

fn options(id: &str, host_ports: &[(Protocol, u16, u16)]) -> SandboxOptions {
    let port = |&(protocol, published, target): &_| HostPort {
        protocol,
        published,
        target,
        following: 0,
    };
    SandboxOptions {
        task: id.into(),
        host_ports: host_ports.iter().map(port).collect(),
        ..SandboxOptions::default()
    }
}

#[test]
fn every_port_is_one_element_and_those_leaving_have_none() {
    let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    desired
        .add_task(&options(
            "a",
            &[(Protocol::Udp, 53, 5353), (Protocol::Tcp, 8080, 80)],
        ))
        .unwrap();
    desired
        .add_task(&options("b", &[(Protocol::Sctp, 8080, 80)]))
        .unwrap();
    desired
        .add_task(&options("c", &[(Protocol::Tcp, 99, 99)]))
        .unwrap();
    desired.begin_detach(&"c".into());
    let text = board_script(&desired);
    let elements: Vec<&str> = text
        .lines()
        .map(str::trim)
        .filter(|l| l.ends_with(',') && l.contains(" : 172.30."))
        .collect();
    assert_eq!(
        elements,
        [
            "tcp . 8080 : 172.30.0.2 . 80,",
            "udp . 53 : 172.30.0.2 . 5353,",
            "sctp . 8080 : 172.30.0.3 . 80,"
        ]
    );
}

#[test]
fn the_text_is_one_replacement_of_the_one_table() {
    let text = board_script(&DesiredState::new("br7", BridgeSubnet::LOCAL));
    assert!(text.starts_with("table inet bramble\ndelete table inet bramble\ntable inet bramble {\n"));
    assert!(
        text.ends_with("\n}\n"),
        "nft wants a newline before the closing brace"
    );
    assert_eq!(text.matches("table ").count(), 3);
    assert!(
        !text.contains("elements"),
        "an empty list of elements is an error to nft"
    );
    assert!(text.contains("oifname != \"br7\" ip saddr 172.30.0.0/16 masquerade"));
}

#[test]
fn the_same_options_make_the_same_text_in_any_order() {
    let (one_port, other_port) = ((Protocol::Tcp, 1, 1), (Protocol::Tcp, 2, 2));
    let mut one = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    one.add_task(&options("a", &[other_port, one_port, one_port]))
        .unwrap();
    let mut other = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    other.add_task(&options("a", &[other_port])).unwrap();
    other.add_task(&options("a", &[one_port, other_port])).unwrap();
    assert_eq!(board_script(&one), board_script(&other));
}

fn address(last: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 1, last)
}

fn endpoint(service: &str, last: u8, accepts_connections: bool) -> Endpoint {
    Endpoint {
        task: format!("t{last}").as_str().into(),
        name: format!("t{last}"),
        hostname: None,
        service: service.into(),
        node: "other".into(),
        address: address(last),
        accepts_connections,
        targets: Vec::new(),
    }
}

fn service(name: &str, last: u8) -> NetworkService {
    NetworkService {
        service: name.into(),
        name: name.to_owned(),
        aliases: Vec::new(),
        address: Some(address(last)),
    }
}

/// A network that is the mesh's too, with a task of ours and two others, one of which takes nothing.
fn applied(internal: bool) -> (DesiredState, NetworkMap) {
    let overlay = Overlay {
        id: "o".into(),
        name: "o".to_owned(),
        vni: 0x1001,
        subnet: address(0),
        prefix: 24,
        board: address(1),
        internal,
        ingress: !internal,
        peers: vec![Peer {
            node: "other".into(),
            address: address(2),
            underlay: Ipv4Addr::new(192, 168, 0, 2),
            key: None,
            mesh_ipv6: true,
        }],
        endpoints: vec![
            endpoint("web", 12, true),
            endpoint("web", 11, true),
            endpoint("web", 13, false),
            endpoint("idle", 14, false),
        ],
        services: vec![service("web", 100), service("idle", 101)],
        ..Overlay::default()
    };
    let port = |protocol, published, service: &str| MeshPort {
        protocol,
        published,
        target: 80,
        service: service.into(),
        following: 0,
        reach: Default::default(),
    };
    let network_map = NetworkMap {
        number: 1,
        bound_ports: Vec::new(),
        board_ports: Vec::new(),
        lans: Vec::new(),
        routing: Default::default(),
        key: None,
        networks: vec![overlay],
        ports: vec![
            port(Protocol::Tcp, 8080, "web"),
            port(Protocol::Udp, 8081, "web"),
            port(Protocol::Tcp, 8082, "idle"),
        ],
    };
    let mut desired = DesiredState::new("bramble0", BridgeSubnet::LOCAL);
    desired.apply(&network_map);
    let place = OverlayEndpoint {
        network: "o".into(),
        address: address(11),
        prefix: 24,
    };
    desired
        .add_task(&SandboxOptions {
            places: vec![place],
            ..options("a", &[])
        })
        .unwrap();
    (desired, network_map)
}

fn lines(text: &str) -> Vec<&str> {
    text.lines()
        .map(|line| line.trim().trim_end_matches(','))
        .collect()
}

/// Whole tables, so that a change of any rule is seen.
#[test]
fn the_tables_of_a_board_and_of_a_task_are_these() {
    let (desired, _) = applied(false);
    assert_eq!(board_script(&desired), include_str!("tests/board.nft"));
    let task = task_rules(&desired, &desired.attachments()["a"]).unwrap();
    assert_eq!(task.ipv4.to_string(), include_str!("tests/task.nft"));
}

#[test]
fn the_mesh_hands_connections_to_those_that_take_them() {
    let text = board_script(&applied(false).0);
    let lines = lines(&text);
    for line in [
        "meta l4proto tcp dnat ip to numgen inc mod 2 map { 0 : 10.0.1.11 . 80, 1 : 10.0.1.12 . 80 }",
        "meta l4proto udp dnat ip to numgen inc mod 2 map { 0 : 10.0.1.11 . 80, 1 : 10.0.1.12 . 80 }",
        "tcp . 8080 : jump mesh_tcp_8080",
        "udp . 8081 : jump mesh_udp_8081",
        "tcp . 8082",
        "\"bramble-001001\" . 10.0.1.13",
        "udp dport 4789 @th,96,24 { 0x1001 } ip saddr != { 192.168.0.2 } drop",
    ] {
        assert!(lines.contains(&line), "{line} in {text}");
    }
    assert!(!text.contains("mesh_tcp_8082"), "nobody is there to take it");
}

#[test]
fn a_task_that_was_made_with_other_ports_is_reached_by_those() {
    let (mut desired, mut network_map) = applied(false);
    let own = |protocol, published, target| Target {
        protocol,
        published,
        target,
    };
    // Our task is older than both ports as they are now: one led to 8000 in it, and the other it never had.
    let ours = network_map.networks[0].endpoints.iter_mut();
    let mut ours = ours.filter(|one| one.address == address(11));
    ours.next().unwrap().targets = vec![
        own(Protocol::Tcp, 8080, None),
        own(Protocol::Udp, 8081, Some(8000)),
    ];
    desired.apply(&network_map);
    let text = board_script(&desired);
    for line in [
        "meta l4proto tcp dnat ip to 10.0.1.12:80",
        "meta l4proto udp dnat ip to numgen inc mod 2 map { 0 : 10.0.1.11 . 8000, 1 : 10.0.1.12 . 80 }",
    ] {
        assert!(lines(&text).contains(&line), "{line} in {text}");
    }
    let policy_routes = task_rules(&desired, &desired.attachments()["a"])
        .unwrap()
        .policy_routes;
    let answers = policy_routes.rules.iter().map(|(selector, _)| *selector);
    assert_eq!(answers.max(), Some(Selector::Port(Protocol::Udp, 8000)));
    // Better than nobody: what is published now may have been listening all along.
    network_map.networks[0]
        .endpoints
        .retain(|one| one.address != address(12));
    desired.apply(&network_map);
    let text = board_script(&desired);
    let line = "meta l4proto tcp dnat ip to 10.0.1.11:80";
    assert!(lines(&text).contains(&line), "{line} in {text}");
}

#[test]
fn an_encrypted_network_comes_and_goes_by_wireguard_only() {
    let (mut desired, mut network_map) = applied(false);
    assert!(!board_script(&desired).contains("bramble-wg"));
    let mut secret = network_map.networks[0].clone();
    (secret.vni, secret.id, secret.encrypted) = (0x1002, "secret".into(), true);
    secret.peers[0].underlay = Ipv4Addr::new(192, 168, 0, 3);
    network_map.networks.push(secret);
    desired.apply(&network_map);
    let text = board_script(&desired);
    let lines = lines(&text);
    for line in [
        "udp dport 4789 @th,96,24 { 0x1001 } ip saddr != { 192.168.0.2 } drop",
        "iifname != \"bramble-wg\" udp dport 4789 @th,96,24 { 0x1002 } drop",
        "oifname != \"bramble-wg\" udp dport 4789 @th,96,24 { 0x1002 } drop",
        "iifname \"bramble-wg\" udp dport != 4789 drop",
    ] {
        assert!(lines.contains(&line), "{line} in {text}");
    }
}

#[test]
fn the_order_in_the_network_map_does_not_matter() {
    let (desired, mut network_map) = applied(false);
    let mut other = desired.clone();
    network_map.networks[0].endpoints.reverse();
    other.apply(&network_map);
    assert_eq!(board_script(&desired), board_script(&other));
    let attachment = &desired.attachments()["a"];
    assert_eq!(task_rules(&desired, attachment), task_rules(&other, attachment));
}

#[test]
fn port_80_leads_to_the_page_after_all_others() {
    let mut desired = applied(false).0;
    assert!(!board_script(&desired).contains("redirect to"));
    desired.port_80 = Some(40_000);
    let text = board_script(&desired);
    let lines = lines(&text);
    let at = |line: &str| lines.iter().position(|one| *one == line).unwrap();
    let page = at("tcp dport 80 meta l4proto . th dport != @unserved redirect to :40000");
    assert_eq!(
        page,
        at("ip daddr != 127.0.0.0/8 ip daddr . meta l4proto . th dport vmap @bound") + 2
    );
}

#[test]
fn a_range_is_one_rule_for_each_task_and_a_shifted_one_has_a_map() {
    let (mut desired, mut network_map) = applied(false);
    let range = |published, target, service: &str| MeshPort {
        protocol: Protocol::Udp,
        published,
        target,
        service: service.into(),
        following: 10_000,
        reach: Default::default(),
    };
    network_map.ports = vec![range(55_535, 55_535, "web"), range(40_000, 40_000, "idle")];
    desired.apply(&network_map);
    let (text, first, second) = (board_script(&desired), address(11), address(12));
    for rule in [
        format!("udp dport 55535-65535 numgen inc mod 2 0 dnat ip to {first}\n"),
        format!("udp dport 55535-65535 dnat ip to {second}\n"),
        "fib daddr type local udp dport 40000-50000 jump gone\n".to_owned(),
    ] {
        assert!(text.contains(&rule), "{rule}{text}");
    }
    assert!(text.len() < 8_000, "{text}");
    let routes = PolicyRoutes::of(&desired, desired.remaining().next().unwrap());
    for selector in [
        Selector::Ports(Protocol::Udp, 55_535, 65_534),
        Selector::LastPort(Protocol::Udp),
    ] {
        assert!(routes.rules.contains(&(selector, first)), "{routes:?}");
    }

    network_map.ports = vec![range(20_000, 10_000, "web")];
    desired.apply(&network_map);
    let text = board_script(&desired);
    assert!(text.contains(&format!(
        "dnat ip to {second} : udp dport map @shift_20000_30000_10000\n"
    )));
    assert!(text.contains("\t30000 : 20000,\n\t\t}"));
}
