//! The repositories of backups that a retiring board has, and the boards that get them.

use crate::draft::{Draft, takes_tasks};
use crate::operations::absence::repository_board;
use crate::operations::backups::is_trusted;
use management::{Action, BackupStep, Departure, Step};
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, DiskLocation, Node, NodeId, Protocol};

/// The copy of a repository to another board.
pub(super) struct Relocation {
    pub place: BackupPlace,
    pub to: NodeId,
    pub folder: String,
}

impl Relocation {
    pub fn step(self) -> Step {
        let Self { place, to, folder } = self;
        Step::on(&to, Action::Backup(BackupStep::Relocate { place, folder }))
    }
}

/// A relocation for each place on this board, or the reason why no board can take that place.
pub(super) fn relocations(
    draft: &Draft<'_>,
    node: &Node,
    choices: &Departure,
) -> Vec<Result<Relocation, String>> {
    let is_here = |place: &BackupPlace| repository_board(draft, *place).as_ref() == Some(&node.id);
    let here = BackupPlace::ALL.into_iter().filter(is_here);
    here.map(|place| relocation(draft, node, choices, place))
        .collect()
}

/// A repository in a folder keeps its path. A repository on a data disk needs another board's data disk.
fn relocation(
    draft: &Draft<'_>,
    node: &Node,
    choices: &Departure,
    place: BackupPlace,
) -> Result<Relocation, String> {
    let location = draft.backup_setting(place, REPOSITORY).unwrap_or_default();
    let on_disk = DiskLocation::parse(&location);
    let (_, own_folder) = location.split_once(':').unwrap_or_default();

    let target = |new: &Node| -> Option<(u64, String)> {
        let usage = draft.reports.usage.board(&new.id);
        let Some(old) = &on_disk else {
            return Some((usage.map_or(0, |usage| usage.disk_free), own_folder.to_owned()));
        };
        let disks_folder = draft.reports.inventories.get(&new.id)?.disks_folder.as_ref()?;
        let (disk, room) = usage?.data_disks.iter().max_by_key(|(_, disk)| disk.free)?;
        Some((room.free, format!("{disks_folder}/{disk}{}", old.path)))
    };
    let has_other_place = |new: &Node| {
        let mut boards = BackupPlace::ALL
            .into_iter()
            .filter_map(|other| repository_board(draft, other));
        boards.any(|board| board == new.id)
    };

    let is_able = |new: &Node| takes_tasks(new) && is_trusted(draft, new) && new.protocol() >= Protocol::V5;
    let able = draft.nodes().filter(|new| new.id != node.id && is_able(new));
    let best = able
        .filter_map(|new| Some((new, target(new)?)))
        .max_by_key(|(new, (free, _))| {
            (
                !has_other_place(new),
                choices.successor.as_ref() == Some(&new.id),
                *free,
            )
        });

    let name = &node.description.hostname;
    match (best, on_disk) {
        (Some((new, (_, folder))), _) => Ok(Relocation {
            place,
            to: new.id.clone(),
            folder,
        }),
        (None, Some(old)) => Err(format!(
            "the backups are on the disk {} of {name}, and no other board has a data disk: plug that disk into another board first, \
             and the backups follow it",
            old.disk
        )),
        (None, None) => Err(format!(
            "the backups are on {name}, and no trusted board of this release can take them: choose another place first (bramble backup init)"
        )),
    }
}

/// Makes the copy that a step has made the place's repository. Returns a note for the owner.
pub(super) fn commit(draft: &mut Draft<'_>, step: &Step) -> Option<String> {
    let (Some(to), Action::Backup(BackupStep::Relocate { place, folder })) = (&step.node, &step.action)
    else {
        return None;
    };

    let location = format!("{}:{folder}", draft.node_name(to));
    draft.set_backup_setting(*place, REPOSITORY, Some(location.clone()));
    Some(format!(
        "The backups are now at {location}: print the recovery sheet again (bramble backup sheet)."
    ))
}
