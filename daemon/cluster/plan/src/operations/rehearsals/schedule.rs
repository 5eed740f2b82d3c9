//! Monthly rehearsals. They follow a scheduled backup, one app after the other.

use super::{confinement, copy};
use crate::apps;
use crate::draft::Draft;
use crate::draft::time::after;
use crate::operations::begin_automatic;
use crate::operations::claims::{self, Resource};
use jiff::SignedDuration;
use management::{App, OperationSpec, Rehearse};
use model::settings::backup::SCHEDULE;
use model::{BackupPlace, Service};
use std::sync::Arc;

const INTERVAL: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Rehearsals begin within this time after the start of a scheduled backup, so that they keep to the night.
const WINDOW: (SignedDuration, SignedDuration) =
    (SignedDuration::from_mins(30), SignedDuration::from_hours(4));

/// Starts a rehearsal that is due.
pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    excuse_exempt_apps(draft);
    let status = draft.place_status(BackupPlace::First);
    let Some(last) = draft
        .backup_setting(BackupPlace::First, SCHEDULE)
        .and(status.last_start)
    else {
        return;
    };
    if status.is_unfinished || status.failure.is_some() || draft.now > after(last, WINDOW.1) {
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

fn is_exempt(draft: &Draft<'_>, app: &str) -> bool {
    copy::members(draft, app)
        .iter()
        .any(|member| confinement::is_exempt(draft, member))
}

/// No rehearsal on schedule would end the warning of an app that is not rehearsed.
fn excuse_exempt_apps(draft: &mut Draft<'_>) {
    let has_failed = |app: &App| app.rehearsals.as_ref().is_some_and(|last| last.failure.is_some());
    let excused = draft
        .apps()
        .filter(|app| has_failed(app) && is_exempt(draft, &app.name));
    for mut app in excused.map(|app| App::clone(app)).collect::<Vec<_>>() {
        let rehearsals = app.rehearsals.get_or_insert_default();
        rehearsals.obstacle = rehearsals.failure.take();
        draft.set_app(app);
    }
}

fn is_due(draft: &Draft<'_>, app: &str) -> bool {
    let app = draft.app(app);
    let is_unfit = |member: &Arc<Service>| {
        confinement::is_exempt(draft, member) || confinement::may_be_denied(draft, member)
    };
    app.rehearsals
        .is_none_or(|last| draft.now.duration_since(last.tried_at).abs() >= INTERVAL)
        && !app.spec.is_stopped
        && !copy::members(draft, &app.name).iter().any(is_unfit)
}
