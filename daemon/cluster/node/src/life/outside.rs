//! The state outside any cluster: the board waits for a command, or forms the card's cluster.

use super::Parts;
use super::formation::FormationOutcome;
use super::transition::Purpose;
use crate::command::{self, Answer, Command, Init, Join, failed};
use crate::joining::{self, JoinCredential};
use crate::names;
use crate::status::LocalNodeState;
use manager::Founding;
use model::errdefs::Error;
use pki::Token;
use std::net::SocketAddr;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The error for creating a container on a board that is still forming its cluster.
const FORMING: &str = "This node is not a swarm manager yet: it is looking for the other boards of its cluster (docker info shows what it is \
     waiting for). Use \"docker swarm leave\" to run it standalone.";

/// An event that ends the wait of a board outside of clusters.
enum Event {
    Command(Command),
    Formed(FormationOutcome),
}

/// Rejects commands that can't run during formation, and returns those that end it. Otherwise a client that keeps requesting a
/// container would restart the formation each time.
fn refuse_while_forming(command: Command) -> Option<Command> {
    let why = match &command {
        Command::StartStandalone(_) => Error::Unavailable(FORMING.to_owned()),
        Command::ForceNewCluster { .. } => command::no_cluster_to_force(),
        Command::Unlock(..) => command::not_locked(),
        Command::Init(..) | Command::Join(..) | Command::Leave { .. } => return Some(command),
    };
    command.refuse(why);
    None
}

impl Parts {
    /// Runs the board until it is a member; none at shutdown. `next`: a command that comes before all others.
    pub(super) async fn run_outside(
        &self,
        commands: &mut mpsc::Receiver<Command>,
        mut next: Option<Command>,
        shutdown: &CancellationToken,
    ) -> Option<()> {
        loop {
            self.is_original.send_replace(true);
            let state = LocalNodeState::at_start(&self.membership.get(), self.node.config.forms());
            let forms = state == LocalNodeState::Pending;
            self.status.enter(state);
            // A board that is forming a cluster needs its networking again in a moment.
            if !forms && let Err(error) = self.engine.networking.tear_down().await {
                tracing::warn!(%error, "tearing down the task networks failed, retrying");
            }
            let event = {
                let mut formed = Box::pin(self.form());
                loop {
                    let command = async {
                        match next.take() {
                            Some(command) => Some(command),
                            None => commands.recv().await,
                        }
                    };
                    let command = tokio::select! {
                        () = shutdown.cancelled() => return None,
                        command = command => command?,
                        way = &mut formed, if forms => break Event::Formed(way),
                    };
                    let command = match forms {
                        true => refuse_while_forming(command),
                        false => Some(command),
                    };
                    if let Some(command) = command {
                        break Event::Command(command);
                    }
                }
            };
            let entered = match event {
                Event::Command(command) => self.carry_out_outside(command).await,
                Event::Formed(way) => self.enter_by_card(way).await,
            };
            if entered {
                return Some(());
            }
        }
    }

    /// Executes a command; true if it made this board a member.
    async fn carry_out_outside(&self, command: Command) -> bool {
        match command {
            Command::Init(init, done) => {
                let founded = self.found_by_hand(*init).await.map(|()| self.node.id());
                return self.enter_and_reply(LocalNodeState::Active, founded, done);
            }
            Command::Join(join, done) => {
                self.status.enter(LocalNodeState::Pending);
                let joined = self.join_by_hand(join).await;
                return self.enter_and_reply(LocalNodeState::Active, joined, done);
            }
            Command::StartStandalone(done) => {
                let started = self.start_standalone().await;
                return self.enter_and_reply(LocalNodeState::Standalone, started, done);
            }
            Command::ForceNewCluster { done, .. } => drop(done.send(Err(command::no_cluster_to_force()))),
            Command::Unlock(_, done) => drop(done.send(Err(command::not_locked()))),
            Command::Leave { done, .. } => {
                // Stops automatic formation until a user asks for it.
                let answer = if self.membership.get().left || !self.node.config.forms() {
                    Err(command::not_in())
                } else {
                    let left = self.membership.update(|saved| saved.left = true);
                    left.map_err(failed)
                };
                let _ = done.send(answer);
            }
        }
        false
    }

    /// Replies to a command; true if it succeeded. The state is entered first: the client may send its next request immediately.
    pub(super) fn enter_and_reply<T>(
        &self,
        state: LocalNodeState,
        outcome: Result<T, Error>,
        done: Answer<T>,
    ) -> bool {
        let entered = outcome.is_ok();
        if entered {
            self.status.enter(state);
        }
        let _ = done.send(outcome);
        entered
    }

    async fn found_by_hand(&self, mut init: Init) -> Result<(), Error> {
        let also = init.also.take();
        let founding = Founding {
            description: self.engine.describe().await.map_err(Error::internal)?,
            ..self.by_hand(init)
        };
        let founded = self.found(founding, Purpose::Cluster, also).await;
        founded.map_err(failed)
    }

    /// The settings of a cluster that a user founds.
    pub(super) fn by_hand(&self, init: Init) -> Founding {
        Founding {
            name: model::DEFAULT_CLUSTER_NAME.to_owned(),
            join_key: None,
            board: self.node.board.key.clone(),
            address: init.advertise.unwrap_or_else(|| self.node.address()),
            description: Default::default(),
            spec: init.spec,
            pools: init.pools,
            subnet_size: init.subnet_size,
            data_path_port: init.data_path_port,
            availability: init.availability,
        }
    }

    /// Makes the store that a board outside of a cluster has for its containers and networks.
    async fn start_standalone(&self) -> Result<(), Error> {
        let init = Init {
            pools: self.node.config.address_pool.iter().cloned().collect(),
            ..Init::default()
        };
        let founding = Founding {
            name: String::new(),
            description: self.engine.describe().await.map_err(Error::internal)?,
            ..self.by_hand(init)
        };
        let founded = self.found(founding, Purpose::Standalone, None).await;
        founded.map_err(failed)
    }

    async fn join_by_hand(&self, join: Join) -> Result<(), Error> {
        let (credential, addresses) = invited(&join).await?;
        let joined = joining::join(&self.joiner(), &credential, join.availability, &addresses).await;
        let joined = joined.map_err(failed)?;
        let entered = self.enter(joined, String::new(), join.also).await;
        entered.map_err(failed)
    }
}

/// The user's token, and the managers' addresses.
///
/// # Errors
/// If the token is invalid, or the managers' names don't resolve.
pub(super) async fn invited(join: &Join) -> Result<(JoinCredential, Vec<SocketAddr>), Error> {
    let token: Token = join
        .token
        .reveal()
        .parse()
        .map_err(|_| Error::Internal("invalid join token".to_owned()))?;
    let mut addresses: Vec<SocketAddr> = Vec::new();
    for remote in &join.remotes {
        addresses.extend(names::resolve(remote).await.map_err(Error::Invalid)?);
    }
    Ok((JoinCredential::Token(token), addresses))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[test]
    fn only_commands_for_a_cluster_end_the_forming() {
        let (done, mut answer) = oneshot::channel();
        assert!(refuse_while_forming(Command::StartStandalone(done)).is_none());
        assert!(matches!(answer.try_recv(), Ok(Err(Error::Unavailable(_)))));
        let (done, mut answer) = oneshot::channel();
        let leave = refuse_while_forming(Command::Leave { force: false, done });
        assert!(leave.is_some() && answer.try_recv().is_err());
    }
}
