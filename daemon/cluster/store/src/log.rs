//! The log, as Raft wants it: entries are on disk before they are acknowledged.
//!
//! A card may lose its last entries with its power all the same. openraft's feature `loosen-follower-log-revert` lets the leader send them again.
//! Raft promises nothing for such a card:
//!
//! - Entries that its manager had acknowledged are on one disk fewer than a majority, perhaps.
//! - With more than three managers, this can also happen to entries that are committed before it has caught up: openraft may count it for them
//!   (`VecProgress` is sorted by what each manager has, and is not sorted again when one has less). With up to three it counts right.
//!
//! An entry is lost by that only if all managers that have it fail before it reaches another one, and the leader sends it to all at the same
//! time. So there is no guard against it here. A card that was set back by more, from a copy, is found when its board starts, and gets the store
//! anew under another number (`manager::copied_card`).

use crate::disk::{Disk, DiskThread};
use crate::failure;
use crate::recent_entries::RecentEntries;
use crate::types::{Entry, LogId, StorageError, Types, Vote};
use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{ErrorSubject, ErrorVerb, OptionalSend, RaftLogReader, StorageIOError};
use parking_lot::Mutex;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

/// So many bytes of entries go to a follower at once.
const MAX_BATCH_BYTES: usize = 1 << 20;

/// The log. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Log {
    disk: DiskThread,
    /// This manager's number.
    me: u64,
    /// Written together with the next entry: not worth a write of its own.
    committed: Option<LogId>,
    recent: Arc<Mutex<RecentEntries>>,
}

impl Log {
    /// The log of the manager `me`.
    pub fn new(disk: DiskThread, me: u64) -> Self {
        Self {
            disk,
            me,
            committed: None,
            recent: Arc::default(),
        }
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        subject: ErrorSubject<u64>,
        verb: ErrorVerb,
        work: impl FnOnce(&Disk) -> failure::Result<T> + Send + 'static,
    ) -> Result<T, StorageError> {
        on_disk(&self.disk, subject, verb, work).await
    }
}

/// Does work on the disk, and tells Raft in its own words when that fails.
pub(crate) async fn on_disk<T: Send + 'static>(
    disk: &DiskThread,
    subject: ErrorSubject<u64>,
    verb: ErrorVerb,
    work: impl FnOnce(&Disk) -> failure::Result<T> + Send + 'static,
) -> Result<T, StorageError> {
    let done = disk.run(work).await;
    done.map_err(|error| StorageIOError::new(subject, verb, openraft::AnyError::error(error)).into())
}

impl RaftLogReader<Types> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let recent = match range {
            (Bound::Included(start), Bound::Excluded(end)) => self.recent.lock().get(start, end, usize::MAX),
            _ => None,
        };
        if let Some(entries) = recent {
            return Ok(entries);
        }
        self.on_disk(ErrorSubject::Logs, ErrorVerb::Read, move |disk| {
            disk.entries(range)
        })
        .await
    }

    /// For followers: as many as fit a message, at least one. So what lies behind a follower is never in memory at once.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, StorageError> {
        let recent = self.recent.lock().get(start, end, MAX_BATCH_BYTES);
        if let Some(entries) = recent {
            return Ok(entries);
        }
        self.on_disk(ErrorSubject::Logs, ErrorVerb::Read, move |disk| {
            disk.some_entries(start..end, MAX_BATCH_BYTES)
        })
        .await
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        let read = |disk: &Disk| Ok((disk.purged()?, disk.last()?));
        let (purged, last) = self.on_disk(ErrorSubject::Logs, ErrorVerb::Read, read).await?;
        let last = last.map(|entry| entry.log_id).or(purged);
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        let vote = *vote;
        self.on_disk(ErrorSubject::Vote, ErrorVerb::Write, move |disk| {
            disk.set_vote(&vote)
        })
        .await
    }

    /// The vote from before a restart. Who led then has to be elected again: openraft would let it lead on in the same term. If its card was set
    /// back meanwhile, the others would take its new entries for those that they have under the same numbers.
    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        let read = self.on_disk(ErrorSubject::Vote, ErrorVerb::Read, |disk| disk.vote());
        let mut vote = read.await?;
        if let Some(vote) = &mut vote
            && vote.leader_id.node_id == self.me
        {
            vote.committed = false;
        }
        Ok(vote)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        self.committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        self.on_disk(ErrorSubject::Logs, ErrorVerb::Read, |disk| disk.committed())
            .await
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<Types>) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let committed = self.committed;
        let written = self.on_disk(ErrorSubject::Logs, ErrorVerb::Write, move |disk| {
            let sizes = disk.append(&entries, committed.as_ref())?;
            Ok(entries.into_iter().zip(sizes))
        });
        let written = written.await?;
        self.recent.lock().append(written);
        callback.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.recent.lock().truncate(log_id.index);
        self.on_disk(ErrorSubject::Log(log_id), ErrorVerb::Delete, move |disk| {
            disk.truncate(log_id.index)
        })
        .await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.recent.lock().purge(log_id.index);
        self.on_disk(ErrorSubject::Log(log_id), ErrorVerb::Delete, move |disk| {
            disk.purge(&log_id)
        })
        .await
    }
}
