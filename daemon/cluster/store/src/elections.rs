//! Stands for election when the leader is gone.
//!
//! openraft's own timer is off, for two reasons. It begins another election after half a second: on boards with busy
//! cards or processors nobody would be elected, or the new leader would be replaced before its first message arrives. And managers of the
//! last release have no "pre-vote" (Ongaro's thesis, 9.6): a manager that stands ends the term of a leader that works well.
//!
//! ```text
//! the leader is silent ─ does it answer? ─┬─ yes ─→ wait longer for it
//!                                         └─ no ──→ stand, and give the votes time to arrive ─ nobody is elected
//!                                                     ↑                                            │
//!                                                     └──────── does a majority answer? ───────────┘
//! ```
//! A manager that is alone does not stand again and again: it would write to its card twice a second, for days perhaps. Nor does one that can't
//! hear the leader of the others, because a firewall keeps them out.
//!
//! A leader whose daemon has ended is replaced without that wait: see [`closed_leader`].

mod closed_leader;
mod timer;

use crate::codec;
use crate::leader_contact::LeaderContact;
use crate::options::Timing;
use crate::reply::Reply;
use crate::runtime;
use crate::store::Store;
use crate::transport::{Transport, Verb};
use crate::types::{Member, Metrics, Raft, Types, Vote, is_majority, no_vote};
pub(crate) use closed_leader::replace_closed_leaders;
use openraft::Instant as _;
use openraft::errors::RaftError;
use openraft::raft::{VoteRequest, VoteResponse};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
pub(crate) use timer::LONGEST_ELECTION;
use timer::{ASK_TIME, ELECTION_TIMEOUT, ElectionTimer};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

/// Between two questions whether others have a leader that this manager does not hear.
const UNHEARD_LEADER_INTERVAL: Duration = Duration::from_secs(5);

/// Stands whenever it is time to, until Raft ends.
pub(crate) async fn stand_when_due(
    raft: Raft,
    mut metrics: watch::Receiver<Metrics>,
    transport: Arc<dyn Transport>,
    contact: LeaderContact,
    timing: Timing,
) {
    let mut timer = ElectionTimer::new(timing, Instant::now());
    loop {
        let heard = contact.heard();
        let due = {
            let (metrics, now) = (metrics.borrow_and_update(), Instant::now());
            if metrics.running_state.is_err() {
                return;
            }
            timer.note(&metrics, now);
            timer.due(&metrics, heard, now)
        };
        let time_to_ask = async {
            match due {
                Some(due) => sleep_until(due - ASK_TIME).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = time_to_ask => {}
            changed = metrics.changed() => match changed {
                Ok(()) => continue,
                Err(_) => return,
            },
        }
        let Some(due) = due else { continue };
        if contact.heard() != heard {
            // The leader's messages don't change the metrics.
            continue;
        }
        let known = metrics.borrow().clone();
        let leader = timer.leader_to_ask(&known, due, heard, Instant::now());
        if let Some((leader, until)) = leader
            && let Ok(true) = timeout_at(until, leads(&transport, &leader)).await
        {
            timer.leader_answered(heard, Instant::now());
            continue;
        }
        // The first time it stands without asking for a majority: by that it stops following the silent leader.
        if !timer.vote().committed && !majority_answers(&transport, &known).await {
            sleep(timing.election.0).await;
            continue;
        }
        if timer.keeps_losing(Instant::now()) && is_led(&transport, &known).await {
            sleep(UNHEARD_LEADER_INTERVAL).await;
            continue;
        }
        sleep_until(due).await;
        // openraft's core may have waited for the card, and have read only now what the others said meanwhile.
        let Ok(vote) = raft.with_raft_state(|state| *state.vote_ref()).await else {
            return;
        };
        if vote != timer.vote() || contact.heard() != heard {
            // The metrics tell of it in a moment.
            sleep(timing.heartbeat).await;
            continue;
        }
        if raft.trigger().elect(false).await.is_err() {
            return;
        }
        let stands = metrics.wait_for(|metrics| metrics.vote != vote || metrics.running_state.is_err());
        let _ = timeout(ELECTION_TIMEOUT, stands).await;
    }
}

/// Handles a vote request. During the leader's lease, openraft gets the [`question`] instead, and so rejects the request.
pub(crate) async fn vote(
    store: &Store,
    request: VoteRequest<Types>,
) -> Result<VoteResponse<Types>, RaftError<Types>> {
    let (raft, contact) = (&store.raft, &store.leader_contact);
    let transferring = *store.transferring.borrow();
    let known = raft.with_raft_state(|state| (*state.vote_ref(), state.vote_last_modified()));
    let (vote, renewed) = known.await?;
    let has_lease = vote.committed
        && renewed.is_some_and(|at| at.elapsed() <= store.timing.election.1)
        && contact.heard().closed != Some(vote);

    // openraft's own lease never ends, and yields only to a request that names the leader's vote.
    let request = VoteRequest {
        leadership_transfer_from: Some(vote),
        ..request
    };
    let mut response = raft.vote(if has_lease { question() } else { request }).await?;
    if response.vote_granted {
        contact.note_vote(response.vote);
    }
    // Managers don't campaign while they hear of a leader, but one of them has to during a transfer, and once that leader has ended.
    response.vote.committed &= !transferring && contact.heard().closed != Some(response.vote);
    Ok(response)
}

/// A request for the oldest vote there is. No manager grants it, so it only asks for the vote and the log that a manager has.
fn question() -> VoteRequest<Types> {
    VoteRequest::new(no_vote(), None)
}

/// A manager's answer to the [`question`].
async fn ask(transport: &Arc<dyn Transport>, peer: &Member) -> Option<VoteResponse<Types>> {
    let question = codec::encode(&question()).ok()?;
    let (transport, peer) = (transport.clone(), peer.clone());
    let answer = runtime::spawn(async move {
        transport
            .call(&peer, Verb::Vote, question.into(), ELECTION_TIMEOUT)
            .await
    });
    let answer = answer.await.ok()?.ok()?;
    let answer: Reply<VoteResponse<Types>> = codec::decode(&answer).ok()?;
    answer.ok()
}

/// True if a manager answers, and leads.
async fn leads(transport: &Arc<dyn Transport>, peer: &Member) -> bool {
    let answer = ask(transport, peer).await;
    answer.is_some_and(|answer| is_of_leader(&answer.vote, peer.id))
}

/// True if the manager that knows this vote leads.
pub(crate) fn is_of_leader(vote: &Vote, id: u64) -> bool {
    vote.committed && vote.leader_id.node_id == id
}

/// Asks the other managers, each of which may answer with the vote that it knows.
fn ask_others(
    transport: &Arc<dyn Transport>,
    metrics: &Metrics,
) -> JoinSet<Option<(u64, VoteResponse<Types>)>> {
    let mut asked = JoinSet::new();
    let others = metrics.membership_config.voter_ids();
    for peer in others.filter_map(|id| Member::of(metrics, id)) {
        if peer.id != metrics.id {
            let transport = transport.clone();
            asked.spawn(async move {
                let answer = ask(&transport, &peer).await;
                answer.map(|answer| (peer.id, answer))
            });
        }
    }
    asked
}

/// True if enough managers answer to elect a leader.
async fn majority_answers(transport: &Arc<dyn Transport>, metrics: &Metrics) -> bool {
    let mut asked = ask_others(transport, metrics);
    let mut there = BTreeSet::from([metrics.id]);
    while !is_majority(metrics.membership_config.membership(), &there) {
        match asked.join_next().await {
            Some(answer) => there.extend(answer.ok().flatten().map(|(id, _)| id)),
            None => return false,
        }
    }
    true
}

/// True if one of the other managers answers, and leads.
pub(crate) async fn is_led(transport: &Arc<dyn Transport>, metrics: &Metrics) -> bool {
    let mut asked = ask_others(transport, metrics);
    while let Some(answer) = asked.join_next().await {
        if let Ok(Some((id, answer))) = answer
            && is_of_leader(&answer.vote, id)
        {
            return true;
        }
    }
    false
}
