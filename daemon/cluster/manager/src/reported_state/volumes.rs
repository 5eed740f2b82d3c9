//! Reports on copies of replicated volumes.

use super::{ReportedState, shortened};
use model::NodeId;
use plan::NodeVolumes;
use std::sync::Arc;

impl ReportedState {
    /// Takes a node's reports on all its copies. Only what plans look at is news: how far a copy has come is for people.
    pub fn take_volumes(&self, node: &NodeId, mut node_volumes: NodeVolumes) {
        for report in node_volumes.copies.values_mut() {
            report.error = report.error.take().map(shortened);
        }
        let mut inner = self.inner.lock();
        let volumes = &mut Arc::make_mut(&mut inner.reports).volumes;
        let before = volumes.insert(node.clone(), node_volumes.clone());
        drop(inner);
        if before.map(without_progress) != Some(without_progress(node_volumes)) {
            self.touch();
        }
    }

    /// Notes that a node begins a session. Its board may have restarted, which its last reports don't say and its next ones will.
    pub fn assume_restart(&self, node: &NodeId) {
        let mut inner = self.inner.lock();
        let reported = Arc::make_mut(&mut inner.reports).volumes.get_mut(node);
        for report in reported
            .into_iter()
            .flat_map(|reported| reported.copies.values_mut())
        {
            report.restarted = true;
        }
    }
}

/// The reports without what changes all the time.
fn without_progress(mut node_volumes: NodeVolumes) -> NodeVolumes {
    for report in node_volumes.copies.values_mut() {
        (report.percent, report.used, report.full) = (None, None, false);
    }
    node_volumes
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeReport;
    use pki::Clock;

    #[test]
    fn the_plan_looks_again_when_a_copy_is_in_step_but_not_for_each_percent() {
        let reported = ReportedState::new(Clock::system());
        let mut changes = reported.changes();
        let mut news = |percent, peer_in_step| {
            changes.mark_unchanged();
            let report = VolumeReport {
                id: "v".into(),
                percent,
                peer_in_step,
                ..VolumeReport::default()
            };
            let node_volumes = NodeVolumes {
                room: 7,
                copies: [("v".into(), report.clone())].into(),
            };
            reported.take_volumes(&"n1".into(), node_volumes);
            assert!(
                reported.reports().volumes[&NodeId::from("n1")]
                    .copies
                    .values()
                    .eq([&report])
            );
            changes.has_changed().unwrap()
        };
        assert!(news(Some(10), false));
        assert!(!news(Some(20), false));
        assert!(news(None, true));
        assert!(!news(None, true));
    }
}
