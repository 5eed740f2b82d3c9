//! Constraints that bind a service to one board, such as `node.hostname == home-2`. They follow the service's data to another board.

use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::local_volumes;
use crate::orchestrator::update::bump_version;
use model::{Node, Placement, Service, ServiceId};

const HOSTNAME: &str = "node.hostname";
const ID: &str = "node.id";

/// The key of such a constraint, and the host name or id that it asks for.
fn parse(constraint: &str) -> Option<(&str, &str)> {
    let (key, value) = constraint.split_once("==")?;
    Some((key.trim(), value.trim())).filter(|(key, _)| [HOSTNAME, ID].contains(key))
}

fn constraints(service: &Service) -> impl Iterator<Item = &String> {
    let placement = service.spec.task_template.placement.iter();
    placement.flat_map(|placement| placement.constraints.iter().flatten())
}

fn all(service: &Service) -> impl Iterator<Item = (&str, &str)> {
    constraints(service).filter_map(|constraint| parse(constraint))
}

/// The host names and ids that a service's constraints ask for.
pub(crate) fn boards(service: &Service) -> impl Iterator<Item = &str> {
    all(service).map(|(_, board)| board)
}

/// A service's constraints for a board, as they are written.
pub(crate) fn pins(service: &Service) -> Vec<String> {
    constraints(service)
        .filter(|constraint| parse(constraint).is_some())
        .cloned()
        .collect()
}

/// The host name that a service's constraints ask for.
pub(crate) fn hostname(service: &Service) -> Option<&str> {
    all(service).find_map(|(key, board)| (key == HOSTNAME).then_some(board))
}

/// True if this is the node's host name, a former one, or its id.
pub(crate) fn names(board: &str, node: &Node) -> bool {
    node.is_called(board) || board.eq_ignore_ascii_case(node.id.as_str())
}

/// Rewrites the constraints that name an old board to name `to`. Without `to`, they are removed.
pub(crate) fn retarget(placement: &mut Option<Placement>, is_old: &dyn Fn(&str) -> bool, to: Option<&Node>) {
    let Some(constraints) = placement
        .as_mut()
        .and_then(|placement| placement.constraints.as_mut())
    else {
        return;
    };
    constraints.retain_mut(|constraint| {
        let Some((key, board)) = parse(constraint).filter(|(_, board)| is_old(board)) else {
            return true;
        };
        let Some(to) = to else { return false };
        let new = if key == ID {
            to.id.as_str()
        } else {
            &to.description.hostname
        };
        // The spacing stays, so that the app's next plan finds no difference from its file.
        let before = constraint.trim_end().strip_suffix(board).unwrap_or_default();
        *constraint = format!("{before}{new}");
        true
    });
}

/// The same for a service. Its previous spec changes too, or a rollback would move the volumes back.
pub(crate) fn retarget_service(
    draft: &mut Draft<'_>,
    id: &ServiceId,
    is_old: &dyn Fn(&str) -> bool,
    to: Option<&Node>,
) {
    edit_placement(draft, id, &|placement| retarget(placement, is_old, to));
}

/// Gives a service its constraints for a board back, unless a user has given it others.
pub(crate) fn pin_service(draft: &mut Draft<'_>, id: &ServiceId, pins: &[String]) {
    edit_placement(draft, id, &|placement| {
        let constraints = placement
            .get_or_insert_default()
            .constraints
            .get_or_insert_default();
        if constraints.iter().all(|constraint| parse(constraint).is_none()) {
            constraints.extend_from_slice(pins);
        }
    });
}

fn edit_placement(draft: &mut Draft<'_>, id: &ServiceId, change: &dyn Fn(&mut Option<Placement>)) {
    let edits = draft.edits();
    draft.edit_all_specs(id, &|service| {
        for spec in service.previous_spec.iter_mut().chain([&mut service.spec]) {
            change(&mut spec.task_template.placement);
        }
    });
    if draft.edits() != edits
        && draft
            .service(id)
            .is_some_and(|service| needs_new_task(draft, service))
    {
        draft.edit_service(id, bump_version);
    }
}

/// True if a task waits or runs by the old constraints, and neither its data nor a drain displaces it.
fn needs_new_task(draft: &Draft<'_>, service: &Service) -> bool {
    let mut active = draft
        .tasks_of(&service.id)
        .filter(|task| task.is_wanted() && !task.status.state.is_final());
    active.any(|task| {
        let node = task.node_id.as_ref().and_then(|node| draft.node(node));
        node.is_none_or(|node| {
            let is_displaced = draft.is_drained(&node.id) || local_volumes::is_misplaced(draft, task);
            !can_hold(draft, service, node) && !is_displaced
        })
    })
}
