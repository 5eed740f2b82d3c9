use super::*;
use crate::NewVolume;
use model::{AsideCause, FileChange, IntendedAction, Timestamp};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

/// The files of the snapshot that all restores take.
const SNAPSHOT: [(&str, &str); 3] = [("rows", "saved"), ("2026/a.jpg", "a"), ("2026/b.jpg", "b")];

type Files = BTreeMap<String, String>;

struct Board {
    dir: tempfile::TempDir,
    /// A volume's name, or the path of an included folder.
    name: String,
}

fn id(letter: &str) -> OperationId {
    OperationId::from(letter.repeat(25))
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn read_all(folder: &Path, prefix: &str, all: &mut Files) {
    for name in folder_names(folder) {
        let (path, name) = (folder.join(&name), format!("{prefix}{name}"));
        if path.is_dir() {
            read_all(&path, &format!("{name}/"), all);
        } else {
            all.insert(name, fs::read_to_string(path).unwrap());
        }
    }
}

impl Board {
    /// A board whose data has changed since the snapshot.
    fn new(is_folder: bool) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let name = if is_folder {
            dir.path().join("home").display().to_string()
        } else {
            "home".to_owned()
        };
        let board = Self { dir, name };

        if !is_folder {
            let new = NewVolume {
                name: board.name.clone(),
                ..NewVolume::default()
            };
            board.start().create(new).unwrap();
        }
        for (path, text) in SNAPSHOT {
            write(&board.live().join(path), text);
        }
        write(&board.live().join("rows"), "newer");
        write(&board.live().join("2026/wedding.jpg"), "in no backup");
        fs::set_permissions(board.live(), fs::Permissions::from_mode(0o751)).unwrap();
        board
    }

    /// The volumes after a power cut.
    fn start(&self) -> Volumes {
        Volumes::open(&self.dir.path().join("state"), Default::default())
    }

    fn live(&self) -> PathBuf {
        self.dir
            .path()
            .join("state/volumes")
            .join(&self.name)
            .join(self.suffix())
    }

    fn suffix(&self) -> &str {
        if self.name.starts_with('/') { "" } else { "_data" }
    }

    fn files(&self) -> Files {
        let mut all = Files::new();
        read_all(&self.live(), "", &mut all);
        all
    }

    /// Stages the snapshot as a job does, and seals it. Unchanged files are shared.
    fn seal(
        &self,
        id: &OperationId,
        undoes: Option<OperationId>,
        lost: &[String],
    ) -> std::result::Result<(), crate::VolumeError> {
        let origin = RestoreOrigin {
            snapshot: "snapshot".to_owned(),
            source: self.name.clone(),
            undoes,
        };
        let volumes = self.start();
        volumes
            .hold_for_restore(id, std::slice::from_ref(&self.name))
            .unwrap();
        let area = volumes.staging_area(Some(id), &self.name, true).unwrap();
        area.discard().unwrap();
        area.create().unwrap();

        for (path, text) in SNAPSHOT {
            let (live, staged) = (self.live().join(path), area.files().join("_data").join(path));
            fs::create_dir_all(staged.parent().unwrap()).unwrap();
            if lost.iter().any(|lost| lost == path) {
                continue;
            }
            if fs::read_to_string(&live).is_ok_and(|today| today == text) {
                fs::hard_link(live, staged).unwrap();
            } else {
                write(&staged, text);
            }
        }

        // Only a restore keeps today's files at such paths.
        let lost = if origin.undoes.is_none() { lost } else { &[] };
        volumes.seal_restore(id, &[area.with_origin(origin).lacking(lost)], "")
    }

    fn settle(&self, id: &OperationId, committed: bool) {
        self.start().settle(id, committed).unwrap();
        self.start().discard_staging(id).unwrap();
        self.start().empty_trash();
    }

    fn restore(&self, id: &OperationId, undoes: Option<OperationId>) {
        self.seal(id, undoes, &[]).unwrap();
        self.settle(id, true);
    }

    fn entries(&self) -> Vec<OperationId> {
        let all = self.start().set_aside_entries().into_iter();
        all.map(|entry| entry.id).collect()
    }

    async fn delete(&self, id: &OperationId, path: &str) {
        let cause = AsideCause::Deletion {
            path: path.to_owned(),
        };
        let change = FileChange::Remove(path.to_owned());
        let files = self.start().files(&self.name).await.unwrap();
        let deleted = files.keeping(id, cause, |tree, aside| tree.change_keeping(&change, aside));
        deleted.unwrap();
    }
}

#[test]
fn an_undo_gives_the_same_bytes_although_programs_have_written_into_shared_files() {
    for (is_folder, is_finished) in [(false, false), (false, true), (true, false), (true, true)] {
        let board = Board::new(is_folder);
        let before = board.files();
        board.restore(&id("r"), None);
        assert_eq!(board.files().len(), SNAPSHOT.len());

        if is_finished {
            let volumes = board.start();
            volumes.finish_set_aside();
            assert_eq!(volumes.set_aside_entries()[0].size.unwrap().files, 2);
            assert_eq!(board.live().join("2026/a.jpg").metadata().unwrap().nlink(), 1);
        }
        write(&board.live().join("2026/a.jpg"), "written in place");
        let after = board.files();

        board.restore(&id("u"), Some(id("r")));
        assert_eq!(board.files(), before);
        assert_eq!(board.live().metadata().unwrap().mode() & 0o777, 0o751);
        assert_eq!(board.entries(), [id("u")]);

        board.restore(&id("v"), Some(id("u")));
        assert_eq!(board.files(), after);
    }
}

#[test]
fn an_undo_that_is_cancelled_or_repeated_keeps_the_files() {
    for is_folder in [false, true] {
        let board = Board::new(is_folder);
        let before = board.files();
        board.restore(&id("r"), None);

        board.seal(&id("c"), Some(id("r")), &[]).unwrap();
        board.settle(&id("c"), false);
        board.start().finish_set_aside();
        assert_eq!(board.entries(), [id("r")]);

        board.seal(&id("u"), Some(id("r")), &[]).unwrap();
        board.restore(&id("u"), Some(id("r")));
        assert_eq!(board.files(), before);
    }
}

#[test]
fn a_power_cut_before_the_journal_is_removed_keeps_the_entry() {
    for (is_folder, committed) in [(false, true), (false, false), (true, true), (true, false)] {
        let board = Board::new(is_folder);
        let before = board.files();
        board.seal(&id("r"), None, &[]).unwrap();
        assert_eq!(board.entries(), []);

        let journal = board.dir.path().join("state/transfers").join(id("r").as_str());
        let text = fs::read(&journal).unwrap();
        board.settle(&id("r"), true);
        fs::write(journal, text).unwrap();
        board.settle(&id("r"), committed);

        board.restore(&id("u"), Some(id("r")));
        assert_eq!(board.files(), before);
    }
}

#[test]
fn a_cancelled_restore_sets_nothing_aside() {
    let board = Board::new(false);
    board.seal(&id("r"), None, &[]).unwrap();
    board.settle(&id("r"), false);

    assert_eq!(board.entries(), []);
    assert_eq!(folder_names(&board.dir.path().join("state/volumes")).count(), 1);
}

#[test]
fn a_file_that_the_backup_has_lost_stays_and_no_undo_lacks_a_file() {
    let board = Board::new(false);
    board.seal(&id("r"), None, &["2026/b.jpg".to_owned()]).unwrap();
    board.settle(&id("r"), true);
    assert_eq!(board.files()["2026/b.jpg"], "b");

    let refusal = board.seal(&id("u"), Some(id("r")), &["2026/a.jpg".to_owned()]);
    assert!(refusal.unwrap_err().to_string().contains("has lost 2026/a.jpg"));
    board.settle(&id("u"), false);
    assert_eq!(board.entries(), [id("r")]);
}

#[test]
fn a_link_in_an_entry_leads_no_deletion_elsewhere() {
    let board = Board::new(true);
    board.restore(&id("r"), None);

    let volumes = board.start();
    let data = data_in(
        &volumes
            .aside_folder(&id("r"), &board.name)
            .unwrap()
            .canonicalize()
            .unwrap(),
    );
    fs::remove_dir_all(&data).unwrap();
    std::os::unix::fs::symlink(board.live(), data).unwrap();

    volumes.finish_set_aside();
    assert_eq!(board.files().len(), SNAPSHOT.len());
    assert!(board.seal(&id("u"), Some(id("r")), &[]).is_err());
}

#[tokio::test]
async fn deleted_files_return_and_set_aside_what_has_taken_their_place() {
    let board = Board::new(false);
    let before = board.files();
    fs::set_permissions(board.live().join("2026"), fs::Permissions::from_mode(0o710)).unwrap();
    board.delete(&id("d"), "/2026/a.jpg").await;
    board.delete(&id("d"), "/rows").await;
    fs::remove_dir_all(board.live().join("2026")).unwrap();
    write(&board.live().join("rows"), "made again");

    board
        .start()
        .return_set_aside(&id("d"), "home", &id("u"))
        .await
        .unwrap();
    assert_eq!(board.files()["rows"], before["rows"]);
    assert_eq!(board.files()["2026/a.jpg"], "a");
    assert_eq!(
        board.live().join("2026").metadata().unwrap().mode() & 0o777,
        0o710
    );
    assert_eq!(board.entries(), [id("u")]);

    board
        .start()
        .return_set_aside(&id("u"), "home", &id("v"))
        .await
        .unwrap();
    assert_eq!(board.files()["rows"], "made again");
}

#[tokio::test]
async fn a_removed_volume_returns_unless_its_name_is_taken() {
    let board = Board::new(false);
    let before = board.files();
    let volumes = board.start();
    assert_eq!(volumes.outlook("home", IntendedAction::Removal).files, 4);
    assert_eq!(
        volumes
            .outlook("home", IntendedAction::Restore(Timestamp::now()))
            .files,
        0
    );

    volumes.remove_with_undo("home", &id("r"), "shop").unwrap();
    assert!(volumes.list().is_empty());

    let new = NewVolume {
        name: "home".to_owned(),
        ..NewVolume::default()
    };
    volumes.create(new).unwrap();
    assert!(
        volumes
            .return_set_aside(&id("r"), "home", &id("u"))
            .await
            .is_err()
    );

    volumes.remove("home", false).unwrap();
    volumes
        .return_set_aside(&id("r"), "home", &id("u"))
        .await
        .unwrap();
    assert_eq!((board.files(), board.entries()), (before, Vec::new()));
}

#[tokio::test]
async fn entries_go_after_a_week_or_for_room_and_the_oldest_first() {
    let board = Board::new(false);
    board.delete(&id("a"), "/rows").await;
    board.start().age_set_aside(3);
    board.delete(&id("b"), "/2026/a.jpg").await;
    board.delete(&id("c"), "/2026/b.jpg").await;

    let volumes = board.start();
    volumes.age_set_aside(8);
    volumes.expire_set_aside().unwrap();
    assert_eq!(board.entries(), [id("b"), id("c")]);

    let disk = &volumes.disks_with_set_aside()[0];
    volumes.give_up_set_aside(disk, 0, None).unwrap();
    assert!(volumes.set_aside_bytes(disk, None) > volumes.set_aside_bytes(disk, Some(&id("b"))));
    volumes.give_up_set_aside(disk, u64::MAX, Some(&id("b"))).unwrap();
    assert_eq!(board.entries(), [id("b")]);

    fs::remove_dir_all(board.dir.path().join("state").join(RECORDS)).unwrap();
    board.start().empty_trash();
    assert_eq!(folder_names(disk).count(), 1);
}
