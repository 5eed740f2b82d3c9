//! An owner's wishes for an app, the warning about its failed update, and the backups that must not be pruned. `plan` does the rest.

use management::{App, AppWish, OperationSpec};
use model::errdefs::Error;
use model::{AppSnapshot, Meta, ServiceId, Task, Timestamp};
use state::{Format, Transaction, View};

/// Changes the spec of an app that has services. A no-op if the spec has that wish.
///
/// # Errors
/// [`Error`] if the app has no services, is to start while it is half restored, or a manager could not read the object.
pub fn wish(view: &View, name: &str, wish: AppWish, now: Timestamp) -> Result<Transaction, Error> {
    let old = view.app(name);
    let unfinished = old.and_then(|app| app.unfinished_restore.as_ref());
    let is_restoring = unfinished.is_some_and(|restore| view.operations().any(|one| one.completes(restore)));
    let refusal = old.and_then(|app| app.start_refusal()).filter(|_| !is_restoring);
    // A project of `docker compose` has no services, but can be half restored.
    let ends_restore = wish == AppWish::StartMixed && refusal.is_some();
    if let Some(refusal) = refusal.filter(|_| wish == AppWish::Start) {
        return Err(Error::Conflict(refusal));
    }
    if !ends_restore
        && !view
            .services()
            .any(|service| service.standalone.is_none() && service.app() == name)
    {
        return Err(Error::NotFound(format!(
            "app {name} has no services: see bramble app ls"
        )));
    }
    let mut app = old.map_or_else(
        || App {
            name: name.to_owned(),
            meta: Meta::new(now),
            ..App::default()
        },
        |old| App::clone(old),
    );
    let before = app.spec;
    match wish {
        AppWish::Stop => app.spec.is_stopped = true,
        AppWish::StartMixed if ends_restore => (app.spec.is_stopped, app.unfinished_restore) = (false, None),
        AppWish::Start | AppWish::StartMixed => app.spec.is_stopped = false,
        AppWish::Unprotect => app.spec.is_protected = false,
    }
    if before.is_stopped && !app.spec.is_stopped {
        check_one_offs(view, name)?;
    }
    let mut transaction = Transaction::new();
    if app.spec != before || ends_restore {
        crate::releases::all_read(view, Format::Apps, "stopped apps")?;
        app.meta.updated_at = now;
        match old {
            Some(_) => transaction.update(app),
            None => transaction.create(app),
        };
    }
    Ok(transaction)
}

/// The reason why a standalone container must not start: it mounts the data of an app whose restore has met
/// a damaged backup.
pub fn container_refusal(view: &View, task: &Task) -> Option<String> {
    let is_mounted = |name: &String| {
        task.spec.mounts_volume(name)
            || spec::data_mounts(task).any(|mount| model::data_overlaps(name, &mount.name))
    };
    let is_cause = |app: &App| {
        app.damaged_restore()
            .is_some_and(|mark| mark.volumes.iter().any(is_mounted))
    };

    view.apps().find(|app| is_cause(app))?.start_refusal()
}

/// Refuses a start while a one-off container has the app's data for itself.
fn check_one_offs(view: &View, app: &str) -> Result<(), Error> {
    for container in view.services() {
        let source = model::one_off::exclusive_source(container).and_then(|name| view.service_named(name));
        if source.is_some_and(|source| source.app() == app) && !spec::data_places(&container.spec).is_empty()
        {
            return Err(Error::Conflict(format!(
                "a command of bramble app run writes to the data of {app}: wait for its end, or end it with docker rm --force {}",
                container.spec.name
            )));
        }
    }
    Ok(())
}

/// Forgets a service's failed update, and with it the offer to restore its data. A no-op without one.
///
/// # Errors
/// [`Error::NotFound`] if there is no such service.
pub fn dismiss(view: &View, id: &ServiceId, now: Timestamp) -> Result<Transaction, Error> {
    let old = view.service(id);
    let mut service = (**old.ok_or_else(|| Error::not_found(format!("service {id}")))?).clone();
    let mut transaction = Transaction::new();
    let failure = service
        .updates
        .as_mut()
        .and_then(|updates| updates.failure.take());
    if failure.is_some() {
        let app = view.app(service.app());
        if let Some(app) = app.filter(|app| app.offer.as_ref().is_some_and(|offer| offer.service == *id)) {
            transaction.update(App {
                offer: None,
                ..App::clone(app)
            });
        }
        service.meta.updated_at = now;
        transaction.update(service);
    }
    Ok(transaction)
}

/// The ids of the snapshots that must not be pruned: those of open or failed updates, of open or unfinished restores, those that are held,
/// and those with which the volumes' next backups are compared.
pub fn protected_snapshots(view: &View) -> Vec<String> {
    let failures = view
        .services()
        .filter_map(|one| one.updates.as_ref()?.failure.as_ref());
    let unfinished = view.apps().filter_map(|app| app.unfinished_restore.as_ref());
    let mut all: Vec<String> = failures.flat_map(|failure| ids(&failure.snapshots)).collect();
    let offers = view.apps().flat_map(|app| app.offers());
    all.extend(offers.flat_map(|offer| ids(&offer.failure.snapshots)));
    all.extend(unfinished.flat_map(|restore| ids(&restore.snapshots)));
    let anonymous = view.apps().flat_map(|app| &app.anonymous_backups);
    let last = anonymous.flat_map(|volume| [&volume.last_backup, &volume.second_backup]);
    all.extend(last.flatten().map(|backup| backup.snapshot.clone()));

    let first = view.place_status(model::BackupPlace::First);
    all.extend(first.held.0.iter().map(|held| held.backup.snapshot.clone()));
    for baseline in &first.baselines.0 {
        all.extend(baseline.backups().map(|one| one.snapshot.clone()));
    }
    for operation in view.operations().filter(|one| !one.status.state.has_ended()) {
        let status = &operation.status;
        all.extend(restored_by(&operation.spec));
        all.extend(status.app.iter().flat_map(|progress| ids(&progress.snapshots)));
        let lost = status.recovery.iter().flat_map(|recovery| &recovery.volumes);
        all.extend(lost.map(|volume| volume.backup.snapshot.clone()));
        let rehearsed = status.rehearsal.iter().flat_map(|progress| &progress.volumes);
        all.extend(rehearsed.map(|(_, backup)| backup.snapshot.clone()));
    }
    all.sort_unstable();
    all.dedup();
    all
}

fn ids(snapshots: &[AppSnapshot]) -> Vec<String> {
    snapshots.iter().map(|one| one.snapshot.clone()).collect()
}

fn restored_by(spec: &OperationSpec) -> Vec<String> {
    match spec {
        OperationSpec::Restore(spec) => vec![spec.snapshot.clone()],
        OperationSpec::RestoreLost(spec) => spec.all().map(|one| one.snapshot.clone()).collect(),
        OperationSpec::PutBack(spec) => vec![spec.snapshot.clone()],
        OperationSpec::RestoreApp(spec) => ids(&spec.snapshots),
        OperationSpec::RecoverApp(spec) => [spec.snapshots.clone(), ids(&spec.substitutes)].concat(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::{Operation, OperationState, Restore, RestoreApp};

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    #[test]
    fn a_half_restored_app_keeps_its_snapshots_and_starts_only_as_mixed() {
        let snapshot = AppSnapshot {
            volume: "db".to_owned(),
            node: "n1".into(),
            snapshot: "s1".to_owned(),
            time: NOW,
            ..AppSnapshot::default()
        };
        let app = App {
            name: "shop".to_owned(),
            unfinished_restore: Some(RestoreApp {
                snapshots: vec![snapshot],
                ..RestoreApp::default()
            }),
            ..App::default()
        };
        let view = View::default().apply(1, Transaction::new().create(app)).unwrap();
        assert_eq!(protected_snapshots(&view), ["s1"]);
        let refusal = wish(&view, "shop", AppWish::Start, NOW).unwrap_err();
        assert!(
            refusal.to_string().contains("bramble restore --app shop"),
            "{refusal}"
        );
        let started = wish(&view, "shop", AppWish::StartMixed, NOW).unwrap();
        let view = view.apply(2, &started).unwrap();
        assert!(view.app("shop").unwrap().unfinished_restore.is_none());
    }

    #[test]
    fn a_restore_protects_its_snapshot_until_it_ends() {
        for (state, count) in [(OperationState::Running, 1), (OperationState::Failed, 0)] {
            let spec = OperationSpec::Restore(Restore::default());
            let mut operation = Operation::new("o1".into(), spec, String::new(), NOW);
            operation.status.state = state;
            let view = View::default()
                .apply(1, Transaction::new().create(operation))
                .unwrap();
            assert_eq!(protected_snapshots(&view).len(), count);
        }
    }
}
