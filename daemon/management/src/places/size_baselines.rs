//! The earlier backups with which a volume's next backup is compared, to detect a loss of files.

use model::settings::Value;
use model::{Exclusions, Timestamp};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The size of a volume in a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SavedSize {
    /// The number of files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
}

impl SavedSize {
    /// True if neither files nor bytes are fewer than the other size's.
    pub fn covers(self, other: Self) -> bool {
        self.files >= other.files && self.bytes >= other.bytes
    }

    /// The files and bytes that a later size lacks.
    #[must_use]
    pub fn minus(self, later: Self) -> Self {
        Self {
            files: self.files.saturating_sub(later.files),
            bytes: self.bytes.saturating_sub(later.bytes),
        }
    }
}

/// A complete backup of a volume, with its size.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SizedBackup {
    /// The snapshot's ID.
    pub snapshot: String,
    /// The end of the backup.
    pub time: Timestamp,
    /// The volume's size.
    pub size: SavedSize,
    /// The paths that the backup left out.
    #[serde(skip_serializing_if = "Exclusions::is_empty")]
    pub excluded: Exclusions,
}

/// The baseline of one volume in one repository. Its snapshots are not pruned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SizeBaseline {
    /// The volume's name.
    pub volume: String,
    /// The repository's ID; empty if no board has reported that ID.
    pub repository: String,
    /// A larger backup before the last one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peak: Option<SizedBackup>,
    /// The last backup.
    pub last: SizedBackup,
}

impl SizeBaseline {
    /// Its backups, the older first.
    pub fn backups(&self) -> impl Iterator<Item = &SizedBackup> {
        self.peak.iter().chain([&self.last])
    }
}

/// All baselines. They are not part of the volumes' objects, so that they outlast a volume that is removed and created again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SizeBaselines(pub Vec<SizeBaseline>);

impl SizeBaselines {
    /// The most baselines that are stored.
    pub const MAX: usize = 256;

    /// Drops the snapshots with these IDs.
    pub(super) fn forget(&mut self, snapshots: &[String]) {
        self.0
            .retain(|baseline| !snapshots.contains(&baseline.last.snapshot));
        for baseline in &mut self.0 {
            baseline.peak.take_if(|peak| snapshots.contains(&peak.snapshot));
        }
    }
}

impl fmt::Display for SizeBaselines {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&serde_json::to_string(&self.0).map_err(|_| fmt::Error)?)
    }
}

impl Value for SizeBaselines {
    const ALLOWED: &'static str = "a list of volumes' sizes in JSON";

    fn parse(text: &str) -> Option<Self> {
        let mut all: Vec<SizeBaseline> = serde_json::from_str(text).ok()?;
        all.truncate(Self::MAX);
        Some(Self(all))
    }
}
