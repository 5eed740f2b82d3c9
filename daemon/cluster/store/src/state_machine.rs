//! The Raft state machine: applies entries in order and publishes the latest view to watchers.

use crate::disk::{Disk, DiskThread};
use crate::failure;
use crate::log::on_disk;
use crate::removed::Removed;
use crate::snapshot::{self, SnapshotData};
use crate::types::{
    Applied, Entry, LogId, RaftSnapshotMeta, Snapshot, SnapshotMeta, StoredMembership, Types,
};
use bytes::Bytes;
use futures::{Stream, TryStreamExt as _};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use state::View;
use std::io;
use tokio::sync::watch;

/// The state after applying all entries up to an index. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct AppliedState {
    last: Option<LogId>,
    membership: StoredMembership,
    view: View,
}

impl AppliedState {
    /// As a snapshot has it; empty without one. Blocks.
    pub fn of(snapshot: Option<(SnapshotMeta, SnapshotData)>) -> failure::Result<Self> {
        match snapshot {
            Some((meta, data)) => Ok(Self::new(meta, snapshot::read(data.reader(), &View::default())?)),
            None => Ok(Self::default()),
        }
    }

    fn new(meta: SnapshotMeta, view: View) -> Self {
        Self {
            last: meta.last_log_id,
            membership: meta.last_membership,
            view,
        }
    }

    /// Applies the next log entry on disk, unless the snapshot covers it or it may be uncommitted.
    pub fn replay(&mut self, entry: Entry, committed: Option<LogId>) {
        let id = Some(entry.log_id);
        if id > self.last && id <= committed {
            self.apply(entry);
        }
    }

    fn apply(&mut self, entry: Entry) -> Applied {
        let index = entry.log_id.index;
        let mut outcome = Ok(());
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(entry.log_id), membership);
            }
            EntryPayload::Normal(request) => match self.view.apply(index, request.transaction()) {
                Ok(next) => self.view = next,
                Err(conflict) => outcome = Err(conflict),
            },
        }
        if self.view.index() != index {
            self.view = self.view.advanced(index);
        }
        self.last = Some(entry.log_id);
        Applied { index, outcome }
    }
}

/// The state machine. It is in memory; the disk has the last snapshot and the entries after it.
pub(crate) struct StateMachine {
    disk: DiskThread,
    state: AppliedState,
    removed: Removed,
    views: watch::Sender<View>,
}

/// Builds a snapshot of one moment.
pub(crate) struct Builder {
    disk: DiskThread,
    state: AppliedState,
}

impl StateMachine {
    /// Goes on from `state`.
    pub fn new(disk: DiskThread, state: AppliedState, removed: Removed, views: watch::Sender<View>) -> Self {
        views.send_replace(state.view.clone());
        Self {
            disk,
            state,
            removed,
            views,
        }
    }

    fn apply_one(&mut self, entry: Entry) -> Applied {
        let request = match &entry.payload {
            EntryPayload::Normal(request) => Some(request.clone()),
            _ => None,
        };
        let applied = self.state.apply(entry);
        if let Some(request) = request.filter(|_| applied.outcome.is_ok()) {
            self.removed.note_all(request.transaction());
        }
        applied
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.state.last, self.state.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        let mut answers = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let applied = self.apply_one(entry);
            answers.extend(responder.map(|responder| (responder, applied)));
        }

        // A client that has its answer must find its transaction in the view.
        self.views.send_replace(self.state.view.clone());
        for (responder, applied) in answers {
            responder.send(applied);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            disk: self.disk.clone(),
            state: self.state.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &RaftSnapshotMeta, snapshot: SnapshotData) -> io::Result<()> {
        let SnapshotData::Received(draft) = snapshot else {
            return Err(io::Error::other(
                "only a snapshot received from another manager can be installed",
            ));
        };
        let before = self.state.view.clone();
        let reading = self.disk.run_off_thread(move |_| {
            let view = snapshot::read(draft.data.reader(), &before)?;
            Ok((view, draft))
        });
        let (view, draft) = reading
            .await
            .inspect_err(|error| self.disk.note(error))
            .map_err(io::Error::other)?;

        let stored = SnapshotMeta::from(meta.clone());
        on_disk(&self.disk, move |disk| disk.install_snapshot(&stored, draft)).await?;

        // The entries that removed something since are not applied here.
        self.removed.note_difference(&self.state.view, &view);
        self.state = AppliedState::new(meta.clone().into(), view);
        self.views.send_replace(self.state.view.clone());
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let found = on_disk(&self.disk, Disk::snapshot).await?;
        Ok(found.map(|(meta, snapshot)| Snapshot {
            meta: meta.into(),
            snapshot,
        }))
    }
}

impl RaftSnapshotBuilder<Types> for Builder {
    type SnapshotData = SnapshotData;

    /// Any error here would stop openraft, but the store can continue without a new snapshot: a full card still has room for entries
    /// for a long time. So a write failure returns an empty snapshot, which makes openraft keep its current one.
    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let meta = RaftSnapshotMeta {
            last_log_id: self.state.last,
            last_membership: self.state.membership.clone(),
        };
        let view = self.state.view.clone();
        let writing = self
            .disk
            .run_off_thread(move |files| snapshot::write(files, &view));
        // openraft looks at the meta alone. For a follower it asks for the bytes again (`get_current_snapshot`).
        let without_bytes = |meta| Snapshot {
            meta,
            snapshot: SnapshotData::Value(Bytes::new()),
        };
        match writing.await {
            Ok(draft) => {
                let stored = SnapshotMeta::from(meta.clone());
                on_disk(&self.disk, move |disk| disk.set_snapshot(&stored, draft)).await?;
                Ok(without_bytes(meta))
            }
            Err(error) => {
                tracing::warn!(%error, "writing a snapshot of the store failed: the Raft log grows until a snapshot succeeds");
                Ok(without_bytes(RaftSnapshotMeta::default()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{TestSeal, create_service};
    use crate::types::log_id;
    use state::Key;
    use std::sync::Arc;

    #[test]
    fn a_store_begins_with_all_that_is_known_to_be_committed() {
        let id = |index| log_id(1, 1, index);
        let meta = SnapshotMeta {
            last_log_id: Some(id(2)),
            ..SnapshotMeta::default()
        };
        let mut state = AppliedState::new(meta, View::default().advanced(2));
        let applied = [1, 2, 3, 4].map(|index| {
            let entry = Entry {
                log_id: id(index),
                payload: EntryPayload::Blank,
            };
            state.replay(entry, Some(id(3)));
            state.view.index()
        });
        assert_eq!(applied, [2, 2, 3, 3]);
    }

    /// This manager may lead next, and get a late try to make one of them.
    #[tokio::test]
    async fn objects_that_a_snapshot_lacks_count_as_removed() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        let after = View::default().apply(1, &create_service("kept")).unwrap();
        let draft = snapshot::write(disk.files(), &after).unwrap();
        let before = AppliedState {
            view: after.apply(2, &create_service("gone")).unwrap(),
            ..AppliedState::default()
        };
        let (disk, removed) = (DiskThread::start(disk).unwrap(), Removed::default());
        let mut state_machine = StateMachine::new(disk, before, removed.clone(), watch::Sender::default());
        let (meta, received) = (RaftSnapshotMeta::default(), SnapshotData::Received(draft));
        let installed = state_machine.install_snapshot(&meta, received);
        installed.await.unwrap();
        let is_removed = |id: &str| removed.has(&Key::Service(id.into()));
        assert_eq!([is_removed("gone"), is_removed("kept")], [true, false]);
    }
}
