//! The place of a copy's files: the board's card, or a data disk.
//!
//! A data disk has a folder `replicated` like the state folder's. `STATE/replicated/ID.disk` names the disk of a copy, so that a missing disk is not
//! taken for lost files.

use crate::{board, kept};
use fsutil::data_disks::{self, KnownDisk};
use model::{CARD, VolumeAssignment};
use std::io;
use std::path::{Path, PathBuf};

/// The folder of copies, in the state folder and on a data disk.
pub(crate) const FOLDER: &str = "replicated";

/// The place of one copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    /// The folder of copies that has this one.
    pub copies: PathBuf,
    /// The name of its data disk; none for the card.
    pub disk: Option<String>,
    /// The same, while that disk is not open.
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
            disk: None,
            missing_disk: None,
        }
    }

    pub fn of(state: &Path, id: &str) -> Self {
        disk(state, id).map_or(Self::card(state), |disk| Self {
            copies: disk.folder.join(FOLDER),
            disk: Some(disk.name.clone()),
            missing_disk: (!disk.is_open).then_some(disk.name),
        })
    }
}

/// True if a data disk, or the card, is open and has room for a copy.
fn has_room(state: &Path, name: &str, size: u64) -> bool {
    let folder = match name {
        CARD => Some(state.to_owned()),
        _ => data_disks::find(state, name)
            .filter(|disk| disk.is_open)
            .map(|disk| disk.folder),
    };
    folder.is_some_and(|folder| board::room(&folder.join(FOLDER)) >= size)
}

/// True if a copy's files are not on the disk that a move names, and that disk could take new ones.
pub(crate) fn is_misplaced(state: &Path, want: &VolumeAssignment) -> bool {
    let current = disk(state, want.id.as_str()).map_or(CARD.to_owned(), |disk| disk.name);
    (want.disk.as_ref()).is_some_and(|wanted| *wanted != current && has_room(state, wanted, want.size))
}

/// Chooses the place for the files of a new copy: the one that a move names, else a data disk, unless only the card has room.
pub(crate) fn choose(state: &Path, want: &VolumeAssignment) -> io::Result<()> {
    let roomiest = data_disks::roomiest(state).map(|disk| disk.name);
    let chosen = want
        .disk
        .iter()
        .chain(&roomiest)
        .find(|name| has_room(state, name, want.size));
    let Some(name) = chosen.filter(|name| *name != CARD) else {
        return forget(state, want.id.as_str());
    };
    std::fs::create_dir_all(state.join(FOLDER))?;
    atomicfile::write(
        &note(state, want.id.as_str()),
        name.as_bytes(),
        atomicfile::PRIVATE,
    )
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
