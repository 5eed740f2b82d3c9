//! SD cards that change boards, and copies of them: a moved card stays the node that it was, a copy becomes another one.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, manager_and_worker, until, words};
use lab::{Board, Lab};

const SERVICES: &str = "service ls --format {{.Name}}={{.Replicas}}";

/// The node's id that a board has.
fn node_id(lab: &Lab, board: &Board) -> Result<String> {
    let said = until(
        lab,
        board,
        "info --format {{.Swarm.LocalNodeState}}:{{.Swarm.NodeID}}",
        |said| said.starts_with("active:") && said.trim().len() > 10,
    )?;
    Ok(said.trim().replace("active:", ""))
}

fn cluster_id(board: &Board) -> Result<String> {
    docker(board, "info --format {{.Swarm.Cluster.ID}}")
}

/// Waits until a board's managers see so many nodes, all of them there.
fn all_ready(lab: &Lab, board: &Board, count: usize) -> Result<String> {
    until(lab, board, "node ls --format {{.ID}}={{.Status}}", |said| {
        said.lines().count() == count && said.lines().all(|line| line.ends_with("=Ready"))
    })
}

fn bramble(board: &Board, line: &str) -> Result<String> {
    let program = lab::cargo::daemon_binary();
    let program = program.to_str().context("the path is not UTF-8")?;
    let words: Vec<&str> = [program].into_iter().chain(line.split_whitespace()).collect();
    board.sh(&words).ok()
}

/// Three boards that are a cluster of managers, of so many.
fn three_managers(name: &str, boards: usize) -> Result<Lab> {
    let lab = Lab::prepare(name, boards)?;
    for number in 1..=3 {
        lab.board(number).start()?;
    }
    let first = lab.board(1);
    until(&lab, first, "node ls -q", |said| said.lines().count() == 3)?;
    until(&lab, first, "node ls", |said| {
        said.matches("Reachable").count() == 2
    })?;
    insist(
        &lab,
        first,
        &["service", "create", "--detach", "--name", "web", "nginx:1.10"],
    )?;
    Ok(lab)
}

/// Two boards that are a cluster, and a third that has never been on.
fn two_of_three(name: &str) -> Result<Lab> {
    let lab = Lab::prepare(name, 3)?;
    for number in [1, 2] {
        lab.board(number).start()?;
    }
    lab.wait_for("two nodes", TIMEOUT, || {
        // Only one of two is a manager.
        let mut said = [1, 2]
            .iter()
            .filter_map(|number| docker(lab.board(*number), "node ls -q").ok());
        Ok(said.find(|said| said.lines().count() == 2))
    })?;
    Ok(lab)
}

/// Three cards are mixed up after cleaning, two are swapped, and one is put into a new board: nothing is lost, and each node is where
/// its card is.
#[test]
fn moved() -> Result<()> {
    let lab = three_managers("cards", 4)?;
    let first = lab.board(1);
    insist(&lab, first, &["config", "create", "notes", "/etc/hostname"])?;
    docker(first, "run -d --restart always --name plain alpine sleep 100000")?;
    let cluster = cluster_id(first)?;
    let ids = (1..=3).map(|number| node_id(&lab, lab.board(number)));
    // By board; the fourth has an empty card.
    let mut nodes: Vec<Option<String>> = ids.map(|id| id.map(Some)).collect::<Result<_>>()?;
    nodes.push(None);
    let on = |nodes: &[Option<String>]| {
        (1..=4)
            .filter(|number| nodes[number - 1].is_some())
            .collect::<Vec<_>>()
    };

    for (serials, swaps) in [
        (false, &[(1, 2), (2, 3)][..]),
        (true, &[(1, 2)]),
        (true, &[(3, 4)]),
    ] {
        for number in on(&nodes) {
            lab.board(number).power_off()?;
        }
        for (one, other) in swaps {
            lab.swap_cards(*one, *other)?;
            nodes.swap(one - 1, other - 1);
        }
        for number in on(&nodes) {
            if serials {
                lab.board(number).set_serial(&format!("1000{number}"))?;
            }
            lab.board(number).start()?;
        }
        until(&lab, first, SERVICES, |said| said.trim() == "web=1/1")?;
        all_ready(&lab, first, 3)?;
        assert_eq!(cluster_id(first)?, cluster);
        assert_eq!(docker(first, "config ls --format {{.Name}}")?.trim(), "notes");
        until(&lab, first, "ps --format {{.Names}}={{.Status}}", |said| {
            said.contains("plain=Up")
        })?;
        for number in on(&nodes) {
            assert_eq!(Some(node_id(&lab, lab.board(number))?), nodes[number - 1]);
        }
    }
    Ok(())
}

/// A copy that does not know where its original was is told by the leader, and joins as a node of its own. It stays that, whatever
/// cluster its card names later.
#[test]
fn cloned_card_is_detected_by_leader() -> Result<()> {
    let lab = &two_of_three("told")?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, original, copy) = (lab.board(manager), lab.board(worker), lab.board(3));
    let id = node_id(lab, original)?;
    original.power_off()?;
    lab.clone_card(worker, 3)?;
    let note = copy.state_dir().join("node.json");
    let mut kept: serde_json::Value = serde_json::from_slice(&std::fs::read(&note)?)?;
    kept["address"] = serde_json::Value::Null;
    // New files, as the old ones have the checksum of their old content.
    for note in [note, copy.state_dir().join("copies/node.json")] {
        std::fs::remove_file(&note)?;
        std::fs::write(&note, kept.to_string())?;
    }
    let sessions = || {
        anyhow::Ok(
            std::fs::read_to_string(original.log())?
                .matches("session with the leader established")
                .count(),
        )
    };
    let before = sessions()?;
    original.start()?;
    // The node is still listed as ready. If the copy connected first, the leader would take the original for the clone.
    lab.wait_for("the original's session", TIMEOUT, || {
        Ok((sessions()? > before).then_some(()))
    })?;
    copy.start()?;
    all_ready(lab, manager, 3)?;
    assert_eq!(node_id(lab, original)?, id);
    assert_ne!(node_id(lab, copy)?, id);
    contains(&bramble(copy, "restore")?, &format!("node {id} of cluster told"))?;

    // A card that names another cluster moves nobody, and says so.
    copy.stop()?;
    let card = std::fs::read_to_string(copy.config())?;
    std::fs::write(
        copy.config(),
        card.replace("cluster = \"told\"", "cluster = \"shop\""),
    )?;
    copy.start()?;
    until(lab, copy, "info --format {{.Warnings}}", |said| {
        said.contains("in the cluster told and stays there")
    })?;
    all_ready(lab, manager, 3).map(drop)
}

/// The only manager's card is set back to a backup. The other board has a container that was made since, and it is as before.
#[test]
fn set_back() -> Result<()> {
    let lab = &two_of_three("older")?;
    let (number, worker) = manager_and_worker(lab);
    let manager = lab.board(number);
    // The third board's card is the backup.
    manager.power_off()?;
    lab.clone_card(number, 3)?;
    manager.start()?;
    all_ready(lab, manager, 2)?;
    insist(lab, manager, &["network", "create", "yard"])?;
    let place = format!("constraint:node=={}", lab.board(worker).name());
    let mut run = words("run -d --name db --network yard -e");
    run.extend([&*place, "busybox", "sh", "-c", "echo written; sleep 3600"]);
    insist(lab, manager, &run)?;
    let id = docker(manager, "inspect --format {{.Id}} db")?;

    manager.power_off()?;
    lab.clone_card(3, number)?;
    manager.start()?;
    all_ready(lab, manager, 2)?;
    let listed = format!("{}=db,", id.trim());
    let running = "ps --no-trunc --format {{.ID}}={{.Names}}";
    until(lab, manager, running, |said| said.starts_with(&listed))?;
    assert_eq!(docker(manager, "logs db")?.trim(), "written");
    let members = "network inspect --format {{range.Containers}}{{.Name}},{{end}} yard";
    assert_eq!(docker(manager, members)?.trim(), "db,");
    docker(manager, "rm -f db")?;
    until(lab, manager, "ps -aq", |said| said.trim().is_empty()).map(drop)
}

/// A copy that was on while its original was off leads a cluster of its own. Once both are on, one of them gives way.
#[test]
fn two_that_lead_themselves() -> Result<()> {
    let lab = &Lab::prepare_by_hand("twins", 2)?;
    let (original, copy) = (lab.board(1), lab.board(2));
    original.start()?;
    lab.wait_for("its API", TIMEOUT, || Ok(original.docker(&["info"]).ok().ok()))?;
    docker(original, "swarm init")?;
    let id = node_id(lab, original)?;
    original.power_off()?;
    lab.clone_card(1, 2)?;
    copy.start()?;
    until(lab, copy, "node ls", |said| said.contains("Leader"))?;
    assert_eq!(node_id(lab, copy)?, id);
    original.start()?;
    lab.wait_for("one of them to give way", TIMEOUT, || {
        let state = |board: &Board| docker(board, "info --format {{.Swarm.LocalNodeState}}");
        let mut both = [state(original)?, state(copy)?].map(|said| said.trim().to_owned());
        both.sort();
        Ok(Some(()).filter(|()| both == ["active", "inactive"]))
    })
}

/// A fourth board gets a copy of a manager's card, and both are switched on: the copy is a node of its own. What it gave up comes back
/// once the original is off.
#[test]
fn copied() -> Result<()> {
    let lab = &three_managers("copies", 4)?;
    let (first, original, copy) = (lab.board(1), lab.board(3), lab.board(4));
    let id = node_id(lab, original)?;
    original.power_off()?;
    lab.clone_card(3, 4)?;
    // The copy is faster.
    copy.start()?;
    original.start()?;
    let nodes = all_ready(lab, first, 4)?;
    ensure!(nodes.contains(&id), "{id} is gone: {nodes}");
    let ids = [node_id(lab, original)?, node_id(lab, copy)?];
    assert_ne!(ids[0], ids[1]);
    ensure!(ids.contains(&id), "nobody is {id} any more: {ids:?}");

    // What was set aside comes back once the other one is off.
    let (twin, other) = if ids[0] == id {
        (original, copy)
    } else {
        (copy, original)
    };
    contains(
        &docker(other, "info --format {{.Warnings}}")?,
        "another node before, which is set aside",
    )?;
    let listed = bramble(other, "restore")?;
    contains(
        &listed,
        &format!("node {id} of cluster copies, with a manager's store"),
    )?;
    let name = listed
        .split_whitespace()
        .next()
        .context("there is no name in the answer")?
        .to_owned();
    twin.power_off()?;
    contains(&bramble(other, &format!("restore {name}"))?, "comes back now")?;
    lab.wait_for("the old node", TIMEOUT, || {
        Ok(Some(()).filter(|()| node_id(lab, other).is_ok_and(|now| now == id)))
    })?;
    until(
        lab,
        first,
        &format!("node inspect {id} --format {{{{.Status.State}}}}"),
        |said| said.trim() == "ready",
    )?;
    contains(
        &bramble(other, "restore")?,
        "another one was brought back in its place",
    )
}
