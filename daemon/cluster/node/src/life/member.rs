//! The life of a member: its tasks, its session, its part in the quorum and its certificate.

use super::Parts;
use super::locked::Waited;
use super::moving::Moved;
use crate::command::{self, Answer, Command};
use crate::node::{changed, subscribe};
use crate::status::LocalNodeState;
use crate::{candidates, clock, copied_card, lock};
use agent::{Ended, NodeInfo, Worker};
use appliance::conditions::Source;
use model::errdefs::Error;
use model::{Condition, ConditionKind, DiskFault};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The timeout for the other managers to remove a leaving manager.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for stopping tasks when the board leaves: the default grace period, plus time to clean up.
const TASKS_TIMEOUT: Duration = Duration::from_secs(40);
/// How long to wait for the board's tasks to resume before acting as a manager without them. Starting earlier would skip asking the
/// leader whether the card was rolled back.
const TAKE_UP_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a containerd that has no known fault. Its tasks then resume without it, so that the board opens its session.
const ENGINE_TIMEOUT: Duration = Duration::from_secs(45);
/// The retry interval for a failing disk.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Sources of conditions that only a member checks. Their conditions end with the membership.
const SOURCES_OF_MEMBER: [Source; 8] = [
    Source::Store,
    Source::Assignments,
    Source::Clock,
    Source::Life,
    Source::JoinKey,
    Source::KeptOut,
    Source::Merging,
    Source::Unlisted,
];

/// The end of a member's life.
pub(super) enum End {
    /// The daemon stops; containers go on.
    Shutdown,
    /// A user asked the board to leave, and gets a reply once it has.
    Left(Answer),
    /// A user asked a board that has nothing of its own to found or join a cluster.
    Replaced(Box<Command>),
    /// A cluster has adopted this standalone board's containers and networks.
    Moved(Moved),
    /// The card of a board that has nothing of its own names a cluster now.
    CardNamesCluster,
    /// The other boards with the same card settings have founded a cluster too, and theirs wins.
    GaveWay,
    /// The managers do not know this node any more.
    Removed,
    /// Another running machine has this node's identity: this card is a clone.
    Copied,
}

impl Parts {
    /// Runs the board as a member.
    pub(super) async fn run_as_member(
        &self,
        commands: &mut mpsc::Receiver<Command>,
        shutdown: &CancellationToken,
    ) -> End {
        // Check this before anything runs: no part of a node may run twice.
        let copy = tokio::select! {
            () = shutdown.cancelled() => return End::Shutdown,
            copy = copied_card::has_original(&self.node) => copy,
        };
        if copy {
            return End::Copied;
        }
        self.is_original.send_replace(true);
        let card_history = copied_card::record_start(&self.node, &self.membership);
        let opened = tokio::select! {
            opened = self.open_tasks(commands, shutdown) => opened,
            never = Box::pin(self.manage_without_tasks()) => match never {},
        };
        let Some(tasks) = opened else {
            self.quorum.close().await;
            return End::Shutdown;
        };
        let clock_ahead = watch::Sender::new(0);
        let ahead = clock_ahead.subscribe();
        let node = &self.node;
        let me = NodeInfo {
            board: node.board.key.clone(),
            board_public: node.board.proof.public(),
            card_history,
            listen: node.own.listen.clone(),
            address: node.own.address.clone(),
            wired_subnet: node.own.wired_subnet.clone(),
            raft_numbers: self.quorum.raft_numbers.subscribe(),
            tls: node.tls_info.clone(),
            join_key_id: self.join_keys.saved_id(),
            settings: node.settings_report.subscribe(),
            conditions: node.conditions.subscribe(),
            clock_ahead,
            clock_sync: node.clock_sync.clone(),
            turns: node.turns.clone(),
        };
        self.tasks.send_replace(Some(tasks.clone()));
        let mut session = JoinSet::new();
        // Boxed: a whole life's state.
        let end = tokio::select! {
            () = shutdown.cancelled() => End::Shutdown,
            end = Box::pin(self.take_part(tasks.clone(), me, ahead, commands, &mut session)) => end,
        };
        match end {
            End::Shutdown => self.shut_down(&tasks, &mut session).await,
            End::Moved(_) => {
                session.shutdown().await;
                tasks.close().await;
            }
            _ => {
                session.shutdown().await;
                tasks.leave(TASKS_TIMEOUT).await;
                // The files of its volume copies stay on the card, as the volumes were not removed.
                self.engine.replication.assign(Vec::new(), Vec::new(), true).await;
            }
        }
        self.tasks.send_replace(None);
        for source in SOURCES_OF_MEMBER {
            self.node.conditions.set(source, None);
        }
        self.quorum.close().await;
        end
    }

    /// Runs all of a member's activities concurrently, until one of them ends the membership. Its tasks are already running.
    async fn take_part(
        &self,
        tasks: Worker,
        me: NodeInfo,
        clock_ahead: watch::Receiver<i64>,
        commands: &mut mpsc::Receiver<Command>,
        session: &mut JoinSet<Ended>,
    ) -> End {
        let node = &self.node;
        if *node.state.borrow() == LocalNodeState::Locked {
            match self.wait_for_key(commands).await {
                Waited::Unlocked => {}
                Waited::Left(answer) => return End::Left(answer),
                Waited::Over => return End::Shutdown,
            }
        }
        // The other activities share this task and block it while they write to the card. Heartbeats must not wait for that.
        let (worker, uplink, state) = (tasks.clone(), self.uplink.clone(), self.session.clone());
        session.spawn(async move { Box::pin(agent::run(worker, me, &*uplink, state.sender())).await });
        tokio::select! {
            Some(ended) = session.join_next() => match ended {
                Ok(Ended::Removed(why)) => {
                    tracing::warn!(%why, "removed from the cluster");
                    End::Removed
                }
                Ok(Ended::Cloned(why)) => {
                    tracing::warn!(%why, "another running board has this node's identity");
                    End::Copied
                }
                Err(error) => {
                    tracing::error!(%error, "the task of the session failed");
                    End::Shutdown
                }
            },
            end = self.carry_out(commands) => end,
            () = copied_card::appears(node) => End::Copied,
            () = self.card_can_be_followed() => End::CardNamesCluster,
            () = self.give_way() => End::GaveWay,
            never = self.quorum.follow_role(&self.status) => match never {},
            never = self.renewal.in_time() => match never {},
            never = self.renewal.follow_trust() => match never {},
            never = self.remember_managers() => match never {},
            never = lock::keep(&node.board.state, &self.credentials, node.manager.clone()) => match never {},
            never = self.follow_fault(tasks.fault()) => match never {},
            never = self.report_unlisted(&tasks) => match never {},
            never = clock::follow(node, clock_ahead) => match never {},
        }
    }

    /// Resumes the tasks saved on disk, waiting indefinitely for the disk, and a while for containerd; `None` at shutdown.
    async fn open_tasks(
        &self,
        commands: &mut mpsc::Receiver<Command>,
        shutdown: &CancellationToken,
    ) -> Option<Worker> {
        let clock = self.node.clock.clone();
        let config = agent::Config {
            dir: self.node.board.state.join("agent"),
            run: self.node.config.run_dir.clone(),
            boot: self.node.board.boot.clone(),
            now: Arc::new(move || clock.now()),
        };
        let deadline = Instant::now() + ENGINE_TIMEOUT;
        loop {
            let engine = shutdown
                .run_until_cancelled(self.wait_for_engine(deadline))
                .await?;
            let obstacle = match engine {
                Err(error) => Condition::new(ConditionKind::NotReady, error.to_string()),
                Ok(()) => match Worker::open(config.clone(), self.engine.clone()).await {
                    Ok(tasks) => {
                        if tasks.found_damage() {
                            let what = "the list of this board's tasks was damaged, and is fetched again";
                            tokio::task::block_in_place(|| {
                                fsutil::repairs::record(&self.node.board.state, what)
                            });
                        }
                        self.status.explain(None);
                        return Some(tasks);
                    }
                    Err(error) => {
                        let fault = error.fault().condition();
                        self.node.conditions.set(Source::Assignments, [fault.clone()]);
                        fault
                    }
                },
            };
            let text = obstacle.text();
            if self.status.explain(Some(obstacle)) {
                tracing::error!(reason = text, "resuming this board's tasks failed, retrying");
            }
            let again = tokio::time::sleep(RETRY_INTERVAL);
            tokio::pin!(again);
            loop {
                tokio::select! {
                    () = shutdown.cancelled() => return None,
                    () = &mut again => break,
                    command = commands.recv() => command?.refuse(Error::Unavailable(text.clone())),
                }
            }
        }
    }

    /// Fails while containerd is worth waiting for. A board that can't run containers still needs its session: to tell the cluster why, and
    /// to let its volumes leave.
    async fn wait_for_engine(&self, deadline: Instant) -> Result<(), exec::Error> {
        let mut conditions = self.node.conditions.subscribe();
        let has_fault = |all: &Vec<Condition>| all.iter().any(|one| one.kind == ConditionKind::Containerd);
        let ready = tokio::select! {
            ready = self.engine.executor.ready() => ready,
            true = async { conditions.wait_for(has_fault).await.is_ok() } => return Ok(()),
        };

        let is_over = has_fault(&conditions.borrow()) || Instant::now() >= deadline;
        if is_over { Ok(()) } else { ready }
    }

    /// Joins the quorum even if this board's tasks can't be resumed for a long time. If the disk failed on the only manager, the cluster
    /// would otherwise have no leader: nothing could be changed, and no board would take over the tasks.
    async fn manage_without_tasks(&self) -> Infallible {
        tokio::time::sleep(TAKE_UP_TIMEOUT).await;
        if *self.node.state.borrow() == LocalNodeState::Locked {
            match std::future::pending::<Infallible>().await {}
        }
        self.quorum.follow_role(&self.status).await
    }

    /// Marks this board as unfit while its assignments can't be saved.
    async fn follow_fault(&self, mut fault: watch::Receiver<Option<DiskFault>>) -> Infallible {
        loop {
            let now = fault.borrow_and_update().as_ref().map(DiskFault::condition);
            self.node.conditions.set(Source::Assignments, now);
            changed(&mut fault).await;
        }
    }

    /// Carries out commands of users, until one has the board leave.
    async fn carry_out(&self, commands: &mut mpsc::Receiver<Command>) -> End {
        loop {
            let command = tokio::select! {
                command = commands.recv() => command,
                manager = self.unfinished_leave() => {
                    self.finish_leave(&manager).await;
                    continue;
                }
            };
            let Some(command) = command else {
                return End::Shutdown;
            };
            match command {
                command if self.membership.get().standalone => {
                    if let Some(end) = self.carry_out_standalone(command).await {
                        return end;
                    }
                }
                Command::StartStandalone(done) => drop(done.send(Ok(()))),
                Command::Init(_, done) => drop(done.send(Err(command::already_in()))),
                Command::Join(_, done) => drop(done.send(Err(command::already_in()))),
                Command::ForceNewCluster {
                    advertise,
                    as_standby,
                    done,
                } => {
                    let address = advertise.unwrap_or_else(|| self.node.address());
                    drop(done.send(match as_standby {
                        true => Box::pin(self.quorum.take_over(address)).await,
                        false => self.quorum.force_new_cluster(address).await,
                    }));
                }
                Command::Unlock(_, done) => drop(done.send(Err(command::not_locked()))),
                Command::Leave { force, done } => match self.may_leave(force).await {
                    Ok(()) if self.keeps_containers() => drop(done.send(self.leave_with_containers().await)),
                    Ok(()) => return End::Left(done),
                    Err(error) => drop(done.send(Err(error))),
                },
            }
        }
    }

    /// A worker may leave unless that loses files. A manager needs force, and is first removed from the quorum if possible.
    async fn may_leave(&self, force: bool) -> Result<(), Error> {
        let lost = match self.keeps_containers() {
            true => None,
            false => only_copies(&self.engine.replication.only_copies()),
        };
        let Some(manager) = self.node.manager.borrow().clone() else {
            return match lost.filter(|_| !force) {
                None => Ok(()),
                Some(lost) => Err(Error::Unavailable(format!(
                    "{lost} Wait until another board has an up-to-date copy (docker volume inspect). Use `--force` to leave \
                     immediately. "
                ))),
            };
        };
        let status = manager.store().status().borrow().clone();
        let voters = status.members.iter().filter(|member| member.voter).count();
        if !force {
            return Err(Error::Unavailable(format!(
                "You are attempting to leave the swarm on a node that is participating as a manager. {}{} Use `--force` to ignore this \
                 message. ",
                consequence(voters),
                lost.map(|lost| format!(" {lost}")).unwrap_or_default()
            )));
        }
        // Includes members that are being promoted: the quorum may need this node until then.
        if status.members.len() > 1 {
            let out = tokio::time::timeout(LEAVE_TIMEOUT, self.quorum.ask_out(&self.uplink)).await;
            tracing::info!(
                in_time = out.is_ok(),
                "finished waiting to be removed from the quorum"
            );
        }
        Ok(())
    }

    /// Keeps the managers' addresses on disk: this is how a board finds its cluster again.
    async fn remember_managers(&self) -> Infallible {
        let mut session_state = subscribe(&self.node.session_state);
        loop {
            let mut managers = candidates::addresses_of(&session_state.borrow_and_update().managers);
            // The leader changes more often than the set of managers, and is not worth a write.
            managers.sort();
            if !managers.is_empty()
                && let Err(error) = self.membership.update(|saved| {
                    saved.managers = managers;
                    copied_card::note_address(&self.node, saved);
                })
            {
                tracing::warn!(
                    error = format!("{error:#}"),
                    "saving the managers' addresses failed"
                );
            }
            changed(&mut session_state).await;
        }
    }
}

/// The warning for volumes whose only up-to-date copy is on this board.
fn only_copies(volumes: &[String]) -> Option<String> {
    let are_lost = |names: String| {
        format!(
            "Only this board has an up-to-date copy of volume {names}. If the board leaves, the swarm loses these files, which \
             stay in a folder on the board."
        )
    };
    (!volumes.is_empty()).then(|| are_lost(volumes.join(", ")))
}

/// The consequence for the cluster if one of so many voters leaves, in Docker's words.
fn consequence(voters: usize) -> &'static str {
    match voters {
        0 | 1 => "Removing the last manager erases all current state of the swarm.",
        2 => {
            "Removing this node leaves 1 manager out of 2. Without a Raft quorum your swarm will be inaccessible."
        }
        _ => "The only way to leave a swarm cleanly is to demote this node first (docker node demote).",
    }
}
