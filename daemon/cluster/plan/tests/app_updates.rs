//! Apps that update themselves, with the test in the parts of the registry and the backup repository.

mod changes;

use crate::simulated::{SECOND, SimulatedCluster, disks, spec, volumes};
use bramble_plan::{StepReport, image_updates};
use controlapi::ClusterView;
use controlapi::apps::{dismiss, protected_snapshots};
use jiff::SignedDuration;
use management::OperationState::{Cancelled, Done, Failed, Running};
use management::*;
use model::*;
use state::Transaction;
use std::sync::Arc;

struct Site {
    simulated: SimulatedCluster,
    /// The digit of the digest that the tag has.
    tag: char,
    is_repository_down: bool,
    is_repository_hung: bool,
    /// The paths that the newer image declares as volumes.
    declared: Vec<String>,
    /// The steps on the repository so far.
    steps: Vec<String>,
}

fn digest(digit: char) -> String {
    format!("sha256:{}", digit.to_string().repeat(64))
}

fn image(digit: char) -> String {
    format!("image=ok:1@{}", digest(digit))
}

impl Site {
    /// Three boards at 08:00 UTC, without backups. The service `app` has the image 1, and is watched for a minute.
    fn new(words: &[&str]) -> Self {
        let mut site = Self::empty();
        if words.contains(&"mount=replicated") {
            volumes::create(&mut site.simulated, "replicated", &[]);
        }
        site.create("app", words);
        site
    }

    fn empty() -> Self {
        let mut simulated = SimulatedCluster::new(3, 1);
        let mut cluster = (**simulated.view.cluster().unwrap()).clone();
        let labels = cluster.spec.labels.get_or_insert_default();
        labels.insert(
            model::settings::TRUSTED_WORKERS.label.to_owned(),
            TrustedWorkers::All.to_string(),
        );
        simulated.commit(Transaction::new().update(cluster));
        Self {
            simulated,
            tag: '1',
            is_repository_down: false,
            steps: Vec::new(),
            is_repository_hung: false,
            declared: Vec::new(),
        }
    }

    fn create(&mut self, name: &str, words: &[&str]) {
        let image = image('1');
        let mode = if words.contains(&"global") {
            "global"
        } else {
            "replicas=1"
        };
        let usual = [
            &*image,
            mode,
            "label:bramble.update=auto",
            "label:bramble.update.healthy_time=1m",
        ];
        spec::create(&mut self.simulated, name, &[&usual[..], words].concat());
        self.pass(40);
    }

    fn with_backups(mut self) -> Self {
        let mut secret = Secret::default();
        model::BackupPlace::First
            .secret()
            .clone_into(&mut secret.spec.name);
        self.simulated.commit(Transaction::new().create(secret));
        self
    }

    /// Polls and answers steps every second.
    fn pass(&mut self, seconds: u32) {
        for _ in 0..seconds {
            let simulated = &mut self.simulated;
            for service in simulated.view.services() {
                let check = ImageCheck {
                    image: service.spec.image().to_owned(),
                    at: simulated.now,
                    digest: Some(digest(self.tag)),
                    ..ImageCheck::default()
                };
                simulated.reports.image_checks.insert(service.id.clone(), check);
            }
            simulated.disks.image_volumes.clone_from(&self.declared);
            simulated.pass(SECOND);
            for operation in self.operations() {
                self.answer(&operation);
            }
            self.simulated.settle();
        }
    }

    fn answer(&mut self, operation: &Operation) {
        let Some(Step {
            node,
            action: Action::Backup(step),
        }) = &operation.status.step
        else {
            return;
        };
        if self.is_repository_hung {
            return;
        }
        let mut output = StepOutput::default();
        let mut save = |node: &NodeId, Save { volumes, .. }: &Save| {
            self.steps.push(format!("save {} on {node}", volumes.join(" ")));
            output
                .backup
                .volumes
                .extend(volumes.iter().map(|name| SavedVolume {
                    name: name.clone(),
                    node: node.clone(),
                    snapshot: Some(format!("{name}-{node}")),
                    ..SavedVolume::default()
                }));
        };
        match (node, step) {
            (Some(node), BackupStep::Save(share)) => save(node, share),
            (None, BackupStep::SaveTogether(shares)) => {
                shares.iter().for_each(|(node, share)| save(node, share))
            }
            (Some(node), BackupStep::Stage(Staging { volumes, pass })) => {
                for restore in volumes.iter().filter(|_| *pass == StagingPass::Seal) {
                    let runs = |task: &Task| self.simulated.seen(task).state == TaskState::Running;
                    let mut tasks = self.simulated.view.tasks();
                    assert!(!tasks.any(|task| runs(task) && task.spec.mounts_volume(&restore.volume)));
                    self.steps.push(format!("restore {} on {node}", restore.snapshot));
                }
            }
            other => panic!("{other:?}"),
        }
        let event = match self.is_repository_down {
            true => StepEvent::Failed("no repository".to_owned()),
            false => StepEvent::Done(output),
        };
        let (number, steps) = (operation.status.step_number, &mut self.simulated.reports.steps);
        steps.insert(operation.id.clone(), StepReport { number, event });
    }

    fn operations(&self) -> Vec<Arc<Operation>> {
        let mut all: Vec<_> = self.simulated.view.operations().cloned().collect();
        all.sort_by_key(|operation| operation.meta.created_at);
        all
    }

    fn states(&self) -> Vec<OperationState> {
        self.operations().iter().map(|one| one.status.state).collect()
    }

    fn status(&mut self) -> ImageUpdateStatus {
        let one = &mut self.simulated;
        image_updates(&one.view, &one.reports, one.now, &mut one.rng).remove(0)
    }

    /// The conditions about updates, in words.
    fn conditions(&self) -> String {
        let cluster = ClusterView {
            view: self.simulated.view.clone(),
            reports: Arc::new(self.simulated.reports.clone()),
            now: self.simulated.now,
            ..ClusterView::default()
        };
        let all = cluster.conditions().into_iter();
        let own = all.filter(|one| one.kind.as_str().starts_with("app-"));
        let lines = own.map(|one| format!("{} {}: {}", one.severity.as_str(), one.kind.as_str(), one.text()));
        lines.collect::<Vec<_>>().join("\n")
    }

    #[track_caller]
    fn is_told(&self, part: &str) {
        assert!(self.conditions().contains(part), "{}", self.conditions());
    }

    fn running(&self) -> Vec<Task> {
        let mut tasks = self.simulated.tasks(&"app".into());
        tasks.retain(|task| task.is_wanted() && task.status.state == TaskState::Running);
        tasks
    }

    /// The digits of the running tasks' images.
    fn images(&self) -> String {
        let tasks = self.running().into_iter();
        tasks
            .filter_map(|task| task.spec.container_spec?.image?.pop())
            .collect()
    }

    /// Publishes an image, and lets it run for less than the healthy time.
    fn publish(&mut self, digit: char) {
        self.tag = digit;
        self.pass(45);
    }

    fn crash(&mut self) {
        let task = self.running().remove(0);
        self.simulated.fail(&task.id);
        self.pass(60);
    }

    fn restore(&mut self) -> Result<(), String> {
        let failure = self.status().updates.failure.unwrap_or_default();
        let spec = RestoreApp {
            service: "app".into(),
            volumes: failure.volumes(),
            digest: failure.digest,
            ..RestoreApp::default()
        };
        disks::start(&mut self.simulated, &OperationSpec::RestoreApp(spec))
    }

    fn update(&mut self) -> Result<(), String> {
        let spec = UpdateApp {
            service: "app".into(),
            digest: digest(self.tag),
            is_of_whole_app: false,
            skips_backup: false,
        };
        disks::start(&mut self.simulated, &OperationSpec::UpdateApp(spec))
    }
}

#[test]
fn polls_write_only_news_and_notify_only_tells() {
    let mut site = Site::new(&["label:bramble.update=notify"]);
    let commits = site.simulated.commits;
    site.pass(10);
    assert_eq!(
        (site.simulated.commits, site.status().state),
        (commits, ImageUpdateState::Current)
    );
    site.publish('2');
    assert_eq!((site.simulated.commits, &*site.images()), (commits + 1, "1"));
    site.simulated.reports.image_checks.clear();
    site.is_told("hint app-update-available: ok:1 has a newer image, 222222222222");
    site.update().unwrap();
    site.pass(90);
    assert_eq!(
        (site.states(), &*site.images(), &*site.conditions()),
        (vec![Done], "2", "")
    );
}

#[test]
#[ignore = "long simulation"]
fn an_update_survives_a_new_leader_after_any_commit() {
    for seed in 0..4 {
        let mut site = Site::new(&["mount=db", "replicas=2"]).with_backups();
        site.pass(seed);
        (site.tag, site.simulated.short_lived) = ('2', true);
        site.pass(200);
        assert_eq!((site.states(), &*site.images()), (vec![Done], "22"));
        assert!(site.steps.len() >= 2, "{:?}", site.steps);
        assert_eq!(site.simulated.view.format(), state::Format::Upkeep);
        assert!(protected_snapshots(&site.simulated.view).is_empty());
    }
}

#[test]
#[ignore = "long simulation"]
fn a_failure_is_rolled_back_offers_the_data_and_is_not_retried() {
    for words in [
        &["mount=db"][..],
        &["mount=db", "restart=none"],
        &["mount=db", "mount=files", "global"],
        &["mount=replicated"],
    ] {
        let mut site = Site::new(words).with_backups();
        let old = site.images();
        site.publish('2');
        assert_eq!(site.images(), old.replace('1', "2"), "{words:?}");
        site.crash();
        assert_eq!(
            (site.states(), site.images()),
            (vec![Failed], old.clone()),
            "{words:?}"
        );
        assert_eq!(site.status().state, ImageUpdateState::Skipped);
        site.is_told("warning app-update-failed");
        site.is_told("bramble restore --before-update app");
        let protected = protected_snapshots(&site.simulated.view);
        assert_eq!(protected.len(), if words.contains(&"global") { 6 } else { 1 });

        site.steps.clear();
        site.restore().unwrap();
        site.pass(90);
        let restored = protected
            .iter()
            .map(|id| format!("restore {id} on {}", &id[id.len() - 2..]));
        let mut restored = Vec::from_iter(restored);
        restored.sort();
        site.steps.sort();
        assert_eq!(site.steps, restored, "{words:?}");
        assert_eq!(
            (site.states(), site.images()),
            (vec![Failed, Done], old),
            "{words:?}"
        );
        assert_eq!((&*site.conditions(), site.restore().is_err()), ("", true));
    }
}

#[test]
fn an_update_saves_and_restores_the_database_of_its_app() {
    let mut site = Site::new(&["stack=shop", "mount=photos"]).with_backups();
    let off = "label:bramble.update=off";
    site.create("db", &["stack=shop", "mount=rows", off]);
    site.create(
        "models",
        &[
            "stack=shop",
            "mount=cache",
            "label:bramble.volume_affinity=false",
            off,
        ],
    );
    site.create("other", &["stack=blog", "mount=posts", off]);
    site.publish('2');
    site.crash();
    assert_eq!(
        site.status().updates.failure.unwrap().volumes(),
        ["photos", "rows"]
    );
    site.steps.clear();
    site.restore().unwrap();
    site.pass(90);
    assert_eq!(
        (site.states(), site.steps.len(), &*site.images()),
        (vec![Failed, Done], 2, "1")
    );
    let is_running = |task: &Task| task.is_wanted() && task.status.state == TaskState::Running;
    assert!(site.simulated.tasks(&"db".into()).iter().any(is_running));
}

#[test]
fn a_service_that_keeps_failing_gets_its_fix_after_a_backup() {
    let mut site =
        Site::new(&["mount=db", "restart-delay=30s", "label:bramble.update=notify"]).with_backups();
    for _ in 0..2 {
        while site.running().is_empty() {
            site.pass(1);
        }
        let task = site.running().remove(0);
        site.simulated.fail(&task.id);
        site.pass(5);
    }
    assert_eq!(site.images(), "");
    site.tag = '2';
    site.update().unwrap();
    site.pass(150);
    assert_eq!(
        (site.states(), &*site.images(), site.steps.len()),
        (vec![Done], "2", 1)
    );
}

#[test]
fn the_start_period_of_a_health_check_extends_the_start_limit() {
    for (words, state) in [
        (&[][..], UpdateState::Paused),
        (&["start-period=20m"], UpdateState::Updating),
    ] {
        let mut simulated = SimulatedCluster::new(1, 1);
        spec::create(
            &mut simulated,
            "app",
            &[&["image=ok", "replicas=1"], words].concat(),
        );
        simulated.pass(SignedDuration::from_mins(1));
        spec::change(&mut simulated, "app", &["image=stuck"]);
        simulated.pass(SignedDuration::from_mins(13));
        let status = simulated.service("app").unwrap().update_status.clone();
        assert_eq!(status.unwrap().state, state, "{words:?}");
    }
}

#[test]
fn the_next_image_waits_until_the_offer_is_dismissed() {
    let mut site = Site::new(&["mount=db"]).with_backups();
    site.publish('2');
    site.crash();
    site.publish('3');
    assert_eq!(
        (site.status().state, site.update().is_err()),
        (ImageUpdateState::Waiting, true)
    );
    let dismissed = dismiss(&site.simulated.view, &"app".into(), site.simulated.now).unwrap();
    site.simulated.commit(&dismissed);
    assert!(protected_snapshots(&site.simulated.view).is_empty());
    site.pass(90);
    assert_eq!(
        (site.states(), &*site.images(), &*site.conditions()),
        (vec![Failed, Done], "3", "")
    );
}

#[test]
#[ignore = "long simulation"]
fn data_is_never_updated_unprotected_without_consent() {
    for (mount, has_backups, consent, obstacle) in [
        ("mount=db", false, "all", "bramble backup init"),
        ("mount=db", false, "volumes", "bramble backup init"),
        ("mount=db", false, "none", ""),
        ("ro=db", false, "all", ""),
        (
            "mount=/srv/photos",
            true,
            "all",
            "can't save the folder /srv/photos",
        ),
        ("mount=/srv/photos", true, "volumes", ""),
        ("mount=/var/run/docker.sock", false, "all", ""),
        (
            "mount=db-{{.Node.Hostname}}",
            true,
            "all",
            "can't save the volume",
        ),
        ("mount=db-{{.Task.Slot}}", true, "all", ""),
    ] {
        let site = Site::new(&[mount, &format!("label:bramble.update.backup={consent}")]);
        let mut site = if has_backups { site.with_backups() } else { site };
        site.publish('2');
        site.is_told(obstacle);
        assert_eq!(
            site.images(),
            if obstacle.is_empty() { "2" } else { "1" },
            "{mount} {consent}"
        );
        assert!(site.update().is_err());
    }
    Site::new(&["image=ok:1"]).is_told("not pinned to a digest");
}

#[test]
fn a_failed_backup_postpones_the_update_with_backoff() {
    let mut site = Site::new(&["mount=db", "label:bramble.update.interval=1m"]).with_backups();
    site.is_repository_down = true;
    site.publish('2');
    site.is_told("warning app-update-blocked: its update is postponed");
    site.pass(120);
    assert_eq!((site.states(), &*site.images()), (vec![Failed, Failed], "1"));
    site.is_repository_down = false;
    site.pass(120);
    assert_eq!(
        (site.states().pop(), &*site.images(), &*site.conditions()),
        (Some(Done), "2", "")
    );
}

#[test]
fn an_update_waits_for_its_window_and_minimum_age() {
    for label in [
        "label:bramble.update.window=08:05-08:10",
        "label:bramble.update.min_age=4m",
    ] {
        let mut site = Site::new(&[label]);
        site.publish('2');
        site.simulated.new_leader();
        site.pass(180);
        assert_eq!(
            (site.status().state, &*site.images()),
            (ImageUpdateState::Waiting, "1"),
            "{label}"
        );
        site.pass(60);
        assert_eq!(site.images(), "2", "{label}");
    }
    // The pull outlasts the window.
    let mut site = Site::new(&["label:bramble.update.window=08:00-08:01"]);
    site.simulated.disks.stalled = Some(Phase::Pulling);
    site.publish('2');
    site.simulated.disks.stalled = None;
    site.pass(10);
    assert_eq!((site.states(), &*site.images()), (vec![Cancelled], "1"));
}

#[test]
fn a_users_update_wins_in_every_phase() {
    for stalled in [Some(Phase::Pulling), None] {
        let mut site = Site::new(&[]);
        site.simulated.disks.stalled = stalled;
        site.publish('2');
        spec::change(&mut site.simulated, "app", &[&image('3')]);
        // The answer about the former image must not take the service back.
        site.simulated.pass(SignedDuration::from_secs(30));
        site.tag = '3';
        site.crash();
        assert_eq!(
            (site.states(), &*site.images(), &*site.conditions()),
            (vec![Cancelled], "3", "")
        );
    }
    let mut site = Site::new(&[]);
    site.publish('2');
    site.pass(60);
    spec::roll_back(&mut site.simulated, "app");
    site.pass(60);
    assert_eq!((site.states(), &*site.images()), (vec![Done], "1"));
}

#[test]
fn a_rollback_keeps_a_users_scaling_and_a_cancel_rolls_back() {
    let mut site = Site::new(&[]);
    site.publish('2');
    spec::change(&mut site.simulated, "app", &["replicas=2"]);
    site.pass(10);
    disks::cancel(&mut site.simulated).unwrap();
    site.pass(60);
    assert_eq!((site.states(), &*site.images()), (vec![Cancelled], "11"));
    site.is_told("a user cancelled the update");
}

#[test]
fn tasks_that_never_start_are_rolled_back_whatever_the_failure_action() {
    for action in ["action=pause", "action=rollback", "action=continue"] {
        let mut site = Site::new(&[action, "label:bramble.start_limit=20s"]);
        (site.tag, site.simulated.disks.stalled) = ('2', Some(Phase::Pulling));
        site.pass(5);
        (1..=3).for_each(|board| site.simulated.ails(board, Some(Ailment::Hot)));
        site.simulated.disks.stalled = None;
        site.pass(120);
        (1..=3).for_each(|board| site.simulated.ails(board, None));
        site.pass(120);
        assert_eq!((site.states(), &*site.images()), (vec![Failed], "1"), "{action}");
        site.is_told("warning app-update-failed");
    }
}

#[test]
fn one_app_is_watched_at_a_time() {
    let mut site = Site::new(&[]);
    site.create("other", &[]);
    site.publish('2');
    let phases: Vec<Phase> = site.operations().iter().map(|one| one.status.phase).collect();
    assert_eq!(
        (site.states(), phases),
        (vec![Running; 2], vec![Phase::Watching, Phase::Queued])
    );
    site.pass(120);
    assert_eq!(site.states(), [Done; 2]);
}

#[test]
fn lasting_failures_of_checks_are_a_warning() {
    let mut site = Site::new(&[]);
    for (failures, severity) in [(1, "hint"), (3, "warning")] {
        let check = site
            .simulated
            .reports
            .image_checks
            .get_mut(&ServiceId::from("app"))
            .unwrap();
        (check.digest, check.error, check.failures) = (None, Some("toomanyrequests".to_owned()), failures);
        site.is_told(&format!(
            "{severity} app-check-failed: checking ok:1 for a newer image failed: toomany"
        ));
    }
}

#[test]
fn nothing_begins_while_a_manager_could_not_read_it() {
    let mut site = Site::new(&[]);
    site.simulated.edit_node(1, |node| {
        (node.spec.role, node.description.protocol) = (NodeRole::Manager, Some(Protocol::V1));
    });
    site.publish('2');
    assert!(site.operations().is_empty());
    assert!(site.update().unwrap_err().contains("older release"));
}

#[test]
fn a_volume_that_the_new_image_declares_gets_a_name_until_a_rollback() {
    let mut site = Site::new(&["mount=rows"]).with_backups();
    site.declared = vec!["/mnt/rows".to_owned(), "/var/lib/db".to_owned()];
    let volumes = |site: &Site| Vec::from_iter(site.running()[0].spec.volumes().map(str::to_owned));

    site.tag = '2';
    site.pass(30);
    assert_eq!(site.images(), "2");
    assert_eq!(volumes(&site), ["rows", "app-var-lib-db"]);

    let task = site.running()[0].id.clone();
    site.simulated.fail(&task);
    site.pass(60);
    assert_eq!(site.images(), "1");
    assert_eq!(volumes(&site), ["rows"]);
}
