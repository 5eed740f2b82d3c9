use super::*;
use crate::NewVolume;
use crate::restore::exchange;
use exec::VolumeMount;
use std::fs;

/// `new` does not exist before its restore.
const NAMES: [&str; 3] = ["db", "new", "photos"];

struct Board(tempfile::TempDir);

fn id() -> OperationId {
    OperationId::from("r".repeat(25))
}

fn fill(area: &StagingArea, content: &str) {
    area.create().unwrap();
    fs::create_dir_all(area.files().join("_data")).unwrap();
    fs::write(area.files().join("_data/file"), content).unwrap();
}

impl Board {
    fn new() -> Self {
        let board = Self(tempfile::tempdir().unwrap());
        for name in ["db", "photos"] {
            let new = NewVolume {
                name: name.to_owned(),
                ..NewVolume::default()
            };
            board.start().create(new).unwrap();
            fs::write(board.start().data(name).join("file"), "old").unwrap();
        }
        board
    }

    /// The volumes after a power cut.
    fn start(&self) -> Volumes {
        Volumes::open(self.0.path(), Default::default())
    }

    fn areas(&self) -> [StagingArea; 3] {
        NAMES.map(|name| self.start().staging_area(Some(&id()), name, true).unwrap())
    }

    fn fetch(&self) {
        self.areas().iter().for_each(|area| fill(area, "restored"));
    }

    fn hold(&self) {
        self.start()
            .hold_for_restore(&id(), &NAMES.map(str::to_owned))
            .unwrap();
    }

    fn seal(&self) {
        self.fetch();
        self.hold();
        self.start()
            .seal_restore(&id(), &self.areas(), "receipt")
            .unwrap();
    }

    fn sealed(&self, name: &str) -> PathBuf {
        self.start().entry(&format!(".restored-{}-{}", id(), key(name)))
    }

    fn contents(&self) -> [String; 3] {
        NAMES.map(|name| fs::read_to_string(self.start().data(name).join("file")).unwrap_or_default())
    }

    fn held(&self) -> [bool; 3] {
        NAMES.map(|name| self.start().check_not_held(name).is_err())
    }

    /// Settles twice, and checks that nothing is left of the restore but the files that are set aside.
    fn settle(&self, committed: bool) {
        for _ in 0..2 {
            self.start().settle(&id(), committed).unwrap();
            self.start().discard_staging(&id()).unwrap();
        }
        assert_eq!(self.held(), [false; 3]);
        for entry in self.start().set_aside_entries() {
            self.start().discard_set_aside(&entry.id, &entry.volume).unwrap();
        }
        self.start().empty_trash();
        let left =
            Vec::from_iter(folder_names(&self.start().shared.volumes).filter(|name| name.starts_with('.')));
        assert_eq!(left, [""; 0]);
    }
}

#[test]
fn staged_files_survive_a_restart_and_hold_nothing() {
    let board = Board::new();
    board.fetch();
    assert!(
        board
            .areas()
            .iter()
            .all(|area| area.files().join("_data/file").exists())
    );
    assert_eq!(board.areas().map(|area| area.live.is_some()), [true, false, true]);
    assert_eq!(board.held(), [false; 3]);
    assert_eq!(board.start().names(), ["db", "photos"]);
    assert_eq!(board.start().inventory().volumes.len(), 2);
    assert_eq!(board.start().with_files().len(), 2);
    assert_eq!(board.start().staging_operations(), [id()].into());
    board.settle(true);
    assert_eq!(board.contents(), ["old", "", "old"]);
}

#[test]
fn an_undone_restore_changes_nothing_wherever_it_was_cut() {
    for steps in 0..4 {
        let board = Board::new();
        board.fetch();
        match steps {
            0 => {}
            1 => board.hold(),
            2 => {
                board.hold();
                fs::rename(board.areas()[0].files(), board.sealed("db")).unwrap();
            }
            _ => board.seal(),
        }
        assert_eq!(board.held(), [steps > 0; 3]);
        assert_eq!(board.start().staged_receipt(&id()).is_some(), steps == 3);
        board.settle(false);
        assert_eq!(board.contents(), ["old", "", "old"], "{steps}");
    }
}

#[test]
fn a_seal_that_was_cut_is_repeated_without_stale_records() {
    let board = Board::new();
    board.fetch();
    board.hold();
    let area = &board.areas()[0];
    fs::write(area.scratch().join("summary"), "complete").unwrap();
    fs::rename(area.files(), board.sealed("db")).unwrap();
    area.create().unwrap();
    assert!(!area.scratch().join("summary").exists());
    board.seal();
    board.settle(true);
    assert_eq!(board.contents(), ["restored"; 3]);
}

#[test]
fn a_committed_restore_swaps_all_volumes_wherever_it_was_cut() {
    for swapped in 0..=NAMES.len() {
        let board = Board::new();
        board.seal();
        assert_eq!(board.start().inventory().volumes.len(), 3);
        for name in &NAMES[..swapped] {
            board.start().swap_in(&board.sealed(name), name).unwrap();
        }
        assert_eq!(board.held(), [true; 3]);
        // Once a volume is swapped, a leader that has forgotten the operation can't undo it.
        board.settle(swapped == 0);
        assert_eq!(board.contents(), ["restored"; 3], "{swapped}");
    }
}

#[test]
fn unneeded_files_are_deleted_after_the_volumes_are_released() {
    let board = Board::new();
    board.seal();
    board.start().settle(&id(), false).unwrap();
    let trash = || {
        folder_names(&board.start().shared.volumes)
            .filter(|name| name.starts_with(DISCARDED))
            .count()
    };
    assert_eq!((board.held(), trash()), ([false; 3], 5));
    board.start().empty_trash_beside("db");
    assert_eq!(trash(), 0);
}

#[test]
fn another_restore_replaces_staged_files_but_not_sealed_files() {
    let (board, other) = (Board::new(), OperationId::from("o".repeat(25)));
    board.fetch();
    board.start().staging_area(Some(&other), "db", true).unwrap();
    assert_eq!(
        board.areas().map(|area| area.files().exists()),
        [false, true, true]
    );
    board.seal();
    for operation in [Some(&other), None] {
        assert!(board.start().staging_area(operation, "db", true).is_err());
    }
    assert!(
        board
            .start()
            .hold_for_restore(&other, &["db".to_owned()])
            .is_err()
    );
}

#[test]
fn a_restore_without_an_operation_is_swapped_at_once_or_forgotten() {
    let board = Board::new();
    let volumes = board.start();
    assert!(volumes.staging_area(None, "db", false).is_err());
    for name in ["db", "new"] {
        let area = volumes.staging_area(None, name, true).unwrap();
        fill(&area, "restored");
        volumes.swap_staged(&area, "").unwrap();
    }
    fill(&volumes.staging_area(None, "photos", true).unwrap(), "half");
    board.settle(false);
    assert_eq!(board.contents(), ["restored", "restored", "old"]);
}

#[test]
fn the_journal_of_one_volume_is_that_of_protocol_3() {
    let board = Board::new();
    let (volumes, [area, ..]) = (board.start(), board.areas());
    fill(&area, "restored");
    volumes.hold_for_restore(&id(), &["db".to_owned()]).unwrap();
    volumes.seal_restore(&id(), &[area], "receipt").unwrap();
    let staged = inode(&volumes.entry(&format!(".restored-{}", id()))).unwrap();
    assert_eq!(
        fs::read_to_string(board.0.path().join("transfers").join(id().as_str())).unwrap(),
        format!(r#"{{"volumes":["db"],"side":{{"Restoring":{{"staged":{staged},"receipt":"receipt"}}}}}}"#)
    );
    board.settle(true);
    assert_eq!(board.contents(), ["restored", "", "old"]);
}

#[test]
fn a_replicated_volume_is_swapped_once_in_its_own_file_system() {
    let state = tempfile::tempdir().unwrap();
    let mounts = [("db".to_owned(), VolumeMount::Mounted)];
    let (_mounts, replicated) = tokio::sync::watch::channel(mounts.into_iter().collect());
    let volumes = Volumes::open_beside(state.path(), Default::default(), replicated);
    let (mounted, area) = (volumes.folder("db"), || {
        volumes.staging_area(Some(&id()), "db", true).unwrap()
    });
    fs::create_dir_all(mounted.join("_data")).unwrap();
    fill(&area(), "restored");
    assert!(area().files().starts_with(&mounted));
    assert_eq!(
        (area().swapped_receipt(), volumes.staging_operations()),
        (None, [id()].into())
    );
    volumes.swap_staged(&area(), "receipt").unwrap();
    // As if the power was cut before the exchange.
    exchange(&area().files().join("_data"), &mounted.join("_data")).unwrap();
    assert_eq!(area().swapped_receipt(), None);
    volumes.swap_staged(&area(), "receipt").unwrap();
    assert_eq!(area().swapped_receipt().as_deref(), Some("receipt"));
    volumes.discard_staging(&id()).unwrap();
    volumes.empty_trash();
    assert_eq!(Vec::from_iter(folder_names(&mounted)), ["_data"]);
    assert_eq!(
        fs::read_to_string(mounted.join("_data/file")).unwrap(),
        "restored"
    );
}

#[tokio::test]
async fn a_prepared_container_starts_only_after_the_swap() {
    let board = Board::new();
    board.seal();
    let volumes = board.start();
    let mount = model::Mount {
        source: Some("db".to_owned()),
        ..model::Mount::default()
    };
    let container = model::ContainerSpec {
        mounts: Some(vec![mount]),
        ..model::ContainerSpec::default()
    };
    let start = || {
        tokio::time::timeout(
            std::time::Duration::ZERO,
            volumes.wait_before_start("c1", &container),
        )
    };
    assert!(start().await.is_err());
    volumes.settle(&id(), true).unwrap();
    assert!(start().await.is_ok());
}

#[test]
fn excluded_files_stay_though_no_backup_has_noted_their_pattern() {
    let board = Board::new();
    let volumes = board.start();
    fs::write(volumes.data("db").join("film"), "today").unwrap();

    let area = volumes.staging_area(None, "db", true).unwrap();
    let area = area.keeping(["film"].into_iter().collect());
    fill(&area, "restored");
    volumes.swap_staged(&area, "receipt").unwrap();

    let read = |name| fs::read_to_string(volumes.data("db").join(name)).unwrap();
    assert_eq!(["file", "film"].map(read), ["restored", "today"]);
}
