//! Log entries on disk, by index.

use super::{Disk, LOG};
use crate::codec::{self, JSON};
use crate::failure::{Failure, Result, failed};
use crate::seal;
use crate::types::{Entry, LogId, Vote};
use openraft::EntryPayload;
use redb::{ReadableDatabase as _, ReadableTable as _, WriteTransaction};
use std::ops::RangeBounds;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// The version byte of an entry on disk.
fn version(entry: &Entry) -> u8 {
    match &entry.payload {
        EntryPayload::Normal(request) => request.transaction().format() as u8,
        _ => JSON,
    }
}

impl Disk {
    /// The last entry in the log.
    pub fn last(&self) -> Result<Option<Entry>> {
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(LOG).map_err(failed)?;
        let last = table.last().map_err(failed)?;
        last.map(|(index, sealed)| self.opened(&index.value().to_be_bytes(), sealed.value()))
            .transpose()
    }

    /// Passes every entry to `each`, in order, so that a corrupt or missing entry is detected when the store is opened rather than when
    /// it is needed.
    pub fn read_entries(&self, mut each: impl FnMut(Entry)) -> Result<()> {
        // Earlier releases could leave this state after a power cut while receiving a snapshot.
        let held = self.held()?;
        if self.purged()? > held {
            return Err(Failure::Damaged(
                "log entries after the snapshot are missing".to_owned(),
            ));
        }
        let mut next = held.map_or(0, |held| held.index + 1);
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(LOG).map_err(failed)?;
        for found in table.iter().map_err(failed)? {
            let (index, sealed) = found.map_err(failed)?;
            let entry = self.opened(&index.value().to_be_bytes(), sealed.value())?;
            if index.value() > next {
                return Err(Failure::Damaged(format!("log entry {next} is missing")));
            }
            next = next.max(index.value() + 1);
            self.log_bytes.fetch_add(sealed.value().len() as u64, Relaxed);
            each(entry);
        }
        Ok(())
    }

    /// The size of the entries read or written. Reset to 0 by the code that compacts the log.
    pub fn log_bytes(&self) -> Arc<AtomicU64> {
        self.log_bytes.clone()
    }

    /// Entries in a range, by index.
    pub fn entries(&self, range: impl RangeBounds<u64>) -> Result<Vec<Entry>> {
        self.some_entries(range, usize::MAX)
    }

    /// The first entries of a range, by index: at least one, and no more once they are larger than `most` bytes.
    pub fn some_entries(&self, range: impl RangeBounds<u64>, most: usize) -> Result<Vec<Entry>> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(LOG).map_err(failed)?;
        let (mut entries, mut size) = (Vec::new(), 0);
        for found in table.range::<u64>(range).map_err(failed)? {
            let (index, sealed) = found.map_err(failed)?;
            size += sealed.value().len();
            if size > most && !entries.is_empty() {
                break;
            }
            entries.push(self.opened(&index.value().to_be_bytes(), sealed.value())?);
        }
        Ok(entries)
    }

    /// Durably appends entries, with the commit index before them. Returns their sizes on disk.
    pub fn append(&self, entries: &[Entry], committed: Option<&LogId>) -> Result<Vec<usize>> {
        let committed = committed
            .map(|committed| self.sealed(b"committed", committed))
            .transpose()?;
        self.append_with(entries, committed.map(|sealed| ("committed", sealed)))
    }

    /// Atomically appends entries and saves the vote.
    pub fn append_voting(&self, entries: &[Entry], vote: &Vote) -> Result<()> {
        let vote = self.sealed(b"vote", vote)?;
        self.append_with(entries, Some(("vote", vote))).map(drop)
    }

    fn append_with(&self, entries: &[Entry], fact: Option<(&str, Vec<u8>)>) -> Result<Vec<usize>> {
        let mut sizes = Vec::with_capacity(entries.len());
        let transaction = self.database.begin_write().map_err(failed)?;
        {
            let mut table = transaction.open_table(LOG).map_err(failed)?;
            for entry in entries {
                let index = entry.log_id.index;
                let encoded = codec::encode_as(version(entry), entry).map_err(Failure::Damaged)?;
                let sealed = seal::seal(&*self.seal, &index.to_be_bytes(), &encoded)?;
                table.insert(index, sealed.as_slice()).map_err(failed)?;
                self.log_bytes.fetch_add(sealed.len() as u64, Relaxed);
                sizes.push(sealed.len());
            }
            if let Some((name, sealed)) = fact {
                super::put_fact(&transaction, name, &sealed)?;
            }
        }
        transaction.commit().map_err(failed)?;
        Ok(sizes)
    }

    /// Removes entries from `index` on: another leader has written others in their place.
    pub fn truncate(&self, index: u64) -> Result<()> {
        let transaction = self.database.begin_write().map_err(failed)?;
        transaction
            .open_table(LOG)
            .map_err(failed)?
            .retain_in(index.., |_, _| false)
            .map_err(failed)?;
        transaction.commit().map_err(failed)
    }

    /// Removes entries up to and including `last`, if the snapshot covers them. openraft also requests this while it is still
    /// installing a leader's snapshot: a power cut would then lose both the snapshot and the entries.
    pub fn purge(&self, last: &LogId) -> Result<()> {
        if self.held()? < Some(*last) {
            return Ok(());
        }
        let transaction = self.database.begin_write().map_err(failed)?;
        self.purge_in(&transaction, last)?;
        transaction.commit().map_err(failed)
    }

    /// Removes entries up to and including `last`, within a transaction.
    pub(super) fn purge_in(&self, transaction: &WriteTransaction, last: &LogId) -> Result<()> {
        let sealed = self.sealed(b"purged", last)?;
        transaction
            .open_table(LOG)
            .map_err(failed)?
            .retain_in(..=last.index, |_, _| false)
            .map_err(failed)?;
        super::put_fact(transaction, "purged", &sealed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Request;
    use crate::snapshot;
    use crate::tests::TestSeal;
    use crate::types::SnapshotMeta;
    use openraft::CommittedLeaderId;
    use state::{Transaction, View};
    use std::io::Read as _;

    #[test]
    fn entries_stay_until_a_snapshot_holds_what_they_did() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|| true)).unwrap();
        let id = |index| LogId::new(CommittedLeaderId::new(1, 1), index);
        let entries = [1, 2, 3].map(|index| Entry {
            log_id: id(index),
            payload: EntryPayload::Blank,
        });
        disk.append(&entries, None).unwrap();
        let left = || disk.entries(..).unwrap().len();
        disk.purge(&id(2)).unwrap();
        assert_eq!((left(), disk.purged().unwrap()), (3, None));

        let meta = SnapshotMeta {
            last_log_id: Some(id(2)),
            ..SnapshotMeta::default()
        };
        let draft = snapshot::write(&disk.files, &View::default().advanced(2)).unwrap();
        disk.set_snapshot(&meta, draft).unwrap();
        disk.purge(&id(2)).unwrap();
        assert_eq!((left(), disk.purged().unwrap()), (1, Some(id(2))));
        disk.read_entries(drop).unwrap();

        disk.set_fact("purged", &id(3)).unwrap();
        assert_eq!(
            disk.read_entries(drop),
            Err(Failure::Damaged(
                "log entries after the snapshot are missing".to_owned()
            ))
        );
    }

    /// openraft would not start over it, nor say why.
    #[test]
    fn a_log_with_a_gap_is_damaged() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|| true)).unwrap();
        let append = |index| {
            let entry = Entry {
                log_id: LogId::new(CommittedLeaderId::new(1, 1), index),
                payload: EntryPayload::Blank,
            };
            disk.append(&[entry], None).unwrap();
        };
        append(0);
        append(1);
        disk.read_entries(drop).unwrap();
        append(3);
        let missing = Failure::Damaged("log entry 2 is missing".to_owned());
        assert_eq!(disk.read_entries(drop), Err(missing));
    }

    /// The release before reads entries and snapshots whose first byte is 1. With another it says that a later release is needed.
    #[test]
    fn the_release_before_refuses_a_store_with_replicated_volumes() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|| true)).unwrap();
        let mut with_volume = Transaction::new();
        with_volume.create(model::ReplicatedVolume::default());
        for (index, transaction, version) in [(1, Transaction::new(), 1), (2, with_volume, 3)] {
            let entry = Entry {
                log_id: LogId::new(CommittedLeaderId::new(1, 1), index),
                payload: EntryPayload::Normal(Request::new(transaction.clone()).unwrap()),
            };
            disk.append(std::slice::from_ref(&entry), None).unwrap();
            assert_eq!(disk.last().unwrap(), Some(entry));
            let read = disk.database.begin_read().unwrap();
            let table = read.open_table(LOG).unwrap();
            let sealed = table.get(index).unwrap().unwrap();
            let bytes = seal::open(&TestSeal, &index.to_be_bytes(), sealed.value()).unwrap();
            assert_eq!(bytes[0], version);

            let view = View::default().apply(1, &transaction).unwrap();
            let draft = snapshot::write(&disk.files, &view).unwrap();
            let mut first = [0];
            draft.data.reader().read_exact(&mut first).unwrap();
            assert_eq!(first, [version]);
            assert_eq!(
                snapshot::read(draft.data.reader(), &View::default()).unwrap(),
                view
            );
        }
    }
}
