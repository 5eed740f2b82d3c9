//! The backup schedule: a cron expression that the leader follows.

use super::settings::Settings;
use anyhow::{Context as _, bail};
use client::ApiClient;
use model::Labels;
use model::settings::backup::{FAILED, FAILURES, FOREIGN, KEEP, LAST, SCHEDULE, UNFINISHED};

/// Default retention, in days.
const DEFAULT_DAYS: usize = 14;

/// Schedules a daily backup at `HH:MM` in a time zone, or removes the schedule. `keep`: the retention in days. Returns the new settings.
///
/// # Errors
/// If the time is invalid, or backups are not set up.
pub async fn set(
    api_client: &ApiClient,
    daily: Option<(&str, &str)>,
    keep: Option<usize>,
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
fn change_labels(labels: &mut Labels, schedule: Option<String>, keep: Option<usize>) {
    for label in [
        LAST.label,
        FAILED.label,
        FAILURES.label,
        UNFINISHED.label,
        FOREIGN.label,
    ] {
        labels.remove(label);
    }
    if schedule.is_some() {
        KEEP.set(labels, keep.or(KEEP.get(labels)).or(Some(DEFAULT_DAYS)));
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
            change_labels(&mut settings.labels, schedule, keep);
            SCHEDULE.get(&settings.labels).and(KEEP.get(&settings.labels))
        };
        assert_eq!(kept(Some("@daily"), None), Some(14));
        assert_eq!(kept(Some("@daily"), Some(60)), Some(60));
        assert_eq!(kept(Some("@hourly"), None), Some(60));
        // The schedule was off for a while.
        assert_eq!(kept(None, None), None);
        assert_eq!(kept(Some("@daily"), None), Some(60));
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
}
