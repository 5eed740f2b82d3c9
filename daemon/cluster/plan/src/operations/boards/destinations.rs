//! Chooses boards for all that leaves a board, and counts what each has been given so far.

use crate::board_constraints::{self, names, retarget};
use crate::constraint_enforcer::with_current_placement;
use crate::draft::{Draft, takes_tasks};
use crate::new_task;
use crate::scheduler::{self, AppCore, Demand, NodeSet, demand_of_placed};
use management::Departure;
use model::{Node, NodeId, Service, Task, size_in_words};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The reasons that a refusal names.
const MAX_REASONS: usize = 3;

/// What goes to one board together.
pub(super) struct Cargo<'a> {
    pub app: &'a str,
    /// With the constraints that they have now.
    pub tasks: &'a [Task],
    /// The size of their volumes' files.
    pub bytes: u64,
}

/// The other boards.
pub(super) struct Destinations<'d, 'a> {
    draft: &'d Draft<'a>,
    old: &'d Node,
    successor: Option<&'d NodeId>,
    node_set: NodeSet,
    given: BTreeMap<NodeId, (Vec<Task>, u64)>,
    by_app: BTreeMap<String, NodeId>,
}

impl<'d, 'a> Destinations<'d, 'a> {
    pub fn new(draft: &'d Draft<'a>, old: &'d Node, choices: &'d Departure) -> Self {
        Self {
            draft,
            old,
            successor: choices.successor.as_ref(),
            node_set: NodeSet::collect(draft),
            given: BTreeMap::new(),
            by_app: BTreeMap::new(),
        }
    }

    /// Chooses the first board that has room and passes `check`: the app's own board, the successor, then the others by their room.
    ///
    /// # Errors
    /// The reasons of the first boards.
    pub fn choose(
        &mut self,
        cargo: &Cargo<'_>,
        check: &dyn Fn(&Node) -> Result<(), String>,
    ) -> Result<Arc<Node>, String> {
        let draft = self.draft;
        let demand = self.demand(cargo);
        let others = draft
            .nodes()
            .filter(|node| node.id != self.old.id && takes_tasks(node));
        let mut left: Vec<&NodeId> = others.map(|node| &node.id).collect();
        left.sort_by_cached_key(|node| draft.tasks_on(node).filter(|task| task.is_wanted()).count());

        let mut preferred = Vec::from_iter(self.by_app.get(cargo.app).or(self.successor).cloned());
        preferred.extend(AppCore::of(draft, cargo.app).boards().into_iter().cloned());

        let mut reasons = Vec::new();
        loop {
            let first = preferred
                .iter()
                .find_map(|wanted| left.iter().copied().find(|id| *id == wanted));
            let next = first.or_else(|| self.node_set.roomiest(&left, &demand));
            let Some(node) = next.and_then(|id| draft.node(id)) else {
                break;
            };
            left.retain(|id| **id != node.id);

            match check(node).and_then(|()| self.give(node, cargo, &demand)) {
                Ok(()) => return Ok(node.clone()),
                Err(reason) if reasons.len() < MAX_REASONS && !reasons.contains(&reason) => {
                    reasons.push(reason)
                }
                Err(_) => {}
            }
        }
        match (self.unmet_label(cargo), reasons.is_empty()) {
            (_, true) => Err("no other board accepts tasks".to_owned()),
            (None, false) => Err(reasons.join(", and ")),
            (Some(constraint), false) => Err(format!(
                "none meets {constraint}. Name the board that gets the labels: bramble board replace {} BOARD",
                self.old.description.hostname
            )),
        }
    }

    /// A constraint on a label that only the old board meets.
    fn unmet_label<'c>(&self, cargo: &Cargo<'c>) -> Option<&'c String> {
        let placements = cargo.tasks.iter().flat_map(|task| &task.spec.placement);
        let mut constraints = placements.flat_map(|placement| placement.constraints.iter().flatten());
        let is_only_met_here = |constraint: spec::Constraint| {
            let meets = |node: &Arc<Node>| constraint.holds(node) == (node.id == self.old.id);
            !constraint.is_soft() && self.draft.nodes().all(meets)
        };
        constraints.find(|text| {
            text.starts_with("node.labels.") && spec::Constraint::parse(text).is_ok_and(is_only_met_here)
        })
    }

    fn demand(&self, cargo: &Cargo<'_>) -> Demand {
        let placed = cargo.tasks.iter().filter(|task| task.node_id.is_some());
        let may_sleep = crate::sleep::may_sleep(self.draft.stored_view(), cargo.app);
        Demand {
            memory: placed.map(|task| demand_of_placed(self.draft, task).memory).sum(),
            sleeper: may_sleep.then(|| cargo.app.to_owned()),
            has_data: cargo.bytes > 0,
        }
    }

    /// Counts the cargo against a board's disk, memory and reservations, if it fits.
    fn give(&mut self, node: &Node, cargo: &Cargo<'_>, demand: &Demand) -> Result<(), String> {
        let name = &node.description.hostname;
        let (mut tasks, bytes) = self.given.get(&node.id).cloned().unwrap_or_default();

        let room = room_for_volumes(self.draft, &node.id).map(|room| room.saturating_sub(bytes));
        if let Some(room) = room.filter(|room| *room < cargo.bytes) {
            let (needed, room) = (size_in_words(cargo.bytes), size_in_words(room));
            return Err(format!("{name} has room for {room} of its {needed}"));
        }
        // A dead board's apps are better off on a crowded board than on none.
        let counts_memory = self.draft.reports.usage.board(&node.id).is_some()
            && !crate::apps::data::is_gone(self.draft, &self.old.id);
        let needs_memory = demand.memory > 0 && demand.sleeper.is_none();
        if counts_memory && needs_memory && !self.node_set.has_room(&node.id, demand) {
            return Err(format!("{name} lacks the memory"));
        }

        for mut task in cargo.tasks.iter().cloned() {
            retarget(
                &mut task.spec.placement,
                &|board| names(board, self.old),
                Some(node),
            );
            // A task that does not run takes nothing from the others.
            match task.node_id {
                Some(_) => tasks.push(task),
                None => scheduler::check_fit(self.draft, &[task], &node.id)?,
            }
        }
        scheduler::check_fit(self.draft, &tasks, &node.id)?;

        self.node_set.add_demand(&node.id, demand);
        self.given
            .insert(node.id.clone(), (tasks, bytes.saturating_add(cargo.bytes)));
        self.by_app.insert(cargo.app.to_owned(), node.id.clone());
        Ok(())
    }
}

/// The bytes that new volumes may take on a board; none if the board has not measured that.
fn room_for_volumes(draft: &Draft<'_>, node: &NodeId) -> Option<u64> {
    let usage = draft.reports.usage.board(node)?;
    let card = (usage.disk_total, usage.disk_free);
    let (total, free) = usage
        .disk_for_volumes()
        .map_or(card, |disk| (disk.total, disk.free));
    (total > 0).then(|| model::usage::room_for_moves(total, free))
}

/// True if a constraint binds the service to this board.
pub(super) fn is_pinned(service: &Service, node: &Node) -> bool {
    board_constraints::boards(service).any(|board| names(board, node))
}

/// A service's wanted tasks on a board. A service without tasks is represented by a task built from its template.
pub(super) fn tasks_to_move(draft: &Draft<'_>, service: &Service, node: &Node) -> Vec<Task> {
    let is_active = |task: &&Arc<Task>| task.is_wanted() && !task.status.state.is_final();
    let here = draft.tasks_of(&service.id).filter(is_active);
    let here = here.filter(|task| task.node_id.as_ref() == Some(&node.id));
    let tasks: Vec<Task> = here.map(|task| with_current_placement(draft, task)).collect();
    if !tasks.is_empty() || service.standalone.is_some() {
        return tasks;
    }

    let sample = new_task::sample(draft, service);
    let is_bound = is_pinned(service, node) || needed_folder(draft, &sample, node).is_some();
    Vec::from_iter(is_bound.then_some(sample))
}

/// A folder of the board that the task can't do without.
pub(super) fn needed_folder(draft: &Draft<'_>, task: &Task, node: &Node) -> Option<String> {
    let required = crate::local_volumes::Binding::of(draft, task).required;
    let folder = required
        .iter()
        .find(|anchor| anchor.volume.is_folder() && anchor.node == node.id);
    folder.map(|anchor| anchor.volume.name.clone())
}
