//! Certificates of routes: what the store keeps, and what the Engine API shows of that.

use crate::route::Reach;
use crate::{Hidden, Meta, ServiceId, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The path at which the web page offers the local authority's certificate, without sign-in.
pub const AUTHORITY_PATH: &str = "/routes-authority.crt";
/// The path that the proxy answers itself for every route. By it, the page finds out whether the browser trusts a route's certificate.
pub const PROBE_PATH: &str = "/.well-known/bramble/probe";
/// The directory of the default ACME server.
pub const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";
/// The domains that the local authority can vouch for. No public authority certifies names in them.
pub const PRIVATE_DOMAINS: [&str; 4] = ["local", "internal", "home.arpa", "lan"];

/// The cluster's sources of certificates. The store has at most one such object.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HttpsSettings {
    /// Always [`HttpsSettings::ID`].
    #[serde(rename = "ID")]
    pub id: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The local authority; none until a route needs it.
    pub authority: Option<KeyedCertificate>,
    /// None while ACME is off.
    pub acme: Option<AcmeSettings>,
    /// The URL and key of the account at the ACME server, as JSON.
    pub account: Option<Hidden<String>>,
    /// The reason why registering the account failed.
    pub account_error: Option<String>,
}

impl HttpsSettings {
    /// The object's key in the store.
    pub const ID: &str = "https";
}

/// How certificates are ordered.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AcmeSettings {
    /// The URL of the server's directory.
    pub directory: String,
    /// Authorities of a private server's own TLS certificate, PEM.
    pub root: Option<String>,
    /// The account's contact address.
    pub email: Option<String>,
    /// The domain whose names are validated by DNS-01. All other names use HTTP-01.
    pub dns: Option<DnsSettings>,
}

/// A domain, and the access to its DNS records.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DnsSettings {
    /// The domain in lower case, such as `example.org`.
    pub domain: String,
    /// The way to change its records.
    pub provider: DnsProvider,
    /// RFC 2136: the primary server as `HOST[:PORT]`. Other providers: a URL that replaces their API's.
    pub server: Option<String>,
    /// RFC 2136: the TSIG key's name.
    pub key_name: Option<String>,
    /// RFC 2136: the TSIG key's algorithm; `hmac-sha256` if absent.
    pub key_algorithm: Option<String>,
    /// The API token, or the TSIG key in base 64. The Engine API never shows it.
    pub secret: Option<Hidden<String>>,
}

/// A way to change DNS records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum DnsProvider {
    /// Dynamic updates, signed with a TSIG key.
    #[default]
    Rfc2136,
    /// Cloudflare's API.
    Cloudflare,
    /// The API of Duck DNS.
    DuckDns,
}

impl std::fmt::Display for DnsProvider {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Rfc2136 => "RFC 2136",
            Self::Cloudflare => "Cloudflare",
            Self::DuckDns => "Duck DNS",
        })
    }
}

/// A certificate with its private key.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct KeyedCertificate {
    /// The certificate and its intermediates, PEM.
    pub chain: String,
    /// The private key, PEM.
    pub key: Hidden<String>,
    /// The issuer's name, for people.
    pub issuer: String,
    /// The directory of the ACME server that issued it; none for the local authority.
    pub directory: Option<String>,
    /// The start of its validity.
    pub not_before: Timestamp,
    /// The end of its validity.
    pub not_after: Timestamp,
    /// The time at which the leader got it, by the leader's clock.
    pub obtained_at: Timestamp,
}

/// The certificate for one name, and the state of its next order.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Certificate {
    /// A route's name, or a wildcard such as `*.example.org`.
    pub name: String,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// What boards present; none until the first order has succeeded.
    pub issued: Option<KeyedCertificate>,
    /// True if a user or the ACME server has asked for a renewal.
    pub must_renew: bool,
    /// The orders that were begun since the last success.
    pub attempts: u32,
    /// The earliest time for the next order.
    pub retry_at: Option<Timestamp>,
    /// The reason why the last order failed.
    pub error: Option<String>,
    /// The challenge of the order in progress, or of an interrupted order.
    pub challenge: Option<Challenge>,
}

/// The proof that the cluster controls a name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all_fields = "PascalCase")]
pub enum Challenge {
    /// HTTP-01, which every board answers.
    Http {
        /// The last part of the path that the server requests.
        token: String,
        /// The answer.
        authorization: String,
    },
    /// DNS-01.
    Dns {
        /// The text of the TXT record.
        value: String,
    },
}

/// The way in which a certificate is obtained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum Source {
    /// From the local authority.
    #[serde(rename = "local")]
    Local,
    /// By ACME with HTTP-01.
    #[serde(rename = "http-01")]
    Http01,
    /// By ACME with DNS-01.
    #[serde(rename = "dns-01")]
    Dns01,
}

/// The routes with their certificates, and the sources of certificates. It has no secrets.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct HttpsStatus {
    /// All routes, by name.
    pub routes: Vec<RouteStatus>,
    /// The wildcard of the DNS-01 domain, which is ordered even without a route.
    pub wildcard: Option<CertificateStatus>,
    /// The local authority; none until a route needs it.
    pub authority: Option<AuthorityStatus>,
    /// None while ACME is off.
    pub acme: Option<AcmeSettings>,
    /// True once the ACME server has registered the account.
    pub has_account: bool,
    /// The reason why registering the account failed.
    pub account_error: Option<String>,
    /// The reason why no certificate is issued or renewed at present, with advice.
    pub paused: Option<String>,
}

impl HttpsStatus {
    /// The certificates of the routes and the wildcard, each once, by name.
    pub fn certificates(&self) -> impl Iterator<Item = &CertificateStatus> {
        let of_routes = self.routes.iter().map(|route| &route.certificate);
        let named = of_routes.chain(&self.wildcard).map(|one| (&one.name, one));
        named.collect::<std::collections::BTreeMap<_, _>>().into_values()
    }
}

/// A route and its certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RouteStatus {
    /// The host name.
    pub name: String,
    /// The name of the service or container.
    pub service: String,
    /// The service's id.
    #[serde(rename = "ServiceID")]
    pub service_id: ServiceId,
    /// The port in the tasks.
    pub port: u16,
    /// The clients that get an answer.
    pub reach: Reach,
    /// True if clients must sign in first.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub sign_in: bool,
    /// For a second name, the `.local` name that it stands for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub alias_of: Option<String>,
    /// The route's certificate.
    pub certificate: CertificateStatus,
}

/// The state of a certificate.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct CertificateStatus {
    /// The name in the certificate, which may be a wildcard.
    pub name: String,
    /// None for a public name while ACME is off.
    pub source: Option<Source>,
    /// The issuer's name; none without a certificate.
    pub issuer: Option<String>,
    /// The end of the validity; none without a certificate.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub not_after: Option<Timestamp>,
    /// True if less than a sixth of the lifetime is left: the renewal is overdue.
    pub is_expiring: bool,
    /// True while a new certificate is due, and no order for it has failed.
    pub is_pending: bool,
    /// The reason why the last order failed.
    pub error: Option<String>,
    /// The time of the next order after that failure.
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub retry_at: Option<Timestamp>,
}

/// The local authority.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AuthorityStatus {
    /// The name that devices show.
    pub name: String,
    /// The certificate, PEM.
    pub certificate: String,
    /// The certificate's SHA-256 digest, as devices show it.
    pub fingerprint: String,
    /// The end of the validity.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub not_after: Timestamp,
}

/// True if `name` is `domain` or a name below it.
pub fn is_within(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// True of a name in the DNS that leaves room for the label of an ACME challenge.
pub fn is_host_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed);
    text.len() <= 230 && text.split('.').all(is_label)
}
