//! The plan of a check as one request to the leader. Pure.

use crate::APP_LABEL;
use crate::check::Check;
use crate::git::commit_of;
use crate::images::Pinned;
use crate::plan::{Action, Kind};
use crate::versions::{self, Record};
use management::{Consequence, DeployedService, Deployment, ServiceRevision};
use model::errdefs::Error;
use model::{Service, ServiceSpec};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

fn typed<T: DeserializeOwned>(spec: Json) -> Result<T, Error> {
    serde_json::from_value(spec).map_err(Error::internal)
}

pub(crate) fn revision(service: &Service) -> ServiceRevision {
    ServiceRevision {
        id: service.id.clone(),
        version: service.meta.version,
    }
}

pub(crate) fn of(check: &Check) -> Result<Deployment, Error> {
    let (app, wanted, cluster) = (&check.name, &check.wanted, &check.cluster);
    let secrets = check.kept.new.iter();
    let secrets = secrets.map(|(name, data)| {
        typed(json!({ "Name": name, "Data": data.reveal(), "Labels": { APP_LABEL: app } }))
    });
    let configs = check
        .steps(Kind::Config, Action::Create)
        .filter_map(|name| wanted.configs.get(name)?.clone());
    let networks = check
        .steps(Kind::Network, Action::Create)
        .filter_map(|name| wanted.networks.get(name)?.clone());
    let removed = check
        .steps(Kind::Service, Action::Remove)
        .filter_map(|name| cluster.service(name));
    let mut deployment = Deployment {
        version: typed(versions::spec(
            app,
            cluster.next_version(),
            &check.kept.source,
            record(check),
        )?)?,
        secrets: secrets.collect::<Result<_, _>>()?,
        configs: configs.map(typed).collect::<Result<_, _>>()?,
        networks: networks.collect(),
        removed: removed.map(revision).collect(),
        services: Vec::new(),
        based_on: check.choices.base(),
        agreed: Some(
            check
                .consequences
                .iter()
                .flatten()
                .map(Consequence::key)
                .collect(),
        ),
        skips_backup: check.choices.skips_backup,
        stops_app: check.choices.stops_app,
        is_new_commit: is_new_commit(check),
    };
    let mode = |spec: &ServiceSpec| (spec.is_job(), spec.is_global());
    for spec in wanted.services.iter().map(|service| &service.spec) {
        if check
            .steps(Kind::Service, Action::Keep)
            .any(|name| *name == spec.name)
        {
            continue;
        }
        let mut current = cluster.service(&spec.name);
        // A service keeps its mode, so one of another mode is replaced.
        deployment.removed.extend(
            current
                .take_if(|current| mode(&current.spec) != mode(spec))
                .map(revision),
        );
        deployment.services.push(DeployedService {
            replaces: current.map(revision),
            spec: spec.clone(),
        });
    }
    Ok(deployment)
}

fn is_new_commit(check: &Check) -> bool {
    let (commit, current) = (commit_of(&check.kept.source), check.cluster.current_version());
    commit.is_some()
        && check.choices.goes_back_to.is_none()
        && current.is_some_and(|current| commit_of(&current.source) != commit)
}

fn record(check: &Check) -> Record {
    let wanted = || check.wanted.services.iter().map(|service| &service.spec);
    let current = check
        .cluster
        .services_of(&check.name)
        .map(|service| &service.spec);
    let replaced = current.filter(|old| !wanted().any(|new| new.image() == old.image()));
    let data = wanted().map(|spec| (spec.name.clone(), spec::data_places(spec)));
    Record {
        replaced_images: replaced.map(|old| (old.name.clone(), Pinned::of(old))).collect(),
        data: data.filter(|(_, places)| !places.is_empty()).collect(),
        project: check.kept.project.clone(),
    }
}
