use super::*;
use crate::logs::records::{HEAD, MAX_LINE};
use crate::logs::writer::encode;
use crate::logs::writer::log_file::LogFile;
use std::fs::File;
use std::io::Write as _;

/// A log with these lines, written as fast as can be.
fn write(folder: &Path, limits: LogLimits, lines: impl IntoIterator<Item = (Source, Vec<u8>)>) {
    let mut file = LogFile::new(folder, folder.join("mark"), limits);
    for (source, line) in lines {
        let mut record = Vec::new();
        encode(&mut record, source, &line);
        file.write(&record);
    }
}

fn options(tail: Option<u64>, follow: bool) -> LogOptions {
    LogOptions {
        stdout: true,
        stderr: true,
        follow,
        tail,
        since: None,
        until: None,
    }
}

async fn texts(stream: LogStream) -> Vec<String> {
    stream
        .map(|line| String::from_utf8(line.unwrap().data.to_vec()).unwrap())
        .collect()
        .await
}

/// A board's logs, with one container that is yet to start.
struct Board {
    dir: tempfile::TempDir,
    logs: Logs,
}

impl Board {
    fn new() -> Self {
        Self {
            dir: tempfile::tempdir().unwrap(),
            logs: Logs::start(|folder| folder.join("ended").exists()),
        }
    }

    fn folder(&self) -> PathBuf {
        self.dir.path().join("l")
    }

    fn container(&self) -> (TaskId, String, PathBuf) {
        ("t".into(), "id".to_owned(), self.folder())
    }

    fn read(&self, tail: Option<u64>, follow: bool) -> LogStream {
        self.logs.read(options(tail, follow), vec![self.container()])
    }

    /// It runs, writes these pieces and is gone.
    async fn run(&self, pieces: &[&str]) {
        let fifos = self.dir.path().join("f");
        self.logs
            .attach("id", &fifos, &self.folder(), LogLimits::default())
            .unwrap();
        let mut out = File::options()
            .write(true)
            .open(fifo(&fifos, Source::Stdout))
            .unwrap();
        for piece in pieces {
            out.write_all(piece.as_bytes()).unwrap();
        }
        drop(out);
        self.logs.close("id").await;
    }

    /// It won't be started again.
    fn end(&self) {
        std::fs::create_dir_all(self.folder()).unwrap();
        File::create(self.folder().join("ended")).unwrap();
    }
}

#[tokio::test]
async fn written_lines_are_read_followed_and_tailed() {
    let board = Board::new();
    let follower = board.read(None, true);
    board.end();
    board.run(&["one\ntwo\nthr", "ee"]).await;
    assert_eq!(texts(follower).await, ["one\n", "two\n", "three"]);
    assert_eq!(texts(board.read(Some(1), false)).await, ["three"]);
    assert_eq!(texts(board.read(Some(1), true)).await, ["three"]);
}

#[tokio::test]
async fn a_container_is_followed_from_its_start_and_over_one_that_fails() {
    let board = Board::new();
    let mut follower = board.read(None, true);
    let mut next = async || follower.next().await.unwrap().unwrap().data;
    board.run(&["first\n"]).await;
    assert_eq!(next().await, "first\n");
    board.run(&["second\n"]).await;
    assert_eq!(next().await, "second\n");
    // Whoever asks for a container that runs is not kept waiting when it does not.
    let running = board.logs.read_running(options(Some(1), true), board.container());
    assert_eq!(texts(running).await, ["second\n"]);
    drop(follower);
    board.logs.open.closed().await;
}

#[tokio::test]
async fn a_damaged_end_is_cut_off_and_later_lines_are_read() {
    let board = Board::new();
    repair(&board.folder()).unwrap();
    board.run(&["one\n"]).await;
    let path = board.folder().join("log");
    let whole = std::fs::read(&path).unwrap();
    for (damage, next) in [
        // Half a record, and a head alone.
        (&whole[..whole.len() - 1], "two\n"),
        (&whole[..HEAD], "three\n"),
        (&whole[..3], "four\n"),
        (&[0; 4096][..], "five\n"),
    ] {
        let before = std::fs::read(&path).unwrap();
        let mut file = File::options().append(true).open(&path).unwrap();
        file.write_all(damage).unwrap();
        // This one came before the log was mended.
        let mut follower = board.read(None, true);
        assert_eq!(follower.next().await.unwrap().unwrap().data, "one\n");
        repair(&board.folder()).unwrap();
        assert_eq!(std::fs::read(&path).unwrap(), before);
        board.run(&[next]).await;
        let mut later = follower.map(|line| line.unwrap().data);
        while later.next().await.unwrap() != next {}
    }
    let all = ["one\n", "two\n", "three\n", "four\n", "five\n"];
    assert_eq!(texts(board.read(None, false)).await, all);
}

/// Of more lines than are kept in memory, over several files and from one stream or both.
#[tokio::test]
async fn the_last_lines_are_found_wherever_they_begin() {
    let board = Board::new();
    let lines = (0..20_000).map(|number| {
        let source = if number % 4 == 0 {
            Source::Stderr
        } else {
            Source::Stdout
        };
        (source, format!("{number}\n").into_bytes())
    });
    let limits = LogLimits {
        file_size: 100_000,
        files: 5,
    };
    write(&board.folder(), limits, lines);
    let all = texts(board.read(None, false)).await;
    assert_eq!(all.len(), 20_000);
    for count in [0, 1, 1023, 1024, 1025, 7000, 19_999, 20_000, 30_000] {
        let last = texts(board.read(Some(count), false)).await;
        let from = all.len().saturating_sub(usize::try_from(count).unwrap());
        assert!(last == all[from..], "{count}: {} lines", last.len());
    }
    let errors = LogOptions {
        stdout: false,
        ..options(Some(3), false)
    };
    let last = board.logs.read(errors, vec![board.container()]);
    assert_eq!(texts(last).await, ["19988\n", "19992\n", "19996\n"]);
}

#[tokio::test]
async fn following_the_end_of_a_log_gives_later_lines() {
    let board = Board::new();
    board.run(&["one\n", "two\n"]).await;
    let mut follower = board.read(Some(1), true).map(|line| line.unwrap().data);
    assert_eq!(follower.next().await.unwrap(), "two\n");
    board.run(&["three\n"]).await;
    assert_eq!(follower.next().await.unwrap(), "three\n");
}

#[tokio::test]
async fn a_follower_that_is_some_files_behind_misses_no_line() {
    let board = Board::new();
    let mut follower = board.read(None, true).map(|line| line.unwrap().data);
    board.run(&["first\n"]).await;
    assert_eq!(follower.next().await.unwrap(), "first\n");
    let lines = (0..8).map(|number| format!("line {number} of some length\n"));
    let limits = LogLimits {
        file_size: 64,
        files: 5,
    };
    let written = lines.clone().map(|line| (Source::Stdout, line.into_bytes()));
    write(&board.folder(), limits, written);
    board.run(&["last\n"]).await;
    for line in lines {
        assert_eq!(follower.next().await.unwrap(), line);
    }
}

#[tokio::test]
async fn long_lines_come_in_pieces() {
    let board = Board::new();
    let long = "x".repeat(MAX_LINE + 5);
    board.run(&[&long, "\n"]).await;
    let sizes: Vec<usize> = texts(board.read(None, false))
        .await
        .iter()
        .map(String::len)
        .collect();
    assert_eq!(sizes, [MAX_LINE, 6]);
}

#[test]
fn one_file_only_begins_again_when_it_is_full() {
    let dir = tempfile::tempdir().unwrap();
    let limits = LogLimits {
        file_size: 64,
        files: 1,
    };
    let line = (Source::Stdout, b"a line of some length\n".to_vec());
    write(dir.path(), limits, std::iter::repeat_n(line, 10));
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    assert!(std::fs::metadata(dir.path().join("log")).unwrap().len() < 128);
}
