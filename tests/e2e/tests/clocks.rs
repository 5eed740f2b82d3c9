//! Clocks that are wrong: a board without a battery wakes up in 1970, a person mistypes the year.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, docker, insist, leader, settled, until};
use lab::{Board, Lab};

fn create(lab: &Lab, ask: &Board, name: &str) -> Result<()> {
    insist(lab, ask, &["config", "create", name, "/etc/hostname"]).map(drop)
}

fn problems(board: &Board) -> Result<String> {
    let report = board.api("GET", "/bramble/board", None)?.ok()?.json()?;
    Ok(report["Problems"].to_string())
}

fn set_all(lab: &Lab, offset: &str) -> Result<()> {
    lab.boards().iter().try_for_each(|board| board.set_clock(offset))
}

/// A task that ends is replaced after its restart delay.
fn delays_end(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        "service create -d --name brief --restart-delay 2s busybox true",
    )?;
    until(
        lab,
        board,
        "service ps brief --format {{.CurrentState}}",
        |states| states.matches("Complete").count() >= 2,
    )?;
    docker(board, "service rm brief").map(drop)
}

/// The boards have never been on.
pub fn boards_start_in_1970_and_a_year_ahead(lab: &Lab) -> Result<()> {
    // None has a battery.
    set_all(lab, "-57y")?;
    lab.start_all()?;
    lab.ready()?;
    docker(
        lab.board(1),
        "service create -d --name web --replicas 3 busybox sleep 1000",
    )?;
    settled(lab, lab.board(1), "web", 3)?;
    delays_end(lab)?;
    docker(
        lab.board(1),
        "service create -d --name named --replicas 0 -l bramble.route=named busybox",
    )?;
    let https = || bramble(lab.board(1), &["https"]).ok();
    let said = https()?;
    ensure!(
        said.contains("clock is not set") && !said.contains("valid"),
        "{said}"
    );
    set_all(lab, "+0")?;
    lab.wait_for("the route's certificate", TIMEOUT, || {
        Ok(https()?.contains("valid until").then_some(()))
    })?;
    insist(lab, lab.board(1), &["service", "rm", "named"])?;
    create(lab, lab.board(1), "after-the-time-came")?;
    let up = docker(lab.board(1), "ps --format {{.Status}}")?;
    ensure!(!up.contains("years"), "{up}");

    // One boots a year ahead: it says why it is out, and comes back once its clock is right.
    let first = leader(lab, lab.board(1))?;
    let wrong = lab.board(first % 3 + 1);
    let asked = lab.board(first);
    wrong.power_off()?;
    wrong.set_clock("+365d")?;
    wrong.start()?;
    lab.wait_for("the board to name its clock", TIMEOUT, || {
        let said = problems(wrong)?;
        ensure!(said.contains("this board's clock says"), "{said}");
        Ok(Some(()))
    })?;
    let message = format!("node inspect --format {{{{.Status.Message}}}} {}", wrong.name());
    until(lab, asked, &message, |said| {
        said.contains("its clock may be wrong")
    })?;
    create(lab, asked, "while-one-is-ahead")?;
    wrong.set_clock("+0")?;
    lab.ready()
}
