//! Operations that users start and cancel. `plan` advances them.

use crate::volumes;
use management::{Operation, OperationSpec, OperationState, Phase};
use model::errdefs::Error;
use model::{OperationId, Timestamp, is_id};
use plan::Reports;
use rand::Rng;
use state::{Transaction, View};

/// Operations that may be under way at the same time, beside the updates that guard users' changes.
const MAX_RUNNING: usize = 32;
/// Volumes of one operation.
const MAX_VOLUMES: usize = 256;
/// Requests that are merged into one operation.
const MAX_MERGED: usize = 64;

/// Starts an operation with this ID. A no-op if it exists: an earlier leader created it but could not reply. A backup is merged into an
/// equal backup that is queued.
///
/// # Errors
/// [`Error`] if it can't be carried out as things are.
pub fn create(
    view: &View,
    reports: &Reports,
    (id, spec): (&OperationId, &OperationSpec),
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Error> {
    let mut transaction = Transaction::new();
    if view.operations().any(|one| one.has_id(id)) {
        return Ok(transaction);
    }
    if !is_id(id.as_str()) {
        return Err(Error::invalid(
            "an operation ID must have 25 lowercase letters and digits",
        ));
    }
    check_volumes(spec)?;
    let title = plan::check_operation(view, reports, spec, now, rng).map_err(Error::Conflict)?;
    let equal = plan::equal_operation(view, reports, spec, now, rng).and_then(|equal| view.operation(&equal));
    if let Some(equal) = equal.filter(|equal| equal.merged.len() < MAX_MERGED) {
        let mut operation = Operation::clone(equal);
        operation.merged.push(id.clone());
        transaction.update(operation);
        return Ok(transaction);
    }
    if view
        .operations()
        .filter(|one| !one.status.state.has_ended() && !one.is_of_change())
        .count()
        >= MAX_RUNNING
    {
        return Err(Error::Conflict(format!(
            "{MAX_RUNNING} operations are already running: wait for some to finish (bramble operation ls)"
        )));
    }
    check_replicated_moves(view, reports, spec, now, rng)?;
    transaction.create(Operation::new(id.clone(), spec.clone(), title, now));
    Ok(transaction)
}

/// Checks that a board can have the replicated volumes that an operation would move there.
fn check_replicated_moves(
    view: &View,
    reports: &Reports,
    spec: &OperationSpec,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<(), Error> {
    let (names, to) = match spec {
        OperationSpec::MoveReplicated(spec) => (spec.volumes.clone(), &spec.to),
        OperationSpec::MoveApp(spec) => {
            let apps = plan::app_statuses(view, reports, &|name| name == spec.app, now, rng);
            let volumes = apps
                .into_iter()
                .flat_map(|app| app.volumes)
                .filter(|volume| volume.is_replicated);
            (volumes.map(|volume| volume.name).collect(), &spec.to)
        }
        OperationSpec::Balance(spec) => {
            for part in spec.moves.iter().cloned().map(OperationSpec::MoveApp) {
                check_replicated_moves(view, reports, &part, now, rng)?;
            }
            return Ok(());
        }
        _ => return Ok(()),
    };
    for name in names {
        let volume = view.volumes().find(|volume| volume.spec.name == name);
        let volume = volume.ok_or_else(|| Error::not_found(format!("volume {name}")))?;
        volumes::move_to(view, reports, &volume.id, to.as_str(), now, rng)?;
    }
    Ok(())
}

fn check_volumes(spec: &OperationSpec) -> Result<(), Error> {
    let names = spec.volumes();
    if matches!(spec, OperationSpec::RestoreLost(spec) if spec.others.len() >= MAX_VOLUMES) {
        return Err(Error::invalid(format!("specify 1 to {MAX_VOLUMES} volumes")));
    }
    let is_move = matches!(spec, OperationSpec::Move(_) | OperationSpec::MoveReplicated(_));
    if names.len() > MAX_VOLUMES || is_move && names.is_empty() {
        return Err(Error::invalid(format!("specify 1 to {MAX_VOLUMES} volumes")));
    }
    for (at, name) in names.iter().enumerate() {
        let checked = match spec {
            OperationSpec::Backup(_) | OperationSpec::Restore(_) | OperationSpec::RestoreApp(_) => {
                model::check_data_name(name)
            }
            _ => model::check_volume_name(name),
        };
        checked.map_err(Error::Invalid)?;
        if names[..at].contains(name) {
            return Err(Error::invalid(format!("volume {name} is specified twice")));
        }
    }
    Ok(())
}

/// Cancels an operation, which then undoes its work.
///
/// # Errors
/// [`Error`] if there is none, or it is past its commit.
pub fn cancel(view: &View, id: &OperationId, now: Timestamp) -> Result<Transaction, Error> {
    let old = view.operations().find(|one| one.has_id(id));
    let old = old.ok_or_else(|| Error::not_found(format!("operation {id}")))?;
    let mut transaction = Transaction::new();
    let is_running = old.status.state == OperationState::Running;
    let goes_only_forward = match old.status.phase {
        Phase::Removing => true,
        // The board commits the move of its system by itself.
        Phase::Restarting | Phase::Checking => matches!(
            &old.spec,
            OperationSpec::Board(change) if matches!(change.action, management::BoardAction::MoveSystem(_))
        ),
        Phase::Restoring => old.status.has_staged(),
        _ => false,
    };
    if old.status.state.is_committed() || is_running && goes_only_forward {
        let title = &old.title;
        return Err(Error::Conflict(format!(
            "\"{title}\" has taken effect and can no longer be cancelled"
        )));
    }
    if is_running && !old.cancel {
        let mut operation = (**old).clone();
        (operation.cancel, operation.meta.updated_at) = (true, now);
        transaction.update(operation);
    }
    Ok(transaction)
}
