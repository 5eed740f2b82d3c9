//! The place of a copy's files: the board's card, or a data disk.
//!
//! A data disk has a folder `replicated` like the state folder's. `STATE/replicated/ID.disk` names the disk of a copy, so that a missing disk is not
//! taken for lost files.

use crate::{board, kept};
use fsutil::data_disks::{self, KnownDisk};
use std::io;
use std::path::{Path, PathBuf};

/// The folder of copies, in the state folder and on a data disk.
pub(crate) const FOLDER: &str = "replicated";

/// The place of one copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The folder of copies that has this one.
    pub copies: PathBuf,
    /// The name of its data disk, while that is not open.
    pub missing_disk: Option<String>,
}

fn note(state: &Path, id: &str) -> PathBuf {
    state.join(FOLDER).join(format!("{id}.disk"))
}

/// The data disk of a copy; none if the copy is on the card, or the board has forgotten the disk.
pub(crate) fn disk(state: &Path, id: &str) -> Option<KnownDisk> {
    data_disks::find(state, &std::fs::read_to_string(note(state, id)).ok()?)
}

impl Place {
    pub fn card(state: &Path) -> Self {
        Self {
            copies: state.join(FOLDER),
            missing_disk: None,
        }
    }

    pub fn of(state: &Path, id: &str) -> Self {
        disk(state, id).map_or(Self::card(state), |disk| Self {
            copies: disk.folder.join(FOLDER),
            missing_disk: (!disk.is_open).then_some(disk.name),
        })
    }
}

/// Chooses the place for the files of a new copy: a data disk, unless only the card has room.
pub(crate) fn choose(state: &Path, id: &str, size: u64) -> io::Result<()> {
    let has_room = |disk: &KnownDisk| board::room(&disk.folder.join(FOLDER)) >= size;
    let Some(disk) = data_disks::roomiest(state).filter(has_room) else {
        return forget(state, id);
    };
    std::fs::create_dir_all(state.join(FOLDER))?;
    atomicfile::write(&note(state, id), disk.name.as_bytes(), atomicfile::PRIVATE)
}

/// Forgets the disk of a copy that is gone.
pub(crate) fn forget(state: &Path, id: &str) -> io::Result<()> {
    atomicfile::remove(&note(state, id))
}

/// The folders of copies that can be read now.
pub(crate) fn all(state: &Path) -> impl Iterator<Item = PathBuf> {
    let disks = data_disks::open(state).map(|disk| disk.folder.join(FOLDER));
    std::iter::once(state.join(FOLDER)).chain(disks)
}

/// Preserves the copies on data disks that this board does not use: they are another board's, or were removed while their disk was missing.
pub(crate) fn keep_strays(state: &Path) {
    for open in data_disks::open(state) {
        let is_used = |id: &str| disk(state, id).is_some_and(|own| own.name == open.name);
        kept::keep_others(&open.folder.join(FOLDER), is_used);
    }
}
