//! Committing transactions, and reading all that was committed.

use crate::error::{CommitError, Unavailable};
use crate::request::Request;
use crate::runtime::answer_timeout;
use crate::store::{Store, UnansweredCommits};
use crate::types::ManagerNode;
use model::Version;
use openraft::errors::{ClientWriteError, LinearizableReadError, RaftError};
use openraft::raft::linearizable_read::LinearizerOption;
use openraft::rt::WatchReceiver as _;
use state::{MAX_TRANSACTION, Transaction, View};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A transaction that took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The version that every object it wrote has now.
    pub version: Version,
}

/// A transaction that Raft has. If nobody waits for the answer any more, as its client has gone, it counts as unanswered: it may take effect all the
/// same.
struct PendingCommit<'a> {
    store: &'a Store,
    written: Instant,
    is_answered: bool,
}

impl Drop for PendingCommit<'_> {
    fn drop(&mut self) {
        self.store.note(self.is_answered.then_some(self.written));
    }
}

impl Store {
    /// Founds a cluster of this manager alone, and commits its first transaction.
    ///
    /// # Errors
    /// [`CommitError`]
    pub async fn initialize(&self, first: Transaction) -> Result<Committed, CommitError> {
        let members = BTreeMap::from([(self.me.id, self.me.place())]);
        let founded = self.raft.initialize(members).await;
        if let Err(RaftError::Fatal(_)) = founded {
            return Err(CommitError::Stopped);
        }
        let mut status = self.status.clone();
        let leading = status.wait_for(|status| status.is_leader);
        match tokio::time::timeout(self.timing.commit_timeout, leading).await {
            Ok(Ok(_)) => {}
            Ok(Err(_)) => return Err(CommitError::Stopped),
            Err(_) => return Err(CommitError::NoQuorum),
        }
        self.commit(first).await
    }

    /// A view that holds all that was acknowledged before the call. Only the leader has one.
    ///
    /// # Errors
    /// [`Unavailable`]
    pub async fn read(&self) -> Result<View, Unavailable> {
        if !self.wait_for_transfer().await {
            return Err(Unavailable::NoQuorum);
        }
        // No earlier heartbeat counts: openraft's lease never ends.
        let fresh =
            LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(self.timing.commit_timeout);
        let asking = async {
            let linearizer = self.raft.get_read_linearizer(fresh).await?;
            Ok(linearizer.await_ready(&self.raft).await?)
        };
        let reading = tokio::time::timeout(self.timing.commit_timeout, asking).await;
        match reading.map_err(|_| Unavailable::NoQuorum)? {
            Ok(_) => Ok(self.view()),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
                Err(Unavailable::NotLeader {
                    leader: forward.leader_node.map(|place| place.node),
                })
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => Err(Unavailable::NoQuorum),
            Err(RaftError::Fatal(_)) => Err(Unavailable::Stopped),
        }
    }

    /// Commits a transaction: it takes effect whole or not at all, and once this returns `Ok` it is never lost.
    ///
    /// # Errors
    /// [`CommitError`]; after [`CommitError::NoQuorum`] it may or may not take effect later.
    pub async fn commit(&self, transaction: Transaction) -> Result<Committed, CommitError> {
        let Ok(request) = Request::new(transaction) else {
            return Err(CommitError::TooLarge(usize::MAX));
        };
        let size = request.size();
        if size > MAX_TRANSACTION {
            return Err(CommitError::TooLarge(size));
        }
        let term = self.status.borrow().term;
        if !self.wait_for_earlier_entries().await {
            self.note(None);
            return Err(CommitError::NoQuorum);
        }
        let Some(turn) = self.turns.take(size).await else {
            return Err(CommitError::NoQuorum);
        };
        if !self.wait_for_transfer().await {
            return Err(CommitError::NoQuorum);
        }
        if self.status.borrow().term != term {
            // Others have led meanwhile. What was decided before them may be done already, and undone.
            return Err(CommitError::NotLeader { leader: None });
        }
        let mut pending = PendingCommit {
            store: self,
            written: Instant::now(),
            is_answered: false,
        };
        let writing = tokio::time::timeout(
            self.timing.commit_timeout.max(answer_timeout(size)),
            self.raft.client_write(request),
        )
        .await;
        pending.is_answered = writing.is_ok();
        drop((pending, turn));
        if let Ok(Ok(answer)) = &writing {
            self.wait_for_standbys(answer.data.index).await;
        }
        match writing.map_err(|_| CommitError::NoQuorum)? {
            Ok(answer) => match answer.data.outcome {
                Ok(()) => Ok(Committed {
                    version: Version {
                        index: answer.data.index,
                    },
                }),
                Err(conflict) => Err(CommitError::Conflict(conflict)),
            },
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward))) => {
                Err(CommitError::NotLeader {
                    leader: forward.leader_node.map(|place: ManagerNode| place.node),
                })
            }
            // Another leader may have committed the entry.
            Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_))) => Err(CommitError::NoQuorum),
            Err(
                RaftError::APIError(
                    ClientWriteError::ChangeMembershipError(_) | ClientWriteError::PreconditionFailed(_),
                )
                | RaftError::Fatal(_),
            ) => Err(CommitError::Stopped),
        }
    }

    /// Commits of late that no majority answered; none since one went through.
    pub fn unanswered_commits(&self) -> Option<UnansweredCommits> {
        let term = self.status.borrow().term;
        let unanswered_commits = *self.unanswered_commits.lock();
        unanswered_commits.filter(|unanswered| unanswered.term == term)
    }

    /// Notes when a commit that a majority answered was written, or that one went unanswered.
    fn note(&self, answered: Option<Instant>) {
        let (term, now) = (self.status.borrow().term, Instant::now());
        let mut unanswered_commits = self.unanswered_commits.lock();
        let before = unanswered_commits.take().filter(|before| before.term == term);
        *unanswered_commits = match answered {
            // Only an entry that was written after another one says that this one, too, has its majority.
            Some(written) => before.filter(|before| written < before.last),
            None => Some(UnansweredCommits {
                since: before.map_or(now, |before| before.since),
                last: now,
                commits: before.map_or(0, |before| before.commits) + 1,
                term,
            }),
        };
    }

    /// After a commit that went unanswered, waits until that is in the view, or never will be. Whoever decides on a view without it does
    /// the same again.
    ///
    /// # Errors
    /// [`CommitError`]
    pub async fn settle(&self) -> Result<(), CommitError> {
        match self.unanswered_commits() {
            // An entry is applied after all that were written before it.
            Some(_) => self.commit(Transaction::new()).await.map(drop),
            None => Ok(()),
        }
    }

    /// After a commit that went unanswered, waits until a majority has all that this manager wrote down. False if that takes too long.
    ///
    /// openraft writes an entry to the card before it knows whether anybody else takes it. A leader whose others are off for a weekend would
    /// fill its card with tries of one and the same transaction.
    async fn wait_for_earlier_entries(&self) -> bool {
        if self.unanswered_commits().is_none() {
            return true;
        }
        let mut metrics = self.raft.metrics();
        let written = metrics.borrow_watched().last_log_index;
        let taken = metrics.wait_until(|metrics| {
            let applied = metrics.last_applied.map(|last| last.index);
            applied >= written || !metrics.state.is_leader() || metrics.running_state.is_err()
        });
        tokio::time::timeout(self.timing.commit_timeout, taken)
            .await
            .is_ok()
    }

    /// Waits while leadership is being handed over: whoever hears from this manager elects no other. False if that takes too long.
    async fn wait_for_transfer(&self) -> bool {
        let mut transferring = self.transferring.subscribe();
        let over = transferring.wait_for(|transferring| !transferring);
        tokio::time::timeout(self.timing.commit_timeout, over)
            .await
            .is_ok()
    }
}
