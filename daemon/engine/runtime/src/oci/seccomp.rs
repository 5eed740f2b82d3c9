//! System calls that a container may make.
//!
//! The list is this module's own, made from the kernel's table of calls with the same aim as Docker's default: everything that
//! ordinary programs use, nothing that changes the board, loads code into the kernel or reaches into other processes'
//! namespaces. Calls of which a capability is asked come with the capability.

mod custom;

use exec::Error;
use model::ContainerSpec;
use oci_spec::runtime::{
    Arch, LinuxSeccomp, LinuxSeccompAction as Action, LinuxSeccompArg, LinuxSeccompArgBuilder,
    LinuxSeccompOperator as Operator, LinuxSyscall,
};

/// Calls for everyone, by name; runc leaves out those that an architecture does not have.
const CALLS: &str = include_str!("calls.txt");

/// Calls that come with a capability.
const WITH: [(&str, &[&str]); 14] = [
    (
        "CAP_SYS_ADMIN",
        &[
            "bpf",
            "clone",
            "clone3",
            "fanotify_init",
            "fsconfig",
            "fsmount",
            "fsopen",
            "fspick",
            "mount",
            "mount_setattr",
            "move_mount",
            "open_tree",
            "perf_event_open",
            "quotactl",
            "quotactl_fd",
            "setdomainname",
            "sethostname",
            "setns",
            "syslog",
            "umount",
            "umount2",
            "unshare",
        ],
    ),
    ("CAP_BPF", &["bpf"]),
    ("CAP_DAC_READ_SEARCH", &["open_by_handle_at"]),
    ("CAP_PERFMON", &["perf_event_open"]),
    ("CAP_SYSLOG", &["syslog"]),
    ("CAP_SYS_BOOT", &["reboot"]),
    ("CAP_SYS_CHROOT", &["chroot"]),
    (
        "CAP_SYS_MODULE",
        &["delete_module", "finit_module", "init_module"],
    ),
    ("CAP_SYS_PACCT", &["acct"]),
    ("CAP_SYS_PTRACE", TRACE),
    ("CAP_SYS_RAWIO", &["ioperm", "iopl"]),
    (
        "CAP_SYS_TIME",
        &["clock_settime", "clock_settime64", "settimeofday", "stime"],
    ),
    ("CAP_SYS_TTY_CONFIG", &["vhangup"]),
    (
        "CAP_SYS_NICE",
        &[
            "get_mempolicy",
            "mbind",
            "set_mempolicy",
            "set_mempolicy_home_node",
        ],
    ),
];

/// Calls that look into other processes.
const TRACE: &[&str] = &[
    "kcmp",
    "pidfd_getfd",
    "process_madvise",
    "process_vm_readv",
    "process_vm_writev",
    "ptrace",
];
/// Those that everyone may make from this kernel on: before, a traced process could change a call behind the filter's back.
const TRACE_FOR_ALL: &[&str] = &["process_vm_readv", "process_vm_writev", "ptrace"];
const TRACE_IS_SAFE: (u32, u32) = (4, 8);

/// The error of a call that is refused.
const EPERM: u32 = 1;
/// The error of a call that a kernel does not have.
const ENOSYS: u32 = 38;

/// Flags of `clone` that make namespaces: CLONE_NEWNS, NEWCGROUP, NEWUTS, NEWIPC, NEWUSER, NEWPID, NEWNET.
const NEW_NAMESPACES: u64 = 0x7E02_0000;

/// Makes the profile; none if the service asks for none. `kernel`: its version.
///
/// # Errors
/// [`Error::Fatal`] for a profile of the user's that can't be read.
pub(super) fn profile(
    container: &ContainerSpec,
    capabilities: &[String],
    kernel: (u32, u32),
) -> Result<Option<LinuxSeccomp>, Error> {
    let seccomp = container
        .privileges
        .as_ref()
        .and_then(|privileges| privileges.seccomp.as_ref());
    match seccomp.and_then(|seccomp| seccomp.mode.as_deref()) {
        Some("unconfined") => return Ok(None),
        Some("custom") => {
            let profile = seccomp.and_then(|seccomp| seccomp.profile.as_deref());
            return custom::convert(profile.unwrap_or_default(), capabilities, kernel)
                .map(Some)
                .map_err(|error| Error::Fatal(format!("seccomp profile: {error}")));
        }
        _ => {}
    }
    let has = |capability: &str| capabilities.iter().any(|known| known == capability);
    let mut rules = vec![rule(CALLS.split_whitespace(), Action::ScmpActAllow)];
    for (capability, calls) in WITH {
        if has(capability) {
            rules.push(rule(calls.iter().copied(), Action::ScmpActAllow));
        }
    }
    if kernel >= TRACE_IS_SAFE {
        rules.push(rule(TRACE_FOR_ALL.iter().copied(), Action::ScmpActAllow));
    }
    if !has("CAP_SYS_ADMIN") {
        let mut clone = rule(["clone"], Action::ScmpActAllow);
        clone.set_args(Some(vec![argument(
            NEW_NAMESPACES,
            Operator::ScmpCmpMaskedEq,
            Some(0),
        )?]));
        // Its flags are behind a pointer, which a filter can't follow: programs then fall back to clone.
        let mut clone3 = rule(["clone3"], Action::ScmpActErrno);
        clone3.set_errno_ret(Some(ENOSYS));
        rules.extend([clone, clone3]);
    }
    for persona in [0, 8, 0x20000, 0x20008, 0xffff_ffff] {
        let mut personality = rule(["personality"], Action::ScmpActAllow);
        personality.set_args(Some(vec![argument(persona, Operator::ScmpCmpEq, None)?]));
        rules.push(personality);
    }
    let architectures = match std::env::consts::ARCH {
        "aarch64" => vec![Arch::ScmpArchAarch64, Arch::ScmpArchArm],
        "arm" => vec![Arch::ScmpArchArm],
        _ => vec![Arch::ScmpArchX86_64, Arch::ScmpArchX86, Arch::ScmpArchX32],
    };
    let mut profile = LinuxSeccomp::default();
    profile
        .set_default_action(Action::ScmpActErrno)
        .set_default_errno_ret(Some(EPERM))
        .set_architectures(Some(architectures))
        .set_syscalls(Some(rules));
    Ok(Some(profile))
}

/// True if the user has given a profile, which a privileged container keeps.
pub(super) fn is_custom(container: &ContainerSpec) -> bool {
    let seccomp = container
        .privileges
        .as_ref()
        .and_then(|privileges| privileges.seccomp.as_ref());
    seccomp.is_some_and(|seccomp| seccomp.mode.as_deref() == Some("custom"))
}

fn rule<'a>(calls: impl IntoIterator<Item = &'a str>, action: Action) -> LinuxSyscall {
    let mut rule = LinuxSyscall::default();
    rule.set_names(calls.into_iter().map(str::to_owned).collect())
        .set_action(action);
    rule
}

/// A condition on a call's first argument.
fn argument(value: u64, operator: Operator, second: Option<u64>) -> Result<LinuxSeccompArg, Error> {
    let mut argument = LinuxSeccompArgBuilder::default()
        .index(0usize)
        .value(value)
        .op(operator);
    if let Some(second) = second {
        argument = argument.value_two(second);
    }
    argument.build().map_err(|error| Error::Fatal(error.to_string()))
}
