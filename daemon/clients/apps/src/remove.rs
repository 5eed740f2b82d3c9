//! Removes an app. Its volumes always stay.

use crate::APP_LABEL;
use crate::api::{self, items};
use crate::cluster;
use client::ApiClient;
use model::errdefs::Error;
use model::{PROJECT_LABEL, STACK_LABEL, Service};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::time::Duration;

/// A network is in use until the containers in it have stopped.
const NETWORK_PAUSES: [Duration; 3] = [
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];

/// Removes the services, containers, networks and mounted files of an app, a stack or a project of `docker compose`. Returns the volumes
/// that stay. If the app has data anywhere, the versions and secrets stay too: a database needs its old password.
///
/// # Errors
/// [`Error::NotFound`], or the API's error.
pub async fn remove(api: &ApiClient, name: &str) -> Result<Vec<String>, Error> {
    let query = api::filter("label", &format!("{STACK_LABEL}={name}"));
    let services: Vec<Service> = api.get(&format!("/services?{query}")).await?;
    let containers = cluster::containers(api, Some(name)).await?;
    if services.is_empty()
        && containers.is_empty()
        && api::labelled(api, "configs", APP_LABEL, name).await?.is_empty()
    {
        return Err(Error::not_found(format!("app {name}")));
    }
    let is_own = |object: &&Json| {
        [STACK_LABEL, PROJECT_LABEL]
            .iter()
            .any(|label| cluster::label(object, label) == Some(name))
    };
    let all: Json = api.get("/volumes").await?;
    let mut volumes: BTreeSet<String> = items(&all["Volumes"])
        .iter()
        .filter(is_own)
        .map(|volume| cluster::volume_name(volume).to_owned())
        .collect();
    for service in &services {
        // The list lacks the volumes of a board that is down.
        let container = service.spec.task_template.container_spec.iter();
        for mount in container.flat_map(|container| container.mounts.iter().flatten()) {
            let labels = mount
                .volume_options
                .as_ref()
                .and_then(|options| options.labels.as_ref());
            let stack = labels.and_then(|labels| labels.get(STACK_LABEL));
            volumes.extend(
                mount
                    .source
                    .clone()
                    .filter(|_| stack.is_some_and(|stack| stack == name)),
            );
        }
        api::delete(api, "services", service.id.as_str()).await?;
    }
    for container in &containers {
        api.ask(
            http::Method::POST,
            &format!("/containers/{}/stop", cluster::id(container)),
            None,
        )
        .await
        .ok();
        api::delete(api, "containers", &format!("{}?force=1", cluster::id(container))).await?;
    }
    for collection in ["configs", "secrets"] {
        remove_labelled(api, collection, STACK_LABEL, name).await?;
    }
    let networks: Vec<Json> = api.get("/networks").await?;
    let networks: Vec<&str> = networks.iter().filter(is_own).map(cluster::id).collect();
    for id in networks {
        // A network that another app has joined stays.
        for pause in NETWORK_PAUSES {
            if api::delete(api, "networks", id).await.is_ok() {
                break;
            }
            tokio::time::sleep(pause).await;
        }
    }
    // Without services, the app was removed before, and the board with its volumes may be down.
    let has_data = |service: &Service| !spec::data_places(&service.spec).is_empty();
    if volumes.is_empty() && !services.is_empty() && !services.iter().any(has_data) {
        forget(api, name).await?;
    }
    Ok(volumes.into_iter().collect())
}

/// Removes the versions and secrets of an app that was removed.
///
/// # Errors
/// [`Error::Conflict`] if the app has services, or the API's error.
pub async fn forget(api: &ApiClient, name: &str) -> Result<(), Error> {
    if !api::labelled(api, "services", STACK_LABEL, name)
        .await?
        .is_empty()
    {
        return Err(Error::Conflict(format!(
            "{name} still has services: remove the app first"
        )));
    }
    remove_labelled(api, "secrets", APP_LABEL, name).await?;
    remove_labelled(api, "configs", APP_LABEL, name).await
}

async fn remove_labelled(api: &ApiClient, collection: &str, label: &str, name: &str) -> Result<(), Error> {
    for object in api::labelled(api, collection, label, name).await? {
        api::delete(api, collection, cluster::id(&object)).await?;
    }
    Ok(())
}
