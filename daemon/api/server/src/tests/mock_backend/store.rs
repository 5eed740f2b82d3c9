//! The mock cluster's store: the real `controlapi` on a view in memory.

use crate::Error;
use controlapi::founding::{Founding, found};
use controlapi::{ClusterView, PublicView, Request};
use model::*;
use state::{Change, Object, Transaction, View};
use std::sync::{LazyLock, Mutex};

/// The value of every stored secret, apart from the generated keys and tokens. It is valid base 64.
pub(crate) const SECRET: &str = "T0pSECRET000";

/// A manager `board-1`, a service `web` at version 7 with one task, a network, two secrets and a config.
pub(crate) struct Store(Mutex<ClusterView>);

impl Default for Store {
    fn default() -> Self {
        // Generating the cluster's keys for each of thousands of mocks would be slow.
        static VIEW: LazyLock<View> = LazyLock::new(first_view);
        Self(Mutex::new(ClusterView {
            view: VIEW.clone(),
            ..ClusterView::default()
        }))
    }
}

impl Store {
    pub fn view(&self) -> PublicView {
        self.0.lock().unwrap().clone().public()
    }

    pub fn submit(&self, request: &Request) -> Result<(), Error> {
        let cluster = self.0.lock().unwrap().clone();
        let decided = request
            .clone()
            .decide(&cluster.view, &cluster.reports, cluster.now, &mut rand::rng());
        self.commit(&decided?);
        Ok(())
    }

    pub fn create(&self, object: impl Into<Object>) {
        self.commit(Transaction::new().create(object));
    }

    fn commit(&self, transaction: &Transaction) {
        let view = &mut self.0.lock().unwrap().view;
        *view = view.apply(view.index() + 1, transaction).unwrap();
    }
}

fn first_view() -> View {
    let hidden = || Hidden::new(SECRET.to_owned());
    let founding = Founding::new(String::new(), "192.0.2.1:2377".parse().unwrap());
    let founded = found(founding, Timestamp::UNIX_EPOCH, &mut rand::rng()).unwrap();
    let mut first = Transaction::new();
    for change in founded.first.changes {
        if let Change::Create(Object::Cluster(mut cluster)) = change {
            let keys = cluster.keys.as_mut().unwrap();
            (keys.join_key, keys.unlock_key) = (Some(hidden()), Some(hidden()));
            first.create(*cluster);
        }
    }
    for (id, name) in [("b1234", "bramble-backup"), ("x1234", "s")] {
        let mut secret = Secret {
            id: id.into(),
            ..Secret::default()
        };
        (secret.spec.name, secret.spec.data) = (name.to_owned(), Some(hidden()));
        let repository = (
            "bramble.backup.repository".to_owned(),
            "rest:http://ann:pa55@nas/".to_owned(),
        );
        secret.spec.labels = (name == "bramble-backup").then(|| [repository].into());
        first.create(secret);
    }
    let mut alerting = alert::Alerting {
        id: alert::Alerting::ID.to_owned(),
        ..alert::Alerting::default()
    };
    let target = alert::AlertTarget {
        url: Hidden::new(format!("https://hook.test/{SECRET}")),
        secret: Some(hidden()),
        ..alert::AlertTarget::default()
    };
    alerting.spec.targets.insert("hook".to_owned(), target);
    first.create(alerting);
    let mut config = Config {
        id: "y1234".into(),
        ..Config::default()
    };
    config.spec.name = "c".to_owned();
    first
        .create(config)
        .create(node())
        .create(overlay())
        .create(one_task());
    let view = View::default().apply(1, &first).unwrap();
    view.apply(7, Transaction::new().create(service())).unwrap()
}

fn service() -> Service {
    let mut service = Service {
        id: "s1234".into(),
        ..Service::default()
    };
    service.spec.name = "web".into();
    service
        .spec
        .task_template
        .container_spec
        .get_or_insert_default()
        .image = Some("nginx".into());
    service.registry_auth = Some(Hidden::new(SECRET.to_owned()));
    service.previous_registry_auth = service.registry_auth.clone();
    service.spec.mode.replicated = Some(Replicated { replicas: Some(2) });
    // An administrator deployed the previous spec.
    let mut previous = service.spec.clone();
    previous
        .labels
        .insert("bramble.privileged".to_owned(), "true".to_owned());
    service.previous_spec = Some(previous);
    service
}

pub(super) fn node() -> Node {
    let mut node = Node {
        id: "n1234".into(),
        ..Node::default()
    };
    node.description.hostname = "board-1".into();
    node.description.protocol = Some(Protocol::CURRENT);
    node.membership.role = NodeRole::Manager;
    node
}

pub(super) fn overlay() -> Network {
    let config = IpamConfig {
        subnet: Some("10.0.1.0/24".into()),
        gateway: Some("10.0.1.1".into()),
        ..IpamConfig::default()
    };
    let mut network = Network {
        id: "o1234".into(),
        ipam_options: Some(IpamOptions {
            configs: Some(vec![config]),
            ..IpamOptions::default()
        }),
        ..Network::default()
    };
    network.spec.name = "onet".into();
    network
}

pub(super) fn one_task() -> Task {
    let mut task = Task {
        id: "t1234".into(),
        service_id: "s1234".into(),
        slot: Some(1),
        ..Task::default()
    };
    task.node_id = Some("n1234".into());
    task.desired_state = TaskState::Running;
    task.status.state = TaskState::Running;
    task
}
