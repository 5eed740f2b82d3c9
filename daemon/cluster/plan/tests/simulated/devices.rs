//! Devices of replicated volumes on the boards.

use model::*;
use std::collections::{BTreeMap, BTreeSet};

/// All copies, and what is between them.
#[derive(Clone, Default)]
pub struct Devices {
    pub(super) copies: BTreeMap<(VolumeId, NodeId), Device>,
    /// Files of boards whose copies managers don't know.
    pub(super) left: BTreeMap<(VolumeId, NodeId), Device>,
    /// The last writes in files that had to make room for those of another board.
    pub(super) kept: BTreeSet<(VolumeId, u64)>,
    /// The last writes before managers went on with an earlier state, if they did.
    pub(super) last: BTreeMap<VolumeId, u64>,
    pub(super) acknowledged: BTreeMap<VolumeId, u64>,
    /// Boards that run and hear of no manager.
    pub unheard: BTreeSet<NodeId>,
    /// Boards that other boards' copies can't be reached from.
    pub unconnected: BTreeSet<NodeId>,
    /// Boards whose cards take nothing any more.
    pub failing: BTreeSet<NodeId>,
    /// Boards with another room than usual.
    pub rooms: BTreeMap<NodeId, u64>,
    /// Messages get lost or come late.
    pub lossy: bool,
}

/// A copy, as its board has it.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Device {
    /// As it was told last.
    pub told: ReplicatedVolume,
    /// The number of its files, and the last assignment that they belong to: its generation, and whether they had everything.
    pub files: u64,
    pub assigned: (u64, bool),
    pub writes: u64,
    /// The last write that it has of those before managers went on with an earlier state.
    pub before: u64,
    pub open: bool,
    pub connected: bool,
    /// The other copy was outdated since the connection was lost.
    pub alone: bool,
    /// Its board has restarted, and it has not been in step with the other copy since.
    pub restarted: bool,
}

impl Device {
    pub fn peer(&self, node: &NodeId) -> Option<NodeId> {
        let mut others = self.told.copies.iter().filter(|copy| copy.node != *node);
        others.next().map(|copy| copy.node.clone())
    }

    /// Nobody uses it any more.
    pub fn close(&mut self) {
        (self.open, self.connected, self.alone) = (false, false, false);
    }

    /// False if its files are those of an earlier copy.
    pub fn has_files(&self, node: &NodeId) -> bool {
        self.told
            .copy_on(node)
            .is_some_and(|copy| copy.incarnation == self.files)
    }

    pub fn acknowledges(&self, node: &NodeId) -> bool {
        self.open && (self.connected || self.alone || self.peer(node).is_none())
    }
}
