//! No program starts on a volume or folder that its board has lost, or that has gone back in time.

use crate::compose_apps::Project;
use crate::data_disks::{command, condition};
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, manager_and_worker, until, words, words_with};
use lab::{Board, Lab};
use std::fs;
use std::path::Path;

/// As most programs do, this one makes a new database if it finds none.
const DATABASE: &str = "[ -e /d/rows ] || echo empty >/d/rows; exec sleep 9999";

const SHOP: &str = r#"
name: shop
services:
  web:
    image: busybox
    stop_signal: SIGKILL
    command: sleep 9999
    volumes: ["rows:/d", "files:/files"]
    deploy: {placement: {constraints: [node.hostname == BOARD]}}
volumes: {rows: {}, files: {}}
"#;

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
        "service create -d --name {name} --stop-signal KILL --constraint node.hostname=={} --mount source={name},target=/d \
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
    inside(lab, worker, "wiki", "echo january >/d/rows")?;
    run_on(lab, worker, "notes", "-v notes:/d")?;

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

    // No other board may create the volume anew.
    let elsewhere = format!(
        "run --rm -e constraint:node=={} -v notes:/d busybox true",
        manager.name()
    );
    contains(&manager.docker(&words(&elsewhere)).fails()?, "lacks the data")?;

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

/// Waits until the worker has a mark of the leader's for the wanted data, and returns the data's name.
fn until_recorded(lab: &Lab, worker: &Board, is_wanted: impl Fn(&str) -> bool) -> Result<String> {
    lab.wait_for("the leader to record a mark", TIMEOUT, || {
        let expected = fs::read(worker.state_dir().join("expected-marks.json"))?;
        let expected: serde_json::Map<String, serde_json::Value> = serde_json::from_slice(&expected)?;
        Ok(expected.keys().find(|name| is_wanted(name)).cloned())
    })
}

fn run_on(lab: &Lab, worker: &Board, name: &str, options: &str) -> Result<()> {
    let run = format!(
        "run -d --name {name} --stop-signal KILL --restart always -e constraint:node=={} {options} busybox sh -c",
        worker.name()
    );
    insist(lab, worker, &words_with(&run, DATABASE))?;
    inside(lab, worker, name, "echo january >/d/rows").map(drop)
}

#[test]
fn programs_wait_for_their_folders_and_anonymous_volumes() -> Result<()> {
    let lab = &Lab::up("wrong-folders", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    let usb = manager.state_dir().with_file_name("usb");
    command(manager, &format!("backup init {}", usb.display())).ok()?;

    lab.part("a disk that is not mounted", || {
        missing_folder(lab, manager, worker)
    })?;
    lab.part("an anonymous volume", || {
        lost_anonymous_volume(lab, manager, worker)
    })?;
    lab.part("an app", || app_with_two_held_volumes(lab, manager, worker))?;
    lab.part("a damaged backup", || damaged_backup(lab, manager, worker, &usb))
}

fn missing_folder(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    let home = lab.name().dir().join("home");
    let (mail, away) = (home.join("mail"), home.join("away"));
    let name = &mail.display().to_string();
    let options = format!("-v {name}:/d --label bramble.backup.include=/d");
    run_on(lab, worker, "mail", &options)?;
    until_recorded(lab, worker, |recorded| recorded == name)?;
    command(manager, "backup").ok()?;

    // Docker would create the folder anew.
    worker.power_off()?;
    fs::rename(&mail, &away)?;
    worker.start()?;
    until_warned(lab, manager, "or its disk is not mounted")?;
    ensure!(!mail.exists() && !command(manager, "status").stdout.contains("All is well"));

    fs::rename(&away, &mail)?;
    has_rows(lab, worker, "mail", "january")?;
    condition(lab, manager, "wrong-data", false)?;

    let replace = || -> Result<()> {
        let create = format!("rm -r {name} && mkdir {name} && echo other >{name}/rows");
        worker.power_off()?;
        lab::call("sh", &["-c", &create])?;
        worker.start()?;
        until_warned(lab, manager, &format!("bramble volume use {name}"))
    };
    replace()?;
    command(manager, &format!("restore --volume {name} --replace")).ok()?;
    has_rows(lab, worker, "mail", "january")?;
    condition(lab, manager, "wrong-data", false)?;

    command(manager, "backup").ok()?;
    replace()?;
    command(manager, &format!("volume use {name} {}", worker.name())).ok()?;
    has_rows(lab, worker, "mail", "other")?;
    condition(lab, manager, "wrong-data", false)
}

fn lost_anonymous_volume(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    run_on(lab, worker, "notes", "-v /d")?;
    let name = until_recorded(lab, worker, |name| !name.starts_with('/'))?;
    command(manager, "backup").ok()?;

    let folder = worker.state_dir().join("volumes").join(&name);
    worker.power_off()?;
    fs::remove_dir_all(&folder)?;
    worker.start()?;
    until_warned(lab, manager, "bramble restore --app notes")?;
    ensure!(!folder.exists());

    command(manager, "restore --app notes --yes").ok()?;
    has_rows(lab, worker, "notes", "january")?;
    condition(lab, manager, "wrong-data", false)
}

fn damaged_backup(lab: &Lab, manager: &Board, worker: &Board, usb: &Path) -> Result<()> {
    create_service(lab, manager, worker, "wiki")?;
    let sum = inside(
        lab,
        worker,
        "wiki",
        "head -c 6000000 /dev/urandom >/d/large && md5sum /d/large",
    )?;
    let second = usb.with_file_name("second");
    command(manager, &format!("backup init --second {}", second.display())).ok()?;
    command(manager, "backup wiki").ok()?;

    let data = usb.join("data").display().to_string();
    lab::call("find", &[&data, "-type", "f", "-size", "+500k", "-delete"])?;
    inside(lab, worker, "wiki", "rm /d/large")?;

    let said = command(manager, "restore --app wiki --yes").ok()?;
    contains(
        &said,
        "fetched from the other place, as the backup is damaged: large",
    )?;
    ensure!(inside(lab, worker, "wiki", "md5sum /d/large")? == sum);
    until_warned(lab, manager, "a restore needed the other place")
}

fn app_with_two_held_volumes(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    let project = Project::new(lab, manager)?;
    project.write("compose.yaml", &SHOP.replace("BOARD", &worker.name()))?;
    project.app("deploy --yes").ok()?;
    inside(
        lab,
        worker,
        "shop_web",
        "echo january | tee /d/rows /files/invoice",
    )?;
    command(manager, "backup shop").ok()?;
    until_expected(lab, worker, &["shop_rows", "shop_files"])?;

    let volumes = worker.state_dir().join("volumes");
    worker.power_off()?;
    fs::write(volumes.join("shop_rows/mark.json"), "damaged")?;
    fs::remove_dir_all(volumes.join("shop_files"))?;
    worker.start()?;

    until_warned(lab, manager, "bramble restore --app shop")?;
    lab.wait_for("the list to show the hold", TIMEOUT, || {
        contains(&command(manager, "volume ls").ok()?, "wrong data").map(Some)
    })?;
    command(manager, "restore --app shop --yes").ok()?;
    ensure!(inside(lab, worker, "shop_web", "cat /d/rows /files/invoice")? == "january\njanuary");
    condition(lab, manager, "wrong-data", false)
}
