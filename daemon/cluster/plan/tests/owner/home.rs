//! A simulated cluster with the app `shop`, a registry and a backup repository.
//!
//! `web` keeps `photos` and waits for `db`, which keeps `rows`; `mail` has no data. Each volume gets a record in each second in which its
//! program runs, and the simulation stops if a program runs without records that were acknowledged.

pub mod oracle;
mod repository;
mod wishes;

use super::jobs::Jobs;
use super::memory::Memory;
use crate::simulated::{SECOND, SimulatedCluster, disks, node_id, spec};
use controlapi::ClusterView;
use management::*;
use model::*;
use state::Transaction;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub const APP: &str = "shop";
pub const SERVICES: [&str; 3] = ["shop_db", "shop_mail", "shop_web"];
/// The name of `shop_web` after a renaming. Lookups by either name find both services.
pub const RENAMED: &str = "shop_site";
/// The part of the spec that all services have.
pub const USUAL_WORDS: [&str; 4] = [
    "stack=shop",
    "replicas=1",
    "label:bramble.update=notify",
    "label:bramble.update.healthy_time=20s",
];
pub const VOLUMES: [&str; 2] = ["photos", "rows"];
/// The seconds after which a wait has failed.
const PATIENCE: u32 = 1500;

#[derive(Clone, Copy, Debug)]
pub struct Snapshot {
    records: u64,
    is_migrated: bool,
    /// The records of all of the app's volumes at its time.
    pub moment: u64,
    /// The number of the step that saved it.
    step: usize,
    /// True if the app, installed only in part, had no other volume.
    is_alone: bool,
}

pub struct Home {
    pub simulated: SimulatedCluster,
    /// The release that each repository's tag names.
    pub releases: BTreeMap<&'static str, u32>,
    /// The releases of `web` that migrate the app's data, and then crash.
    pub bad_releases: BTreeSet<u32>,
    /// The release of `web` that only crashes.
    pub broken_release: Option<u32>,
    /// The volumes that a bad release has changed.
    pub migrated: BTreeSet<String>,
    /// The snapshots that were restored, in order.
    pub restored: Vec<Snapshot>,
    /// The volume whose restore fails.
    pub unreadable: Option<&'static str>,
    /// The snapshots that have lost a file, which no check has found yet.
    pub rotten: BTreeSet<String>,
    /// The volumes that lack such a file. No program may run on them.
    pub lacking_files: BTreeSet<String>,
    /// The anonymous volumes that the boards have.
    pub anonymous: Vec<SavedVolume>,
    pub jobs: Jobs,
    /// None if the boards send no figures, as those of an older release.
    pub memory: Option<Memory>,
    /// The number of files that backups find in `photos`.
    photos: u64,
    /// The snapshots from before the losses of photos.
    before_losses: Vec<String>,
    /// The volumes that were restored since the app last ran, each with [`Snapshot::step`].
    rewound: BTreeMap<String, usize>,
    /// The first step of a backup since the volumes have last changed, while no program runs on them.
    idle_step: Option<usize>,
    /// The app's complete snapshots that were made of volumes of two moments.
    pub saved_mixtures: Vec<String>,
    snapshots: Vec<Snapshot>,
    /// The same, as the repository lists them.
    pub listing: Vec<model::Snapshot>,
    /// The store in the last backup of the cluster.
    saved_store: Option<state::View>,
    oracle: Option<oracle::Oracle>,
}

pub fn digest(release: u32) -> String {
    format!("sha256:{release:064}")
}

impl Home {
    /// Three boards with backups. `board`: the number of the board to which constraints bind the app.
    pub fn new(seed: u64, board: Option<usize>) -> Self {
        Self::with_memory(seed, board, None)
    }

    pub fn with_memory(seed: u64, board: Option<usize>, memory: Option<Memory>) -> Self {
        let mut simulated = SimulatedCluster::new(3, seed);
        let mut cluster = (**simulated.view.cluster().unwrap()).clone();
        let labels = cluster.spec.labels.get_or_insert_default();
        labels.insert(
            model::settings::TRUSTED_WORKERS.label.to_owned(),
            TrustedWorkers::All.to_string(),
        );
        let mut secret = Secret::default();
        model::BackupPlace::First
            .secret()
            .clone_into(&mut secret.spec.name);
        cluster.keys = Some(ClusterKeys::default());
        cluster.default_addr_pool = Some(vec!["10.0.0.0/8".to_owned()]);
        cluster.subnet_size = 24;
        simulated.disks.room = 1 << 30;
        simulated.commit(Transaction::new().update(cluster).create(secret));
        simulated.disks.acknowledged = VOLUMES.map(|name| (name.to_owned(), 0)).into();
        let mut home = Self {
            simulated,
            releases: [("db", 1), ("web", 1)].into(),
            bad_releases: BTreeSet::new(),
            broken_release: None,
            migrated: BTreeSet::new(),
            restored: Vec::new(),
            unreadable: None,
            rotten: BTreeSet::new(),
            lacking_files: BTreeSet::new(),
            anonymous: Vec::new(),
            jobs: Jobs::default(),
            memory,
            photos: 0,
            before_losses: Vec::new(),
            rewound: BTreeMap::new(),
            idle_step: None,
            saved_mixtures: Vec::new(),
            snapshots: Vec::new(),
            listing: Vec::new(),
            saved_store: None,
            oracle: None,
        };
        home.install(board.map(|number| format!("board-{number}")).as_deref());
        home
    }

    /// `mail` has the image of `web`.
    pub fn install(&mut self, board: Option<&str>) {
        let own: [(&str, &[&str]); 3] = [
            ("db", &["mount=rows"]),
            ("web", &[]),
            ("web", &["mount=photos", "label:bramble.depends_on=db"]),
        ];
        for (name, (repository, words)) in SERVICES.into_iter().zip(own) {
            let image = format!("image={repository}:1@{}", digest(self.releases[repository]));
            let constraint = board.map(|board| format!("constraint=node.hostname_==_{board}"));
            let words = [
                &[image.as_str()][..],
                &USUAL_WORDS[..],
                words,
                constraint.as_deref().as_slice(),
            ]
            .concat();
            spec::create(&mut self.simulated, name, &words);
        }
        self.until_running();
    }

    /// Lets one second pass.
    fn tick(&mut self) {
        let simulated = &mut self.simulated;
        for service in simulated.view.services() {
            let (image, at) = (service.spec.image().to_owned(), simulated.now);
            let digest = self
                .releases
                .get(image.split(':').next().unwrap())
                .map(|release| digest(*release));
            simulated.reports.image_checks.insert(
                service.id.clone(),
                ImageCheck {
                    image,
                    at,
                    digest,
                    ..ImageCheck::default()
                },
            );
        }
        if let Some(memory) = &mut self.memory {
            memory.tick(simulated);
        }
        simulated.pass(SECOND);
        self.note_swaps();
        if self.uses_data() {
            self.idle_step = None;
        }
        for name in &self.lacking_files {
            let user = self
                .running_tasks()
                .find(|task| !task.is_standalone() && task.spec.mounts_volume(name));
            assert!(user.is_none(), "a program runs on {name}, which lacks files");
        }
        // A task of a bad release runs only up to the next statement.
        self.judge(None);
        for task in self.running("shop_web") {
            let has = |release: &u32| image_of(&task).ends_with(&digest(*release));
            let is_bad = self.bad_releases.iter().any(has);
            if is_bad {
                self.migrated.extend(VOLUMES.map(str::to_owned));
            }
            if is_bad || self.broken_release.iter().any(has) {
                self.simulated.fail(&task.id);
            }
        }
        if self.uses_data() && !self.is_mixed() {
            self.rewound.clear();
        }
        for operation in self.jobs.tick(&mut self.simulated) {
            let event = self.end_job(&operation);
            self.jobs.report(&mut self.simulated, &operation, event);
        }
        self.simulated.settle();
        self.note_swaps();
        self.judge(None);
    }

    /// The age of the cluster.
    pub fn seconds(&self) -> i64 {
        self.simulated.now.duration_since(self.simulated.start).as_secs()
    }

    /// True if a program runs that has a volume.
    pub fn uses_data(&self) -> bool {
        ["shop_db", "shop_web"]
            .iter()
            .any(|name| !self.running(name).is_empty())
    }

    /// True if the volumes are of two moments.
    pub fn is_mixed(&self) -> bool {
        let [one, other] = VOLUMES.map(|name| self.rewound.get(name));
        one != other
    }

    pub fn pass(&mut self, seconds: u32) {
        (0..seconds).for_each(|_| self.tick());
    }

    #[track_caller]
    pub fn until(&mut self, what: &str, condition: impl Fn(&Self) -> bool) {
        for _ in 0..PATIENCE {
            if condition(self) {
                return;
            }
            self.tick();
        }
        panic!(
            "waited in vain for {what}: {:#?}\n{:#?}",
            self.conditions(),
            self.last_reasons()
        );
    }

    /// The planner's last decisions, the newest first.
    pub fn last_reasons(&self) -> Vec<String> {
        let last = self.simulated.reasons.iter().rev().take(60);
        last.map(|(_, reason)| reason.to_string()).collect()
    }

    /// Waits until all services run, and neither an operation nor an update is under way.
    #[track_caller]
    pub fn until_running(&mut self) {
        let is_rolling = |service: &Arc<Service>| {
            let state = service.update_status.as_ref().map(|status| status.state);
            matches!(state, Some(UpdateState::Updating | UpdateState::RollbackStarted))
        };
        self.pass(2);
        self.until("the app to run", |home| {
            let view = &home.simulated.view;
            SERVICES.iter().all(|name| home.running(name).len() == 1)
                && view.operations().all(|one| one.status.state.has_ended())
                && !view.services().any(is_rolling)
        });
        self.pass(2);
    }

    fn running_tasks(&self) -> impl Iterator<Item = &Task> {
        let simulated = &self.simulated;
        simulated.view.tasks().map(|task| &**task).filter(move |task| {
            task.is_wanted()
                && task.node_id.as_ref().is_some_and(|node| simulated.is_up(node))
                && simulated.seen(task).state == TaskState::Running
        })
    }

    /// The running tasks of the service with this ID or name, by slot and age.
    pub fn running(&self, service: &str) -> Vec<Task> {
        let is_own = |task: &&Task| {
            task.service_id.as_str() == service || is_same_member(&task.origin.service_name, service)
        };
        let mut tasks: Vec<Task> = self.running_tasks().filter(is_own).cloned().collect();
        tasks.sort_by_key(|task| (task.slot, task.meta.created_at));
        tasks
    }

    pub fn member(&self, name: &str) -> Option<&Service> {
        let mut all = self.simulated.view.members_of(APP);
        all.find(|one| is_same_member(&one.spec.name, name))
    }

    /// A service that a request has created has a random ID.
    pub fn id_of(&self, name: &str) -> ServiceId {
        self.member(name)
            .map_or_else(|| name.into(), |one| one.id.clone())
    }

    /// The number of the board on which each service runs.
    pub fn boards(&self) -> [usize; 3] {
        SERVICES.map(|name| self.board_of(name))
    }

    pub fn board_of(&self, service: &str) -> usize {
        self.running(service)[0].node_id.as_ref().unwrap().as_str()[1..]
            .parse()
            .unwrap()
    }

    /// The release that each service runs.
    pub fn running_releases(&self) -> [u32; 3] {
        SERVICES.map(|name| {
            image_of(&self.running(name)[0])
                .rsplit(':')
                .next()
                .unwrap()
                .parse()
                .unwrap()
        })
    }

    pub fn cluster(&self) -> ClusterView {
        ClusterView {
            view: self.simulated.view.clone(),
            reports: Arc::new(self.simulated.reports.clone()),
            now: self.simulated.now,
            ..ClusterView::default()
        }
    }

    pub fn status(&self) -> AppStatus {
        self.cluster().apps(&|name| name == APP).pop().unwrap_or_default()
    }

    pub fn conditions(&self) -> Vec<String> {
        let all = self.cluster().conditions().into_iter();
        all.map(|one| format!("{}: {}", one.kind.as_str(), one.text()))
            .collect()
    }

    pub fn is_told(&self, part: &str) -> bool {
        self.conditions().iter().any(|text| text.contains(part))
    }

    pub fn wish(&mut self, wish: AppWish) -> Result<(), String> {
        disks::request(&mut self.simulated, |one| {
            controlapi::apps::wish(&one.view, APP, wish, one.now)
        })
    }

    /// Starts an operation, and returns its id, or that of the operation that it was merged into.
    pub fn start(&mut self, spec: &OperationSpec) -> Result<OperationId, String> {
        let before = self.simulated.view.clone();
        disks::start(&mut self.simulated, spec)?;
        let mut all = self.simulated.view.operations();
        Ok(all
            .find(|one| before.operation(&one.id) != Some(one))
            .unwrap()
            .id
            .clone())
    }

    /// Waits for an operation's end.
    #[track_caller]
    pub fn follow(&mut self, id: &OperationId) -> Result<(), String> {
        self.until("the operation", |home| {
            home.simulated
                .view
                .operation(id)
                .unwrap()
                .status
                .state
                .has_ended()
        });
        let status = &self.simulated.view.operation(id).unwrap().status;
        match status.state {
            OperationState::Done => Ok(()),
            state => Err(format!("{state}: {}", status.error.clone().unwrap_or_default())),
        }
    }

    #[track_caller]
    pub fn carry_out(&mut self, spec: &OperationSpec) -> Result<(), String> {
        let id = self.start(spec)?;
        self.follow(&id)
    }

    pub fn back_up(&mut self) {
        let volumes = VOLUMES.map(str::to_owned).to_vec();
        self.carry_out(&OperationSpec::Backup(Backup {
            volumes,
            ..Backup::default()
        }))
        .unwrap();
    }

    /// Checks that both volumes and all included folders were restored since the last check, from one moment.
    #[track_caller]
    pub fn check_one_moment(&mut self) {
        let restored = std::mem::take(&mut self.restored);
        let volumes = self.status().volumes;
        let folders = volumes
            .iter()
            .filter(|one| one.name.starts_with('/') && !one.is_left_out)
            .count();
        assert!(
            restored.len() == VOLUMES.len() + folders
                && restored.iter().all(|one| one.moment == restored[0].moment),
            "{restored:?}"
        );
    }

    /// Saves everything.
    pub fn back_up_all(&mut self) {
        self.carry_out(&OperationSpec::Backup(Backup::default())).unwrap();
    }

    /// Destroys all boards, and begins the restore of the last backup on two new ones.
    pub fn burn_down(&mut self, names: [&str; 2]) -> OperationId {
        let (me, id) = (
            self.simulated.boards()[0],
            OperationId::generate(&mut self.simulated.rng),
        );
        let spec = RestoreCluster {
            boards: names.map(str::to_owned).into(),
            ..RestoreCluster::default()
        };
        let input = bramble_plan::RecoveryInput {
            operation: (id.clone(), spec),
            me: node_id(me),
            board: names[0].to_owned(),
            snapshots: self.listing.clone(),
            ..Default::default()
        };
        let simulated = &mut self.simulated;
        simulated.start_from(self.saved_store.clone().unwrap());
        let changes =
            bramble_plan::prepare_recovery(&simulated.view, &input, simulated.now, &mut simulated.rng)
                .unwrap();
        simulated.commit(&changes);

        // The board starts its store as the only manager, as --force-new-cluster does.
        for other in simulated.boards().into_iter().filter(|board| *board != me) {
            simulated.edit_node(other, |node| {
                node.spec.role = NodeRole::Worker;
                node.membership.role = NodeRole::Worker;
            });
        }

        for node in simulated.view.nodes() {
            let report = bramble_plan::NodeReport {
                state: NodeState::Down,
                ..Default::default()
            };
            simulated.reports.nodes.insert(node.id.clone(), report);
        }
        *simulated.disks.cards.entry(node_id(me)).or_default() += 1;
        simulated.board_is(me, NodeState::Ready);
        self.add_board(names[1]);
        id
    }

    /// Switches on a new board, and returns its number.
    pub fn add_board(&mut self, name: &str) -> usize {
        let number = self.simulated.join_next();
        self.simulated
            .edit_node(number, |node| name.clone_into(&mut node.description.hostname));
        number
    }

    /// Moves the tags of these repositories, and returns the operation that updates the app.
    pub fn publish(&mut self, repositories: &[&str]) -> OperationSpec {
        for repository in repositories {
            *self.releases.get_mut(*repository).unwrap() += 1;
        }
        self.pass(2);
        OperationSpec::UpdateApp(UpdateApp {
            service: self.id_of("shop_web"),
            digest: digest(self.releases["web"]),
            is_of_whole_app: true,
            skips_backup: false,
        })
    }

    /// The failed update that has snapshots, and its service.
    pub fn offer(&self) -> Option<(&ServiceId, &AppFailure)> {
        let services = self.simulated.view.services();
        let mut failures =
            services.filter_map(|one| Some((&one.id, one.updates.as_ref()?.failure.as_ref()?)));
        failures.find(|(_, failure)| !failure.snapshots.is_empty())
    }

    /// The restore that a failed update offers.
    pub fn offered_restore(&self) -> OperationSpec {
        let (service, failure) = self.offer().unwrap();
        OperationSpec::RestoreApp(RestoreApp {
            service: service.clone(),
            volumes: failure.volumes(),
            digest: failure.digest.clone(),
            ..RestoreApp::default()
        })
    }

    pub fn cancel(&mut self, id: &OperationId) -> Result<(), String> {
        disks::request(&mut self.simulated, |one| {
            controlapi::operations::cancel(&one.view, id, one.now)
        })
    }

    pub fn operation(&self, id: &OperationId) -> &Operation {
        self.simulated.view.operation(id).unwrap()
    }

    pub fn remove(&mut self) {
        for name in SERVICES {
            let service = self.simulated.service(name).unwrap();
            self.simulated.commit(Transaction::new().remove(service));
        }
        self.until("the tasks to go", |home| {
            home.simulated.view.tasks().next().is_none()
        });
    }
}

pub fn move_to(board: usize) -> OperationSpec {
    OperationSpec::MoveApp(MoveApp {
        app: APP.to_owned(),
        to: node_id(board),
        ..MoveApp::default()
    })
}

pub fn rehearsal() -> OperationSpec {
    OperationSpec::Rehearse(Rehearse {
        app: APP.to_owned(),
        ..Rehearse::default()
    })
}

pub fn removal() -> OperationSpec {
    OperationSpec::RemoveApp(RemoveApp {
        app: APP.to_owned(),
        forget: false,
        volumes: Vec::new(),
    })
}

pub fn protection() -> OperationSpec {
    OperationSpec::ProtectApp(ProtectApp {
        app: APP.to_owned(),
        ..ProtectApp::default()
    })
}

fn is_same_member(one: &str, other: &str) -> bool {
    one == other
        || [one, other]
            .into_iter()
            .all(|name| name == "shop_web" || name == RENAMED)
}

fn image_of(task: &Task) -> &str {
    task.spec
        .container_spec
        .as_ref()
        .and_then(|spec| spec.image.as_deref())
        .unwrap_or_default()
}
