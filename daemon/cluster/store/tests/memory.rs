//! A snapshot takes a few megabytes of memory, however large the store is.

#![allow(clippy::unwrap_used, reason = "tests")]

// `in_process` is also included by other crates, where this one is called `store`.
extern crate bramble_store as store;

mod in_process;

use in_process::{LocalTransport, PlainSeal};
use model::{Config, NodeId};
use state::Transaction;
use std::alloc::{GlobalAlloc, Layout, System};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use store::{Member, Options, Seal, Store, Timing};
use verdict::InTime as _;

/// The store is twice as large as [`MOST`], so a copy of it in memory fails the test.
const CONFIGS: u64 = 20;
/// Bytes of a config's payload in base 64: about 900 kB before that.
const PAYLOAD: usize = 1_200_000;
/// Bytes beside the store itself that a snapshot may take: pieces of 512 kB, as they are and sealed, and the database's cache.
const MOST: usize = 12 << 20;
/// An emulated processor takes minutes to read the store.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Counts the bytes that are in use.
struct Counting;

static IN_USE: AtomicUsize = AtomicUsize::new(0);
static PEAK: AtomicUsize = AtomicUsize::new(0);

// SAFETY: every call goes on to the system's allocator as it came.
#[allow(unsafe_code, reason = "an allocator can't be without it")]
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let now = IN_USE.fetch_add(layout.size(), Relaxed) + layout.size();
        PEAK.fetch_max(now, Relaxed);
        // SAFETY: as above.
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        IN_USE.fetch_sub(layout.size(), Relaxed);
        // SAFETY: as above.
        unsafe { System.dealloc(at, layout) }
    }
}

#[global_allocator]
static ALLOCATOR: Counting = Counting;

/// The bytes in use now, from which the peak begins anew.
fn begin() -> usize {
    let now = IN_USE.load(Relaxed);
    PEAK.store(now, Relaxed);
    now
}

/// Bytes that were in use at most since `begun`, beyond those of that time.
fn grown(begun: usize) -> usize {
    PEAK.load(Relaxed).saturating_sub(begun)
}

/// Leaves the bytes as they are, and notes when a snapshot is complete.
struct Noting(Arc<AtomicBool>);

impl Seal for Noting {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        if aad == b"snapshot.meta" {
            self.0.store(true, Relaxed);
        }
        PlainSeal.seal(aad, plain)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        PlainSeal.open(aad, sealed)
    }
}

/// Adds small configs until a snapshot is complete, and gives the next one's number.
async fn commit_until(complete: &AtomicBool, store: &Store, from: u64) -> u64 {
    let mut number = from;
    while !complete.load(Relaxed) {
        store.commit(config(number, 1)).await.unwrap();
        number += 1;
    }
    number
}

/// Waits until a store has so many configs.
async fn wait_for(store: &Store, configs: u64) {
    let mut views = store.watch();
    let whole = views.wait_for(|view| view.configs().count() as u64 >= configs);
    tokio::time::timeout(TIMEOUT, whole).await.in_time().unwrap();
}

async fn open(dir: &Path, id: u64, stores: &LocalTransport, complete: Arc<AtomicBool>) -> Store {
    let me = Member {
        id,
        node: NodeId::from(format!("n{id}")),
        address: format!("10.0.0.{id}:1"),
    };
    let dir = dir.join(id.to_string());
    let mut options = Options::new(dir, Arc::new(Noting(complete)), me, Arc::new(stores.clone()));
    options.timing = Timing {
        commit_timeout: TIMEOUT,
        // The blank entry and the membership's are there before the first config. The other manager has no snapshots but the leader's.
        snapshot_every: if id == 1 { CONFIGS + 20 } else { u64::MAX },
        keep_entries: 0,
        log_bytes: u64::MAX,
        ..Timing::default()
    };
    let store = Store::open(options).await.unwrap();
    stores.0.lock().unwrap().insert(id, store.clone());
    store
}

fn config(number: u64, payload: usize) -> Transaction {
    let mut config = Config {
        id: format!("c{number}").as_str().into(),
        ..Config::default()
    };
    config.spec.name = format!("config-{number}");
    config.spec.data = Some("x".repeat(payload));
    let mut transaction = Transaction::new();
    transaction.create(config);
    transaction
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_takes_little_memory_however_large_the_store_is() {
    let dir = tempfile::tempdir().unwrap();
    let complete = Arc::new(AtomicBool::new(false));
    let stores = LocalTransport::default();
    let first = open(dir.path(), 1, &stores, complete.clone()).await;
    first.initialize(config(0, PAYLOAD)).await.unwrap();
    for number in 1..CONFIGS {
        first.commit(config(number, PAYLOAD)).await.unwrap();
    }
    assert!(!complete.load(Relaxed), "the snapshot comes later");

    let begun = begin();
    let mut number = commit_until(&complete, &first, CONFIGS).await;
    let built = grown(begun);
    println!("built with {built} bytes beside a store of {begun}");
    assert!(built < MOST, "{built}");

    let taken = Arc::new(AtomicBool::new(false));
    let second = open(dir.path(), 2, &stores, taken.clone()).await;
    let begun = begin();
    let peer = Member {
        id: 2,
        node: NodeId::from("n2"),
        address: "10.0.0.2:1".to_owned(),
    };
    first.add_learner(peer).await.unwrap();
    wait_for(&second, number).await;
    let (sent, kept) = (grown(begun), IN_USE.load(Relaxed) - begun);
    println!("sent with {sent} bytes, of which {kept} are the other manager's store");
    assert!(sent < kept + MOST, "{sent} {kept}");

    // While it is away the log is cut, so it gets another snapshot beside the store that it has.
    let mut again = 0;
    taken.store(false, Relaxed);
    while !taken.load(Relaxed) {
        stores.0.lock().unwrap().remove(&2);
        // The first of them may have begun before.
        for _ in 0..2 {
            complete.store(false, Relaxed);
            number = commit_until(&complete, &first, number).await;
        }
        // Entries that are on their way to it stay until that has failed.
        tokio::time::sleep(Duration::from_secs(1)).await;
        stores.0.lock().unwrap().insert(2, second.clone());
        let begun = begin();
        wait_for(&second, number).await;
        again = grown(begun);
    }
    println!("sent again with {again} bytes");
    assert!(again < MOST, "{again}");
}
