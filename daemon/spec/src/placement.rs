//! The boards that a task may be on: its constraints, and the devices that its service's labels ask for.

use crate::{Constraint, LabelOptions};
use model::{Labels, Node, Placement, TaskSpec};

/// The constraints of a task, soft ones too. One that can't be read was refused when the spec was written; should one
/// be there all the same, no board meets it.
pub fn constraints(placement: Option<&Placement>) -> Option<Vec<Constraint>> {
    let texts = placement
        .and_then(|placement| placement.constraints.as_deref())
        .unwrap_or_default();
    texts.iter().map(|text| Constraint::parse(text).ok()).collect()
}

/// True if the board meets the constraints of the spec and has the devices that the service's labels ask for.
pub fn fits(spec: &TaskSpec, labels: &Labels, node: &Node) -> bool {
    let constraints = constraints(spec.placement.as_ref());
    let holds = |constraint: &Constraint| constraint.is_soft() || constraint.holds(node);
    constraints.is_some_and(|constraints| constraints.iter().all(holds))
        && LabelOptions::checked(labels).met_by(&node.description)
}
