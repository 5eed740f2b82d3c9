//! The move of a board's system and data to another disk of that board.

use model::{DataDisk, Notice};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The disk that gets a board's system, and is erased for that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SystemDisk {
    /// The kernel's name, such as `nvme0n1`.
    pub device: String,
    /// The disk's [`DataDisk::consent`], from when its owner was shown its contents.
    pub consent: String,
}

/// A board's plan for the move of its system to a disk.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SystemMovePlan {
    /// The disk, with the contents that are erased.
    pub disk: DataDisk,
    /// What will happen, in order.
    pub steps: Vec<Notice>,
    /// The reason why the system can't move there.
    pub refusal: Option<String>,
}

impl SystemMovePlan {
    /// The disk as this plan has shown it.
    pub fn target(&self) -> SystemDisk {
        SystemDisk {
            device: self.disk.device.clone().unwrap_or_default(),
            consent: self.disk.consent.clone().unwrap_or_default(),
        }
    }
}

/// A board's part in the move of its system.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SystemMoveStep {
    /// Erases the disk, and copies the system and the data while programs run.
    Copy(SystemDisk),
    /// Restarts in a few seconds. Before any program starts again, the board copies the last changes and commits.
    Restart,
    /// Fails with the reason unless the board runs from the new disk.
    Report,
    /// Stops the copy, and takes back a restart's request that is still there.
    Abandon,
}
