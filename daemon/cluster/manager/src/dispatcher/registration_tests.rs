//! A leader that is cut off from the other managers.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use super::confirmation::confirmation;
use super::registration::{admit, learn, record, record_changes};
use super::{network_sync, outgoing};
use crate::tests::in_process::LocalTransport;
use crate::tests::two_managers;
use crate::tests::unanswered_plan::add_managers;
use model::{Cluster, Node, NodeDescription, NodeId, TaskId, TaskState, Timestamp};
use rpc::proto::{CardHistory, FromLeader, Hello, from_leader};
use state::{Transaction, View};
use std::collections::BTreeMap;
use std::path::Path;
use store::Store;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tonic::{Code, Status};

/// Two managers, the first of which leads, and a worker. A node was removed.
async fn founded(stores: &LocalTransport, dir: &Path) -> [Store; 2] {
    let mut cluster = Cluster::default();
    let keys = cluster.keys.get_or_insert_default();
    keys.barred.insert("removed".into(), Timestamp::default());
    let mut founding = Transaction::new();
    founding.create(cluster).create(Node {
        id: "worker".into(),
        ..Node::default()
    });
    add_managers(&mut founding);
    two_managers::found(stores, dir, founding, two_managers::NO_ELECTION).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_cut_off_tells_no_node_that_it_was_removed() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = founded(&stores, dir.path()).await;
    let refusal = async || {
        admit(&first, &"removed".into(), "", None)
            .await
            .unwrap_err()
            .code()
    };
    assert_eq!(refusal().await, Code::NotFound);
    stores.0.lock().unwrap().clear();
    assert_eq!(refusal().await, Code::Unavailable);
    second.close().await;
    first.close().await;
}

/// The others may have another leader by now. This one's first word would be that a container which was made since is gone.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_cut_off_gives_no_orders() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = founded(&stores, dir.path()).await;
    stores.0.lock().unwrap().clear();
    let manager = two_managers::start(first.clone(), "n1");
    let (node, known) = (
        NodeId::from("worker"),
        BTreeMap::from([(TaskId::from("made since"), TaskState::Running)]),
    );
    let (out, mut messages) = mpsc::channel::<Result<FromLeader, Status>>(64);
    let orders = async {
        loop {
            use from_leader::Message::{Assign, NetworkUpdate};
            let message = messages.recv().await.unwrap().unwrap().message;
            if let Some(orders @ (Assign(_) | NetworkUpdate(_))) = message {
                return orders;
            }
        }
    };
    let confirmed = confirmation(&manager.inner);
    let map_session = manager
        .inner
        .network_states
        .open(&node, tokio::time::Instant::now());
    let feed = manager.inner.feed.subscribe(&node);
    tokio::select! {
        ended = outgoing::run(&manager.inner, &feed, (known, None, false), &out, confirmed.clone()) => panic!("{ended}"),
        ended = network_sync::run(&manager.inner, &feed, &out, map_session, true, confirmed.clone()) => panic!("{ended}"),
        orders = orders => panic!("{orders:?}"),
        // It takes its time to find out that nobody confirms.
        view = first.read() => assert!(view.is_err()),
    }
    second.close().await;
    manager.close().await;
}

/// Without a start it would be taken for a board that joins, and may bring containers.
#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_had_a_session_can_t_make_that_unknown() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = founded(&stores, dir.path()).await;
    let manager = two_managers::start(first.clone(), "n1");
    // No node reaches this leader: on a slow machine it would give up its lead during the test. One that has just done so does not do it again.
    manager.inner.gave_up.send_replace(Some(Instant::now()));
    let node = NodeId::from("worker");
    for boot in ["12345678", ""] {
        let card_history = CardHistory {
            boot: boot.to_owned(),
            ..CardHistory::default()
        };
        let learned = learn(&manager.inner, &node, &card_history, &Hello::default()).await;
        assert_eq!(learned.unwrap(), None);
        let view = first.view();
        let start = &view.node(&node).unwrap().membership.start;
        assert_eq!(start.as_deref(), Some("12345678"), "{boot}");
    }
    second.close().await;
    manager.close().await;
}

/// A stick that was pulled out meanwhile would be there for as long as the session lasts.
#[tokio::test(flavor = "multi_thread")]
async fn a_description_that_came_while_the_quorum_was_lost_is_written_down_later() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = founded(&stores, dir.path()).await;
    let manager = two_managers::start(first.clone(), "n1");
    let (node, address) = (NodeId::from("worker"), "10.0.0.7:2377".parse().unwrap());
    let named = |name: &str| NodeDescription {
        hostname: name.to_owned(),
        ..NodeDescription::default()
    };
    let earlier = named("earlier");
    let fails = async || {
        let recorded = record(&manager.inner, &node, &earlier, address).await;
        recorded.is_err()
    };
    // No node reaches this leader: it would give up its lead, and nobody stands for election here. One that has just done so does not do it again.
    manager.inner.gave_up.send_replace(Some(Instant::now()));
    let reachable = std::mem::take(&mut *stores.0.lock().unwrap());
    // It may take effect later. What comes after it is not even written.
    assert!(fails().await);
    let (sender, descriptions) = watch::channel(NodeDescription::default());
    sender.send_replace(named("newest"));
    let is_recorded = async {
        *stores.0.lock().unwrap() = reachable;
        let is_newest = |view: &View| {
            let known = view.node(&node);
            known.is_some_and(|node| node.description.hostname == "newest")
        };
        first.watch().wait_for(is_newest).await.is_ok()
    };
    tokio::select! {
        biased;
        ended = record_changes(&manager.inner, &node, address, descriptions) => panic!("{ended}"),
        is_recorded = is_recorded => assert!(is_recorded),
    }
    second.close().await;
    manager.close().await;
}
