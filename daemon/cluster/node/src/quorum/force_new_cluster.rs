//! `docker swarm init --force-new-cluster` and `bramble takeover`: a manager or a standby continues alone with its copy of the store.

use super::{CLOSE_TIMEOUT, Quorum, files};
use crate::command::failed;
use model::errdefs::Error;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// The polling interval while waiting for a store to close.
const CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// The timeout for a standby that has taken over to have a session with itself. It may be dialling the former manager still.
const SESSION_TIMEOUT: Duration = Duration::from_secs(15);

impl Quorum {
    /// Continues as a single-manager cluster, without the other managers. Returns this node's ID.
    ///
    /// # Errors
    /// If this node has no store, or the disk can't be used. Nothing has changed then.
    pub async fn force_new_cluster(&self, address: SocketAddr) -> Result<String, Error> {
        let _turn = self.turn().await;
        let Some(old) = self.membership.get().raft_id else {
            return Err(Error::Unavailable(
                "This node is not a swarm manager: only a manager has the state to force a new cluster from. On a standby, run bramble takeover."
                    .to_owned(),
            ));
        };
        self.close().await;
        match self.start_new_cluster(address).await {
            Ok(()) => Ok(self.me().to_string()),
            Err(error) => {
                let raft_id = self.membership.get().raft_id.unwrap_or(old);
                if let Err(error) = self.reopen(raft_id).await {
                    tracing::warn!(error = format!("{error:#}"), "reopening the store failed");
                }
                Err(failed(error))
            }
        }
    }

    /// Makes this standby the only manager. Returns this node's ID.
    ///
    /// # Errors
    /// If it has no complete copy, or has a session; if the disk can't be used.
    pub async fn take_over(&self, address: SocketAddr) -> Result<String, Error> {
        let turn = self.turn().await;
        let copy = self
            .node
            .complete_copy()
            .filter(|_| !self.node.session_state.borrow().connected);
        let Some(view) = copy else {
            return Err(Error::Conflict(
                "this board is no standby any more, or its manager is back".to_owned(),
            ));
        };
        let (me, before) = (self.me().to_string(), self.membership.get());
        self.close().await;
        // Before the store changes: the former manager must never replicate into a forced store. After a power cut in between, this board
        // is a manager without a quorum, which `force_new_cluster` completes.
        let converted = self.membership.update(|saved| {
            saved.raft_id = saved.standby_id.take();
            saved.generation = manager::generation(&view) + 1;
            saved.managers = vec![(me.clone(), address)];
        });
        let started = match converted {
            Ok(()) => self.start_new_cluster(address).await,
            Err(error) => Err(error),
        };
        if let Err(error) = started {
            self.open_again().await;
            let advice = match self.membership.get().standby_id == before.standby_id {
                true => "taking over failed",
                false => {
                    "taking over was interrupted; complete it with docker swarm init --force-new-cluster"
                }
            };
            return Err(failed(error.context(advice)));
        }
        drop(turn);
        // The role is sent by the leader's loops, whose start would undo the next step.
        let mut session = self.session.subscribe();
        let has_role = session.wait_for(|session| session.role.is_some());
        let _ = tokio::time::timeout(SESSION_TIMEOUT, has_role).await;
        let manager = self.manager.borrow().clone();
        if let Some((manager, former)) = manager.zip(manager::standby::only_manager(&view)) {
            manager.give_up(&former.id);
        }
        Ok(me)
    }

    async fn start_new_cluster(&self, address: SocketAddr) -> anyhow::Result<()> {
        let (me, now) = (self.me(), self.node.clock.now());
        let (dir, seal) = (files::dir(&self.node.board.state), self.seal()?);
        let until = Instant::now() + CLOSE_TIMEOUT;
        let member = loop {
            let (dir, seal, me) = (dir.clone(), seal.clone(), me.clone());
            let change = move || {
                store::force_new_cluster(&dir, seal, |view| {
                    manager::force_new_cluster(view, &me, address, now)
                })
            };
            match tokio::task::spawn_blocking(change).await? {
                // A store that was just closed may still have work in flight.
                Err(store::OpenError::Busy) if Instant::now() < until => {
                    tokio::time::sleep(CHECK_INTERVAL).await
                }
                outcome => break outcome?,
            }
        };
        let me = (member.node.to_string(), address);
        self.membership.update(|saved| {
            saved.raft_id = Some(member.id);
            saved.lost = None;
            saved.managers = vec![me.clone()];
        })?;
        // Discard the orders of the former leader.
        self.session.only(&me.0);
        let store = self.open(member.id, address).await?;
        let mut status = store.status();
        let leading = tokio::time::timeout(CLOSE_TIMEOUT, status.wait_for(|status| status.is_leader));
        let led = leading.await.is_ok_and(|led| led.is_ok());
        if !led {
            // Its file would stay open.
            store.close().await;
            anyhow::bail!("this manager did not become the leader of its own quorum");
        }
        tracing::warn!(
            raft_id = member.id,
            "founded a new cluster from this manager's store, without the other managers"
        );
        self.start(store, member.id);
        Ok(())
    }
}
