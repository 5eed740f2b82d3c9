//! Conditions of backups. The leader records the state of scheduled backups in the labels of the backup secret.

use crate::ClusterView;
use model::{
    Condition, ConditionKind, Contents, LocalVolume, Node, Secret, Subject, Timestamp, backup_secret,
    first_names, is_being_filled,
};
use spec::Schedule;
use std::sync::Arc;

/// The time by which a scheduled backup may begin late, in seconds.
const START_GRACE: i64 = 600;
/// A backup that has not finished after this many seconds counts as interrupted.
const DURATION_LIMIT: i64 = 24 * 3600;

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let secret = cluster
        .view
        .secrets()
        .find(|secret| secret.spec.name == backup_secret::NAME);
    let left_out = secret.map(|_| left_out(cluster)).unwrap_or_default();
    let found = [
        secret.and_then(|secret| of_schedule(cluster, secret)),
        secret.and_then(|secret| of_damage(secret)),
        of_unsaved_volumes(cluster, secret.is_some(), &left_out),
    ];
    found
        .into_iter()
        .flatten()
        .chain(
            left_out
                .into_iter()
                .map(|(node, names)| of_untrusted_worker(&node, &names)),
        )
        .map(|condition| condition.about(Subject::backups()))
}

/// The workers that are not trusted and have volumes to save, with those volumes.
fn left_out(cluster: &ClusterView) -> Vec<(Arc<Node>, Vec<String>)> {
    let (view, stored) = (&cluster.view, cluster.view.cluster().map(|cluster| &**cluster));
    let untrusted = view.nodes().filter(|node| !node.is_trusted_by(stored));
    let local = plan::with_unstored::<LocalVolume>(view, &cluster.reports.unstored);
    let all = untrusted.map(|node| {
        (
            node.clone(),
            plan::volumes_saved_by(&node.id, local.values(), view.volumes()),
        )
    });
    all.filter(|(_, names)| !names.is_empty()).collect()
}

fn of_untrusted_worker(node: &Node, volumes: &[String]) -> Condition {
    let text = format!(
        "these volumes of {} are not saved, as the cluster does not trust that worker: {}",
        node.description.hostname,
        first_names(volumes)
    );
    Condition::new(ConditionKind::BackupLeftOut, text).advise(node.trust_advice())
}

fn of_damage(secret: &Secret) -> Option<Condition> {
    let damage = secret.spec.labels.as_ref()?.get(backup_secret::DAMAGED)?;
    let condition = Condition::new(
        ConditionKind::BackupDamaged,
        format!("the last check found damage: {damage}"),
    );
    Some(
        condition
            .advise("run bramble backup, then bramble backup check; replace the disk if the damage recurs"),
    )
}

fn of_schedule(cluster: &ClusterView, secret: &Secret) -> Option<Condition> {
    let label = |name: &str| secret.spec.labels.as_ref()?.get(name);
    let last: Option<Timestamp> = label(backup_secret::LAST).and_then(|last| last.parse().ok());
    if let Some(reason) = label(backup_secret::FAILED) {
        let failed = Condition::new(
            ConditionKind::BackupFailed,
            format!("the last scheduled backup failed: {reason}"),
        );
        return Some(
            failed
                .since(last)
                .advise("fix the cause, then run bramble backup"),
        );
    }
    let schedule = Schedule::parse(label(backup_secret::SCHEDULE)?).ok()?;
    let began = last.unwrap_or(secret.meta.updated_at);
    let (due, limit) = match label(backup_secret::UNFINISHED) {
        Some(_) => (began, DURATION_LIMIT),
        None => (schedule.after(began)?, START_GRACE),
    };
    (cluster.seconds_since(due) > limit).then(|| {
        let overdue = Condition::new(ConditionKind::BackupOverdue, "the scheduled backup is overdue");
        overdue.since(due).advise("run bramble backup")
    })
}

fn of_unsaved_volumes(
    cluster: &ClusterView,
    is_set_up: bool,
    left_out: &[(Arc<Node>, Vec<String>)],
) -> Option<Condition> {
    let local = plan::with_unstored::<LocalVolume>(&cluster.view, &cluster.reports.unstored);
    let has_files = |volume: &LocalVolume| {
        !volume.is_folder()
            && volume
                .primary()
                .is_some_and(|copy| copy.contents == Contents::Files)
    };
    let local = local
        .values()
        .filter(|volume| has_files(volume) && volume.last_backup.is_none());
    let replicated = cluster
        .view
        .volumes()
        .filter(|volume| volume.last_backup.is_none() && !is_being_filled(&volume.spec.name));
    let names = local
        .map(|volume| &volume.name)
        .chain(replicated.map(|volume| &volume.spec.name));
    let mut names: Vec<String> = names.cloned().collect();
    names.retain(|name| left_out.iter().all(|(_, names)| !names.contains(name)));
    names.sort();
    let (text, advice) = match is_set_up {
        false => (
            "these volumes have no backup",
            "set up backups with bramble backup init",
        ),
        // Earlier releases did not record their backups.
        true => (
            "no complete backup is recorded for these volumes",
            "run bramble backup",
        ),
    };
    (!names.is_empty()).then(|| {
        Condition::new(
            ConditionKind::NoBackup,
            format!("{text}: {}", first_names(&names)),
        )
        .advise(advice)
    })
}
