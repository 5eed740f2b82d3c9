//! The conditions of shares: one for each server, however many shares, boards and apps depend on it.

use super::{faults, users};
use crate::ClusterView;
use model::errdefs::Reason;
use model::{
    Condition, ConditionKind, Contents, ShareFault, ShareFaultKind, Subject, SubjectKind, first_names,
};
use std::collections::{BTreeMap, BTreeSet};

/// The shares that have one cause for being unavailable.
struct Outage {
    fault: ShareFault,
    shares: Vec<String>,
    boards: BTreeSet<String>,
}

pub(crate) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let mut outages: BTreeMap<(Option<String>, &str), Outage> = BTreeMap::new();
    for share in cluster.view.shares() {
        let faults = faults(cluster, &share.name);
        let Some(fault) = faults.values().min_by_key(|fault| fault.kind).cloned() else {
            continue;
        };
        let cause = match share
            .source
            .server()
            .filter(|_| fault.kind == ShareFaultKind::Away)
        {
            Some(server) => (Some(server), ""),
            None => (None, share.name.as_str()),
        };
        let outage = outages.entry(cause).or_insert_with(|| Outage {
            fault,
            shares: Vec::new(),
            boards: BTreeSet::new(),
        });
        outage.shares.push(share.name.clone());
        outage.boards.extend(faults.into_keys());
    }

    let unavailable = outages.into_values().map(|outage| unavailable(cluster, outage));
    unavailable.chain(conflicts(cluster)).collect()
}

fn unavailable(cluster: &ClusterView, outage: Outage) -> Condition {
    let apps: BTreeSet<String> = outage
        .shares
        .iter()
        .flat_map(|name| users(&cluster.view, name))
        .collect();
    let (apps, boards) = (Vec::from_iter(apps), Vec::from_iter(outage.boards));
    let (noun, first) = (
        if outage.shares.len() > 1 {
            "shares"
        } else {
            "share"
        },
        &outage.shares[0],
    );

    let mut message = format!(
        "{}. {} can't use the {noun} {}",
        outage.fault.text,
        first_names(&boards),
        first_names(&outage.shares)
    );
    if !apps.is_empty() {
        message += &format!(", which holds up {}", first_names(&apps));
    }
    let advice = match outage.fault.kind {
        ShareFaultKind::Away => {
            "switch the server on, and check its cable: the apps continue by themselves".to_owned()
        }
        _ => format!(
            "correct the share (bramble share set {first}), or the server and then run bramble share check {first}"
        ),
    };
    Condition::new(ConditionKind::ShareUnavailable, message)
        .about(Subject::volume(first))
        .advise(advice)
}

/// Names that mean a server's files on one board, and other files on another.
fn conflicts(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    cluster.view.local_volumes().filter_map(|volume| {
        let name = &volume.name;
        let reported = volume
            .copies
            .iter()
            .filter(|copy| copy.contents == Contents::Remote)
            .filter_map(|copy| {
                let (source, _) = cluster.reports.inventories.get(&copy.node)?.unshared.get(name)?;
                Some((source.address(), &copy.board))
            });
        let reported: BTreeMap<String, &String> = reported.collect();
        let address = cluster
            .view
            .share(name)
            .map(|share| share.source.address())
            .or_else(|| reported.keys().next().cloned())?;

        let twin = volume.primary().map(|copy| (&copy.board, "has files of its own"));
        let (board, how) =
            twin.or_else(|| Some((*reported.values().nth(1)?, "has another server's files")))?;
        let message = format!("volume {name} is the share {address}, but {board} {how} under that name");
        let advice = format!(
            "copy what you need of those files, stop their programs, then run docker volume rm {board}/{name}"
        );
        Some(
            Condition::new(ConditionKind::ShareConflict, message)
                .about(Subject::volume(name))
                .advise(advice),
        )
    })
}

/// True of a service's condition that only repeats that its share is unavailable.
pub(crate) fn explains(cluster: &ClusterView, condition: &Condition) -> bool {
    let is_of_tasks =
        condition.kind == ConditionKind::TasksFailing && condition.subject.kind == SubjectKind::Service;
    is_of_tasks && {
        let service = condition.subject.id.as_str().into();
        let mut tasks = cluster
            .view
            .tasks_of_service(&service)
            .filter(|task| task.is_wanted());
        tasks.any(|task| {
            let has_fault = task.spec.volumes().any(|name| !faults(cluster, name).is_empty());
            has_fault && cluster.task(task).status.reason == Some(Reason::WaitsForShare)
        })
    }
}
