//! Malformed and very large requests to a leader: whatever comes of them, a small service starts afterwards.

#![allow(
    clippy::unwrap_used,
    reason = "clippy takes helpers outside test functions for no tests"
)]

use super::in_process::{LocalTransport, PlainSeal};
use super::malformed;
use crate::Manager;
use crate::reported_state::RaftReport;
use controlapi::Request;
use controlapi::review::{Origin, Way};
use controlapi::services::{ServiceRequest, SpecSource};
use model::{
    Cluster, NetworkId, NetworkSpec, Node, NodeId, Replicated, Service, ServiceId, ServiceSpec, Standalone,
    TaskState,
};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};
use state::Transaction;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use store::{Member, Options, Store};
use tokio::sync::watch;

const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
enum Ask {
    /// A service (or a standalone container) with a body of so many kB more than a user would write, in one place or another.
    Make(Value, usize, usize, bool),
    Change(usize, Value, usize, usize),
    Scale(usize, u64),
    Network(usize),
    Remove(usize),
    /// The board tells what is wrong with its tasks at great length.
    Fail(usize),
}

fn asks() -> impl Strategy<Value = Vec<Ask>> {
    let kilobytes = || prop_oneof![0..3usize, 100..300usize, 700..1_600usize];
    let one = prop_oneof![
        4 => (malformed::malformed("ServiceSpec"), kilobytes(), 0..5usize, any::<bool>())
            .prop_map(|(body, size, place, standalone)| Ask::Make(body, size, place, standalone)),
        2 => (0..6usize, malformed::malformed("ServiceSpec"), kilobytes(), 0..5usize)
            .prop_map(|(at, body, size, place)| Ask::Change(at, body, size, place)),
        2 => (0..6usize, 0..40u64).prop_map(|(at, replicas)| Ask::Scale(at, replicas)),
        1 => kilobytes().prop_map(Ask::Network),
        1 => (0..6usize).prop_map(Ask::Remove),
        1 => kilobytes().prop_map(Ask::Fail),
    ];
    prop::collection::vec(one, 1..12)
}

/// A spec that is larger than it looks, if it is one at all.
fn spec(mut body: Value, kilobytes: usize, place: usize) -> Option<ServiceSpec> {
    let text = "x".repeat(kilobytes * 1_000);
    let (path, key, value) = [
        ("/TaskTemplate/ContainerSpec", "Env", json!([format!("A={text}")])),
        ("/TaskTemplate/ContainerSpec", "Labels", json!({ "a": text })),
        ("/TaskTemplate/ContainerSpec", "Hostname", json!(text)),
        ("", "Labels", json!({ "a": text })),
        ("/TaskTemplate/ContainerSpec", "Args", json!([text])),
    ][place]
        .clone();
    if let Some(object) = body.pointer_mut(path).and_then(Value::as_object_mut) {
        object.insert(key.to_owned(), value);
    }
    serde_json::from_value(body).ok()
}

struct TestManager {
    manager: Manager,
    node: NodeId,
}

impl TestManager {
    async fn found(dir: &Path) -> Self {
        let node = NodeId::from("n1");
        let me = Member {
            id: 1,
            node: node.clone(),
            address: "10.0.0.1:2377".to_owned(),
        };
        let nobody_else = Arc::new(LocalTransport::default());
        let options = Options::new(dir.to_owned(), Arc::new(PlainSeal), me, nobody_else);
        let store = Store::open(options).await.unwrap();
        let mut first = Transaction::new();
        let mut board = Node {
            id: node.clone(),
            ..Node::default()
        };
        board.description.hostname = "board-1".into();
        board.membership.raft_id = Some(1);
        board.spec.role = model::NodeRole::Manager;
        board.membership.role = model::NodeRole::Manager;
        first
            .create(Cluster {
                default_addr_pool: Some(vec!["10.0.0.0/8".into()]),
                subnet_size: 24,
                ..Cluster::default()
            })
            .create(board);
        store.initialize(first).await.unwrap();
        let address = watch::channel("10.0.0.1:2377".parse().unwrap()).1;
        let manager = Manager::start(store, node.clone(), address, pki::Clock::system());
        Self { manager, node }
    }

    fn beat(&self) {
        let raft_report = RaftReport {
            address: "10.0.0.1:2377".parse().unwrap(),
            raft_id: Some(1),
            lost: None,
        };
        self.manager
            .inner
            .reported
            .note_heartbeat(&self.node, raft_report, None);
    }

    fn nth(&self, at: usize) -> Option<Service> {
        let view = self.manager.store().view();
        view.services().nth(at).map(|service| (**service).clone())
    }

    async fn update(&self, old: Service, spec: ServiceSpec) {
        let request =
            Request::UpdateService(old.id, old.meta.version, Box::new(spec.into()), SpecSource::Given);
        let _ = self.manager.submit(request).await;
    }

    /// The outcome is not of interest: it may well be refused.
    async fn ask(&self, ask: Ask) {
        self.beat();
        match ask {
            Ask::Make(body, size, place, standalone) => {
                if let Some(spec) = spec(body, size, place) {
                    let asked = ServiceRequest {
                        standalone: standalone.then(Standalone::default),
                        origin: Origin::admin(Way::Docker),
                        ..ServiceRequest::from(spec)
                    };
                    let _ = self.manager.submit(Request::CreateService(Box::new(asked))).await;
                }
            }
            Ask::Change(at, body, size, place) => {
                if let Some((old, mut spec)) = self.nth(at).zip(spec(body, size, place)) {
                    spec.name.clone_from(&old.spec.name);
                    spec.mode = old.spec.mode.clone();
                    self.update(old, spec).await;
                }
            }
            Ask::Scale(at, replicas) => {
                if let Some(old) = self.nth(at).filter(|old| old.spec.mode.replicated.is_some()) {
                    let mut spec = old.spec.clone();
                    spec.mode.replicated = Some(Replicated {
                        replicas: Some(replicas),
                    });
                    self.update(old, spec).await;
                }
            }
            Ask::Network(size) => {
                let mut spec = NetworkSpec {
                    name: format!("net{size}"),
                    ..NetworkSpec::default()
                };
                spec.labels.insert("a".to_owned(), "x".repeat(size * 1_000));
                let id = NetworkId::generate(&mut rand::rng());
                let request = Request::CreateNetwork(id, Box::new(spec));
                let _ = self.manager.submit(request).await;
            }
            Ask::Remove(at) => {
                if let Some(old) = self.nth(at) {
                    let _ = self
                        .manager
                        .submit(Request::RemoveService(old.id, Origin::admin(Way::Docker)))
                        .await;
                }
            }
            Ask::Fail(size) => self.fail(size),
        }
    }

    fn fail(&self, size: usize) {
        let view = self.manager.store().view();
        let failed = view.tasks_of_node(&self.node).map(|task| {
            let mut status = task.status.clone();
            status.state = TaskState::Failed;
            status.err = Some("x".repeat(size * 1_000));
            (task.id.clone(), status)
        });
        let failed = failed.collect();
        self.manager
            .inner
            .reported
            .take_statuses(&view, &self.node, failed);
    }

    /// Makes a small service; its task comes to the board.
    async fn a_small_service_starts(&self) {
        let mut spec = ServiceSpec {
            name: "small".to_owned(),
            ..ServiceSpec::default()
        };
        spec.mode.replicated = Some(Replicated { replicas: Some(1) });
        spec.task_template.container_spec.get_or_insert_default().image = Some("nginx".to_owned());
        let id = ServiceId::from("small");
        let asked = ServiceRequest {
            id: Some(id.clone()),
            ..spec.into()
        };
        self.manager
            .submit(Request::CreateService(Box::new(asked)))
            .await
            .unwrap();
        let mut views = self.manager.store().watch();
        let starts = views.wait_for(|view| {
            self.beat();
            let mut tasks = view.tasks_of_service(&id);
            tasks.any(|task| task.status.state == TaskState::Assigned)
        });
        let started = tokio::time::timeout(TIMEOUT, starts).await;
        assert!(started.is_ok(), "it waits in vain");
    }
}

#[test]
fn a_small_service_starts_whatever_was_asked_before() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut runner = TestRunner::new(Config::with_cases(12));
    let ran = runner.run(&asks(), |asks| {
        let dir = tempfile::tempdir().unwrap();
        runtime.block_on(async {
            let test = TestManager::found(dir.path()).await;
            for ask in asks {
                Box::pin(test.ask(ask)).await;
            }
            test.a_small_service_starts().await;
            test.manager.close().await;
        });
        Ok(())
    });
    ran.unwrap();
}
