//! Log entries on their way through the journal into the database.

use super::cluster::{TestSeal, create_service};
use crate::OpenError;
use crate::disk::{Disk, JOURNAL_FILE};
use crate::request::Request;
use crate::types::Entry;
use crate::types::log_id;
use openraft::EntryPayload;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;

const BLOCK: u64 = 4096;

/// Opens a disk that may write formats up to `newest`.
fn open(dir: &Path, newest: u32) -> Result<Disk, OpenError> {
    Disk::open(dir, Arc::new(TestSeal), Arc::new(move |format| format <= newest))
}

fn entry(term: u64, index: u64) -> Entry {
    Entry {
        log_id: log_id(term, 1, index),
        payload: EntryPayload::Normal(Request::new(create_service(&index.to_string())).unwrap()),
    }
}

fn append_each(disk: &Disk, entries: &[Entry]) {
    for entry in entries {
        disk.append(std::slice::from_ref(entry), Some(&entry.log_id))
            .unwrap();
    }
}

fn log(disk: &Disk) -> Vec<Entry> {
    let mut all = Vec::new();
    disk.read_entries(|entry| all.push(entry)).unwrap();
    assert_eq!(disk.entries(..).unwrap(), all);
    assert_eq!(disk.last().unwrap().as_ref(), all.last());
    all
}

#[test]
fn entries_survive_restarts_and_few_of_them_commit_the_database() {
    let dir = tempfile::tempdir().unwrap();
    let entries: Vec<Entry> = (0..140).map(|index| entry(1, index)).collect();
    let database = || std::fs::read(dir.path().join("raft.redb")).unwrap();
    let (mut written, mut commits) = (0, 0);
    for some in entries.chunks(35) {
        let disk = open(dir.path(), 3).unwrap();
        assert_eq!(log(&disk), entries[..written]);
        assert_eq!(
            disk.committed().unwrap().map_or(0, |id| id.index + 1),
            written as u64
        );
        for entry in some.chunks(1) {
            let before = database();
            append_each(&disk, entry);
            commits += usize::from(database() != before);
        }
        written += some.len();
        let range = written as u64 - 30..written as u64 - 2;
        assert_eq!(disk.entries(range).unwrap(), entries[written - 30..written - 2]);
    }
    assert_eq!(commits, 3);
    let journal = dir.path().join(JOURNAL_FILE);
    assert_eq!(journal.metadata().unwrap().len(), 64 * BLOCK);
}

#[test]
fn truncated_entries_do_not_return_from_the_journal() {
    let dir = tempfile::tempdir().unwrap();
    let disk = open(dir.path(), 3).unwrap();
    append_each(&disk, &[0, 1, 2, 3, 4].map(|index| entry(1, index)));
    disk.truncate(2).unwrap();
    append_each(&disk, &[entry(2, 2)]);
    let expected = [entry(1, 0), entry(1, 1), entry(2, 2)];
    assert_eq!(log(&disk), expected);
    drop(disk);
    assert_eq!(log(&open(dir.path(), 3).unwrap()), expected);
}

#[test]
fn only_the_last_record_may_be_torn() {
    let after_damage = |block: u64| {
        let dir = tempfile::tempdir().unwrap();
        // The first entry goes to the database, and begins the journal.
        append_each(
            &open(dir.path(), 3).unwrap(),
            &[0, 1, 2, 3].map(|index| entry(1, index)),
        );
        let journal = std::fs::File::options()
            .write(true)
            .open(dir.path().join(JOURNAL_FILE));
        journal.unwrap().write_all_at(&[0x5a; 16], block * BLOCK).unwrap();
        let disk = open(dir.path(), 3)?;
        let found = log(&disk).len();
        append_each(&disk, &[entry(2, 3)]);
        drop(disk);
        Ok::<_, OpenError>((found, log(&open(dir.path(), 3)?).pop()))
    };
    assert_eq!(after_damage(2).unwrap(), (3, Some(entry(2, 3))));
    assert!(matches!(after_damage(1), Err(OpenError::Corrupt(_))));
}

#[test]
fn a_missing_or_blank_journal_is_no_empty_one() {
    for is_missing in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let entries = [0, 1, 2, 3].map(|index| entry(1, index));
        append_each(&open(dir.path(), 3).unwrap(), &entries);

        let journal = dir.path().join(JOURNAL_FILE);
        let blank = vec![0; std::fs::read(&journal).unwrap().len()];
        std::fs::write(&journal, blank).unwrap();
        if is_missing {
            std::fs::remove_file(&journal).unwrap();
        }
        assert!(matches!(open(dir.path(), 3), Err(OpenError::Corrupt(_))));
    }
}

/// The system before it must be able to read the store.
#[test]
fn a_system_on_trial_begins_no_journal() {
    let dir = tempfile::tempdir().unwrap();
    let entries = [0, 1, 2, 3, 4].map(|index| entry(1, index));
    append_each(&open(dir.path(), 2).unwrap(), &entries[..2]);
    assert!(!dir.path().join(JOURNAL_FILE).exists());
    append_each(&open(dir.path(), 3).unwrap(), &entries[2..]);
    assert_eq!(log(&open(dir.path(), 2).unwrap()), entries);
}
