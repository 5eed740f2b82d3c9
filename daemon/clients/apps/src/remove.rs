//! Removes an app. Its volumes always stay.

use crate::APP_LABEL;
use crate::api::{self, items};
use crate::cluster;
use client::ApiClient;
use client::operations::{Watch, check_done, retry};
use model::errdefs::Error;
use model::{Node, OperationId, PROJECT_LABEL, Protocol, STACK_LABEL, Service};
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::time::Duration;

/// A network is in use until the containers in it have stopped.
const NETWORK_PAUSES: [Duration; 3] = [
    Duration::from_millis(500),
    Duration::from_secs(1),
    Duration::from_secs(2),
];

/// A removal that has begun.
pub struct Removal {
    /// The operation that performs it; none if the client has done so, as a board runs 04db3721.
    pub operation: Option<OperationId>,
    /// The volumes that stay.
    pub volumes: Vec<String>,
}

/// Starts a removal as [`start_removal`] does, and waits for its end. Returns the volumes that stay.
///
/// # Errors
/// [`Error::NotFound`], the API's error, or the operation's.
pub async fn remove(api: &ApiClient, name: &str) -> Result<Vec<String>, Error> {
    let removal = Box::pin(start_removal(api, name, false)).await?;
    if let Some(id) = &removal.operation {
        let ended = Watch::new(api, id.as_str()).ended().await?;
        check_done(&ended).map_err(|not_done| Error::Conflict(not_done.message))?;
    }
    Ok(removal.volumes)
}

/// Has the leader remove the services, containers, networks and mounted files of an app, a stack or a project of `docker compose`. If the
/// app has data anywhere, its versions and secrets stay unless `forgets` is set: a database needs its old password.
///
/// # Errors
/// [`Error::NotFound`], or the API's error.
pub async fn start_removal(api: &ApiClient, name: &str, forgets: bool) -> Result<Removal, Error> {
    let query = api::filter("label", &format!("{STACK_LABEL}={name}"));
    let services: Vec<Service> = api.get(&format!("/services?{query}")).await?;
    let containers = cluster::containers(api, Some(name)).await?;
    if services.is_empty()
        && containers.is_empty()
        && api::labelled(api, "configs", APP_LABEL, name).await?.is_empty()
    {
        return Err(Error::not_found(format!("app {name}")));
    }
    let volumes = volumes_of(api, name, &services).await?;
    // Without services, the app was removed before, and the board with its volumes may be down.
    let has_data = |service: &Service| !spec::data_places(&service.spec).is_empty();
    let forgets = forgets || volumes.is_empty() && !services.is_empty() && !services.iter().any(has_data);
    let nodes: Vec<Node> = api.get("/nodes").await?;
    let operation = if nodes.iter().all(knows_removals) {
        let id = OperationId::generate(&mut rand::rng());
        retry(
            || api.call(management::api::remove_app(name, id.as_str(), forgets)),
            drop,
        )
        .await?;
        Some(id)
    } else {
        remove_by_requests(api, name, &services, &containers).await?;
        if forgets {
            forget(api, name).await?;
        }
        None
    };
    Ok(Removal { operation, volumes })
}

/// A board on trial may return to 04db3721.
fn knows_removals(node: &Node) -> bool {
    node.protocol() >= Protocol::V4 && !node.description.is_on_trial()
}

fn is_of_app(object: &Json, name: &str) -> bool {
    [STACK_LABEL, PROJECT_LABEL]
        .iter()
        .any(|label| cluster::label(object, label) == Some(name))
}

async fn volumes_of(api: &ApiClient, name: &str, services: &[Service]) -> Result<Vec<String>, Error> {
    let all: Json = api.get("/volumes").await?;
    let mut volumes: BTreeSet<String> = items(&all["Volumes"])
        .iter()
        .filter(|volume| is_of_app(volume, name))
        .map(|volume| cluster::volume_name(volume).to_owned())
        .collect();
    for service in services {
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
    }
    Ok(volumes.into_iter().collect())
}

/// The removal in a cluster whose leader may not know the operation.
async fn remove_by_requests(
    api: &ApiClient,
    name: &str,
    services: &[Service],
    containers: &[Json],
) -> Result<(), Error> {
    for service in services {
        api::delete(api, "services", service.id.as_str()).await?;
    }
    for container in containers {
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
    let networks: Vec<&str> = networks
        .iter()
        .filter(|network| is_of_app(network, name))
        .map(cluster::id)
        .collect();
    for id in networks {
        // A network that another app has joined stays.
        for pause in NETWORK_PAUSES {
            if api::delete(api, "networks", id).await.is_ok() {
                break;
            }
            tokio::time::sleep(pause).await;
        }
    }
    Ok(())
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
