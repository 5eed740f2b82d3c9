//! The settings of a place of backups. The first place has the schedule of both. The leader keeps each place's status
//! in an object of its own (`management::places`).

use super::{Audience, Row, Setting, Value, table};
use crate::{BackupPlace, Hidden, Keep, Labels, Secret, SecretSpec, Timestamp};
use base64::prelude::{BASE64_STANDARD, Engine as _};

table! {
    /// The repository's location. A URL may contain its server's password.
    REPOSITORY: String = "bramble.backup.repository", Admins;
    /// The schedule, as cron has it.
    SCHEDULE: String = "bramble.backup.schedule", Users;
    /// The time before which a new schedule starts no backup.
    NOT_BEFORE: Timestamp = "bramble.backup.not_before", Users;
    /// The days, weeks and months that are kept.
    RETENTION: Keep = "bramble.backup.retention", Users;
    /// The number of days that are kept, if no weeks or months are.
    KEEP: usize = "bramble.backup.keep", Users;
    /// The ID of the repository that was last seen there.
    ID: String = "bramble.backup.id", Users;
}

/// The time for which a new place's default schedule waits, so that no backup starts while the owner is still setting things up.
pub const START_DELAY: jiff::SignedDuration = jiff::SignedDuration::from_hours(3);

/// The time from which a place's next scheduled backup counts, which may be in the future. `first` has the schedule.
pub fn counted_from(
    place: &Secret,
    last_start: Option<Timestamp>,
    first: &Secret,
    now: Timestamp,
) -> Timestamp {
    // Before the first backup, the labels' last change is when the schedule was set.
    let last = last_start.unwrap_or(place.meta.updated_at);
    not_before(first, now).map_or(last, |start| last.max(start))
}

/// [`NOT_BEFORE`], unless it is so far in the future that the client's clock was wrong.
pub fn not_before(first: &Secret, now: Timestamp) -> Option<Timestamp> {
    NOT_BEFORE
        .get(&first.spec)
        .filter(|start| start.duration_since(now) < START_DELAY * 2)
}

/// The secret of a place. Its data are the repository's key and, on a second line, the server's credentials.
pub fn secret(place: BackupPlace, labels: Labels, key: &str, access: &serde_json::Value) -> SecretSpec {
    let data = match access.is_null() {
        true => key.to_owned(),
        false => format!("{key}\n{access}"),
    };
    SecretSpec {
        name: place.secret().to_owned(),
        labels: Some(labels),
        data: Some(Hidden::new(BASE64_STANDARD.encode(data))),
        ..SecretSpec::default()
    }
}

/// The key and the server's credentials in a place's secret.
pub fn key_and_access(secret: &SecretSpec) -> Option<(String, serde_json::Value)> {
    let data = BASE64_STANDARD.decode(secret.data.as_ref()?.reveal()).ok()?;
    let text = String::from_utf8(data).ok()?;
    let (key, access) = text.split_once('\n').unwrap_or((&text, ""));
    Some((key.to_owned(), serde_json::from_str(access).unwrap_or_default()))
}

/// The time of day and the zone of a schedule such as `CRON_TZ=Europe/Rome 0 3 * * *`; none unless it has this form.
pub fn daily(schedule: &str) -> Option<(String, &str)> {
    let words: Vec<&str> = schedule.strip_prefix("CRON_TZ=")?.split(' ').collect();
    let [zone, minute, hour, "*", "*", "*"] = words[..] else {
        return None;
    };
    Some((format!("{hour:0>2}:{minute:0>2}"), zone))
}
