//! Keeps one source connected: follows its entries, keeps this board's entry in a store, and reconnects with backoff.

use crate::{Entries, Error, MAX_ENTRIES, Source, SourceUrl};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use model::Backoff;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

/// Members must be back in an emptied store long before a new board stops listening for them.
pub(crate) const MAX_RETRY: Duration = Duration::from_secs(3);
/// The delays between retries.
pub(crate) const RETRY: Backoff = Backoff::new(Duration::from_millis(250), MAX_RETRY);
/// The timeout of each request.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for withdrawing an entry, which otherwise expires.
const WITHDRAW_TIMEOUT: Duration = Duration::from_secs(2);
/// Characters of an entry that are kept: more than any valid entry has.
const MAX_ENTRY: usize = 300;

/// The newest entries of a source, or why it is away; none before the first result.
pub(crate) type Read = Option<Result<Vec<String>, Error>>;

/// Connects to a source.
pub(crate) type Open = Box<dyn Fn() -> BoxFuture<'static, Result<Box<dyn Source>, Error>> + Send + Sync>;

pub(crate) struct Session {
    open: Open,
    heartbeat: Duration,
    /// This board's address; none for a source that takes no announcements.
    own: Option<watch::Receiver<Option<SocketAddr>>>,
    read: watch::Sender<Read>,
    connection: Option<Box<dyn Source>>,
    /// The entry that the store may hold of this board.
    announced: Option<String>,
}

impl Session {
    pub fn new(
        url: &SourceUrl,
        open: Open,
        own: watch::Receiver<Option<SocketAddr>>,
        read: watch::Sender<Read>,
    ) -> Self {
        Self {
            open,
            heartbeat: url.heartbeat,
            own: url.kind.is_store().then_some(own),
            read,
            connection: None,
            announced: None,
        }
    }

    /// Runs until `stop`, and then withdraws this board's entry.
    pub async fn run(mut self, stop: &CancellationToken) {
        stop.run_until_cancelled(self.follow_address()).await;
        self.withdraw().await;
    }

    /// Starts anew for each address of this board: a connection from the old address is dead, but may take long to fail.
    async fn follow_address(&mut self) -> Infallible {
        let Some(mut own) = self.own.clone() else {
            match self.reconnect(None).await {}
        };
        let mut address = other_address(&mut own, None).await;
        loop {
            let entry = address.to_string();
            address = tokio::select! {
                never = self.reconnect(Some(&entry)) => match never {},
                new = other_address(&mut own, Some(address)) => new,
            };
        }
    }

    async fn reconnect(&mut self, entry: Option<&str>) -> Infallible {
        let mut backoff = RETRY;
        loop {
            self.connection = None;
            let started = Instant::now();
            let Err(error) = self.connect(entry).await;
            self.connection = None;
            publish(&self.read, Err(error));
            if started.elapsed() > MAX_RETRY {
                backoff.reset();
            }
            sleep(backoff.advance()).await;
        }
    }

    /// Follows the source until the connection fails.
    async fn connect(&mut self, entry: Option<&str>) -> Result<Infallible, Error> {
        self.connection = Some(limited((self.open)()).await?);
        if self.announced.as_deref() != entry {
            self.withdraw().await;
            self.announced = entry.map(str::to_owned);
        }
        let source = self.connection.as_mut().ok_or_else(closed)?;
        if let Some(entry) = entry {
            limited(source.announce(entry)).await?;
        }
        let mut entries = limited(source.watch()).await?;
        let mut listed = limited(next(&mut entries)).await?;
        let Some(entry) = entry else {
            loop {
                publish(&self.read, Ok(listed));
                listed = next(&mut entries).await?;
            }
        };
        let mut renewal = Renewal::new(self.heartbeat);
        loop {
            // A list that is cut may lack this board's entry although the store has it.
            if listed.len() > MAX_ENTRIES || listed.iter().any(|other| other == entry) {
                renewal.confirm();
                publish(&self.read, Ok(listed));
            } else {
                renewal.miss();
            }
            listed = loop {
                tokio::select! {
                    listed = next(&mut entries) => break listed?,
                    () = sleep_until(renewal.due()) => {
                        renewal.advance()?;
                        limited(source.announce(entry)).await?;
                    }
                }
            };
        }
    }

    async fn withdraw(&mut self) {
        let (Some(source), Some(entry)) = (&mut self.connection, self.announced.take()) else {
            return;
        };
        if let Ok(Err(error)) = timeout(WITHDRAW_TIMEOUT, source.withdraw(&entry)).await {
            tracing::debug!(%error, entry, "can't withdraw an entry from a discovery source");
        }
    }
}

/// When to write this board's entry: at each heartbeat, and with backoff while the store does not list the entry.
struct Renewal {
    heartbeat: Duration,
    written: Instant,
    missing_since: Option<Instant>,
    backoff: Backoff,
}

impl Renewal {
    fn new(heartbeat: Duration) -> Self {
        Self {
            heartbeat,
            written: Instant::now(),
            missing_since: None,
            backoff: RETRY,
        }
    }

    fn confirm(&mut self) {
        self.missing_since = None;
        self.backoff.reset();
    }

    fn miss(&mut self) {
        self.missing_since.get_or_insert_with(Instant::now);
    }

    fn due(&self) -> Instant {
        match self.missing_since {
            Some(_) => self.written + self.backoff.delay().min(self.heartbeat),
            None => self.written + self.heartbeat,
        }
    }

    /// Notes a write. Fails if writing has not helped: Consul answers a token that may not read with an empty list.
    fn advance(&mut self) -> Result<(), Error> {
        self.written = Instant::now();
        match self.missing_since {
            Some(since) if since.elapsed() > TIMEOUT => Err(Error::new(
                "the server accepts this board's entry, but does not list it: check the permission to read",
            )),
            Some(_) => {
                self.backoff.advance();
                Ok(())
            }
            None => Ok(()),
        }
    }
}

/// Waits until this board has an address other than `current`. An entry stays while the board has no address.
async fn other_address(
    own: &mut watch::Receiver<Option<SocketAddr>>,
    current: Option<SocketAddr>,
) -> SocketAddr {
    let changed = own.wait_for(|address| address.is_some() && *address != current);
    let address = changed.await.ok().and_then(|address| *address);
    match address {
        Some(address) => address,
        None => std::future::pending().await,
    }
}

/// The next list, cut to a bounded size.
pub(crate) async fn next(entries: &mut Entries) -> Result<Vec<String>, Error> {
    let listed = entries.next().await.ok_or_else(closed)??;
    let cut = |entry: &String| entry.chars().take(MAX_ENTRY).collect();
    Ok(listed.iter().take(MAX_ENTRIES + 1).map(cut).collect())
}

async fn limited<T>(request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let silent = |_| Error(format!("no answer within {TIMEOUT:?}"));
    timeout(TIMEOUT, request).await.map_err(silent)?
}

fn closed() -> Error {
    Error::new("the server closed the connection")
}

fn publish(read: &watch::Sender<Read>, result: Result<Vec<String>, Error>) {
    let new = Some(result);
    read.send_if_modified(|old| std::mem::replace(old, new) != *old);
}
