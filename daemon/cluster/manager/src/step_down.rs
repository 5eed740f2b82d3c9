//! A leader steps down when it can't do its work and another manager could.
//!
//! Raft only replaces a silent leader. A leader whose heartbeats arrive would lead forever, even if its commits fail, its own board's
//! agent can't reach it, or no other node can.

use crate::ManagerContext;
use model::NodeState;
use std::time::Duration;
use store::RaftStatus;
use tokio::time::Instant;

/// The number of consecutive unanswered commits, and their minimum duration, before stepping down.
const COMMITS: u32 = 3;
const TROUBLE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long other nodes may fail to reach a leader that still reaches their managers. Shorter than the time after which nodes count as
/// down: otherwise all tasks would be restarted here while still running there.
const UNREACHED_TIMEOUT: Duration = Duration::from_secs(8);
/// A leader that has stepped down does not do so again for this long: if all managers are equally unhealthy, one must lead.
const PAUSE: Duration = Duration::from_secs(300);
/// The polling interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// A leader's own condition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Condition {
    /// Commits in a row that no majority answered.
    unanswered: u32,
    /// For how long that has been so.
    trouble: Duration,
    /// The node on this board counts as down: it has no session with the manager beside it.
    alone: bool,
    /// For how long no other node has reached this manager, though other managers answer it.
    unreached: Duration,
    /// Another manager can lead at once, and its node is there.
    successor: bool,
    /// Since this manager gave up its lead, if it ever did.
    gave_up: Option<Duration>,
}

/// The reason to step down, if any.
fn decide(condition: Condition) -> Option<&'static str> {
    if condition.gave_up.is_some_and(|since| since < PAUSE) {
        return None;
    }
    // A successor exists, but its node can't report to this leader.
    if condition.unreached >= UNREACHED_TIMEOUT {
        return Some(
            "the leader reaches other managers, but no other node reaches the leader; a firewall may be blocking them",
        );
    }
    if !condition.successor {
        return None;
    }
    if condition.unanswered >= COMMITS && condition.trouble >= TROUBLE_TIMEOUT {
        return Some("no majority accepts the leader's commits");
    }
    condition.alone.then_some("the leader's own agent can't reach it")
}

/// Watches over this manager while it leads.
pub(crate) async fn watch(manager: &ManagerContext) {
    let mut unreached_since: Option<Instant> = None;
    let mut status = manager.store.status();
    loop {
        // The only manager has no successor.
        if status.wait_for(|status| status.members.len() > 1).await.is_err() {
            return;
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
        unreached_since = is_unreached(manager).then(|| unreached_since.unwrap_or_else(Instant::now));
        let unreached = unreached_since.map_or(Duration::ZERO, |since| since.elapsed());
        let Some(why) = decide(condition(manager, unreached)) else {
            continue;
        };
        tracing::warn!(why, "transferring leadership to another manager");
        manager.gave_up.send_replace(Some(Instant::now()));
        if let Err(error) = manager.store.transfer_leadership().await {
            tracing::warn!(%error, "transferring leadership failed, remaining the leader");
        }
    }
}

/// True if no other node gave a sign of life here since the last look, though other managers answer.
fn is_unreached(manager: &ManagerContext) -> bool {
    let is_reached = manager.reported.is_reached(CHECK_INTERVAL + rpc::SILENCE);
    !is_reached && !manager.store.successors().is_empty()
}

fn condition(manager: &ManagerContext, unreached: Duration) -> Condition {
    let trouble = manager.store.unanswered_commits();
    let standing = manager.store.status().borrow().clone();
    Condition {
        unanswered: trouble.map_or(0, |trouble| trouble.commits),
        trouble: trouble.map_or(Duration::ZERO, |trouble| trouble.since.elapsed()),
        alone: is(manager, &manager.me, NodeState::Down),
        unreached,
        successor: has_successor(manager, &standing),
        gave_up: manager.gave_up.borrow().map(|at| at.elapsed()),
    }
}

fn has_successor(manager: &ManagerContext, standing: &RaftStatus) -> bool {
    // Without an electable successor, a transfer would fail, and not be retried for `PAUSE`.
    let successors = manager.store.successors();
    standing.members.iter().any(|member| {
        let can_lead = member.voter && successors.contains(&member.node);
        can_lead && is(manager, &member.node, NodeState::Ready)
    })
}

fn is(manager: &ManagerContext, node: &model::NodeId, state: NodeState) -> bool {
    let reports = manager.reported.reports();
    reports
        .nodes
        .get(node)
        .is_some_and(|report| report.state == state)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_gives_up_only_for_somebody_and_not_again_and_again() {
        let well = Condition {
            successor: true,
            ..Condition::default()
        };
        let stuck = Condition {
            unanswered: COMMITS,
            trouble: TROUBLE_TIMEOUT,
            ..well
        };
        let alone = Condition { alone: true, ..well };
        let since = |condition, time| Condition {
            gave_up: Some(time),
            ..condition
        };
        for (condition, gives_up) in [
            (well, false),
            (stuck, true),
            (alone, true),
            // A busy moment.
            (
                Condition {
                    trouble: TROUBLE_TIMEOUT / 2,
                    ..stuck
                },
                false,
            ),
            (
                Condition {
                    unanswered: 1,
                    ..stuck
                },
                false,
            ),
            // Nobody would take it.
            (
                Condition {
                    successor: false,
                    ..stuck
                },
                false,
            ),
            (
                Condition {
                    successor: false,
                    ..alone
                },
                false,
            ),
            (since(stuck, PAUSE / 2), false),
            (since(alone, PAUSE), true),
        ] {
            assert_eq!(decide(condition).is_some(), gives_up, "{condition:?}");
        }
    }

    /// Other managers answer it, and all nodes but its own seem to be gone.
    #[test]
    fn a_leader_that_lets_nobody_in_gives_up_before_the_others_count_as_down() {
        let after = |seconds| {
            let condition = Condition {
                unreached: Duration::from_secs(seconds),
                ..Condition::default()
            };
            decide(condition).is_some()
        };
        assert!(!after(4), "it has just been elected");
        assert!(after(10));
    }
}
