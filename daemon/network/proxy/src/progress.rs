//! Notices a client that reads no responses.
//!
//! Progress counts for the whole connection: a browser pauses a film by not reading it, while an upload goes on beside the film.

use admission::Ticket;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::time::Duration;

/// A connection is stalled after one to two times this.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// The progress of one connection.
#[derive(Default)]
pub struct Progress {
    /// Responses that wait for the client.
    unread: AtomicUsize,
    /// Grows whenever a part of a body passes, in either direction.
    steps: AtomicU64,
}

impl Progress {
    pub fn step(&self) {
        self.steps.fetch_add(1, Relaxed);
    }

    /// Returns once a response has waited for the client while nothing else has moved.
    pub async fn stalled(&self) {
        let look = || (self.unread.load(Relaxed) > 0).then(|| self.steps.load(Relaxed));
        loop {
            let before = look();
            tokio::time::sleep(STALL_TIMEOUT).await;
            if before.is_some() && look() == before {
                return;
            }
        }
    }
}

/// A request whose response is not yet written to the client's socket.
pub struct Exchange {
    pub progress: Arc<Progress>,
    awaits_client: AtomicBool,
    _seat: Ticket,
}

impl Exchange {
    /// For a response whose head has just arrived.
    pub fn new(progress: Arc<Progress>, seat: Ticket) -> Arc<Self> {
        let exchange = Self {
            progress,
            awaits_client: AtomicBool::new(false),
            _seat: seat,
        };
        exchange.progress.step();
        exchange.set_awaits_client(true);
        Arc::new(exchange)
    }

    /// Notes whether the response waits for the client, or for the task.
    pub fn set_awaits_client(&self, awaits: bool) {
        match (self.awaits_client.swap(awaits, Relaxed), awaits) {
            (false, true) => self.progress.unread.fetch_add(1, Relaxed),
            (true, false) => self.progress.unread.fetch_sub(1, Relaxed),
            _ => return,
        };
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.set_awaits_client(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use admission::{Limits, Pool, Source};
    use tokio::time::timeout;

    #[tokio::test(start_paused = true)]
    async fn only_a_response_that_waits_for_an_idle_client_stalls() {
        let progress = Arc::<Progress>::default();
        let seat = Pool::new("requests", Limits::trusted(1, 1)).admit(Source::LOCAL);
        let exchange = Exchange::new(progress.clone(), seat.unwrap());
        let stalls = async || timeout(3 * STALL_TIMEOUT, progress.stalled()).await.is_ok();
        let upload = async {
            loop {
                tokio::time::sleep(STALL_TIMEOUT / 2).await;
                progress.step();
            }
        };
        tokio::select! {
            stalled = stalls() => assert!(!stalled),
            () = upload => {}
        }
        assert!(stalls().await);
        exchange.set_awaits_client(false);
        assert!(!stalls().await);
        exchange.set_awaits_client(true);
        drop(exchange);
        assert!(!stalls().await);
    }
}
