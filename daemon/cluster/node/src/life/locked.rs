//! A member whose keys are sealed: its tasks run, it has no session, and its API says that it is locked.

use super::Parts;
use crate::command::{self, Answer, Command};
use crate::lock;
use crate::status::LocalNodeState;
use model::errdefs::Error;
use tokio::sync::mpsc;

/// The end of waiting for the unlock key.
pub(super) enum Waited {
    /// The node is unlocked.
    Unlocked,
    /// A user made the board leave.
    Left(Answer),
    /// The daemon stops.
    Over,
}

impl Parts {
    /// Waits until a user gives the key.
    pub(super) async fn wait_for_key(&self, commands: &mut mpsc::Receiver<Command>) -> Waited {
        tracing::info!("this manager is locked: use docker swarm unlock. Its tasks keep running");
        let locked = |text: &str| {
            Error::Unavailable(format!(
                "Swarm is encrypted and locked. Please unlock it first {text}"
            ))
        };
        while let Some(command) = commands.recv().await {
            match command {
                Command::Unlock(key, done) => {
                    let opened = lock::open(&self.node.board.state, &self.credentials, &key).await;
                    if self.enter_and_reply(LocalNodeState::Active, opened, done) {
                        return Waited::Unlocked;
                    }
                }
                Command::ForceNewCluster { done, .. } => {
                    drop(done.send(Err(locked("(docker swarm unlock)."))))
                }
                Command::Leave { force: true, done } => return Waited::Left(done),
                Command::Leave { done, .. } => {
                    drop(done.send(Err(locked("or use `--force` to ignore this message."))));
                }
                // The next request reports that the board is locked.
                Command::StartStandalone(done) => drop(done.send(Ok(()))),
                Command::Init(_, done) => drop(done.send(Err(command::already_in()))),
                Command::Join(_, done) => drop(done.send(Err(command::already_in()))),
            }
        }
        Waited::Over
    }
}
