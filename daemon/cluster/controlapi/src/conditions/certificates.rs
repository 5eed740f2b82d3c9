//! Conditions of the routes' certificates. Each kind is reported once, with the names that it concerns.

use crate::ClusterView;
use crate::certificates::status;
use model::https::{CertificateStatus, HttpsStatus};
use model::{Condition, ConditionKind, Severity, Subject, Timestamp, first_names};

/// Every device needs a new authority, so the warning comes half a year early. In seconds.
const AUTHORITY_NOTICE: i64 = 183 * 24 * 3600;

pub(super) fn conditions(cluster: &ClusterView) -> impl Iterator<Item = Condition> {
    let status = status(&cluster.view, cluster.now);
    let found = [
        of_failures(&status),
        of_expiry(&status, cluster.now),
        of_missing(&status),
        of_authority(&status, cluster.now),
    ];
    let found = found.into_iter().flatten();
    found.map(|condition| condition.about(Subject::cluster()))
}

/// The names of the certificates that have a problem; none if no certificate has it.
fn names(status: &HttpsStatus, has_problem: fn(&CertificateStatus) -> bool) -> Option<String> {
    let found = status.certificates().filter(|one| has_problem(one));
    let names: Vec<String> = found.map(|one| one.name.clone()).collect();
    (!names.is_empty()).then(|| first_names(&names))
}

fn of_failures(status: &HttpsStatus) -> Option<Condition> {
    if let Some(reason) = &status.paused {
        return Some(Condition::new(ConditionKind::CertificateFailed, reason));
    }
    let error = status.certificates().find_map(|one| one.error.as_ref())?;
    let names = names(status, |one| one.error.is_some())?;
    let message = format!("ordering a certificate for {names} failed: {error}");
    let advice = "see bramble https; after a fix, retry with bramble https renew NAME";
    Some(Condition::new(ConditionKind::CertificateFailed, message).advise(advice))
}

fn of_expiry(status: &HttpsStatus, now: Timestamp) -> Option<Condition> {
    let names = names(status, |one| one.is_expiring)?;
    let expiring = status.certificates().filter(|one| one.is_expiring);
    let first = expiring.filter_map(|one| one.not_after).min()?;
    let (verb, severity) = match first <= now {
        true => ("expired", Severity::Critical),
        false => ("expires", Severity::Warning),
    };
    let message = format!(
        "the certificate for {names} {verb} on {}",
        first.strftime("%Y-%m-%d")
    );
    let condition = Condition::new(ConditionKind::CertificateExpiring, message).with_severity(severity);
    Some(condition.advise("bramble https shows why it is not renewed"))
}

fn of_missing(status: &HttpsStatus) -> Option<Condition> {
    let names = names(status, |one| one.source.is_none() && one.not_after.is_none())?;
    let message = format!("no HTTPS for {names}: the local authority can't vouch for public names");
    Some(Condition::new(ConditionKind::NoCertificate, message).advise("turn ACME on with bramble https acme"))
}

fn of_authority(status: &HttpsStatus, now: Timestamp) -> Option<Condition> {
    let end = status.authority.as_ref()?.not_after;
    (end.as_second() - now.as_second() < AUTHORITY_NOTICE).then(|| {
        let message = format!("the local authority is valid until {}", end.strftime("%Y-%m-%d"));
        Condition::new(ConditionKind::AuthorityExpiring, message)
            .advise("run bramble https authority --replace, and install the new authority on your devices")
    })
}
