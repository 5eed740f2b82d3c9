//! Keys that map to one field of a service's spec, and keys that have no effect.

use crate::api::{members, text};
use crate::problem::Severity;
use serde_json::Value as Json;

/// Converts a value of Compose into one of the Engine API.
type Convert = fn(Json) -> Json;

const CONTAINER: [(&str, &str, Convert); 22] = [
    ("cap_add", "CapabilityAdd", same),
    ("cap_drop", "CapabilityDrop", same),
    ("dns", "DNSConfig.Nameservers", same),
    ("dns_opt", "DNSConfig.Options", same),
    ("dns_search", "DNSConfig.Search", same),
    ("group_add", "Groups", same),
    ("healthcheck.interval", "Healthcheck.Interval", nanoseconds),
    ("healthcheck.retries", "Healthcheck.Retries", number),
    (
        "healthcheck.start_interval",
        "Healthcheck.StartInterval",
        nanoseconds,
    ),
    ("healthcheck.start_period", "Healthcheck.StartPeriod", nanoseconds),
    ("healthcheck.timeout", "Healthcheck.Timeout", nanoseconds),
    ("hostname", "Hostname", same),
    ("init", "Init", same),
    ("isolation", "Isolation", same),
    ("oom_score_adj", "OomScoreAdj", number),
    ("read_only", "ReadOnly", same),
    ("stdin_open", "OpenStdin", same),
    ("stop_grace_period", "StopGracePeriod", nanoseconds),
    ("stop_signal", "StopSignal", same),
    ("tty", "TTY", same),
    ("user", "User", same),
    ("working_dir", "Dir", same),
];

/// Of two keys for one field, the later wins.
const TASK: [(&str, &str, Convert); 16] = [
    ("sysctls", "ContainerSpec.Sysctls", same),
    ("cpus", "Resources.Limits.NanoCPUs", nano_cpus),
    ("mem_limit", "Resources.Limits.MemoryBytes", number),
    ("mem_reservation", "Resources.Reservations.MemoryBytes", number),
    ("pids_limit", "Resources.Limits.Pids", number),
    (
        "deploy.resources.limits.cpus",
        "Resources.Limits.NanoCPUs",
        nano_cpus,
    ),
    (
        "deploy.resources.limits.memory",
        "Resources.Limits.MemoryBytes",
        number,
    ),
    ("deploy.resources.limits.pids", "Resources.Limits.Pids", number),
    (
        "deploy.resources.reservations.cpus",
        "Resources.Reservations.NanoCPUs",
        nano_cpus,
    ),
    (
        "deploy.resources.reservations.memory",
        "Resources.Reservations.MemoryBytes",
        number,
    ),
    (
        "deploy.placement.max_replicas_per_node",
        "Placement.MaxReplicas",
        number,
    ),
    ("deploy.restart_policy.delay", "RestartPolicy.Delay", nanoseconds),
    (
        "deploy.restart_policy.max_attempts",
        "RestartPolicy.MaxAttempts",
        number,
    ),
    (
        "deploy.restart_policy.window",
        "RestartPolicy.Window",
        nanoseconds,
    ),
    ("logging.driver", "LogDriver.Name", same),
    ("logging.options", "LogDriver.Options", same),
];

/// The keys of `update_config` and `rollback_config`.
const UPDATE: [(&str, &str, Convert); 6] = [
    ("delay", "Delay", nanoseconds),
    ("failure_action", "FailureAction", same),
    ("max_failure_ratio", "MaxFailureRatio", same),
    ("monitor", "Monitor", nanoseconds),
    ("order", "Order", same),
    ("parallelism", "Parallelism", number),
];

/// Keys whose wish is always met: services reach each other's ports, and the loader has applied the others.
const FULFILLED: [&str; 6] = [
    "attach",
    "env_file",
    "expose",
    "extends",
    "label_file",
    "profiles",
];

/// Beginnings of keys without effect whose loss is harmless, or for which there is advice. Other keys get a plain warning.
const WITHOUT_EFFECT: [(&str, Severity, &str); 13] = [
    ("annotations", Severity::Note, ""),
    ("blkio_config", Severity::Note, ": disks are shared evenly"),
    ("cpu", Severity::Note, ": limit the processor time with cpus"),
    ("develop", Severity::Note, ": it is for docker compose watch"),
    (
        "mem_swappiness",
        Severity::Note,
        ": limit the swap with memswap_limit",
    ),
    ("oom_kill_disable", Severity::Note, ": use oom_score_adj"),
    ("storage_opt", Severity::Note, ""),
    (
        "device_cgroup_rules",
        Severity::Warning,
        ": name the devices under devices",
    ),
    (
        "deploy.resources.reservations.devices",
        Severity::Warning,
        ": name the GPU under devices, such as /dev/dri",
    ),
    (
        "gpus",
        Severity::Warning,
        ": name the GPU under devices, such as /dev/dri",
    ),
    (
        "external_links",
        Severity::Warning,
        ": join the other app's network, with external: true",
    ),
    (
        "post_start",
        Severity::Warning,
        ": run the command from the entrypoint, or in a service of its own",
    ),
    (
        "pre_stop",
        Severity::Warning,
        ": run the command from the entrypoint",
    ),
];

fn same(value: Json) -> Json {
    value
}

/// Compose prints sizes as texts. Any other text stays, and is reported when the spec is parsed.
pub(super) fn number(value: Json) -> Json {
    text(&value).parse::<i64>().map_or(value, Json::from)
}

fn nanoseconds(value: Json) -> Json {
    model::duration::parse(text(&value))
        .and_then(|duration| i64::try_from(duration.as_nanos()).ok())
        .map_or(value, Json::from)
}

fn nano_cpus(value: Json) -> Json {
    let cpus = value.as_f64().or_else(|| text(&value).parse().ok());
    cpus.map_or(value, |cpus| Json::from((cpus * 1e9).round() as i64))
}

/// Takes the value at a path such as `deploy.mode` out of an object.
pub(crate) fn take(from: &mut Json, path: &str) -> Json {
    let found = path.split('.').try_fold(from, |value, key| value.get_mut(key));
    found.map(Json::take).unwrap_or_default()
}

/// Sets a field of a spec, unless the value is empty.
pub(super) fn put(spec: &mut Json, path: &str, value: Json) {
    if !value.is_null() && value.as_array().is_none_or(|items| !items.is_empty()) {
        *path.split('.').fold(spec, |value, key| &mut value[key]) = value;
    }
}

fn copy_all(table: &[(&str, &str, Convert)], from: &mut Json, to: &mut Json) {
    for (key, field, convert) in table {
        put(to, field, convert(take(from, key)));
    }
}

/// Moves the keys of the tables from a service to its spec.
pub(super) fn copy(service: &mut Json, spec: &mut Json) {
    copy_all(&CONTAINER, service, &mut spec["TaskTemplate"]["ContainerSpec"]);
    copy_all(&TASK, service, &mut spec["TaskTemplate"]);
    put(spec, "EndpointSpec.Mode", take(service, "deploy.endpoint_mode"));
    for (key, field) in [
        ("/deploy/update_config", "UpdateConfig"),
        ("/deploy/rollback_config", "RollbackConfig"),
    ] {
        if let Some(config) = service.pointer_mut(key) {
            spec[field]["Parallelism"] = 1.into();
            copy_all(&UPDATE, config, &mut spec[field]);
        }
    }
    for key in FULFILLED {
        take(service, key);
    }
}

/// The first key for a field of a container's or a task's spec.
pub(crate) fn of_field(field: &str) -> Option<&'static str> {
    CONTAINER
        .iter()
        .chain(&TASK)
        .find(|(_, known, _)| *known == field)
        .map(|(key, ..)| *key)
}

/// The paths of the keys that still have a value.
pub(super) fn left(value: &Json) -> Vec<String> {
    let mut paths = Vec::new();
    for (key, value) in members(value).filter(|(key, _)| !key.starts_with("x-")) {
        let is_whole = WITHOUT_EFFECT.iter().any(|(known, ..)| known == key);
        match value {
            Json::Null | Json::Bool(false) => {}
            Json::Array(items) if items.is_empty() => {}
            Json::Object(_) if !is_whole => {
                paths.extend(left(value).into_iter().map(|path| format!("{key}.{path}")))
            }
            _ => paths.push(key.clone()),
        }
    }
    paths
}

/// The weight of a key that is left, and advice.
pub(super) fn without_effect(key: &str) -> (Severity, &'static str) {
    let known = WITHOUT_EFFECT.iter().find(|(known, ..)| key.starts_with(known));
    known.map_or((Severity::Warning, ""), |(_, severity, advice)| {
        (*severity, advice)
    })
}
