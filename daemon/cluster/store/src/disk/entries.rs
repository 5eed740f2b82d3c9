//! Log entries on disk, by index.

use super::journal::{COMMITTED, Journal, Values};
use super::{Disk, LOG, put_fact, put_values};
use crate::codec::{self, JSON};
use crate::failure::{Failure, Result, failed};
use crate::seal;
use crate::types::{Entry, LogId, Vote};
use openraft::EntryPayload;
use redb::{ReadableDatabase as _, ReadableTable as _, WriteTransaction};
use std::ops::{ControlFlow, RangeBounds};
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
        let stored = table.last().map_err(failed)?.map(|(index, _)| index.value());
        let newer = self.journal.lock().as_ref().and_then(|journal| {
            let mut entries = journal.values().range(..COMMITTED);
            entries.next_back().map(|(index, _)| *index)
        });
        newer
            .or(stored)
            .map_or(Ok(None), |index| Ok(self.entries(index..)?.pop()))
    }

    /// Passes the encoded entries of a range to `each` in order: those of the database, then those of the journal.
    fn visit(
        &self,
        range: impl RangeBounds<u64>,
        mut each: impl FnMut(&[u8]) -> Result<ControlFlow<()>>,
    ) -> Result<()> {
        let range = (range.start_bound().cloned(), range.end_bound().cloned());
        let mut pass = |index: u64, sealed: &[u8]| each(&self.opened(&index.to_be_bytes(), sealed)?);
        let journal = self.journal.lock();
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(LOG).map_err(failed)?;
        for found in table.range(range).map_err(failed)? {
            let (index, sealed) = found.map_err(failed)?;
            if pass(index.value(), sealed.value())?.is_break() {
                return Ok(());
            }
        }
        let newer = journal.iter().flat_map(Journal::values);
        for (index, sealed) in newer.filter(|(key, _)| **key != COMMITTED && range.contains(*key)) {
            if pass(*index, sealed)?.is_break() {
                break;
            }
        }
        Ok(())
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
        self.visit(.., |encoded| {
            let entry: Entry = codec::decode(encoded)?;
            if entry.log_id.index > next {
                return Err(Failure::Damaged(format!("log entry {next} is missing")));
            }
            next = next.max(entry.log_id.index + 1);
            self.log_bytes.fetch_add(encoded.len() as u64, Relaxed);
            each(entry);
            Ok(ControlFlow::Continue(()))
        })
    }

    /// The uncompressed size of the entries read or written. Reset to 0 by the code that compacts the log.
    pub fn log_bytes(&self) -> Arc<AtomicU64> {
        self.log_bytes.clone()
    }

    /// Entries in a range, by index.
    pub fn entries(&self, range: impl RangeBounds<u64>) -> Result<Vec<Entry>> {
        self.some_entries(range, usize::MAX)
    }

    /// The first entries of a range, by index: at least one, and no more once they are larger than `most` bytes.
    pub fn some_entries(&self, range: impl RangeBounds<u64>, most: usize) -> Result<Vec<Entry>> {
        let (mut entries, mut size) = (Vec::new(), 0);
        self.visit(range, |encoded| {
            size += encoded.len();
            if size > most && !entries.is_empty() {
                return Ok(ControlFlow::Break(()));
            }
            entries.push(codec::decode(encoded)?);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(entries)
    }

    /// Durably appends entries, with the commit index before them. Returns their uncompressed sizes.
    pub fn append(&self, entries: &[Entry], committed: Option<&LogId>) -> Result<Vec<usize>> {
        self.begin_journal();
        let (mut values, sizes) = self.sealed_entries(entries)?;
        // Earlier releases would miss the journal's entries. The packed commit index makes them refuse the store.
        let committed = committed
            .copied()
            .map_or_else(|| self.committed(), |id| Ok(Some(id)))?;
        if committed.is_some() || self.journal.lock().is_some() {
            let encoded = codec::encode(&committed).map_err(Failure::Damaged)?;
            values.insert(COMMITTED, self.packed(b"committed", encoded)?);
        }
        let is_written = match self.journal.lock().as_mut() {
            Some(journal) => journal.append(&mut values)?,
            None => false,
        };
        if !is_written {
            self.write(|transaction| put_values(transaction, &values))?;
        }
        Ok(sizes)
    }

    /// Atomically appends entries and saves the vote.
    pub fn append_voting(&self, entries: &[Entry], vote: &Vote) -> Result<()> {
        let (values, vote) = (self.sealed_entries(entries)?.0, self.sealed(b"vote", vote)?);
        self.write(|transaction| {
            put_values(transaction, &values)?;
            put_fact(transaction, "vote", &vote)
        })
    }

    /// Entries as they are stored, and their uncompressed sizes.
    fn sealed_entries(&self, entries: &[Entry]) -> Result<(Values, Vec<usize>)> {
        let (mut values, mut sizes) = (Values::new(), Vec::with_capacity(entries.len()));
        for entry in entries {
            let index = entry.log_id.index;
            let encoded = codec::encode_as(version(entry), entry).map_err(Failure::Damaged)?;
            self.log_bytes.fetch_add(encoded.len() as u64, Relaxed);
            sizes.push(encoded.len());
            values.insert(index, self.packed(&index.to_be_bytes(), encoded)?);
        }
        Ok((values, sizes))
    }

    /// Seals an encoding, compressed if the store's format allows that.
    fn packed(&self, aad: &[u8], mut encoded: Vec<u8>) -> Result<Vec<u8>> {
        if self.journal.lock().is_some() {
            encoded = codec::pack(&encoded).map_err(Failure::Damaged)?;
        }
        seal::seal(&*self.seal, aad, &encoded)
    }

    /// Removes entries from `index` on: another leader has written others in their place.
    pub fn truncate(&self, index: u64) -> Result<()> {
        self.write(|transaction| {
            let mut log = transaction.open_table(LOG).map_err(failed)?;
            log.retain_in(index.., |_, _| false).map_err(failed)
        })
    }

    /// Removes entries up to and including `last`, if the snapshot covers them: otherwise a power cut would lose them.
    pub fn purge(&self, last: &LogId) -> Result<()> {
        if self.held()? < Some(*last) {
            return Ok(());
        }
        self.write(|transaction| self.purge_in(transaction, last))
    }

    /// Removes entries up to and including `last`, within a transaction.
    pub(super) fn purge_in(&self, transaction: &WriteTransaction, last: &LogId) -> Result<()> {
        let sealed = self.sealed(b"purged", last)?;
        transaction
            .open_table(LOG)
            .map_err(failed)?
            .retain_in(..=last.index, |_, _| false)
            .map_err(failed)?;
        put_fact(transaction, "purged", &sealed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::Request;
    use crate::snapshot;
    use crate::tests::TestSeal;
    use crate::types::SnapshotMeta;
    use crate::types::log_id;
    use state::{Transaction, View};
    use std::io::Read as _;

    #[test]
    fn entries_stay_until_a_snapshot_holds_what_they_did() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        let id = |index| log_id(1, 1, index);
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
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        let append = |index| {
            let entry = Entry {
                log_id: log_id(1, 1, index),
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

    /// It reads the commit index when it opens a store, and would not see the journal's entries.
    #[test]
    fn the_release_before_refuses_a_store_with_a_journal() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        disk.append(&[], None).unwrap();
        let read = disk.database.begin_read().unwrap();
        let facts = read.open_table(crate::disk::FACTS).unwrap();
        let sealed = facts.get("committed").unwrap().unwrap();
        let bytes = seal::open(&TestSeal, b"committed", sealed.value()).unwrap();
        assert_eq!(codec::decode::<LogId>(&bytes), Err(codec::Unreadable::Newer(128)));
    }

    /// The release before reads entries and snapshots whose first byte is 1. With another it says that a later release is needed.
    #[test]
    fn the_release_before_refuses_a_store_with_replicated_volumes() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| false)).unwrap();
        let mut with_volume = Transaction::new();
        with_volume.create(model::ReplicatedVolume::default());
        for (index, transaction, version) in [(1, Transaction::new(), 1), (2, with_volume, 3)] {
            let entry = Entry {
                log_id: log_id(1, 1, index),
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
