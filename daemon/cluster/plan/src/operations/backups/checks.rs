//! Checks of the repositories.

use super::{add_failure, on_leader, records};
use crate::draft::Draft;
use crate::operations::{Failure, Next, Outcome};
use management::{Action, BackupOutput, BackupStep, FailureKind, Operation, Phase};
use model::{BackupPlace, first_names};

/// The rule of `bramble backup check`, which reads one place after the other.
pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let check = |place| on_leader(Phase::Checking, BackupStep::Check { share: false, place });
    let place = match operation.status.step.as_ref().map(|step| &step.action) {
        Some(Action::Backup(BackupStep::Check { place, .. })) => *place,
        _ => return Ok(check(BackupPlace::First)),
    };
    match outcome {
        None => return Ok(Next::Wait),
        Some(Err(error)) => add_failure(operation, error.message),
        Some(Ok(output)) => {
            record_damage(draft, place, &output.backup);
            if !output.backup.failures.is_empty() {
                let (at, found) = (place.suffix(), output.backup.failures.join("\n  "));
                let advice = match output.backup.is_unrepaired {
                    true => "New backups may lack the same files until a check has repaired it",
                    false => "Run bramble backup to save the volumes' current files again",
                };
                add_failure(
                    operation,
                    format!("the repository{at} is damaged. {advice}:\n  {found}"),
                );
            }
        }
    }
    if place.is_first() && super::check_set_up(draft, BackupPlace::Second).is_ok() {
        return Ok(check(BackupPlace::Second));
    }
    match operation.status.backup.take().unwrap_or_default().failures {
        failures if failures.is_empty() => Ok(Next::Finish(Vec::new())),
        failures => Err(Failure::new(FailureKind::MissingData, failures.join("\n"))),
    }
}

pub(in crate::operations) fn record_damage(
    draft: &mut Draft<'_>,
    place: BackupPlace,
    checked: &BackupOutput,
) {
    // Nothing can heal the last backup of a volume that is gone.
    let exists = |name: &&String| {
        draft.local_volume(name).is_some()
            || draft.volume_named(name).is_some()
            || records::last(draft, place, name).is_some()
    };
    let damaged: Vec<String> = checked.damaged.iter().filter(exists).cloned().collect();
    let summary = match damaged.is_empty() {
        true => checked.failures.first().cloned(),
        false => Some(format!(
            "files are missing from the last backup of {}",
            first_names(&damaged)
        )),
    };
    // Damage that was not repaired is still there when another share of the data is read.
    if !(checked.is_share && draft.place_status(place).is_unrepaired) {
        draft.edit_place_status(place, |status| {
            status.damage = summary;
            status.is_unrepaired = checked.is_unrepaired;
        });
    }
    for name in &damaged {
        records::edit(draft, name, |records| records[place as usize] = None);
    }
}
