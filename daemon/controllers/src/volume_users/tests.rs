//! Stops, pauses and hooks, with containers that fail at each point.

use super::fake::{FakeContainers, writer};
use super::hooks::Hooks;
use super::pause::{Paused, resume_left};
use super::*;
use model::LocalState::{Exited, Paused as Frozen, Running};
use tempfile::TempDir;

const HOOKS: [(&str, &str); 2] = [
    ("bramble.backup.pre", "dump"),
    ("bramble.backup.post", "remove dump"),
];

struct Board {
    containers: FakeContainers,
    users: Users,
    _state: TempDir,
}

fn board(all: impl IntoIterator<Item = LocalContainer>) -> Board {
    let containers = FakeContainers::default();
    all.into_iter().for_each(|container| containers.add(container));

    let state = tempfile::tempdir().unwrap();
    let volumes = Volumes::open(state.path(), Arc::default());
    Board {
        users: containers.users(&volumes, state.path()),
        containers,
        _state: state,
    }
}

fn db() -> [String; 1] {
    ["db".to_owned()]
}

async fn pause_writers(users: &Users) -> Result<Paused, String> {
    Paused::begin(users, users.writers(&db()).await?.to_pause).await
}

#[tokio::test]
async fn a_backup_pauses_only_the_writers_of_its_volumes() {
    let mut reader = writer("reader", "db", &[]);
    reader.mounts[0].writable = false;
    let board = board([
        writer("postgres", "db", &[]),
        writer("gallery", "photos", &[]),
        reader,
        writer("exempt", "db", &[(PAUSE, "false")]),
    ]);

    let writers = board.users.writers(&db()).await.unwrap();
    assert_eq!(writers.live_volumes, BTreeSet::from(db()));

    let paused = Paused::begin(&board.users, writers.to_pause).await.unwrap();
    assert_eq!(board.containers.states(), [Frozen, Running, Running, Running]);

    paused.resume().await;
    assert_eq!(board.containers.states(), [Running; 4]);
    assert_eq!(board.users.paused_for_backup().await, BTreeSet::new());
}

#[tokio::test]
async fn a_container_that_the_owner_has_paused_stays_paused() {
    let mut own = writer("postgres", "db", &[]);
    own.state = Frozen;
    let board = board([own, writer("worker", "db", &[])]);

    // The daemon ends during the pause, and the next backup cleans up.
    drop(pause_writers(&board.users).await.unwrap());
    assert_eq!(board.containers.states(), [Frozen, Frozen]);

    resume_left(&board.users).await;
    assert_eq!(board.containers.states(), [Frozen, Running]);
}

#[tokio::test]
async fn a_failed_pause_resumes_the_other_writers() {
    let board = board([writer("postgres", "db", &[]), writer("worker", "db", &[])]);
    board.containers.break_down("worker");

    assert!(pause_writers(&board.users).await.is_err());
    assert_eq!(board.containers.states(), [Running, Running]);
    assert_eq!(
        board.users.paused_for_backup().await,
        BTreeSet::from(["worker".to_owned()])
    );
}

#[tokio::test(start_paused = true)]
async fn the_next_backup_resumes_a_container_that_got_stuck() {
    let board = board([writer("postgres", "db", &[]), writer("worker", "db", &[])]);
    let paused = pause_writers(&board.users).await.unwrap();

    board.containers.break_down("postgres");
    paused.resume().await;
    assert_eq!(board.containers.states(), [Frozen, Running]);

    board.containers.repair();
    resume_left(&board.users).await;
    assert_eq!(board.containers.states(), [Running, Running]);
}

#[tokio::test]
async fn a_stop_waits_for_a_backups_pause_and_fails_for_the_owners() {
    let board = board([writer("postgres", "db", &[])]);

    let paused = pause_writers(&board.users).await.unwrap();
    let refusal = board.users.to_stop(&db()).await.unwrap_err();
    assert!(matches!(refusal, Error::Unavailable(_)), "{refusal:?}");
    paused.resume().await;

    let postgres = writer("postgres", "db", &[]);
    board.containers.set_paused(&postgres, true).await.unwrap();
    let refusal = board.users.to_stop(&db()).await.unwrap_err();
    assert!(matches!(refusal, Error::Conflict(_)), "{refusal:?}");
}

#[tokio::test]
async fn a_failed_stop_keeps_the_holds_of_the_other_containers() {
    let board = board([writer("postgres", "db", &[]), writer("worker", "db", &[])]);
    board.containers.break_down("postgres");

    let mut held = Vec::new();
    assert!(board.users.hold(&mut held, &db()).await.is_err());
    assert_eq!(board.containers.states(), [Running, Exited]);

    held.pop().unwrap().release(true).await;
    assert_eq!(board.containers.states(), [Running, Running]);
}

#[tokio::test]
async fn the_post_hook_of_a_cancelled_backup_runs_before_the_next_pre_hook() {
    let board = board([writer("postgres", "db", &HOOKS)]);

    drop(Hooks::begin(&board.users, &db()).await);
    let (hooks, _) = Hooks::begin(&board.users, &db()).await;
    assert_eq!(board.containers.commands(), ["dump", "remove dump", "dump"]);

    assert_eq!(hooks.end().await, [""; 0]);
    assert_eq!(board.containers.commands().len(), 4);
}

#[tokio::test]
async fn a_failed_hook_is_reported_and_the_other_hooks_run() {
    let board = board([writer("postgres", "db", &HOOKS), writer("worker", "db", &HOOKS)]);
    board.containers.break_down("postgres");

    let (_hooks, failures) = Hooks::begin(&board.users, &db()).await;
    assert_eq!(
        failures,
        ["container postgres: bramble.backup.pre: the shim does not answer"]
    );
    assert_eq!(board.containers.commands(), ["dump"]);
}
