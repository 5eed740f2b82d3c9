//! Limits of processors, memory and processes.

use super::device_rules::{allowed, device_rules};
use super::{Parts, SysInfo};
use exec::Error;
use model::{ContainerSpec, ResourceRequirements, Task, Ulimit};
use oci_spec::runtime::{
    LinuxCpu, LinuxMemory, LinuxPids, LinuxResources, PosixRlimit, PosixRlimitBuilder, PosixRlimitType,
};

/// The CFS period, in microseconds (Docker's).
const CPU_PERIOD: i64 = 100_000;
/// Device nodes that every container has, by major and minor number; all others are out of its reach (Docker's). runc adds
/// `/dev/net/tun` (10:200) by itself, and crun 1.8 does not: services for VPNs make that node.
const DEVICES: [(i64, Option<i64>); 10] = [
    (1, Some(3)),
    (1, Some(5)),
    (1, Some(7)),
    (1, Some(8)),
    (1, Some(9)),
    (5, Some(0)),
    (5, Some(1)),
    (5, Some(2)),
    (10, Some(200)),
    (136, None),
];

/// Limits of the container's control group.
///
/// # Errors
/// [`Error::Fatal`] for what this board can't do.
pub(super) fn resources(task: &Task, parts: &Parts<'_>) -> Result<LinuxResources, Error> {
    let mut none = allowed(None, "rwm".to_owned());
    none.set_allow(false);
    let mut devices = vec![none];
    devices.extend(DEVICES.map(|(major, minor)| {
        let mut device = allowed(Some('c'), "rwm".to_owned());
        device.set_major(Some(major)).set_minor(minor);
        device
    }));
    // mknod is a capability of its own; what was made can't be opened.
    devices.extend(['c', 'b'].map(|kind| allowed(Some(kind), "m".to_owned())));
    devices.extend(parts.devices.iter().map(|node| {
        let mut device = allowed(Some(node.kind), node.access.clone());
        device.set_major(Some(node.major)).set_minor(Some(node.minor));
        device
    }));
    devices.extend(device_rules(task.host_config()));
    if parts.options.privileged {
        devices = vec![allowed(None, "rwm".to_owned())];
    }
    let mut resources = usage(task, parts.sysinfo)?;
    resources.set_devices(Some(devices));
    Ok(resources)
}

/// The part of it that may change while the container runs: processors, memory, processes.
///
/// # Errors
/// [`Error::Fatal`] for what this board can't do.
pub fn usage(task: &Task, sysinfo: SysInfo) -> Result<LinuxResources, Error> {
    let requirements = task.spec.resources.clone().unwrap_or_default();
    let limits = requirements.limits.clone().unwrap_or_default();
    let mut resources = LinuxResources::default();
    // For a standalone container, 0 removes the limit that it had.
    let nano_cpus = limits.nano_cpus.filter(|nano| *nano > 0 || task.is_standalone());
    if let Some(nano) = nano_cpus {
        let mut cpu = LinuxCpu::default();
        // The kernel takes no quota below 1 ms.
        let quota = match nano > 0 {
            true => (nano.saturating_mul(CPU_PERIOD) / 1_000_000_000).max(1_000),
            false => -1,
        };
        cpu.set_period(u64::try_from(CPU_PERIOD).ok())
            .set_quota(Some(quota));
        resources.set_cpu(Some(cpu));
    }
    resources.set_memory(memory(&requirements, sysinfo));
    if let Some(limit) = limits.pids.filter(|pids| *pids != 0) {
        let mut pids = LinuxPids::default();
        pids.set_limit(limit);
        resources.set_pids(Some(pids));
    }
    if let Some(host) = task.host_config() {
        super::host::usage(host, sysinfo, &mut resources)?;
    }
    Ok(resources)
}

fn positive(value: Option<i64>) -> Option<i64> {
    value.filter(|value| *value > 0)
}

/// Settings that the kernel lacks are left out, as Docker does: otherwise a task could not run on this board.
fn memory(requirements: &ResourceRequirements, sysinfo: SysInfo) -> Option<LinuxMemory> {
    if !sysinfo.limits_memory {
        return None;
    }

    let mut memory = LinuxMemory::default();
    let limits = requirements.limits.as_ref();
    if let Some(limit) = positive(limits.and_then(|limits| limits.memory_bytes)) {
        memory.set_limit(Some(limit));

        // Docker's default is as much swap as memory. A negative value lifts the limit.
        let swap = requirements.swap_bytes.unwrap_or(limit);
        let total = if swap < 0 { -1 } else { limit.saturating_add(swap) };
        memory.set_swap(sysinfo.limits_swap.then_some(total));
    }

    let reserved = requirements.reservations.as_ref();
    memory.set_reservation(positive(reserved.and_then(|reserved| reserved.memory_bytes)));

    if !sysinfo.cgroup_v2 {
        let swappiness = requirements.memory_swappiness;
        memory.set_swappiness(swappiness.and_then(|value| u64::try_from(value).ok()));
    }
    Some(memory).filter(|memory| *memory != LinuxMemory::default())
}

/// The limit of open files without `--ulimit`. containerd's own may be a billion, and programs size tables by it or loop over it.
const OPEN_FILES: i64 = 1 << 20;

/// Limits of each process. Hard limits beyond what the board can give are cut down to that.
pub(super) fn rlimits(container: &ContainerSpec, sysinfo: SysInfo) -> Result<Vec<PosixRlimit>, Error> {
    let limit = |limit: &Ulimit| {
        let invalid = || Error::Fatal(format!("invalid ulimit type: {}", limit.name));
        if !model::ULIMITS.contains(&limit.name.as_str()) {
            return Err(invalid());
        }
        let most = sysinfo.hard_limit(&limit.name);
        // -1 is "without limit".
        let cut = |value: i64| {
            u64::try_from(value)
                .unwrap_or(u64::MAX)
                .min(most.unwrap_or(u64::MAX))
        };
        let name = format!("RLIMIT_{}", limit.name.to_uppercase());
        let kind: PosixRlimitType = name.parse().map_err(|_| invalid())?;
        let written = PosixRlimitBuilder::default().typ(kind).hard(cut(limit.hard));
        let written = written.soft(cut(limit.soft).min(cut(limit.hard))).build();
        written.map_err(|_| invalid())
    };
    let asked = container.ulimits.as_deref().unwrap_or_default();
    // A crash would write the process's memory to the card, and perhaps into a volume.
    let defaults = [("nofile", OPEN_FILES, OPEN_FILES), ("core", 0, -1)].map(|(name, soft, hard)| Ulimit {
        name: name.to_owned(),
        soft,
        hard,
    });
    let unnamed = defaults
        .iter()
        .filter(|default| asked.iter().all(|own| own.name != default.name));
    asked.iter().chain(unnamed).map(limit).collect()
}
