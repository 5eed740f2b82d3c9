//! Containers of the default network on three boards.

use std::collections::BTreeSet;

use exec::Sandbox;
use futures::future::join_all;

use crate::place::{
    self, DROP_ICMP, SIZES,
    boards::{APP, Boards, MESH, at, lan},
    call, call_udp, echo, lost_sizes, options, ping, serve, sh, stream_through, within,
};

/// Checks that each container reaches each one by TCP, UDP and ICMP, and is seen with its own address.
async fn assert_all_reach_all(containers: &[(&str, &Sandbox)]) {
    for (_, from) in containers {
        for (name, to) in containers {
            let (here, said) = (
                Some(from.namespace.as_path()),
                format!("{name} saw {}", from.address),
            );
            assert_eq!(call(here, to.address, 90).await.expect(&said), said);
            assert_eq!(call_udp(here, to.address, 90).await.expect(&said), said);
            assert!(ping(here, to.address).await, "{said}");
        }
    }
}

#[test]
fn containers_and_boards_reach_containers_on_all_boards() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards[0].without_bridge_netfilter();
        boards.add("proxy", 0, 11);
        boards.add("published", 1, 12);
        boards.apply().await;
        let mut all = Vec::new();
        for (name, board) in [("proxy", 0), ("near", 0), ("published", 1), ("far", 2)] {
            let container = boards.container(name, board).await;
            serve(Some(&container.namespace), 90, name).await;
            all.push((name, container));
        }
        let listed: Vec<_> = all.iter().map(|(name, container)| (*name, container)).collect();
        assert_all_reach_all(&listed).await;
        for board in &boards.boards {
            for (name, to) in &all {
                let here = board.namespace();
                assert!(
                    call(Some(&here), to.address, 90)
                        .await
                        .expect(name)
                        .starts_with(name)
                );
                assert!(
                    call_udp(Some(&here), to.address, 90)
                        .await
                        .expect(name)
                        .starts_with(name)
                );
            }
        }
        let (near, far) = (&all[1].1, &all[3].1);
        echo(&far.namespace, 7).await;
        within(&near.namespace, DROP_ICMP);
        assert_eq!(
            lost_sizes(Some(&near.namespace), far.address, 7, &SIZES).await,
            [0; 0]
        );
        stream_through(Some(&near.namespace), far.address, 7).await;

        boards.boards[0].reopen().await;
        boards.boards[2].sh("ip route flush root 172.30.128.0/17");
        let network = boards.boards[2].network();
        network.reconcile_lan(BTreeSet::new()).await.unwrap();
        network.detach(&"far".into()).await.unwrap();
        let again = boards.container("far", 2).await;
        assert_eq!(again.address, far.address);
        serve(Some(&again.namespace), 90, "far").await;
        assert_all_reach_all(&listed).await;
    });
}

#[test]
fn running_containers_get_a_second_address_when_their_boards_join() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let before = [boards.container("a", 0).await, boards.container("b", 1).await];
        assert_eq!(before[0].address, before[1].address);
        serve(Some(&before[0].namespace), 90, "a").await;
        serve(Some(&before[1].namespace), 90, "b").await;
        boards.apply().await;
        boards.boards[0].reopen().await;
        let now = |board: usize| boards.boards[board].network().attached().remove(0).1;
        assert_all_reach_all(&[("a", &now(0)), ("b", &now(1))]).await;
        let later = boards.container("later", 0).await;
        let answer = call(Some(&later.namespace), before[0].address, 90).await;
        assert!(answer.unwrap().starts_with("a saw"), "the first address stays");
    });
}

#[test]
fn the_default_network_is_closed_to_other_networks_and_the_lan() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards[0].without_bridge_netfilter();
        boards.add("published", 0, 20);
        let tasks = boards.populate().await;
        let (published, far) = (
            boards.container("published", 0).await,
            boards.container("far", 1).await,
        );
        let bare = boards.boards[0]
            .network()
            .attach(&options("bare", &[]))
            .await
            .unwrap();
        for server in [&tasks[0], &tasks[1], &published, &far] {
            serve(Some(&server.namespace), 90, "unpublished").await;
        }
        sh(&format!("ip route add 172.30.0.0/16 via {}", lan(0)));
        let closed = [
            (Some(&published), tasks[0].address),
            (Some(&published), at(MESH, 11)),
            (Some(&published), at(MESH, 12)),
            (Some(&published), at(APP, 11)),
            (Some(&far), at(MESH, 11)),
            (Some(&tasks[0]), published.address),
            (Some(&tasks[0]), at(MESH, 20)),
            (Some(&tasks[0]), far.address),
            (Some(&bare), far.address),
            (None, published.address),
            (None, far.address),
        ];
        join_all(closed.map(|(from, to)| async move {
            let here = from.map(|from| from.namespace.as_path());
            let (tcp, udp) = futures::join!(call(here, to, 90), call_udp(here, to, 90));
            assert!(tcp.is_err() && udp.is_err(), "{from:?} reaches {to}");
        }))
        .await;
    });
}

#[test]
fn a_link_local_address_does_not_lead_into_an_isolated_task() {
    if !std::path::Path::new("/proc/sys/net/ipv6").exists() {
        return verdict::skip("this kernel has no IPv6");
    }
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards[0].without_bridge_netfilter();
        boards.add("a", 0, 11);
        boards.apply().await;
        let (task, container) = (boards.attach("a").await, boards.container("caller", 0).await);
        // The kernel's own link-local addresses are tentative for a second.
        within(&task.namespace, "ip addr add fe80::a/64 dev eth1 nodad");
        within(&container.namespace, "ip addr add fe80::b/64 dev eth0 nodad");
        place::serve_at(Some(&task.namespace), "[::]:90".parse().unwrap(), "a").await;
        let connects = || {
            let line = "sh -c 'timeout 2 bash -c \": </dev/tcp/fe80::a%eth0/90\" && echo yes || true'";
            within(&container.namespace, line).contains("yes")
        };
        assert!(!connects());
        within(&task.namespace, "nft delete table ip6 bramble");
        within(&container.namespace, "ip -6 neigh flush all");
        assert!(connects(), "only the rule is in the way");
    });
}
