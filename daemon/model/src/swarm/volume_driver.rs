//! The driver of volumes for which none is named: a setting of the cluster.

use crate::REPLICATED;

/// The driver of a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum VolumeDriver {
    /// Its files are on one board.
    #[default]
    Local,
    /// Its files are on two boards.
    Replicated,
}

impl VolumeDriver {
    /// The values that can be written, for messages.
    pub const ALLOWED: &str = "local or replicated";

    /// Reads `local` or `replicated`.
    pub fn parse(text: &str) -> Option<Self> {
        [Self::Local, Self::Replicated]
            .into_iter()
            .find(|one| one.as_str() == text)
    }

    /// As it is written.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Local => "local",
            Self::Replicated => REPLICATED,
        }
    }
}

impl std::fmt::Display for VolumeDriver {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(self.as_str())
    }
}
