//! A project as its Docker Engine describes it. Pure.

use crate::api::{items, members, text};
use crate::{names, paths};
use jiff::SignedDuration;
use model::Timestamp;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Containers that have ended within this time were stopped together.
const STOP_TIME: SignedDuration = SignedDuration::from_mins(10);

/// A Compose project, or a single container.
#[derive(Clone, Default)]
pub struct OldProject {
    /// Its name.
    pub name: String,
    /// Its containers, without those of `docker compose run`.
    pub containers: Vec<Container>,
    /// The board with its data, if it runs on this cluster.
    pub board: Option<String>,
    /// The answers of `docker volume inspect` for its volumes, by their names.
    pub volumes: BTreeMap<String, Json>,
}

/// A container of an old project.
#[derive(Clone, Default)]
pub struct Container {
    /// The answer of `docker inspect`.
    pub details: Json,
    /// The answer of `docker image inspect`.
    pub image: Json,
    /// True if the engine has dropped the container's image, and `image` is the current image of that name.
    pub has_newer_image: bool,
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

    /// Its environment.
    pub(super) fn environment(&self) -> BTreeMap<&str, &str> {
        let lines = items(&self.details["Config"]["Env"]).iter();
        lines.filter_map(|line| text(line).split_once('=')).collect()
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

    /// Its networks, besides Docker's own.
    pub(super) fn networks(&self) -> impl Iterator<Item = &String> {
        let all = members(&self.details["NetworkSettings"]["Networks"]).map(|(name, _)| name);
        all.filter(|name| !model::PREDEFINED.contains(&name.as_str()))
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

    /// True if a service runs, or ran until the whole project was stopped.
    pub(super) fn is_active(&self, service: &str) -> bool {
        let mut own = self.containers.iter().filter(|one| one.service() == service);
        if self.containers.iter().any(Container::is_running) {
            return own.any(Container::is_running);
        }

        let end = |one: &Container| {
            text(&one.details["State"]["FinishedAt"])
                .parse::<Timestamp>()
                .ok()
        };
        let last = self.containers.iter().filter_map(end).max();
        own.any(|one| {
            end(one)
                .zip(last)
                .is_none_or(|(end, last)| last.duration_since(end) < STOP_TIME)
        })
    }

    /// A volume's driver and options, as keys of a compose file. None for an ordinary volume.
    pub(super) fn volume_settings(&self, name: &str) -> Option<Json> {
        let volume = self.volumes.get(name)?;
        let has_options = volume["Options"]
            .as_object()
            .is_some_and(|options| !options.is_empty());
        (has_options || text(&volume["Driver"]) != "local").then(|| {
            let options = volume["Options"].as_object().cloned().unwrap_or_default();
            serde_json::json!({ "name": name, "driver": volume["Driver"], "driver_opts": options })
        })
    }

    /// The networks of its containers, besides Docker's own.
    pub(super) fn networks(&self) -> impl Iterator<Item = &String> {
        self.containers.iter().flat_map(Container::networks)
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
