//! Tasks of three boards in a network that carries IPv6; `tests/vm/run without-ipv6` has them on a kernel that has none.

use std::{
    collections::BTreeMap,
    io::{ErrorKind, Read, Write},
    net::{Ipv6Addr, SocketAddr, TcpStream, UdpSocket},
    sync::Arc,
    time::Duration,
};

use exec::{Networking, Sandbox};

use crate::place::{
    self, ask,
    boards::{APP, Board, Boards, IDLE, WEB, at, beside, changes, sorted},
    call, call_udp, inside, serve, serve_at, within,
};

/// The port of the tasks' servers.
const PORT: u16 = 80;

/// Boards with a task each, "a" to "c", that serves.
async fn serving(place: &place::Place) -> (Boards, Vec<Sandbox>) {
    let mut boards = Boards::new(&place.dir).await;
    boards.ipv6 = Some(beside());
    let tasks = boards.populate().await;
    for (task, name) in tasks.iter().zip(["a", "b", "c"]) {
        let all = SocketAddr::from((Ipv6Addr::UNSPECIFIED, PORT));
        serve_at(Some(&task.namespace), all, name).await;
    }
    (boards, tasks)
}

/// The IPv6 address of a board's task.
fn task(number: usize) -> Ipv6Addr {
    beside().ipv6_of(at(APP, 11 + u8::try_from(number).unwrap()))
}

#[test]
fn tasks_of_all_boards_are_neighbours() {
    place::run(async |place| {
        let (_boards, tasks) = serving(&place).await;
        for (from, here) in tasks.iter().enumerate() {
            let here = Some(here.namespace.as_path());
            for (to, name) in ["a", "b", "c"].into_iter().enumerate() {
                let said = format!("{name} saw {}", task(from));
                assert_eq!(call(here, task(to), PORT).await.unwrap(), said);
                assert_eq!(call_udp(here, task(to), PORT).await.unwrap(), said);
            }
        }
        let inner = within(&tasks[0].namespace, "ip -6 -o addr show dev eth0");
        assert!(
            inner.contains("fd00:1::b/64") && !inner.contains("tentative"),
            "{inner}"
        );
        let other = within(&tasks[0].namespace, "ip -6 -o addr show dev eth2 scope global");
        assert!(!other.contains("fd00:1:"), "the mesh has its own prefix: {other}");
    });
}

#[test]
fn a_virtual_address_is_served_in_turn() {
    place::run(async |place| {
        let (mut boards, tasks) = serving(&place).await;
        let [web, idle] = [WEB, IDLE].map(|address| beside().ipv6_of(address));
        for (n, one) in tasks.iter().enumerate() {
            let here = Some(one.namespace.as_path());
            let all = ["a", "b", "c"].map(|name| (format!("{name} saw {}", task(n)), 10));
            assert_eq!(ask(here, web, PORT, 30).await, BTreeMap::from(all));
            let refused = call(here, idle, PORT).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        }
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        let answers = ask(Some(&tasks[0].namespace), web, PORT, 30).await;
        let all = ["a", "c"].map(|name| (format!("{name} saw {}", task(0)), 15));
        assert_eq!(answers, BTreeMap::from(all));
    });
}

#[test]
fn calls_to_tasks_that_are_gone_are_refused_at_once() {
    place::run(async |place| {
        let (mut boards, tasks) = serving(&place).await;
        let web = beside().ipv6_of(WEB);
        for gone in [0, 2] {
            boards.tasks[gone].accepts_connections = false;
        }
        boards.apply().await;
        let here = Some(tasks[0].namespace.as_path());
        let all = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 90));
        let silent = inside(Some(&tasks[1].namespace), move || {
            std::net::TcpListener::bind(all).unwrap()
        })
        .await;
        let (mut line, datagrams) = inside(here, move || {
            let patience = Some(Duration::from_secs(2));
            let line = TcpStream::connect((web, 90)).unwrap();
            line.set_read_timeout(patience).unwrap();
            let datagrams = UdpSocket::bind((Ipv6Addr::UNSPECIFIED, 0)).unwrap();
            datagrams.connect((web, PORT)).unwrap();
            datagrams.set_read_timeout(patience).unwrap();
            (line, datagrams)
        })
        .await;
        let (_other_end, _) = silent.accept().unwrap();
        line.write_all(b"?").unwrap();
        let heard = || {
            datagrams.send(b"?").unwrap();
            let mut buffer = [0; 64];
            let length = datagrams.recv(&mut buffer).unwrap();
            String::from_utf8_lossy(&buffer[..length]).into_owned()
        };
        assert!(heard().starts_with("b saw"));
        // Datagrams leave who is still there, once it takes no new calls.
        for (next, name) in [(0, "a"), (1, "b")] {
            boards.tasks[next].accepts_connections = true;
            boards.tasks[1 - next].accepts_connections = false;
            boards.apply().await;
            assert!(heard().starts_with(name));
        }
        boards.tasks[0].accepts_connections = true;
        boards.tasks.remove(1);
        boards.apply().await;
        assert_eq!(
            line.read(&mut [0; 1]).unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );
        assert!(heard().starts_with("a saw"));
    });
}

#[test]
fn addresses_that_are_not_in_the_map_are_looked_for_on_no_other_board() {
    place::run(async |place| {
        let (boards, tasks) = serving(&place).await;
        let sent = || {
            let line = format!("ip -s -o link show bramblex-{APP:06x}");
            let said = boards.boards[0].sh(&line);
            let after = said.split("TX:").nth(1).unwrap();
            let numbers = after.split_once('\\').unwrap().1;
            numbers.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap()
        };
        let here = Some(tasks[0].namespace.as_path());
        within(&tasks[0].namespace, "nft delete table ip6 bramble");
        let before = sent();
        assert!(
            call_udp(here, "fd00:1::77".parse::<Ipv6Addr>().unwrap(), PORT)
                .await
                .is_err()
        );
        assert_eq!(sent(), before);
        assert!(call(here, task(1), PORT).await.is_ok());
        assert!(sent() > before);
    });
}

/// Only where the kernel was started without IPv6 (`ipv6.disable=1`).
#[test]
fn a_board_without_ipv6_is_in_the_network_by_ipv4() {
    if std::path::Path::new("/proc/sys/net/ipv6").exists() {
        return verdict::skip("this kernel has IPv6");
    }
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.ipv6 = Some(beside());
        boards.add("a", 0, 11);
        boards.add("b", 1, 12);
        for board in 0..2 {
            let network_map = Arc::new(boards.network_map(board));
            let network = boards.boards[board].network();
            Networking::apply(network, network_map).await.unwrap();
        }
        let tasks = [boards.attach("a").await, boards.attach("b").await];
        for (task, name) in tasks.iter().zip(["a", "b"]) {
            serve(Some(&task.namespace), PORT, name).await;
        }
        let here = Some(tasks[0].namespace.as_path());
        assert_eq!(
            call(here, at(APP, 12), PORT).await.unwrap(),
            format!("b saw {}", at(APP, 11))
        );
        let answers = ask(here, WEB, PORT, 10).await;
        assert_eq!(answers.into_values().collect::<Vec<_>>(), [5, 5]);
    });
}

/// A board and one of its tasks, as text to compare.
fn all(board: &Board, task: &Sandbox) -> String {
    let inside = "ip -6 -o addr show scope global | tr -s ' ' | cut -d' ' -f2,4; nft list ruleset";
    board.trace() + &sorted(&within(&task.namespace, &format!("sh -ec \"{inside}\"")))
}

#[test]
fn a_restarted_daemon_mends_all_that_was_broken() {
    place::run(async |place| {
        let (mut boards, tasks) = serving(&place).await;
        let before = all(&boards.boards[0], &tasks[0]);
        boards.apply().await;
        assert_eq!(
            changes(&before, &all(&boards.boards[0], &tasks[0])),
            "",
            "the same map again"
        );
        let inside = |line: &str| format!("nsenter --net={} {line}", tasks[0].namespace.display());
        for breakage in [
            format!("ip -6 neigh flush nud permanent dev bramble-{APP:06x}"),
            format!("ip -6 neigh add fd00:1::63 lladdr 02:42:0a:00:01:63 dev bramble-{APP:06x}"),
            inside("ip -6 addr del fd00:1::b/64 dev eth0"),
            inside("nft delete table ip6 bramble"),
            format!(
                "ip link del bramble-{APP:06x}; rm {}/network.json",
                boards.boards[0].dir.display()
            ),
        ] {
            boards.boards[0].shut();
            boards.boards[0].sh(&breakage);
            boards.boards[0].reopen().await;
            boards.apply_one(0).await;
            let after = all(&boards.boards[0], &tasks[0]);
            assert_eq!(changes(&before, &after), "", "{breakage}");
            let web = beside().ipv6_of(WEB);
            let answers = ask(Some(&tasks[0].namespace), web, PORT, 3).await;
            assert_eq!(answers.len(), 3, "{breakage}: {answers:?}");
        }
    });
}
