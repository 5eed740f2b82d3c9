//! Datagrams, which have no connection that could end, and ports that lead elsewhere after an update.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, UdpSocket},
    time::Duration,
};

use model::{PortProtocol, network_map::Target};

use super::serving;
use crate::place::{
    self, ask,
    boards::{Boards, CALLER, WEB, lan},
    call, call_udp, datagrams, inside, receive, serve,
};

#[test]
fn datagrams_go_to_who_is_there() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        boards.tasks[2].accepts_connections = false;
        boards.tasks[0].accepts_connections = false;
        boards.apply().await;
        let lan_socket = datagrams(None, lan(0), 8080).await;
        let task_socket = datagrams(Some(&tasks[2].namespace), WEB, 80).await;
        for socket in [&lan_socket, &task_socket] {
            assert!(receive(socket).unwrap().starts_with("b saw"));
        }
        boards.tasks[0].accepts_connections = true;
        boards.apply().await;
        for socket in [&lan_socket, &task_socket] {
            assert!(receive(socket).unwrap().starts_with("b saw"), "it is still there");
        }
        // Before it ends: it is still there, and would answer.
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        for socket in [&lan_socket, &task_socket] {
            assert!(receive(socket).unwrap().starts_with("a saw"));
        }
        // While nobody else is there it may go on.
        boards.tasks[0].accepts_connections = false;
        boards.apply().await;
        for socket in [&lan_socket, &task_socket] {
            assert!(receive(socket).unwrap().starts_with("a saw"));
        }
        boards.tasks[1].accepts_connections = true;
        boards.tasks.remove(0);
        boards.apply().await;
        boards.boards[0].network().detach(&"a".into()).await.unwrap();
        for socket in [&lan_socket, &task_socket] {
            assert!(receive(socket).unwrap().starts_with("b saw"));
        }
    });
}

/// As a DNS server has it that leaves the port at other addresses to the board's resolver.
#[test]
fn datagrams_to_a_port_at_one_address_are_answered() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        boards.published_at = Some(lan(0));
        serving(&mut boards).await;
        for _ in 0..3 {
            let answer = call_udp(None, lan(0), 8080).await.unwrap();
            assert!(answer.ends_with(&format!("saw {CALLER}")), "{answer}");
        }
    });
}

/// As those of computers that send their logs to the board.
#[test]
fn datagrams_that_went_to_a_program_of_the_board_go_to_tasks_once_it_has_ended() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let _tasks = serving(&mut boards).await;
        let board = boards.boards[0].namespace();
        let listen = || {
            let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 8080)).unwrap();
            socket.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
            socket
        };
        let program = inside(Some(&board), listen).await;
        boards.apply().await;
        let socket = datagrams(None, lan(0), 8080).await;
        socket.send(b"?").unwrap();
        program.recv_from(&mut [0; 1]).unwrap();
        drop(program);
        // The first look may find the port still taken: a command that another test starts just now has all open sockets for a moment.
        let mut answer = String::new();
        for _ in 0..100 {
            let network = boards.boards[0].network();
            network.reconcile_lan(BTreeSet::new()).await.unwrap();
            if let Ok(text) = receive(&socket) {
                answer = text;
                break;
            }
        }
        assert!(answer.ends_with(&format!("saw {CALLER}")), "{answer}");
    });
}

#[test]
fn datagrams_that_came_before_their_port_was_published_find_it() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let board = boards.boards[0].namespace();
        let early = [
            datagrams(None, lan(0), 8080).await,
            datagrams(None, lan(1), 8080).await,
            datagrams(Some(&board), lan(0), 8080).await,
            datagrams(Some(&board), Ipv4Addr::LOCALHOST, 8080).await,
        ];
        for socket in &early {
            receive(socket).unwrap_err();
        }
        // Also those that come while the first task starts.
        boards.add("a", 0, 11);
        boards.tasks[0].accepts_connections = false;
        boards.apply().await;
        for socket in &early {
            receive(socket).unwrap_err();
        }
        let task = boards.attach("a").await;
        serve(Some(&task.namespace), 80, "a").await;
        boards.tasks[0].accepts_connections = true;
        boards.apply().await;
        for (n, socket) in early.iter().enumerate() {
            assert!(receive(socket).is_ok(), "{n}");
        }
    });
}

#[test]
fn a_task_is_called_where_it_listens_though_its_service_s_port_leads_elsewhere_now() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = serving(&mut boards).await;
        serve(Some(&tasks[0].namespace), 81, "old").await;
        let targets = |target| {
            let port = |protocol| Target {
                protocol,
                published: 8080,
                target,
            };
            [PortProtocol::Tcp, PortProtocol::Udp].map(port).to_vec()
        };
        boards.tasks[0].targets = targets(Some(81));
        boards.tasks[1].accepts_connections = false;
        boards.tasks[2].accepts_connections = false;
        boards.apply().await;
        let old = format!("old saw {CALLER}");
        for board in 0..2 {
            assert_eq!(call(None, lan(board), 8080).await.unwrap(), old);
            assert_eq!(call_udp(None, lan(board), 8080).await.unwrap(), old);
        }
        // One that never had the port is better than nobody, and no longer than that.
        boards.tasks[0].targets = targets(None);
        boards.apply().await;
        let socket = datagrams(None, lan(1), 8080).await;
        assert!(receive(&socket).unwrap().starts_with("a saw"));
        boards.tasks[1].accepts_connections = true;
        boards.apply().await;
        assert!(receive(&socket).unwrap().starts_with("b saw"));
        assert_eq!(ask(None, lan(0), 8080, 4).await.len(), 1);
    });
}
