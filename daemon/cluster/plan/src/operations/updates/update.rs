//! The update of an app's services to other digests of their tags.
//!
//! ```text
//!  pulling → queued → saving → the specs get the digests → watching → done
//!              ↑────────┘                                     └→ rolling back → failed
//! ```
//! Until the specs change, a failure only postpones the update. The orchestrator then replaces the tasks by each service's own rules.

use super::readiness::{self, Readiness};
use super::{change, data, image_volumes, record, saving, siblings, watch};
use crate::draft::Draft;
use crate::operations::{Failure, Next, Outcome, add_note, check_managers};
use crate::orchestrator::update::bump_version;
use jiff::SignedDuration;
use management::{Action, AppProgress, Operation, OperationSpec, Phase, ServiceUpdate, Step, UpdateApp};
use model::{
    AppPostponement, AppUpdateMode, Notice, Service, UPDATE_LABEL, is_digest, notice, short_digest,
    tag_and_digest,
};
use state::Format;
use std::sync::Arc;

/// Boards that pull an image beforehand. Further boards get it from these, while their old tasks still run.
pub(super) const MAX_PULLS: usize = 16;
/// For one board's pull. The next attempt reuses the layers that have arrived.
const PULL_TIMEOUT: SignedDuration = SignedDuration::from_hours(2);

/// A service of the update.
pub(super) struct Member {
    /// The service as it was when the rule began.
    pub service: Arc<Service>,
    pub update: ServiceUpdate,
}

impl Member {
    fn new(service: Arc<Service>, digest: String) -> Self {
        let update = ServiceUpdate {
            service: service.id.clone(),
            digest,
            previous_image: service.spec.image().to_owned(),
            spec_version: service.spec_version,
            pulled: Vec::new(),
        };
        Self { service, update }
    }

    /// True if a user or the orchestrator has given the service another spec.
    pub(super) fn is_replaced(&self) -> bool {
        self.update.spec_version != self.service.spec_version
    }

    pub(super) fn new_image(&self) -> String {
        let (name, _) = tag_and_digest(&self.update.previous_image).unwrap_or_default();
        format!("{name}@{}", self.update.digest)
    }
}

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &UpdateApp) -> Result<Notice, String> {
    let service = draft.service(&spec.service);
    let service = service.ok_or_else(|| format!("service {} not found", spec.service))?;
    let name = &service.spec.name;
    if service.spec.is_job() || service.standalone.is_some() {
        return Err(format!(
            "{name} has no rolling updates: deploy it again with the new image"
        ));
    }
    if !is_digest(&spec.digest) {
        return Err("a digest is sha256: and 64 hexadecimal digits".to_owned());
    }
    if record::digest_of(service.spec.image()) == Some(spec.digest.as_str()) {
        return Err(format!("service {name} already has this image"));
    }
    readiness::check_pinned(service)?;
    readiness::check_no_offer(draft, service)?;
    check_managers(draft, Format::Upkeep)?;
    readiness::check_steady(draft, service)?;
    if !spec.skips_backup {
        data::to_save(draft, service)?;
    }
    Ok(title(service, spec))
}

pub(super) fn title(service: &Service, spec: &UpdateApp) -> Notice {
    let image = Notice::term(short_digest(&spec.digest), "another version");
    notice!["update ", Notice::member(&service.spec.name), " to ", image]
}

pub(super) fn progress(operation: &mut Operation) -> &mut AppProgress {
    operation.status.app.get_or_insert_default()
}

pub(super) fn skips_backup(operation: &Operation) -> bool {
    matches!(&operation.spec, OperationSpec::UpdateApp(spec) if spec.skips_backup)
}

pub(super) fn cancel(operation: &mut Operation, reason: &str) -> Next {
    add_note(&mut operation.status, reason.to_owned());
    Next::Cancel
}

/// The services of an update that still exist.
fn members(draft: &Draft<'_>, operation: &Operation, spec: &UpdateApp) -> Vec<Member> {
    let Some(progress) = &operation.status.app else {
        let first = draft.service(&spec.service).cloned();
        return first
            .map(|first| Member::new(first, spec.digest.clone()))
            .into_iter()
            .collect();
    };
    let member = |update: ServiceUpdate| {
        let service = draft.service(&update.service)?.clone();
        Some(Member { service, update })
    };
    progress.services(spec).into_iter().filter_map(member).collect()
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if let Some(guarded) = operation.change().cloned() {
        return change::next(draft, operation, guarded, outcome);
    }
    let mut members = members(draft, operation, spec);
    let first = members
        .first()
        .filter(|_| members.len() == operation.updated_services().count());
    let Some(first) = first.map(|first| first.service.clone()) else {
        return Ok(cancel(operation, "the service was removed"));
    };
    if operation.status.phase == Phase::Pending {
        readiness::check_pinned(&first)?;
    }
    let is_off = draft.label_options(&first.id).update.mode != AppUpdateMode::Auto;
    let next = match operation.status.phase {
        Phase::RollingBack => watch::await_rollback(draft, operation, &members),
        _ if change::is_held(draft, first.app()) => Ok(cancel(operation, watch::REPLACED)),
        Phase::Watching => Ok(watch::next(draft, operation, &members)),
        _ if members.iter().any(Member::is_replaced) => Ok(cancel(operation, watch::REPLACED)),
        _ if is_off && operation.is_automatic => Ok(cancel(operation, "automatic updates were switched off")),
        Phase::Queued | Phase::Saving | Phase::Stopping => {
            let next = saving::next(draft, operation, &members, outcome)?;
            next.map_or_else(|| switch(draft, operation, &mut members), Ok)
        }
        _ => {
            if check_managers(draft, Format::Apps).is_ok() {
                add_siblings(draft, operation, spec, &first, &mut members);
            }
            image_volumes::note(operation, outcome.as_ref());
            pull(draft, operation, &mut members, outcome)
        }
    };
    progress(operation).set_services(members.into_iter().map(|member| member.update).collect());
    next
}

/// Adds the app's other services that have a newer image. Services with one tag keep one digest, as a program and its worker must, unless
/// a service has `bramble.update=off`.
fn add_siblings(
    draft: &Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    first: &Service,
    members: &mut Vec<Member>,
) {
    let tag = |image: &str| tag_and_digest(image).map(|(tag, _)| model::Reference::lenient(tag).familiar());
    for other in siblings(draft, first) {
        let mode = draft.label_options(&other.id).update.mode;
        let is_excluded = mode == AppUpdateMode::Off && other.spec.labels.contains_key(UPDATE_LABEL);
        if is_excluded || members.iter().any(|member| member.service.id == other.id) {
            continue;
        }
        let same = members
            .iter()
            .find(|member| tag(&member.update.previous_image) == tag(other.spec.image()));
        let same = same.map(|member| member.update.digest.clone());
        let updates = record::current(draft, &other);
        let is_stopped = readiness::is_stopped_by_owner(&other);

        // A service that is just restarting joins too, and the update waits for it: otherwise only a part of the app would be updated.
        let own = match (mode, operation.is_automatic) {
            _ if !spec.is_of_whole_app || other.spec.is_job() || is_stopped => None,
            (AppUpdateMode::Off, _) if draft.label_options(&first.id).update.is_on() => None,
            (_, false) => updates.newer.map(|newer| newer.digest),
            (_, true) => match readiness::regardless_of_others(draft, &other, &updates) {
                Readiness::Due(digest) => Some(digest),
                _ => None,
            },
        };
        let had = record::digest_of(other.spec.image());
        let digest = same.or(own).filter(|digest| had.is_some_and(|had| had != digest));
        members.extend(digest.map(|digest| Member::new(other, digest)));
    }
    if members.len() > 1 {
        let title = notice![
            "update ",
            Notice::app(first.app()),
            format!(" ({} services)", members.len())
        ];
        operation.title = title.text;
        operation.mentions = title.mentions;
    }
}

/// True while the current step pulls an image.
pub(super) fn awaits_pull(
    draft: &mut Draft<'_>,
    operation: &Operation,
    outcome: Option<Outcome>,
) -> Result<bool, Failure> {
    if outcome.transpose()?.is_some() {
        return Ok(false);
    }
    let deadline = draft.deadline(operation.phase_start(), PULL_TIMEOUT);
    draft.wake(deadline.ok_or_else(|| Failure::timeout("pulling the image timed out after 2 hours"))?);
    Ok(true)
}

fn pull(
    draft: &mut Draft<'_>,
    operation: &Operation,
    members: &mut [Member],
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.step.is_some() && awaits_pull(draft, operation, outcome)? {
        return Ok(Next::Wait);
    }
    for member in members
        .iter_mut()
        .filter(|member| member.update.pulled.len() < MAX_PULLS)
    {
        let tasks = draft.tasks_of(&member.service.id).filter(|task| task.is_wanted());
        let nodes = tasks.filter_map(|task| draft.node(task.node_id.as_ref()?));
        let nodes = nodes.filter(|node| !member.update.pulled.contains(&node.id));
        if let Some(node) = nodes.map(|node| node.id.clone()).min() {
            let step = Step::on(&node, Action::Pull(vec![member.new_image()]));
            member.update.pulled.push(node);
            return Ok(Next::Phase(Phase::Pulling, Some(step)));
        }
    }
    Ok(Next::Phase(Phase::Queued, None))
}

pub(super) fn set_image(service: &mut Service, image: String) {
    let container = service.spec.task_template.container_spec.get_or_insert_default();
    container.image = Some(image);
    // Both images have the same registry, and so the same login.
    service.previous_registry_auth = None;
    bump_version(service);
}

fn switch(draft: &mut Draft<'_>, operation: &mut Operation, members: &mut [Member]) -> Result<Next, Failure> {
    // A failure does not take the draft's changes back, so all names are checked first.
    let missing = members
        .iter()
        .map(|member| image_volumes::missing(draft, operation, member));
    let missing = missing.collect::<Result<Vec<_>, _>>()?;

    progress(operation).stop = None;
    for (member, mounts) in members.iter_mut().zip(missing) {
        let (id, image) = (&member.service.id, member.new_image());
        for (name, target) in mounts
            .iter()
            .filter_map(|mount| mount.source.as_ref().zip(mount.target.as_ref()))
        {
            let note =
                format!("the new image keeps files at {target}, so the volume {name} is mounted there");
            add_note(&mut operation.status, note);
        }

        draft.edit_service(id, |service| {
            service.previous_spec = Some(service.spec.clone());
            if !mounts.is_empty() {
                let container = service.spec.task_template.container_spec.get_or_insert_default();
                container.mounts.get_or_insert_default().extend(mounts);
            }
            set_image(service, image);
            member.update.spec_version = service.spec_version;
        });
        record::edit(draft, id, |updates| {
            (updates.newer, updates.postponed) = (None, None);
            record::add_tried(updates, &member.update.digest);
        });
    }
    Ok(Next::Phase(Phase::Watching, None))
}

/// Ends an update that has failed, or was cancelled by a user or by its own rule.
pub(in crate::operations) fn undo(draft: &mut Draft<'_>, operation: &mut Operation, spec: &UpdateApp) {
    if let Some(guarded) = operation.change().cloned() {
        return change::undo(draft, operation, guarded);
    }
    let members = members(draft, operation, spec);
    match (operation.status.phase, &operation.status.error) {
        (Phase::Watching, _) if operation.cancel && !members.iter().any(Member::is_replaced) => {
            watch::roll_back(
                draft,
                operation,
                &members,
                (0, &"a user cancelled the update".into()),
            );
        }
        (Phase::Watching | Phase::RollingBack, _) => {}
        _ if operation.cancel => {
            for member in &members {
                record::edit(draft, &member.service.id, |updates| {
                    updates.postponed = None;
                    record::add_tried(updates, &member.update.digest);
                });
            }
        }
        (_, Some(error)) if operation.is_automatic => {
            for member in members.iter().filter(|member| !member.service.spec.is_job()) {
                let (at, error) = (draft.now, record::shortened(error));
                record::edit(draft, &member.service.id, |updates| {
                    let earlier = updates.postponed.as_ref().map_or(0, |last| last.attempts);
                    let attempts = earlier.saturating_add(1);
                    updates.postponed = Some(AppPostponement { at, error, attempts });
                });
            }
        }
        _ => {}
    }
}
