//! The backups from which an app can continue after the loss of a board. The leader's chooser starts from these offers, and the page shows them.

use crate::{AppAnonymousVolume, AppStatus, AppVolume};
use model::{BackupPlace, Notice, Timestamp, VolumeBackup, notice};

/// A place that can be reached, and has a backup of each lost volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryOffer {
    /// The place.
    pub place: BackupPlace,
    /// The lost volumes, each with its last backup there.
    pub backups: Vec<(String, VolumeBackup)>,
}

impl RecoveryOffer {
    /// The IDs of the backups.
    pub fn snapshots(&self) -> Vec<String> {
        self.backups
            .iter()
            .map(|(_, backup)| backup.snapshot.clone())
            .collect()
    }

    /// The time of the oldest backup; none if no volume is lost.
    pub fn time(&self) -> Option<Timestamp> {
        self.backups.iter().map(|(_, backup)| backup.time).min()
    }
}

impl AppVolume {
    /// Its last complete backup at a place.
    pub fn backup_at(&self, place: BackupPlace) -> Option<&VolumeBackup> {
        match place {
            BackupPlace::First => self.last_backup.as_ref(),
            BackupPlace::Second => self.second_backup.as_ref(),
        }
    }
}

impl AppStatus {
    fn lost_volumes(&self) -> impl Iterator<Item = &AppVolume> {
        self.volumes.iter().filter(|volume| volume.is_lost)
    }

    /// The backups of a place, whether it can be reached or not.
    fn recovery_at(&self, place: BackupPlace) -> Option<RecoveryOffer> {
        let backup = |volume: &AppVolume| Some((volume.name.clone(), volume.backup_at(place)?.clone()));
        let backups = self.lost_volumes().map(backup).collect::<Option<_>>()?;
        Some(RecoveryOffer { place, backups })
    }

    /// The offers, the default first. An app that has lost no volume has one offer without backups.
    pub fn recovery_offers(&self) -> Vec<RecoveryOffer> {
        let mut offers = Vec::from_iter(
            BackupPlace::ALL
                .into_iter()
                .filter_map(|place| self.recovery_at(place)),
        );
        // Offers without backups are equal, but for the place from which anonymous volumes come.
        offers.sort_by_key(|offer| offer.backups.is_empty() && !self.can_restore_anonymous(offer.place));
        offers.dedup_by_key(|offer| offer.snapshots());
        offers.retain(|offer| offer.backups.is_empty() || self.absent_board(offer.place).is_none());
        offers
    }

    fn lost_anonymous(&self) -> impl Iterator<Item = &AppAnonymousVolume> {
        self.anonymous_volumes.iter().filter(|one| one.volume.is_lost)
    }

    fn can_restore_anonymous(&self, place: BackupPlace) -> bool {
        self.lost_anonymous()
            .all(|one| self.absent_board(place).is_none() && one.volume.backup_at(place).is_some())
    }

    fn absent_board(&self, place: BackupPlace) -> Option<&str> {
        let absent = self.absent_places.iter().find(|(absent, _)| *absent == place);
        absent.map(|(_, board)| board.as_str())
    }

    /// Says which board has the backups that the app needs, if that board is away too.
    pub fn absent_backups(&self) -> Option<String> {
        let mut complete = BackupPlace::ALL
            .into_iter()
            .filter(|place| self.recovery_at(*place).is_some());
        let board = complete.find_map(|place| self.absent_board(place))?;
        Some(format!(
            "the backups of {} are on {board}, which does not answer: plug their disk into another board",
            self.app.name
        ))
    }

    /// The data that the app loses if it continues from these backups, as sentences; empty if it loses none.
    pub fn recovery_loss(&self, offer: &RecoveryOffer, time: &dyn Fn(Timestamp) -> String) -> Vec<Notice> {
        let loss = |title: Notice, backup: &VolumeBackup| {
            notice![
                "All changes to ",
                title,
                " since ",
                time(backup.time),
                " are lost."
            ]
        };
        let named = offer
            .backups
            .iter()
            .map(|(name, backup)| loss(Notice::volume(name), backup));
        let anonymous = self
            .lost_anonymous()
            .map(|one| match one.volume.backup_at(offer.place) {
                Some(backup) => loss(one.title(), backup),
                None => notice![
                    one.title(),
                    " has no backup at the ",
                    offer.place.title(),
                    ", and starts empty."
                ],
            });
        let mut lines: Vec<Notice> = named.chain(anonymous).collect();
        if lines.is_empty() {
            return lines;
        }

        let shrunk = self
            .titled_volumes()
            .filter(|(title, volume)| volume.is_lost && self.shrunk_volumes.contains(&title.text));
        lines.extend(shrunk.map(|(title, _)| {
            title.and(
                " had lost much of its files, so this backup may lack them. An earlier backup is held: see \
                 bramble backup ls.",
            )
        }));

        let kept = self.volumes.iter().filter(|volume| !volume.is_lost);
        let kept: Vec<String> = kept.map(|volume| volume.name.clone()).collect();
        if !kept.is_empty() {
            lines.push(notice![
                "The newer data in ",
                Notice::volumes(&kept),
                " stays, and may not match."
            ]);
        }

        let others = BackupPlace::ALL
            .into_iter()
            .filter_map(|place| self.recovery_at(place));
        for other in others.filter(|other| other.time() > offer.time()) {
            let (place, saved) = (other.place.title(), time(other.time().unwrap_or_default()));
            let newer = match self.absent_board(other.place) {
                Some(board) => format!(
                    "The {place} has a newer backup, of {saved}. To get that, plug its disk from {board} into another board first."
                ),
                None => format!("The {place} has a newer backup, of {saved}."),
            };
            lines.push(newer.into());
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn losses(status: &AppStatus, offer: &RecoveryOffer) -> Vec<String> {
        let lines = status.recovery_loss(offer, &|time| time.as_second().to_string());
        lines.into_iter().map(|line| line.text).collect()
    }

    /// An app whose lost volume has backups at these seconds.
    fn status(first: Option<i64>, second: Option<i64>, absent: &[BackupPlace]) -> AppStatus {
        let backup = |second: i64| VolumeBackup {
            time: Timestamp::from_second(second).unwrap(),
            snapshot: second.to_string(),
            ..VolumeBackup::default()
        };
        let volume = AppVolume {
            name: "db".to_owned(),
            is_lost: true,
            last_backup: first.map(backup),
            second_backup: second.map(backup),
            ..AppVolume::default()
        };
        AppStatus {
            volumes: vec![volume],
            absent_places: absent.iter().map(|place| (*place, "home-1".to_owned())).collect(),
            ..AppStatus::default()
        }
    }

    fn places(status: &AppStatus) -> Vec<BackupPlace> {
        status.recovery_offers().iter().map(|offer| offer.place).collect()
    }

    #[test]
    fn every_place_that_can_be_reached_is_offered() {
        use BackupPlace::{First, Second};
        assert_eq!(places(&status(Some(1), Some(2), &[])), [First, Second]);
        assert_eq!(places(&status(Some(1), Some(2), &[First])), [Second]);
        assert_eq!(places(&status(None, Some(2), &[])), [Second]);
        let stranded = status(Some(1), None, &[First]);
        assert_eq!(places(&stranded), []);
        assert!(stranded.absent_backups().unwrap().contains("on home-1"));
    }

    #[test]
    fn a_lost_anonymous_volume_is_named_and_comes_from_a_place_that_answers() {
        let mut status = status(Some(1), Some(2), &[BackupPlace::First]);
        let volume = status.volumes.remove(0);
        assert_eq!(places(&status), [BackupPlace::First]);
        status.anonymous_volumes.push(AppAnonymousVolume {
            mounted: model::MountPoint::parse("db=/data").unwrap(),
            volume,
            replaced_backup: None,
        });
        assert_eq!(places(&status), [BackupPlace::Second]);
        assert_eq!(
            losses(&status, &status.recovery_offers()[0]),
            ["All changes to /data of db since 2 are lost."]
        );
    }

    #[test]
    fn a_newer_backup_at_the_other_place_is_named() {
        let told = |status: AppStatus| {
            let lines = losses(&status, &status.recovery_offers()[0]);
            lines[1..].join(" ")
        };
        assert_eq!(told(status(Some(2), Some(1), &[])), "");
        assert_eq!(
            told(status(Some(1), Some(2), &[])),
            "The second place has a newer backup, of 2."
        );
        assert!(told(status(Some(2), Some(1), &[BackupPlace::First])).contains("plug its disk from home-1"));
    }

    #[test]
    fn continuing_after_a_loss_of_files_warns() {
        let offer = RecoveryOffer {
            place: BackupPlace::First,
            backups: vec![("db".to_owned(), VolumeBackup::default())],
        };
        for is_lost in [true, false] {
            let status = AppStatus {
                volumes: vec![AppVolume {
                    name: "db".to_owned(),
                    is_lost,
                    ..AppVolume::default()
                }],
                shrunk_volumes: vec!["db".to_owned()],
                ..AppStatus::default()
            };
            let loss = losses(&status, &offer).concat();
            assert_eq!(loss.contains("had lost much"), is_lost);
        }
    }
}
