//! Backups and restores as operations, with the test in the part of the boards.

use crate::owner::home::{Home, rehearsal};
use crate::owner::outage;
use crate::simulated::{SimulatedCluster, node_id, spec};
use bramble_plan::{Power, StepReport, check_operation};
use jiff::SignedDuration;
use management::places::HeldSnapshots;
use management::*;
use model::settings::backup::{ID, KEEP, NOT_BEFORE, RETENTION, SCHEDULE};
use model::*;
use state::Transaction;

// The labels in which the API shows a place's status.
const APPEND_ONLY: &str = "bramble.backup.append-only";
const DAMAGED: &str = "bramble.backup.damaged";
const FAILED: &str = "bramble.backup.failed";
const FOREIGN: &str = "bramble.backup.foreign";
const HELD: &str = "bramble.backup.held";
const UNFINISHED: &str = "bramble.backup.unfinished";

/// Three boards, with backups set up. The service `db` has its volume on board 2, and board 3 has a twin.
fn cluster(labels: &[(&str, &str)]) -> SimulatedCluster {
    let mut simulated = SimulatedCluster::new(3, 1);
    trust(&mut simulated, TrustedWorkers::All);
    let mut secret = Secret {
        id: "s".into(),
        meta: Meta::new(simulated.now),
        ..Secret::default()
    };
    secret.spec.name = model::BackupPlace::First.secret().to_owned();
    secret.spec.labels = Some(
        labels
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
    );
    simulated.commit(Transaction::new().create(secret));
    spec::create(
        &mut simulated,
        "db",
        &[
            "image=ok",
            "replicas=1",
            "mount=db",
            "constraint=node.hostname==board-2",
        ],
    );
    simulated.pass(SignedDuration::from_secs(10));
    simulated.disks.rows.insert((node_id(3), "db".to_owned()), 5);
    for number in [2, 3] {
        simulated.edit_node(number, |node| {
            node.description.volumes = Some(vec!["db".to_owned()])
        });
    }
    simulated.pass(SignedDuration::from_secs(10));
    simulated
}

fn trust(simulated: &mut SimulatedCluster, workers: TrustedWorkers) {
    let mut cluster = (**simulated.view.cluster().unwrap()).clone();
    let labels = cluster.spec.labels.get_or_insert_default();
    labels.insert(
        model::settings::TRUSTED_WORKERS.label.to_owned(),
        workers.to_string(),
    );
    simulated.commit(Transaction::new().update(cluster));
}

fn label(simulated: &SimulatedCluster, name: &str) -> Option<String> {
    let view = &simulated.view;
    let shown = view.with_status_labels(view.secrets().next()?);
    shown.spec.labels?.remove(name)
}

fn open(simulated: &SimulatedCluster) -> Option<Operation> {
    let found = simulated
        .view
        .operations()
        .find(|one| !one.status.state.has_ended());
    found.map(|one| (**one).clone())
}

fn start(simulated: &mut SimulatedCluster, spec: OperationSpec) -> Result<OperationId, String> {
    let title = check_operation(
        &simulated.view,
        &simulated.reports,
        &spec,
        simulated.now,
        &mut simulated.rng,
    )?;
    let id = OperationId::generate(&mut simulated.rng);
    simulated.commit(Transaction::new().create(Operation::new(id.clone(), spec, title, simulated.now)));
    simulated.settle();
    Ok(id)
}

/// Answers the steps of the open operation until it ends. Returns them in words.
fn perform(
    simulated: &mut SimulatedCluster,
    answer: impl Fn(&Step) -> Result<BackupOutput, String>,
) -> Vec<String> {
    let mut steps = Vec::new();
    while let Some((operation, step)) = open(simulated).and_then(|one| Some((one.clone(), one.status.step?)))
    {
        let event = match answer(&step) {
            Ok(backup) => StepEvent::Done(StepOutput {
                backup,
                ..StepOutput::default()
            }),
            Err(reason) => StepEvent::Failed(reason),
        };
        let twins = match &step.action {
            Action::Backup(BackupStep::Save(Save { twins, .. })) if !twins.is_empty() => " with a twin",
            _ => "",
        };
        steps.push(format!(
            "{} on {}{twins}",
            operation.status.phase,
            step.node.unwrap_or_else(|| "the leader".into())
        ));
        let number = operation.status.step_number;
        simulated
            .reports
            .steps
            .insert(operation.id, StepReport { number, event });
        simulated.settle();
    }
    steps
}

/// Boards 2 and 3 save `db`, as snapshots named after them.
fn saves(step: &Step) -> Result<BackupOutput, String> {
    let node = step.node.iter().filter(|node| **node != node_id(1));
    let volumes = node
        .map(|node| SavedVolume {
            name: "db".to_owned(),
            node: node.clone(),
            snapshot: Some(format!("{:0>64}", &node.as_str()[1..])),
            files: 1,
            bytes: 1,
            ..SavedVolume::default()
        })
        .collect();
    Ok(BackupOutput {
        volumes,
        ..BackupOutput::default()
    })
}

fn volume(simulated: &SimulatedCluster) -> LocalVolume {
    (**simulated.view.local_volume("db").unwrap()).clone()
}

/// The cluster at the time of its first scheduled backup.
fn at_night() -> SimulatedCluster {
    let mut simulated = cluster(&[(SCHEDULE.label, "CRON_TZ=UTC 0 9 * * *"), (KEEP.label, "7")]);
    assert_eq!(open(&simulated), None);
    simulated.pass(SignedDuration::from_mins(61));
    simulated
}

#[test]
fn a_scheduled_backup_checks_saves_and_prunes_and_records_the_primary_copys_snapshot() {
    let mut simulated = at_night();
    assert!(label(&simulated, UNFINISHED).is_some());
    let steps = perform(&mut simulated, |step| match step.action {
        Action::Backup(BackupStep::Check { .. }) => Ok(BackupOutput {
            failures: vec!["a pack is damaged".to_owned()],
            ..BackupOutput::default()
        }),
        _ => saves(step),
    });
    let expected = "checking on the leader, saving on n1, saving on n2, saving on n3 with a twin, saving the cluster on the leader, pruning on the leader";
    assert_eq!(steps.join(", "), expected);
    assert_eq!(
        volume(&simulated).last_backup.unwrap().snapshot,
        format!("{:064}", 2)
    );
    assert_eq!(
        [UNFINISHED, FAILED].map(|name| label(&simulated, name)),
        [None, None]
    );
    assert_eq!(label(&simulated, DAMAGED).unwrap(), "a pack is damaged");
    simulated.pass(SignedDuration::from_hours(23));
    let backups = simulated
        .view
        .operations()
        .filter(|one| matches!(one.spec, OperationSpec::Backup(_)));
    assert_eq!(backups.count(), 1);
}

#[test]
fn an_append_only_place_is_noted_and_its_rehearsals_start() {
    let mut simulated = at_night();
    perform(&mut simulated, |step| {
        Ok(BackupOutput {
            is_append_only: true,
            ..saves(step)?
        })
    });
    assert!(label(&simulated, APPEND_ONLY).is_some());
    assert_eq!(label(&simulated, FAILED), None);
    simulated.pass(SignedDuration::from_hours(1));
    assert!(simulated.view.app("db").unwrap().rehearsals.is_some());
}

#[test]
fn unrepaired_damage_is_shown_until_all_data_was_checked() {
    let mut simulated = cluster(&[]);
    for (is_share, is_unrepaired, is_shown) in
        [(true, true, true), (true, false, true), (false, false, false)]
    {
        start(&mut simulated, OperationSpec::CheckBackups).unwrap();
        perform(&mut simulated, |_| {
            Ok(BackupOutput {
                failures: Vec::from_iter(is_unrepaired.then(|| "a pack is damaged".to_owned())),
                is_share,
                is_unrepaired,
                ..BackupOutput::default()
            })
        });
        assert_eq!(label(&simulated, DAMAGED).is_some(), is_shown);
    }
}

#[test]
fn a_failed_scheduled_backup_is_retried_twice_with_backoff() {
    let mut simulated = at_night();
    let fails = |step: &Step| {
        if step.node == Some(node_id(2)) {
            Err("the disk is full".to_owned())
        } else {
            saves(step)
        }
    };
    for minutes in [60, 180] {
        assert!(perform(&mut simulated, fails).contains(&"saving the cluster on the leader".to_owned()));
        assert!(
            label(&simulated, FAILED)
                .unwrap()
                .contains("board-2 were not saved: the disk is full")
        );
        simulated.pass(SignedDuration::from_mins(minutes - 1));
        assert_eq!(open(&simulated), None);
        simulated.pass(SignedDuration::from_mins(2));
    }
    assert!(!perform(&mut simulated, fails).is_empty());
    simulated.pass(SignedDuration::from_hours(12));
    assert_eq!((open(&simulated), volume(&simulated).last_backup), (None, None));
    start(&mut simulated, OperationSpec::Backup(Backup::default())).unwrap();
    perform(&mut simulated, saves);
    assert_eq!(label(&simulated, FAILED), None);
}

#[test]
fn a_scheduled_backup_waits_for_mains_power_and_yields_to_a_low_battery() {
    let mut simulated = cluster(&[(SCHEDULE.label, "CRON_TZ=UTC 0 9 * * *")]);
    outage::set_ups(&mut simulated);
    outage::report(&mut simulated, Power::Battery);
    simulated.pass(SignedDuration::from_mins(90));

    // A new leader has yet to hear of the outage.
    simulated.new_leader();
    outage::report(&mut simulated, Power::Mains);
    assert_eq!(open(&simulated), None);
    simulated.pass(SignedDuration::from_secs(31));
    let has_step = |simulated: &SimulatedCluster| open(simulated).unwrap().status.admitted_step().is_some();
    assert!(has_step(&simulated));

    outage::report(&mut simulated, Power::Low);
    assert!(!has_step(&simulated));
    outage::report(&mut simulated, Power::Mains);
    perform(&mut simulated, saves);
    assert!(volume(&simulated).last_backup.is_some());
}

#[test]
fn a_scheduled_backup_that_hangs_is_given_up() {
    let mut simulated = at_night();
    simulated.pass(SignedDuration::from_hours(23));
    assert!(label(&simulated, FAILED).unwrap().contains("23 hours"));
}

#[test]
fn a_backup_fails_if_only_a_twin_was_saved() {
    let mut simulated = cluster(&[]);
    simulated.board_is(2, NodeState::Down);
    let id = start(
        &mut simulated,
        OperationSpec::Backup(Backup {
            volumes: vec!["db".to_owned()],
            ..Backup::default()
        }),
    )
    .unwrap();
    assert_eq!(
        perform(&mut simulated, saves),
        [""; 0],
        "the board may be restarting"
    );
    simulated.pass(SignedDuration::from_mins(2));
    assert_eq!(perform(&mut simulated, saves), ["saving on n3 with a twin"]);
    let error = simulated
        .view
        .operation(&id)
        .unwrap()
        .status
        .error
        .clone()
        .unwrap();
    assert!(
        error.contains("db was not saved: board-2 does not answer"),
        "{error}"
    );
}

#[test]
fn a_restore_makes_its_files_the_volume_only_at_its_commit() {
    let mut simulated = cluster(&[]);
    let restore = OperationSpec::Restore(Restore {
        snapshot: "a".repeat(64),
        source: "db".to_owned(),
        volume: "db".to_owned(),
        node: node_id(1),
        ..Restore::default()
    });
    simulated.board_is(2, NodeState::Down);
    start(&mut simulated, restore.clone()).unwrap();
    assert!(
        start(&mut simulated, restore.clone())
            .unwrap_err()
            .contains("in use by the operation")
    );
    perform(&mut simulated, |_| Err("no room".to_owned()));
    assert_eq!(volume(&simulated).primary().unwrap().node, node_id(2));
    start(&mut simulated, restore).unwrap();
    perform(&mut simulated, |_| Ok(BackupOutput::default()));
    let volume = volume(&simulated);
    assert_eq!(volume.primary().unwrap().node, node_id(1));
    assert!(volume.copy_on(&node_id(2)).unwrap().is_superseded);
}

#[test]
fn a_held_snapshot_is_released_only_if_all_its_files_came_back() {
    let newer = AppSnapshot {
        volume: "db".to_owned(),
        snapshot: "a".repeat(64),
        ..AppSnapshot::default()
    };
    let mut held = HeldSnapshots::default();
    held.add(&[newer], "");
    for lost in [Some("a.jpg"), None] {
        let mut simulated = cluster(&[(HELD, held.to_string().as_str())]);
        let restore = Restore {
            snapshot: "a".repeat(64),
            source: "db".to_owned(),
            volume: "db-newer".to_owned(),
            node: node_id(1),
            ..Restore::default()
        };
        start(&mut simulated, OperationSpec::Restore(restore)).unwrap();
        perform(&mut simulated, |_| {
            Ok(BackupOutput {
                failures: Vec::from_iter(lost.map(str::to_owned)),
                ..BackupOutput::default()
            })
        });
        assert_eq!(label(&simulated, HELD).is_some(), lost.is_some());
    }
}

#[test]
fn untrusted_workers_get_no_step_and_are_named_with_their_volumes() {
    let mut simulated = cluster(&[]);
    simulated.edit_node(1, |node| node.membership.role = NodeRole::Manager);
    trust(&mut simulated, TrustedWorkers::None);
    let mut back_up = |volumes: &[&str]| {
        let spec = Backup {
            volumes: volumes.iter().map(|name| (*name).to_owned()).collect(),
            ..Backup::default()
        };
        let id = start(&mut simulated, OperationSpec::Backup(spec)).unwrap();
        let steps = perform(&mut simulated, saves).join(", ");
        (steps, simulated.view.operation(&id).unwrap().status.clone())
    };
    let refusal = "not saved: db. board-2 is a worker that the cluster does not trust";
    let (steps, status) = back_up(&[]);
    assert_eq!(steps, "saving on n1, saving the cluster on the leader");
    assert_eq!(status.state, OperationState::Done);
    let notes = status.notes.join("\n");
    for part in [refusal, "board-3", "trusted_workers=all"] {
        assert!(notes.contains(part), "{notes}");
    }
    let (steps, status) = back_up(&["db"]);
    assert_eq!((steps.as_str(), status.state), ("", OperationState::Failed));
    assert!(status.error.unwrap().contains(refusal));

    let restore = Restore {
        snapshot: "a".repeat(64),
        source: "db".to_owned(),
        volume: "db".to_owned(),
        node: node_id(2),
        ..Restore::default()
    };
    let refused = start(&mut simulated, OperationSpec::Restore(restore)).unwrap_err();
    assert!(refused.contains("board-2 is a worker that"), "{refused}");
}

fn set_place(simulated: &mut SimulatedCluster, place: BackupPlace, labels: &[(&str, &str)]) {
    let labels = labels
        .iter()
        .chain(&[(settings::backup::REPOSITORY.label, "sftp:nas:/")]);
    let labels = labels.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let spec = settings::backup::secret(place, labels.collect(), "key", &serde_json::Value::Null);
    let changes = controlapi::backup_places::set(&simulated.view, "t", spec, simulated.now).unwrap();
    simulated.commit(&changes);
    simulated.settle();
}

#[test]
fn the_status_of_a_place_leaves_its_labels_once_all_managers_read_records() {
    let mut simulated = cluster(&[(FAILED, "the disk is full"), (FOREIGN, "2026-12-01T03:00:00Z")]);
    let run_release = |simulated: &mut SimulatedCluster, protocol| {
        simulated.edit_node(1, |node| {
            node.spec.role = NodeRole::Manager;
            node.description.protocol = Some(protocol);
        });
    };
    let check_finds = |simulated: &mut SimulatedCluster, damage: &str| {
        start(simulated, OperationSpec::CheckBackups).unwrap();
        perform(simulated, |_| {
            Ok(BackupOutput {
                failures: vec![damage.to_owned()],
                ..BackupOutput::default()
            })
        });
        assert_eq!(label(simulated, DAMAGED).as_deref(), Some(damage));
        assert_eq!(label(simulated, FAILED).as_deref(), Some("the disk is full"));
    };

    run_release(&mut simulated, Protocol::V4);
    check_finds(&mut simulated, "one pack");
    assert_eq!(simulated.view.place_records().count(), 0);

    run_release(&mut simulated, Protocol::CURRENT);
    check_finds(&mut simulated, "two packs");
    let secret = simulated.view.backup_place(BackupPlace::First).unwrap().clone();
    assert_eq!(secret.spec.labels, Some(Labels::new()));
    assert_eq!(simulated.view.place_records().count(), 1);

    simulated.commit(Transaction::new().remove(secret));
    simulated.settle();
    assert_eq!(simulated.view.place_records().count(), 0);
}

/// Answers as boards do that find this repository.
fn saves_to(repository: &str) -> impl Fn(&Step) -> Result<BackupOutput, String> {
    move |step| {
        Ok(BackupOutput {
            repository: repository.to_owned(),
            ..saves(step)?
        })
    }
}

#[test]
fn a_board_that_restarts_during_a_backup_is_waited_for() {
    let mut simulated = cluster(&[]);
    let spec = Backup {
        volumes: vec!["db".to_owned()],
        ..Backup::default()
    };
    let id = start(&mut simulated, OperationSpec::Backup(spec)).unwrap();
    assert_eq!(
        open(&simulated).unwrap().status.step.unwrap().node,
        Some(node_id(2))
    );
    simulated.board_is(2, NodeState::Down);
    simulated.pass(SignedDuration::from_mins(1));
    simulated.board_is(2, NodeState::Ready);
    simulated.settle();
    assert_eq!(
        perform(&mut simulated, saves),
        ["saving on n2", "saving on n3 with a twin"]
    );
    assert_eq!(
        simulated.view.operation(&id).unwrap().status.state,
        OperationState::Done
    );
}

#[test]
fn saved_is_true_only_of_the_repository_that_is_there() {
    let mut simulated = cluster(&[]);
    let back_up = |simulated: &mut SimulatedCluster,
                   answer: &dyn Fn(&Step) -> Result<BackupOutput, String>| {
        start(simulated, OperationSpec::Backup(Backup::default())).unwrap();
        perform(simulated, answer);
        volume(simulated).last_backup.is_some()
    };
    let only_finds = |repository: &'static str| {
        move |_: &Step| {
            Ok(BackupOutput {
                repository: repository.to_owned(),
                ..BackupOutput::default()
            })
        }
    };
    assert!(back_up(&mut simulated, &saves), "by boards of an earlier release");
    assert!(back_up(&mut simulated, &only_finds("one")));
    assert!(!back_up(
        &mut simulated,
        &only_finds("another disk at the same path")
    ));
    assert!(back_up(&mut simulated, &saves_to("one")));
    set_place(&mut simulated, BackupPlace::First, &[(ID.label, "one")]);
    assert!(volume(&simulated).last_backup.is_some(), "new credentials");
    set_place(&mut simulated, BackupPlace::First, &[(ID.label, "two")]);
    assert_eq!(volume(&simulated).last_backup, None);
}

#[test]
fn the_second_place_has_a_state_of_its_own_and_can_become_the_first() {
    let mut simulated = cluster(&[(SCHEDULE.label, "CRON_TZ=UTC 0 9 * * *"), (KEEP.label, "7")]);
    set_place(&mut simulated, BackupPlace::Second, &[(ID.label, "two")]);
    simulated.pass(SignedDuration::from_mins(61));
    let steps = std::cell::Cell::new(0);
    perform(&mut simulated, |step| match steps.replace(steps.get() + 1) {
        // The check, four attempts on boards, the cluster and the pruning.
        0..7 => Err("the disk is gone".to_owned()),
        _ => saves_to("two")(step),
    });
    let failed = |place| simulated.view.place_status(place).failure.is_some();
    assert_eq!(BackupPlace::ALL.map(failed), [true, false]);
    let saved = volume(&simulated).second_backup;
    assert!(saved.is_some() && volume(&simulated).last_backup.is_none());
    set_place(&mut simulated, BackupPlace::First, &[(ID.label, "two")]);
    assert_eq!(
        (volume(&simulated).last_backup, volume(&simulated).second_backup),
        (saved, None)
    );
}

#[test]
fn the_schedule_waits_at_another_clusters_place_until_a_user_has_saved_there() {
    let mut simulated = cluster(&[
        (SCHEDULE.label, "CRON_TZ=UTC 0 9 * * *"),
        (FOREIGN, "2026-12-01T03:00:00Z"),
    ]);
    simulated.pass(SignedDuration::from_mins(61));
    assert_eq!(open(&simulated), None);
    start(&mut simulated, OperationSpec::Backup(Backup::default())).unwrap();
    perform(&mut simulated, saves);
    assert_eq!(label(&simulated, FOREIGN), None);
}

#[test]
fn a_scheduled_backup_is_followed_by_a_rehearsal_once_a_month() {
    let mut simulated = at_night();
    let mut nights_with_one = Vec::new();
    for night in 0..32 {
        perform(&mut simulated, saves);
        simulated.pass(SignedDuration::from_hours(1));
        let tried_at = simulated
            .view
            .app("db")
            .and_then(|app| app.rehearsals.as_ref())
            .unwrap()
            .tried_at;
        nights_with_one.extend((simulated.now.duration_since(tried_at).as_hours() == 0).then_some(night));
        // The simulation would take each second of the day.
        simulated.now = simulated.now.checked_add(SignedDuration::from_hours(23)).unwrap();
        simulated.settle();
    }
    assert!(matches!(nights_with_one[..], [0, 30 | 31]), "{nights_with_one:?}");
}

#[test]
fn a_folder_is_put_back_in_one_step_while_its_app_runs() {
    let mut simulated = cluster(&[]);
    let spec = PutBack {
        snapshot: "a".repeat(64),
        volume: "db".to_owned(),
        node: node_id(2),
        from: "/album".to_owned(),
        to: "/album".to_owned(),
        ..PutBack::default()
    };
    let outside = PutBack {
        from: "/../../other".to_owned(),
        ..spec.clone()
    };
    start(&mut simulated, OperationSpec::PutBack(outside)).unwrap_err();
    let tasks = |simulated: &SimulatedCluster| {
        let all = simulated.tasks(&simulated.service("db").unwrap().id).into_iter();
        Vec::from_iter(all.filter(|task| task.is_wanted()).map(|task| task.id))
    };
    let before = tasks(&simulated);
    for (lost, state) in [
        (None, OperationState::Done),
        (Some("album/a"), OperationState::Incomplete),
    ] {
        let id = start(&mut simulated, OperationSpec::PutBack(spec.clone())).unwrap();
        let steps = perform(&mut simulated, |_| {
            Ok(BackupOutput {
                failures: lost.into_iter().map(str::to_owned).collect(),
                ..BackupOutput::default()
            })
        });
        assert_eq!(steps.len(), 1, "{steps:?}");
        let ended = simulated.view.operations().find(|one| one.id == id).unwrap();
        assert_eq!(ended.status.state, state);
    }
    assert_eq!(tasks(&simulated), before);
    trust(&mut simulated, TrustedWorkers::None);
    let refused = start(&mut simulated, OperationSpec::PutBack(spec)).unwrap_err();
    assert!(refused.contains("board-2 is a worker that"), "{refused}");
}

fn has_condition(simulated: &SimulatedCluster, kind: ConditionKind) -> bool {
    let cluster = controlapi::ClusterView {
        view: simulated.view.clone(),
        now: simulated.now,
        ..controlapi::ClusterView::default()
    };
    cluster.conditions().iter().any(|one| one.kind == kind)
}

#[test]
fn a_default_schedule_skips_its_first_hours_and_gives_an_older_leader_no_days_to_prune() {
    let mut simulated = cluster(&[
        (SCHEDULE.label, "CRON_TZ=UTC 0 9 * * *"),
        (RETENTION.label, "14d,8w,12m"),
    ]);
    let start = (simulated.now + settings::backup::START_DELAY).to_string();
    set_place(
        &mut simulated,
        BackupPlace::First,
        &[(NOT_BEFORE.label, start.as_str())],
    );
    for _ in 0..25 {
        assert_eq!(open(&simulated), None);
        assert!(!has_condition(&simulated, ConditionKind::BackupOverdue));
        simulated.now += SignedDuration::from_hours(1);
        simulated.settle();
    }
    let kept_days = std::cell::Cell::new(0);
    perform(&mut simulated, |step| {
        if let Action::Backup(BackupStep::Forget(days)) = step.action {
            kept_days.set(days);
        }
        saves(step)
    });
    assert!(kept_days.get() > 366);
}

#[test]
fn an_old_backup_and_an_old_proof_are_reported_until_they_are_renewed() {
    let home = &mut Home::new(1, None);
    let warnings = |home: &Home| {
        let shown = home.status().backup_warnings(home.simulated.now);
        (
            home.is_told("backup-old"),
            home.is_told("rehearsal-old"),
            shown.len(),
        )
    };
    home.back_up();
    home.carry_out(&rehearsal()).unwrap();
    assert_eq!(warnings(home), (false, false, 0));
    home.simulated.now += SignedDuration::from_hours(60 * 24);
    assert_eq!(warnings(home), (true, true, 2));
    home.back_up();
    assert_eq!(warnings(home), (false, true, 1));
}

#[test]
fn the_backup_before_a_loss_is_held_and_offered() {
    let home = &mut Home::new(1, None);
    home.lose_photos();
    home.back_up();
    home.check_holds();
    assert_eq!(home.status().shrunk_volumes, ["photos"]);
    assert!(home.is_told("it has lost 200 files") && home.is_told("--as photos-before"));
}

/// Makes a backup in which boards 2 and 3 find these rotten files in `db`. Returns the last board's share.
fn find_rotten(simulated: &mut SimulatedCluster, paths: &[&str]) -> Save {
    let file = |path: &&str| RottenFile {
        path: (*path).to_owned(),
        ..RottenFile::default()
    };
    let files = RottenFiles {
        named: paths.iter().map(file).collect(),
        has_more: false,
    };
    let share = std::cell::RefCell::new(Save::default());

    start(simulated, OperationSpec::Backup(Backup::default())).unwrap();
    perform(simulated, |step| {
        let mut output = saves(step)?;
        "usb".clone_into(&mut output.repository);
        for saved in &output.volumes {
            let good = AppSnapshot {
                volume: saved.name.clone(),
                node: saved.node.clone(),
                snapshot: saved.snapshot.clone().unwrap(),
                ..AppSnapshot::default()
            };
            output.rotten.push((good, files.clone()));
        }
        if let Action::Backup(BackupStep::Save(own)) = &step.action {
            share.replace(own.clone());
        }
        Ok(output)
    });
    share.take()
}

#[test]
fn rotten_files_hold_their_backup_until_each_is_repaired() {
    let simulated = &mut cluster(&[]);
    let repair = || OperationSpec::RepairFiles(RepairFiles::of("db"));
    let held = |simulated: &SimulatedCluster| {
        let all = simulated.view.held_snapshots().into_iter();
        Vec::from_iter(all.map(|(_, one)| (one.backup.node, one.rotten.unwrap().named.len())))
    };
    assert!(start(simulated, repair()).unwrap_err().contains("no rotten file"));

    assert!(!find_rotten(simulated, &["/a", "/b", "/c"]).reading.read_back);
    assert_eq!(held(simulated), [(node_id(2), 3)]);
    assert!(has_condition(simulated, ConditionKind::FilesRotten));
    assert!(!has_condition(simulated, ConditionKind::BackupPassedOver));

    let id = start(simulated, repair()).unwrap();
    let steps = perform(simulated, |step| match &step.action {
        Action::Backup(BackupStep::PutBack(file)) if file.is_repair && file.to != "/a" => {
            Ok(BackupOutput::default())
        }
        _ => Err("the file is open".to_owned()),
    });
    let ended = simulated.view.operations().find(|one| one.id == id).unwrap();
    // One step for each file, and the clean-up.
    assert_eq!((steps.len(), ended.status.state), (4, OperationState::Failed));
    assert_eq!(held(simulated), [(node_id(2), 1)]);

    start(simulated, repair()).unwrap();
    perform(simulated, |_| Ok(BackupOutput::default()));
    assert_eq!(held(simulated), []);
    assert!(!has_condition(simulated, ConditionKind::FilesRotten));
}

#[test]
fn a_missed_write_ends_tracing_until_the_owner_has_switched_it_off_and_on() {
    let simulated = &mut cluster(&[]);
    let switch = |simulated: &mut SimulatedCluster, value| {
        let mut cluster = (**simulated.view.cluster().unwrap()).clone();
        settings::BACKUP_TRACING.set(&mut cluster.spec, value);
        simulated.commit(Transaction::new().update(cluster));
    };
    let state = |simulated: &mut SimulatedCluster| {
        let warns = has_condition(simulated, ConditionKind::BackupTracingFailed);
        (warns, find_rotten(simulated, &[]).reading.is_untraced)
    };
    assert_eq!(state(simulated), (false, false));

    start(simulated, OperationSpec::Backup(Backup::default())).unwrap();
    perform(simulated, |step| {
        Ok(BackupOutput {
            missed_write_on: Some("board-2".to_owned()),
            ..saves(step)?
        })
    });
    assert_eq!(state(simulated), (true, true));

    switch(simulated, Some(false));
    assert_eq!(state(simulated), (false, true));
    switch(simulated, None);
    assert_eq!(state(simulated), (false, false));
}

#[test]
fn files_on_the_disk_of_their_only_backup_are_reported() {
    let simulated = &mut cluster(&[]);
    for shared_disk in [Some(SharedDisk::Other), None] {
        start(simulated, OperationSpec::Backup(Backup::default())).unwrap();
        perform(simulated, |step| {
            let mut output = saves(step)?;
            output
                .volumes
                .iter_mut()
                .for_each(|saved| saved.shared_disk = shared_disk);
            Ok(output)
        });
        assert_eq!(
            has_condition(simulated, ConditionKind::BackupSharesDisk),
            shared_disk.is_some()
        );
    }
}
