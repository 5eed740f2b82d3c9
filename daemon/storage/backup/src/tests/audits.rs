//! The audit of traced files, against the real kernel, on a loop device.

use super::*;
use crate::loop_disk::LoopDisk;
use std::os::unix::fs::FileExt as _;

/// A volume with a database that is open for writing.
struct Database {
    file: fs::File,
    board: Board,
    disk: LoopDisk,
}

impl Database {
    fn new() -> Self {
        let disk = LoopDisk::new("data=ordered");
        fs::create_dir(disk.path().join("_data")).unwrap();
        let file = fs::File::create_new(disk.path().join("_data/db")).unwrap();
        file.write_all_at(&noise(6 << 20), 0).unwrap();
        Self {
            file,
            board: Board::new(),
            disk,
        }
    }

    fn begin(&self, is_untraced: bool) -> Moment {
        let saving = Saving {
            folder: self.disk.path(),
            is_untraced,
            ..self.board.saving()
        };
        self.board.open().begin_moment(vec![saving]).unwrap()
    }

    fn write(&self, at: u64) {
        self.file.write_all_at(&noise(100), at).unwrap();
    }

    /// A moment whose pause lacks a write, as the kernel's report was lost.
    fn pause_with_a_miss(&self) -> Moment {
        let mut moment = self.begin(false);
        self.write(1 << 20);
        assert!(moment.part().withhold_reports());
        // The file's time is then that of a write from before the last sync.
        self.board.saving();
        moment.prepare().unwrap();
        assert_eq!(moment.read_paused(), [""; 0]);
        moment
    }

    /// Ends a backup, and tells whether it has the file's present content.
    fn finish(&self, moment: Moment) -> (Saved, bool) {
        let saved = moment.finish(&[]).unwrap().remove(0);
        let (content, mut bytes) = (self.board.open().content(&saved.id).unwrap(), Vec::new());
        content.file("/volumes/db/_data/db", &mut bytes).unwrap();
        (
            saved,
            bytes == fs::read(self.disk.path().join("_data/db")).unwrap(),
        )
    }
}

#[test]
#[ignore = "needs root"]
fn a_withheld_event_is_found_and_the_moment_is_captured_again_without_tracing() {
    let database = Database::new();
    let mut moment = database.pause_with_a_miss();
    database.write(5 << 20);
    assert_eq!(moment.audit(), ["/volumes/db"]);

    moment.catch_up().unwrap();
    moment.prepare().unwrap();
    database.write(3 << 20);
    assert_eq!(moment.read_paused(), [""; 0]);
    assert_eq!(moment.audit(), [""; 0]);

    let (saved, is_exact) = database.finish(moment);
    assert!(
        is_exact && saved.has_missed_write && !saved.is_traced,
        "{saved:?}"
    );
    assert_eq!((saved.files, saved.problems.len()), (1, 0));
}

#[test]
#[ignore = "needs root"]
fn a_miss_that_no_audit_has_found_does_not_reach_the_next_backup() {
    let database = Database::new();
    assert!(!database.finish(database.pause_with_a_miss()).1);
    assert!(database.finish(database.begin(false)).1);
}

#[test]
#[ignore = "needs root"]
fn writes_after_the_pause_are_no_miss_and_reach_the_next_pause() {
    let database = Database::new();
    let mut moment = database.begin(false);
    for size in [5_000_000, 7_000_000, 6_000_001] {
        database.write(10);
        assert_eq!(moment.read_paused(), [""; 0]);

        database.write(size / 2);
        database.file.set_len(size).unwrap();
        database.file.sync_all().unwrap();
        assert_eq!(moment.audit(), [""; 0], "{size}");
    }
    assert_eq!(moment.read_paused(), [""; 0]);

    let (saved, is_exact) = database.finish(moment);
    assert!(
        is_exact && saved.is_traced && !saved.has_missed_write,
        "{saved:?}"
    );
}

#[test]
#[ignore = "needs root"]
fn a_writer_beside_the_audit_causes_no_miss() {
    let database = Database::new();
    let mut moment = database.begin(false);
    for round in 0..20_u64 {
        database.write(10);
        moment.read_paused();

        let (file, is_done) = (&database.file, std::sync::atomic::AtomicBool::new(false));
        let missed = std::thread::scope(|scope| {
            scope.spawn(|| {
                for number in (round..).take_while(|_| !is_done.load(Relaxed)) {
                    file.write_all_at(&noise(100), number * 70_001 % 6_000_000)
                        .unwrap();
                    file.sync_data().unwrap();
                }
            });
            let missed = moment.audit();
            is_done.store(true, Relaxed);
            missed
        });
        assert_eq!(missed, [""; 0], "round {round}");
    }
}

#[test]
#[ignore = "needs root"]
fn tracing_can_be_switched_off() {
    let database = Database::new();
    let mut moment = database.begin(true);
    database.write(10);
    assert_eq!(moment.read_paused(), [""; 0]);

    let (saved, is_exact) = database.finish(moment);
    assert!(is_exact && !saved.is_traced, "{saved:?}");
}
