//! One list of conditions, in every display of every board.

use crate::hardware::{LED, TEMPERATURE, become_a_pi, put, read};
use crate::page_roles::send;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, manager_and_worker, notice_soon, page, settled, until, words,
    words_with,
};
use lab::{Board, Lab};
use serde_json::Value;
use std::time::Duration;

/// For a backup that is scheduled for the next minute to begin and to fail.
const BACKUP_TIMEOUT: Duration = Duration::from_secs(180);

fn list(board: &Board) -> Result<Vec<Value>> {
    let list = board.api("GET", "/bramble/conditions", None)?.ok()?.json()?;
    list.as_array().cloned().context("the answer is no list")
}

/// Waits until a board lists a condition of this kind.
fn listed(lab: &Lab, board: &Board, kind: &str, timeout: Duration) -> Result<Value> {
    lab.wait_for(&format!("{} to list {kind}", board.name()), timeout, || {
        let all = list(board)?;
        let found = all.iter().find(|condition| condition["Kind"] == kind);
        found.cloned().with_context(|| format!("{all:?}")).map(Some)
    })
}

fn is_gone(lab: &Lab, board: &Board, kind: &str) -> Result<()> {
    lab.wait_for(&format!("the end of {kind} on {}", board.name()), TIMEOUT, || {
        let all = list(board)?;
        ensure!(all.iter().all(|condition| condition["Kind"] != kind), "{all:?}");
        Ok(Some(()))
    })
}

/// Checks that every board shows a warning in the API, `docker info`, the console and the metrics, and returns the warning.
fn shown_everywhere(lab: &Lab, kind: &str, text: &str) -> Result<Value> {
    for board in lab.boards() {
        let condition = listed(lab, board, kind, TIMEOUT)?;
        ensure!(
            condition["Since"].is_string() && condition["Advice"] != "",
            "{condition}"
        );
        let info = board.docker(&["info"]).stderr;
        let is_shown = |line: &str| line.starts_with("WARNING: ") && line.contains(text);
        ensure!(info.lines().any(is_shown), "{info}");
        contains(&bramble(board, &["console", "--once"]).ok()?, "Problems")?;
        let metrics = board.api("GET", "/metrics", None)?.ok()?.body;
        contains(&metrics, &format!("bramble_conditions{{kind=\"{kind}\""))?;
        ensure!(!metrics.contains("\nbramble_warnings 0\n"), "{metrics}");
    }
    listed(lab, lab.board(1), kind, TIMEOUT)
}

/// Waits until the LED blinks with this time on, in milliseconds.
fn led_blinks(lab: &Lab, board: &Board, on: &str) -> Result<()> {
    lab.wait_for(&format!("the LED to blink for {on} ms"), TIMEOUT, || {
        let delay = read(board, &LED.replace("trigger", "delay_on"))?;
        Ok((read(board, LED)? == "timer" && delay == on).then_some(()))
    })
}

fn applied_index(board: &Board) -> Result<String> {
    let metrics = board.api("GET", "/metrics", None)?.ok()?.body;
    let line = metrics
        .lines()
        .find(|line| line.starts_with("bramble_raft_applied_index "));
    Ok(line.context("no applied index")?.to_owned())
}

#[test]
fn every_board_shows_the_same_conditions() -> Result<()> {
    let lab = &Lab::prepare("conditions", 2)?;
    lab.boards().iter().try_for_each(become_a_pi)?;
    lab.start_all()?;
    lab.ready()?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let browser = &mut page::open(lab, worker)?;
    browser.sees("2 boards, all healthy")?;
    lab.part("a hot board", || {
        a_hot_board_is_shown_and_not_stored(lab, manager, worker, browser)
    })?;
    // The worker will lose power.
    *browser = page::open(lab, manager)?;
    lab.part("no backup", || {
        files_without_a_backup_get_a_hint(lab, manager, browser)
    })?;
    lab.part("an operation", || {
        the_page_follows_and_cancels_a_move(lab, manager, worker, browser)
    })?;

    // The backup takes a minute to fail: the next parts run meanwhile.
    let disk = tempfile::tempdir()?;
    let place = disk.path().join("usb");
    bramble(manager, &["backup", "init", &place.to_string_lossy()]).ok()?;
    std::fs::remove_dir_all(place)?;
    let soon = manager.sh(&["date", "-d", "+70 seconds", "+%H:%M"]).ok()?;
    bramble(manager, &["backup", "--schedule", soon.trim()]).ok()?;
    lab.part("a failing service", || {
        a_failing_service_names_its_error(lab, manager, browser)
    })?;
    lab.part("a lost board", || {
        a_service_waits_for_its_lost_board(lab, manager, worker, browser)
    })?;
    lab.part("a failed backup", || {
        listed(lab, manager, "backup-failed", BACKUP_TIMEOUT)?;
        shown_everywhere(lab, "backup-failed", "backups: ")?;
        led_blinks(lab, worker, "2000")?;
        browser.sees("The backup needs attention")
    })?;
    lab.part("no leader", || {
        a_board_without_a_leader_shows_its_own(lab, manager, worker)
    })?;
    Ok(())
}

fn a_hot_board_is_shown_and_not_stored(
    lab: &Lab,
    manager: &Board,
    hot: &Board,
    browser: &mut Browser,
) -> Result<()> {
    let before = applied_index(manager)?;
    put(hot, TEMPERATURE, "82198\n")?;
    let condition = shown_everywhere(lab, "hot", "hot: 82 °C; give it more air")?;
    assert_eq!(condition["Subject"]["Name"], hot.name());
    assert_eq!(condition["BlocksScheduling"], true);
    contains(&docker(manager, "node ls")?, "(hot)")?;
    let screen = bramble(manager, &["console", "--once"]).ok()?;
    contains(&screen, &format!("{}: hot: 82", hot.name()))?;
    led_blinks(lab, hot, "100")?;
    browser.sees(&format!("{} needs attention", hot.name()))?;
    browser.sees("What to do: give it more air, or a fan")?;
    put(hot, TEMPERATURE, "44650\n")?;
    browser.sees("2 boards, all healthy")?;
    assert_eq!(applied_index(manager)?, before, "conditions cost no writes");
    Ok(())
}

fn files_without_a_backup_get_a_hint(lab: &Lab, board: &Board, browser: &mut Browser) -> Result<()> {
    let create =
        "service create -d --name db --stop-grace-period 1s --mount src=rows,dst=/data busybox sh -c";
    let program = "head -c 60000000 /dev/urandom > /data/new && mv /data/new /data/rows; exec sleep 1000";
    // Pausing this board places the volume on the other board, without a constraint.
    docker(
        board,
        &format!("node update --availability pause {}", board.name()),
    )?;
    board.docker(&words_with(create, program)).ok()?;
    settled(lab, board, "db", 1)?;
    docker(
        board,
        &format!("node update --availability active {}", board.name()),
    )?;
    assert_eq!(listed(lab, board, "no-backup", TIMEOUT)?["Severity"], "hint");
    contains(&board.docker(&["info"]).stderr, "HINT: backups: ")?;
    browser.sees("Set up backups")?;
    browser.sees("2 boards, all healthy")
}

fn sign_in_anew(lab: &Lab, browser: &mut Browser, password: &str) -> Result<()> {
    browser.click("[data-act=sign-out]")?;
    page::enter(lab, browser, password)
}

fn the_page_follows_and_cancels_a_move(
    lab: &Lab,
    manager: &Board,
    worker: &Board,
    browser: &mut Browser,
) -> Result<()> {
    const OPEN: &str = "/activity/operation/";
    const PERCENT: &str = "Number(document.querySelector('main meter')?.value)";
    let rows = worker.state_dir().join("volumes/rows/_data/rows");
    lab.wait_for("the rows", TIMEOUT, || Ok(rows.exists().then_some(())))?;
    let (admin, view) = (
        page::password(manager, &[])?,
        page::password(manager, &["--role", "view", "--new"])?,
    );
    sign_in_anew(lab, browser, &view)?;
    // The copy takes eight minutes, longer than the steps on the page take on a busy machine.
    worker
        .sh(&words(
            "tc qdisc add dev eth0 root tbf rate 1mbit burst 32k latency 50ms",
        ))
        .ok()?;
    let program = manager.daemon().display().to_string();
    let mut moving = manager
        .command(&[&program, "volume", "move", "rows", &manager.name()])?
        .spawn()?;

    page::follow(browser, OPEN)?;
    browser.until(&format!("{PERCENT} > 0"))?;
    let first = browser.value(PERCENT)?;
    browser.until(&format!("{PERCENT} > {first}"))?;
    ensure!(!browser.text()?.contains("Cancel"), "{}", browser.text()?);
    let id = bramble(manager, &["operation", "ls", "-q"]).ok()?;
    assert_eq!(
        send(browser, &format!("/act/operations/{}", id.trim()), "act=cancel")?,
        403
    );
    page::go(browser, "/apps")?;

    sign_in_anew(lab, browser, &admin)?;
    page::follow(browser, OPEN)?;
    browser.sees("Cancel this operation")?;
    page::audit(browser, "operation")?;
    browser.click("[value=cancel]")?;
    browser.sees("Cancelled")?;
    page::go(browser, "/apps")?;
    worker.sh(&words("tc qdisc del dev eth0 root")).ok()?;
    ensure!(
        !moving.wait()?.success(),
        "the command reports that the move was cancelled"
    );
    ensure!(rows.exists(), "the volume stays");
    browser.sees("2 boards, all healthy")
}

fn a_service_waits_for_its_lost_board(
    lab: &Lab,
    manager: &Board,
    worker: &Board,
    browser: &mut Browser,
) -> Result<()> {
    notice_soon(manager)?;
    worker.power_off()?;
    listed(lab, manager, "waits-for-data", TIMEOUT)?;
    let (info, lost) = (manager.docker(&["info"]).stderr, worker.name());
    contains(&info, &format!("WARNING: {lost}: the board does not answer"))?;
    contains(
        &info,
        &format!("WARNING: service db: it waits: volume rows is on {lost}"),
    )?;
    for advice in ["bramble volume start-empty rows", "knows no backup of them"] {
        contains(&info, advice)?;
    }
    browser.click(crate::page_remedies::GONE)?;
    browser.sees("no backup can stand in for rows")?;
    ensure!(!browser.text()?.contains("bramble volume"), "{}", browser.text()?);
    page::audit(browser, "lost-board")?;
    page::has_no_complaints(browser)?;

    bramble(manager, &["volume", "start-empty", "rows"]).ok()?;
    is_gone(lab, manager, "waits-for-data")?;
    worker.start()?;
    let superseded = listed(lab, manager, "volume-superseded", TIMEOUT)?;
    let remove = format!("volume rm {lost}/rows");
    contains(&superseded["Advice"].to_string(), &format!("docker {remove}"))?;
    // The board removes its old task first.
    until(lab, manager, &remove, |_| true)?;
    is_gone(lab, manager, "volume-superseded")
}

fn a_failing_service_names_its_error(lab: &Lab, board: &Board, browser: &mut Browser) -> Result<()> {
    docker(
        board,
        "service create -d --name broken --restart-condition none busybox false",
    )?;
    let condition = shown_everywhere(
        lab,
        "tasks-failing",
        "service broken: it does not run: task: non-zero exit (1)",
    )?;
    assert_eq!(condition["Severity"], "critical");
    browser.sees("The program exited with code 1.")?;
    browser.sees("Read the log")?;
    docker(board, "service rm broken")?;
    is_gone(lab, board, "tasks-failing")
}

fn a_board_without_a_leader_shows_its_own(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    put(worker, TEMPERATURE, "83000\n")?;
    manager.stop()?;
    for kind in ["no-session", "incomplete", "hot"] {
        listed(lab, worker, kind, TIMEOUT)?;
    }
    until(lab, worker, "info --format {{.Warnings}}", |said| {
        said.contains("WARNING: hot: 83 °C")
    })
    .map(drop)
}
