//! A plan whose commit no majority has answered in time: it may take effect all the same.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use super::in_process::LocalTransport;
use super::two_managers::{self, NO_ELECTION};
use crate::Manager;
use crate::reported_state::RaftReport;
use controlapi::Request;
use controlapi::services::{self, ServiceRequest};
use model::{Cluster, Node, NodeRole, Replicated, ServiceId, ServiceSpec, Standalone, Timestamp};
use state::Transaction;
use std::convert::Infallible;
use std::time::Duration;
use store::Store;
use tokio::task::yield_now;
use verdict::InTime as _;

pub const TIMEOUT: Duration = Duration::from_secs(60);

pub fn container(name: &str) -> ServiceRequest {
    let mut spec = ServiceSpec {
        name: name.to_owned(),
        ..ServiceSpec::default()
    };
    spec.mode.replicated = Some(Replicated { replicas: Some(1) });
    spec.task_template.container_spec.get_or_insert_default().image = Some("alpine".to_owned());
    ServiceRequest {
        standalone: Some(Standalone::default()),
        ..ServiceRequest::from(spec)
    }
}

/// Creates a container while nobody plans.
async fn create(store: &Store, asked: ServiceRequest) -> ServiceId {
    let made = services::create(&store.view(), asked, Timestamp::default(), &mut rand::rng());
    let (transaction, id) = made.unwrap();
    store.commit(transaction).await.unwrap();
    id
}

/// Waits until a container has a task; the number of its tasks.
pub async fn tasks(store: &Store, id: &ServiceId) -> usize {
    let mut views = store.watch();
    let made = views.wait_for(|view| view.tasks_of_service(id).next().is_some());
    let made = tokio::time::timeout(TIMEOUT, made).await;
    made.in_time().unwrap().tasks_of_service(id).count()
}

/// Signs of life of both managers' boards, without which the first one would hand over its lead.
pub async fn beat(manager: &Manager) -> Infallible {
    let raft_report = RaftReport {
        address: "10.0.0.1:2377".parse().unwrap(),
        raft_id: None,
        lost: None,
    };
    loop {
        for node in ["n1", "n2"] {
            let reported = &manager.inner.reported;
            reported.note_heartbeat(&node.into(), raft_report, None);
        }
        tokio::time::sleep(rpc::SILENCE / 4).await;
    }
}

/// The first transaction of a cluster of two managers.
pub fn founding() -> Transaction {
    let mut founding = Transaction::new();
    founding.create(Cluster::default());
    add_managers(&mut founding);
    founding
}

/// The nodes of both managers. Without them the leader would take the managers out of the quorum.
pub fn add_managers(founding: &mut Transaction) {
    for (id, number) in [("n1", 1), ("n2", 2)] {
        let mut node = Node {
            id: id.into(),
            ..Node::default()
        };
        node.membership.raft_id = Some(number);
        (node.spec.role, node.membership.role) = (NodeRole::Manager, NodeRole::Manager);
        founding.create(node);
    }
}

/// Creates a container's service through the manager.
async fn submit(manager: &Manager, name: &str) -> ServiceId {
    let asked = ServiceRequest {
        id: Some(name.into()),
        ..container(name)
    };
    let created = manager.submit(Request::CreateService(Box::new(asked))).await;
    assert_eq!(created, Ok(()));
    name.into()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_container_has_one_task_though_the_plan_with_it_went_unanswered() {
    let (dir, stores) = (tempfile::tempdir().unwrap(), LocalTransport::default());
    let [first, second] = two_managers::found(&stores, dir.path(), founding(), NO_ELECTION).await;
    let manager = two_managers::start(first.clone(), "n1");
    let planning = async {
        // After that, nothing else is left to plan.
        let earlier = submit(&manager, "earlier").await;
        tasks(&first, &earlier).await;
        let claims = &manager.inner.claims;
        let claim = claims.lock().await;
        let db = create(&first, container("db")).await;
        let reachable = std::mem::take(&mut *stores.0.lock().unwrap());
        drop(claim);
        while first.unanswered_commits().is_none() {
            yield_now().await;
        }
        // The other manager is there again when the next plan is under way.
        drop(claims.lock().await);
        while claims.try_lock().is_ok() {
            yield_now().await;
        }
        *stores.0.lock().unwrap() = reachable;
        tasks(&first, &db).await;
        // By then that plan is committed.
        let later = submit(&manager, "later").await;
        tasks(&first, &later).await;
        tasks(&first, &db).await
    };
    tokio::select! {
        never = beat(&manager) => match never {},
        tasks = planning => assert_eq!(tasks, 1),
    }
    second.close().await;
    manager.close().await;
}
