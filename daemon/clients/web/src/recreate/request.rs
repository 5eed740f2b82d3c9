//! A container as `docker inspect` shows it, and the request that makes it anew. Pure.

use model::{CONTAINER_MODE, CreateRequest, EndpointSettings, HostConfig, Mount, Timestamp};
use serde::Deserialize;
use std::collections::BTreeMap;

/// A container as `GET /containers/{id}/json` shows it.
#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Container {
    pub id: String,
    pub name: String,
    pub created: Timestamp,
    /// The id of its image.
    pub image: String,
    pub restart_count: u64,
    pub state: State,
    pub config: CreateRequest,
    pub host_config: Box<HostConfig>,
    pub network_settings: Networks,
    pub mounts: Vec<Mounted>,
    pub node: ContainerNode,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct State {
    pub running: bool,
    pub restarting: bool,
    pub exit_code: i64,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Networks {
    pub networks: BTreeMap<String, Option<EndpointSettings>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Mounted {
    #[serde(rename = "Type")]
    pub kind: String,
    pub name: String,
    pub destination: String,
    #[serde(rename = "RW")]
    pub writable: bool,
}

impl Mounted {
    fn is_at(&self, target: &str) -> bool {
        target.trim_end_matches('/') == self.destination.trim_end_matches('/')
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ContainerNode {
    pub name: String,
}

/// The request that makes a container anew. `image`: the settings of its old image, which are not its own.
pub(super) fn request(old: Container, image: &CreateRequest, name: &str) -> CreateRequest {
    let mut request = old.config;
    name.clone_into(&mut request.image);
    for (own, images) in [
        (&mut request.user, &image.user),
        (&mut request.working_dir, &image.working_dir),
        (&mut request.stop_signal, &image.stop_signal),
    ] {
        if *own == *images {
            own.clear();
        }
    }
    if let (Some(env), Some(images)) = (&mut request.env, &image.env) {
        env.retain(|line| !images.contains(line));
    }
    take_off(&mut request.labels, &image.labels);
    take_off(&mut request.exposed_ports, &image.exposed_ports);
    take_off(&mut request.volumes, &image.volumes);
    if request.entrypoint == image.entrypoint {
        request.entrypoint = None;
        if request.cmd == image.cmd {
            request.cmd = None;
        }
    }
    if request.healthcheck == image.healthcheck {
        request.healthcheck = None;
    }
    request.host_config = old.host_config;
    // One without a name of its own has the beginning of its id, or that of another container or of the board.
    let host = &request.host_config;
    let shares_name = host.network_mode.starts_with(CONTAINER_MODE) || host.uts_mode == "host";
    if shares_name || old.id.get(..12) == Some(request.hostname.as_str()) {
        request.hostname.clear();
    }
    keep_volumes(&mut request.host_config, &old.mounts);
    if let Some(volumes) = &mut request.volumes {
        // A path may end in a slash: a new volume there would hide the old one.
        volumes.retain(|target, _| !old.mounts.iter().any(|mount| mount.is_at(target)));
    }
    request.networking_config.endpoints_config = old.network_settings.networks;
    let endpoints = request.networking_config.endpoints_config.values_mut();
    endpoints.flatten().for_each(EndpointSettings::forget_usual_mac);
    request
}

/// Takes off what an image says.
fn take_off<V: PartialEq>(own: &mut Option<BTreeMap<String, V>>, images: &Option<BTreeMap<String, V>>) {
    if let (Some(own), Some(images)) = (own, images) {
        own.retain(|name, value| images.get(name) != Some(value));
    }
}

/// Names the volumes that nobody named: they have the container's data as well.
fn keep_volumes(host: &mut HostConfig, mounts: &[Mounted]) {
    for mount in mounts.iter().filter(|mount| mount.kind == "volume") {
        let is_at = |asked: &Mount| asked.target.as_deref().is_some_and(|target| mount.is_at(target));
        let is_named = |asked: &Mount| asked.source.as_deref().is_some_and(|source| !source.is_empty());
        let mut binds = host.binds.iter().flatten();
        let is_bound = binds.any(|bind| bind.split(':').nth(1).is_some_and(|target| mount.is_at(target)));
        let mut asked = host.mounts.iter().flatten();
        if is_bound || asked.any(|asked| is_at(asked) && is_named(asked)) {
            continue;
        }
        if let Some(asked) = &mut host.mounts {
            asked.retain(|asked| !is_at(asked));
        }
        let binds = host.binds.get_or_insert_default();
        binds.retain(|bind| !mount.is_at(bind));
        let options = if mount.writable { "" } else { ":ro" };
        binds.push(format!("{}:{}{options}", mount.name, mount.destination));
    }
}
