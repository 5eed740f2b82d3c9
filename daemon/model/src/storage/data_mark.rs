//! The mark that tells a volume's data from other data of the same name, and from its own past.
//!
//! A mark stands beside the volume's files, and in the store. The board and the leader compare the two by the
//! same rule.

use crate::{Meta, NodeId, VolumeId, anonymous_volume_name};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The marks that the cluster expects of one board's volumes and folders, by their names and paths.
pub type ExpectedMarks = BTreeMap<String, DataMark>;

/// The extended attribute in which a folder has its mark. Containers don't see the namespace `trusted`.
pub const MARK_ATTRIBUTE: &str = "trusted.bramble.mark";

const ID_LENGTH: usize = 16;

/// The identity and the generation of a volume's data. The default value stands for a volume without a mark.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct DataMark {
    /// A random ID. Data that is restored or moved gets a new ID.
    #[serde(rename = "ID")]
    pub id: String,
    /// The number of backups that were begun of this data.
    pub generation: u64,
}

/// The way in which a board's volume differs from the data that the cluster expects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Mismatch {
    /// The volume is gone, although nobody has removed it.
    Absent,
    /// The volume has gone back in time.
    Older,
    /// The volume has another mark, or a damaged mark.
    #[serde(other)]
    Other,
}

/// What the cluster expects of an included folder, an anonymous volume or a replicated volume. A named local
/// volume has its marks in its [`crate::LocalCopy`]s, as the scheduler reads those.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct MarkRecord {
    /// The volume's name, or the folder's path.
    pub name: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The boards that have the data. A replicated volume has only the board that reported last.
    pub boards: BTreeMap<NodeId, Expectation>,
}

/// The data that one board must have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Expectation {
    /// The newest mark that the board has reported.
    pub mark: DataMark,
    /// Set while the board's data differs from that mark.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mismatch: Option<Mismatch>,
}

impl DataMark {
    /// The first mark of the data that a seed identifies.
    pub fn new(seed: &str) -> Self {
        Self {
            id: anonymous_volume_name("mark", seed)
                .chars()
                .take(ID_LENGTH)
                .collect(),
            generation: 0,
        }
    }

    /// The first mark of a replicated volume. Its ID never changes, so no late report can be taken for the
    /// data of another volume with the same name.
    pub fn of_replicated(volume: &VolumeId) -> Self {
        Self::new(volume.as_str())
    }

    /// True of the ID of a mark, which can be the name of a file.
    pub fn is_id(id: &str) -> bool {
        id.len() == ID_LENGTH && id.bytes().all(|byte| byte.is_ascii_hexdigit())
    }

    /// The same data, one generation later.
    pub fn next(&self) -> Self {
        Self {
            id: self.id.clone(),
            generation: self.generation.saturating_add(1),
        }
    }

    /// True unless this stands for a volume without a mark.
    pub fn is_set(&self) -> bool {
        !self.id.is_empty()
    }

    /// Compares a volume with this expected mark. `found` is none if the board has no such volume. `retired`
    /// has the IDs of the data that the board has removed or replaced on request.
    pub fn compare(&self, found: Option<&Self>, retired: &BTreeSet<String>) -> Option<Mismatch> {
        match found {
            _ if retired.contains(&self.id) => None,
            None => Some(Mismatch::Absent),
            Some(found) if found.id != self.id => Some(Mismatch::Other),
            Some(found) if found.generation < self.generation => Some(Mismatch::Older),
            Some(_) => None,
        }
    }
}

impl Mismatch {
    /// What has happened to a volume or folder, as the rest of a sentence that begins with it.
    pub fn predicate(self, name: &str, board: &str) -> String {
        match self {
            Self::Absent if name.starts_with('/') => {
                format!("is gone from {board}, or its disk is not mounted")
            }
            Self::Absent => format!("is gone from {board}, although nobody has removed it"),
            Self::Older => format!("has gone back to a time before its last backup on {board}"),
            Self::Other => format!("has unknown files or a damaged mark on {board}"),
        }
    }

    /// The command that brings the last backup back, and what the command does. `app`: the app whose other
    /// data has to be of the same moment.
    pub fn restoration(name: &str, app: Option<&str>) -> String {
        let subject = match app {
            Some(app) => format!("--app {app}"),
            None => format!("--volume {name} --replace"),
        };
        format!("\"bramble restore {subject}\" continues from the last backup")
    }

    /// The command by which the owner accepts the volume as it is, and what the command does.
    pub fn acceptance(self, name: &str, board: &str) -> String {
        match self {
            Self::Absent => format!("\"bramble volume start-empty {name}\" continues without the files"),
            Self::Older | Self::Other => {
                format!("\"bramble volume use {name} {board}\" continues with the files as they are")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(id: &str, generation: u64) -> DataMark {
        DataMark {
            id: id.to_owned(),
            generation,
        }
    }

    #[test]
    fn only_the_same_data_or_its_future_passes_unless_the_board_has_retired_that_data() {
        let expected = mark("a", 2);
        for (found, mismatch) in [
            (Some(mark("a", 2)), None),
            (Some(mark("a", 3)), None),
            (Some(mark("a", 1)), Some(Mismatch::Older)),
            (Some(mark("b", 9)), Some(Mismatch::Other)),
            (Some(DataMark::default()), Some(Mismatch::Other)),
            (None, Some(Mismatch::Absent)),
        ] {
            let compare = |retired: &str| expected.compare(found.as_ref(), &[retired.to_owned()].into());
            assert_eq!((compare("b"), compare("a")), (mismatch, None), "{found:?}");
        }
    }
}
