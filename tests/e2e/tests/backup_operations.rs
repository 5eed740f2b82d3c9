//! Backups and restores as operations: clients, leaders and boards die while they run.

use crate::backup::{create_with_data, interrupt, key, runs_with_data, with_volume};
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, notice_soon, until};
use lab::{Board, Lab};
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// A cluster with its repository.
pub struct Site<'a> {
    pub lab: &'a Lab,
    pub repository: PathBuf,
    pub key: String,
}

/// Real restic with the repository's exclusive lock, which keeps every step from ending.
pub struct Obstacle(Child);

impl Drop for Obstacle {
    fn drop(&mut self) {
        // restic removes its lock on Ctrl-C.
        let _ = interrupt(&mut self.0);
    }
}

impl Site<'_> {
    pub fn block(&self) -> Result<Obstacle> {
        let pipe = self.repository.with_file_name("pipe");
        if !pipe.exists() {
            lab::call("mkfifo", &[&pipe])?;
        }
        let mut restic = Command::new("restic");
        restic
            .args(["--no-cache", "--repo"])
            .arg(&self.repository)
            .env("RESTIC_PASSWORD", &self.key);
        restic
            .args(["key", "passwd", "--new-password-file"])
            .arg(pipe)
            .stdout(Stdio::null());
        let obstacle = Obstacle(restic.spawn()?);
        self.lab.wait_for("restic's lock", TIMEOUT, || {
            Ok(std::fs::read_dir(self.repository.join("locks"))?.next().map(drop))
        })?;
        Ok(obstacle)
    }

    fn last_operation(&self) -> Result<Value> {
        let all: Value = self
            .lab
            .board(1)
            .api("GET", "/bramble/operations", None)?
            .json()?;
        all.as_array()
            .and_then(|all| all.last())
            .cloned()
            .context("no operation")
    }

    pub fn wait_until_blocked(&self) -> Result<()> {
        self.lab.wait_for("a step that waits for restic", TIMEOUT, || {
            let message = self.last_operation()?["Progress"]["Message"].to_string();
            Ok(message.contains("locked by restic").then_some(()))
        })
    }

    /// Starts a command, and kills it once its operation is under way.
    fn start_and_die(&self, words: &[&str]) -> Result<()> {
        let board = self.lab.board(1);
        let program = board.daemon();
        let program = program.to_str().context("the path is not UTF-8")?;
        let mut client = board.command(&[&[program], words].concat())?.spawn()?;
        self.wait_until_blocked()?;
        client.kill()?;
        Ok(client.wait().map(drop)?)
    }

    fn ends_as(&self, state: &str) -> Result<()> {
        let ended = self.lab.wait_for("the operation's end", TIMEOUT, || {
            let has_ended = |operation: &Value| {
                ["done", "incomplete", "failed", "cancelled"]
                    .iter()
                    .any(|end| operation["Status"]["State"] == *end)
            };
            Ok(Some(self.last_operation()?).filter(has_ended))
        })?;
        ensure!(ended["Status"]["State"] == state, "{ended}");
        Ok(())
    }

    /// Kills the daemons of the leader and of the board that does the work.
    fn crash(&self, worker: &Board) -> Result<()> {
        let leader = self.lab.board(leader(self.lab, worker)?);
        for board in [leader, worker] {
            board.kill()?;
            board.start()?;
            self.lab.ready()?;
            self.wait_until_blocked()?;
            if leader.name() == worker.name() {
                break;
            }
        }
        Ok(())
    }
}

#[test]
fn backups_and_restores_outlive_clients_leaders_and_boards() -> Result<()> {
    let lab = &Lab::up("backup-operations", 3)?;
    let disk = tempfile::tempdir()?;
    let repository = disk.path().join("usb");
    let place = repository.to_str().context("the path is not UTF-8")?;
    let key = key(&bramble(lab.board(1), &["backup", "init", place]).ok()?)?;
    let site = &Site { lab, repository, key };
    with_volume(lab.board(2), "notes", "echo saved > /data/note")?;
    lab.part("a backup", || backup_outlives_crashes(site))?;
    lab.part("restores", || restore_ends_done_or_undone(site))?;
    lab.part("the schedule", || missed_backup_is_made_up_for(site))?;
    lab.part("a lost board", || service_goes_on_from_its_backup(site))
}

fn backup_outlives_crashes(site: &Site<'_>) -> Result<()> {
    let obstacle = site.block()?;
    site.start_and_die(&["backup", "notes"])?;
    site.crash(site.lab.board(2))?;
    drop(obstacle);
    site.ends_as("done")
}

fn restore_ends_done_or_undone(site: &Site<'_>) -> Result<()> {
    let (board, replace) = (site.lab.board(2), ["restore", "--volume", "notes", "--replace"]);
    with_volume(board, "notes", "echo later > /data/note")?;
    let obstacle = site.block()?;
    site.start_and_die(&replace)?;
    contains(
        &bramble(board, &["volume", "move", "notes", "board-3"]).fails()?,
        "in use by the operation",
    )?;
    let id = site.last_operation()?["ID"]
        .as_str()
        .map(str::to_owned)
        .context("no id")?;
    contains(&bramble(board, &["operation", "cancel", &id]).ok()?, "cancelled")?;
    assert_eq!(with_volume(board, "notes", "cat /data/note")?, "later");

    site.start_and_die(&replace)?;
    site.crash(board)?;
    drop(obstacle);
    site.ends_as("done")?;
    assert_eq!(with_volume(board, "notes", "cat /data/note")?, "saved");
    Ok(())
}

fn missed_backup_is_made_up_for(site: &Site<'_>) -> Result<()> {
    let board = site.lab.board(1);
    create_with_data(site.lab, board, "db", "--constraint node.hostname==board-3")?;
    bramble(board, &["backup", "--schedule", "03:00"]).ok()?;
    let mut secret: Value = board.api("GET", "/secrets/bramble-backup", None)?.json()?;
    secret["Spec"]["Labels"]["bramble.backup.last"] = "2020-01-01T03:00:00Z".into();
    let path = format!(
        "/secrets/bramble-backup/update?version={}",
        secret["Version"]["Index"]
    );
    board.api("POST", &path, Some(&secret["Spec"].to_string()))?;
    site.lab.wait_for("the scheduled backup", TIMEOUT, || {
        Ok((site.last_operation()?["Title"] == "scheduled backup").then_some(()))
    })?;
    site.ends_as("done")?;
    let listed = bramble(board, &["backup", "ls"]).ok()?;
    contains(&listed, "(cluster)")?;
    contains(&listed, "the last one was at")
}

fn service_goes_on_from_its_backup(site: &Site<'_>) -> Result<()> {
    let (lab, board) = (site.lab, site.lab.board(1));
    docker(
        board,
        "service update -d --constraint-rm node.hostname==board-3 db",
    )?;
    notice_soon(board)?;
    lab.board(3).power_off()?;
    until(lab, board, "service ps --no-trunc db", |said| {
        said.contains("bramble restore --volume db --board")
    })?;
    bramble(board, &["restore", "--volume", "db", "--board", "board-2"]).ok()?;
    runs_with_data(lab, lab.board(2), "db")
}
