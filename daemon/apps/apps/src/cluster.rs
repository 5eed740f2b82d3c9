//! The cluster's objects that a plan depends on.

use crate::APP_LABEL;
use crate::api::{self, items, text};
use crate::translate::Wanted;
use crate::versions::{self, Version};
use client::ApiClient;
use management::AppStatus;
use model::errdefs::Error;
use model::{Mount, Node, PROJECT_LABEL, Service, ServiceSpec};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// IDs by names.
pub(crate) type Ids = BTreeMap<String, String>;

/// The cluster, from the point of view of one app.
#[derive(Default)]
pub(crate) struct Cluster {
    pub versions: Vec<Version>,
    /// None if the app is new, or the leader's release has no such status.
    pub status: Option<AppStatus>,
    /// The app's own configs, and the external ones that it names.
    pub configs: Vec<Json>,
    pub secrets: Vec<Json>,
    pub services: Vec<Service>,
    pub networks: Vec<Json>,
    pub nodes: Vec<Node>,
    /// Those that exist, or that a service will create.
    pub volumes: BTreeSet<String>,
    /// The existing volumes, with their labels and boards.
    pub listed_volumes: Vec<Json>,
    /// True if `docker compose` has containers by the app's name.
    pub is_project: bool,
}

/// The name of a config, secret, network or volume.
pub(crate) fn name(object: &Json) -> &str {
    object["Name"]
        .as_str()
        .unwrap_or_else(|| text(&object["Spec"]["Name"]))
}

pub(crate) fn id(object: &Json) -> &str {
    object["Id"].as_str().unwrap_or_else(|| text(&object["ID"]))
}

pub(crate) fn label<'a>(object: &'a Json, key: &str) -> Option<&'a str> {
    object["Labels"][key]
        .as_str()
        .or(object["Spec"]["Labels"][key].as_str())
}

pub(crate) fn ids(objects: &[Json]) -> Ids {
    objects
        .iter()
        .map(|object| (name(object).to_owned(), id(object).to_owned()))
        .collect()
}

pub(crate) fn named<'a>(objects: &'a [Json], wanted: &str) -> Option<&'a Json> {
    objects.iter().find(|object| name(object) == wanted)
}

/// A volume's name without its board.
pub(crate) fn volume_name(volume: &Json) -> &str {
    name(volume).rsplit('/').next().unwrap_or_default()
}

pub(crate) fn mounts(spec: &ServiceSpec) -> impl Iterator<Item = &Mount> {
    let container = spec.task_template.container_spec.iter();
    container.flat_map(|container| container.mounts.iter().flatten())
}

/// The part of its volume that a mount has; empty for the whole volume.
pub(crate) fn subpath(mount: &Mount) -> &str {
    let options = mount.volume_options.as_ref();
    options
        .and_then(|options| options.subpath.as_deref())
        .unwrap_or_default()
}

/// A label that a mount gives its volume.
pub(crate) fn mount_label<'a>(mount: &'a Mount, key: &str) -> Option<&'a str> {
    mount
        .volume_options
        .as_ref()?
        .labels
        .as_ref()?
        .get(key)
        .map(String::as_str)
}

/// The containers of `docker compose`, of one project or of all.
pub(crate) async fn containers(api: &ApiClient, project: Option<&str>) -> Result<Vec<Json>, Error> {
    let label = project.map_or(PROJECT_LABEL.to_owned(), |name| format!("{PROJECT_LABEL}={name}"));
    api.get(&format!(
        "/containers/json?all=1&{}",
        api::filter("label", &label)
    ))
    .await
}

impl Cluster {
    /// Reads all but the external configs.
    pub async fn read(api: &ApiClient, app: &str) -> Result<Self, Error> {
        let configs = api::labelled(api, "configs", APP_LABEL, app).await?;
        let services: Vec<Service> = api.get("/services").await?;
        let volumes: Json = api.get("/volumes").await?;
        let listed_volumes = items(&volumes["Volumes"]).to_vec();
        let mounted = services
            .iter()
            .flat_map(|service| service.spec.task_template.volumes());
        let volumes = listed_volumes.iter().map(volume_name).chain(mounted);
        let volumes = volumes.map(str::to_owned).collect();
        let status = crate::status(api, app).await?;
        Ok(Self {
            versions: versions::among(&configs, status.as_ref()),
            status,
            configs,
            secrets: api.get("/secrets").await?,
            services,
            networks: api.get("/networks").await?,
            nodes: api.get("/nodes").await?,
            volumes,
            listed_volumes,
            is_project: !containers(api, Some(app)).await?.is_empty(),
        })
    }

    /// Adds the external configs that a project names.
    pub async fn add_external_configs(&mut self, api: &ApiClient, wanted: &Wanted) -> Result<(), Error> {
        for (external, _) in wanted.configs.iter().filter(|(_, spec)| spec.is_none()) {
            let found: Vec<Json> = api
                .get(&format!("/configs?{}", api::filter("name", external)))
                .await?;
            self.configs
                .extend(found.into_iter().filter(|config| name(config) == external));
        }
        Ok(())
    }

    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|service| service.spec.name == name)
    }

    pub fn services_of<'a>(&'a self, app: &'a str) -> impl Iterator<Item = &'a Service> {
        self.services
            .iter()
            .filter(move |service| service.spec.stack() == Some(app))
    }

    pub fn current_version(&self) -> Option<&Version> {
        Version::current(&self.versions)
    }

    /// The number of the next version.
    pub fn next_version(&self) -> u32 {
        self.configs
            .iter()
            .filter_map(versions::number)
            .max()
            .unwrap_or(0)
            .saturating_add(1)
    }
}
