//! The plan while it is being made: the store's moment, what nodes have reported laid over it, and what rules changed.
//!
//! Rules read and write here only. Statuses reported by nodes are already in the tasks; whether one of them goes to the
//! store is decided once, at the end, by `finish`.

mod backup_settings;
mod edits;
mod finish;
mod later_kinds;

pub use edits::MAX_NEW_TASKS;
pub use later_kinds::with_unstored;

use crate::draft::reports::newer;
use crate::draft::time::{SKEW, after, wait};
use crate::draft::writers::Planner;
use crate::draft::{Reason, Reports};
use jiff::SignedDuration;
use model::{
    Ailment, Availability, Cluster, LocalVolume, Network, NetworkId, Node, NodeId, NodeState, Operation,
    ReplicatedVolume, Service, ServiceId, Task, TaskId, TaskState, Timestamp,
};
use rand::Rng;
use spec::LabelOptions;
use state::{Kind as _, Table, View};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The plan while it is being made.
pub struct Draft<'a> {
    /// The time of the plan.
    pub now: Timestamp,
    /// The newest reports of nodes.
    pub reports: &'a Reports,
    view: &'a View,
    rng: &'a mut dyn Rng,
    nodes: BTreeMap<NodeId, Arc<Node>>,
    services: Table<Service>,
    /// Services' options, parsed once; none of a service without any.
    label_options: BTreeMap<ServiceId, Arc<LabelOptions>>,
    networks: Table<Network>,
    volumes: Table<ReplicatedVolume>,
    local_volumes: Table<LocalVolume>,
    operations: Table<Operation>,
    /// The secret of backups, once its labels were changed.
    backup_secret: Option<model::Secret>,
    tasks: BTreeMap<TaskId, Arc<Task>>,
    by_service: BTreeMap<ServiceId, BTreeSet<TaskId>>,
    /// Made in this plan, by service.
    new_tasks: BTreeMap<ServiceId, usize>,
    edits: u64,
    wake_at: Option<Timestamp>,
    because: Vec<Reason>,
    /// The planner whose changes these are.
    planner: Planner,
    /// Tasks that have no addresses yet, and why.
    unaddressed: BTreeMap<TaskId, String>,
}

/// The state of a task's node, as far as the task depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HostState {
    /// It has no board yet.
    Unassigned,
    /// Its board is there, or nothing is known to the contrary.
    Present,
    /// Its board is down: it may run there still, but nobody can tell.
    Down,
    /// Its board was removed from the cluster.
    Removed,
}

impl<'a> Draft<'a> {
    /// A draft of the store's moment.
    pub fn new(view: &'a View, reports: &'a Reports, now: Timestamp, rng: &'a mut dyn Rng) -> Self {
        let nodes = view
            .nodes()
            .map(|node| (node.id.clone(), seen_node(node, reports)))
            .collect();
        let label_options = view.services().filter_map(|service| {
            let options = LabelOptions::checked(&service.spec.labels);
            (options != LabelOptions::default()).then(|| (service.id.clone(), Arc::new(options)))
        });
        let mut draft = Self {
            label_options: label_options.collect(),
            now,
            reports,
            view,
            rng,
            nodes,
            services: Service::table(view).clone(),
            networks: Network::table(view).clone(),
            volumes: ReplicatedVolume::table(view).clone(),
            local_volumes: with_unstored::<LocalVolume>(view, &reports.unstored),
            operations: with_unstored::<Operation>(view, &reports.unstored),
            backup_secret: None,
            tasks: BTreeMap::new(),
            by_service: BTreeMap::new(),
            new_tasks: BTreeMap::new(),
            edits: 0,
            wake_at: None,
            because: Vec::new(),
            planner: Planner::Orchestrator,
            unaddressed: BTreeMap::new(),
        };
        for task in view.tasks() {
            draft
                .by_service
                .entry(task.service_id.clone())
                .or_default()
                .insert(task.id.clone());
            draft.tasks.insert(task.id.clone(), seen_task(task, reports, now));
        }
        draft
    }

    /// The earliest time to wake up that was asked for so far.
    pub fn wake_at(&self) -> Option<Timestamp> {
        self.wake_at
    }

    /// Starts a round. Only times to wake up from the last round count, and `wake_at` from before the first. Returns how much has been changed so far.
    pub fn begin_round(&mut self, wake_at: Option<Timestamp>) -> u64 {
        self.wake_at = wake_at;
        self.edits
    }

    /// Says whose changes follow.
    pub fn turn_of(&mut self, planner: Planner) {
        self.planner = planner;
    }

    /// Notes why a task has no addresses yet: the scheduler tells it.
    pub fn set_unaddressed(&mut self, id: &TaskId, why: String) {
        self.unaddressed.insert(id.clone(), why);
    }

    /// Tasks without addresses, and why they have none.
    pub fn take_unaddressed(&mut self) -> BTreeMap<TaskId, String> {
        std::mem::take(&mut self.unaddressed)
    }

    /// Grows with every change.
    pub fn edits(&self) -> u64 {
        self.edits
    }

    /// The cluster itself.
    pub fn cluster(&self) -> Option<&'a Arc<Cluster>> {
        self.view.cluster()
    }

    /// All nodes.
    pub fn nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        self.nodes.values()
    }

    /// A node.
    pub fn node(&self, id: &NodeId) -> Option<&Arc<Node>> {
        self.nodes.get(id)
    }

    /// True if a board is drained.
    pub fn is_drained(&self, id: &NodeId) -> bool {
        let node = self.nodes.get(id);
        node.is_some_and(|node| node.spec.availability == Availability::Drain)
    }

    /// Since when a board is drained, as far as this leader has seen it; none if it is not.
    pub fn drained_since(&self, id: &NodeId) -> Option<Timestamp> {
        let since = self.reports.drained.get(id).copied();
        self.is_drained(id).then(|| since.unwrap_or(self.now))
    }

    /// The ailment for which a board is to get no new tasks though it is there, by its own word.
    pub fn ailment(&self, id: &NodeId) -> Option<Ailment> {
        let report = self.reports.nodes.get(id)?;
        report.unfit.as_ref().map(|unfit| unfit.ailment)
    }

    /// A board's host name, or its id while it has not reported one.
    pub fn node_name(&self, id: &NodeId) -> String {
        let hostname = self
            .nodes
            .get(id)
            .map(|node| node.description.hostname.as_str())
            .unwrap_or_default();
        if hostname.is_empty() {
            id.to_string()
        } else {
            hostname.to_owned()
        }
    }

    /// The name of a task's node; empty if it has none.
    pub fn host_name(&self, task: &Task) -> String {
        let node = task.node_id.as_ref();
        node.map(|id| self.node_name(id)).unwrap_or_default()
    }

    /// The services as they are now; rules change them while they go through the list.
    pub fn services(&self) -> Vec<Arc<Service>> {
        self.services.values().cloned().collect()
    }

    /// A service.
    pub fn service(&self, id: &ServiceId) -> Option<&Arc<Service>> {
        self.services.get(id)
    }

    /// The service or standalone container of this name.
    pub fn service_named(&self, name: &str) -> Option<&Arc<Service>> {
        self.services.values().find(|service| service.spec.name == name)
    }

    /// A service's options, from its labels that begin with `bramble.`.
    pub fn label_options(&self, service: &ServiceId) -> Arc<LabelOptions> {
        self.label_options.get(service).cloned().unwrap_or_default()
    }

    /// All networks.
    pub fn networks(&self) -> impl Iterator<Item = &Arc<Network>> {
        self.networks.values()
    }

    /// A network.
    pub fn network(&self, id: &NetworkId) -> Option<&Arc<Network>> {
        self.networks.get(id)
    }

    /// Replicated volumes.
    pub fn volumes(&self) -> impl Iterator<Item = &Arc<ReplicatedVolume>> {
        self.volumes.values()
    }

    /// The replicated volume of this name.
    pub fn volume_named(&self, name: &str) -> Option<&Arc<ReplicatedVolume>> {
        self.volumes().find(|volume| volume.spec.name == name)
    }

    /// All tasks.
    pub fn tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.tasks.values()
    }

    /// A task.
    pub fn task(&self, id: &TaskId) -> Option<&Arc<Task>> {
        self.tasks.get(id)
    }

    /// A service's tasks, by id.
    pub fn tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.by_service
            .get(service)
            .into_iter()
            .flatten()
            .filter_map(|id| self.tasks.get(id))
    }

    /// The task as the store has it: its status before what its node reported last.
    pub fn stored(&self, id: &TaskId) -> Option<&'a Arc<Task>> {
        self.view.task(id)
    }

    /// The state of the task's node.
    pub fn host_state(&self, task: &Task) -> HostState {
        let Some(id) = &task.node_id else {
            return HostState::Unassigned;
        };
        match self.nodes.get(id).map(|node| node.status.state) {
            None => HostState::Removed,
            Some(NodeState::Down) => HostState::Down,
            Some(_) => HostState::Present,
        }
    }

    /// True if nothing of the task runs any more, or nobody could tell.
    pub fn is_stopped(&self, task: &Task) -> bool {
        task.status.state.is_final()
            || task.status.state < TaskState::Assigned
            || self.host_state(task) != HostState::Present
    }

    /// A number that nobody can guess.
    pub fn random_number(&mut self) -> u64 {
        self.rng.next_u64()
    }

    /// The time at which something will have taken too long that began at `since` and may take `limit`; none if it has. Only time counts in which
    /// this leader has led and its clock was not set: after a power cut, say, nothing has had its time yet.
    pub fn deadline(&self, since: Timestamp, limit: SignedDuration) -> Option<Timestamp> {
        let steady = self.reports.steady_since;
        // A time in the future was noted by a clock that was ahead then.
        let is_known = (steady..=after(self.now, SKEW)).contains(&since);
        wait(if is_known { since } else { steady }, limit, self.now)
    }

    /// Asks to be woken at `at`, if that is sooner than others ask.
    pub fn wake(&mut self, at: Timestamp) {
        self.wake_at = Some(self.wake_at.map_or(at, |already| already.min(at)));
    }

    /// Gives a reason.
    pub fn add_reason(&mut self, reason: Reason) {
        self.because.push(reason);
    }
}

/// True if a board can be given new tasks.
pub fn takes_tasks(node: &Node) -> bool {
    node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
}

/// The node with what the leader sees of it; the stored status is another leader's, from another day.
fn seen_node(node: &Arc<Node>, reports: &Reports) -> Arc<Node> {
    let report = reports.nodes.get(&node.id);
    let state = report.map_or(NodeState::Unknown, |report| report.state);
    let addr = report
        .and_then(|report| report.addr.clone())
        .or_else(|| node.status.addr.clone());
    if node.status.state == state && node.status.addr == addr {
        return node.clone();
    }
    let mut node = (**node).clone();
    node.status.state = state;
    node.status.addr = addr;
    Arc::new(node)
}

fn seen_task(task: &Arc<Task>, reports: &Reports, now: Timestamp) -> Arc<Task> {
    match reports
        .tasks
        .get(&task.id)
        .and_then(|reported| newer(&task.status, reported, now))
    {
        Some(status) => Arc::new(Task {
            status,
            ..(**task).clone()
        }),
        None => task.clone(),
    }
}
