//! The Engine API over TCP. A manager presents a certificate for its own names and addresses, and reissues it when they change.
//!
//! Managers sign the certificate themselves, so the API works without a quorum. A worker has no signing key and does not serve TCP.

use controlapi::access;
use model::Timestamp;
use node::LocalNodeState;
use node::Node;
use node::settings::Listen;
use pki::access as certificates;
use rustls::ServerConfig;
use server::roles::Client;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The API's default TCP address: Docker's port for TLS.
pub const DEFAULT_LISTEN: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 2376);
/// How often this board's names and addresses are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The interval while there is no certificate yet.
const FIRST_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Opens the listener for the setting `key`. A port in use is an error only if the user configured it.
///
/// # Errors
/// If another program listens on the configured address.
pub fn listen(key: &str, listen: Listen, usual: SocketAddr) -> anyhow::Result<Option<TcpListener>> {
    let (address, chosen) = match listen {
        Listen::Off => return Ok(None),
        Listen::Usual => (usual, false),
        Listen::At(address) => (address, true),
    };
    match httpd::listen(address) {
        Ok(listener) => Ok(Some(listener)),
        Err(error) if chosen => {
            Err(anyhow::Error::new(error).context(format!("{key}: listening on {address}")))
        }
        Err(error) => {
            tracing::warn!(%error, %address, key, "default port is in use; the server is disabled");
            Ok(None)
        }
    }
}

/// TLS settings with this board's certificate; none while the board has no CA to sign it.
#[derive(Default)]
pub struct BoardTls {
    /// For the Engine API, which requires client certificates.
    pub api: watch::Sender<Option<Arc<ServerConfig>>>,
    /// For the web page.
    pub page: watch::Sender<Option<Arc<ServerConfig>>>,
    /// The authority's certificate, PEM.
    pub authority: watch::Sender<Option<String>>,
}

/// Serves the API over TCP until shutdown.
pub async fn serve(
    tls: watch::Receiver<Option<Arc<ServerConfig>>>,
    listener: TcpListener,
    router: axum::Router,
    shutdown: CancellationToken,
) {
    let authenticate: httpd::Authenticate = Arc::new(move |chain| {
        let holder = certificates::holder_of(chain)?;
        let client = Client {
            role: holder.role,
            author: Some(format!("{} ({})", holder.name, holder.role)),
            certificate: Some(holder.id),
        };
        Some(server::for_client(router.clone(), client))
    });
    httpd::serve_tls(listener, tls, authenticate, shutdown).await;
}

/// The root and the names of a certificate.
#[derive(PartialEq)]
struct CertificateNames {
    root: String,
    addresses: BTreeSet<IpAddr>,
    /// The cluster's names as they are announced on the LAN.
    cluster: Vec<String>,
}

/// Keeps this board's certificate up to date until shutdown.
pub async fn certify(node: Arc<Node>, tls: Arc<BoardTls>, shutdown: CancellationToken) {
    tokio::select! {
        () = shutdown.cancelled() => {}
        never = renew(&node, &tls) => match never {},
    }
}

async fn renew(node: &Node, tls: &BoardTls) -> std::convert::Infallible {
    let (mut managers, mut own) = (node.manager.clone(), node.own.reached.clone());
    let (mut floating, mut membership) = (node.floating.subscribe(), node.membership.clone());
    let mut last: Option<(CertificateNames, Timestamp)> = None;
    loop {
        managers.mark_unchanged();
        own.mark_unchanged();
        let ca = match *node.state.borrow() {
            LocalNodeState::Active => node
                .store()
                .and_then(|store| access::authority(&store.view()).ok()),
            _ => None,
        };
        match ca {
            None => {
                tls.clear();
                last = None;
            }
            Some(ca) => {
                let wanted = CertificateNames {
                    root: ca.cert_pem().to_owned(),
                    addresses: addresses(node),
                    cluster: node.cluster_names(),
                };
                let now = node.clock.now();
                let fresh = |(was, made): &(CertificateNames, Timestamp)| {
                    *was == wanted && !certificates::is_outdated(*made, now)
                };
                if !last.as_ref().is_some_and(fresh) {
                    match tls.make(node, &ca, &wanted) {
                        Ok(()) => last = Some((wanted, now)),
                        Err(error) => {
                            tracing::warn!(%error, "cannot issue a certificate for the Engine API over TCP")
                        }
                    }
                }
            }
        }
        let pause = match (&last, managers.borrow().is_some()) {
            (None, true) => FIRST_CHECK_INTERVAL,
            _ => CHECK_INTERVAL,
        };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            Ok(()) = floating.changed() => {}
            Ok(()) = membership.changed() => {}
            changed = managers.changed() => if changed.is_err() { std::future::pending::<()>().await },
            changed = own.changed() => if changed.is_err() { std::future::pending::<()>().await },
        }
    }
}

fn addresses(node: &Node) -> BTreeSet<IpAddr> {
    let mut found: BTreeSet<IpAddr> = node.own.reached.borrow().iter().copied().collect();
    found.extend(node::addresses::own(None));
    found.insert(node.address().ip());
    // Also on a standby, so that its certificate is valid from the moment of a takeover.
    found.extend(node.floating.status().address.map(IpAddr::V4));
    found.extend([IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)]);
    found.retain(|address| !address.is_unspecified());
    found
}

impl BoardTls {
    fn clear(&self) {
        self.api.send_replace(None);
        self.page.send_replace(None);
        self.authority.send_replace(None);
    }

    fn make(&self, node: &Node, ca: &pki::Ca, wanted: &CertificateNames) -> Result<(), pki::Error> {
        let cluster = wanted.cluster.iter().filter_map(|name| discovery::label(name));
        let names = std::iter::once(node.config.hostname.clone()).chain(cluster);
        let mut hosts: Vec<String> = names.map(|name| format!("{name}.local")).collect();
        hosts.extend([node.config.hostname.clone(), "localhost".to_owned()]);
        let addresses: Vec<IpAddr> = wanted.addresses.iter().copied().collect();
        let issued = certificates::server(ca, &addresses, &hosts, pki::DEFAULT_VALIDITY, node.clock.now())?;
        let (root, clock) = (&wanted.root, &node.clock);
        let api = certificates::server_config(root, &issued, clock)?;
        let page = certificates::open_server_config(root, &issued, clock)?;
        self.api.send_replace(Some(api));
        self.page.send_replace(Some(page));
        self.authority.send_replace(Some(root.clone()));
        Ok(())
    }
}
