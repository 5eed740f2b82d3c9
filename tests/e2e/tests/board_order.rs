//! A board starts and stops an app's services in the order of their dependencies, also without a leader. A task starts after its
//! predecessor has stopped.

use anyhow::{Result, ensure};
use bramble_e2e::appliance::fake_systemctl;
use bramble_e2e::{TIMEOUT, bramble, docker, insist, leader, manager_and_worker, settled, until, words_with};
use lab::{Board, Lab};
use std::fs;
use std::path::Path;

/// Each service writes its starts and stops to one file. `slow` needs longer to stop than the default grace period of 10 seconds.
const APP: &str = r#"
x-all: &all {image: busybox, volumes: ["log:/log"]}
services:
  db:
    <<: *all
    command: [sh, -c, "trap 'echo db-stop >>/log/order; exit' TERM; sleep 3; echo db-up >>/log/order; touch /up; sleep 999 & wait"]
    healthcheck: {test: "test -e /up", interval: 1s, start_period: 1m}
  slow:
    <<: *all
    depends_on: {db: {condition: service_healthy}}
    stop_grace_period: 60s
    command: [sh, -c, "trap 'sleep 27; echo slow-stop >>/log/order; exit' TERM; echo slow-up >>/log/order; sleep 999 & wait"]
volumes: {log: {}}
"#;

#[test]
fn a_reboot_follows_dependencies_and_grace_periods() -> Result<()> {
    let lab = &Lab::up("board-order", 1)?;
    let board = lab.board(1);
    let file = board.state_dir().with_file_name("compose.yaml");
    fs::write(&file, APP)?;
    bramble(
        board,
        &[
            "app",
            "deploy",
            "order",
            "--yes",
            "--file",
            &file.to_string_lossy(),
        ],
    )
    .ok()?;

    has_order(lab, board, "db-up slow-up")?;
    let tasks = || docker(board, "service ps --quiet order_db");
    let before = tasks()?;

    shut_down(board)?;
    board.start()?;

    has_order(lab, board, "db-up slow-up slow-stop db-stop db-up slow-up")?;
    lab.ready()?;
    ensure!(tasks()? == before, "the reboot has replaced tasks");
    Ok(())
}

/// Two databases on one volume would ruin it.
#[test]
fn a_task_never_runs_beside_its_predecessor_on_a_volume() -> Result<()> {
    const PROGRAM: &str =
        "trap 'sleep 5; echo stop >>/log/order; exit' TERM; echo up >>/log/order; sleep 999 & wait";

    let lab = &Lab::up("predecessors", 2)?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let create = |name: &str| {
        let line = format!(
            "service create --detach --name {name} --constraint node.hostname=={} --mount src=order_log,dst=/log busybox sh -c",
            worker.name()
        );
        insist(lab, manager, &words_with(&line, PROGRAM))
    };
    create("db")?;
    has_order(lab, worker, "up")?;

    lab.part("the board returns after the leader has replaced its task", || {
        settled(lab, manager, "db", 1)?;
        worker.cut()?;
        until(lab, manager, "service ps --quiet db", |ids| {
            ids.lines().count() == 2
        })?;
        worker.heal()?;
        has_order(lab, worker, "up stop up")
    })?;
    lab.part("a new service takes over the volume of a removed service", || {
        settled(lab, manager, "db", 1)?;
        docker(manager, "service rm db")?;
        create("renamed")?;
        has_order(lab, worker, "up stop up stop up")
    })
}

/// The folder stands for a NAS's share: all boards have it.
#[test]
fn a_task_is_not_replaced_while_it_stops_with_its_board() -> Result<()> {
    // The stop lasts longer than the 15 seconds after which a silent board is down.
    const PROGRAM: &str =
        "trap 'sleep 27; echo stop >>/log/order; exit' TERM; echo up >>/log/order; sleep 999 & wait";

    let lab = &Lab::up("slow-shutdown", 3)?;
    docker(
        lab.board(1),
        "service create --name bystander --mode global --init busybox sleep 999",
    )?;

    let shuts_down = |name: &str, number: usize| {
        let (board, other) = (lab.board(number), lab.board(number % 3 + 1));
        let folder = board.state_dir().with_file_name(name);
        fs::create_dir_all(&folder)?;
        let constraint = format!("node.hostname=={}", board.name());
        let create = format!(
            "service create --name {name} --constraint {constraint} --stop-grace-period 60s --label bramble.volume_affinity=false \
             --mount type=bind,src={},dst=/log busybox sh -c",
            folder.display()
        );
        insist(lab, other, &words_with(&create, PROGRAM))?;
        docker(
            other,
            &format!("service update --constraint-rm {constraint} {name}"),
        )?;

        let bystanders = || {
            let list = format!("service ps --quiet --filter node={} bystander", other.name());
            until(lab, other, &list, |ids| !ids.is_empty())
        };
        let before = bystanders()?;
        shut_down(board)?;
        has_lines(lab, &folder.join("order"), "up stop up")?;
        ensure!(bystanders()? == before, "another board's task was replaced");

        docker(other, &format!("service rm {name}"))?;
        board.start()?;
        lab.ready()
    };
    lab.part("a follower", || {
        shuts_down("first", leader(lab, lab.board(1))? % 3 + 1)
    })?;
    lab.part("the leader", || shuts_down("second", leader(lab, lab.board(1))?))
}

/// Does what systemd does: stops the daemon, which asks whether the whole board stops, and switches the board off.
fn shut_down(board: &Board) -> Result<()> {
    let systemctl = fake_systemctl(board, "echo stopping")?;
    board.stop()?;
    fs::remove_file(systemctl)?;
    board.power_off()
}

fn has_order(lab: &Lab, board: &Board, expected: &str) -> Result<()> {
    has_lines(
        lab,
        &board.state_dir().join("volumes/order_log/_data/order"),
        expected,
    )
}

/// Waits until the services have written as many lines as expected, and compares them.
fn has_lines(lab: &Lab, log: &Path, expected: &str) -> Result<()> {
    let order = lab.wait_for("the services' lines", TIMEOUT, || {
        let text = fs::read_to_string(log)?;
        let lines: Vec<&str> = text.lines().collect();
        Ok((lines.len() >= expected.split(' ').count()).then(|| lines.join(" ")))
    })?;
    ensure!(order == expected, "{order}");
    Ok(())
}
