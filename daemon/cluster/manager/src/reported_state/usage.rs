//! Reports on the memory, processor time and disk space that boards use.

use super::ReportedState;
use model::NodeId;
use model::usage::BoardUsage;
use state::View;
use std::sync::Arc;

impl ReportedState {
    /// Takes a board's measurements; none forgets the last ones.
    pub fn take_usage(&self, view: &View, node: &NodeId, usage: Option<BoardUsage>) {
        let mut inner = self.inner.lock();
        let reports = &mut Arc::make_mut(&mut inner.reports).usage;
        let before = reports.board(node).map(memory_only);
        match usage {
            Some(usage) => reports.take(view, node, usage),
            None => reports.forget(node),
        }
        let is_news = before != reports.board(node).map(memory_only);
        drop(inner);
        if is_news {
            self.touch();
        }
    }
}

/// Processor time and disk space only rank boards for tasks that are placed anyway, so their changes are no reason to plan.
fn memory_only(usage: &BoardUsage) -> BoardUsage {
    let mut usage = BoardUsage {
        memory_total: usage.memory_total,
        memory_overhead: usage.memory_overhead,
        memory_reserve: usage.memory_reserve,
        tasks: usage.tasks.clone(),
        ..BoardUsage::default()
    };
    usage.tasks.values_mut().for_each(|task| task.millicores = 0);
    usage
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_of_memory_starts_a_plan() {
        let (reported, node) = (ReportedState::new(pki::Clock::system()), NodeId::from("n1"));
        let mut changes = reported.changes();
        let mut is_news = |memory_overhead: u64, millicores: u64| {
            let usage = BoardUsage {
                memory_total: 1 << 30,
                memory_overhead,
                millicores,
                ..BoardUsage::default()
            };
            changes.mark_unchanged();
            reported.take_usage(&View::default(), &node, Some(usage.clone()));
            assert_eq!(reported.reports().usage.board(&node), Some(&usage));
            changes.has_changed().unwrap()
        };
        assert!(is_news(100 << 20, 10));
        assert!(!is_news(100 << 20, 900));
        assert!(is_news(200 << 20, 900));
    }
}
