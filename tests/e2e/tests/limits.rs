//! The limits of the daemon's listeners, with many clients on the lab's own network. Also the IPv6 addresses of names.

use anyhow::{Context as _, Result, anyhow, ensure};
use bramble_e2e::{TIMEOUT, mdns, page, until};
use lab::{Board, Lab};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::socket::{self, AddressFamily, SockFlag, SockType, SockaddrIn};
use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, SocketAddrV4, TcpStream, UdpSocket};
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

/// The cap of the whole board: daemon, containerd and the kernel's memory for them.
const MEGABYTES: u64 = 128;
/// Computers of the crowd.
const COMPUTERS: usize = 40;
/// Between two replacements of the connections that the board has closed.
const REFILL_INTERVAL: Duration = Duration::from_secs(1);

/// A client that never finishes.
#[derive(Clone, Copy)]
enum Client {
    Handshake,
    Form,
    Calls,
}

/// Ports and their clients: a few more than each limit.
const CROWD: [(u16, Client, usize); 5] = [
    (2377, Client::Calls, 132),
    (80, Client::Form, 132),
    (2378, Client::Form, 260),
    (2376, Client::Handshake, 324),
    (2377, Client::Handshake, 260),
];

#[test]
fn a_board_at_its_limits_lets_a_board_join_and_an_owner_sign_in() -> Result<()> {
    let (usual_files, most_files) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(
        Resource::RLIMIT_NOFILE,
        usual_files.max(8192).min(most_files),
        most_files,
    )?;
    let lab = &Lab::prepare("limits", 2)?;
    let board = lab.board(1);
    let card = fs::read_to_string(board.config())?;
    fs::write(board.config(), card.replace("boards = 2", "boards = 1"))?;
    ip(board.netns(), "address add fd00:9::11/64 dev eth0 nodad")?;
    let switch = lab.switch();
    let switch = switch.file_name().context("no switch")?.to_string_lossy();
    for number in 0..COMPUTERS {
        ip(&switch, &format!("address add {}/24 dev br0", computer(number)))?;
    }
    board.cap_memory(MEGABYTES)?;
    board.start()?;
    let password = lab.wait_for("the password", TIMEOUT, || page::password(board, &[]).map(Some))?;
    let pid = board.daemon_pid();
    let cluster = card.split('"').nth(1).context("no cluster on the card")?;
    lab.part("IPv6", || names_have_no_ipv6_addresses(lab, cluster))?;
    lab.part("a large head", || a_large_head_is_refused(lab, board))?;
    lab.part("a crowd", || a_crowd_locks_nobody_out(lab, password.trim()))?;
    lab.part("mDNS", || a_flood_of_records_is_flushed(lab, board))?;
    ensure!(board.daemon_pid() == pid, "the daemon was killed");
    Ok(())
}

fn ip(namespace: &str, line: &str) -> Result<()> {
    let words: Vec<&str> = ["-n", namespace].into_iter().chain(line.split(' ')).collect();
    lab::call("ip", &words).map(drop)
}

fn computer(number: usize) -> Ipv4Addr {
    Ipv4Addr::new(
        10,
        9,
        0,
        100 + u8::try_from(number % COMPUTERS).unwrap_or_default(),
    )
}

fn connect(from: Ipv4Addr, to: SocketAddrV4) -> Result<TcpStream> {
    let fd = socket::socket(
        AddressFamily::Inet,
        SockType::Stream,
        SockFlag::SOCK_CLOEXEC,
        None,
    )?;
    let stream = TcpStream::from(fd);
    stream.set_read_timeout(Some(lab::patience(TIMEOUT)))?;
    stream.set_write_timeout(Some(lab::patience(TIMEOUT)))?;
    socket::bind(stream.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(from, 0)))?;
    socket::connect(stream.as_raw_fd(), &SockaddrIn::from(to))?;
    Ok(stream)
}

/// Sends a request to the page, from an address that is not of the crowd.
pub fn ask(lab: &Lab, board: &Board, first_lines: &str, body: &str) -> Result<String> {
    let (page, length) = (SocketAddrV4::new(board.address(), 2378), body.len());
    let request =
        format!("{first_lines}\r\nhost: x\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}");
    lab.on_switch(move || {
        let mut stream = connect(Ipv4Addr::UNSPECIFIED, page)?;
        stream.write_all(request.as_bytes())?;
        Ok(std::io::read_to_string(stream)?)
    })
}

fn names_have_no_ipv6_addresses(lab: &Lab, cluster: &str) -> Result<()> {
    for name in ["board-1.local".to_owned(), format!("{cluster}.local")] {
        lab.wait_for(&name, TIMEOUT, || mdns::resolve(lab, &name))?;
        let found = mdns::resolve_ipv6(lab, &name)?;
        ensure!(
            found.is_none(),
            "{name} has {found:?}, where the page does not answer"
        );
    }
    Ok(())
}

fn a_large_head_is_refused(lab: &Lab, board: &Board) -> Result<()> {
    let answer = ask(
        lab,
        board,
        &format!("GET / HTTP/1.1\r\nx: {}", "x".repeat(32 << 10)),
        "",
    )?;
    ensure!(answer.starts_with("HTTP/1.1 431"), "{:?}", answer.lines().next());
    Ok(())
}

fn a_crowd_locks_nobody_out(lab: &Lab, password: &str) -> Result<()> {
    let (board, joiner) = (lab.board(1), lab.board(2));
    let idle = board.daemon_memory()?;
    let local = (0..512).map(|_| {
        let mut stream = UnixStream::connect(board.socket())?;
        write!(stream, "GET /info HTTP/1.1\r\nx: {}", "x".repeat(15 << 10))?;
        Ok(stream)
    });
    let _local = local.collect::<Result<Vec<_>>>()?;
    let ((full, is_full), (stop, stopped)) = (mpsc::sync_channel(1), mpsc::sync_channel(1));
    thread::scope(|scope| {
        let address = board.address();
        let crowd = scope.spawn(move || lab.on_switch(move || crowd(address, &full, &stopped)));
        let served = is_full.recv().context("the crowd has failed").and_then(|()| {
            joiner.start()?;
            let form = "POST /login HTTP/1.1\r\ncontent-type: application/x-www-form-urlencoded";
            let answer = ask(lab, board, form, &format!("password={password}"))?;
            ensure!(answer.starts_with("HTTP/1.1 200"), "{answer}");
            let token = answer.lines().last().unwrap_or_default();
            let view = ask(
                lab,
                board,
                &format!("GET /view HTTP/1.1\r\nauthorization: Bearer {token}"),
                "",
            )?;
            ensure!(view.contains("Add an app"), "{view}");
            until(lab, joiner, "node ls --format {{.Status}}", |nodes| {
                nodes.matches("Ready").count() == 2
            })?;
            println!(
                "the daemon has {idle} kB when idle, {} kB at its limits",
                board.daemon_memory()?
            );
            Ok(())
        });
        drop(stop);
        crowd
            .join()
            .map_err(|_| anyhow!("the crowd panicked"))?
            .and(served)
    })
}

/// Keeps the board's listeners full until the sender of `stopped` is dropped. Reports to `full` once they are.
fn crowd(board: Ipv4Addr, full: &mpsc::SyncSender<()>, stopped: &mpsc::Receiver<()>) -> Result<()> {
    let mut held: [Vec<TcpStream>; CROWD.len()] = Default::default();
    // Together more than the board's memory.
    let head = format!("GET / HTTP/1.1\r\nx: {}", "x".repeat(390 << 10));
    let large_heads = (0..320).map(|number| {
        let mut stream = connect(computer(number), SocketAddrV4::new(board, 80))?;
        let _ = stream.write_all(head.as_bytes());
        Ok(stream)
    });
    let _large_heads = large_heads.collect::<Result<Vec<_>>>()?;
    let mut number = 0;
    loop {
        for ((port, client, count), held) in CROWD.into_iter().zip(&mut held) {
            held.retain_mut(is_open);
            for _ in held.len()..count {
                number += 1;
                let mut stream = connect(computer(number), SocketAddrV4::new(board, port))?;
                // The board may close it at any time.
                let _ = stall(&mut stream, client);
                stream.set_nonblocking(true)?;
                held.push(stream);
            }
        }
        let _ = full.try_send(());
        if stopped.recv_timeout(REFILL_INTERVAL) != Err(RecvTimeoutError::Timeout) {
            return Ok(());
        }
    }
}

fn is_open(stream: &mut TcpStream) -> bool {
    let read = stream.read_to_end(&mut Vec::new());
    read.is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

/// Sends almost as much as the limits allow, and no end.
fn stall(stream: &mut TcpStream, client: Client) -> Result<()> {
    let padding = "x".repeat(15 << 10);
    match client {
        Client::Form => {
            let request =
                format!("POST /login HTTP/1.1\r\nx: {padding}\r\ncontent-length: 16000\r\n\r\n{padding}");
            // Port 80 would answer a whole head.
            let is_port_80 = stream.peer_addr()?.port() == 80;
            stream
                .write_all(&request.as_bytes()[..if is_port_80 { padding.len() } else { request.len() }])?;
        }
        Client::Handshake => {
            // Two records of 15 KiB, which begin a ClientHello of 60 KiB.
            let record = [&[0x16, 3, 1, 60, 0, 1, 0, 240, 0][..], &padding.as_bytes()[4..]].concat();
            stream.write_all(&record.repeat(2))?;
        }
        Client::Calls => {
            let config = pki::tls::bootstrap_client_config(None, &pki::Clock::system(), &[b"h2"])?;
            let mut tls = rustls::ClientConnection::new(config, pki::tls::server_name())?;
            rustls::Stream::new(&mut tls, stream).write_all(&unfinished_calls())?;
        }
    }
    Ok(())
}

/// HTTP/2: four requests to join, whose messages never end.
fn unfinished_calls() -> Vec<u8> {
    let frame = |kind: u8, flags: u8, stream: u8, payload: &[u8]| {
        let length = payload.len().to_be_bytes();
        [
            &length[length.len() - 3..],
            &[kind, flags, 0, 0, 0, stream],
            payload,
        ]
        .concat()
    };
    // HPACK: POST, http, a path and a content type.
    let headers = b"\x83\x86\x04\x1b/bramble.v1.Membership/Join\x0f\x10\x10application/grpc";
    let message = [&[0, 0, 0, 240, 0][..], &[0; 7000]].concat();
    let mut bytes = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(4, 0, 0, &[])].concat();
    for stream in [1, 3, 5, 7] {
        bytes.extend(frame(1, 4, stream, headers));
        bytes.extend(frame(0, 0, stream, &message));
    }
    bytes
}

fn a_flood_of_records_is_flushed(lab: &Lab, board: &Board) -> Result<()> {
    let socket = lab.on_switch(|| Ok(UdpSocket::bind((computer(0), 5353))?))?;
    let mut number = 0;
    let rules = board.sh(&["nft", "list", "table", "inet", "bramble_mdns"]).ok()?;
    ensure!(rules.contains("limit rate over"), "{rules}");
    lab.wait_for("a flush of the mDNS cache", TIMEOUT, || {
        for _ in 0..1000 {
            // A response with 50 addresses of new names, each to be kept for a day.
            let mut packet = vec![0, 0, 0x84, 0, 0, 0, 0, 50, 0, 0, 0, 0];
            for _ in 0..50 {
                number += 1;
                packet.extend(format!("\x08{number:08}\x05local\0").bytes());
                packet.extend([0, 1, 0, 1, 0, 1, 0x51, 0x80, 0, 4, 10, 9, 0, 100]);
            }
            socket.send_to(&packet, mdns::GROUP)?;
        }
        Ok(fs::read_to_string(board.log())?
            .contains("flushing the cache")
            .then_some(()))
    })?;
    lab.wait_for("the board's name", TIMEOUT, || {
        mdns::resolve(lab, "board-1.local")
    })
    .map(drop)
}
