//! Validation of a container's spec. Errors that managers can detect are rejected when the service is created, in the wording of
//! Docker's engine; errors that only a board can detect fail the task.

use super::mounts::mount;
use super::{file_references, invalid_container};
use crate::template::{self, TemplateBoard};
use model::errdefs::{Error, Reason};
use model::{ContainerSpec, HealthConfig, Privileges, ResourceRequirements, Task, Ulimit};
use std::collections::BTreeSet;

/// Checks a container's spec, its templates too.
///
/// # Errors
/// [`Error::Invalid`] or [`Error::Unimplemented`], with what is wrong.
pub(super) fn container(spec: &ContainerSpec) -> Result<(), Error> {
    literal(spec)?;
    // Expand the templates with an empty task, as swarmkit does, so that their errors are rejected early.
    let nobody = template::fields(&Task::default(), &TemplateBoard::default());
    template::expand(spec, &nobody).map(drop).map_err(Error::invalid)
}

/// Validates a container's spec without templates: template syntax is taken literally.
///
/// # Errors
/// [`Error::Invalid`] or [`Error::Unimplemented`], with what is wrong.
pub(super) fn literal(spec: &ContainerSpec) -> Result<(), Error> {
    let image = spec.image.as_deref().unwrap_or_default();
    if image.is_empty() {
        return Err(invalid_container("image reference must be provided"));
    }
    if image.contains(|c: char| c.is_whitespace() || c.is_control()) || image.len() > 4096 {
        return Err(invalid_container(format!(
            "\"{image}\" is not a valid repository/tag"
        )));
    }
    file_references::references(spec)?;
    if let Some(check) = &spec.healthcheck {
        health(check)?;
    }
    if spec.stop_grace_period.is_some_and(|period| period < 0) {
        return Err(invalid_container("StopGracePeriod cannot be negative"));
    }
    let signal = spec.stop_signal.as_deref().unwrap_or_default();
    if !signal.is_empty() && model::signal(signal).is_none() {
        return Err(invalid_container(format!("invalid signal: {signal}")));
    }
    names(spec)?;
    spec.ulimits.iter().flatten().try_for_each(ulimit)?;
    spec.privileges.as_ref().map_or(Ok(()), privileges)?;
    if !matches!(spec.isolation.as_deref(), None | Some("" | "default")) {
        return Err(Error::Unimplemented(
            "isolation modes are only supported on Windows: use default".to_owned(),
        ));
    }
    if let Some(score) = spec.oom_score_adj
        && !(-1000..=1000).contains(&score)
    {
        return Err(invalid_container(format!(
            "Invalid value {score}, range for oom score adj is [-1000, 1000]"
        )));
    }
    let mut targets = BTreeSet::new();
    for one in spec.mounts.iter().flatten() {
        mount(one).map_err(|error| error.because(Reason::InvalidMount))?;
        let target = one.target.as_deref().unwrap_or_default();
        if !targets.insert(target.trim_end_matches('/')) {
            return Err(
                invalid_container(format!("duplicate mount point: {target}")).because(Reason::InvalidMount)
            );
        }
    }
    Ok(())
}

/// Names of capabilities, environment and kernel settings.
fn names(spec: &ContainerSpec) -> Result<(), Error> {
    for (field, names) in [
        ("CapAdd", &spec.capability_add),
        ("CapDrop", &spec.capability_drop),
    ] {
        for name in names.iter().flatten() {
            model::capability(name)
                .map_err(|error| invalid_container(format!("invalid {field}: {error}")))?;
        }
    }
    for line in spec.env.iter().flatten() {
        if line.is_empty() || line.starts_with('=') || line.contains('\0') {
            return Err(invalid_container(format!("invalid environment variable: {line}")));
        }
    }
    let dns = spec.dns_config.iter();
    for server in dns.flat_map(|dns| dns.nameservers.iter().flatten()) {
        if server.parse::<std::net::IpAddr>().is_err() {
            return Err(invalid_container(format!(
                "DNSConfig: {server} is not an ip address"
            )));
        }
    }
    for setting in spec.sysctls.iter().flatten().map(|(setting, _)| setting) {
        if !model::is_namespaced(setting, false) {
            return Err(invalid_container(format!(
                "sysctl '{setting}' is not allowed: it is not namespaced, and would affect the whole board"
            )));
        }
    }
    for line in spec.hosts.iter().flatten() {
        let mut words = line.split_whitespace();
        let address = words.next().unwrap_or_default();
        // Docker's placeholder for the container's board, which substitutes its address.
        let is_address = address == "host-gateway" || address.parse::<std::net::IpAddr>().is_ok();
        if !is_address || words.next().is_none() {
            return Err(invalid_container(format!(
                "invalid host \"{line}\": expected an IP address followed by names"
            )));
        }
    }
    Ok(())
}

fn ulimit(limit: &Ulimit) -> Result<(), Error> {
    let Ulimit { name, hard, soft } = limit;
    if !model::ULIMITS.contains(&name.as_str()) {
        return Err(invalid_container(format!("invalid ulimit type: {name}")));
    }
    // -1 is "without limit".
    if *hard >= 0 && (soft > hard || *soft < 0) {
        return Err(invalid_container(format!(
            "ulimit soft limit must be less than or equal to hard limit: {soft} > {hard}"
        )));
    }
    Ok(())
}

fn privileges(privileges: &Privileges) -> Result<(), Error> {
    if privileges.credential_spec.is_some() {
        return Err(Error::Unimplemented(
            "credential specs are only supported on Windows".to_owned(),
        ));
    }
    let selinux = privileges.selinux_context.as_ref();
    if selinux.is_some_and(|selinux| selinux.disable != Some(true)) {
        return Err(Error::Unimplemented(
            "SELinux contexts are not supported: boards have no SELinux".to_owned(),
        ));
    }
    if let Some(seccomp) = &privileges.seccomp {
        let profile = seccomp.profile.as_deref().unwrap_or_default();
        match seccomp.mode.as_deref().unwrap_or_default() {
            "" | "default" | "unconfined" if profile.is_empty() => {}
            "custom" if !profile.is_empty() => {}
            "custom" => return Err(invalid_container("a custom seccomp mode needs a profile")),
            "" | "default" | "unconfined" => {
                return Err(invalid_container("a seccomp profile requires the mode custom"));
            }
            other => {
                return Err(invalid_container(format!("unknown seccomp mode {other}")));
            }
        }
    }
    let mode = privileges
        .app_armor
        .as_ref()
        .and_then(|armor| armor.mode.as_deref());
    match mode.unwrap_or_default() {
        // Boards have no AppArmor profile of their own: both mean the same.
        "" | "default" | "disabled" => Ok(()),
        other => Err(invalid_container(format!("unknown AppArmor mode {other}"))),
    }
}

/// Docker's rules and words.
fn health(check: &HealthConfig) -> Result<(), Error> {
    /// Nanoseconds.
    const MILLISECOND: i64 = 1_000_000;
    for (name, time) in [
        ("Interval", check.interval),
        ("Timeout", check.timeout),
        ("StartPeriod", check.start_period),
        ("StartInterval", check.start_interval),
    ] {
        if time.is_some_and(|nanos| nanos != 0 && nanos < MILLISECOND) {
            return Err(invalid_container(format!(
                "{name} in Healthcheck cannot be less than 1ms"
            )));
        }
    }
    if check.retries.is_some_and(|retries| retries < 0) {
        return Err(invalid_container("Retries in Healthcheck cannot be negative"));
    }
    Ok(())
}

/// Validates swap and swappiness (API 1.52).
///
/// # Errors
/// [`Error::Invalid`]
pub(super) fn swap(resources: &ResourceRequirements) -> Result<(), Error> {
    let limit = resources.limits.as_ref().and_then(|limits| limits.memory_bytes);
    if resources.swap_bytes.is_some_and(|bytes| bytes < -1) {
        return Err(Error::invalid(
            "invalid swap limit: must be positive, or -1 for none",
        ));
    }
    if resources.swap_bytes.is_some_and(|bytes| bytes > 0) && limit.unwrap_or(0) <= 0 {
        return Err(Error::invalid("a swap limit needs a memory limit"));
    }
    if let Some(value) = resources.memory_swappiness
        && !(-1..=100).contains(&value)
    {
        return Err(Error::invalid(format!(
            "invalid value: {value}, valid memory swappiness range is 0-100"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn refused(part: serde_json::Value) -> String {
        let mut spec = json!({ "Image": "busybox" });
        if let (Some(spec), Some(part)) = (spec.as_object_mut(), part.as_object()) {
            spec.extend(part.clone());
        }
        let spec: ContainerSpec = serde_json::from_value(spec).unwrap();
        container(&spec).map_or_else(|refusal| refusal.to_string(), |()| String::new())
    }

    #[test]
    fn what_can_be_is_taken() {
        for good in [
            json!({}),
            json!({ "CapabilityAdd": ["NET_ADMIN", "CAP_SYS_TIME"], "CapabilityDrop": ["ALL"] }),
            json!({ "StopSignal": "SIGRTMIN+3", "OomScoreAdj": -500, "Isolation": "default" }),
            json!({ "Sysctls": { "net.core.somaxconn": "1024" }, "Hosts": ["10.0.0.1 a b"] }),
            json!({ "Ulimits": [{ "Name": "nofile", "Soft": 10, "Hard": 20 }, { "Name": "core", "Soft": -1, "Hard": -1 }] }),
            json!({ "Mounts": [
                { "Type": "volume", "Source": "a{{.Task.Slot}}", "Target": "/a", "VolumeOptions": { "Subpath": "x/y" } },
                { "Type": "volume", "Target": "/b" },
                { "Type": "bind", "Source": "/srv", "Target": "/c", "ReadOnly": true, "Consistency": "cached",
                  "BindOptions": { "Propagation": "rslave", "ReadOnlyForceRecursive": true } },
                { "Type": "tmpfs", "Target": "/d", "TmpfsOptions": { "SizeBytes": 4096, "Options": [["exec"]] } },
            ] }),
            json!({ "Privileges": { "SELinuxContext": { "Disable": true }, "Seccomp": { "Mode": "unconfined" },
                    "AppArmor": { "Mode": "disabled" }, "NoNewPrivileges": true } }),
        ] {
            assert_eq!(refused(good.clone()), "", "{good}");
        }
    }

    #[test]
    fn impossible_options_are_rejected_with_an_explanation() {
        for (bad, words) in [
            (
                json!({ "CapabilityAdd": ["FLY"] }),
                "invalid CapAdd: unknown capability: \"CAP_FLY\"",
            ),
            (json!({ "StopSignal": "SIGNOPE" }), "invalid signal: SIGNOPE"),
            (json!({ "OomScoreAdj": 1001 }), "[-1000, 1000]"),
            (json!({ "Isolation": "hyperv" }), "Windows"),
            (
                json!({ "Sysctls": { "kernel.panic": "1" } }),
                "'kernel.panic' is not allowed",
            ),
            (json!({ "Hosts": ["a 10.0.0.1"] }), "invalid host"),
            (json!({ "Env": ["=x"] }), "invalid environment variable"),
            (
                json!({ "Env": ["A={{.Nope}}"] }),
                "expanding env failed: template: can't evaluate field Nope",
            ),
            (json!({ "Hostname": "{{.Task.Slot" }), "expanding hostname failed"),
            (
                json!({ "Ulimits": [{ "Name": "nofile", "Soft": 30, "Hard": 20 }] }),
                "30 > 20",
            ),
            (
                json!({ "Privileges": { "CredentialSpec": { "File": "x" } } }),
                "Windows",
            ),
            (
                json!({ "Privileges": { "SELinuxContext": { "User": "x" } } }),
                "SELinux",
            ),
            (
                json!({ "Privileges": { "Seccomp": { "Mode": "custom" } } }),
                "needs a profile",
            ),
            (
                json!({ "Mounts": [{ "Type": "bind", "Source": "srv", "Target": "/a" }] }),
                "absolute path: srv",
            ),
            (
                json!({ "Mounts": [{ "Type": "volume", "Source": "_x", "Target": "/a" }] }),
                "invalid characters",
            ),
            (
                json!({ "Mounts": [{ "Type": "volume", "Source": "/x", "Target": "/a" }] }),
                "must not be an absolute",
            ),
            (
                json!({ "Mounts": [{ "Type": "tmpfs", "Source": "x", "Target": "/a" }] }),
                "source must be empty",
            ),
            (
                json!({ "Mounts": [{ "Type": "cluster", "Source": "x", "Target": "/a" }] }),
                "CSI",
            ),
            (
                json!({ "Mounts": [{ "Type": "npipe", "Source": "x", "Target": "/a" }] }),
                "npipe",
            ),
            (
                json!({ "Mounts": [{ "Type": "volume", "Source": "xx", "Target": "a" }] }),
                "mount target",
            ),
            (
                json!({ "Mounts": [{ "Type": "volume", "Source": "xx", "Target": "/a",
                                     "VolumeOptions": { "DriverConfig": { "Name": "rexray" } } }] }),
                "plugin \"rexray\" not found",
            ),
            (
                json!({ "Mounts": [{ "Type": "volume", "Source": "xx", "Target": "/a", "VolumeOptions": { "Subpath": "../x" } }] }),
                "within the volume",
            ),
            (
                json!({ "Mounts": [{ "Type": "tmpfs", "Target": "/a" }, { "Type": "tmpfs", "Target": "/a/" }] }),
                "duplicate mount point: /a",
            ),
        ] {
            let said = refused(bad.clone());
            assert!(said.contains(words), "{bad}: {said}");
        }
    }

    #[test]
    fn swap_goes_with_memory() {
        let check = |text: serde_json::Value| swap(&serde_json::from_value(text).unwrap());
        assert!(check(json!({ "Limits": { "MemoryBytes": 8 << 20 }, "SwapBytes": 1 << 20 })).is_ok());
        assert!(check(json!({ "SwapBytes": 1 << 20 })).is_err());
        assert!(check(json!({ "SwapBytes": -1 })).is_ok());
        assert!(check(json!({ "MemorySwappiness": 101 })).is_err());
    }
}
