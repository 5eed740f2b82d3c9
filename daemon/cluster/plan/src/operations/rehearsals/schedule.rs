//! Monthly rehearsals. They follow a scheduled backup, one app after the other.

use super::copy;
use crate::apps;
use crate::draft::Draft;
use crate::draft::time::after;
use crate::operations::begin_automatic;
use crate::operations::claims::{self, Resource};
use jiff::SignedDuration;
use management::{OperationSpec, Rehearse};
use model::settings::backup::{FAILED, LAST, SCHEDULE, UNFINISHED};
use model::{BackupPlace, Service};
use std::sync::Arc;

/// The container label by which `false` leaves an app out.
const LABEL: &str = "bramble.backup.rehearse";
const INTERVAL: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Rehearsals begin within this time after the start of a scheduled backup, so that they keep to the night.
const WINDOW: (SignedDuration, SignedDuration) =
    (SignedDuration::from_mins(30), SignedDuration::from_hours(4));

/// Starts a rehearsal that is due.
pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    let Some(place) = draft.backup_secret(BackupPlace::First).map(|secret| &secret.spec) else {
        return;
    };
    let Some(last) = SCHEDULE.get(place).and(LAST.get(place)) else {
        return;
    };
    if UNFINISHED.is_set(place) || FAILED.is_set(place) || draft.now > after(last, WINDOW.1) {
        return;
    }
    if draft.now < after(last, WINDOW.0) {
        return draft.wake(after(last, WINDOW.0));
    }
    if claims::check(draft, None, &[Resource::Cluster.exclusive()]).is_err() {
        return;
    }
    let due = apps::all(draft)
        .into_keys()
        .filter(|app| is_due(draft, app))
        .find_map(|app| {
            let spec = Rehearse {
                app,
                ..Rehearse::default()
            };
            Some((super::check(draft, &spec).ok()?, spec))
        });
    if let Some((title, spec)) = due {
        begin_automatic(draft, OperationSpec::Rehearse(spec), title, "started on schedule");
    }
}

/// An app that needs a device can't become healthy without it.
fn is_due(draft: &Draft<'_>, app: &str) -> bool {
    let opts_out = |member: &Arc<Service>| {
        let labels = member
            .spec
            .task_template
            .container_spec
            .as_ref()
            .and_then(|spec| spec.labels.as_ref());
        labels
            .and_then(|labels| labels.get(LABEL))
            .is_some_and(|value| value == "false")
            || !draft.label_options(&member.id).host.devices.is_empty()
    };
    let app = draft.app(app);
    app.rehearsals
        .is_none_or(|last| draft.now.duration_since(last.tried_at).abs() >= INTERVAL)
        && !app.spec.is_stopped
        && !copy::members(draft, &app.name).iter().any(opts_out)
}
