//! The history: across a change of leader, a power cut and a crash, while idle, and under a flood.

use crate::hardware::{TEMPERATURE, become_a_pi, put};
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, insist, leader, words};
use lab::{Board, Lab, Stopwatch, must_become};
use serde_json::json;
use std::fs;
use std::time::{Duration, SystemTime};

/// Longer than the way of a condition to a follower's card: two looks, one copy, and the delay of the write.
const QUIET: Duration = Duration::from_secs(12);
/// The budget: a block, and the seconds that earn one.
const BLOCK: u64 = 4096;
const SECONDS_A_BLOCK: u64 = 169;

#[test]
fn history_outlives_leaders_and_power_within_its_budget() -> Result<()> {
    let lab = &Lab::prepare("history", 3)?;
    lab.boards().iter().try_for_each(become_a_pi)?;
    lab.start_all()?;
    lab.ready()?;
    lab.part("the leader is lost", || entries_outlive_their_leader(lab))?;
    lab.part("all boards lose power", || entries_outlive_a_power_cut(lab))?;
    lab.part("a crash", || last_lines_outlive_a_crash(lab))?;
    lab.part("idle", || idle_managers_write_nothing(lab))?;
    lab.part("a flood", || flood_stays_within_the_budget(lab))
}

/// Waits until `bramble history` with these options shows all texts.
fn shows(board: &Board, options: &str, texts: &[&str]) -> Result<String> {
    let mut said = String::new();
    must_become(&format!("history {options}"), TIMEOUT, || {
        let ran = bramble(board, &words(&format!("history {options}")));
        said = format!("{}{}", ran.stdout, ran.stderr);
        texts.iter().try_for_each(|text| contains(&said, text))
    })?;
    Ok(said)
}

/// The first file of a board's history, which takes 1 MiB.
fn on_card(board: &Board) -> Result<String> {
    Ok(fs::read_to_string(board.state_dir().join("history/00000001"))?)
}

fn is_saved(board: &Board, text: &str) -> Result<()> {
    must_become(
        &format!("{text} on the card of {}", board.name()),
        TIMEOUT,
        || contains(&on_card(board)?, text),
    )
}

fn entries_outlive_their_leader(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let (old, hot, other) = (
        lab.board(first),
        lab.board(first % 3 + 1),
        lab.board((first + 1) % 3 + 1),
    );
    put(hot, TEMPERATURE, "82000\n")?;
    other
        .docker(&[
            "service",
            "create",
            "-d",
            "--name=web",
            "--restart-condition=none",
            "busybox",
            "sh",
            "-c",
            "exit 3",
        ])
        .ok()?;
    shows(
        other,
        "--service web",
        &["created", "a task failed on board-", "(3)"],
    )?;
    docker(other, "service scale -d web=0")?;
    for board in [hot, other] {
        is_saved(board, "replicas 1 → 0")?;
        is_saved(board, "hot: 82")?;
    }

    old.power_off()?;
    put(hot, TEMPERATURE, "50000\n")?;
    insist(lab, other, &words("service rm web"))?;
    let missing = format!("WARNING: {} ", old.name());
    let said = shows(
        other,
        "",
        &[
            "replicas 1 → 0",
            "hot began: hot: 82 °C",
            "hot ended after",
            &missing,
        ],
    )?;
    ensure!(said.matches("hot began").count() == 1, "{said}");
    ensure!(said.matches("became the leader").count() >= 2, "{said}");
    let of_web = shows(other, "--service web --since 1d", &["removed"])?;
    ensure!(!of_web.contains("hot"), "{of_web}");
    shows(other, "--until 1d", &["No entry matches"])?;
    contains(
        &bramble(other, &["history", "--since", "soon"]).fails()?,
        "invalid since",
    )?;
    for board in [hot, other] {
        is_saved(board, r#""Type":"end","Kind":"hot""#)?;
    }
    Ok(())
}

fn entries_outlive_a_power_cut(lab: &Lab) -> Result<()> {
    // A warning takes the log to the card: that of the hot board, or of the lost leader.
    let saved_warning = |board: &Board| {
        board.daemon_pid()?;
        let saved = fs::read_to_string(board.state_dir().join("history/last-log")).ok()?;
        Some(saved.lines().rfind(|line| line.contains(" WARN "))?.to_owned())
    };
    let (board, warning) = lab.wait_for("a warning on a card", TIMEOUT, || {
        let mut boards = lab.boards().iter();
        Ok(boards.find_map(|board| Some((board, saved_warning(board)?))))
    })?;
    lab.power_off_all()?;

    // Alone, the board has no quorum.
    board.start()?;
    shows(
        board,
        "",
        &["replicas 1 → 0", "hot ended after", "after a power cut"],
    )?;
    shows(
        board,
        &format!("--logs --board {}", board.name()),
        &[warning.as_str()],
    )?;
    let mut others = lab.boards().iter().filter(|other| other.name() != board.name());
    others.try_for_each(Board::start)?;
    lab.ready()?;
    must_become("a start of each board", TIMEOUT, || {
        let said = shows(board, "", &[])?;
        ensure!(said.matches("after a power cut").count() == 3, "{said}");
        ensure!(said.matches("replicas 1 → 0").count() == 1, "{said}");
        Ok(())
    })
}

/// Also leaves the board with a budget that is used up.
fn last_lines_outlive_a_crash(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let board = lab.board(first % 3 + 1);
    board.kill()?;
    let log = fs::read_to_string(board.log())?;
    let last = log
        .lines()
        .rfind(|line| line.contains(" INFO "))
        .context("the log is empty")?;
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)?
        .as_secs();
    fs::write(
        board.state_dir().join("history/last-log"),
        format!("unexpected\nbudget {} {now}\n", 8 * SECONDS_A_BLOCK),
    )?;
    board.start()?;
    lab.ready()?;
    let options = format!("--logs --limit 1 --board {}", board.name());
    shows(
        lab.board(first),
        &options,
        &["after its daemon was killed", last.trim_end()],
    )
    .map(drop)
}

/// The bytes that a board's daemon has sent to a disk.
fn written_by_daemon(board: &Board) -> Result<u64> {
    let pid = board.daemon_pid().context("the daemon has ended")?;
    let io = fs::read_to_string(format!("/proc/{pid}/io"))?;
    let bytes = io.lines().find_map(|line| line.strip_prefix("write_bytes: "));
    Ok(bytes.context("the kernel does not count writes")?.parse()?)
}

fn idle_managers_write_nothing(lab: &Lab) -> Result<()> {
    let (mut known, mut since) = (Vec::new(), Stopwatch::now());
    must_become("a time without writes", TIMEOUT, || {
        // Reading the history must not write either.
        lab.board(1).api("GET", "/bramble/history?limit=1", None)?.ok()?;
        let now = lab
            .boards()
            .iter()
            .map(written_by_daemon)
            .collect::<Result<Vec<_>>>()?;
        ensure!(!now.contains(&0), "the kernel counts no writes");
        if now != known {
            (known, since) = (now, Stopwatch::now());
        }
        ensure!(
            since.elapsed() >= QUIET,
            "the daemons have written {known:?} bytes"
        );
        Ok(())
    })
}

fn flood_stays_within_the_budget(lab: &Lab) -> Result<()> {
    let is_poor = |board: &&Board| on_card(board).is_ok_and(|saved| saved.contains(r#""Kind":"killed""#));
    let poor = lab
        .boards()
        .iter()
        .find(is_poor)
        .context("no board has saved its crash")?;
    let others: Vec<&Board> = lab.boards().iter().filter(|board| !is_poor(board)).collect();
    let (before, since) = (on_card(poor)?.len() as u64, Stopwatch::now());
    let asked = lab.board(leader(lab, poor)?);
    for number in 0..520 {
        let config = json!({ "Name": format!("flood-{number}"), "Data": "eA==" });
        asked
            .api("POST", "/configs/create", Some(&config.to_string()))?
            .ok()?;
    }
    for board in others {
        is_saved(board, "too many events")?;
        let saved = on_card(board)?;
        ensure!(
            saved.contains("flood-400") && !saved.contains("flood-519"),
            "{saved}"
        );
    }
    // The board without budget has the entries too, but only in memory.
    must_become("the copies", TIMEOUT, || {
        contains(
            &poor.api("GET", "/bramble/board/history", None)?.ok()?.body,
            "too many events",
        )
    })?;
    is_saved(poor, "too many events")?;
    let (grown, earned) = (
        on_card(poor)?.len() as u64 - before,
        since.elapsed().as_secs() / SECONDS_A_BLOCK,
    );
    ensure!(
        grown <= (9 + earned) * BLOCK,
        "{} has written {grown} bytes",
        poor.name()
    );
    ensure!(
        !on_card(poor)?.contains("flood-400"),
        "events have used the reserve"
    );
    Ok(())
}
