//! An owner's wishes for an app, the warning about its failed update, and the backups that this warning protects. `plan` does the rest.

use model::errdefs::Error;
use model::{App, AppSnapshot, AppWish, Meta, ServiceId, Timestamp};
use state::{Format, Transaction, View};

/// Changes the spec of an app that has services. A no-op if the spec has that wish.
///
/// # Errors
/// [`Error`] if the app has no services, or a manager could not read the object.
pub fn wish(view: &View, name: &str, wish: AppWish, now: Timestamp) -> Result<Transaction, Error> {
    if !view
        .services()
        .any(|service| service.standalone.is_none() && service.app() == name)
    {
        return Err(Error::NotFound(format!(
            "app {name} has no services: see bramble app ls"
        )));
    }
    let old = view.app(name);
    let mut app = old.map_or_else(
        || App {
            name: name.to_owned(),
            meta: Meta::new(now),
            ..App::default()
        },
        |old| App::clone(old),
    );
    let before = app.spec;
    match wish {
        AppWish::Stop => app.spec.is_stopped = true,
        AppWish::Start => app.spec.is_stopped = false,
        AppWish::Unprotect => app.spec.is_protected = false,
    }
    let mut transaction = Transaction::new();
    if app.spec != before {
        crate::releases::all_read(view, Format::Apps, "stopped apps")?;
        app.meta.updated_at = now;
        match old {
            Some(_) => transaction.update(app),
            None => transaction.create(app),
        };
    }
    Ok(transaction)
}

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
