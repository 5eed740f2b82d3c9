//! Better nodes for running tasks: those that they would be placed on today.

use super::filter::{permanent_rejection, rejection};
use super::node_info::NodeSet;
use super::rank::Ranking;
use super::requirements::Requirements;
use crate::constraint_enforcer::with_current_placement;
use crate::draft::Draft;
use model::{NodeId, Task};
use spec::LabelOptions;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Looks for better boards.
pub(crate) struct Rebalancer {
    node_set: NodeSet,
}

impl Rebalancer {
    pub(crate) fn collect(draft: &Draft<'_>) -> Self {
        Self {
            node_set: NodeSet::collect(draft),
        }
    }

    /// The boards that could run the task, and meet its preferences and spread its service as well as its own board, which is among them.
    pub(crate) fn equal_nodes(&mut self, draft: &Draft<'_>, task: &Task) -> Vec<NodeId> {
        let Some(here) = task.node_id.as_ref().and_then(|id| self.node_set.position(id)) else {
            return Vec::new();
        };
        let task = &with_current_placement(draft, task);
        let (requirements, label_options) = (
            Requirements::to_move(draft, task),
            draft.label_options(&task.service_id),
        );
        Arc::make_mut(&mut self.node_set.list[here]).take_out(task);
        let ranking = Ranking::over(&self.node_set, task, &requirements, &label_options);
        let list = &self.node_set.list;
        let passes = |at: usize| {
            rejection(
                &list[at],
                &requirements,
                permanent_rejection(&list[at], &requirements),
            )
            .is_none()
        };
        let equal = (0..list.len())
            .filter(|&at| at == here || passes(at) && !ranking.is_failing(at))
            .filter(|&at| ranking.fit(at, None) <= ranking.fit(here, None))
            .map(|at| list[at].node.id.clone())
            .collect();
        Arc::make_mut(&mut self.node_set.list[here]).put_back(task);
        equal
    }

    /// A board that is better for the task than its own by more than the task itself makes up: it meets more of what is
    /// preferred, or has at least two tasks of the service less. Of `open` boards only.
    pub(crate) fn better_node(
        &mut self,
        draft: &Draft<'_>,
        task: &Task,
        label_options: &LabelOptions,
        open: &BTreeSet<NodeId>,
    ) -> Option<NodeId> {
        let here = self.node_set.position(task.node_id.as_ref()?)?;
        let requirements = Requirements::to_move(draft, task);
        Arc::make_mut(&mut self.node_set.list[here]).take_out(task);
        let ranking = Ranking::over(&self.node_set, task, &requirements, label_options);
        let list = &self.node_set.list;
        let home = (label_options.volume_affinity == Some(true)).then_some(here);
        let fit = |at: usize| ranking.fit(at, home);
        let best = (0..list.len())
            .filter(|&at| at != here && open.contains(&list[at].node.id) && !ranking.is_failing(at))
            .filter(|&at| {
                rejection(
                    &list[at],
                    &requirements,
                    permanent_rejection(&list[at], &requirements),
                )
                .is_none()
            })
            .min_by_key(|&at| ranking.rank(at, home, || 0))
            .filter(|&at| fit(at) < fit(here))
            .map(|at| list[at].node.id.clone());
        Arc::make_mut(&mut self.node_set.list[here]).put_back(task);
        best
    }
}
