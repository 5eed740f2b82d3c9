//! What one plan leaves to the next: the objects as rules see them, their indexes, and the agenda.
//!
//! Every change takes the same way, whether it comes from the store, from a node's report or from a rule: a `put_` method
//! (`cache/effects.rs`) updates the indexes, and makes the subjects due whose rules read the object. To an empty cache every object is new, so
//! its first plan looks at everything.

mod effects;

use super::address_index::AddressIndex;
use super::agenda::{Agenda, Subject};
use super::reports::{Reports, must_be_stored, newer};
use super::task_index::TaskIndex;
use crate::scheduler::NodeInfo;
use management::{App, Operation};
use model::board_settings::BoardSettings;
use model::{
    Config, LocalVolume, MarkRecord, Network, NetworkId, Node, NodeId, NodeState, ReplicatedVolume, Secret,
    Service, ServiceId, Task, TaskId, Timestamp,
};
use spec::LabelOptions;
use state::{Kind as _, Table, View, changed};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Lets a plan cost what has changed since the last one. It holds no facts: plans are the same with a new cache, only slower.
#[derive(Default)]
pub struct PlanCache {
    /// The arguments of the last plan.
    view: View,
    reports: Reports,
    now: Timestamp,

    pub(super) nodes: BTreeMap<NodeId, Arc<Node>>,
    pub(super) services: Table<Service>,
    pub(super) networks: Table<Network>,
    pub(super) volumes: Table<ReplicatedVolume>,
    pub(super) local_volumes: Table<LocalVolume>,
    pub(super) mark_records: Table<MarkRecord>,
    pub(super) operations: Table<Operation>,
    pub(super) apps: Table<App>,
    pub(super) tasks: TaskIndex,
    /// The nodes and tasks that a plan compares with the store's at its end, and that the next plan reads anew.
    pub(super) edited_nodes: BTreeSet<NodeId>,
    pub(super) edited_tasks: BTreeSet<TaskId>,

    pub(super) addresses: AddressIndex,
    /// Services' options, parsed once; none of a service without any.
    pub(super) label_options: BTreeMap<ServiceId, Arc<LabelOptions>>,
    global_services: BTreeSet<ServiceId>,
    pub(super) network_guests: BTreeSet<ServiceId>,
    /// The routing mesh's network.
    pub(super) ingress: Option<NetworkId>,
    /// The scheduler's sums for the nodes whose load has not changed since it last asked.
    pub(super) node_infos: RefCell<BTreeMap<NodeId, Arc<NodeInfo>>>,

    pub(super) agenda: Agenda,
}

impl PlanCache {
    /// Takes in what has happened since the last plan. That plan's changes count only as far as the store has them.
    pub(super) fn catch_up(
        &mut self,
        view: &View,
        services: &Table<Service>,
        reports: &Reports,
        now: Timestamp,
    ) {
        // The clock was set back: timers, and the times of statuses, may be wrong.
        if now < self.now {
            *self = Self::default();
        }
        self.now = now;
        self.tasks.reads.set(0);
        let (old_view, old_reports) = (
            std::mem::replace(&mut self.view, view.clone()),
            std::mem::replace(&mut self.reports, reports.clone()),
        );
        // A new field has to say here what it makes due.
        let Reports {
            steady_since,
            nodes: node_reports,
            tasks: statuses,
            drained,
            volumes,
            inventories,
            usage,
            steps,
            image_checks,
            release,
            outages,
            // Only the quorum's rule and open operations read these two, and both run in every plan.
            leader: _,
            unreachable_managers: _,
            // No rule reads it.
            unheard_standby: _,
            // Only conditions read it.
            newer_files: _,
        } = &old_reports;

        for (id, _, new) in changed(&self.networks.clone(), Network::table(view)) {
            self.put_network(id, new.cloned());
        }
        self.networks = Network::table(view).clone();
        let reported = changed(node_reports, &reports.nodes).map(|(id, ..)| id.clone());
        let stored = changed(Node::table(&old_view), Node::table(view)).map(|(id, ..)| id.clone());
        self.catch_up_nodes(stored, reported.collect());
        for (id, _, new) in changed(&self.services.clone(), services) {
            self.put_service(id, new.cloned());
        }
        self.services = services.clone();
        self.catch_up_apps(&old_view);
        let reported = changed(statuses, &reports.tasks).map(|(id, ..)| id);
        let stored = changed(Task::table(&old_view), Task::table(view)).map(|(id, ..)| id);
        self.catch_up_tasks(stored.chain(reported).cloned(), now);
        self.note_usage(usage);

        let are_volumes_changed = self.catch_up_volumes()
            || *image_checks != reports.image_checks
            || *release != reports.release
            || *outages != reports.outages
            || Secret::table(&old_view) != Secret::table(view)
            || BoardSettings::table(&old_view) != BoardSettings::table(view)
            || model::Share::table(&old_view) != model::Share::table(view)
            || (drained, volumes, inventories, steps)
                != (
                    &reports.drained,
                    &reports.volumes,
                    &reports.inventories,
                    &reports.steps,
                );
        if are_volumes_changed {
            self.mark(Subject::Volumes);
        }
        if old_view.cluster() != view.cluster() || *steady_since != reports.steady_since {
            self.mark(Subject::All);
        }
        self.mark(Subject::Quorum);
        self.mark(Subject::Relief);
        for subject in self.agenda.take_ripe(now) {
            self.mark(subject);
        }
        self.agenda.cancel_due_timers();
    }

    fn catch_up_apps(&mut self, old_view: &View) {
        let stored = App::table(&self.view).clone();
        for (name, _, new) in changed(&self.apps.clone(), &stored) {
            self.put_app(name, new.cloned());
        }
        self.apps = stored;
        if changed(Config::table(old_view), Config::table(&self.view))
            .next()
            .is_some()
        {
            self.mark(Subject::Apps);
        }
    }

    fn catch_up_nodes(&mut self, stored: impl Iterator<Item = NodeId>, reported: BTreeSet<NodeId>) {
        let mut ids = std::mem::take(&mut self.edited_nodes);
        ids.extend(stored.chain(reported.iter().cloned()));
        let mut are_traits_changed = false;
        for id in &ids {
            let new = self.view.node(id).map(|node| seen_node(node, &self.reports));
            let old = self.put_node(id, new.clone());
            are_traits_changed |= old.as_deref().map(effects::traits) != new.as_deref().map(effects::traits);
        }
        for id in &reported {
            self.mark_node(id);
        }
        if are_traits_changed {
            self.mark_platforms();
        }
    }

    fn catch_up_tasks(&mut self, changed: impl Iterator<Item = TaskId>, now: Timestamp) {
        let mut ids = std::mem::take(&mut self.edited_tasks);
        ids.extend(changed);
        for id in ids {
            let mut new = self.view.task(&id).cloned();
            if let Some(task) = &mut new
                && let Some(reported) = self.reports.tasks.get(&id)
                && let Some(status) = newer(&task.status, reported, now)
            {
                // A time that `newer` may have replaced by this plan's is replaced anew in the next plan.
                if must_be_stored(&status) || status.timestamp == now {
                    self.edited_tasks.insert(id.clone());
                }
                Arc::make_mut(task).status = status;
            }
            self.put_task(&id, new);
        }
    }

    /// Returns true if a volume or an operation has changed.
    fn catch_up_volumes(&mut self) -> bool {
        let volumes = ReplicatedVolume::table(&self.view).clone();
        let local_volumes = LocalVolume::table(&self.view).clone();
        let operations = Operation::table(&self.view).clone();
        let is_changed =
            (&volumes, &local_volumes, &operations) != (&self.volumes, &self.local_volumes, &self.operations);
        (self.volumes, self.local_volumes, self.operations) = (volumes, local_volumes, operations);

        let records = MarkRecord::table(&self.view);
        let are_records_changed = std::mem::replace(&mut self.mark_records, records.clone()) != *records;
        is_changed || are_records_changed
    }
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
