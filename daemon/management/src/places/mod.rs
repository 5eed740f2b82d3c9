//! What the leader remembers about a place of backups: its attempts, its checks, and the snapshots that must not
//! be pruned.
//!
//! The place's location, key and schedule are [settings](model::settings::backup).

mod held_snapshots;
mod labels;
mod rotten_files;
mod size_baselines;

pub use held_snapshots::{HeldSnapshot, HeldSnapshots};
pub use rotten_files::{AcceptedFile, AcceptedFiles};
pub use size_baselines::{SavedSize, SizeBaseline, SizeBaselines, SizedBackup};

use model::{AppSnapshot, Meta, SecretId, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The object that stores a place's status.
///
/// Each change also updates the place's secret, so the secret's version protects the status from a client that
/// writes back labels which it has read earlier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PlaceRecord {
    /// The secret with the place's settings. The record ends with that secret.
    pub secret: SecretId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The status.
    pub status: PlaceStatus,
}

/// The status of a place.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PlaceStatus {
    /// The time at which the last scheduled backup began.
    pub last_start: Option<Timestamp>,
    /// True from the beginning of a scheduled backup to its end.
    pub is_unfinished: bool,
    /// The reason why the last scheduled backup failed.
    pub failure: Option<String>,
    /// The number of that backup's attempts that have failed.
    pub failed_attempts: usize,
    /// The time of another cluster's last backup there, as its snapshot states it. Scheduled backups wait until
    /// a user decides that this cluster's backups go there too.
    pub foreign_backup: Option<String>,
    /// The damage that the last check, or a later restore, has found.
    pub damage: Option<String>,
    /// True if that damage is not repaired.
    pub is_unrepaired: bool,
    /// True if the server refused to delete when it was last asked.
    pub is_append_only: bool,
    /// Of the first place: the snapshots of both places that are held for the owner.
    pub held: HeldSnapshots,
    /// Of the first place: the volumes' earlier sizes at both places.
    pub baselines: SizeBaselines,
    /// Of the first place: the rotten files that the owner has dismissed.
    pub accepted: AcceptedFiles,
    /// Of the first place: the name of a board whose kernel has failed to report a traced write. A backup with
    /// tracing switched off clears the name.
    pub missed_write_on: Option<String>,
}

/// The holds that an owner ends. A released snapshot expires as all others do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum HoldRelease {
    /// All snapshots that restores have passed over.
    AllPassedOver,
    /// The snapshots of these volumes that restores have passed over.
    PassedOver(Vec<String>),
    /// The snapshots from before this volume's losses of files.
    Loss(String),
    /// The snapshots with the good versions of this volume's rotten files. Backups then save those files as they are.
    Rotten(String),
    /// The snapshots with these IDs, which were removed. They are no baselines any more either.
    Removed(Vec<String>),
}

impl HoldRelease {
    fn covers(&self, held: &HeldSnapshot) -> bool {
        match self {
            Self::AllPassedOver => held.is_passed_over(),
            Self::PassedOver(volumes) => held.is_passed_over() && volumes.contains(&held.backup.volume),
            Self::Loss(volume) => held.lost.is_some() && held.backup.volume == *volume,
            Self::Rotten(volume) => held.rotten.is_some() && held.backup.volume == *volume,
            Self::Removed(snapshots) => snapshots.contains(&held.backup.snapshot),
        }
    }
}

impl PlaceStatus {
    /// Ends holds, and returns their snapshots.
    pub fn release(&mut self, wish: &HoldRelease) -> Vec<AppSnapshot> {
        if let HoldRelease::Removed(snapshots) = wish {
            self.baselines.forget(snapshots);
        }

        let released: Vec<HeldSnapshot> = self.held.0.extract_if(.., |held| wish.covers(held)).collect();
        if let HoldRelease::Rotten(_) = wish {
            released.iter().for_each(|held| self.accepted.add(held));
        }
        released.into_iter().map(|held| held.backup).collect()
    }

    /// Forgets the scheduled attempts, so that a new schedule counts from its own start.
    pub fn clear_attempts(&mut self) {
        self.last_start = None;
        self.is_unfinished = false;
        self.failure = None;
        self.failed_attempts = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(volume: &str, snapshot: &str, lost: Option<SavedSize>) -> HeldSnapshot {
        HeldSnapshot {
            backup: AppSnapshot {
                volume: volume.to_owned(),
                snapshot: snapshot.to_owned(),
                ..AppSnapshot::default()
            },
            lost,
            ..HeldSnapshot::default()
        }
    }

    fn sized(snapshot: &str) -> SizedBackup {
        SizedBackup {
            snapshot: snapshot.to_owned(),
            ..SizedBackup::default()
        }
    }

    #[test]
    fn a_release_ends_only_the_holds_of_its_kind() {
        let loss = Some(SavedSize::default());
        let all = vec![
            held("db", "1", None),
            held("db", "2", loss),
            held("photos", "3", None),
        ];

        for (wish, expected) in [
            (HoldRelease::AllPassedOver, "13"),
            (HoldRelease::PassedOver(vec!["db".to_owned()]), "1"),
            (HoldRelease::PassedOver(Vec::new()), ""),
            (HoldRelease::Loss("db".to_owned()), "2"),
            (HoldRelease::Loss("photos".to_owned()), ""),
            (HoldRelease::Removed(vec!["2".to_owned(), "3".to_owned()]), "23"),
        ] {
            let mut status = PlaceStatus {
                held: HeldSnapshots(all.clone()),
                ..PlaceStatus::default()
            };
            let released = status.release(&wish);

            let ids: String = released.iter().map(|one| one.snapshot.as_str()).collect();
            assert_eq!(ids, expected, "{wish:?}");
            assert_eq!(status.held.0.len() + released.len(), all.len(), "{wish:?}");
        }
    }

    #[test]
    fn a_removed_snapshot_is_no_baseline() {
        let baseline = |peak: Option<&str>, last| SizeBaseline {
            peak: peak.map(sized),
            last: sized(last),
            ..SizeBaseline::default()
        };
        let mut status = PlaceStatus {
            baselines: SizeBaselines(vec![baseline(Some("1"), "2"), baseline(Some("3"), "4")]),
            ..PlaceStatus::default()
        };

        status.release(&HoldRelease::Removed(vec!["1".to_owned(), "4".to_owned()]));
        assert_eq!(status.baselines.0, [baseline(None, "2")]);
    }
}
