//! Locks between Bramble's jobs, and between Bramble and real restic.

use super::*;
use crate::lock::{LockFile, Mode};
use std::process::Stdio;
use std::sync::{Mutex, mpsc};
use std::time::Duration;

fn with_a_backup() -> Board {
    let board = Board::new();
    fs::write(board.path("db/_data/file"), noise(100_000)).unwrap();
    board.save();
    board
}

#[test]
fn prune_leaves_a_running_backup_alone() {
    if skip_without_restic() {
        return;
    }
    let board = with_a_backup();
    fs::write(board.path("db/_data/photo"), noise(100_000)).unwrap();
    let ((arrived, has_arrived), (go_on, may_go_on)) = (mpsc::sync_channel(0), mpsc::sync_channel::<()>(0));
    let may_go_on = Mutex::new(may_go_on);
    let held = board.open_with(move |kind| {
        if kind == Kind::Snapshot {
            arrived.send(()).unwrap();
            let _ = may_go_on.lock().unwrap().recv();
        }
        Ok(())
    });
    let saving = board.saving();
    let saver = std::thread::spawn(move || held.save(&saving));
    has_arrived.recv().unwrap();
    let holder = board.open().forget_later(1, &[]).unwrap().locked_by.unwrap();
    assert!(holder.starts_with("a backup job on "), "{holder}");
    let refused = board.run_restic("prune").unwrap_err();
    assert!(refused.contains("already locked"), "{refused}");
    drop(go_on);
    saver.join().unwrap().unwrap();
    assert_eq!(board.files(Kind::Lock), [] as [PathBuf; 0]);
    assert_eq!(board.restore("back"), Restored::default());
    assert_eq!(seen(&board.path("back/_data")), seen(&board.path("db/_data")));
}

#[test]
fn restic_honours_a_refreshed_exclusive_lock() {
    if skip_without_restic() {
        return;
    }
    let board = with_a_backup();
    let opened = board.open();
    let lock = opened.lock(Mode::Exclusive, Duration::ZERO).unwrap();
    let first = board.files(Kind::Lock);
    opened
        .storage
        .write_lock(&opened.cipher, Mode::Exclusive)
        .unwrap();
    let refreshed = board.files(Kind::Lock);
    assert!(
        refreshed.len() == 1 && refreshed != first,
        "{first:?} {refreshed:?}"
    );
    let refused = board.run_restic("snapshots").unwrap_err();
    assert!(refused.contains("locked exclusively"), "{refused}");
    drop(lock);
    board.run_restic("snapshots").unwrap();
}

fn wait_for_a_lock(board: &Board) {
    while board.files(Kind::Lock).is_empty() {
        std::thread::park_timeout(Duration::from_millis(20));
    }
}

#[test]
fn restics_locks_are_honoured() {
    if skip_without_restic() {
        return;
    }
    let board = with_a_backup();
    let mut backup = board.restic("backup --stdin");
    let mut backup = backup
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_for_a_lock(&board);
    let holder = board.open().forget_later(1, &[]).unwrap().locked_by.unwrap();
    assert!(holder.starts_with("restic ("), "{holder}");
    board.save();
    backup.stdin.take().unwrap().write_all(b"a laptop").unwrap();
    assert!(backup.wait().unwrap().success());

    // This command takes the exclusive lock, and then waits for somebody to write to the pipe.
    let pipe = board.path("password");
    rustix::fs::mknodat(
        rustix::fs::CWD,
        &pipe,
        rustix::fs::FileType::Fifo,
        0o600.into(),
        0,
    )
    .unwrap();
    let mut exclusive = board.restic("key passwd --new-password-file");
    let mut exclusive = exclusive.arg(&pipe).stdout(Stdio::null()).spawn().unwrap();

    // Its lock's file is not enough: restic gives the lock up if another lock appears a moment later.
    let _reading = fs::File::options().write(true).open(&pipe).unwrap();
    let refused = board.open().save(&board.saving());
    exclusive.kill().unwrap();
    exclusive.wait().unwrap();
    assert!(matches!(refused, Err(Error::Locked { .. })), "{refused:?}");
}

#[test]
fn stale_locks_are_ignored_and_brambles_own_removed() {
    let board = with_a_backup();
    let opened = board.open();
    let own = LockFile::of_this_process(Mode::Exclusive);
    let killed = LockFile {
        pid: u32::MAX,
        ..own.clone()
    };
    let of_restic = LockFile {
        time: own.time - SignedDuration::from_mins(31),
        boot: String::new(),
        ..own
    };
    opened.add_json(Kind::Lock, &killed).unwrap();
    let stays = opened.add_json(Kind::Lock, &of_restic).unwrap();
    assert_eq!(opened.forget_later(1, &[]).unwrap(), Forgotten::default());
    assert_eq!(
        board.files(Kind::Lock),
        [board.path("disk").join(folder::layout(Kind::Lock, &stays))]
    );
}

#[test]
fn a_job_whose_lock_has_run_out_changes_nothing() {
    let board = with_a_backup();
    let opened = board.open();
    let _lock = opened.lock(Mode::Shared, Duration::ZERO).unwrap();
    opened
        .storage
        .lease
        .set_valid_until(Some(tokio::time::Instant::now()));
    opened
        .storage
        .write_lock(&opened.cipher, Mode::Shared)
        .unwrap_err();
    let snapshot = opened.snapshot_files().unwrap().0.remove(0);
    opened.repository.delete_snapshots(&[snapshot.id]).unwrap_err();
    let refused = opened.add_snapshot(snapshot).unwrap_err().to_string();
    assert!(refused.contains("could not be refreshed"), "{refused}");
}
