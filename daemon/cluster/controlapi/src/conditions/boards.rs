//! Conditions of boards: those that they report, and those that only the leader sees.

use super::full_disks;
use crate::ClusterView;
use crate::nodes::{successor, successor_advice};
use crate::standby;
use management::{BoardAction, OperationSpec, Phase};
use model::{
    Condition, ConditionKind, Node, NodeState, Notice, RemedyAction, Subject, Timestamp, UPDATING, notice,
};

/// The time that a drain has to begin the moves of its volumes, in seconds.
const DRAIN_GRACE: i64 = 20;
/// The time for which a board that is being updated may be away, in seconds.
const RESTART_LIMIT: i64 = 15 * 60;
/// The time that a manager has to open its store after its session began, in seconds.
const UNREACHABLE_GRACE: i64 = 30;

/// The conditions of all boards.
pub fn of_boards(cluster: &ClusterView) -> Vec<Condition> {
    let of_node = |node: &Node| {
        let (found, subject) = (of_board(cluster, node), Subject::board(node));
        found.into_iter().map(move |one| one.about(subject.clone()))
    };
    cluster.view.nodes().flat_map(|node| of_node(node)).collect()
}

fn of_board(cluster: &ClusterView, node: &Node) -> Vec<Condition> {
    let Some(report) = cluster.reports.nodes.get(&node.id) else {
        return Vec::new();
    };
    if report.state == NodeState::Down {
        return of_down_board(cluster, node, report.since);
    }
    let mut found = cluster.node_conditions.get(&node.id).cloned().unwrap_or_default();
    // The heartbeat that delivered this condition disproves it.
    found.retain(|condition| condition.kind != ConditionKind::NoSession);
    for condition in found.iter_mut().filter(|one| full_disks::is_about_space(one)) {
        full_disks::name_volumes(&cluster.reports, &node.id, condition);
    }
    // A session begins with the board's ailment, before the first heartbeat lists its conditions.
    if let Some(unfit) = &report.unfit
        && !found.iter().any(|condition| condition.blocks_scheduling)
    {
        found.push(Condition {
            blocks_scheduling: true,
            ..Condition::new(unfit.ailment.into(), &unfit.text).since(report.unfit_since)
        });
    }
    if let Some(&since) = cluster.reports.unreachable_managers.get(&node.id)
        && node.membership.role == model::NodeRole::Manager
        && cluster.seconds_since(since) >= UNREACHABLE_GRACE
    {
        let message = "the leader can't reach this manager, so its vote does not count";
        let condition = Condition::new(ConditionKind::ManagerUnreachable, message).since(since);
        found.push(condition.advise("check that no firewall blocks its port 2377"));
    }
    found.extend(left_by_drain(cluster, node));
    found
}

/// A drain moves only the volumes of services that run, so a board that looks empty may not be.
fn left_by_drain(cluster: &ClusterView, node: &Node) -> Option<Condition> {
    let (view, since) = (&cluster.view, *cluster.reports.drained.get(&node.id)?);
    let is_moving = view.operations().any(|one| match &one.spec {
        OperationSpec::Board(spec) => one.is_active() && spec.node == node.id,
        OperationSpec::Move(spec) => one.is_active() && spec.from == node.id,
        _ => false,
    });
    if is_moving || node.spec.labels.contains_key(UPDATING) || cluster.seconds_since(since) < DRAIN_GRACE {
        return None;
    }

    let is_here = |copy: &model::LocalCopy| copy.node == node.id && copy.contents == model::Contents::Files;
    let left = view
        .local_volumes()
        .filter(|volume| !volume.is_folder() && volume.primary().is_some_and(is_here));
    let left: Vec<String> = left.map(|volume| volume.name.clone()).collect();
    let name = &node.description.hostname;
    (!left.is_empty()).then(|| {
        let message = notice!["the board is drained, and still has the only copy of ", Notice::volumes(&left)];
        Condition::new(ConditionKind::DataOnDrainedBoard, message).since(since).advise(format!(
            "before you unplug it for good: bramble board retire {name}. To use it again: docker node update --availability active {name}"
        ))
    })
}

fn of_down_board(cluster: &ClusterView, node: &Node, since: Timestamp) -> Vec<Condition> {
    let mut condition = down(node).since(since);
    if node.spec.labels.contains_key(UPDATING) && cluster.seconds_since(since) < RESTART_LIMIT {
        condition = restarting().since(since);
    } else if let Some(title) = departure(cluster, node) {
        let advice = format!("the operation \"{title}\" is under way");
        condition = condition.passing().advise(advice);
    } else if let Some((new, advice)) =
        successor(&cluster.view, node).zip(successor_advice(&cluster.view, node))
    {
        condition = condition
            .advise(advice)
            .offer(RemedyAction::ReplaceBoard, new.id.as_str());
    }
    let clock = cluster.wrong_clocks.contains(&node.id).then(|| {
        let clock = Condition::new(ConditionKind::Clock, "its clock may be wrong").since(since);
        clock.advise("run \"docker info\" on that board for details")
    });
    let awaited = standby::awaited(&cluster.view, &cluster.reports).filter(|standby| standby.id == node.id);
    let awaited = awaited.map(|_| awaited_standby(node).since(since));
    std::iter::once(condition).chain(awaited).chain(clock).collect()
}

fn awaited_standby(node: &Node) -> Condition {
    let message = "the manager has not heard this standby since it started. If the standby has taken over, changes made now will be \
                   dropped. Replicated volumes with two copies stay closed";
    Condition::new(ConditionKind::StandbyAwaited, message).advise(format!(
        "switch the standby on. If it has not taken over, go on without it: docker node update --availability drain {}",
        node.description.hostname
    ))
}

/// The title of the operation that takes a board out of the cluster, once that expects the board to be down.
fn departure<'a>(cluster: &'a ClusterView, node: &Node) -> Option<&'a str> {
    let open = cluster
        .view
        .operations()
        .filter(|one| !one.status.state.has_ended());
    let mut own = open.filter(|one| match &one.spec {
        OperationSpec::Board(spec) if spec.node == node.id => {
            matches!(spec.action, BoardAction::Replace(_)) || one.status.phase == Phase::Removing
        }
        _ => false,
    });
    own.next().map(|one| one.title.as_str())
}

fn down(node: &Node) -> Condition {
    Condition::new(ConditionKind::BoardDown, "the board does not answer").advise(format!(
        "check its power and network cable. Meanwhile its services run on other boards where possible. If the board is gone for \
         good: bramble board replace {}",
        node.description.hostname
    ))
}

fn restarting() -> Condition {
    Condition::new(ConditionKind::BoardDown, "the board restarts")
        .passing()
        .advise("this takes a few minutes. If the board does not come back, check its console")
}
