//! The rule by which a backup is old, for conditions and the status of apps alike.

use jiff::SignedDuration;
use model::settings::backup::SCHEDULE;
use model::{BackupPlace, Timestamp};
use spec::Schedule;
use state::View;

/// The time after a missed backup in which the next night may make up for it.
const GRACE: SignedDuration = SignedDuration::from_hours(36);
/// The age of an old backup, if there is no schedule.
const UNSCHEDULED: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Judges the age of backups by the cluster's schedule.
pub struct BackupAge {
    schedule: Option<Schedule>,
    now: Timestamp,
}

impl BackupAge {
    /// The rule at a time.
    pub fn new(view: &View, now: Timestamp) -> Self {
        let text = view
            .backup_place(BackupPlace::First)
            .and_then(|first| SCHEDULE.get(&first.spec));
        let schedule = text.and_then(|text| Schedule::parse(&text).ok());
        Self { schedule, now }
    }

    /// True if the cluster has a valid schedule.
    pub fn has_schedule(&self) -> bool {
        self.schedule.is_some()
    }

    /// True if a volume that was last saved at this time should have a newer backup.
    pub fn is_old(&self, saved: Timestamp) -> bool {
        match self.schedule.as_ref().and_then(|schedule| schedule.after(saved)) {
            Some(due) => self.now.duration_since(due) > GRACE,
            None => self.now.duration_since(saved) > UNSCHEDULED,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_old_after_two_missed_nights_or_a_week_without_a_schedule() {
        let at = |hours: i64| Timestamp::from_second(hours * 3600).unwrap();
        for (cron, last_good_hour) in [
            (Some("CRON_TZ=UTC 0 3 * * *"), 63),
            (Some("CRON_TZ=UTC 0 3 1 * *"), 31 * 24 + 39),
            (None, 7 * 24 + 4),
        ] {
            let is_old = [last_good_hour, last_good_hour + 1].map(|hour| {
                let schedule = cron.map(|text| Schedule::parse(text).unwrap());
                let age = BackupAge {
                    schedule,
                    now: at(hour),
                };
                age.is_old(at(4))
            });
            assert_eq!(is_old, [false, true], "{cron:?}");
        }
    }
}
