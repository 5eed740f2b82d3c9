//! Whether the other boards have the memory for a lost board's tasks, those of all apps together.

use crate::constraint_enforcer::{can_hold, reserved};
use crate::draft::Draft;
use crate::local_volumes::Binding;
use crate::orchestrator::handover;
use crate::scheduler::{Demand, NodeSet, Room, demand_of_placed};
use crate::usage::known_memory;
use crate::volumes::is_placed;
use model::{Node, NodeId, Notice, Service, ServiceId, Task, notice};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The boards with room that are compared for each task. The limit bounds the work in a large cluster.
const MAX_COMPARED: usize = 8;

/// Simulates the loss of boards, each at most once.
pub(super) struct Failovers {
    /// The boards that take tasks, the roomiest first.
    targets: Vec<Target>,
    /// For each lost board, the services with a task that finds no memory.
    stranded: BTreeMap<NodeId, BTreeSet<ServiceId>>,
}

#[derive(Clone)]
struct Target {
    node: Arc<Node>,
    unreserved: i64,
    room: Option<Room>,
}

impl Target {
    fn free(&self) -> i64 {
        self.room
            .as_ref()
            .map_or(self.unreserved, |room| room.memory_after(&Demand::default()))
    }

    fn fits(&self, reservation: i64, demand: &Demand) -> bool {
        (reservation <= 0 || self.unreserved >= reservation)
            && self
                .room
                .as_ref()
                .is_none_or(|room| room.memory_after(demand) >= 0)
    }
}

impl Failovers {
    pub(super) fn new(draft: &Draft<'_>) -> Self {
        let open = NodeSet::collect(draft)
            .list
            .into_iter()
            .filter(|node_info| node_info.takes_tasks);
        let mut targets: Vec<Target> = open
            .map(|node_info| Target {
                node: node_info.node.clone(),
                unreserved: node_info.memory,
                room: node_info.room.clone(),
            })
            .collect();
        targets.sort_by_cached_key(|target| Reverse(target.free()));
        Self {
            targets,
            stranded: BTreeMap::new(),
        }
    }

    /// A phrase if the loss of some board would leave one of these services without memory.
    pub(super) fn risk(&mut self, draft: &Draft<'_>, services: &[ServiceId]) -> Option<Notice> {
        let mut tasks = services.iter().flat_map(|service| draft.tasks_of(service));
        tasks.find_map(|task| {
            let (service, lost) = (moving_service(draft, task)?, task.node_id.as_ref()?);
            let entry = self.stranded.entry(lost.clone());
            let stranded = entry.or_insert_with(|| stranded_without(draft, lost, self.targets.clone()));
            stranded.contains(&service.id).then(|| {
                notice![
                    "without ",
                    draft.node_name(lost),
                    ", no board has the free memory for ",
                    Notice::member(&service.spec.name)
                ]
            })
        })
    }
}

/// The task's service, if another board would replace the task and its size is known.
fn moving_service<'d>(draft: &'d Draft<'_>, task: &Task) -> Option<&'d Service> {
    let service: &Service = draft.service(&task.service_id)?;
    let moves = is_placed(draft, task)
        && service.standalone.is_none()
        && !service.spec.is_global()
        && known_memory(draft.reports, service).is_some()
        && !handover::has_successor(draft, task)
        && Binding::of(draft, task).required.is_empty();
    moves.then_some(service)
}

/// Places a board's tasks on the others, in the scheduler's order: those with volumes first, then the largest.
fn stranded_without(draft: &Draft<'_>, lost: &NodeId, mut targets: Vec<Target>) -> BTreeSet<ServiceId> {
    targets.retain(|target| target.node.id != *lost);
    let mut tasks = Vec::new();
    for task in draft.tasks_on(lost) {
        if let Some(service) = moving_service(draft, task) {
            let volumes: Vec<_> = task
                .spec
                .volumes()
                .filter_map(|name| draft.volume_named(name))
                .collect();
            tasks.push((service, volumes, reserved(task).1, demand_of_placed(draft, task)));
        }
    }
    tasks.sort_by_cached_key(|(service, volumes, _, demand)| {
        (
            volumes.is_empty(),
            Reverse(demand.memory),
            service.spec.name.clone(),
        )
    });
    let mut stranded = BTreeSet::new();
    for (service, volumes, reservation, demand) in tasks {
        let is_usable = |target: &Target| {
            volumes
                .iter()
                .all(|volume| volume.copy_on(&target.node.id).is_some())
                && can_hold(draft, service, &target.node)
        };
        let fitting = (0..targets.len())
            .filter(|&at| targets[at].fits(reservation, &demand) && is_usable(&targets[at]));
        let best = fitting.take(MAX_COMPARED).max_by_key(|&at| targets[at].free());
        if let Some(at) = best {
            targets[at].unreserved -= reservation;
            if let Some(room) = &mut targets[at].room {
                room.add(&demand);
            }
        } else if targets.iter().any(is_usable) {
            stranded.insert(service.id.clone());
        }
    }
    stranded
}
