//! What follows when an app's data has gone back: state that was derived from the newer data must not outlive that data.

use crate::dependencies::dependants;
use crate::draft::Draft;
use crate::orchestrator::update::bump_version;
use model::{Mount, MountPoint, Service, ServiceId, UpdateState, VolumeOptions, is_anonymous_name};
use std::collections::BTreeSet;

/// Makes a service mount a named volume where it had an anonymous volume.
pub(in crate::operations) fn mount(draft: &mut Draft<'_>, point: &MountPoint, volume: &str) {
    let mut services = draft.services().into_iter();
    let Some(service) = services.find(|one| one.spec.name == point.member && one.standalone.is_none()) else {
        return;
    };
    let is_there = |mount: &Mount| mount.target.as_deref() == Some(point.target.as_str());
    // After an operation was undone, a service mounts its anonymous volume by the generated name.
    let is_anonymous =
        |mount: &Mount| mount.is_anonymous() || mount.source.as_deref().is_some_and(is_anonymous_name);
    draft.edit_all_specs(&service.id, &|service| {
        let container = service.spec.task_template.container_spec.get_or_insert_default();
        let mounts = container.mounts.get_or_insert_default();
        // The owner has mounted something else there since.
        if mounts.iter().any(|mount| is_there(mount) && !is_anonymous(mount)) {
            return;
        }
        let old = mounts
            .extract_if(.., |mount| is_there(mount))
            .last()
            .unwrap_or_default();
        mounts.push(Mount {
            kind: Some("volume".to_owned()),
            source: Some(volume.to_owned()),
            target: Some(point.target.clone()),
            volume_options: old.volume_options.map(|options| VolumeOptions {
                labels: None,
                ..options
            }),
            ..old
        });
        bump_version(service);
    });
}

/// [`restart_app`] for each app that mounts a volume.
pub(in crate::operations) fn restart_users(draft: &mut Draft<'_>, volume: &str) {
    let users = crate::operations::followers::users(draft, &[volume.to_owned()]);
    let services = users.iter().filter_map(|task| draft.service(&task.service_id));
    let apps: BTreeSet<String> = services.map(|service| service.app().to_owned()).collect();
    apps.iter().for_each(|app| restart_app(draft, app, None));
}

/// Runs the jobs again that services wait for, such as a migration, and replaces those services' tasks behind them. Also replaces the tasks
/// of the service whose update has `failed`, and of all that have suffered from the newer data.
pub(in crate::operations) fn restart_app(draft: &mut Draft<'_>, app: &str, failed: Option<&ServiceId>) {
    let mut members = draft.members_of(app);
    members.retain(|member| member.standalone.is_none());
    let mut due = BTreeSet::from_iter(failed.cloned());
    for member in &members {
        if !member.spec.is_job() {
            due.extend(has_suffered(draft, member).then(|| member.id.clone()));
        } else if draft.label_options(&member.id).schedule.is_none() {
            let waiting = dependants(draft, member);
            let own = Vec::from_iter(waiting.iter().filter(|other| other.app() == app));
            due.extend((!own.is_empty()).then(|| member.id.clone()));
            due.extend(own.into_iter().map(|other| other.id.clone()));
        }
    }
    // A job with a schedule waits for its time.
    members.retain(|member| due.contains(&member.id) && draft.label_options(&member.id).schedule.is_none());
    let now = draft.now;
    for member in members {
        draft.edit_service(&member.id, |service| {
            let template = &mut service.spec.task_template;
            template.force_update = template.force_update.wrapping_add(1);
            bump_version(service);
            if let Some(job) = &mut service.job_status {
                (job.job_iteration.index, job.last_execution) = (job.job_iteration.index + 1, Some(now));
            }
        });
    }
}

/// True of a service that has reached a backoff, or whose rollback is paused.
fn has_suffered(draft: &Draft<'_>, service: &Service) -> bool {
    let state = service.update_status.as_ref().map(|status| status.state);
    let mut tasks = draft.tasks_of(&service.id);
    state == Some(UpdateState::RollbackPaused)
        || tasks.any(|task| task.is_wanted() && task.origin.failures > 0)
}
