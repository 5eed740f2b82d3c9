//! The requests that work on a repository takes, and what a bad cache or a bad range costs.

use super::*;
use parking_lot::Mutex;
use rustic_core::repofile::IndexFile;
use std::sync::Arc;

const FOLDERS: usize = 300;

/// A disk whose reads pass through a function.
struct Line<F>(Folder, F);

impl<F: Fn(Kind, Bytes) -> IoResult<Bytes> + Send + Sync + 'static> Files for Line<F> {
    fn create(&self) -> IoResult<()> {
        self.0.create()
    }
    fn list(&self, kind: Kind) -> IoResult<Vec<(Id, u32)>> {
        self.0.list(kind)
    }
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> IoResult<Bytes> {
        (self.1)(kind, self.0.read(kind, id, part)?)
    }
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> IoResult<()> {
        Files::write(&self.0, kind, id, content)
    }
    fn remove(&self, kind: Kind, id: &Id) -> IoResult<()> {
        self.0.remove(kind, id)
    }
}

pub(super) fn open_through(
    board: &Board,
    line: impl Fn(Kind, Bytes) -> IoResult<Bytes> + Send + Sync + 'static,
) -> Opened {
    let line = Line(Folder::new(board.path("disk")), line);
    open_prepared(prepare_files(Box::new(line), "/mnt/usb", Report::default()), KEY).unwrap()
}

/// The reads of packs that a job takes. It may read each index file and snapshot file once.
fn pack_reads<T>(board: &Board, job: impl FnOnce(Opened) -> T) -> usize {
    let before = [Kind::Index, Kind::Snapshot].map(|kind| (kind, board.files(kind)));
    let reads = Arc::new(Mutex::new(Vec::new()));
    let log = reads.clone();
    job(open_through(board, move |kind, content| {
        log.lock().push(kind);
        Ok(content)
    }));
    let reads: Vec<Kind> = reads.lock().clone();
    let count = |kind: Kind| reads.iter().filter(|read| **read == kind).count();
    for (kind, files) in before {
        let new = board
            .files(kind)
            .iter()
            .filter(|file| !files.contains(file))
            .count();
        assert!(count(kind) <= files.len() + new, "{reads:?}");
    }
    count(Kind::Pack)
}

/// A board with a backup of folders that have one file each, and the backup's ID.
fn with_library(folders: usize) -> (Board, String) {
    let board = Board::new();
    for number in 0..folders {
        let folder = board.path(&format!("db/_data/{number}"));
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("photo"), noise(1000)).unwrap();
    }
    let id = board.save().id;
    (board, id)
}

fn assert_restores(board: &Board, opened: Opened, id: &str) {
    let (content, back) = (opened.content(id).unwrap(), tempfile::tempdir().unwrap());
    let restored = content.restore("/volumes/db", back.path(), true, &Report::default());
    assert_eq!(restored.unwrap(), Restored::default());
    assert_eq!(seen(&back.path().join("_data")), seen(&board.path("db/_data")));
}

#[test]
fn requests_do_not_grow_with_the_folders() {
    let (board, id) = with_library(FOLDERS);
    let packs = board.files(Kind::Pack).len();
    assert_eq!(
        pack_reads(&board, |opened| opened.check(Depth::Share).unwrap()),
        packs
    );
    assert!(pack_reads(&board, |opened| assert_restores(&board, opened, &id)) <= packs);
    fs::write(board.path("db/_data/7/photo"), "edited").unwrap();
    assert!(pack_reads(&board, |opened| opened.save(&board.saving()).unwrap()) < 10);
    let pruning = pack_reads(&board, |opened| opened.forget_later(1, &[]).unwrap());
    assert!((1..10).contains(&pruning), "{pruning}");
}

#[test]
fn requests_of_a_prune_do_not_grow_with_the_trees_that_the_last_prune_has_repacked() {
    let (board, id) = with_library(FOLDERS);
    for number in 0..FOLDERS / 2 {
        fs::write(board.path(&format!("db/_data/{number}/photo")), noise(500)).unwrap();
    }
    board.save();
    let opened = board.open();
    opened
        .storage
        .discard(Kind::Snapshot, &id.parse().unwrap())
        .unwrap();
    opened.prune(0, true).unwrap();
    let packs = board.open().indexed_packs().unwrap().0;
    assert!(packs.iter().any(|pack| pack.has_trees && pack.is_marked));

    let reads = pack_reads(&board, |opened| opened.prune(0, true).unwrap());
    assert!(reads < 10, "{reads}");
}

#[test]
fn a_prune_walks_the_trees_only_for_a_reason() {
    let (board, _) = with_library(3);
    let opened = board.open();
    opened
        .add_snapshot(opened.snapshot_files().unwrap().0.remove(0))
        .unwrap();
    let forget_copy = |opened: Opened| {
        let id = opened.snapshots().unwrap().remove(0).id;
        assert_eq!(opened.remove(&[id]).unwrap().removed, 1);
    };
    assert_eq!(pack_reads(&board, forget_copy), 0);
    for _ in 0..20 {
        opened.add_json(Kind::Index, &IndexFile::default()).unwrap();
    }
    board.open().forget_later(1, &[]).unwrap();
    assert_eq!(board.files(Kind::Index).len(), 1);
}

#[test]
fn damaged_cache_entries_are_read_again() {
    let (board, id) = with_library(20);
    // The first answer of each kind goes into the cache.
    let spoiled = Mutex::new(vec![Kind::Snapshot, Kind::Index, Kind::Pack]);
    let opened = open_through(&board, move |kind, content| {
        let is_first = spoiled.lock().extract_if(.., |other| *other == kind).count() > 0;
        Ok(if is_first {
            vec![0_u8; content.len()].into()
        } else {
            content
        })
    });
    assert!(!opened.snapshots().unwrap()[0].unreadable);
    assert_restores(&board, opened, &id);
}

#[test]
fn a_range_that_fails_is_read_blob_by_blob() {
    let (board, id) = with_library(20);
    let opened = open_through(&board, |kind, content| {
        match kind == Kind::Pack && content.len() > 4000 {
            true => Err(rustix::io::Errno::IO.into()),
            false => Ok(content),
        }
    });
    assert_restores(&board, opened, &id);
}

#[test]
fn a_check_sees_damage_to_files_that_are_cached() {
    for kind in [Kind::Snapshot, Kind::Index, Kind::Pack] {
        let (board, _) = with_library(3);
        let opened = board.open();
        let checked = opened.check(Depth::All).unwrap();
        let stored: u64 = board
            .files(Kind::Pack)
            .iter()
            .map(|pack| pack.metadata().unwrap().len())
            .sum();
        assert_eq!((checked.damage.len(), checked.total), (0, stored));
        let file = board.files(kind).pop().unwrap();
        fs::write(&file, noise(fs::read(&file).unwrap().len())).unwrap();
        let damage = opened.check(Depth::All).unwrap().damage;
        assert!(
            damage[0].contains(file.file_name().unwrap().to_str().unwrap()),
            "{damage:?}"
        );
    }
}
