//! A backup that stays in its pre hook while a test does something else.

use crate::turns::{exits_with, spawn};
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, docker, script, settled, words};
use lab::{Board, Lab, Running};

const HOOK: &str = "bramble.backup.pre=touch /tmp/saving; until test -e /tmp/go; do sleep 1; done";

/// The running backup of the service `bystander`. A hook is never interrupted, so a restore onto the same board would wait for it.
pub struct HeldBackup<'a> {
    lab: &'a Lab,
    board: &'a Board,
    command: Running,
}

impl<'a> HeldBackup<'a> {
    /// The cluster must have a place for backups.
    pub fn start(lab: &'a Lab, board: &'a Board) -> Result<Self> {
        let create = format!(
            "service create -d --name bystander --stop-signal KILL --mount source=bystander,target=/data --constraint node.hostname=={}",
            board.name()
        );
        let mut line = words(&create);
        line.extend(["--container-label", HOOK, "busybox", "sleep", "100000"]);
        board.docker(&line).ok()?;
        settled(lab, board, "bystander", 1)?;
        inside(board, "touch /data/note")?;
        let command = spawn(board, "backup bystander")?;
        lab.wait_for("the backup's hook", TIMEOUT, || {
            inside(board, "test -e /tmp/saving").map(Some)
        })?;
        Ok(Self { lab, board, command })
    }

    /// Checks that the backup has lasted until now, and succeeds once its hook ends.
    pub fn finish(mut self) -> Result<()> {
        ensure!(
            self.command.ended()?.is_none(),
            "the backup has ended: {}",
            self.command.said()
        );
        inside(self.board, "touch /tmp/go")?;
        exits_with(self.lab, self.command, 0)?;
        docker(self.board, "service rm bystander").map(drop)
    }
}

fn inside(board: &Board, line: &str) -> Result<()> {
    script(
        board,
        &format!("docker exec $(docker ps -qf name=bystander) {line}"),
    )
    .map(drop)
}
