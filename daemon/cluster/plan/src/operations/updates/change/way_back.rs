//! The return of an app to the services that it had before a guarded change.

use super::super::update::set_image;
use super::super::{record, watch};
use super::services_of;
use crate::apps::{images, outcomes};
use crate::draft::{Draft, running_services};
use crate::operations::add_note;
use crate::orchestrator::update::bump_version;
use crate::review::closed;
use management::{AppChange, AppImage, ChangedService, Operation, OperationSpec};
use model::{AppFailure, AppSnapshot, Meta, Notice, PortConfig, Reference, Service, ServiceSpec};
use spec::{is_confined, routes_of, touches_tasks};
use state::{Table, View};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Gives the change's services their previous specs, removes the added services, and creates the removed services again.
pub(super) fn go_back(draft: &mut Draft<'_>, operation: &mut Operation, change: &AppChange, error: &str) {
    let keeps_services = !change.is_held && is_reinstallation(draft, change);
    let view = draft.stored_view();
    let newest: Vec<&Service> = view.members_of(&change.app).collect();
    let others = draft
        .committed()
        .values()
        .filter(|one| change.member(&one.id).is_none());
    // A later change of the app that is still held was checked against the newest specs.
    let others = others.filter(|one| one.app() != change.app || !draft.is_held(&one.id));
    let others: Vec<Arc<Service>> = others.cloned().collect();
    for member in &change.services {
        let seen = draft.service(&member.id).map(|service| Service::clone(service));
        let (left, mut back) = match change.is_held {
            true => (draft.unheld(&member.id), seen),
            false if keeps_services => (
                seen.clone(),
                seen.map(|one| with_earlier_image(one, &change.earlier_images)),
            ),
            false => (seen.clone(), restored(draft, member, seen)),
        };
        if let Some(lost) = back.take_if(|back| others.iter().any(|other| other.spec.name == back.spec.name))
        {
            let note = format!(
                "{} is not created again: another service has its name",
                lost.spec.name
            );
            add_note(&mut operation.status, note);
        }
        if let Some(back) = &mut back {
            keep_closed(view, operation, back, &newest);
            let (whole, left) = (back.spec.clone(), left.map(|left| left.spec));
            yield_addresses(back, &others);
            replace_missing(draft, &mut back.spec, left.as_ref());
            if back.spec != whole {
                bump_version(back);
                let note = format!(
                    "{} goes back without the ports, routes, networks or files that are taken or removed now",
                    back.spec.name
                );
                add_note(&mut operation.status, note);
            }
            if let Some(left) = left.filter(|left| touches_tasks(left, &back.spec)) {
                watch::show_rollback(back, error, draft.now);
                if let Some(digest) =
                    record::digest_of(left.image()).filter(|_| left.image() != back.spec.image())
                {
                    record::add_tried(back.updates.get_or_insert_default(), digest);
                }
            }
        }
        draft.replace_service(&member.id, back);
    }
    let mut app = draft.app(&change.app);
    app.images.clone_from(&change.earlier_images);
    let is_untried = app.git.is_some() && change.is_held && operation.status.error.is_some();
    for number in &change.versions {
        let outcome = outcomes::record(&mut app, *number, false);
        (outcome.is_undone, outcome.is_untried) = (true, is_untried);
    }
    draft.set_app(app);
}

/// True if the change only adds services to the data of removed services. The docker command creates a stack's services one by one.
fn is_reinstallation(draft: &Draft<'_>, change: &AppChange) -> bool {
    let (added, others): (Vec<_>, Vec<_>) = services_of(draft, &change.app)
        .into_iter()
        .partition(|one| change.member(&one.id).is_some());
    let data = |all: &[Arc<Service>]| -> BTreeSet<String> {
        all.iter().flat_map(|one| images::of_service(one).data).collect()
    };
    let is_known = |name: &String| {
        change
            .earlier_images
            .iter()
            .any(|image| image.data.contains(name))
    };
    change.services.iter().all(|member| member.previous.is_none())
        && (others.is_empty()
            || change.versions.is_empty() && data(&added).difference(&data(&others)).any(is_known))
}

fn keep_closed(view: &View, operation: &mut Operation, back: &mut Service, newest: &[&Service]) {
    let whole = back.spec.clone();
    closed::limit_access(view, back, newest);
    closed::limit_exposure(back, newest);
    if touches_tasks(&whole, &back.spec) {
        bump_version(back);
    }
    if back.spec != whole {
        let note = format!(
            "{} goes back without the access or the entrances that the change has closed: to reopen them, deploy the earlier file",
            whole.name
        );
        add_note(&mut operation.status, note);
    }
}

/// The services whose names, ports and routes the boards serve. During a hold, these are the services that the app would go back to, as
/// their tasks are running.
pub fn served_services(view: &View) -> Table<Service> {
    let mut all = running_services(view);
    for change in view.operations().filter_map(|operation| operation.held_change()) {
        let newest: Vec<&Service> = view.members_of(&change.app).collect();
        let others = view.services().filter(|one| change.member(&one.id).is_none());
        let others: Vec<Arc<Service>> = others.cloned().collect();
        for member in &change.services {
            if let Some(service) = all.get_mut(&member.id).map(Arc::make_mut) {
                closed::limit_exposure(service, &newest);
                yield_addresses(service, &others);
            }
        }
    }
    all
}

/// The service with its previous spec; none if the change has added the service, or a user has removed it since.
fn restored(draft: &Draft<'_>, member: &ChangedService, current: Option<Service>) -> Option<Service> {
    let mut back = member.previous.as_deref()?.clone();
    let Some(mut service) = current else {
        (back.meta, back.endpoint.virtual_ips) = (Meta::new(draft.now), None);
        bump_version(&mut back);
        return member.is_removed.then_some(back);
    };
    if touches_tasks(&service.spec, &back.spec) {
        bump_version(&mut service);
    }
    if service.spec.registry() != back.spec.registry() {
        service.registry_auth = back.registry_auth;
    }
    (service.previous_spec, service.previous_registry_auth) = (None, None);
    (service.endpoint.spec, service.endpoint.ports) = (back.endpoint.spec, back.endpoint.ports);
    service.spec = back.spec;
    Some(service)
}

/// A removed app has no specs to go back to, but a restore needs services. They get the images that the data belongs to.
fn with_earlier_image(mut service: Service, earlier: &[AppImage]) -> Service {
    let own = images::of_service(&service);
    let repository = |image: &AppImage| Reference::lenient(&image.image).familiar_name();
    let likeness = |image: &&AppImage| {
        (
            image.data.iter().any(|name| own.data.contains(name)),
            image.image == own.image,
        )
    };
    let candidates = earlier
        .iter()
        .rev()
        .filter(|image| repository(image) == repository(&own));
    if let Some(found) = candidates
        .max_by_key(likeness)
        .filter(|found| found.image != own.image)
    {
        set_image(&mut service, found.image.clone());
        let placement = service.spec.task_template.placement.get_or_insert_default();
        placement.platforms.clone_from(&found.platforms);
    }
    service
}

/// Gives up the ports and routes that the change has freed, and that other services have taken since.
fn yield_addresses(service: &mut Service, others: &[Arc<Service>]) {
    let is_taken = |port: &PortConfig| {
        let mut taken = others
            .iter()
            .flat_map(|other| other.endpoint.ports.iter().flatten());
        taken.any(|other| {
            let spans = port.published_span().zip(other.published_span());
            (port.is_of_mesh() || other.is_of_mesh()) && spans.is_some_and(|(own, other)| own.overlaps(other))
        })
    };
    closed::close_ports(service, is_taken);
    closed::close_routes(service, |name| {
        others
            .iter()
            .flat_map(|other| routes_of(other))
            .any(|route| route.name == name)
    });
}

/// No task starts without its networks and files. If a user has removed one, those of the newer spec take their place.
fn replace_missing(draft: &Draft<'_>, spec: &mut ServiceSpec, newer: Option<&ServiceSpec>) {
    if spec
        .networks()
        .iter()
        .any(|one| model::is_id(one.target()) && draft.network(&one.target().into()).is_none())
    {
        spec.networks = None;
        spec.task_template.networks = newer.map(|newer| newer.networks().to_vec());
    }
    // Files that the role `deploy` has chosen must not reach an administrator's program.
    let newer = newer.filter(|newer| is_confined(&spec.labels) || !is_confined(&newer.labels));
    let newer = newer.and_then(|newer| newer.task_template.container_spec.as_ref());
    let view = draft.stored_view();
    let container = spec.task_template.container_spec.get_or_insert_default();
    let secrets = newer.and_then(|newer| newer.secrets.as_ref());
    replace_files(container.secrets.as_mut(), secrets, |used| {
        view.secret(&used.secret_id).is_some()
    });
    let configs = newer.and_then(|newer| newer.configs.as_ref());
    replace_files(container.configs.as_mut(), configs, |used| {
        view.config(&used.config_id).is_some()
    });
}

fn replace_files<T: Clone>(own: Option<&mut Vec<T>>, newer: Option<&Vec<T>>, exists: impl Fn(&T) -> bool) {
    match (own.filter(|own| !own.iter().all(&exists)), newer) {
        (Some(own), Some(newer)) => own.clone_from(newer),
        (Some(own), None) => own.retain(exists),
        (None, _) => {}
    }
}

/// Takes the earlier snapshot of each volume that has two: a failed image may have written to the volume in between.
pub(in crate::operations::updates) fn prefer(snapshots: &mut Vec<AppSnapshot>, earlier: &[AppSnapshot]) {
    snapshots.retain(|one| earlier.iter().all(|old| old.volume != one.volume));
    snapshots.extend_from_slice(earlier);
}

/// Offers to restore the data from before the update. An app has one offer, which a second failure extends.
pub(super) fn record_failure(
    draft: &mut Draft<'_>,
    operation: &Operation,
    change: &AppChange,
    culprit: Option<&Service>,
    error: &Notice,
) {
    let (OperationSpec::UpdateApp(spec), Some(progress)) = (&operation.spec, &operation.status.app) else {
        return;
    };
    let (id, digest) = culprit.map_or((&spec.service, spec.digest.as_str()), |service| {
        (&service.id, record::name_of(service.spec.image()))
    });
    let mut failure = AppFailure {
        digest: digest.to_owned(),
        at: draft.now,
        error: record::shortened(&error.text),
        mentions: error.mentions.clone(),
        snapshots: progress.snapshots.clone(),
    };
    let services = services_of(draft, &change.app);
    for service in &services {
        if let Some(earlier) = record::failure(service) {
            // This failure adds no snapshot, and the earlier offer's restore may be under way.
            if failure.snapshots.is_empty() && !earlier.snapshots.is_empty() {
                return;
            }
            prefer(&mut failure.snapshots, &earlier.snapshots);
            record::edit(draft, &service.id, |updates| updates.failure = None);
        }
    }
    if let Some(holder) = services.iter().find(|one| one.id == *id).or(services.first()) {
        record::edit(draft, &holder.id, |updates| updates.failure = Some(failure));
    }
}
