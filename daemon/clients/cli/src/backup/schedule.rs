//! The backup schedule: a cron expression that the leader follows.

use super::settings::Settings;
use anyhow::{Context as _, bail};
use client::ApiClient;
use model::Labels;
use model::backup_secret::{FAILED, FAILURES, KEEP, LAST, SCHEDULE, UNFINISHED};
use std::path::Path;

/// Default retention, in days.
const DEFAULT_DAYS: usize = 14;
/// The link to the board's time zone.
const LOCALTIME: &str = "/etc/localtime";
/// Most symbolic links to follow.
const MAX_LINKS: usize = 8;

/// `bramble backup --schedule`
pub(super) async fn set(api_client: &ApiClient, time: &str, keep: Option<usize>) -> anyhow::Result<()> {
    let mut settings = Settings::read(api_client).await?;
    let schedule = match time {
        "off" => None,
        _ if keep == Some(0) => bail!("--keep 0 would remove all backups"),
        time => Some(cron(time, zone(Path::new(LOCALTIME)).as_deref())?),
    };
    change_labels(&mut settings.labels, schedule, keep);
    settings.write_labels(api_client).await?;
    println!("{}", describe(&settings));
    Ok(())
}

/// Sets or removes the schedule. The time of the last backup is cleared, so the leader counts from this change.
///
/// Without `keep`, the retention is unchanged: a shorter default would make the next backup delete backups that the user still wants.
pub(super) fn change_labels(labels: &mut Labels, schedule: Option<String>, keep: Option<usize>) {
    for label in [SCHEDULE, LAST, FAILED, FAILURES, UNFINISHED] {
        labels.remove(label);
    }
    if let Some(schedule) = schedule {
        labels.insert(SCHEDULE.to_owned(), schedule);
        if let Some(days) = keep {
            labels.insert(KEEP.to_owned(), days.to_string());
        }
        labels
            .entry(KEEP.to_owned())
            .or_insert_with(|| DEFAULT_DAYS.to_string());
    }
}

/// The name of the time zone that a link points to. In the image, the link points to another link.
fn zone(link: &Path) -> Option<String> {
    let mut link = link.to_owned();
    for _ in 0..MAX_LINKS {
        let target = std::fs::read_link(&link).ok()?;
        if let Some((_, zone)) = target.to_string_lossy().split_once("zoneinfo/") {
            return Some(zone.to_owned());
        }
        link = link.parent()?.join(target);
    }
    None
}

/// Converts `HH:MM` to a cron expression.
pub(super) fn cron(time: &str, zone: Option<&str>) -> anyhow::Result<String> {
    let wrong = || format!("--schedule {time}: expected a time such as 03:00, or off");
    let (hour, minute) = time.split_once(':').with_context(wrong)?;
    let (hour, minute): (u8, u8) = (
        hour.parse().with_context(wrong)?,
        minute.parse().with_context(wrong)?,
    );
    if hour > 23 || minute > 59 {
        bail!(wrong());
    }
    let zone = zone.unwrap_or("UTC");
    Ok(format!("CRON_TZ={zone} {minute} {hour} * * *"))
}

/// Describes the schedule for the user.
pub(super) fn describe(settings: &Settings) -> String {
    let label = |name: &str| settings.labels.get(name).map(String::as_str);
    let Some(schedule) = label(SCHEDULE) else {
        return "no schedule (bramble backup --schedule 03:00)".to_owned();
    };
    let mut words = schedule.split(' ');
    let zone = words
        .next()
        .and_then(|zone| zone.strip_prefix("CRON_TZ="))
        .unwrap_or("UTC");
    let (minute, hour) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let mut text = format!("daily at {hour:0>2}:{minute:0>2} ({zone})");
    if let Some(days) = label(KEEP) {
        text += &format!(", kept for {days} days");
    }
    match (label(LAST), label(FAILED)) {
        (Some(last), Some(reason)) => text + &format!("\nThe last backup, at {last}, failed: {reason}"),
        (Some(last), None) if label(UNFINISHED).is_some() => {
            text + &format!("\nThe backup started at {last} is under way: see bramble operation ls")
        }
        (Some(last), None) => text + &format!("; the last one was at {last}"),
        (None, _) => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_that_has_not_ended_is_not_shown_as_made() {
        let mut settings = Settings::new(String::new(), String::new());
        let schedule = (SCHEDULE, "CRON_TZ=UTC 0 3 * * *");
        for (label, value) in [schedule, (LAST, "2026-12-01T03:00:00Z"), (UNFINISHED, "true")] {
            settings.labels.insert(label.to_owned(), value.to_owned());
        }
        assert!(describe(&settings).contains("is under way"));
    }

    #[test]
    fn another_time_keeps_as_many_days() {
        let mut settings = Settings::new(String::new(), String::new());
        let mut kept = |schedule: Option<&str>, keep: Option<usize>| {
            let schedule = schedule.map(str::to_owned);
            change_labels(&mut settings.labels, schedule, keep);
            settings
                .labels
                .get(SCHEDULE)
                .and(settings.labels.get(KEEP))?
                .parse::<usize>()
                .ok()
        };
        assert_eq!(kept(Some("@daily"), None), Some(14));
        assert_eq!(kept(Some("@daily"), Some(60)), Some(60));
        assert_eq!(kept(Some("@hourly"), None), Some(60));
        // The schedule was off for a while.
        assert_eq!(kept(None, None), None);
        assert_eq!(kept(Some("@daily"), None), Some(60));
    }

    #[test]
    fn the_time_zone_is_found_behind_several_links() {
        use std::os::unix::fs::symlink;
        let root = tempfile::tempdir().unwrap();
        for folder in ["etc", "run"] {
            std::fs::create_dir(root.path().join(folder)).unwrap();
        }
        let (first, second) = (
            root.path().join("etc/localtime"),
            root.path().join("run/localtime"),
        );
        assert_eq!(zone(&first), None);
        symlink("../run/localtime", &first).unwrap();
        symlink("/usr/share/zoneinfo/Europe/Berlin", &second).unwrap();
        for link in [first, second] {
            assert_eq!(zone(&link).as_deref(), Some("Europe/Berlin"));
        }
    }

    #[test]
    fn a_time_becomes_a_schedule() {
        assert_eq!(
            cron("03:05", Some("Europe/Berlin")).unwrap(),
            "CRON_TZ=Europe/Berlin 5 3 * * *"
        );
        assert_eq!(cron("23:59", None).unwrap(), "CRON_TZ=UTC 59 23 * * *");
        for wrong in ["", "3", "24:00", "12:60", "-1:00", "daily"] {
            assert!(cron(wrong, None).is_err(), "{wrong}");
        }
    }
}
