//! Laws of names and entries.

use model::network_map::{Endpoint, Peer};

use super::*;

const BRIDGE: u32 = 7;
const TUNNEL: u32 = 8;

fn address(last: u8) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 1, last)
}

fn endpoint(node: &str, last: u8) -> Endpoint {
    Endpoint {
        task: "t".into(),
        name: "t".to_owned(),
        hostname: None,
        service: "s".into(),
        node: node.into(),
        address: address(last),
        accepts_connections: true,
        targets: Vec::new(),
    }
}

fn overlay(endpoints: Vec<Endpoint>) -> Overlay {
    let peer = |n: u8| Peer {
        node: format!("n{n}").as_str().into(),
        address: address(n),
        underlay: Ipv4Addr::new(192, 168, 0, n),
        key: None,
        mesh_ipv6: true,
    };
    Overlay {
        id: "o".into(),
        name: "o".to_owned(),
        vni: 0x1001,
        subnet: address(0),
        prefix: 24,
        board: address(1),
        peers: vec![peer(2), peer(3)],
        endpoints,
        ..Overlay::default()
    }
}

fn of(overlay: &Overlay, local_endpoints: &[(u8, u32)]) -> Entries {
    let overlay_links = OverlayLinks {
        bridge: BRIDGE,
        tunnel: TUNNEL,
        port: TUNNEL,
        mtu: 1450,
        dual_stack: overlay.dual_stack,
        has_twins: false,
    };
    let local_endpoints = local_endpoints
        .iter()
        .map(|(last, port)| (address(*last), *port))
        .collect();
    entries(overlay, &overlay_links, &local_endpoints)
}

fn across(entries: &Entries, last: u8) -> Option<Value> {
    entries
        .get(&Key::TunnelEnd(TUNNEL, Mac::of(address(last))))
        .copied()
}

fn tasks_of(entries: &Entries, last: u8) -> Option<Value> {
    entries
        .get(&Key::BridgePort(BRIDGE, Mac::of(address(last))))
        .copied()
}

#[test]
fn names_fit_the_kernel_and_tell_what_they_are_of() {
    for vni in [0, 0x1001, 0x00ff_ffff] {
        for name in [bridge_name(vni), tunnel_name(vni)] {
            assert!(name.len() <= 15, "{name}");
            assert_eq!(network_of(&name), Some(vni));
            assert_eq!(endpoint_of_link(&name), None);
        }
        let name = endpoint_link_name(vni, address(9));
        assert!(name.len() <= 15, "{name}");
        assert_eq!(endpoint_of_link(&name), Some((vni, address(9))));
        assert_eq!(network_of(&name), None);
    }
    for other in [
        "bramble0",
        "bramble-",
        "bramble-00100g",
        "bond0",
        "btac1e0005",
        "br-0123456789ab",
        "bé",
        "b+0010010a000109",
    ] {
        assert_eq!(
            (network_of(other), endpoint_of_link(other)),
            (None, None),
            "{other}"
        );
    }
}

#[test]
fn ipv6_addresses_of_tasks_are_known_by_their_ipv4_ones() {
    let mut overlay = overlay(vec![endpoint("n2", 12), endpoint("self", 11)]);
    let before = of(&overlay, &[(11, 20)]);
    let ipv6 = "fd00:1::/64".parse().unwrap();
    overlay.dual_stack = DualStack::new("10.0.1.0/24".parse().unwrap(), ipv6, None);
    let (gone, new) = difference(&before, &of(&overlay, &[(11, 20)]));
    assert!(gone.is_empty());
    let neighbour = |last: u8| {
        let beside: IpAddr = format!("fd00:1::{last:x}").parse().unwrap();
        (
            Key::Neighbour(BRIDGE, beside),
            Value::HardwareAddress(Mac::of(address(last))),
        )
    };
    assert_eq!(new, [neighbour(11), neighbour(12)].into());
}

#[test]
fn every_board_and_endpoint_is_known_by_its_board() {
    let entries = of(
        &overlay(vec![endpoint("n2", 12), endpoint("n3", 13), endpoint("self", 11)]),
        &[(11, 20)],
    );
    for last in [2, 3, 11, 12, 13] {
        let neighbour = entries.get(&Key::Neighbour(BRIDGE, address(last).into()));
        assert_eq!(neighbour, Some(&Value::HardwareAddress(Mac::of(address(last)))));
    }
    for (last, board) in [(2, 2), (12, 2), (3, 3), (13, 3)] {
        assert_eq!(
            across(&entries, last),
            Some(Value::Node(Ipv4Addr::new(192, 168, 0, board).into()))
        );
        assert_eq!(tasks_of(&entries, last), Some(Value::Port(TUNNEL)));
    }
    assert_eq!(
        (across(&entries, 11), tasks_of(&entries, 11)),
        (None, Some(Value::Port(20)))
    );
}

#[test]
fn endpoints_of_this_board_are_local() {
    let entries = of(&overlay(vec![endpoint("n2", 11)]), &[(11, 20), (14, 21)]);
    assert_eq!(
        (across(&entries, 11), tasks_of(&entries, 11)),
        (None, Some(Value::Port(20)))
    );
    assert_eq!(
        tasks_of(&entries, 14),
        Some(Value::Port(21)),
        "before managers tell of it"
    );
}

#[test]
fn nothing_leads_to_an_unknown_board() {
    let entries = of(&overlay(vec![endpoint("n9", 19)]), &[]);
    assert_eq!((across(&entries, 19), tasks_of(&entries, 19)), (None, None));
}

#[test]
fn only_what_differs_is_changed() {
    let before = of(&overlay(vec![endpoint("n2", 12), endpoint("n2", 13)]), &[]);
    let after = of(&overlay(vec![endpoint("n3", 12)]), &[]);
    assert_eq!(difference(&before, &before), (Entries::new(), Entries::new()));
    let (removed, set) = difference(&before, &after);
    assert_eq!(removed.len(), 3, "all of the one that is gone: {removed:?}");
    let moved = (
        Key::TunnelEnd(TUNNEL, Mac::of(address(12))),
        Value::Node(Ipv4Addr::new(192, 168, 0, 3).into()),
    );
    assert_eq!(
        set,
        Entries::from([moved]),
        "the tunnel's other end of the one that moved"
    );
}
