//! Records of an order's progress, from which another leader continues.

use super::{edit_certificate, edit_settings, install, schedule, wanted};
use model::https::{AcmeSettings, Certificate, Challenge, KeyedCertificate};
use model::{Backoff, Hidden, Timestamp};
use state::{Transaction, View};
use std::time::Duration;

const HOUR: u64 = 3600;
/// The delays after failures. Let's Encrypt allows five failed validations of a name in an hour; these delays allow four.
const AFTER_FAILURE: Backoff = Backoff::new(Duration::from_secs(300), Duration::from_secs(12 * HOUR));
/// The delays after orders that ended with their leader. They grow too, in case the order is what ends the leader.
const AFTER_INTERRUPTION: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(12 * HOUR));
/// The longest delay that a server can demand.
const MAX_DELAY: Duration = Duration::from_secs(7 * 24 * HOUR);

/// Something that has happened at the ACME server.
#[derive(Clone, Debug)]
pub enum Progress {
    /// The server has registered an account.
    Registered(Hidden<String>),
    /// Registering failed.
    NotRegistered(String),
    /// The server no longer accepts this account.
    AccountLost(Hidden<String>),
    /// The order for a name has a challenge.
    Challenged(String, Challenge),
    /// The order for a name has succeeded.
    Issued(String, Box<KeyedCertificate>),
    /// The server has named the time from which a certificate should be renewed.
    RenewalTime {
        /// The name.
        name: String,
        /// The certificate that the server was asked about.
        chain: String,
        /// The time.
        from: Timestamp,
    },
    /// The order for a name has failed.
    Failed {
        /// The name.
        name: String,
        /// The reason.
        error: String,
        /// The delay that the server demands.
        retry_after: Duration,
    },
}

/// Records progress that was made with the settings `acme`. Nothing is recorded if the settings have changed since.
pub fn record(view: &View, acme: &AcmeSettings, progress: &Progress, now: Timestamp) -> Transaction {
    let mut transaction = Transaction::new();
    if wanted::acme(view) != Some(acme) {
        return transaction;
    }
    let changes = &mut transaction;
    match progress {
        Progress::Registered(account) => edit_settings(view, changes, now, &|it| {
            (it.account, it.account_error) = (Some(account.clone()), None);
        }),
        Progress::NotRegistered(error) => {
            edit_settings(view, changes, now, &|it| it.account_error = Some(error.clone()));
        }
        Progress::AccountLost(lost) => edit_settings(view, changes, now, &|it| {
            it.account.take_if(|account| account == lost);
        }),
        Progress::Challenged(name, challenge) => {
            edit_certificate(view, changes, name, now, &|one| {
                one.challenge = Some(challenge.clone())
            });
        }
        Progress::Issued(name, issued) => {
            let issued = KeyedCertificate {
                directory: Some(acme.directory.clone()),
                ..KeyedCertificate::clone(issued)
            };
            edit_certificate(view, changes, name, now, &|one| install(one, &issued));
        }
        Progress::RenewalTime { name, chain, from } => edit_certificate(view, changes, name, now, &|one| {
            let issued = one.issued.as_ref().filter(|issued| issued.chain == *chain);
            one.must_renew |=
                *from <= now && issued.is_some_and(|issued| schedule::may_renew_early(issued, now));
        }),
        Progress::Failed {
            name,
            error,
            retry_after,
        } => edit_certificate(view, changes, name, now, &|one| {
            let delay = AFTER_FAILURE.nth(one.attempts.saturating_sub(1));
            one.retry_at = now.checked_add(delay.max(*retry_after).min(MAX_DELAY)).ok();
            (one.error, one.challenge) = (Some(error.clone()), None);
        }),
    }
    transaction
}

/// Counts an order before it is placed.
pub(super) fn begin(certificate: &mut Certificate, now: Timestamp) {
    certificate.retry_at = now.checked_add(AFTER_INTERRUPTION.nth(certificate.attempts)).ok();
    certificate.attempts = certificate.attempts.saturating_add(1);
}

/// The end of the backoff. An end beyond the longest delay comes from a clock that was ahead, and is ignored.
pub(super) fn backoff_end(certificate: &Certificate, now: Timestamp) -> Option<Timestamp> {
    let latest = now.checked_add(MAX_DELAY).ok()?;
    certificate.retry_at.filter(|end| *end <= latest)
}

pub(super) fn after_first_delay(time: Timestamp) -> Timestamp {
    time.checked_add(AFTER_FAILURE.delay()).unwrap_or(time)
}
