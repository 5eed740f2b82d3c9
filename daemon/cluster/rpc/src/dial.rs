//! Dialing another machine, at the likeliest of its addresses first.

use crate::Pace;
use crate::connection::{DialError, Dialed, OwnAddresses, connect};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use pki::Clock;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// After so long without an answer the next address is tried as well (RFC 8305, "Happy Eyeballs").
const CONNECTION_ATTEMPT_DELAY: Duration = Duration::from_millis(200);

/// Makes connections that end with the address of this board that they were made from: nothing would come back to it.
#[derive(Clone)]
pub struct Dialer {
    /// Judges certificates.
    pub clock: pki::Clock,
    /// For a connection and its handshake, at the usual pace.
    pub timeout: Duration,
    /// The addresses that this board has.
    pub own: OwnAddresses,
    /// Of the attempts, and of the pings by which a connection notices a silent peer.
    pub pace: Pace,
}

impl Dialer {
    /// Connects to the first of `addresses` where somebody is who `config` expects. All are tried, the likeliest first, and none
    /// waits for the end of another: a stranger at an address holds up nobody.
    ///
    /// # Errors
    /// [`DialError`] of the likeliest address: all of them may pass.
    pub async fn dial(
        &self,
        addresses: &[SocketAddr],
        config: Arc<rustls::ClientConfig>,
    ) -> Result<Dialed, DialError> {
        let mut waiting = addresses.iter().copied();
        let (mut dialing, mut failed) = (FuturesUnordered::new(), None);
        loop {
            if let Some(address) = waiting.next() {
                let connecting = Box::pin(connect(
                    address,
                    config.clone(),
                    &self.clock,
                    Some(self.own.clone()),
                    self.pace,
                ));
                dialing.push(within(self.pace.scale(self.timeout), address, connecting));
            }
            tokio::select! {
                outcome = dialing.next() => match outcome {
                    Some(Ok(dialed)) => return Ok(dialed),
                    Some(Err(error)) => drop(failed.get_or_insert(error)),
                    None => return Err(failed.unwrap_or(DialError::NoAddress)),
                },
                () = tokio::time::sleep(self.pace.scale(CONNECTION_ATTEMPT_DELAY)), if waiting.len() > 0 => {}
            }
        }
    }
}

/// Connects to `address`; `config` says whom to expect there.
///
/// # Errors
/// [`DialError`]: all of them may pass.
pub async fn dial(
    address: SocketAddr,
    config: Arc<rustls::ClientConfig>,
    clock: &Clock,
    timeout: Duration,
) -> Result<Dialed, DialError> {
    let connecting = Box::pin(connect(address, config, clock, None, Pace::default()));
    within(timeout, address, connecting).await
}

async fn within(
    timeout: Duration,
    address: SocketAddr,
    connecting: impl Future<Output = Result<Dialed, DialError>>,
) -> Result<Dialed, DialError> {
    tokio::time::timeout(timeout, connecting)
        .await
        .map_err(|_| DialError::TimedOut(address))?
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;
    use tokio::sync::watch;
    use tokio_rustls::TlsAcceptor;

    #[tokio::test]
    async fn a_stranger_at_the_likeliest_address_holds_up_nobody() {
        let clock = pki::Clock::system();
        let identity = pki::Identity::provisional("a", clock.now()).unwrap();
        let trust = pki::Trust {
            clock: clock.clone(),
            ..pki::Trust::default()
        };
        let tls = pki::tls::server_config(&identity, &trust, &[crate::ALPN]).unwrap();
        // Takes calls and never says anything.
        let stranger = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let board = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let places = [&stranger, &board].map(|listener| listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (stream, _) = board.accept().await.unwrap();
            let _stream = TlsAcceptor::from(tls).accept(stream).await.unwrap();
            std::future::pending::<()>().await;
        });
        let dialer = Dialer {
            pace: Pace::default(),
            clock: clock.clone(),
            timeout: Duration::from_secs(60),
            own: watch::channel(Arc::default()).1,
        };
        let config = pki::tls::bootstrap_client_config(None, &clock, &[crate::ALPN]).unwrap();
        let dialed = dialer.dial(&places, config.clone()).await.unwrap();
        assert!(dialed.is_alive());
        dialed.cut();
        while dialed.is_alive() {
            tokio::task::yield_now().await;
        }
        let nowhere = dialer.dial(&[], config).await;
        assert!(matches!(nowhere, Err(DialError::NoAddress)));
    }
}
