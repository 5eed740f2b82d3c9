//! Snapshots that are not pruned until the owner decides: those that a restore has passed over, those from before
//! a loss of files, and those with the good versions of rotten files.

use super::SavedSize;
use model::settings::Value;
use model::{AppSnapshot, RottenFiles, Snapshot};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::fmt;

/// The snapshots that are held at one time.
const MAX_HELD: usize = 128;
/// The snapshots that one volume holds in one repository from before losses, and again for rotten files.
const MAX_BEFORE_LOSSES: usize = 16;

/// A snapshot that is held.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HeldSnapshot {
    /// The snapshot.
    pub backup: AppSnapshot,
    /// The ID of its repository, which may become the other place; empty if no board had reported that ID.
    pub repository: String,
    /// What the volume had lost since this snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<SavedSize>,
    /// The files that have rotted since this snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rotten: Option<RottenFiles>,
}

impl HeldSnapshot {
    /// True if the snapshot is held because a restore has passed it over.
    pub fn is_passed_over(&self) -> bool {
        self.lost.is_none() && self.rotten.is_none()
    }

    fn has_same_reason(&self, other: &Self) -> bool {
        self.lost.is_some() == other.lost.is_some() && self.rotten.is_some() == other.rotten.is_some()
    }
}

/// All snapshots that are held, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldSnapshots(pub Vec<HeldSnapshot>);

impl HeldSnapshots {
    /// Holds snapshots that a restore has passed over.
    pub fn add(&mut self, snapshots: &[AppSnapshot], repository: &str) {
        self.insert(snapshots.iter().map(|backup| HeldSnapshot {
            backup: backup.clone(),
            repository: repository.to_owned(),
            ..HeldSnapshot::default()
        }));
    }

    /// Holds more snapshots. At the limit, the volume with the most snapshots loses the oldest that was passed over, or else its newest.
    pub fn insert(&mut self, snapshots: impl IntoIterator<Item = HeldSnapshot>) {
        for new in snapshots {
            let of_kind = || self.0.iter().filter(|held| held.has_same_reason(&new));
            let is_known = of_kind().any(|held| held.backup.snapshot == new.backup.snapshot);
            let siblings = of_kind()
                .filter(|held| held.backup.volume == new.backup.volume && held.repository == new.repository)
                .count();
            if !is_known && (new.is_passed_over() || siblings < MAX_BEFORE_LOSSES) {
                self.0.push(new);
            }
        }
        self.0.sort_by_key(|held| held.backup.time);
        while self.0.len() > MAX_HELD {
            let count = |volume: &str| self.0.iter().filter(|held| held.backup.volume == volume).count();
            let dropped = self.0.iter().enumerate().max_by_key(|(at, held)| {
                (
                    count(&held.backup.volume),
                    held.is_passed_over().then_some(Reverse(*at)),
                )
            });
            let at = dropped.map_or(0, |(at, _)| at);
            self.0.remove(at);
        }
    }

    /// The warning for a restore that takes a snapshot from after a loss of files.
    pub fn loss_notice(&self, chosen: &Snapshot) -> Option<String> {
        let name = chosen.volume()?;
        let held = self
            .0
            .iter()
            .rfind(|held| held.lost.is_some() && held.backup.volume == name)?;
        if chosen.has_id(&held.backup.snapshot) || held.backup.time > chosen.timestamp() {
            return None;
        }

        let time = held.backup.time.strftime("%Y-%m-%d %H:%M UTC");
        Some(format!(
            "{name} had lost much of its files before this backup. Its backup from {time} is held: bramble \
             backup ls shows how to restore that."
        ))
    }

    /// Ends the hold of a passed-over snapshot that was restored, and of its volume's older ones. Only the owner dismisses a loss.
    pub fn release(&mut self, snapshot: &str) {
        let is_meant = |held: &HeldSnapshot| held.is_passed_over() && held.backup.snapshot == snapshot;
        let Some(at) = self.0.iter().position(is_meant) else {
            return;
        };
        let newer = self.0.split_off(at + 1);
        let volume = self.0[at].backup.volume.clone();
        self.0
            .retain(|held| !held.is_passed_over() || held.backup.volume != volume);
        self.0.extend(newer);
    }
}

impl fmt::Display for HeldSnapshots {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(&self.0).map_err(|_| fmt::Error)?)
    }
}

impl Value for HeldSnapshots {
    const ALLOWED: &'static str = "a list of snapshots in JSON";

    fn parse(text: &str) -> Option<Self> {
        let mut all: Vec<HeldSnapshot> = serde_json::from_str(text).ok()?;
        all.truncate(MAX_HELD);
        Some(Self(all))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{BackupPlace, Timestamp};

    fn snapshot(volume: &str, second: i64) -> AppSnapshot {
        AppSnapshot {
            volume: volume.to_owned(),
            snapshot: format!("{volume}{second}"),
            time: Timestamp::from_second(second).unwrap(),
            ..AppSnapshot::default()
        }
    }

    fn ids(held: &HeldSnapshots) -> Vec<&str> {
        held.0.iter().map(|one| one.backup.snapshot.as_str()).collect()
    }

    #[test]
    fn a_restored_snapshot_is_released_with_the_older_ones_of_its_volume() {
        let mut held = HeldSnapshots::default();
        let all = [("a", 3), ("a", 1), ("b", 1), ("a", 2), ("a", 2)];
        held.add(&all.map(|(volume, second)| snapshot(volume, second)), "usb");
        assert_eq!(HeldSnapshots::parse(&held.to_string()), Some(held.clone()));
        held.release("other");
        assert_eq!(ids(&held), ["a1", "b1", "a2", "a3"]);
        held.release("a2");
        assert_eq!(ids(&held), ["b1", "a3"]);
    }

    #[test]
    fn many_snapshots_of_one_volume_push_out_no_other_volume() {
        let mut held = HeldSnapshots::default();
        held.add(&[snapshot("b", 0)], "usb");
        held.add(
            &Vec::from_iter((1..=200).map(|second| snapshot("a", second))),
            "usb",
        );
        let ids = ids(&held);
        assert_eq!((ids.len(), ids[0], ids[1]), (MAX_HELD, "b0", "a74"));
    }

    #[test]
    fn the_first_loss_outlasts_later_losses_and_restores() {
        let mut held = HeldSnapshots::default();
        held.insert((0..200).map(|second| HeldSnapshot {
            backup: snapshot("a", second),
            repository: "usb".to_owned(),
            lost: Some(SavedSize::default()),
            rotten: None,
        }));
        held.add(
            &Vec::from_iter((0..200).map(|second| snapshot("a", second))),
            "usb",
        );
        held.release("a0");
        held.release("a199");
        assert_eq!((held.0.len(), ids(&held)[0]), (MAX_BEFORE_LOSSES, "a0"));
    }

    #[test]
    fn a_folders_loss_is_named_and_restored_as_a_volume() {
        let backup = AppSnapshot {
            snapshot: "abc".to_owned(),
            ..snapshot("/srv/my photos", 60)
        };
        assert_eq!(
            backup.restore_command_as(BackupPlace::First, "before"),
            "bramble restore --volume '/srv/my photos' --snapshot abc --as srv-my-photos-before"
        );
        let held = HeldSnapshots(vec![HeldSnapshot {
            backup,
            repository: String::new(),
            lost: Some(SavedSize::default()),
            rotten: None,
        }]);
        for (name, second, is_named) in [
            ("/srv/my photos", 90, true),
            ("/srv/my photos", 30, false),
            ("db", 90, false),
        ] {
            let chosen = Snapshot {
                path: model::snapshot_path(name),
                time: Timestamp::from_second(second).unwrap().to_string(),
                ..Snapshot::default()
            };
            assert_eq!(held.loss_notice(&chosen).is_some(), is_named);
        }
    }
}
