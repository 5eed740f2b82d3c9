//! Conditions of backups and proofs that are old.

use crate::ClusterView;
use management::{AnonymousBackup, App};
use model::{BackupPlace, Condition, ConditionKind, Notice, Subject, SubjectKind, Timestamp, notice};
use plan::BackupAge;
use state::View;

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let age = BackupAge::new(&cluster.view, cluster.now);
    // One warning is enough while both places are behind.
    let of_backups = BackupPlace::ALL
        .into_iter()
        .find_map(|place| of_place(&cluster.view, &age, place));
    let of_proofs = cluster.view.apps().filter_map(|app| of_proof(cluster, app));
    of_backups.into_iter().chain(of_proofs).collect()
}

/// False if no backup could renew the record: a service's anonymous volume ends with its task.
fn is_current(view: &View, app: &App, record: &AnonymousBackup, place: BackupPlace) -> bool {
    let newest = app.anonymous_backups_of(&record.mounted, place);
    let user = view.service_named(&record.mounted.member);
    newest.first().is_some_and(|one| one.name == record.name)
        && user.is_some_and(|user| view.tasks_of_service(&user.id).any(|task| task.is_wanted()))
}

/// The volumes that have a backup at a place, each with the time of its last backup.
fn last_backups(view: &View, place: BackupPlace) -> Vec<(String, Timestamp)> {
    let included = super::backup_scope::included(view);
    let local = view
        .local_volumes()
        .filter(|one| !one.is_saved_on_request() || included.contains(&one.name))
        .filter(|one| match view.share(&one.name) {
            Some(_) => included.contains(&one.name),
            None => one.primary().is_some_and(|copy| copy.has_data()),
        })
        .map(|one| (&one.name, [&one.last_backup, &one.second_backup]));
    let replicated = view
        .volumes()
        .map(|one| (&one.spec.name, [&one.last_backup, &one.second_backup]));
    let mut all: Vec<(String, Timestamp)> = local
        .chain(replicated)
        .filter_map(|(name, records)| Some((name.clone(), records[place as usize].as_ref()?.time)))
        .collect();
    for app in view.apps() {
        for record in app
            .anonymous_backups
            .iter()
            .filter(|one| is_current(view, app, one, place))
        {
            let title = format!("{} of {}", record.mounted.target, record.mounted.member);
            all.extend(record.at(place).map(|backup| (title, backup.time)));
        }
    }
    all
}

fn of_place(view: &View, age: &BackupAge, place: BackupPlace) -> Option<Condition> {
    view.backup_place(place)?;
    let mut old = last_backups(view, place);
    old.retain(|(_, time)| age.is_old(*time));
    old.sort();
    let oldest = old.iter().map(|(_, time)| *time).min()?;
    let names: Vec<String> = old.into_iter().map(|(name, _)| name).collect();
    let text = notice![
        format!("these volumes have no recent backup{}: ", place.suffix()),
        Notice::volumes(&names),
        format!(". The oldest was last saved on {}", oldest.strftime("%Y-%m-%d"))
    ];
    let advice = match age.has_schedule() {
        true => "run bramble backup, which says why a volume is not saved",
        false => "\"bramble backup\" saves them now, \"bramble backup --schedule 03:00\" every night",
    };
    Some(
        Condition::new(ConditionKind::BackupOld, text)
            .about(Subject::backups())
            .advise(advice),
    )
}

fn of_proof(cluster: &ClusterView, app: &App) -> Option<Condition> {
    let (name, rehearsals) = (&app.name, app.rehearsals.as_ref()?);
    let is_running = !app.spec.is_stopped && cluster.view.members_of(name).next().is_some();
    let proved_at = rehearsals
        .proved_at
        .filter(|_| is_running && rehearsals.is_proof_old(cluster.now))?;
    let text = format!(
        "no rehearsal has proved its backup since {}",
        proved_at.strftime("%Y-%m-%d")
    );
    let condition =
        Condition::new(ConditionKind::RehearsalOld, text).about(Subject::new(SubjectKind::App, name, ""));
    Some(condition.advise(format!("run bramble backup rehearse {name}")))
}
