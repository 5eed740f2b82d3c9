//! Giving up a cluster that this board founded alone, for the one that its card means as well. `discovery::merging` decides which stays.
//!
//! Anybody can announce a cluster: first its members prove the join key, and show certificates of another cluster than this one. Then the
//! store is taken from all who could join or change it, and looked at once more: a cluster that anybody has used stays. Where two clusters
//! stay, a condition says what a person can do. What is given up is set aside: `bramble restore` has it.
//!
//! A board whose card has a mistyped join key founds a cluster alone if it is on first, and keeps the other boards out. It says so, and gives
//! the cluster up once somebody has written another join key on its card.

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

/// Between two looks at the neighbours, if they don't change.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// For the board that has the higher key to give way: it looks, ends its tasks and leaves.
const TURN_TIMEOUT: Duration = Duration::from_secs(90);
/// For one of two clusters to give way, before it is reported that neither does.
const MERGE_TIMEOUT: Duration = Duration::from_secs(180);
/// Boards that are asked at one look: anybody can announce many.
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
            let is_corrected = self.managed_by_card().is_some() && card_has_other_join_key(&self.node);
            // Boards that know how many found a cluster together know it from a person.
            let yields = self.node.config.boards.is_none()
                && gives_way(&self.node.board.key, &others, two_for >= TURN_TIMEOUT);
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

    /// The store of the cluster that this board's card means, if the board is a manager there.
    fn managed_by_card(&self) -> Option<View> {
        let saved = self.membership.get();
        let card = self.node.config.cluster.as_deref()?;
        let is_meant = saved.by_card() && card.eq_ignore_ascii_case(&saved.cluster);
        let store = self.node.store().filter(|_| is_meant)?;
        Some(store.view())
    }

    /// The names of boards that are in sight for a while, want to be in the cluster that this one is alone in, and have another join key.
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

    /// Closes the store, if nobody else has come to it and nobody has used it.
    async fn close_unused_store(&self) -> bool {
        // A cluster in use is not disturbed at each look.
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
        // Requests that had the manager already were carried out until now: a board may have joined.
        let unused = single_node::is_unused(&views.borrow());
        if !unused {
            self.quorum.open_again().await;
        }
        unused
    }

    /// True if nothing is lost with this store, and with the tasks of this board: they may be of a store that was newer.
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

/// True if nobody has used the swarm of this board alone. Until it leads, its view may lack what was committed last before a restart.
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
