//! The old Docker Engine, and its projects.

use super::Import;
use anyhow::{Context as _, Result, ensure};
use apps::import::{Container, OldProject};
use client::{ApiClient, Host};
use model::PROJECT_LABEL;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use workflows::copy::READER_LABEL;

/// The host that stands for the cluster itself.
const HERE: &str = "here";

pub(super) struct Engine {
    pub api: ApiClient,
    /// Its name in messages.
    pub title: String,
    is_cluster: bool,
    /// The answer of `docker ps --all`, without tasks and temporary containers.
    listed: Vec<Value>,
}

/// A row of the list.
#[derive(Default, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Summary {
    pub name: String,
    pub kind: &'static str,
    pub containers: usize,
    pub running: usize,
    pub images: Vec<String>,
}

/// A JSON string; empty for any other value.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The name of a listed container's project, or else its own.
fn project_of(listed: &Value) -> &str {
    // Links add longer names.
    let names = listed["Names"].as_array().into_iter().flatten().map(text);
    let own = names
        .min_by_key(|name| name.matches('/').count())
        .and_then(|name| name.rsplit('/').next());
    listed["Labels"][PROJECT_LABEL]
        .as_str()
        .or(own)
        .unwrap_or_default()
}

fn is_bind_in(mount: &Value, folder: &str) -> bool {
    mount["Type"] == "bind" && Path::new(text(&mount["Source"])).starts_with(folder)
}

/// True if a mount has files of a volume or folder.
fn overlaps(mount: &Value, source: &str) -> bool {
    let is_around = mount["Type"] == "bind" && Path::new(source).starts_with(text(&mount["Source"]));
    mount["Name"] == source || is_bind_in(mount, source) || is_around
}

impl Engine {
    pub async fn connect(options: &Import, cluster: &ApiClient) -> Result<Self> {
        let (api, title) = match options.host.as_str() {
            HERE => (cluster.clone(), "the boards"),
            host => (
                ApiClient::at(Host::of_other_engine(host, options.certs.as_deref()).await?),
                host,
            ),
        };
        let mut listed: Vec<Value> = api.get("/containers/json?all=1").await?;
        listed.retain(|container| {
            let labels = &container["Labels"];
            labels[READER_LABEL].is_null()
                && text(&labels["com.docker.swarm.service.name"]).is_empty()
                && labels["com.docker.compose.oneoff"] != "True"
        });
        Ok(Self {
            api,
            title: title.to_owned(),
            is_cluster: options.host == HERE,
            listed,
        })
    }

    pub fn projects(&self) -> Vec<Summary> {
        let mut all: BTreeMap<&str, Summary> = BTreeMap::new();
        for container in &self.listed {
            let (name, image) = (project_of(container), text(&container["Image"]).to_owned());
            let summary = all.entry(name).or_default();
            summary.name = name.to_owned();
            summary.kind = if container["Labels"][PROJECT_LABEL].is_string() {
                "project"
            } else {
                "container"
            };
            summary.containers += 1;
            summary.running += usize::from(container["State"] == "running");
            if !summary.images.contains(&image) {
                summary.images.push(image);
            }
        }
        all.into_values().collect()
    }

    pub async fn inspect(&self, project: &str) -> Result<OldProject> {
        let mut containers = Vec::new();
        for listed in self.listed.iter().filter(|listed| project_of(listed) == project) {
            containers.push(Box::pin(self.container(text(&listed["Id"]))).await?);
        }
        containers.sort_by(|one, other| one.name().cmp(other.name()));
        let first = containers.first().with_context(|| {
            format!(
                "no project or container {project} on {}: repeat the command without that name for a list",
                self.title
            )
        })?;
        let board_of = |container: &Container| text(&container.details["Node"]["Name"]).to_owned();
        let mut boards: BTreeSet<String> = containers
            .iter()
            .filter(|one| one.mounts().next().is_some())
            .map(board_of)
            .collect();
        ensure!(
            boards.len() <= 1,
            "{project} has data on several boards: first bring it to one board with bramble app move {project} BOARD"
        );
        let board = self
            .is_cluster
            .then(|| boards.pop_first().unwrap_or_else(|| board_of(first)));

        let mut volumes = BTreeMap::new();
        let mounts = containers.iter().flat_map(Container::mounts);
        for name in mounts
            .filter_map(|mount| mount["Name"].as_str())
            .filter(|_| !self.is_cluster)
        {
            volumes.insert(name.to_owned(), self.api.get(&format!("/volumes/{name}")).await?);
        }

        Ok(OldProject {
            name: project.to_owned(),
            containers,
            board,
            volumes,
        })
    }

    async fn container(&self, id: &str) -> Result<Container> {
        let mut details: Value = self.api.get(&format!("/containers/{id}/json")).await?;
        let name = text(&details["Config"]["Image"]).to_owned();
        let inspect = async |image: &str| self.api.get::<Value>(&format!("/images/{image}/json")).await;

        // With containerd's image store, a new build drops the image of a container that still runs.
        let own = inspect(text(&details["Image"])).await;
        let has_newer_image = own.as_ref().is_err_and(client::is_missing);
        let image = if has_newer_image {
            inspect(&name).await
        } else {
            own
        };
        let image = image.with_context(|| format!("inspecting the image {name}"))?;
        if has_newer_image {
            details["Image"] = image["Id"].clone();
        }

        Ok(Container {
            details,
            image,
            has_newer_image,
        })
    }

    /// True if another project, running or not, mounts a volume or folder, or a part of it; or if one that runs writes around it.
    pub fn has_other_users(&self, project: &str, source: &str) -> bool {
        let others = self.listed.iter().filter(|listed| project_of(listed) != project);
        let mut mounts = others.flat_map(|listed| listed["Mounts"].as_array().into_iter().flatten());
        mounts.any(|mount| mount["Name"] == source || is_bind_in(mount, source))
            || !self.other_writers(project, source).is_empty()
    }

    /// The other running projects that can write to a volume or folder.
    pub fn other_writers(&self, project: &str, source: &str) -> Vec<String> {
        let writes = |mount: &Value| mount["RW"] == true && overlaps(mount, source);
        let running = self.listed.iter().filter(|listed| listed["State"] == "running");
        let writers = running.filter(|listed| listed["Mounts"].as_array().into_iter().flatten().any(writes));
        let names: BTreeSet<&str> = writers.map(project_of).filter(|name| *name != project).collect();
        names.into_iter().map(str::to_owned).collect()
    }
}
