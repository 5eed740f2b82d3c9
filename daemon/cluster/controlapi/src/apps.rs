//! Apps that update themselves: the warning about a failed update, and the backups that it protects. `plan` does the rest.

use model::errdefs::Error;
use model::{AppSnapshot, ServiceId, Timestamp};
use state::{Transaction, View};

/// Forgets a service's failed update, and with it the offer to restore its data. A no-op without one.
///
/// # Errors
/// [`Error::NotFound`] if there is no such service.
pub fn dismiss(view: &View, id: &ServiceId, now: Timestamp) -> Result<Transaction, Error> {
    let old = view.service(id);
    let mut service = (**old.ok_or_else(|| Error::not_found(format!("service {id}")))?).clone();
    let mut transaction = Transaction::new();
    let failure = service
        .updates
        .as_mut()
        .and_then(|updates| updates.failure.take());
    if failure.is_some() {
        service.meta.updated_at = now;
        transaction.update(service);
    }
    Ok(transaction)
}

/// The ids of the snapshots that must not be pruned: those of updates that are under way, or have failed.
pub fn protected_snapshots(view: &View) -> Vec<String> {
    let failures = view
        .services()
        .filter_map(|one| one.updates.as_ref()?.failure.as_ref());
    let open = view.operations().filter(|one| !one.status.state.has_ended());
    let of_open = open.filter_map(|one| one.status.app.as_ref());
    let all = failures.flat_map(|failure| &failure.snapshots);
    let all = all.chain(of_open.flat_map(|progress| &progress.snapshots));
    all.map(|one: &AppSnapshot| one.snapshot.clone()).collect()
}
