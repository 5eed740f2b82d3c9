//! Changes of the cluster's logins to registries. A login is looked up for each pull, so a new one counts for all services at once.
//!
//! Services that release 97078229 has stored have a copy of the cluster's login. A change of the login removes those copies.

use crate::secrets_configs;
use model::errdefs::Error;
use model::settings::login;
use model::{Hidden, Secret, SecretSpec, Service, Timestamp};
use state::{Transaction, View};

/// Creates or replaces a login. `id`: for its secret, if the login is new.
pub(crate) fn set(view: &View, id: &str, spec: SecretSpec, now: Timestamp) -> Result<Transaction, Error> {
    let Some(old) = view.secret_named(&spec.name) else {
        return secrets_configs::create::<Secret>(view, id, spec, now);
    };
    let mut transaction = Transaction::new();
    remove_copies(view, &old.spec, &mut transaction);
    let mut new = Secret { spec, ..old.clone() };
    new.meta.updated_at = now;
    transaction.update(new);
    Ok(transaction)
}

/// Removes any secret. A login takes its copies along.
pub(crate) fn remove_secret(view: &View, id: &str) -> Result<Transaction, Error> {
    if view
        .secret(&id.into())
        .is_some_and(|old| old.spec.name == model::ups::SECRET)
    {
        return Err(Error::Conflict(
            "this secret is the login of the UPS: change it with bramble ups set, or bramble ups rm"
                .to_owned(),
        ));
    }

    let mut transaction = secrets_configs::remove::<Secret>(view, id)?;
    if let Some(old) = view
        .secret(&id.into())
        .filter(|old| old.spec.name.starts_with(login::PREFIX))
    {
        remove_copies(view, &old.spec, &mut transaction);
    }
    Ok(transaction)
}

fn remove_copies(view: &View, old: &SecretSpec, transaction: &mut Transaction) {
    let old = login::header(old);
    let is_copy = |own: &Option<Hidden<String>>| own.is_some() && *own == old;
    let unless_copy = |own: &Option<Hidden<String>>| own.clone().filter(|_| !is_copy(own));
    for service in view.services() {
        if is_copy(&service.registry_auth) || is_copy(&service.previous_registry_auth) {
            transaction.update(Service {
                registry_auth: unless_copy(&service.registry_auth),
                previous_registry_auth: unless_copy(&service.previous_registry_auth),
                ..Service::clone(service)
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::services::{self, ServiceRequest};
    use model::settings::login::RegistryLogin;
    use serde_json::json;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn secret(password: &str) -> SecretSpec {
        let (user, password) = ("ann".to_owned(), Hidden::new(password.to_owned()));
        RegistryLogin { user, password }.secret("ghcr.io")
    }

    fn after(view: &View, transaction: Result<Transaction, Error>) -> View {
        view.apply(view.index() + 1, &transaction.unwrap()).unwrap()
    }

    /// A cluster with the login `old`, and three services: without a login, with a copy of `old`, and with another login.
    fn cluster() -> View {
        let mut view = View::default();
        view = after(&view, set(&view, "s1", secret("old"), NOW));
        for (name, own) in [
            ("relies", None),
            ("copied", login::header(&secret("old"))),
            ("brings", login::header(&secret("own"))),
        ] {
            let spec = json!({ "Name": name, "Mode": { "Global": {} }, "TaskTemplate": { "ContainerSpec": { "Image": "ghcr.io/ann/app" } } });
            let spec: model::ServiceSpec = serde_json::from_value(spec).unwrap();
            let request = ServiceRequest {
                registry_auth: own,
                ..spec.into()
            };
            let created = services::create(&view, request, NOW, &mut rand::rng());
            view = after(&view, created.map(|(transaction, _)| transaction));
        }
        view
    }

    #[test]
    fn a_renewed_or_removed_login_counts_for_existing_services() {
        let logins = |view: &View| {
            ["relies", "copied", "brings"].map(|name| view.login_of(view.service_named(name).unwrap()))
        };
        let [new, own] = ["new", "own"].map(|password| login::header(&secret(password)));
        let view = cluster();
        let renewed = after(&view, set(&view, "s2", secret("new"), NOW));
        assert_eq!(logins(&renewed), [new.clone(), new, own.clone()]);
        assert_eq!(
            logins(&after(&view, remove_secret(&view, "s1"))),
            [None, None, own]
        );
    }
}
