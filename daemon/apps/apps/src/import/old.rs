//! A project as its Docker Engine describes it. Pure.

use crate::api::{items, text};
use crate::{names, paths};
use serde_json::Value as Json;

/// A Compose project, or a single container.
#[derive(Clone, Default)]
pub struct OldProject {
    /// Its name.
    pub name: String,
    /// Its containers, without those of `docker compose run`.
    pub containers: Vec<Container>,
    /// The board with its data, if it runs on this cluster.
    pub board: Option<String>,
}

/// A container of an old project.
#[derive(Clone, Default)]
pub struct Container {
    /// The answer of `docker inspect`.
    pub details: Json,
    /// The answer of `docker image inspect`.
    pub image: Json,
}

impl Container {
    /// Its name, without a board.
    pub fn name(&self) -> &str {
        text(&self.details["Name"]).rsplit('/').next().unwrap_or_default()
    }

    /// True if it runs, is paused or restarts.
    pub fn is_running(&self) -> bool {
        self.details["State"]["Running"] == true
    }

    /// Its volumes and bind mounts.
    pub fn mounts(&self) -> impl Iterator<Item = &Json> {
        items(&self.details["Mounts"])
            .iter()
            .filter(|mount| mount["Type"] == "volume" || mount["Type"] == "bind")
    }

    /// The value of the label `com.docker.compose.NAME`; empty without that label.
    pub fn compose_label(&self, name: &str) -> &str {
        text(&self.details["Config"]["Labels"][format!("com.docker.compose.{name}")])
    }

    /// Its key in a compose file.
    pub(super) fn service(&self) -> String {
        match self.compose_label("service") {
            "" => names::suggest_name(self.name()),
            key => key.to_owned(),
        }
    }

    /// The keys of the services that it needs, each with its condition.
    pub(super) fn dependencies(&self) -> impl Iterator<Item = (&str, &str)> {
        self.compose_label("depends_on").split(',').filter_map(|entry| {
            let mut parts = entry.split(':').filter(|part| !part.is_empty());
            Some((parts.next()?, parts.next().unwrap_or("service_started")))
        })
    }

    /// Its image's name, or a new name if it was created from an ID.
    pub(super) fn image_name(&self) -> String {
        let name = text(&self.details["Config"]["Image"]);
        let id = text(&self.details["Image"]).trim_start_matches("sha256:");
        match name.starts_with("sha256:") || name.len() >= 12 && id.starts_with(name) {
            true => format!("{}:imported", names::suggest_name(self.name())),
            false => name.to_owned(),
        }
    }
}

/// A mount's path in its container.
pub(super) fn destination(mount: &Json) -> &str {
    text(&mount["Destination"]).trim_end_matches('/')
}

impl OldProject {
    /// The mounts of all containers.
    pub fn mounts(&self) -> impl Iterator<Item = &Json> {
        self.containers.iter().flat_map(Container::mounts)
    }

    /// The value of `com.docker.compose.project.NAME` at the last `docker compose up`.
    pub fn label(&self, name: &str) -> &str {
        let newest = self
            .containers
            .iter()
            .max_by_key(|container| text(&container.details["Created"]));
        newest.map_or("", |container| {
            container.compose_label(&format!("project.{name}"))
        })
    }

    /// The place on the old host of a path in the app's source.
    pub fn locate(&self, path: &str) -> Option<String> {
        let mut sources = self.mounts().map(|mount| text(&mount["Source"]));
        let folder = self.label("working_dir");
        match (
            path.strip_prefix(super::adapt::HOST_FOLDER),
            path.strip_prefix('~'),
        ) {
            (Some(absolute), _) if absolute.starts_with('/') => Some(absolute.to_owned()),
            // Only the mounts tell whose home was meant.
            (_, Some(rest)) => sources
                .find(|source| !rest.is_empty() && source.ends_with(rest))
                .map(str::to_owned),
            _ if path.starts_with('/') => Some(path.to_owned()),
            _ if folder.is_empty() => None,
            _ => Some(paths::located(folder, path).unwrap_or_else(|| format!("{folder}/{path}"))),
        }
    }

    /// The containers in groups, each after the groups that it depends on.
    pub fn start_order(&self) -> Vec<Vec<&Container>> {
        let mut left: Vec<&Container> = self.containers.iter().collect();
        let mut groups = Vec::new();
        while !left.is_empty() {
            let waits = |one: &&Container| {
                one.dependencies()
                    .any(|(key, _)| left.iter().any(|other| other.service() == key))
            };
            let (waiting, ready): (Vec<&Container>, Vec<&Container>) = left.iter().copied().partition(waits);
            if ready.is_empty() {
                // Labels from several versions of the file can form a cycle.
                groups.push(waiting);
                break;
            }
            groups.push(ready);
            left = waiting;
        }
        groups
    }

    pub(super) fn container(&self, service: &str) -> Option<&Container> {
        self.containers
            .iter()
            .find(|container| container.service() == service)
    }
}
