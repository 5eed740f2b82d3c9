//! Carries out the plan of a check.

use crate::api::{self, Api};
use crate::check::Check;
use crate::cluster::{self, Ids};
use crate::plan::{Action, Kind};
use crate::versions::{self, MAX_VERSIONS};
use crate::{APP_LABEL, secrets};
use http::Method;
use model::errdefs::{Error, Reason};
use model::{Service, ServiceSpec};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// Deploys the source of a check, and returns the number of its version. Returns before the tasks have started.
///
/// # Errors
/// [`Error::Invalid`] unless the check is ready; else the API's error. Deploying again does the rest.
pub async fn apply(api: &dyn Api, check: &Check) -> Result<u32, Error> {
    let (app, cluster) = (&check.name, &check.cluster);
    if !check.is_ready() {
        let first = check.problems.first().map(ToString::to_string);
        return Err(Error::Invalid(first.unwrap_or_default()));
    }
    if let Some(newest) = cluster.versions.first().filter(|_| !check.changes_anything()) {
        return Ok(newest.number);
    }
    let number = cluster.next_version();
    let mut secrets = cluster::ids(&cluster.secrets);
    let overtaken = |error: Error| match error.is(Reason::AlreadyExists) {
        true => Error::Conflict(format!(
            "{app} was deployed by someone else meanwhile. Look at its newest version, and try again."
        )),
        false => error,
    };
    for (name, data) in &check.kept.new {
        let spec = json!({ "Name": name, "Data": data.reveal(), "Labels": { APP_LABEL: app } });
        secrets.insert(
            name.clone(),
            api::create(api, "secrets", spec).await.map_err(overtaken)?,
        );
    }
    // Before the services: a database that starts with a generated password needs the version that has it.
    let version = versions::spec(app, number, &check.kept.source)?;
    api::create(api, "configs", version).await.map_err(overtaken)?;
    Box::pin(deploy(api, check, &secrets)).await.map_err(|error| {
        let text = format!("Version {number} of {app} is stored, but only partly deployed: {error}");
        match error.status() {
            400 => Error::Invalid(text),
            403 => Error::Forbidden(text),
            _ => Error::Conflict(text),
        }
    })?;
    Box::pin(tidy(api, check)).await;
    Ok(number)
}

fn steps(check: &Check, kind: Kind, action: Action) -> impl Iterator<Item = &String> {
    let chosen = check
        .plan
        .iter()
        .filter(move |step| step.kind == kind && step.action == action);
    chosen.map(|step| &step.name)
}

async fn deploy(api: &dyn Api, check: &Check, secrets: &Ids) -> Result<(), Error> {
    let (wanted, cluster) = (&check.wanted, &check.cluster);
    for name in steps(check, Kind::Network, Action::Create) {
        api::create(
            api,
            "networks",
            wanted.networks.get(name).cloned().flatten().unwrap_or_default(),
        )
        .await?;
    }
    let mut configs = cluster::ids(&cluster.configs);
    for name in steps(check, Kind::Config, Action::Create) {
        let spec = wanted.configs.get(name).cloned().flatten().unwrap_or_default();
        configs.insert(name.clone(), api::create(api, "configs", spec).await?);
    }
    for name in steps(check, Kind::Service, Action::Remove) {
        api::delete(api, "services", name).await?;
    }
    let changed =
        steps(check, Kind::Service, Action::Update).chain(steps(check, Kind::Service, Action::Create));
    let find = |name: &String| wanted.services.iter().find(|service| service.spec.name == *name);
    let mut specs: Vec<ServiceSpec> = changed
        .filter_map(find)
        .map(|service| with_ids(&service.spec, secrets, &configs))
        .collect();
    // A service that waits for a job would take its earlier run for the new one.
    specs.sort_by_key(|spec| !spec.is_job());
    // A port or a route may be free only after another service has given it up.
    let mut refused = Vec::new();
    for spec in &specs {
        match put(api, cluster.service(&spec.name), spec).await {
            Err(error) if error.status() == 400 => refused.push(spec),
            done => done?,
        }
    }
    for spec in refused {
        put(api, cluster.service(&spec.name), spec).await?;
    }
    Ok(())
}

fn with_ids(spec: &ServiceSpec, secrets: &Ids, configs: &Ids) -> ServiceSpec {
    let mut spec = spec.clone();
    let container = spec.task_template.container_spec.get_or_insert_default();
    for used in container.secrets.iter_mut().flatten() {
        used.secret_id = secrets.get(&used.secret_name).cloned().unwrap_or_default().into();
    }
    for used in container.configs.iter_mut().flatten() {
        used.config_id = configs.get(&used.config_name).cloned().unwrap_or_default().into();
    }
    spec
}

/// Updates or creates a service. One of another mode is replaced, since a service keeps its mode.
async fn put(api: &dyn Api, current: Option<&Service>, spec: &ServiceSpec) -> Result<(), Error> {
    let body = serde_json::to_value(spec).map_err(Error::internal)?;
    let mode = |spec: &ServiceSpec| (spec.is_job(), spec.is_global());
    if let Some(current) = current {
        if mode(&current.spec) == mode(spec) {
            let path = format!(
                "/services/{}/update?version={}",
                current.id, current.meta.version.index
            );
            return api.call(Method::POST, &path, Some(body)).await.map(drop);
        }
        api::delete(api, "services", current.id.as_str()).await?;
    }
    api::create(api, "services", body).await.map(drop)
}

/// Removes old versions, and the objects that neither a version nor the rollback of a service needs.
async fn tidy(api: &dyn Api, check: &Check) {
    let (app, cluster) = (check.name.as_str(), &check.cluster);
    let older: Vec<&versions::Version> = cluster.versions.iter().take(MAX_VERSIONS - 1).collect();
    let mut needed: BTreeSet<&str> = check.wanted.configs.keys().map(String::as_str).collect();
    needed.extend(
        older
            .iter()
            .map(|version| &version.source)
            .chain([&check.kept.source])
            .flat_map(secrets::kept),
    );
    let specs = cluster
        .services_of(app)
        .flat_map(|service| service.previous_spec.iter().chain([&service.spec]));
    for container in specs.filter_map(|spec| spec.task_template.container_spec.as_ref()) {
        needed.extend(
            container
                .configs
                .iter()
                .flatten()
                .map(|used| used.config_name.as_str()),
        );
        needed.extend(
            container
                .secrets
                .iter()
                .flatten()
                .map(|used| used.secret_name.as_str()),
        );
    }
    let is_unused = |object: &&Json| {
        let is_recent = older
            .iter()
            .any(|version| Some(version.number) == versions::number(object));
        cluster::label(object, APP_LABEL) == Some(app)
            && !is_recent
            && !needed.contains(cluster::name(object))
    };
    let mut unused: Vec<(&str, &str)> = steps(check, Kind::Network, Action::Remove)
        .map(|name| ("networks", name.as_str()))
        .collect();
    unused.extend(
        cluster
            .configs
            .iter()
            .filter(is_unused)
            .map(|config| ("configs", cluster::id(config))),
    );
    unused.extend(
        cluster
            .secrets
            .iter()
            .filter(is_unused)
            .map(|secret| ("secrets", cluster::id(secret))),
    );
    for (collection, id) in unused {
        // An object that is still in use is removed by a later deployment.
        let _ = api::delete(api, collection, id).await;
    }
}
