//! The kernel's functions for containers, as far as this board has them (moby's package of that name).

use model::ULIMITS;
use nix::sys::resource::{Resource, getrlimit};
use std::path::Path;

/// The number of `CAP_SYS_RESOURCE`, without which no hard limit can be raised.
const SYS_RESOURCE: u32 = 24;

/// The limits and functions that containers can have on this board. runc fails on more.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SysInfo {
    /// The kernel's version: its first two numbers.
    pub kernel: (u32, u32),
    /// Hard limits of processes that can't be raised, in the order of [`ULIMITS`].
    pub hard_limits: [Option<u64>; ULIMITS.len()],
    /// Capabilities that can't be given, by the kernel's numbers.
    pub withheld: u64,
    /// Lowest `oom_score_adj`.
    pub oom_score_adj: i64,
    /// True if control groups are of version 2.
    pub cgroup_v2: bool,
    /// True if memory can be limited. Raspberry Pi OS starts its kernel without that.
    pub limits_memory: bool,
    /// True if swap can be limited.
    pub limits_swap: bool,
    /// True if processor time can be shared out.
    pub cpu_shares: bool,
    /// True if processors can be chosen.
    pub cpuset: bool,
    /// True if disk time can be shared out.
    pub blkio_weight: bool,
    /// True if what is read of disks and written to them can be limited.
    pub blkio_throttle: bool,
    /// The number of processors.
    pub processors: u32,
}

impl SysInfo {
    /// Asks the kernel. `containerd`: the id of its process, whose limits runc inherits.
    pub fn read(containerd: Option<i32>) -> Self {
        let own = std::fs::read_to_string("/proc/self/oom_score_adj").ok();
        let withheld = withheld(&proc_file("self/status"));
        Self {
            kernel: kernel(),
            hard_limits: ULIMITS.map(|name| match name {
                "nofile" => open_files(containerd),
                _ => hard_limit(name, withheld),
            }),
            withheld,
            oom_score_adj: own.and_then(|text| text.trim().parse().ok()).unwrap_or(0),
            cgroup_v2: Path::new(CONTROLLERS).exists(),
            limits_memory: has_memory_controller(),
            limits_swap: has_group_file("memory/memory.memsw.limit_in_bytes", "memory.swap.max"),
            cpu_shares: has_group_file("cpu/cpu.shares", "cpu.weight"),
            cpuset: has_group_file("cpuset/cpuset.cpus", "cpuset.cpus"),
            blkio_weight: has_group_file("blkio/blkio.weight", "io.weight")
                || has_group_file("blkio/blkio.bfq.weight", "io.bfq.weight"),
            blkio_throttle: has_group_file("blkio/blkio.throttle.read_bps_device", "io.max"),
            processors: processors(),
        }
    }

    /// The hard limit that this board can give, by Docker's name; none if it can give any.
    pub fn hard_limit(&self, name: &str) -> Option<u64> {
        let at = ULIMITS.iter().position(|known| *known == name)?;
        self.hard_limits[at]
    }

    /// True if the kernel can make mounts below a read-only one read-only as well.
    pub fn has_recursive_read_only(&self) -> bool {
        self.kernel >= (5, 12)
    }
}

/// A file below `/proc`; empty if it can't be read.
fn proc_file(path: &str) -> String {
    std::fs::read_to_string(Path::new("/proc").join(path)).unwrap_or_default()
}

/// The capabilities that a process with this `status` can't give.
fn withheld(status: &str) -> u64 {
    let bounding = status.lines().find_map(|line| line.strip_prefix("CapBnd:"));
    let bounding = bounding.and_then(|digits| u64::from_str_radix(digits.trim(), 16).ok());
    bounding.map_or(0, |held| !held)
}

/// The highest limit of open files that runc can set.
fn open_files(containerd: Option<i32>) -> Option<u64> {
    let file = |name| {
        containerd
            .map(|pid| proc_file(&format!("{pid}/{name}")))
            .unwrap_or_default()
    };
    let most = most_open_files(
        hard(Resource::RLIMIT_NOFILE)?,
        &file("limits"),
        &file("status"),
        &file("uid_map"),
    );
    // The kernel's own limit holds whatever the capabilities.
    Some(most.min(proc_file("sys/fs/nr_open").trim().parse().unwrap_or(u64::MAX)))
}

/// The same by this process's `own` hard limit, and by containerd's files in `/proc`.
fn most_open_files(own: u64, limits: &str, status: &str, uid_map: &str) -> u64 {
    let line = limits
        .lines()
        .find_map(|line| line.strip_prefix("Max open files"));
    let Some(inherited) = line.and_then(|line| line.split_whitespace().nth(1)?.parse::<u64>().ok()) else {
        return own;
    };
    // The capability has no effect on limits in a user namespace, as in LXC.
    let is_in_user_namespace =
        !uid_map.is_empty() && !uid_map.split_whitespace().eq(["0", "0", "4294967295"]);
    match withheld(status) & (1 << SYS_RESOURCE) == 0 && !is_in_user_namespace {
        true => inherited.max(own),
        false => inherited,
    }
}

/// The highest hard limit that this process can give to a container, by Docker's name; none if it can give any.
fn hard_limit(name: &str, withheld: u64) -> Option<u64> {
    let resource = match name {
        _ if withheld & (1 << SYS_RESOURCE) == 0 => return None,
        "core" => Resource::RLIMIT_CORE,
        "cpu" => Resource::RLIMIT_CPU,
        "data" => Resource::RLIMIT_DATA,
        "fsize" => Resource::RLIMIT_FSIZE,
        "locks" => Resource::RLIMIT_LOCKS,
        "memlock" => Resource::RLIMIT_MEMLOCK,
        "msgqueue" => Resource::RLIMIT_MSGQUEUE,
        "nice" => Resource::RLIMIT_NICE,
        "nproc" => Resource::RLIMIT_NPROC,
        "rss" => Resource::RLIMIT_RSS,
        "rtprio" => Resource::RLIMIT_RTPRIO,
        "rttime" => Resource::RLIMIT_RTTIME,
        "sigpending" => Resource::RLIMIT_SIGPENDING,
        "stack" => Resource::RLIMIT_STACK,
        _ => return None,
    };
    hard(resource)
}

fn hard(resource: Resource) -> Option<u64> {
    getrlimit(resource).ok().map(|(_, hard)| hard)
}

/// The number of processors, whether or not this process may use them all.
fn processors() -> u32 {
    let online = std::fs::read_to_string("/sys/devices/system/cpu/online").unwrap_or_default();
    let last = model::cpu_list(online.trim()).and_then(|all| all.last().copied());
    last.map_or(u32::MAX, |last| last + 1)
}

/// The controllers of control groups of version 2.
const CONTROLLERS: &str = "/sys/fs/cgroup/cgroup.controllers";

fn has_memory_controller() -> bool {
    match std::fs::read_to_string(CONTROLLERS) {
        Ok(controllers) => controllers.split_whitespace().any(|name| name == "memory"),
        Err(_) => Path::new("/sys/fs/cgroup/memory/memory.limit_in_bytes").exists(),
    }
}

/// True if control groups have a file, of version 1 or 2: the kernel can be built or started without what it stands for. Version 2
/// shows its files below the root only.
fn has_group_file(version_1: &str, version_2: &str) -> bool {
    let groups = Path::new("/sys/fs/cgroup");
    let below = || std::fs::read_dir(groups).into_iter().flatten().flatten();
    groups.join(version_1).exists() || below().any(|group| group.path().join(version_2).exists())
}

fn kernel() -> (u32, u32) {
    let name = nix::sys::utsname::uname();
    name.map_or((0, 0), |name| major_minor(&name.release().to_string_lossy()))
}

/// The first two numbers of a version.
pub(crate) fn major_minor(text: &str) -> (u32, u32) {
    let mut numbers = text
        .split(|c: char| !c.is_ascii_digit())
        .map(|digits| digits.parse().unwrap_or(0));
    (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_kernels_version_is_read_however_it_goes_on() {
        for (text, version) in [
            ("6.12.34+rpt-rpi-v8", (6, 12)),
            ("4.8", (4, 8)),
            ("7.0-rc1", (7, 0)),
            ("5", (5, 0)),
            ("", (0, 0)),
        ] {
            assert_eq!(super::major_minor(text), version, "{text}");
        }
    }

    #[test]
    fn open_files_stay_within_containerds_limit_where_it_cannot_be_raised() {
        const LIMITS: &str = "Max open files            1024                 4096                 files\n";
        let (all, without) = ("CapBnd:\t000001ffffffffff", "CapBnd:\t000001fffeffffff");
        let (initial, mapped) = ("  0  0 4294967295\n", "  0 100000 65536\n");
        for (own, limits, status, uid_map, most) in [
            (9_000, LIMITS, all, initial, 9_000),
            (9_000, LIMITS, without, initial, 4_096),
            (9_000, LIMITS, all, mapped, 4_096),
            (2_000, LIMITS, without, initial, 4_096),
            (9_000, "", "", "", 9_000),
        ] {
            assert_eq!(
                super::most_open_files(own, limits, status, uid_map),
                most,
                "{status} {uid_map}"
            );
        }
    }
}
