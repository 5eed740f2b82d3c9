//! Servers that delete nothing, not even locks.

use super::*;
use crate::lock::Mode;
use rustic_core::repofile::{BlobType, IndexFile};
use std::sync::Arc;
use std::time::Duration;

struct Server {
    disk: Folder,
    may_overwrite: bool,
    /// Listings and reads.
    requests: Arc<AtomicUsize>,
}

fn refusal() -> IoError {
    IoError::new(ErrorKind::PermissionDenied, "not with this key")
}

impl Files for Server {
    fn create(&self) -> IoResult<()> {
        self.disk.create()
    }
    fn list(&self, kind: Kind) -> IoResult<Vec<(Id, u32)>> {
        self.requests.fetch_add(1, Relaxed);
        self.disk.list(kind)
    }
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> IoResult<Bytes> {
        self.requests.fetch_add(1, Relaxed);
        self.disk.read(kind, id, part)
    }
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> IoResult<()> {
        if !self.may_overwrite && self.disk.size(kind, id).is_ok() {
            return Err(refusal());
        }
        Files::write(&self.disk, kind, id, content)
    }
    fn remove(&self, _: Kind, _: &Id) -> IoResult<()> {
        Err(refusal())
    }
}

fn open_counted(board: &Board, may_overwrite: bool, requests: Arc<AtomicUsize>) -> Opened {
    let disk = Folder::new(board.path("disk"));
    let server = Box::new(Server {
        disk,
        may_overwrite,
        requests,
    });
    open_prepared(prepare_files(server, "nas", Report::default()), KEY).unwrap()
}

fn open_append_only(board: &Board) -> Opened {
    open_counted(board, true, Arc::default())
}

fn save_noise(board: &Board) -> Saved {
    fs::write(board.path("db/_data/file"), noise(100_000)).unwrap();
    open_append_only(board).save(&board.saving()).unwrap()
}

fn file_counts(board: &Board) -> [usize; 3] {
    [Kind::Snapshot, Kind::Index, Kind::Pack].map(|kind| board.files(kind).len())
}

#[test]
fn pruning_writes_nothing_until_the_server_deletes() {
    let board = Board::new();
    let old = [save_noise(&board).id];
    save_noise(&board);
    let (before, opened) = (file_counts(&board), open_append_only(&board));
    let forgotten = opened.forget_later(1, &[]).unwrap();
    assert_eq!(forgotten.append_only.unwrap(), "not with this key");
    assert!(matches!(opened.remove(&old), Err(Error::AppendOnly { .. })));
    assert_eq!(file_counts(&board), before);

    assert_eq!(board.open().remove(&old).unwrap().removed, 1);
    assert_eq!(board.files(Kind::Lock), [] as [PathBuf; 0]);
}

#[test]
fn damage_is_reported_without_half_a_repair() {
    let board = Board::new();
    save_noise(&board);
    fs::write(&board.files(Kind::Pack)[0], "rot").unwrap();
    let before = file_counts(&board);
    let checked = open_append_only(&board).check(Depth::All).unwrap();
    assert!(
        checked.is_unrepaired && checked.damage.concat().contains("append-only"),
        "{checked:?}"
    );
    open_append_only(&board).check(Depth::All).unwrap();
    // One index file quarantines the pack.
    assert_eq!(file_counts(&board), [before[0], before[1] + 1, before[2]]);
}

#[test]
fn damaged_data_is_saved_again_and_read_from_the_new_copy() {
    let board = Board::new();
    save_noise(&board);
    for pack in board.files(Kind::Pack) {
        fs::write(pack, "rot").unwrap();
    }
    open_append_only(&board).check(Depth::All).unwrap();
    assert!(board.save().added >= 100_000);
    assert!(board.save().added < 4096);

    let reader = open_append_only(&board);
    reader.patch_index_in_memory().unwrap();
    let quarantined = reader.storage.cache.quarantined();
    for file in reader.repository.stream_files::<IndexFile>().unwrap() {
        for pack in file.unwrap().1.packs {
            assert!(pack.blob_type() == BlobType::Tree || !quarantined.contains(&*pack.id));
        }
    }

    board.open().forget_later(1, &[]).unwrap();
    let checked = board.open().check(Depth::All).unwrap();
    assert!(
        checked.damage.is_empty() && checked.last_damaged.is_empty(),
        "{checked:?}"
    );
}

#[test]
fn an_interrupted_backup_resumes() {
    let board = Board::new();
    save_noise(&board);
    for file in [board.files(Kind::Snapshot), board.files(Kind::Index)].concat() {
        fs::remove_file(file).unwrap();
    }
    open_append_only(&board).forget_later(1, &[]).unwrap();
    assert!(board.save().added < 4096);
}

#[test]
fn locks_that_stay_do_not_cost_a_request_each() {
    for (may_overwrite, expected) in [(true, 1), (false, 5)] {
        let (board, requests) = (Board::new(), Arc::new(AtomicUsize::new(0)));
        let opened = open_counted(&board, may_overwrite, requests.clone());
        for _ in 0..10 {
            requests.store(0, Relaxed);
            drop(opened.lock(Mode::Shared, Duration::ZERO).unwrap());
        }
        assert_eq!(requests.load(Relaxed), expected);
    }
}
