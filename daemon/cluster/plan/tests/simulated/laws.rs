//! Laws that hold at any moment, whatever happens.

use super::SimulatedCluster;
use jiff::SignedDuration;
use model::*;
use spec::LabelOptions;
use state::View;
use std::collections::BTreeMap;

/// Stops the test where a law is broken.
pub fn hold(simulated: &SimulatedCluster) {
    for service in simulated.view.services() {
        one_a_slot(simulated, service);
        most_on_a_board(simulated, service);
        few_at_once(simulated, service);
        one_is_left(simulated, service);
    }
    one_owner(simulated);
}

fn order(service: &Service) -> UpdateOrder {
    let config = service.spec.update_config.as_ref();
    let back = service.spec.rollback_config.as_ref();
    let first = [config, back]
        .into_iter()
        .flatten()
        .any(|config| config.order == Some(UpdateOrder::StartFirst));
    if first {
        UpdateOrder::StartFirst
    } else {
        UpdateOrder::StopFirst
    }
}

/// Never two running tasks in one slot on boards that are up, unless the new one goes first. What comes back from a cut
/// runs on until its board hears that it is replaced.
fn one_a_slot(simulated: &SimulatedCluster, service: &Service) {
    let mut slots: BTreeMap<(Option<u64>, Option<NodeId>), Vec<TaskId>> = BTreeMap::new();
    for task in simulated.view.tasks_of_service(&service.id) {
        let here = task.node_id.as_ref().is_some_and(|node| simulated.is_up(node));
        let runs = simulated.seen(task).state == TaskState::Running;
        if here && runs && !simulated.stale.contains(&task.id) {
            let board = task.node_id.clone().filter(|_| task.slot.is_none());
            slots.entry((task.slot, board)).or_default().push(task.id.clone());
        }
    }
    let most = if order(service) == UpdateOrder::StartFirst {
        2
    } else {
        1
    };
    for (slot, tasks) in slots {
        assert!(
            tasks.len() <= most,
            "{} {slot:?} has {tasks:?} at {}. Decisions before that: {:#?}",
            service.spec.name,
            simulated.now,
            simulated.reasons.iter().rev().take(40).collect::<Vec<_>>()
        );
    }
}

/// True if the task has its ports and reservations. The successor in a handover takes them when it is told to start.
fn holds_resources(simulated: &SimulatedCluster, task: &Task) -> bool {
    let state = simulated.seen(task).state;
    let waits = task.origin.handover.is_some()
        && state <= TaskState::Ready
        && task.desired_state != TaskState::Running;
    state >= TaskState::Assigned && !state.is_final() && !waits && !simulated.stale.contains(&task.id)
}

/// Never more on a board than the service allows.
fn most_on_a_board(simulated: &SimulatedCluster, service: &Service) {
    let placement = service.spec.task_template.placement.as_ref();
    let most = placement
        .and_then(|placement| placement.max_replicas)
        .unwrap_or(0);
    if most == 0 {
        return;
    }
    let mut boards: BTreeMap<&NodeId, u64> = BTreeMap::new();
    for task in simulated.view.tasks_of_service(&service.id) {
        let there = holds_resources(simulated, task);
        // What was there before the limit came stays until it is replaced.
        let same = task.origin.spec_version == service.spec_version.unwrap_or_default();
        if let Some(node) = task
            .node_id
            .as_ref()
            .filter(|node| there && same && simulated.is_up(node))
        {
            *boards.entry(node).or_default() += 1;
        }
    }
    for (board, count) in boards {
        assert!(
            count <= most,
            "{} has {count} tasks on {board} at {}",
            service.spec.name,
            simulated.now
        );
    }
}

/// Never more slots in change than an update may take at once.
fn few_at_once(simulated: &SimulatedCluster, service: &Service) {
    let config = service.spec.update_config.clone().unwrap_or_default();
    let back = service.spec.rollback_config.clone().unwrap_or(UpdateConfig {
        parallelism: 1,
        ..UpdateConfig::default()
    });
    let most = config.parallelism.max(back.parallelism);
    if config.parallelism == 0 || back.parallelism == 0 {
        return;
    }
    let limit = LabelOptions::checked(&service.spec.labels)
        .start_limit
        .unwrap_or(bramble_plan::START_LIMIT);
    let changing = simulated.view.tasks_of_service(&service.id).filter(|task| {
        simulated.updated.contains(&task.id)
            && task.is_wanted()
            && task.origin.spec_version == service.spec_version.unwrap_or_default()
            && simulated.seen(task).state < TaskState::Running
            // One that takes for ever has failed, and others have their turn.
            && task.meta.created_at + limit > simulated.now
    });
    let count = changing.count() as u64;
    assert!(
        count <= most,
        "{} changes {count} slots at {}",
        service.spec.name,
        simulated.now
    );
}

/// Once an update is completed, each slot has one task that is wanted, but for those that move to a better board, and new tasks that
/// failed to replace an old one.
fn one_is_left(simulated: &SimulatedCluster, service: &Service) {
    let state = service.update_status.as_ref().map(|status| status.state);
    if !matches!(
        state,
        Some(UpdateState::Completed | UpdateState::RollbackCompleted)
    ) {
        return;
    }
    let mut slots: BTreeMap<(Option<u64>, Option<&NodeId>), Vec<&TaskId>> = BTreeMap::new();
    let wanted = simulated.view.tasks_of_service(&service.id);
    let is_retried = |task: &Task| {
        let state = simulated.seen(task).state;
        // A leader may end after it has completed the update, before it has replaced the rejected task.
        (task.origin.handover.is_some() || Some(task.origin.spec_version) == service.spec_version)
            && (state < TaskState::Running || state == TaskState::Rejected)
    };
    for task in wanted.filter(|task| task.is_wanted() && !task.origin.moves && !is_retried(task)) {
        let node = task.node_id.as_ref().filter(|_| task.slot.is_none());
        slots.entry((task.slot, node)).or_default().push(&task.id);
    }
    for (slot, tasks) in slots {
        assert!(
            tasks.len() <= 1,
            "{} is updated, and {slot:?} has {tasks:?} at {}",
            service.spec.name,
            simulated.now
        );
    }
}

/// Never two tasks for a port of a board, or for one of its things.
fn one_owner(simulated: &SimulatedCluster) {
    let mut owners: BTreeMap<(&NodeId, String), &TaskId> = BTreeMap::new();
    for task in simulated.view.tasks() {
        let there = holds_resources(simulated, task);
        let node = task.node_id.as_ref();
        let Some(node) = node.filter(|node| there && simulated.is_up(node)) else {
            continue;
        };
        let ports = task.origin.ports.iter().filter(|port| !port.is_of_mesh());
        let ports = ports
            .filter_map(PortConfig::published)
            .map(|port| format!("port {port}"));
        let given = task.assigned_generic_resources.iter().flatten();
        let named = given.filter_map(|given| Some(given.named_resource_spec.as_ref()?.value.clone()));
        for thing in ports.chain(named) {
            let other = owners.insert((node, thing.clone()), &task.id);
            assert_eq!(
                other, None,
                "{} has {thing} of {node} as well at {}",
                task.id, simulated.now
            );
        }
    }
}

/// A task is placed only on a board that is well and takes tasks, and when all that its service waits for runs. `next`: the view with all that was
/// planned, as a service that goes back to its spec before no longer waits for what that does not name.
pub fn placed(simulated: &SimulatedCluster, next: &View, task: &str, board: &str) {
    // After the restore of a cluster, an old node and a newer one have the same name.
    let named = simulated
        .view
        .nodes()
        .filter(|node| node.description.hostname == board);
    let node = named.max_by_key(|node| node.meta.created_at).expect("the board");
    let report = &simulated.reports.nodes[&node.id];
    // A task with local data has no other board.
    if simulated.view.local_volumes().next().is_none() {
        assert_eq!(
            report.unfit, None,
            "{task} is placed on {board} at {}",
            simulated.now
        );
    }
    assert_eq!(
        node.spec.availability,
        Availability::Active,
        "{task} is placed on {board} at {}",
        simulated.now
    );
    let name = task.rsplit_once('.').map_or(task, |(name, _)| name);
    let Some(service) = next.services().find(|service| service.spec.name == name) else {
        return;
    };
    let mut held = next.operations().filter_map(|operation| operation.held_change());
    let previous = held.find_map(|change| change.member(&service.id)?.previous.as_deref());
    let service = previous.unwrap_or(service.as_ref());
    for need in LabelOptions::checked(&service.spec.labels).depends_on {
        let found = simulated.view.services().find(|other| other.spec.called(&need));
        let found = found.unwrap_or_else(|| panic!("{task} is placed without {need}"));
        let policy = found.spec.task_template.restart_policy.as_ref();
        let may_end =
            policy.is_some_and(|policy| policy.condition.unwrap_or_default() != model::RestartCondition::Any);
        let is_good = |state| match state {
            TaskState::Complete => found.spec.is_job() || may_end,
            TaskState::Running => !found.spec.is_job(),
            _ => false,
        };
        let there = simulated
            .view
            .tasks_of_service(&found.id)
            .any(|task| is_good(simulated.seen(task).state));
        assert!(
            there,
            "{task} is placed though {need} does not run at {}",
            simulated.now
        );
    }
}

/// The flaw of a service once nothing has happened for a long time.
pub fn unrest(simulated: &SimulatedCluster, service: &Service) -> Option<String> {
    if service.spec.is_job() {
        return undone(simulated, service);
    }
    let tasks = simulated.tasks(&service.id);
    let running: Vec<&Task> = tasks
        .iter()
        .filter(|task| {
            task.desired_state == TaskState::Running && simulated.seen(task).state == TaskState::Running
        })
        .collect();
    let boards = simulated.view.nodes().count() as u64;
    let placement = service.spec.task_template.placement.clone().unwrap_or_default();
    let room = match placement.max_replicas.unwrap_or(0) {
        0 => u64::MAX,
        most => most * boards,
    };
    let wanted = service.spec.replicas().unwrap_or(boards).min(room);
    let state = service.update_status.as_ref().map(|status| status.state);
    if running.len() as u64 != wanted {
        let states = tasks
            .iter()
            .map(|task| (task.slot, task.status.state, task.status.err.clone()));
        return Some(format!(
            "{} of {wanted} run, {state:?}: {:?}",
            running.len(),
            states.collect::<Vec<_>>()
        ));
    }
    if matches!(state, Some(UpdateState::Updating | UpdateState::RollbackStarted)) {
        return Some(format!("its update goes on: {state:?}"));
    }
    let is_paused = matches!(state, Some(UpdateState::Paused | UpdateState::RollbackPaused));
    let container = &service.spec.task_template.container_spec;
    if !is_paused && running.iter().any(|task| task.spec.container_spec != *container) {
        return Some("a task is of another spec".to_owned());
    }
    let options = LabelOptions::checked(&service.spec.labels);
    if options.rebalance == Some(true)
        && options.volume_affinity != Some(true)
        && placement.constraints.is_none()
    {
        let copies = |node: &NodeId| {
            running
                .iter()
                .filter(|task| task.node_id.as_ref() == Some(node))
                .count()
        };
        let counts: Vec<usize> = simulated.view.nodes().map(|node| copies(&node.id)).collect();
        let (least, most) = (counts.iter().min(), counts.iter().max());
        if most > least.map(|least| least + 1).as_ref() {
            return Some(format!("its tasks are not spread: {counts:?}"));
        }
    }
    None
}

/// The part of a job that is left to do.
fn undone(simulated: &SimulatedCluster, service: &Service) -> Option<String> {
    let status = service.job_status.clone().unwrap_or_default();
    let tasks = simulated.tasks(&service.id);
    let ours = || {
        tasks
            .iter()
            .filter(|task| task.job_iteration == Some(status.job_iteration))
    };
    let done = ours()
        .filter(|task| task.status.state == TaskState::Complete)
        .count() as u64;
    if let Some(timed) = &status.schedule
        && timed.due.is_none_or(|due| due <= simulated.now)
    {
        return Some(format!("it is due and does not run: {timed:?}"));
    }
    let total = match service.spec.mode.replicated_job {
        Some(job) => job.total_completions.unwrap_or(1),
        None => simulated.view.nodes().count() as u64,
    };
    // A run at a given time begins when it likes, also just before this look: it may take its time.
    let just_begun = status.schedule.is_some()
        && status
            .last_execution
            .is_some_and(|begun| begun + SignedDuration::from_mins(20) > simulated.now);
    let begun = status.last_execution.is_some() && !just_begun;
    (begun && done != total).then(|| format!("{done} of {total} are done"))
}
