//! A cluster without boards: the plan is real, and boards are played by the rules of their agents. Time passes in steps
//! of a second while something moves, and jumps to where the plan or a container has something to do when nothing does.
//!
//! The name of an image tells what its container does: `ok` runs, `crash:3` fails after 3 seconds, `done:10` ends well after
//! 10, `slow:90` takes 90 to stop, `missing` can't be pulled, `stuck` is pulled for ever, `only:amd64` is rejected by other architectures.

pub mod assigned;
pub mod compared;
pub mod devices;
pub mod disks;
mod effort;
pub mod laws;
pub mod recorded_marks;
pub mod settings;
pub mod spec;
pub mod volumes;

pub use effort::effort;

use bramble_plan::{Limits, NodeReport, Part, Plan, Reason, Reports, parts};
use jiff::SignedDuration;
use model::*;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use state::{Transaction, View};
use std::collections::{BTreeMap, BTreeSet};

pub const SECOND: SignedDuration = SignedDuration::from_secs(1);

pub struct SimulatedCluster {
    pub view: View,
    pub reports: Reports,
    pub now: Timestamp,
    pub start: Timestamp,
    pub rng: StdRng,
    /// Statuses of tasks as their boards know them, cut off or not.
    pub real: BTreeMap<TaskId, TaskStatus>,
    /// Tasks that were on a board while it was cut off: they may outlive their replacement.
    pub stale: BTreeSet<TaskId>,
    /// Tasks made by updates.
    pub updated: BTreeSet<TaskId>,
    /// The decisions, and their times.
    pub reasons: Vec<(Timestamp, Reason)>,
    /// Transactions committed.
    pub commits: u64,
    /// Plans are committed in the smallest parts, and one leader in four ends between two of them.
    pub short_lived: bool,
    /// The same, but one leader ends: after so many parts from now.
    pub last_part: Option<u64>,
    /// Copies of replicated volumes.
    pub devices: devices::Devices,
    /// Local volumes.
    pub disks: disks::Disks,
    /// The cost of all plans so far.
    pub tasks_read: u64,
    plans: compared::Plans,
    /// The number of commits at which plans stop.
    last_commit: Option<u64>,
    /// The highest number of a board so far.
    joined: usize,
    wake_at: Option<Timestamp>,
}

pub fn node_id(number: usize) -> NodeId {
    format!("n{number}").as_str().into()
}

impl SimulatedCluster {
    /// Boards 1 to `boards`, all up.
    pub fn new(boards: usize, seed: u64) -> Self {
        let mut first = Transaction::new();
        first.create(Cluster::default());
        let start = Timestamp::from_second(1_800_000_000).unwrap();
        let mut simulated = Self {
            view: View::default().apply(1, &first).unwrap(),
            reports: Reports::default(),
            now: start,
            start,
            rng: StdRng::seed_from_u64(seed),
            real: BTreeMap::new(),
            stale: BTreeSet::new(),
            updated: BTreeSet::new(),
            reasons: Vec::new(),
            commits: 0,
            short_lived: false,
            last_part: None,
            devices: devices::Devices::default(),
            disks: disks::Disks::default(),
            tasks_read: 0,
            plans: compared::Plans::default(),
            last_commit: None,
            joined: 0,
            wake_at: None,
        };
        (1..=boards).for_each(|number| simulated.join(number));
        simulated
    }

    pub fn join(&mut self, number: usize) {
        let mut node = Node {
            id: node_id(number),
            ..Node::default()
        };
        node.description.hostname = format!("board-{number}");
        node.description.protocol = Some(Protocol::CURRENT);
        node.description.engine.plugins = Some(vec![PluginDescription {
            kind: "Volume".to_owned(),
            name: REPLICATED.to_owned(),
        }]);
        node.description.resources.memory_bytes = Some(1_000);
        node.description.resources.nano_cpus = Some(4_000_000_000);
        let camera = NamedResource {
            kind: "camera".to_owned(),
            value: format!("camera-{number}"),
        };
        node.description.resources.generic_resources = Some(vec![GenericResource {
            named_resource_spec: Some(camera),
            ..GenericResource::default()
        }]);
        node.description.platform.architecture = Some("aarch64".to_owned());
        node.description.platform.os = Some("linux".to_owned());
        self.commit(Transaction::new().create(node));
        self.board_is(number, NodeState::Ready);
        self.joined = self.joined.max(number);
    }

    /// Adds a board with a number that no board has had, and returns the number.
    pub fn join_next(&mut self) -> usize {
        self.join(self.joined + 1);
        self.joined
    }

    /// Goes on with a saved store, and with nothing that any board had.
    pub fn start_from(&mut self, saved: View) {
        let mut disks = disks::Disks::default();
        (disks.room, disks.acknowledged) = (self.disks.room, std::mem::take(&mut self.disks.acknowledged));
        disks.cards = std::mem::take(&mut self.disks.cards);
        *self = Self {
            view: saved,
            now: self.now,
            rng: StdRng::seed_from_u64(self.rng.random()),
            joined: self.joined,
            disks,
            ..Self::new(0, 0)
        };
        self.reports.steady_since = self.now;
    }

    /// The numbers of the boards, which begin with 1 to as many as there are and grow when one is replaced.
    /// During a cluster's restore, a node with a random ID represents the old manager. That node is not a board.
    pub fn boards(&self) -> Vec<usize> {
        let ids = self.view.nodes().map(|node| node.id.as_str());
        ids.filter_map(|id| id.strip_prefix('n')?.parse().ok()).collect()
    }

    /// A board is broken: it is removed from the cluster, and another one joins.
    pub fn replace(&mut self, number: usize) {
        self.board_is(number, NodeState::Down);
        let id = node_id(number);
        let node = (**self.view.node(&id).expect("the board")).clone();
        self.commit(Transaction::new().remove(node));
        self.reports.nodes.remove(&id);
        self.join(self.joined + 1);
    }

    pub fn board_is(&mut self, number: usize, state: NodeState) {
        let id = node_id(number);
        if self
            .reports
            .nodes
            .get(&id)
            .is_some_and(|report| report.state == state)
        {
            return;
        }
        if state == NodeState::Down {
            let there = self.view.tasks_of_node(&id).map(|task| task.id.clone());
            self.stale.extend(there);
        }
        if let Some(reported) = self
            .reports
            .volumes
            .get_mut(&id)
            .filter(|_| state == NodeState::Ready)
        {
            // As the leader does when a session begins.
            reported
                .copies
                .values_mut()
                .for_each(|report| report.restarted = true);
        }
        let report = NodeReport {
            state,
            since: self.now,
            ..NodeReport::default()
        };
        self.reports.inventories.remove(&id);
        self.reports.nodes.insert(id, report);
    }

    /// The board says that it is not well, or is so again.
    pub fn ails(&mut self, number: usize, ailment: Option<Ailment>) {
        if let Some(report) = self.reports.nodes.get_mut(&node_id(number)) {
            report.unfit_since = self.now;
            report.unfit = ailment.map(|ailment| Unfit {
                ailment,
                text: ailment.as_str().to_owned(),
            });
        }
    }

    pub fn is_up(&self, node: &NodeId) -> bool {
        self.reports
            .nodes
            .get(node)
            .is_some_and(|report| report.state == NodeState::Ready)
    }

    pub fn edit_node(&mut self, number: usize, change: impl FnOnce(&mut Node)) {
        let mut node = (**self.view.node(&node_id(number)).expect("the board")).clone();
        change(&mut node);
        node.meta.updated_at = self.now;
        self.commit(Transaction::new().update(node));
    }

    pub fn commit(&mut self, transaction: &Transaction) {
        // A real store has to read what it wrote. Tasks are too many to check.
        for change in &transaction.changes {
            if let state::Change::Create(object) = change
                && !matches!(object, state::Object::Task(_))
            {
                serde_json::from_slice::<state::Object>(&serde_json::to_vec(object).unwrap()).unwrap();
            }
        }

        self.commits += 1;
        self.view = self
            .view
            .apply(self.view.index() + 1, transaction)
            .expect("a transaction fits the view it was made from");
    }

    pub fn service(&self, name: &str) -> Option<Service> {
        let found = self.view.services().find(|service| service.spec.name == name);
        found.map(|service| (**service).clone())
    }

    /// A service's tasks, by slot and age.
    pub fn tasks(&self, service: &ServiceId) -> Vec<Task> {
        let mut tasks: Vec<Task> = self
            .view
            .tasks_of_service(service)
            .map(|task| (**task).clone())
            .collect();
        tasks.sort_by_key(|task| {
            (
                task.slot,
                task.node_id.clone().filter(|_| task.slot.is_none()),
                task.meta.created_at,
            )
        });
        tasks
    }

    /// As its board has it.
    pub fn seen<'s>(&'s self, task: &'s Task) -> &'s TaskStatus {
        self.real.get(&task.id).unwrap_or(&task.status)
    }

    /// Another leader takes over: what the old one had only heard is lost.
    pub fn new_leader(&mut self) {
        self.reports.tasks.clear();
        self.reports.volumes.clear();
        self.reports.inventories.clear();
        self.reports.steps.clear();
        self.reports.drained.clear();
        self.reports.steady_since = self.now;
        self.reports
            .edit_nodes(|_, report| (report.since, report.unfit_since) = (self.now, self.now));
    }

    /// Makes one plan, and commits none of it.
    pub fn plan(&mut self) -> Plan {
        let planned = self
            .plans
            .next(&self.view, &self.reports, self.now, &mut self.rng);
        self.tasks_read += planned.tasks_read;
        planned
    }

    /// Plans until nothing is left to do.
    pub fn settle(&mut self) {
        for _ in 0..if self.short_lived { 300 } else { 30 } {
            if self.last_commit.is_some_and(|last| self.commits >= last) {
                return;
            }
            self.reports.note_drained(&self.view, self.now);
            let planned = self.plan();
            let next = self.view.apply(self.view.index() + 1, &planned.changes);
            let next = next.expect("a plan fits the view it was made from");
            for reason in planned.because {
                assert_ne!(reason, Reason::Unsettled, "at {}", self.now);
                if let Reason::Updated { by, .. } = &reason {
                    self.updated.insert(by.clone());
                }
                if let Reason::Placed { task, node, .. } = &reason {
                    laws::placed(self, &next, task, node);
                }
                self.reasons.push((self.now, reason));
            }
            self.wake_at = planned.wake_at;
            if planned.changes.is_empty() {
                return;
            }
            self.carry_out(planned.changes);
        }
        let last: Vec<_> = self.reasons.iter().rev().take(10).collect();
        panic!("plans without end: {last:#?}");
    }

    fn carry_out(&mut self, changes: Transaction) {
        let usual = if self.short_lived || self.last_part.is_some() {
            0
        } else {
            4 << 10
        };
        let limits = Limits { usual, most: 1 << 20 };
        for part in parts(changes, limits) {
            let Part::Changes(part) = part else {
                panic!("{part:?}")
            };
            self.commit(&part);
            if self.leader_ends() {
                self.new_leader();
                return;
            }
        }
    }

    /// True if the leader ends now that it has committed a part.
    fn leader_ends(&mut self) -> bool {
        match &mut self.last_part {
            None => self.short_lived && self.rng.random_bool(0.25),
            Some(0) => false,
            Some(left) => {
                *left -= 1;
                *left == 0
            }
        }
    }

    /// Lets time pass until so many more transactions are committed, or for `longest`.
    pub fn pass_commits(&mut self, commits: u64, longest: SignedDuration) {
        let (last, end) = (self.commits + commits, self.now + longest);
        self.last_commit = Some(last);
        while self.commits < last && self.now < end {
            self.pass(SECOND);
        }
        self.last_commit = None;
    }

    /// Lets time pass, and looks at the laws after each step.
    pub fn pass(&mut self, time: SignedDuration) {
        let end = self.now + time;
        self.settle();
        while self.now < end {
            let next = self.agents();
            let wake = self.wake_at.unwrap_or(end);
            self.now = next.unwrap_or(end).min(wake).max(self.now + SECOND).min(end);
            self.agents();
            self.settle();
            laws::hold(self);
            volumes::hold(self);
        }
    }

    /// Boards do what is due for each of their tasks, and those that are up tell of it. When something is due next.
    fn agents(&mut self) -> Option<Timestamp> {
        let has_volumes = self.view.volumes().next().is_some();
        let moves = has_volumes && volumes::step(self);
        let tasks: Vec<_> = self.view.tasks().cloned().collect();
        self.real.retain(|id, _| self.view.task(id).is_some());
        for id in self
            .reports
            .tasks
            .clone()
            .keys()
            .filter(|id| self.view.task(id).is_none())
        {
            self.reports.tasks.remove(id);
        }
        self.stale.retain(|id| self.view.task(id).is_some());
        self.updated.retain(|id| self.view.task(id).is_some());
        let mut next: Option<Timestamp> = moves.then(|| self.now + SECOND);
        for task in &tasks {
            let seen = self.seen(task);
            // Most tasks are history: the store knows their end, and nothing is left to do.
            if seen.state.is_final() && *seen == task.status {
                continue;
            }
            let placed = task
                .node_id
                .clone()
                .filter(|_| task.status.state >= TaskState::Assigned);
            // A board that is cut off goes on with what it knew.
            let Some(node) = placed.filter(|node| self.is_up(node)) else {
                continue;
            };
            let mut status = seen.clone();
            if has_volumes && volumes::is_waiting(self, task, status.state) {
                continue;
            }
            let prepares = status.state == TaskState::Preparing && task.desired_state < TaskState::Shutdown;
            if prepares && disks::is_held(self, task) {
                continue;
            }
            let architecture = self
                .view
                .node(&node)
                .map(|node| node.description.platform.normal().1);
            let due = advance(&mut status, task, &architecture.unwrap_or_default(), self.now);
            if let Some(due) = due {
                next = Some(next.map_or(due, |next| next.min(due)));
            }
            if status != task.status {
                self.reports.tasks.insert(task.id.clone(), status.clone());
            }
            self.real.insert(task.id.clone(), status);
        }
        if disks::step(self) {
            Some(self.now + SECOND)
        } else {
            next
        }
    }

    /// A running task ends badly.
    pub fn fail(&mut self, id: &TaskId) {
        if let Some(status) = self
            .real
            .get_mut(id)
            .filter(|status| status.state == TaskState::Running)
        {
            status.state = TaskState::Failed;
            status.err = Some("task: non-zero exit (1)".into());
            status.timestamp = self.now;
        }
    }
}

/// One step of an agent (exec's task machine, without containers), if it is due; when the next is.
fn advance(status: &mut TaskStatus, task: &Task, architecture: &str, now: Timestamp) -> Option<Timestamp> {
    use TaskState::*;
    let desired = task.desired_state;
    let image = task
        .spec
        .container_spec
        .as_ref()
        .and_then(|spec| spec.image.as_deref())
        .unwrap_or("ok");
    let (kind, seconds) = image.split_once(':').unwrap_or((image, "0"));
    let lasts = SignedDuration::from_secs(seconds.parse().unwrap_or(0));
    let is_foreign = image
        .strip_prefix("only:")
        .is_some_and(|only| only != architecture);
    let (state, due, err) = match status.state {
        state if state.is_final() => return None,
        // It was told so when the store changed it last.
        Running if desired >= Shutdown && kind == "slow" => (Shutdown, task.meta.updated_at + lasts, None),
        _ if desired >= Shutdown => (Shutdown, status.timestamp + SECOND, None),
        Assigned => (Accepted, status.timestamp + SECOND, None),
        Accepted if desired >= Ready => (Preparing, status.timestamp + SECOND, None),
        Preparing if kind == "stuck" => return None,
        Preparing if kind == "missing" => (
            Rejected,
            status.timestamp + SECOND,
            Some("No such image: missing"),
        ),
        Preparing if is_foreign => (Rejected, status.timestamp + SECOND, Some("unsupported platform")),
        Preparing => (Ready, status.timestamp + SECOND, None),
        Ready if desired >= Running => (Starting, status.timestamp + SECOND, None),
        Starting => (Running, status.timestamp + SECOND, None),
        Running if kind == "crash" => (Failed, status.timestamp + lasts, Some("task: non-zero exit (1)")),
        Running if kind == "done" => (Complete, status.timestamp + lasts, None),
        _ => return None,
    };
    if due > now {
        return Some(due);
    }
    status.state = state;
    status.timestamp = now;
    status.err = err.map(str::to_owned);
    status.reason = (is_foreign && state == Rejected).then_some(errdefs::Reason::UnsupportedPlatform);
    Some(now + SECOND)
}
