//! Parts of a board's network that other programs remove while it runs are restored.

use std::{collections::BTreeSet, net::Ipv4Addr};

use exec::SandboxOptions;

use crate::place::{
    self, BOARD,
    boards::{Boards, MESH},
    call, on_lan, options, serve, sh, trace, within,
};

#[test]
fn rules_that_another_program_has_flushed_are_applied_again() {
    place::run(async |place| {
        let (network, _) = place.open_with_server().await;
        let before = sh("nft -s list ruleset");
        sh("nft flush ruleset");
        network.reconcile_lan(BTreeSet::new()).await.unwrap();
        assert_eq!(sh("nft -s list ruleset"), before);
        assert!(call(Some(&place.peer()), BOARD, 8080).await.is_ok());
    });
}

#[test]
fn forwarding_and_bridge_that_another_program_switched_off_are_restored() {
    place::run(async |place| {
        let (network, _) = place.open_with_server().await;
        let before = trace(&place.dir);
        let changes = [
            "echo 0 > /proc/sys/net/ipv4/ip_forward",
            "ip link set bramble0 down",
            "ip link del bramble0",
        ];
        for change in changes {
            sh(change);
            assert_ne!(trace(&place.dir), before, "{change}");
            network.reconcile_lan(BTreeSet::new()).await.unwrap();
            assert_eq!(trace(&place.dir), before, "{change}");
            let answer = call(Some(&place.peer()), BOARD, 8080).await;
            assert!(answer.is_ok(), "{change}: {answer:?}");
        }
        network.close().await.unwrap();
        assert_eq!(sh("cat /proc/sys/net/ipv4/ip_forward"), "0\n");
    });
}

/// After the bridge was made anew, mending a task may have failed.
#[test]
fn a_task_s_link_that_is_not_on_the_bridge_is_put_there() {
    place::run(async |place| {
        let (network, _) = place.open_with_server().await;
        let ports = || sh("ip -o link show master bramble0 | cut -d: -f1,2");
        let before = ports();
        sh("ip link set $(ip -o link | grep -o 'bt[0-9a-f]\\{8\\}' | head -1) nomaster");
        assert_ne!(ports(), before);
        network.reconcile_lan(BTreeSet::new()).await.unwrap();
        assert_eq!(ports(), before);
    });
}

/// Options with a link to the LAN by this interface.
fn with_lan(parent: &str) -> SandboxOptions {
    SandboxOptions {
        lans: vec![on_lan(parent, Ipv4Addr::new(10, 7, 0, 2))],
        ..options("a", &[(8080, 80)])
    }
}

#[test]
fn a_task_s_link_to_the_lan_by_a_macvlan_of_the_board_is_left_alone() {
    place::run(async |place| {
        sh("ip link add shim link lan0 type macvlan mode bridge; ip link set shim up");
        let network = place.open().await;
        let a = network.attach(&with_lan("shim")).await.unwrap();
        // A link that is made anew has another number.
        let links = || within(&a.namespace, "ip -o link | cut -d: -f1,2");
        let before = links();
        network.reconcile_lan(BTreeSet::new()).await.unwrap();
        assert_eq!(links(), before);
        network.attach(&with_lan("shim")).await.unwrap();
        assert_eq!(links(), before, "asked for again");
    });
}

#[test]
fn a_task_s_link_to_the_lan_comes_back_with_the_interface() {
    place::run(async |place| {
        let plug_in = "ip link add usb0 type veth peer name usb1; ip link set usb0 up";
        sh(plug_in);
        let mut network = place.open().await;
        let a = network.attach(&with_lan("usb0")).await.unwrap();
        serve(Some(&a.namespace), 80, "a").await;
        let is_on_lan = || within(&a.namespace, "ip -4 -o addr").contains("10.7.0.2/24");
        assert!(is_on_lan());
        for restarts in [false, true] {
            sh("ip link del usb0");
            if restarts {
                // The old one is idle, so dropping its handle is its end.
                drop(network);
                network = place.open().await;
            }
            network.reconcile_lan(BTreeSet::new()).await.unwrap();
            assert!(!is_on_lan());
            // It keeps what it has, as its container runs on.
            assert_eq!(network.attached(), [("a".into(), a.clone())]);
            // As after `docker rename`. Nobody else gets a place there now.
            assert_eq!(network.attach(&with_lan("usb0")).await, Ok(a.clone()));
            let other = SandboxOptions {
                lans: with_lan("usb0").lans,
                ..options("b", &[])
            };
            let refused = network.attach(&other).await.unwrap_err().to_string();
            assert!(refused.contains("no such interface"), "{refused}");
            assert!(call(Some(&place.peer()), BOARD, 8080).await.is_ok());
            sh(plug_in);
            network.reconcile_lan(BTreeSet::new()).await.unwrap();
            assert!(is_on_lan(), "restarts: {restarts}");
        }
    });
}

#[test]
fn a_network_that_could_not_be_adapted_to_the_lan_is_adapted_later() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.apply().await;
        let board = &boards.boards[0];
        let bridge = format!("bramble-{MESH:06x}");
        board.sh(&format!(
            "ip link del {bridge}; ip link add {bridge} type veth peer name x; ip addr add 10.0.0.77/24 dev lan0"
        ));
        board.network().reconcile_lan(BTreeSet::new()).await.unwrap();
        assert!(!board.sh("ip -o link show type bridge").contains(&bridge));
        board.sh(&format!("ip link del {bridge}"));
        board.network().reconcile_lan(BTreeSet::new()).await.unwrap();
        assert!(board.sh("ip -o link show type bridge").contains(&bridge));
    });
}
