//! The request that would make a container: a standalone one keeps it, of a task's it follows from its service.

use super::network;
use model::{
    ContainerSpec, CreateRequest, DeviceMapping, HostConfig, Labels, LocalContainer, LogConfig, Standalone,
    Words, container_labels,
};
use spec::{HostOptions, NamespaceMode};

const SECOND: i64 = 1_000_000_000;

/// The request that would make the container, with what its image says of it.
pub(super) fn of(container: &LocalContainer) -> CreateRequest {
    let task = &container.task;
    let default = ContainerSpec::default();
    let spec = task.spec.container_spec.as_ref().unwrap_or(&default);
    let kept = task
        .origin
        .standalone
        .as_ref()
        .and_then(Standalone::unfolded_request);
    let mut request = kept.unwrap_or_else(|| from_spec(container, spec));
    let mut env = match task.is_standalone() {
        true => spec.env.clone().unwrap_or_default(),
        false => expanded(container, spec),
    };
    env.extend(request.env.take().unwrap_or_default());
    request.env = Some(env).filter(|env| !env.is_empty());
    request.labels = Some(container_labels(task));
    if let Some(standalone) = &task.origin.standalone {
        request.host_config.restart_policy = standalone.restart;
        request.host_config.auto_remove = standalone.auto_remove;
    }
    let mut request = request.over_image(&container.image_config);
    // `--entrypoint ""` only removes the image's.
    request.entrypoint.take_if(|words| words.0 == [""]);
    request
}

/// The configuration of an image that is made of the container: the same, where the client that makes the image says nothing.
pub fn of_its_image(container: &LocalContainer, said: CreateRequest) -> CreateRequest {
    let mut own = of(container);
    if let Some(labels) = &mut own.labels {
        // They will be no tasks of its service.
        labels.retain(|name, _| !name.starts_with("com.docker.swarm."));
    }
    let mut all = said.over_image(&own);
    all.entrypoint.take_if(|words| words.0 == [""]);
    if let Some(env) = &mut all.env {
        // A name without a value removed a variable of the container's image.
        env.retain(|line| line.contains('='));
    }
    all
}

/// The environment that a service gives its task, with its templates filled in, and what the task was given of generic resources.
fn expanded(container: &LocalContainer, spec: &ContainerSpec) -> Vec<String> {
    let name = |line: &str| line.split('=').next().unwrap_or_default().to_owned();
    let named: Vec<String> = spec.env.iter().flatten().map(|line| name(line)).collect();
    let given = |line: &&String| named.contains(&name(line)) || line.starts_with("DOCKER_RESOURCE_");
    container.env.iter().filter(given).cloned().collect()
}

/// A container's labels, with those of its image.
pub(crate) fn labels(container: &LocalContainer) -> Labels {
    let mut labels = container.image_config.labels.clone().unwrap_or_default();
    labels.extend(container_labels(&container.task));
    labels
}

/// Makes the request from a service's spec, or from that of a container which an earlier release made.
fn from_spec(container: &LocalContainer, spec: &ContainerSpec) -> CreateRequest {
    let standalone = container.task.origin.standalone.as_ref();
    let words = |words: &Option<Vec<String>>| words.clone().map(Words);
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    CreateRequest {
        user: text(&spec.user),
        tty: container.terminal,
        // What a service's task reads is nothing: Swarm gives it no input either.
        open_stdin: standalone.is_some() && spec.open_stdin.unwrap_or(false),
        stdin_once: standalone.is_some_and(|standalone| standalone.stdin_once),
        cmd: words(&spec.args),
        healthcheck: spec.healthcheck.clone(),
        working_dir: text(&spec.dir),
        entrypoint: words(&spec.command),
        stop_signal: text(&spec.stop_signal),
        stop_timeout: spec
            .stop_grace_period
            .filter(|_| standalone.is_some())
            .map(|time| time / SECOND),
        host_config: Box::new(host_config(container, spec)),
        ..CreateRequest::default()
    }
}

fn host_config(container: &LocalContainer, spec: &ContainerSpec) -> HostConfig {
    let task = &container.task;
    let options = HostOptions::of(task);
    let resources = task.spec.resources.clone().unwrap_or_default();
    let (limits, reservations) = (
        resources.limits.unwrap_or_default(),
        resources.reservations.unwrap_or_default(),
    );
    let memory = limits.memory_bytes.unwrap_or(0);
    // Docker tells memory and swap together.
    let swap = match resources.swap_bytes {
        Some(-1) => -1,
        Some(swap) => memory.saturating_add(swap),
        None => 0,
    };
    let dns = spec.dns_config.clone().unwrap_or_default();
    let log = task.spec.log_driver.clone().unwrap_or_default();
    let devices = options.devices.iter().map(|device| DeviceMapping {
        path_on_host: device.path.clone(),
        path_in_container: device.target.clone(),
        cgroup_permissions: device.access.clone(),
    });
    let of_host = |set: bool| if set { "host" } else { "" }.to_owned();
    HostConfig {
        log_config: LogConfig {
            kind: log.name.unwrap_or_default(),
            config: log.options,
        },
        network_mode: network::mode(container).to_owned(),
        port_bindings: serde_json::from_value(network::bindings(container).into()).unwrap_or_default(),
        cap_add: spec.capability_add.clone(),
        cap_drop: spec.capability_drop.clone(),
        dns: Some(dns.nameservers.unwrap_or_default()),
        dns_options: Some(dns.options.unwrap_or_default()),
        dns_search: Some(dns.search.unwrap_or_default()),
        extra_hosts: network::extra_hosts(spec, task.is_standalone()),
        group_add: spec.groups.clone(),
        ipc_mode: of_host(options.ipc == NamespaceMode::Host),
        oom_score_adj: spec.oom_score_adj.unwrap_or(0),
        pid_mode: of_host(options.pid == NamespaceMode::Host),
        privileged: options.privileged,
        readonly_rootfs: spec.read_only.unwrap_or(false),
        shm_size: options
            .shm_size
            .and_then(|size| i64::try_from(size).ok())
            .unwrap_or(0),
        sysctls: spec.sysctls.clone(),
        isolation: spec.isolation.clone().unwrap_or_default(),
        memory,
        nano_cpus: limits.nano_cpus.unwrap_or(0),
        memory_reservation: reservations.memory_bytes.unwrap_or(0),
        memory_swap: swap,
        memory_swappiness: resources.memory_swappiness,
        devices: Some(devices.collect()),
        pids_limit: limits.pids,
        ulimits: Some(spec.ulimits.clone().unwrap_or_default()),
        init: spec.init,
        mounts: spec.mounts.clone(),
        ..HostConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_image_of_a_container_starts_as_the_container_did() {
        let read = |value| serde_json::from_value::<CreateRequest>(value).unwrap();
        let task = json!({
            "Spec": { "ContainerSpec": { "Env": ["A=2", "B"], "Labels": { "x": "y" } } },
            "BrambleOrigin": { "Plain": { "Request": { "Cmd": ["-v"], "User": "nobody", "ExposedPorts": { "80/tcp": {} } } } },
        });
        let container = LocalContainer {
            task: serde_json::from_value(task).unwrap(),
            image_config: Box::new(read(json!({
                "Entrypoint": ["run"], "Cmd": ["-q"], "Env": ["A=1", "B=1", "PATH=/bin"], "Volumes": { "/data": {} },
            }))),
            ..LocalContainer::default()
        };
        let all = of_its_image(&container, CreateRequest::default());
        let whole = json!({
            "Entrypoint": ["run"], "Cmd": ["-v"], "Env": ["A=2", "PATH=/bin"], "User": "nobody", "Labels": { "x": "y" },
            "ExposedPorts": { "80/tcp": {} }, "Volumes": { "/data": {} },
        });
        for (field, value) in whole.as_object().unwrap() {
            assert_eq!(json!(all)[field], *value, "{field}");
        }
        // What a client says takes the place of what it names, and an entry point of the arguments as well.
        let said = read(json!({ "Entrypoint": ["sh"], "Env": ["A=3"], "Labels": { "z": "" } }));
        let all = json!(of_its_image(&container, said));
        assert_eq!(all["Cmd"], json!(null));
        assert_eq!(all["Env"], json!(["A=3", "PATH=/bin"]));
        assert_eq!(all["Labels"], json!({ "x": "y", "z": "" }));
    }
}
