//! Every board reports on the UPS, and the owner is told once.

use crate::ClusterView;
use model::settings::UPS;
use model::{Condition, ConditionKind, Protocol, Subject, first_names};

/// True of the conditions that [`unite`] replaces.
pub(crate) fn is_about_ups(condition: &Condition) -> bool {
    matches!(
        condition.kind,
        ConditionKind::OnBattery | ConditionKind::UpsUnwatched
    )
}

/// Replaces the boards' conditions about the UPS by one of each kind for the cluster.
pub(crate) fn unite(cluster: &ClusterView, all: &mut Vec<Condition>) {
    let reported: Vec<Condition> = all.extract_if(.., |one| is_about_ups(one)).collect();
    if cluster.view.setting(UPS).is_none() {
        return;
    }
    let (outages, unwatched): (Vec<_>, Vec<_>) = reported
        .into_iter()
        .partition(|one| one.kind == ConditionKind::OnBattery);

    let since = outages.iter().filter_map(|one| one.since).min();
    let outage = outages.into_iter().max_by_key(|one| one.severity);
    let united = [
        outage.map(|outage| outage.since(since)),
        of_unwatched(cluster, &unwatched).or_else(|| of_older_boards(cluster)),
    ];
    all.extend(
        united
            .into_iter()
            .flatten()
            .map(|one| one.about(Subject::cluster())),
    );
}

/// A NAS may admit only some addresses, so the boards are named unless all have the problem.
fn of_unwatched(cluster: &ClusterView, reported: &[Condition]) -> Option<Condition> {
    let first = reported.first()?.clone();
    if reported.len() == cluster.view.nodes().count() {
        return Some(first);
    }
    let boards: Vec<String> = reported.iter().map(|one| one.subject.name.clone()).collect();
    let message = format!("on {}, {}", first_names(&boards), first.message);
    Some(first.saying(message))
}

fn of_older_boards(cluster: &ClusterView) -> Option<Condition> {
    let older = cluster.view.nodes().filter(|node| node.protocol() < Protocol::V5);
    let boards: Vec<String> = older.map(|node| node.description.hostname.clone()).collect();
    let message = format!(
        "the release on {} can't watch the UPS, so a low battery stops no app there",
        first_names(&boards)
    );
    (!boards.is_empty())
        .then(|| Condition::new(ConditionKind::UpsUnwatched, message).advise("run bramble update"))
}
