//! What has to wait, and what has to start.

use super::*;
use crate::tests::used;
use crate::{Journal, NewVolume, Side};
use fsutil::rootfs::RootFs;
use tempfile::TempDir;

/// A board with the volume `db`, whose mark the leader expects.
struct Board {
    state: TempDir,
    volumes: Volumes,
}

impl Board {
    fn new() -> Self {
        let state = tempfile::tempdir().unwrap();
        let volumes = Volumes::open(state.path(), Default::default());
        let board = Self { state, volumes };
        board.create("db");
        board.report();
        board
    }

    fn create(&self, name: &str) {
        let new = NewVolume {
            name: name.to_owned(),
            ..NewVolume::default()
        };
        self.volumes.create(new).unwrap();
        std::fs::write(self.volumes.data(name).join("rows"), "1").unwrap();
    }

    /// The leader takes the board's marks for the expected marks.
    fn report(&self) {
        let entries = self.volumes.inventory().volumes.into_iter();
        let marks = entries.filter_map(|(name, entry)| Some((name, entry.mark?)));
        self.volumes.expect(marks.collect());
        self.volumes.check_marks();
    }

    fn restart(&mut self) {
        self.volumes = Volumes::open(self.state.path(), Default::default());
    }

    fn path(&self, entry: &str) -> PathBuf {
        self.volumes.folder("db").join(entry)
    }

    /// The reason why a container can't have the volume.
    async fn refusal(&self) -> Option<String> {
        let acquired = self
            .volumes
            .acquire("c1", vec![used("db", false)], RootFs::default())
            .await;
        self.volumes.release("c1", false).unwrap();
        acquired.err().map(|error| error.to_string())
    }

    fn restore(&self) {
        let folder = self.volumes.begin_arrival("db", None).unwrap();
        std::fs::create_dir(folder.join("_data")).unwrap();
        self.volumes.finish_restore(&folder, "db", true).unwrap();
    }
}

#[tokio::test]
async fn a_lost_volume_is_not_created_anew_even_without_a_leader() {
    let mut board = Board::new();
    let (folder, lost) = (board.volumes.folder("db"), board.state.path().join("lost+found"));
    std::fs::rename(&folder, &lost).unwrap();

    assert!(board.refusal().await.unwrap().contains("is gone"));
    board.restart();
    assert!(board.refusal().await.unwrap().contains("is gone"));
    assert!(!folder.exists());

    std::fs::rename(&lost, &folder).unwrap();
    assert_eq!(board.refusal().await, None);
}

#[tokio::test]
async fn a_volume_from_before_a_backup_is_neither_mounted_nor_saved_nor_removed() {
    let board = Board::new();
    let old = std::fs::read(board.path(MARK_FILE)).unwrap();
    board.volumes.advance_mark("db");
    board.report();
    std::fs::write(board.path(MARK_FILE), old).unwrap();

    // A backup must not let the old data catch up.
    board.volumes.advance_mark("db");
    assert!(board.refusal().await.unwrap().contains("has gone back"));
    assert!(board.volumes.with_files().is_empty());
    assert!(board.volumes.remove("db", true).is_err());
    assert!(board.volumes.prune(|_| true).unwrap().0.is_empty());

    board.report();
    assert_eq!(board.refusal().await, None);
    assert_eq!(board.volumes.with_files().len(), 1);
}

#[tokio::test]
async fn a_damaged_mark_holds_the_files_until_the_owner_accepts_them() {
    for damage in [&b""[..], b"\0\0\0\0", b"{}", br#"{"ID":"../x","Generation":0}"#] {
        let board = Board::new();
        std::fs::write(board.path(MARK_FILE), damage).unwrap();
        assert!(board.refusal().await.unwrap().contains("damaged mark"));

        board.report();
        assert_eq!(board.refusal().await, None);
        assert!(board.path("_data/rows").exists());
    }
}

#[tokio::test]
async fn a_mark_without_its_files_does_not_pass() {
    let board = Board::new();
    std::fs::remove_dir_all(board.path("_data")).unwrap();
    board.volumes.inventory();
    assert!(board.refusal().await.is_some());
}

#[tokio::test]
async fn requested_changes_pass_before_the_leader_hears_of_them() {
    let leave_and_return = |board: &Board| {
        let id = "o".repeat(25).into();
        let journal = Journal {
            volumes: vec!["db".to_owned()],
            side: Side::Leaving {
                is_replicated: false,
                stopped: Vec::new(),
            },
        };
        board.volumes.begin_leaving(&id, journal.clone()).unwrap();
        board.volumes.set_aside(&journal).unwrap();
        assert_eq!(board.volumes.inventory().volumes["db"].mark, None);
        board.volumes.settle(&id, false).unwrap();
    };
    let changes: [fn(&Board); 4] = [
        |board| board.volumes.remove("db", false).unwrap(),
        |board| board.volumes.advance_mark("db"),
        Board::restore,
        leave_and_return,
    ];

    for change in changes {
        let mut board = Board::new();
        change(&board);
        board.restart();
        assert_eq!(board.refusal().await, None);

        // The data that has come of the change is guarded again.
        board.report();
        std::fs::remove_dir_all(board.volumes.folder("db")).unwrap();
        assert!(board.refusal().await.is_some());
    }
}

#[tokio::test]
async fn a_restore_takes_the_place_of_a_lost_volume() {
    let board = Board::new();
    std::fs::remove_dir_all(board.volumes.folder("db")).unwrap();
    assert!(board.refusal().await.is_some());

    board.restore();
    assert_eq!(board.refusal().await, None);
}

#[test]
fn retired_marks_are_bounded_but_an_expected_mark_stays() {
    let board = Board::new();
    board.volumes.remove("db", false).unwrap();
    for number in 0..MAX_RETIRED + 10 {
        board.volumes.shared.marks.retire(&format!("{number:016x}"));
    }

    board.volumes.check_marks();
    assert!(board.volumes.unexpected().is_empty());
    assert_eq!(
        folder_names(&board.state.path().join(RETIRED_FOLDER)).count(),
        MAX_RETIRED + 1
    );
}

#[test]
fn repeated_inventories_write_nothing() {
    use std::os::unix::fs::MetadataExt as _;

    let board = Board::new();
    let files = [board.path(MARK_FILE), board.state.path().join(EXPECTED_FILE)];
    // A file is replaced while the old file still has its inode.
    let inodes = || files.clone().map(|file| file.metadata().unwrap().ino());
    let before = inodes();
    board.report();
    assert_eq!(inodes(), before);
}
