//! The backup schedule: a cron expression that the leader follows.

use super::repository::Opened;
use super::settings::Settings;
use anyhow::{Context as _, bail};
use client::ApiClient;
use management::places::PlaceStatus;
use model::settings::backup::{NOT_BEFORE, SCHEDULE, START_DELAY};
use model::{Keep, Labels, Timestamp};

/// The time of the nightly backup that a new place gets.
pub const USUAL_TIME: &str = "03:00";

/// Gives the first place, which was just stored, the default schedule unless it has a schedule. Returns its settings.
///
/// # Errors
/// If the leader rejects the change.
pub async fn set_up(api_client: &ApiClient, zone: &str, opened: &Opened) -> anyhow::Result<Settings> {
    let mut settings = Settings::read(api_client).await?;
    if !SCHEDULE.is_set(&settings.labels) {
        let start = Timestamp::now().checked_add(START_DELAY)?;
        add_default(
            &mut settings.labels,
            cron(USUAL_TIME, zone)?,
            start,
            opened.has_own_backups,
        );
        settings.write_labels(api_client).await?;
    }
    Ok(settings)
}

/// The owner has not asked for this schedule, so it prunes no existing backups, and still waits at another cluster's place.
fn add_default(labels: &mut Labels, schedule: String, start: Timestamp, has_own_backups: bool) {
    let foreign = PlaceStatus::of_labels(labels).foreign_backup;
    change_labels(labels, Some(schedule), None);
    PlaceStatus::edit_labels(labels, |status| status.foreign_backup = foreign);
    NOT_BEFORE.set(labels, Some(start));
    if has_own_backups {
        Keep::store(None, labels);
    }
}

/// Schedules a daily backup at `HH:MM` in a time zone, or removes the schedule. Returns the new settings.
///
/// # Errors
/// If the time is invalid, or backups are not set up.
pub async fn set(
    api_client: &ApiClient,
    daily: Option<(&str, &str)>,
    keep: Option<Keep>,
) -> anyhow::Result<Settings> {
    let mut settings = Settings::read(api_client).await?;
    let schedule = daily.map(|(time, zone)| cron(time, zone));
    change_labels(&mut settings.labels, schedule.transpose()?, keep);
    settings.write_labels(api_client).await?;
    Ok(settings)
}

/// Sets or removes the schedule. The time of the last backup is cleared, so the leader counts from this change.
///
/// Without `keep`, the retention is unchanged: a shorter default would make the next backup delete backups that the user still wants.
fn change_labels(labels: &mut Labels, schedule: Option<String>, keep: Option<Keep>) {
    NOT_BEFORE.set(labels, None);
    PlaceStatus::edit_labels(labels, |status| {
        status.clear_attempts();
        status.foreign_backup = None;
    });

    if schedule.is_some() {
        let is_first = !SCHEDULE.is_set(labels) && Keep::of(labels).is_none();
        if let Some(keep) = keep.or(is_first.then_some(Keep::DEFAULT)) {
            Keep::store(Some(keep), labels);
        }
    }
    SCHEDULE.set(labels, schedule);
}

/// Converts `HH:MM` to a cron expression.
fn cron(time: &str, zone: &str) -> anyhow::Result<String> {
    let wrong = || format!("--schedule {time}: expected a time such as 03:00, or off");
    let (hour, minute) = time.split_once(':').with_context(wrong)?;
    let (hour, minute): (u8, u8) = (
        hour.parse().with_context(wrong)?,
        minute.parse().with_context(wrong)?,
    );
    if hour > 23 || minute > 59 {
        bail!(wrong());
    }
    Ok(format!("CRON_TZ={zone} {minute} {hour} * * *"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_time_keeps_as_many_days() {
        let mut settings = Settings::new(String::new(), String::new());
        let mut kept = |schedule: Option<&str>, keep: Option<usize>| {
            let schedule = schedule.map(str::to_owned);
            change_labels(&mut settings.labels, schedule, keep.map(Keep::daily));
            SCHEDULE.get(&settings.labels).and(Keep::of(&settings.labels))
        };
        assert_eq!(kept(Some("@daily"), None), Some(Keep::DEFAULT));
        assert_eq!(kept(Some("@daily"), Some(60)), Some(Keep::daily(60)));
        assert_eq!(kept(Some("@hourly"), None), Some(Keep::daily(60)));
        // The schedule was off for a while.
        assert_eq!(kept(None, None), None);
        assert_eq!(kept(Some("@daily"), None), Some(Keep::daily(60)));
    }

    #[test]
    fn a_time_becomes_a_schedule() {
        assert_eq!(
            cron("03:05", "Europe/Berlin").unwrap(),
            "CRON_TZ=Europe/Berlin 5 3 * * *"
        );
        assert_eq!(cron("23:59", "UTC").unwrap(), "CRON_TZ=UTC 59 23 * * *");
        for wrong in ["", "3", "24:00", "12:60", "-1:00", "daily"] {
            assert!(cron(wrong, "UTC").is_err(), "{wrong}");
        }
    }

    #[test]
    fn the_default_schedule_leaves_existing_backups_alone() {
        for (has_own_backups, keep) in [(false, Some(Keep::DEFAULT)), (true, None)] {
            let mut labels = Labels::new();
            PlaceStatus::edit_labels(&mut labels, |status| {
                status.foreign_backup = Some("then".to_owned())
            });
            add_default(
                &mut labels,
                "@daily".to_owned(),
                Timestamp::UNIX_EPOCH,
                has_own_backups,
            );
            assert!(SCHEDULE.is_set(&labels) && NOT_BEFORE.is_set(&labels));
            assert!(PlaceStatus::of_labels(&labels).foreign_backup.is_some());
            change_labels(&mut labels, Some("@hourly".to_owned()), None);
            assert_eq!((Keep::of(&labels), NOT_BEFORE.get(&labels)), (keep, None));
        }
    }
}
