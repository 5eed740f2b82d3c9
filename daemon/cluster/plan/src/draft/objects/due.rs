//! The subjects that rules look at in this plan, and the ways to make one due in a later plan.

use super::Draft;
use crate::draft::writers::Planner;
use crate::draft::{SlotKey, Subject};
use crate::slots::{Slot, Slots};
use model::{NetworkId, Node, NodeId, Service, ServiceId, Task, Timestamp};
use std::ops::Bound;
use std::sync::Arc;

impl Draft<'_> {
    /// True if rules have to look at the subject.
    pub fn is_due(&self, subject: &Subject) -> bool {
        self.cache.agenda.contains(subject)
    }

    /// The due services as they are now, by id; rules change them while they go through the list.
    pub fn due_services(&self) -> Vec<Arc<Service>> {
        let due = self.cache.agenda.services.keys();
        due.filter_map(|id| self.service(id).cloned()).collect()
    }

    /// The same one by one, for a rule whose work on one service can make another due.
    pub fn next_due_service(&self, after: Option<&ServiceId>) -> Option<Arc<Service>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut due = self
            .cache
            .agenda
            .services
            .range::<ServiceId, _>((from, Bound::Unbounded));
        due.find_map(|(id, _)| self.service(id).cloned())
    }

    /// The due slots of a service that have tasks.
    pub fn due_slots(&self, service: &ServiceId) -> Slots {
        self.copied(self.due_slots_of(service))
    }

    /// The nodes whose slots in a global service are due, whether those have tasks or not.
    pub fn due_nodes_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Node>> {
        let due = self.cache.agenda.services.get(service).into_iter().flatten();
        due.filter_map(|slot_key| match slot_key {
            Some(SlotKey::Node(id)) => self.node(id),
            _ => None,
        })
    }

    /// The tasks in the due slots of a service.
    pub fn due_tasks_of<'s>(&'s self, service: &'s ServiceId) -> impl Iterator<Item = &'s Arc<Task>> {
        let tasks = self.due_slots_of(service).flat_map(|(_, slot)| &slot.0);
        self.cache.tasks.counted(tasks)
    }

    /// The tasks in all due slots that meet a condition, by id.
    pub fn due_tasks(&self, condition: impl Fn(&Task) -> bool) -> Vec<Arc<Task>> {
        let services = self.cache.agenda.services.keys();
        let tasks = services.flat_map(|service| self.due_tasks_of(service));
        let mut tasks: Vec<Arc<Task>> = tasks.filter(|task| condition(task)).cloned().collect();
        sort_by_id(&mut tasks);
        tasks
    }

    fn due_slots_of<'s>(
        &'s self,
        service: &ServiceId,
    ) -> impl Iterator<Item = (&'s Option<SlotKey>, &'s Slot)> {
        let due = self.cache.agenda.services.get(service).into_iter().flatten();
        let tasks = self.cache.tasks.of_service(service);
        due.filter_map(move |slot_key| tasks?.slots.get_key_value(slot_key))
    }

    /// The nodes whose addresses are due.
    pub fn due_nodes(&self) -> impl Iterator<Item = &Arc<Node>> {
        let due = self.cache.agenda.others.range(Subject::Node(NodeId::default())..);
        let ids = due.map_while(|subject| match subject {
            Subject::Node(id) => Some(id),
            _ => None,
        });
        ids.filter_map(|id| self.node(id))
    }

    /// The networks in which nodes lacked an address in the last plan.
    pub fn full_networks(&self) -> Vec<NetworkId> {
        let due = self
            .cache
            .agenda
            .others
            .range(Subject::FullNetwork(NetworkId::default())..);
        let ids = due.map_while(|subject| match subject {
            Subject::FullNetwork(id) => Some(id.clone()),
            _ => None,
        });
        ids.collect()
    }

    /// Makes a subject due in this plan.
    pub fn mark(&mut self, subject: Subject) {
        self.cache.mark(subject);
    }

    /// Makes a subject due in the next plan, and asks for none: the subject waits for something that any change may bring.
    pub fn retry(&mut self, subject: Subject) {
        self.cache.agenda.retry(subject);
    }

    /// Asks for a plan at `at`, in which the subject is due. Whenever the subject is due before, its rule has to ask again.
    pub fn wake_for(&mut self, subject: Subject, at: Timestamp) {
        self.wakes.push((subject, at));
    }

    /// The same for all that the current planner looks after.
    pub fn wake(&mut self, at: Timestamp) {
        let subject = match self.planner {
            Planner::Allocator => Subject::Networks,
            Planner::Volumes | Planner::Operations => Subject::Volumes,
            Planner::Apps => Subject::Apps,
            Planner::Quorum => Subject::Quorum,
            Planner::Orchestrator | Planner::Scheduler | Planner::LostNodes | Planner::TaskReaper => {
                Subject::All
            }
        };
        self.wake_for(subject, at);
    }

    /// Sets the timers that rules have asked for so far.
    pub fn keep_wakes(&mut self) {
        for (subject, at) in self.wakes.drain(..) {
            self.cache.agenda.set_timer(subject, at);
        }
    }

    /// Starts a round: only the wake-ups of the last round count. Returns how much has been changed so far.
    pub fn begin_round(&mut self) -> u64 {
        self.wakes.clear();
        self.edits
    }

    /// Notes that the rules have finished with all due subjects. Otherwise those stay due in the next plan.
    pub fn settle(&mut self) {
        self.cache.agenda.settle();
    }
}

/// Not generic, so that the program has one copy of the sort.
fn sort_by_id(tasks: &mut [Arc<Task>]) {
    tasks.sort_unstable_by(|a, b| a.id.cmp(&b.id));
}
