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
        self.volumes.set_expected_marks(marks.collect());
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
    atomicfile::write(&board.path(MARK_FILE), &old, atomicfile::PRIVATE).unwrap();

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

/// Folders need root, as only root may set attributes of the namespace `trusted`.
mod other_kinds {
    use super::*;
    use exec::{VolumeMount, VolumeMounts};
    use model::{ContainerSpec, Mount, OperationId};

    fn mounting(path: &Path) -> ContainerSpec {
        let mount = Mount {
            source: Some(path.display().to_string()),
            ..Mount::default()
        };
        ContainerSpec {
            mounts: Some(vec![mount]),
            ..ContainerSpec::default()
        }
    }

    /// The leader takes the marks for its records.
    fn record(volumes: &Volumes) -> ExpectedMarks {
        let marks = volumes.inventory().marks.into_iter();
        let marks: ExpectedMarks = marks.filter_map(|(name, mark)| Some((name, mark?))).collect();
        volumes.set_expected_marks(marks.clone());
        volumes.check_marks();
        marks
    }

    fn mismatch(volumes: &Volumes, name: &str) -> Option<Mismatch> {
        volumes.shared.held.borrow().unexpected.get(name).copied()
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn a_folder_that_is_missing_replaced_or_older_is_held_until_its_restore() {
        let (board, disk) = (Board::new(), tempfile::tempdir().unwrap());
        let (volumes, photos, away) = (
            &board.volumes,
            disk.path().join("photos"),
            disk.path().join("away"),
        );
        let name = photos.display().to_string();
        let check = async |path: &Path| volumes.check_folders(&mounting(path)).await.is_ok();

        std::fs::create_dir(&photos).unwrap();
        volumes.begin_checks(vec![name.clone()]).await;
        let first = record(volumes).remove(&name).unwrap();
        volumes.advance_mark(&name);
        record(volumes);
        assert!(check(&photos).await, "an empty folder is a folder");

        std::fs::rename(&photos, &away).unwrap();
        assert!(!check(&photos.join("2026")).await && check(disk.path()).await);
        std::fs::create_dir(&photos).unwrap();
        assert!(!check(&photos).await);
        assert_eq!(mismatch(volumes, &name), Some(Mismatch::Absent));

        std::fs::write(photos.join("other.jpg"), "").unwrap();
        volumes.advance_mark(&name);
        assert_eq!(mismatch(volumes, &name), Some(Mismatch::Other));
        assert!(volumes.open_folder(&name, &Default::default()).is_err());

        std::fs::remove_dir_all(&photos).unwrap();
        std::fs::rename(&away, &photos).unwrap();
        assert!(check(&photos).await);

        attribute::write(&photos, &first).unwrap();
        assert!(!check(&photos).await);
        assert_eq!(mismatch(volumes, &name), Some(Mismatch::Older));
        std::os::unix::fs::symlink(&photos, &away).unwrap();
        assert!(!check(&away).await);

        let id = OperationId::from("a".repeat(25));
        let area = volumes.staging_area(Some(&id), &name, true).unwrap();
        area.create().unwrap();
        std::fs::create_dir(area.files().join("_data")).unwrap();
        volumes
            .hold_for_restore(&id, std::slice::from_ref(&name))
            .unwrap();
        volumes.seal_restore(&id, &[area], "").unwrap();
        volumes.settle(&id, true).unwrap();
        assert!(check(&photos).await);
        assert_ne!(record(volumes)[&name].id, first.id);
    }

    #[tokio::test]
    async fn an_anonymous_volume_is_checked_while_its_container_exists() {
        let board = Board::new();
        let (volumes, name) = (&board.volumes, crate::anonymous_id("c1", "/data"));
        let acquire = async || {
            volumes
                .acquire("c1", vec![used(&name, true)], RootFs::default())
                .await
        };

        acquire().await.unwrap();
        assert!(record(volumes).is_empty());
        volumes.begin_checks(vec![name.clone()]).await;
        assert!(record(volumes).contains_key(&name));

        std::fs::remove_dir_all(volumes.folder(&name)).unwrap();
        assert!(acquire().await.is_err() && !volumes.folder(&name).exists());
        assert_eq!(volumes.inventory().marks[&name], None);

        // Compose removes a container, and gives the volume to its successor.
        volumes.release("c1", false).unwrap();
        assert!(acquire().await.is_err());

        volumes.set_expected_marks(ExpectedMarks::new());
        acquire().await.unwrap();
        volumes.begin_checks(vec![name.clone()]).await;
        record(volumes);
        volumes.release("c1", false).unwrap();
        std::fs::remove_dir_all(volumes.folder(&name)).unwrap();
        volumes.check_marks();
        assert_eq!(mismatch(volumes, &name), None);
    }

    #[tokio::test]
    #[ignore = "needs root"]
    async fn a_replicated_volume_that_is_emptied_or_older_is_held_until_its_restore() {
        let open = |id: &str| VolumeMounts {
            ids: [("db".to_owned(), id.into())].into(),
            ..VolumeMounts::from_iter([("db".to_owned(), VolumeMount::Mounted)])
        };
        let (state, (mounts, replicated)) = (tempfile::tempdir().unwrap(), watch::channel(open("first")));
        let volumes = Volumes::open_beside(state.path(), Default::default(), replicated);
        let board = Board { state, volumes };
        let (volumes, data) = (&board.volumes, board.path("_data"));
        let empty = || {
            atomicfile::remove_folder(&data).unwrap();
            std::fs::create_dir_all(&data).unwrap();
        };

        empty();
        assert_eq!(board.refusal().await, None);
        let first = record(volumes).remove("db").unwrap();
        volumes.advance_mark("db");
        record(volumes);

        attribute::write(&data, &first).unwrap();
        assert!(board.refusal().await.unwrap().contains("gone back"));
        empty();
        assert!(board.refusal().await.unwrap().contains("is gone"));
        assert!(volumes.with_files().is_empty());

        board.restore();
        assert_eq!(board.refusal().await, None);
        assert_eq!(record(volumes)["db"].generation, 2);

        // The leader still expects the removed volume of that name.
        empty();
        mounts.send_replace(open("second"));
        assert_eq!(board.refusal().await, None);
    }
}
