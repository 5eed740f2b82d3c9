//! The loss of both boards of the volume, with their disks: it comes back from a backup, as daemon/docs/guide/backups.md says.

use anyhow::{Result, ensure};
use lab::ask::{bramble, docker};

use super::{Drill, NAME};
use crate::verbs::story::StepReport;

/// Answers yes to the question whether to go on with the backups. The command may be given again if it is ended.
const RESTORE: &str = "echo y | timeout --kill-after=10 900 \"$0\" restore --lost";

impl Drill<'_> {
    /// Saves the volume to a folder of the third board, and gives the other two new disks. They join as new boards, and the volume comes back
    /// there.
    pub fn lose_both(&self, story: &mut StepReport) -> Result<()> {
        let struck = self.boards_with_copies()?;
        let ask = self.beside(&struck)?;
        let folder = ask.config().with_file_name("backups");
        let folder = folder.to_string_lossy();
        let saved = story.step("the volume is saved to the third board", &ask.log(), || {
            self.wait("a repository", |_| {
                bramble(ask, &["backup", "init", &folder]).ok().map(Some)
            })?;
            self.wait("a backup", |now| {
                bramble(ask, &["backup", NAME]).ok()?;
                Ok(Some(now.records))
            })
        })?;
        story.step("the third board goes on alone", &ask.log(), || {
            lab::power_off(self.lab.name(), &struck)?;
            self.counter.go_back_to(saved);
            for number in &struck {
                self.lab.board(*number).replace_disk()?;
            }
            // Two of three managers are lost.
            docker(ask, "swarm init --force-new-cluster").map(drop)
        })?;
        let before = self.counter.progress()?;
        story.step("the other two join it with new disks", &ask.log(), || {
            self.lab.start_all()?;
            self.lab.ready()
        })?;
        story.step("bramble restore --lost: the program goes on", &ask.log(), || {
            let program = ask.daemon();
            let program = program.to_string_lossy();
            self.wait("the volume from its backup", |_| {
                let said = ask.sh(&["sh", "-c", RESTORE, &program]).ok()?;
                // It also ends well if no volume is lost, as far as the managers know.
                ensure!(said.contains(&format!("{NAME} is restored")), "{said}");
                Ok(Some(()))
            })?;
            self.starts_again(before)?;
            self.goes_on(self.counter.progress()?)?;
            self.wait_in_step(ask)
        })?;
        story.note(format!("all {saved} records of the backup are there"));
        Ok(())
    }
}
