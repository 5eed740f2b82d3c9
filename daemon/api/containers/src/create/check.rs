//! Checks of a request's `HostConfig`: it is rejected in Docker's words.

use super::published_ports::numbers;
use crate::Error;
use model::{CONTAINER_MODE, CreateRequest, HostConfig, LogDriver, REPLICATED, cpu_list, device_rule};

/// Checks what a request asks for.
///
/// # Errors
/// 400; 404 for an unknown volume driver.
pub(super) fn request(request: &CreateRequest) -> Result<(), Error> {
    let host = &request.host_config;
    if host.uts_mode == "host" && !request.hostname.is_empty() {
        return invalid("conflicting options: hostname and the UTS mode");
    }
    modes(host)?;
    usage(host)?;
    if host.annotations.iter().any(|all| all.contains_key("")) {
        return invalid("invalid Annotations: the empty string is not permitted as an annotation key");
    }
    for port in request.exposed_ports.iter().flat_map(|ports| ports.keys()) {
        numbers(port.split('/').next().unwrap_or_default())?;
    }
    if let Some(gpu) = host.device_requests.iter().flatten().next() {
        let capabilities = gpu.capabilities.iter().flatten();
        let capabilities: Vec<String> = capabilities.map(|all| format!("[{}]", all.join(" "))).collect();
        return invalid(&format!(
            "could not select device driver \"{}\" with capabilities: [{}]: boards have no such drivers; pass the device itself, \
             such as --device /dev/dri",
            gpu.driver,
            capabilities.join(" ")
        ));
    }
    let driver = &host.log_config.kind;
    if LogDriver::named(driver).is_none() {
        return invalid(&format!("logger: no log driver named '{driver}' is registered"));
    }
    // Docker asks for the driver when it makes a volume.
    let named = |bind: &String| !bind.starts_with('/');
    let makes_volumes =
        request.volumes.as_ref().is_some_and(|all| !all.is_empty()) || host.binds.iter().flatten().any(named);
    let options = host
        .mounts
        .iter()
        .flatten()
        .filter_map(|mount| mount.volume_options.as_ref());
    let of_mounts = options.filter_map(|options| options.driver_config.as_ref()?.name.as_deref());
    let mut drivers = of_mounts.chain(makes_volumes.then_some(host.volume_driver.as_str()));
    match drivers.find(|name| !matches!(*name, "" | "local" | REPLICATED)) {
        Some(name) => Err(Error::NotFound(format!(
            "error looking up volume plugin {name}: plugin \"{name}\" not found"
        ))),
        None => Ok(()),
    }
}

fn invalid(text: &str) -> Result<(), Error> {
    Err(Error::Invalid(text.to_owned()))
}

fn modes(host: &HostConfig) -> Result<(), Error> {
    for (mode, kind, known) in [
        (&host.pid_mode, "PID mode", &["", "host", "private"][..]),
        (
            &host.ipc_mode,
            "IPC mode",
            &["", "host", "private", "shareable", "none"],
        ),
        (&host.uts_mode, "UTS mode", &["", "host"]),
        (&host.userns_mode, "USER mode", &["", "host"]),
        (
            &host.cgroupns_mode,
            "cgroup namespace mode",
            &["", "host", "private"],
        ),
    ] {
        let other = mode.strip_prefix(CONTAINER_MODE).is_some_and(|id| !id.is_empty());
        let can_share = matches!(kind, "PID mode" | "IPC mode");
        if !(known.contains(&mode.as_str()) || other && can_share) {
            return invalid(&format!("invalid {kind}: {mode}"));
        }
    }
    if !matches!(host.isolation.as_str(), "" | "default") {
        return invalid(&format!(
            "Invalid isolation: \"{}\". linux only supports 'default'",
            host.isolation
        ));
    }
    if !matches!(host.runtime.as_str(), "" | "runc" | "io.containerd.runc.v2") {
        return invalid(&format!(
            "unknown or invalid runtime name: {} (the choices are the default, which prefers crun, and runc)",
            host.runtime
        ));
    }
    let parent = &host.cgroup_parent;
    if parent.split('/').any(|part| matches!(part, "." | "..")) || parent.contains('\0') {
        return invalid(&format!("invalid cgroup parent: {parent}"));
    }
    Ok(())
}

/// Checks limits.
///
/// # Errors
/// 400
pub(super) fn usage(host: &HostConfig) -> Result<(), Error> {
    for (list, kind) in [(&host.cpuset_cpus, "cpus"), (&host.cpuset_mems, "mems")] {
        if !list.is_empty() && cpu_list(list).is_none() {
            return invalid(&format!("Invalid value {list} for cpuset {kind}"));
        }
    }
    if host.nano_cpus > 0 && host.cpu_period > 0 {
        return invalid("Conflicting options: Nano CPUs and CPU Period cannot both be set.");
    }
    if host.nano_cpus > 0 && host.cpu_quota > 0 {
        return invalid("Conflicting options: Nano CPUs and CPU Quota cannot both be set.");
    }
    if host.cpu_shares < 0 {
        return invalid(&format!(
            "invalid CPU shares ({}): value must be a positive integer",
            host.cpu_shares
        ));
    }
    if host.cpu_period != 0 && !(1_000..=1_000_000).contains(&host.cpu_period) {
        return invalid(
            "CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)",
        );
    }
    if host.cpu_quota > 0 && host.cpu_quota < 1_000 {
        return invalid("CPU cfs quota can not be less than 1ms (i.e. 1000)");
    }
    let weights = host
        .blkio_weight_device
        .iter()
        .flatten()
        .map(|device| device.weight);
    let mut weights = weights.chain(Some(host.blkio_weight));
    if weights.any(|weight| weight != 0 && !(10..=1000).contains(&weight)) {
        return invalid("Range of blkio weight is from 10 to 1000");
    }
    if let Some(value) = host.memory_swappiness.filter(|value| !(-1..=100).contains(value)) {
        return invalid(&format!(
            "Invalid value: {value}, valid memory swappiness range is 0-100"
        ));
    }
    if host.memory > 0 && host.memory_reservation > host.memory {
        return invalid("Minimum memory limit can not be less than memory reservation limit, see usage");
    }
    let mut rules = host.device_cgroup_rules.iter().flatten();
    match rules.find(|rule| device_rule(rule).is_none()) {
        Some(rule) => invalid(&format!("invalid device cgroup rule format: '{rule}'")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn impossible_options_are_refused_in_dockers_words() {
        for (config, says) in [
            (json!({ "CpusetCpus": "x" }), "Invalid value x for cpuset cpus"),
            (json!({ "BlkioWeight": 5 }), "from 10 to 1000"),
            (json!({ "PidMode": "container:" }), "invalid PID mode: container:"),
            (json!({ "UsernsMode": "container:x" }), "invalid USER mode"),
            (
                json!({ "DeviceCgroupRules": ["c 1 r"] }),
                "invalid device cgroup rule format: 'c 1 r'",
            ),
            (json!({ "Isolation": "hyperv" }), "linux only supports 'default'"),
            (json!({ "Runtime": "kata" }), "runtime name: kata"),
            (json!({ "CgroupParent": "a/../b" }), "cgroup parent"),
            (json!({ "NanoCpus": 5, "CpuQuota": 5000 }), "Conflicting options"),
            (json!({ "MemorySwappiness": 101 }), "range is 0-100"),
            (
                json!({ "VolumeDriver": "rexray", "Binds": ["data:/data"] }),
                "plugin \"rexray\" not found",
            ),
            (
                json!({ "LogConfig": { "Type": "asdf" } }),
                "no log driver named 'asdf' is registered",
            ),
            (
                json!({ "DeviceRequests": [{ "Count": -1, "Capabilities": [["gpu"]] }] }),
                "capabilities: [[gpu]]",
            ),
        ] {
            let body: CreateRequest = serde_json::from_value(json!({ "HostConfig": config })).unwrap();
            let refused = request(&body).unwrap_err();
            assert!(
                refused.to_string().contains(says)
                    && refused.status() == if says.contains("plugin") { 404 } else { 400 },
                "{refused}"
            );
        }
    }

    #[test]
    fn exposed_ports_have_numbers() {
        for (port, is_taken) in [
            ("80/tcp", true),
            ("80", true),
            ("3000-3005", true),
            ("http/tcp", false),
        ] {
            let body = json!({ "ExposedPorts": { port: {} } });
            let checked = request(&serde_json::from_value(body).unwrap());
            assert_eq!(checked.is_ok(), is_taken, "{port}");
        }
    }
}
