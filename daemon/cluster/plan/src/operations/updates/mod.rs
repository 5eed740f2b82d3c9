//! Updates of apps: to the newer image of a tag, or to the specs of a user's change ([`change`]).
//!
//! ```text
//!  a registry's answer ── record: news are stored ── readiness: may an update begin? ── update: the operation
//!                                                                 data: what to save ──┘
//! ```

mod change;
mod data;
mod image_volumes;
mod offers;
mod readiness;
mod record;
mod saving;
pub(super) mod update;
mod watch;

pub use change::{GuardOptions, Protection, guard_change, join_updates, protection, served_services};
pub(super) use offers::forget_failure;
pub(super) use record::failure;

use super::claims::{Claim, Resource};
use super::stops;
use crate::Reports;
use crate::draft::time::after;
use crate::draft::{Draft, Subject};
use jiff::SignedDuration;
use management::{ImageUpdateState, ImageUpdateStatus, Operation, OperationSpec, Phase, UpdateApp};
use model::{OperationId, ReplicatedVolume, Service, Timestamp, UPDATE_LABEL};
use rand::Rng;
use readiness::Readiness;
use state::View;
use std::sync::Arc;

/// A wait for a time of day is reviewed at this interval, as the clock may jump.
const REVIEW_INTERVAL: SignedDuration = SignedDuration::from_mins(5);

/// Stores what the registries have reported, and begins the updates that are due, unless the boards run on a battery.
pub(super) fn apply(draft: &mut Draft<'_>, has_power: bool) {
    offers::apply(draft);
    for service in draft.updated_services() {
        let updates = record::current(draft, &service);
        let readiness = readiness::of(draft, &service, &updates);
        record::edit(draft, &service.id, |stored| *stored = updates);
        match readiness {
            Readiness::Due(digest) if has_power => {
                let spec = UpdateApp {
                    service: service.id.clone(),
                    digest,
                    is_of_whole_app: true,
                    skips_backup: false,
                };
                let (title, spec) = (update::title(&service, &spec), OperationSpec::UpdateApp(spec));
                super::begin_automatic(draft, spec, title, "started because the tag has a newer image");
            }
            Readiness::Waiting(_, Some(until)) => draft.wake(until.min(after(draft.now, REVIEW_INTERVAL))),
            // Changes of tasks without mounts don't make operations due.
            Readiness::Waiting(_, None) => draft.retry(Subject::Volumes),
            _ => {}
        }
    }
}

/// The services that have the label or a failed update, by name.
pub fn image_updates(
    view: &View,
    reports: &Reports,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Vec<ImageUpdateStatus> {
    let is_listed = |service: &&Arc<Service>| {
        service.spec.labels.contains_key(UPDATE_LABEL) || record::failure(service).is_some()
    };
    let mut services: Vec<&Arc<Service>> = view.services().filter(is_listed).collect();
    if services.is_empty() {
        return Vec::new();
    }
    services.sort_by(|a, b| a.spec.name.cmp(&b.spec.name));
    let draft = Draft::new(view, reports, now, rng);
    services.iter().map(|service| status(&draft, service)).collect()
}

/// The same for any one service.
pub fn image_update(
    view: &View,
    reports: &Reports,
    service: &Service,
    now: Timestamp,
    rng: &mut impl Rng,
) -> ImageUpdateStatus {
    status(&Draft::new(view, reports, now, rng), service)
}

/// An app's newest update that has not ended.
pub(crate) fn update_of_app(draft: &Draft<'_>, app: &str) -> Option<OperationId> {
    let is_own = |operation: &&Arc<Operation>| {
        let change = operation
            .status
            .app
            .as_ref()
            .and_then(|progress| progress.change.as_ref());
        match (&operation.spec, change) {
            (_, Some(change)) => change.app == app,
            (OperationSpec::UpdateApp(spec), None) => {
                draft.service(&spec.service).is_some_and(|one| one.app() == app)
            }
            _ => false,
        }
    };
    let open = draft.operations().filter(|one| !one.status.state.has_ended());
    Some(
        open.filter(is_own)
            .max_by_key(|one| one.meta.created_at)?
            .id
            .clone(),
    )
}

fn status(draft: &Draft<'_>, service: &Service) -> ImageUpdateStatus {
    let updates = record::current(draft, service);
    let (state, reason) = match readiness::of(draft, service, &updates) {
        Readiness::Unknown => (ImageUpdateState::Unknown, None),
        Readiness::Current => (ImageUpdateState::Current, None),
        Readiness::Available => (ImageUpdateState::Available, None),
        Readiness::Waiting(reason, _) => (ImageUpdateState::Waiting, Some(reason)),
        Readiness::Skipped(reason) => (ImageUpdateState::Skipped, Some(reason)),
        Readiness::Blocked(reason) => (ImageUpdateState::Blocked, Some(reason)),
        Readiness::Due(_) | Readiness::Busy => (ImageUpdateState::Updating, None),
    };
    ImageUpdateStatus {
        id: service.id.clone(),
        name: service.spec.name.clone(),
        image: service.spec.image().to_owned(),
        mode: draft.label_options(&service.id).update.mode,
        state,
        reason,
        operation: readiness::operation_of(draft, &service.id).map(|operation| operation.id.clone()),
        warning: updates
            .newer
            .as_ref()
            .and_then(|newer| readiness::question(draft, service, newer)),
        check: record::check(draft, service).cloned(),
        updates,
    }
}

/// The lock that an update has while it pulls a service's image.
pub(super) fn registry_lock(service: &Service) -> Claim {
    Resource::Registry(service.spec.registry().to_owned()).exclusive()
}

/// The volumes that an update saves.
pub(super) fn saved_volumes(draft: &Draft<'_>, operation: &Operation) -> Vec<String> {
    if let Some(held) = operation.held_change() {
        return data::names(&change::to_save(draft, operation, held));
    }
    let services = operation.updated_services().filter_map(|id| draft.service(id));
    let copies = services.flat_map(|service| data::to_save(draft, service).unwrap_or_default());
    data::names(&copies.collect())
}

/// True if an update or restore needs a replicated volume open: a service that is held or keeps failing may have no task that opens it.
pub(super) fn needs_open(draft: &Draft<'_>, operation: &Operation, volume: &ReplicatedVolume) -> bool {
    let name = &volume.spec.name;
    let is_saving =
        matches!(operation.spec, OperationSpec::UpdateApp(_)) && operation.status.phase == Phase::Saving;
    let is_restored =
        matches!(&operation.spec, OperationSpec::RestoreApp(spec) if spec.volumes.contains(name));
    is_restored && operation.status.phase != Phase::Pending
        || stops::held_volumes(operation).contains(name)
        || is_saving && saved_volumes(draft, operation).contains(name)
}

/// The other services of a service's app.
fn siblings(draft: &Draft<'_>, service: &Service) -> Vec<Arc<Service>> {
    let mut all = service
        .spec
        .stack()
        .map(|stack| draft.members_of(stack))
        .unwrap_or_default();
    all.retain(|other| other.id != service.id && other.standalone.is_none());
    all
}
