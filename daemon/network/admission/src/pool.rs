//! Pools of connections, and the tickets that connections hold.

use crate::Source;
use crate::table::{Full, Limits, Table};
use parking_lot::Mutex;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};
use tokio_util::sync::CancellationToken;

/// Between two warnings of one pool in the log.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// Connections that share limits.
#[derive(Clone)]
pub struct Pool(Arc<Shared>);

struct Shared {
    name: &'static str,
    limits: Limits,
    /// Cancelling a token evicts its connection.
    table: Mutex<Table<CancellationToken>>,
    freed: Notify,
    last_warning: Mutex<Option<Instant>>,
}

/// The reason why a connection was not admitted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The limit that it exceeds.
    pub full: Full,
    text: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Pool {
    /// An empty pool. `name` completes "too many …" in refusals and in the log.
    pub fn new(name: &'static str, limits: Limits) -> Self {
        Self(Arc::new(Shared {
            name,
            limits,
            table: Mutex::new(Table::new()),
            freed: Notify::new(),
            last_warning: Mutex::new(None),
        }))
    }

    /// Admits a new connection.
    ///
    /// # Errors
    /// If the pool or the source is at its limit.
    pub fn admit(&self, source: Source) -> Result<Ticket, Refusal> {
        self.issue(source, CancellationToken::new())
    }

    /// Admits a request of a connection that has a ticket of another pool. Evicting the request ends the connection.
    ///
    /// # Errors
    /// If the pool or the source is at its limit.
    pub fn admit_request(&self, connection: &Ticket) -> Result<Ticket, Refusal> {
        self.issue(connection.0.source, connection.0.evicted.clone())
    }

    /// The same for a request from the internet, which a proxy may have forwarded. It counts for the address of its client.
    ///
    /// # Errors
    /// If the pool or the client is at its limit.
    pub fn admit_forwarded(&self, connection: &Ticket, client: IpAddr) -> Result<Ticket, Refusal> {
        self.issue(Source::remote(client), connection.0.evicted.clone())
    }

    fn issue(&self, source: Source, evicted: CancellationToken) -> Result<Ticket, Refusal> {
        let seat = self.seat(source, &evicted);
        let seat = Mutex::new(seat.map_err(|full| self.refuse(source, full))?);
        Ok(Ticket(Arc::new(Holder {
            source,
            evicted,
            seat,
        })))
    }

    fn seat(&self, source: Source, evicted: &CancellationToken) -> Result<Seat, Full> {
        let limits = &self.0.limits;
        let (id, victim) = self.0.table.lock().insert(limits, source, evicted.clone())?;
        if let Some(victim) = victim {
            victim.cancel();
            self.warn(source);
        }
        Ok(Seat {
            pool: self.clone(),
            id,
            deadline: limits.lifetime.map(|lifetime| Instant::now() + lifetime),
            bytes_left: limits.bytes,
        })
    }

    fn refuse(&self, source: Source, full: Full) -> Refusal {
        self.warn(source);
        let Shared { name, limits, .. } = &*self.0;
        let limit = match full {
            Full::Source => format!("from {source} (at most {})", limits.per_source),
            Full::Pool => format!("(at most {})", limits.total),
        };
        let text = format!("too many {name} {limit}: close some, or try again later");
        Refusal { full, text }
    }

    fn warn(&self, source: Source) {
        let mut last = self.0.last_warning.lock();
        if last.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!(of = self.0.name, newest = %source, "connection limit reached");
        }
    }
}

/// A seat in a pool, which is freed on drop.
struct Seat {
    pool: Pool,
    id: u64,
    deadline: Option<Instant>,
    bytes_left: Option<usize>,
}

impl Drop for Seat {
    fn drop(&mut self) {
        self.pool.0.table.lock().remove(self.id);
        self.pool.0.freed.notify_waiters();
    }
}

/// The admission of one connection. Its seat is freed when the last clone is dropped.
#[derive(Clone)]
pub struct Ticket(Arc<Holder>);

struct Holder {
    source: Source,
    evicted: CancellationToken,
    seat: Mutex<Seat>,
}

impl Ticket {
    /// True if the connection is in this pool.
    pub fn is_in(&self, pool: &Pool) -> bool {
        Arc::ptr_eq(&self.0.seat.lock().pool.0, &pool.0)
    }

    /// Counts a proxy's connection for the client that now uses it, so that a full pool evicts a connection of the busiest client.
    pub fn charge(&self, client: IpAddr) {
        let seat = self.0.seat.lock();
        seat.pool.0.table.lock().charge(seat.id, Source::remote(client));
    }

    /// Moves the connection to another pool, whose lifetime and bytes count from now. Waits up to `patience` for a seat, so that a burst of
    /// short connections is queued and not refused.
    ///
    /// # Errors
    /// If there is no seat. The connection stays where it is.
    pub async fn move_to(&self, pool: &Pool, patience: Duration) -> Result<(), Refusal> {
        let (source, until) = (self.0.source, Instant::now() + patience);
        let seat = loop {
            let freed = pool.0.freed.notified();
            let full = match pool.seat(source, &self.0.evicted) {
                Ok(seat) => break seat,
                Err(full) => full,
            };
            if Instant::now() >= until || timeout_at(until, freed).await.is_err() {
                return Err(pool.refuse(source, full));
            }
        };
        let is_trusted = seat.deadline.is_none();
        let old = std::mem::replace(&mut *self.0.seat.lock(), seat);
        if is_trusted {
            old.pool.0.table.lock().remember(source);
        }
        Ok(())
    }

    /// Returns when the connection must be closed: it was evicted, or its lifetime is over.
    pub async fn ended(&self) {
        self.ends_within(Duration::ZERO).await;
    }

    /// Returns when the connection was evicted, or has at most `margin` of its lifetime left.
    pub async fn ends_within(&self, margin: Duration) {
        let expired = async {
            // A move to another pool changes the deadline.
            loop {
                let deadline = self.0.seat.lock().deadline;
                let Some(deadline) = deadline else {
                    return std::future::pending().await;
                };
                match deadline.checked_sub(margin) {
                    Some(at) if at > Instant::now() => sleep_until(at).await,
                    _ => return,
                }
            }
        };
        self.0.evicted.run_until_cancelled(expired).await;
    }

    /// True if the connection's pool has a limit of time or bytes.
    pub(crate) fn is_limited(&self) -> bool {
        let seat = self.0.seat.lock();
        seat.deadline.is_some() || seat.bytes_left.is_some()
    }

    /// Counts received bytes; false if they exceed the limit.
    pub(crate) fn receive(&self, bytes: usize) -> bool {
        let mut seat = self.0.seat.lock();
        let fits = seat.bytes_left.is_none_or(|left| bytes <= left);
        seat.bytes_left = seat.bytes_left.map(|left| left.saturating_sub(bytes));
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATIENCE: Duration = Duration::from_secs(2);

    #[tokio::test(start_paused = true)]
    async fn a_move_waits_for_a_seat_and_is_then_refused_with_the_limit() {
        let waiting = Pool::new("waiting clients", Limits::trusted(2, 2));
        let trusted = Pool::new("connections", Limits::trusted(2, 1));
        let first = trusted.admit(Source::LOCAL).unwrap();
        let second = waiting.admit(Source::LOCAL).unwrap();
        let refusal = second.move_to(&trusted, PATIENCE).await.unwrap_err();
        assert_eq!(
            refusal.to_string(),
            "too many connections from 127.0.0.1 (at most 1): close some, or try again later"
        );
        assert!(second.is_in(&waiting));
        let close = async {
            tokio::task::yield_now().await;
            drop(first);
        };
        let (moved, ()) = tokio::join!(second.move_to(&trusted, PATIENCE), close);
        assert_eq!(moved, Ok(()));
        assert!(second.is_in(&trusted));
    }
}
