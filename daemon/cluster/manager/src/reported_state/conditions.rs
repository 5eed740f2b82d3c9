//! The conditions that boards report of themselves.

use super::{ReportedState, clocks, shortened};
use model::{Condition, Mention, NodeId};
use plan::Power;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most conditions that are kept of one board.
const MAX_CONDITIONS: usize = 32;

impl ReportedState {
    /// Takes the list in a node's heartbeat. A list that can't be read counts as empty: ending the session would lose the node's tasks.
    pub fn take_conditions(&self, node: &NodeId, encoded: &[u8]) {
        let mut conditions: Vec<Condition> = serde_json::from_slice(encoded).unwrap_or_default();
        conditions.truncate(MAX_CONDITIONS);
        self.note_power(node, Power::of(&conditions));

        let now = self.clock.now();
        let mut inner = self.inner.lock();
        if conditions.is_empty() {
            inner.conditions.remove(node);
            return;
        }
        let ahead = inner.ahead.get(node).copied().unwrap_or_default();
        let bounded = conditions.into_iter().map(|condition| Condition {
            subject: model::Subject::default(),
            since: condition
                .since
                .map(|since| clocks::by_our_clock(since, ahead, now)),
            message: shortened(condition.message),
            mentions: Mention::bounded(condition.mentions),
            advice: shortened(condition.advice),
            remedy: condition.remedy.map(|remedy| model::Remedy {
                target: shortened(remedy.target),
                ..remedy
            }),
            ..condition
        });
        inner.conditions.insert(node.clone(), bounded.collect());
    }

    /// An outage is the only condition that plans depend on.
    fn note_power(&self, node: &NodeId, power: Power) {
        let mut inner = self.inner.lock();
        if inner.reports.outages.get(node).copied().unwrap_or_default() == power {
            return;
        }
        let outages = &mut Arc::make_mut(&mut inner.reports).outages;
        match power {
            Power::Mains => outages.remove(node),
            _ => outages.insert(node.clone(), power),
        };
        drop(inner);
        self.touch();
    }

    /// The conditions of all boards that report any.
    pub fn conditions(&self) -> BTreeMap<NodeId, Vec<Condition>> {
        self.inner.lock().conditions.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::super::MAX_TEXT;
    use super::*;
    use model::ConditionKind;
    use pki::Clock;

    #[test]
    fn conditions_are_bounded_replaced_and_never_wake_the_plan() {
        let (reported, node) = (ReportedState::new(Clock::system()), NodeId::from("n1"));
        let changes = reported.changes();
        let many = vec![Condition::new(ConditionKind::Settings, "x".repeat(2 * MAX_TEXT)); 100];
        for next in [&b""[..], b"{ not json"] {
            reported.take_conditions(&node, &rpc::encode(&many));
            let kept = &reported.conditions()[&node];
            assert_eq!(kept.len(), MAX_CONDITIONS);
            assert_eq!(kept[0].message.chars().count(), MAX_TEXT + 2);
            reported.take_conditions(&node, next);
            assert!(reported.conditions().is_empty());
        }
        assert!(!changes.has_changed().unwrap());
    }
}
