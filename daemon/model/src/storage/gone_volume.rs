//! Volumes of which a board has files, though it has no copy any more: decides if the files can be removed.
//!
//! Managers that go on by force, or from a backup, don't know what others have decided since. A copy that those had made may be the only good
//! one, though the store names other boards. It is known by its last generation.

use crate::storage::replicated_volume::LOST;
use crate::{ReplicatedVolume, VolumeId};
use serde::{Deserialize, Serialize};

/// True if only managers that are lost can have assigned this generation: it is in the gap that a fork leaves, or later than `newest`, the
/// last one that the other managers know.
pub(crate) fn is_lost<'a>(generation: u64, newest: u64, forks: impl IntoIterator<Item = &'a u64>) -> bool {
    let mut forks = forks.into_iter().peekable();
    forks.peek().is_some() && generation > newest
        || forks.any(|forked| (forked + 1..forked + LOST).contains(&generation))
}

/// A volume of which a board has no copy any more: it was removed, or is on other boards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct GoneVolume {
    /// The volume.
    #[serde(rename = "ID")]
    pub id: VolumeId,
    /// As in [`ReplicatedVolume::generation`], if it has [`Self::forks`].
    pub generation: u64,
    /// The generations with which managers went on by force, if it is on other boards.
    pub forks: Vec<u64>,
}

impl GoneVolume {
    /// A volume that is on other boards.
    pub fn elsewhere(volume: &ReplicatedVolume) -> Self {
        let forks = volume.earlier_forks.iter().chain(&volume.forked);
        Self {
            id: volume.id.clone(),
            generation: volume.generation,
            forks: forks.copied().collect(),
        }
    }

    /// True if the managers have decided that a copy is not needed any more. `last`: the generation in its last assignment, if that is known.
    /// Managers that are lost may have had the volume's only good copy there, of which the others know nothing.
    pub fn is_dispensable(&self, last: Option<u64>) -> bool {
        self.forks.is_empty() || last.is_some_and(|last| !is_lost(last, self.generation, &self.forks))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume() -> ReplicatedVolume {
        ReplicatedVolume {
            generation: 4,
            ..ReplicatedVolume::default()
        }
    }

    #[test]
    fn a_copy_of_lost_managers_is_not_dispensable() {
        let known = GoneVolume::elsewhere(&volume());
        assert!(known.is_dispensable(Some(4)) && known.is_dispensable(None));
        let forked = GoneVolume::elsewhere(&volume().fork());
        let dispensable = [3, 4, 5, 4 + LOST, 5 + LOST].map(|last| forked.is_dispensable(Some(last)));
        assert_eq!(dispensable, [true, true, false, true, false]);
        assert!(!forked.is_dispensable(None));
        // All went on with a copy that lacks something.
        for generation in [1, 4, 3 * LOST] {
            let volume = ReplicatedVolume {
                generation,
                ..volume()
            };
            let accepted = GoneVolume::elsewhere(&volume.fork_after(0));
            assert!(!accepted.is_dispensable(Some(generation)), "{generation}");
            assert!(accepted.is_dispensable(Some(generation + LOST)), "{generation}");
        }
    }
}
