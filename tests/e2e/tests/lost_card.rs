//! A lost card is locked out.

use crate::node_calls;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::page::password;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, manager_and_worker, notice_soon, until};
use lab::{Board, Lab, must_become};
use serde_json::Value;
use std::fs;

/// The cluster's name and its join key, as a board has saved them.
pub fn kept_key(board: &Board) -> Result<(String, String)> {
    let kept: Value = serde_json::from_slice(&fs::read(board.state_dir().join("join-key.json"))?)?;
    let text = |name: &str| {
        kept[name]
            .as_str()
            .map(str::to_owned)
            .context("a field is missing")
    };
    Ok((text("cluster")?, text("key")?))
}

fn write_key(board: &Board, key: &str) -> Result<()> {
    let card = fs::read_to_string(board.config())?;
    let others: Vec<&str> = card
        .lines()
        .filter(|line| !line.starts_with("join-key"))
        .collect();
    Ok(fs::write(
        board.config(),
        format!("join-key = {key:?}\n{}\n", others.join("\n")),
    )?)
}

/// The body of the page's answer, unless that is a refusal.
fn page(lab: &Lab, board: &Board, head: &str, body: &str) -> Result<String> {
    let answer = crate::limits::ask(lab, board, head, body)?;
    ensure!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    Ok(answer.lines().last().unwrap_or_default().to_owned())
}

pub fn sign_in(lab: &Lab, board: &Board, password: &str) -> Result<String> {
    let form = "POST /login HTTP/1.1\r\ncontent-type: application/x-www-form-urlencoded";
    page(lab, board, form, &format!("password={}", password.trim()))
}

fn has_all_keys(ask: &Board) -> Result<()> {
    must_become("the new keys on all boards", TIMEOUT, || {
        contains(
            &bramble(ask, &["swarm", "join-key"]).ok()?,
            "All boards have the newest keys.",
        )
    })
}

fn wait_for_managers(lab: &Lab, ask: &Board) -> Result<()> {
    let statuses = "node ls --format {{.ManagerStatus}}";
    until(lab, ask, statuses, |said| said.matches("Reachable").count() == 2).map(drop)
}

#[test]
fn removed_nodes_and_lost_cards_are_locked_out() -> Result<()> {
    let lab = &Lab::prepare("lost-card", 4)?;
    for board in [lab.board(1), lab.board(2)] {
        let card = fs::read_to_string(board.config())?;
        fs::write(board.config(), card.replace("boards = 4", "boards = 2"))?;
        board.start()?;
    }
    until(lab, lab.board(1), "node ls --format {{.Status}}", |said| {
        said.matches("Ready").count() == 2
    })?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let (_, first_key) = lab.wait_for("the saved key", TIMEOUT, || kept_key(manager).map(Some))?;
    let first_password = password(manager, &[])?;
    lab.part("calls between nodes", || {
        node_calls::calls_are_answered_as_the_table_says(lab, manager, worker)
    })?;
    lab.part("a key in the settings", || {
        has_all_keys(manager)?;
        worker.stop()?;
        write_key(worker, &first_key)?;
        worker.start()?;
        let new = password(manager, &[])?;
        lab.wait_for("the new password", TIMEOUT, || {
            sign_in(lab, worker, &new).map(Some)
        })?;
        ensure!(
            sign_in(lab, worker, &first_password).is_err(),
            "the old password opens the page"
        );
        Ok(())
    })?;
    lab.part("a card with the old key", || an_old_card_is_refused(lab, manager))?;
    notice_soon(manager)?;
    lab.part("a manager is off", || {
        a_manager_that_was_off_gets_the_key(lab, manager, worker)
    })?;
    lab.part("a manager's card is lost", || {
        a_manager_is_locked_out(lab, manager, lab.board(3), lab.board(4))
    })
}

/// Boards 3 and 4 join with the new key; the second one stays a worker.
fn an_old_card_is_refused(lab: &Lab, manager: &Board) -> Result<()> {
    let (third, fourth) = (lab.board(3), lab.board(4));
    third.start()?;
    lab.wait_for("the reason of the refusal", TIMEOUT, || {
        let info = third.api("GET", "/info", None)?.body;
        Ok(info.contains("join key was replaced on").then_some(()))
    })?;
    third.stop()?;
    let key = bramble(manager, &["swarm", "join-key", "-q"]).ok()?;
    for board in [third, fourth] {
        write_key(board, key.trim())?;
        board.start()?;
        wait_for_managers(lab, manager)?;
    }
    lab.ready()?;
    has_all_keys(manager)
}

fn a_manager_that_was_off_gets_the_key(lab: &Lab, ask: &Board, off: &Board) -> Result<()> {
    let session = format!(
        "GET /view HTTP/1.1\r\nauthorization: Bearer {}",
        sign_in(lab, ask, &password(ask, &[])?)?
    );
    page(lab, ask, &session, "")?;
    off.power_off()?;
    leader(lab, ask)?;
    let said = bramble(ask, &["swarm", "join-key", "--rotate"]).ok()?;
    contains(&said, &format!("{} lacks the join key: it is off", off.name()))?;
    ensure!(
        page(lab, ask, &session, "").is_err(),
        "the session outlives its key"
    );
    off.start()?;
    has_all_keys(ask)?;
    contains(&said, &kept_key(off)?.1)?;
    wait_for_managers(lab, ask)
}

/// The worker is off meanwhile, and comes back at another address.
fn a_manager_is_locked_out(lab: &Lab, ask: &Board, lost: &Board, off: &Board) -> Result<()> {
    let root = docker(ask, "swarm ca")?;
    let token = docker(ask, "swarm join-token -q worker")?;
    lost.power_off()?;
    off.power_off()?;
    leader(lab, ask)?;
    let said = bramble(ask, &["swarm", "lock-out", &lost.name(), "--yes"]).ok()?;
    contains(
        &said,
        &format!("{} lacks the join key and the root key: it is off", off.name()),
    )?;
    contains(&said, "The old root key stays valid until")?;
    ensure!(
        docker(ask, "swarm join-token -q worker")? != token,
        "the token stays"
    );

    lost.start()?;
    until(lab, lost, "info --format {{.Swarm.LocalNodeState}}", |said| {
        said.trim() == "inactive"
    })?;
    ensure!(
        !said.contains(&kept_key(lost)?.1),
        "the lost card has the new key"
    );

    off.set_address("eth0", [10, 9, 0, 77].into())?;
    off.start()?;
    has_all_keys(ask)?;
    contains(&said, &kept_key(off)?.1)?;
    until(lab, ask, "swarm ca", |now| now != root)?;
    ensure!(!docker(ask, "node ls --format {{.Hostname}}")?.contains(&lost.name()));
    Ok(())
}
