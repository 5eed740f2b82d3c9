//! Keeps `status.txt` on the card's first partition current, for an owner who has no screen and cannot reach the board.
//!
//! ```text
//! state, conditions ──note (pure)──→ a note that has lasted ──→ the image's write-status ──→ the card, if the note is new
//! ```
//! The image's script does the writing, because the initramfs and a failed daemon need it too (`image/README.md#the-status-file`).

mod note;

use crate::board::Files;
use anyhow::Context as _;
use model::{BoardState, Condition};
use note::Note;
use std::path::PathBuf;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The time until a note that could not be written is tried again.
const RETRY_INTERVAL: Duration = Duration::from_secs(3600);

/// The image's means to write the file.
pub struct Writer {
    script: PathBuf,
    /// Without this file, `bramble-hung.timer` reports that the daemon does not start.
    started: PathBuf,
}

impl Writer {
    /// None on a system that is not Bramble's image.
    pub fn of_image(files: &Files) -> Option<Self> {
        let script = files.path("usr/lib/bramble/write-status");
        script.exists().then(|| Self {
            script,
            started: files.path("run/bramble/daemon-started"),
        })
    }

    /// The script has no time limit here: killing it could leave the partition writable.
    async fn write(&self, note: Note) -> anyhow::Result<()> {
        let mut command = tokio::process::Command::new(&self.script);
        let output = command
            .args(note.fields())
            .output()
            .await
            .context("starting write-status")?;
        anyhow::ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr).trim()
        );
        Ok(())
    }
}

/// Writes each note that lasts, until shutdown.
pub async fn follow(
    writer: Writer,
    state: watch::Receiver<BoardState>,
    conditions: watch::Receiver<Vec<Condition>>,
    shutdown: CancellationToken,
) {
    if let Err(error) = tokio::fs::write(&writer.started, "").await {
        tracing::warn!(%error, "cannot record that the daemon has started");
    }
    let noting = write_lasting_notes(state, conditions, |note| writer.write(note));
    shutdown.run_until_cancelled(noting).await;
}

async fn write_lasting_notes<Written: Future<Output = anyhow::Result<()>>>(
    mut state: watch::Receiver<BoardState>,
    mut conditions: watch::Receiver<Vec<Condition>>,
    mut write: impl FnMut(Note) -> Written,
) {
    let mut last: Option<Note> = None;
    let mut due = None;
    loop {
        let note = Note::of(*state.borrow_and_update(), &conditions.borrow_and_update());
        if !last.is_some_and(|last| last.is_like(&note)) {
            due = Some(Instant::now() + note.delay());
        }
        last = Some(note.clone());
        tokio::select! {
            Ok(()) = state.changed() => {}
            Ok(()) = conditions.changed() => {}
            () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                due = None;
                if let Err(error) = write(note).await {
                    tracing::warn!(error = format!("{error:#}"), "cannot write status.txt to the card");
                    due = Some(Instant::now() + RETRY_INTERVAL);
                }
            }
            else => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ConditionKind::{Hot, Joining, NoNetwork};

    /// Plays changes, each with the seconds that it lasts. Returns the problems of the notes that were offered to the card.
    async fn written(changes: Vec<(BoardState, Vec<Condition>, u64)>, is_writable: bool) -> Vec<String> {
        let (state, conditions) = (watch::Sender::default(), watch::Sender::default());
        let mut problems = Vec::new();
        let write = |note: Note| {
            let [_, problem, _] = note.fields();
            problems.push(problem);
            std::future::ready(is_writable.then_some(()).context("read-only"))
        };
        let play = async {
            for (new_state, new_conditions, seconds) in changes {
                state.send_replace(new_state);
                conditions.send_replace(new_conditions);
                tokio::time::sleep(Duration::from_secs(seconds)).await;
            }
        };
        tokio::select! {
            () = write_lasting_notes(state.subscribe(), conditions.subscribe(), write) => {}
            () = play => {}
        }
        problems
    }

    #[tokio::test(start_paused = true)]
    async fn a_healthy_board_writes_once_whatever_its_role_and_other_warnings() {
        let changes = vec![
            (
                BoardState::Searching,
                vec![Condition::new(Joining, "found 1 of 3")],
                100,
            ),
            (BoardState::Manager, vec![], 1000),
            (BoardState::Leader, vec![Condition::new(Hot, "82 °C")], 100_000),
        ];
        assert_eq!(written(changes, true).await, ["none"]);
    }

    #[tokio::test(start_paused = true)]
    async fn each_lasting_failure_and_the_recovery_is_written_once() {
        let offline = |message| vec![Condition::new(NoNetwork, message)];
        let changes = vec![
            (BoardState::Searching, offline("not found"), 1),
            (BoardState::Searching, offline("wrong passphrase"), 500),
            (BoardState::Trouble, offline("wrong passphrase"), 500),
            (
                BoardState::Searching,
                vec![Condition::new(Joining, "found 1 of 3")],
                100,
            ),
            (
                BoardState::Searching,
                vec![Condition::new(Joining, "found 2 of 3")],
                100,
            ),
            (
                BoardState::Searching,
                vec![Condition::new(Joining, "found 1 of 3")],
                500,
            ),
            (BoardState::Worker, vec![], 500),
        ];
        assert_eq!(
            written(changes, true).await,
            ["wrong passphrase", "found 2 of 3", "none"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_card_that_cannot_be_written_is_retried_every_hour() {
        let changes = vec![(BoardState::Leader, vec![], 2 * 3600 + 600)];
        assert_eq!(written(changes, false).await.len(), 3);
    }
}
