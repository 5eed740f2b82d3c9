//! Networks whose packets go encrypted from board to board, or not at all. On a kernel without WireGuard the request is refused;
//! `tests/vm/run e2e` runs this on one that has it.

use anyhow::{Context, Result, bail};
use bramble_e2e::{
    TIMEOUT, contains, docker, insist, leader, manager_and_worker, refused, settled, until, words, words_with,
};
use lab::{Board, Lab, Stopwatch, run};
use nix::sched::{CloneFlags, setns};
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, setsockopt, socket,
    sockopt::ReceiveTimeout,
};
use nix::sys::time::{TimeVal, TimeValLike};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;
use std::time::Duration;

/// The path that the client asks for, which is looked for on the switch.
const SECRET: &str = "pa55word-in-the-clear";

/// Every packet that passes the switch.
struct PacketCapture(OwnedFd);

/// An IPv4 datagram of UDP.
struct Datagram {
    from: Ipv4Addr,
    to: Ipv4Addr,
    port: u16,
    all: Vec<u8>,
}

impl PacketCapture {
    fn at_switch(lab: &Lab) -> Result<Self> {
        let file = File::open(lab.switch())?;
        // A socket stays in the namespace of the thread that made it.
        let made = std::thread::spawn(move || -> Result<OwnedFd> {
            setns(file, CloneFlags::CLONE_NEWNET)?;
            let all = SockProtocol::EthAll;
            let ear = socket(AddressFamily::Packet, SockType::Raw, SockFlag::SOCK_CLOEXEC, all)?;
            setsockopt(&ear, ReceiveTimeout, &TimeVal::seconds(1))?;
            Ok(ear)
        });
        Ok(PacketCapture(made.join().ok().context("the thread panicked")??))
    }

    /// The packets that are captured within a time.
    fn listen(&self, time: Duration) -> Vec<Datagram> {
        let (begun, mut heard, mut buffer) = (Stopwatch::now(), Vec::new(), vec![0; 70_000]);
        while begun.seconds() < time.as_secs_f64() {
            if let Ok(length) = recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::empty()) {
                heard.extend(datagram(&buffer[..length]));
            }
        }
        heard
    }
}

fn datagram(frame: &[u8]) -> Option<Datagram> {
    let ip = frame.get(12..)?.strip_prefix(&[8, 0])?;
    let address = |at: usize| Some(Ipv4Addr::from(<[u8; 4]>::try_from(ip.get(at..at + 4)?).ok()?));
    let udp = ip.get(usize::from(ip.first()? & 15) * 4..)?;
    (*ip.get(9)? == 17).then_some(())?;
    Some(Datagram {
        from: address(12)?,
        to: address(16)?,
        port: u16::from_be_bytes([*udp.get(2)?, *udp.get(3)?]),
        all: frame.to_vec(),
    })
}

/// Each board's key, as the cluster knows it, by host name.
fn keys(board: &Board) -> Result<BTreeMap<String, Option<String>>> {
    let nodes = board.api("GET", "/nodes", None)?.ok()?.json()?;
    let key = |node: &Value| {
        let described = &node["Description"];
        let key = described["BrambleWireguard"].as_str().map(str::to_owned);
        (described["Hostname"].as_str().unwrap_or_default().to_owned(), key)
    };
    Ok(nodes
        .as_array()
        .context("the answer is no list of nodes")?
        .iter()
        .map(key)
        .collect())
}

/// The number of answers that the client has had.
fn answers(board: &Board) -> usize {
    let said = board.docker(&["service", "logs", "--raw", "client"]).ok();
    said.unwrap_or_default()
        .lines()
        .filter(|line| *line == "answered")
        .count()
}

fn more_answers(lab: &Lab, board: &Board, why: &str) -> Result<()> {
    let before = answers(board);
    lab.wait_for(why, TIMEOUT, || {
        Ok(Some(()).filter(|()| answers(board) > before + 1))
    })
}

/// True if this machine's kernel, which all boards have, can encrypt.
fn has_wireguard() -> bool {
    let add = ["--net", "ip", "link", "add", "probe", "type", "wireguard"];
    run(Command::new("unshare").args(add)).success()
}

#[test]
fn what_tasks_say_goes_encrypted_from_board_to_board_or_not_at_all() -> Result<()> {
    // One board is enough to be refused. Three would all be managers, which miss each other's heartbeats on emulated processors.
    let lab = Lab::up("encrypted", if has_wireguard() { 2 } else { 1 })?;
    let board = lab.board(leader(&lab, lab.board(1))?);
    let known = || lab.wait_for("the boards' keys", TIMEOUT, || keys(board).map(Some));
    if known()?.values().all(Option::is_none) {
        let said = refused(board, "network create -d overlay --opt encrypted secret")?;
        contains(&said, "network secret can't be encrypted")?;
        contains(&said, "(board-1) are without WireGuard")?;
        assert!(!docker(board, "network ls")?.contains("secret"));
        docker(board, "network create -d overlay --opt encrypted=false open")?;
        verdict::skip("this kernel has no WireGuard");
        return Ok(());
    }
    let worker = lab.board(manager_and_worker(&lab).1);
    let docker = |line: &str| insist(&lab, board, &words(line));
    docker("network create -d overlay --opt encrypted secret")?;
    contains(&docker("network inspect secret")?, "\"encrypted\": \"\"")?;
    docker("service create -d --name web --network secret --constraint node.role==manager whoami")?;
    let script =
        format!("while :; do wget -q -O - http://web/{SECRET} >/dev/null && echo answered; sleep 1; done");
    let ask = "service create -d --name client --network secret --constraint node.role==worker busybox:latest sh -c";
    insist(&lab, board, &words_with(ask, &script))?;
    settled(&lab, board, "web", 1)?;
    settled(&lab, board, "client", 1)?;
    let ear = PacketCapture::at_switch(&lab)?;
    more_answers(&lab, board, "answers from another board")?;
    let (web, client) = (board.address(), worker.address());
    let between = |one: &Datagram| (one.from, one.to) == (client, web) && one.port == 4790;
    let heard = lab.wait_for("the client's calls by WireGuard", TIMEOUT, || {
        let heard = ear.listen(Duration::from_secs(3));
        Ok(Some(heard).filter(|heard| heard.iter().any(between)))
    })?;
    for one in &heard {
        let clear = one
            .all
            .windows(SECRET.len())
            .any(|part| part == SECRET.as_bytes());
        assert!(
            !clear && one.port != 4789,
            "{} to {}:{}",
            one.from,
            one.to,
            one.port
        );
    }

    // A new key: the other board follows it by itself.
    for (changes, stays) in [(worker, board), (board, worker)] {
        let before = known()?;
        std::fs::remove_file(changes.state_dir().join("wireguard.key"))?;
        lab.wait_for("the new key", TIMEOUT, || {
            let now = keys(board)?;
            let changed = |board: &Board| now.get(&board.name()) != before.get(&board.name());
            if changed(stays) {
                bail!("{} has another key too: {before:?}, {now:?}", stays.name());
            }
            Ok(Some(()).filter(|()| changed(changes)))
        })?;
        more_answers(&lab, board, "answers after the change of keys")?;
    }

    // A board that is removed while it is out of reach gets no packets any more.
    worker.kill()?;
    until(&lab, board, "node ls", |said| said.contains("Down"))?;
    until(&lab, board, &format!("node rm --force {}", worker.name()), |_| {
        true
    })?;
    lab.wait_for("no answer to the removed board", TIMEOUT, || {
        let heard = ear.listen(Duration::from_secs(4));
        if !heard.iter().any(between) {
            bail!("the client does not call any more");
        }
        let back = |one: &Datagram| (one.from, one.to) == (web, client) && one.port == 4790;
        Ok(Some(()).filter(|()| !heard.iter().any(back)))
    })?;
    Ok(())
}
