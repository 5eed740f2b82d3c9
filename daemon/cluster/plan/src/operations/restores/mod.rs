//! Restores of volumes and apps. Boards stage the files beside the volumes; the commit decides that they count; the boards then swap them in.
//!
//! Every way back ends in [`aftermath`], which mends what was derived from the old data.

pub(super) mod aftermath;
pub(super) mod app;
pub(super) mod damage;
pub(super) mod snapshots;
pub(super) mod swap;
mod undo;
pub(super) mod volume;

use crate::draft::Draft;
use management::{Action, BackupStep, Operation, Restore, Step};

/// Checks the names of a restore. A folder of a board is only replaced by its own backup, and only boards of this release can do that.
fn check_names(draft: &Draft<'_>, source: &str, target: &str) -> Result<(), String> {
    [source, target]
        .into_iter()
        .try_for_each(model::check_data_name)?;
    if target.starts_with('/') && source != target {
        return Err(format!(
            "the folder {target} can only get its own backup: restore {source} as a volume"
        ));
    }
    if draft.share(target).is_some() {
        return Err(format!(
            "{target} is a share, whose files no restore replaces: put files back with bramble files put-back, or restore \
             the backup as a volume of another name (--as NAME)"
        ));
    }
    let is_optional = draft
        .local_volume(target)
        .is_some_and(|volume| volume.is_saved_on_request());
    match source.starts_with('/') || is_optional {
        true => super::check_release(draft),
        false => Ok(()),
    }
}

/// The volumes that a step restores.
fn restored_by(step: &Step) -> &[Restore] {
    match &step.action {
        Action::Backup(BackupStep::Restore { restore, .. }) => std::slice::from_ref(restore),
        Action::Backup(BackupStep::Stage(staging)) => &staging.volumes,
        _ => &[],
    }
}

/// True if the current step restores a replicated volume that another board has opened since.
pub(super) fn has_failed_over(draft: &Draft<'_>, operation: &Operation) -> bool {
    let mut restores = operation.status.step.iter().flat_map(restored_by);
    restores.any(|restore| {
        let volume = draft.volume_named(&restore.volume);
        let writer = volume.and_then(|volume| volume.writer.as_ref());
        writer.is_some_and(|writer| *writer != restore.node)
    })
}
