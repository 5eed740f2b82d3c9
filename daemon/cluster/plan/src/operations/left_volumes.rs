//! The anonymous volumes of the tasks that a restore or an update has stopped. Their boards keep them, but a successor gets empty volumes.

use super::restores::aftermath;
use super::{add_note, stops};
use crate::apps::anonymous;
use crate::draft::Draft;
use management::Operation;
use model::{MountPoint, Task, TaskId, TaskState, anonymous_volume_name, container_id};

/// A held task's forerunner from before the update's stop, or before the restore. Held tasks are replaced too, as when their board is away.
fn forerunner<'d>(draft: &'d Draft<'_>, operation: &Operation, held: &'d Task) -> Option<&'d TaskId> {
    let since = stops::of_update(operation).map_or(operation.meta.created_at, |stop| stop.since);
    let earlier = std::iter::successors(held.origin.replaces.as_ref(), |id| {
        let task = draft.task(id)?;
        task.origin.replaces.as_ref().filter(|_| task.made_at() >= since)
    });
    earlier.take(draft.tasks_of(&held.service_id).count()).last()
}

fn list(draft: &Draft<'_>, operation: &Operation) -> Vec<(MountPoint, String)> {
    let mut all = Vec::new();
    for service in draft.services() {
        let held = draft
            .tasks_of(&service.id)
            .find(|task| task.desired_state == TaskState::Ready && stops::is_held_by(draft, operation, task));
        let stopped = held.and_then(|held| forerunner(draft, operation, held));
        let Some(stopped) = stopped.filter(|_| anonymous::are_data(draft, &service)) else {
            continue;
        };
        for target in anonymous::targets(&draft.app(service.app()), &service) {
            let volume = anonymous_volume_name(&container_id(stopped), &target);
            let member = service.spec.name.clone();
            all.push((MountPoint { member, target }, volume));
        }
    }
    all
}

fn whereabouts(MountPoint { member, target }: &MountPoint, volume: &str) -> String {
    format!("the files that {member} had at {target} stay in the volume {volume}")
}

/// Names the volumes in the operation's notes.
pub(super) fn note(draft: &Draft<'_>, operation: &mut Operation) {
    for (point, volume) in list(draft, operation) {
        add_note(&mut operation.status, whereabouts(&point, &volume));
    }
}

/// Makes the services mount the volumes by their names, so that an operation that is undone leaves the app on its data.
pub(super) fn hand_back(draft: &mut Draft<'_>, operation: &mut Operation) {
    for (point, volume) in list(draft, operation) {
        // Without a report, the task could be placed on another board, and make an empty volume of that name.
        let is_reported = draft
            .reports
            .inventories
            .values()
            .any(|one| one.volumes.contains_key(&volume));
        let advice = if is_reported {
            aftermath::mount(draft, &point, &volume);
            "the service now mounts: add that volume to your stack file"
        } else {
            "no board reports now: mount that volume when its board is back"
        };
        let note = format!("{}, which {advice}", whereabouts(&point, &volume));
        add_note(&mut operation.status, note);
    }
}
