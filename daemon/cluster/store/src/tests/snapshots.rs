//! Snapshots in the place of the log.

use super::cluster::{TIMEOUT, TestCluster, TestSeal, create_service, peer, wait_for_service};
use crate::{Seal, Store, Timing};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::timeout;
use verdict::InTime as _;

#[tokio::test(flavor = "multi_thread")]
async fn a_late_comer_gets_a_snapshot() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let timing = Timing {
        snapshot_every: 20,
        keep_entries: 2,
        ..Timing::default()
    };
    let first = cluster.found(dir.path(), timing).await;
    for number in 0..60 {
        first.commit(create_service(&format!("s{number}"))).await.unwrap();
    }
    let second = cluster.open(dir.path(), 2).await;
    first.add_learner(peer(2)).await.unwrap();
    wait_for_service(&second, "s59").await;
    assert_eq!(second.view().services().count(), 61);
}

/// Ten thousand large entries would fill any card.
#[tokio::test(flavor = "multi_thread")]
async fn a_log_of_large_entries_is_cut_short() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let timing = Timing {
        log_bytes: 200_000,
        ..Timing::default()
    };
    let first = cluster.found(dir.path(), timing).await;
    let mut metrics = first.metrics.clone();
    for number in 0..40 {
        let name = format!("{number}{}", "x".repeat(10_000));
        first.commit(create_service(&name)).await.unwrap();
    }
    let cut = metrics.wait_for(|metrics| metrics.purged.is_some_and(|last| last.index > 5));
    timeout(TIMEOUT, cut).await.in_time().expect("open");
    let second = cluster.open(dir.path(), 2).await;
    first.add_learner(peer(2)).await.unwrap();
    first.commit(create_service("last")).await.unwrap();
    wait_for_service(&second, "last").await;
    assert_eq!(second.view().services().count(), 42);
}

/// Releases before this one let it grow larger.
#[tokio::test(flavor = "multi_thread")]
async fn a_log_that_is_too_large_is_cut_when_the_store_is_opened() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let store = cluster.open(dir.path(), 1).await;
    store.initialize(create_service("first")).await.unwrap();
    for number in 0..20 {
        let name = format!("{number}{}", "x".repeat(10_000));
        store.commit(create_service(&name)).await.unwrap();
    }
    cluster.stores.lock().unwrap().clear();
    store.close().await;
    drop(store);
    let timing = Timing {
        log_bytes: 100_000,
        ..Timing::default()
    };
    let options = cluster.options(dir.path(), 1, timing);
    let store = Store::open_once_closed(options, TIMEOUT).await.unwrap();
    let mut metrics = store.metrics.clone();
    let cut = metrics.wait_for(|metrics| metrics.purged.is_some_and(|last| last.index > 15));
    timeout(TIMEOUT, cut).await.in_time().expect("open");
}

/// True if `aad` is the place of a snapshot's piece: no other is so long.
fn is_piece(aad: &[u8]) -> bool {
    aad.len() == 16
}

/// Holds up whoever writes a snapshot for as long as the lock is held.
struct GatedSeal(Arc<Mutex<()>>);

impl Seal for GatedSeal {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        if is_piece(aad) {
            drop(self.0.blocking_lock());
        }
        TestSeal.seal(aad, plain)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        TestSeal.open(aad, sealed)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn commits_go_on_while_a_snapshot_is_written() {
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let timing = Timing {
        snapshot_every: 5,
        ..Timing::default()
    };
    let gate = Arc::new(Mutex::new(()));
    let closed = gate.lock().await;
    let mut options = cluster.options(dir.path(), 1, timing);
    options.seal = Arc::new(GatedSeal(gate.clone()));
    let store = Store::open(options).await.unwrap();
    store.initialize(create_service("first")).await.unwrap();
    for number in 0..20 {
        store.commit(create_service(&format!("s{number}"))).await.unwrap();
    }
    let mut metrics = store.metrics.clone();
    assert_eq!(metrics.borrow().snapshot, None);
    drop(closed);
    let written = metrics.wait_for(|metrics| metrics.snapshot.is_some());
    timeout(TIMEOUT, written).await.in_time().expect("open");
}

/// Refuses to write snapshots, but not entries.
#[derive(Clone, Default)]
struct FullSeal {
    has_room: Arc<AtomicBool>,
    refused: Arc<AtomicBool>,
}

impl Seal for FullSeal {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        if is_piece(aad) && !self.has_room.load(SeqCst) {
            self.refused.store(true, SeqCst);
            return None;
        }
        TestSeal.seal(aad, plain)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        TestSeal.open(aad, sealed)
    }
}

/// A full card has room for entries long after it has none for a snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn a_store_goes_on_when_a_snapshot_could_not_be_written() {
    const PAUSE: Duration = Duration::from_millis(10);
    let (dir, cluster) = (tempfile::tempdir().unwrap(), TestCluster::default());
    let timing = Timing {
        snapshot_every: 5,
        ..Timing::default()
    };
    let seal = FullSeal::default();
    let mut options = cluster.options(dir.path(), 1, timing);
    options.seal = Arc::new(seal.clone());
    let store = Store::open(options).await.unwrap();
    store.initialize(create_service("first")).await.unwrap();
    for number in 0..20 {
        store.commit(create_service(&format!("s{number}"))).await.unwrap();
    }
    let metrics = store.metrics.clone();
    let written = async {
        while !seal.refused.load(SeqCst) {
            tokio::time::sleep(PAUSE).await;
        }
        seal.has_room.store(true, SeqCst);
        while metrics.borrow().snapshot.is_none() {
            store.raft.trigger().snapshot().await.unwrap();
            tokio::time::sleep(PAUSE).await;
        }
    };
    timeout(TIMEOUT, written).await.in_time();
    assert_eq!(*store.failure.borrow(), None);
    store.commit(create_service("last")).await.unwrap();
}
