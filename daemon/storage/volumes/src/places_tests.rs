use super::*;
use crate::{Journal, NewVolume, Side};
use fsutil::rootfs::RootFs;
use model::{CARD, Contents, OperationId};

const DISK: &str = "disk-00000001";

/// A board whose disk is a folder.
struct Board(tempfile::TempDir);

impl Board {
    fn new() -> Self {
        let board = Self(tempfile::tempdir().unwrap());
        for folder in ["state/disks", "run"] {
            std::fs::create_dir_all(board.0.path().join(folder)).unwrap();
        }
        board
    }

    fn link(&self) -> PathBuf {
        self.0.path().join("run").join(DISK)
    }

    fn known(&self) -> PathBuf {
        self.0.path().join("state/disks").join(DISK)
    }

    fn mount_point(&self) -> PathBuf {
        data_disks::mount_point(&self.link())
    }

    fn plug(&self) {
        prepare_disk(&self.mount_point()).unwrap();
        data_disks::set_link(&self.known(), &self.link()).unwrap();
        data_disks::set_link(&self.link(), &self.mount_point()).unwrap();
    }

    fn pull(&self) {
        std::fs::remove_file(self.link()).unwrap();
    }

    /// The volumes of a daemon that starts.
    fn start(&self) -> Volumes {
        let volumes = Volumes::open(&self.0.path().join("state"), Default::default());
        volumes.link_disks(|_| true);
        volumes
    }
}

fn create(volumes: &Volumes, name: &str) -> std::result::Result<model::Volume, VolumeError> {
    let name = name.to_owned();
    volumes.create(NewVolume {
        name,
        ..NewVolume::default()
    })
}

fn write(volumes: &Volumes, name: &str, rows: &str) {
    let path = create(volumes, name).unwrap().mountpoint;
    std::fs::write(Path::new(&path).join("rows"), rows).unwrap();
}

fn rows(volumes: &Volumes, name: &str) -> String {
    std::fs::read_to_string(volumes.entry(name).join("_data/rows")).unwrap()
}

fn staged(volumes: &Volumes, disk: &str, rows: &str) -> PathBuf {
    let folder = volumes.begin_arrival("db", Some(disk)).unwrap();
    std::fs::create_dir(folder.join("_data")).unwrap();
    std::fs::write(folder.join("_data/rows"), rows).unwrap();
    folder
}

fn set_aside(volumes: &Volumes) -> OperationId {
    let id = OperationId::from("a".repeat(25));
    let journal = Journal {
        volumes: vec!["db".to_owned()],
        side: Side::Leaving {
            is_replicated: false,
            stopped: Vec::new(),
        },
    };
    volumes
        .set_aside(&volumes.begin_leaving(&id, journal).unwrap())
        .unwrap();
    id
}

#[test]
fn named_volumes_go_to_the_disk_and_keep_their_names_while_it_is_missing() {
    let board = Board::new();
    board.plug();
    write(&board.start(), "db", "1");
    let anonymous = create(&board.start(), "").unwrap().name;
    assert!(board.start().is_on("db", DISK) && board.start().is_on(&anonymous, CARD));
    board.pull();
    let volumes = board.start();
    for refused in [create(&volumes, "db").map(drop), volumes.remove("db", true)] {
        assert!(
            refused
                .unwrap_err()
                .to_string()
                .contains("disk-00000001 is missing")
        );
    }
    assert!(std::fs::create_dir_all(volumes.entry("db").join("_data")).is_err());
    let inventory = volumes.inventory();
    assert!(inventory.is_offline("db") && inventory.volumes["db"].contents == Contents::Files);
    assert_eq!(volumes.with_files().len(), 1);
    board.plug();
    volumes.link_disks(|_| true);
    assert_eq!(rows(&volumes, "db"), "1");
    volumes.remove("db", false).unwrap();
    assert!(!volumes.entry("db").is_symlink() && !board.mount_point().join("volumes/db").exists());
}

#[test]
fn a_disk_brings_its_volumes_and_replaces_none_that_has_files() {
    let (one, other) = (Board::new(), Board::new());
    one.plug();
    for name in ["db", "empty", "taken"] {
        write(&one.start(), name, "disk");
    }
    create(&other.start(), "empty").unwrap();
    write(&other.start(), "taken", "card");
    std::fs::rename(one.mount_point(), other.mount_point()).unwrap();
    other.plug();
    let volumes = other.start();
    assert_eq!(
        volumes.link_disks(|_| true),
        [(DISK.to_owned(), "taken".to_owned())]
    );
    assert_eq!(
        ["db", "empty", "taken"].map(|name| rows(&volumes, name)),
        ["disk", "disk", "card"]
    );
    volumes.remove("taken", false).unwrap();
    assert_eq!(volumes.link_disks(|_| true), []);
    assert_eq!(rows(&volumes, "taken"), "disk");
}

#[tokio::test]
async fn a_forgotten_disk_frees_the_names_that_no_container_uses() {
    let board = Board::new();
    board.plug();
    let volumes = board.start();
    write(&volumes, "unused", "1");
    let uses = vec![crate::tests::used("db", false)];
    volumes
        .acquire("c1", uses.clone(), RootFs::default())
        .await
        .unwrap();
    board.pull();
    std::fs::remove_file(board.known()).unwrap();
    let volumes = board.start();
    assert_eq!(volumes.names(), ["db"]);
    assert!(volumes.acquire("c1", uses, RootFs::default()).await.is_err());
}

#[test]
fn a_volume_moves_between_card_and_disk_whatever_the_leader_hears_of_it() {
    let board = Board::new();
    write(&board.start(), "db", "0");
    board.plug();
    for (disk, committed, new) in [
        (DISK, true, "1"),
        (CARD, false, "2"),
        (DISK, false, "3"),
        (CARD, true, "4"),
    ] {
        let volumes = board.start();
        let id = set_aside(&volumes);
        volumes
            .switch_disks(&[("db".to_owned(), staged(&volumes, disk, new))])
            .unwrap();
        board.start().settle(&id, committed).unwrap();
        let volumes = board.start();
        assert!(volumes.is_on("db", disk) && volumes.link_disks(|_| true).is_empty());
        assert_eq!(rows(&volumes, "db"), new);
    }
    board.start().discard_moved(std::time::Duration::ZERO).unwrap();
    assert!(is_empty(&board.mount_point().join("moved-volumes")));
}

#[test]
fn a_move_that_is_undone_without_its_disk_is_rolled_back_when_the_disk_returns() {
    let board = Board::new();
    board.plug();
    write(&board.start(), "db", "1");
    let id = set_aside(&board.start());
    board.pull();
    board.start().settle(&id, false).unwrap();
    assert!(create(&board.start(), "db").is_err());
    board.plug();
    assert_eq!(rows(&board.start(), "db"), "1");
}

#[test]
fn a_restore_replaces_a_volume_whose_disk_is_missing() {
    let board = Board::new();
    board.plug();
    write(&board.start(), "db", "lost");
    board.pull();
    let (volumes, id) = (board.start(), OperationId::from("r".repeat(25)));
    let area = volumes.staging_area(Some(&id), "db", true).unwrap();
    area.create().unwrap();
    std::fs::rename(staged(&volumes, CARD, "saved"), area.files()).unwrap();
    volumes.hold_for_restore(&id, &["db".to_owned()]).unwrap();
    volumes.seal_restore(&id, &[area], "").unwrap();
    volumes.settle(&id, true).unwrap();
    board.plug();
    assert_eq!(board.start().link_disks(|_| true).len(), 1);
    assert_eq!(rows(&volumes, "db"), "saved");
}

#[test]
fn a_disk_with_a_link_in_place_of_a_volumes_own_files_is_refused() {
    for (link, is_refused) in [
        ("volumes", true),
        ("volumes/photos", true),
        ("volumes/photos/_data", true),
        ("volumes/photos/volume.json", true),
        ("volumes/photos/_data/latest", false),
        ("shortcut", false),
    ] {
        let disk = tempfile::tempdir().unwrap();
        let path = disk.path().join(link);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink("/nonexistent", path).unwrap();
        let refusal = super::prepare_disk(disk.path()).err();
        assert_eq!(
            refusal.is_some_and(|error| error.to_string().contains("symbolic link")),
            is_refused,
            "{link}"
        );
    }
}
