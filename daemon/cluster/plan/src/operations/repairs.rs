//! The repair of a volume's rotten files: one step puts each file back from the snapshot that is held for it.

use super::{Failure, Next, Outcome, backups, check_managers, put_back};
use crate::draft::Draft;
use management::{
    Action, BackupStep, FailureKind, Operation, OperationSpec, Phase, PutBack, RepairFiles, Step,
};
use model::settings::backup::ID;
use model::{BackupPlace, Notice, notice};
use state::Format;

/// After so many failed steps, the cause is hardly a single file.
const MAX_FAILURES: usize = 10;

/// The steps that could repair a file, those of the first place first.
fn candidates(draft: &Draft<'_>, volume: &str) -> Vec<PutBack> {
    let status = draft.place_status(BackupPlace::First);
    let home = backups::home(draft, volume);

    let mut all = Vec::new();
    for place in BackupPlace::ALL {
        let repository = draft.backup_setting(place, ID);
        let own = status.held.rotten(volume);
        for (held, files) in own.filter(|(held, _)| repository.as_ref() == Some(&held.repository)) {
            all.extend(files.named.iter().map(|file| PutBack {
                snapshot: held.backup.snapshot.clone(),
                place,
                volume: volume.to_owned(),
                node: home.clone().unwrap_or_else(|| held.backup.node.clone()),
                from: file.path.clone(),
                to: file.path.clone(),
                replace: true,
                is_repair: true,
            }));
        }
    }
    all
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &RepairFiles) -> Result<Notice, String> {
    check_managers(draft, Format::Facts)?;

    let name = &spec.volume;
    let Some(first) = candidates(draft, name).into_iter().next() else {
        return Err(format!(
            "no rotten file of {name} is known: see bramble backup ls"
        ));
    };
    if draft
        .local_volume(name)
        .is_some_and(|one| one.is_saved_on_request())
    {
        return Err(format!(
            "files can't be put back into an included folder: bramble backup ls shows how to get those of {name}"
        ));
    }
    put_back::check(draft, &first)?;

    Ok(notice!["repair of the rotten files of ", Notice::volume(name)])
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RepairFiles,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let progress = operation.status.backup.get_or_insert_default();
    if let Some(Action::Backup(BackupStep::PutBack(file))) =
        operation.status.step.as_ref().map(|step| &step.action)
    {
        match outcome {
            None => return Ok(Next::Wait),
            Some(Ok(_)) => draft.edit_place_status(BackupPlace::First, |status| {
                status.held.settle_rotten(&file.volume, &file.to, &file.snapshot);
            }),
            // The file's other hold, or another file, may still succeed.
            Some(Err(error)) => {
                progress.attempted.insert(key(file));
                progress.failures.push(format!("{}: {error}", file.to));
            }
        }
    }

    let left = candidates(draft, &spec.volume);
    if left.is_empty() {
        operation.status.backup = None;
        return Ok(Next::Finish(Vec::new()));
    }

    let untried = left
        .into_iter()
        .find(|file| !progress.attempted.contains(&key(file)));
    let Some(file) = untried.filter(|_| progress.failures.len() < MAX_FAILURES) else {
        let message = format!(
            "some files are not repaired:\n  {}",
            progress.failures.join("\n  ")
        );
        return Err(Failure::new(FailureKind::MissingData, message));
    };
    put_back::check(draft, &file)?;

    operation.spec = OperationSpec::RepairFiles(RepairFiles {
        place: file.place,
        ..spec.clone()
    });
    let step = Step::on(&file.node.clone(), Action::Backup(BackupStep::PutBack(file)));
    Ok(Next::Phase(Phase::Restoring, Some(step)))
}

fn key(file: &PutBack) -> String {
    format!("{}{}", file.snapshot, file.to)
}
