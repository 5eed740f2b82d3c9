//! `Config` and `HostConfig` as `docker inspect` shows them: what was asked for, with Docker's defaults for the rest.

use super::{display, network};
use model::{CreateRequest, HostConfig, LocalContainer, MASKED_PATHS, READONLY_PATHS, container_port};
use serde_json::{Map, Value, json};

/// Room in `/dev/shm`, in bytes.
const SHM_SIZE: i64 = 64 << 20;

/// Fields of `HostConfig` that are shown where nothing is said of them: `null`.
const NULL: [&str; 25] = [
    "Binds",
    "BlkioDeviceReadBps",
    "BlkioDeviceReadIOps",
    "BlkioDeviceWriteBps",
    "BlkioDeviceWriteIOps",
    "BlkioWeightDevice",
    "CapAdd",
    "CapDrop",
    "DeviceCgroupRules",
    "DeviceRequests",
    "Devices",
    "Dns",
    "DnsOptions",
    "DnsSearch",
    "ExtraHosts",
    "GroupAdd",
    "Links",
    "MaskedPaths",
    "MemorySwappiness",
    "OomKillDisable",
    "PidsLimit",
    "ReadonlyPaths",
    "SecurityOpt",
    "Ulimits",
    "VolumesFrom",
];
/// The same: an empty text.
const NOTHING: [&str; 13] = [
    "Cgroup",
    "CgroupParent",
    "CgroupnsMode",
    "ContainerIDFile",
    "CpusetCpus",
    "CpusetMems",
    "IpcMode",
    "Isolation",
    "NetworkMode",
    "PidMode",
    "UTSMode",
    "UsernsMode",
    "VolumeDriver",
];
/// The same: 0.
const ZERO: [&str; 16] = [
    "BlkioWeight",
    "CpuCount",
    "CpuPercent",
    "CpuPeriod",
    "CpuQuota",
    "CpuRealtimePeriod",
    "CpuRealtimeRuntime",
    "CpuShares",
    "IOMaximumBandwidth",
    "IOMaximumIOps",
    "Memory",
    "MemoryReservation",
    "MemorySwap",
    "NanoCpus",
    "OomScoreAdj",
    "ShmSize",
];
/// The same: false.
const FALSE: [&str; 4] = ["AutoRemove", "Privileged", "PublishAllPorts", "ReadonlyRootfs"];

/// Puts what is asked for over the defaults.
fn over(mut defaults: Value, asked: Value) -> Value {
    if let (Some(shown), Value::Object(asked)) = (defaults.as_object_mut(), asked) {
        shown.extend(asked);
    }
    defaults
}

/// `Config`
pub(super) fn config(container: &LocalContainer, request: &CreateRequest) -> Value {
    let asked = serde_json::to_value(request).unwrap_or_default();
    let mut shown = over(
        json!({
            "Hostname": "", "Domainname": "", "User": "", "AttachStdin": false, "AttachStdout": false, "AttachStderr": false,
            "Tty": false, "OpenStdin": false, "StdinOnce": false, "Env": null, "Cmd": null, "Image": "", "Volumes": null,
            "WorkingDir": "", "Entrypoint": null, "OnBuild": null, "Labels": {},
        }),
        asked,
    );
    if let Some(fields) = shown.as_object_mut() {
        fields.remove("HostConfig");
        fields.remove("NetworkingConfig");
    }
    if request.hostname.is_empty() {
        let domain = format!(".{}", request.domainname);
        let full = container.hostname.as_str();
        shown["Hostname"] = full.strip_suffix(&domain).unwrap_or(full).into();
    }
    shown["Image"] = display::image(container).into();
    if let Some(ports) = shown.get_mut("ExposedPorts").and_then(Value::as_object_mut) {
        // Newer clients can't read the whole answer if a port is anything else, such as a range, which older versions of Compose send
        // and images may have.
        ports.retain(|port, _| container_port(port).is_some());
    }
    shown
}

/// `HostConfig`
pub(super) fn host_config(container: &LocalContainer, request: &CreateRequest, groups: &str) -> Value {
    let host = filled_in(container, &request.host_config, groups);
    let mut defaults = Map::new();
    for (fields, value) in [
        (&NULL[..], Value::Null),
        (&NOTHING[..], json!("")),
        (&ZERO[..], json!(0)),
        (&FALSE[..], json!(false)),
    ] {
        defaults.extend(fields.iter().map(|field| ((*field).to_owned(), value.clone())));
    }
    defaults.insert("PortBindings".to_owned(), json!({}));
    defaults.insert("ConsoleSize".to_owned(), json!([0, 0]));
    let mut shown = over(defaults.into(), serde_json::to_value(&host).unwrap_or_default());
    // Their own defaults are shown as well.
    shown["LogConfig"] = json!({
        "Type": host.log_config.kind,
        "Config": host.log_config.config.clone().unwrap_or_default(),
    });
    shown["RestartPolicy"] = json!(host.restart_policy);
    shown
}

/// Adds the defaults that Docker's daemon fills in when a container is made.
fn filled_in(container: &LocalContainer, asked: &HostConfig, groups: &str) -> HostConfig {
    let mut host = asked.clone();
    let fill = |text: &mut String, default: &str| {
        if text.is_empty() {
            default.clone_into(text);
        }
    };
    fill(&mut host.log_config.kind, "json-file");
    fill(&mut host.ipc_mode, "private");
    fill(
        &mut host.cgroupns_mode,
        if groups == "2" { "private" } else { "host" },
    );
    fill(&mut host.runtime, "runc");
    network::mode(container).clone_into(&mut host.network_mode);
    if container.task.is_standalone() && host.network_mode == "default" {
        "bridge".clone_into(&mut host.network_mode);
    }
    // Those in a network of its user's are shown there.
    let links = host.links.take().filter(|_| host.network_mode == "bridge");
    let name = container.task.name();
    let links = links.iter().flatten().map(|link| display::link(link, &name));
    host.links = Some(links.collect()).filter(|links: &Vec<String>| !links.is_empty());
    if host.shm_size == 0 {
        host.shm_size = SHM_SIZE;
    }
    if host.memory > 0 && host.memory_swap == 0 {
        host.memory_swap = host.memory.saturating_mul(2);
    }
    // -1, 0 and false are what the docker command sends where nothing is said.
    host.memory_swappiness = host.memory_swappiness.filter(|value| *value != -1);
    let has_no_oom_control = groups == "2";
    host.oom_kill_disable = match host.oom_kill_disable {
        None | Some(false) => (!has_no_oom_control).then_some(false),
        set => set,
    };
    host.pids_limit = host
        .pids_limit
        .filter(|limit| *limit != 0 || was_lifted(container));
    if host.privileged {
        let options = host.security_opt.get_or_insert_default();
        if options.is_empty() {
            options.push("label=disable".to_owned());
        }
    } else {
        let list = |paths: &[&str]| paths.iter().map(|path| (*path).to_owned()).collect();
        host.masked_paths.get_or_insert_with(|| list(&MASKED_PATHS));
        host.readonly_paths.get_or_insert_with(|| list(&READONLY_PATHS));
    }
    host
}

/// True if `docker update` has lifted the limit of processes.
fn was_lifted(container: &LocalContainer) -> bool {
    let limits = container
        .task
        .spec
        .resources
        .as_ref()
        .and_then(|resources| resources.limits.as_ref());
    limits.is_some_and(|limits| limits.pids == Some(-1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_ports_are_shown_as_such() {
        let ports = json!({ "80/tcp": {}, "81": {}, "8000-8010/tcp": {}, "http/tcp": {}, "70000/tcp": {}, "+1/tcp": {}, "": {} });
        let request: CreateRequest = serde_json::from_value(json!({ "ExposedPorts": ports })).unwrap();
        let shown = config(&LocalContainer::default(), &request);
        assert_eq!(shown["ExposedPorts"], json!({ "80/tcp": {}, "81": {} }));
        let shown = config(&LocalContainer::default(), &CreateRequest::default());
        assert!(shown.get("ExposedPorts").is_none());
    }
}
