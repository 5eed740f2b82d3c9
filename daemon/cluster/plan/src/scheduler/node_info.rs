//! Free resources and tasks of nodes: counted once for a plan, then kept up with each placement.

use super::generic_resources::GenericResources;
use super::requirements::{Requirements, host_ports};
use crate::draft::time::wait;
use crate::draft::{Draft, HostState, takes_tasks};
use crate::orchestrator::handover;
use crate::orchestrator::restart::policy::is_failure;
use jiff::SignedDuration;
use model::{Ailment, Node, NodeId, PortSpan, ServiceId, Task, TaskState, Version};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Failures count against a board for so long.
const FAILURE_WINDOW: SignedDuration = SignedDuration::from_mins(5);
/// So many of one spec version in that time make the board a last resort for it.
const FAILING_FROM: u32 = 5;

/// One board.
#[derive(Clone)]
pub(crate) struct NodeInfo {
    pub(crate) node: Arc<Node>,
    pub(crate) takes_tasks: bool,
    pub(crate) ailment: Option<Ailment>,
    /// Processor time that is not reserved.
    pub(crate) nano_cpus: i64,
    /// Memory that is not reserved.
    pub(crate) memory: i64,
    pub(crate) generic_resources: GenericResources,
    pub(crate) host_ports: BTreeSet<PortSpan>,
    /// Tasks that are wanted here.
    pub(crate) active: u64,
    copies: BTreeMap<ServiceId, Copies>,
    failures: BTreeMap<(ServiceId, Version), u32>,
}

/// One service's tasks on one board.
#[derive(Clone, Copy, Default)]
struct Copies {
    /// Wanted.
    active: u64,
    /// Wanted, or not yet stopped.
    present: u64,
}

/// All boards.
pub(crate) struct NodeSet {
    /// By id.
    pub(crate) list: Vec<NodeInfo>,
}

impl NodeSet {
    pub(crate) fn collect(draft: &Draft<'_>) -> Self {
        let mut node_set = Self {
            list: draft
                .nodes()
                .map(|node| NodeInfo::of(node, draft.ailment(&node.id)))
                .collect(),
        };
        for task in draft.tasks() {
            let Some(at) = task.node_id.as_ref().and_then(|id| node_set.position(id)) else {
                continue;
            };
            let node_info = &mut node_set.list[at];
            if is_failure(task) && wait(task.status.timestamp, FAILURE_WINDOW, draft.now).is_some() {
                *node_info
                    .failures
                    .entry((task.service_id.clone(), task.origin.spec_version))
                    .or_default() += 1;
            }
            let is_present = task.status.state >= TaskState::Assigned
                && !task.status.state.is_final()
                && draft.host_state(task) == HostState::Present;
            if is_present {
                node_info
                    .generic_resources
                    .claim(task.assigned_generic_resources.as_deref().unwrap_or_default());
                node_info.add(task, &Requirements::of(task));
            }
        }
        for task in draft.tasks().filter(|task| task.is_wanted()) {
            if let Some(old) = handover::predecessor(draft, task) {
                node_set.note_handover(old, task);
            }
        }
        node_set
    }

    /// Counts a slot once while its old task runs and the successor waits: for spreading, the slot is where the successor goes.
    fn note_handover(&mut self, old: &Task, successor: &Task) {
        let Some(at) = old.node_id.as_ref().and_then(|id| self.position(id)) else {
            return;
        };
        let node_info = &mut self.list[at];
        let copies = node_info.copies.entry(old.service_id.clone()).or_default();
        copies.active = copies.active.saturating_sub(1);
        node_info.active = node_info.active.saturating_sub(1);
        if successor.status.state >= TaskState::Assigned && successor.node_id == old.node_id {
            node_info.share(old, &Requirements::of(successor));
        }
    }

    pub(crate) fn position(&self, id: &NodeId) -> Option<usize> {
        self.list
            .binary_search_by(|node_info| node_info.node.id.cmp(id))
            .ok()
    }
}

impl NodeInfo {
    fn of(node: &Arc<Node>, ailment: Option<Ailment>) -> Self {
        let resources = &node.description.resources;
        Self {
            node: node.clone(),
            takes_tasks: takes_tasks(node),
            ailment,
            nano_cpus: resources.nano_cpus.unwrap_or(0),
            memory: resources.memory_bytes.unwrap_or(0),
            generic_resources: GenericResources::of(
                resources.generic_resources.as_deref().unwrap_or_default(),
            ),
            host_ports: BTreeSet::new(),
            active: 0,
            copies: BTreeMap::new(),
            failures: BTreeMap::new(),
        }
    }

    /// Counts a task in; its generic resources were claimed already.
    pub(crate) fn add(&mut self, task: &Task, requirements: &Requirements) {
        self.nano_cpus -= requirements.nano_cpus;
        self.memory -= requirements.memory;
        self.host_ports.extend(host_ports(task));
        let copies = self.copies.entry(task.service_id.clone()).or_default();
        copies.present += 1;
        if task.is_wanted() {
            copies.active += 1;
            self.active += 1;
        }
    }

    /// The board as a task finds it that starts once `predecessor` has stopped.
    pub(crate) fn after(&self, predecessor: Option<&Task>) -> Cow<'_, Self> {
        let Some(old) = predecessor.filter(|old| self.runs(old)) else {
            return Cow::Borrowed(self);
        };
        let (mut after, held) = (self.clone(), Requirements::of(old));
        after.share(old, &held);
        after.host_ports.retain(|port| !held.host_ports.contains(port));
        let given = old.assigned_generic_resources.as_deref().unwrap_or_default();
        after.generic_resources.release(given);
        Cow::Owned(after)
    }

    /// True if the task is on this board.
    pub(crate) fn runs(&self, task: &Task) -> bool {
        task.node_id.as_ref() == Some(&self.node.id)
    }

    /// Frees what a task and its successor on this board both reserve: they never run at the same time.
    pub(crate) fn share(&mut self, old: &Task, successor: &Requirements) {
        let held = Requirements::of(old);
        self.nano_cpus += held.nano_cpus.min(successor.nano_cpus);
        self.memory += held.memory.min(successor.memory);
        let copies = self.copies.entry(old.service_id.clone()).or_default();
        copies.present = copies.present.saturating_sub(1);
    }

    /// Counts a task out again, as if it were not there.
    pub(crate) fn take_out(&mut self, task: &Task) {
        if let Some(copies) = self.copies.get_mut(&task.service_id) {
            copies.present = copies.present.saturating_sub(1);
            copies.active = copies.active.saturating_sub(u64::from(task.is_wanted()));
        }
        self.active = self.active.saturating_sub(u64::from(task.is_wanted()));
    }

    /// Undoes [`Self::take_out`].
    pub(crate) fn put_back(&mut self, task: &Task) {
        let copies = self.copies.entry(task.service_id.clone()).or_default();
        copies.present += 1;
        copies.active += u64::from(task.is_wanted());
        self.active += u64::from(task.is_wanted());
    }

    /// The share of the board that is reserved: up to a thousand for each of processor and memory.
    pub(crate) fn fullness(&self) -> u64 {
        let resources = &self.node.description.resources;
        let share = |all: Option<i64>, left: i64| {
            let all = i128::from(all.unwrap_or(0));
            let used = all - i128::from(left);
            u64::try_from((used * 1_000).checked_div(all).unwrap_or(0)).unwrap_or(0)
        };
        share(resources.nano_cpus, self.nano_cpus) + share(resources.memory_bytes, self.memory)
    }

    /// The service's tasks that are wanted here.
    pub(crate) fn active_of(&self, service: &ServiceId) -> u64 {
        self.copies.get(service).map_or(0, |copies| copies.active)
    }

    /// The service's tasks that are here, stopping ones included.
    pub(crate) fn present_of(&self, service: &ServiceId) -> u64 {
        self.copies.get(service).map_or(0, |copies| copies.present)
    }

    /// True if this version of the service keeps failing here.
    pub(crate) fn is_failing(&self, service: &ServiceId, version: Version) -> bool {
        self.failures
            .get(&(service.clone(), version))
            .is_some_and(|failures| *failures >= FAILING_FROM)
    }
}
