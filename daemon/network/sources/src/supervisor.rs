//! Runs the sources of a board, and publishes their listings.

use crate::addresses::Addresses;
use crate::session::{MAX_RETRY, Open, RETRY, Read, Session, next};
use crate::source::open;
use crate::{Error, Listing, SourceUrl, State};
use futures::FutureExt as _;
use futures::future::{BoxFuture, join, join_all};
use model::Backoff;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Characters of an error that are kept. It may quote a server.
const MAX_REASON: usize = 240;
/// Why a card without a usable source counts as a source that is away.
const UNUSABLE: &str = "the settings name no usable source: correct the key discovery in bramble.toml";

/// Supervises all sources but mDNS, with one listing for each, in order. Stores get the address in `own` as this board's entry.
///
/// The future does the work. After `stop`, it withdraws the entries and ends, within 2 s.
///
/// No URL at all means that every source on the card is invalid. That gives one listing that is always away, so that the board does not
/// found a cluster of its own.
pub fn supervise(
    urls: &[SourceUrl],
    own: watch::Receiver<Option<SocketAddr>>,
    stop: CancellationToken,
) -> (watch::Receiver<Vec<Listing>>, BoxFuture<'static, ()>) {
    let opener = |url: &SourceUrl| -> Open {
        let url = url.clone();
        Box::new(move || {
            let url = url.clone();
            async move { open(&url).await }.boxed()
        })
    };
    supervise_with(urls, opener, own, stop)
}

fn supervise_with(
    urls: &[SourceUrl],
    opener: impl Fn(&SourceUrl) -> Open,
    own: watch::Receiver<Option<SocketAddr>>,
    stop: CancellationToken,
) -> (watch::Receiver<Vec<Listing>>, BoxFuture<'static, ()>) {
    let (listings, receiver) = watch::channel(Vec::new());
    let add = |source: String, state| listings.send_modify(|all| all.push(Listing::empty(source, state)));
    if urls.is_empty() {
        add("discovery".to_owned(), State::Away(UNUSABLE.to_owned()));
    }
    let mut supervisors = Vec::new();
    for (index, url) in urls.iter().filter(|url| !url.is_mdns()).enumerate() {
        add(url.to_string(), State::Unread);
        let (sender, read) = watch::channel(None);
        let session = Session::new(url, opener(url), own.clone(), sender);
        let publisher = Publisher {
            addresses: Addresses::new(url),
            heartbeat: url.heartbeat,
            listings: listings.clone(),
            index,
        };
        let stop = stop.clone();
        // Side by side, so that slow lookups don't delay the heartbeat.
        let both = async move {
            join(session.run(&stop), stop.run_until_cancelled(publisher.run(read))).await;
        };
        supervisors.push(both.boxed());
    }
    let all = async move {
        join(join_all(supervisors), stop.cancelled()).await;
        drop(listings);
    };
    (receiver, all.boxed())
}

/// Reads a source once, and writes nothing to it. The caller sets the timeout.
///
/// # Errors
/// If the source is away.
pub async fn list(url: &SourceUrl) -> Result<Listing, Error> {
    let read = async {
        let mut source = open(url).await?;
        next(&mut source.watch().await?).await
    };
    let entries = read.boxed().await.map_err(|error| Error(reason(&error)))?;
    let listing = Addresses::new(url).listing(&entries).await;
    match listing.state {
        State::Away(reason) => Err(Error(reason)),
        State::Unread | State::Up => Ok(listing),
    }
}

/// Keeps the listing of one source current.
struct Publisher {
    addresses: Addresses,
    heartbeat: Duration,
    listings: watch::Sender<Vec<Listing>>,
    index: usize,
}

impl Publisher {
    /// Publishes each result of the session, and resolves names again: at each heartbeat, and sooner after a failed lookup.
    async fn run(mut self, mut read: watch::Receiver<Read>) {
        let mut backoff = Backoff::new(RETRY.delay(), self.heartbeat);
        loop {
            let result = read.borrow_and_update().clone();
            let mut listing = self.listings.borrow()[self.index].clone();
            match result {
                Some(Ok(entries)) => listing = self.addresses.listing(&entries).await,
                Some(Err(error)) => listing.state = State::Away(reason(&error)),
                None => {}
            }
            let delay = match (self.addresses.has_unresolved_names(), &listing.state) {
                (true, State::Away(_)) => backoff.advance().min(MAX_RETRY),
                (true, _) => backoff.advance(),
                (false, _) => {
                    backoff.reset();
                    self.heartbeat
                }
            };
            self.publish(listing);
            if let Ok(Err(_)) = tokio::time::timeout(delay, read.changed()).await {
                return;
            }
        }
    }

    fn publish(&self, new: Listing) {
        self.listings.send_if_modified(|all| {
            let old = std::mem::replace(&mut all[self.index], new);
            log(&old, &all[self.index]);
            old != all[self.index]
        });
    }
}

fn reason(error: &Error) -> String {
    card::plain(&error.0, MAX_REASON)
}

fn log(old: &Listing, new: &Listing) {
    let source = new.source.as_str();
    match &new.state {
        state if *state == old.state => {}
        State::Up => tracing::info!(
            source,
            addresses = new.addresses.len(),
            "a discovery source is up"
        ),
        State::Away(reason) => tracing::warn!(source, reason, "a discovery source is unavailable"),
        State::Unread => {}
    }
    for entry in new
        .bad_entries
        .iter()
        .filter(|entry| !old.bad_entries.contains(entry))
    {
        tracing::warn!(source, entry, "skipping an entry of a discovery source");
    }
}

#[cfg(test)]
mod tests;
