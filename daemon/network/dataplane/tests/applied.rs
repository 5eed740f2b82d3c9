//! Network maps are in effect as a whole, whatever happened to a board, and a change of members touches only their networks.

use std::{collections::HashSet, sync::Arc};

use exec::Sandbox;

use crate::place::{
    self, ask,
    boards::{APP, Board, Boards, MESH, WEB, changes, lan, serving, sorted},
    call, serve, within,
};

/// A board and one of its tasks, as text to compare.
fn all(board: &Board, task: &Sandbox) -> String {
    let inside = "ip -o link | cut -d: -f2,3 | sed s/@if[0-9]*//; ip -4 -o addr | tr -s ' ' | cut -d' ' -f2,4
        ip -4 route show table all; ip rule; nft list ruleset; grep . /proc/sys/net/ipv4/conf/*/rp_filter";
    let lines = inside.replace('\n', ";");
    board.trace() + &sorted(&within(&task.namespace, &format!("sh -ec \"{lines}\"")))
}

#[test]
fn a_restarted_daemon_mends_all_that_was_broken() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        let task = &tasks[0];
        let before = all(&boards.boards[0], task);
        boards.apply().await;
        assert_eq!(
            changes(&before, &all(&boards.boards[0], task)),
            "",
            "the same map again"
        );
        let local_endpoint = format!("ip link del b{APP:06x}0a00010b");
        let breakages = [
            format!("ip link del bramble-{APP:06x}; ip link del bramblex-{MESH:06x}"),
            format!("ip link set bramble-{MESH:06x} down; ip addr add 10.0.0.99/24 dev bramble-{MESH:06x}"),
            format!("ip link set bramblex-{APP:06x} nomaster; ip link set bramble-{APP:06x} mtu 1300"),
            format!(
                "ip link del bramblex-{APP:06x}; ip link add bramblex-{APP:06x} type vxlan id 9 dstport 4789"
            ),
            format!(
                "ip neigh flush nud permanent dev bramble-{APP:06x}; bridge fdb del 02:42:0a:00:01:0c dev bramblex-{APP:06x} self"
            ),
            format!("bridge fdb replace 02:42:0a:00:01:0c dev bramblex-{APP:06x} dst 10.8.0.13 self"),
            format!(
                "bridge fdb add 02:42:0a:00:01:63 dev bramblex-{APP:06x} master static; ip neigh add 10.0.1.99 lladdr 02:42:0a:00:01:63 dev bramble-{APP:06x}"
            ),
            "nft delete table inet bramble".to_owned(),
            local_endpoint,
            format!(
                "ip link add bramble-00beef type bridge; ip link add b00beef0a000001 type veth peer name x; ip link set b{APP:06x}0a00010b nomaster"
            ),
            format!(
                "nsenter --net={} sh -ec \"nft delete table ip bramble; ip rule flush; ip rule add lookup main priority 32766; ip rule add lookup default priority 32767; ip link set eth2 mtu 1400; ip addr del 10.0.1.11/24 dev eth0\"",
                task.namespace.display()
            ),
            format!(
                "rm {0}/fabric.json; nft delete table inet bramble",
                boards.boards[0].dir.display()
            ),
            format!(
                "echo 7 > {0}/fabric.json; rm {0}/network.json",
                boards.boards[0].dir.display()
            ),
        ];
        for breakage in breakages {
            let board = &mut boards.boards[0];
            board.shut();
            board.sh(&breakage);
            board.reopen().await;
            boards.apply_one(0).await;
            assert_eq!(changes(&before, &all(&boards.boards[0], task)), "", "{breakage}");
            let answers = ask(None, lan(0), 8080, 3).await;
            assert_eq!(answers.len(), 3, "{breakage}: {answers:?}");
            let answers = ask(Some(&task.namespace), WEB, 80, 3).await;
            assert_eq!(answers.len(), 3, "{breakage}: {answers:?}");
        }
        // Also a daemon that goes on notices missing links when it applies the next map.
        boards.boards[0].sh(&format!(
            "ip link del bramble-{APP:06x}; ip link del b{MESH:06x}0a00000b"
        ));
        boards.apply_one(0).await;
        assert_eq!(changes(&before, &all(&boards.boards[0], task)), "");
    });
}

#[test]
fn changes_of_members_add_up_to_the_whole_and_leave_other_networks_alone() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let task = &boards.populate().await[0];
        boards.apply().await;
        for (name, board, last) in [("d", 0, 14), ("e", 1, 15), ("f", 0, 16)] {
            boards.add(name, board, last);
            boards.apply().await;
            boards.attach(name).await;
        }
        boards.boards[0].network().detach(&"d".into()).await.unwrap();
        boards.boards[0].network().detach(&"f".into()).await.unwrap();
        boards.attach("f").await;
        boards
            .tasks
            .retain(|task| !["b", "d"].contains(&task.name.as_str()));
        boards.apply().await;
        let in_steps = all(&boards.boards[0], task);
        // The same map again is reconciled as a whole.
        boards.apply().await;
        assert_eq!(changes(&in_steps, &all(&boards.boards[0], task)), "");

        let board = &boards.boards[0];
        let addresses = board.sh("ip -o address");
        assert!(
            !addresses.contains(" bt") && !addresses.contains(&format!("b{APP:06x}")),
            "{addresses}"
        );
        let neighbours =
            |vni: u32| board.sh(&format!("ip -4 neigh show nud permanent dev bramble-{vni:06x}"));
        board.sh(&format!("ip neigh flush nud permanent dev bramble-{MESH:06x}"));
        assert!(neighbours(APP).contains("10.0.1.15"));
        let mut network_map = boards.network_map(0);
        network_map.networks[1]
            .endpoints
            .retain(|endpoint| endpoint.name != "e");
        board.network().apply(Arc::new(network_map)).await.unwrap();
        assert!(!neighbours(APP).contains("10.0.1.15"));
        assert_eq!(neighbours(MESH).trim(), "");
    });
}

#[test]
fn connections_outlive_the_daemon_and_its_news() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        boards.boards[0].shut();
        assert_eq!(ask(None, lan(0), 8080, 6).await.len(), 3, "with nobody at home");
        boards.boards[0].reopen().await;
        assert_eq!(ask(None, lan(0), 8080, 6).await.len(), 3, "before the first map");
    });
}

#[test]
fn a_network_goes_with_its_last_task() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        serve(Some(&tasks[0].namespace), 80, "a").await;
        let links = |boards: &Boards| boards.boards[0].sh("ip -o link");
        boards.app = false;
        boards.apply().await;
        assert!(links(&boards).contains("bramble-001001"), "a task is in it");
        assert!(call(Some(&tasks[0].namespace), WEB, 80).await.is_ok());
        boards.boards[0].shut();
        boards.boards[0].reopen().await;
        boards.apply().await;
        assert!(links(&boards).contains("bramble-001001"));
        boards.boards[0].network().detach(&"a".into()).await.unwrap();
        let left = links(&boards);
        for gone in ["bramble-001001", "bramblex-001001", "0a00010b", "0a00000b"] {
            assert!(!left.contains(gone), "{gone} in {left}");
        }
        assert!(left.contains("bramble-001000"), "the mesh's stays");
    });
}

#[test]
fn closing_leaves_nothing() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards[0].sh(
            "nft add table inet theirs; ip link add theirs type bridge; ip addr add 10.77.0.1/24 dev theirs",
        );
        boards.boards[0].network().close().await.unwrap();
        let before = boards.boards[0].trace();
        boards.boards[0].reopen().await;
        boards.populate().await;
        assert_ne!(boards.boards[0].trace(), before);
        boards.boards[0].network().close().await.unwrap();
        assert_eq!(changes(&before, &boards.boards[0].trace()), "");
    });
}

#[test]
fn a_board_that_left_is_brought_up_to_date() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.boards[0].network().tear_down().await.unwrap();
        let before = boards.boards[0].trace();
        let tasks = boards.populate().await;
        serve(Some(&tasks[0].namespace), 80, "a").await;
        assert!(call(Some(&tasks[0].namespace), WEB, 80).await.is_ok());
        boards.boards[0].network().tear_down().await.unwrap();
        assert_eq!(changes(&before, &boards.boards[0].trace()), "");
    });
}

#[test]
fn a_place_in_an_unknown_network_waits() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.add("a", 0, 11);
        let before = boards.boards[0].trace();
        let refused = boards.try_attach("a").await.unwrap_err();
        assert!(refused.to_string().contains("does not know network"), "{refused}");
        assert_eq!(changes(&before, &boards.boards[0].trace()), "");
        boards.apply().await;
        let a = boards.attach("a").await;
        assert_eq!(boards.attach("a").await, a, "called again");
        boards.add("b", 0, 11);
        let taken = boards.try_attach("b").await.unwrap_err();
        assert!(taken.to_string().contains("still in use by a"), "{taken}");
        boards.boards[0].network().retain(&HashSet::new()).await.unwrap();
        boards.attach("b").await;
    });
}
