//! The rules of sleep.

use super::activity::{CheckWork, Sample};
use super::{Board, Member, Phase, Work};
use exec::{GateState, Traffic};
use model::{SleepPolicy, SleepUse, Task, TaskState, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const SECOND: Duration = Duration::from_secs(1);
const MB: u64 = 1 << 20;

fn add(board: &mut Board, app: &str, id: &str, needed: Option<&str>, phase: Phase) {
    let mut task = Task {
        id: id.into(),
        service_id: id.into(),
        desired_state: TaskState::Running,
        ..Task::default()
    };
    task.status.state = TaskState::Running;
    task.origin.sleep = Some(Box::new(SleepPolicy {
        app: app.to_owned(),
        idle_seconds: 60,
        dependencies: needed.into_iter().map(Into::into).collect(),
        ..SleepPolicy::default()
    }));
    board.track(id.to_owned(), &task, Instant::now());
    member(board, id).phase = phase;
}

fn member<'a>(board: &'a mut Board, id: &str) -> &'a mut Member {
    board.members.get_mut(id).unwrap()
}

/// The app `wiki`, whose `web` depends on `db`.
fn wiki(phase: Phase) -> Board {
    let mut board = Board::default();
    add(&mut board, "wiki", "db", None, phase);
    add(&mut board, "wiki", "web", Some("db"), phase);
    board.apps.get_mut("wiki").unwrap().is_awake = phase == Phase::Awake;
    board
}

fn fall_asleep(board: &mut Board, app: &str) -> bool {
    let tasks = board.tasks(app);
    board.fall_asleep(app, &tasks)
}

#[test]
fn dependants_stop_first_and_start_last() {
    let mut board = wiki(Phase::Awake);
    assert!(!board.may_stop("web"));
    assert!(fall_asleep(&mut board, "wiki"));
    assert!(board.begin_stop("web") && !board.begin_stop("db"));
    member(&mut board, "web").phase = Phase::Asleep;
    assert!(board.begin_stop("db"));
    member(&mut board, "db").phase = Phase::Asleep;
    assert!(!board.must_wake("wiki") && !board.may_start("db"));
    board.wake("wiki", Instant::now());
    assert!(board.may_start("db") && !board.may_start("web"));
    member(&mut board, "db").phase = Phase::Awake;
    assert!(board.may_start("web"));
}

#[test]
fn an_unrelated_container_delays_a_start_only_while_it_stops() {
    let mut board = wiki(Phase::Awake);
    member(&mut board, "web").phase = Phase::Asleep;
    // The health check of `front` may need `web`.
    add(&mut board, "wiki", "front", None, Phase::Waking);
    assert!(board.may_start("web"));
    member(&mut board, "front").phase = Phase::Stopping;
    assert!(!board.may_start("web"));
}

#[test]
fn a_request_during_the_stop_spares_the_remaining_processes() {
    let mut board = wiki(Phase::Awake);
    assert!(fall_asleep(&mut board, "wiki") && board.begin_stop("web"));
    board.wake("wiki", Instant::now());
    assert_eq!(board.members["db"].gate(true), Some(GateState::Open));
    assert_eq!(board.members["web"].gate(true), Some(GateState::Closed));
}

#[test]
fn commands_new_tasks_and_a_lost_permission_keep_the_app_awake() {
    let changes: [fn(&mut Member); 3] = [
        |member| member.wake_locks = 1,
        |member| member.phase = Phase::Queued,
        |member| Arc::make_mut(&mut member.task).origin.sleep = None,
    ];
    for change in changes {
        let (mut awake, mut asleep) = (wiki(Phase::Awake), wiki(Phase::Asleep));
        change(member(&mut awake, "web"));
        change(member(&mut asleep, "web"));
        assert!(!fall_asleep(&mut awake, "wiki") && asleep.must_wake("wiki"));
        Arc::make_mut(&mut member(&mut asleep, "web").task).desired_state = TaskState::Shutdown;
        assert!(!asleep.must_wake("wiki"));
    }
}

#[test]
fn a_task_with_an_open_gate_is_never_stopped() {
    assert!(!wiki(Phase::Awake).fall_asleep("wiki", &["db".into()]));
}

#[test]
fn a_paused_container_neither_sleeps_nor_wakes() {
    let (mut awake, mut asleep) = (wiki(Phase::Awake), wiki(Phase::Asleep));
    member(&mut awake, "db").is_paused = true;
    member(&mut asleep, "db").is_paused = true;
    asleep.wake("wiki", Instant::now());
    assert!(!fall_asleep(&mut awake, "wiki") && !asleep.may_start("db"));
}

/// Apps of 300 MB: `old` and `recent` are awake, and `wanted` has just been requested.
fn crowded() -> Board {
    let (mut board, mut time) = (Board::default(), Instant::now());
    for (name, phase) in [
        ("old", Phase::Awake),
        ("recent", Phase::Awake),
        ("wanted", Phase::Asleep),
    ] {
        add(&mut board, name, name, None, phase);
        time += SECOND;
        let app = board.apps.get_mut(name).unwrap();
        (app.is_awake, app.last_active, app.peak) = (phase == Phase::Awake, time, 300 * MB);
    }
    board
}

#[test]
fn only_the_longest_idle_app_yields_its_memory() {
    let mut board = crowded();
    assert!(!board.claim_room("wanted", 100 * MB, Duration::ZERO));
    assert!(board.apps["old"].yields_to.is_some());
    assert!(fall_asleep(&mut board, "old") && board.apps["old"].yields_to.is_none());
    assert!(!board.claim_room("wanted", 100 * MB, SECOND));
    assert!(board.claim_room("wanted", 400 * MB, SECOND));
    assert!(board.apps["recent"].yields_to.is_none());
}

#[test]
fn an_app_that_barely_fits_starts_at_once_while_another_yields() {
    for (available, yields) in [(340 * MB, true), (420 * MB, false)] {
        let mut board = crowded();
        assert!(board.claim_room("wanted", available, Duration::ZERO));
        assert_eq!(board.apps["old"].yields_to.is_some(), yields);
    }
}

#[test]
fn an_app_starts_without_room_if_the_others_stay_in_use() {
    let mut board = crowded();
    for name in ["old", "recent"] {
        board.apps.get_mut(name).unwrap().last_active += 5 * SECOND;
    }
    assert!(!board.claim_room("wanted", 0, SECOND));
    assert!(board.claim_room("wanted", 0, 5 * SECOND));
}

#[test]
fn unmeasured_apps_start_in_turn_on_a_small_board() {
    for (available, start_together) in [(700 * MB, false), (7000 * MB, true)] {
        let mut board = wiki(Phase::Queued);
        add(&mut board, "blog", "blog", None, Phase::Queued);
        assert!(board.claim_room("wiki", available, Duration::ZERO));
        assert_eq!(
            board.claim_room("blog", available, Duration::ZERO),
            start_together
        );
        assert!(board.claim_room("blog", available, 60 * SECOND));
    }
}

fn cpu(millis: u64) -> Work {
    Work {
        cpu: Duration::from_millis(millis),
        ..Work::default()
    }
}

#[test]
fn traffic_connections_and_work_are_activity() {
    let before = Sample {
        at: Instant::now(),
        traffic: Traffic::default(),
        work: cpu(0),
        is_busy: false,
    };
    let idle = Sample {
        at: before.at + 10 * SECOND,
        work: cpu(100),
        ..before.clone()
    };
    assert_eq!(idle.use_since(&before), None);

    let cause = |change: fn(&mut Sample)| {
        let mut sample = idle.clone();
        change(&mut sample);
        sample.use_since(&before)
    };
    assert_eq!(cause(|one| one.traffic.packets = 1), Some(SleepUse::Request));
    assert_eq!(
        cause(|one| one.traffic.connections = 1),
        Some(SleepUse::Connection)
    );
    assert_eq!(
        cause(|one| one.work.packets = 1),
        Some(SleepUse::OwnTraffic(None))
    );
    assert_eq!(cause(|one| one.work = cpu(1000)), Some(SleepUse::Processor));
    assert_eq!(cause(|one| one.work.disk_bytes = 10 * MB), Some(SleepUse::Disk));
    assert_eq!(cause(|one| one.is_busy = true), Some(SleepUse::Upkeep));
    // These packets were those of a health check.
    assert_eq!(cause(|one| one.traffic.own_packets = 5), None);
}

#[test]
fn a_small_app_ends_no_other_after_a_restart_of_the_daemon() {
    for known in [Some(32 * MB), None] {
        let mut board = crowded();
        board.apps.get_mut("wanted").unwrap().peak = 0;
        board.apps.get_mut("old").unwrap().memory = 250 * MB;
        member(&mut board, "wanted").policy.memory = known;

        assert!(board.claim_room("wanted", 600 * MB, Duration::ZERO));
        assert!(board.apps.values().all(|app| app.yields_to.is_none()));
    }
}

#[test]
fn an_app_that_works_yields_last_and_only_in_a_shortage() {
    let yielding = |working: &[&str], available| {
        let mut board = crowded();
        for name in working {
            let app = board.apps.get_mut(*name).unwrap();
            for _ in 0..2 {
                app.note_use(SleepUse::Processor, app.last_active, Timestamp::UNIX_EPOCH);
            }
        }
        board.claim_room("wanted", available, Duration::ZERO);
        board
            .apps
            .into_iter()
            .find(|(_, app)| app.yields_to.is_some())
            .map(|(name, _)| name)
    };

    assert_eq!(yielding(&["old"], 340 * MB).as_deref(), Some("recent"));
    assert_eq!(yielding(&["old", "recent"], 340 * MB), None);
    assert_eq!(yielding(&["old", "recent"], 100 * MB).as_deref(), Some("old"));
}

#[test]
fn health_checks_are_not_work() {
    let mut checks = CheckWork::default();
    checks.begin(cpu(10));
    assert_eq!(checks.deduct_from(cpu(500)), cpu(10));
    checks.end(cpu(900));
    assert_eq!(checks.deduct_from(cpu(920)), cpu(30));
}
