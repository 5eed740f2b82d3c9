//! TLS settings: version 1.3 only, with certificates matched by node identity, never by host name.
//!
//! - A member's server ([`server_config`]) asks for a certificate but does not insist: a peer without one is a
//!   stranger, who may use the join service and nothing else. One that is shown must be of this cluster.
//! - A member's client ([`client_config`]) shows its certificate and says whom it expects.
//! - A joiner's client ([`bootstrap_client_config`]) shows none, and knows the cluster by its token's digest, or
//!   not at all: then only a proof of the join key on the very channel ([`crate::proof()`]) makes trust.
//!
//! Sessions are never resumed, so the certificate is verified on every connection.
//!
//! A server completes the handshake with a removed node, so that the node learns of its removal, and rejects its requests: servers
//! check [`Trust::barred`] on each request. A client never connects to a removed node.
//!
//! A member whose certificate expired while it was off can still prove its identity with its key. The server accepts it, with
//! [`PeerCertificate::expired`] true: it may only request a new certificate, and is otherwise unauthenticated.

mod verify;

use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use rustls::client::Resumption;
use rustls::crypto::CryptoProvider;
use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::{CertificateDer, ServerName};

use crate::clock::Clock;
use crate::names::{Names, Role};
use crate::{Digest, Error, Identity};

/// The cluster id in the certificate of a board that is in no cluster. Other releases read it.
pub(crate) const PROVISIONAL: &str = "provisional";

/// Returns whether a node is barred: removed from the cluster, but still holding a certificate.
pub type Barred = Arc<dyn Fn(&str) -> bool + Send + Sync>;

/// The checks applied to certificates in addition to the root's signature.
#[derive(Clone)]
pub struct Trust {
    /// Asked at each handshake by clients, and at each request by servers.
    pub barred: Barred,
    /// Says whether this node is in the cluster with this id. Asked by servers at each request: connections outlive memberships.
    pub in_cluster: Arc<dyn Fn(&str) -> bool + Send + Sync>,
    /// Says whether the node with this id is a manager now. Asked by servers at each request: a certificate outlives a demotion.
    pub is_manager: Arc<dyn Fn(&str) -> bool + Send + Sync>,
    /// Tells the time at each handshake and request.
    pub clock: Clock,
    /// Called with the reason why a member's certificate counted as expired: the clock may be wrong.
    pub on_expired: OnExpired,
}

/// Called with the reason why a certificate counted as expired.
pub type OnExpired = Arc<dyn Fn(String) + Send + Sync>;

impl Default for Trust {
    fn default() -> Self {
        Self {
            barred: Arc::new(|_| false),
            in_cluster: Arc::new(|_| true),
            is_manager: Arc::new(|_| true),
            clock: Clock::system(),
            on_expired: Arc::new(drop),
        }
    }
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trust")
            .field("clock", &self.clock)
            .finish_non_exhaustive()
    }
}

/// The server that a client expects to reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expected {
    /// Any manager of the cluster.
    AnyManager,
    /// The node with this id and no other, whatever its role: addresses may change owners.
    Node(String),
}

/// A member at the other end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Its node id.
    pub node_id: String,
    /// The role that its certificate lets it act in.
    pub role: Role,
    /// Its cluster, which is ours.
    pub cluster_id: String,
}

impl Peer {
    /// True of the certificate of a board that is in no cluster ([`Identity::provisional`]).
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        self.cluster_id == PROVISIONAL
    }
}

/// A member's certificate as presented on its connection. Connections last for months, so expiry is checked on every request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerCertificate {
    /// The member.
    pub peer: Peer,
    /// The time at which it was signed; absent if a much older release signed it.
    pub issued: Option<Timestamp>,
    /// The certificate's end.
    pub not_after: Timestamp,
}

impl PeerCertificate {
    /// Reads the certificate of a chain; none for a stranger. Call it with the chain of a connection made with this module's
    /// settings only: it reads certificates, which TLS has verified already.
    #[must_use]
    pub fn of(chain: &[CertificateDer<'_>]) -> Option<Self> {
        let names = Names::of(chain.first()?)?;
        Some(Self {
            peer: Peer {
                node_id: names.node_id,
                role: names.role,
                cluster_id: names.cluster_id,
            },
            issued: names.issued,
            not_after: names.not_after,
        })
    }

    /// True if the certificate has expired by that clock. Its member may then only renew it, if the cluster still knows the node.
    #[must_use]
    pub fn expired(&self, clock: &Clock) -> bool {
        clock.now() > self.not_after
    }
}

/// Explains why a certificate is refused as expired: a clock that is ahead is the likelier cause.
#[must_use]
pub fn expired_text(node: &str, not_after: Timestamp, now: Timestamp) -> String {
    let day = |time: Timestamp| time.strftime("%Y-%m-%d").to_string();
    format!(
        "the certificate of node {node} expired on {}, and this board's clock says {}: correct the clock if it is wrong",
        day(not_after),
        day(now)
    )
}

/// A placeholder for TLS connectors that require a server name. It is ignored: see [`Expected`].
#[must_use]
pub fn server_name() -> ServerName<'static> {
    // A constant that is a valid DNS name.
    #[allow(clippy::unwrap_used)]
    ServerName::try_from("swarm-manager").unwrap()
}

/// Settings for a member's listener.
///
/// # Errors
/// [`Error::Tls`] or [`Error::Unusable`] if the identity cannot be used.
pub fn server_config(identity: &Identity, trust: &Trust, alpn: &[&[u8]]) -> Result<Arc<ServerConfig>, Error> {
    let provider = provider();
    let verifier = verify::Clients::new(identity, Arc::clone(&provider))?;
    let mut config = ServerConfig::builder_with_details(provider, Arc::new(trust.clock.clone()))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_single_cert(identity.chain(), identity.key()?)?;
    config.alpn_protocols = protocols(alpn);
    config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// Settings for a member's connections to other members.
///
/// # Errors
/// [`Error::Tls`] or [`Error::Unusable`] if the identity cannot be used.
pub fn client_config(
    identity: &Identity,
    expected: Expected,
    trust: &Trust,
    alpn: &[&[u8]],
) -> Result<Arc<ClientConfig>, Error> {
    let provider = provider();
    let verifier = verify::Servers::member(identity, expected, trust, &provider)?;
    let mut config = ClientConfig::builder_with_details(provider, Arc::new(trust.clock.clone()))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous() // rustls' word for any verifier but that of the web
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_auth_cert(identity.chain(), identity.key()?)?;
    finish(&mut config, alpn);
    Ok(Arc::new(config))
}

/// Settings for a joiner, which has no certificate. With a pin (a token's digest), only a manager of the cluster with that root is
/// accepted. Without one, any server is, so nothing may be trusted or sent before the proof.
///
/// # Errors
/// [`Error::Tls`].
pub fn bootstrap_client_config(
    pin: Option<Digest>,
    clock: &Clock,
    alpn: &[&[u8]],
) -> Result<Arc<ClientConfig>, Error> {
    let provider = provider();
    let verifier = verify::Servers::unknown(pin, &provider);
    let mut config = ClientConfig::builder_with_details(provider, Arc::new(clock.clone()))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous() // rustls' word for any verifier but that of the web
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_no_client_auth();
    finish(&mut config, alpn);
    Ok(Arc::new(config))
}

fn finish(config: &mut ClientConfig, alpn: &[&[u8]]) {
    config.alpn_protocols = protocols(alpn);
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
}

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn protocols(alpn: &[&[u8]]) -> Vec<Vec<u8>> {
    alpn.iter().map(|name| name.to_vec()).collect()
}
