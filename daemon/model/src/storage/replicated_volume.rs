//! Volumes whose files are on several boards, block by block: what the store holds, what boards are to do, and what they report.
//!
//! One board at a time writes, the volume's *writer*; the store alone says which. A writer that loses its peer acknowledges nothing until the
//! store has marked the peer's copy as outdated, and a copy becomes the writer's only while the store says that it is in step. So
//! nothing that was acknowledged is missing where the volume is opened next.

use crate::{Hidden, ID_LENGTH, Labels, Meta, NodeId, Timestamp, VolumeId, container_id, is_id};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::net::SocketAddr;

/// The driver's name, as in `docker volume create --driver replicated`, and the plugin that boards name in their description if they
/// can hold copies.
pub const REPLICATED: &str = "replicated";
/// Ports of volumes begin after this one: above those that the kernel and the cluster choose from.
const PORTS: u16 = 61_000;
/// Incarnations from here on are those after an older card; others are generations of the volume.
const CARDS: u64 = 1 << 42;
/// Managers that go on by force skip this many generations, which the lost managers may have used.
pub(crate) const LOST: u64 = 1 << 20;
/// So many times that managers went on by force are remembered.
const MAX_FORKS: usize = 16;
/// The largest number of a volume.
pub const MAX_VOLUMES: u16 = 999;
/// The largest size in bytes: the files of DRBD's metadata have no room for those of a larger volume.
pub const MAX_VOLUME_SIZE: u64 = 1 << 40;
/// Begins the name of a volume to which the last backup of a lost one is restored.
const RESTORING: &str = "restoring-";
/// The same of one that gets the files of a local volume.
const REPLICATING: &str = "replicating-";

/// The port at which the boards of a volume reach each other, by the volume's number.
pub fn volume_port(number: u16) -> u16 {
    PORTS.saturating_add(number)
}

/// The name of the volume to which the last backup of a lost one is restored, before it takes the place of that.
pub fn restoring_name(lost: &VolumeId) -> String {
    format!("{RESTORING}{lost}")
}

/// The id of the lost volume for which one of this name was made. None for volumes of a person, who may have called one `restoring-photos`.
pub fn restored_for(name: &str) -> Option<&str> {
    name.strip_prefix(RESTORING).filter(|lost| is_id(lost))
}

/// The name of the volume that gets the files of a board's local one, before it takes the name of that.
pub fn replicating_name(board: &NodeId, local: &str) -> String {
    let mut id = container_id(&format!("{board} {local}").into());
    id.truncate(ID_LENGTH);
    format!("{REPLICATING}{id}")
}

/// True of the name of a volume that a command is still filling: with a backup, or with the files of a local one. Those have them too.
pub fn is_being_filled(name: &str) -> bool {
    restored_for(name).is_some() || name.strip_prefix(REPLICATING).is_some_and(is_id)
}

/// A replicated volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ReplicatedVolume {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: VolumeId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: ReplicatedVolumeSpec,
    /// Its number, unique in the cluster: of its device and of its port on every board.
    pub number: u16,
    /// The secret by which its boards know each other.
    pub secret: Hidden<String>,
    /// Its copies: two at most.
    pub copies: Vec<VolumeCopy>,
    /// The only board that may write; none while nobody uses it.
    pub writer: Option<NodeId>,
    /// The writer before, until its board has reported that the device is closed. Nobody becomes the writer before that, unless this
    /// board is down.
    pub closing: Option<NodeId>,
    /// The board that a person has named for it: it gets a copy, and the tasks follow. None once that is done. Managers of releases that
    /// don't know this field drop it: then the volume stays where it is.
    pub move_to: Option<NodeId>,
    /// The data disk, or [`crate::CARD`], for new files of the copy on that board.
    pub move_disk: Option<String>,
    /// True until a writer has opened it for the first time: then all copies are empty alike.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_new: bool,
    /// True after a person has accepted a copy that lacks something, until a writer has opened it: its device says itself that it does.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub accepted: bool,
    /// Grows with each change of the writer.
    pub epoch: u64,
    /// Grows with each change of a copy's state. A report that names an older one was made before the change.
    pub generation: u64,
    /// The generation with which managers went on by force. Others may have known later ones, which are lost.
    pub forked: Option<u64>,
    /// The same of earlier times.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier_forks: Vec<u64>,
    /// Its last complete backup.
    pub last_backup: Option<crate::VolumeBackup>,
    /// The same at the second place.
    pub second_backup: Option<crate::VolumeBackup>,
}

impl ReplicatedVolume {
    /// The volume of managers that go on by force, with an earlier state perhaps.
    #[must_use]
    pub fn fork(&self) -> Self {
        // Boards make empty copies of a new volume, which lack what was written in this very generation.
        self.fork_after(self.generation.saturating_sub(self.is_new.into()))
    }

    /// The volume of managers that go on with files which may lack what was written after the generation `known`. Boards keep later files.
    #[must_use]
    pub fn fork_after(&self, known: u64) -> Self {
        let mut earlier_forks = self.earlier_forks.clone();
        earlier_forks.extend(self.forked);
        let surplus = earlier_forks.len().saturating_sub(MAX_FORKS);
        earlier_forks.drain(..surplus);
        Self {
            earlier_forks,
            // The gap of `LOST` generations has to reach beyond this one.
            forked: Some(known.max((self.generation + 2).saturating_sub(LOST))),
            generation: self.generation + LOST,
            // It may have been written since, where the store says that nobody has used it.
            epoch: self.epoch.max(1),
            // Nobody waits for that any more.
            move_to: None,
            move_disk: None,
            ..self.clone()
        }
    }

    /// The copy on a node.
    pub fn copy_on(&self, node: &NodeId) -> Option<&VolumeCopy> {
        self.copies.iter().find(|copy| copy.node == *node)
    }

    /// True if it was in use, and no board that may be there has files to go on with. `is_gone`: true of a node that is down or out of the
    /// cluster; `report`: the last one of a node on its copy.
    pub fn is_lost<'r>(
        &self,
        is_gone: impl Fn(&NodeId) -> bool,
        report: impl Fn(&NodeId) -> Option<&'r VolumeReport>,
    ) -> bool {
        let mut copies = self.copies.iter();
        self.epoch > 0 && copies.all(|copy| is_gone(&copy.node) || copy.has_nothing(report(&copy.node)))
    }

    /// True if a node's copy has everything that was acknowledged.
    pub fn is_in_step_on(&self, node: &NodeId) -> bool {
        self.copy_on(node)
            .is_some_and(|copy| copy.state == CopyState::InStep)
    }

    /// The volume once the other copy than `node`'s is marked as outdated; none if that node may not ask for it. It may while it is the
    /// writer, and as the writer before until its device is closed.
    ///
    /// Each time the generation grows: a report from before the connection was lost must not count after it.
    pub fn with_outdated_peer(&self, node: &NodeId, epoch: u64, now: Timestamp) -> Option<Self> {
        let is_writer = self.writer.as_ref() == Some(node) && epoch == self.epoch;
        // Its board may not know yet that it is to close the device.
        let is_closing =
            self.closing.as_ref() == Some(node) && epoch <= self.epoch && epoch + 1 >= self.epoch;
        // One of them always has everything.
        if !is_writer && !is_closing || !self.is_in_step_on(node) {
            return None;
        }
        let mut next = self.clone();
        next.generation += 1;
        for copy in next.copies.iter_mut().filter(|copy| copy.node != *node) {
            copy.fall_behind(now);
        }
        Some(next)
    }

    /// The volume after a node's card was replaced by an older copy of it: its files are of an earlier time, and DRBD's notes there may
    /// say that they are not. The copy gets all from the other one. `start` names the start of the board that showed it: within one the
    /// volume changes once. None if the node has no copy, or the only one.
    pub fn with_older_card(&self, node: &NodeId, start: &str, now: Timestamp) -> Option<Self> {
        let incarnation = CARDS + u64::from_str_radix(start, 36).unwrap_or_default() % CARDS;
        let is_known = self.copy_on(node)?.incarnation == incarnation;
        let others = || self.copies.iter().filter(|copy| copy.node != *node);
        if is_known || others().next().is_none() {
            return None;
        }
        // Else the files there may be all that is left of the volume: a person has to say so.
        let is_replaced = others().any(|other| other.state == CopyState::InStep);
        let mut next = self.clone();
        next.generation += 1;
        for copy in next.copies.iter_mut().filter(|copy| copy.node == *node) {
            copy.fall_behind(now);
            if is_replaced {
                copy.incarnation = incarnation;
            }
        }
        (next.copies != self.copies).then_some(next)
    }
}

/// The user's specification of a replicated volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ReplicatedVolumeSpec {
    /// Its name, unique in the cluster.
    pub name: String,
    /// Its labels.
    pub labels: Labels,
    /// The driver's options as the user gave them.
    pub options: Labels,
    /// Its size in bytes.
    pub size: u64,
    /// The number of copies: 1 or 2.
    pub copies: u8,
    /// A node label: its copies are on nodes with different values of it, where there are such.
    pub spread: Option<String>,
}

/// A copy of a volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeCopy {
    /// Its node.
    pub node: NodeId,
    /// Its state.
    pub state: CopyState,
    /// While it is outdated though it once had everything: since when.
    pub since: Option<Timestamp>,
    /// While it has never had everything: since when its board is to have it.
    pub placed: Option<Timestamp>,
    /// The number of its files. A board that has files of another number gets all from the other board.
    #[serde(skip_serializing_if = "is_zero")]
    pub incarnation: u64,
}

impl VolumeCopy {
    /// True if there is nothing in it to go on with: it was never complete, or has lost its files.
    pub fn has_nothing(&self, report: Option<&VolumeReport>) -> bool {
        report.is_some_and(|report| report.incomplete)
            || self.state == CopyState::Outdated && self.since.is_none()
    }

    /// Marks it as outdated.
    pub fn fall_behind(&mut self, now: Timestamp) {
        if self.state == CopyState::InStep {
            (self.state, self.since) = (CopyState::Outdated, Some(now));
        }
    }

    /// Marks it as in step.
    pub fn catch_up(&mut self) {
        (self.state, self.since, self.placed) = (CopyState::InStep, None, None);
    }
}

#[allow(clippy::trivially_copy_pass_by_ref)] // serde's form.
fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// State of a copy: does it have everything that was acknowledged?
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// Not yet, or not any more: it gets what it lacks from the other copy.
    #[default]
    Outdated,
    /// Yes.
    InStep,
}

impl CopyState {
    /// The state as `docker volume inspect` shows it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Outdated => "behind",
            Self::InStep => "in step",
        }
    }
}

/// A copy that a board is to keep. A board gets all of its own in one list. It closes those that a confirmed list lacks.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeAssignment {
    /// The volume.
    #[serde(rename = "ID")]
    pub id: VolumeId,
    /// Its name.
    pub name: String,
    /// Its size in bytes.
    pub size: u64,
    /// As in [`ReplicatedVolume::number`].
    pub number: u16,
    /// As in [`ReplicatedVolume::secret`].
    pub secret: Hidden<String>,
    /// As in [`ReplicatedVolume::epoch`].
    pub epoch: u64,
    /// As in [`ReplicatedVolume::generation`].
    pub generation: u64,
    /// As in [`ReplicatedVolume::forked`].
    pub forked: Option<u64>,
    /// As in [`ReplicatedVolume::earlier_forks`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub earlier_forks: Vec<u64>,
    /// True if the board is the writer: it opens the device and mounts its file system.
    pub writer: bool,
    /// The state of the board's own copy.
    pub state: CopyState,
    /// As in [`VolumeCopy::incarnation`].
    pub incarnation: u64,
    /// As in [`ReplicatedVolume::is_new`]: copies that are in step have nothing to send each other.
    pub is_new: bool,
    /// As in [`ReplicatedVolume::accepted`].
    pub accepted: bool,
    /// As in [`ReplicatedVolume::move_disk`].
    pub disk: Option<String>,
    /// The copy on another board, if there is one.
    pub peer: Option<VolumePeer>,
}

/// The copy on another board.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct VolumePeer {
    /// Its node.
    pub node: NodeId,
    /// The address of its board, with the volume's port.
    pub address: SocketAddr,
    /// Its state.
    pub state: CopyState,
    /// As in [`VolumeCopy::incarnation`].
    #[serde(default)]
    pub incarnation: u64,
}

/// A board's report on its copy.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeReport {
    /// The volume.
    #[serde(rename = "ID")]
    pub id: VolumeId,
    /// The newest epoch that the board has carried out.
    pub epoch: u64,
    /// The generation that the board knew before it looked at the copy.
    pub generation: u64,
    /// True while the board may write: a board that is the writer no more says so by `false`.
    pub open: bool,
    /// True if the other copy is connected and has everything. It counts if the board's own copy is in step.
    pub peer_in_step: bool,
    /// True if the board's own copy lacks what the other one has: its card failed while it was open, its files are gone, or its device says so.
    pub behind: bool,
    /// True if the other copy's board writes without files of its own: only this copy has everything.
    pub peer_failed: bool,
    /// True if its files are of different times: the connection was lost while it got what it lacked.
    pub mixed: bool,
    /// True if it has no files, or new ones that have never had everything: its card was replaced, say.
    pub incomplete: bool,
    /// True from the board's start until its copy is in step with the other one: a power cut may have cost it the last writes.
    pub restarted: bool,
    /// While a copy gets what it lacks: how much it has, in percent.
    pub percent: Option<u8>,
    /// Bytes used of its file system, while it is open.
    pub used: Option<u64>,
    /// True while it is open, and hardly anything more can be written to it.
    pub full: bool,
    /// True from when the board was to open the volume and could not, until it can.
    pub failed_to_open: bool,
    /// The data disk with its files; none for the card.
    pub disk: Option<String>,
    /// The reason why the copy can't be had or opened, and what to do.
    pub error: Option<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    /// Copies on boards `a`, `b` …, in step or not.
    fn volume(in_step: &[bool]) -> ReplicatedVolume {
        let copies = in_step.iter().zip(["a", "b"]).map(|(in_step, node)| VolumeCopy {
            node: node.into(),
            state: match in_step {
                true => CopyState::InStep,
                false => CopyState::Outdated,
            },
            ..VolumeCopy::default()
        });
        ReplicatedVolume {
            copies: copies.collect(),
            generation: 4,
            ..ReplicatedVolume::default()
        }
    }

    #[test]
    fn a_volume_that_is_being_filled_is_told_from_those_of_a_person() {
        let lost = "v".repeat(25);
        let name = restoring_name(&lost.as_str().into());
        assert_eq!(restored_for(&name), Some(lost.as_str()));
        assert_eq!(restored_for("restoring-photos"), None);
        assert_eq!(restored_for(&lost), None);
        let of_local = replicating_name(&"board-1".into(), "photos");
        assert_ne!(of_local, replicating_name(&"board-2".into(), "photos"));
        assert!(is_being_filled(&name) && is_being_filled(&of_local));
        assert!(!is_being_filled("photos") && !is_being_filled("replicating-photos"));
    }

    #[test]
    fn managers_that_go_on_by_force_do_not_go_on_with_a_move() {
        let moving = ReplicatedVolume {
            move_to: Some("b".into()),
            ..volume(&[true])
        };
        assert_eq!(moving.fork().move_to, None);
    }

    #[test]
    fn a_volume_is_lost_once_no_board_that_may_be_there_has_files_of_it() {
        let empty = VolumeReport {
            incomplete: true,
            ..VolumeReport::default()
        };
        let is_lost = |volume: &ReplicatedVolume, gone: &[&str], without_files: &str| {
            volume.is_lost(
                |node| gone.contains(&node.as_str()),
                |node| (node.as_str() == without_files).then_some(&empty),
            )
        };
        let used = ReplicatedVolume {
            epoch: 1,
            ..volume(&[true, true])
        };
        assert!(is_lost(&used, &["a", "b"], ""));
        assert!(!is_lost(&used, &["a"], ""));
        // Its card is new.
        assert!(is_lost(&used, &["a"], "b"));
        let mut outdated = used.clone();
        outdated.copies[1].fall_behind(NOW);
        assert!(!is_lost(&outdated, &["a"], ""), "a person may accept older files");
        outdated.copies[1].since = None;
        assert!(is_lost(&outdated, &["a"], ""), "it never had everything");
        assert!(
            !is_lost(&volume(&[true]), &["a"], ""),
            "nothing was written to it"
        );
    }

    #[test]
    fn a_card_that_was_set_back_gets_new_files_from_the_other_copy() {
        let after = |in_step: &[bool]| volume(in_step).with_older_card(&"a".into(), "0000000f", NOW);
        let next = after(&[true, true]).unwrap();
        let copy = next.copy_on(&"a".into()).unwrap();
        assert_eq!((copy.state, copy.since), (CopyState::Outdated, Some(NOW)));
        assert_eq!((copy.incarnation, next.generation), (CARDS + 15, 5));
        assert!(next.is_in_step_on(&"b".into()));
        // The board tells of it again before it is on record.
        assert_eq!(next.with_older_card(&"a".into(), "0000000f", NOW), None);
        // What it lacked before that is not all that it lacks now.
        assert_eq!(after(&[false, true]).unwrap().copies[0].incarnation, CARDS + 15);
        // Nobody has more: its files stay.
        let left = after(&[true, false]).unwrap();
        assert_eq!(
            (left.copies[0].state, left.copies[0].incarnation),
            (CopyState::Outdated, 0)
        );
        assert_eq!(after(&[true]), None);
        assert_eq!(volume(&[true]).with_older_card(&"c".into(), "1", NOW), None);
    }
}
