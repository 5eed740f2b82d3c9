//! `HostConfig` of the Engine API, with all its fields: the options of a standalone container that concern its board.

use crate::{DeviceMapping, DeviceRequest, Labels, Mount, Restart, ThrottleDevice, Ulimit, WeightDevice};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Files that tell or change too much of the board: not seen inside.
pub const MASKED_PATHS: [&str; 12] = [
    "/proc/acpi",
    "/proc/asound",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/sys/devices/virtual/powercap",
    "/sys/firmware",
];

/// Files that are seen, not changed.
pub const READONLY_PATHS: [&str; 5] = [
    "/proc/bus",
    "/proc/fs",
    "/proc/irq",
    "/proc/sys",
    "/proc/sysrq-trigger",
];

/// `HostConfig` of the Engine API. Sizes are bytes. Lists tell `null` from `[]`, as Docker does.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct HostConfig {
    /// Folders and volumes: `source:target[:options]`.
    pub binds: Option<Vec<String>>,
    /// A file of the client's that its id is written to.
    #[serde(rename = "ContainerIDFile")]
    pub container_id_file: String,
    /// The driver that takes its output.
    pub log_config: LogConfig,
    /// `default`, `bridge`, `host`, `none`, `container:…` or a network's name.
    pub network_mode: String,
    /// `80/tcp` and the board's ports that lead to it.
    pub port_bindings: Option<BTreeMap<String, Option<Vec<PortBinding>>>>,
    /// Its restart policy.
    pub restart_policy: Restart,
    /// It goes when its process has ended.
    pub auto_remove: bool,
    /// The driver of volumes that are made for it.
    pub volume_driver: String,
    /// Containers whose volumes it has as well: `container[:ro]`.
    pub volumes_from: Option<Vec<String>>,
    /// Height and width of its terminal.
    pub console_size: (u64, u64),
    /// Handed to the runtime.
    pub annotations: Option<Labels>,
    /// Capabilities beyond the default.
    pub cap_add: Option<Vec<String>>,
    /// Capabilities of the default to do without.
    pub cap_drop: Option<Vec<String>>,
    /// `private` or `host`.
    pub cgroupns_mode: String,
    /// Name servers.
    pub dns: Option<Vec<String>>,
    /// Options of `resolv.conf`.
    pub dns_options: Option<Vec<String>>,
    /// Search domains.
    pub dns_search: Option<Vec<String>>,
    /// Lines for `/etc/hosts`: `name:address`.
    pub extra_hosts: Option<Vec<String>>,
    /// Supplementary groups.
    pub group_add: Option<Vec<String>>,
    /// `private`, `shareable`, `host`, `none` or `container:…`.
    pub ipc_mode: String,
    /// A container whose control group it is in.
    pub cgroup: String,
    /// Containers that it finds by other names: `container:alias`.
    pub links: Option<Vec<String>>,
    /// The readiness with which the kernel kills it when memory runs out.
    pub oom_score_adj: i64,
    /// `host` or `container:…`.
    pub pid_mode: String,
    /// All capabilities, all devices, no confinement.
    pub privileged: bool,
    /// Publishes each exposed port at a free one.
    pub publish_all_ports: bool,
    /// True if its root file system is read-only.
    pub readonly_rootfs: bool,
    /// Seccomp, AppArmor, SELinux, `no-new-privileges`, `systempaths`.
    pub security_opt: Option<Vec<String>>,
    /// Options of the storage driver.
    pub storage_opt: Option<Labels>,
    /// File systems in memory: path and options.
    pub tmpfs: Option<Labels>,
    /// `host`: the board's host name is its own.
    #[serde(rename = "UTSMode")]
    pub uts_mode: String,
    /// `host`: no user namespace.
    pub userns_mode: String,
    /// Room in `/dev/shm`.
    pub shm_size: i64,
    /// Kernel settings of its namespaces.
    pub sysctls: Option<Labels>,
    /// Such as `runc`.
    pub runtime: String,
    /// Only of Windows; `default` here.
    pub isolation: String,
    /// Its mounts, as `--mount` writes them.
    pub mounts: Option<Vec<Mount>>,
    /// Paths that it can't see, instead of the default's.
    pub masked_paths: Option<Vec<String>>,
    /// Paths that it can't write, instead of the default's.
    pub readonly_paths: Option<Vec<String>>,
    /// True if a small init process runs in front.
    pub init: Option<bool>,

    /// Processor time compared with other containers.
    pub cpu_shares: i64,
    /// The most memory.
    pub memory: i64,
    /// Processor time, in billionths of a core.
    pub nano_cpus: i64,
    /// The control group that its own is made in.
    pub cgroup_parent: String,
    /// Disk time compared with other containers, 10 to 1000.
    pub blkio_weight: u16,
    /// The same for one disk.
    pub blkio_weight_device: Option<Vec<WeightDevice>>,
    /// The most that is read of a disk, in bytes a second.
    pub blkio_device_read_bps: Option<Vec<ThrottleDevice>>,
    /// The most that is written to a disk, in bytes a second.
    pub blkio_device_write_bps: Option<Vec<ThrottleDevice>>,
    /// The most reads of a disk a second.
    #[serde(rename = "BlkioDeviceReadIOps")]
    pub blkio_device_read_iops: Option<Vec<ThrottleDevice>>,
    /// The most writes to a disk a second.
    #[serde(rename = "BlkioDeviceWriteIOps")]
    pub blkio_device_write_iops: Option<Vec<ThrottleDevice>>,
    /// Microseconds between two looks of the scheduler.
    pub cpu_period: i64,
    /// Processor time in each of them, in microseconds.
    pub cpu_quota: i64,
    /// The same for real-time processes.
    pub cpu_realtime_period: i64,
    /// Time of real-time processes in each of them, in microseconds.
    pub cpu_realtime_runtime: i64,
    /// Processors that it may run on: `0-2,4`.
    pub cpuset_cpus: String,
    /// Memory nodes that it may use.
    pub cpuset_mems: String,
    /// Devices of the board.
    pub devices: Option<Vec<DeviceMapping>>,
    /// Devices that it may use once it has made them: `c 13:* rwm`.
    pub device_cgroup_rules: Option<Vec<String>>,
    /// Devices that a driver finds, such as GPUs.
    pub device_requests: Option<Vec<DeviceRequest>>,
    /// The kernel's own memory for it; kernels have no such limit any more.
    pub kernel_memory: i64,
    /// The same for TCP.
    #[serde(rename = "KernelMemoryTCP")]
    pub kernel_memory_tcp: i64,
    /// Memory that is kept for it.
    pub memory_reservation: i64,
    /// Memory and swap together; -1: no limit.
    pub memory_swap: i64,
    /// Readiness to swap, 0 to 100.
    pub memory_swappiness: Option<i64>,
    /// True if the kernel leaves it alone when its memory runs out.
    pub oom_kill_disable: Option<bool>,
    /// The most processes.
    pub pids_limit: Option<i64>,
    /// Limits per process.
    pub ulimits: Option<Vec<Ulimit>>,
    /// Only of Windows.
    pub cpu_count: i64,
    /// Only of Windows.
    pub cpu_percent: i64,
    /// Only of Windows.
    #[serde(rename = "IOMaximumIOps")]
    pub io_maximum_iops: u64,
    /// Only of Windows.
    #[serde(rename = "IOMaximumBandwidth")]
    pub io_maximum_bandwidth: u64,
}

/// Reads a word that is true or false, as Go's `ParseBool` does. None if it is another.
pub fn parse_bool(word: &str) -> Option<bool> {
    match word {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

impl HostConfig {
    /// True or false if it says whether the container may make control groups inside its own (`--security-opt writable-cgroups=true`).
    pub fn writable_cgroups(&self) -> Option<bool> {
        let options = self.security_opt.iter().flatten();
        let mut said = options.filter_map(|option| option.strip_prefix("writable-cgroups"));
        match said.next_back()?.trim_start_matches(['=', ':']) {
            "" => Some(true),
            word => parse_bool(word),
        }
    }

    /// The same with all that `change` says; fields at their default say nothing.
    pub fn changed(&self, change: &Self) -> Self {
        let fields = |config: &Self| match serde_json::to_value(config) {
            Ok(serde_json::Value::Object(fields)) => fields,
            _ => serde_json::Map::new(),
        };
        let mut all = fields(self);
        all.extend(fields(change));
        crate::json::from_value(&all.into()).unwrap_or_else(|_| self.clone())
    }
}

/// The driver that takes a container's output.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default", skip_serializing_if = "is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct LogConfig {
    /// Such as `json-file`.
    #[serde(rename = "Type")]
    pub kind: String,
    /// Its options.
    pub config: Option<Labels>,
}

/// A port of the board that leads to a container's.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PortBinding {
    /// The address that it answers at; all if empty.
    pub host_ip: String,
    /// Its number, a range of them, or empty for any.
    pub host_port: String,
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_list_of_nothing_is_not_null() {
        let sent = json!({ "Binds": [], "CapAdd": null, "Memory": 0, "CpuShares": 2, "MemorySwappiness": 0 });
        let config: HostConfig = serde_json::from_value(sent).unwrap();
        let kept = json!({ "Binds": [], "CpuShares": 2, "MemorySwappiness": 0 });
        assert_eq!(serde_json::to_value(&config).unwrap(), kept);
    }

    #[test]
    fn control_groups_can_be_made_writable() {
        for (option, said) in [
            ("writable-cgroups=true", Some(true)),
            ("writable-cgroups", Some(true)),
            ("writable-cgroups:0", Some(false)),
            ("no-new-privileges=true", None),
        ] {
            let config: HostConfig = serde_json::from_value(json!({ "SecurityOpt": [option] })).unwrap();
            assert_eq!(config.writable_cgroups(), said, "{option}");
        }
    }

    #[test]
    fn a_change_leaves_what_it_does_not_name() {
        let read = |value| serde_json::from_value::<HostConfig>(value).unwrap();
        let config = read(json!({ "CpuShares": 2, "Memory": 5, "PidsLimit": 7 }));
        let changed = config.changed(&read(json!({ "CpuShares": 0, "Memory": 6, "PidsLimit": 0 })));
        assert_eq!(
            changed,
            read(json!({ "CpuShares": 2, "Memory": 6, "PidsLimit": 0 }))
        );
    }
}
