//! Placement by the memory in use, `bramble top`, and relief for a crowded board. No service reserves memory.

use crate::compose_apps::Project;
use crate::held_backup::HeldBackup;
use crate::page_roles::send;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, page, settled, words, words_with};
use lab::{Board, CommandOutput, Lab, Repository};
use serde_json::Value;

const MIB: u64 = 1 << 20;
const SHOP: &str = r#"
name: shop
x-usual: &usual {image: busybox, init: true, command: [sh, -c, "date >/data/file; exec sleep 100000"]}
services:
  web: {<<: *usual, volumes: ["web:/data"]}
  db: {<<: *usual, volumes: ["db:/data"]}
  queue: {<<: *usual, volumes: ["queue:/data"]}
volumes: {web: {}, db: {}, queue: {}}
"#;
const ON_FIRST: &str = "--constraint node.hostname==board-1";

#[test]
fn apps_go_where_there_is_room() -> Result<()> {
    let lab = &boards_with("room-placement", &[1024; 3])?;
    let project = &Project::new(lab, lab.board(1))?;
    lab.part("an app's data", || an_apps_data_goes_to_one_board(project))?;
    hold_memory(lab, "large", 500, ON_FIRST)?;
    lab.part("a full board", || memory_counts_before_tasks(project))?;
    lab.part("top", || top_and_the_page_show_the_figures(lab))?;
    lab.part("the month", || the_month_outlasts_a_restart_of_all_boards(lab))
}

#[test]
fn a_crowded_board_gets_relief() -> Result<()> {
    let lab = &boards_with("room-relief", &[1536, 2048])?;
    let project = &Project::new(lab, lab.board(2))?;
    docker(project.board, "node update --availability pause board-2")?;
    hold_memory(lab, "cache", 200, "")?;
    hold_memory(lab, "films", 300, "--mount source=films,target=/data")?;
    project.inside("films", "echo holiday >/data/title")?;
    project.inside("films", "dd if=/dev/zero of=/data/film bs=1M count=30")?;
    lab.part("a task without data", || {
        only_the_task_without_data_leaves(project)
    })?;
    lab.part("disk space without a backup", || {
        lab.wait_for("the size of the films", TIMEOUT, || {
            let usage = usage_of(project.board, "Apps", "films")?;
            ensure!(is_about(&usage["Disk"], 30), "{usage}");
            Ok(Some(()))
        })
    })?;
    lab.part("an idle board's share", || {
        the_command_gives_a_board_its_share(project)
    })?;
    lab.part("the button", || the_button_moves_an_app_with_data(project))
}

/// A cluster whose boards have so many MiB each, and have reported that.
pub fn boards_with(name: &str, sizes: &[u64]) -> Result<Lab> {
    let lab = Lab::prepare(name, sizes.len())?;
    for (board, size) in lab.boards().iter().zip(sizes) {
        board.cap_memory(*size)?;
    }
    lab.start_all()?;
    lab.ready()?;
    for (board, size) in lab.boards().iter().zip(sizes) {
        let total = lab.wait_for("the board's figures", TIMEOUT, || {
            figure(board, "MemoryTotal").map(Some)
        })?;
        assert_eq!(total, *size);
    }
    Ok(lab)
}

fn command(board: &Board, line: &str) -> CommandOutput {
    bramble(board, &words(line))
}

fn json(board: &Board, line: &str) -> Result<Value> {
    Ok(serde_json::from_str(&command(board, line).ok()?)?)
}

/// An entry of `bramble top`, in the list `Boards` or `Apps`.
pub fn usage_of(board: &Board, list: &str, name: &str) -> Result<Value> {
    let usage = json(board, "top --json")?;
    let found = usage[list]
        .as_array()
        .into_iter()
        .flatten()
        .find(|one| one["Name"] == name);
    found.cloned().with_context(|| format!("no {name} in {usage}"))
}

/// One of a board's figures, in MiB.
fn figure(board: &Board, name: &str) -> Result<u64> {
    let usage = usage_of(board, "Boards", &board.name())?;
    Ok(usage["Figures"][name]
        .as_u64()
        .with_context(|| format!("no {name} in {usage}"))?
        / MIB)
}

/// The boards that have the tasks of these services, which spaces separate.
pub fn boards_of(board: &Board, services: &str) -> Result<Vec<String>> {
    let said = docker(
        board,
        &format!("service ps --filter desired-state=running --format {{{{.Node}}}} {services}"),
    )?;
    let mut boards: Vec<String> = said.lines().map(str::to_owned).collect();
    boards.sort();
    boards.dedup();
    Ok(boards)
}

/// Creates a service that holds so many MiB, and waits until the leader knows that.
fn hold_memory(lab: &Lab, name: &str, size: u64, flags: &str) -> Result<()> {
    let create = format!("service create -d --name {name} --stop-signal KILL {flags} busybox sh -c");
    let program = format!("dd if=/dev/zero bs={size}M count=1 | sleep 100000");
    lab.board(1).docker(&words_with(&create, &program)).ok()?;
    is_measured(lab, name, size)
}

fn is_measured(lab: &Lab, name: &str, size: u64) -> Result<()> {
    lab.wait_for(&format!("about {size} MiB for {name}"), TIMEOUT, || {
        let usage = usage_of(lab.board(1), "Apps", name)?;
        ensure!(is_about(&usage["Memory"], size), "{usage}");
        Ok(Some(()))
    })
}

fn is_about(bytes: &Value, size: u64) -> bool {
    bytes
        .as_u64()
        .is_some_and(|bytes| (bytes / MIB).abs_diff(size) <= 16 + size / 8)
}

fn an_apps_data_goes_to_one_board(project: &Project<'_>) -> Result<()> {
    project.write("compose.yaml", SHOP)?;
    project.app("deploy").ok()?;
    let boards = boards_of(project.board, "shop_web shop_db shop_queue")?;
    project.app("rm shop --yes --forget").ok()?;
    ensure!(boards.len() == 1, "the data is on {boards:?}");
    Ok(())
}

/// The full board has the fewest tasks.
fn memory_counts_before_tasks(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    for number in [2, 3] {
        let flags = format!("--replicas 3 --constraint node.hostname==board-{number}");
        hold_memory(lab, &format!("small-{number}"), 1, &flags)?;
    }
    project.write("compose.yaml", &SHOP.replace("name: shop", "name: wiki"))?;
    let said = project.app("deploy");
    let warnings = said.stderr.clone();
    let plan = format!("{}\n{warnings}", said.ok()?);
    let boards = boards_of(board, "wiki_web wiki_db wiki_queue")?;
    ensure!(
        boards == ["board-2"] || boards == ["board-3"],
        "the app went to {boards:?}"
    );
    contains(&plan, &format!("It fits on {}", boards[0]))?;

    hold_memory(lab, "counted", 1, "--label bramble.strategy=spread")?;
    assert_eq!(boards_of(board, "counted")?, ["board-1"]);
    hold_memory(lab, "replicas", 1, "--replicas 3")?;
    assert_eq!(boards_of(board, "replicas")?, ["board-1", "board-2", "board-3"]);
    Ok(())
}

fn top_and_the_page_show_the_figures(lab: &Lab) -> Result<()> {
    let (full, other) = (lab.board(1), lab.board(2));
    let table = command(other, "top").ok()?;
    for part in ["BOARD", "board-3", "APP", "large"] {
        contains(&table, part)?;
    }
    ensure!(
        figure(full, "MemoryUsed")? > 500 && figure(full, "DiskFree")? > 0,
        "{table}"
    );
    ensure!(
        figure(full, "MemoryRoom")? < figure(other, "MemoryRoom")?,
        "{table}"
    );

    let guest = &mut page::open_with(lab, other, &page::password(other, &["--role", "view", "--new"])?)?;
    page::go(guest, "/boards/usage")?;
    guest.until("document.querySelector('#app-usage tbody th')?.innerText === 'large'")?;
    page::audit(guest, "usage")?;
    page::follow(guest, "/apps/large/usage")?;
    guest.sees("Expected")?;
    page::audit(guest, "app-usage")?;
    page::has_no_complaints(guest)
}

fn the_month_outlasts_a_restart_of_all_boards(lab: &Lab) -> Result<()> {
    // Not board 1, which has to report the service's memory while the follower restarts.
    let follower = lab.board(if leader(lab, lab.board(1))? == 2 { 3 } else { 2 });
    let has_figure = |month: Value| -> Result<()> {
        let mut all = month["Series"].as_array().into_iter().flatten();
        let series = all
            .find(|one| one["Name"] == "large" && one["Measure"] == "memory")
            .context("the month has no memory of large")?;
        ensure!(
            series["Values"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|value| is_about(value, 500)),
            "{series}"
        );
        Ok(())
    };
    // A manager takes a sample at its start, and then only every five minutes.
    follower.stop()?;
    follower.start()?;
    // `bramble top` would also show the other managers' samples, which their power cut loses.
    lab.wait_for("the follower's own sample", TIMEOUT, || {
        let own = follower.api("GET", "/bramble/board/usage-history?period=month", None)?;
        has_figure(own.ok()?.json()?).map(Some)
    })?;

    // No later sample can bring the figure back.
    docker(follower, "service rm large")?;
    follower.stop()?;
    lab.power_off_all()?;
    lab.start_all()?;
    lab.ready()?;

    lab::must_become("the month's figures", TIMEOUT, || {
        has_figure(json(follower, "top --period month --json")?)
    })
}

/// Fills board 1 beyond the nine tenths that apps may have, but not so far that the kernel kills a program.
fn crowd(lab: &Lab, name: &str) -> Result<()> {
    let board = lab.board(1);
    let size = (figure(board, "MemoryTotal")? * 94 / 100).saturating_sub(figure(board, "MemoryUsed")?);
    hold_memory(lab, name, size, ON_FIRST)?;
    proposes(lab, "board-1 is crowded")
}

fn proposes(lab: &Lab, text: &str) -> Result<()> {
    lab.wait_for("the proposal", TIMEOUT, || {
        contains(&command(lab.board(2), "balance --dry-run").ok()?, text).map(Some)
    })
}

fn films_are_on(project: &Project<'_>, board: &str) -> Result<()> {
    settled(project.lab, project.board, "films", 1)?;
    assert_eq!(boards_of(project.board, "films")?, [board]);
    contains(&project.inside("films", "cat /data/title")?, "holiday")?;
    is_measured(project.lab, "films", 300)
}

fn only_the_task_without_data_leaves(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    crowd(lab, "ballast")?;
    proposes(lab, "No move helps")?;
    docker(board, "node update --availability active board-2")?;
    // A task stays for its first minute.
    lab.wait_for("the cache on board-2", TIMEOUT * 2, || {
        Ok((boards_of(board, "cache")? == ["board-2"]).then_some(()))
    })?;
    proposes(lab, "if you agree")?;
    films_are_on(project, "board-1")
}

fn the_command_gives_a_board_its_share(project: &Project<'_>) -> Result<()> {
    contains(
        &command(project.board, "balance --window nightly").fails()?,
        "nightly",
    )?;
    contains(&command(project.board, "balance").fails()?, "nothing was changed")?;
    contains(
        &command(project.board, "balance --yes").ok()?,
        "move films to board-2: done",
    )?;
    films_are_on(project, "board-2")?;
    proposes(project.lab, "nothing needs to move")
}

fn the_button_moves_an_app_with_data(project: &Project<'_>) -> Result<()> {
    // MiB: between the board's use with and without films.
    const HALFWAY: u64 = 1100;
    let (lab, board) = (project.lab, project.board);
    let used = || figure(lab.board(1), "MemoryUsed");
    lab.wait_for("board-1's figures without films", TIMEOUT, || {
        Ok((used()? < HALFWAY).then_some(()))
    })?;
    project.app("move films board-1").ok()?;
    lab.wait_for("board-1's figures with films", TIMEOUT, || {
        Ok((used()? > HALFWAY).then_some(()))
    })?;
    films_are_on(project, "board-1")?;
    Repository::init(lab, board)?;
    let backup = HeldBackup::start(lab, board)?;
    crowd(lab, "more-ballast")?;
    let advice = "Move films from board-1 to board-2";
    let friend = &mut page::open_with(
        lab,
        board,
        &page::password(board, &["--role", "deploy", "--new"])?,
    )?;
    assert_eq!(send(friend, "/act/balance", "act=balance")?, 403);
    let owner = &mut page::open(lab, board)?;
    owner.sees(advice)?;
    page::audit(owner, "board-crowded")?;
    owner.click("button[value=balance]")?;
    page::is_done(owner)?;
    films_are_on(project, "board-2")?;
    proposes(lab, "No board is crowded")?;
    backup.finish()?;
    page::has_no_complaints(owner)
}
