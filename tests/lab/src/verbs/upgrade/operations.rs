//! Backups and restores across an update: on boards of two versions, and begun by one version and ended by the other.

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, bramble, docker, until, words, words_with},
};
use serde_json::{Value, json};

/// Holds a backup while the container has the file `/gate`.
const HOOK: &str = "bramble.backup.pre=while test -e /gate; do echo >/entered; sleep 1; done";

fn container(board: &Board) -> String {
    format!("writer-{}", board.name())
}

fn volume(board: &Board) -> String {
    format!("notes-{}", board.name())
}

/// Gives each board a volume, and a container with [`HOOK`] that mounts the volume.
pub fn prepare(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        let (container, volume, place) = (container(board), volume(board), board.name());
        let run = format!(
            "run -d --restart unless-stopped --name {container} -e constraint:node=={place} -v {volume}:/data --label"
        );
        let line = [words_with(&run, HOOK), words("alpine sleep 100000")].concat();
        board.docker(&line).ok()?;
        exec(board, "echo first >/data/page")?;
    }
    Ok(())
}

/// Saves and restores a volume on every board, with the command of that board's version.
pub fn work(lab: &Lab, name: &str) -> Result<()> {
    let mut boards = lab.boards().iter();
    boards.try_for_each(|board| save_and_restore(board, &format!("{name}-{}", board.name())))
}

/// Writes `name` to the board's volume, saves the volume, and restores the backup as the volume `name`.
fn save_and_restore(board: &Board, name: &str) -> Result<()> {
    let volume = volume(board);
    exec(board, &format!("echo {name} >/data/page"))?;
    bramble(board, &["backup", &volume]).ok()?;
    bramble(board, &["restore", "--volume", &volume, "--as", name]).ok()?;
    has_page(board, name, name)
}

/// A backup that waits in its hook, and a restore that waits behind the backup.
pub struct Held<'a> {
    board: &'a Board,
    /// The content of the restored file. Lowercase letters only, as the operations' IDs have it too.
    name: &'static str,
    /// The volume that the restore creates.
    target: String,
    /// The operations' paths in the API.
    backup: String,
    restore: String,
}

impl<'a> Held<'a> {
    /// Returns once the leader has issued the steps of both operations.
    pub fn begin(lab: &Lab, board: &'a Board, name: &'static str) -> Result<Self> {
        let held = Held {
            board,
            name,
            target: format!("{name}-held"),
            backup: format!("/bramble/operations/b{name:0<24}"),
            restore: format!("/bramble/operations/r{name:0<24}"),
        };
        // The command's restore has the IDs of the snapshot and the node.
        save_and_restore(board, name)?;
        let all = get(board, "/bramble/operations")?;
        let mut specs = all.as_array().into_iter().flatten().map(|one| &one["Spec"]);
        let restore = specs.find(|spec| spec["Restore"]["Volume"] == name);
        let mut restore = restore.context("the restore is not listed")?.clone();
        restore["Restore"]["Volume"] = json!(held.target);

        exec(board, "rm -f /entered; echo >/gate")?;
        let backup = json!({ "Backup": { "Volumes": [volume(board)] } });
        board.api("PUT", &held.backup, Some(&backup.to_string()))?.ok()?;
        lab::must_become("the backup's hook", TIMEOUT, || exec(board, "test -e /entered"))?;
        board
            .api("PUT", &held.restore, Some(&restore.to_string()))?
            .ok()?;
        lab.wait_for("the restore's step", TIMEOUT, || {
            let restore = get(board, &held.restore)?;
            Ok(restore["Status"]["Step"].is_object().then_some(()))
        })?;
        for path in [&held.backup, &held.restore] {
            let operation = get(board, path)?;
            ensure!(operation["Status"]["State"] == "running", "not held: {operation}");
        }
        Ok(held)
    }

    /// Lets the hook end, and checks that each operation is finished or undone. Returns their endings in words.
    pub fn release(&self, lab: &Lab) -> Result<String> {
        let board = self.board;
        lab::must_become("the end of the hook", TIMEOUT, || exec(board, "rm -f /gate"))?;
        let backup = ending(lab, board, &self.backup)?;
        let restore = ending(lab, board, &self.restore)?;
        if restore == "done" {
            has_page(board, &self.target, self.name)?;
        } else {
            until(lab, board, "volume ls -q", |all| !all.contains(&self.target))?;
        }
        // Neither operation may have left a claim, or a paused container.
        save_and_restore(board, &format!("{}-after", self.name))?;
        Ok(format!(
            "the old daemon's backup: {backup}; its restore: {restore}"
        ))
    }
}

/// Waits for an operation's end, and returns `done` or its error.
fn ending(lab: &Lab, board: &Board, path: &str) -> Result<String> {
    lab.wait_for(&format!("the end of {path}"), TIMEOUT, || {
        let operation = get(board, path)?;
        let status = &operation["Status"];
        let ending = match (status["State"].as_str(), status["Error"].as_str()) {
            (Some("done"), None) => Some("done".to_owned()),
            (Some("failed"), Some(error)) => Some(format!("failed ({error})")),
            _ => None,
        };
        ensure!(ending.is_some(), "{operation}");
        Ok(ending)
    })
}

fn has_page(board: &Board, volume: &str, expected: &str) -> Result<()> {
    let page = docker(
        board,
        &format!("run --rm -v {volume}:/data alpine cat /data/page"),
    )?;
    ensure!(page == expected, "{volume} has {page:?}, not {expected:?}");
    Ok(())
}

/// Runs lines of the shell in the board's container.
fn exec(board: &Board, lines: &str) -> Result<()> {
    board
        .docker(&["exec", &container(board), "sh", "-c", lines])
        .ok()
        .map(drop)
}

fn get(board: &Board, path: &str) -> Result<Value> {
    board.api("GET", path, None)?.ok()?.json()
}
