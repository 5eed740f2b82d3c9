//! The store's handle.

use crate::error::HandleError;
use crate::leader_contact::LeaderContact;
use crate::network;
use crate::options::Timing;
use crate::removed::Removed;
use crate::snapshot::Receiver;
use crate::status::{MemberInfo, RaftStatus};
use crate::transport::Verb;
use crate::turns::Turns;
use crate::types::{Member, Metrics, Raft, Types};
use bytes::Bytes;
use model::{DiskFault, NodeId};
use openraft::errors::Fatal;
use openraft::rt::WatchReceiver as _;
use parking_lot::Mutex;
use state::{Key, View};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// For a new leader to know all that was committed before it.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Commits that no majority answered, one after the other, while this manager led in one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnansweredCommits {
    /// The time at which the first of them was given up.
    pub since: Instant,
    /// The time at which the last of them was given up.
    pub(crate) last: Instant,
    /// Their number.
    pub commits: u32,
    /// Raft's term: what went unanswered in an earlier one says nothing of today's majority.
    pub(crate) term: u64,
}

/// The store. Cheap to clone; all clones are one store.
#[derive(Clone)]
pub struct Store {
    pub(crate) raft: Raft,
    pub(crate) metrics: watch::Receiver<Metrics>,
    pub(crate) me: Member,
    pub(crate) timing: Timing,
    pub(crate) views: watch::Receiver<View>,
    pub(crate) removed: Removed,
    pub(crate) status: watch::Receiver<RaftStatus>,
    pub(crate) failure: watch::Receiver<Option<DiskFault>>,
    pub(crate) hang: watch::Receiver<Option<DiskFault>>,
    pub(crate) snapshots: Receiver,
    pub(crate) leader_contact: LeaderContact,
    /// True while leadership is being handed over.
    pub(crate) transferring: Arc<watch::Sender<bool>>,
    pub(crate) turns: Arc<Turns>,
    pub(crate) unanswered_commits: Arc<Mutex<Option<UnansweredCommits>>>,
    /// The last entry that a standby did not take in time.
    pub(crate) missed_by_standby: Arc<AtomicU64>,
}

impl Store {
    /// This manager.
    pub fn me(&self) -> &Member {
        &self.me
    }

    /// The newest view that was applied here; others may be ahead.
    pub fn view(&self) -> View {
        self.views.borrow().clone()
    }

    /// Tells of every newer view.
    pub fn watch(&self) -> watch::Receiver<View> {
        self.views.clone()
    }

    /// True if such a service, network, secret or config was removed a moment ago: whoever still asks for it to be made is late.
    pub fn was_removed(&self, key: &Key) -> bool {
        self.removed.has(key)
    }

    /// From now on, an object with this key counts as removed, also if it was never made.
    pub fn note_removed(&self, key: Key) {
        self.removed.note(key);
    }

    /// Tells who leads and who is in the quorum.
    pub fn status(&self) -> watch::Receiver<RaftStatus> {
        self.status.clone()
    }

    /// The last entry of the log that was applied here; 0 if there is none.
    pub fn applied(&self) -> u64 {
        let applied = self.raft.metrics().borrow_watched().last_applied;
        applied.map_or(0, |id| id.index)
    }

    /// Returns once the disk has failed, or what is on it didn't fit together. Raft has ended here then, and nothing but closing and
    /// opening the store again, once the disk is well, brings it back. While the store works, and once it is closed, this never returns.
    pub async fn failed(&self) -> DiskFault {
        let disk = async {
            let mut failure = self.failure.clone();
            let first = failure.wait_for(Option::is_some).await;
            first.ok().and_then(|fault| fault.clone())
        };
        tokio::select! {
            // The disk's failure is why Raft ended.
            biased;
            Some(fault) = disk => fault,
            Some(why) = ended(self.metrics.clone()) => {
                tracing::error!(why, "the store has stopped working");
                DiskFault::Failing(why)
            }
            else => std::future::pending().await,
        }
    }

    /// Tells of a disk that hangs, for as long as it does: a write neither ends nor fails. The store stays open, and goes on once the disk answers.
    pub fn hang(&self) -> watch::Receiver<Option<DiskFault>> {
        self.hang.clone()
    }

    /// Handles a message from another manager.
    ///
    /// # Errors
    /// [`HandleError`]
    pub async fn handle(&self, verb: Verb, body: Bytes) -> Result<Bytes, HandleError> {
        network::handle(self, verb, body).await
    }

    /// Has this manager find out now whether its leader's daemon has ended, as a connection to the leader was closed.
    pub fn doubt_leader(&self) {
        self.leader_contact.doubt();
    }

    /// The leader. If there is none, but this manager was opened, led or followed a moment ago, others may be electing the next one: then
    /// this waits, until there has been no leader for the time of a failover.
    pub async fn wait_for_leader(&self) -> Option<NodeId> {
        let mut status = self.status.clone();
        let elected = status.wait_for(|status| status.leader.is_some());
        let until = self.leader_contact.leaderless_since() + self.timing.failover_timeout;
        let elected = tokio::time::timeout_at(until, elected).await;
        // A store that closes is led by nobody.
        elected.ok()?.ok()?.leader.clone()
    }

    /// The last leader that this manager has followed since its store was opened; none if that is no manager any more.
    pub fn last_followed(&self) -> Option<NodeId> {
        Some(self.member(self.leader_contact.heard().sender?)?.node)
    }

    /// The time of a leader's last message to this manager; without any, the time at which the store was opened.
    pub fn leader_heard_at(&self) -> tokio::time::Instant {
        self.leader_contact.heard().leader
    }

    /// The manager or standby with this Raft ID.
    pub(crate) fn member(&self, id: u64) -> Option<MemberInfo> {
        let status = self.status.borrow();
        let mut all = status.members.iter().chain(&status.standbys);
        all.find(|member| member.id == id).cloned()
    }

    /// True if a message is to be refused whose `sender` is no manager as far as this node knows.
    ///
    /// A store that has missed entries may have missed the sender's promotion, and only the sender may be left to repair it. So a manager
    /// refuses only while it leads a majority or follows another leader. Entries with an outdated vote pass: Raft rejects them, and its
    /// answer makes a deposed leader step down.
    pub fn refuses_former_manager(&self, sender: &NodeId, verb: Verb, body: &[u8]) -> bool {
        let leads = {
            let status = self.status.borrow();
            status.is_leader && status.quorum
        };
        let follows_another = self.leader_contact.heard().leader.elapsed() < self.timing.election.0
            && self.last_followed().is_some_and(|leader| leader != *sender);
        let vote = self.raft.metrics().borrow_watched().vote;
        (leads || follows_another) && !network::has_outdated_vote(verb, body, &vote)
    }

    /// If this manager was elected a moment ago, waits until it leads, or another one does: nobody else has answers meanwhile.
    pub async fn wait_until_caught_up(&self) {
        let mut status = self.status.clone();
        let me = Some(&self.me.node);
        let settled = status.wait_for(|status| status.is_leader || status.leader.as_ref() != me);
        let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, settled).await;
    }

    /// Returns once Raft's core has answered, or has ended: what never comes back hangs.
    pub async fn ping(&self) {
        let _ = self.raft.with_raft_state(|_| ()).await;
    }

    /// Ends Raft here; what is on disk stays.
    pub async fn close(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "closing the store failed");
        }
    }
}

/// Waits until Raft has ended, and says why; nothing if it was closed.
async fn ended(mut metrics: watch::Receiver<Metrics>) -> Option<String> {
    let last = metrics.wait_for(|metrics| metrics.running_state.is_err()).await;
    match last.as_ref().map(|metrics| &metrics.running_state) {
        Ok(Err(Fatal::Stopped)) => None,
        Ok(Err(error)) => Some(error.to_string()),
        // Raft's task has ended without reporting why: it panicked.
        Ok(Ok(())) | Err(_) => Some(Fatal::<Types>::Panicked.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_store_fails_however_raft_ends_unless_it_was_closed() {
        let initial = Metrics::new_initial(1);
        let (sender, metrics) = watch::channel(initial.clone());
        for (end, failed) in [(Fatal::Panicked, true), (Fatal::Stopped, false)] {
            sender.send_replace(Metrics {
                running_state: Err(end),
                ..initial.clone()
            });
            assert_eq!(ended(metrics.clone()).await.is_some(), failed);
        }
        sender.send_replace(initial);
        drop(sender);
        assert!(ended(metrics).await.is_some());
    }
}
