//! The conditions that the page shows. Pure.

use crate::boards::Level;
use model::{BoardReport, Condition, ConditionKind, Node, NodeId, Severity, Subject, SubjectKind};
use std::collections::BTreeMap;

/// The colour of a condition.
pub(crate) fn level(condition: &Condition) -> Level {
    match condition.severity {
        Severity::Hint => Level::Quiet,
        Severity::Warning => Level::Warm,
        Severity::Critical => Level::Bad,
    }
}

/// The conditions of one board or service.
pub(crate) fn about<'a>(all: &'a [Condition], kind: SubjectKind, id: &str) -> Vec<&'a Condition> {
    let is_about = |condition: &&Condition| condition.subject.kind == kind && condition.subject.id == id;
    all.iter().filter(is_about).collect()
}

/// A placeholder for a list that could not be fetched, so that the page does not report the cluster as healthy.
pub(crate) fn unknown(why: &str) -> Condition {
    let message = format!("this board cannot list the conditions: {why}");
    Condition::new(ConditionKind::Incomplete, message).about(Subject::cluster())
}

/// Completes a list that lacks other boards' conditions, as while no leader answers, from those boards' own reports.
pub(crate) fn with_reports(
    mut all: Vec<Condition>,
    nodes: &[Node],
    reports: &BTreeMap<NodeId, BoardReport>,
) -> Vec<Condition> {
    if all
        .iter()
        .all(|condition| condition.kind != ConditionKind::Incomplete)
    {
        return all;
    }
    for node in nodes {
        let Some(reported) = reports.get(&node.id).and_then(|report| report.conditions.clone()) else {
            continue;
        };
        let subject = Subject::board(node);
        all.retain(|condition| condition.subject != subject);
        all.extend(reported.into_iter().map(|one| one.about(subject.clone())));
    }
    Condition::sort(&mut all);
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn reports_complete_only_an_incomplete_list() {
        let nodes: Vec<Node> = serde_json::from_value(json!([{ "ID": "n1" }])).unwrap();
        let reports = json!({ "n1": { "Conditions": [{ "Kind": "card-worn", "Message": "worn" }] } });
        let reports = serde_json::from_value(reports).unwrap();
        assert_eq!(with_reports(Vec::new(), &nodes, &reports), []);
        assert_eq!(
            with_reports(vec![unknown("?")], &nodes, &reports)[0].message,
            "worn"
        );
    }
}
