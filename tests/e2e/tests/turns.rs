//! Operations take turns: services stop in order, a restore outlasts a reboot, and a backup yields to a restore.

use crate::backup::with_volume;
use crate::backup_operations::Site;
use crate::compose_apps::Project;
use crate::data_disks::command;
use crate::operations::until_board_is_awaited;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, docker, manager_and_worker, notice_soon, page, until, words, words_with};
use lab::{Board, Lab, Repository, Running};

/// `web` takes a while to stop, and then notes whether `db` still answers.
const SHOP: &str = r#"
name: shop
x-usual: &usual
  image: busybox
  deploy:
    placement: {constraints: [node.hostname == BOARD]}
services:
  db:
    <<: *usual
    stop_signal: SIGKILL
    command: [sh, -c, 'echo up >/data/state; exec httpd -f -h /data']
    volumes: ["rows:/data"]
  web:
    <<: *usual
    depends_on: [db]
    stop_grace_period: 30s
    volumes: ["files:/data"]
    command:
      - sh
      - -c
      - |
        ask() { timeout 10 wget -qO- http://db/state; }
        trap 'sleep 2; ask >>/data/stops || echo gone >>/data/stops; exit' TERM
        until ask; do sleep 1; done
        touch /data/stops /tmp/ready
        while true; do sleep 1 & wait; done
volumes: {rows: {}, files: {}}
"#;

/// Its backup lasts until the file `/tmp/go` exists.
const ALBUM: &str = r#"
name: album
services:
  photos:
    image: busybox
    stop_signal: SIGKILL
    command: [sh, -c, 'echo photo >/data/photo; exec sleep 100000']
    volumes: ["photos:/data"]
    labels:
      bramble.backup.pre: 'touch /tmp/saving; until test -e /tmp/go; do sleep 1; done'
    deploy:
      placement: {constraints: [node.hostname == BOARD]}
volumes: {photos: {}}
"#;

#[test]
fn operations_take_turns_and_outlast_a_reboot() -> Result<()> {
    let lab = &Lab::up("turns", 2)?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let repository = Repository::init(lab, manager)?;
    let site = &Site {
        lab,
        repository: repository.folder().to_owned(),
        key: repository.key().to_owned(),
    };
    let project = &Project::new(lab, manager)?;
    project.write("compose.yaml", &SHOP.replace("BOARD", &worker.name()))?;
    project.app("deploy").ok()?;

    lab.part("the order of stops", || dependants_stop_first(project))?;
    lab.part("a cancelled restore", || {
        cancelled_restore_changes_nothing(project, site)
    })?;
    lab.part("a reboot", || restore_waits_for_its_board(site, manager, worker))?;
    lab.part("a long backup", || backup_yields_to_restore(project))?;
    lab.part("a removal", || removed_containers_stop_gracefully(project))
}

/// Starts a command of `bramble`.
pub fn spawn(board: &Board, line: &str) -> Result<Running> {
    let program = board.daemon().display().to_string();
    board.spawn(&[vec![program.as_str()], words(line)].concat())
}

pub fn exits_with(lab: &Lab, mut running: Running, expected: i32) -> Result<()> {
    let ended = lab.wait_for("the command's end", TIMEOUT, || running.ended());
    let code = ended.with_context(|| running.said())?;
    ensure!(code == expected, "exit code {code}: {}", running.said());
    Ok(())
}

/// Runs a script in `web`, once that has reached `db`.
fn in_web(project: &Project<'_>, script: &str) -> Result<String> {
    project.lab.wait_for("web to be ready", TIMEOUT, || {
        project
            .inside("shop_web", &format!("test -e /tmp/ready && {script}"))
            .map(Some)
    })
}

fn dependants_stop_first(project: &Project<'_>) -> Result<()> {
    in_web(project, "true")?;
    project.app("stop shop").ok()?;
    project.app("start shop").ok()?;
    assert_eq!(in_web(project, "cat /data/stops")?, "up");
    project.app(&format!("move shop {}", project.board.name())).ok()?;
    assert_eq!(in_web(project, "cat /data/stops")?, "up\nup");
    Ok(())
}

fn cancelled_restore_changes_nothing(project: &Project<'_>, site: &Site<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    in_web(project, "echo saved >/data/note")?;
    command(board, "backup shop").ok()?;
    in_web(project, "echo later >/data/note && touch /tmp/undisturbed")?;
    let obstacle = site.block()?;
    let restoring = spawn(board, "restore --app shop --yes")?;
    site.wait_until_blocked()?;
    let ids = command(board, "operation ls -q").ok()?;
    let id = ids.lines().last().context("no operation is listed")?;
    command(board, &format!("operation cancel {id}")).ok()?;
    exits_with(lab, restoring, 4)?;
    drop(obstacle);

    assert_eq!(
        in_web(project, "test -e /tmp/undisturbed && cat /data/note")?,
        "later"
    );
    command(board, "backup shop").ok()?;
    let refusal = command(board, "restore --app shop --yes").fails()?;
    let (_, advice) = refusal.split_once("Add --snapshot ").context(refusal.clone())?;
    command(board, &format!("restore --app shop --yes --snapshot {advice:.8}")).ok()?;
    assert_eq!(in_web(project, "cat /data/note")?, "saved");
    command(board, "backup shop").ok().map(drop)
}

fn restore_waits_for_its_board(site: &Site<'_>, manager: &Board, worker: &Board) -> Result<()> {
    with_volume(worker, "notes", "echo saved >/data/note")?;
    command(manager, "backup notes").ok()?;
    notice_soon(manager)?;
    let obstacle = site.block()?;
    let restoring = spawn(
        manager,
        &format!("restore --volume notes --as copy --board {}", worker.name()),
    )?;
    site.wait_until_blocked()?;
    worker.power_off()?;
    until_board_is_awaited(site.lab, manager)?;
    page::picture_of_operation(site.lab, manager, "operation-waiting")?;
    drop(obstacle);
    docker(manager, "swarm update --dispatcher-heartbeat 5s")?;
    worker.start()?;
    exits_with(site.lab, restoring, 0)?;
    site.lab.ready()?;
    assert_eq!(with_volume(worker, "copy", "cat /data/note")?, "saved");
    Ok(())
}

fn backup_yields_to_restore(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    project.write("album.yaml", &ALBUM.replace("BOARD", &board.name()))?;
    project.app("deploy --file album.yaml").ok()?;
    in_web(project, "echo later >/data/note")?;
    let mut saving = spawn(board, "backup album")?;
    lab.wait_for("the backup's hook", TIMEOUT, || {
        project.inside("album_photos", "test -e /tmp/saving").map(Some)
    })?;

    exits_with(lab, spawn(board, "restore --app shop --yes")?, 0)?;
    assert_eq!(in_web(project, "cat /data/note")?, "saved");
    ensure!(
        saving.ended()?.is_none(),
        "the backup has ended: {}",
        saving.said()
    );
    project.inside("album_photos", "touch /tmp/go")?;
    exits_with(lab, saving, 0)
}

fn removed_containers_stop_gracefully(project: &Project<'_>) -> Result<()> {
    let (board, label) = (project.board, "--label com.docker.compose.project=diary");
    docker(board, &format!("network create {label} diary"))?;
    let run = format!(
        "run -d --name diary-1 {label} --network diary -e constraint:node=={} -v diary:/data busybox sh -c",
        board.name()
    );
    let script = "trap 'echo closed >/data/last; exit' TERM; echo ready; while true; do sleep 1 & wait; done";
    board.docker(&words_with(&run, script)).ok()?;
    until(project.lab, board, "logs diary-1", |log| log == "ready")?;
    project.app("rm diary --yes").ok()?;
    assert_eq!(with_volume(board, "diary", "cat /data/last")?, "closed");
    assert_eq!(docker(board, "network ls -qf name=diary")?, "");
    until(project.lab, board, "ps -aqf name=diary-1", str::is_empty).map(drop)
}
