//! Chooses the snapshots that are old. Pure.

use model::{ClusterMark, Snapshot, SnapshotTag};
use rustic_core::jiff::civil::Date;
use rustic_core::jiff::tz::TimeZone;
use rustic_core::jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// All snapshots stay for so long.
const RECENT: SignedDuration = SignedDuration::from_hours(48);

/// The snapshots that stay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retention {
    /// Each path keeps the last snapshot of so many days that have any. Backups by hand or before an update stay for so many days.
    pub days: usize,
    /// Each path also keeps the last snapshot of so many weeks that have any.
    #[serde(default)]
    pub weeks: usize,
    /// The same for months.
    #[serde(default)]
    pub months: usize,
    /// The time zone of those days; UTC if it is unknown.
    pub zone: String,
    /// Only this cluster's snapshots are removed.
    pub cluster: Option<ClusterMark>,
    /// IDs of snapshots that stay whatever their age.
    pub protected: Vec<String>,
}

/// The snapshots to keep of some, by the board that made them: several boards may have different volumes of one name.
type ByBoard<'a> = BTreeMap<&'a str, &'a Snapshot>;

impl Retention {
    /// The IDs of the snapshots that go. `sorted`: the oldest first.
    pub(crate) fn old(&self, sorted: &[Snapshot], now: Timestamp) -> BTreeSet<String> {
        let is_own = |one: &&Snapshot| self.cluster.as_ref().is_none_or(|cluster| cluster.made(one));
        let own: Vec<&Snapshot> = sorted.iter().filter(is_own).collect();
        let mut kept = self.last_of_periods(&own, self.days.max(1), |date| date);
        kept.extend(self.last_of_periods(&own, self.weeks, |date| {
            let week = date.iso_week_date();
            (week.year(), week.week())
        }));
        kept.extend(self.last_of_periods(&own, self.months, Date::first_of_month));
        // Each board's last snapshot stays at any age.
        kept.extend(self.last_of_periods(&own, 1, |_| Date::ZERO));
        kept.extend(
            own.iter()
                .filter(|one| self.is_young(one, now) || self.protected.contains(&one.id)),
        );
        let moments: BTreeSet<&str> = kept
            .iter()
            .filter_map(|one| one.tag(SnapshotTag::Moment))
            .collect();
        let ids: BTreeSet<&str> = kept.iter().map(|one| one.id.as_str()).collect();
        let stays = |one: &Snapshot| {
            ids.contains(one.id.as_str())
                || one
                    .tag(SnapshotTag::Moment)
                    .is_some_and(|moment| moments.contains(moment))
        };
        own.iter()
            .filter(|one| !stays(one))
            .map(|one| one.id.clone())
            .collect()
    }

    /// A snapshot from far in the future is not young: a clock was ahead.
    fn is_young(&self, snapshot: &Snapshot, now: Timestamp) -> bool {
        let age = now.duration_since(time_of(snapshot)).abs();
        let days = usize::try_from(age.as_hours() / 24).unwrap_or(usize::MAX);
        age < RECENT || snapshot.tag(SnapshotTag::Reason).is_some() && days < self.days
    }

    /// Each board's last snapshot in each of a path's last periods. A whole snapshot is kept rather than a later one that is incomplete.
    fn last_of_periods<'a, P: PartialEq>(
        &self,
        sorted: &[&'a Snapshot],
        count: usize,
        period_of: impl Fn(Date) -> P,
    ) -> Vec<&'a Snapshot> {
        let zone = TimeZone::get(&self.zone).unwrap_or(TimeZone::UTC);
        // The newest period first: that of a clock that was ahead may not have the last date.
        let mut by_path: BTreeMap<&str, Vec<(P, ByBoard<'_>)>> = BTreeMap::new();
        for &snapshot in sorted.iter().rev() {
            let period = period_of(zone.to_datetime(time_of(snapshot)).date());
            let of_path = by_path.entry(&snapshot.path).or_default();
            match of_path.iter_mut().find(|(known, _)| *known == period) {
                Some((_, of_period)) => keep_better(of_period, snapshot),
                None => of_path.push((period, ByBoard::from([(&*snapshot.host, snapshot)]))),
            }
        }
        let last = by_path
            .into_values()
            .flat_map(|of_path| of_path.into_iter().take(count));
        last.flat_map(|(_, of_period)| of_period.into_values()).collect()
    }
}

fn time_of(snapshot: &Snapshot) -> Timestamp {
    snapshot.time.parse().unwrap_or_default()
}

/// Keeps an older snapshot only in the place of an incomplete one.
fn keep_better<'a>(kept: &mut ByBoard<'a>, older: &'a Snapshot) {
    let newer = kept.entry(&older.host).or_insert(older);
    if !newer.is_whole() && older.is_whole() {
        *newer = older;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keeping(days: usize) -> Retention {
        Retention {
            days,
            ..Retention::default()
        }
    }

    fn much_later() -> Timestamp {
        "2030-01-01T00:00:00Z".parse().unwrap()
    }

    /// Snapshots of one volume, named by letters in this order.
    fn history(entries: &[(&str, &[&str])]) -> Vec<Snapshot> {
        let named = ('a'..).zip(entries);
        let all = named.map(|(id, (time, tags))| Snapshot {
            id: id.to_string(),
            time: format!("2026-12-{time}:00:00Z"),
            tags: tags.iter().map(|tag| (*tag).to_owned()).collect(),
            ..Snapshot::default()
        });
        all.collect()
    }

    fn gone(retention: &Retention, all: &[Snapshot]) -> String {
        let now = "2026-12-20T04:00:00Z".parse().unwrap();
        retention.old(all, now).into_iter().collect()
    }

    #[test]
    fn recent_backups_stay_and_so_do_those_that_were_asked_for() {
        let all = history(&[
            ("01T01", &["reason:by-hand"]),
            ("01T03", &[]),
            ("10T01", &["reason:before-update"]),
            ("10T02", &[]),
            ("10T03", &[]),
            ("19T02", &[]),
            ("19T03", &[]),
        ]);
        assert_eq!(gone(&keeping(14), &all), "ad");
        assert_eq!(gone(&keeping(1), &all), "abcde");
    }

    #[test]
    fn days_are_those_of_the_owners_zone() {
        // An evening, and the following night.
        let all = history(&[("10T02", &[]), ("10T11", &[])]);
        let in_california = Retention {
            zone: "America/Los_Angeles".to_owned(),
            ..keeping(14)
        };
        assert_eq!([gone(&keeping(14), &all), gone(&in_california, &all)], ["a", ""]);
    }

    #[test]
    fn another_clusters_backups_stay() {
        let all = history(&[
            ("01T03", &[]),
            ("02T03", &["cluster:old"]),
            ("04T03", &[]),
            ("05T03", &["cluster:new"]),
            ("06T03", &["cluster:new"]),
        ]);
        let own = Retention {
            cluster: Some(ClusterMark {
                founded: "2026-12-03T00:00:00Z".parse().unwrap(),
                id: "new".to_owned(),
            }),
            ..keeping(1)
        };
        assert_eq!(gone(&own, &all), "cd");
    }

    #[test]
    fn a_moment_stays_or_goes_as_a_whole() {
        let mut all = history(&[("10T03", &["moment:1"]), ("10T03", &["moment:1"]), ("10T09", &[])]);
        all[0].path = "/volumes/log".to_owned();
        assert_eq!(gone(&keeping(14), &all), "");
    }

    #[test]
    fn the_last_of_each_day_stays() {
        let snapshot = |id: &str, path: &str, time: &str, incomplete| Snapshot {
            id: id.to_owned(),
            path: path.to_owned(),
            time: time.to_owned(),
            incomplete,
            ..Snapshot::default()
        };
        let all = [
            snapshot("a", "/volumes/db", "2026-12-01T03:00:00Z", false),
            snapshot("b", "/volumes/db", "2026-12-02T03:00:00Z", false),
            snapshot("c", "/volumes/db", "2026-12-02T09:00:00Z", false),
            snapshot("d", "/volumes/db", "2026-12-05T03:00:00Z", false),
            snapshot("e", "/volumes/db", "2026-12-05T04:00:00Z", true),
            // Of a volume that is gone: its last one stays for ever.
            snapshot("f", "/volumes/web", "2026-01-01T03:00:00Z", false),
        ];
        let gone = |days| {
            keeping(days)
                .old(&all, much_later())
                .into_iter()
                .collect::<String>()
        };
        assert_eq!(gone(3), "be");
        assert_eq!(gone(2), "abe");
        assert_eq!(gone(0), "abce");
    }

    #[test]
    fn volumes_of_one_name_on_two_boards_both_stay() {
        let snapshot = |id: &str, host: &str, time: &str| Snapshot {
            id: id.to_owned(),
            host: host.to_owned(),
            path: "/volumes/data".to_owned(),
            time: time.to_owned(),
            ..Snapshot::default()
        };
        let all = [
            snapshot("a", "home-1", "2026-12-01T03:00:00Z"),
            snapshot("b", "home-2", "2026-12-01T03:01:00Z"),
            snapshot("c", "home-1", "2026-12-02T03:00:00Z"),
            snapshot("d", "home-2", "2026-12-02T03:01:00Z"),
            // The other one is off.
            snapshot("e", "home-2", "2026-12-03T03:01:00Z"),
        ];
        let gone = |days| {
            keeping(days)
                .old(&all, much_later())
                .into_iter()
                .collect::<String>()
        };
        assert_eq!(gone(2), "ab");
        assert_eq!(gone(1), "abd");
    }

    #[test]
    fn days_of_a_clock_that_was_ahead_push_out_no_newer_ones() {
        let snapshot = |id: &str, day: &str| Snapshot {
            id: id.to_owned(),
            time: format!("{day}T03:00:00Z"),
            ..Snapshot::default()
        };
        let sorted = [
            snapshot("a", "2027-06-01"),
            snapshot("b", "2027-06-02"),
            snapshot("c", "2026-06-03"),
            snapshot("d", "2026-06-04"),
            snapshot("e", "1970-01-01"),
        ];
        assert_eq!(
            keeping(2)
                .old(&sorted, much_later())
                .into_iter()
                .collect::<String>(),
            "abc"
        );
    }

    #[test]
    fn nightly_prunes_leave_the_last_backups_of_weeks_and_months() {
        let retention = Retention {
            weeks: 3,
            months: 4,
            ..keeping(2)
        };
        let mut now: Timestamp = "2026-09-01T03:00:00Z".parse().unwrap();
        let mut all = Vec::new();
        // Up to Thursday, 7 January.
        for _ in 0..129 {
            all.push(Snapshot {
                id: now.strftime("%m-%d").to_string(),
                time: now.to_string(),
                ..Snapshot::default()
            });
            let old = retention.old(&all, now);
            all.retain(|one| !old.contains(&one.id));
            now += SignedDuration::from_hours(24);
        }
        let kept = Vec::from_iter(all.iter().map(|one| one.id.as_str()));
        assert_eq!(
            kept,
            ["10-31", "11-30", "12-27", "12-31", "01-03", "01-06", "01-07"]
        );
    }
}
