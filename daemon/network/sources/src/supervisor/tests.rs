//! The supervisor with real files and lists, and with a store in memory. `tests/e2e` runs it against the real servers.

use super::*;
use crate::{Entries, Source};
use async_trait::async_trait;
use futures::{StreamExt as _, stream};
use std::collections::BTreeSet;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

const OWN: &str = "10.0.0.1:2377";
const OTHER: &str = "10.0.0.2:2377";

#[derive(Clone, Default)]
struct Content {
    entries: BTreeSet<String>,
    is_down: bool,
    /// Requests get no answer.
    hangs: bool,
    /// Lists are empty, as Consul's are for a token that may only write.
    hides_entries: bool,
    writes: usize,
}

#[derive(Clone, Default)]
struct MemoryStore(watch::Sender<Content>);

impl MemoryStore {
    fn with(change: impl FnOnce(&mut Content)) -> Self {
        let store = Self::default();
        store
            .0
            .send_modify(|content| content.entries = [OTHER.to_owned()].into());
        store.0.send_modify(change);
        store
    }

    fn content(&self) -> Content {
        self.0.borrow().clone()
    }

    async fn request(&self) -> Result<(), Error> {
        let content = self.content();
        if content.hangs {
            std::future::pending::<()>().await;
        }
        match content.is_down {
            true => Err(Error::new("connection\nrefused")),
            false => Ok(()),
        }
    }
}

#[async_trait]
impl Source for MemoryStore {
    async fn announce(&mut self, entry: &str) -> Result<(), Error> {
        self.request().await?;
        self.0.send_modify(|content| {
            content.entries.insert(entry.to_owned());
            content.writes += 1;
        });
        Ok(())
    }

    async fn withdraw(&mut self, entry: &str) -> Result<(), Error> {
        self.request().await?;
        self.0.send_if_modified(|content| content.entries.remove(entry));
        Ok(())
    }

    async fn watch(&mut self) -> Result<Entries, Error> {
        let mut changes = self.0.subscribe();
        changes.mark_changed();
        let lists = stream::unfold((self.clone(), changes), |(store, mut changes)| async move {
            changes.changed().await.ok()?;
            let content = store.content();
            let listed: Vec<String> = match content.hides_entries {
                true => Vec::new(),
                false => content.entries.into_iter().collect(),
            };
            let result = store.request().await.map(|()| listed);
            Some((result, (store, changes)))
        });
        Ok(lists.boxed())
    }
}

struct Board {
    listings: watch::Receiver<Vec<Listing>>,
    own: watch::Sender<Option<SocketAddr>>,
    stop: CancellationToken,
    task: JoinHandle<()>,
}

impl Board {
    fn start(urls: &[&str], store: Option<&MemoryStore>) -> Self {
        let urls: Vec<SourceUrl> = urls.iter().map(|url| url.parse().unwrap()).collect();
        let (own, address) = watch::channel(OWN.parse().ok());
        let stop = CancellationToken::new();
        let (listings, work) = match store {
            Some(store) => supervise_with(&urls, |_| opener(store.clone()), address, stop.clone()),
            None => supervise(&urls, address, stop.clone()),
        };
        Self {
            listings,
            own,
            stop,
            task: tokio::spawn(work),
        }
    }

    fn of(store: &MemoryStore) -> Self {
        Self::start(&["mdns", "etcd://store"], Some(store))
    }

    /// Waits for the only listing to have these addresses, and a state whose debug form contains `state`.
    async fn sees(&mut self, state: &str, addresses: &[&str]) {
        let addresses: Vec<SocketAddr> = addresses.iter().map(|text| text.parse().unwrap()).collect();
        let is_wanted = |all: &Vec<Listing>| matches!(&all[..], [one] if one.addresses == addresses && format!("{:?}", one.state).contains(state));
        let is_seen = timeout(Duration::from_secs(120), self.listings.wait_for(is_wanted))
            .await
            .is_ok();
        assert!(
            is_seen,
            "expected {state} {addresses:?}, found {:?}",
            *self.listings.borrow()
        );
    }
}

fn opener(store: MemoryStore) -> Open {
    Box::new(move || {
        let store = store.clone();
        async move { store.request().await.map(|()| Box::new(store) as Box<dyn Source>) }.boxed()
    })
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_away_keeps_its_addresses_and_is_refilled_soon_after_its_return() {
    let store = MemoryStore::with(|content| content.is_down = true);
    let mut board = Board::of(&store);
    board.sees("connection refused", &[]).await;
    store.0.send_modify(|content| content.is_down = false);
    board.sees("Up", &[OWN, OTHER]).await;
    store.0.send_modify(|content| content.is_down = true);
    sleep(Duration::from_secs(3600)).await;
    board.sees("Away", &[OWN, OTHER]).await;
    store.0.send_replace(Content::default());
    sleep(MAX_RETRY + Duration::from_millis(10)).await;
    assert!(store.content().entries.contains(OWN));
    board.sees("Up", &[OWN]).await;
}

#[tokio::test(start_paused = true)]
async fn the_entry_is_renewed_at_each_heartbeat_and_at_once_when_it_is_deleted() {
    let store = MemoryStore::default();
    let _board = Board::of(&store);
    sleep(Duration::from_secs(150)).await;
    assert_eq!(store.content().writes, 3);
    store.0.send_modify(|content| content.entries.clear());
    sleep(Duration::from_millis(10)).await;
    assert!(store.content().entries.contains(OWN));
}

#[tokio::test(start_paused = true)]
async fn a_store_that_does_not_list_the_own_entry_is_away_and_not_flooded() {
    let store = MemoryStore::with(|content| content.hides_entries = true);
    Board::of(&store).sees("permission to read", &[]).await;
    assert!(store.content().writes < 10);
}

#[tokio::test(start_paused = true)]
async fn a_store_is_unread_until_the_board_has_an_address() {
    let store = MemoryStore::with(|_| ());
    let mut board = Board::of(&store);
    board.own.send_replace(None);
    sleep(Duration::from_secs(60)).await;
    board.sees("Unread", &[]).await;
    board.own.send_replace(OWN.parse().ok());
    board.sees("Up", &[OWN, OTHER]).await;
}

#[tokio::test(start_paused = true)]
async fn the_entry_follows_the_address_and_is_withdrawn_at_shutdown() {
    let store = MemoryStore::with(|_| ());
    let mut board = Board::of(&store);
    board.sees("Up", &[OWN, OTHER]).await;
    board.own.send_replace("10.0.0.3:2377".parse().ok());
    board.sees("Up", &[OTHER, "10.0.0.3:2377"]).await;
    board.stop.cancel();
    board.task.await.unwrap();
    assert_eq!(Vec::from_iter(store.content().entries), [OTHER]);
}

#[tokio::test(start_paused = true)]
async fn a_silent_store_is_away_and_does_not_delay_shutdown() {
    let store = MemoryStore::default();
    let (mut staying, mut leaving) = (Board::of(&store), Board::of(&store));
    staying.sees("Up", &[OWN]).await;
    leaving.sees("Up", &[OWN]).await;
    store.0.send_modify(|content| content.hangs = true);
    leaving.stop.cancel();
    timeout(Duration::from_secs(3), leaving.task)
        .await
        .unwrap()
        .unwrap();
    staying.sees("no answer within 10s", &[OWN]).await;
}

#[tokio::test]
async fn a_missing_file_is_away_and_a_changed_file_is_read_again() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("nodes.txt");
    let mut board = Board::start(&[&format!("file://{}?heartbeat=1s", path.display())], None);
    board.sees("can't read", &[]).await;
    std::fs::write(&path, "10.0.0.1").unwrap();
    board.sees("Up", &[OWN]).await;
    std::fs::write(&path, "10.0.0.[1:2]\nnot an address").unwrap();
    board.sees("Up", &[OWN, OTHER]).await;
    std::fs::remove_file(&path).unwrap();
    board.sees("can't read", &[OWN, OTHER]).await;
    assert_eq!(board.listings.borrow()[0].bad_entries.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_list_is_up_and_a_card_without_a_usable_source_is_away() {
    Board::start(&["10.0.0.[1:2]"], None)
        .sees("Up", &[OWN, OTHER])
        .await;
    Board::start(&[], None).sees("no usable source", &[]).await;
}

#[tokio::test]
async fn a_single_listing_resolves_names() {
    let listing = list(&"dns://localhost:1".parse().unwrap()).await.unwrap();
    let is_local = |address: &SocketAddr| address.ip().is_loopback() && address.port() == 1;
    assert!(listing.addresses.iter().any(is_local), "{listing:?}");
}
