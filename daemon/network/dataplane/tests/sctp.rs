//! SCTP by the routing mesh and by virtual addresses. On a kernel without it the tests are skipped;
//! `tests/vm/run network` runs them on one that has it.

use std::{
    collections::BTreeMap,
    io::{ErrorKind, Read, Result, Write},
    net::{Ipv4Addr, SocketAddrV4, TcpListener, TcpStream},
    os::fd::{AsRawFd, OwnedFd},
    path::Path,
    time::Duration,
};

use exec::Sandbox;
use nix::{
    errno::Errno,
    sys::{
        socket::{
            AddressFamily, Backlog, SockFlag, SockProtocol, SockType, SockaddrIn, bind, connect, listen,
            setsockopt, socket, sockopt::SendTimeout,
        },
        time::{TimeVal, TimeValLike},
    },
};

use crate::place::{
    self,
    boards::{APP, Boards, CALLER, IDLE, WEB, at, lan},
    inside,
};

const NAMES: [&str; 3] = ["a", "b", "c"];

/// A socket that behaves as one of TCP does: one association, read and written as a stream.
fn sctp() -> nix::Result<OwnedFd> {
    socket(
        AddressFamily::Inet,
        SockType::Stream,
        SockFlag::SOCK_CLOEXEC,
        SockProtocol::Sctp,
    )
}

/// Runs a test with a task on each of three boards, which says who it is and whom it sees, and then whatever it hears.
fn with_tasks(test: impl AsyncFnOnce(Boards, Vec<Sandbox>) + Send + 'static) {
    if let Err(Errno::EPROTONOSUPPORT) = sctp() {
        return verdict::skip("this kernel has no SCTP");
    }
    place::run(async |place| {
        let mut boards = Boards::new(&place.dir).await;
        let tasks = boards.populate().await;
        for (task, name) in tasks.iter().zip(NAMES) {
            inside(Some(&task.namespace), move || serve(name)).await;
        }
        test(boards, tasks).await;
    });
}

fn serve(name: &'static str) {
    let own = sctp().unwrap();
    bind(own.as_raw_fd(), &SockaddrIn::new(0, 0, 0, 0, 80)).unwrap();
    listen(&own, Backlog::new(64).unwrap()).unwrap();
    let server = TcpListener::from(own);
    std::thread::spawn(move || {
        while let Ok((mut caller, from)) = server.accept() {
            std::thread::spawn(move || {
                // Each write is a message.
                let _ = caller.write_all(format!("{name} saw {}", from.ip()).as_bytes());
                let mut heard = [0; 64];
                while let Ok(length @ 1..) = caller.read(&mut heard) {
                    let _ = caller.write_all(&heard[..length]);
                }
            });
        }
    });
}

/// An association, and what its server said first.
async fn dial(from: Option<&Path>, address: Ipv4Addr, port: u16) -> Result<(TcpStream, String)> {
    inside(from, move || {
        let own = sctp()?;
        setsockopt(&own, SendTimeout, &TimeVal::seconds(20))?;
        connect(
            own.as_raw_fd(),
            &SockaddrIn::from(SocketAddrV4::new(address, port)),
        )?;
        let mut stream = TcpStream::from(own);
        stream.set_read_timeout(Some(Duration::from_secs(20)))?;
        let mut heard = [0; 64];
        let length = stream.read(&mut heard)?;
        Ok((stream, String::from_utf8_lossy(&heard[..length]).into_owned()))
    })
    .await
}

/// The number of answers from each server.
async fn ask(from: Option<&Path>, address: Ipv4Addr, port: u16, times: usize) -> BTreeMap<String, usize> {
    let mut answers = BTreeMap::new();
    for n in 0..times {
        let dialled = dial(from, address, port).await;
        let (_, said) = dialled.unwrap_or_else(|error| panic!("{n}: {address}:{port}: {error}, {answers:?}"));
        *answers.entry(said).or_default() += 1;
    }
    answers
}

/// After three to five seconds each end tries all addresses that it heard of the other: nobody may abort for that.
fn stay(lines: &mut [TcpStream]) {
    for _ in 0..5 {
        for (n, line) in lines.iter_mut().enumerate() {
            line.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
            let heard = line.read(&mut [0; 1]).unwrap_err();
            assert_eq!(heard.kind(), ErrorKind::WouldBlock, "{n}");
        }
    }
}

fn thirds(seen: Ipv4Addr) -> BTreeMap<String, usize> {
    NAMES.map(|name| (format!("{name} saw {seen}"), 3)).into()
}

#[test]
fn every_board_answers_in_turn_and_the_caller_is_seen() {
    with_tasks(async |boards, _tasks| {
        let mut lines = vec![dial(None, lan(0), 8080).await.unwrap().0];
        for (board, machine) in boards.boards.iter().enumerate() {
            assert_eq!(
                ask(None, lan(board), 8080, 9).await,
                thirds(CALLER),
                "board {board}"
            );
            let here = machine.namespace();
            let next = lan((board + 1) % 3);
            assert_eq!(ask(Some(&here), next, 8080, 9).await, thirds(lan(board)));
            let refused = dial(None, lan(board), 8081).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
            lines.push(dial(Some(&here), next, 8080).await.unwrap().0);
        }
        stay(&mut lines);
    });
}

#[test]
fn a_virtual_address_is_served_in_turn() {
    with_tasks(async |_boards, tasks| {
        for (task, last) in tasks.iter().zip(11..) {
            let here = Some(task.namespace.as_path());
            assert_eq!(ask(here, WEB, 80, 9).await, thirds(at(APP, last)));
            let refused = dial(here, IDLE, 80).await.unwrap_err();
            assert_eq!(refused.kind(), ErrorKind::ConnectionRefused);
        }
        let mut lines = Vec::new();
        for _ in NAMES {
            lines.push(dial(Some(&tasks[0].namespace), WEB, 80).await.unwrap().0);
        }
        stay(&mut lines);
    });
}

#[test]
fn a_caller_that_waits_for_a_task_that_is_gone_gets_an_abort() {
    with_tasks(async |mut boards, tasks| {
        boards.tasks[0].accepts_connections = false;
        boards.tasks[2].accepts_connections = false;
        boards.apply().await;
        let mut waiting = Vec::new();
        for (from, address, port) in [
            (None, lan(0), 8080),
            (None, lan(1), 8080),
            (Some(tasks[2].namespace.as_path()), WEB, 80),
        ] {
            let (mut line, said) = dial(from, address, port).await.unwrap();
            assert!(said.starts_with("b saw"), "{said}");
            line.write_all(b"still there?").unwrap();
            assert_eq!(line.read(&mut [0; 64]).unwrap(), 12);
            waiting.push(line);
        }
        boards.tasks.remove(1);
        boards.apply().await;
        boards.boards[1].network().detach(&"b".into()).await.unwrap();
        for (n, mut one) in waiting.into_iter().enumerate() {
            let heard = one.read(&mut [0; 1]).unwrap_err();
            assert_eq!(heard.kind(), ErrorKind::ConnectionReset, "{n}");
        }
    });
}
