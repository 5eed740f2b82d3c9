//! Forming, joining and leaving clusters: by themselves, in any order, and by hand.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{
    bramble, contains, docker, insist, leader, manager_and_worker, nginx_answers, notice_soon, refused,
    settled, until, words,
};
use lab::{Board, Lab};
use std::fs;
use std::net::UdpSocket;
use std::process::Command;

/// Cards that one person wrote with Raspberry Pi Imager, which asks for no cluster, make one by themselves. Another person's, with the
/// same user name on the same LAN, is none of it.
#[test]
fn cards_of_raspberry_pi_imager() -> Result<()> {
    let lab = Lab::prepare_by_hand("imager", 4)?;
    for board in lab.boards() {
        let password = match board.name().as_str() {
            "board-4" => "$y$j9T$other$hash",
            _ => "$y$j9T$salt$hash",
        };
        write_by_imager(board, password)?;
    }
    lab.start_all()?;
    for number in 1..=3 {
        until(
            &lab,
            lab.board(number),
            "info --format {{.Swarm.Nodes}}",
            |said| said.trim() == "3",
        )?;
    }
    until(&lab, lab.board(4), "info --format {{.Swarm.Nodes}}", |said| {
        said.trim() == "1"
    })?;
    // The secret that they know each other by does not stay on the cards.
    for board in lab.boards() {
        lab.wait_for("the card without its secret", bramble_e2e::TIMEOUT, || {
            Ok((!fs::read_to_string(board.config())?.contains("$y$")).then_some(()))
        })?;
    }

    // Imager never showed the name that a PC must join by, and the owner's own name for the cluster is another.
    let alone = lab.board(4);
    bramble(alone, &["swarm", "rename", "home"]).ok()?;
    let lines = bramble(alone, &["swarm", "join-key"]).ok()?;
    let card = fs::read_to_string(alone.config())?;
    let name = card.lines().find(|line| line.starts_with("cluster = \"anna-"));
    contains(&lines, name.context("the card names no cluster")?)?;
    contains(&lines, "join-key = \"$y$j9T$other$hash\"")
}

/// Boards that don't know how many they are may found a cluster each, as long as they don't see each other. Then one goes to the other,
/// unless it has something to lose.
#[test]
fn founders_that_were_alone() -> Result<()> {
    let lab = Lab::prepare("merging", 2)?;
    for board in lab.boards() {
        fs::write(board.config(), without_number(board)?)?;
    }
    lab.board(2).power_on()?;
    lab.board(2).cut()?;
    lab.start_all()?;
    for board in lab.boards() {
        until(&lab, board, "info --format {{.Swarm.Nodes}}", |said| {
            said.trim() == "1"
        })?;
    }
    lab.board(2).heal()?;
    for board in lab.boards() {
        until(&lab, board, "info --format {{.Swarm.Nodes}}", |said| {
            said.trim() == "2"
        })?;
    }
    lab.part("one of them is removed", || a_removed_node_is_locked_out(&lab))
}

/// A PC may have a program that doesn't share mDNS's port.
#[test]
fn a_board_runs_while_the_mdns_port_is_taken_and_joins_once_it_is_free() -> Result<()> {
    let lab = Lab::prepare("mdns-taken", 2)?;
    let board = lab.board(2);
    board.power_on()?;
    let holder = board.in_network(|| Ok(UdpSocket::bind("0.0.0.0:5353")?))?;

    lab.start_all()?;
    until(&lab, board, "info --format {{.Name}}", |name| {
        name.trim() == "board-2"
    })?;
    lab.wait_for("the warning in the log", bramble_e2e::TIMEOUT, || {
        let log = fs::read_to_string(board.log())?;
        Ok(log.contains("starting mDNS failed").then_some(()))
    })?;

    drop(holder);
    lab.ready()
}

/// The first board that is on founds the cluster alone, with a join key that was mistyped on its card. Both boards say what is wrong, and are in
/// one cluster once the card is right.
#[test]
fn a_mistyped_join_key() -> Result<()> {
    let lab = Lab::prepare("mistyped", 2)?;
    let (first, second) = (lab.board(1), lab.board(2));
    let card = without_number(first)?;
    fs::write(
        first.config(),
        card.replace("join-key = \"", "join-key = \"mistyped"),
    )?;
    fs::write(second.config(), without_number(second)?)?;
    first.start()?;
    let nodes = "info --format {{.Swarm.Nodes}}";
    until(&lab, first, nodes, |said| said.trim() == "1")?;
    second.start()?;
    until(&lab, first, "info --format {{.Warnings}}", |said| {
        said.contains("want to be in its cluster: board-2")
    })?;
    until(&lab, second, "info --format {{.Swarm.Error}}", |said| {
        said.contains("board-1 does not let this board into the cluster")
    })?;
    first.stop()?;
    fs::write(first.config(), card)?;
    first.start()?;
    for board in lab.boards() {
        until(&lab, board, nodes, |said| said.trim() == "2")?;
    }
    Ok(())
}

/// A board's card that does not say how many boards there are.
fn without_number(board: &Board) -> Result<String> {
    let card = fs::read_to_string(board.config())?;
    let lines = card
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("boards"));
    Ok(lines.collect())
}

/// Has `bramble setup` make a board's card of what Imager leaves. Nobody says how many boards there are.
pub fn write_by_imager(board: &Board, password: &str) -> Result<()> {
    let root = tempfile::tempdir()?;
    let folder = root.path().join("boot/firmware");
    let (card, preseed) = (folder.join("bramble.toml"), folder.join("rpi-preseed.toml"));
    fs::create_dir_all(&folder)?;
    fs::write(&card, without_number(board)?)?;
    let user = format!("[user]\nname = \"anna\"\npassword = \"{password}\"\npassword_encrypted = true\n");
    fs::write(
        &preseed,
        format!("config_version = \"1.0\"\n\n{user}\n[locale]\nkeymap = \"de\"\n"),
    )?;
    let setup = Command::new(lab::cargo::daemon_binary())
        .args(["setup", "--root"])
        .arg(root.path())
        .output()?;
    ensure!(setup.status.success() && !preseed.exists(), "{setup:?}");
    fs::copy(card, board.config())?;
    Ok(())
}

/// `docker swarm init`, `join`, `promote`, `demote`, `leave` and `node rm`, as always.
#[test]
fn by_hand() -> Result<()> {
    let lab = Lab::prepare_by_hand("hand", 2)?;
    lab.start_all()?;
    let (first, second) = (lab.board(1), lab.board(2));
    lab.wait_for("both APIs", bramble_e2e::TIMEOUT, || {
        Ok(Some(()).filter(|()| first.docker(&["info"]).success() && second.docker(&["info"]).success()))
    })?;
    let before = bare(&lab, second)?;
    contains(
        &refused(first, "node ls")?,
        "This node is not a swarm manager. Use \"docker swarm init\"",
    )?;

    // What boards reach by themselves is no place for the cluster's networks.
    first
        .sh(&["ip", "route", "add", "10.0.0.0/24", "via", "10.9.0.1"])
        .ok()?;
    contains(&docker(first, "swarm init")?, "Swarm initialized")?;
    until(&lab, first, "network inspect ingress", |said| {
        said.contains("\"10.0.1.0/24\"")
    })?;
    contains(&refused(first, "swarm init")?, "already part of a swarm")?;
    let token = docker(first, "swarm join-token -q worker")?.trim().to_owned();
    assert!(token.starts_with("SWMTKN-1-"), "{token}");
    let address = format!("{}:2377", first.address());
    contains(
        &refused(second, &format!("swarm join --token SWMTKN-1-bad {address}"))?,
        "invalid join token",
    )?;
    contains(
        &docker(second, &format!("swarm join --token {token} {address}"))?,
        "joined a swarm as a worker",
    )?;
    until(&lab, first, "node ls", |said| {
        said.matches(" Ready ").count() == 2
    })?;
    contains(
        &refused(second, "node ls")?,
        "Worker nodes can't be used to view or modify cluster state",
    )?;

    docker(first, "node promote board-2")?;
    until(&lab, first, "node ls", |said| said.contains("Reachable"))?;
    until(&lab, second, "node ls", |said| said.contains("Leader"))?;
    contains(&refused(second, "swarm leave")?, "participating as a manager")?;
    docker(first, "node demote board-2")?;
    until(&lab, first, "node ls", |said| !said.contains("Reachable"))?;
    until(
        &lab,
        second,
        "info --format {{.Swarm.ControlAvailable}}",
        |said| said.trim() == "false",
    )?;
    contains(&refused(first, "node demote board-1")?, "last manager")?;

    notice_soon(first)?;
    contains(&docker(second, "swarm leave")?, "left the swarm")?;
    until(&lab, first, "node ls", |said| said.contains("Down"))?;
    docker(first, "node rm board-2")?;
    assert_eq!(docker(first, "node ls -q")?.lines().count(), 1);
    assert_eq!(bare(&lab, second)?, before);

    // It can be in a cluster again, with all that this needs.
    docker(second, &format!("swarm join --token {token} {address}"))?;
    docker(
        first,
        "service create -d --name web --publish 80:80 --constraint node.hostname==board-2 nginx:1.10",
    )?;
    settled(&lab, first, "web", 1)?;
    for board in lab.boards() {
        nginx_answers(&lab, board, "1.10")?;
    }
    Ok(())
}

/// Managers that leave by force take their votes along, also those that don't lead: the last one can still change the cluster.
#[test]
fn managers_that_leave_by_force() -> Result<()> {
    let lab = Lab::prepare("leaving", 3)?;
    lab.start_all()?;
    lab.ready()?;
    until(&lab, lab.board(1), "node ls", |said| {
        said.matches("Reachable").count() == 2 && said.contains("Leader")
    })?;
    let last = leader(&lab, lab.board(1))?;
    for number in (1..=3).filter(|number| *number != last) {
        contains(
            &docker(lab.board(number), "swarm leave --force")?,
            "left the swarm",
        )?;
    }
    let last = lab.board(last);
    insist(
        &lab,
        last,
        &words("service create -d --name web busybox sleep 1000"),
    )?;
    settled(&lab, last, "web", 1)?;
    Ok(())
}

/// A board's links, packet filters, network files and forwarding, which must be the same before and after Bramble.
fn bare(lab: &Lab, board: &Board) -> Result<String> {
    const LOOK: &str = "ip -o link | cut -d: -f2; nft list tables | grep -v bramble_mdns; \
                        ls /run/bramble | grep -e fabric -e network; cat /proc/sys/net/ipv4/ip_forward";
    lab.wait_for("a board without networks", bramble_e2e::TIMEOUT, || {
        let found = board.sh(&["sh", "-c", LOOK]).ok()?;
        let ours = ["bramble", "fabric", "network"];
        Ok(Some(found).filter(|found| !ours.iter().any(|one| found.contains(one))))
    })
}

/// A node that is removed is locked out at once, and stays out over a restart.
fn a_removed_node_is_locked_out(lab: &Lab) -> Result<()> {
    let (manager, worker) = manager_and_worker(lab);
    docker(lab.board(manager), &format!("node rm --force board-{worker}"))
        .context("cannot remove the node")?;
    let worker = lab.board(worker);
    let state = "info --format {{.Swarm.LocalNodeState}}";
    until(lab, worker, state, |said| said.trim() == "inactive")?;
    worker.stop()?;
    worker.start()?;
    until(lab, worker, state, |said| said.trim() == "inactive")?;
    assert_eq!(docker(lab.board(manager), "node ls -q")?.lines().count(), 1);
    Ok(())
}
