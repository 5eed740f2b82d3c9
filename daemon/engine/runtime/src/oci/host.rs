//! Options of `docker run` that services have no field for, in the OCI spec.

use super::namespaces::uts_of_host;
use super::{Parts, SysInfo};
use crate::oci::devices::numbers;
use exec::Error;
use model::{HostConfig, Task, ThrottleDevice, cpu_list};
use oci_spec::runtime::{
    LinuxBlockIo, LinuxCpu, LinuxResources, LinuxThrottleDeviceBuilder, LinuxWeightDeviceBuilder,
};

/// A container's control group, as its path in each hierarchy.
pub fn control_group(task: &Task, id: &str) -> String {
    let parent = task
        .host_config()
        .map_or("", |host| host.cgroup_parent.trim_matches('/'));
    match parent {
        "" => format!("/bramble/{id}"),
        parent => format!("/bramble/{parent}/{id}"),
    }
}

/// The host name with its domain, for `/etc/hosts`.
pub(super) fn full_hostname(parts: &Parts<'_>, hostname: String) -> String {
    match domain(parts) {
        Some(domain) => format!("{hostname}.{domain}"),
        None => hostname,
    }
}

/// The domain name of `--domainname`.
pub(super) fn domain<'a>(parts: &Parts<'a>) -> Option<&'a str> {
    let request = parts.task.origin.standalone.as_ref()?.request.as_ref()?;
    Some(request.domainname.as_str()).filter(|domain| !domain.is_empty() && !uts_of_host(parts))
}

/// Adds what it may use of processors and disks to the limits of its control group. What this board's kernel can't do is left out:
/// whoever made the container was warned.
///
/// # Errors
/// [`Error::Fatal`] for processors that the board does not have, in Docker's words.
pub(super) fn usage(
    host: &HostConfig,
    sysinfo: SysInfo,
    resources: &mut LinuxResources,
) -> Result<(), Error> {
    let mut cpu = resources.cpu().clone().unwrap_or_default();
    if sysinfo.cpu_shares {
        // The kernel's least.
        let shares = u64::try_from(host.cpu_shares).ok().filter(|shares| *shares > 0);
        cpu.set_shares(shares.map(|shares| shares.max(2)));
    }
    if host.nano_cpus == 0 {
        if let Ok(period @ 1..) = u64::try_from(host.cpu_period) {
            cpu.set_period(Some(period));
        }
        if host.cpu_quota != 0 {
            cpu.set_quota(Some(host.cpu_quota));
        }
    }
    if sysinfo.cpuset {
        let wanted = cpu_list(&host.cpuset_cpus).unwrap_or_default();
        if wanted.last().is_some_and(|last| *last >= sysinfo.processors) {
            return Err(Error::Fatal(format!(
                "Requested CPUs are not available - requested {}, available: 0-{}",
                host.cpuset_cpus,
                sysinfo.processors.saturating_sub(1)
            )));
        }
        let given = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        cpu.set_cpus(given(&host.cpuset_cpus))
            .set_mems(given(&host.cpuset_mems));
    }
    resources.set_cpu(Some(cpu).filter(|cpu| *cpu != LinuxCpu::default()));
    let has_limit = host.memory > 0 && sysinfo.limits_memory;
    if host.oom_kill_disable == Some(true) && !sysinfo.cgroup_v2 && has_limit {
        let mut memory = resources.memory().unwrap_or_default();
        memory.set_disable_oom_killer(Some(true));
        resources.set_memory(Some(memory));
    }
    resources.set_block_io(disks(host, sysinfo));
    Ok(())
}

fn disks(host: &HostConfig, sysinfo: SysInfo) -> Option<LinuxBlockIo> {
    let mut disks = LinuxBlockIo::default();
    if sysinfo.blkio_weight {
        let weights = host.blkio_weight_device.iter().flatten().filter_map(|device| {
            let (major, minor) = numbers(&device.path)?;
            let weight = LinuxWeightDeviceBuilder::default().major(major).minor(minor);
            weight.weight(device.weight).build().ok()
        });
        disks
            .set_weight(Some(host.blkio_weight).filter(|weight| *weight > 0))
            .set_weight_device(some(weights.collect()));
    }
    if sysinfo.blkio_throttle {
        let limits = |devices: &Option<Vec<ThrottleDevice>>| {
            let limits = devices.iter().flatten().filter_map(|device| {
                let (major, minor) = numbers(&device.path)?;
                let limit = LinuxThrottleDeviceBuilder::default().major(major).minor(minor);
                limit.rate(device.rate).build().ok()
            });
            some(limits.collect())
        };
        disks
            .set_throttle_read_bps_device(limits(&host.blkio_device_read_bps))
            .set_throttle_write_bps_device(limits(&host.blkio_device_write_bps))
            .set_throttle_read_iops_device(limits(&host.blkio_device_read_iops))
            .set_throttle_write_iops_device(limits(&host.blkio_device_write_iops));
    }
    Some(disks).filter(|disks| *disks != LinuxBlockIo::default())
}

/// None for an empty list.
fn some<T>(all: Vec<T>) -> Option<Vec<T>> {
    Some(all).filter(|all| !all.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_is_set_for_memory_that_cannot_be_limited() {
        let host = HostConfig {
            oom_kill_disable: Some(true),
            memory: 1 << 25,
            ..HostConfig::default()
        };
        for limits_memory in [true, false] {
            let sysinfo = SysInfo {
                limits_memory,
                ..SysInfo::default()
            };
            let mut resources = LinuxResources::default();
            usage(&host, sysinfo, &mut resources).unwrap();
            assert_eq!(resources.memory().is_some(), limits_memory);
        }
    }
}
