//! Merging: a board abandons the cluster that it founded alone, and joins another cluster that matches its card. `discovery::merging`
//! decides which cluster stays.
//!
//! Announcements are unauthenticated, so the other members must first prove the join key and show certificates of a different cluster.
//! Then the store is closed to joins and changes, and checked again: a cluster that has been used is never abandoned. If both clusters
//! stay, a condition tells the user what to do. The abandoned membership is set aside for `bramble membership`.
//!
//! A board with a mistyped join key founds a cluster alone if it starts first, and locks the other boards out. It reports that, and
//! abandons the cluster once the key on its card is corrected, or the card is that of another cluster.

use super::Parts;
use crate::candidates::reach;
use crate::joining;
use crate::other_cluster::card_has_other_join_key;
use agent::Worker;
use appliance::conditions::Source;
use discovery::merging::{OtherMember, gives_way};
use discovery::{Announcement, Peer};
use futures::future::join_all;
use manager::{Manager, single_node};
use model::{Condition, ConditionKind, first_names};
use pki::{JoinKey, Role};
use state::View;
use std::time::Duration;
use store::{RaftStatus, Store};
use tokio::time::Instant;

/// The polling interval while the neighbours don't change.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// The time for the board with the higher key to yield: it checks, stops its tasks and leaves.
const TURN_TIMEOUT: Duration = Duration::from_secs(90);
/// The time for one of two clusters to yield before the conflict is reported.
const MERGE_TIMEOUT: Duration = Duration::from_secs(180);
/// The number of boards queried per check, as anyone can announce many.
const MAX_BOARDS: usize = 16;

impl Parts {
    /// Returns once this board's cluster is given up, and its store closed.
    pub(super) async fn give_way(&self) {
        let mut peers = self.node.peers.clone();
        let mut two_since: Option<Instant> = None;
        loop {
            let seen = peers.borrow_and_update().clone();
            let others = self.other_members(&seen).await;
            two_since = (!others.is_empty()).then(|| two_since.unwrap_or_else(Instant::now));
            let two_for = two_since.map_or(Duration::ZERO, |since| since.elapsed());
            let has_other_key = self.managed_by_card().is_some() && card_has_other_join_key(&self.node);
            let is_corrected = has_other_key || self.card_has_other_cluster();
            // A configured number of founding boards is the user's explicit choice.
            let yields = self.node.config.boards.is_none()
                && gives_way(&self.node.board.key, &others, two_for >= TURN_TIMEOUT);
            let leads = self
                .node
                .store()
                .is_some_and(|store| store.status().borrow().is_leader);
            if (is_corrected || yields) && self.close_unused_store().await {
                tracing::info!(
                    is_corrected,
                    "abandoned this board's unused single-node cluster: joining or founding the cluster on its card again"
                );
                return;
            }
            self.report_two_clusters(two_for >= MERGE_TIMEOUT);
            self.report_kept_out(&self.kept_out(&seen).await);
            tokio::select! {
                () = tokio::time::sleep(CHECK_INTERVAL) => {}
                // A store can only be judged once its board leads.
                () = self.comes_to_lead(), if is_corrected && !leads => {}
                Ok(()) = peers.changed() => {}
            }
        }
    }

    /// The members of other clusters that this board's card means as well. Only a manager can tell them from those of its own.
    async fn other_members(&self, seen: &[Peer]) -> Vec<OtherMember> {
        let key = self.node.join_key.borrow().clone();
        let (Some(key), Some(view)) = (&key, self.managed_by_card()) else {
            return Vec::new();
        };
        let Some(own) = view.cluster().map(|own| own.id.to_string()) else {
            return Vec::new();
        };
        let cluster = self.membership.get().cluster;
        let asked: Vec<_> = seen
            .iter()
            .filter(|peer| is_other(&peer.announcement, &cluster, &view))
            .take(MAX_BOARDS)
            .map(|peer| Box::pin(self.ask_member(peer, key)))
            .collect();
        let members = join_all(asked).await.into_iter().flatten();
        members.filter(|member| member.cluster != own).collect()
    }

    async fn comes_to_lead(&self) {
        self.leader_of(single_node::is_swarm, || true).await;
    }

    /// True if the card has the name and the key of another cluster, as after an adoption.
    fn card_has_other_cluster(&self) -> bool {
        let (saved, config) = (self.membership.get(), &self.node.config);
        let is_other = |card: &str| !card.eq_ignore_ascii_case(&saved.cluster);
        saved.by_card() && config.forms() && config.cluster.as_deref().is_some_and(is_other)
    }

    /// The store of the cluster that this board's card means, if the board is a manager there.
    fn managed_by_card(&self) -> Option<View> {
        let saved = self.membership.get();
        let card = self.node.config.cluster.as_deref()?;
        let is_meant = saved.by_card() && card.eq_ignore_ascii_case(&saved.cluster);
        let store = self.node.store().filter(|_| is_meant)?;
        Some(store.view())
    }

    /// The boards that have been visible for a while and want to join this single-node cluster, but have a different join key.
    async fn kept_out(&self, seen: &[Peer]) -> Vec<String> {
        let is_alone = |view: &View| view.nodes().nth(1).is_none();
        let key = self.node.join_key.borrow().clone();
        let (Some(key), Some(_)) = (&key, self.managed_by_card().filter(is_alone)) else {
            return Vec::new();
        };
        let cluster = self.membership.get().cluster;
        let waits = |peer: &&Peer| {
            let announced = &peer.announcement;
            let is_new = announced.role == discovery::Role::New && peer.since.elapsed() >= CHECK_INTERVAL;
            is_new && announced.cluster.eq_ignore_ascii_case(&cluster)
        };
        let asked = seen.iter().filter(waits).take(MAX_BOARDS).map(|peer| {
            Box::pin(async move {
                let same = self.has_same_key(key, seen, &peer.announcement.board).await;
                (same == Some(false)).then(|| peer.announcement.hostname.clone())
            })
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// The member that a board says it is, if it proves that.
    async fn ask_member(&self, peer: &Peer, key: &JoinKey) -> Option<OtherMember> {
        let (joiner, announced) = (self.joiner(), &peer.announcement);
        for address in reach(peer).take(MAX_BOARDS) {
            if let Ok(Some(member)) = joining::ask_member(&joiner, &announced.cluster, key, address).await
                && member.node_id == announced.node
            {
                return Some(OtherMember {
                    board: announced.board.clone(),
                    cluster: member.cluster_id,
                    is_manager: member.role == Role::Manager,
                });
            }
        }
        None
    }

    /// Closes the store, if no other node has joined and it is unused.
    async fn close_unused_store(&self) -> bool {
        // Check first, so that a cluster in use is not disturbed every time.
        if !self
            .node
            .store()
            .is_some_and(|store| self.can_be_given_up(&store))
        {
            return false;
        }
        let _turn = self.quorum.turn().await;
        let Some(withheld) = self.quorum.withhold() else {
            return false;
        };
        let store = withheld.manager().map(Manager::store);
        let Some(views) = store
            .filter(|store| self.can_be_given_up(store))
            .map(Store::watch)
        else {
            return false;
        };
        withheld.close().await;
        // Requests that already held the manager ran until now: a board may have joined.
        let unused = single_node::is_unused(&views.borrow());
        if !unused {
            self.quorum.open_again().await;
        }
        unused
    }

    /// True if nothing is lost by discarding this store and this board's tasks, which may belong to a newer store.
    fn can_be_given_up(&self, store: &Store) -> bool {
        let has_tasks = |tasks: &Worker| !tasks.tasks().is_empty();
        !self.tasks.borrow().as_ref().is_some_and(has_tasks)
            && is_unused(&store.status().borrow(), &store.view())
    }

    /// Adds the condition that these boards can't join, or removes it.
    fn report_kept_out(&self, names: &[String]) {
        let condition = (!names.is_empty()).then(|| {
            let message = format!(
                "boards with a different join-key than this board want to be in its cluster: {}",
                first_names(names)
            );
            Condition::new(ConditionKind::JoinKeyMismatch, message)
                .advise("write the same join-key on all cards, and restart the boards that had the wrong key")
        });
        self.node.conditions.set(Source::KeptOut, condition);
    }

    /// Adds the condition that there are two clusters, or removes it.
    fn report_two_clusters(&self, two: bool) {
        const MESSAGE: &str = "two clusters have the name and join key on this board's card, and they can't be merged automatically";
        const ADVICE: &str = "to merge them, run docker swarm leave --force on the boards of one cluster, then docker swarm join with a token of \
             the other";
        let condition = two.then(|| Condition::new(ConditionKind::TwoClusters, MESSAGE).advise(ADVICE));
        self.node.conditions.set(Source::Merging, condition);
    }
}

/// True if this single-node swarm is unused. Until the board leads, its view may lack the last commits before a restart.
fn is_unused(status: &RaftStatus, view: &View) -> bool {
    status.is_leader && single_node::is_unused(view)
}

/// True if a board says that it is in a cluster of this name, and is no node of the one in `view`.
fn is_other(announced: &Announcement, cluster: &str, view: &View) -> bool {
    announced.role.is_member()
        && announced.cluster.eq_ignore_ascii_case(cluster)
        && !announced.node.is_empty()
        && view.node(&announced.node.as_str().into()).is_none()
}

#[cfg(test)]
mod tests {
    use super::*;
    use manager::Founding;
    use model::Timestamp;

    /// Somebody corrects the join key on the card of a board that is off. Its last entry before that may be the first service.
    #[test]
    fn a_store_that_was_just_opened_does_not_count_as_unused() {
        let founding = Founding {
            name: "home".to_owned(),
            ..Founding::new("b".to_owned(), "10.0.0.1:2377".parse().unwrap())
        };
        let founded = manager::found(founding, Timestamp::UNIX_EPOCH, &mut rand::rng()).unwrap();
        let view = View::default().apply(1, &founded.first).unwrap();
        for is_leader in [false, true] {
            let status = RaftStatus {
                is_leader,
                ..RaftStatus::default()
            };
            assert_eq!(is_unused(&status, &view), is_leader);
        }
    }
}
