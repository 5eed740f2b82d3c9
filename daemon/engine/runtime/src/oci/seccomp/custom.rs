//! Converts a custom seccomp profile from Docker's format to the OCI's, resolving rules that depend on architecture, capabilities or
//! kernel.

use crate::oci::sysinfo::major_minor;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use oci_spec::runtime::{
    Arch, LinuxSeccomp, LinuxSeccompAction, LinuxSeccompArg, LinuxSeccompArgBuilder, LinuxSeccompFilterFlag,
    LinuxSeccompOperator, LinuxSyscall,
};
use serde::Deserialize;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Profile {
    default_action: Option<LinuxSeccompAction>,
    default_errno_ret: Option<u32>,
    architectures: Vec<Arch>,
    arch_map: Vec<Family>,
    flags: Vec<LinuxSeccompFilterFlag>,
    listener_path: Option<String>,
    syscalls: Vec<Rule>,
}

/// The crate's own type needs an index and a value, which Docker's form may leave out.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Argument {
    #[serde(default)]
    index: usize,
    #[serde(default)]
    value: u64,
    value_two: Option<u64>,
    op: LinuxSeccompOperator,
}

/// An architecture and those that its processors run as well. Only this board's has to be known.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Family {
    architecture: String,
    sub_architectures: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Rule {
    name: String,
    names: Vec<String>,
    action: Option<LinuxSeccompAction>,
    errno_ret: Option<u32>,
    args: Option<Vec<Argument>>,
    includes: Condition,
    excludes: Condition,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Condition {
    arches: Vec<String>,
    caps: Vec<String>,
    min_kernel: Option<String>,
}

/// The facts that rules depend on.
struct Facts<'a> {
    architecture: &'a str,
    /// The container's.
    capabilities: &'a [String],
    kernel: (u32, u32),
}

/// Converts a profile in base 64 to the OCI's form.
pub(super) fn convert(
    profile: &str,
    capabilities: &[String],
    kernel: (u32, u32),
) -> Result<LinuxSeccomp, String> {
    let bytes = BASE64_STANDARD
        .decode(profile)
        .map_err(|error| error.to_string())?;
    let profile: Profile = serde_json::from_slice(&bytes).map_err(|error| error.to_string())?;
    let default_action = profile.default_action.ok_or("defaultAction is missing")?;
    if profile.listener_path.is_some_and(|path| !path.is_empty()) {
        return Err("listenerPath is not supported".to_owned());
    }
    let (own, architecture) = match std::env::consts::ARCH {
        "aarch64" => ("SCMP_ARCH_AARCH64", "arm64"),
        "arm" => ("SCMP_ARCH_ARM", "arm"),
        "x86_64" => ("SCMP_ARCH_X86_64", "amd64"),
        other => return Err(format!("not supported on {other}")),
    };
    let facts = Facts {
        architecture,
        capabilities,
        kernel,
    };
    let family = profile.arch_map.iter().find(|family| family.architecture == own);
    let mut architectures = profile.architectures;
    if let Some(family) = family {
        for name in [&family.architecture]
            .into_iter()
            .chain(&family.sub_architectures)
        {
            let known = name
                .parse::<Arch>()
                .map_err(|_| format!("unknown architecture {name}"))?;
            architectures.push(known);
        }
    }
    let mut rules = Vec::new();
    for rule in profile.syscalls {
        if !rule.includes.is_met(&facts) || rule.excludes.applies(&facts) {
            continue;
        }
        let names = if rule.names.is_empty() {
            vec![rule.name]
        } else {
            rule.names
        };
        let action = rule.action.filter(|_| !names.iter().any(String::is_empty));
        let mut written = LinuxSyscall::default();
        written
            .set_names(names)
            .set_action(action.ok_or("a rule has no names or no action")?)
            .set_errno_ret(rule.errno_ret)
            .set_args(arguments(rule.args.unwrap_or_default())?);
        rules.push(written);
    }
    let mut converted = LinuxSeccomp::default();
    converted
        .set_default_action(default_action)
        .set_default_errno_ret(profile.default_errno_ret)
        .set_architectures(Some(architectures).filter(|all| !all.is_empty()))
        .set_flags(Some(profile.flags).filter(|all| !all.is_empty()))
        .set_syscalls(Some(rules));
    Ok(converted)
}

fn arguments(all: Vec<Argument>) -> Result<Option<Vec<LinuxSeccompArg>>, String> {
    let written = all.into_iter().map(|argument| {
        let mut written = LinuxSeccompArgBuilder::default()
            .index(argument.index)
            .value(argument.value)
            .op(argument.op);
        if let Some(second) = argument.value_two {
            written = written.value_two(second);
        }
        written.build().map_err(|error| error.to_string())
    });
    let written = written.collect::<Result<Vec<_>, String>>()?;
    Ok(Some(written).filter(|all| !all.is_empty()))
}

impl Condition {
    /// True if all conditions hold.
    fn is_met(&self, facts: &Facts<'_>) -> bool {
        (self.arches.is_empty() || self.arches.iter().any(|known| known == facts.architecture))
            && self.caps.iter().all(|cap| facts.capabilities.contains(cap))
            && self
                .min_kernel
                .as_deref()
                .is_none_or(|oldest| facts.kernel >= major_minor(oldest))
    }

    /// True if any condition holds.
    fn applies(&self, facts: &Facts<'_>) -> bool {
        self.arches.iter().any(|known| known == facts.architecture)
            || self.caps.iter().any(|cap| facts.capabilities.contains(cap))
            || self
                .min_kernel
                .as_deref()
                .is_some_and(|oldest| facts.kernel >= major_minor(oldest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn rules_that_do_not_hold_here_are_left_out() {
        let profile = json!({
            "defaultAction": "SCMP_ACT_ERRNO",
            "archMap": [{ "architecture": "SCMP_ARCH_X86_64", "subArchitectures": ["SCMP_ARCH_X86"] },
                        { "architecture": "SCMP_ARCH_AARCH64", "subArchitectures": ["SCMP_ARCH_ARM"] }],
            "syscalls": [
                { "names": ["read"], "action": "SCMP_ACT_ALLOW" },
                { "name": "mount", "action": "SCMP_ACT_ALLOW", "includes": { "caps": ["CAP_SYS_ADMIN"] } },
                { "names": ["clone"], "action": "SCMP_ACT_ALLOW", "excludes": { "caps": ["CAP_SYS_ADMIN"] } },
                { "names": ["ptrace"], "action": "SCMP_ACT_ALLOW", "includes": { "minKernel": "4.8" } },
                { "names": ["future"], "action": "SCMP_ACT_ALLOW", "includes": { "minKernel": "6.13" } },
            ],
        });
        let encoded = BASE64_STANDARD.encode(profile.to_string());
        let names = |capabilities: &[String]| {
            let converted = convert(&encoded, capabilities, (6, 12)).unwrap();
            assert_eq!(converted.architectures().as_ref().unwrap().len(), 2);
            let rules = converted.syscalls().clone().unwrap();
            rules
                .iter()
                .map(|rule| rule.names()[0].clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(names(&[]), ["read", "clone", "ptrace"]);
        assert_eq!(names(&["CAP_SYS_ADMIN".to_owned()]), ["read", "mount", "ptrace"]);
        assert!(convert("nonsense", &[], (6, 12)).is_err());
        assert!(convert(&BASE64_STANDARD.encode("{}"), &[], (6, 12)).is_err());
    }
}
