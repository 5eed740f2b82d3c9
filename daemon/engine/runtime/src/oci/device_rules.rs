//! Access to devices, as control groups have it.

use model::{HostConfig, device_rule};
use oci_spec::runtime::{LinuxDeviceCgroup, LinuxDeviceType};

/// Access to all devices, or to those of a kind.
pub(super) fn allowed(kind: Option<char>, access: String) -> LinuxDeviceCgroup {
    let mut rule = LinuxDeviceCgroup::default();
    rule.set_allow(true)
        .set_typ(kind.map(device_type))
        .set_access(Some(access));
    rule
}

/// The kind of a device: `a` (all), `b` or `c`.
pub(super) fn device_type(kind: char) -> LinuxDeviceType {
    match kind {
        'a' => LinuxDeviceType::A,
        'b' => LinuxDeviceType::B,
        _ => LinuxDeviceType::C,
    }
}

/// Devices that it may use once it has made them, by `--device-cgroup-rule`.
pub(super) fn device_rules(host: Option<&HostConfig>) -> Vec<LinuxDeviceCgroup> {
    let rules = host.into_iter();
    let rules = rules.flat_map(|host| host.device_cgroup_rules.iter().flatten());
    let rules = rules.filter_map(|text| device_rule(text));
    let allowed = rules.map(|rule| {
        let mut allowed = allowed(Some(rule.kind), rule.access);
        allowed.set_major(rule.major).set_minor(rule.minor);
        allowed
    });
    allowed.collect()
}
