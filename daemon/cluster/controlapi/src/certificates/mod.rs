//! Certificates of routes.
//!
//! ```text
//! wanted     which certificate a route needs, and from which source
//! schedule   what the leader issues, orders and removes, and when
//! orders     records of an order's progress
//! requests   what users ask for
//! status     what users see
//! ```

pub mod orders;
mod requests;
mod schedule;
mod status;
mod wanted;

pub use requests::HttpsChange;
pub(crate) use requests::{forget_acme, replace_keys};
pub use schedule::{Order, Plan, plan};
pub(crate) use status::status;

use model::Meta;
use model::Timestamp;
use model::https::{Certificate, Challenge, HttpsSettings, KeyedCertificate};
use model::route::{Https, ServedCertificate};
use state::{Transaction, View};
use std::cmp::Reverse;

/// What boards present and answer.
pub fn served(view: &View) -> Https {
    let certificates = by_preference(view)
        .into_iter()
        .map(|(one, issued)| ServedCertificate {
            names: vec![one.name.clone()],
            chain: issued.chain.clone(),
            key: issued.key.clone(),
        });
    let challenges = view.certificates().filter_map(|one| match &one.challenge {
        Some(Challenge::Http { token, authorization }) => Some((token.clone(), authorization.clone())),
        _ => None,
    });
    Https {
        certificates: certificates.collect(),
        challenges: challenges.collect(),
    }
}

/// The issued certificates, the latest expiry first: of a name's own certificate and a wildcard, only one is still renewed.
fn by_preference(view: &View) -> Vec<(&Certificate, &KeyedCertificate)> {
    let issued = view
        .certificates()
        .filter_map(|one| Some((&**one, one.issued.as_ref()?)));
    let mut issued: Vec<_> = issued.collect();
    issued.sort_by_key(|(_, issued)| Reverse(issued.not_after));
    issued
}

/// The stored settings, if the cluster has ever had a certificate or used ACME.
pub fn settings(view: &View) -> Option<&HttpsSettings> {
    view.https_settings(HttpsSettings::ID).map(|settings| &**settings)
}

/// Adds a change of the settings to a transaction, unless it changes nothing.
fn edit_settings(view: &View, changes: &mut Transaction, now: Timestamp, edit: &dyn Fn(&mut HttpsSettings)) {
    let stored = settings(view);
    let before = stored.cloned().unwrap_or_else(|| HttpsSettings {
        id: HttpsSettings::ID.to_owned(),
        meta: Meta::new(now),
        ..HttpsSettings::default()
    });
    let mut after = before.clone();
    edit(&mut after);
    if after != before {
        after.meta.updated_at = now;
        match stored {
            Some(_) => changes.update(after),
            None => changes.create(after),
        };
    }
}

/// Adds a change of a name's certificate to a transaction, unless it changes nothing.
fn edit_certificate(
    view: &View,
    changes: &mut Transaction,
    name: &str,
    now: Timestamp,
    edit: &dyn Fn(&mut Certificate),
) {
    let stored = view.certificate(name).map(|stored| &**stored);
    let before = stored.cloned().unwrap_or_else(|| Certificate {
        name: name.to_owned(),
        meta: Meta::new(now),
        ..Certificate::default()
    });
    let mut after = before.clone();
    edit(&mut after);
    if after != before {
        after.meta.updated_at = now;
        match stored {
            Some(_) => changes.update(after),
            None => changes.create(after),
        };
    }
}

/// Forgets failed orders, so that the next order needs not wait.
fn reset_backoff(certificate: &mut Certificate) {
    (certificate.attempts, certificate.retry_at, certificate.error) = (0, None, None);
}

/// Puts a new certificate in place.
fn install(certificate: &mut Certificate, issued: &KeyedCertificate) {
    reset_backoff(certificate);
    (certificate.must_renew, certificate.challenge) = (false, None);
    certificate.issued = Some(issued.clone());
}

#[cfg(test)]
mod tests;
