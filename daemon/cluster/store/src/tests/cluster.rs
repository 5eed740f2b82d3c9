//! Clusters in one process, with a transport that can be cut.

use crate::*;
use async_trait::async_trait;
use bytes::Bytes;
use model::{NodeId, Service};
use state::Transaction;
use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::timeout;
use verdict::InTime as _;

/// For what comes sooner or later, also on a machine that has much else to do.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// No real seal: turns bytes over, so that a test can look for what must not be readable.
pub struct TestSeal;

impl Seal for TestSeal {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        Some([aad, plain].concat().iter().map(|byte| !byte).collect())
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let bytes: Vec<u8> = sealed.iter().map(|byte| !byte).collect();
        bytes.strip_prefix(aad).map(<[u8]>::to_vec)
    }
}

/// The same, for a store whose disk a test can break or stall.
struct BreakableSeal {
    id: u64,
    broken: Arc<Mutex<HashSet<u64>>>,
    stalled: Arc<Mutex<HashSet<u64>>>,
}

impl Seal for BreakableSeal {
    fn seal(&self, aad: &[u8], plain: &[u8]) -> Option<Vec<u8>> {
        while self.stalled.lock().unwrap().contains(&self.id) {
            std::thread::park_timeout(Duration::from_millis(10));
        }
        let broken = self.broken.lock().unwrap().contains(&self.id);
        TestSeal.seal(aad, plain).filter(|_| !broken)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        TestSeal.open(aad, sealed)
    }
}

/// The wires between all stores of a test.
#[derive(Clone, Default)]
pub struct TestCluster {
    pub stores: Arc<Mutex<HashMap<u64, Store>>>,
    pub cut: Arc<Mutex<HashSet<u64>>>,
    /// Pairs of a manager, and another whose port it finds closed.
    pub refused: Arc<Mutex<HashSet<(u64, u64)>>>,
    /// Managers whose disks can't be written.
    pub broken: Arc<Mutex<HashSet<u64>>>,
    /// Managers whose disks take no write for now.
    pub stalled: Arc<Mutex<HashSet<u64>>>,
    /// As many more calls are not answered.
    pub unanswered: Arc<AtomicUsize>,
    /// Each answer takes so long, in milliseconds.
    pub slow: Arc<AtomicU64>,
    /// Bytes that a message gets on in a second; 0: it is there at once.
    pub speed: Arc<AtomicU64>,
    /// Longer messages, in bytes, get lost; 0: none do.
    pub longest: Arc<AtomicUsize>,
}

pub struct TestTransport {
    pub from: u64,
    pub cluster: TestCluster,
}

#[async_trait]
impl Transport for TestTransport {
    async fn call(
        &self,
        peer: &Member,
        verb: Verb,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, TransportError> {
        let cut = |id: u64| self.cluster.cut.lock().unwrap().contains(&id);
        let store = self.cluster.stores.lock().unwrap().get(&peer.id).cloned();
        let store = store.filter(|_| !cut(peer.id) && !cut(self.from));
        let store = store.ok_or_else(|| TransportError::Unreachable("cut".to_owned()))?;
        let less = |left: usize| left.checked_sub(1);
        if self.cluster.unanswered.try_update(SeqCst, SeqCst, less).is_ok() {
            return Err(TransportError::Timeout);
        }
        if (1..body.len()).contains(&self.cluster.longest.load(SeqCst)) {
            tokio::time::sleep(limit).await;
            return Err(TransportError::Timeout);
        }
        let size = u64::try_from(body.len()).unwrap();
        let answering = async {
            let way = (size * 1_000).checked_div(self.cluster.speed.load(SeqCst));
            tokio::time::sleep(Duration::from_millis(way.unwrap_or(0))).await;
            let answer = store.handle(verb, body).await;
            tokio::time::sleep(Duration::from_millis(self.cluster.slow.load(SeqCst))).await;
            answer
        };
        let answer = timeout(limit, answering)
            .await
            .map_err(|_| TransportError::Timeout)?;
        answer.map_err(|error| TransportError::Unreachable(error.to_string()))
    }

    async fn is_closed(&self, peer: &Member) -> bool {
        self.cluster
            .refused
            .lock()
            .unwrap()
            .contains(&(self.from, peer.id))
    }
}

impl TestCluster {
    pub async fn open(&self, dir: &Path, id: u64) -> Store {
        self.open_with(dir, id, Timing::default()).await
    }

    pub async fn open_with(&self, dir: &Path, id: u64, timing: Timing) -> Store {
        let store = self.try_open(dir, id, timing).await.unwrap();
        self.stores.lock().unwrap().insert(id, store.clone());
        store
    }

    pub async fn try_open(&self, dir: &Path, id: u64, timing: Timing) -> Result<Store, OpenError> {
        Store::open(self.options(dir, id, timing)).await
    }

    pub fn options(&self, dir: &Path, id: u64, timing: Timing) -> Options {
        let transport = Arc::new(TestTransport {
            from: id,
            cluster: self.clone(),
        });
        let seal = Arc::new(BreakableSeal {
            id,
            broken: self.broken.clone(),
            stalled: self.stalled.clone(),
        });
        let mut options = Options::new(dir.join(id.to_string()), seal, peer(id), transport);
        options.timing = Timing {
            commit_timeout: TIMEOUT,
            failover_timeout: TIMEOUT,
            ..timing
        };
        options
    }

    /// Opens one that was closed: its file is free once Raft's last task is gone.
    pub async fn reopen(&self, dir: &Path, id: u64) -> Store {
        let opened = timeout(TIMEOUT, async {
            loop {
                match self.try_open(dir, id, Timing::default()).await {
                    Ok(store) => return store,
                    Err(OpenError::Busy) => tokio::task::yield_now().await,
                    Err(error) => panic!("{error}"),
                }
            }
        });
        opened.await.unwrap()
    }

    /// One manager, which leads and has the service `first`.
    pub async fn found(&self, dir: &Path, timing: Timing) -> Store {
        let first = self.open_with(dir, 1, timing).await;
        first.initialize(create_service("first")).await.unwrap();
        first
    }

    /// Three managers, the first of which leads.
    pub async fn three(&self, dir: &Path) -> [Store; 3] {
        self.three_with(dir, Timing::default()).await
    }

    pub async fn three_with(&self, dir: &Path, timing: Timing) -> [Store; 3] {
        let first = self.found(dir, timing).await;
        for id in [2, 3] {
            self.open_with(dir, id, timing).await;
            first.add_learner(peer(id)).await.unwrap();
            first.promote(id).await.unwrap();
        }
        let stores = [1, 2, 3].map(|id| self.stores.lock().unwrap()[&id].clone());

        // The last promotion needs no answer from the third manager.
        for store in &stores {
            let mut status = store.status();
            let voters = |status: &RaftStatus| status.members.iter().filter(|member| member.voter).count();
            let settled = status.wait_for(|status| status.leader.is_some() && voters(status) == 3);
            drop(timeout(TIMEOUT, settled).await.in_time().unwrap());
        }
        stores
    }
}

/// The same store, for requests that no majority answers: they soon give up.
pub fn impatient(mut store: Store) -> Store {
    store.timing.commit_timeout = Duration::from_secs(2);
    store.timing.failover_timeout = Duration::from_secs(2);
    store
}

/// Elections that nobody but the first leader stands for while a test runs.
pub fn one_leader() -> Timing {
    Timing {
        election: (TIMEOUT, 2 * TIMEOUT),
        ..Timing::default()
    }
}

pub fn peer(id: u64) -> Member {
    Member {
        id,
        node: NodeId::from(format!("n{id}")),
        address: format!("10.0.0.{id}:1"),
    }
}

pub fn create_service(name: &str) -> Transaction {
    let mut service = Service {
        id: name.into(),
        ..Service::default()
    };
    service.spec.name = name.to_owned();
    let mut transaction = Transaction::new();
    transaction.create(service);
    transaction
}

/// Waits until a store has a service.
pub async fn wait_for_service(store: &Store, name: &str) {
    let mut views = store.watch();
    let has = views.wait_for(|view| view.service(&name.into()).is_some());
    timeout(TIMEOUT, has).await.in_time().expect("open");
}

/// Waits until one of the stores leads.
pub async fn leader(stores: &[&Store]) -> usize {
    let waiting = stores.iter().map(|store| {
        let mut status = store.status();
        Box::pin(async move { status.wait_for(|status| status.is_leader).await.is_ok() })
    });
    timeout(TIMEOUT, futures::future::select_all(waiting))
        .await
        .in_time()
        .1
}
