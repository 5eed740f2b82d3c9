//! A manager does its part in Raft while the rest of the daemon is busy.

#![allow(clippy::unwrap_used, reason = "tests")]

// `in_process` is also included by other crates, where this one is called `store`.
extern crate bramble_store as store;

mod in_process;

use in_process::{LocalTransport, PlainSeal};
use model::{NodeId, Service};
use state::Transaction;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use store::{Member, Options, Store};
use tokio::runtime::{Builder, Runtime};

fn one_thread() -> Runtime {
    Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()
        .unwrap()
}

fn create(name: &str) -> Transaction {
    let mut service = Service {
        id: name.into(),
        ..Service::default()
    };
    service.spec.name = name.to_owned();
    let mut transaction = Transaction::new();
    transaction.create(service);
    transaction
}

#[test]
fn a_manager_commits_while_the_other_threads_are_busy() {
    let (raft, others) = (one_thread(), one_thread());
    store::set_runtime(raft.handle().clone());
    let dir = tempfile::tempdir().unwrap();
    let me = Member {
        id: 1,
        node: NodeId::from("n1"),
        address: "10.0.0.1:1".to_owned(),
    };
    let nobody_else = Arc::new(LocalTransport::default());
    let mut options = Options::new(dir.path().to_owned(), Arc::new(PlainSeal), me, nobody_else);
    options.timing.commit_timeout = Duration::from_secs(60);
    let store = others.block_on(async {
        let store = Store::open(options).await.unwrap();
        store.initialize(create("first")).await.unwrap();
        store
    });

    let (begin, begun) = mpsc::channel();
    let (end, over) = mpsc::channel::<()>();
    others.spawn(async move {
        begin.send(()).unwrap();
        // Until the other end is dropped.
        let _ = over.recv();
    });
    begun.recv().unwrap();
    let committed = raft.block_on(store.commit(create("second")));
    drop(end);
    committed.unwrap();
    others.block_on(store.close());
}
