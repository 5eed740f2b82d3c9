//! Another image for a standalone container: it is made anew from what `docker inspect` shows, as Watchtower does.
//!
//! ```text
//!  create NAME-new ─→ stop the old one ─→ rename both: NAME-old, NAME ─→ start the new one, look at it ─→ remove NAME-old
//!                            └──── if something fails: remove the new one, start the old one ────┘
//! ```
//! The two never run at the same time, as they have the same files. If their board loses power, one of them
//! comes back with it, by its restart policy.

mod request;

use crate::image::Image;
use axum::http::Method;
use bytes::Bytes;
use model::{BoardReport, CONTAINER_MODE, CreateRequest, EndpointSettings, HostConfig, Restart, RestartName};
use request::{Container, request};
use serde::Deserialize;
use serde_json::{Value, json};
use server::{Engine, Error};
use std::time::Duration;
use tokio::time::Instant;

/// Looks at a new container before the old one goes: a program that can't run ends within seconds.
const LOOKS: usize = 10;
/// Between two of them.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// For a board to answer again that restarts meanwhile.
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

/// Gives a container another image; what was done, in words.
///
/// # Errors
/// In the API's words, and what has become of the container.
pub(crate) async fn update(engine: &Engine, id: &str, image: &Image) -> Result<String, Error> {
    let old: Container = engine.get(&format!("/containers/{id}/json")).await?;
    let name = old.name.trim_start_matches('/').to_owned();
    let was: OldImage = engine.get(&format!("/images/{}/json", old.image)).await?;
    let current = (old.config.image.as_str(), old.created);
    if let Some(said) = image.no_update(&name, current, was.is(image))? {
        return Ok(said);
    }
    check(engine, &old).await?;
    let (id, runs, restart) = (old.id.clone(), old.state.running, old.host_config.restart_policy);
    let request = request(old, &was.config.unwrap_or_default(), &image.name);
    let replacement = Replacement {
        new: create(engine, &format!("{name}-new"), &request).await?,
        engine,
        name: &name,
        old: &id,
        runs,
        restart,
    };
    match replacement.carry_out().await {
        Ok(()) => {}
        Err(Error::Unavailable(away)) => {
            return Err(Error::Unavailable(format!(
                "{name} has two containers now: one of them runs when its board is back. Remove the other one then. ({away})"
            )));
        }
        Err(error) => {
            return Err(Error::Conflict(match replacement.undo().await {
                Ok(()) => format!("{name} has its old image again: {error}"),
                Err(other) => format!("{error}; going back to the old image failed, too: {other}"),
            }));
        }
    }
    let done = image.with_warning(format!("{name} has the image {} now.", image.short()));
    match replacement.remove(&id).await {
        Ok(()) => Ok(done),
        Err(error) => Err(Error::Conflict(format!(
            "{done} The old container is still there, as {name}-old: {error}"
        ))),
    }
}

/// Creates a container, for which its board gets the image. Returns its id.
async fn create(engine: &Engine, name: &str, request: &CreateRequest) -> Result<String, Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct Created {
        id: String,
    }
    let request = serde_json::to_value(request).map_err(unreadable)?;
    let path = format!("/containers/create?name={name}");
    let created = engine.ask(Method::POST, &path, Some(request)).await?;
    let created: Created = serde_json::from_slice(&created).map_err(unreadable)?;
    Ok(created.id)
}

fn unreadable(error: serde_json::Error) -> Error {
    Error::Internal(error.to_string())
}

/// A container that takes the place of another one.
struct Replacement<'a> {
    engine: &'a Engine,
    /// The name of the one that is in that place.
    name: &'a str,
    /// The id of the old one.
    old: &'a str,
    /// That of the new one.
    new: String,
    /// True if the old one ran.
    runs: bool,
    /// The restart policy of both.
    restart: Restart,
}

impl Replacement<'_> {
    /// Puts the new one in the place of the old one, and looks at it for a while.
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
            let now: Container = serde_json::from_slice(&now).map_err(unreadable)?;
            if !now.state.running || now.state.restarting || now.restart_count > 0 {
                return Err(Error::Conflict(format!(
                    "with the new one, its program ended with the exit code {}",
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

    /// Asks the API, again while the board that has to answer restarts. Each of these requests may be repeated.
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

/// Checks that a container can be made anew, and that the old one could come back.
async fn check(engine: &Engine, old: &Container) -> Result<(), Error> {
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
            "It is removed as soon as it stops (docker run --rm): start it anew instead.".to_owned(),
        );
    }
    let mut networks = old.network_settings.networks.values().flatten();
    let has_address = |network: &EndpointSettings| {
        let ipam = network.ipam_config.as_ref();
        ipam.is_some_and(|ipam| !ipam.ipv4_address.is_empty())
    };
    if networks.any(has_address) {
        return refuse(
            "It has an address of its own (docker run --ip), which the new one would get only after it is removed: make it anew \
             with the docker command."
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
            "{other} uses its network, and would lose that: make both anew with the docker command."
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
    // Of a new container, the folders and the network of the board that is asked are meant.
    let report: BoardReport = engine.get("/bramble/board").await?;
    let board = &old.node.name;
    if *board == report.name {
        return Ok(());
    }
    refuse(format!(
        "It uses folders or the network of {board}: update it on the page of that board."
    ))
}

#[cfg(test)]
mod tests;
