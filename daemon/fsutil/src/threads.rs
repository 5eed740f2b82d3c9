//! Threads for blocking work.
//!
//! I/O on the board's card always finishes: [`run_blocking`] runs it on tokio's shared blocking threads. Work that a client or a remote
//! server can stall indefinitely gets a [`ThreadPool`] per kind, so that exhausting a pool delays only work of that kind.

use exec::Error;
use futures::{Stream, StreamExt as _};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// A client that transfers nothing for this long loses its thread if the pool is exhausted.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs blocking work that depends only on the board's card.
///
/// # Errors
/// [`Error::Temporary`] if the daemon ends meanwhile.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Error::Temporary(error.to_string()))
}

/// Some threads for one kind of work.
#[derive(Clone, Debug)]
pub struct ThreadPool {
    name: &'static str,
    permits: Arc<Semaphore>,
    all: usize,
}

/// The right to one thread of a pool.
#[derive(Debug)]
pub struct Permit {
    name: &'static str,
    permit: OwnedSemaphorePermit,
}

impl ThreadPool {
    /// A pool of `all` threads, spawned on demand. `name` describes their work, for error messages.
    pub fn new(name: &'static str, all: usize) -> Self {
        Self {
            name,
            permits: Arc::new(Semaphore::new(all)),
            all,
        }
    }

    /// Waits for a free thread, with a timeout.
    ///
    /// # Errors
    /// [`Error::Temporary`] that says how many are in use.
    pub async fn acquire(&self, patience: Duration) -> Result<Permit, Error> {
        match tokio::time::timeout(patience, self.permits.clone().acquire_owned()).await {
            Ok(Ok(permit)) => Ok(Permit {
                name: self.name,
                permit,
            }),
            _ => Err(Error::Temporary(format!(
                "this board has reached its limit of {} concurrent {}: try again when one has finished",
                self.all, self.name
            ))),
        }
    }

    /// Waits for a client indefinitely, but fails if the client stalls while the pool is exhausted.
    ///
    /// # Errors
    /// [`io::ErrorKind::TimedOut`]
    pub async fn with_stall_limit<T>(&self, moved: impl Future<Output = T>) -> io::Result<T> {
        tokio::pin!(moved);
        loop {
            match tokio::time::timeout(STALL_TIMEOUT, &mut moved).await {
                Ok(moved) => return Ok(moved),
                Err(_) if self.permits.available_permits() > 0 => {}
                Err(_) => {
                    return Err(io::Error::new(
                        io::ErrorKind::TimedOut,
                        format!(
                            "the transfer stalled for {} s while this board is at its limit of {} concurrent {}",
                            STALL_TIMEOUT.as_secs(),
                            self.all,
                            self.name
                        ),
                    ));
                }
            }
        }
    }

    /// Reads what a client sends, as [`Self::with_stall_limit`] waits for it.
    pub fn limit_stalls<T: Send + 'static>(
        &self,
        data: impl Stream<Item = Result<T, String>> + Send + Unpin + 'static,
    ) -> impl Stream<Item = io::Result<T>> + Send + 'static {
        futures::stream::unfold((self.clone(), data), async |(threads, mut data)| {
            let piece = threads.with_stall_limit(data.next()).await;
            let piece = match piece {
                Ok(piece) => piece?.map_err(io::Error::other),
                Err(stalled) => Err(stalled),
            };
            Some((piece, (threads, data)))
        })
    }
}

impl Permit {
    /// Begins the work in a thread of its own; the receiver gets its result.
    ///
    /// # Errors
    /// [`Error::Temporary`] if spawning the thread fails.
    pub fn spawn<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<oneshot::Receiver<T>, Error> {
        let (name, permit) = (self.name, self.permit);
        let (done, result) = oneshot::channel();
        let thread = std::thread::Builder::new().name(name.to_owned());
        let begun = thread.spawn(move || {
            let result = work();
            drop(permit);
            // The receiver may have been dropped.
            let _ = done.send(result);
        });
        match begun {
            Ok(_) => Ok(result),
            Err(error) => Err(Error::Temporary(format!(
                "{name}: spawning a thread failed: {error}"
            ))),
        }
    }

    /// Runs the work on a dedicated thread. Dropping the future does not cancel the work.
    ///
    /// # Errors
    /// As [`Self::spawn`].
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
        let name = self.name;
        let result = self.spawn(work)?.await;
        result.map_err(|_| Error::Temporary(format!("{name}: the thread ended without a result")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_pool_in_use_says_so_and_other_work_goes_on() {
        let threads = ThreadPool::new("transfers", 2);
        let (release, held) = std::sync::mpsc::channel::<()>();
        let held = Arc::new(std::sync::Mutex::new(held));
        for _ in 0..2 {
            let (permit, held) = (threads.acquire(STALL_TIMEOUT).await.unwrap(), held.clone());
            tokio::spawn(permit.run(move || held.lock().unwrap().recv().is_err()));
        }
        let refused = threads.acquire(Duration::ZERO).await.unwrap_err();
        assert!(
            refused.to_string().contains("limit of 2 concurrent transfers"),
            "{refused}"
        );
        // Other work on files does not wait for them.
        assert_eq!(run_blocking(|| 7).await, Ok(7));
        drop(release);
        assert_eq!(
            threads.acquire(STALL_TIMEOUT).await.unwrap().run(|| 8).await,
            Ok(8)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_stalls_gives_way_only_where_others_wait() {
        let threads = ThreadPool::new("transfers", 1);
        let late = tokio::time::sleep(STALL_TIMEOUT * 5);
        assert!(threads.with_stall_limit(late).await.is_ok());
        let _permit = threads.acquire(STALL_TIMEOUT).await.unwrap();
        let stalled = threads
            .with_stall_limit(std::future::pending::<()>())
            .await
            .unwrap_err();
        assert_eq!(stalled.kind(), io::ErrorKind::TimedOut);
        let mut sent = Box::pin(threads.limit_stalls(futures::stream::pending::<Result<u8, String>>()));
        assert!(sent.next().await.unwrap().is_err());
    }
}
