//! Connections to tasks that take no more, or are gone.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    path::Path,
    time::Duration,
};

use crate::place::{
    self,
    boards::{Boards, CALLER, WEB, lan},
    inside,
};

#[test]
fn draining_tasks_may_finish_and_connections_to_removed_ones_are_cut() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        for task in &tasks {
            echo(Some(&task.namespace)).await;
        }
        boards.tasks[0].accepts_connections = false;
        boards.tasks[2].accepts_connections = false;
        boards.apply().await;
        let mut line = dial(None, lan(0)).await;
        assert!(alive(&mut line));
        boards.tasks[1].accepts_connections = false;
        boards.tasks[2].accepts_connections = true;
        boards.apply().await;
        assert!(alive(&mut line), "it may finish");
        let mut other = dial(None, lan(0)).await;
        assert!(alive(&mut other));
        // Who waits for an answer, too: a caller on the LAN, the board itself, a task by the virtual address.
        let board = boards.boards[0].namespace();
        boards.tasks[1].accepts_connections = true;
        boards.tasks[2].accepts_connections = false;
        boards.apply().await;
        let waiting = [
            dial(None, lan(0)).await,
            dial(None, lan(1)).await,
            dial(Some(&board), lan(0)).await,
            dial(Some(&board), Ipv4Addr::LOCALHOST).await,
            dial_port(Some(&tasks[2].namespace), WEB, 80).await,
        ];
        boards.tasks.remove(1);
        boards.apply().await;
        boards.boards[1].network().detach(&"b".into()).await.unwrap();
        for (n, mut one) in waiting.into_iter().enumerate() {
            let heard = one.read(&mut [0; 1]).unwrap_err();
            assert_eq!(heard.kind(), std::io::ErrorKind::ConnectionReset, "{n}");
        }
        assert!(!alive(&mut line), "cut");
        assert!(alive(&mut other), "another's");
    });
}

/// A board that loses its power answers nothing: who calls then must not fail with it.
#[test]
fn an_unanswered_call_goes_to_another_task() {
    call_a_silent_task(|boards| drop(boards.tasks.remove(1)));
}

/// The task of a silent board stays in the network until the board counts as down.
#[test]
fn an_unanswered_call_leaves_a_task_that_takes_no_more_connections() {
    call_a_silent_task(|boards| boards.tasks[1].accepts_connections = false);
}

fn call_a_silent_task(give_up: fn(&mut Boards)) {
    place::run(async move |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        for task in &tasks {
            echo(Some(&task.namespace)).await;
        }
        let nft = |command: &str| {
            let dead = tasks[1].namespace.display();
            place::sh(&format!("nsenter --net={dead} nft '{command}'"))
        };
        nft("add table ip off");
        nft("add chain ip off in { type filter hook input priority 0; }");
        nft("add rule ip off in tcp dport 80 counter drop");
        boards.tasks[0].accepts_connections = false;
        boards.tasks[2].accepts_connections = false;
        boards.apply().await;
        let calling = tokio::spawn(inside(None, || {
            TcpStream::connect_timeout(&(lan(0), 8080).into(), Duration::from_secs(20))
        }));
        while nft("list table ip off").contains("packets 0 ") {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        boards.tasks[2].accepts_connections = true;
        give_up(&mut boards);
        boards.apply().await;
        let mut line = calling.await.unwrap().expect("somebody else answers");
        line.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
        assert!(alive(&mut line));
    });
}

#[test]
fn one_port_of_a_caller_may_call_by_two_boards() {
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        echo(Some(&tasks[2].namespace)).await;
        boards.tasks[0].accepts_connections = false;
        boards.tasks[1].accepts_connections = false;
        boards.apply().await;
        let mut lines: Vec<TcpStream> = (0..3).map(|board| dial_from(40_000, lan(board))).collect();
        for line in &mut lines {
            assert!(alive(line));
        }
    });
}

/// Calls a board from a port of the caller's choice.
fn dial_from(port: u16, board: Ipv4Addr) -> TcpStream {
    use nix::sys::socket::{
        AddressFamily, SockFlag, SockType, SockaddrIn, bind, connect, setsockopt, socket, sockopt,
    };
    use std::os::fd::AsRawFd;
    let own = socket(
        AddressFamily::Inet,
        SockType::Stream,
        SockFlag::SOCK_CLOEXEC,
        None,
    )
    .unwrap();
    setsockopt(&own, sockopt::ReuseAddr, &true).unwrap();
    let [a, b, c, d] = CALLER.octets();
    bind(own.as_raw_fd(), &SockaddrIn::new(a, b, c, d, port)).unwrap();
    let [a, b, c, d] = board.octets();
    connect(own.as_raw_fd(), &SockaddrIn::new(a, b, c, d, 8080)).unwrap();
    let stream = TcpStream::from(own);
    stream.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
    stream
}

/// Sends back whatever it gets, at port 80.
async fn echo(namespace: Option<&Path>) {
    inside(namespace, || {
        let server = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 80)).unwrap();
        std::thread::spawn(move || {
            while let Ok((mut stream, _)) = server.accept() {
                std::thread::spawn(move || {
                    let mut heard = [0; 1];
                    while stream.read_exact(&mut heard).is_ok() && stream.write_all(&heard).is_ok() {}
                });
            }
        });
    })
    .await;
}

async fn dial(from: Option<&Path>, board: Ipv4Addr) -> TcpStream {
    dial_port(from, board, 8080).await
}

async fn dial_port(from: Option<&Path>, address: Ipv4Addr, port: u16) -> TcpStream {
    inside(from, move || {
        let patience = Duration::from_secs(2);
        let stream = TcpStream::connect_timeout(&SocketAddr::from((address, port)), patience).unwrap();
        stream.set_read_timeout(Some(patience)).unwrap();
        stream
    })
    .await
}

/// True if the other end sends back what it gets.
fn alive(line: &mut TcpStream) -> bool {
    line.write_all(b"?").is_ok() && line.read_exact(&mut [0; 1]).is_ok()
}
