//! The additional listener requested by `--listen-addr`. It stays open while the board is a member.

use crate::statedir::membership::Membership;
use model::LastMessage;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::watch;

/// The interval between attempts to listen.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Begins to listen.
///
/// # Errors
/// If another program listens there, or the board has no such address.
pub async fn bind(at: SocketAddr) -> Result<Arc<TcpListener>, String> {
    let listener = TcpListener::bind(at).await;
    listener
        .map(Arc::new)
        .map_err(|error| format!("failed to listen on {at}: {error}"))
}

/// The address of a listener, as it is kept on disk.
pub(crate) fn address(listener: Option<&Arc<TcpListener>>) -> Option<SocketAddr> {
    listener?.local_addr().ok()
}

/// The second listener; its only writer.
#[derive(Default)]
pub(crate) struct SecondListener(watch::Sender<Option<Arc<TcpListener>>>);

impl SecondListener {
    pub fn subscribe(&self) -> watch::Receiver<Option<Arc<TcpListener>>> {
        self.0.subscribe()
    }

    pub fn replace(&self, listener: Option<Arc<TcpListener>>) {
        self.0.send_replace(listener);
    }

    /// Restores the listener after a restart of the daemon, retrying as the board may get the address later. A member works without it,
    /// as other nodes use its advertised address.
    pub async fn resume(&self, membership: &Membership) -> Infallible {
        let mut last_error = LastMessage::default();
        loop {
            let (wanted, is_open) = (membership.get().listens_also_at, self.0.borrow().is_some());
            let Some(at) = wanted.filter(|_| !is_open) else {
                match std::future::pending::<Infallible>().await {}
            };
            match bind(at).await {
                Ok(listener) => self.replace(Some(listener)),
                Err(error) => {
                    if last_error.is_news(&error) {
                        tracing::warn!(%error, "listening on this board's second address failed, retrying");
                    }
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statedir::SavedMembership;
    use std::path::PathBuf;

    #[tokio::test(start_paused = true)]
    async fn a_second_address_that_is_not_there_at_the_start_is_used_later() {
        let other = bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let saved = SavedMembership {
            listens_also_at: address(Some(&other)),
            ..SavedMembership::default()
        };
        let (membership, second) = (Membership::new(PathBuf::new(), saved), SecondListener::default());
        let mut listener = second.subscribe();
        let opened = async {
            drop(other);
            listener.wait_for(Option::is_some).await.is_ok()
        };
        tokio::select! {
            // It fails once before the address is free.
            biased;
            never = second.resume(&membership) => match never {},
            is_open = opened => assert!(is_open),
        }
    }
}
