//! Connections to members, one each, made when first needed.

use crate::{DialError, Dialed, Dialer};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::Mutex;
use tonic::transport::Channel;

/// Gives the TLS configuration that accepts just one node, made from our identity of the moment.
type ClientConfigFor = dyn Fn(&str) -> Result<Arc<rustls::ClientConfig>, String> + Send + Sync;

/// Connections to members, one each. Those that are gone are forgotten when another node is asked for the first time.
#[derive(Clone)]
pub struct Pool {
    expect: Arc<ClientConfigFor>,
    links: Arc<Mutex<HashMap<String, Slot>>>,
    dialer: Dialer,
}

/// One node's link, if there is one; whoever makes it holds the lock.
type Slot = Arc<Mutex<Option<Link>>>;

struct Link {
    /// The node's likeliest address when the link was made: another one since then is a reason to look there.
    likeliest: Option<SocketAddr>,
    dialed: Dialed,
}

/// There is no connection to a member.
#[derive(Debug, thiserror::Error)]
pub enum PoolError {
    /// It does not answer there, or another answers.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// We are not able to expect anyone (no identity).
    #[error("{0}")]
    Identity(String),
}

impl Pool {
    /// An empty pool. `expect` gives the TLS configuration that accepts just the node named.
    pub fn new(
        dialer: Dialer,
        expect: impl Fn(&str) -> Result<Arc<rustls::ClientConfig>, String> + Send + Sync + 'static,
    ) -> Self {
        Self {
            expect: Arc::new(expect),
            links: Arc::default(),
            dialer,
        }
    }

    /// A connection to `node` at one of `addresses`, the likeliest first: the one that stands, or a new one.
    ///
    /// # Errors
    /// [`PoolError`]; may pass.
    pub async fn get(&self, node: &str, addresses: &[SocketAddr]) -> Result<Channel, PoolError> {
        // One lock a node: a node that does not answer holds up nobody else.
        let link = {
            let mut links = self.links.lock().await;
            if !links.contains_key(node) {
                links.retain(|_, link| is_in_use(link));
            }
            links.entry(node.to_owned()).or_default().clone()
        };
        let mut link = link.lock().await;
        link.take_if(|link| !link.dialed.is_alive());
        let likeliest = addresses.first().copied();
        if let Some(Link { dialed, .. }) = link.as_ref().filter(|link| link.likeliest == likeliest) {
            return Ok(dialed.channel.clone());
        }
        let config = (self.expect)(node).map_err(PoolError::Identity)?;
        match (self.dialer.dial(addresses, config).await, &mut *link) {
            (Ok(dialed), link) => {
                let channel = dialed.channel.clone();
                *link = Some(Link { likeliest, dialed });
                Ok(channel)
            }
            // The other address was wrong.
            (Err(_), Some(link)) => {
                link.likeliest = likeliest;
                Ok(link.dialed.channel.clone())
            }
            (Err(error), None) => Err(error.into()),
        }
    }

    /// Ends the connection to `node`, which has moved, and with it what waits there for an answer.
    pub async fn cut(&self, node: &str) {
        let link = self.links.lock().await.get(node).cloned();
        if let Some(link) = link
            && let Some(link) = link.lock().await.take()
        {
            link.dialed.cut();
        }
    }

    /// Lets go of all: our identity has changed, or our name in the cluster.
    pub async fn clear(&self) {
        self.links.lock().await.clear();
    }
}

/// True while somebody waits for the link, or its connection stands.
fn is_in_use(link: &Slot) -> bool {
    let stands = |link: &Option<Link>| link.as_ref().is_some_and(|link| link.dialed.is_alive());
    Arc::strong_count(link) > 1 || link.try_lock().is_ok_and(|link| stands(&link))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::sync::watch;

    /// A cluster in which boards come and go has had many nodes after a year.
    #[tokio::test]
    async fn nodes_that_are_gone_are_forgotten() {
        let clock = pki::Clock::system();
        let dialer = Dialer {
            pace: crate::Pace::default(),
            clock: clock.clone(),
            timeout: Duration::from_secs(60),
            own: watch::channel(Arc::default()).1,
        };
        let config = pki::tls::bootstrap_client_config(None, &clock, &[crate::ALPN]).unwrap();
        let pool = Pool::new(dialer, move |_| Ok(config.clone()));
        for number in 0..20 {
            let connected = pool.get(&format!("node-{number}"), &[]).await;
            assert!(matches!(connected, Err(PoolError::Dial(DialError::NoAddress))));
        }
        assert_eq!(pool.links.lock().await.len(), 1);
    }
}
