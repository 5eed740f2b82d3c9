//! Carries out the plan of a check.

use crate::api;
use crate::check::Check;
use crate::plan::{Action, Kind};
use crate::{APP_LABEL, cluster, deployment, secrets, versions};
use client::ApiClient;
use management::AppStatus;
use model::errdefs::Error;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Deploys the source of a check, and returns the number of its version. The user has agreed to the check's questions. Returns before the
/// tasks have started.
///
/// # Errors
/// [`Error::Invalid`] unless the check is ready; [`Error::Conflict`] if the app has changed since the check; else the API's error.
pub async fn apply(api: &ApiClient, check: &Check) -> Result<u32, Error> {
    let cluster = &check.cluster;
    if !check.is_ready() {
        let first = check.problems.first().map(ToString::to_string);
        return Err(Error::Invalid(first.unwrap_or_default()));
    }
    if let Some(current) = cluster.current_version().filter(|_| !check.changes_anything()) {
        if check.choices.stops_app {
            api.call(management::api::stop_app(&check.name)).await?;
        }
        return Ok(current.number);
    }
    let deployment = deployment::of(check)?;
    api.call(management::api::deploy(&deployment)).await?;
    Box::pin(tidy(api, check)).await;
    Ok(cluster.next_version())
}

/// Removes old versions, and the objects that neither a version nor the rollback of a service needs.
async fn tidy(api: &ApiClient, check: &Check) {
    let (app, cluster) = (check.name.as_str(), &check.cluster);
    let is_updating = |status: &AppStatus| status.update.is_some();
    // An update that began earlier may go back to specs that no service shows any more.
    if cluster.status.as_ref().is_some_and(is_updating) {
        return;
    }
    let may_go_back = match crate::status(api, app).await {
        Ok(status) => status.as_ref().is_some_and(is_updating),
        Err(_) => true,
    };
    let older = versions::retained(&cluster.versions);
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
    // An update's way back needs the networks.
    let mut unused: Vec<(&str, &str)> = check
        .steps(Kind::Network, Action::Remove)
        .filter(|_| !may_go_back)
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
