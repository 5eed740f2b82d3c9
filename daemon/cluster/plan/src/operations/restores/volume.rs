//! Restores of volumes.
//!
//! ```text
//!  restoring: the board holds the name, and writes the files beside the volume → commit: they are the volume → settle: they take its place
//! ```
//! A replicated volume gets its files within the first step.

use super::{aftermath, damage, has_failed_over};
use crate::board_constraints::retarget_service;
use crate::draft::Draft;
use crate::operations::{
    Failure, Next, Outcome, backups, check_release, followers, passed_over, present, unfinished_restores,
};
use management::{Action, BackupStep, Operation, Phase, Restore, Step};
use model::{Contents, LocalCopy, Notice, notice};

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &Restore) -> Result<Notice, String> {
    backups::check_set_up(draft, spec.place)?;
    super::check_names(draft, &spec.source, &spec.volume)?;
    backups::check_snapshot_id(&spec.snapshot)?;
    let node = present(draft, &spec.node)?;
    if !backups::is_trusted(draft, node) {
        return Err(format!(
            "{} can't be restored on that board, choose another (--board): {}",
            spec.volume,
            node.backup_refusal()
        ));
    }
    let (name, board) = (&spec.volume, draft.node_name(&node.id));
    if let Some(undone) = &spec.undoes {
        super::undo::check(draft, undone, name, &spec.node)?;
        return Ok(notice!["undo the restore of ", Notice::volume(name)]);
    }

    // The board decides whether an existing volume conflicts: the store may still list one that was just removed.
    match draft.volume_named(name) {
        Some(replicated) if replicated.writer.as_ref() != Some(&spec.node) => Err(format!(
            "{name} is a replicated volume and is not open on {board}"
        )),
        _ => Ok(notice!["restore ", Notice::volume(name), format!(" on {board}")]),
    }
}

/// The copy whose users get the restored files.
fn replaced_copy<'d>(draft: &'d Draft<'_>, spec: &Restore) -> Option<&'d LocalCopy> {
    let volume = draft.local_volume(&spec.volume)?;
    let named = spec.instead_of.as_ref().and_then(|node| volume.copy_on(node));
    named.filter(|copy| copy.has_data()).or_else(|| volume.primary())
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Restore,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let output = match (operation.status.phase, outcome.transpose()?) {
        (Phase::Pending, _) => return Ok(Next::Phase(Phase::Restoring, Some(step(draft, spec)))),
        (_, None) if has_failed_over(draft, operation) => {
            return Err(format!(
                "another board has opened {} meanwhile: repeat the restore",
                spec.volume
            )
            .into());
        }
        (_, None) => return Ok(Next::Wait),
        (_, Some(output)) => output.backup,
    };

    let is_damaged = !output.failures.is_empty();
    let volumes = std::slice::from_ref(&spec.volume);
    if is_damaged && spec.replace && !spec.partial {
        let command = format!("bramble restore --volume {} --replace", spec.volume);
        return Err(damage::refuse(
            draft,
            spec.place,
            (volumes, &output.failures),
            &command,
        ));
    }

    if draft.volume_named(&spec.volume).is_none() {
        let replaced = replaced_copy(draft, spec).cloned();
        // The restore of a cluster rewrites constraints itself, as it has to remember the boards that they named.
        let parent = operation.parent.as_ref().and_then(|id| draft.operation(id));
        let is_of_cluster = parent.is_some_and(|parent| parent.status.recovery.is_some());
        if let Some(copy) = replaced
            .as_ref()
            .filter(|copy| copy.node != spec.node && !is_of_cluster)
        {
            retarget_users(draft, spec, copy);
        }
        let from = replaced.map(|copy| copy.node);
        let (board, now) = (draft.node_name(&spec.node), draft.now);
        for name in [spec.volume.clone()]
            .into_iter()
            .chain(parts_of(draft, &spec.volume, from.as_ref()))
        {
            draft.edit_local_volume(&name, |_, volume| {
                volume.restore(from.as_ref(), (&spec.node, &board), now)
            });
        }
    }
    // The older held snapshots may have the files that this one has lost.
    if !is_damaged && spec.undoes.is_none() {
        passed_over::release(draft, &spec.snapshot);
    }
    passed_over::hold(draft, &spec.passed_over, spec.place);
    if let Some(point) = &spec.mounted {
        aftermath::mount(draft, point, &spec.volume);
    }

    if is_damaged {
        damage::note_incomplete(draft, operation, &spec.source);
    }
    // With `partial`, the owner has accepted the loss.
    if is_damaged && !spec.partial {
        damage::hold_users(draft, spec.place, &spec.volume, &spec.snapshot);
    } else if operation.parent.is_none() {
        unfinished_restores::clear(draft, volumes);
    }

    // A part leaves that to its operation: a migration must not be interrupted for the next volume.
    if operation.parent.is_none() {
        aftermath::restart_users(draft, &spec.volume);
    }
    Ok(Next::Finish(settle(operation)))
}

/// Lets the services follow whose constraints ask for the board of the replaced copy.
fn retarget_users(draft: &mut Draft<'_>, spec: &Restore, old: &LocalCopy) {
    let Some(to) = draft.node(&spec.node).cloned() else {
        return;
    };
    let is_old = |board: &str| board.eq_ignore_ascii_case(&old.board) || board == old.node.as_str();
    let users = followers::on_board(draft, std::slice::from_ref(&spec.volume), &old.node);
    for task in users
        .iter()
        .filter(|task| task.slot.is_some() && !task.is_standalone())
    {
        retarget_service(draft, &task.service_id, &is_old, Some(&to));
    }
}

fn step(draft: &Draft<'_>, spec: &Restore) -> Step {
    let staged = draft.volume_named(&spec.volume).is_none();
    let mut restore = Restore {
        excluded: crate::apps::scope::excluded(draft, &spec.volume),
        ..spec.clone()
    };

    // Staged files wait for the commit, so the leader can judge their damage.
    restore.partial |= staged && spec.replace && check_release(draft).is_ok();

    // An empty volume with the name of a volume on another board needs no confirmation. Only its board knows whether a folder is empty.
    let there = draft
        .local_volume(&spec.volume)
        .filter(|volume| !volume.is_folder())
        .and_then(|volume| volume.copy_on(&spec.node));
    if !spec.replace
        && there.is_some_and(|copy| copy.contents == Contents::Empty)
        && replaced_copy(draft, spec).is_some()
    {
        (restore.replace, restore.partial) = (true, true);
    }
    // Neither does the link to a missing disk: that disk keeps its files.
    restore.replace |= there.is_some_and(|copy| copy.is_offline);
    Step::on(
        &spec.node,
        Action::Backup(BackupStep::Restore { restore, staged }),
    )
}

/// The step that puts staged files in place.
fn settle(operation: &Operation) -> Vec<Step> {
    match operation.status.step.as_ref().map(|step| &step.action) {
        Some(Action::Backup(BackupStep::Restore {
            restore,
            staged: true,
        })) => vec![Step::on(&restore.node, Action::Settle { committed: true })],
        _ => Vec::new(),
    }
}

/// The folders within a folder that programs have mounted on a board. A restore of the folder brings those too.
fn parts_of(draft: &Draft<'_>, folder: &str, node: Option<&model::NodeId>) -> Vec<String> {
    let parts = draft.local_volumes().filter(|part| {
        part.name != folder
            && model::data_contains(folder, &part.name)
            && node.is_some_and(|node| part.copy_on(node).is_some())
    });
    parts.map(|part| part.name.clone()).collect()
}
