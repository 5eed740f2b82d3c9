//! Volumes that go to another board, and services and containers that follow them.

use crate::operations::until_board_is_awaited;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, insist, manager_and_worker, running, until, words, words_with,
};
use lab::{Board, CommandOutput, Lab, patience};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::path::PathBuf;
use std::process::Child;
use std::time::Duration;

/// The log of a container that is slow to end.
const LOG: &str = "volumes/slow/_data/log";

fn volume(board: &Board, line: &str) -> CommandOutput {
    bramble(board, &[&["volume"], &*words(line)].concat())
}

/// A file of a volume of a board.
fn file(board: &Board, path: &str) -> Result<String> {
    let path = board.state_dir().join(path);
    std::fs::read_to_string(&path).with_context(|| path.display().to_string())
}

#[test]
fn what_uses_a_volume_follows_it() -> Result<()> {
    let lab = Lab::up("volume-move", 2)?;
    let (first, second) = manager_and_worker(&lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    a_service_follows(&lab, manager, worker)?;
    a_container_follows(&lab, worker, manager)?;
    an_interrupted_move_is_undone(&lab, manager, worker)?;
    wrong_moves_are_refused(&lab, worker, manager)
}

/// It is stopped in good order: what it writes at its end is on the other board.
fn a_service_follows(lab: &Lab, from: &Board, to: &Board) -> Result<()> {
    let script = "trap 'echo stopped >> /data/log; exit' TERM; echo started >> /data/log; \
                  while true; do date >> /data/log; sleep 1 & wait; done";
    let create = format!(
        "service create -d --name writer --constraint node.hostname=={} --mount source=notes,target=/data busybox sh -c",
        from.name()
    );
    insist(lab, from, &words_with(&create, script))?;
    lab.wait_for("the service writes", TIMEOUT, || {
        Ok(file(from, "volumes/notes/_data/log")
            .ok()
            .filter(|log| log.lines().count() > 2))
    })?;
    docker(from, "service update -d --label-add edition=2 writer")?;
    let said = volume(to, &format!("move notes {}", to.name())).ok()?;
    contains(&said, &format!("notes: on {}", to.name()))?;

    let old = file(from, "moved-volumes/notes/_data/log")?;
    ensure!(old.ends_with("stopped\n"), "{old}");
    let new = until_written(lab, to, "volumes/notes/_data/log", old.len())?;
    ensure!(new.starts_with(&format!("{old}started\n")), "{new}");
    assert_eq!(docker(from, "volume ls -q")?, "notes");
    contains(&docker(from, "volume inspect notes")?, &to.name())?;
    assert_eq!(running(from, "writer")?.len(), 1);
    // To go back to the settings before does not bring it to the old board, and to an empty volume.
    docker(from, "service update -d --rollback writer")?;
    docker(from, "service update -d --force writer")?;
    let forced = docker(
        from,
        "service inspect --format {{.Spec.TaskTemplate.ForceUpdate}} writer",
    )?;
    let forced: u64 = forced.parse()?;
    lab.wait_for("a task with the settings before runs", TIMEOUT, || {
        let tasks = running(from, "writer")?;
        let is_new = tasks.len() == 1 && tasks[0]["Spec"]["ForceUpdate"] == forced;
        Ok(Some(()).filter(|()| is_new))
    })?;
    let starts = |log: &str| log.lines().filter(|line| *line == "started").count();
    lab.wait_for("it writes on the new board", TIMEOUT, || {
        let log = file(to, "volumes/notes/_data/log")?;
        Ok(Some(()).filter(|()| starts(&log) > starts(&new)))
    })?;
    docker(from, "service rm writer").map(drop)
}

fn until_written(lab: &Lab, board: &Board, path: &str, length: usize) -> Result<String> {
    lab.wait_for("more is written", TIMEOUT, || {
        Ok(file(board, path).ok().filter(|log| log.len() > length))
    })
}

/// One of `docker run` keeps its name, its settings, and the files of its volume.
fn a_container_follows(lab: &Lab, from: &Board, to: &Board) -> Result<()> {
    let script = "test -e /data/first || date +%s%N > /data/first; sleep 1000";
    let run = format!(
        "run -d --name web --label of=shop --stop-timeout 1 -e constraint:node=={} -v pages:/data busybox sh -c",
        from.name()
    );
    from.docker(&words_with(&run, script)).ok()?;
    let path = "volumes/pages/_data/first";
    let written = until_written(lab, from, path, 0)?;
    volume(from, &format!("move pages {}", to.name())).ok()?;
    assert_eq!(file(to, path)?, written);
    let shown = docker(
        from,
        "inspect --format {{.State.Status}}/{{.Config.Labels.of}}/{{.Name}} web",
    )?;
    assert_eq!(shown, "running/shop//web");
    assert_eq!(docker(from, "ps -aqf label=of=shop")?.lines().count(), 1);
    assert_eq!(docker(from, "exec web cat /data/first")?, written.trim());
    docker(from, "rm -f web").map(drop)
}

/// A container that does not end by itself, so that something can happen while it is being stopped. Its log.
fn slow(lab: &Lab, board: &Board) -> Result<PathBuf> {
    let script =
        "trap 'echo asked >> /data/log' TERM; echo started >> /data/log; while true; do sleep 1 & wait; done";
    let run = format!(
        "run -d --name slow --stop-timeout {} -e constraint:node=={} --restart unless-stopped -v slow:/data busybox sh -c",
        patience(Duration::from_secs(3)).as_secs(),
        board.name()
    );
    board.docker(&words_with(&run, script)).ok()?;
    until_written(lab, board, LOG, 0)?;
    Ok(board.state_dir().join(LOG))
}

/// Begins to move its volume, as asked on a manager, and returns when the container is asked to end.
fn begin(lab: &Lab, manager: &Board, from: &Board, to: &Board) -> Result<Child> {
    let program = manager.daemon().display().to_string();
    let moving = manager
        .command(&[&program, "volume", "move", "slow", &to.name()])?
        .spawn()?;
    lab.wait_for("the container is asked to end", TIMEOUT, || {
        Ok(file(from, LOG).ok().filter(|log| log.ends_with("asked\n")))
    })?;
    Ok(moving)
}

fn runs_again(lab: &Lab, board: &Board) -> Result<()> {
    lab.wait_for("it runs again", TIMEOUT, || {
        Ok(file(board, LOG)
            .ok()
            .filter(|log| log.ends_with("asked\nstarted\n")))
    })?;
    until(lab, board, "inspect --format {{.State.Status}} slow", |said| {
        said == "running"
    })
    .map(drop)
}

fn nothing_is_left(lab: &Lab, board: &Board) -> Result<()> {
    lab.wait_for("nothing is left of the copy", TIMEOUT, || {
        let left = std::fs::read_dir(board.state_dir().join("volumes"))?;
        let mut names = left.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        Ok(Some(()).filter(|()| !names.any(|name| name.starts_with('.') || name == "slow")))
    })
}

/// Presses Ctrl-C.
fn cancel(moving: &mut Child) -> Result<()> {
    kill(Pid::from_raw(moving.id().try_into()?), Signal::SIGINT)?;
    let status = moving.wait()?;
    ensure!(status.code() == Some(4), "a cancelled move ends with {status}");
    Ok(())
}

/// After Ctrl-C the container continues where it was, also if the move was waiting for a board. A killed command changes nothing.
fn an_interrupted_move_is_undone(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    lab::ask::notice_soon(manager)?;
    slow(lab, manager)?;
    let mut moving = begin(lab, manager, manager, worker)?;
    cancel(&mut moving)?;
    runs_again(lab, manager)?;
    nothing_is_left(lab, worker)?;

    let mut moving = begin(lab, manager, manager, worker)?;
    worker.power_off()?;
    until_board_is_awaited(lab, manager)?;
    cancel(&mut moving)?;
    runs_again(lab, manager)?;
    worker.start()?;
    lab.ready()?;
    nothing_is_left(lab, worker)?;
    docker(manager, "rm -f slow")?;
    docker(manager, "volume rm slow")?;

    slow(lab, worker)?;
    let mut moving = begin(lab, manager, worker, manager)?;
    worker.power_off()?;
    until_board_is_awaited(lab, manager)?;
    cancel(&mut moving)?;
    nothing_is_left(lab, manager)?;
    worker.start()?;
    runs_again(lab, worker)?;
    docker(manager, "swarm update --dispatcher-heartbeat 5s")?;
    lab.ready()?;

    // The managers go on without the command.
    let mut moving = begin(lab, manager, worker, manager)?;
    moving.kill()?;
    moving.wait()?;
    runs_again(lab, manager)?;
    let ids = bramble(manager, &words("operation ls -q")).ok()?;
    let last = ids.lines().last().context("no operation is listed")?;
    contains(&bramble(worker, &["operation", "follow", last]).ok()?, "done")?;
    volume(manager, &format!("move slow {}", worker.name())).ok()?;
    until(lab, manager, "rm -f slow", |said| said == "slow").map(drop)
}

fn wrong_moves_are_refused(lab: &Lab, one: &Board, other: &Board) -> Result<()> {
    let says = |line: &str, words: &str| contains(&volume(one, line).fails()?, words);
    says(&format!("move none {}", other.name()), "get none: no such volume")?;
    says("move slow board-9", "the cluster has no board board-9")?;
    contains(
        &volume(other, &format!("move slow {}", one.name())).ok()?,
        &format!("slow: on {} already", one.name()),
    )?;

    // What a container needs beside its volume has to be there too.
    let here = format!("constraint:node=={}", one.name());
    let run = [
        "run", "-d", "--name", "two", "-e", &here, "-v", "slow:/a", "-v", "fast:/b", "-v", "/srv:/c",
    ];
    one.docker(&[&run[..], &["--stop-timeout=1", "busybox", "sleep", "1000"]].concat())
        .ok()?;
    let name = other.name();
    says(
        &format!("move slow {name}"),
        &format!("bramble volume move slow fast {name}"),
    )?;
    says(
        &format!("move slow fast {name}"),
        "container two uses the folder /srv",
    )?;
    volume(one, &format!("move --same-folders slow fast {name}")).ok()?;
    assert_eq!(docker(one, "inspect --format {{.State.Status}} two")?, "running");
    docker(one, "rm -f two")?;

    // Each board has its own.
    let create =
        "service create -d --name all --mode global --mount source=cache,target=/c busybox sleep 1000";
    insist(lab, one, &words(create))?;
    lab.wait_for("both boards have one", TIMEOUT, || {
        Ok(Some(()).filter(|()| running(one, "all").is_ok_and(|tasks| tasks.len() == 2)))
    })?;
    says(
        &format!("move cache {name}"),
        "several boards have a volume cache",
    )?;
    says(
        &format!("move cache {name} --from {}", one.name()),
        "has tasks on several boards",
    )?;
    docker(one, "service rm all").map(drop)
}
