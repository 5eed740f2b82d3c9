//! HTTP clients for registries. They are created lazily, as loading the system's certificates takes a slow board seconds.

use crate::Config;
use crate::trust::Trust;
use exec::Error;
use fsutil::threads::run_blocking;
use parking_lot::Mutex;
use reqwest::Client;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// For a connection, with DNS and TLS. hyper divides it among the addresses of a name, of which the resolver gives few.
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
    made: Mutex<BTreeMap<(Trust, Patience), Client>>,
}

impl LazyClients {
    pub fn new(config: Arc<Config>) -> Self {
        Self {
            config,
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
        let proxy = self.config.proxy.clone();
        let client = outgoing::http(trust.certificates(&self.config));
        let mut client = client
            .map_err(|error| error.to_string())?
            .connect_timeout(CONNECT_TIMEOUT)
            .proxy(reqwest::Proxy::custom(move |url| proxy.route(url).cloned()));
        if patience == Patience::Usual {
            client = client.read_timeout(READ_TIMEOUT);
        }
        client.build().map_err(|error| error.to_string())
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
