//! Boards in subnets without multicast between them find each other by lists, files and DNS names. `discovery_stores` has the servers.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, until};
use lab::{Board, Lab, must_become};
use std::collections::BTreeSet;
use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, UdpSocket};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const SWITCH: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 1);
const NODES: &str = "info --format {{.Swarm.Nodes}}";

#[test]
fn boards_form_a_cluster_by_ranges_and_skip_bad_input() -> Result<()> {
    let lab = Lab::prepare_routed("discovery-nodes", 3)?;
    let stranger = lab.listen()?;
    stranger.set_nonblocking(true)?;
    let not_a_board = format!("{SWITCH}:{}", stranger.local_addr()?.port());
    lab.add_to_cards(&format!(
        r#"discovery = ["gopher://10.9.0.1", "nodes://10.9.0.[1:1000000]", "nodes://10.9.1.[10:19],10.9.2.[10:19],10.9.3.[10:19],{not_a_board}?heartbeat=2s"]"#
    ))?;
    lab.start_all()?;
    lab.ready()?;
    publish_a_port(&lab)?;

    lab.part("bad input is named", || {
        let board = lab.board(1);
        for mistake in ["gopher", "1000000"] {
            has_condition(board, "settings", mistake)?;
        }
        let mut calls = Vec::new();
        must_become("the stranger's condition", TIMEOUT, || {
            while let Ok((mut call, _)) = stranger.accept() {
                // Fails if the board has given up on this call already.
                let _ = call.write_all(b"SSH-2.0-printer\r\n");
                calls.push(call);
            }
            let named = conditions(board, "discovery-entries")?;
            contains(&named, &format!("strangers: {not_a_board} (not a board)"))
        })
    })?;
    lab.part("all boards change their addresses", || {
        readdress(&lab, |number| Ipv4Addr::new(10, 9, number, 19))?;
        is_whole(&lab)
    })
}

#[test]
fn boards_wait_for_a_file_that_names_only_a_seed() -> Result<()> {
    let lab = Lab::prepare_routed("discovery-file", 3)?;
    let file = file_of(&lab);
    lab.add_to_cards(&format!("discovery = \"file://{}?heartbeat=1s\"", file.display()))?;
    // This board would found a cluster at once.
    set_number(lab.board(2), Some(1))?;
    lab.board(2).start()?;
    has_condition(
        lab.board(2),
        "joining",
        "waiting for the discovery source file://",
    )?;
    has_condition(lab.board(2), "discovery-down", "boards.txt")?;
    lab.board(2).stop()?;
    set_number(lab.board(2), Some(3))?;
    lab.start_all()?;
    for board in lab.boards() {
        has_condition(board, "joining", "waiting for the discovery source file://")?;
    }

    write_file(
        &lab,
        &format!("{} # the seed\nno address!\n", lab.board(1).address()),
    )?;
    lab.ready()?;
    publish_a_port(&lab)?;
    has_condition(lab.board(3), "discovery-entries", "no address!")?;

    lab.part("all boards start at other addresses", || {
        let nodes = || docker(lab.board(1), "node ls -q").map(|ids| ids.lines().map(str::to_owned).collect());
        let before: BTreeSet<String> = nodes()?;
        lab.power_off_all()?;
        readdress(&lab, |number| Ipv4Addr::new(10, 9, 70 + number, 5))?;
        write_file(&lab, &lab.board(3).address().to_string())?;
        lab.start_all()?;
        is_whole(&lab)?;
        ensure!(nodes()? == before, "the cluster has other nodes than before");
        Ok(())
    })?;
    lab.part("the file is lost", || {
        fs::remove_file(&file)?;
        has_condition(lab.board(1), "discovery-down", "the cluster keeps running")?;
        is_whole(&lab)
    })
}

#[test]
fn boards_form_a_cluster_by_a_dns_name() -> Result<()> {
    let lab = Lab::prepare_routed("discovery-dns", 3)?;
    lab.add_to_cards("discovery = \"dns://boards.example.org\"")?;
    let use_switch = format!(
        "echo nameserver {SWITCH} >/run/resolv.conf && mount --bind /run/resolv.conf /etc/resolv.conf"
    );
    for board in lab.boards() {
        board.power_on()?;
        board.sh(&["sh", "-c", &use_switch]).ok()?;
    }
    let socket = lab.on_switch(|| Ok(UdpSocket::bind((SWITCH, 53))?))?;
    socket.set_read_timeout(Some(Duration::from_millis(200)))?;
    let addresses: Vec<Ipv4Addr> = lab.boards().iter().map(Board::address).collect();
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                answer_query(&socket, &addresses);
            }
        });
        let formed = lab
            .start_all()
            .and_then(|()| lab.ready())
            .and_then(|()| publish_a_port(&lab));
        is_done.store(true, Ordering::Relaxed);
        formed
    })
}

/// Board 1 has only mDNS, and its card never changes.
#[test]
fn boards_merge_with_and_join_a_cluster_across_the_router() -> Result<()> {
    let lab = Lab::prepare_routed("discovery-merge", 3)?;
    let (first, second, third) = (lab.board(1), lab.board(2), lab.board(3));
    write_file(&lab, "# no boards yet\n")?;
    second.add_to_card(&format!(
        "discovery = \"file://{}?heartbeat=1s\"",
        file_of(&lab).display()
    ))?;
    for board in [first, second] {
        set_number(board, None)?;
        board.start()?;
    }
    for board in [first, second] {
        until(&lab, board, NODES, |said| said.trim() == "1")?;
    }
    write_file(&lab, &first.address().to_string())?;
    let worker = lab.wait_for("one cluster of two boards", TIMEOUT, || {
        for (manager, worker) in [(first, second), (second, first)] {
            if docker(manager, "node ls -q").is_ok_and(|ids| ids.lines().count() == 2)
                && docker(manager, "node ls -q --filter role=manager")?
                    .lines()
                    .count()
                    == 1
                && docker(manager, "node inspect --format {{.Spec.Role}} self")?.trim() == "manager"
            {
                return Ok(Some(worker));
            }
        }
        Ok(None)
    })?;

    set_number(third, None)?;
    third.add_to_card(&format!("discovery = \"nodes://{}\"", worker.address()))?;
    third.start()?;
    lab.ready()
}

/// A file that all boards can read.
fn file_of(lab: &Lab) -> PathBuf {
    lab.board(1).config().with_file_name("boards.txt")
}

/// Replaces the file in one step, as boards read it at any time.
fn write_file(lab: &Lab, text: &str) -> Result<()> {
    let new = file_of(lab).with_extension("new");
    fs::write(&new, text)?;
    Ok(fs::rename(new, file_of(lab))?)
}

/// Replaces the number of founding boards on a card.
fn set_number(board: &Board, number: Option<usize>) -> Result<()> {
    let card = fs::read_to_string(board.config())?;
    let others = card
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("boards"));
    let line = number.map(|number| format!("boards = {number}\n"));
    Ok(fs::write(
        board.config(),
        line.unwrap_or_default() + &others.collect::<String>(),
    )?)
}

fn readdress(lab: &Lab, address: impl Fn(u8) -> Ipv4Addr) -> Result<()> {
    let mut boards = (1..).zip(lab.boards());
    boards.try_for_each(|(number, board)| board.set_address("eth0", address(number)))
}

/// The texts of the conditions of one kind that a board lists.
pub(crate) fn conditions(board: &Board, kind: &str) -> Result<String> {
    let all = board.api("GET", "/bramble/conditions", None)?.json()?;
    let of_kind = all
        .as_array()
        .context("no list")?
        .iter()
        .filter(|one| one["Kind"] == kind);
    Ok(of_kind.map(ToString::to_string).collect())
}

pub(crate) fn has_condition(board: &Board, kind: &str, text: &str) -> Result<()> {
    let what = format!("the condition {kind} of {}", board.name());
    must_become(&what, TIMEOUT, || contains(&conditions(board, kind)?, text))
}

/// One task, so that two boards reach it through the router.
pub(crate) fn publish_a_port(lab: &Lab) -> Result<()> {
    let create = [
        "service",
        "create",
        "-d",
        "--name",
        "web",
        "-p",
        "8080:80",
        "whoami:latest",
    ];
    insist(lab, lab.board(1), &create)?;
    is_whole(lab)
}

/// Waits until every board is ready at its current address, and answers on the published port.
pub(crate) fn is_whole(lab: &Lab) -> Result<()> {
    lab.ready()?;
    for board in lab.boards() {
        let (name, address) = (board.name(), board.address());
        let line = format!("node inspect --format {{{{.Status.State}}}}={{{{.Status.Addr}}}} {name}");
        until(lab, lab.board(1), &line, |said| {
            said.trim() == format!("ready={address}")
        })?;
        lab.wait_for(&format!("the port on {name}"), TIMEOUT, || {
            lab.get((address, 8080).into(), "/")?.ok().map(Some)
        })?;
    }
    Ok(())
}

/// Answers a DNS query, if one arrives: `boards.example.org` has `addresses`, and all other answers are empty.
fn answer_query(socket: &UdpSocket, addresses: &[Ipv4Addr]) {
    const HEADER: usize = 12;
    const QUESTION: &[u8] = b"\x06boards\x07example\x03org\0\0\x01\0\x01";
    let mut buffer = [0; 1500];
    let Ok((length, client)) = socket.recv_from(&mut buffer) else {
        return;
    };
    let name = buffer[..length].iter().skip(HEADER).position(|byte| *byte == 0);
    let Some(query) = name.and_then(|name| buffer[..length].get(..HEADER + name + 5)) else {
        return;
    };
    let addresses = if query[HEADER..].eq_ignore_ascii_case(QUESTION) {
        addresses
    } else {
        &[]
    };
    let mut answer = query.to_vec();
    answer[2..HEADER].copy_from_slice(&[0x81, 0x80, 0, 1, 0, addresses.len() as u8, 0, 0, 0, 0]);
    for address in addresses {
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4]);
        answer.extend(address.octets());
    }
    // The resolver repeats a query whose answer is lost.
    let _ = socket.send_to(&answer, client);
}
