//! Mistakes on a card, and the join key, which does not stay there.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker};
use lab::{Board, Lab};
use serde_json::Value;
use std::fs;

/// A board's report of itself.
fn report(board: &Board) -> Result<Value> {
    board.api("GET", "/bramble/board", None)?.ok()?.json()
}

/// After a restart the store still lists a board as ready, before its session has begun.
fn has_no_problems(board: &Board) -> Result<()> {
    lab::must_become("a report without problems", TIMEOUT, || {
        let problems = &report(board)?["Problems"];
        ensure!(*problems == serde_json::json!([]), "{problems}");
        Ok(())
    })
}

/// A card with mistakes still makes a member: what is right on it counts, and the mistakes are told where the board is
/// looked at, and to its neighbours.
#[test]
fn mistakes_do_not_keep_a_board_out() -> Result<()> {
    let lab = Lab::prepare("card", 2)?;
    let (right, wrong) = (lab.board(1), lab.board(2));
    let card = fs::read_to_string(wrong.config())?;
    let mistakes =
        "boardz = 2\ntimezone = \"Europe/Ber\nlisten = 2377\n[labels]\nssd = [1]\nzone = \"north\"\n";
    fs::write(wrong.config(), format!("{card}{mistakes}"))?;
    lab.start_all()?;
    lab.ready()?;

    let at = card.lines().count();
    let problems = report(wrong)?["Problems"].to_string();
    contains(
        &problems,
        &format!("line {}: unknown key boardz (did you mean boards?)", at + 1),
    )?;
    contains(&problems, &format!("line {}, column", at + 2))?;
    contains(
        &problems,
        &format!("line {}: listen = 2377: must be an address with a port", at + 3),
    )?;
    contains(&problems, "labels.ssd = [1]: must be a text in quotes")?;
    contains(&fs::read_to_string(wrong.log())?, "did you mean boards?")?;
    has_no_problems(right)?;

    // By mDNS.
    lab.wait_for("the neighbour's trouble", TIMEOUT, || {
        let seen = report(right)?["Seen"].to_string();
        Ok(seen.contains("unknown key boardz").then_some(()))
    })?;
    let label = "node inspect board-2 --format {{.Description.Engine.Labels.zone}}";
    let shown = docker(right, label).or_else(|_| docker(wrong, label))?;
    assert_eq!(shown.trim(), "north");

    // Mended, all is well at the next start.
    wrong.stop()?;
    let mended = fs::read_to_string(wrong.config())?.replace(mistakes, "");
    fs::write(wrong.config(), mended)?;
    wrong.start()?;
    lab.ready()?;
    has_no_problems(wrong)
}

/// Once boards are in, their join key is off their cards; after all have lost power, they still let a board in by it. They are switched on
/// one after the other.
#[test]
fn a_join_key_does_not_stay_on_the_card() -> Result<()> {
    let lab = Lab::prepare("deposit", 3)?;
    let key = fs::read_to_string(lab.board(2).config())?;
    let line = key
        .lines()
        .find(|line| line.starts_with("join-key"))
        .context("the card has no join key")?;
    let has_key = |board: &Board| fs::read_to_string(board.config()).map(|card| card.contains(line));
    lab.board(3).start()?;
    // One of three founds nothing.
    let answer = lab.wait_for("its API", TIMEOUT, || {
        Ok(lab.board(3).api("GET", "/v1.41/info", None).ok())
    })?;
    contains(&answer.body, "\"LocalNodeState\":\"pending\"")?;
    lab.board(1).start()?;
    for number in [1, 3] {
        let board = lab.board(number);
        lab.wait_for("the key to be taken off", TIMEOUT, || {
            Ok((!has_key(board)?).then_some(()))
        })?;
        contains(&fs::read_to_string(board.config())?, "# join-key: taken off on ")?;
        let kept = board.state_dir().join("join-key.json");
        let mode = std::os::unix::fs::PermissionsExt::mode(&fs::metadata(&kept)?.permissions());
        assert_eq!(mode & 0o777, 0o600);
    }
    for number in [1, 3] {
        lab.board(number).power_off()?;
    }
    for number in [3, 1, 2] {
        lab.board(number).start()?;
    }
    lab.ready()?;
    for board in lab.boards() {
        assert_eq!(docker(board, "node ls -q")?.lines().count(), 3);
    }
    lab.wait_for("the last card's key to be taken off", TIMEOUT, || {
        Ok((!has_key(lab.board(2))?).then_some(()))
    })?;
    Ok(())
}
