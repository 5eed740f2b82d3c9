//! Local volumes and folders of boards: where their files are. `plan` keeps these objects from the boards' inventories, and places tasks by them.

use crate::{DataMark, Labels, Meta, Mismatch, NodeId, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// The label, of a service or of the cluster, by which `false` lets tasks start on any board, with whatever volume is there.
pub const VOLUME_AFFINITY: &str = "bramble.volume_affinity";

/// The most volumes in an inventory.
pub const MAX_INVENTORY: usize = 2048;

/// All local volumes of one name, or all boards' folders at one path.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LocalVolume {
    /// The volume's name, or the folder's absolute path.
    pub name: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The boards that have it. Copies share nothing but the name.
    pub copies: Vec<LocalCopy>,
    /// The board whose copy is the volume, once a program has used that copy or an operation has put it there: see [`Self::primary`].
    pub chosen: Option<NodeId>,
    /// The last complete backup of the primary copy.
    pub last_backup: Option<VolumeBackup>,
    /// The same at the second place.
    pub second_backup: Option<VolumeBackup>,
}

/// One board's copy of a local volume or folder.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LocalCopy {
    /// Its board.
    pub node: NodeId,
    /// The board's host name, for messages after the node was removed.
    pub board: String,
    /// What the copy holds.
    pub contents: Contents,
    /// True if the cluster went on without this copy. Its files are kept, and no service takes them for the volume.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_superseded: bool,
    /// The programs whose data this copy holds. They stay listed after their removal, as they may be deployed again.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub users: BTreeSet<VolumeUser>,
    /// Its creation time, by its board's clock.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub created_at: Option<Timestamp>,
    /// The [`VolumeInventory::disk`] on which it was last seen.
    pub disk: Option<String>,
    /// The data disk that has its files; absent if they are on the board's card.
    pub data_disk: Option<String>,
    /// True while that data disk is missing.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_offline: bool,
    /// The time at which an operation put files there, until the board reports them: an older inventory may still be under way.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub arrived_at: Option<Timestamp>,
    /// The newest mark that its board has reported, and that the cluster therefore expects.
    pub mark: Option<DataMark>,
    /// Set while the board's volume differs from that mark. No program uses the copy until the owner decides.
    pub mismatch: Option<Mismatch>,
}

/// What a copy holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Contents {
    /// No files, and no task that could write some.
    Empty,
    /// Files, or possibly files: a task that can write to the copy has not ended.
    #[default]
    Files,
    /// The files of a disk or folder of the board (`--opt device=/mnt/disk`). They can't be moved.
    Device,
    /// Files on a server or in memory, which bind no task to the board.
    Remote,
    /// The copy had files, and the board has lost them, has another card now, or has forgotten their data disk.
    Missing,
}

impl Contents {
    /// The contents of a volume that has these options of the local driver.
    pub fn of_options(options: &Labels) -> Self {
        let device = options.get("device").map_or("", String::as_str);
        match device.starts_with('/') && !device.starts_with("//") {
            true => Self::Device,
            false => Self::Remote,
        }
    }
}

/// A program that has data in a copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum VolumeUser {
    /// A service by its name; with the slot if it runs several tasks at a time.
    Service(String, Option<u64>),
    /// A standalone container by its name.
    Container(String),
    /// The containers of a compose project.
    Project(String),
}

impl VolumeUser {
    /// The user that a standalone container with this name and these labels counts as. Compose gives a container another name while it recreates it.
    pub fn of_container(name: &str, labels: Option<&Labels>) -> Self {
        match labels.and_then(|labels| labels.get(crate::PROJECT_LABEL)) {
            Some(project) => Self::Project(project.clone()),
            None => Self::Container(name.to_owned()),
        }
    }

    /// The name of the service, if it is one.
    pub fn service(&self) -> Option<&str> {
        match self {
            Self::Service(name, _) => Some(name),
            Self::Container(_) | Self::Project(_) => None,
        }
    }
}

/// A backup of a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeBackup {
    /// The time at which it was made.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub time: Timestamp,
    /// The id of its snapshot.
    pub snapshot: String,
    /// The size of its files; 0 if unknown.
    pub bytes: u64,
    /// The ID of its repository; empty if an earlier release made it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub repository: String,
    /// The disk that had both the files and the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shared_disk: Option<SharedDisk>,
}

/// A disk that has both files and their backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum SharedDisk {
    /// The board's own card or disk.
    System,
    /// Another disk.
    Other,
}

impl LocalCopy {
    /// True if its board lacks its files, for now or for good.
    pub fn is_unavailable(&self) -> bool {
        self.is_offline || self.contents == Contents::Missing || self.mismatch.is_some()
    }

    /// Takes whatever its board reports next for the expected data.
    pub fn forget_mark(&mut self) {
        (self.mark, self.mismatch) = (None, None);
    }

    /// True if a program would miss this copy.
    pub fn has_data(&self) -> bool {
        !self.is_superseded
            && matches!(
                self.contents,
                Contents::Files | Contents::Device | Contents::Missing
            )
    }
}

impl LocalVolume {
    /// True of a folder of boards, false of a volume.
    pub fn is_folder(&self) -> bool {
        self.name.starts_with('/')
    }

    /// True if backups save its files only where an app includes them: a folder, or a volume with `device`.
    pub fn is_saved_on_request(&self) -> bool {
        self.is_folder()
            || self
                .primary()
                .is_some_and(|copy| copy.contents == Contents::Device)
    }

    /// `volume db` or `folder /srv/db`, for messages.
    pub fn title(&self) -> String {
        crate::Notice::data(&self.name).text
    }

    /// The copy on a board.
    pub fn copy_on(&self, node: &NodeId) -> Option<&LocalCopy> {
        self.copies.iter().find(|copy| copy.node == *node)
    }

    /// The copy on a board, which is added as an empty one if the board has none.
    pub fn copy_entry(&mut self, node: &NodeId, board: &str) -> &mut LocalCopy {
        let at = self.copies.binary_search_by(|copy| copy.node.cmp(node));
        let at = at.unwrap_or_else(|at| {
            let copy = LocalCopy {
                node: node.clone(),
                board: board.to_owned(),
                contents: Contents::Empty,
                ..LocalCopy::default()
            };
            self.copies.insert(at, copy);
            at
        });
        &mut self.copies[at]
    }

    /// The chosen copy, if it has data.
    pub fn chosen_copy(&self) -> Option<&LocalCopy> {
        self.copy_on(self.chosen.as_ref()?).filter(|copy| copy.has_data())
    }

    /// The copy that is the volume: the chosen one, else the oldest that has data. Other copies with data are its twins.
    pub fn primary(&self) -> Option<&LocalCopy> {
        let with_data = self.copies.iter().filter(|copy| copy.has_data());
        self.chosen_copy()
            .or_else(|| with_data.min_by_key(|copy| copy.created_at))
    }

    /// The copy that programs would mount: the primary copy or, while no copy has files, an empty one.
    pub fn home(&self) -> Option<&LocalCopy> {
        let empty = self
            .copies
            .iter()
            .filter(|copy| copy.contents == Contents::Empty && !copy.is_superseded);
        self.primary()
            .or_else(|| empty.min_by_key(|copy| copy.users.is_empty()))
    }

    /// The copy that holds a user's data.
    pub fn copy_of(&self, user: &VolumeUser) -> Option<&LocalCopy> {
        let mut with_data = self.copies.iter().filter(|copy| copy.has_data());
        with_data.find(|copy| copy.users.contains(user))
    }

    /// Notes that a user's data is on this board, and on no other.
    pub fn assign(&mut self, user: VolumeUser, node: &NodeId, board: &str) {
        for copy in &mut self.copies {
            copy.users.remove(&user);
        }
        self.copy_entry(node, board).users.insert(user);
    }

    /// Lets the files on board `to` take the place of the copy on `from`, which is superseded. Its users follow.
    pub fn hand_over(&mut self, from: Option<&NodeId>, (to, board): (&NodeId, &str), now: Timestamp) {
        if self.primary().is_none_or(|primary| Some(&primary.node) == from) {
            self.chosen = Some(to.clone());
        }
        let mut users = BTreeSet::new();
        if let Some(old) = self.copies.iter_mut().find(|copy| Some(&copy.node) == from) {
            (old.is_superseded, old.arrived_at) = (true, None);
            old.forget_mark();
            users = std::mem::take(&mut old.users);
        }
        let new = self.copy_entry(to, board);
        (new.contents, new.is_superseded, new.arrived_at) = (Contents::Files, false, Some(now));
        new.forget_mark();
        new.users.append(&mut users);
    }

    /// The same for files from a backup, which may be on another card than the board's copy was.
    pub fn restore(&mut self, from: Option<&NodeId>, (to, board): (&NodeId, &str), now: Timestamp) {
        self.hand_over(from, (to, board), now);
        let copy = self.copy_entry(to, board);
        (copy.disk, copy.data_disk, copy.is_offline) = (None, None, false);
    }

    /// Goes on without some copies. If their board returns, its files are kept, but no program uses them.
    pub fn abandon(&mut self, is_lost: impl Fn(&LocalCopy) -> bool) {
        if self.is_folder() {
            return self.copies.retain(|copy| !is_lost(copy));
        }

        let has_lost_primary = self.primary().is_some_and(&is_lost);
        for copy in &mut self.copies {
            // Otherwise an unused copy with old files would replace the lost one.
            if is_lost(copy) || has_lost_primary && copy.has_data() && copy.users.is_empty() {
                copy.is_superseded = true;
                copy.users.clear();
                copy.forget_mark();
            }
        }
        self.copies.retain(|copy| copy.contents != Contents::Missing);
    }

    /// Makes the files on a board the volume, by a user's choice among twins.
    pub fn make_primary(&mut self, to: (&NodeId, &str), now: Timestamp) {
        let from = self.primary().map(|primary| primary.node.clone());
        self.hand_over(from.as_ref(), to, now);
    }
}

/// A board's local volumes, as it reports them to the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeInventory {
    /// A random id of the state folder. It tells a volume that was removed from one that a new card never had. Empty if unknown.
    pub disk: String,
    /// True if the board has no other volumes: it could read them all, and they fit into [`MAX_INVENTORY`].
    pub is_complete: bool,
    /// The data disks that are mounted.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub data_disks: BTreeSet<String>,
    /// The folder in which the board shows its data disks; absent before protocol 4.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disks_folder: Option<String>,
    /// The IDs of the marks whose data the board has lately removed or replaced on request; absent if the
    /// board's release keeps no marks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retired_marks: Option<BTreeSet<String>>,
    /// The marks for [`crate::MarkRecord`]s; none for data that is absent. Data that can't be examined now is
    /// left out.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub marks: BTreeMap<String, Option<DataMark>>,
    /// The files that the board keeps for an undo.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub set_aside: Vec<crate::SetAside>,
    /// The volumes on servers that are no shares of the cluster yet, with their options and labels.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unshared: BTreeMap<String, (crate::ShareSource, Labels)>,
    /// The shares that the board needs and can't use.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub share_faults: BTreeMap<String, crate::ShareFault>,
    /// The volumes by name.
    pub volumes: BTreeMap<String, InventoryEntry>,
}

/// A volume in an inventory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct InventoryEntry {
    /// What it holds now.
    pub contents: Contents,
    /// Its creation time; absent while it is being moved.
    pub created_at: Option<Timestamp>,
    /// True if it was created without a name. The store tracks such a volume only if a task names it.
    pub is_anonymous: bool,
    /// The data disk that has its files. If that is not among [`VolumeInventory::data_disks`], the volume is offline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data_disk: Option<String>,
    /// Its mark; absent while that can't be known, as during a move or a restore.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mark: Option<DataMark>,
}

impl VolumeInventory {
    /// True if the volume is on a data disk that is missing.
    pub fn is_offline(&self, name: &str) -> bool {
        let disk = self.volumes.get(name).and_then(|entry| entry.data_disk.as_ref());
        disk.is_some_and(|disk| !self.data_disks.contains(disk))
    }
}
