//! Client certificates for the Engine API: issuing, listing and revoking.

use model::ClientCredentials;
use model::errdefs::Error;
use model::{AccessKeys, AccessRole, Cluster, ClusterId, Grant, Timestamp};
use pki::Ca;
use pki::access;
use state::{Transaction, View};
use std::time::Duration;

/// The limit on valid certificates: all of them are in the store, so that each can be revoked.
const MAX_GRANTS: usize = 500;
/// The maximum validity of a certificate, in days.
pub const MAX_DAYS: u64 = 3650;
/// The longest name, in characters, as in X.509.
const MAX_NAME: usize = 64;

/// The authority of a new cluster.
pub(crate) fn found(cluster: &ClusterId, now: Timestamp) -> Result<AccessKeys, pki::Error> {
    let ca = Ca::named(cluster.as_str(), access::COMMON_NAME, now)?;
    Ok(AccessKeys {
        certificate: ca.cert_pem().to_owned(),
        key: ca.key_pem(),
        grants: Default::default(),
    })
}

fn keys(view: &View) -> Result<(Cluster, AccessKeys), Error> {
    let cluster = view.cluster().ok_or_else(|| Error::not_found("the cluster"))?;
    let access = cluster.keys.as_ref().and_then(|keys| keys.access.clone());
    let access = access.ok_or_else(|| Error::not_found("the CA for client certificates"))?;
    Ok(((**cluster).clone(), access))
}

fn ca(cluster: &Cluster, access: &AccessKeys) -> Result<Ca, pki::Error> {
    Ca::from_pem(cluster.id.as_str(), &access.certificate, &access.key)
}

/// Issues a certificate.
///
/// # Errors
/// [`Error`] for an invalid name or validity, or if too many certificates are issued.
pub fn grant(
    view: &View,
    name: &str,
    role: AccessRole,
    days: u64,
    now: Timestamp,
) -> Result<(Transaction, ClientCredentials), Error> {
    let plain = |c: char| c.is_alphanumeric() || "-_.@ ".contains(c);
    if name.is_empty() || name.chars().count() > MAX_NAME || !name.chars().all(plain) {
        return Err(Error::invalid(
            "invalid name: use 1 to 64 letters, digits, spaces, '-', '_', '.' or '@'",
        ));
    }
    if !(1..=MAX_DAYS).contains(&days) {
        return Err(Error::invalid(format!(
            "a certificate's validity must be between 1 and {MAX_DAYS} days"
        )));
    }
    let (cluster, mut access) = keys(view)?;
    let now = pki::clock::not_before_build(now);
    access.grants.retain(|_, grant| grant.expires_at > now);
    if access.grants.len() >= MAX_GRANTS {
        return Err(Error::precondition(format!(
            "the limit of {MAX_GRANTS} issued certificates is reached: wait until some have expired"
        )));
    }
    let ca = ca(&cluster, &access).map_err(Error::internal)?;
    let validity = Duration::from_secs(days * 24 * 3600);
    let issued = access::client(&ca, name, role, validity, now).map_err(Error::internal)?;
    let grant = Grant {
        id: issued.id.clone(),
        name: name.to_owned(),
        role,
        created_at: now,
        expires_at: issued.not_after,
        revoked: false,
    };
    access.grants.insert(grant.id.clone(), grant.clone());
    let root = access.certificate.clone();
    let credentials = ClientCredentials {
        grant,
        root,
        certificate: issued.certificate,
        key: issued.key,
    };
    Ok((put(cluster, access, now), credentials))
}

/// Revokes a certificate by its ID or an ID prefix.
///
/// # Errors
/// [`Error`] if no certificate matches, or several do.
pub fn revoke(view: &View, id: &str, now: Timestamp) -> Result<Transaction, Error> {
    let (cluster, mut access) = keys(view)?;
    let mut meant = access
        .grants
        .values_mut()
        .filter(|grant| !id.is_empty() && grant.id.starts_with(id));
    let grant = meant
        .next()
        .ok_or_else(|| Error::not_found(format!("certificate {id}")))?;
    if meant.next().is_some() {
        return Err(Error::invalid(format!(
            "certificate {id} is ambiguous: several IDs have this prefix"
        )));
    }
    grant.revoked = true;
    Ok(put(cluster, access, now))
}

fn put(mut cluster: Cluster, access: AccessKeys, now: Timestamp) -> Transaction {
    if let Some(keys) = &mut cluster.keys {
        keys.access = Some(access);
    }
    cluster.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(cluster);
    transaction
}

/// The issued certificates that have not expired.
pub fn grants(view: &View, now: Timestamp) -> Vec<Grant> {
    let now = pki::clock::not_before_build(now);
    let Ok((_, access)) = keys(view) else {
        return Vec::new();
    };
    access
        .grants
        .into_values()
        .filter(|grant| grant.expires_at > now)
        .collect()
}

/// True if this certificate is still accepted. A certificate unknown to the store has expired, or predates a loss of the store.
pub fn stands(view: &View, id: &str) -> bool {
    let grant = view
        .cluster_keys()
        .and_then(|keys| keys.access.as_ref()?.grants.get(id));
    grant.is_some_and(|grant| !grant.revoked)
}

/// The CA with which managers sign their API's server certificate.
///
/// # Errors
/// If there is none or it can't be used.
pub fn authority(view: &View) -> Result<Ca, Error> {
    let (cluster, access) = keys(view)?;
    ca(&cluster, &access).map_err(Error::internal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::ClusterKeys;

    const NOW: Timestamp = Timestamp::UNIX_EPOCH;

    fn founded() -> View {
        let mut first = Transaction::new();
        first.create(Cluster {
            keys: Some(ClusterKeys {
                access: Some(found(&"c".into(), NOW).unwrap()),
                ..ClusterKeys::default()
            }),
            ..Cluster::default()
        });
        View::default().apply(1, &first).unwrap()
    }

    #[test]
    fn what_is_given_out_stands_until_it_is_revoked() {
        let founded = founded();
        let (first, credentials) = grant(&founded, "ann", AccessRole::Deploy, 30, NOW).unwrap();
        let view = founded.apply(2, &first).unwrap();
        assert!(stands(&view, &credentials.grant.id) && !stands(&view, "other"));
        assert_eq!(grants(&view, NOW), std::slice::from_ref(&credentials.grant));
        let gone = revoke(&view, &credentials.grant.id[..6], NOW).unwrap();
        let view = view.apply(3, &gone).unwrap();
        assert!(!stands(&view, &credentials.grant.id));
        assert!(grants(&view, NOW)[0].revoked);
        assert!(revoke(&view, "zz", NOW).is_err());
        assert!(grants(&view, Timestamp::MAX).is_empty());
    }

    #[test]
    fn names_and_times_that_can_not_be_are_refused() {
        for (name, days) in [("", 1), ("a,OU=x", 1), ("ann", 0), ("ann", MAX_DAYS + 1)] {
            assert!(matches!(
                grant(&founded(), name, AccessRole::View, days, NOW),
                Err(Error::Invalid(_))
            ));
        }
    }
}
