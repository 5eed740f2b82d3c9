//! Two managers' stores, for tests of what happens when they lose each other.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use super::in_process::{LocalTransport, PlainSeal};
use crate::Manager;
use state::Transaction;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use store::{Member, Options, Store};
use tokio::sync::watch;

/// Nobody stands for election while a test runs.
pub const NO_ELECTION: (Duration, Duration) = (Duration::from_secs(300), Duration::from_secs(600));

/// The manager `n1` or `n2`, as Raft knows it.
pub fn member(id: u64) -> Member {
    Member {
        id,
        node: format!("n{id}").into(),
        address: String::new(),
    }
}

/// Starts a node's manager on its store.
pub fn start(store: Store, node: &str) -> Manager {
    let address = watch::channel("10.0.0.1:2377".parse().unwrap()).1;
    Manager::start(store, node.into(), address, pki::Clock::system())
}

async fn open(stores: &LocalTransport, dir: &Path, id: u64, election: (Duration, Duration)) -> Store {
    let dir = dir.join(id.to_string());
    let mut options = Options::new(dir, Arc::new(PlainSeal), member(id), Arc::new(stores.clone()));
    options.timing.election = election;
    let store = Store::open(options).await.unwrap();
    stores.0.lock().unwrap().insert(id, store.clone());
    store
}

/// Founds a cluster of two managers with its first transaction. The first one leads. `election`: see [`store::Timing`].
pub async fn found(
    stores: &LocalTransport,
    dir: &Path,
    founding: Transaction,
    election: (Duration, Duration),
) -> [Store; 2] {
    let first = open(stores, dir, 1, election).await;
    let second = open(stores, dir, 2, election).await;
    first.initialize(founding).await.unwrap();
    first.add_learner(member(2)).await.unwrap();
    first.promote(2).await.unwrap();
    [first, second]
}
