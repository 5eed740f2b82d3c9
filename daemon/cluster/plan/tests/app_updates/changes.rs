//! Users' changes that run as updates, by the requests of deployments and of the docker command.

use super::{Site, digest, image};
use crate::simulated::{disks, node_id, spec, volumes};
use controlapi::Request;
use controlapi::deployments::Deployment;
use controlapi::review::{Origin, Way};
use controlapi::services::{ServiceRequest, SpecSource};
use management::OperationState::{Cancelled, Done, Failed, Running};
use management::{
    APP_LABEL, APP_VERSION_LABEL, App, AppWish, Backup, MoveApp, OperationSpec, Phase, RemoveApp, RestoreApp,
    ServiceRevision, UpdateApp,
};
use model::{
    AppFailure, NodeRole, NodeState, Protocol, Service, ServiceSpec, Task, TaskState, Timestamp, UpdateState,
};

const APP: &str = "shop";
const OLD: &str = "db image=ok:1 mount=rows";
const NEW: &str = "db image=ok:2 mount=rows";
const BAD: &str = "db image=crash:1 mount=rows";

/// A service's name, and the words of its spec.
fn spec_of(line: &str) -> ServiceSpec {
    let words: Vec<&str> = line.split(' ').collect();
    let mut wanted = ServiceSpec {
        name: words[0].to_owned(),
        ..ServiceSpec::default()
    };
    spec::write(
        &mut wanted,
        &["stack=shop", "label:bramble.update.healthy_time=40s"],
    );
    spec::write(&mut wanted, &words[1..]);
    if !wanted.is_job() && !wanted.is_global() {
        wanted.mode.replicated.get_or_insert_default();
    }
    wanted
}

impl Site {
    /// A cluster with backups, in which the app's first version runs.
    fn shop(file: &[&str]) -> Self {
        let mut site = Self::empty().with_backups();
        if file.iter().any(|line| line.contains("mount=replicated")) {
            volumes::create(&mut site.simulated, "replicated", &[]);
            site.pass(20);
        }
        site.deploy(file);
        site.pass(20);
        site
    }

    fn ask(&mut self, request: Request) {
        disks::request(&mut self.simulated, |all| {
            request.decide(&all.view, &all.reports, all.now, &mut all.rng)
        })
        .unwrap();
    }

    fn deployment(&self, file: &[&str]) -> Box<Deployment> {
        let view = &self.simulated.view;
        let number = view.configs().count() + 1;
        let config = serde_json::json!({
            "Name": format!("shop.version-{number}"),
            "Data": "e30=",
            "Labels": { APP_LABEL: APP, APP_VERSION_LABEL: number.to_string() },
        });
        let revision = |old: &Service| ServiceRevision {
            id: old.id.clone(),
            version: old.meta.version,
        };
        let specs: Vec<ServiceSpec> = file.iter().map(|line| spec_of(line)).collect();
        let removed = view
            .services()
            .filter(|old| old.app() == APP && specs.iter().all(|new| new.name != old.spec.name));
        let services = specs.iter().map(|new| {
            (
                view.service_named(&new.name).map(|old| revision(old)),
                new.clone(),
            )
        });
        Box::new(Deployment {
            version: (
                format!("version{number}"),
                serde_json::from_value(config).unwrap(),
            ),
            removed: removed.map(|old| revision(old)).collect(),
            services: services.collect(),
            origin: Origin::admin(Way::Docker),
            ..Deployment::default()
        })
    }

    fn deploy(&mut self, file: &[&str]) {
        self.ask(Request::Deploy(self.deployment(file)));
    }

    /// Deploys, and waits in the backup.
    fn hold(&mut self, file: &[&str]) {
        self.is_repository_hung = true;
        self.deploy(file);
        self.pass(10);
    }

    fn release(&mut self, seconds: u32) {
        self.is_repository_hung = false;
        self.pass(seconds);
    }

    /// `docker service update`; a rollback without words.
    fn docker(&mut self, name: &str, words: &[&str]) {
        let mut old = self.simulated.service(name).unwrap();
        spec::write(&mut old.spec, words);
        let request = ServiceRequest {
            origin: Origin::admin(Way::Docker),
            ..old.spec.into()
        };
        let source = if words.is_empty() {
            SpecSource::Previous
        } else {
            SpecSource::Given
        };
        self.ask(Request::UpdateService(
            old.id,
            old.meta.version,
            Box::new(request),
            source,
        ));
    }

    fn start(&mut self, operation: OperationSpec) {
        disks::start(&mut self.simulated, &operation).unwrap();
    }

    fn remove(&mut self, forget: bool) {
        let removal = RemoveApp {
            app: APP.to_owned(),
            forget,
            ..RemoveApp::default()
        };
        self.start(OperationSpec::RemoveApp(removal));
        self.pass(15);
    }

    fn live_tasks(&self) -> Vec<&Task> {
        let all = self.simulated.view.tasks().map(|task| &**task);
        all.filter(|task| task.is_wanted() && task.status.state == TaskState::Running)
            .collect()
    }

    /// The running tasks, as `db=ok:1`.
    fn programs(&self) -> String {
        let tasks = self.live_tasks().into_iter();
        let mut all = Vec::from_iter(tasks.map(|task| {
            let image = task.spec.container_spec.clone().unwrap().image.unwrap();
            format!("{}={image}", task.origin.service_name)
        }));
        all.sort();
        all.join(" ")
    }

    fn task_of(&self, name: &str) -> Task {
        let mut tasks = self.live_tasks().into_iter();
        tasks
            .find(|task| task.origin.service_name == name)
            .unwrap()
            .clone()
    }

    fn kill(&mut self, name: &str) {
        let id = self.task_of(name).id;
        self.simulated.fail(&id);
    }

    fn specs(&self) -> Vec<ServiceSpec> {
        self.simulated
            .view
            .services()
            .map(|service| service.spec.clone())
            .collect()
    }

    fn update_state(&self) -> UpdateState {
        self.simulated.service("db").unwrap().update_status.unwrap().state
    }

    fn app(&self) -> App {
        App::clone(self.simulated.view.app(APP).unwrap())
    }

    fn outcomes(&self) -> String {
        let words = self
            .app()
            .outcomes
            .into_iter()
            .map(|one| match (one.is_undone, one.has_run) {
                (true, _) => format!("{} undone", one.number),
                (_, true) => format!("{} ran", one.number),
                _ => format!("{} failed", one.number),
            });
        Vec::from_iter(words).join(", ")
    }

    fn failure(&mut self) -> AppFailure {
        self.status().updates.failure.unwrap()
    }

    fn saved_at(&mut self) -> Timestamp {
        self.failure().snapshots[0].time
    }

    fn restore_offer(&mut self) {
        let (service, failure) = (self.status().id, self.failure());
        self.start(OperationSpec::RestoreApp(RestoreApp {
            service,
            volumes: failure.volumes(),
            digest: failure.digest,
            ..RestoreApp::default()
        }));
        self.pass(40);
        assert_eq!(self.states().pop(), Some(Done));
    }
}

#[test]
fn until_the_backup_tasks_come_back_with_the_previous_spec() {
    let mut site = Site::shop(&[OLD, "web image=web:1 constraint=node.hostname_!=_board-1"]);
    site.hold(&[
        NEW,
        "web image=web:2 label:bramble.depends_on=worker",
        "worker image=ok:2",
    ]);
    assert_eq!(site.simulated.service("db").unwrap().spec.image(), "ok:2");
    assert_eq!(site.update_state(), UpdateState::Updating);
    let commits = site.simulated.commits;
    site.pass(5);
    assert_eq!(site.simulated.commits, commits, "a hold writes");

    site.kill("db");
    site.docker("web", &["replicas=2"]);
    site.simulated.new_leader();
    site.pass(20);
    let data = site.task_of("db").node_id;
    let other = if data == Some(node_id(2)) { 3 } else { 2 };
    site.simulated.board_is(other, NodeState::Down);
    site.pass(20);
    assert_eq!(site.programs(), "db=ok:1 web=web:1 web=web:1");
    assert_eq!(site.app().deployed.unwrap().number, 1);

    site.release(90);
    assert_eq!(site.programs(), "db=ok:2 web=web:2 web=web:2 worker=ok:2");
    assert_eq!((site.states(), &*site.outcomes()), (vec![Done], "1 ran, 2 ran"));
    assert_eq!(site.update_state(), UpdateState::Completed);
}

fn fails_and_goes_back(first: &[&str], second: &[&str], is_leader_short_lived: bool) {
    let mut site = Site::shop(first);
    let before = (site.specs(), site.programs(), site.app().images);
    site.deploy(second);
    site.simulated.short_lived = is_leader_short_lived;
    site.pass(120);
    site.simulated.short_lived = false;
    assert_eq!((site.specs(), site.programs(), site.app().images), before);
    assert_eq!(
        (site.states(), &*site.outcomes()),
        (vec![Failed], "1 ran, 2 undone"),
        "{second:?}"
    );
    assert_eq!(site.app().deployed.unwrap().number, 1);
    site.restore_offer();
    assert_eq!(site.programs(), before.1);
}

#[test]
fn a_failure_brings_back_a_renamed_service() {
    fails_and_goes_back(
        &[OLD],
        &["server image=crash:1 mount=rows", "extra image=ok:3"],
        false,
    );
}

#[test]
fn a_failure_names_its_service_and_its_task_as_values() {
    let mut site = Site::shop(&[OLD]);
    site.deploy(&["server image=crash:1 mount=rows"]);
    site.pass(120);

    let update = site.operations().pop().unwrap();
    let error = update
        .status
        .mentions
        .notice(update.status.error.as_deref().unwrap());
    let names: Vec<&str> = error.mentions.iter().map(|one| one.name.as_str()).collect();
    assert!(names[0].ends_with("server"), "{error:?}");
    assert!(names[1].starts_with("program"), "{error:?}");
    assert_eq!(site.failure().mentions[0].name, names[1]);
}

#[test]
#[ignore = "long simulation"]
fn every_kind_of_service_goes_back_whichever_leader_ends() {
    let migration = [
        "db image=ok:2 mount=rows label:bramble.depends_on=migrate",
        "migrate job=1 image=crash:1",
    ];
    for is_short_lived in [false, true] {
        fails_and_goes_back(&[OLD], &migration, is_short_lived);
        for words in [
            "global mount=rows",
            "mount=rows mount=files",
            "mount=replicated",
            "mount=rows action=rollback",
        ] {
            let [old, new] = ["ok:1", "crash:1 attempts=99"].map(|image| format!("db image={image} {words}"));
            fails_and_goes_back(&[&old], &[&new], is_short_lived);
        }
    }
}

#[test]
fn jobs_and_setup_services_may_end() {
    let mut site = Site::shop(&[
        OLD,
        "setup image=done:1 restart=on-failure",
        "job job=1 image=done:1",
    ]);
    site.deploy(&[
        NEW,
        "setup image=done:2 restart=on-failure",
        "job job=1 image=done:2",
    ]);
    site.pass(70);
    assert_eq!((site.states(), &*site.outcomes()), (vec![Done], "1 ran, 2 ran"));
}

#[test]
fn a_failed_pull_or_backup_and_a_cancel_leave_the_tasks_alone() {
    let mut site = Site::shop(&[OLD, "web image=web:1"]);
    let state = |site: &Site| (site.specs(), site.task_of("db").id, site.task_of("web").id);
    let before = state(&site);

    site.hold(&[NEW, "extra image=ok:3"]);
    disks::cancel(&mut site.simulated).unwrap();
    site.release(5);

    site.simulated.disks.stalled = Some(Phase::Pulling);
    site.deploy(&[NEW]);
    site.pass(2);
    let pull = site.operations().pop().unwrap();
    let (number, event) = (
        pull.status.step_number,
        management::StepEvent::Failed("no such image".to_owned()),
    );
    site.simulated
        .reports
        .steps
        .insert(pull.id.clone(), bramble_plan::StepReport { number, event });
    site.pass(5);
    site.is_told("no such image");

    (site.simulated.disks.stalled, site.is_repository_down) = (None, true);
    site.deploy(&[NEW]);
    site.pass(15);
    site.is_told("--no-backup");
    assert_eq!(
        (site.states(), state(&site)),
        (vec![Cancelled, Failed, Failed], before)
    );
    assert_eq!(site.update_state(), UpdateState::RollbackCompleted);

    let mut deployment = site.deployment(&[NEW]);
    deployment.skips_backup = true;
    site.ask(Request::Deploy(deployment));
    site.pass(20);
    assert_eq!((&*site.programs(), &*site.conditions()), ("db=ok:2", ""));
}

#[test]
fn the_data_of_an_app_without_tasks_is_saved_too() {
    for is_stopped in [true, false] {
        let mut site = Site::shop(&[OLD]);
        match is_stopped {
            true => site.ask(Request::ChangeApp(APP.to_owned(), AppWish::Stop)),
            false => site.docker("db", &["replicas=0"]),
        }
        site.pass(5);
        site.docker("db", &["image=ok:2"]);
        site.pass(10);
        assert_eq!(
            (site.states(), site.steps.len(), &*site.programs()),
            (vec![Done], 1, "")
        );
    }
}

#[test]
fn a_removed_app_keeps_its_image_as_long_as_its_data() {
    let mut site = Site::shop(&["db image=crash:9999 mount=rows"]);
    site.hold(&[BAD]);
    site.remove(true);
    assert_eq!((site.states(), &*site.programs()), (vec![Cancelled, Done], ""));
    assert_eq!(site.app().images[0].image, "crash:9999");

    site.deploy(&[BAD]);
    site.release(80);
    assert_eq!(site.programs(), "db=crash:9999");
    site.restore_offer();

    site.remove(true);
    site.simulated.disks.rows.clear();
    site.pass(90);
    assert!(site.simulated.view.app(APP).is_none());
}

#[test]
fn the_requests_of_a_stack_join_one_update() {
    for pause in [0, 4] {
        let mut site = Site::shop(&[OLD, "web image=web:1"]);
        site.docker("db", &["image=ok:2"]);
        site.pass(pause);
        site.docker("web", &["image=crash:1"]);
        site.pass(50);
        assert_eq!(
            (site.states(), site.steps.len(), &*site.programs()),
            (vec![Failed], 1, "db=ok:1 web=web:1")
        );
    }
}

#[test]
fn later_attempts_keep_the_way_back_and_the_first_backup() {
    let mut site = Site::shop(&[OLD]);
    site.hold(&[NEW]);
    site.deploy(&["db image=stuck mount=rows"]);
    site.release(15);
    let released = site.simulated.now;
    site.pass(1);
    for _ in 0..2 {
        site.deploy(&[BAD]);
        site.pass(40);
        assert_eq!(site.programs(), "db=ok:1");
        assert!(site.saved_at() <= released);
    }
    assert_eq!(site.states(), [Failed; 2]);
    assert_eq!(site.outcomes(), "1 ran, 2 undone, 3 undone, 4 undone, 5 undone");
}

#[test]
fn a_version_that_runs_is_the_way_back_unless_it_fails_during_the_next_hold() {
    for (fails, expected) in [(false, "db=ok:2"), (true, "db=ok:1")] {
        let mut site = Site::shop(&[OLD]);
        site.deploy(&[NEW]);
        site.pass(20);
        assert_eq!(site.outcomes(), "1 ran, 2 ran");
        let second = site.simulated.now;
        site.hold(&[BAD]);
        if fails {
            site.kill("db");
            site.pass(20);
        }
        site.release(50);
        assert_eq!((site.saved_at() < second, &*site.programs()), (fails, expected));
        assert_eq!(site.outcomes().contains("2 undone"), fails);
    }
}

#[test]
fn a_users_rollback_ends_the_hold() {
    let mut site = Site::shop(&[OLD]);
    let task = site.task_of("db").id;
    site.hold(&[NEW]);
    site.docker("db", &[]);
    site.pass(10);
    assert_eq!((site.states(), site.task_of("db").id), (vec![Cancelled], task));
    assert_eq!(site.update_state(), UpdateState::RollbackCompleted);
}

#[test]
fn the_way_back_leaves_a_route_to_its_new_owner() {
    let route = "label:bramble.route=shop.local";
    let mut site = Site::shop(&[&format!("{OLD} {route}")]);
    site.hold(&[BAD]);
    spec::create(&mut site.simulated, "other", &["replicas=1", "image=ok", route]);
    site.release(40);
    assert_eq!(site.programs(), "db=ok:1 other=ok");
    assert!(
        !site
            .simulated
            .service("db")
            .unwrap()
            .spec
            .labels
            .contains_key("bramble.route")
    );
}

#[test]
fn a_renamed_service_is_served_during_the_hold_and_keeps_a_new_sign_in() {
    let route = "label:bramble.route=shop.local";
    let mut site = Site::shop(&[&format!("{OLD} {route}")]);
    site.hold(&[&format!(
        "server image=crash:1 mount=rows {route} label:bramble.sign_in=true"
    )]);
    for seconds in [0, 120] {
        site.release(seconds);
        let served = bramble_plan::served_services(&site.simulated.view);
        let guards = served.values().map(|one| {
            (
                one.spec.name.as_str(),
                one.spec.labels.contains_key("bramble.sign_in"),
            )
        });
        assert_eq!(Vec::from_iter(guards), [("db", true)]);
    }
    assert_eq!(site.states(), [Failed]);
}

#[test]
fn the_way_back_does_without_a_taken_port_and_a_removed_secret() {
    let mut site = Site::shop(&[&format!("{OLD} host-port=81")]);
    let mut db = site.simulated.service("db").unwrap();
    db.spec.task_template.container_spec.as_mut().unwrap().secrets = Some(vec![model::SecretReference {
        secret_id: "removed".into(),
        ..model::SecretReference::default()
    }]);
    site.simulated.commit(state::Transaction::new().update(db));
    site.hold(&[BAD]);
    spec::create(
        &mut site.simulated,
        "other",
        &["replicas=0", "image=ok", "host-port=81"],
    );
    let mut other = site.simulated.service("other").unwrap();
    other.spec.endpoint_spec.as_mut().unwrap().ports.as_mut().unwrap()[0].publish_mode =
        Some(model::PublishMode::Ingress);
    site.simulated.commit(state::Transaction::new().update(other));
    site.release(50);
    let back = site.simulated.service("db").unwrap().spec;
    assert_eq!((&*site.programs(), back.ports().len()), ("db=ok:1", 0));
    assert_eq!(
        back.task_template.container_spec.unwrap().secrets,
        Some(Vec::new())
    );
}

#[test]
fn the_data_can_be_restored_while_the_previous_image_crashes_on_it() {
    let mut site = Site::shop(&[OLD]);
    site.hold(&[BAD]);
    site.release(3);
    for _ in 0..60 {
        site.pass(1);
        if site.programs() == "db=ok:1" {
            site.kill("db");
        }
    }
    assert_eq!(
        (site.states(), &*site.outcomes()),
        (vec![Failed], "1 ran, 2 undone")
    );
    site.restore_offer();
    assert_eq!(site.programs(), "db=ok:1");
}

#[test]
fn a_change_waits_for_a_backup_or_a_restore_and_then_saves_the_data() {
    for is_restore in [false, true] {
        let mut site = Site::shop(&[OLD]);
        site.deploy(&[BAD]);
        site.pass(40);
        let (service, failure) = (site.status().id, site.failure());
        let volumes = failure.volumes();
        (site.is_repository_hung, site.steps) = (true, Vec::new());
        site.start(match is_restore {
            true => OperationSpec::RestoreApp(RestoreApp {
                service,
                volumes,
                digest: failure.digest,
                ..RestoreApp::default()
            }),
            false => OperationSpec::Backup(Backup {
                volumes,
                ..Backup::default()
            }),
        });
        site.pass(2);
        site.hold(&[NEW]);
        assert_eq!(site.programs(), "db=ok:1");
        site.release(100);
        assert_eq!(
            (site.states(), &*site.programs()),
            (vec![Failed, Done, Done], "db=ok:2")
        );
        assert!(site.steps[1].starts_with("save rows"), "{:?}", site.steps);
    }
}

#[test]
fn a_stack_without_versions_remembers_the_image_of_its_data() {
    let mut site = Site::empty().with_backups();
    spec::create(
        &mut site.simulated,
        "db",
        &["stack=shop", "replicas=1", "image=crash:9999", "mount=rows"],
    );
    site.pass(20);
    site.ask(Request::RemoveService("db".into(), Origin::admin(Way::Docker)));
    site.pass(15);
    for line in ["web image=web:1", BAD] {
        let request = ServiceRequest {
            origin: Origin::admin(Way::Docker),
            ..spec_of(line).into()
        };
        site.ask(Request::CreateService(Box::new(request)));
    }
    site.pass(80);
    assert_eq!(
        (site.states(), &*site.programs()),
        (vec![Failed], "db=crash:9999 web=web:1")
    );
}

fn move_to(board: usize) -> OperationSpec {
    OperationSpec::MoveApp(MoveApp {
        app: APP.to_owned(),
        to: node_id(board),
        ..MoveApp::default()
    })
}

#[test]
fn a_change_waits_for_a_move_and_its_watch_delays_nothing() {
    let [old, new] = [OLD, NEW].map(|line| format!("{line} constraint=node.hostname_==_board-1"));
    let mut site = Site::shop(&[&old]);
    (site.simulated.disks.room, site.simulated.disks.stalled) = (1 << 40, Some(Phase::Copying));
    site.start(move_to(2));
    site.pass(5);
    site.deploy(&[&format!("{new} label:bramble.update.healthy_time=1h")]);
    site.pass(15);
    assert_eq!((&*site.programs(), site.steps.len()), ("db=ok:1", 0));
    site.simulated.disks.stalled = None;
    site.pass(50);
    assert_eq!(site.steps, ["save rows on n2"]);
    assert_eq!(
        (&*site.programs(), site.task_of("db").node_id),
        ("db=ok:2", Some(node_id(2)))
    );

    site.start(OperationSpec::Backup(Backup {
        volumes: vec!["rows".to_owned()],
        ..Backup::default()
    }));
    site.pass(5);
    assert_eq!(
        (site.states().pop(), site.states().contains(&Running)),
        (Some(Done), true)
    );
    site.start(move_to(3));
    site.pass(40);
    assert!(site.states().iter().all(|state| *state == Done));
}

#[test]
fn a_change_waits_for_no_other_watch_and_takes_over_its_own() {
    let mut site = Site::shop(&[OLD]);
    site.create("app", &["mount=files", "label:bramble.update.healthy_time=1h"]);
    site.publish('2');
    site.deploy(&[NEW]);
    site.pass(60);
    assert_eq!(site.states(), [Running, Done]);
    site.docker("app", &["image=crash:1"]);
    site.pass(40);
    assert_eq!((site.states(), &*site.images()), (vec![Done, Done, Failed], "2"));
}

#[test]
fn beside_an_older_manager_a_change_takes_effect_at_once() {
    let mut site = Site::shop(&[OLD]);
    site.simulated.edit_node(3, |node| {
        (node.spec.role, node.description.protocol) = (NodeRole::Manager, Some(Protocol::V3));
    });
    let all = &mut site.simulated;
    let protection = bramble_plan::protection(&all.view, &all.view, &all.reports, APP, all.now, &mut all.rng);
    assert!(
        protection
            .obstacle
            .unwrap()
            .contains("board-3 runs an older release")
    );
    site.deploy(&[BAD]);
    site.pass(20);
    assert_eq!((site.states(), &*site.outcomes()), (vec![], "1 ran, 2 failed"));
}

#[test]
fn an_update_needs_no_label_and_gives_one_tag_one_digest() {
    let [db, worker] = ["db mount=rows", "worker replicas=0"].map(|line| format!("{line} {}", image('1')));
    let mut site = Site::shop(&[&db, &worker]);
    let service = site.simulated.service("db").unwrap().id;
    site.start(OperationSpec::UpdateApp(UpdateApp {
        service,
        digest: digest('2'),
        ..UpdateApp::default()
    }));
    site.pass(70);
    assert_eq!((site.states(), site.steps.len()), (vec![Done], 1));
    let images = Vec::from_iter(site.app().images.into_iter().map(|one| one.image));
    assert_eq!(images, [format!("ok:1@{}", digest('2'))]);
}

#[test]
fn the_offer_outlasts_a_rename_and_a_removal() {
    let mut site = Site::shop(&[OLD]);
    site.deploy(&[BAD]);
    site.pass(40);
    let failure = site.failure();
    site.deploy(&["server image=ok:1 mount=rows"]);
    site.pass(10);
    assert_eq!(site.failure(), failure);
    site.remove(false);
    let protected = |site: &Site| controlapi::apps::protected_snapshots(&site.simulated.view);
    assert!(protected(&site).contains(&failure.snapshots[0].snapshot));
    site.deploy(&[OLD]);
    site.pass(10);
    site.restore_offer();
    assert_eq!(site.app().offer, None);
}

#[test]
fn a_change_of_a_stopped_app_is_judged_at_its_start() {
    for line in [NEW, BAD] {
        let mut site = Site::shop(&[OLD]);
        site.ask(Request::ChangeApp(APP.to_owned(), AppWish::Stop));
        site.pass(5);
        site.deploy(&[line]);
        site.pass(60);
        assert!(site.app().unproven.is_some());
        site.ask(Request::ChangeApp(APP.to_owned(), AppWish::Start));
        site.pass(90);
        assert_eq!(
            (site.app().unproven, site.app().offer.is_some()),
            (None, line == BAD)
        );
    }
}

#[test]
fn a_rollback_skips_an_image_that_never_left_the_hold() {
    for last in ["image=ok:1", "image=ok:3"] {
        let mut site = Site::shop(&[OLD]);
        site.hold(&[NEW]);
        site.docker("db", &[last]);
        site.release(70);
        site.docker("db", &[]);
        site.pass(20);
        assert_eq!(site.programs(), "db=ok:1");
    }
}
