//! The holds for rotten files, and the files that the owner has accepted as they are.

use super::{HeldSnapshot, HeldSnapshots};
use model::settings::Value;
use model::{AppSnapshot, RottenFile, RottenFiles};
use serde::{Deserialize, Serialize};
use std::fmt;

impl HeldSnapshots {
    /// The holds for a volume's rotten files, the oldest first.
    pub fn rotten<'a>(
        &'a self,
        volume: &'a str,
    ) -> impl Iterator<Item = (&'a HeldSnapshot, &'a RottenFiles)> {
        let own = self.0.iter().filter(move |held| held.backup.volume == volume);
        own.filter_map(|held| Some((held, held.rotten.as_ref()?)))
    }

    /// Holds the snapshot with which files were compared. A file that is known keeps its earlier snapshot, as
    /// the later one may have the damage already.
    pub fn add_rotten(&mut self, backup: &AppSnapshot, repository: &str, found: &RottenFiles) {
        let own = self.rotten(&backup.volume);
        let known: Vec<&RottenFiles> = own
            .filter(|(held, _)| held.repository == repository)
            .map(|(_, files)| files)
            .collect();
        let all = self.0.iter().filter_map(|held| held.rotten.as_ref());
        let others: Vec<RottenFile> = all.flat_map(|files| files.named.clone()).collect();

        let mut new = RottenFiles {
            named: Vec::new(),
            has_more: found.has_more,
        };
        for file in &found.named {
            if !known.iter().any(|files| files.named.contains(file)) {
                new.add(file.clone(), &others);
            }
        }
        if new.is_empty() {
            return;
        }

        // An incomplete or interrupted backup may leave the next backup with the same parent.
        let same = self
            .0
            .iter_mut()
            .filter(|held| held.backup.snapshot == backup.snapshot);
        if let Some(files) = same.filter_map(|held| held.rotten.as_mut()).next() {
            files.named.extend(new.named);
            files.has_more |= new.has_more;
            return;
        }
        self.insert([HeldSnapshot {
            backup: backup.clone(),
            repository: repository.to_owned(),
            lost: None,
            rotten: Some(new),
        }]);
    }

    /// Notes that a file needs no repair any more. A hold ends with its last file.
    pub fn settle_rotten(&mut self, volume: &str, path: &str, snapshot: &str) {
        let is_meant = |file: &&RottenFile| file.path == path;
        let settled = self
            .rotten(volume)
            .filter(|(held, _)| held.backup.snapshot == snapshot)
            .find_map(|(_, files)| files.named.iter().find(is_meant))
            .cloned();

        // The other place may hold the same version of the file.
        let own = self.0.iter_mut().filter(|held| held.backup.volume == volume);
        for files in own.filter_map(|held| held.rotten.as_mut()) {
            files.named.retain(|file| Some(file) != settled.as_ref());
        }
        self.0
            .retain(|held| held.rotten.as_ref().is_none_or(|files| !files.is_empty()));
    }
}

/// A file that looks rotten, and that backups save as it is. Its program may keep modification times.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AcceptedFile {
    /// Its volume.
    pub volume: String,
    /// The file.
    pub file: RottenFile,
}

/// The files that the owner has accepted last, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedFiles(pub Vec<AcceptedFile>);

impl AcceptedFiles {
    /// Accepts the rotten files of a hold. At the limit, the oldest files are forgotten.
    pub(super) fn add(&mut self, held: &HeldSnapshot) {
        for file in held.rotten.iter().flat_map(|files| &files.named) {
            let new = AcceptedFile {
                volume: held.backup.volume.clone(),
                file: file.clone(),
            };
            self.0.retain(|old| *old != new);
            self.0.push(new);
        }

        while !RottenFiles::fit(self.0.iter().map(|one| &one.file)) {
            self.0.remove(0);
        }
    }
}

impl fmt::Display for AcceptedFiles {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(&self.0).map_err(|_| fmt::Error)?)
    }
}

impl Value for AcceptedFiles {
    const ALLOWED: &'static str = "a list of files in JSON";

    fn parse(text: &str) -> Option<Self> {
        let mut all: Vec<AcceptedFile> = serde_json::from_str(text).ok()?;
        all.truncate(RottenFiles::MAX_NAMED);
        Some(Self(all))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::places::{HoldRelease, PlaceStatus};

    fn find(held: &mut HeldSnapshots, repository: &str, snapshot: &str, paths: &str) {
        let backup = AppSnapshot {
            volume: "photos".to_owned(),
            snapshot: snapshot.to_owned(),
            ..AppSnapshot::default()
        };
        let file = |path: &str| RottenFile {
            path: path.to_owned(),
            ..RottenFile::default()
        };
        let found = RottenFiles {
            named: paths.split(' ').map(file).collect(),
            has_more: false,
        };
        held.add_rotten(&backup, repository, &found);
    }

    fn listed(held: &HeldSnapshots) -> Vec<String> {
        let line = |(held, files): (&HeldSnapshot, &RottenFiles)| {
            let paths: String = files.named.iter().map(|file| file.path.as_str()).collect();
            format!("{} {paths}", held.backup.snapshot)
        };
        held.rotten("photos").map(line).collect()
    }

    #[test]
    fn a_file_keeps_its_first_snapshot_at_each_place_until_it_is_repaired() {
        let held = &mut HeldSnapshots::default();
        find(held, "usb", "1", "a");
        find(held, "usb", "1", "b");
        find(held, "usb", "2", "a");
        find(held, "usb", "3", "a c");
        find(held, "nas", "4", "a");
        assert_eq!(listed(held), ["1 ab", "3 c", "4 a"]);

        held.release("1");
        held.settle_rotten("photos", "a", "1");
        assert_eq!(listed(held), ["1 b", "3 c"]);
    }

    #[test]
    fn files_beyond_the_limit_keep_their_hold_until_it_is_dismissed() {
        let mut status = PlaceStatus::default();
        let paths: Vec<String> = (0..150).map(|number| number.to_string()).collect();
        find(&mut status.held, "usb", "1", &paths.join(" "));
        for path in &paths[1..] {
            status.held.settle_rotten("photos", path, "1");
        }
        assert_eq!(listed(&status.held), ["1 0"]);
        assert!(status.held.rotten("photos").all(|(_, files)| files.has_more));

        for other in [HoldRelease::AllPassedOver, HoldRelease::Loss("photos".to_owned())] {
            assert_eq!(status.release(&other), []);
        }
        assert_eq!(status.release(&HoldRelease::Rotten("photos".to_owned())).len(), 1);
        assert_eq!(status.accepted.0[0].file.path, "0");
    }
}
