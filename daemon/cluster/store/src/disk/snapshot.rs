//! The snapshot that the store begins with after a restart.
//!
//! | format | since commit | `snapshot.meta` | the snapshot's bytes |
//! |---|---|---|---|
//! | 1 | the first | openraft's meta | `snapshot.data`, one value: all of it is in memory to be read or written |
//! | 2 | 4f29bce | a [`Record`] | a file of their own, in pieces |
//!
//! Releases that know format 1 alone refuse the record by its version byte: without the snapshot, the store would look empty to them.

use super::{Disk, FACTS, SNAPSHOT_FILES};
use crate::codec::{self, SNAPSHOT_RECORD};
use crate::failure::{Failure, Result, failed};
use crate::seal;
use crate::snapshot::{Draft, SnapshotData};
use crate::types::{LogId, SnapshotMeta};
use redb::{ReadableDatabase as _, ReadableTable as _};
use serde::{Deserialize, Serialize};
use std::io::Read as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

const META: &str = "snapshot.meta";
const DATA: &str = "snapshot.data";

/// Names the snapshot's file.
#[derive(Serialize, Deserialize)]
struct Record {
    meta: SnapshotMeta,
    file: u64,
    size: u64,
}

/// The content of `snapshot.meta`.
enum Kept {
    Value(SnapshotMeta),
    File(Record),
}

impl Kept {
    fn meta(&self) -> &SnapshotMeta {
        match self {
            Self::Value(meta) => meta,
            Self::File(record) => &record.meta,
        }
    }

    fn file(&self) -> Option<u64> {
        match self {
            Self::Value(_) => None,
            Self::File(record) => Some(record.file),
        }
    }
}

impl Disk {
    fn kept(&self) -> Result<Option<Kept>> {
        let Some(bytes) = self.fact_bytes(META)? else {
            return Ok(None);
        };
        Ok(Some(match bytes.first() {
            Some(&SNAPSHOT_RECORD) => Kept::File(codec::decode_as(SNAPSHOT_RECORD, &bytes)?),
            _ => Kept::Value(codec::decode(&bytes)?),
        }))
    }

    /// The last entry whose effect the snapshot holds.
    pub(super) fn held(&self) -> Result<Option<LogId>> {
        Ok(self.kept()?.and_then(|kept| kept.meta().last_log_id))
    }

    /// The snapshot, if there is one.
    pub fn snapshot(&self) -> Result<Option<(SnapshotMeta, SnapshotData)>> {
        match self.kept()? {
            None => Ok(None),
            Some(Kept::File(Record { meta, file, size })) => {
                self.snapshot_bytes.store(size, Relaxed);
                Ok(Some((meta, SnapshotData::File(self.files.open(file, size)?))))
            }
            Some(Kept::Value(meta)) => {
                let transaction = self.database.begin_read().map_err(failed)?;
                let table = transaction.open_table(FACTS).map_err(failed)?;
                let Some(sealed) = table.get(DATA).map_err(failed)? else {
                    return Ok(None);
                };
                let data = seal::open(&*self.seal, meta.snapshot_id.as_bytes(), sealed.value())?;
                Ok(Some((meta, SnapshotData::Value(data.into()))))
            }
        }
    }

    /// Puts a snapshot in the place of the one before, unless that one is newer: a snapshot takes time to build, and the leader may
    /// have sent a later one meanwhile.
    pub fn set_snapshot(&self, meta: &SnapshotMeta, draft: Draft) -> Result<()> {
        self.replace_snapshot(meta, draft, None)
    }

    /// The same, and removes the log up to the snapshot's last entry: both or neither. An entry there that was never committed may be of a later
    /// term than the snapshot. After a power cut, openraft would take it for the log's end, and leave a gap behind it.
    pub fn install_snapshot(&self, meta: &SnapshotMeta, draft: Draft) -> Result<()> {
        self.replace_snapshot(meta, draft, meta.last_log_id.as_ref())
    }

    fn replace_snapshot(&self, meta: &SnapshotMeta, draft: Draft, purged: Option<&LogId>) -> Result<()> {
        let before = self.kept()?;
        if before
            .as_ref()
            .is_some_and(|before| before.meta().last_log_id > meta.last_log_id)
        {
            return Ok(());
        }
        let (in_a_file, size) = ((self.newest_format)(SNAPSHOT_FILES), draft.data.size);
        let (sealed_meta, data) = if in_a_file {
            let record = Record {
                meta: meta.clone(),
                file: draft.data.id,
                size,
            };
            let encoded = codec::encode_as(SNAPSHOT_RECORD, &record).map_err(Failure::Damaged)?;
            (seal::seal(&*self.seal, META.as_bytes(), &encoded)?, None)
        } else {
            let mut data = Vec::with_capacity(usize::try_from(size).unwrap_or_default());
            draft.data.reader().read_to_end(&mut data)?;
            let sealed = seal::seal(&*self.seal, meta.snapshot_id.as_bytes(), &data)?;
            (self.sealed(META.as_bytes(), meta)?, Some(sealed))
        };
        self.write(|transaction| {
            if let Some(last) = purged {
                self.purge_in(transaction, last)?;
            }
            let mut table = transaction.open_table(FACTS).map_err(failed)?;
            table.insert(META, sealed_meta.as_slice()).map_err(failed)?;
            match data {
                Some(data) => table.insert(DATA, data.as_slice()).map(drop),
                None => table.remove(DATA).map(drop),
            }
            .map_err(failed)?;
            if in_a_file {
                // Before the commit, which may be in the database even if it fails. A file that it does not name goes when the store is opened.
                draft.keep();
            }
            Ok(())
        })?;
        self.snapshot_bytes.store(size, Relaxed);
        if let Some(file) = before.and_then(|before| before.file()) {
            self.files.remove(file);
        }
        Ok(())
    }

    /// Bytes of the snapshot.
    pub fn snapshot_bytes(&self) -> Arc<AtomicU64> {
        self.snapshot_bytes.clone()
    }

    /// Removes snapshots that a power cut left before they were finished.
    pub(super) fn remove_abandoned_snapshots(&self) -> Result<()> {
        let kept = self.kept()?.and_then(|kept| kept.file());
        Ok(self.files.remove_others(kept)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::snapshot;
    use crate::tests::TestSeal;
    use crate::types::Entry;
    use crate::types::log_id;
    use openraft::EntryPayload;
    use redb::backends::FileBackend;
    use redb::{BackendError, Database, StorageBackend};
    use state::View;
    use std::io;
    use std::path::Path;
    use std::result::Result;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

    /// A snapshot as the first release wrote it: these bytes must be read for good.
    const META: &[u8] = b"\x01{\"last_log_id\":{\"leader_id\":{\"term\":1,\"node_id\":1},\"index\":7},\
        \"last_membership\":{\"log_id\":null,\"membership\":{\"configs\":[[1]],\"nodes\":\
        {\"1\":{\"node\":\"n1\",\"address\":\"10.0.0.1:1\"}}}},\"snapshot_id\":\"1-1-7\"}";
    const DATA: &[u8] = b"\x01{\"index\":7,\"cluster\":null,\"nodes\":{},\"services\":{},\"tasks\":{},\
        \"networks\":{},\"secrets\":{},\"configs\":{}}";

    fn open(dir: &Path, newest: &Arc<AtomicBool>) -> Disk {
        let newest = newest.clone();
        Disk::open(dir, Arc::new(TestSeal), Arc::new(move |_| newest.load(SeqCst))).unwrap()
    }

    fn write_first_format(disk: &Disk) {
        let transaction = disk.database.begin_write().unwrap();
        {
            let mut table = transaction.open_table(FACTS).unwrap();
            for (name, aad, bytes) in [(super::META, super::META, META), (super::DATA, "1-1-7", DATA)] {
                let sealed = seal::seal(&TestSeal, aad.as_bytes(), bytes).unwrap();
                table.insert(name, sealed.as_slice()).unwrap();
            }
        }
        transaction.commit().unwrap();
    }

    fn meta(index: u64) -> SnapshotMeta {
        SnapshotMeta {
            last_log_id: Some(log_id(1, 1, index)),
            last_membership: Default::default(),
            snapshot_id: index.to_string(),
        }
    }

    /// Writes the snapshot of a view that has only an index.
    fn set(disk: &Disk, index: u64) {
        let view = View::default().advanced(index);
        let draft = snapshot::write(&disk.files, &view).unwrap();
        disk.set_snapshot(&meta(index), draft).unwrap();
    }

    /// The index of the snapshot's view, and its files' names.
    fn found(dir: &Path, disk: &Disk) -> (u64, usize) {
        let (meta, data) = disk.snapshot().unwrap().unwrap();
        let view = snapshot::read(data.reader(), &View::default()).unwrap();
        assert_eq!(meta.last_log_id.unwrap().index, view.index());
        let names = std::fs::read_dir(dir)
            .unwrap()
            .map(|entry| entry.unwrap().file_name());
        let files = names.filter(|name| name.to_string_lossy().starts_with("snapshot-"));
        (view.index(), files.count())
    }

    #[test]
    fn the_first_format_is_read_and_written_until_the_newest_may_be() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(false)));
        let disk = open(dir.path(), &newest);
        write_first_format(&disk);
        assert_eq!(found(dir.path(), &disk), (7, 0));
        set(&disk, 8);
        assert_eq!(found(dir.path(), &disk), (8, 0));
        let as_before: SnapshotMeta = disk.fact(super::META).unwrap().unwrap();
        assert_eq!(as_before, meta(8));

        newest.store(true, SeqCst);
        set(&disk, 9);
        assert_eq!(found(dir.path(), &disk), (9, 1));
        drop(disk);
        assert_eq!(found(dir.path(), &open(dir.path(), &newest)), (9, 1));
    }

    /// The release before reads the fact so, and says to install a later one.
    #[test]
    fn the_release_before_refuses_the_newest_format() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(true)));
        let disk = open(dir.path(), &newest);
        set(&disk, 9);
        assert_eq!(disk.fact::<SnapshotMeta>(super::META), Err(Failure::Newer(2)));
    }

    #[test]
    fn a_snapshot_never_takes_the_place_of_a_newer_one() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(true)));
        let disk = open(dir.path(), &newest);
        for (index, kept) in [(7, 7), (5, 7), (8, 8)] {
            set(&disk, index);
            assert_eq!(found(dir.path(), &disk), (kept, 1));
        }
    }

    /// The last entry is of a leader that was replaced before another manager had it.
    #[test]
    fn a_snapshot_of_the_leader_takes_the_place_of_the_log() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(true)));
        let disk = open(dir.path(), &newest);
        let entries = [(1, 0), (1, 1), (3, 2)].map(|(term, index)| Entry {
            log_id: log_id(term, 1, index),
            payload: EntryPayload::Blank,
        });
        disk.append(&entries, None).unwrap();
        let draft = snapshot::write(&disk.files, &View::default().advanced(8)).unwrap();
        disk.install_snapshot(&meta(8), draft).unwrap();
        assert_eq!(found(dir.path(), &disk), (8, 1));
        assert_eq!(disk.last().unwrap(), None);
        assert_eq!(disk.purged().unwrap(), meta(8).last_log_id);
    }

    /// A file that takes all writes, and no commit any more once `fails` is true.
    #[derive(Debug)]
    struct UnsyncedFile {
        file: FileBackend,
        fails: Arc<AtomicBool>,
        /// The database syncs a larger file at once, before the commit.
        has_grown: AtomicBool,
    }

    impl StorageBackend for UnsyncedFile {
        fn len(&self) -> Result<u64, BackendError> {
            self.file.len()
        }

        fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
            self.file.read(offset, out)
        }

        fn set_len(&self, len: u64) -> Result<(), BackendError> {
            self.has_grown.store(len > self.file.len()?, SeqCst);
            self.file.set_len(len)
        }

        fn sync_data(&self) -> Result<(), BackendError> {
            let has_grown = self.has_grown.swap(false, SeqCst);
            match self.fails.load(SeqCst) && !has_grown {
                true => Err(io::Error::other("the card did not answer").into()),
                false => self.file.sync_data(),
            }
        }

        fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
            self.file.write(offset, data)
        }
    }

    /// Data from before a failed sync may be there when the store is opened again.
    #[test]
    fn a_snapshot_stays_if_the_database_may_name_it() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(true)));
        let disk = open(dir.path(), &newest);
        set(&disk, 7);
        let (files, reserve) = (disk.files.clone(), disk.reserve.clone());
        drop(disk);
        let file = std::fs::File::options()
            .read(true)
            .write(true)
            .open(dir.path().join("raft.redb"))
            .unwrap();
        let fails = Arc::new(AtomicBool::new(false));
        let backend = UnsyncedFile {
            file: FileBackend::new(file),
            fails: fails.clone(),
            has_grown: AtomicBool::default(),
        };
        let disk = Disk {
            database: Arc::new(Database::builder().create_with_backend(backend).unwrap()),
            seal: Arc::new(TestSeal),
            dir: dir.path().to_owned(),
            reserve,
            journal: Arc::default(),
            files,
            newest_format: Arc::new(|_| true),
            log_bytes: Arc::default(),
            snapshot_bytes: Arc::default(),
        };
        fails.store(true, SeqCst);
        let draft = snapshot::write(&disk.files, &View::default().advanced(8)).unwrap();
        assert!(disk.set_snapshot(&meta(8), draft).is_err());
        drop(disk);
        assert_eq!(found(dir.path(), &open(dir.path(), &newest)), (8, 1));
    }

    #[test]
    fn a_snapshot_that_was_never_finished_is_removed_when_the_store_is_opened() {
        let (dir, newest) = (tempfile::tempdir().unwrap(), Arc::new(AtomicBool::new(true)));
        let disk = open(dir.path(), &newest);
        set(&disk, 7);
        drop(disk);
        std::fs::write(dir.path().join("snapshot-00"), "half").unwrap();
        assert_eq!(found(dir.path(), &open(dir.path(), &newest)), (7, 1));
    }
}
