//! Real repositories in temporary folders: what is saved comes back.

mod append_only;
mod audits;
mod damage;
mod locks;
mod moments;
mod old_repositories;
mod pauses;
mod reads;
mod relocation;
mod rot;
mod sftp;
mod spare;
mod staging;

use super::*;
use crate::folder::Folder;
use crate::kind::Kind;
use crate::place::{Access, Place, Way};
use crate::repository::{open_prepared, prepare_files};
use crate::source::TICK;
use crate::storage::Files;
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use rustic_core::jiff::{SignedDuration, Timestamp};
use rustic_core::{BytesList, Id};
use rustix::fs::{XattrFlags, lgetxattr, lsetxattr};
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs;
use std::io::{Error as IoError, ErrorKind, Result as IoResult, Seek as _, SeekFrom, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

const KEY: &str = "ABCD-EFGH-JKLM-NPQR-STUV-WXYZ-2345";

#[must_use]
fn skip_without_restic() -> bool {
    verdict::skip_without(&[("restic", "restic")])
}

impl Opened {
    /// Prunes at a time when today's snapshots are no longer recent.
    fn forget_later(&self, days: usize, protected: &[String]) -> Result<Forgotten, Error> {
        let retention = Retention {
            days,
            protected: protected.to_vec(),
            ..Retention::default()
        };
        self.forget(&retention, Timestamp::now() + SignedDuration::from_hours(72))
    }
}

/// A board with a volume, and a disk for its backups.
struct Board {
    folder: TempDir,
    place: Place,
}

impl Board {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let place = Place {
            name: "/mnt/usb".to_owned(),
            way: Way::Folder(folder.path().join("disk")),
            access: Access::default(),
        };
        create(&place, KEY).unwrap();
        fs::create_dir_all(folder.path().join("db/_data")).unwrap();
        Self { folder, place }
    }

    fn path(&self, path: &str) -> PathBuf {
        self.folder.path().join(path)
    }

    /// Returns once the volume's files are old enough: a backup takes those of the last [`TICK`] to be still changing.
    fn saving(&self) -> Saving {
        let old_enough = Timestamp::now() + TICK;
        while Timestamp::now() <= old_enough {
            std::thread::park_timeout(TICK.unsigned_abs());
        }
        Saving {
            name: "/volumes/db".to_owned(),
            folder: self.path("db"),
            entries: vec!["_data".to_owned()],
            excluded: model::Exclusions::default(),
            host: "home-1".to_owned(),
            is_twin: false,
            ..Saving::default()
        }
    }

    fn open(&self) -> Opened {
        let mut opened = open(&self.place, KEY, Report::default()).unwrap();
        opened.max_lock_wait = std::time::Duration::ZERO;
        opened
    }

    /// Real restic, on the same repository.
    fn restic(&self, words: &str) -> Command {
        let mut command = Command::new("restic");
        command
            .args(["--no-cache", "--repo"])
            .arg(self.path("disk"))
            .args(words.split(' '));
        command.env("RESTIC_PASSWORD", KEY);
        command
    }

    /// The output of restic; an error if it fails.
    fn run_restic(&self, words: &str) -> Result<String, String> {
        let ended = self.restic(words).output().unwrap();
        let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        if ended.status.success() {
            Ok(said)
        } else {
            Err(said)
        }
    }

    /// The repository's files of a kind, the largest first.
    fn files(&self, kind: Kind) -> Vec<PathBuf> {
        let mut files = Folder::new(self.path("disk")).list(kind).unwrap();
        files.sort_by_key(|(_, size)| std::cmp::Reverse(*size));
        files
            .iter()
            .map(|(id, _)| self.path("disk").join(folder::layout(kind, id)))
            .collect()
    }

    /// The same on a disk where this happens before each file is written, locks excepted.
    fn open_with(&self, happens: impl Fn(Kind) -> IoResult<()> + Send + Sync + 'static) -> Opened {
        let disk = MockDisk(Folder::new(self.path("disk")), happens);
        let prepared = prepare_files(Box::new(disk), "/mnt/usb", Report::default());
        open_prepared(prepared, KEY).unwrap()
    }

    fn save(&self) -> Saved {
        self.open().save(&self.saving()).unwrap()
    }

    /// Restores the last snapshot into a new folder.
    fn restore(&self, to: &str) -> Restored {
        let opened = self.open();
        let last = opened.snapshots().unwrap().pop().unwrap();
        assert_eq!(
            (last.path.as_str(), last.host.as_str()),
            ("/volumes/db", "home-1")
        );
        fs::create_dir(self.path(to)).unwrap();
        let content = opened.content(&last.id).unwrap();
        content
            .restore("/volumes/db", &self.path(to), false, &Report::default())
            .unwrap()
    }
}

/// Everything below a folder: by path, what a program could see of it.
pub(crate) fn seen(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut all = BTreeMap::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(at) = folders.pop() {
        for entry in fs::read_dir(&at).unwrap() {
            let path = entry.unwrap().path();
            let meta = path.symlink_metadata().unwrap();
            let content = match (meta.is_dir(), meta.is_symlink(), meta.is_file()) {
                (true, ..) => {
                    folders.push(path.clone());
                    String::new()
                }
                (_, true, _) => format!("{:?}", fs::read_link(&path).unwrap()),
                (.., true) => crate::cipher::id_of(&fs::read(&path).unwrap())
                    .to_hex()
                    .to_string(),
                _ => "special".to_owned(),
            };
            let (mode, owner, links) = (meta.mode(), (meta.uid(), meta.gid()), meta.nlink());
            let time = (meta.mtime(), meta.mtime_nsec());
            let size = if meta.is_dir() { 0 } else { meta.len() };
            let facts = format!("{mode:o} {owner:?} {links} {time:?} {size} {content}");
            all.insert(path.strip_prefix(folder).unwrap().to_owned(), facts);
        }
    }
    all
}

/// Makes files of all kinds in a folder. True if its file system takes attributes.
pub(crate) fn fill(data: &Path) -> bool {
    for name in [
        &b"caf\xe9 \xff"[..],
        b"two\nlines",
        b"quote\"back\\slash",
        b" space ",
        "größer".as_bytes(),
    ] {
        fs::write(data.join(OsStr::from_bytes(name)), name).unwrap();
    }
    fs::create_dir_all(data.join("empty/er")).unwrap();
    fs::write(data.join("nothing"), "").unwrap();
    fs::hard_link(data.join("two\nlines"), data.join("empty/linked")).unwrap();
    symlink("/nowhere/at all", data.join("link")).unwrap();
    let mut sparse = fs::File::create(data.join("sparse")).unwrap();
    sparse.seek(SeekFrom::Start(40 << 20)).unwrap();
    sparse.write_all(b"end").unwrap();
    sparse.set_len(48 << 20).unwrap();
    rustix::fs::mknodat(
        rustix::fs::CWD,
        data.join("pipe"),
        rustix::fs::FileType::Fifo,
        0o620.into(),
        0,
    )
    .unwrap();
    fs::set_permissions(data.join("empty"), fs::Permissions::from_mode(0o1770)).unwrap();
    fs::set_permissions(data.join("nothing"), fs::Permissions::from_mode(0o4711)).unwrap();
    fs::set_permissions(data, fs::Permissions::from_mode(0o700)).unwrap();
    lsetxattr(data.join("nothing"), "user.note", b"\0kept", XattrFlags::empty()).is_ok()
}

#[test]
fn everything_that_a_volume_may_have_comes_back() {
    let board = Board::new();
    let data = board.path("db/_data");
    let has_attributes = fill(&data);
    // Beside the volume's files: no part of the backup.
    fs::write(board.path("db/disk.img"), "x").unwrap();

    let saved = board.save();
    assert_eq!((saved.files, saved.problems), (10, Vec::<String>::new()));
    assert_eq!(board.restore("back"), Restored::default());
    assert!(!board.path("back/disk.img").exists());
    assert_eq!(seen(&board.path("back/_data")), seen(&data));
    let mode = fs::metadata(board.path("back/_data")).unwrap().mode();
    assert_eq!(mode & 0o7777, 0o700);
    assert!(fs::metadata(board.path("back/_data/sparse")).unwrap().blocks() < 4096);
    if has_attributes {
        let mut value = [0; 16];
        let length = lgetxattr(board.path("back/_data/nothing"), "user.note", &mut value).unwrap();
        assert_eq!(&value[..length], b"\0kept");
    }

    // Once more: nothing has changed, and hardly anything is added.
    assert!(board.save().added < 4096);
    let opened = board.open();
    assert_eq!(opened.remove(&[saved.id]).unwrap().removed, 1);
    assert_eq!(opened.snapshots().unwrap().len(), 1);
    let last = opened.snapshots().unwrap().pop().unwrap();
    let content = opened.content(&last.id).unwrap();
    let mut file = Vec::new();
    content.file("/volumes/db/_data/two\nlines", &mut file).unwrap();
    assert_eq!(file, b"two\nlines");
    let refused = |path: &str| content.file(path, &mut Vec::new()).unwrap_err().to_string();
    assert!(
        refused("/volumes/db/_data/none").contains("the snapshot does not contain /volumes/db/_data/none")
    );
    assert!(refused("/volumes/db/_data/empty").contains("is not a regular file"));
}

#[test]
fn an_inventory_has_the_files_below_the_named_entries() {
    let board = Board::new();
    let data = board.path("db/_data");
    fs::create_dir_all(data.join("album/day")).unwrap();
    for name in ["album/day/a", "other"] {
        fs::write(data.join(name), "abc").unwrap();
    }
    let saved = board.save();
    let content = board.open().content(&saved.id).unwrap();
    let inventory = |folder: &str| {
        let mut lines = Vec::<u8>::new();
        content
            .inventory(folder, &["album".to_owned()].into(), &mut lines)
            .unwrap();
        lines
    };
    let only: model::FileEntry = serde_json::from_slice(&inventory("/volumes/db/_data")).unwrap();
    assert_eq!((only.name.as_str(), only.size), ("album/day/a", 3));
    let modified = data.join(&only.name).metadata().unwrap().modified().unwrap();
    assert_eq!(only.modified, model::Timestamp::try_from(modified).unwrap());
    assert!(inventory("/volumes/db/_data/missing").is_empty());
}

#[test]
fn an_entry_comes_back_with_its_own_metadata() {
    let board = Board::new();
    let (data, back) = (board.path("db/_data"), board.path("back"));
    fill(&data);
    let saved = board.save();
    let content = board.open().content(&saved.id).unwrap();
    fs::create_dir(&back).unwrap();
    for (name, kind) in [("empty", "folder"), ("link", "other"), ("nothing", "file")] {
        let path = format!("/volumes/db/_data/{name}");
        assert_eq!(content.folder(&path).unwrap()["Kind"], kind);
        let restored = content.restore_entry(&path, &back, false, &Report::default());
        assert_eq!(restored.unwrap(), Restored::default());
        let name = Path::new(name);
        assert_eq!(seen(&back)[name], seen(&data)[name]);
    }
    assert_eq!(fs::read(back.join("empty/linked")).unwrap(), b"two\nlines");
}

/// Does some work with a server of this machine, whose address it gets.
pub(crate) fn with_server(router: axum::Router, work: impl FnOnce(&str)) {
    let (runtime, stop) = (Runtime::new().unwrap(), CancellationToken::new());
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let serving = axum::serve(listener, router).into_future();
    let serving = runtime.spawn(stop.clone().run_until_cancelled_owned(serving));
    work(&url);
    stop.cancel();
    runtime.block_on(serving).unwrap();
}

/// A disk on which something happens before each file is written.
struct MockDisk<F>(Folder, F);

impl<F: Fn(Kind) -> IoResult<()> + Send + Sync + 'static> Files for MockDisk<F> {
    fn create(&self) -> IoResult<()> {
        self.0.create()
    }
    fn list(&self, kind: Kind) -> IoResult<Vec<(Id, u32)>> {
        self.0.list(kind)
    }
    fn read(&self, kind: Kind, id: &Id, part: Option<(u32, u32)>) -> IoResult<Bytes> {
        self.0.read(kind, id, part)
    }
    fn write(&self, kind: Kind, id: &Id, content: BytesList) -> IoResult<()> {
        if kind != Kind::Lock {
            (self.1)(kind)?;
        }
        Files::write(&self.0, kind, id, content)
    }
    fn remove(&self, kind: Kind, id: &Id) -> IoResult<()> {
        self.0.remove(kind, id)
    }
}

#[test]
fn a_full_disk_is_said_and_older_snapshots_stay() {
    let board = Board::new();
    fs::write(board.path("db/_data/first"), "first").unwrap();
    board.save();
    let noise: Vec<u8> = (0..3_000_000_u32)
        .flat_map(|at| at.wrapping_mul(2_654_435_761).to_le_bytes())
        .collect();
    fs::write(board.path("db/_data/large"), noise).unwrap();
    for room in 0..3 {
        let room = AtomicUsize::new(room);
        let take = move |_| match room.try_update(Relaxed, Relaxed, |room| room.checked_sub(1)) {
            Ok(_) => Ok(()),
            Err(_) => Err(IoError::new(ErrorKind::StorageFull, "No space left on device")),
        };
        let failed = board.open_with(take).save(&board.saving()).unwrap_err();
        let text = failed.to_string();
        assert!(
            text.contains("/mnt/usb: writing failed: No space left on device"),
            "{text}"
        );
    }
    assert_eq!(board.open().snapshots().unwrap().len(), 1);
    board.restore("back");
    assert_eq!(fs::read(board.path("back/_data/first")).unwrap(), b"first");
    assert!(!board.path("back/_data/large").exists());
}

/// Bytes that can't be compressed.
fn noise(bytes: usize) -> Vec<u8> {
    let mut noise = vec![0; bytes];
    ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut noise).unwrap();
    noise
}

#[test]
fn an_interrupted_backup_resumes_with_its_uploads_after_a_prune() {
    for fails_at in [Kind::Index, Kind::Snapshot] {
        let board = Board::new();
        fs::write(board.path("db/_data/film"), noise(2_000_000)).unwrap();
        let line = move |kind| {
            if kind == fails_at {
                Err(IoError::other("the line is down"))
            } else {
                Ok(())
            }
        };
        board.open_with(line).save(&board.saving()).unwrap_err();
        board.open().forget_later(1, &[]).unwrap();
        board.open().prune(1, false).unwrap();
        assert!(board.save().added < 10_000, "{fails_at:?}");
        assert_eq!(board.restore("back"), Restored::default());
    }
}

#[test]
fn packs_stay_small_in_a_repository_that_restic_made() {
    if skip_without_restic() {
        return;
    }
    let board = Board::new();
    fs::remove_dir_all(board.path("disk")).unwrap();
    board.run_restic("init").unwrap();
    fs::write(board.path("db/_data/film"), noise(20 << 20)).unwrap();
    board.save();
    // A pack is closed by the blob that fills it, which has up to 8 MiB.
    assert!(fs::metadata(&board.files(Kind::Pack)[0]).unwrap().len() < 17 << 20);
}

#[test]
fn another_board_writes_to_the_disk_by_http() {
    let board = Board::new();
    let socket = board.path("socket");
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap();
    let folder = board.path("other disk");
    fs::create_dir(&folder).unwrap();
    let stop = tokio_util::sync::CancellationToken::new();
    let served = folder.clone();
    let answer = move |request: axum::extract::Request| {
        let folder = Folder::new(&served);
        async move {
            let path = request
                .uri()
                .path()
                .strip_prefix("/repository/")
                .unwrap()
                .to_owned();
            let request =
                request.map(|body| body.into_data_stream().map_err(|error| error.to_string()).boxed());
            server::answer(folder, &path, request)
                .await
                .map(axum::body::Body::from_stream)
        }
    };
    let router = axum::Router::new().fallback(answer);
    let listener = runtime.block_on(async { tokio::net::UnixListener::bind(&socket).unwrap() });
    let serving = axum::serve(listener, router).with_graceful_shutdown(stop.clone().cancelled_owned());
    let serving = runtime.spawn(serving.into_future());

    let place = Place {
        name: "home-2:/mnt/usb".to_owned(),
        way: Way::Rest("http://board/repository/".to_owned(), Some(socket)),
        access: Access::default(),
    };
    let refused = |key: &str| open(&place, key, Report::default()).err();
    assert_eq!(refused(KEY), Some(Error::NoRepository(place.name.clone())));
    create(&place, KEY).unwrap();
    assert_eq!(refused("wrong"), Some(Error::WrongKey(place.name.clone())));
    fs::write(board.path("db/_data/file"), vec![7; 3 << 20]).unwrap();
    open(&place, KEY, Report::default())
        .unwrap()
        .save(&board.saving())
        .unwrap();
    let opened = open(&place, KEY, Report::default()).unwrap();
    let last = opened.snapshots().unwrap().pop().unwrap();
    let mut file = Vec::new();
    opened
        .content(&last.id)
        .unwrap()
        .file("/volumes/db/_data/file", &mut file)
        .unwrap();
    assert_eq!(file, vec![7; 3 << 20]);
    // The disk is pulled out.
    fs::remove_dir_all(&folder).unwrap();
    fs::create_dir(&folder).unwrap();
    assert_eq!(refused(KEY), Some(Error::NoRepository(place.name.clone())));
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 0);
    stop.cancel();
    runtime.block_on(serving).unwrap().unwrap();
}

#[test]
fn old_snapshots_go_and_what_others_need_stays() {
    let board = Board::new();
    fs::write(board.path("db/_data/file"), "one").unwrap();
    let protected = [board.save().id];
    fs::write(board.path("db/_data/file"), "two").unwrap();
    board.save();
    assert_eq!(board.open().forget_later(3, &protected).unwrap().removed, 0);
    assert_eq!(board.open().forget_later(3, &[]).unwrap().removed, 1);
    assert_eq!(board.open().forget_later(3, &[]).unwrap().removed, 0);
    board.restore("back");
    assert_eq!(fs::read(board.path("back/_data/file")).unwrap(), b"two");
}

#[test]
fn snapshots_of_other_programs_stay() {
    let board = Board::new();
    fs::write(board.path("db/_data/file"), "one").unwrap();
    board.save();
    let opened = board.open();
    let mut others = opened.repository.get_all_snapshots().unwrap();
    for other in &mut others {
        "restic backup".clone_into(&mut other.summary.as_mut().unwrap().command);
    }
    opened.repository.save_snapshots(others).unwrap();
    board.save();
    assert_eq!(board.open().forget_later(1, &[]).unwrap().removed, 1);
    assert_eq!(board.open().snapshots().unwrap().len(), 2);
}

/// The clock of a board was a year ahead for a night.
#[test]
fn a_snapshot_of_a_time_to_come_is_not_the_newest_for_ever() {
    let board = Board::new();
    let file = board.path("db/_data/file");
    fs::write(&file, "one").unwrap();
    board.save();
    let opened = board.open();
    let mut ahead = opened.repository.get_all_snapshots().unwrap();
    let right: Vec<_> = ahead.iter().map(|one| one.id).collect();
    for one in &mut ahead {
        one.time = one.time.saturating_add(SignedDuration::from_hours(365 * 24));
    }
    opened.repository.save_snapshots(ahead).unwrap();
    opened.repository.delete_snapshots(&right).unwrap();
    for content in ["two", "three"] {
        fs::write(&file, content).unwrap();
        board.save();
    }
    for (folder, removed) in [("first", 2), ("second", 0)] {
        board.restore(folder);
        assert_eq!(fs::read(board.path(folder).join("_data/file")).unwrap(), b"three");
        assert_eq!(board.open().forget_later(1, &[]).unwrap().removed, removed);
    }
}
