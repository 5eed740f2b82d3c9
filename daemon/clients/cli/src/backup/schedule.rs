//! `bramble backup --schedule`, and the schedule in words.

use client::ApiClient;
use model::Keep;
use model::settings::Value as _;
use model::settings::backup::{SCHEDULE, daily};
use std::path::Path;
use workflows::backup::repository::Opened;
use workflows::backup::{Settings, schedule};

/// The link to the board's time zone.
const LOCALTIME: &str = "/etc/localtime";
/// Most symbolic links to follow.
const MAX_LINKS: usize = 8;

/// Schedules a daily backup, or removes the schedule.
pub(super) async fn set(api_client: &ApiClient, time: &str, keep: Option<Keep>) -> anyhow::Result<()> {
    let zone = local_zone();
    let current = SCHEDULE.get(&Settings::read(api_client).await?.labels);
    let time = match time {
        "off" => None,
        time => Some(time_and_zone(time, current.as_deref(), zone.as_deref())),
    };
    if let Some((_, zone)) = time {
        anyhow::ensure!(
            jiff::tz::TimeZone::get(zone).is_ok(),
            "unknown time zone {zone:?}: name one as in --schedule '03:00 Europe/Berlin'"
        );
    }
    println!("{}", describe(&schedule::set(api_client, time, keep).await?));
    Ok(())
}

/// Splits `HH:MM [ZONE]`. By default the schedule keeps its zone, which may be the browser's. UTC only stands for an unset zone.
fn time_and_zone<'a>(text: &'a str, schedule: Option<&'a str>, local: Option<&'a str>) -> (&'a str, &'a str) {
    let kept = schedule
        .and_then(daily)
        .map(|(_, zone)| zone)
        .filter(|zone| *zone != "UTC");
    text.split_once(' ')
        .unwrap_or((text, kept.or(local).unwrap_or("UTC")))
}

/// Reads the value of `--keep`.
pub(super) fn parse_keep(text: &str) -> Result<Keep, String> {
    Keep::parse(text).ok_or_else(|| format!("expected {}", Keep::ALLOWED))
}

/// Sets the default schedule for a new place if that is wanted, and returns the cluster's schedule in words.
pub(super) async fn set_up(
    api_client: &ApiClient,
    opened: &Opened,
    is_wanted: bool,
) -> anyhow::Result<String> {
    let zone = local_zone();
    let first = match is_wanted {
        true => schedule::set_up(api_client, zone.as_deref().unwrap_or("UTC"), opened).await?,
        false => Settings::read(api_client).await?,
    };
    let mut text = format!("Schedule: {}", describe(&first));
    if SCHEDULE.is_set(&first.labels) {
        if opened.has_own_backups && Keep::of(&first.labels).is_some() {
            text += "\nThe next scheduled backup removes this cluster's older backups there.";
        }
        text += &format!(
            "\nTo change that: bramble backup --schedule HH:MM --keep {}, or --schedule off",
            Keep::DEFAULT
        );
    }
    Ok(text)
}

/// This computer's time zone. Windows has no link.
fn local_zone() -> Option<String> {
    match cfg!(windows) {
        true => jiff::tz::TimeZone::try_system()
            .ok()?
            .iana_name()
            .map(str::to_owned),
        false => zone(Path::new(LOCALTIME)),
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

/// Describes the schedule for the user.
fn describe(settings: &Settings) -> String {
    describe_place(settings, settings)
}

/// The same with the state of a place. `first` has the schedule of both.
pub(super) fn describe_place(first: &Settings, place: &Settings) -> String {
    let Some(schedule) = SCHEDULE.get(&first.labels) else {
        return "no schedule (bramble backup --schedule 03:00)".to_owned();
    };
    let mut text = match daily(&schedule) {
        Some((time, zone)) => format!("daily at {time} ({zone})"),
        None => format!("on the schedule {schedule}"),
    };
    text += &format!(", {}", Keep::in_words(Keep::of(&first.labels)));
    let status = place.status();
    match (status.last_start, status.failure) {
        (Some(last), Some(reason)) => text + &format!("\nThe last backup, at {last}, failed: {reason}"),
        (Some(last), None) if status.is_unfinished => {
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
    fn a_new_time_keeps_the_zone_of_the_schedule() {
        let (berlin, local) = (Some("CRON_TZ=Europe/Berlin 0 3 * * *"), Some("Asia/Tokyo"));
        assert_eq!(time_and_zone("01:30", berlin, local), ("01:30", "Europe/Berlin"));
        assert_eq!(time_and_zone("01:30 UTC", berlin, local), ("01:30", "UTC"));
        assert_eq!(time_and_zone("01:30", None, local), ("01:30", "Asia/Tokyo"));
    }

    #[test]
    fn a_backup_that_has_not_ended_is_not_shown_as_made() {
        let mut settings = Settings::new(String::new(), String::new());
        let schedule = (SCHEDULE.label, "CRON_TZ=UTC 0 3 * * *");
        for (label, value) in [
            schedule,
            ("bramble.backup.last", "2026-12-01T03:00:00Z"),
            ("bramble.backup.unfinished", "true"),
        ] {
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
