//! Laws of the wanted state.

use model::PortProtocol;

use std::collections::HashSet;

use super::*;

fn tcp(published: u16) -> HostPort {
    HostPort {
        protocol: PortProtocol::Tcp,
        published,
        target: 80,
        following: 0,
    }
}

fn options(id: &str, host_ports: &[HostPort]) -> SandboxOptions {
    SandboxOptions {
        task: id.into(),
        host_ports: host_ports.to_vec(),
        ..SandboxOptions::default()
    }
}

fn tiny() -> DesiredState {
    DesiredState::new(
        "bramble0",
        BridgeSubnet::new(Ipv4Addr::new(10, 0, 0, 0), 29).unwrap(),
    )
}

#[test]
fn admitting_again_keeps_the_address_and_changes_the_ports() {
    let mut desired = tiny();
    assert_eq!(desired.add_task(&options("a", &[tcp(80)])), Ok(None));
    let first = desired.attachments()["a"].clone();
    assert_eq!(
        desired.add_task(&options("a", &[tcp(81)])),
        Ok(Some(first.clone()))
    );
    assert_eq!(desired.attachments()["a"].address, first.address);
    assert_eq!(desired.host_ports().into_keys().collect::<Vec<_>>(), [tcp(81)]);
    assert_eq!(
        desired.add_task(&options("b", &[tcp(80)])),
        Ok(None),
        "the old port is free"
    );
}

#[test]
fn a_taken_port_is_refused_and_names_its_owner() {
    let mut desired = tiny();
    desired.add_task(&options("a", &[tcp(80)])).unwrap();
    let before = desired.clone();
    assert_eq!(
        desired.add_task(&options("b", &[tcp(80)])),
        Err(Error::PortTaken {
            port: 80,
            by: "a".into()
        })
    );
    assert_eq!(desired, before);
    let udp = HostPort {
        protocol: PortProtocol::Udp,
        ..tcp(80)
    };
    assert_eq!(
        desired.add_task(&options("b", &[udp])),
        Ok(None),
        "another protocol is another port"
    );
    desired.begin_detach(&"a".into());
    assert_eq!(
        desired.add_task(&options("c", &[tcp(80)])),
        Ok(None),
        "who leaves has no ports"
    );
}

#[test]
fn addresses_are_unique_rest_long_and_run_out() {
    let mut desired = tiny();
    for id in ["a", "b", "c"] {
        desired.add_task(&options(id, &[])).unwrap();
    }
    let freed = desired.begin_detach(&"a".into()).unwrap().address;
    for id in ["d", "e"] {
        desired.add_task(&options(id, &[])).unwrap();
        assert_ne!(desired.attachments()[id].address, freed);
    }
    assert_eq!(
        desired.add_task(&options("f", &[])),
        Err(Error::Full(desired.subnet)),
        "not free before it is forgotten"
    );
    desired.remove_task(&"a".into());
    desired.add_task(&options("f", &[])).unwrap();
    assert_eq!(desired.attachments()["f"].address, freed);
    let all: HashSet<_> = desired.attachments().values().map(|m| m.address).collect();
    assert_eq!(all.len(), 5);
    assert!(!all.contains(&desired.subnet.gateway()));
}

#[test]
fn a_failed_admission_leaves_no_trace() {
    let mut desired = tiny();
    desired.add_task(&options("a", &[tcp(80)])).unwrap();
    let before = desired.add_task(&options("a", &[tcp(81)])).unwrap();
    desired.restore(&"a".into(), before);
    assert_eq!(desired.host_ports().into_keys().collect::<Vec<_>>(), [tcp(80)]);
    let before = desired.add_task(&options("b", &[tcp(81)])).unwrap();
    desired.restore(&"b".into(), before);
    assert!(!desired.attachments().contains_key("b"));
}

#[test]
fn senseless_options_are_refused() {
    let mut desired = tiny();
    let twice = [
        tcp(80),
        HostPort {
            target: 81,
            ..tcp(80)
        },
    ];
    let zero = [HostPort {
        published: 0,
        ..tcp(80)
    }];
    for options in [
        options("", &[]),
        options("../x", &[]),
        options("a/b", &[]),
        options("a", &twice),
        options("a", &zero),
    ] {
        assert!(
            matches!(desired.add_task(&options), Err(Error::Invalid { .. })),
            "{options:?}"
        );
    }
}

#[test]
fn the_board_s_end_is_named_after_the_address() {
    let address = Ipv4Addr::new(172, 30, 0, 5);
    assert_eq!(bridge_link_name(address), "btac1e0005");
    assert_eq!(address_of_bridge_link("btac1e0005"), Some(address));
    for other in ["eth0", "bt1", "btac1e0005x", "btzzzzzzzz", "vtac1e0005"] {
        assert_eq!(address_of_bridge_link(other), None);
    }
}
