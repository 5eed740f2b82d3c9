//! Cluster formation: boards with the same card settings form one cluster automatically. `discovery::founding` decides, and this module
//! acts.

use super::Parts;
use super::transition::Purpose;
use crate::candidates::reach;
use crate::joining::{self, JoinCredential, Joined, OtherKey, Rejected};
use discovery::coverage::Coverage;
use discovery::founding::{self, Situation, Step, WaitReason};
use discovery::{Announcement, Peer, Role};
use futures::future::join_all;
use manager::Founding;
use model::{Availability, ClusterSpec, Condition, ConditionKind, Severity, first_names};
use pki::JoinKey;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// The delay after a failed attempt.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a comparison of join keys is cached: a user may correct the card.
const KEY_LIFETIME: Duration = Duration::from_secs(30);

/// How this board enters the card's cluster.
pub(super) enum FormationOutcome {
    /// Enough boards have agreed that this one founds the cluster of this name.
    Found(String),
    /// A manager has let this board into the cluster of this name.
    Join(Box<Joined>, String),
}

enum Done {
    Ready(FormationOutcome),
    Wait(Duration),
}

/// The recently asked boards: whether their join key matches this card's, and when they answered.
#[derive(Default)]
struct AskedBoards(BTreeMap<String, (bool, Instant)>);

impl AskedBoards {
    fn note(&mut self, board: &str, same: bool) {
        self.0.insert(board.to_owned(), (same, Instant::now()));
    }

    fn contains(&self, board: &str) -> bool {
        self.0.contains_key(board)
    }

    /// Boards with another join key.
    fn strangers(&mut self) -> BTreeSet<String> {
        self.0.retain(|_, (_, at)| at.elapsed() < KEY_LIFETIME);
        let others = self.0.iter().filter(|(_, (same, _))| !same);
        others.map(|(board, _)| board.clone()).collect()
    }
}

fn cannot_join(reason: &str) -> Condition {
    Condition::new(ConditionKind::Joining, reason).with_severity(Severity::Warning)
}

impl Parts {
    /// Finds out whether to found or join the card's cluster. Cancellation-safe.
    pub(super) async fn form(&self) -> FormationOutcome {
        let (mut peers, mut reached) = (self.node.peers.clone(), self.node.own.reached.clone());
        let (mut started, mut asked) = (Instant::now(), AskedBoards::default());
        let mut coverage = self.node.survey.coverage.subscribe();
        loop {
            // The coverage first: it must not be newer than the peers.
            let covered = coverage.borrow_and_update().clone();
            let seen = peers.borrow_and_update().clone();
            let wait = match self.form_once(&seen, &covered, started, &mut asked).await {
                Ok(Done::Ready(way)) => return way,
                Ok(Done::Wait(wait)) => wait,
                Err(error) => {
                    self.explain(&error);
                    tokio::time::sleep(RETRY_INTERVAL).await;
                    continue;
                }
            };
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                _ = peers.changed() => {}
                _ = coverage.changed() => {}
                // On a network that has just come up, no board has been found yet.
                Ok(()) = reached.changed() => started = Instant::now(),
            }
        }
    }

    async fn form_once(
        &self,
        seen: &[Peer],
        coverage: &Coverage,
        started: Instant,
        asked: &mut AskedBoards,
    ) -> anyhow::Result<Done> {
        let node = &self.node;
        let key = node.join_key.borrow().clone();
        let (Some(cluster), Some(key)) = (&node.config.cluster, key) else {
            return Ok(Done::Wait(Duration::from_secs(3600)));
        };
        let others: Vec<Announcement> = seen.iter().map(|peer| peer.announcement.clone()).collect();
        let cluster = founding::spelling(cluster, &others).to_owned();
        match self.decide(&cluster, others, seen, coverage, started, &asked.strangers()) {
            Step::Wait(wait, because) => {
                if self
                    .status
                    .explain(Some(Condition::new(ConditionKind::Joining, because.to_string())))
                {
                    tracing::info!(%because, "forming a cluster");
                }
                // Waiting for a board with a different join key would be futile.
                if let WaitReason::Candidate { board, .. } = &because
                    && !asked.contains(board)
                    && let Some(same) = self.has_same_key(&key, seen, board).await
                {
                    asked.note(board, same);
                    return Ok(Done::Wait(Duration::ZERO));
                }
                Ok(Done::Wait(wait))
            }
            Step::Join(boards) => {
                let addresses: Vec<SocketAddr> =
                    boards.iter().flat_map(|board| addresses(seen, board)).collect();
                let credential = JoinCredential::JoinKey {
                    cluster: cluster.clone(),
                    key,
                };
                match joining::join(&self.joiner(), &credential, Availability::Active, &addresses).await {
                    Ok(joined) => Ok(Done::Ready(FormationOutcome::Join(Box::new(joined), cluster))),
                    Err(error) => match error.downcast::<Rejected>() {
                        Ok(rejected) => {
                            tokio::time::sleep(RETRY_INTERVAL * 4).await;
                            anyhow::bail!(refused(&cluster, seen, &rejected))
                        }
                        Err(error) => {
                            let reason = without_manager(&cluster, seen).ok_or(error)?;
                            if self.status.explain(Some(cannot_join(&reason))) {
                                tracing::warn!(reason, "waiting to join the cluster");
                            }
                            Ok(Done::Wait(RETRY_INTERVAL))
                        }
                    },
                }
            }
            Step::Ask { boards, needed } => {
                let me = node.board.key.as_str();
                if node.founding_promise.give(me).is_err() {
                    return Ok(Done::Wait(RETRY_INTERVAL));
                }
                let granted = self.ask_all(&cluster, &key, seen, &boards, asked).await;
                if granted < needed {
                    node.founding_promise.take_back(me);
                    tracing::info!(
                        granted,
                        needed,
                        "too few boards accepted this board as the cluster's founder, retrying"
                    );
                    return Ok(Done::Wait(RETRY_INTERVAL));
                }
                Ok(Done::Ready(FormationOutcome::Found(cluster)))
            }
        }
    }

    /// Makes this board a member; false on failure. Not cancellation-safe: a partly opened store would stay open.
    pub(super) async fn enter_by_card(&self, way: FormationOutcome) -> bool {
        let entered = match way {
            FormationOutcome::Found(cluster) => self.found_by_card(cluster).await,
            FormationOutcome::Join(joined, cluster) => self.enter(*joined, cluster, None).await,
        };
        if let Err(error) = &entered {
            self.explain(error);
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        entered.is_ok()
    }

    fn explain(&self, error: &anyhow::Error) {
        let text = format!("{error:#}");
        tracing::warn!(error = %text, "forming or joining the cluster failed, retrying");
        self.status.explain(Some(cannot_join(&text)));
    }

    fn decide(
        &self,
        cluster: &str,
        mut others: Vec<Announcement>,
        seen: &[Peer],
        coverage: &Coverage,
        started: Instant,
        strangers: &BTreeSet<String>,
    ) -> Step {
        let config = &self.node.config;
        let me = Announcement {
            board: self.node.board.key.clone(),
            hostname: config.hostname.clone(),
            cluster: cluster.to_owned(),
            role: Role::New,
            port: config.listen.port(),
            ..Announcement::default()
        };
        for other in &mut others {
            // Adopt the other boards' spelling of the name.
            if other.role == Role::New && other.cluster.eq_ignore_ascii_case(cluster) {
                cluster.clone_into(&mut other.cluster);
            }
        }
        let last = seen.iter().map(|peer| peer.since).max();
        let promised = self.node.founding_promise.held();
        founding::decide(&Situation {
            me: &me,
            others: &others,
            strangers,
            expected: config.boards,
            quiet_for: last.unwrap_or(started).max(started).elapsed(),
            promised: promised.as_ref().map(|promise| promise.board.as_str()),
            coverage,
            now: Instant::now(),
        })
    }

    async fn found_by_card(&self, cluster: String) -> anyhow::Result<()> {
        let config = &self.node.config;
        let join_key = self.node.join_key_text.borrow().clone();

        // Only a founder records Imager's password, so clusters of earlier releases don't gain it.
        let mut spec = config.cluster_spec(ClusterSpec::default());
        let record = join_key.as_ref().and_then(model::imager_password::record);
        model::settings::IMAGER_PASSWORD.set(&mut spec, record);

        let founding = Founding {
            name: cluster,
            join_key,
            description: self.engine.describe().await?,
            spec,
            pools: config.address_pool.iter().cloned().collect(),
            ..Founding::new(self.node.board.key.clone(), self.node.address())
        };
        self.found(founding, Purpose::Cluster, None).await
    }

    /// True if a board holds the same join key, false if it has another one; none if it doesn't say.
    pub(super) async fn has_same_key(&self, key: &JoinKey, seen: &[Peer], board: &str) -> Option<bool> {
        let (joiner, addresses) = (self.joiner(), addresses(seen, board));
        let compare = |at| joining::compare_join_keys(&joiner, key, at);
        match joining::ask_at_any(&addresses, compare).await {
            Ok(()) => Some(true),
            Err(error) if error.is::<OtherKey>() => Some(false),
            Err(error) => {
                tracing::debug!(%board, error = format!("{error:#}"), "a board did not compare join keys");
                None
            }
        }
    }

    /// Asks boards for their promise, and counts those that give it. Those with another join key are noted.
    async fn ask_all(
        &self,
        cluster: &str,
        key: &JoinKey,
        seen: &[Peer],
        boards: &[String],
        asked: &mut AskedBoards,
    ) -> usize {
        let joiner = self.joiner();
        let answers = join_all(boards.iter().map(|board| {
            let joiner = &joiner;
            async move {
                let ask = |at| joining::ask_promise(joiner, cluster, key, at);
                joining::ask_at_any(&addresses(seen, board), ask).await
            }
        }))
        .await;
        let mut granted = 0;
        for (board, answer) in boards.iter().zip(answers) {
            match answer {
                Ok(Ok(())) => granted += 1,
                Ok(Err(other)) => tracing::info!(%board, %other, "a board has accepted another founder"),
                Err(error) if error.is::<OtherKey>() => {
                    tracing::warn!(%board, "a board's card has the same cluster name but a different join key");
                    asked.note(board, false);
                }
                Err(error) => {
                    tracing::info!(%board, error = format!("{error:#}"), "asking a board to accept this founder failed");
                }
            }
        }
        granted
    }
}

/// The message for the user when a member of the card's cluster rejects this board.
fn refused(cluster: &str, seen: &[Peer], Rejected { at, why }: &Rejected) -> String {
    let member = seen.iter().find(|peer| reach(peer).any(|address| address == *at));
    // After a redirect, the leader may not have been discovered yet.
    let name = member.map_or_else(|| at.to_string(), |peer| peer.announcement.hostname.clone());
    format!(
        "{name} does not let this board into the cluster {cluster}: {why}. If their join-keys differ, write the same key on both \
         cards, and restart the board that had the wrong key"
    )
}

/// The message for the user when only workers of the card's cluster are visible, as they can't admit boards; `None` if a manager is
/// visible.
fn without_manager(cluster: &str, seen: &[Peer]) -> Option<String> {
    let announced = seen.iter().map(|peer| &peer.announcement);
    let members: Vec<_> = announced
        .filter(|one| one.cluster == cluster && one.role.is_member())
        .collect();
    if members.iter().any(|one| one.role == Role::Manager) {
        return None;
    }
    let names: Vec<String> = members.iter().map(|one| one.hostname.clone()).collect();
    Some(format!(
        "found no manager of the cluster {cluster}, only {}: this board joins once a manager is running and unlocked. If that \
         cluster is gone for good, run docker swarm leave on the listed boards so that the others can found a new one",
        first_names(&names)
    ))
}

fn addresses(seen: &[Peer], board: &str) -> Vec<SocketAddr> {
    seen.iter()
        .filter(|peer| peer.announcement.board == board)
        .flat_map(reach)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(hostname: &str, role: Role, last: u8) -> Peer {
        Peer {
            announcement: Announcement {
                hostname: hostname.to_owned(),
                cluster: "home".to_owned(),
                role,
                port: 2377,
                ..Announcement::default()
            },
            addresses: vec![[10, 0, 0, last].into()],
            since: Instant::now(),
        }
    }

    /// The managers are off, or all cards but one were written anew.
    #[test]
    fn workers_without_a_manager_are_named() {
        let (new, worker) = (peer("new", Role::New, 1), peer("attic", Role::Worker, 2));
        let reason = without_manager("home", &[new, worker.clone()]).unwrap();
        assert!(reason.contains("only attic:"), "{reason}");
        let manager = peer("kitchen", Role::Manager, 3);
        assert_eq!(without_manager("home", &[worker, manager]), None);
    }

    #[test]
    fn the_board_that_refuses_is_named() {
        let seen = [peer("kitchen", Role::Manager, 1), peer("attic", Role::Manager, 2)];
        for (last, name) in [(2, "attic"), (9, "10.0.0.9:2377")] {
            let rejected = Rejected {
                at: SocketAddr::from(([10, 0, 0, last], 2377)),
                why: "another key".to_owned(),
            };
            let text = refused("home", &seen, &rejected);
            assert!(text.starts_with(&format!("{name} does not let")), "{text}");
        }
    }
}
