//! What a pause captures: the files of that moment, at a cost that grows with the change.

use super::moments::{begin, check_moment, shell};
use super::*;
use crate::problems::Problems;
use crate::save::spool::Spool;
use crate::source::Source;
use rustic_core::repofile::SnapshotFile;
use rustic_core::{BackupOptions, PathList};
use rustix::fs::{FallocateFlags, fallocate};
use std::collections::HashSet;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

const SIZE: usize = 3 << 20;

fn open_file(board: &Board, name: &str) -> fs::File {
    let path = board.path("db/_data").join(name);
    fs::File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
        .unwrap()
}

fn with_database() -> (Board, fs::File) {
    let board = Board::new();
    let file = open_file(&board, "database");
    file.write_all_at(&noise(SIZE), 0).unwrap();
    (board, file)
}

/// A disk that counts its requests.
struct Counted(Folder, Arc<AtomicUsize>);

impl Counted {
    fn request(&self) -> &dyn Files {
        self.1.fetch_add(1, Relaxed);
        &self.0
    }
}

impl Files for Counted {
    fn create(&self) -> IoResult<()> {
        self.request().create()
    }
    fn list(&self, kind: Kind) -> IoResult<Vec<(Id, u32)>> {
        self.request().list(kind)
    }
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> IoResult<Bytes> {
        self.request().read(kind, id, part)
    }
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> IoResult<()> {
        self.request().write(kind, id, content)
    }
    fn remove(&self, kind: Kind, id: &Id) -> IoResult<()> {
        self.request().remove(kind, id)
    }
}

#[test]
fn a_pause_spools_only_changed_blocks_and_makes_no_request() {
    let (board, database) = with_database();
    let requests = Arc::new(AtomicUsize::new(0));
    let disk = Counted(Folder::new(board.path("disk")), requests.clone());
    let opened = open_prepared(prepare_files(Box::new(disk), "/mnt/usb", Report::default()), KEY);
    let mut moment = opened.unwrap().begin_moment(vec![board.saving()]).unwrap();
    database.write_all_at(b"eleven more", 1_500_000).unwrap();
    shell(&board, "mkdir new; echo new > new/file");
    requests.store(0, Relaxed);
    assert_eq!(moment.read_paused(), [""; 0]);
    assert_eq!(requests.load(Relaxed), 0);
    assert!(moment.part().spool.size() < 20_000);
    // The blocks around the patch now have to come from the repository.
    check_moment(&board, moment, || {
        database.write_all_at(&noise(SIZE), 0).unwrap();
        shell(&board, "rm -r new");
    });
}

#[test]
fn a_write_during_a_pause_is_noticed_and_saved_by_the_next_pause() {
    let (board, database) = with_database();
    let mut moment = begin(&board);
    database.write_all_at(b"before", 10).unwrap();
    let (part, open) = (moment.part(), HashSet::new());
    let (changes, begun) = part.take_changes(&open, part.synced());
    assert!(part.capture(&changes, u64::MAX).is_ok());
    assert!(!part.has_changed(&changes, &open, begun));
    database.write_all_at(b"during", 2_000_000).unwrap();
    assert!(part.has_changed(&changes, &open, begun));
    assert_eq!(moment.read_paused(), [""; 0]);
    check_moment(&board, moment, || database.set_len(0).unwrap());
}

#[test]
fn a_first_pause_with_too_much_to_copy_ends_early_and_the_next_has_everything() {
    let board = Board::new();
    let mut moment = begin(&board);
    // Each file is too small for a reflink.
    shell(&board, "truncate -s 43M a b c; echo last > d");
    assert_eq!(moment.read_paused(), ["/volumes/db"]);
    assert!(moment.obstacle().unwrap().contains("too many files changed"));
    moment.catch_up().unwrap();
    assert_eq!(moment.read_paused(), [""; 0]);
    assert_eq!(moment.obstacle(), None);
    shell(&board, "rm ./*");
    let saved = moment.finish(&[]).unwrap().remove(0);
    assert_eq!(saved.problems, [""; 0]);
    assert_eq!((saved.files, saved.bytes), (4, (129 << 20) + 5));
}

#[test]
fn the_summary_counts_each_new_and_changed_file_once() {
    let board = Board::new();
    shell(&board, "touch a b c changed gone");
    board.save();
    shell(&board, "echo more >> changed; mkdir new; touch new/one new/brief");
    let mut moment = begin(&board);
    shell(
        &board,
        "echo more >> changed; echo more >> new/one; touch two; rm gone new/brief",
    );
    assert_eq!(moment.read_paused(), [""; 0]);
    moment.finish(&[]).unwrap();
    let (snapshots, _) = board.open().snapshot_files().unwrap();
    let second = snapshots
        .iter()
        .find(|snapshot| snapshot.parent.is_some())
        .unwrap();
    let summary = second.summary.as_ref().unwrap();
    assert_eq!(
        (summary.files_new, summary.files_changed, summary.files_unmodified),
        (2, 1, 3)
    );
}

/// Changes a few large files in ways that a seed decides.
fn change_at_random(board: &Board, seed: &mut u64) {
    let mut below = |limit: usize| {
        *seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (*seed >> 33) as usize % limit
    };
    let names = ["database", "log", "folder/index"];
    let path = |name: &str| board.path("db/_data").join(name);
    for _ in 0..8 {
        let (name, at, length) = (names[below(3)], below(SIZE) as u64, 1 + below(100_000));
        let file = open_file(board, name);
        match below(10) {
            0 | 1 => file.set_len(at).unwrap(),
            2 => file
                .write_all_at(&noise(length), file.metadata().unwrap().len())
                .unwrap(),
            3 => {
                let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                fallocate(&file, flags, at, length as u64).unwrap();
            }
            4 => fs::rename(path(name), path(names[below(3)])).unwrap(),
            5 => {
                fs::write(path("new"), noise(SIZE / 2)).unwrap();
                fs::rename(path("new"), path(name)).unwrap();
            }
            _ => file.write_all_at(&noise(length), at).unwrap(),
        }
    }
}

#[test]
fn randomly_changed_files_are_saved_as_they_were_in_the_last_pause() {
    for first_seed in 1..=3_u64 {
        let ((board, _), mut seed) = (with_database(), first_seed);
        shell(&board, "mkdir folder; cp database log; cp database folder/index");
        let mut moment = begin(&board);
        let mut change = || change_at_random(&board, &mut seed);
        for _ in 0..=first_seed % 2 {
            change();
            moment.catch_up().unwrap();
            change();
            moment.prepare().unwrap();
            change();
            assert_eq!(moment.read_paused(), [""; 0], "seed {first_seed}");
        }
        check_moment(&board, moment, change);
    }
}

#[test]
fn without_room_for_the_spool_the_pause_says_so_and_no_change_is_lost() {
    let (board, database) = with_database();
    let mut moment = begin(&board);
    database.write_all_at(b"spooled", 10).unwrap();
    moment.prepare().unwrap();
    moment.part().spool = Spool::full();
    database.write_all_at(b"uploaded", 1_000_000).unwrap();
    moment.catch_up().unwrap();
    database.write_all_at(b"read later", 2_000_000).unwrap();
    assert_eq!(moment.read_paused(), ["/volumes/db"]);
    assert!(moment.obstacle().unwrap().contains("Free space on that disk"));
    check_moment(&board, moment, || ());
}

#[test]
fn excluded_paths_are_neither_saved_nor_seen_as_changes() {
    let board = Board::new();
    shell(&board, "mkdir cache; echo old > cache/file; echo kept > kept");
    let saving = Saving {
        excluded: ["_data/cache", "_data/log"].into_iter().collect(),
        ..board.saving()
    };
    let log = board.path("db/_data/log");
    let busy = board.open_with(move |_| fs::write(&log, "a line"));
    let mut moment = busy.begin_moment(vec![saving]).unwrap();
    shell(&board, "echo more >> kept");
    // Lets the change become old enough.
    board.saving();
    assert_eq!(moment.catch_up().unwrap(), [""; 0]);
    shell(&board, "echo new > cache/file");
    assert_eq!(moment.read_paused(), [""; 0]);
    let saved = moment.finish(&[]).unwrap().remove(0);
    assert_eq!((saved.files, saved.bytes), (1, 10));
}

#[test]
fn without_events_only_changed_entries_and_moved_folders_are_selected() {
    let board = Board::new();
    shell(
        &board,
        "mkdir one two quiet; touch one/file two/file quiet/file written",
    );
    let saving = board.saving();
    let mut source = Source::new(&saving.folder, &saving.entries, Problems::default()).unwrap();
    for folder in ["_data", "_data/one", "_data/two", "_data/quiet"] {
        source.visit(Path::new(folder), None).unwrap();
    }
    shell(&board, "rm -r two; mv one two; echo more > written");
    let changes = source.find_changes(source.synced);
    let data = changes.below(OsStr::new("_data"));
    let entries = data
        .entries
        .iter()
        .map(|(name, entry)| (name.to_str().unwrap(), entry.is_whole));
    assert_eq!(Vec::from_iter(entries), [("two", true), ("written", false)]);
    assert!(data.has_lost_names);
}

/// New backups must deduplicate against those that rustic's archiver has written.
#[test]
fn patched_files_have_the_chunks_that_rustic_cuts() {
    let (board, database) = with_database();
    let mut moment = begin(&board);
    database.write_all_at(&noise(600_000), 700_000).unwrap();
    database.write_all_at(&noise(SIZE), 4 << 20).unwrap();
    assert_eq!(moment.read_paused(), [""; 0]);
    moment.finish(&[]).unwrap();
    let rustic = board.open().reopen().unwrap().to_indexed_ids().unwrap();
    let paths = PathList::from_string(board.path("db").to_str().unwrap()).unwrap();
    let snapshot = rustic.backup(&BackupOptions::default(), &paths, SnapshotFile::default());
    let summary = snapshot.unwrap().summary.unwrap();
    assert_eq!((summary.files_new, summary.data_blobs), (1, 0));
}
