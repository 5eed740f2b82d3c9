//! Changes a standalone container's image by recreating the container from what `docker inspect` shows, as Watchtower does.
//!
//! ```text
//!  create NAME-new ─→ stop the old one ─→ rename both: NAME-old, NAME ─→ start the new one, look at it ─→ remove NAME-old
//!                            └──── if something fails: remove the new one, start the old one ────┘
//! ```
//! The two containers share volumes, so they never run at the same time. After a power cut, the restart policy brings one of them back.

mod request;

use crate::consent;
use crate::form::Reply;
use crate::image::Image;
use axum::http::Method;
use bytes::Bytes;
use client::ApiClient;
use management::api;
use model::errdefs::Error;
use model::{BoardReport, CONTAINER_MODE, CreateRequest, EndpointSettings, HostConfig, Restart, RestartName};
use request::{Container, request};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::Instant;

/// Checks of the new container before the old one is removed: a program that cannot run exits within seconds.
const LOOKS: usize = 10;
/// The interval between these checks.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for a board that restarts during the update.
const RESTART_TIMEOUT: Duration = Duration::from_secs(300);

/// The image of a container as `GET /images/{id}/json` shows it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct OldImage {
    config: Option<CreateRequest>,
    /// `nginx@sha256:…`
    repo_digests: Vec<String>,
}

impl OldImage {
    fn is(&self, image: &Image) -> bool {
        let digest = image.name.split_once('@').map(|(_, digest)| digest);
        let mut known = self.repo_digests.iter().filter_map(|name| name.split_once('@'));
        known.any(|(_, known)| Some(known) == digest)
    }
}

/// Changes a container's image. The leader reviews the creation of the new container, and a person is asked about its warnings.
///
/// # Errors
/// The API's error, and the state that the container was left in.
pub(crate) async fn update(
    engine: &ApiClient,
    id: &str,
    image: &Image,
    agreed: Option<&str>,
) -> Result<Reply, Error> {
    let old: Container = engine.get(&format!("/containers/{id}/json")).await?;
    let name = old.name.trim_start_matches('/').to_owned();
    let was: OldImage = engine.get(&format!("/images/{}/json", old.image)).await?;
    let current = (old.config.image.as_str(), old.created);
    if let Some(said) = image.no_update(&name, current, was.is(image))? {
        return Ok(said.into());
    }
    check(engine, &old).await?;
    let (id, runs, restart) = (old.id.clone(), old.state.running, old.host_config.restart_policy);
    let request = request(old, &was.config.unwrap_or_default(), &image.name);
    let (new, warnings) = create(engine, &format!("{name}-new"), &request).await?;
    let replacement = Replacement {
        new,
        engine,
        name: &name,
        old: &id,
        runs,
        restart,
    };
    if let Some(question) = consent::ask(&warnings, false, agreed) {
        replacement.remove(&replacement.new).await?;
        return Ok(question);
    }
    match replacement.carry_out().await {
        Ok(()) => {}
        Err(Error::Unavailable(away)) => {
            return Err(Error::Unavailable(format!(
                "{name} now has two containers, and one of them will run when its board is back. Remove the \
                 other container then. ({away})"
            )));
        }
        Err(error) => {
            return Err(Error::Conflict(match replacement.undo().await {
                Ok(()) => format!("{name} has its old image again: {error}"),
                Err(other) => format!("{error}; rolling back to the old image also failed: {other}"),
            }));
        }
    }
    let done = image.with_warning(format!("{name} has the image {} now.", image.short()));
    match replacement.remove(&id).await {
        Ok(()) => Ok([vec![done], warnings].concat().join(" ").into()),
        Err(error) => Err(Error::Conflict(format!(
            "{done} The old container still exists, as {name}-old: {error}"
        ))),
    }
}

/// Creates a container, which pulls the image on its board. Returns the container's ID, and the warnings.
async fn create(
    engine: &ApiClient,
    name: &str,
    request: &CreateRequest,
) -> Result<(String, Vec<String>), Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Created {
        id: String,
        warnings: Option<Vec<String>>,
    }
    let request = serde_json::to_value(request).map_err(Error::internal)?;
    let path = format!("/containers/create?name={name}");
    let created = engine.ask(Method::POST, &path, Some(request)).await?;
    let created: Created = serde_json::from_slice(&created).map_err(Error::internal)?;
    Ok((created.id, created.warnings.unwrap_or_default()))
}

/// The replacement of one container by another.
struct Replacement<'a> {
    engine: &'a ApiClient,
    /// The name that the new container takes over.
    name: &'a str,
    /// The old container's ID.
    old: &'a str,
    /// The new container's ID.
    new: String,
    /// True if the old container was running.
    runs: bool,
    /// The restart policy of both.
    restart: Restart,
}

impl Replacement<'_> {
    /// Replaces the old container with the new one, and watches that for a while.
    async fn carry_out(&self) -> Result<(), Error> {
        let policy = |name| Restart {
            name,
            ..Restart::default()
        };
        if self.runs {
            // If the board restarts before the new one runs, the old one has to start again.
            self.set_restart(policy(RestartName::Always)).await?;
            self.post(self.old, "stop", None).await?;
        }
        self.rename(self.old, &format!("{}-old", self.name)).await?;
        self.rename(&self.new, self.name).await?;
        if !self.runs {
            return Ok(());
        }
        self.set_restart(policy(RestartName::UnlessStopped)).await?;
        // The old one runs again if its board has restarted since.
        self.post(self.old, "stop", None).await?;
        self.post(&self.new, "start", None).await?;
        for _ in 0..LOOKS {
            tokio::time::sleep(LOOK_INTERVAL).await;
            let path = format!("/containers/{}/json", self.new);
            let now = self.ask(Method::GET, &path, None).await?;
            let now: Container = serde_json::from_slice(&now).map_err(Error::internal)?;
            if !now.state.running || now.state.restarting || now.restart_count > 0 {
                return Err(Error::Conflict(format!(
                    "with the new one, the container stopped with exit code {}",
                    now.state.exit_code
                )));
            }
        }
        Ok(())
    }

    /// Puts the old one back in its place.
    async fn undo(&self) -> Result<(), Error> {
        // First, as the two must not run at the same time.
        self.remove(&format!("{}?force=1", self.new)).await?;
        if self.runs {
            // It may still run.
            self.post(self.old, "restart", None).await?;
            self.set_restart(self.restart).await?;
        }
        self.rename(self.old, self.name).await
    }

    /// Changes the restart policy of the old one, if it has one.
    async fn set_restart(&self, restart: Restart) -> Result<(), Error> {
        if self.restart.name == RestartName::No {
            return Ok(());
        }
        let change = json!({ "RestartPolicy": restart });
        self.post(self.old, "update", Some(change)).await
    }

    async fn rename(&self, id: &str, name: &str) -> Result<(), Error> {
        match self.post(id, &format!("rename?name={name}"), None).await {
            // It has this name already.
            Err(Error::Invalid(_)) => Ok(()),
            renamed => renamed,
        }
    }

    async fn remove(&self, id: &str) -> Result<(), Error> {
        match self.ask(Method::DELETE, &format!("/containers/{id}"), None).await {
            Ok(_) | Err(Error::NotFound(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn post(&self, id: &str, what: &str, body: Option<Value>) -> Result<(), Error> {
        let path = format!("/containers/{id}/{what}");
        self.ask(Method::POST, &path, body).await.map(drop)
    }

    /// Sends a request, and retries while the container's board restarts. All these requests are idempotent.
    async fn ask(&self, method: Method, path: &str, body: Option<Value>) -> Result<Bytes, Error> {
        let until = Instant::now() + RESTART_TIMEOUT;
        loop {
            match self.engine.ask(method.clone(), path, body.clone()).await {
                Err(Error::Unavailable(_)) if Instant::now() < until => {
                    tokio::time::sleep(LOOK_INTERVAL).await;
                }
                answer => return answer,
            }
        }
    }
}

/// Checks that a container can be recreated, and that a rollback is possible.
async fn check(engine: &ApiClient, old: &Container) -> Result<(), Error> {
    /// A line of `docker ps`.
    #[derive(Default, Deserialize)]
    #[serde(rename_all = "PascalCase", default)]
    struct Listed {
        names: Vec<String>,
        host_config: HostConfig,
    }
    let refuse = |why: String| Err(Error::Conflict(why));
    if old.host_config.auto_remove {
        return refuse(
            "This container is removed as soon as it stops (docker run --rm): start a new container instead."
                .to_owned(),
        );
    }
    let mut networks = old.network_settings.networks.values().flatten();
    let has_address = |network: &EndpointSettings| {
        let ipam = network.ipam_config.as_ref();
        ipam.is_some_and(|ipam| !ipam.ipv4_address.is_empty())
    };
    if networks.any(has_address) {
        return refuse(
            "This container has a fixed address (docker run --ip), which a new container can only get after \
             this one is removed: recreate it with the docker command."
                .to_owned(),
        );
    }
    let all: Vec<Listed> = engine.list("/containers/json?all=1").await?;
    let its_network = format!("{CONTAINER_MODE}{}", old.id);
    let in_its_network = |one: &&Listed| one.host_config.network_mode == its_network;
    if let Some(other) = all.iter().find(in_its_network) {
        let other = other
            .names
            .first()
            .map_or("", |name| name.trim_start_matches('/'));
        return refuse(format!(
            "{other} uses this container's network and would lose it: recreate both with the docker command."
        ));
    }
    let left = format!("{}-old", old.name);
    if all.iter().any(|one| one.names.contains(&left)) {
        return refuse(format!(
            "An earlier update has left {}: remove it first.",
            left.trim_start_matches('/')
        ));
    }
    let has_folders = old.mounts.iter().any(|mount| mount.kind == "bind");
    if !has_folders && old.host_config.network_mode != "host" {
        return Ok(());
    }
    // A new container would get the folders and the network of the board that serves the request.
    let report: BoardReport = engine.call(api::board()).await?;
    let board = &old.node.name;
    if *board == report.name {
        return Ok(());
    }
    refuse(format!(
        "This container uses folders or the network of {board}: update it on the page of that board."
    ))
}

#[cfg(test)]
mod tests;
