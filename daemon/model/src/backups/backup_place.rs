//! The places of backups.

use serde::{Deserialize, Serialize};

/// One of the places that get all backups. Each has a repository, a secret and a state of its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum BackupPlace {
    /// The place that restores use by default. Its secret has the schedule of both.
    #[default]
    First,
    /// An additional place.
    Second,
}

impl BackupPlace {
    /// Both, in order.
    pub const ALL: [Self; 2] = [Self::First, Self::Second];

    /// The name of its secret.
    pub fn secret(self) -> &'static str {
        match self {
            Self::First => "bramble-backup",
            Self::Second => "bramble-backup-second",
        }
    }

    /// The place whose secret has this name.
    pub fn of_secret(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|place| place.secret() == name)
    }

    /// True of the first place.
    pub fn is_first(&self) -> bool {
        *self == Self::First
    }

    /// The error for a place that is not set up.
    pub fn missing(self) -> &'static str {
        match self {
            Self::First => {
                "no backups are set up: run bramble backup init to choose their location and create their key"
            }
            Self::Second => "backups have no second place: add one with bramble backup init --second PLACE",
        }
    }

    /// What the owner has to know if its server refuses to delete.
    pub fn append_only_advice(self) -> String {
        let (server, option) = match self {
            Self::First => ("The server", ""),
            Self::Second => ("The second place", " --second"),
        };
        format!(
            "{server} is append-only, so old backups stay. To remove them, have its owner allow deleting for a while, and run \
             \"bramble backup prune{option}\". Don't use \"restic forget\", which also removes backups that the cluster holds."
        )
    }

    /// The place that the option `--second` chooses.
    pub fn of_option(is_second: bool) -> Self {
        if is_second { Self::Second } else { Self::First }
    }

    /// Its name in a sentence.
    pub fn title(self) -> &'static str {
        match self {
            Self::First => "first place",
            Self::Second => "second place",
        }
    }

    /// Follows the word "backup" in titles and messages.
    pub fn suffix(self) -> &'static str {
        match self {
            Self::First => "",
            Self::Second => " at the second place",
        }
    }
}
