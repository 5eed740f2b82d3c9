//! Scheduled backups: when the leader starts one, and what it records about them in each place's status.

use crate::draft::Draft;
use crate::draft::time::{after, wait};
use crate::operations::Failure;
use crate::operations::claims::{self, Resource};
use jiff::SignedDuration;
use management::{Backup, Operation, OperationSpec, Phase};
use model::settings::backup::{KEEP, RETENTION, SCHEDULE, counted_from, not_before};
use model::{BackupPlace, Keep};
use spec::Schedule;
use std::time::Duration;

/// The backoff before retrying a failed backup: the server or disk may be back by then.
const BACKOFF: [SignedDuration; 2] = [SignedDuration::from_hours(1), SignedDuration::from_hours(3)];
/// The timeout of a backup: a disk may hang indefinitely, and the next backup is due an hour later.
const MAX_DURATION: SignedDuration = SignedDuration::from_hours(23);
/// The schedule is polled at this interval, as the clock may jump.
const CHECK_INTERVAL: Duration = Duration::from_secs(300);
/// Characters of a failure's reason that are kept.
const MAX_REASON: usize = 1000;
/// So many days that no daily backup is removed.
const ALL_DAYS: usize = 36_500;

/// The days for the step that prunes, if the schedule has a retention. A leader of protocol 3 may take that step over, and must not remove
/// the backups that only [`RETENTION`] keeps.
pub(super) fn kept_days(draft: &Draft<'_>) -> Option<usize> {
    let settings = &draft.backup_secret(BackupPlace::First)?.spec;
    SCHEDULE.get(settings).and(Keep::of(settings))?;
    Some(
        KEEP.get(settings)
            .filter(|_| !RETENTION.is_set(settings))
            .unwrap_or(ALL_DAYS),
    )
}

/// Starts a scheduled backup that is due. The places take turns.
pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    let text = draft.backup_setting(BackupPlace::First, SCHEDULE);
    if let Some(schedule) = text.and_then(|text| Schedule::parse(&text).ok()) {
        BackupPlace::ALL
            .into_iter()
            .for_each(|place| apply_to(draft, place, &schedule));
    }
}

fn apply_to(draft: &mut Draft<'_>, place: BackupPlace, schedule: &Schedule) {
    let Some((secret, first)) = draft
        .backup_secret(place)
        .zip(draft.backup_secret(BackupPlace::First))
    else {
        return;
    };
    let status = draft.place_status(place);
    if status.foreign_backup.is_some()
        || claims::check(draft, None, &[Resource::Schedule.exclusive()]).is_err()
    {
        return;
    }
    let (now, changed) = (draft.now, secret.meta.updated_at);
    // The boards may be off at the scheduled time every night.
    let last = counted_from(secret, status.last_start, first, now);
    let has_started = not_before(first, now).is_none_or(|start| start <= now);
    let backoff = status
        .failed_attempts
        .checked_sub(1)
        .and_then(|retry| BACKOFF.get(retry));
    let retry_at = backoff.map(|backoff| wait(changed, *backoff, now));
    let is_unfinished = status.is_unfinished;

    if has_started && schedule.is_due(last, now, 2 * CHECK_INTERVAL) {
        draft.edit_place_status(place, |status| {
            status.last_start = Some(now);
            status.failed_attempts = 0;
        });
        return begin(draft, place, "started on schedule");
    }
    // Started by a leader of an earlier release, which may not have stored the operation.
    if is_unfinished {
        return begin(draft, place, "restarted after an interruption");
    }
    if retry_at == Some(None) {
        return begin(draft, place, "restarted after a failure");
    }
    let look = after(now, CHECK_INTERVAL.try_into().unwrap_or_default());
    for time in [Some(look), schedule.after(now), retry_at.flatten()]
        .into_iter()
        .flatten()
    {
        draft.wake(time);
    }
}

fn begin(draft: &mut Draft<'_>, place: BackupPlace, message: &str) {
    let spec = Backup {
        nightly: true,
        place,
        ..Backup::default()
    };
    let title = super::check(draft, &spec).unwrap_or_default();
    crate::operations::begin_automatic(draft, OperationSpec::Backup(spec), title, message);
    draft.edit_place_status(place, |status| status.is_unfinished = true);
}

/// Fails a scheduled backup whose time is over, or the backup of an automatic update.
pub(in crate::operations) fn check_duration(
    draft: &mut Draft<'_>,
    operation: &Operation,
) -> Result<(), Failure> {
    let is_saving =
        matches!(operation.spec, OperationSpec::Backup(_)) || operation.status.phase == Phase::Saving;
    if operation.is_automatic && is_saving {
        let end = draft.deadline(operation.meta.created_at, MAX_DURATION);
        draft.wake(end.ok_or_else(|| {
            Failure::timeout("timed out after 23 hours. The next backup reuses the data uploaded so far")
        })?);
    }
    Ok(())
}

/// Notes that everything was saved, by the schedule or by a user.
pub(super) fn record_success(draft: &mut Draft<'_>, operation: &Operation) {
    draft.edit_place_status(operation.spec.backup_place(), |status| {
        status.foreign_backup = None;
        status.failure = None;
        status.failed_attempts = 0;
        if operation.is_automatic {
            status.is_unfinished = false;
        }
    });
}

/// Notes that a backup has failed or was cancelled.
pub(in crate::operations) fn record_failure(draft: &mut Draft<'_>, operation: &Operation) {
    if !operation.is_automatic {
        return;
    }
    let (place, error) = (operation.spec.backup_place(), operation.status.error.as_deref());
    let reason: String = error
        .unwrap_or("cancelled by a user")
        .chars()
        .take(MAX_REASON)
        .collect();

    draft.edit_place_status(place, |status| {
        status.failure = Some(reason);
        status.is_unfinished = false;

        // A cancelled backup is not retried.
        status.failed_attempts = match error {
            Some(_) => status.failed_attempts.saturating_add(1),
            None => 0,
        };
    });
}
