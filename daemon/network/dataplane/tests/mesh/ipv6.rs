//! The routing mesh at the boards' IPv6 addresses.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{ErrorKind, Read, Write},
    net::{Ipv6Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::Arc,
    time::Duration,
};

use exec::Sandbox;
use model::{network_map::NetworkMap, route::Reach};

use super::NAMES;
use crate::place::{
    self, ask,
    boards::{Boards, lan, serving},
    call, call_udp, inside, serve_at, sh, within,
};

const CALLER: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 1, 0, 0, 0, 0, 0x200);
/// An address of the caller's machine in another network.
const STRANGER: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 9, 0, 0, 0, 0, 9);
const PATIENCE: Option<Duration> = Some(Duration::from_secs(5));

fn lan6(board: usize) -> Ipv6Addr {
    Ipv6Addr::new(0x2001, 0xdb8, 1, 0, 0, 0, 0, 1 + u16::try_from(board).unwrap())
}

/// Gives the LAN a prefix, with the caller as its router.
async fn add_addresses(boards: &Boards) {
    sh(&format!(
        "ip addr add {CALLER}/64 dev lan nodad; ip addr add {STRANGER}/128 dev lo"
    ));
    for (n, board) in boards.boards.iter().enumerate() {
        // A router solicits neighbours from its link-local address, which the kernel's own is too late for.
        board.sh(&format!(
            "ip addr add fe80::{}/64 dev lan0 nodad; ip addr add {}/64 dev lan0 nodad; ip -6 route add default via {CALLER}",
            n + 1,
            lan6(n)
        ));
        board.network().reconcile_lan(BTreeSet::new()).await.unwrap();
    }
}

async fn serving_both(place: &place::Place) -> (Boards, Vec<Sandbox>) {
    let mut boards = Boards::new(&place.dir).await;
    let tasks = boards.populate().await;
    for (task, name) in tasks.iter().zip(NAMES) {
        serve_at(Some(&task.namespace), (Ipv6Addr::UNSPECIFIED, 80).into(), name).await;
    }
    add_addresses(&boards).await;
    (boards, tasks)
}

async fn apply_changed(boards: &Boards, change: impl Fn(&mut NetworkMap)) {
    for (n, board) in boards.boards.iter().enumerate() {
        let mut network_map = boards.network_map(n);
        change(&mut network_map);
        assert_eq!(board.network().apply(Arc::new(network_map)).await.unwrap(), []);
    }
}

fn datagrams(from: Ipv6Addr, port: u16) -> UdpSocket {
    let socket = UdpSocket::bind((from, 0)).unwrap();
    socket.connect((lan6(0), port)).unwrap();
    socket.set_read_timeout(PATIENCE).unwrap();
    socket
}

async fn answer(socket: &UdpSocket) -> Result<String, ErrorKind> {
    let socket = socket.try_clone().unwrap();
    let answer = inside(None, move || place::receive(&socket)).await;
    answer.map_err(|error| error.kind())
}

#[test]
fn every_board_answers_in_turn_and_the_caller_is_seen() {
    place::run(async |place| {
        let (mut boards, _tasks) = serving_both(&place).await;
        boards.boards[1].reopen().await;
        boards.boards[2].without_bridge_netfilter();
        let thirds = |seen: Ipv6Addr| BTreeMap::from(NAMES.map(|name| (format!("{name} saw {seen}"), 2)));
        for (board, machine) in boards.boards.iter().enumerate() {
            assert_eq!(
                ask(None, lan6(board), 8080, 6).await,
                thirds(CALLER),
                "board {board}"
            );
            for _ in 0..3 {
                let answer = call_udp(None, lan6(board), 8080).await.unwrap();
                assert!(answer.ends_with(&format!("saw {CALLER}")), "{answer}");
            }
            let here = machine.namespace();
            assert_eq!(ask(Some(&here), lan6(board), 8080, 6).await, thirds(lan6(board)));
            let refused = call(None, lan6(board), 8081).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        }
        for (published, target) in [(8080, 80), (78, 78)] {
            apply_changed(&boards, |map| {
                map.ports.truncate(2);
                for port in &mut map.ports {
                    (port.published, port.target, port.following) = (published, target, 5);
                }
            })
            .await;
            let port = published + 80 - target;
            assert_eq!(ask(None, lan6(0), port, 6).await, thirds(CALLER), "a range");
            call_udp(None, lan6(0), port).await.unwrap();
        }
    });
}

#[test]
fn a_program_that_listens_by_ipv4_only_refuses_at_once() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        add_addresses(&boards).await;
        for _ in 0..3 {
            let refused = call(None, lan6(0), 8080).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
            let refused = call_udp(None, lan6(0), 8080).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        }
    });
}

#[test]
fn tasks_without_ipv6_get_no_such_calls_and_go_on_by_ipv4() {
    place::run(async |place| {
        let (mut boards, tasks) = serving_both(&place).await;
        apply_changed(&boards, |map| {
            map.networks[0]
                .peers
                .iter_mut()
                .for_each(|peer| peer.mesh_ipv6 = false)
        })
        .await;
        let own = BTreeMap::from([(format!("a saw {CALLER}"), 3)]);
        assert_eq!(ask(None, lan6(0), 8080, 3).await, own);

        within(
            &tasks[0].namespace,
            "sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6'",
        );
        boards.boards[0].reopen().await;
        boards.apply().await;
        assert_eq!(ask(None, lan(0), 8080, 3).await.len(), 3);

        apply_changed(&boards, |map| {
            (map.networks[0].mtu, map.networks[0].full_packets) = (Some(1200), false)
        })
        .await;
        assert_eq!(ask(None, lan(1), 8080, 3).await.len(), 3);
        let refused = call(None, lan6(1), 8080).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
    });
}

#[test]
fn a_stranger_is_answered_only_while_the_port_reaches_the_internet() {
    place::run(async |place| {
        let (boards, _tasks) = serving_both(&place).await;
        let stranger = datagrams(STRANGER, 8080);
        assert_eq!(answer(&stranger).await, Err(ErrorKind::ConnectionRefused));
        apply_changed(&boards, |map| map.ports[1].reach = Reach::Internet).await;
        assert!(
            answer(&stranger)
                .await
                .unwrap()
                .ends_with(&format!("saw {STRANGER}"))
        );
        apply_changed(&boards, |map| map.ports[0].reach = Reach::Internet).await;
        assert_eq!(answer(&stranger).await, Err(ErrorKind::ConnectionRefused));
    });
}

#[test]
fn calls_to_a_task_that_is_gone_are_cut() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        add_addresses(&boards).await;
        for other in [0, 2] {
            boards.tasks[other].accepts_connections = false;
        }
        boards.apply().await;
        let all = SocketAddr::from((Ipv6Addr::UNSPECIFIED, 80));
        let silent = inside(Some(&tasks[1].namespace), move || TcpListener::bind(all).unwrap()).await;
        let mut line = TcpStream::connect((lan6(0), 8080)).unwrap();
        line.set_read_timeout(PATIENCE).unwrap();
        let (mut other_end, _) = silent.accept().unwrap();
        other_end.write_all(&[7; 8000]).unwrap();
        line.read_exact(&mut [0; 8000]).unwrap();
        boards.tasks.remove(1);
        boards.apply_one(0).await;
        assert_eq!(
            line.read(&mut [0]).unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );
    });
}

#[test]
fn the_board_stays_a_host_unless_its_owner_makes_it_a_router() {
    place::run(async |place| {
        let (mut boards, tasks) = serving_both(&place).await;
        let switches = "cd /proc/sys/net/ipv6/conf; cat all/forwarding default/forwarding lan0/forwarding lan0/accept_ra";
        let read = |boards: &Boards| {
            boards.boards[0]
                .sh(switches)
                .split_whitespace()
                .collect::<String>()
        };
        assert_eq!(read(&boards), "2001");
        let outside = within(&tasks[0].namespace, "ip -6 route show default");
        assert_eq!(outside, "");

        // The caller sends to board 1 by way of board 0. Datagrams keep their order, so a later one shows that the first was dropped.
        let beyond = boards.boards[1].namespace();
        let receiver = inside(Some(&beyond), || UdpSocket::bind((lan6(1), 7000)).unwrap()).await;
        receiver.set_read_timeout(PATIENCE).unwrap();
        boards.boards[0].reopen().await;
        sh(&format!(
            "echo 0 >/proc/sys/net/ipv6/conf/lan/accept_redirects; ip route add {}/128 via {}",
            lan6(1),
            lan6(0)
        ));
        call(None, lan6(0), 8080).await.unwrap();
        let sender = UdpSocket::bind((CALLER, 0)).unwrap();
        sender.send_to(&[1], (lan6(1), 7000)).unwrap();
        boards.boards[0].sh("echo 1 >/proc/sys/net/ipv6/conf/all/forwarding");
        boards.boards[0]
            .network()
            .reconcile_lan(BTreeSet::new())
            .await
            .unwrap();
        sender.send_to(&[2], (lan6(1), 7000)).unwrap();
        let mut first = [0];
        receiver.recv(&mut first).unwrap();
        assert_eq!(first, [2]);

        for (board, left) in boards.boards.iter().zip(["1", "0"]) {
            board.network().close().await.unwrap();
            assert_eq!(
                board.sh("cat /proc/sys/net/ipv6/conf/all/forwarding").trim(),
                left
            );
        }
    });
}
