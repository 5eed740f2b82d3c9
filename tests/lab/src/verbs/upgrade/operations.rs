//! Backups and restores across an update: on boards of two versions, and a backup that one version begins
//! and the other ends.

use anyhow::{Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, bramble, docker, words, words_with},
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

/// A backup that waits in its hook. A restore can't be held behind it, as restores take a backup's turn.
pub struct Held<'a> {
    board: &'a Board,
    /// Lowercase letters only, as the operation's ID has the name too.
    name: &'static str,
    /// The operation's path in the API.
    backup: String,
}

impl<'a> Held<'a> {
    /// Returns once the backup has reached its hook.
    pub fn begin(board: &'a Board, name: &'static str) -> Result<Self> {
        let path = format!("/bramble/operations/b{name:0<24}");
        exec(board, "rm -f /entered; echo >/gate")?;

        let spec = json!({ "Backup": { "Volumes": [volume(board)] } });
        board.api("PUT", &path, Some(&spec.to_string()))?.ok()?;
        lab::must_become("the backup's hook", TIMEOUT, || exec(board, "test -e /entered"))?;

        let operation = get(board, &path)?;
        ensure!(operation["Status"]["State"] == "running", "not held: {operation}");
        Ok(Held {
            board,
            name,
            backup: path,
        })
    }

    /// Lets the hook end, and checks that the backup is finished or undone. Returns its ending in words.
    pub fn release(&self, lab: &Lab) -> Result<String> {
        let board = self.board;
        lab::must_become("the end of the hook", TIMEOUT, || exec(board, "rm -f /gate"))?;
        let backup = ending(lab, board, &self.backup)?;

        // The backup may have left neither a claim nor a paused container.
        save_and_restore(board, &format!("{}-after", self.name))?;
        Ok(format!("the old daemon's backup: {backup}"))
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
