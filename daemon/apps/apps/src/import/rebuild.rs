//! Writes a compose file from what `docker inspect` shows. Pure.

use super::old::{Container, OldProject, destination};
use crate::api::{items, members, text};
use crate::cluster::volume_name;
use crate::problem::{Problem, Severity};
use crate::source::{Source, Value};
use crate::{names, secrets};
use serde_json::{Map, Value as Json, json};
use std::collections::BTreeMap;

/// Keys of a service, with their fields in `Config`. Values that come from the image are left out.
const CONFIG: [(&str, &str); 7] = [
    ("command", "Cmd"),
    ("entrypoint", "Entrypoint"),
    ("stdin_open", "OpenStdin"),
    ("stop_signal", "StopSignal"),
    ("tty", "Tty"),
    ("user", "User"),
    ("working_dir", "WorkingDir"),
];

/// Keys of a service, with their fields in `HostConfig`.
const HOST_CONFIG: [(&str, &str); 18] = [
    ("cap_add", "CapAdd"),
    ("cap_drop", "CapDrop"),
    ("cpuset", "CpusetCpus"),
    ("device_cgroup_rules", "DeviceCgroupRules"),
    ("dns", "Dns"),
    ("dns_opt", "DnsOptions"),
    ("dns_search", "DnsSearch"),
    ("extra_hosts", "ExtraHosts"),
    ("group_add", "GroupAdd"),
    ("init", "Init"),
    ("mem_limit", "Memory"),
    ("mem_reservation", "MemoryReservation"),
    ("pid", "PidMode"),
    ("pids_limit", "PidsLimit"),
    ("privileged", "Privileged"),
    ("read_only", "ReadonlyRootfs"),
    ("security_opt", "SecurityOpt"),
    ("sysctls", "Sysctls"),
];

const DEFAULT_SHM_SIZE: u64 = 64 << 20;

/// The source for a project without a readable file, and what that source lacks.
pub fn rebuild(old: &OldProject) -> (Source, Vec<Problem>) {
    let (mut file, mut variables) = (json!({}), BTreeMap::new());
    let note = "The compose file is written from the containers' settings. If you have the original, name it with --file.";
    let mut problems = vec![Problem::new(Severity::Note, None, note)];
    for container in &old.containers {
        let key = container.service();
        if file["services"][&key].is_object() {
            file["services"][&key]["deploy"]["replicas"] = old
                .containers
                .iter()
                .filter(|other| other.service() == key)
                .count()
                .into();
            continue;
        }
        let mut service = program(container);
        add_host_settings(&mut service, &container.details["HostConfig"]);
        add_network(&mut service, container, old, &mut file);
        lift_passwords(&key, &mut service, &mut variables);
        for (other, condition) in container
            .dependencies()
            .filter(|(other, _)| old.container(other).is_some())
        {
            service["depends_on"][other]["condition"] = condition.into();
        }
        let mounts = container
            .mounts()
            .map(|one| mount(one, container, old, &mut file))
            .collect();
        set(&mut service, "volumes", mounts);
        file["services"][&key] = service;
        let lost = left_out(container);
        if !lost.is_empty() {
            problems.push(Problem::new(
                Severity::Warning,
                None,
                format!("{key}: the file lacks {}.", lost.join(", ")),
            ));
        }
    }
    (
        Source {
            file: secrets::without_tokens(&yaml(&file)),
            variables,
            ..Source::default()
        },
        problems,
    )
}

/// Turns a service's passwords into secret variables: every role can read the file.
fn lift_passwords(key: &str, service: &mut Json, variables: &mut BTreeMap<String, Value>) {
    let environment = service.get_mut("environment").and_then(Json::as_object_mut);
    for (name, value) in environment.into_iter().flatten() {
        let secret = Value::guess(name, text(value).to_owned());
        if !secret.is_secret() {
            continue;
        }

        let word = |text: &str| names::slug(text).replace('-', "_").to_ascii_uppercase();
        let mut variable = word(name);
        while !crate::variables::is_name(&variable)
            || variables.get(&variable).is_some_and(|other| *other != secret)
        {
            variable = format!("OF_{}_{variable}", word(key));
        }
        *value = secrets::token(&variable).into();
        variables.insert(variable, secret);
    }
}

/// Sets a key, unless the value is the Engine API's way to say nothing.
fn set(service: &mut Json, key: &str, value: Json) {
    if ![
        Json::Null,
        json!(false),
        json!(0),
        json!(""),
        json!([]),
        json!({}),
    ]
    .contains(&value)
    {
        service[key] = value;
    }
}

fn program(container: &Container) -> Json {
    let (config, image) = (&container.details["Config"], &container.image["Config"]);
    let mut service = json!({ "image": container.image_name() });
    // Another entrypoint discards the image's command.
    let has_entrypoint = items(&config["Entrypoint"]) != items(&image["Entrypoint"]);
    if has_entrypoint {
        service["entrypoint"] = json!([]);
    }
    for (key, field) in CONFIG {
        if config[field] != image[field] || key == "command" && has_entrypoint {
            set(&mut service, key, config[field].clone());
        }
    }
    let variables = items(&config["Env"])
        .iter()
        .filter(|line| !items(&image["Env"]).contains(line));
    for (name, value) in variables.filter_map(|line| text(line).split_once('=')) {
        service["environment"][name] = value.into();
    }
    let is_own = |(name, value): &(&String, &Json)| {
        !name.starts_with("com.docker.") && image["Labels"][*name] != **value
    };
    for (name, value) in members(&config["Labels"]).filter(is_own) {
        service["labels"][name] = value.clone();
    }
    if let Some(seconds) = config["StopTimeout"].as_u64() {
        service["stop_grace_period"] = format!("{seconds}s").into();
    }
    if config["Healthcheck"] != image["Healthcheck"] {
        set(&mut service, "healthcheck", health_check(&config["Healthcheck"]));
    }
    service
}

fn health_check(old: &Json) -> Json {
    let mut check = json!({});
    set(&mut check, "test", old["Test"].clone());
    set(&mut check, "retries", old["Retries"].clone());
    for (key, field) in [
        ("interval", "Interval"),
        ("start_period", "StartPeriod"),
        ("timeout", "Timeout"),
    ] {
        if let Some(nanoseconds @ 1..) = old[field].as_u64() {
            check[key] = format!("{}ms", nanoseconds / 1_000_000).into();
        }
    }
    check
}

fn add_host_settings(service: &mut Json, host: &Json) {
    for (key, field) in HOST_CONFIG {
        set(service, key, host[field].clone());
    }
    set(service, "restart", host["RestartPolicy"]["Name"].clone());
    set(
        service,
        "shm_size",
        json!(host["ShmSize"].as_u64().filter(|size| *size != DEFAULT_SHM_SIZE)),
    );
    set(
        service,
        "cpus",
        json!(
            host["NanoCpus"]
                .as_f64()
                .filter(|cpus| *cpus > 0.0)
                .map(|cpus| cpus / 1e9)
        ),
    );
    let device = |one: &Json| format!("{}:{}", text(&one["PathOnHost"]), text(&one["PathInContainer"]));
    set(
        service,
        "devices",
        items(&host["Devices"]).iter().map(device).collect(),
    );
    let short = members(&host["Tmpfs"]).map(|(path, options)| {
        format!("{path}:{}", text(options))
            .trim_end_matches(':')
            .to_owned()
    });
    let long = items(&host["Mounts"])
        .iter()
        .filter(|mount| mount["Type"] == "tmpfs");
    set(
        service,
        "tmpfs",
        short
            .chain(long.map(|mount| text(&mount["Target"]).to_owned()))
            .collect(),
    );
    for limit in items(&host["Ulimits"]) {
        service["ulimits"][text(&limit["Name"])] = json!({ "soft": limit["Soft"], "hard": limit["Hard"] });
    }
}

fn add_network(service: &mut Json, container: &Container, old: &OldProject, file: &mut Json) {
    let details = &container.details;
    let mode = text(&details["HostConfig"]["NetworkMode"]);
    if let Some(id) = mode.strip_prefix("container:") {
        let owner = old.containers.iter().find(|other| other.details["Id"] == id);
        service["network_mode"] = owner
            .map_or_else(|| mode.to_owned(), |owner| format!("service:{}", owner.service()))
            .into();
        return;
    }
    if ["host", "none"].contains(&mode) {
        service["network_mode"] = mode.into();
        return;
    }
    if !text(&details["Id"]).starts_with(text(&details["Config"]["Hostname"])) {
        service["hostname"] = details["Config"]["Hostname"].clone();
    }
    let aliases =
        members(&details["NetworkSettings"]["Networks"]).flat_map(|(_, network)| items(&network["Aliases"]));
    let aliases = aliases.map(text).chain([container.name()]);
    let aliases: std::collections::BTreeSet<&str> = aliases
        .filter(|alias| *alias != container.service() && !text(&details["Id"]).starts_with(*alias))
        .collect();

    // Other projects may be on the container's networks too.
    let own = format!("{}_default", old.name);
    let shared: Vec<&String> = container.networks().filter(|name| **name != own).collect();
    for name in &shared {
        file["networks"][*name]["external"] = true.into();
        service["networks"][*name]["aliases"] = json!(aliases);
    }
    let needs_default = if shared.is_empty() {
        !aliases.is_empty()
    } else {
        container.networks().any(|name| *name == own)
    };
    if needs_default {
        service["networks"]["default"]["aliases"] = json!(aliases);
    }

    let mut ports = Vec::new();
    for (target, bindings) in members(&details["HostConfig"]["PortBindings"]) {
        ports.extend(items(bindings).iter().map(|binding| {
            match (text(&binding["HostIp"]), text(&binding["HostPort"])) {
                ("" | "0.0.0.0" | "::", "") => target.clone(),
                ("" | "0.0.0.0" | "::", port) => format!("{port}:{target}"),
                (address, port) if address.contains(':') => format!("[{address}]:{port}:{target}"),
                (address, port) => format!("{address}:{port}:{target}"),
            }
        }));
    }
    ports.dedup();
    set(service, "ports", ports.into());
}

/// An entry of a service's `volumes`. A named volume is added to the `file`.
fn mount(old: &Json, container: &Container, project: &OldProject, file: &mut Json) -> Json {
    let (name, target) = (volume_name(old), destination(old));
    let mut new = json!({ "type": old["Type"], "target": target });
    set(&mut new, "read_only", (old["RW"] == false).into());
    let is_anonymous = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    if old["Type"] == "bind" {
        new["source"] = old["Source"].clone();
    } else if !is_anonymous {
        new["source"] = name.into();
        file["volumes"][name] = project
            .volume_settings(name)
            .unwrap_or_else(|| json!({ "name": name }));
    }
    let asked = items(&container.details["HostConfig"]["Mounts"])
        .iter()
        .find(|asked| asked["Target"] == target);
    if let Some(subpath) = asked.and_then(|asked| asked["VolumeOptions"]["Subpath"].as_str()) {
        new["volume"]["subpath"] = subpath.into();
    }
    new
}

/// The container's settings that lead out of the project, as phrases.
fn left_out(container: &Container) -> Vec<String> {
    let host = &container.details["HostConfig"];
    let mut all = Vec::new();
    for (is_used, phrase) in [
        (!items(&host["Links"]).is_empty(), "the links to other containers"),
        (!items(&host["DeviceRequests"]).is_empty(), "the GPU"),
        (host["PublishAllPorts"] == true, "the ports of --publish-all"),
    ] {
        all.extend(is_used.then(|| phrase.to_owned()));
    }
    all
}

/// A compose file in which nothing is a variable. Lists and scalars are written as JSON, which is YAML too.
pub(super) fn yaml(file: &Json) -> String {
    file.as_object().map(|map| block(map, "")).unwrap_or_default()
}

fn block(map: &Map<String, Json>, indent: &str) -> String {
    let mut out = String::new();
    for (key, value) in map {
        let is_word = key.starts_with(|first: char| first.is_ascii_alphabetic())
            && key
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
            && !["true", "false", "null"].contains(&key.to_lowercase().as_str());
        let key = if is_word {
            key.clone()
        } else {
            json!(key).to_string()
        };
        let literal = |value: &Json| value.to_string().replace('$', "$$");
        out += &match value {
            Json::Object(inner) if !inner.is_empty() => {
                format!("{indent}{key}:\n{}", block(inner, &format!("{indent}  ")))
            }
            Json::Array(list) if !list.is_empty() => {
                let lines: Vec<String> = list
                    .iter()
                    .map(|item| format!("{indent}  - {}\n", literal(item)))
                    .collect();
                format!("{indent}{key}:\n{}", lines.concat())
            }
            _ => format!("{indent}{key}: {}\n", literal(value)),
        };
    }
    out
}
