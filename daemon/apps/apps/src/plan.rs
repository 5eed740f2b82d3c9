//! The steps from the cluster's objects to the wanted ones. Pure.

use crate::cluster::{self, Cluster, Ids};
use crate::diff;
use crate::kept::Kept;
use crate::translate::Wanted;
use model::{STACK_LABEL, ServiceSpec};
use std::collections::BTreeSet;

pub use management::compose::{Action, Kind, Step};

/// Gives a spec the real names of its secrets, and what the cluster has added to the current spec.
pub(crate) fn complete(spec: &mut ServiceSpec, kept: &Kept, cluster: &Cluster) {
    let current = cluster
        .service(&spec.name)
        .map(|service| &service.spec.task_template);
    spec.task_template.force_update = current.map_or(0, |current| current.force_update);
    let container = spec.task_template.container_spec.get_or_insert_default();
    for used in container.secrets.iter_mut().flatten() {
        if let Some(name) = kept.names.get(&used.secret_name) {
            used.secret_name.clone_from(name);
        }
    }
    // The cluster names the driver of a replicated volume.
    let mounted = current.and_then(|current| current.container_spec.as_ref()?.mounts.as_deref());
    for mount in container.mounts.iter_mut().flatten() {
        let same = mounted
            .unwrap_or_default()
            .iter()
            .find(|old| old.source == mount.source);
        if let Some(driver) = same.and_then(|old| old.volume_options.as_ref()?.driver_config.as_ref()) {
            mount
                .volume_options
                .get_or_insert_default()
                .driver_config
                .get_or_insert_with(|| driver.clone());
        }
    }
}

/// A spec of the cluster, with the names of its networks.
fn with_names(spec: &ServiceSpec, networks: &Ids) -> ServiceSpec {
    let mut spec = spec.clone();
    for network in spec
        .task_template
        .networks
        .iter_mut()
        .chain(&mut spec.networks)
        .flatten()
    {
        if let Some((name, _)) = networks.iter().find(|(_, id)| *id == network.target()) {
            network.target = Some(name.clone());
        }
    }
    spec
}

pub(crate) fn plan(app: &str, wanted: &Wanted, kept: &Kept, cluster: &Cluster) -> Vec<Step> {
    let step = |kind, name: &str, action| Step {
        kind,
        name: name.to_owned(),
        action,
        changes: Vec::new(),
    };
    let or_create = |exists: bool| if exists { Action::Keep } else { Action::Create };
    let (mut steps, networks) = (Vec::new(), cluster::ids(&cluster.networks));
    for new in wanted.services.iter().map(|service| &service.spec) {
        let old = cluster
            .service(&new.name)
            .map(|service| with_names(&service.spec, &networks));
        let changes = diff::changes(old.as_ref(), new);
        let action = if old.is_some() && !changes.is_empty() {
            Action::Update
        } else {
            or_create(old.is_some())
        };
        steps.push(Step {
            changes,
            ..step(Kind::Service, &new.name, action)
        });
    }
    for name in cluster.services_of(app).map(|service| &service.spec.name) {
        if wanted.services.iter().all(|service| service.spec.name != *name) {
            steps.push(step(Kind::Service, name, Action::Remove));
        }
    }
    steps.extend(
        volumes(wanted)
            .into_iter()
            .map(|name| step(Kind::Volume, name, or_create(cluster.volumes.contains(name)))),
    );
    steps.extend(
        wanted
            .networks
            .keys()
            .map(|name| step(Kind::Network, name, or_create(networks.contains_key(name)))),
    );
    let own = cluster
        .networks
        .iter()
        .filter(|network| cluster::label(network, STACK_LABEL) == Some(app));
    let unused = own
        .map(cluster::name)
        .filter(|name| !wanted.networks.contains_key(*name));
    steps.extend(unused.map(|name| step(Kind::Network, name, Action::Remove)));
    for name in wanted.configs.keys() {
        steps.push(step(
            Kind::Config,
            name,
            or_create(cluster::named(&cluster.configs, name).is_some()),
        ));
    }
    for name in kept.names.values().chain(&wanted.external_secrets) {
        steps.push(step(Kind::Secret, name, or_create(!kept.new.contains_key(name))));
    }
    steps
}

/// The volumes that the wanted services mount.
fn volumes(wanted: &Wanted) -> BTreeSet<&str> {
    wanted
        .services
        .iter()
        .flat_map(|service| service.spec.task_template.volumes())
        .collect()
}
