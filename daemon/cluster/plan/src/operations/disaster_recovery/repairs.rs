//! Apps whose volumes have come back from a damaged backup. Such an app does not start. A repetition restores
//! all of its volumes again, as another backup is of another moment.

use super::chooser::Chooser;
use super::{fail, run_part};
use crate::apps::scope;
use crate::draft::Draft;
use crate::operations::{add_note, unfinished_restores};
use management::{LostVolume, Operation, OperationSpec, Recovery, RestoreApp};
use model::{BackupPlace, ServiceId, first_names};

/// If a volume has come back damaged, holds the volumes that this restore brings back for the same apps.
pub(super) fn hold_moment(draft: &mut Draft<'_>, recovery: &Recovery, volume: &LostVolume) {
    let all = recovery.restored.iter().chain(&recovery.volumes);
    let moment = Vec::from_iter(all.filter(|one| !one.is_twin).map(LostVolume::as_snapshot));
    unfinished_restores::add_siblings(draft, &volume.name, &moment);
}

/// Adds a restore for each app that waits because of damage.
pub(super) fn add(draft: &Draft<'_>, chooser: &Chooser<'_>, place: BackupPlace, recovery: &mut Recovery) {
    for app in draft.apps() {
        let Some(mark) = app.damaged_restore() else {
            continue;
        };
        if draft.service(&mark.service).is_none() {
            continue;
        }

        let mut chosen = Recovery::default();
        for name in &mark.volumes {
            if let Some(volume) = draft.volume_named(name) {
                chooser.add_replicated(&mut chosen, volume);
            } else if let Some(volume) = draft.local_volume(name)
                && let Some(copy) = volume.home()
            {
                chooser.add_copy(&mut chosen, volume, copy);
            }
        }
        if chosen.volumes.len() < mark.volumes.len() {
            let name = &app.name;
            recovery
                .missing
                .push(format!("app {name}, as these backups lack some of its volumes"));
            continue;
        }

        recovery.missing.append(&mut chosen.missing);
        recovery.repairs.push(RestoreApp {
            service: mark.service.clone(),
            volumes: mark.volumes.clone(),
            snapshots: chosen.volumes.iter().map(LostVolume::as_snapshot).collect(),
            passed_over: chosen
                .volumes
                .into_iter()
                .flat_map(|one| one.passed_over)
                .collect(),
            place,
            ..RestoreApp::default()
        });
    }
}

/// Follows the first repair, and begins the next. False once none is left.
pub(super) fn run(draft: &mut Draft<'_>, operation: &mut Operation, recovery: &mut Recovery) -> bool {
    while let Some(repair) = recovery.repairs.first().cloned() {
        let names = first_names(&repair.volumes);

        // The owner may have started the app as it is meanwhile, and its new data must stay.
        let is_due = draft
            .service(&repair.service)
            .is_some_and(|member| draft.app(member.app()).damaged_restore().is_some());
        if is_due || operation.current_part().is_some() {
            match run_part(draft, operation, |_| OperationSpec::RestoreApp(repair)) {
                None => return true,
                Some(Ok(())) => add_note(&mut operation.status, format!("restored again: {names}")),
                Some(Err(error)) => fail(recovery, format!("the lost files of {names}: {error}")),
            }
        }
        recovery.repairs.remove(0);
    }
    false
}

/// True if a container mounts a volume whose app waits because of damage.
pub(super) fn holds(draft: &Draft<'_>, container: &ServiceId) -> bool {
    let marks = draft.apps().filter_map(|app| app.damaged_restore());
    let mut volumes = marks.flat_map(|mark| &mark.volumes);
    draft
        .service(container)
        .is_some_and(|container| volumes.any(|name| scope::mounts(draft, container, name)))
}

/// Lists the apps that wait because of damage, with the ways out.
pub(super) fn note_waiting_apps(draft: &Draft<'_>, recovery: &mut Recovery) {
    let waiting = draft.apps().filter(|app| app.damaged_restore().is_some());
    for app in waiting {
        let (name, advice) = (&app.name, app.restore_advice());
        recovery.missing.push(format!(
            "app {name}, which does not start without its files: {advice}"
        ));
    }
}
