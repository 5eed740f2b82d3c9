//! The rules inside of a task.

use super::*;
use model::network_map::BoundPort;

#[test]
fn a_task_s_virtual_addresses_and_ways() {
    let (desired, _) = applied(false);
    let inside = task_rules(&desired, &desired.attachments()["a"]).unwrap();
    let script = inside.ipv4.to_string();
    let lines = lines(&script);
    for line in [
        "dnat to numgen inc mod 2 map { 0 : 10.0.1.11, 1 : 10.0.1.12 }",
        "10.0.1.100 : jump to_0a000164",
        "02:42:0a:00:01:01 : 0x0a000101",
        "02:42:0a:00:01:02 : 0x0a000102",
        "ip daddr 10.0.1.0/24 ip daddr != @there jump gone",
        "10.0.1.13",
    ] {
        assert!(lines.contains(&line), "{line} in {script}");
    }
    assert!(!script.contains("10.0.1.101"), "nobody is there to take it");
    let selector: Vec<Selector> = inside
        .policy_routes
        .rules
        .iter()
        .map(|(selector, _)| *selector)
        .collect();
    assert_eq!(
        selector,
        [
            Selector::Node(address(1)),
            Selector::Node(address(2)),
            Selector::Connected,
            Selector::Port(Protocol::Udp, 80)
        ]
    );
    let answers = &inside.policy_routes.routes[&address(11)];
    assert_eq!(
        (answers.gateway, answers.source),
        (BridgeSubnet::LOCAL.gateway(), Some(address(11)))
    );
}

#[test]
fn answers_find_their_way_also_from_a_port_that_is_published_at_one_address() {
    let (mut desired, mut network_map) = applied(false);
    let policy_routes = |desired: &DesiredState| {
        let task = task_rules(desired, &desired.attachments()["a"]).unwrap();
        task.policy_routes
    };
    let everywhere = policy_routes(&desired);
    let address = Ipv4Addr::new(192, 168, 0, 1);
    let ports = std::mem::take(&mut network_map.ports).into_iter();
    network_map.bound_ports = ports.map(|port| BoundPort { address, port }).collect();
    desired.apply(&network_map);
    assert_eq!(policy_routes(&desired), everywhere);
}

#[test]
fn a_task_of_a_network_with_ipv6_has_a_table_for_that() {
    let (mut desired, mut network_map) = applied(false);
    let before = task_rules(&desired, &desired.attachments()["a"]).unwrap();
    assert!(lines(&before.ipv6.to_string()).contains(&"iifname \"eth0\" drop"));
    assert!(before.ipv6.sets.is_empty());
    let ipv6 = "fd00:1::/64".parse().unwrap();
    network_map.networks[0].dual_stack = DualStack::new("10.0.1.0/24".parse().unwrap(), ipv6, None);
    desired.apply(&network_map);
    let after = task_rules(&desired, &desired.attachments()["a"]).unwrap();
    assert_eq!(
        (&after.ipv4, &after.policy_routes),
        (&before.ipv4, &before.policy_routes),
        "IPv4's stay as they are"
    );
    let table = after.ipv6;
    let text = table.to_string();
    let lines = lines(&text);
    for line in [
        "table ip6 bramble {",
        "iifname \"eth0\" drop",
        "dnat to numgen inc mod 2 map { 0 : fd00:1::b, 1 : fd00:1::c }",
        "fd00:1::64 : jump to_0a000164",
        "ip6 daddr fd00:1::/64 ip6 daddr != @there jump gone",
        "fd00:1::d",
    ] {
        assert!(lines.contains(&line), "{line} in {text}");
    }
    assert!(!text.contains("fd00:1::65"), "nobody is there to take it");
    assert!(!text.contains("fd00:1::2"), "boards have none");
    network_map.networks[0].endpoints.remove(0);
    desired.apply(&network_map);
    let fewer = task_rules(&desired, &desired.attachments()["a"]).unwrap().ipv6;
    assert!(
        nftables::Change::between(&table, &fewer)
            .unwrap()
            .to_string()
            .contains("delete element ip6 bramble there { fd00:1::c }")
    );
}

#[test]
fn a_running_container_keeps_a_route_when_another_board_gets_its_block() {
    let (mut desired, mut network_map) = applied(false);
    let member = SandboxOptions {
        in_default_network: true,
        ..options("b", &[])
    };
    desired.add_task(&member).unwrap();
    let first = desired.attachments()["b"].address;
    assert!(desired.default_network().unwrap().own.contains(first));
    assert!(desired.add_second_addresses().is_empty());

    let ingress = &mut network_map.networks[0];
    std::mem::swap(&mut ingress.board, &mut ingress.peers[0].address);
    desired.apply(&network_map);
    assert_eq!(desired.add_second_addresses(), ["b".into()]);
    let attachment = &desired.attachments()["b"];
    assert_eq!(attachment.address, first);
    assert!(
        desired
            .default_network()
            .unwrap()
            .own
            .contains(attachment.second_address.unwrap())
    );
    let routes = desired.default_network_routes();
    assert_eq!(
        routes[&model::Subnet::around(first, 32)],
        crate::desired::NextHop::Bridge
    );
    assert_eq!(routes.len(), 2);
}

#[test]
fn a_task_in_no_network_has_nothing_inside() {
    let mut desired = applied(false).0;
    desired.add_task(&options("b", &[])).unwrap();
    assert_eq!(task_rules(&desired, &desired.attachments()["b"]), None);
}

#[test]
fn a_task_of_internal_networks_is_closed() {
    let (mut desired, network_map) = applied(true);
    assert!(desired.attachments()["a"].internal_only);
    assert!(lines(&board_script(&desired)).contains(&"172.30.0.2"));
    let task = task_rules(&desired, &desired.attachments()["a"]).unwrap();
    let text = task.ipv4.to_string();
    assert!(text.contains("oifname \"eth1\" ct direction original reject"));
    // A network that is not in the map any more stays as it was while a task is in it.
    desired.apply(&NetworkMap::default());
    assert!(desired.attachments()["a"].internal_only);
    assert_eq!(desired.network_map().networks, network_map.networks);
    assert!(!desired.prune());
    desired.begin_detach(&"a".into());
    assert!(!desired.prune(), "not gone yet");
    desired.remove_task(&"a".into());
    assert!(desired.prune());
    assert_eq!(desired.network_map().networks, []);
}

/// A task's place in the network of these tests.
fn place() -> OverlayEndpoint {
    OverlayEndpoint {
        network: "o".into(),
        address: address(11),
        prefix: 24,
    }
}

#[test]
fn a_task_of_internal_networks_answers_datagrams_to_the_board_s_ports() {
    let (mut desired, _) = applied(true);
    let asked = SandboxOptions {
        places: vec![place()],
        ..options("a", &[(Protocol::Tcp, 8080, 80), (Protocol::Udp, 53, 5353)])
    };
    desired.add_task(&asked).unwrap();
    let policy_routes = PolicyRoutes::of(&desired, &desired.attachments()["a"]);
    let gateway = BridgeSubnet::LOCAL.gateway();
    let expected = [
        (Selector::Node(gateway), gateway),
        (Selector::Connected, MAIN_TABLE),
        (Selector::Port(Protocol::Udp, 5353), gateway),
    ];
    assert_eq!(policy_routes.rules, expected.into());
    assert_eq!(policy_routes.routes.keys().collect::<Vec<_>>(), [&gateway]);
}

#[test]
fn a_task_of_internal_networks_and_bridge_has_a_way_out() {
    let (mut desired, network_map) = applied(true);
    let in_both = SandboxOptions {
        places: vec![place()],
        in_bridge: true,
        ..options("a", &[])
    };
    desired.add_task(&in_both).unwrap();
    assert!(!desired.attachments()["a"].internal_only);
    desired.apply(&network_map);
    assert!(!desired.attachments()["a"].internal_only);
}

#[test]
fn a_task_that_has_left_all_networks_is_closed_until_it_joins_one() {
    let (mut desired, network_map) = applied(true);
    for is_disconnected in [true, false] {
        let sandbox = SandboxOptions {
            is_disconnected,
            in_bridge: !is_disconnected,
            ..options("a", &[])
        };
        desired.add_task(&sandbox).unwrap();
        desired.apply(&network_map);
        let attachment = &desired.attachments()["a"];
        assert_eq!(attachment.internal_only, is_disconnected);
        assert_eq!(attachment.is_isolated(), is_disconnected);
        assert_eq!(task_rules(&desired, attachment).is_some(), is_disconnected);
    }
}
