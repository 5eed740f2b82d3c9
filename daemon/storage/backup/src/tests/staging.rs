//! Restores beside a volume that is in use.

use super::*;
use crate::restore::Disk;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

const MEGABYTE: usize = 1_000_000;
const PHOTO: u64 = 100_000;

/// A saved volume, and its restore into `staged`.
struct Case {
    board: Board,
    restore: StagedRestore,
    saved: BTreeMap<PathBuf, String>,
}

impl Case {
    fn new(fill: impl FnOnce(&Path)) -> Self {
        let board = Board::new();
        fill(&board.path("db/_data"));
        let restore = StagedRestore {
            snapshot: board.save().id,
            path: "/volumes/db".to_owned(),
            folder: board.path("staged"),
            alone: true,
            reuse: Reuse {
                live: Some(board.path("db/_data")),
                scratch: board.path("scratch"),
            },
        };
        let saved = seen(&board.path("db"));
        Self {
            board,
            restore,
            saved,
        }
    }

    fn with_photos() -> Self {
        Self::new(|data| {
            fs::create_dir(data.join("album")).unwrap();
            for name in ["album/a", "album/b", "c"] {
                fs::write(data.join(name), noise(PHOTO as usize)).unwrap();
            }
        })
    }

    fn live(&self, name: &str) -> PathBuf {
        self.board.path("db/_data").join(name)
    }

    fn staged(&self, name: &str) -> PathBuf {
        self.board.path("staged/_data").join(name)
    }

    fn is_shared(&self, name: &str) -> bool {
        let inode = |path: PathBuf| path.symlink_metadata().unwrap().ino();
        inode(self.live(name)) == inode(self.staged(name))
    }

    fn try_stage(&self, opened: Opened, report: &Report) -> Result<Staged, Error> {
        fs::create_dir_all(&self.restore.folder).unwrap();
        fs::create_dir_all(&self.restore.reuse.scratch).unwrap();
        opened
            .content(&self.restore.snapshot)?
            .stage(&self.restore, report)
    }

    fn stage(&self) -> Staged {
        let staged = self.try_stage(self.board.open(), &Report::default()).unwrap();
        assert_eq!(self.restore.state(), StagingState::Current(staged.clone()));
        staged
    }

    /// After a power cut, no record of an earlier pass counts.
    fn cut_power(&self) {
        fs::remove_file(self.board.path("scratch/summary.json")).unwrap();
        assert_eq!(self.restore.state(), StagingState::Incomplete);
    }

    /// The bytes that the restore needs, if they exceed the free ones.
    fn shortage(&self, free: u64) -> Option<u64> {
        let measured = self.measure(std::slice::from_ref(&self.restore), free);
        measured.shortages.first().map(|shortage| shortage.needed)
    }

    fn measure(&self, restores: &[StagedRestore], free: u64) -> Measured {
        let disk = Disk {
            device: 1,
            block: 4096,
            free,
            reserve: 0,
        };
        self.board
            .open()
            .measure_on(restores, None, |_| Some(disk))
            .unwrap()
    }

    /// Deletes the live files as a swap does, and compares the staged ones with the saved ones.
    fn assert_restored(&self) {
        fs::remove_dir_all(self.board.path("db")).unwrap();
        assert_eq!(seen(&self.restore.folder), self.saved);
    }
}

/// Changes a byte of a file, and neither its size nor its time of modification.
fn corrupt(path: &Path, at: u64) {
    let file = fs::File::options().read(true).write(true).open(path).unwrap();
    let (modified, mut byte) = (file.metadata().unwrap().modified().unwrap(), [0]);
    file.read_exact_at(&mut byte, at).unwrap();
    file.write_all_at(&[!byte[0]], at).unwrap();
    file.set_modified(modified).unwrap();
}

#[test]
fn unchanged_files_of_all_kinds_are_shared_and_stay_as_they_are() {
    let case = Case::new(|data| _ = fill(data));
    let staged = case.stage();
    assert_eq!((staged.fetched, &staged.restored), (0, &Restored::default()));
    assert!(
        ["sparse", "nothing", "empty/linked"]
            .iter()
            .all(|name| case.is_shared(name))
    );
    fs::rename(&case.restore.folder, case.board.path("undone")).unwrap();
    fs::remove_dir_all(case.board.path("undone")).unwrap();
    assert_eq!(seen(&case.board.path("db")), case.saved);
    case.cut_power();
    case.stage();
    case.cut_power();
    assert_eq!(case.stage().fetched, 0);
    case.assert_restored();
}

#[test]
fn only_what_differs_is_fetched() {
    let case = Case::with_photos();
    fs::remove_file(case.live("album/a")).unwrap();
    fs::set_permissions(case.live("c"), fs::Permissions::from_mode(0o600)).unwrap();
    fs::write(case.live("album/later"), "x").unwrap();
    let staged = case.stage();
    assert_eq!((staged.fetched, staged.unchanged), (PHOTO, 2 * PHOTO));
    assert!(case.is_shared("album/b") && !case.is_shared("c"));
    assert_eq!(fs::metadata(case.live("c")).unwrap().mode() & 0o777, 0o600);
    case.assert_restored();
}

#[test]
fn corruption_with_equal_metadata_is_repaired_by_one_blob() {
    let case = Case::new(|data| fs::write(data.join("film"), noise(12 * MEGABYTE)).unwrap());
    corrupt(&case.live("film"), 11_000_000);
    let corrupted = fs::read(case.live("film")).unwrap();
    let staged = case.stage();
    assert!(staged.fetched > 0 && staged.fetched <= 8 << 20, "{staged:?}");
    assert!(fs::read(case.live("film")).unwrap() == corrupted);
    case.assert_restored();
}

#[test]
fn files_that_change_after_they_were_shared_are_fetched_again() {
    let case = Case::with_photos();
    assert_eq!(case.stage().fetched, 0);
    // Lets the clock tick.
    case.board.saving();
    corrupt(&case.live("album/a"), 5);
    fs::remove_file(case.live("c")).unwrap();
    let corrupted = fs::read(case.live("album/a")).unwrap();
    assert_eq!(case.restore.state(), StagingState::Changed);
    assert_eq!(case.stage().fetched, PHOTO);
    assert!(fs::read(case.live("album/a")).unwrap() == corrupted && case.is_shared("album/b"));
    // The records of the other files are still there.
    fs::write(case.live("album/b"), "later").unwrap();
    assert_eq!(case.restore.state(), StagingState::Changed);
    assert_eq!(case.stage().fetched, 2 * PHOTO);
    case.assert_restored();
}

#[test]
fn a_write_to_an_open_file_without_a_live_name_is_noticed() {
    let case = Case::with_photos();
    let open = fs::File::options().write(true).open(case.live("c")).unwrap();
    case.stage();
    fs::remove_file(case.live("c")).unwrap();
    case.cut_power();
    case.stage();
    open.write_all_at(b"later", 0).unwrap();
    assert_eq!(case.restore.state(), StagingState::Changed);
    case.stage();
    case.assert_restored();
}

#[test]
fn hard_links_come_back_as_they_were_saved() {
    let case = Case::new(|data| {
        fs::create_dir(data.join("folder")).unwrap();
        for name in ["a", "b", "single", "twin"] {
            fs::write(data.join(name), "alike").unwrap();
            let file = fs::File::open(data.join(name)).unwrap();
            file.set_modified(std::time::UNIX_EPOCH).unwrap();
        }
        fs::hard_link(data.join("a"), data.join("folder/a")).unwrap();
        fs::hard_link(data.join("b"), data.join("folder/b")).unwrap();
    });
    // A program has merged equal files.
    fs::remove_file(case.live("twin")).unwrap();
    fs::hard_link(case.live("single"), case.live("twin")).unwrap();
    case.stage();
    assert!(case.is_shared("folder/a") && case.is_shared("folder/b") && !case.is_shared("twin"));
    fs::write(case.live("folder/a"), "later").unwrap();
    case.stage();
    assert_eq!(fs::read(case.live("a")).unwrap(), b"later");
    case.cut_power();
    assert_eq!(case.stage().fetched, 0);
    case.assert_restored();
}

#[test]
fn a_resumed_restore_verifies_its_files_and_removes_strangers() {
    let mut case = Case::with_photos();
    case.restore.reuse.live = None;
    assert_eq!(case.stage().fetched, 3 * PHOTO);
    case.cut_power();
    corrupt(&case.staged("album/a"), 5);
    fs::create_dir_all(case.staged("album/stranger/below")).unwrap();
    fs::write(case.board.path("staged/stranger"), "x").unwrap();
    let staged = case.stage();
    assert_eq!((staged.fetched, staged.resumed), (PHOTO, 2 * PHOTO));
    case.assert_restored();
}

/// A disk that can be pulled out.
struct LooseDisk(Folder, Arc<AtomicBool>);

impl Files for LooseDisk {
    fn create(&self) -> IoResult<()> {
        self.0.create()
    }
    fn list(&self, kind: Kind) -> IoResult<Vec<(Id, u32)>> {
        self.0.list(kind)
    }
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> IoResult<Bytes> {
        match self.1.load(Relaxed) {
            true => Err(IoError::other("the disk is gone")),
            false => self.0.read(kind, id, part),
        }
    }
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> IoResult<()> {
        Files::write(&self.0, kind, id, content)
    }
    fn remove(&self, kind: Kind, id: &Id) -> IoResult<()> {
        self.0.remove(kind, id)
    }
}

#[test]
fn an_interrupted_file_is_continued() {
    let mut case = Case::new(|data| fs::write(data.join("film"), noise(40 * MEGABYTE)).unwrap());
    case.restore.reuse.live = None;
    let is_gone = Arc::new(AtomicBool::new(false));
    let disk = LooseDisk(Folder::new(case.board.path("disk")), is_gone.clone());
    let opened = open_prepared(prepare_files(Box::new(disk), "/mnt/usb", Report::default()), KEY).unwrap();
    let pull = Report::new(move |_, _| is_gone.store(true, Relaxed));
    case.try_stage(opened, &pull).unwrap_err();
    assert_eq!(case.restore.state(), StagingState::Incomplete);
    assert!(case.shortage(0).unwrap() < 40_000_000);
    let staged = case.stage();
    assert!(
        staged.resumed > 0 && staged.fetched + staged.resumed == 40_000_000,
        "{staged:?}"
    );
    case.assert_restored();
}

#[test]
fn links_and_pipes_in_the_live_folder_are_not_followed() {
    let case = Case::with_photos();
    fs::rename(case.live("album"), case.board.path("elsewhere")).unwrap();
    symlink(case.board.path("elsewhere"), case.live("album")).unwrap();
    fs::remove_file(case.live("c")).unwrap();
    let fifo = rustix::fs::FileType::Fifo;
    rustix::fs::mknodat(rustix::fs::CWD, case.live("c"), fifo, 0o644.into(), 0).unwrap();
    assert_eq!(case.stage().fetched, 3 * PHOTO);
    case.assert_restored();
}

#[test]
fn only_files_that_differ_need_room() {
    let case = Case::with_photos();
    assert_eq!(case.shortage(PHOTO / 2), None);
    fs::write(case.live("c"), "later").unwrap();
    assert!((PHOTO..2 * PHOTO).contains(&case.shortage(PHOTO / 2).unwrap()));
    // Volumes on one file system add up.
    let both = [case.restore.clone(), case.restore.clone()];
    assert_eq!(case.shortage(2 * PHOTO), None);
    assert_eq!(case.measure(&both, 2 * PHOTO).shortages[0].restores, [0, 1]);
    assert_eq!(case.board.open().measure(&both, None).unwrap().shortages, []);
    assert!(!case.restore.folder.exists() && !case.restore.reuse.scratch.exists());
    case.stage();
    assert_eq!(case.shortage(PHOTO / 2), None);
}

#[test]
fn holes_need_no_room_but_files_that_compress_do() {
    let mut case = Case::new(|data| {
        let sparse = fs::File::create(data.join("sparse")).unwrap();
        for megabyte in 0..20 {
            sparse.write_all_at(&noise(100), megabyte << 20).unwrap();
        }
        fs::write(data.join("text"), "yes\n".repeat(MEGABYTE)).unwrap();
    });
    case.restore.reuse.live = None;
    assert_eq!(case.shortage(5_000_000), None);
    assert!((4_000_000..5_000_000).contains(&case.shortage(3_000_000).unwrap()));
}

#[test]
fn a_measurement_names_lost_files_and_a_missing_snapshot() {
    let mut case = Case::with_photos();
    fs::remove_file(&case.board.files(Kind::Pack)[0]).unwrap();
    case.board.open().check(Depth::Share).unwrap();
    let missing = case
        .board
        .open()
        .measure(std::slice::from_ref(&case.restore), None)
        .unwrap_err();
    assert!(
        missing.to_string().starts_with("there is no snapshot"),
        "{missing}"
    );
    // The check has rewritten the snapshot as damaged.
    case.restore.snapshot = case.board.open().snapshots().unwrap().pop().unwrap().id;
    let lost = ["_data/album/a", "_data/album/b", "_data/c"];
    assert_eq!(case.measure(std::slice::from_ref(&case.restore), 0).lost, [lost]);
    assert_eq!(case.stage().restored.lost, lost);
}
