//! The runner and a board's steps together, on paused time.

mod fake;

use fake::{CHUNKS, Cluster};
use management::{Action, BackupStep, Restore, Save, StepEvent, StepOutput};
use model::errdefs::Error;

const UNDO: Action = Action::Settle { committed: false };

fn restore() -> Action {
    Action::Backup(BackupStep::Restore {
        restore: Restore::default(),
        staged: true,
    })
}

fn save() -> Action {
    Action::Backup(BackupStep::Save(Save::default()))
}

fn done() -> StepEvent {
    StepEvent::Done(StepOutput::default())
}

fn outage() -> Error {
    Error::Unavailable("outage".to_owned())
}

/// A cluster whose board has transferred ten chunks for an operation's first step, and its leader.
async fn under_way(id: &str, action: Action) -> (Cluster, crate::Runner) {
    let cluster = Cluster::start();
    cluster.plan(id, action);
    let leader = cluster.elect();
    cluster.until(|state| state.transferred == 10).await;
    (cluster, leader)
}

async fn restore_with(faults: Vec<(u64, Error)>) -> StepEvent {
    let cluster = Cluster::start();
    cluster.0.send_modify(|state| state.faults = faults);
    cluster.plan("restore", restore());
    let _leader = cluster.elect();
    cluster.outcome("restore", 1).await
}

#[tokio::test(start_paused = true)]
async fn a_restore_outlasts_three_leaders_and_fetches_nothing_twice() {
    let (cluster, mut leader) = under_way("restore", restore()).await;
    for chunks in [20, 40, 60] {
        cluster.kill(leader);
        cluster.until(|state| state.transferred == chunks).await;
        leader = cluster.elect();
        cluster.until(|state| state.transferred == chunks + 10).await;
    }
    assert_eq!(cluster.outcome("restore", 1).await, done());
    assert_eq!(cluster.transferred(), CHUNKS);
    assert_eq!(cluster.log(), ["restore begins", "restore ends"]);
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_finds_the_outcome_of_a_step_that_ended_without_a_leader() {
    let (cluster, leader) = under_way("restore", restore()).await;
    cluster.kill(leader);
    cluster.until(|state| state.log.len() == 2).await;
    let _leader = cluster.elect();
    assert_eq!(cluster.outcome("restore", 1).await, done());
    assert_eq!(cluster.transferred(), CHUNKS);
}

#[tokio::test(start_paused = true)]
async fn a_stale_leader_is_fenced_also_after_the_board_has_restarted() {
    let (cluster, _stale) = under_way("restore", restore()).await;
    cluster.plan("restore", UNDO);
    let _leader = cluster.elect();
    assert_eq!(cluster.outcome("restore", 2).await, done());
    assert!(matches!(
        cluster.ask("restore", 1, restore()),
        Err(Error::Conflict(_))
    ));
    cluster.power_off();
    cluster.power_on();
    cluster.until(|state| state.interruptions > 20).await;
    assert_eq!(
        cluster.log(),
        ["restore begins", "restore stops", "restore settles"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_withdrawn_backup_stops_at_once_and_runs_again_with_a_higher_number() {
    let (cluster, mut leader) = under_way("backup", save()).await;
    cluster.hold("backup", Some("move"));
    leader.reconcile();
    cluster.until(|state| state.log.len() == 2).await;
    assert_eq!(cluster.transferred(), 10);
    cluster.plan("backup", save());
    leader.reconcile();
    assert_eq!(cluster.outcome("backup", 2).await, done());
}

#[tokio::test(start_paused = true)]
async fn a_withdrawn_backup_frees_the_slot_although_a_dead_leader_seems_to_follow_it() {
    let (cluster, _dead) = under_way("backup", save()).await;
    cluster.hold("backup", Some("restore"));
    cluster.plan("restore", restore());
    let _leader = cluster.elect();
    assert_eq!(cluster.outcome("restore", 1).await, done());
    assert_eq!(cluster.transferred(), 10 + CHUNKS);
    assert_eq!(
        cluster.log(),
        ["backup begins", "backup stops", "restore begins", "restore ends"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_current_step_keeps_the_slot_while_another_waits() {
    let (cluster, mut leader) = under_way("restore", restore()).await;
    cluster.plan("backup", save());
    leader.reconcile();
    assert_eq!(cluster.outcome("backup", 1).await, done());
    assert_eq!(
        cluster.log(),
        ["restore begins", "restore ends", "backup begins", "backup ends"]
    );
}

#[tokio::test(start_paused = true)]
async fn a_rebooted_board_repeats_its_step_however_long_the_planner_waits() {
    let (cluster, _leader) = under_way("restore", restore()).await;
    cluster.power_off();
    cluster.hold("restore", None);
    cluster.until(|state| state.interruptions > 1000).await;
    cluster.power_on();
    assert_eq!(cluster.outcome("restore", 1).await, done());
    assert_eq!(
        cluster.log(),
        ["restore begins", "restore begins", "restore ends"]
    );
}

#[tokio::test(start_paused = true)]
async fn attempts_that_get_no_further_reach_the_retry_limit_however_long_they_last() {
    for (chunks, attempts) in [(0, 200), (50, 20)] {
        let outcome = restore_with(vec![(chunks, outage()); attempts]).await;
        assert_eq!(outcome, StepEvent::Failed("outage".to_owned()));
    }
}

#[tokio::test(start_paused = true)]
async fn progress_resets_the_retry_limit() {
    let further_each_time = (5..25).rev().map(|chunks| (chunks, outage()));
    assert_eq!(restore_with(further_each_time.collect()).await, done());
}

#[tokio::test(start_paused = true)]
async fn a_long_attempt_that_is_still_catching_up_may_be_interrupted() {
    assert_eq!(restore_with(vec![(80, outage()), (90, outage())]).await, done());
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_not_retried() {
    let outcome = restore_with(vec![(0, Error::invalid("wrong key"))]).await;
    assert_eq!(outcome, StepEvent::Failed("wrong key".to_owned()));
}
