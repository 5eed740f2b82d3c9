//! The leader and the quorum's members, as this manager knows them.

use crate::leader_contact::LeaderContact;
use crate::link::LastContacts;
use crate::standby::STANDBY_IDS;
use crate::types::{Metrics, Raft, is_majority};
use model::NodeId;
use openraft::rt::WatchReceiver as _;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::watch;

/// Entries that a follower lacks at most to have all of them in a moment.
pub(crate) const CATCH_UP: u64 = 128;
/// A peer that has not answered for so long is out of reach.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(3);
/// Silence is looked for so often.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The leader and the quorum's members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RaftStatus {
    /// The leader, if it is known.
    pub leader: Option<NodeId>,
    /// True if this manager leads, and its view holds all that was ever acknowledged: who leads decides by what it sees.
    pub is_leader: bool,
    /// Raft's term.
    pub term: u64,
    /// All managers, by number.
    pub members: Vec<MemberInfo>,
    /// Members that only keep a copy: see [`STANDBY_IDS`].
    pub standbys: Vec<MemberInfo>,
    /// False if this manager knows that no majority is there.
    pub quorum: bool,
}

/// A manager.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberInfo {
    /// Its number in Raft.
    pub id: u64,
    /// Its node.
    pub node: NodeId,
    /// The address at which it is reached.
    pub address: String,
    /// True if its vote counts, whichever managers are left. It does not while it only follows, nor while the change that gives or takes its
    /// vote is under way: until that is complete, the quorum needs more than half of the managers before and after it.
    pub voter: bool,
    /// True if the leader can reach it; others take all to be.
    pub reachable: bool,
    /// False if it lacks many of the newest entries, as the leader sees it; others take all to have them. While it gets a snapshot, it accepts
    /// no commits.
    pub caught_up: bool,
}

/// Keeps the standing up to date until Raft ends. `replaced`: true while the others hear nothing from this manager, and elect another leader. If
/// its card hangs, openraft does not know of that here, and nodes that stay with this manager would be down for the next leader.
pub(crate) async fn follow(
    raft: Raft,
    last_contacts: LastContacts,
    leader_contact: LeaderContact,
    replaced: Arc<AtomicBool>,
    status: watch::Sender<RaftStatus>,
) {
    let mut metrics = raft.metrics();
    let mut caught_up_at = None;
    loop {
        status.send_if_modified(|known| {
            let mut metrics = metrics.borrow_and_update().clone();
            if replaced.load(Relaxed) {
                metrics.current_leader = None;
            }
            let now = read(&metrics, &last_contacts, &known.members, &mut caught_up_at);
            if known.leader.is_some() && now.leader.is_none() {
                leader_contact.note_loss();
            }
            let news = *known != now;
            *known = now;
            news
        });
        let leads_others =
            caught_up_at.is_some() && metrics.borrow_watched().membership_config.nodes().count() > 1;
        tokio::select! {
            changed = metrics.changed() => if changed.is_err() { break },
            () = tokio::time::sleep(CHECK_INTERVAL), if leads_others => {}
        }
        if metrics.borrow_watched().running_state.is_err() {
            break;
        }
    }
    status.send_modify(|status| {
        status.is_leader = false;
        status.leader = None;
        status.quorum = false;
    });
}

/// In which term this manager was elected, and the last entry that its log held then.
type CaughtUpAt = Option<(u64, Option<u64>)>;

/// True if an elected manager has applied what its log held when it was elected. Entries of leaders before it may have been
/// acknowledged, and are committed only with its own first one (Raft, 5.4.2).
fn caught_up(metrics: &Metrics, caught_up_at: &mut CaughtUpAt) -> bool {
    let (term, log) = (metrics.current_term, metrics.last_log_index);
    let (_, wanted) = *caught_up_at.insert(caught_up_at.filter(|(of, _)| *of == term).unwrap_or((term, log)));
    metrics.last_applied.map(|applied| applied.index) >= wanted
}

/// `before`: the members that were known before.
fn read(
    metrics: &Metrics,
    last_contacts: &LastContacts,
    before: &[MemberInfo],
    caught_up_at: &mut CaughtUpAt,
) -> RaftStatus {
    let membership = metrics.membership_config.membership();
    // Numbers of managers are never used again.
    last_contacts
        .lock()
        .retain(|id, _| membership.get_node(id).is_some());
    let elected = metrics.current_leader == Some(metrics.id) && metrics.state.is_leader();
    if !elected {
        *caught_up_at = None;
    }
    let is_leader = elected && caught_up(metrics, caught_up_at);
    let reachable = |id: u64| {
        let last_contacts = last_contacts.lock();
        !elected
            || id == metrics.id
            || last_contacts
                .get(&id)
                .is_some_and(|at| at.elapsed() < CONTACT_TIMEOUT)
    };
    // Two while a change of members is under way: each has to agree.
    let quorums = membership.get_joint_config();
    let committed = metrics.last_applied >= *metrics.membership_config.log_id();
    let votes = |id: u64| {
        let voted = || {
            before
                .iter()
                .find(|member| member.id == id)
                .is_none_or(|member| member.voter)
        };
        quorums.iter().all(|voters| voters.contains(&id)) && (committed || voted())
    };
    let (standbys, members): (Vec<MemberInfo>, Vec<MemberInfo>) = membership
        .nodes()
        .map(|(id, place)| MemberInfo {
            id: *id,
            node: place.node.clone(),
            address: place.address.clone(),
            voter: votes(*id),
            reachable: reachable(*id),
            caught_up: !elected || *id == metrics.id || has_newest(metrics, *id),
        })
        .partition(|member| STANDBY_IDS.contains(&member.id));
    let leader = metrics
        .current_leader
        .and_then(|id| members.iter().find(|member| member.id == id));
    let answering = members.iter().filter(|member| member.reachable);
    let there: BTreeSet<u64> = answering.map(|member| member.id).collect();
    RaftStatus {
        leader: leader.map(|leader| leader.node.clone()),
        is_leader,
        term: metrics.current_term,
        quorum: leader.is_some() && is_majority(membership, &there),
        members,
        standbys,
    }
}

/// True if another manager has the newest entries, or lacks a few at most. Only the leader knows it of any.
pub(crate) fn has_newest(metrics: &Metrics, id: u64) -> bool {
    let committed = metrics.last_applied.map_or(0, |last| last.index);
    let matching = metrics.replication.as_ref().and_then(|all| *all.get(&id)?);
    matching.is_some_and(|matching| matching.index + CATCH_UP >= committed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    /// Each manager that joins gets a new number: a cluster has had many of them after a year.
    #[test]
    fn managers_that_have_left_are_forgotten() {
        let last_contacts = LastContacts::default();
        last_contacts.lock().insert(7, Instant::now());
        let status = read(&Metrics::new_initial(1), &last_contacts, &[], &mut None);
        assert_eq!(status, RaftStatus::default());
        assert!(last_contacts.lock().is_empty());
    }
}
