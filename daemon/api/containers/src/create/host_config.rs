//! `HostConfig`: options of a container that concern its board. Each field takes effect, gives a warning, or is rejected with the
//! reason.

use super::networks::NetworkOptions;
use super::resources::resources;
use super::{check, mounts, warnings};
use crate::Error;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use model::{
    AppArmorOptions, ContainerSpec, Driver, HostConfig, Labels, LogConfig, LogDriver, Mount, Privileges,
    ResourceRequirements, RestartName, SeLinuxContext, SeccompOptions, Standalone, StandaloneChange,
};

/// A `HostConfig`, split into the parts of the service that stores the container.
#[derive(Debug, Default)]
pub(super) struct ParsedHostConfig {
    pub network: NetworkOptions,
    pub mounts: Vec<Mount>,
    pub resources: Option<ResourceRequirements>,
    pub log: Option<Driver>,
    pub standalone: Standalone,
    /// The fields of the container's own spec that follow from them.
    pub container: ContainerSpec,
    /// `bramble.` labels, for what a service's spec has no field for.
    pub labels: Labels,
}

/// The change that `docker update` asks for: limits, and the restart policy if that is `named`.
///
/// # Errors
/// As for [`ParsedHostConfig::read`].
pub(crate) fn update(config: &HostConfig, named: bool) -> Result<StandaloneChange, Error> {
    check::usage(config)?;
    let mut resources = resources(config)?;
    if config.pids_limit.is_some_and(|limit| limit <= 0) {
        let all = resources.get_or_insert_default();
        all.limits.get_or_insert_default().pids = Some(-1);
    }
    if config.cpu_quota < 0 {
        let all = resources.get_or_insert_default();
        all.limits.get_or_insert_default().nano_cpus = Some(0);
    }
    Ok(StandaloneChange {
        restart: named.then_some(standalone(config)?.restart),
        resources,
        host_config: Box::new(limits(config)),
    })
}

/// The fields that can be changed of an existing container.
fn limits(config: &HostConfig) -> HostConfig {
    let config = config.clone();
    HostConfig {
        cpu_shares: config.cpu_shares,
        memory: config.memory,
        nano_cpus: config.nano_cpus,
        blkio_weight: config.blkio_weight,
        blkio_weight_device: config.blkio_weight_device,
        blkio_device_read_bps: config.blkio_device_read_bps,
        blkio_device_write_bps: config.blkio_device_write_bps,
        blkio_device_read_iops: config.blkio_device_read_iops,
        blkio_device_write_iops: config.blkio_device_write_iops,
        cpu_period: config.cpu_period,
        cpu_quota: config.cpu_quota,
        cpu_realtime_period: config.cpu_realtime_period,
        cpu_realtime_runtime: config.cpu_realtime_runtime,
        cpuset_cpus: config.cpuset_cpus,
        cpuset_mems: config.cpuset_mems,
        memory_reservation: config.memory_reservation,
        memory_swap: config.memory_swap,
        // Unlimited.
        pids_limit: config.pids_limit.map(|limit| limit.max(0)),
        ..HostConfig::default()
    }
}

impl ParsedHostConfig {
    /// Reads all fields.
    ///
    /// # Errors
    /// 400 for a wrong value, 501 for what Bramble has not.
    pub fn read(config: &HostConfig) -> Result<Self, Error> {
        let list = |list: &Option<Vec<String>>| list.clone().filter(|list| !list.is_empty());
        Ok(Self {
            network: NetworkOptions::read(config)?,
            mounts: mounts::read(config)?,
            resources: resources(config)?,
            log: log(&config.log_config),
            standalone: standalone(config)?,
            labels: label_options(config),
            container: ContainerSpec {
                groups: list(&config.group_add),
                privileges: privileges(config.security_opt.as_deref().unwrap_or_default())?,
                read_only: Some(config.readonly_rootfs).filter(|set| *set),
                init: config.init.filter(|set| *set),
                sysctls: config.sysctls.clone().filter(|sysctls| !sysctls.is_empty()),
                capability_add: list(&config.cap_add),
                capability_drop: list(&config.cap_drop),
                ulimits: config.ulimits.clone().filter(|limits| !limits.is_empty()),
                oom_score_adj: Some(config.oom_score_adj).filter(|value| *value != 0),
                ..ContainerSpec::default()
            },
        })
    }
}

/// Restart policy and `--rm`.
fn standalone(config: &HostConfig) -> Result<Standalone, Error> {
    let (restart, auto_remove) = (config.restart_policy, config.auto_remove);
    if auto_remove && restart.name != RestartName::No {
        return Err(Error::Invalid(
            "can't create 'AutoRemove' container with restart policy".to_owned(),
        ));
    }
    if restart.maximum_retry_count > 0 && restart.name != RestartName::OnFailure {
        return Err(Error::Invalid(
            "invalid restart policy: maximum retry count can only be used with 'on-failure'".to_owned(),
        ));
    }
    Ok(Standalone {
        restart,
        auto_remove,
        ..Standalone::default()
    })
}

/// The log options that have an effect: the rest is shown again, and warned of.
fn log(config: &LogConfig) -> Option<Driver> {
    if LogDriver::named(&config.kind) == Some(LogDriver::Elsewhere) {
        return None;
    }
    let options = config.config.iter().flatten();
    let options = options.filter(|(name, _)| warnings::has_log_option(name));
    let options = options.map(|(name, value)| (name.clone(), value.clone()));
    let driver = Driver {
        name: Some(config.kind.clone()).filter(|kind| !kind.is_empty()),
        options: Some(options.collect()).filter(|options: &Labels| !options.is_empty()),
    };
    Some(driver).filter(|driver| *driver != Driver::default())
}

/// Options that services have as labels.
fn label_options(config: &HostConfig) -> Labels {
    let mut labels = Labels::new();
    let mut set = |name: &str, value: String| labels.insert(format!("bramble.{name}"), value);
    let devices = config.devices.iter().flatten().map(|device| {
        let or = |text: &str, other: &str| {
            if text.is_empty() {
                other.to_owned()
            } else {
                text.to_owned()
            }
        };
        let target = or(&device.path_in_container, &device.path_on_host);
        let access = or(&device.cgroup_permissions, "rwm");
        format!("{}:{target}:{access}", device.path_on_host)
    });
    let devices: Vec<String> = devices.collect();
    if !devices.is_empty() {
        set("devices", devices.join(","));
    }
    if config.privileged {
        set("privileged", "true".to_owned());
    }
    if config.shm_size != 0 {
        set("shm_size", config.shm_size.to_string());
    }
    for (mode, name) in [(&config.pid_mode, "pid"), (&config.ipc_mode, "ipc")] {
        if mode == "host" {
            set(name, "host".to_owned());
        }
    }
    labels
}

/// `no-new-privileges`, `seccomp=unconfined` and their like.
fn privileges(options: &[String]) -> Result<Option<Privileges>, Error> {
    let mut privileges = Privileges::default();
    let unconfined = || Some("unconfined".to_owned());
    for option in options {
        // Old clients write a colon.
        let (name, value) = option.split_once(['=', ':']).unwrap_or((option, ""));
        match (name, value) {
            ("no-new-privileges", "") => privileges.no_new_privileges = Some(true),
            ("no-new-privileges", word) if model::parse_bool(word).is_some() => {
                privileges.no_new_privileges = model::parse_bool(word);
            }
            // Its board reads it from what was asked for.
            ("writable-cgroups", word) if word.is_empty() || model::parse_bool(word).is_some() => {}
            ("seccomp", "unconfined") => {
                privileges.seccomp = Some(SeccompOptions {
                    mode: unconfined(),
                    profile: None,
                });
            }
            ("seccomp", "builtin") => privileges.seccomp = None,
            // The docker command sends what is in the file.
            ("seccomp", profile) if profile.trim_start().starts_with('{') => {
                privileges.seccomp = Some(SeccompOptions {
                    mode: Some("custom".to_owned()),
                    profile: Some(BASE64_STANDARD.encode(profile)),
                });
            }
            ("seccomp", _) => {
                return Err(Error::Invalid(format!(
                    "Decoding seccomp profile failed: {value}"
                )));
            }
            ("apparmor", "unconfined") => {
                privileges.app_armor = Some(AppArmorOptions {
                    mode: Some("disabled".to_owned()),
                });
            }
            // Boards have none of it; `warnings.rs` says so.
            ("apparmor", profile) if !profile.is_empty() => {}
            ("label", "disable") => {
                privileges.selinux_context = Some(SeLinuxContext {
                    disable: Some(true),
                    ..SeLinuxContext::default()
                });
            }
            ("label", label) if !label.is_empty() => {}
            _ => return Err(Error::Invalid(format!("invalid --security-opt 2: \"{option}\""))),
        }
    }
    Ok(Some(privileges).filter(|privileges| *privileges != Privileges::default()))
}

#[cfg(test)]
mod tests;
