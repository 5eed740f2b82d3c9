//! A deployment by single requests, for a leader or board of release 97078229.

use crate::api;
use crate::cluster::{self, Cluster};
use client::ApiClient;
use http::Method;
use model::errdefs::{Error, Reason};
use model::{DeployedService, Deployment};
use serde::Serialize;

async fn create(api: &ApiClient, collection: &str, spec: &(impl Serialize + Sync)) -> Result<String, Error> {
    api::create(
        api,
        collection,
        serde_json::to_value(spec).map_err(Error::internal)?,
    )
    .await
}

/// Deploying again does the rest after an error.
pub(crate) async fn deploy(
    api: &ApiClient,
    app: &str,
    cluster: &Cluster,
    mut deployment: Deployment,
) -> Result<(), Error> {
    let overtaken = |error: Error| match error.is(Reason::AlreadyExists) {
        true => Error::Conflict(format!(
            "{app} was deployed by someone else meanwhile. Look at its newest version, and try again."
        )),
        false => error,
    };
    let (mut secrets, mut configs) = (cluster::ids(&cluster.secrets), cluster::ids(&cluster.configs));
    for spec in &deployment.secrets {
        secrets.insert(
            spec.name.clone(),
            create(api, "secrets", spec).await.map_err(overtaken)?,
        );
    }
    for spec in &deployment.configs {
        configs.insert(
            spec.name.clone(),
            create(api, "configs", spec).await.map_err(overtaken)?,
        );
    }
    // Before the services: a database that starts with a generated password needs the version that has it.
    create(api, "configs", &deployment.version)
        .await
        .map_err(overtaken)?;
    for DeployedService { spec, .. } in &mut deployment.services {
        spec.resolve_references(&|name| secrets.get(name).cloned(), &|name| {
            configs.get(name).cloned()
        });
    }
    // A service that waits for a job would take its earlier run for the new one.
    deployment.services.sort_by_key(|service| !service.spec.is_job());
    Box::pin(change_services(api, &deployment))
        .await
        .map_err(|error| {
            let number = cluster.next_version();
            let text = format!("Version {number} of {app} is stored, but only partly deployed: {error}");
            match error.status() {
                400 => Error::Invalid(text),
                403 => Error::Forbidden(text),
                _ => Error::Conflict(text),
            }
        })
}

async fn change_services(api: &ApiClient, deployment: &Deployment) -> Result<(), Error> {
    for network in &deployment.networks {
        create(api, "networks", network).await?;
    }
    for removed in &deployment.removed {
        api::delete(api, "services", removed.id.as_str()).await?;
    }
    // A port or a route may be free only after another service has given it up.
    let mut refused = Vec::new();
    for service in &deployment.services {
        match put(api, service).await {
            Err(error) if error.status() == 400 => refused.push(service),
            done => done?,
        }
    }
    for service in refused {
        put(api, service).await?;
    }
    Ok(())
}

async fn put(api: &ApiClient, DeployedService { replaces, spec }: &DeployedService) -> Result<(), Error> {
    let Some(old) = replaces else {
        return create(api, "services", spec).await.map(drop);
    };
    let path = format!("/services/{}/update?version={}", old.id, old.version.index);
    let body = serde_json::to_value(spec).map_err(Error::internal)?;
    api.ask(Method::POST, &path, Some(body)).await.map(drop)
}
