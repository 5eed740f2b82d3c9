//! The cluster as users may see it. This file removes what no role may read; `model::settings::redact` removes what only administrators may.
//!
//! The Engine API reads the store only through [`PublicView`], which never hands out the tables. Methods whose names begin with `reveal_`
//! return secrets, and are for administrators' routes. No other method does.

use crate::{ClusterView, access, certificates, conditions, image_names, key_rotation};
use management::{DeploymentReview, ImageUpdateStatus, Operation};
use model::errdefs::Error;
use model::https::HttpsStatus;
use model::{
    Cluster, Config, Grant, ImageNames, JoinTokens, KeyStatus, Network, Node, NodeId, ReplicatedVolume,
    Secret, Service, ServiceId, Task, TaskId,
};
use std::sync::Arc;

/// A snapshot of the cluster without secrets. Lists are sorted by id.
pub struct PublicView(ClusterView);

impl PublicView {
    pub(crate) fn new(cluster: ClusterView) -> Self {
        Self(cluster)
    }

    /// The cluster without its keys and join tokens; none before it is founded.
    pub fn cluster(&self) -> Option<Cluster> {
        self.0.view.cluster().map(|cluster| Cluster {
            keys: None,
            join_tokens: None,
            ..(**cluster).clone()
        })
    }

    /// All nodes, with their states and conditions.
    pub fn nodes(&self) -> Vec<Node> {
        let conditions = conditions::of_boards(&self.0);
        let mut nodes: Vec<Node> = self.0.view.nodes().map(|node| self.0.node(node)).collect();
        for node in &mut nodes {
            node.show_conditions(&conditions);
        }
        nodes
    }

    /// All services, including those of standalone containers, without their registry credentials.
    pub fn services(&self) -> Vec<Service> {
        self.0.view.services().map(|service| redacted(service)).collect()
    }

    /// The service that has exactly this id or, failing that, this name.
    pub fn service(&self, wanted: &str) -> Option<Service> {
        let view = &self.0.view;
        let found = view
            .service(&wanted.into())
            .or_else(|| view.service_named(wanted));
        found.map(|service| redacted(service))
    }

    /// All tasks, with their newest statuses.
    pub fn tasks(&self) -> Vec<Arc<Task>> {
        self.0.view.tasks().map(|task| self.0.shared_task(task)).collect()
    }

    /// The task with this id.
    pub fn task(&self, id: &TaskId) -> Option<Arc<Task>> {
        self.0.view.task(id).map(|task| self.0.shared_task(task))
    }

    /// The tasks of a service.
    pub fn tasks_of_service(&self, id: &ServiceId) -> Vec<Arc<Task>> {
        self.0
            .view
            .tasks_of_service(id)
            .map(|task| self.0.shared_task(task))
            .collect()
    }

    /// The tasks that were placed on a node.
    pub fn tasks_of_node(&self, id: &NodeId) -> Vec<Arc<Task>> {
        self.0
            .view
            .tasks_of_node(id)
            .map(|task| self.0.shared_task(task))
            .collect()
    }

    /// All networks.
    pub fn networks(&self) -> Vec<Network> {
        self.0
            .view
            .networks()
            .map(|network| (**network).clone())
            .collect()
    }

    /// All secrets, without their data.
    pub fn secrets(&self) -> Vec<Arc<Secret>> {
        let redacted = self.0.view.secrets().map(|secret| {
            let mut secret = self.0.view.with_status_labels(secret);
            secret.spec.data = None;
            Arc::new(secret)
        });
        redacted.collect()
    }

    /// All configs.
    pub fn configs(&self) -> Vec<Arc<Config>> {
        self.0.view.configs().cloned().collect()
    }

    /// All replicated volumes, without the secrets that authenticate their copies.
    pub fn volumes(&self) -> Vec<ReplicatedVolume> {
        let redacted = self.0.view.volumes().map(|volume| ReplicatedVolume {
            secret: Default::default(),
            ..(**volume).clone()
        });
        redacted.collect()
    }

    /// All shares, without their passwords.
    pub fn shares(&self) -> Vec<management::ShareStatus> {
        let all = self.0.view.shares();
        all.map(|share| self.share_status(&share.name, &share.source))
            .collect()
    }

    /// The same for a share, if it had this source.
    pub fn share_status(&self, name: &str, source: &model::ShareSource) -> management::ShareStatus {
        crate::shares::status(&self.0, name, source)
    }

    /// A share's source, with its password.
    pub fn reveal_share(&self, name: &str) -> Option<model::ShareSource> {
        self.0.view.share(name).map(|share| share.source.clone())
    }

    /// True if all managers can store shares.
    pub fn stores_shares(&self) -> bool {
        crate::single_node::is_swarm(&self.0.view)
            && self.0.view.manager_before(state::Format::Facts).is_none()
    }

    /// All operations with their progress, oldest first.
    pub fn operations(&self) -> Vec<Operation> {
        let mut all = self.0.operations();
        all.iter_mut().for_each(Operation::redact);
        all
    }

    /// The apps whose names are wanted, by name.
    pub fn apps(&self, is_wanted: &dyn Fn(&str) -> bool) -> Vec<management::AppStatus> {
        self.0.apps(is_wanted)
    }

    /// The refusal, if a role may neither start nor stop this app.
    pub fn wish_refusal(&self, app: &str, role: model::AccessRole) -> Option<String> {
        plan::review::wish_refusal(&self.0.view, app, role)
    }

    /// True if a service's app is stopped.
    pub fn is_app_stopped(&self, service: &Service) -> bool {
        self.0
            .view
            .app(service.app())
            .is_some_and(|app| app.spec.is_stopped)
    }

    /// True if a deployment has stored a version of the service's app.
    pub fn is_app_deployed(&self, service: &Service) -> bool {
        let app = self.0.view.app(service.app());
        app.is_some_and(|app| app.deployed.is_some())
    }

    /// The resources that boards and apps use.
    pub fn usage(&self) -> management::ClusterUsage {
        self.0.usage()
    }

    /// The crowded boards, and the proposed moves.
    pub fn balance(&self) -> management::BalanceProposal {
        self.0.balance()
    }

    /// The boards' settings, without passphrases.
    pub fn board_settings(&self) -> model::board_settings::SettingsListing {
        crate::board_settings::listing(&self.0)
    }

    /// The plan for a board's retirement or replacement; none if there is no such node.
    pub fn departure(
        &self,
        node: &model::NodeId,
        choices: management::Departure,
    ) -> Option<management::DeparturePlan> {
        self.0.departure(node, choices)
    }

    /// The services that follow their tags, by name.
    pub fn image_updates(&self) -> Vec<ImageUpdateStatus> {
        self.0.image_updates()
    }

    /// The same for any one service.
    pub fn image_update(&self, service: &Service) -> ImageUpdateStatus {
        self.0.image_update(service)
    }

    /// Decides on a request without committing it.
    ///
    /// # Errors
    /// The reason why the leader would refuse it.
    pub fn check(&self, request: crate::Request, rng: &mut impl rand::Rng) -> Result<(), Error> {
        request
            .decide(&self.0.view, &self.0.reports, self.0.now, rng)
            .map(drop)
    }

    /// The consequences of a request for apps, or the reason why the leader would refuse it. Commits nothing.
    pub fn review(&self, request: crate::Request, rng: &mut impl rand::Rng) -> DeploymentReview {
        let (view, reports, now) = (&self.0.view, &self.0.reports, self.0.now);
        let is_deployment = matches!(request, crate::Request::Deploy(_));
        match request.review(view, reports, now, rng) {
            Ok(reviewed) if is_deployment => {
                let fit = reviewed.fit(view, reports, now, rng);
                DeploymentReview {
                    fit,
                    ..DeploymentReview::from(reviewed)
                }
            }
            Ok(reviewed) => reviewed.into(),
            Err(refusal) => refusal.into(),
        }
    }

    /// The same consequences as warnings, for Docker's clients. A request that would be refused has none.
    pub fn warnings(&self, request: crate::Request, rng: &mut impl rand::Rng) -> Vec<String> {
        let all = self.review(request, rng).consequences.into_iter().flatten();
        all.map(|one| one.text.replace(char::is_control, " ")).collect()
    }

    /// The image names that users gave.
    pub fn image_names(&self) -> ImageNames {
        image_names::stored(&self.0.view)
    }

    /// The client certificates that have not expired.
    pub fn grants(&self) -> Vec<Grant> {
        access::grants(&self.0.view, self.0.now)
    }

    /// The routes with their certificates, without keys and without the DNS provider's secret.
    pub fn https(&self) -> HttpsStatus {
        certificates::status(&self.0.view, self.0.now)
    }

    /// The devices, with the contacts that the holder of the floating address reports.
    pub fn remote(&self, contacts: &model::remote::Contacts) -> model::remote::RemoteStatus {
        crate::remote::status(&self.0.view, contacts, self.0.now)
    }

    /// The alerts and their targets, without URLs and logins.
    pub fn alerts(&self) -> model::alert::AlertStatus {
        crate::alerts::status(&self.0.view)
    }

    /// The UPS that the boards watch, without its reading.
    pub fn ups(&self) -> model::ups::UpsStatus {
        crate::ups::status(&self.0)
    }

    /// The join tokens.
    pub fn reveal_join_tokens(&self) -> Option<JoinTokens> {
        self.0.view.cluster_keys().map(|keys| keys.tokens.clone())
    }

    /// The key that unlocks managers; none while autolock is off.
    pub fn reveal_unlock_key(&self) -> Option<String> {
        Some(self.0.view.cluster_keys()?.unlock_key.as_ref()?.reveal().clone())
    }

    /// The join key, the unlock key, and the nodes that lack the current keys.
    ///
    /// # Errors
    /// If the cluster is not founded yet.
    pub fn reveal_key_status(&self) -> Result<KeyStatus, Error> {
        key_rotation::status(&self.0.view, |node| self.0.node(node))
    }

    /// The cluster's login to a registry, as a value of `X-Registry-Auth`.
    pub fn reveal_registry_login(&self, registry: &str) -> Option<model::Hidden<String>> {
        self.0.view.registry_login(registry)
    }

    /// The actions that can be undone.
    pub fn undoable(&self) -> Vec<management::Undoable> {
        // The page polls this list, which is mostly empty.
        if crate::restores::set_aside(&self.0).is_empty() {
            return Vec::new();
        }
        crate::restores::undo::list(&self.reveal_restore_input())
    }

    /// The input of the chooser of backups.
    pub fn reveal_restore_input(&self) -> crate::restores::RestoreInput {
        crate::restores::input(&self.0)
    }

    /// The secret that holds the backup repository's key, with its data.
    pub fn reveal_backup_secret(&self, place: model::BackupPlace) -> Option<Secret> {
        let view = &self.0.view;
        Some(view.with_status_labels(view.backup_place(place)?))
    }
}

fn redacted(service: &Service) -> Service {
    Service {
        registry_auth: None,
        previous_registry_auth: None,
        spec_since: None,
        ..service.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ClusterKeys, Hidden};
    use state::Transaction;

    /// The tests of the Engine API check every route as well.
    #[test]
    fn lists_contain_no_secrets() {
        let hidden = || Hidden::new("pa55".to_owned());
        let keys = ClusterKeys {
            ca_key: hidden(),
            ..ClusterKeys::default()
        };
        let mut secret = Secret::default();
        secret.spec.data = Some(hidden());
        let mut objects = Transaction::new();
        objects.create(secret);
        objects.create(Cluster {
            keys: Some(keys),
            ..Cluster::default()
        });
        objects.create(ReplicatedVolume {
            secret: hidden(),
            ..ReplicatedVolume::default()
        });
        objects.create(Service {
            registry_auth: Some(hidden()),
            previous_registry_auth: Some(hidden()),
            ..Service::default()
        });
        let mut cluster = ClusterView::default();
        cluster.view = cluster.view.apply(1, &objects).unwrap();
        assert_eq!(
            serde_json::to_string(&cluster.view)
                .unwrap()
                .matches("pa55")
                .count(),
            5
        );
        let view = cluster.public();
        let shown = serde_json::json!([view.cluster(), view.secrets(), view.volumes(), view.services()]);
        assert!(!shown.to_string().contains("pa55"), "{shown}");
    }
}
