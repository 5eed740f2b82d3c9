//! `bramble backup --schedule`, and the schedule in words.

use anyhow::bail;
use client::ApiClient;
use model::backup_secret::{FAILED, KEEP, LAST, SCHEDULE, UNFINISHED};
use std::path::Path;
use workflows::backup::{Settings, schedule};

/// The link to the board's time zone.
const LOCALTIME: &str = "/etc/localtime";
/// Most symbolic links to follow.
const MAX_LINKS: usize = 8;

/// Schedules a daily backup in this computer's time zone, or removes the schedule.
pub(super) async fn set(api_client: &ApiClient, time: &str, keep: Option<usize>) -> anyhow::Result<()> {
    let zone = zone(Path::new(LOCALTIME));
    let daily = match time {
        "off" => None,
        _ if keep == Some(0) => bail!("--keep 0 would remove all backups"),
        time => Some((time, zone.as_deref().unwrap_or("UTC"))),
    };
    println!("{}", describe(&schedule::set(api_client, daily, keep).await?));
    Ok(())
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

/// Describes the schedule for the user.
fn describe(settings: &Settings) -> String {
    describe_place(settings, settings)
}

/// The same with the state of a place. `first` has the schedule of both.
pub(super) fn describe_place(first: &Settings, place: &Settings) -> String {
    let label = |name: &str| {
        let owner = if [SCHEDULE, KEEP].contains(&name) {
            first
        } else {
            place
        };
        owner.labels.get(name).map(String::as_str)
    };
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
}
