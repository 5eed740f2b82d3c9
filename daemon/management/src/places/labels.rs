//! A place's status as labels of its secret.
//!
//! The API shows and accepts the status in this form. Releases up to 5eaef471 also store it so, and this release does
//! until every manager can read a [`super::PlaceRecord`].

use super::{AcceptedFiles, HeldSnapshots, PlaceStatus, SizeBaselines};
use model::Timestamp;
use model::settings::{Labelled, Setting};

const LAST: Setting<Timestamp> = Setting::new("bramble.backup.last");
const UNFINISHED: Setting<bool> = Setting::new("bramble.backup.unfinished");
const FAILED: Setting<String> = Setting::new("bramble.backup.failed");
const FAILURES: Setting<usize> = Setting::new("bramble.backup.failures");
const FOREIGN: Setting<String> = Setting::new("bramble.backup.foreign");
const DAMAGED: Setting<String> = Setting::new("bramble.backup.damaged");
const UNREPAIRED: Setting<bool> = Setting::new("bramble.backup.unrepaired");
const APPEND_ONLY: Setting<bool> = Setting::new("bramble.backup.append-only");
const HELD: Setting<HeldSnapshots> = Setting::new("bramble.backup.held");
const BASELINES: Setting<SizeBaselines> = Setting::new("bramble.backup.baselines");
const ACCEPTED: Setting<AcceptedFiles> = Setting::new("bramble.backup.accepted");
const MISSED_WRITE: Setting<String> = Setting::new("bramble.backup.missed-write");

impl PlaceStatus {
    /// Reads the labels. An invalid value counts as absent.
    pub fn of_labels(labels: &impl Labelled) -> Self {
        Self {
            last_start: LAST.get(labels),
            is_unfinished: UNFINISHED.get(labels).unwrap_or_default(),
            failure: FAILED.get(labels),
            failed_attempts: FAILURES.get(labels).unwrap_or_default(),
            foreign_backup: FOREIGN.get(labels),
            damage: DAMAGED.get(labels),
            is_unrepaired: UNREPAIRED.get(labels).unwrap_or_default(),
            is_append_only: APPEND_ONLY.get(labels).unwrap_or_default(),
            held: HELD.get(labels).unwrap_or_default(),
            baselines: BASELINES.get(labels).unwrap_or_default(),
            accepted: ACCEPTED.get(labels).unwrap_or_default(),
            missed_write_on: MISSED_WRITE.get(labels),
        }
    }

    /// Replaces the status in the labels. A field with its default value has no label, as earlier releases only
    /// test whether some labels exist.
    pub fn write_labels(&self, labels: &mut impl Labelled) {
        LAST.set(labels, self.last_start);
        UNFINISHED.set(labels, unless_default(&self.is_unfinished));
        FAILED.set(labels, self.failure.clone());
        FAILURES.set(labels, unless_default(&self.failed_attempts));
        FOREIGN.set(labels, self.foreign_backup.clone());
        DAMAGED.set(labels, self.damage.clone());
        UNREPAIRED.set(labels, unless_default(&self.is_unrepaired));
        APPEND_ONLY.set(labels, unless_default(&self.is_append_only));
        HELD.set(labels, unless_default(&self.held));
        BASELINES.set(labels, unless_default(&self.baselines));
        ACCEPTED.set(labels, unless_default(&self.accepted));
        MISSED_WRITE.set(labels, self.missed_write_on.clone());
    }

    /// Changes the status in the labels.
    pub fn edit_labels<T>(labels: &mut impl Labelled, change: impl FnOnce(&mut Self) -> T) -> T {
        let mut status = Self::of_labels(labels);
        let result = change(&mut status);
        status.write_labels(labels);
        result
    }
}

fn unless_default<T: Clone + Default + PartialEq>(value: &T) -> Option<T> {
    (*value != T::default()).then(|| value.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Labels;

    /// In the form that 5eaef471 writes.
    const ALL: [(&str, &str); 10] = [
        ("last", "2026-12-01T03:00:00Z"),
        ("unfinished", "true"),
        ("failed", "the disk is full"),
        ("failures", "2"),
        ("foreign", "2026-11-01T04:00:00.5+01:00"),
        ("damaged", "a pack is missing"),
        ("unrepaired", "true"),
        ("append-only", "true"),
        (
            "held",
            r#"[{"Backup":{"Volume":"db","Node":"n","Snapshot":"a","Time":"2026-11-30T03:00:00Z"},"Repository":"r","Lost":{"Files":1,"Bytes":2}}]"#,
        ),
        (
            "baselines",
            r#"[{"Volume":"db","Repository":"r","Last":{"Snapshot":"b","Time":"2026-11-30T03:00:00Z","Size":{"Files":3,"Bytes":4}}}]"#,
        ),
    ];

    #[test]
    fn every_label_survives_the_stored_form() {
        let pairs = ALL.map(|(name, value)| (format!("bramble.backup.{name}"), value.to_owned()));
        let labels = Labels::from(pairs);

        let stored = serde_json::to_string(&PlaceStatus::of_labels(&labels)).unwrap();
        let status: PlaceStatus = serde_json::from_str(&stored).unwrap();
        let mut shown = Labels::new();
        status.write_labels(&mut shown);
        assert_eq!(shown, labels);

        PlaceStatus::default().write_labels(&mut shown);
        assert_eq!(shown, Labels::new());
    }
}
