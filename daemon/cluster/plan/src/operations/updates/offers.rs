//! The offer to restore the data from before an update. A service shows the offer, but the data outlasts services and watches.

use super::{change, record};
use crate::apps::health;
use crate::draft::Draft;
use crate::operations::{check_managers, stops};
use management::{App, Operation, OperationSpec, RestoreOffer};
use model::{AppFailure, AppSnapshot, Notice, Service};
use state::Format;
use std::collections::BTreeSet;
use std::sync::Arc;

fn shown_by(service: &Service) -> Option<RestoreOffer> {
    let failure = record::failure(service).filter(|failure| !failure.snapshots.is_empty())?;
    Some(RestoreOffer {
        service: service.id.clone(),
        failure: failure.clone(),
    })
}

/// Copies each offer to its app, and passes the offer of a removed service on.
pub(super) fn apply(draft: &mut Draft<'_>) {
    let apps = draft.apps().filter(|app| app.offers().next().is_some());
    let mut names: BTreeSet<String> = apps.map(|app| app.name.clone()).collect();
    let holders = draft.committed().values().filter(|one| shown_by(one).is_some());
    names.extend(holders.map(|one| one.app().to_owned()));
    if names.is_empty() || check_managers(draft, Format::Claims).is_err() {
        return;
    }
    for name in names {
        let mut app = draft.app(&name);
        let orphan = app
            .offer
            .take()
            .filter(|offer| draft.service(&offer.service).is_none());
        let orphan = orphan.and_then(|offer| of_existing_volumes(draft, offer));
        if let Some(offer) = orphan.clone() {
            show(draft, &name, *offer);
        }
        judge_unproven(draft, &mut app);
        let services = change::services_of(draft, &name);
        app.offer = services
            .iter()
            .find_map(|one| shown_by(one))
            .map(Box::new)
            .or(orphan);
        draft.set_app(app);
    }
}

fn of_existing_volumes(draft: &Draft<'_>, mut offer: Box<RestoreOffer>) -> Option<Box<RestoreOffer>> {
    offer
        .failure
        .snapshots
        .retain(|one| draft.local_volume(&one.volume).is_some() || draft.volume_named(&one.volume).is_some());
    (!offer.failure.snapshots.is_empty()).then_some(offer)
}

/// Keeps the earliest snapshot of each volume.
fn merge(snapshots: &mut Vec<AppSnapshot>, others: &[AppSnapshot]) {
    let is_earlier = |other: &&AppSnapshot| {
        snapshots
            .iter()
            .all(|one| one.volume != other.volume || one.time > other.time)
    };
    let earlier = Vec::from_iter(others.iter().filter(is_earlier).cloned());
    change::prefer(snapshots, &earlier);
}

/// Does nothing while the app has no services.
fn show(draft: &mut Draft<'_>, app: &str, mut offer: RestoreOffer) {
    let services = change::services_of(draft, app);
    let Some(holder) = services
        .iter()
        .max_by_key(|one| (shown_by(one).is_some(), one.id == offer.service))
    else {
        return;
    };
    if let Some(other) = record::failure(holder) {
        merge(&mut offer.failure.snapshots, &other.snapshots);
    }
    record::edit(draft, &holder.id, |updates| updates.failure = Some(offer.failure));
}

/// Keeps the snapshots of an update whose watch ends without a verdict.
pub(super) fn keep_unproven(draft: &mut Draft<'_>, operation: &Operation, app: &str) {
    let (OperationSpec::UpdateApp(spec), Some(progress)) = (&operation.spec, &operation.status.app) else {
        return;
    };
    let (mut app, mut snapshots) = (draft.app(app), progress.snapshots.clone());
    if let Some(earlier) = &app.unproven {
        merge(&mut snapshots, &earlier.failure.snapshots);
    }
    let failure = AppFailure {
        digest: spec.digest.clone(),
        snapshots,
        ..AppFailure::default()
    };
    app.unproven = of_existing_volumes(
        draft,
        Box::new(RestoreOffer {
            service: spec.service.clone(),
            failure,
        }),
    );
    draft.set_app(app);
}

/// Offers those snapshots if the app fails, and forgets them after its healthy time.
fn judge_unproven(draft: &mut Draft<'_>, app: &mut App) {
    let Some(mut offer) = app
        .unproven
        .take()
        .and_then(|offer| of_existing_volumes(draft, offer))
    else {
        return;
    };
    let services = change::services_of(draft, &app.name);
    let is_off = |one: &Arc<Service>| {
        stops::is_switched_off(draft, one) || one.id == offer.service && one.spec.replicas() == Some(0)
    };
    if services.is_empty() || services.iter().any(is_off) || super::update_of_app(draft, &app.name).is_some()
    {
        app.unproven = Some(offer);
    } else if let Some(error) = services
        .iter()
        .find_map(|one| health::check(draft, one, true).err())
    {
        offer.failure.at = draft.now;
        let error = Notice::new(&record::shortened(&error.text), &error.mentions).and(
            ". The new images are still in place: stop the app and roll it back before you restore its data",
        );
        offer.failure.error = error.text;
        offer.failure.mentions = error.mentions;
        show(draft, &app.name, *offer);
    } else if !is_proven(draft, &services) {
        app.unproven = Some(offer);
    }
}

fn is_proven(draft: &mut Draft<'_>, services: &[Arc<Service>]) -> bool {
    let Some(since) = health::all_up_since(draft, services) else {
        return false;
    };
    let time = services
        .iter()
        .map(|one| draft.label_options(&one.id).update.healthy_time)
        .max();
    let healthy_at = draft.deadline(since, time.unwrap_or_default());
    healthy_at.inspect(|at| draft.wake(*at)).is_none()
}

/// Ends the offer to restore the data from before the update to this digest.
pub(in crate::operations) fn forget_failure(draft: &mut Draft<'_>, app: &str, digest: &str) {
    for service in change::services_of(draft, app) {
        record::edit(draft, &service.id, |updates| {
            updates.failure.take_if(|failure| failure.digest == digest);
        });
    }
    let mut app = draft.app(app);
    if app
        .offer
        .take_if(|offer| offer.failure.digest == digest)
        .is_some()
    {
        app.unproven = None;
        draft.set_app(app);
    }
}
