//! The copy of a disk's files into a volume, in one step on the board that has both. After a failure the files that have arrived stay, so that
//! another import goes on from there.

use super::{Failure, Next, Outcome, check_managers, present};
use crate::draft::Draft;
use management::{Action, Import, Operation, Phase, Step};
use model::{Notice, notice};
use state::Format;

pub(super) fn check(draft: &Draft<'_>, spec: &Import) -> Result<Notice, String> {
    check_managers(draft, Format::Apps)?;
    model::check_volume_name(&spec.volume)?;
    let node = present(draft, &spec.node)?;
    let board = &node.description.hostname;
    Ok(notice![
        format!("copy files from a disk of {board} into "),
        Notice::volume(&spec.volume)
    ])
}

pub(super) fn next(operation: &Operation, spec: Import, outcome: Option<Outcome>) -> Result<Next, Failure> {
    if operation.status.phase == Phase::Pending {
        let step = Step::on(&spec.node.clone(), Action::Import(spec));
        return Ok(Next::Phase(Phase::Copying, Some(step)));
    }
    outcome.map_or(Ok(Next::Wait), |outcome| {
        outcome.map(|_| Next::Finish(Vec::new()))
    })
}
