//! The routing mesh: every board answers, and the caller's own address is seen.

mod connections;
mod datagrams;
mod ipv6;
mod sizes;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{Ipv4Addr, TcpListener},
};

use crate::place::{
    self, ask,
    boards::{APP, Boards, CALLER, MESH, at, changes, gate, lan, serving},
    call, call_from_port, call_udp, inside, serve, serve_at,
};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// The answers to thirty calls that go to three tasks in turn.
fn thirds(seen: Ipv4Addr) -> BTreeMap<String, usize> {
    NAMES.map(|name| (format!("{name} saw {seen}"), 10)).into()
}

#[test]
fn every_board_answers_in_turn_and_the_caller_is_seen() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        for (board, machine) in boards.boards.iter().enumerate() {
            assert_eq!(
                ask(None, lan(board), 8080, 30).await,
                thirds(CALLER),
                "board {board}"
            );
            for _ in 0..3 {
                let answer = call_udp(None, lan(board), 8080).await.unwrap();
                assert!(answer.ends_with(&format!("saw {CALLER}")), "{answer}");
            }
            // The board itself, and its neighbour.
            let here = machine.namespace();
            assert_eq!(ask(Some(&here), lan(board), 8080, 30).await, thirds(lan(board)));
            assert_eq!(
                ask(Some(&here), Ipv4Addr::LOCALHOST, 8080, 30).await,
                thirds(gate(MESH, board))
            );
            assert_eq!(
                ask(Some(&here), lan((board + 1) % 3), 8080, 30).await,
                thirds(lan(board))
            );
            let refused = call(None, lan(board), 8081).await.unwrap_err();
            assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
            let refused = call_udp(None, lan(board), 8081).await.unwrap_err();
            assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
        }
    });
}

#[test]
fn the_lan_comes_before_a_network_with_its_subnet() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        serving(&mut boards).await;
        let before = boards.boards[0].trace();
        // Each board gets the very address that another has in the network.
        let move_to = async |boards: &Boards, address: &dyn Fn(usize) -> Ipv4Addr| {
            for (n, board) in boards.boards.iter().enumerate() {
                let address = address(n);
                board.sh(&format!(
                    "ip addr flush dev lan0; ip addr add {address}/24 dev lan0"
                ));
                board.network().reconcile_lan(BTreeSet::new()).await.unwrap();
            }
        };
        let moved = |n: usize| gate(MESH, (n + 1) % 3);
        move_to(&boards, &moved).await;
        place::sh("ip addr add 10.0.0.200/24 dev lan");
        let here = boards.boards[0].namespace();
        serve(Some(&boards.boards[1].namespace()), 91, "board").await;
        let said = call(Some(&here), moved(1), 91).await.unwrap();
        assert_eq!(said, format!("board saw {}", moved(0)));
        // Nobody on the LAN is taken for a task.
        for from in [None, Some(here.as_path())] {
            let refused = call(from, moved(0), 8080).await.unwrap_err();
            assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
        }
        place::sh("ip addr del 10.0.0.200/24 dev lan");
        move_to(&boards, &lan).await;
        assert_eq!(changes(&before, &boards.boards[0].trace()), "");
        assert_eq!(ask(None, lan(0), 8080, 3).await.len(), 3);
    });
}

#[test]
fn a_caller_on_a_lan_with_the_subnet_of_a_task_s_network_is_answered() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        serving(&mut boards).await;
        let caller = at(APP, 200);
        place::sh(&format!("ip addr add {caller}/24 dev lan"));
        for (last, board) in (201..).zip(&boards.boards) {
            board.sh(&format!("ip addr add {}/24 dev lan0", at(APP, last)));
            board.network().reconcile_lan(BTreeSet::new()).await.unwrap();
        }
        for last in 201..204 {
            let answers = ask(None, at(APP, last), 8080, 30).await;
            assert_eq!(answers, thirds(caller), "{last}");
        }
    });
}

#[test]
fn a_program_of_the_board_keeps_its_port() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        let here = boards.boards[0].namespace();
        serve(Some(&here), 8080, "program").await;
        // From outside at once; the board's own calls once it has looked again.
        let own = |seen| BTreeMap::from([(format!("program saw {seen}"), 6)]);
        assert_eq!(ask(None, lan(0), 8080, 6).await, own(CALLER));
        assert_eq!(ask(None, lan(1), 8080, 30).await, thirds(CALLER));
        // The second call finds the first one's socket in TIME_WAIT, and not the listener.
        for _ in 0..2 {
            let answer = call_from_port(20_000, lan(0), 8080).await.unwrap();
            assert_eq!(answer, format!("program saw {CALLER}"));
        }
        boards.apply().await;
        assert_eq!(ask(Some(&here), lan(0), 8080, 6).await, own(lan(0)));
        // Also while nobody is behind the port.
        for task in &mut boards.tasks {
            task.accepts_connections = false;
        }
        boards.apply().await;
        assert_eq!(ask(None, lan(0), 8080, 6).await, own(CALLER));
        let refused = call(None, lan(1), 8080).await.unwrap_err();
        assert_eq!(refused.kind(), std::io::ErrorKind::ConnectionRefused);
    });
}

#[test]
fn a_port_is_served_once_a_program_of_the_board_has_left_it() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        let here = boards.boards[0].namespace();
        for address in [None, Some(lan(0))] {
            let listen = || TcpListener::bind((Ipv4Addr::UNSPECIFIED, 8080)).unwrap();
            let program = inside(Some(&here), listen).await;
            boards.published_at = address;
            boards.apply().await;
            drop(program);
            // There is no news of the networks, but a look every few seconds. The first one may find the port still taken: a command that another
            // test starts just now has all open sockets for a moment.
            for _ in 0..100 {
                let network = boards.boards[0].network();
                network.reconcile_lan(BTreeSet::new()).await.unwrap();
                if call(Some(&here), lan(0), 8080).await.is_ok() {
                    break;
                }
            }
            assert_eq!(
                ask(Some(&here), lan(0), 8080, 30).await,
                thirds(lan(0)),
                "{address:?}"
            );
        }
    });
}

/// As the board's own resolver does while the LAN's DNS server is a service on this very board.
#[test]
fn a_program_at_a_loopback_address_leaves_the_others_to_the_mesh() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        let here = boards.boards[0].namespace();
        let loopback = Ipv4Addr::new(127, 0, 0, 53);
        serve_at(Some(&here), (loopback, 8080).into(), "resolver").await;
        boards.apply().await;
        let own = call(Some(&here), loopback, 8080).await.unwrap();
        assert!(own.starts_with("resolver saw"), "{own}");
        assert_eq!(ask(Some(&here), lan(0), 8080, 30).await, thirds(lan(0)));
        let answer = call_udp(Some(&here), lan(0), 8080).await.unwrap();
        assert!(answer.ends_with(&format!("saw {}", lan(0))), "{answer}");
        assert!(!answer.starts_with("resolver"), "{answer}");
    });
}

#[test]
fn a_task_may_call_its_own_published_port() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        let task = &tasks[0];
        for at in [lan(0), task.gateway] {
            assert_eq!(
                ask(Some(&task.namespace), at, 8080, 30).await,
                thirds(gate(MESH, 0))
            );
        }
        assert_eq!(ask(Some(&task.namespace), lan(1), 8080, 30).await, thirds(lan(0)));
    });
}

#[test]
fn outsiders_do_not_get_into_the_networks() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        for subnet in [at(APP, 0), at(MESH, 0)] {
            place::sh(&format!("ip route add {subnet}/24 via {}", lan(0)));
        }
        for address in [at(APP, 11), at(MESH, 11)] {
            assert!(call(None, address, 80).await.is_err(), "{address}");
        }
        // Nor by a tunnel of their own.
        place::sh(&format!(
            "ip route del {0}/24; ip link add vx type vxlan id {APP} dstport 4789 remote {1}; ip addr add 10.0.1.77/24 dev vx
             ip link set vx up; ip neigh add 10.0.1.11 dev vx lladdr 02:42:0a:00:01:0b",
            at(APP, 0), lan(0)
        ));
        let before = received(&boards.boards[0]);
        assert!(call(None, at(APP, 11), 80).await.is_err());
        assert_eq!(
            received(&boards.boards[0]),
            before,
            "nothing came out of the tunnel"
        );
    });
}

/// The number of packets that came out of a board's tunnel.
fn received(board: &place::boards::Board) -> String {
    board.sh(&format!("ip -s link show bramblex-{APP:06x} | sed -n 4p"))
}
