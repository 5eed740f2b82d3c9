//! The plan while it is being made: the store's moment, what nodes have reported laid over it, and what rules changed.
//!
//! Rules read and write here only. Statuses reported by nodes are already in the tasks; whether one of them goes to the
//! store is decided once, at the end, by `finish`.

mod apps;
mod board_settings;
mod data;
mod due;
mod edits;
mod finish;
mod holds;
mod releases;
mod settings;
mod shares;
mod tasks;

pub use holds::running_services;

pub use edits::MAX_NEW_TASKS;

use crate::draft::time::{SKEW, after, wait};
use crate::draft::writers::Planner;
use crate::draft::{PlanCache, Reason, Reports, Subject};
use jiff::SignedDuration;
use management::rollout::TriedRelease;
use model::board_settings::BoardSettings;
use model::{
    Ailment, Availability, Cluster, Network, NetworkId, Node, NodeId, NodeState, ReplicatedVolume, Service,
    ServiceId, Task, TaskId, TaskState, Timestamp,
};
use rand::Rng;
use spec::LabelOptions;
use state::{Kind as _, Table, View};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The plan while it is being made.
pub struct Draft<'a> {
    /// The time of the plan.
    pub now: Timestamp,
    /// The newest reports of nodes.
    pub reports: &'a Reports,
    view: &'a View,
    rng: &'a mut dyn Rng,
    /// The objects.
    cache: PlanCache,
    /// The store's services. The cache has those that the rules see ([`holds`]).
    committed: Table<Service>,
    /// The secrets of backups whose labels were changed.
    edited_places: BTreeMap<model::BackupPlace, settings::EditedPlace>,
    tried_releases: Table<TriedRelease>,
    board_settings: Table<BoardSettings>,
    shares: Table<model::Share>,
    /// Made in this plan, by service.
    new_tasks: BTreeMap<ServiceId, usize>,
    /// Their sum.
    all_new_tasks: usize,
    edits: u64,
    /// The wake-ups that rules have asked for in this round.
    wakes: Vec<(Subject, Timestamp)>,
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
    /// A draft of the store's moment, in which everything is due.
    pub fn new(view: &'a View, reports: &'a Reports, now: Timestamp, rng: &'a mut dyn Rng) -> Self {
        let mut cache = PlanCache::default();
        cache.catch_up(view, Service::table(view), reports, now);
        Self::with_cache(cache, view, reports, now, rng)
    }

    /// The store without this plan's changes.
    pub fn stored_view(&self) -> &'a View {
        self.view
    }

    /// The draft of a plan, in which only that is due which has changed since the cache's last plan.
    pub fn resume(
        mut cache: PlanCache,
        view: &'a View,
        reports: &'a Reports,
        now: Timestamp,
        rng: &'a mut dyn Rng,
    ) -> Self {
        cache.catch_up(view, &running_services(view), reports, now);
        Self::with_cache(cache, view, reports, now, rng)
    }

    fn with_cache(
        cache: PlanCache,
        view: &'a View,
        reports: &'a Reports,
        now: Timestamp,
        rng: &'a mut dyn Rng,
    ) -> Self {
        Self {
            now,
            reports,
            view,
            rng,
            cache,
            committed: Service::table(view).clone(),
            edited_places: BTreeMap::new(),
            tried_releases: TriedRelease::table(view).clone(),
            board_settings: BoardSettings::table(view).clone(),
            shares: model::Share::table(view).clone(),
            new_tasks: BTreeMap::new(),
            all_new_tasks: 0,
            edits: 0,
            wakes: Vec::new(),
            because: Vec::new(),
            planner: Planner::Orchestrator,
            unaddressed: BTreeMap::new(),
        }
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
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = &Arc<Node>> {
        self.cache.nodes.values()
    }

    /// A node.
    pub fn node(&self, id: &NodeId) -> Option<&Arc<Node>> {
        self.cache.nodes.get(id)
    }

    /// True if a board is drained.
    pub fn is_drained(&self, id: &NodeId) -> bool {
        let node = self.cache.nodes.get(id);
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
            .cache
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

    /// All services, as they are now.
    pub fn services(&self) -> Vec<Arc<Service>> {
        self.cache.services.values().cloned().collect()
    }

    /// A service.
    pub fn service(&self, id: &ServiceId) -> Option<&Arc<Service>> {
        self.cache.services.get(id)
    }

    /// The service or standalone container of this name.
    pub fn service_named(&self, name: &str) -> Option<&Arc<Service>> {
        match self.view.service_named(name) {
            // An operation may have replaced a standalone container by one of the same name.
            Some(stored) => self.service(&stored.id).or_else(|| {
                self.cache
                    .services
                    .values()
                    .find(|service| service.spec.name == name)
            }),
            None => None,
        }
    }

    /// A service's options, from its labels that begin with `bramble.`.
    pub fn label_options(&self, service: &ServiceId) -> Arc<LabelOptions> {
        self.cache.label_options.get(service).cloned().unwrap_or_default()
    }

    /// The services that follow their image's tag, or whose tag was checked.
    pub fn updated_services(&self) -> Vec<Arc<Service>> {
        let all = self.cache.label_options.iter();
        let followers = all.filter(|(_, options)| options.update.is_on());
        let followers = followers.filter_map(|(id, _)| self.service(id));
        // A user may ask for the check of a service without the label.
        let checked = self.reports.image_checks.keys().filter_map(|id| self.service(id));
        let checked = checked.filter(|service| {
            !service.spec.labels.contains_key(model::UPDATE_LABEL)
                && model::tag_and_digest(service.spec.image()).is_some()
        });
        followers.chain(checked).cloned().collect()
    }

    /// The services that share another service's network.
    pub fn network_guests(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.cache.network_guests.iter().filter_map(|id| self.service(id))
    }

    /// All networks.
    pub fn networks(&self) -> impl Iterator<Item = &Arc<Network>> {
        self.cache.networks.values()
    }

    /// A network.
    pub fn network(&self, id: &NetworkId) -> Option<&Arc<Network>> {
        self.cache.networks.get(id)
    }

    /// The routing mesh's network.
    pub fn ingress(&self) -> Option<&Arc<Network>> {
        self.network(self.cache.ingress.as_ref()?)
    }

    /// Replicated volumes.
    pub fn volumes(&self) -> impl Iterator<Item = &Arc<ReplicatedVolume>> {
        self.cache.volumes.values()
    }

    /// The replicated volume of this name.
    pub fn volume_named(&self, name: &str) -> Option<&Arc<ReplicatedVolume>> {
        self.volumes().find(|volume| volume.spec.name == name)
    }

    /// The image that a user has given this name.
    pub fn image_name(&self, name: &str) -> Option<&'a Arc<model::ImageName>> {
        self.view.image_name(name)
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
        match self.cache.nodes.get(id).map(|node| node.status.state) {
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

    /// Gives a reason.
    pub fn add_reason(&mut self, reason: Reason) {
        self.because.push(reason);
    }
}

/// True if a board can be given new tasks.
pub fn takes_tasks(node: &Node) -> bool {
    node.status.state == NodeState::Ready && node.spec.availability == Availability::Active
}
