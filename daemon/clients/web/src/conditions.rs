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

/// Completes the list while releases are mixed. If the board or the leader runs an earlier release, the list has only the board's worst
/// condition; the board's own report has all of them.
pub(crate) fn with_reports(
    mut all: Vec<Condition>,
    nodes: &[Node],
    reports: &BTreeMap<NodeId, BoardReport>,
) -> Vec<Condition> {
    let is_incomplete = all
        .iter()
        .any(|condition| condition.kind == ConditionKind::Incomplete);
    for (node, report) in nodes
        .iter()
        .filter_map(|node| Some((node, reports.get(&node.id)?)))
    {
        let subject = Subject::board(node);
        let reported = match &report.conditions {
            Some(_) if !is_incomplete => continue,
            Some(conditions) => conditions.clone(),
            None => {
                // The listed condition has a kind and a time, so the report's plain sentences only replace it if they say more.
                if report.problems.len() <= about(&all, SubjectKind::Board, &subject.id).len() {
                    continue;
                }
                let problems = report.problems.iter();
                problems
                    .map(|problem| Condition::new(ConditionKind::Other, problem))
                    .collect()
            }
        };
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
    fn problems_of_an_earlier_release_are_listed_once() {
        let nodes: Vec<Node> = serde_json::from_value(json!([{ "ID": "old" }, { "ID": "new" }])).unwrap();
        let reports = serde_json::from_value(json!({
            "old": { "Problems": ["hot", "line 3"] },
            "new": { "Problems": ["worn"], "Conditions": [{ "Kind": "card-worn", "Message": "worn" }] },
        }))
        .unwrap();
        let messages = |all| -> Vec<String> {
            let all = with_reports(all, &nodes, &reports).into_iter();
            all.map(|condition| condition.message).collect()
        };
        let hot = Condition::new(ConditionKind::Hot, "hot; no new tasks").about(Subject::board(&nodes[0]));
        assert_eq!(messages(vec![hot]), ["hot", "line 3"]);
        assert_eq!(messages(vec![unknown("?")])[..3], ["worn", "hot", "line 3"]);
    }
}
