//! HTTP clients for registries. They are created lazily, as loading the system's certificates takes a slow board seconds.

use crate::Config;
use crate::trust::Trust;
use exec::Error;
use fsutil::threads::run_blocking;
use parking_lot::Mutex;
use reqwest::{Client, redirect};
use resolver::Lookup;
use rustls::ClientConfig;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::CryptoProvider;
use rustls_platform_verifier::Verifier;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// For a connection, with DNS and TLS. hyper divides it among the addresses of a name, of which [`Lookup`] gives few.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for the next bytes of a response.
const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// The timeout profile of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Patience {
    /// That of most requests.
    Usual,
    /// Has no read timeout: a registry answers an upload at its end.
    Long,
}

/// The clients that were needed so far. All users share them, and with them their connections.
pub(super) struct LazyClients {
    config: Arc<Config>,
    /// The verifier of the system's authorities; none if the system has none.
    system: OnceLock<Option<Arc<dyn ServerCertVerifier>>>,
    made: Mutex<BTreeMap<(Trust, Patience), Client>>,
}

impl LazyClients {
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
            system: OnceLock::new(),
            made: Mutex::default(),
        }
    }

    /// The client with this trust and patience.
    ///
    /// # Errors
    /// [`Error::Temporary`] if it can't be made.
    pub async fn get(self: &Arc<Self>, trust: &Trust, patience: Patience) -> Result<Client, Error> {
        let key = (trust.clone(), patience);
        let known = self.made.lock().get(&key).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let this = self.clone();
        // The thread continues if the caller is cancelled, so the next caller gets the client sooner.
        let made = run_blocking(move || {
            let client = this.make(&key.0, patience)?;
            Ok::<_, String>(this.made.lock().entry(key).or_insert(client).clone())
        });
        made.await?
            .map_err(|error| Error::Temporary(format!("creating a registry client: {error}")))
    }

    fn make(&self, trust: &Trust, patience: Patience) -> Result<Client, String> {
        #[expect(
            deprecated,
            reason = "ring has no post-quantum key exchange; see rustls in Cargo.toml"
        )]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let system = || self.system.get_or_init(|| system_verifier(&provider)).clone();
        let verifier = trust.verifier(&self.config, provider.signature_verification_algorithms, system);
        let mut tls = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(verifier)
            .with_no_client_auth();
        tls.alpn_protocols = vec![b"http/1.1".to_vec()];
        let proxy = self.config.proxy.clone();
        let mut client = Client::builder()
            .connect_timeout(CONNECT_TIMEOUT)
            .dns_resolver(Lookup)
            .proxy(reqwest::Proxy::custom(move |url| proxy.route(url).cloned()))
            .redirect(redirect::Policy::none())
            .tls_backend_preconfigured(tls)
            .user_agent(concat!("bramble/", env!("CARGO_PKG_VERSION")));
        if patience == Patience::Usual {
            client = client.read_timeout(READ_TIMEOUT);
        }
        client.build().map_err(|error| error.to_string())
    }
}

fn system_verifier(provider: &Arc<CryptoProvider>) -> Option<Arc<dyn ServerCertVerifier>> {
    match Verifier::new(provider.clone()) {
        Ok(verifier) => Some(Arc::new(verifier)),
        Err(error) => {
            tracing::warn!(%error, "the system has no certificate authorities: install ca-certificates");
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{sleep, timeout};

    #[tokio::test]
    async fn clients_are_made_though_the_first_who_asks_gives_up() {
        let clients = Arc::new(LazyClients::new(Arc::default()));
        let _ = timeout(Duration::ZERO, clients.get(&Trust::Common, Patience::Usual)).await;
        let made = async {
            while clients.made.lock().is_empty() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(Duration::from_secs(60), made).await.unwrap();
        assert!(clients.get(&Trust::Common, Patience::Usual).await.is_ok());
    }
}
