//! The restore of a file or folder within its volume, in one step on the volume's board. The volume's apps keep running.

use super::{Failure, Next, Outcome, backups, check_release, present};
use crate::draft::Draft;
use management::{Action, BackupStep, FailureKind, Operation, Phase, PutBack, Step};
use model::{Notice, notice};

/// The longest path, in bytes.
const MAX_PATH: usize = 4096;

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &PutBack) -> Result<Notice, String> {
    check_release(draft)?;
    backups::check_set_up(draft, spec.place)?;
    backups::check_snapshot_id(&spec.snapshot)?;
    model::check_volume_name(&spec.volume)?;
    let is_invalid = |path: &String| path.len() > MAX_PATH || path.split('/').any(|name| name == "..");
    if [&spec.from, &spec.to].into_iter().any(is_invalid) {
        return Err(format!("a path can't have \"..\", or more than {MAX_PATH} bytes"));
    }
    let node = present(draft, &spec.node)?;
    let (name, board) = (&spec.volume, &node.description.hostname);
    if !backups::is_trusted(draft, node) {
        return Err(format!(
            "no folder of {name} can be put back on its board: {}",
            node.backup_refusal()
        ));
    }
    if draft
        .volume_named(name)
        .is_some_and(|volume| volume.writer.as_ref() != Some(&spec.node))
    {
        return Err(format!(
            "{name} is a replicated volume and is not open on {board}"
        ));
    }
    Ok(notice!["put back ", Notice::volume(name), ":", &spec.to])
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: PutBack,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if has_failed_over(draft, &spec) {
        return Err(format!(
            "another board has opened {} meanwhile: put the files back again",
            spec.volume
        )
        .into());
    }
    if operation.status.phase == Phase::Pending {
        let step = Step::on(&spec.node.clone(), Action::Backup(BackupStep::PutBack(spec)));
        return Ok(Next::Phase(Phase::Restoring, Some(step)));
    }
    let Some(output) = outcome.transpose()? else {
        return Ok(Next::Wait);
    };
    if !output.backup.failures.is_empty() {
        super::restores::damage::report(draft, spec.place, std::slice::from_ref(&spec.volume));
        let message = "some files are not back, because the backup is damaged: try another backup";
        Failure::new(FailureKind::MissingData, message.to_owned()).record(&mut operation.status);
    }
    Ok(Next::Finish(Vec::new()))
}

/// True if the volume is replicated, and another board has opened it.
pub(super) fn has_failed_over(draft: &Draft<'_>, spec: &PutBack) -> bool {
    let volume = draft.volume_named(&spec.volume);
    let writer = volume.and_then(|volume| volume.writer.as_ref());
    writer.is_some_and(|writer| *writer != spec.node)
}
