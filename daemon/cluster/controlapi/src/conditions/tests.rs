use super::*;
use ConditionKind::*;
use model::{
    Ailment, CopyState, Node, NodeState, ReplicatedVolume, Secret, Service, Task, TaskState, Unfit,
    VolumeCopy, VolumeReport,
};
use plan::{NodeReport, Reports};
use rand::SeedableRng as _;
use serde_json::{Value, json};
use state::{Transaction, View};
use std::collections::{BTreeMap, BTreeSet};

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// Three boards that are up: `board-1` is node `n1`.
#[derive(Default)]
struct Cluster {
    view: View,
    reports: Reports,
    reported: BTreeMap<NodeId, Vec<Condition>>,
    wrong_clocks: BTreeSet<NodeId>,
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self::default();
        for number in 1..=3 {
            let id = format!("n{number}");
            let node = json!({ "ID": id, "Description": { "Hostname": format!("board-{number}") } });
            cluster.change(|all| _ = all.create(serde_json::from_value::<Node>(node).unwrap()));
            cluster.report(&id).state = NodeState::Ready;
        }
        cluster
    }

    fn change(&mut self, change: impl FnOnce(&mut Transaction)) {
        let mut all = Transaction::new();
        change(&mut all);
        self.view = self.view.apply(self.view.index() + 1, &all).unwrap();
    }

    fn report(&mut self, node: &str) -> &mut NodeReport {
        self.reports.nodes.entry(node.into()).or_default()
    }

    fn goes_down(&mut self, node: &str, second: i64) {
        let report = self.report(node);
        (report.state, report.since) = (NodeState::Down, at(second));
    }

    fn service(&mut self, mode: Value, more: Value) {
        let mut service = json!({ "ID": "s1", "Spec": { "Name": "db", "Mode": mode } });
        service
            .as_object_mut()
            .unwrap()
            .extend(more.as_object().cloned().unwrap_or_default());
        self.change(|all| _ = all.create(serde_json::from_value::<Service>(service).unwrap()));
    }

    /// A task of the service that was made, and came to its state, at `second`.
    fn task(&mut self, slot: u64, second: i64, state: TaskState, change: impl FnOnce(&mut Task)) {
        let mut task = Task {
            id: format!("t{slot}-{second}").into(),
            service_id: "s1".into(),
            slot: Some(slot),
            desired_state: if state.is_final() {
                TaskState::Shutdown
            } else {
                TaskState::Running
            },
            ..Task::default()
        };
        (task.meta.created_at, task.status.timestamp, task.status.state) = (at(second), at(second), state);
        change(&mut task);
        self.change(|all| _ = all.create(task));
    }

    fn replicated_volume(&mut self, copies: &[(&str, CopyState)]) {
        let copy = |(node, state): &(&str, CopyState)| VolumeCopy {
            node: (*node).into(),
            state: *state,
            since: (*state == CopyState::Outdated).then(|| at(7)),
            ..VolumeCopy::default()
        };
        let mut volume = ReplicatedVolume {
            id: "v1".into(),
            epoch: 1,
            copies: copies.iter().map(copy).collect(),
            ..ReplicatedVolume::default()
        };
        (volume.spec.name, volume.spec.copies) = ("data".to_owned(), 2);
        self.change(|all| _ = all.create(volume));
    }

    fn at(&self, second: i64) -> Vec<Condition> {
        let inputs = ClusterView {
            view: self.view.clone(),
            reports: self.reports.clone().into(),
            node_conditions: self.reported.clone(),
            wrong_clocks: self.wrong_clocks.clone(),
            voters: Default::default(),
            now: at(second),
        };
        all(&inputs, &mut rand::rngs::StdRng::seed_from_u64(1))
    }

    fn kinds(&self, second: i64) -> Vec<ConditionKind> {
        self.at(second).iter().map(|condition| condition.kind).collect()
    }

    #[track_caller]
    fn one(&self, kind: ConditionKind, second: i64) -> Condition {
        let mut found = self.at(second);
        found.retain(|condition| condition.kind == kind);
        assert_eq!(found.len(), 1, "{kind:?} in {:?}", self.at(second));
        found.remove(0)
    }
}

fn replicas(count: u64) -> Value {
    json!({ "Replicated": { "Replicas": count } })
}

fn failing(error: &'static str, failures: u32) -> impl FnOnce(&mut Task) {
    move |task| (task.status.err, task.origin.failures) = (Some(error.to_owned()), failures)
}

#[test]
fn a_healthy_cluster_has_no_conditions() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(2), json!({}));
    cluster.task(1, 5, TaskState::Failed, failing("exit 1", 0));
    cluster.task(1, 10, TaskState::Running, |task| task.origin.failures = 1);
    cluster.task(2, 10, TaskState::Preparing, |_| {});
    assert_eq!(cluster.at(20), []);
}

#[test]
fn a_boards_reports_count_until_it_is_down() {
    let mut cluster = Cluster::new();
    let reported = [Hot, NoSession].map(|kind| Condition::new(kind, "text").about(Subject::backups()));
    cluster.reported.insert("n2".into(), reported.into());
    cluster.report("n2").unfit = Unfit::of(&cluster.reported["n2"]);
    assert_eq!(cluster.kinds(0), [Hot]);
    assert_eq!(cluster.one(Hot, 0).subject.to_string(), "board-2");
    cluster.goes_down("n2", 50);
    assert_eq!(cluster.kinds(60), [BoardDown]);
    let down = cluster.one(BoardDown, 60);
    assert_eq!((down.severity, down.since), (Severity::Critical, Some(at(50))));
    cluster.wrong_clocks.insert("n2".into());
    assert_eq!(cluster.kinds(60), [BoardDown, Clock]);
}

#[test]
fn a_board_of_an_earlier_release_shows_its_ailment() {
    let mut cluster = Cluster::new();
    let report = cluster.report("n3");
    report.unfit_since = at(9);
    report.unfit = Some(Unfit {
        ailment: Ailment::Full,
        text: "full; no new tasks".to_owned(),
    });
    let full = cluster.one(Full, 10);
    assert!(full.blocks_scheduling && full.is_warning());
    assert_eq!(
        full.line(""),
        "board-3: full; no new tasks (since 1970-01-01 00:00 UTC)"
    );
}

#[test]
fn a_board_that_restarts_for_an_update_is_a_hint_until_it_stays_away() {
    let mut cluster = Cluster::new();
    let node = json!({ "ID": "n4", "Spec": { "Labels": { "bramble.updating": "active" } } });
    cluster.change(|all| _ = all.create(serde_json::from_value::<Node>(node).unwrap()));
    cluster.goes_down("n4", 0);
    assert!(!cluster.one(BoardDown, 300).is_warning());
    assert!(cluster.one(BoardDown, 3600).is_warning());
}

#[test]
fn a_board_knows_its_own_conditions_better_than_the_leader() {
    let of = |kind, id: &str| Condition::new(kind, "").about(Subject::new(model::SubjectKind::Board, id, id));
    let of_leader = vec![of(Hot, "n1"), of(Hot, "n2"), of(ManagerUnreachable, "n1")];
    assert_eq!(
        merge(vec![of(Full, "n1")], of_leader, "n1"),
        [of(ManagerUnreachable, "n1"), of(Full, "n1"), of(Hot, "n2")]
    );
}

#[test]
fn a_crash_loop_names_the_failure_and_lasts_until_a_task_is_stable() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(1), json!({}));
    cluster.task(1, 10, TaskState::Failed, failing("exit 1", 0));
    cluster.task(1, 20, TaskState::Failed, failing("exit 2", 1));
    cluster.task(1, 21, TaskState::Pending, |task| {
        failing("backing off", 2)(task);
        task.origin.not_before = Some(at(40));
    });
    let found = cluster.one(TasksFailing, 30);
    assert_eq!(found.message, "it does not run: exit 2");
    assert_eq!((found.severity, found.since), (Severity::Critical, Some(at(10))));
    let running = model::TaskStatus {
        state: TaskState::Running,
        timestamp: at(45),
        ..model::TaskStatus::default()
    };
    cluster.reports.tasks.insert("t1-21".into(), running);
    assert_eq!(cluster.kinds(50), [TasksFailing]);
    assert_eq!(cluster.kinds(120), []);
}

#[test]
fn a_download_is_no_failure_until_it_stalls() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(1), json!({}));
    cluster.task(1, 10, TaskState::Preparing, |task| {
        failing("pulling db: 17 of 209 MB", 0)(task);
        task.status.reason = Some(model::errdefs::Reason::Pulling);
    });
    assert_eq!(cluster.kinds(60), [Starting]);
    assert_eq!(cluster.kinds(600), [TasksFailing]);
}

#[test]
fn the_wait_for_a_database_is_a_hint_until_it_stalls_or_the_database_is_stopped() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(1), json!({}));
    cluster.task(1, 10, TaskState::Pending, |task| {
        failing("waits for service postgres, of which no task runs", 0)(task);
        task.status.reason = Some(model::errdefs::Reason::WaitsForService);
        task.status.awaited = Some("postgres".to_owned());
    });
    assert_eq!(
        cluster.one(Starting, 600).message,
        "starting: waits for its database"
    );
    assert!(!cluster.at(600).iter().any(Condition::is_warning));
    assert_eq!(cluster.kinds(3600), [TasksFailing]);
    let stopped = json!({ "ID": "s2", "Spec": { "Name": "postgres", "Mode": replicas(0) } });
    cluster.service(replicas(0), stopped);
    assert_eq!(cluster.kinds(20), [TasksFailing]);
}

#[test]
fn a_task_without_a_board_is_a_warning_while_others_run() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(2), json!({}));
    cluster.task(1, 10, TaskState::Running, |_| {});
    cluster.task(2, 10, TaskState::Pending, failing("no suitable node", 0));
    let found = cluster.one(TasksFailing, 30);
    assert_eq!(found.severity, Severity::Warning);
    assert!(
        found
            .line("")
            .starts_with("service db: 1 of 2 tasks are running: no suitable node; ")
    );
}

#[test]
fn a_service_that_is_scaled_to_zero_is_not_failing() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(0), json!({}));
    cluster.task(1, 10, TaskState::Failed, failing("exit 1", 0));
    assert_eq!(cluster.kinds(30), []);
}

#[test]
fn a_failed_job_is_a_warning_until_a_retry_completes() {
    let mut cluster = Cluster::new();
    cluster.service(json!({ "ReplicatedJob": {} }), json!({ "JobStatus": {} }));
    let of_run = |task: &mut Task| task.job_iteration = Some(model::Version::default());
    cluster.task(0, 10, TaskState::Failed, |task| {
        failing("exit 1", 0)(task);
        of_run(task);
    });
    assert_eq!(
        cluster.one(TasksFailing, 30).message,
        "its last run did not complete: exit 1"
    );
    cluster.task(0, 40, TaskState::Complete, of_run);
    assert_eq!(cluster.kinds(50), []);
}

#[test]
fn a_paused_update_advises_a_rollback() {
    let mut cluster = Cluster::new();
    cluster.service(
        replicas(1),
        json!({ "UpdateStatus": { "State": "paused", "Message": "update paused" } }),
    );
    assert!(
        cluster
            .one(UpdatePaused, 0)
            .advice
            .contains("docker service rollback db")
    );
}

#[test]
fn a_replicated_volume_is_degraded_and_then_unavailable() {
    let mut cluster = Cluster::new();
    cluster.replicated_volume(&[("n1", CopyState::InStep), ("n2", CopyState::InStep)]);
    assert_eq!(cluster.kinds(0), [NoBackup]);
    cluster.goes_down("n2", 10);
    assert_eq!(
        cluster.one(VolumeDegraded, 20).message,
        "1 of 2 copies are usable: board-2 is down"
    );
    cluster.goes_down("n1", 30);
    let found = cluster.one(VolumeUnavailable, 40);
    assert_eq!(found.since, Some(at(30)));
    assert!(
        found.advice.starts_with("switch board-1 or board-2 on") && found.advice.contains("restore --lost")
    );
    assert!(!cluster.kinds(40).contains(&VolumeDegraded));
}

#[test]
fn an_outdated_copy_is_offered_when_the_complete_copy_is_lost() {
    let mut cluster = Cluster::new();
    cluster.replicated_volume(&[("n1", CopyState::InStep), ("n2", CopyState::Outdated)]);
    assert_eq!(cluster.one(VolumeDegraded, 10).since, Some(at(7)));
    cluster.goes_down("n1", 30);
    let advice = cluster.one(VolumeUnavailable, 40).advice;
    assert!(
        advice.contains("bramble volume accept-outdated data --board board-2"),
        "{advice}"
    );
}

#[test]
fn a_full_or_failing_copy_is_a_warning() {
    let mut cluster = Cluster::new();
    cluster.replicated_volume(&[("n1", CopyState::InStep), ("n2", CopyState::InStep)]);
    for (node, full, error) in [("n1", true, None), ("n2", false, Some("no device".to_owned()))] {
        let report = VolumeReport {
            full,
            error,
            ..VolumeReport::default()
        };
        cluster
            .reports
            .volumes
            .entry(node.into())
            .or_default()
            .copies
            .insert("v1".into(), report);
    }
    assert_eq!(cluster.kinds(0), [VolumeError, VolumeFull, NoBackup]);
    assert_eq!(cluster.one(VolumeError, 0).message, "on board-2: no device");
}

#[test]
fn a_failed_or_overdue_backup_is_a_warning() {
    let kinds = |more: Value, second| {
        let mut labels =
            json!({ "bramble.backup.schedule": "0 3 * * *", "bramble.backup.last": "1970-01-01T03:00:00Z" });
        labels
            .as_object_mut()
            .unwrap()
            .extend(more.as_object().cloned().unwrap());
        let secret = json!({ "ID": "k", "Spec": { "Name": "bramble-backup", "Labels": labels } });
        let mut cluster = Cluster::new();
        cluster.change(|all| _ = all.create(serde_json::from_value::<Secret>(secret).unwrap()));
        cluster.kinds(second)
    };
    assert_eq!(kinds(json!({}), 4 * 3600), []);
    assert_eq!(kinds(json!({}), 48 * 3600), [BackupOverdue]);
    assert_eq!(
        kinds(json!({ "bramble.backup.failed": "no disk" }), 4 * 3600),
        [BackupFailed]
    );
    assert_eq!(
        kinds(json!({ "bramble.backup.damaged": "a pack" }), 4 * 3600),
        [BackupDamaged]
    );
}

impl Cluster {
    /// Volume `rows` with these copies; `chosen`: the node whose copy is the volume.
    fn local_volume(&mut self, chosen: &str, copies: Value) {
        let volume = json!({ "Name": "rows", "Chosen": chosen, "Copies": copies });
        self.change(|all| _ = all.create(serde_json::from_value::<model::LocalVolume>(volume).unwrap()));
    }

    /// Service `db`, which mounts volume `rows`; returns the spec of its tasks.
    fn service_with_volume(&mut self, mode: Value) -> model::TaskSpec {
        let mount = json!({ "Type": "volume", "Source": "rows", "Target": "/data" });
        let template = json!({ "ContainerSpec": { "Image": "db", "Mounts": [mount] } });
        let spec = json!({ "Name": "db", "Mode": mode, "TaskTemplate": template });
        self.service(Value::Null, json!({ "Spec": spec }));
        serde_json::from_value(template).unwrap()
    }
}

fn copy_on(number: u32) -> Value {
    json!({ "Node": format!("n{number}"), "Board": format!("board-{number}") })
}

#[test]
fn a_service_that_waits_for_a_lost_board_names_both_ways_on() {
    let mut cluster = Cluster::new();
    let spec = cluster.service_with_volume(replicas(1));
    cluster.local_volume("n2", json!([copy_on(2)]));
    cluster.task(1, 10, TaskState::Pending, |task| {
        (task.spec, task.origin.service_name) = (spec, "db".to_owned());
        task.status.err = Some("waiting".to_owned());
    });
    cluster.goes_down("n2", 5);
    let found = cluster.one(WaitsForData, 20);
    assert!(!found.text().contains("bramble restore"), "no backup: {found:?}");

    let mut rows = model::LocalVolume::clone(cluster.view.local_volume("rows").unwrap());
    rows.last_backup = Some(model::VolumeBackup::default());
    cluster.change(|all| _ = all.update(rows));
    let found = cluster.one(WaitsForData, 20);
    assert_eq!(
        (found.severity, found.subject.id.as_str()),
        (Severity::Critical, "s1")
    );
    for part in [
        "volume rows is on board-2",
        "bramble restore",
        "bramble volume start-empty rows",
    ] {
        assert!(found.text().contains(part), "{part} in {found:?}");
    }
    assert!(!cluster.kinds(20).contains(&TasksFailing));
}

#[test]
fn twins_are_named_unless_each_board_is_meant_to_have_its_own_volume() {
    let severity = |mode: Option<Value>| {
        let mut cluster = Cluster::new();
        if let Some(mode) = mode {
            cluster.service_with_volume(mode);
        }
        let empty = json!({ "Node": "n3", "Board": "board-3", "Contents": "empty" });
        cluster.local_volume("n2", json!([copy_on(1), copy_on(2), empty]));
        let found = cluster.at(0).into_iter().find(|one| one.kind == VolumeTwins)?;
        assert!(
            found
                .message
                .ends_with("on board-2, but a different volume with the same name exists on board-1")
        );
        assert!(found.advice.contains("docker volume rm board-1/rows"));
        Some(found.severity)
    };
    assert_eq!(severity(Some(replicas(1))), Some(Severity::Warning));
    assert_eq!(severity(None), Some(Severity::Hint));
    assert_eq!(severity(Some(replicas(2))), None);
    assert_eq!(severity(Some(json!({ "Global": {} }))), None);
}

#[test]
fn the_only_files_that_can_be_reached_are_not_offered_for_removal() {
    let namesake = json!({ "Node": "n2", "Board": "board-1" });
    let mut cluster = Cluster::new();
    cluster.local_volume("n1", json!([copy_on(1), namesake]));
    assert!(
        cluster
            .one(VolumeTwins, 0)
            .advice
            .contains("docker volume rm n2/rows")
    );
    cluster.goes_down("n1", 0);
    let found = cluster.one(VolumeTwins, 0);
    assert!(
        found
            .message
            .contains("board-1 (node n1) can't be reached, but board-1 (node n2)")
    );
    assert!(!found.advice.contains("volume rm"), "{}", found.advice);

    let mut cluster = Cluster::new();
    cluster.local_volume("n2", json!([copy_on(1), namesake]));
    cluster.goes_down("n1", 0);
    assert!(!cluster.kinds(0).contains(&VolumeTwins));
}

#[test]
fn superseded_files_are_shown_while_their_board_is_up() {
    let mut cluster = Cluster::new();
    let old = json!({ "Node": "n1", "Board": "board-1", "IsSuperseded": true });
    cluster.local_volume("n2", json!([old, copy_on(2)]));
    let found = cluster.one(VolumeSuperseded, 0);
    assert_eq!(
        found.message,
        "board-1 keeps files that were superseded by those on board-2"
    );
    assert!(!cluster.kinds(0).contains(&VolumeTwins));
    cluster.goes_down("n1", 0);
    assert!(!cluster.kinds(0).contains(&VolumeSuperseded));
}

#[test]
fn a_volume_that_is_being_moved_has_no_twins() {
    let mut cluster = Cluster::new();
    cluster.local_volume("n1", json!([copy_on(1), copy_on(2)]));
    let spec = management::OperationSpec::Move(management::Move {
        volumes: vec!["rows".to_owned()],
        ..management::Move::default()
    });
    cluster.change(|all| {
        _ = all.create(management::Operation::new(
            "o1".into(),
            spec,
            String::new(),
            at(0),
        ))
    });
    assert!(!cluster.kinds(0).contains(&VolumeTwins));
}

#[test]
fn a_failed_automatic_move_is_shown_until_another_move_or_the_next_attempt() {
    let mut cluster = Cluster::new();
    cluster.service(replicas(0), json!({}));
    let ends = |cluster: &mut Cluster, second: i64, is_automatic: bool| {
        let spec = management::OperationSpec::MoveApp(management::MoveApp::to_board("db", "n2".into()));
        let mut operation =
            management::Operation::new(format!("o{second}").into(), spec, String::new(), at(second));
        operation.is_automatic = is_automatic;
        operation.status.error = Some("no space left".to_owned());
        cluster.change(|all| _ = all.create(operation));
    };

    ends(&mut cluster, 1, true);
    assert_eq!(
        cluster.one(MoveFailed, 2).message,
        "its move to board-2 failed: no space left"
    );
    assert!(!cluster.kinds(8 * 24 * 3600).contains(&MoveFailed));

    // The owner's own command has shown its error.
    ends(&mut cluster, 3, false);
    assert!(!cluster.kinds(4).contains(&MoveFailed));
}

#[test]
fn volumes_that_backups_leave_out_are_named_with_their_untrusted_worker() {
    let mut cluster = Cluster::new();
    cluster.local_volume("n2", json!([copy_on(2)]));
    assert_eq!(cluster.kinds(0), [NoBackup]);
    let secret = json!({ "ID": "k", "Spec": { "Name": "bramble-backup" } });
    cluster.change(|all| _ = all.create(serde_json::from_value::<Secret>(secret).unwrap()));
    assert_eq!(cluster.kinds(0), [BackupLeftOut]);
    let text = cluster.at(0)[0].text();
    for part in ["board-2", "rows", "trusted_workers=all"] {
        assert!(text.contains(part), "{text}");
    }
    let trusting = json!({ "Spec": { "Labels": { "bramble.trusted_workers": "all" } } });
    cluster.change(|all| _ = all.create(serde_json::from_value::<model::Cluster>(trusting).unwrap()));
    assert_eq!(cluster.kinds(0), [NoBackup]);
}
