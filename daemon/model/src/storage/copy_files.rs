//! Files that a board has of a copy which managers assign to it: decides if those of another board may take their place.
//!
//! Managers that go on by force, or from a backup, don't know what others have decided since, and may take the newest files for old ones. So a
//! board notes the last assignment that its files belong to.

use crate::storage::gone_volume::is_lost;
use crate::{CopyState, VolumeAssignment};

/// State of the files that a board has of a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyFilesState {
    /// They belong to the assignment, which the board notes.
    Assigned,
    /// They may have more than the managers know of: the assignment before stays noted.
    MayHaveMore,
    /// The same, and another board's would take their place: they are kept apart, and the copy gets new ones.
    Overruled,
}

impl VolumeAssignment {
    /// The state of the board's files. `last`: the assignment that they belonged to, by its generation and whether they had everything; none if
    /// that is not known. `is_in_step`: they are connected to the other copy, and both have everything. `is_open`: programs write to them.
    pub fn files_state(&self, last: Option<(u64, bool)>, is_in_step: bool, is_open: bool) -> CopyFilesState {
        let may_have_more = match last {
            Some((generation, had_all)) => had_all && self.has_lost(generation),
            None => self.forked.is_some(),
        };
        if !may_have_more || is_in_step {
            return CopyFilesState::Assigned;
        }
        match (self.state, self.peer.as_ref().map(|peer| peer.state)) {
            (CopyState::Outdated, Some(CopyState::InStep)) => CopyFilesState::Overruled,
            // While the other copy counts as well, it may be opened without what only this one has.
            (CopyState::InStep, Some(CopyState::InStep)) => CopyFilesState::MayHaveMore,
            _ if self.writer && is_open => CopyFilesState::Assigned,
            _ => CopyFilesState::MayHaveMore,
        }
    }

    /// True if only managers that are lost knew this generation.
    fn has_lost(&self, generation: u64) -> bool {
        let forks = self.forked.iter().chain(&self.earlier_forks);
        is_lost(generation, self.generation, forks)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::replicated_volume::LOST;
    use crate::{ReplicatedVolume, VolumePeer};

    fn assigned(volume: &ReplicatedVolume) -> VolumeAssignment {
        VolumeAssignment {
            generation: volume.generation,
            forked: volume.forked,
            earlier_forks: volume.earlier_forks.clone(),
            ..VolumeAssignment::default()
        }
    }

    fn volume() -> ReplicatedVolume {
        ReplicatedVolume {
            generation: 4,
            ..ReplicatedVolume::default()
        }
    }

    #[test]
    fn generations_that_only_lost_managers_knew_are_told_from_others() {
        let once = volume().fork();
        let has_lost = |volume: &ReplicatedVolume, generation| assigned(volume).has_lost(generation);
        let lost = [4, 5, 4 + LOST].map(|generation| has_lost(&once, generation));
        assert_eq!(lost, [false, true, false]);
        assert!(!VolumeAssignment::default().has_lost(5));
        // The managers went on from the same backup before, and came further.
        assert!(has_lost(&once, 4 + LOST + 1));
        let twice = once.fork();
        let lost = [4, 5, 4 + LOST, 5 + LOST].map(|generation| has_lost(&twice, generation));
        assert_eq!(lost, [false, true, false, true]);
    }

    #[test]
    fn files_that_may_have_more_are_not_overwritten() {
        use CopyFilesState::{Assigned, MayHaveMore, Overruled};
        use CopyState::{InStep, Outdated};
        let want = |volume: &ReplicatedVolume, state, peer| VolumeAssignment {
            state,
            writer: true,
            peer: Some(VolumePeer {
                node: "b".into(),
                address: "10.0.0.2:61001".parse().unwrap(),
                state: peer,
                incarnation: 0,
            }),
            ..assigned(volume)
        };
        let (whole, forked) = (volume(), volume().fork());
        let state = |last| want(&forked, Outdated, InStep).files_state(last, false, false);
        assert_eq!(state(Some((4, true))), Assigned);
        assert_eq!(state(Some((5, true))), Overruled);
        assert_eq!(state(Some((5, false))), Assigned);
        // The card did not take the note, or has lost it.
        assert_eq!(state(None), Overruled);
        assert_eq!(
            want(&whole, Outdated, InStep).files_state(None, false, false),
            Assigned
        );
        // The other copy has the same.
        let in_step = want(&forked, Outdated, InStep).files_state(None, true, false);
        assert_eq!(in_step, Assigned);

        let open = |state, peer, is_open| want(&forked, state, peer).files_state(None, false, is_open);
        assert_eq!(open(InStep, InStep, true), MayHaveMore);
        assert_eq!(open(InStep, Outdated, false), MayHaveMore);
        assert_eq!(open(InStep, Outdated, true), Assigned);
    }
}
