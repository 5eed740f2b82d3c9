//! The objects that go with an app. Networks and files that another app uses stay. Volumes have steps of their own.

use crate::review::{Origin, Way};
use crate::secrets_configs::{Edit, SecretOrConfig};
use crate::{ClusterView, Request};
use management::{APP_LABEL, OperationSpec, RemoveApp};
use model::errdefs::Error;
use model::{
    AccessRole, BackupPlace, Config, Labels, PROJECT_LABEL, STACK_LABEL, Secret, Service, ServiceId,
};
use state::View;
use std::cmp::Reverse;

fn has_label(labels: Option<&Labels>, key: &str, app: &str) -> bool {
    labels
        .and_then(|labels| labels.get(key))
        .is_some_and(|value| value == app)
}

/// True of the services of the app's stack, and the containers of its Compose project. Having the app's name is not enough.
pub fn is_member(service: &Service, app: &str) -> bool {
    if service.standalone.is_none() {
        return service.spec.stack() == Some(app);
    }
    let container = service.spec.task_template.container_spec.as_ref();
    has_label(
        container.and_then(|container| container.labels.as_ref()),
        PROJECT_LABEL,
        app,
    )
}

/// The requests that remove what is left of an app, in order.
pub(crate) fn requests(view: &View, spec: &RemoveApp) -> Vec<Request> {
    let app = spec.app.as_str();
    let (mut members, others): (Vec<&Service>, Vec<&Service>) = view
        .services()
        .map(|service| &**service)
        .partition(|service| is_member(service, app));
    // Compose creates a container after those that it depends on.
    members.sort_by_key(|service| (service.standalone.is_some(), Reverse(service.meta.created_at)));
    let mut all = Vec::new();
    for service in members {
        let id = service.id.clone();
        all.push(match service.standalone {
            Some(_) => Request::RemoveContainer { id, volumes: false },
            None => Request::RemoveService(id, Origin::admin(Way::Cluster)),
        });
    }
    for network in view.networks() {
        let labels = Some(&network.spec.labels);
        let is_own = has_label(labels, STACK_LABEL, app) || has_label(labels, PROJECT_LABEL, app);
        let mut joined = others.iter().flat_map(|service| service.spec.networks());
        if is_own && !joined.any(|config| config.target() == network.id.as_str()) {
            all.push(Request::RemoveNetwork(network.id.clone()));
        }
    }
    for secret in view.secrets() {
        // Only an administrator may remove the backup key, whatever its labels.
        let is_backup_key = BackupPlace::of_secret(&secret.spec.name).is_some();
        if !is_backup_key && is_removable::<Secret>(secret, secret.id.as_str(), spec, &others) {
            all.push(Request::Secret(secret.id.as_str().to_owned(), Edit::Remove));
        }
    }
    // Last, as clients list a removed app for as long as it has a version's config.
    for config in view.configs() {
        if is_removable::<Config>(config, config.id.as_str(), spec, &others) {
            all.push(Request::Config(
                config.id.as_str().to_owned(),
                Edit::Remove,
                AccessRole::Admin,
            ));
        }
    }
    all
}

fn is_removable<D: SecretOrConfig>(file: &D, id: &str, spec: &RemoveApp, others: &[&Service]) -> bool {
    let labels = D::fields(file.spec()).labels.as_ref();
    let is_own =
        has_label(labels, STACK_LABEL, &spec.app) || spec.forget && has_label(labels, APP_LABEL, &spec.app);
    let mut containers = others
        .iter()
        .filter_map(|service| service.spec.task_template.container_spec.as_ref());
    is_own && !containers.any(|container| D::used_by(container).any(|used| used == id))
}

/// True while a board that is up has yet to stop a removed container.
pub fn is_stopping(cluster: &ClusterView, id: &ServiceId) -> bool {
    cluster.view.tasks_of_service(id).any(|task| {
        let is_up = task
            .node_id
            .as_ref()
            .is_some_and(|node| !cluster.reports.is_down(node));
        is_up && !cluster.shared_task(task).status.state.is_final()
    })
}

/// Refuses a deployment whose objects a removal would take along.
pub(crate) fn check_not_under_way(view: &View, app: &str) -> Result<(), Error> {
    let mut open = view.operations().filter(|one| !one.status.state.has_ended());
    match open.find(|one| matches!(&one.spec, OperationSpec::RemoveApp(spec) if spec.app == app)) {
        Some(removal) => Err(Error::Conflict(format!(
            "{app} is being removed: deploy it again afterwards (bramble operation follow {})",
            removal.id
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Network, Timestamp};
    use rand::SeedableRng as _;
    use serde_json::{Value, json};
    use state::Transaction;

    fn label(key: &str) -> Labels {
        [(key.to_owned(), "shop".to_owned())].into()
    }

    fn service(name: &str, labels: Labels, template: Value) -> Service {
        let spec = json!({ "Name": name, "Labels": labels, "TaskTemplate": template });
        serde_json::from_value(json!({ "ID": name, "Spec": spec })).unwrap()
    }

    /// The app `shop`, and an unrelated service of that name which uses one of its networks and files.
    fn cluster() -> View {
        let uses = |kind: &str| {
            json!({
                "Networks": [{ "Target": format!("{kind}-net") }],
                "ContainerSpec": { "Configs": [{ "ConfigID": format!("{kind}-file") }] },
            })
        };
        let mut all = Transaction::new();
        all.create(service("shop_web", label(STACK_LABEL), uses("own")));
        all.create(service("shop", Labels::new(), uses("shared")));
        let template = json!({ "ContainerSpec": { "Labels": label(PROJECT_LABEL) } });
        let mut container = service("shop-db-1", Labels::new(), template);
        container.standalone = Some(Default::default());
        all.create(container);
        for name in ["own-net", "shared-net"] {
            let mut network = Network {
                id: name.into(),
                ..Network::default()
            };
            (network.spec.name, network.spec.labels) = (name.to_owned(), label(STACK_LABEL));
            all.create(network);
        }
        let file =
            |name: &str, key: &str| json!({ "ID": name, "Spec": { "Name": name, "Labels": label(key) } });
        for (name, key) in [
            ("own-file", STACK_LABEL),
            ("shared-file", STACK_LABEL),
            ("version", APP_LABEL),
        ] {
            all.create(serde_json::from_value::<Config>(file(name, key)).unwrap());
        }
        for (name, key) in [("password", APP_LABEL), ("bramble-backup", STACK_LABEL)] {
            all.create(serde_json::from_value::<Secret>(file(name, key)).unwrap());
        }
        View::default().apply(1, &all).unwrap()
    }

    /// The names that remain if the leader changes after each request.
    fn remaining(forget: bool) -> String {
        let (mut view, mut rng) = (cluster(), rand::rngs::StdRng::seed_from_u64(0));
        let spec = RemoveApp {
            app: "shop".to_owned(),
            forget,
            volumes: Vec::new(),
        };
        for _ in 0..requests(&view, &spec).len() {
            let request = requests(&view, &spec).remove(0);
            let decided = request.decide(&view, &plan::Reports::default(), Timestamp::UNIX_EPOCH, &mut rng);
            view = view.apply(view.index() + 1, &decided.unwrap()).unwrap();
        }
        assert!(requests(&view, &spec).is_empty());
        let mut names: Vec<&str> = view.services().map(|one| one.id.as_str()).collect();
        names.extend(view.networks().map(|one| one.id.as_str()));
        names.extend(view.configs().map(|one| one.id.as_str()));
        names.extend(view.secrets().map(|one| one.id.as_str()));
        names.sort_unstable();
        names.join(" ")
    }

    #[test]
    fn versions_secrets_and_shared_objects_stay() {
        assert_eq!(
            remaining(false),
            "bramble-backup password shared-file shared-net shop version"
        );
    }

    #[test]
    fn forgetting_removes_versions_and_secrets_too() {
        assert_eq!(remaining(true), "bramble-backup shared-file shared-net shop");
    }
}
