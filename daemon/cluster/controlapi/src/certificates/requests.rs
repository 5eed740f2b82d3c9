//! What users ask for: ACME settings, renewals, and a new local authority.

use super::{edit_certificate, edit_settings, reset_backoff, wanted};
use crate::releases;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::errdefs::{Error, Reason};
use model::https::{AcmeSettings, Certificate, DnsProvider, DnsSettings, is_host_name, is_within};
use model::{Hidden, Timestamp};
use state::{Format, Transaction, View};

/// The longest URL, address, name or token, in bytes.
const MAX_TEXT: usize = 512;
/// The largest file of root certificates, in bytes.
const MAX_ROOT: usize = 64 << 10;
const KEY_ALGORITHMS: [&str; 3] = ["hmac-sha256", "hmac-sha384", "hmac-sha512"];

/// A change to the certificates of routes.
#[derive(Clone, Debug)]
pub enum HttpsChange {
    /// Turns ACME on, or replaces its settings. Failed orders are retried at once.
    SetAcme(Box<AcmeSettings>),
    /// Turns ACME off. Its certificates are served until they expire.
    StopAcme,
    /// Renews the certificate of the route or wildcard with this name at once.
    Renew(String),
    /// Replaces the local authority and its certificates.
    ReplaceAuthority,
}

impl HttpsChange {
    pub(crate) fn decide(self, view: &View, now: Timestamp) -> Result<Transaction, Error> {
        let mut changes = Transaction::new();
        match self {
            Self::SetAcme(acme) => set_acme(view, &mut changes, &checked(*acme)?, now)?,
            Self::StopAcme => forget_acme(view, &mut changes, now),
            Self::Renew(name) => edit_certificate(view, &mut changes, &to_renew(view, &name)?, now, &renew),
            Self::ReplaceAuthority => {
                edit_settings(view, &mut changes, now, &|it| it.authority = None);
                let is_local =
                    |one: &Certificate| one.issued.as_ref().is_some_and(|it| it.directory.is_none());
                for one in view.certificates().filter(|one| is_local(one)) {
                    edit_certificate(view, &mut changes, &one.name, now, &renew);
                }
            }
        }
        Ok(changes)
    }
}

fn renew(certificate: &mut Certificate) {
    reset_backoff(certificate);
    certificate.must_renew = true;
}

fn to_renew(view: &View, name: &str) -> Result<String, Error> {
    let (wanted, name) = (wanted::all(view), name.to_ascii_lowercase());
    let route = if name.contains('.') {
        name
    } else {
        format!("{name}.local")
    };
    if wanted.contains_key(&route) {
        return Ok(route);
    }
    let found = wanted::for_route(&route, wanted::acme(view)).filter(|(name, _)| wanted.contains_key(name));
    found.map(|(name, _)| name).ok_or_else(|| {
        Error::NotFound(format!(
            "the cluster obtains no certificate for {route}: bramble https lists the routes and their sources"
        ))
    })
}

fn set_acme(
    view: &View,
    changes: &mut Transaction,
    acme: &AcmeSettings,
    now: Timestamp,
) -> Result<(), Error> {
    releases::all_read(view, Format::Certificates, "certificates of routes")?;
    edit_settings(view, changes, now, &|it| {
        let is_same_account = |old: &AcmeSettings| old.directory == acme.directory && old.email == acme.email;
        if !it.acme.as_ref().is_some_and(is_same_account) {
            it.account = None;
        }
        (it.acme, it.account_error) = (Some(acme.clone()), None);
    });
    for one in view.certificates() {
        edit_certificate(view, changes, &one.name, now, &reset_backoff);
    }
    Ok(())
}

/// Removes the ACME settings, the provider's secret and the account.
pub(crate) fn forget_acme(view: &View, changes: &mut Transaction, now: Timestamp) {
    edit_settings(view, changes, now, &|it| {
        (it.acme, it.account, it.account_error) = (None, None, None);
    });
}

/// Has the leader replace the local authority, the account and the keys of all certificates, after a card was lost.
pub(crate) fn replace_keys(view: &View, changes: &mut Transaction, now: Timestamp) {
    edit_settings(view, changes, now, &|it| {
        (it.authority, it.account) = (None, None)
    });
    for one in view.certificates() {
        edit_certificate(view, changes, &one.name, now, &renew);
    }
}

fn is_word(text: &str) -> bool {
    (1..=MAX_TEXT).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// URLs are shown to every role, so they must not contain a login.
fn is_url(text: &str, scheme: &str) -> bool {
    let rest = text.strip_prefix(scheme);
    is_word(text)
        && rest.is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/') && !rest.contains('@'))
}

fn require(is_met: bool, problem: &str) -> Result<(), Error> {
    is_met.then_some(()).ok_or_else(|| Error::invalid(problem))
}

/// The same for one field of the request.
fn require_field(reason: Reason, holds: bool, problem: &str) -> Result<(), Error> {
    require(holds, problem).map_err(|error| error.because(reason))
}

fn checked(mut acme: AcmeSettings) -> Result<AcmeSettings, Error> {
    require(
        is_url(&acme.directory, "https://"),
        "invalid ACME directory: expected a URL that begins with https:// and has no login",
    )?;
    let is_address =
        |text: &str| is_word(text) && text.split('@').filter(|part| !part.is_empty()).count() == 2;
    require_field(
        Reason::InvalidMailAddress,
        acme.email.as_deref().is_none_or(is_address),
        "invalid email address: expected one such as ann@example.org",
    )?;
    let is_root =
        |pem: &str| pem.len() <= MAX_ROOT && !pem.contains("PRIVATE KEY") && pki::ca::issuer_of(pem).is_ok();
    require_field(
        Reason::InvalidRoot,
        acme.root.as_deref().is_none_or(is_root),
        "invalid root: expected at most 64 KiB of certificates in PEM format, without a private key",
    )?;
    if let Some(dns) = &mut acme.dns {
        dns.domain = dns
            .domain
            .trim_start_matches("*.")
            .trim_end_matches('.')
            .to_ascii_lowercase();
        check_dns(dns)?;
    }
    Ok(acme)
}

fn check_dns(dns: &DnsSettings) -> Result<(), Error> {
    require_field(
        Reason::InvalidDomain,
        is_host_name(&dns.domain) && dns.domain.contains('.') && !is_within(&dns.domain, "local"),
        "invalid domain: expected one that is in the DNS, such as example.org",
    )?;
    let secret = dns
        .secret
        .as_ref()
        .map(Hidden::reveal)
        .filter(|secret| is_word(secret));
    let secret = secret.ok_or_else(|| {
        Error::mistake(
            Reason::InvalidSecret,
            "invalid secret: expected only the token or key, on one line",
        )
    })?;
    if dns.provider == DnsProvider::Rfc2136 {
        require(
            dns.server
                .as_deref()
                .is_some_and(|server| is_word(server) && !server.contains(['/', '@'])),
            "RFC 2136 needs the primary name server (--dns-server), as HOST or HOST:PORT",
        )?;
        require(
            dns.key_name.as_deref().is_some_and(is_word),
            "RFC 2136 needs the name of the TSIG key (--key-name)",
        )?;
        require(
            dns.key_algorithm
                .as_deref()
                .is_none_or(|name| KEY_ALGORITHMS.contains(&name)),
            "invalid key algorithm: expected hmac-sha256, hmac-sha384 or hmac-sha512",
        )?;
        let is_key = BASE64_STANDARD.decode(secret).is_ok();
        return require_field(
            Reason::InvalidSecret,
            is_key,
            "invalid secret: expected the TSIG key in base 64",
        );
    }
    require(
        dns.key_name.is_none() && dns.key_algorithm.is_none(),
        "only RFC 2136 has a key name and algorithm",
    )?;
    require(
        dns.server
            .as_deref()
            .is_none_or(|url| is_url(url, "https://") || is_url(url, "http://")),
        "invalid DNS server: expected the URL of the provider's API, without a login",
    )?;
    require_field(
        Reason::InvalidDomain,
        dns.provider != DnsProvider::DuckDns || dns.domain.ends_with(".duckdns.org"),
        "invalid domain: Duck DNS has domains such as myhome.duckdns.org",
    )
}
