//! The labels `bramble.update` and `bramble.update.*`: a service that follows its image's tag.

use crate::Schedule;
use jiff::{SignedDuration, Timestamp};
use model::{AppUpdateMode, Backoff, ImageCheck, ServiceSpec, UPDATE_LABEL};
use std::time::Duration;

/// The first retry of a failed check, unless the interval is shorter.
const FIRST_RETRY: Duration = Duration::from_secs(5 * 60);
/// The longest backoff of failed checks, unless the interval is longer.
const LAST_RETRY: Duration = Duration::from_secs(6 * 3600);
const MAX_DURATION: SignedDuration = SignedDuration::from_hours(365 * 24);
const MINUTES_OF_DAY: i64 = 24 * 60;

/// The settings of a service's updates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdatePolicy {
    /// `bramble.update`
    pub mode: AppUpdateMode,
    /// `bramble.update.window`, as text: [`UpdateWindow::parse`] is slow.
    pub window: Option<String>,
    /// `bramble.update.interval`: the time between two checks.
    pub interval: SignedDuration,
    /// `bramble.update.min_age`: the time for which the tag must have named an image.
    pub min_age: SignedDuration,
    /// `bramble.update.healthy_time`: the time for which all new tasks must run.
    pub healthy_time: SignedDuration,
    /// `bramble.update.backup`
    pub backup: UpdateBackup,
}

/// The data that must have a backup before an update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UpdateBackup {
    /// Everything that the service can write to. A mount that backups can't save blocks the update.
    #[default]
    All,
    /// The volumes that backups can save.
    Volumes,
    /// No data.
    Nothing,
}

impl Default for UpdatePolicy {
    fn default() -> Self {
        Self {
            mode: AppUpdateMode::Off,
            window: None,
            interval: SignedDuration::from_hours(6),
            min_age: SignedDuration::ZERO,
            healthy_time: SignedDuration::from_mins(5),
            backup: UpdateBackup::All,
        }
    }
}

impl UpdatePolicy {
    /// True if the registry is polled.
    pub fn is_on(&self) -> bool {
        self.mode != AppUpdateMode::Off
    }

    /// The time from `now` until the check after `last`; zero if that check is due.
    pub fn next_check(&self, last: &ImageCheck, now: Timestamp) -> Duration {
        let interval = self.interval.unsigned_abs();
        let backoff = Backoff::new(interval.min(FIRST_RETRY), interval.max(LAST_RETRY));
        let retries = last.failures.checked_sub(1);
        let pause = retries.map_or(interval, |retries| backoff.nth(retries));
        // The clock may have been set back since.
        pause.saturating_sub(now.duration_since(last.at).unsigned_abs())
    }

    /// The name of a label that is invalid or would have no effect on the service, and the reason.
    pub(super) fn misuse(&self, spec: &ServiceSpec) -> Option<(&'static str, String)> {
        if let Some(Err(problem)) = self.window.as_deref().map(UpdateWindow::parse) {
            return Some(("update.window", problem));
        }
        // These two apply to every update, also to that of a user's change.
        let without_polls = Self {
            healthy_time: self.healthy_time,
            backup: self.backup,
            ..Self::default()
        };
        let problem = match spec.labels.contains_key(UPDATE_LABEL) {
            true if spec.is_job() => super::NO_UPDATES,
            false if *self != without_polls => {
                "missing: set it to auto, notify or off, or remove its settings"
            }
            _ => return None,
        };
        Some(("update", problem.to_owned()))
    }

    /// Reads the label `bramble.NAME`. Returns false if the name is unknown.
    pub(super) fn read(&mut self, name: &str, value: &str) -> Result<bool, String> {
        match (name, value) {
            ("update", "auto") => self.mode = AppUpdateMode::Auto,
            ("update", "notify") => self.mode = AppUpdateMode::Notify,
            ("update", "off") => self.mode = AppUpdateMode::Off,
            ("update", _) => return Err(format!("{value} is none of auto, notify and off")),
            ("update.window", _) => self.window = Some(value.to_owned()),
            ("update.interval", _) => self.interval = duration(value)?,
            ("update.min_age", _) => self.min_age = duration(value)?,
            ("update.healthy_time", _) => self.healthy_time = super::limit(value)?,
            ("update.backup", "all") => self.backup = UpdateBackup::All,
            ("update.backup", "volumes") => self.backup = UpdateBackup::Volumes,
            ("update.backup", "none") => self.backup = UpdateBackup::Nothing,
            ("update.backup", _) => return Err(format!("{value} is none of all, volumes and none")),
            _ => return Ok(false),
        }
        Ok(true)
    }
}

/// `90s`, `12h`, `3d`
fn duration(text: &str) -> Result<SignedDuration, String> {
    model::duration::parse(text)
        .filter(|duration| (SignedDuration::from_secs(1)..=MAX_DURATION).contains(duration))
        .ok_or_else(|| format!("invalid duration {text}: expected one second to 365 days, such as 12h or 3d"))
}

/// The times at which updates may begin: `03:00-05:00`, or `Sat,Sun 23:00-02:00 Europe/Berlin`.
#[derive(Clone, Debug)]
pub struct UpdateWindow {
    opens: Schedule,
    length: SignedDuration,
}

impl UpdateWindow {
    /// Parses a window. The days are those on which it opens.
    ///
    /// # Errors
    /// A message that says what is invalid.
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid =
            || format!("invalid window {text}: expected 03:00-05:00, or Sat,Sun 03:00-05:00 Europe/Berlin");
        let words: Vec<&str> = text.split_whitespace().collect();
        let (days, times, zone) = match words[..] {
            [times] => ("*", times, "UTC"),
            [times, zone] if times.contains(':') => ("*", times, zone),
            [days, times] => (days, times, "UTC"),
            [days, times, zone] => (days, times, zone),
            _ => return Err(invalid()),
        };
        let (start, end) = times.split_once('-').ok_or_else(invalid)?;
        let (start, end) = minutes(start).zip(minutes(end)).ok_or_else(invalid)?;
        if start == end || start == MINUTES_OF_DAY {
            return Err(invalid());
        }
        let length = if end > start {
            end - start
        } else {
            end + MINUTES_OF_DAY - start
        };
        let cron = format!("CRON_TZ={zone} {} {} * * {days}", start % 60, start / 60);
        let opens = Schedule::parse(&cron).map_err(|error| match error {
            crate::ScheduleError::Zone(_) => error.to_string(),
            _ => invalid(),
        })?;
        Ok(Self {
            opens,
            length: SignedDuration::from_mins(length),
        })
    }

    /// The time at which the window opens next; none while it is open.
    pub fn closed_until(&self, now: Timestamp) -> Option<Timestamp> {
        let opens = self.opens.after(now.checked_sub(self.length).unwrap_or(now));
        Some(opens.unwrap_or(Timestamp::MAX)).filter(|opens| *opens > now)
    }
}

/// The minutes since midnight of `03:30`.
fn minutes(time: &str) -> Option<i64> {
    let (hour, minute) = time.split_once(':')?;
    let (hour, minute) = (hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?);
    Some(i64::from(hour) * 60 + i64::from(minute)).filter(|all| minute < 60 && *all <= MINUTES_OF_DAY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::LabelOptions;

    #[test]
    fn windows_follow_days_zones_and_midnight() {
        // The 26th is a Saturday.
        for (window, now, opens) in [
            ("03:00-05:00", "26T02:59", Some("26T03:00")),
            ("03:00-05:00", "26T03:00", None),
            ("03:00-05:00", "26T04:59", None),
            ("03:00-05:00", "26T05:00", Some("27T03:00")),
            ("03:00-05:00 Europe/Berlin", "26T04:30", Some("27T02:00")),
            ("Sat 23:00-02:00", "27T01:00", None),
            ("Mon-Fri 00:00-24:00", "26T12:00", Some("28T00:00")),
            ("sat,sun 3:30-4:00 UTC", "26T12:00", Some("27T03:30")),
            ("Sun, 03:00-05:00", "26T02:00", Some("27T03:00")),
        ] {
            let at = |time: &str| format!("2026-12-{time}:00Z").parse::<Timestamp>().unwrap();
            let found = UpdateWindow::parse(window).unwrap().closed_until(at(now));
            assert_eq!(found, opens.map(at), "{window} at {now}");
        }
    }

    #[test]
    fn invalid_labels_are_refused() {
        let check = |labels: &[(&str, &str)]| {
            let labels = labels.iter();
            let labels = labels.map(|(name, value)| (format!("bramble.update{name}"), (*value).to_owned()));
            LabelOptions::of_service(&ServiceSpec {
                labels: labels.collect(),
                ..ServiceSpec::default()
            })
        };
        for label in [
            ("", "yes"),
            (".windows", "03:00-05:00"),
            (".window", ""),
            (".window", "03:00"),
            (".window", "03:00-03:00"),
            (".window", "03:60-25:00"),
            (".window", "Caturday 03:00-05:00"),
            (".window", "03:00-05:00 Nowhere/Land"),
            (".interval", "0s"),
            (".min_age", "-3d"),
            (".min_age", "65535d"),
            (".healthy_time", "25h"),
            (".backup", "false"),
        ] {
            assert!(check(&[("", "auto"), label]).is_err(), "{label:?}");
        }
        assert!(check(&[(".min_age", "3d")]).is_err());
        assert!(check(&[(".backup", "none"), (".healthy_time", "1m")]).is_ok());
        let options = check(&[("", "off"), (".min_age", "3d")]).unwrap();
        assert_eq!(options.update.min_age, SignedDuration::from_hours(72));
    }

    #[test]
    fn failed_checks_back_off() {
        let minutes = |interval, failures| {
            let policy = UpdatePolicy {
                interval: SignedDuration::from_mins(interval),
                ..UpdatePolicy::default()
            };
            let last = ImageCheck {
                failures,
                ..ImageCheck::default()
            };
            policy.next_check(&last, last.at).as_secs() / 60
        };
        assert_eq!(
            [0, 1, 2, 3, 99].map(|n| minutes(1440, n)),
            [1440, 5, 10, 20, 1440]
        );
        assert_eq!([0, 1, 2, 3, 99].map(|n| minutes(1, n)), [1, 1, 2, 4, 360]);
    }
}
