//! A standalone board with its own containers or networks: how it takes them into a cluster, and out of one.
//!
//! `node.json` decides whether the store is standalone or a cluster's. It is written before the store when a board leaves, and after
//! the store when a board founds a cluster. After a power cut between the two writes, the store still contains the cluster, which is
//! then ended.

use super::Parts;
use super::member::End;
use super::transition::stays_out;
use crate::command::{self, Command, Init, failed};
use crate::listening;
use crate::node::changed;
use crate::other_cluster;
use crate::statedir::SavedMembership;
use crate::status::LocalNodeState;
use manager::{Manager, single_node};
use model::errdefs::Error;
use std::time::Duration;
use tokio::sync::watch;

/// The delay after a failed write to the store.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl Parts {
    /// Executes a user's command. Ends with the command if it gives the board another store.
    pub(super) async fn carry_out_standalone(&self, command: Command) -> Option<End> {
        let manager = self.node.manager.borrow().clone();
        let Some(manager) = manager else {
            let why = self.node.obstacle();
            let why = why.unwrap_or_else(|| "it is being opened".to_owned());
            command.refuse(Error::Unavailable(format!(
                "This board's store is not open: {why}"
            )));
            return None;
        };
        let is_empty = single_node::is_empty(&manager.store().view());
        match command {
            Command::StartStandalone(done) => drop(done.send(Ok(()))),
            Command::Init(..) | Command::Join(..) if is_empty => {
                return Some(End::Replaced(Box::new(command)));
            }
            Command::Init(init, done) => drop(done.send(self.found_with_containers(&manager, *init).await)),
            Command::Join(join, done) => return self.join_with_containers(join, done).await.map(End::Moved),
            Command::ForceNewCluster { done, .. } => drop(done.send(Err(command::no_cluster_to_force()))),
            Command::Unlock(_, done) => drop(done.send(Err(command::not_locked()))),
            Command::Leave { done, .. } => drop(done.send(Err(command::not_in()))),
        }
        None
    }

    /// Returns once nothing keeps the board from joining the cluster that its card now names.
    pub(super) async fn card_can_be_followed(&self) {
        let is_free = |view: &state::View| view.cluster().is_some() && single_node::is_empty(view);
        let called = || other_cluster::card_names_other_cluster(&self.node);
        self.leader_of(is_free, called).await;
    }

    /// Waits for a store that is this board's own, and still has the cluster that the board has left.
    pub(super) async fn unfinished_leave(&self) -> Manager {
        let is_own = || self.membership.get().standalone;
        self.leader_of(single_node::is_swarm, is_own).await
    }

    /// Waits until this board leads with a store that satisfies `wanted`. `applies` is re-evaluated whenever the manager or the
    /// membership changes.
    pub(super) async fn leader_of(
        &self,
        wanted: impl Fn(&state::View) -> bool,
        applies: impl Fn() -> bool,
    ) -> Manager {
        let wanted = &wanted;
        let leads = |manager: Manager| async move {
            let (mut views, mut status) = (manager.store().watch(), manager.store().status());
            views.wait_for(|view| wanted(view)).await.is_ok()
                && status.wait_for(|status| status.is_leader).await.is_ok()
        };
        let (managers, memberships) = (self.node.manager.clone(), self.membership.subscribe());
        ready_while(managers, memberships, applies, leads).await
    }

    /// Founds a cluster with all that this board has.
    async fn found_with_containers(&self, manager: &Manager, mut init: Init) -> Result<String, Error> {
        let also = init.also.take();
        let founding = self.by_hand(init);
        let founded = manager.found_swarm(&founding).await;
        founded.map_err(Error::internal)?;
        let saved = self.membership.update(|saved| {
            saved.standalone = false;
            saved.left = false;
            saved.cluster.clone_from(&founding.name);
            saved.listens_also_at = listening::address(also.as_ref());
        });
        saved.map_err(failed)?;
        self.also.replace(also);
        self.status.enter(LocalNodeState::Active);
        tracing::info!("founded a cluster with this board's containers");
        Ok(self.node.id())
    }

    /// Ends that cluster.
    pub(super) async fn finish_leave(&self, manager: &Manager) {
        match manager.end_swarm().await {
            Ok(()) => tracing::info!("finished leaving the cluster after a restart"),
            Err(error) => {
                tracing::warn!(%error, "cleaning up the cluster that this board has left failed, retrying");
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// True if this board, which leaves its cluster, is its only node and has something to keep.
    pub(super) fn keeps_containers(&self) -> bool {
        let Some(manager) = self.node.manager.borrow().clone() else {
            return false;
        };
        let view = manager.store().view();
        let has_containers = view.services().any(|service| service.standalone.is_some());
        // Local volumes outlive a swarm, too.
        let has_any = has_containers || view.volumes().next().is_some();
        manager.leads() && view.nodes().count() == 1 && has_any
    }

    /// Leaves the cluster with all containers, which then are this board's own.
    pub(super) async fn leave_with_containers(&self) -> Result<(), Error> {
        let Some(manager) = self.node.manager.borrow().clone() else {
            return Err(command::not_in());
        };
        let card = self.node.config.cluster.as_deref();
        let left = self
            .membership
            .update(|saved| *saved = after_leaving(saved, card));
        left.map_err(failed)?;
        self.status.enter(LocalNodeState::Standalone);
        self.also.replace(None);
        let ended = manager.end_swarm().await;
        ended.map_err(Error::internal)
    }
}

/// The membership of a board that leaves its cluster with all containers. If its `card` names another cluster, it goes there once they are removed.
fn after_leaving(saved: &SavedMembership, card: Option<&str>) -> SavedMembership {
    SavedMembership {
        standalone: true,
        left: stays_out(saved, card),
        cluster: String::new(),
        listens_also_at: None,
        ..saved.clone()
    }
}

/// Waits until the latest of `subjects` is ready while `applies` is true. A replaced subject is dropped, as its store could not be
/// reopened otherwise.
async fn ready_while<T: Clone, F: Future<Output = bool>>(
    mut subjects: watch::Receiver<Option<T>>,
    mut memberships: watch::Receiver<SavedMembership>,
    applies: impl Fn() -> bool,
    is_ready: impl Fn(T) -> F,
) -> T {
    loop {
        memberships.mark_unchanged();
        let subject = subjects.borrow_and_update().clone().filter(|_| applies());
        let ready = async {
            if let Some(subject) = subject
                && is_ready(subject.clone()).await
            {
                return subject;
            }
            std::future::pending().await
        };
        tokio::select! {
            // What is ready may not apply any more.
            biased;
            () = changed(&mut memberships) => {}
            () = changed(&mut subjects) => {}
            subject = ready => return subject,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[test]
    fn a_board_that_leaves_with_containers_may_go_to_the_cluster_on_its_card() {
        for (cluster, card, left) in [
            ("home", Some("shop"), false),
            ("home", Some("Home"), true),
            ("home", None, true),
            (model::DEFAULT_CLUSTER_NAME, Some("shop"), true),
        ] {
            let saved = SavedMembership {
                member: true,
                cluster: cluster.to_owned(),
                ..SavedMembership::default()
            };
            let outside = after_leaving(&saved, card);
            assert!(outside.member && outside.standalone, "{cluster} {card:?}");
            assert_eq!(outside.left, left, "{cluster} {card:?}");
        }
    }

    /// Its card names a cluster, and a user has founded another one with its containers. That one stays when its last service is removed.
    #[tokio::test]
    async fn a_board_that_has_founded_a_cluster_does_not_leave_it_for_that_of_its_card() {
        let (memberships, empty) = (
            watch::Sender::new(SavedMembership::default()),
            watch::Sender::new(false),
        );
        let found = |standalone| memberships.send_modify(|saved| saved.standalone = standalone);
        let stores = watch::Sender::new(Some(empty.subscribe()));
        let applies = || memberships.borrow().standalone;
        let is_empty = |mut store: watch::Receiver<bool>| async move {
            let empty = store.wait_for(|empty| *empty).await;
            empty.is_ok()
        };
        found(true);
        let waiting = ready_while(stores.subscribe(), memberships.subscribe(), applies, is_empty);
        let mut waiting = Box::pin(waiting);
        assert!((&mut waiting).now_or_never().is_none());
        found(false);
        empty.send_replace(true);
        assert!((&mut waiting).now_or_never().is_none());
        found(true);
        assert!((&mut waiting).now_or_never().is_some());
    }
}
