//! The log, as Raft wants it: entries are on disk before they are acknowledged.
//!
//! A card may lose its last entries with its power all the same. openraft's setting `allow_log_reversion` lets the leader send them again.
//! Raft promises nothing for such a card: entries that its manager had acknowledged are on one disk fewer than a majority, perhaps.
//!
//! An entry is lost by that only if all managers that have it fail before it reaches another one, and the leader sends it to all at the same
//! time. So there is no guard against it here. A card that was set back by more, from a copy, is found when its board starts, and gets the store
//! anew under another number (`manager::copied_card`).

use crate::disk::{Disk, DiskThread};
use crate::failure;
use crate::recent_entries::RecentEntries;
use crate::types::{Entry, LogId, Types, Vote};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{LogIdOptionExt as _, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use std::fmt::Debug;
use std::io;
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
}

/// Does work on the disk, with the type of error that Raft expects.
pub(crate) async fn on_disk<T: Send + 'static>(
    disk: &DiskThread,
    work: impl FnOnce(&Disk) -> failure::Result<T> + Send + 'static,
) -> io::Result<T> {
    disk.run(work).await.map_err(io::Error::other)
}

impl RaftLogReader<Types> for Log {
    /// The vote from before a restart. A former leader has to be elected again, when `elections` finds it due. openraft would stand at
    /// once, although the others may have a new leader; with that turned off, its metrics would still show the vote of a leader.
    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let mut vote = on_disk(&self.disk, Disk::vote).await?;
        if let Some(vote) = &mut vote
            && vote.leader_id.node_id == self.me
        {
            vote.committed = false;
        }
        Ok(vote)
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let recent = match range {
            (Bound::Included(start), Bound::Excluded(end)) => self.recent.lock().get(start, end, usize::MAX),
            _ => None,
        };
        if let Some(entries) = recent {
            return Ok(entries);
        }
        on_disk(&self.disk, move |disk| disk.entries(range)).await
    }

    /// For followers: as many as fit a message, at least one. So what lies behind a follower is never in memory at once.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let recent = self.recent.lock().get(start, end, MAX_BATCH_BYTES);
        if let Some(entries) = recent {
            return Ok(entries);
        }
        on_disk(&self.disk, move |disk| {
            disk.some_entries(start..end, MAX_BATCH_BYTES)
        })
        .await
    }
}

impl RaftLogStorage<Types> for Log {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let read = |disk: &Disk| Ok((disk.purged()?, disk.last()?));
        let (purged, last) = on_disk(&self.disk, read).await?;
        let last = last.map(|entry| entry.log_id).or(purged);
        Ok(LogState {
            last_purged_log_id: purged,
            last_log_id: last,
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let vote = *vote;
        on_disk(&self.disk, move |disk| disk.set_vote(&vote)).await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.committed = committed;
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        on_disk(&self.disk, |disk| disk.committed()).await
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        let committed = self.committed;
        let written = on_disk(&self.disk, move |disk| {
            let sizes = disk.append(&entries, committed.as_ref())?;
            Ok(entries.into_iter().zip(sizes))
        });
        let written = written.await?;
        self.recent.lock().append(written);
        callback.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, kept: Option<LogId>) -> io::Result<()> {
        let first = kept.next_index();
        self.recent.lock().truncate(first);
        on_disk(&self.disk, move |disk| disk.truncate(first)).await
    }

    async fn purge(&mut self, log_id: LogId) -> io::Result<()> {
        self.recent.lock().purge(log_id.index);
        on_disk(&self.disk, move |disk| disk.purge(&log_id)).await
    }
}
