//! Files that change between the passes of a backup.

use super::*;
use std::process::Stdio;

pub(super) fn begin(board: &Board) -> Moment {
    board.open().begin_moment(vec![board.saving()]).unwrap()
}

pub(super) fn shell(board: &Board, script: &str) {
    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(board.path("db/_data"));
    assert!(shell.status().unwrap().success(), "{script}");
}

/// Ends the backup after `resume` has run. Checks that the backup has the files and the totals from before that.
pub(super) fn check_moment(board: &Board, moment: Moment, resume: impl FnOnce()) {
    let data = board.path("db/_data");
    let expected = seen(&data);
    let facts = expected
        .keys()
        .map(|path| data.join(path).symlink_metadata().unwrap());
    let totals = facts
        .filter(|facts| !facts.is_dir())
        .fold((0_u64, 0_u64), |(files, bytes), facts| {
            (files + 1, bytes + if facts.is_file() { facts.len() } else { 0 })
        });
    resume();
    let saved = moment.finish(&[]).unwrap().remove(0);
    let snapshots = board.open().snapshots().unwrap();
    assert!(
        matches!(&snapshots[..], [only] if only.is_whole()),
        "{snapshots:?}"
    );
    board.restore("back");
    assert_eq!(seen(&board.path("back/_data")), expected);
    assert_eq!((saved.files, saved.bytes), totals);
    if !skip_without_restic() {
        board.run_restic("check --read-data").unwrap();
    }
}

#[test]
fn later_passes_bring_every_kind_of_change() {
    let board = Board::new();
    shell(
        &board,
        "mkdir -p a/b gone kept moved/deep was-folder; for f in a/b/file gone/file kept/file moved/deep/file was-file linked; do echo $f > $f; done
         ln linked kept/link",
    );
    let mut moment = begin(&board);
    shell(
        &board,
        "echo more >> a/b/file; rm -r gone; mv moved a/here; mkdir -p new/deep; echo new > new/deep/file; chmod 700 kept",
    );
    moment.catch_up().unwrap();
    moment.prepare().unwrap();
    shell(
        &board,
        "echo more >> a/here/deep/file; echo more >> new/deep/file; echo more >> linked; rm a/b/file; ln -s /etc/passwd a/b/link
         rm was-file; mkdir was-file; touch was-file/file; rmdir was-folder; echo file > was-folder",
    );
    assert_eq!(moment.read_paused(), [""; 0]);
    check_moment(&board, moment, || shell(&board, "rm -r ./*"));
}

/// As LMDB and Prometheus write.
#[test]
fn writes_through_a_mapping_are_found() {
    check_mapped_writes(|_| ());
}

#[test]
fn writes_through_a_mapping_are_found_after_the_clock_is_set_back() {
    check_mapped_writes(|moment| moment.part().set_clock_back(SignedDuration::from_hours(1)));
}

fn check_mapped_writes(before_pause: impl FnOnce(&mut Moment)) {
    if verdict::skip_without(&[("python3", "python3")]) {
        return;
    }
    let board = Board::new();
    fs::write(board.path("db/_data/mapped"), noise(2 << 20)).unwrap();
    let script = "import mmap, sys\nfile = open(sys.argv[1], 'r+b')\npages = mmap.mmap(file.fileno(), 0)\n\
                  for line in sys.stdin:\n    pages[int(line) * 100000] = pages[0] = ord(line[0])\n    print(flush=True)";
    let mut python = Command::new("python3");
    python.args(["-c", script]).arg(board.path("db/_data/mapped"));
    let mut writer = python
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut write = |text: &str| {
        writeln!(writer.stdin.as_ref().unwrap(), "{text}").unwrap();
        std::io::Read::read_exact(writer.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    };
    write("1");
    let mut moment = begin(&board);
    write("2");
    moment.catch_up().unwrap();
    before_pause(&mut moment);
    write("3");
    if !moment.read_paused().is_empty() {
        moment.catch_up().unwrap();
        moment.read_paused();
    }
    check_moment(&board, moment, || write("4"));
    drop(writer.stdin.take());
    writer.wait().unwrap();
}

#[test]
fn a_flood_of_changes_leads_to_a_look_at_all_files() {
    let board = Board::new();
    shell(
        &board,
        "mkdir -p a/deep b; for f in file gone a/deep/file b/gone b/kept; do echo old > $f; done",
    );
    let mut moment = begin(&board);
    for number in 0..=crate::watch::MAX_CHANGES {
        let path = board.path(&format!("db/_data/{number}"));
        fs::write(&path, "").and_then(|()| fs::remove_file(path)).unwrap();
    }
    shell(&board, "echo new > file; rm gone b/gone; mv a b/moved");
    assert_eq!(moment.read_paused(), [""; 0]);
    check_moment(&board, moment, || shell(&board, "rm -r ./*"));
}

#[test]
fn a_change_during_a_pass_is_reported_and_reasons_mark_the_snapshot() {
    let board = Board::new();
    let file = board.path("db/_data/file");
    let count = AtomicUsize::new(0);
    let busy = board.open_with(move |_| fs::write(&file, count.fetch_add(1, Relaxed).to_string()));
    let mut moment = busy.begin_moment(vec![board.saving()]).unwrap();
    assert_eq!(moment.catch_up().unwrap(), ["/volumes/db"]);
    assert_eq!(board.open().snapshots().unwrap(), []);
    moment.finish(&["it kept changing".to_owned()]).unwrap();
    assert!(board.open().snapshots().unwrap()[0].incomplete);
}

#[test]
fn a_stream_that_fails_leaves_no_snapshot() {
    let board = Board::new();
    let saving = Saving {
        entries: vec!["file".to_owned()],
        ..board.saving()
    };
    let broken = std::io::Read::chain(&b"half"[..], fs::File::open(board.path("db")).unwrap());
    board.open().save_stream(&saving, broken).unwrap_err();
    assert_eq!(board.open().snapshots().unwrap(), []);
    let saved = board.open().save_stream(&saving, &b"whole"[..]).unwrap();
    let mut file = Vec::new();
    board
        .open()
        .content(&saved.id)
        .unwrap()
        .file("/volumes/db/file", &mut file)
        .unwrap();
    assert_eq!(file, b"whole");
    if !skip_without_restic() {
        board.run_restic("check --read-data").unwrap();
        assert_eq!(
            board.run_restic("--quiet dump latest /volumes/db/file").unwrap(),
            "whole"
        );
    }
}
