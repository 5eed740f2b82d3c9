//! No program starts on a volume that its card has lost, or that has gone back in time.

use crate::data_disks::{command, condition};
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, manager_and_worker, until, words_with};
use lab::{Board, Lab};
use std::fs;
use std::path::Path;

/// As most programs do, this one makes a new database if it finds none.
const DATABASE: &str = "[ -e /d/rows ] || echo empty >/d/rows; exec sleep 9999";

/// Runs a shell line in the running container with this name.
fn inside(lab: &Lab, board: &Board, name: &str, line: &str) -> Result<String> {
    lab.wait_for(&format!("{name} to run"), TIMEOUT, || {
        let id = docker(board, &format!("ps -q --filter name={name}"))?;
        let exec = format!("exec {id} sh -c");
        board.docker(&words_with(&exec, line)).ok().map(Some)
    })
}

fn has_rows(lab: &Lab, board: &Board, name: &str, rows: &str) -> Result<()> {
    let found = inside(lab, board, name, "cat /d/rows")?;
    ensure!(found == rows, "{name} runs on {found:?} in place of {rows:?}");
    Ok(())
}

fn create_service(lab: &Lab, manager: &Board, worker: &Board, name: &str) -> Result<()> {
    let create = format!(
        "service create -d --name {name} --init --constraint node.hostname=={} --mount source={name},target=/d \
         busybox sh -c",
        worker.name()
    );
    insist(lab, manager, &words_with(&create, DATABASE)).map(drop)
}

/// Waits until the worker has the leader's marks of these volumes on its card.
fn until_expected(lab: &Lab, worker: &Board, names: &[&str]) -> Result<()> {
    let read = |path: &str| -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&fs::read(worker.state_dir().join(path))?)?)
    };
    lab.wait_for("the leader to know the marks", TIMEOUT, || {
        let expected = read("expected-marks.json")?;
        for name in names {
            ensure!(
                expected[name] == read(&format!("volumes/{name}/mark.json"))?,
                "{expected}"
            );
        }
        Ok(Some(()))
    })
}

fn until_warned(lab: &Lab, manager: &Board, text: &str) -> Result<()> {
    lab.wait_for(&format!("the warning {text:?}"), TIMEOUT, || {
        contains(&manager.docker(&["info"]).stderr, text).map(Some)
    })
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    lab::call("cp", &["-a", &from.to_string_lossy(), &to.to_string_lossy()]).map(drop)
}

#[test]
fn programs_wait_for_the_data_that_the_cluster_expects() -> Result<()> {
    let lab = &Lab::up("wrong-data", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    let usb = manager.state_dir().with_file_name("usb");
    command(manager, &format!("backup init {}", usb.display())).ok()?;

    create_service(lab, manager, worker, "wiki")?;
    let run = format!(
        "run -d --name notes --init --restart always -e constraint:node=={} -v notes:/d busybox sh -c",
        worker.name()
    );
    insist(lab, manager, &words_with(&run, DATABASE))?;
    for name in ["wiki", "notes"] {
        inside(lab, worker, name, "echo january >/d/rows")?;
    }

    lab.part("a repair takes volumes away", || repair(lab, manager, worker))?;
    lab.part("last month's card", || older_card(lab, manager, worker))?;
    lab.part("a requested removal", || {
        docker(manager, "rm --force notes")?;
        until(lab, manager, "volume rm notes", |_| true)?;
        docker(worker, "run --rm -v notes:/d busybox true")?;
        condition(lab, manager, "wrong-data", false)
    })
}

/// The worker needs no leader to notice the loss.
fn repair(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    until_expected(lab, worker, &["wiki", "notes"])?;
    worker.power_off()?;
    let (volumes, lost) = (
        worker.state_dir().join("volumes"),
        worker.state_dir().join("lost+found"),
    );
    fs::create_dir(&lost)?;
    for name in ["wiki", "notes"] {
        fs::rename(volumes.join(name), lost.join(name))?;
    }
    worker.start()?;

    until_warned(lab, manager, "bramble volume start-empty notes")?;
    until_warned(lab, manager, "it waits: volume wiki is gone from")?;
    ensure!(!volumes.join("wiki").exists() && !volumes.join("notes").exists());
    ensure!(!command(manager, "status").stdout.contains("All is well"));

    for name in ["wiki", "notes"] {
        fs::rename(lost.join(name), volumes.join(name))?;
        has_rows(lab, worker, name, "january")?;
    }
    condition(lab, manager, "wrong-data", false)
}

fn older_card(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    let (card, image) = (worker.state_dir(), worker.state_dir().with_file_name("image"));
    worker.power_off()?;
    copy(&card, &image)?;
    worker.start()?;
    lab.ready()?;

    create_service(lab, manager, worker, "shop")?;
    for name in ["wiki", "notes", "shop"] {
        inside(lab, worker, name, "echo february >/d/rows")?;
    }
    command(manager, "backup").ok()?;
    until_expected(lab, worker, &["wiki", "notes", "shop"])?;

    worker.power_off()?;
    fs::remove_dir_all(&card)?;
    copy(&image, &card)?;
    worker.start()?;

    // The programs that the board had started by its old assignments stop again.
    until_warned(lab, manager, "it waits: volume wiki has gone back")?;
    until_warned(lab, manager, "it waits: volume shop is gone")?;
    until_warned(
        lab,
        manager,
        &format!("bramble volume use notes {}", worker.name()),
    )?;
    until(lab, worker, "ps -q --filter status=running", str::is_empty)?;

    // What counts is the last snapshot, not how the run ends.
    let _ = command(manager, "backup");
    let saved = command(manager, "restore --volume wiki --file rows").ok()?;
    ensure!(saved == "february", "the last backup has {saved:?}");

    for name in ["wiki", "shop"] {
        let advice = format!("restore --volume {name} --replace");
        let status = command(manager, "status").stdout;
        ensure!(status.matches(&advice).count() == 2, "{status}");

        command(manager, &advice).ok()?;
        has_rows(lab, worker, name, "february")?;
    }
    command(manager, &format!("volume use notes {}", worker.name())).ok()?;
    has_rows(lab, worker, "notes", "january")?;
    condition(lab, manager, "backup-passed-over", true)?;
    condition(lab, manager, "wrong-data", false)
}
