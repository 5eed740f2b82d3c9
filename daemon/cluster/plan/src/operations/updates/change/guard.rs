//! The request's side of a guarded change: the operation that is committed with the new specs.
//!
//! | a further change of the app | with a new image | without |
//! |---|---|---|
//! | during the hold | joins | joins |
//! | before the new tasks run | joins if its data is saved, else as below | joins |
//! | later in the watch | a second operation, which ends the first at its release | ends the watch, unless it only scales or labels |

use super::differences::{Difference, differences, is_update_of, version_in, writes_service_of};
use super::protection::obstacle;
use super::release::show_progress;
use super::{members, services_in};
use crate::Reports;
use crate::apps::health;
use crate::draft::Draft;
use crate::operations::updates::{data, image_volumes, record, update};
use management::{
    AppChange, ChangeEnding, ChangedService, Operation, OperationSpec, OperationState, Phase, UpdateApp,
};
use model::errdefs::Error;
use model::{Notice, OperationId, Service, ServiceSpec, Timestamp, notice};
use rand::Rng;
use spec::{CONFINED, is_confined, touches_tasks};
use state::{Change, Object, Transaction, View};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The services, versions and pulls of an update beyond which no further change joins.
const MAX_ENTRIES: usize = 1000;

/// The options of [`guard_change`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GuardOptions {
    /// The number of the version that a deployment stores.
    pub version: Option<u32>,
    /// True if the update skips its backup.
    pub skips_backup: bool,
}

/// Makes a transaction's changes of an app's services run as an update. Does nothing if there is a [`super::Protection::obstacle`].
///
/// # Errors
/// If the transaction does not fit the view, or the update takes no further change.
pub fn guard_change(
    before: &View,
    reports: &Reports,
    transaction: &mut Transaction,
    app: &str,
    options: GuardOptions,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(), Error> {
    let mut draft = Draft::new(before, reports, now, rng);
    if obstacle(&draft, app).is_some() {
        return Ok(());
    }
    let after = before.apply(before.index(), transaction)?;
    let (had, has) = (services_in(before, app), services_in(&after, app));
    let differences = differences(before, &after, app);
    let mut change = AppChange {
        app: app.to_owned(),
        is_held: true,
        earlier_images: draft.app(app).images,
        ..AppChange::default()
    };
    if let Some((mut operation, mut open)) = open_change(&draft, app).or_else(|| watched_update(&draft, app))
    {
        let snapshots = &update::progress(&mut operation).snapshots;
        let volumes = data::names(&data::of_change(&draft, &had, &has).copies);
        let is_saved = |name: &String| snapshots.iter().any(|one| one.volume == *name);
        let needs_no_backup = options.skips_backup || volumes.iter().all(is_saved);
        let is_unproven = is_unproven(&draft, &open);
        if is_unproven {
            note_return(&mut open, &had, &has);
        }
        if open.is_held || open.ending.is_some() || is_unproven && needs_no_backup {
            join(&mut operation, &mut open, &differences, options.version, now)?;
            if let OperationSpec::UpdateApp(spec) = &mut operation.spec {
                spec.skips_backup = options.skips_backup;
            }
            announce_hold(transaction, &operation.id, &open, now);
            store(transaction, before, operation, open);
            return Ok(());
        }
        change.extends_earlier = is_unproven;
        // The first operation may still go back, and must then leave the newest specs alone.
        for member in &open.services {
            let current = before.service(&member.id).map(AsRef::as_ref);
            change.include(&member.id, current).is_removed = current.is_none();
        }
        store(transaction, before, operation, open);
    }
    let has_new_image = |new: &&Service| had.iter().all(|old| old.spec.image() != new.spec.image());
    let Some(first) = differences
        .iter()
        .filter_map(|one| one.new)
        .max_by_key(has_new_image)
    else {
        return Ok(());
    };
    let spec = OperationSpec::UpdateApp(UpdateApp {
        service: first.id.clone(),
        digest: record::name_of(first.spec.image()).to_owned(),
        is_of_whole_app: true,
        skips_backup: options.skips_backup,
    });
    let title = notice!["update ", Notice::app(app)];
    let mut operation = Operation::new(draft.new_operation_id(), spec, title, now);
    join(&mut operation, &mut change, &differences, options.version, now)?;
    announce_hold(transaction, &operation.id, &change, now);
    store(transaction, before, operation, change);
    Ok(())
}

/// Tells the guarded changes that are under way of a transaction's further changes of their apps. Otherwise an added service could start
/// the held image, and the way back would lead to a mixture of two versions. Call it after [`guard_change`].
///
/// # Errors
/// If the transaction does not fit the view, or the update takes no further change.
pub fn join_updates(
    before: &View,
    reports: &Reports,
    transaction: &mut Transaction,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(), Error> {
    let changes = before.operations().filter_map(|operation| operation.change());
    let mut apps: BTreeSet<&str> = changes.map(|change| change.app.as_str()).collect();
    apps.retain(|app| {
        let mut all = transaction.changes.iter();
        all.clone()
            .any(|change| writes_service_of(change, app) || version_in(change, app).is_some())
            && !all.any(|change| is_update_of(change, app))
    });
    if apps.is_empty() {
        return Ok(());
    }
    let draft = Draft::new(before, reports, now, rng);
    let after = before.apply(before.index(), transaction)?;
    for app in apps {
        let Some((mut operation, mut open)) = open_change(&draft, app) else {
            continue;
        };
        let version = transaction
            .changes
            .iter()
            .find_map(|change| version_in(change, app));
        let mut differences = differences(before, &after, app);
        if version.is_none() {
            differences.iter().for_each(|one| carry_over(&mut open, one));
            differences.retain(Difference::replaces_tasks);
        }
        if is_unproven(&draft, &open) {
            note_return(&mut open, &services_in(before, app), &services_in(&after, app));
            join(&mut operation, &mut open, &differences, version, now)?;
            announce_hold(transaction, &operation.id, &open, now);
        } else if version.is_some() || differences.iter().any(|one| open.member(one.id).is_some()) {
            open.ending = Some(ChangeEnding::Accepted);
        }
        store(transaction, before, operation, open);
    }
    Ok(())
}

/// The app's change that can still go back. If the app has two, this is the held one, which is the later.
fn open_change(draft: &Draft<'_>, app: &str) -> Option<(Operation, AppChange)> {
    let (operation, change) = super::open_changes(draft, app).max_by_key(|(_, change)| change.is_held)?;
    Some((operation.clone(), change.clone()))
}

/// The app's update to newer digests as a change, once its specs have these digests.
fn watched_update(draft: &Draft<'_>, app: &str) -> Option<(Operation, AppChange)> {
    draft.operations().find_map(|operation| {
        let status = &operation.status;
        let (OperationSpec::UpdateApp(spec), OperationState::Running, Phase::Watching, None) =
            (&operation.spec, status.state, status.phase, operation.change())
        else {
            return None;
        };
        let mut change = AppChange {
            app: app.to_owned(),
            ..AppChange::default()
        };
        for member in status.app.as_ref()?.services(spec) {
            let service = draft
                .service(&member.service)
                .filter(|service| service.app() == app)?;
            let mut previous = Service::clone(service);
            image_volumes::remove_added(&mut previous);
            update::set_image(&mut previous, member.previous_image);
            previous.spec_version = None;
            change.include(&member.service, Some(&previous));
        }
        Some((Operation::clone(operation), change))
    })
}

/// True until the change's new tasks run. Until then, a later change must not go back to its specs.
fn is_unproven(draft: &Draft<'_>, change: &AppChange) -> bool {
    change.is_held
        || change.ending.is_some()
        || health::all_up_since(draft, &members(draft, change))
            .is_none_or(|since| draft.deadline(since, health::STABLE_TIME).is_some())
}

/// Notes whether a user has taken all new images out of the app again.
fn note_return(change: &mut AppChange, had: &[Arc<Service>], has: &[Arc<Service>]) {
    let previous = change
        .services
        .iter()
        .filter_map(|member| member.previous.as_deref());
    let others = had
        .iter()
        .map(|one| &**one)
        .filter(|one| change.member(&one.id).is_none());
    let known: BTreeSet<&str> = previous.chain(others).map(|one| one.spec.image()).collect();
    let are_known = |all: &[Arc<Service>]| all.iter().all(|one| known.contains(one.spec.image()));
    let has_returned = are_known(has) && (change.ending.is_some() || !are_known(had));
    change.ending = has_returned.then_some(ChangeEnding::TakenBack);
}

fn join(
    operation: &mut Operation,
    change: &mut AppChange,
    differences: &[Difference<'_>],
    version: Option<u32>,
    now: Timestamp,
) -> Result<(), Error> {
    if change.services.len() + change.versions.len() + change.pulled.len() > MAX_ENTRIES {
        return Err(Error::Conflict(format!(
            "too many changes have joined the update of {}: wait for its end with bramble operation follow {}",
            change.app, operation.id
        )));
    }
    for one in differences {
        change.include(one.id, one.old).is_removed = one.new.is_none();
    }
    change.versions.extend(version);
    if !change.is_held && !differences.is_empty() {
        operation.status.phase_started_at = Some(now);
    }
    Ok(())
}

/// Applies a user's scaling and labels to the way back too: going back must not switch a new sign-in off.
fn carry_over(change: &mut AppChange, difference: &Difference<'_>) {
    let member = change
        .services
        .iter_mut()
        .find(|member| member.id == *difference.id);
    let previous = member.and_then(|member| member.previous.as_mut());
    if let (Some(previous), Some(old), Some(new)) = (previous, difference.old, difference.new)
        && old.spec.image() == new.spec.image()
    {
        let labels = previous.spec.labels.clone();
        repeat_edit(&mut previous.spec, &old.spec, &new.spec);
        // A label may need another that only the newer spec has.
        if spec::LabelOptions::of_service(&previous.spec).is_err() {
            previous.spec.labels = labels;
        }
    }
}

fn repeat_edit(spec: &mut ServiceSpec, old: &ServiceSpec, new: &ServiceSpec) {
    if old.mode != new.mode {
        spec.mode.clone_from(&new.mode);
    }
    // Templates and hooks read labels, so those of the role `deploy` must not reach an administrator's spec.
    if is_confined(&new.labels) && !is_confined(&spec.labels) {
        return;
    }
    spec.labels
        .retain(|key, _| key == CONFINED || new.labels.contains_key(key) || !old.labels.contains_key(key));
    let edited = new
        .labels
        .iter()
        .filter(|(key, value)| old.labels.get(*key) != Some(*value));
    spec.labels
        .extend(edited.map(|(key, value)| (key.clone(), value.clone())));
}

/// Docker's clients take a service without an update status for updated.
fn announce_hold(transaction: &mut Transaction, id: &OperationId, change: &AppChange, now: Timestamp) {
    for one in transaction.changes.iter_mut().filter(|_| change.is_held) {
        if let Change::Update(Object::Service(service)) = one
            && let Some(ChangedService {
                previous: Some(previous),
                ..
            }) = change.member(&service.id)
            && touches_tasks(&previous.spec, &service.spec)
        {
            let message =
                format!("update waits for its images and its backup: see bramble operation follow {id}");
            show_progress(service, message, now);
        }
    }
}

fn store(transaction: &mut Transaction, view: &View, mut operation: Operation, change: AppChange) {
    update::progress(&mut operation).change = Some(change);
    match view.operation(&operation.id) {
        Some(old) if **old == operation => transaction,
        Some(_) => transaction.update(operation),
        None => transaction.create(operation),
    };
}
