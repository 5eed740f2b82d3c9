//! `GET /info`: the board, its engine and its part in the swarm.

use crate::Error;
use crate::backend::{Facts, KernelLimits};
use crate::roles::Client;
use crate::routes::version::ClientVersion;
use crate::routes::version::{ENGINE_VERSION, RELEASE};
use crate::state::ApiState;
use axum::extract::State;
use axum::{Extension, Json};
use ipnet::IpNet;
use model::{AccessRole, Condition, LocalState};
use serde_json::{Value, json};
use std::time::Duration;

/// The timeout for listing containers or images: containerd may hang, and this response has to report that.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);
/// Docker Hub, as credentials for it are filed by clients: those of Testcontainers for Go find none without it.
const INDEX_SERVER: &str = "https://index.docker.io/v1/";

/// `GET /info`
pub(crate) async fn info(
    State(state): State<ApiState>,
    client: Client,
    Extension(client_version): Extension<ClientVersion>,
) -> Json<Value> {
    let backend = &state.backend;
    let (mut facts, conditions, counts) =
        futures::join!(backend.facts(), backend.conditions(), counts(&state));
    let mut warnings: Vec<String> = conditions
        .iter()
        .map(|one| warning(one, &facts.node_id))
        .collect();
    if let Some(cluster) = &mut facts.cluster {
        model::settings::redact(&mut cluster.spec, client.role);
    }
    // Its URL may contain a password.
    let is_admin = client.role == AccessRole::Admin;
    facts
        .registry_mirror
        .take_if(|url| !is_admin && url.contains('@'));
    // buildx does not show why a build waits: `docker info` does.
    let starting = state.builds.starting().await;
    warnings.extend(starting.map(|text| format!("WARNING: a build is waiting: {text}")));
    warnings.extend(missing(facts.limits));
    let mut all = serde_json::Map::new();
    for part in [machine(&facts), engine(&facts), abilities(facts.limits), counts] {
        if let Value::Object(fields) = part {
            all.extend(fields);
        }
    }
    if client_version < ClientVersion((1, 49)) {
        for (_, commit) in all.iter_mut().filter(|(field, _)| field.ends_with("Commit")) {
            commit["Expected"] = commit["ID"].clone();
        }
    }
    for (field, value) in &facts.proxy {
        all.insert((*field).to_owned(), value.as_str().into());
    }
    all.insert("Swarm".to_owned(), swarm(&facts));
    all.insert("Warnings".to_owned(), none_if_empty(&warnings));
    Json(Value::Object(all))
}

/// The docker command prints warnings as they come, so the word is a part of the line.
fn warning(condition: &Condition, own_id: &str) -> String {
    let word = if condition.is_warning() { "WARNING" } else { "HINT" };
    format!("{word}: {}", condition.line(own_id))
}

/// The counts of containers and images. A failed count does not fail the whole response.
async fn counts(state: &ApiState) -> Value {
    let (containers, images) =
        futures::join!(listed(state.runtime.containers()), listed(state.runtime.images()));
    let count = |fits: fn(LocalState) -> bool| containers.iter().filter(|one| fits(one.state)).count();
    json!({
        "Containers": containers.len(),
        "ContainersRunning": count(|state| state == LocalState::Running),
        "ContainersPaused": count(|state| state == LocalState::Paused),
        "ContainersStopped": count(|state| matches!(state, LocalState::Created | LocalState::Exited)),
        "Images": images.len(),
    })
}

/// A list of containerd's; an empty one if that fails or takes too long.
async fn listed<T>(list: impl Future<Output = Result<Vec<T>, Error>>) -> Vec<T> {
    let list = tokio::time::timeout(LIST_TIMEOUT, list).await;
    list.ok().and_then(Result::ok).unwrap_or_default()
}

/// The board.
fn machine(facts: &Facts) -> Value {
    let description = &facts.description;
    json!({
        "ID": facts.id,
        "Name": description.hostname,
        "OSType": "linux",
        "Architecture": description.platform.architecture,
        "OperatingSystem": facts.operating_system,
        "OSVersion": facts.os_version,
        "KernelVersion": facts.kernel,
        "NCPU": description.resources.nano_cpus.unwrap_or(0) / 1_000_000_000,
        "MemTotal": description.resources.memory_bytes.unwrap_or(0),
        "GenericResources": description.resources.generic_resources,
        "SystemTime": facts.now,
        "CgroupDriver": "cgroupfs",
        "CgroupVersion": facts.cgroup_version,
    })
}

/// The engine.
fn engine(facts: &Facts) -> Value {
    let engine = &facts.description.engine;
    let plugins = |kind: &str| -> Vec<&str> {
        let all = engine
            .plugins
            .iter()
            .flatten()
            .filter(|plugin| plugin.kind == kind);
        all.map(|plugin| plugin.name.as_str()).collect()
    };
    let label = |(key, value): (&String, &String)| format!("{key}={value}");
    let labels: Vec<String> = engine.labels.iter().flatten().map(label).collect();
    let cleanup = match facts.image_cleanup {
        0 => "never".to_owned(),
        percent => format!("when more than {percent} % of the card is used"),
    };
    json!({
        "ServerVersion": ENGINE_VERSION,
        // By this name cAdvisor looks for containers' layers in `DockerRootDir`. By `overlayfs`, which containers and images have when they are
        // inspected, it would look in containerd's namespace `moby`, and show no container by its name.
        "Driver": "overlay2",
        // `docker info` shows these whatever they are called.
        "DriverStatus": [
            ["driver-type", "io.containerd.snapshotter.v1"], ["Unused images are removed", cleanup], ["Bramble", RELEASE],
        ],
        "LoggingDriver": "json-file",
        "Plugins": {
            "Volume": plugins("Volume"), "Network": plugins("Network"), "Authorization": null, "Log": plugins("Log"),
        },
        "Runtimes": { "runc": { "path": "runc" } },
        "DefaultRuntime": "runc",
        "ContainerdCommit": { "ID": facts.containerd.0 },
        "RuncCommit": { "ID": facts.runc },
        "SecurityOptions": ["name=seccomp,profile=builtin"],
        "IndexServerAddress": INDEX_SERVER,
        "RegistryConfig": registries(facts),
        "Labels": labels,
        "DockerRootDir": facts.root,
    })
}

/// Abilities: those of the board's kernel, and those that all boards have.
fn abilities(limits: KernelLimits) -> Value {
    json!({
        "MemoryLimit": limits.memory, "SwapLimit": limits.swap, "CPUShares": limits.cpu_shares, "CPUSet": limits.cpuset,
        "CpuCfsPeriod": true, "CpuCfsQuota": true, "PidsLimit": true, "IPv4Forwarding": true, "OomKillDisable": false, "LiveRestoreEnabled": true,
        "Debug": false, "ExperimentalBuild": false,
    })
}

/// Docker's warnings about limits that have no effect.
fn missing(limits: KernelLimits) -> impl Iterator<Item = String> {
    let all = [
        (limits.memory, "memory limit"),
        (limits.swap, "swap limit"),
        (limits.cpu_shares, "cpu shares"),
        (limits.cpuset, "cpuset"),
    ];
    let missing = all.into_iter().filter(|(is_there, _)| !is_there);
    missing.map(|(_, name)| format!("WARNING: No {name} support"))
}

/// Settings for registries. Plain HTTP with addresses of the board itself is always allowed.
fn registries(facts: &Facts) -> Value {
    let (networks, named): (Vec<&str>, Vec<&str>) = facts
        .insecure_registries
        .iter()
        .map(String::as_str)
        // Newer clients fail to parse the whole response if one entry is not a network.
        .partition(|one| one.parse::<IpNet>().is_ok());
    let networks: Vec<&str> = std::iter::once("127.0.0.0/8").chain(networks).collect();
    let insecure = |name: &str| json!({ "Name": name, "Mirrors": [], "Secure": false, "Official": false });
    let named: serde_json::Map<String, Value> = named
        .into_iter()
        .map(|name| (name.to_owned(), insecure(name)))
        .collect();
    let mirrors: Vec<&String> = facts.registry_mirror.iter().collect();
    json!({ "InsecureRegistryCIDRs": networks, "IndexConfigs": named, "Mirrors": mirrors })
}

/// Docker's engine shows no list where it has nothing to say.
fn none_if_empty(lines: &[String]) -> Value {
    if lines.is_empty() {
        Value::Null
    } else {
        lines.into()
    }
}

fn swarm(facts: &Facts) -> Value {
    let managers: Vec<Value> = facts
        .managers
        .iter()
        .map(|(node, addr)| json!({ "NodeID": node, "Addr": addr }))
        .collect();
    let in_swarm = facts.state != "inactive";
    let mut swarm = json!({
        "NodeID": if in_swarm { facts.node_id.as_str() } else { "" },
        "NodeAddr": facts.address,
        "LocalNodeState": facts.state,
        "ControlAvailable": facts.control,
        "Error": facts.error,
        "RemoteManagers": if managers.is_empty() { Value::Null } else { managers.into() },
    });
    if facts.control {
        swarm["Nodes"] = facts.counts.0.into();
        swarm["Managers"] = facts.counts.1.into();
        swarm["Cluster"] = serde_json::to_value(&facts.cluster).unwrap_or_default();
    }
    swarm
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_network_is_not_shown_as_one() {
        let insecure = [
            "10.0.0.0/8",
            "fd00::/8",
            "nas:5000",
            "http://nas:5000",
            "10.0.0.0/33",
        ];
        let facts = Facts {
            insecure_registries: insecure.map(str::to_owned).to_vec(),
            ..Facts::default()
        };
        let shown = registries(&facts);
        let networks = ["127.0.0.0/8", "10.0.0.0/8", "fd00::/8"];
        assert_eq!(shown["InsecureRegistryCIDRs"], json!(networks));
        assert_eq!(
            shown["IndexConfigs"].as_object().map(serde_json::Map::len),
            Some(3)
        );
    }

    /// Raspberry Pi OS starts its kernel without control groups for memory.
    #[test]
    fn limits_without_effect_are_shown() {
        let limits = KernelLimits {
            cpu_shares: true,
            cpuset: true,
            ..KernelLimits::default()
        };
        let shown = abilities(limits);
        assert_eq!(
            (&shown["MemoryLimit"], &shown["CPUSet"]),
            (&json!(false), &json!(true))
        );
        let warnings: Vec<String> = missing(limits).collect();
        assert_eq!(
            warnings,
            [
                "WARNING: No memory limit support",
                "WARNING: No swap limit support"
            ]
        );
    }
}
