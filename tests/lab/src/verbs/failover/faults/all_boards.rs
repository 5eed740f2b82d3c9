//! A power cut of all boards, after which the board that wrote returns last.

use anyhow::{Context, Result, ensure};
use lab::{Board, ask::tasks};

use super::{DEVICES, Drill, NAME, Progress, is_in_state, power_off, power_on};
use crate::verbs::story::StepReport;

impl Drill<'_> {
    /// Cuts the power while the other board's disk has the last record only in its cache. Returns the boards of the volume.
    pub fn all_boards(&self, story: &mut StepReport) -> Result<[usize; 2]> {
        let (mut before, pair) = (self.counter.progress()?, self.boards_with_copies()?);
        let other = pair.iter().find(|board| **board != before.board);
        let struck = [before.board, *other.context("the volume has only one copy")?];
        let ([writer, other], third) = (struck.map(|number| self.lab.board(number)), self.beside(&struck)?);
        let what = format!("all boards lose power while {} flushes its disk", other.name());
        story.step(&what, &other.log(), || {
            other.stall_flushes()?;
            self.wait("the program to wait for that disk", |now| {
                let last = std::mem::replace(&mut before, now);
                Ok((now.records == last.records).then_some(()))
            })?;
            self.lab.power_off_all()?;
            power_off(writer)?;
            self.lab.start_all()
        })?;
        let what = format!("{} is back first: the program waits", other.name());
        story.step(&what, &other.log(), || {
            self.wait_down(third, writer)?;
            self.wait("the other copy", |_| {
                let is_attached = other.sh_in_machine(DEVICES)?.contains("cs:WFConnection");
                Ok((is_attached && is_in_state(third, other, "ready")?).then_some(()))
            })?;
            let now = self.wait("a task that waits or starts", |now| {
                Ok((now.starts > before.starts || waits_for(third, writer)?).then_some(now))
            })?;
            ensure!(
                now.starts == before.starts,
                "the program started on {}",
                other.name()
            );
            Ok(())
        })?;
        let what = format!("{} is back: the program goes on with everything", writer.name());
        story.step(&what, &writer.log(), || {
            power_on(writer)?;
            self.starts_again(before)
        })?;
        let Progress { board, .. } = self.counter.progress()?;
        ensure!(board == before.board, "the program started on board-{board}");
        Ok(struck)
    }
}

/// True if the program's task is pending, and names the board that it waits for.
fn waits_for(ask: &Board, writer: &Board) -> Result<bool> {
    Ok(tasks(ask, NAME)?.iter().any(|task| {
        let reason = task["Status"]["Err"].as_str().unwrap_or_default();
        task["Status"]["State"] == "pending" && reason.contains(&format!("for {}", writer.name()))
    }))
}
