//! Replaces a leader at once whose daemon has ended, and whose kernel therefore refuses connections.
//!
//! A busy leader's kernel accepts connections, and a lost board's is silent: both are left to the timer. So is a leader that only a minority
//! finds closed, as by a firewall. Managers of the previous release never report a closed leader, and are no part of that majority.

use super::timer::ASK_TIME;
use super::{ask_others, question};
use crate::leader_contact::LeaderContact;
use crate::transport::Transport;
use crate::types::{LogId, Member, Metrics, Raft, Vote, is_majority};
use model::Backoff;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

/// An ending process may close its connections before its listener, and the other managers notice its end a moment later.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(200));
/// After so many attempts, the timer is nearly due anyway.
const ATTEMPTS: usize = 9;

/// Examines the leader after each doubt, until Raft ends.
pub(crate) async fn replace_closed_leaders(
    raft: Raft,
    mut metrics: watch::Receiver<Metrics>,
    transport: Arc<dyn Transport>,
    contact: LeaderContact,
) {
    loop {
        let ended = async { drop(metrics.wait_for(|metrics| metrics.running_state.is_err()).await) };
        tokio::select! {
            () = contact.doubted() => {}
            () = ended => return,
        }

        let (known, mut backoff) = (metrics.borrow().clone(), BACKOFF);
        let Some(leader) = followed(&known) else { continue };
        for _ in 0..ATTEMPTS {
            if metrics.borrow().vote != known.vote {
                break;
            }
            if transport.is_closed(&leader).await {
                contact.note_closed(known.vote);
                stand_if_best(&raft, &transport, &contact, &known).await;
            }
            sleep(backoff.advance()).await;
        }
    }
}

/// The leader of a manager that has a vote, and does not lead.
fn followed(metrics: &Metrics) -> Option<Member> {
    let has_vote = metrics.membership_config.voter_ids().any(|id| id == metrics.id);
    let leader = metrics
        .current_leader
        .filter(|id| has_vote && *id != metrics.id)?;
    Member::of(metrics, leader)
}

/// Stands if a majority has found the leader closed, and no log among them is newer. So only one of them stands, and gets all their votes.
async fn stand_if_best(
    raft: &Raft,
    transport: &Arc<dyn Transport>,
    contact: &LeaderContact,
    known: &Metrics,
) {
    let mut logs = agreeing(transport, known).await;
    let Ok(own) = raft.vote(question()).await else {
        return;
    };
    logs.insert(known.id, own.last_log_id);

    let best = logs.iter().max_by_key(|(id, log)| (**log, **id));
    let is_best = best.is_some_and(|(id, _)| *id == known.id);
    let is_agreed = is_majority(known.membership_config.membership(), &logs.into_keys().collect());
    if is_best && is_agreed && contact.heard().closed == Some(own.vote) {
        tracing::info!("the leader's daemon has ended: standing for election");
        // It fails only once Raft has ended.
        let _ = raft.trigger().elect(false).await;
    }
}

/// The other managers that have found the leader closed, with the ends of their logs.
async fn agreeing(transport: &Arc<dyn Transport>, known: &Metrics) -> BTreeMap<u64, Option<LogId>> {
    let withdrawn = Vote {
        committed: false,
        ..known.vote
    };
    let (mut asked, until) = (ask_others(transport, known), Instant::now() + ASK_TIME);

    let mut logs = BTreeMap::new();
    while let Ok(Some(answer)) = timeout_at(until, asked.join_next()).await {
        if let Ok(Some((id, answer))) = answer
            && answer.vote == withdrawn
        {
            logs.insert(id, answer.last_log_id);
        }
    }
    logs
}
