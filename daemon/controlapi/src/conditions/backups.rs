//! Conditions of backups. The leader notes the state of scheduled backups in labels of the secret with the repository's key.

use super::Inputs;
use model::{Condition, ConditionKind, Secret, Subject, Timestamp, first_names};
use std::collections::BTreeSet;
use syntax::Schedule;

const SECRET: &str = "bramble-backup";
/// The time by which a scheduled backup may begin late, in seconds.
const START_GRACE: i64 = 600;
/// The time after which a backup that has not ended was broken off, in seconds.
const DURATION_LIMIT: i64 = 24 * 3600;

pub(super) fn conditions(inputs: &Inputs<'_>) -> Option<Condition> {
    let found = match inputs.view.secrets().find(|secret| secret.spec.name == SECRET) {
        Some(secret) => of_schedule(inputs, secret),
        None => not_set_up(inputs),
    };
    Some(found?.about(Subject::backups()))
}

fn of_schedule(inputs: &Inputs<'_>, secret: &Secret) -> Option<Condition> {
    let label = |name: &str| {
        secret
            .spec
            .labels
            .as_ref()?
            .get(&format!("bramble.backup.{name}"))
    };
    let last: Option<Timestamp> = label("last").and_then(|last| last.parse().ok());
    if let Some(reason) = label("failed") {
        let failed = Condition::new(
            ConditionKind::BackupFailed,
            format!("the last scheduled backup failed: {reason}"),
        );
        return Some(
            failed
                .since(last)
                .advise("remove the cause, then run bramble backup"),
        );
    }
    let schedule = Schedule::parse(label("schedule")?).ok()?;
    let began = last.unwrap_or(secret.meta.updated_at);
    let (due, limit) = match label("unfinished") {
        Some(_) => (began, DURATION_LIMIT),
        None => (schedule.after(began)?, START_GRACE),
    };
    (inputs.seconds_since(due) > limit).then(|| {
        let overdue = Condition::new(ConditionKind::BackupOverdue, "the scheduled backup is overdue");
        overdue.since(due).advise("run bramble backup")
    })
}

fn not_set_up(inputs: &Inputs<'_>) -> Option<Condition> {
    let local = inputs
        .view
        .nodes()
        .flat_map(|node| node.description.volumes.iter().flatten());
    let replicated = inputs.view.volumes().map(|volume| &volume.spec.name);
    let names = Vec::from_iter(local.chain(replicated).cloned().collect::<BTreeSet<_>>());
    (!names.is_empty()).then(|| {
        Condition::new(
            ConditionKind::NoBackup,
            format!("these volumes have no backup: {}", first_names(&names)),
        )
        .advise("bramble backup init sets backups up")
    })
}
