//! Probes of a board that is silent: its kernel answers also while its programs are busy or gone.

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;

/// So many packets must be lost in a row, or their answers, for a board to be taken for gone by mistake. The kernel itself
/// would send a lost one again only after a second.
const ATTEMPTS: u32 = 4;
/// Between two of them.
const PROBE_INTERVAL: Duration = Duration::from_millis(150);
/// No answer within this many intervals is none: on a LAN it takes a millisecond, on a sleepy Wi-Fi a few hundred.
const INTERVALS: u32 = 5;

/// The answer to a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probed {
    /// None: the board has no power or no cable.
    Silent,
    /// Its kernel is there, but not its daemon.
    Refused,
    /// Its daemon listens.
    Connected,
}

impl Probed {
    /// True if the board's tasks are to get connections. A refusal changes nothing: tasks go on when their daemon is killed, but a board
    /// that was silent may be starting, and has no tasks before its daemon has made them again.
    pub fn is_reachable(self, was_reachable: bool) -> bool {
        match self {
            Self::Silent => false,
            Self::Refused => was_reachable,
            Self::Connected => true,
        }
    }
}

/// Finds out who is at this address. It counts intervals instead of waiting for a deadline, so that a stall of this process makes the probe
/// longer, and not the other board silent.
pub async fn probe(address: SocketAddr) -> Probed {
    let mut attempts = FuturesUnordered::new();
    for interval in 0..INTERVALS {
        if interval < ATTEMPTS {
            attempts.push(attempt(address));
        }
        let answer = async {
            while let Some(probed) = attempts.next().await {
                if probed != Probed::Silent {
                    return probed;
                }
            }
            std::future::pending().await
        };
        if let Ok(probed) = tokio::time::timeout(PROBE_INTERVAL, answer).await {
            return probed;
        }
    }
    Probed::Silent
}

async fn attempt(address: SocketAddr) -> Probed {
    match TcpStream::connect(address).await.map_err(|error| error.kind()) {
        Ok(_) => Probed::Connected,
        Err(ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset) => Probed::Refused,
        Err(_) => Probed::Silent,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_refusal_is_an_answer() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        assert_eq!(probe(address).await, Probed::Connected);
        drop(listener);
        assert_eq!(probe(address).await, Probed::Refused);
        // TCP has no broadcast: the kernel refuses without sending anything.
        assert_eq!(probe("255.255.255.255:9".parse().unwrap()).await, Probed::Silent);
    }

    #[tokio::test]
    async fn a_stall_of_the_observer_is_no_silence() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut probing = std::pin::pin!(probe(listener.local_addr().unwrap()));
        tokio::time::pause();
        assert!(futures::FutureExt::now_or_never(&mut probing).is_none());
        tokio::time::advance(Duration::from_secs(10)).await;
        tokio::time::resume();
        assert_eq!(probing.await, Probed::Connected);
    }

    #[test]
    fn a_kernel_without_its_daemon_keeps_connections_but_gets_none_back() {
        for was_reachable in [false, true] {
            assert!(!Probed::Silent.is_reachable(was_reachable));
            assert_eq!(Probed::Refused.is_reachable(was_reachable), was_reachable);
            assert!(Probed::Connected.is_reachable(was_reachable));
        }
    }
}
