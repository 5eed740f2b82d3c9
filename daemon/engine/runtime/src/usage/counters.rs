//! Reads memory and processor time from control groups of version 1 and 2. Everything here blocks.

use crate::local::stats::{keyed, number, text};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The control group above all containers and backup jobs.
const CONTAINERS: &str = "/bramble";

/// The counters of a control group and the groups below it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counters {
    /// The bytes that the kernel can't drop: anonymous and shared memory, and swap.
    pub memory: u64,
    /// The processor time since the group was created.
    pub cpu: Duration,
}

/// The counters of the whole board; memory is in bytes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BoardCounters {
    pub total: u64,
    /// The memory in use outside the containers' group.
    pub overhead: u64,
    /// The memory that the containers' common limit leaves to the system.
    pub reserve: u64,
    /// The containers' memory, including swap.
    pub containers: u64,
    pub cpu: Duration,
}

/// The control groups of a file system.
pub(crate) struct Groups<'a> {
    root: &'a Path,
    is_unified: bool,
}

impl<'a> Groups<'a> {
    pub fn below(root: &'a Path) -> Self {
        let is_unified = root.join("sys/fs/cgroup/cgroup.controllers").exists();
        Self { root, is_unified }
    }

    /// None if the group does not exist. Without a memory controller, the memory is 0.
    pub fn counters(&self, group: &str) -> Option<Counters> {
        let cpu = self.cpu(group)?;
        let (resident, swapped) = self.memory(group);
        Some(Counters {
            memory: resident + swapped,
            cpu,
        })
    }

    /// The part of the machine's memory that the top group may use.
    pub fn total(&self, physical: u64) -> u64 {
        physical.min(self.limit(""))
    }

    /// None without a memory controller. `physical`: the machine's memory.
    pub(super) fn board(&self, physical: u64) -> Option<BoardCounters> {
        let top = |name: &str| self.file("memory", "", name);
        // In a container, the top group is not the kernel's root, and /proc/meminfo describes the host.
        let (has_controller, is_contained) = match self.is_unified {
            true => (
                text(&top("cgroup.controllers")).contains("memory"),
                top("memory.max").exists(),
            ),
            false => (top("memory.stat").exists(), !top("release_agent").exists()),
        };
        if !has_controller {
            return None;
        }
        let used = match is_contained {
            true => self.memory("").0,
            false => {
                let kilobytes = keyed(&text(&self.root.join("proc/meminfo")));
                physical.saturating_sub(kilobytes.get("MemAvailable:")? * 1024)
            }
        };
        let total = self.total(physical);
        let (resident, swapped) = self.memory(CONTAINERS);
        Some(BoardCounters {
            total,
            overhead: used.saturating_sub(resident),
            reserve: total.saturating_sub(self.limit(CONTAINERS)),
            containers: resident + swapped,
            cpu: self.cpu("").unwrap_or_default(),
        })
    }

    /// The bytes in memory without the page cache, and the bytes in swap.
    fn memory(&self, group: &str) -> (u64, u64) {
        let stat = keyed(&text(&self.file("memory", group, "memory.stat")));
        let of = |name: &str| stat.get(name).copied().unwrap_or(0);
        if !self.is_unified {
            return (of("total_rss") + of("total_shmem"), of("total_swap"));
        }
        let swap = number(&self.file("memory", group, "memory.swap.current")).unwrap_or(0);
        // Pages that were read back keep their place in swap, and would count twice.
        (of("anon") + of("shmem"), swap.saturating_sub(of("swapcached")))
    }

    fn limit(&self, group: &str) -> u64 {
        let name = match self.is_unified {
            true => "memory.max",
            false => "memory.limit_in_bytes",
        };
        number(&self.file("memory", group, name)).unwrap_or(u64::MAX)
    }

    fn cpu(&self, group: &str) -> Option<Duration> {
        if !self.is_unified {
            return number(&self.file("cpuacct", group, "cpuacct.usage")).map(Duration::from_nanos);
        }
        let stat = keyed(&text(&self.file("cpu", group, "cpu.stat")));
        stat.get("usage_usec").copied().map(Duration::from_micros)
    }

    fn file(&self, controller: &str, group: &str, name: &str) -> PathBuf {
        let hierarchy = if self.is_unified { "" } else { controller };
        let folder = self.root.join("sys/fs/cgroup").join(hierarchy);
        folder.join(group.trim_start_matches('/')).join(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The board's total, overhead and reserve, and the containers' counters, on a machine of 10,240 bytes of which 4,096 are in use.
    fn read(files: &[(&str, &str)]) -> (Option<[u64; 3]>, Option<Counters>) {
        let root = tempfile::tempdir().unwrap();
        let write = |path: String, text: &str| {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write(
            "proc/meminfo".to_owned(),
            "MemTotal: 10 kB\nMemAvailable:   6 kB\n",
        );
        for (path, text) in files {
            write(format!("sys/fs/cgroup/{path}"), text);
        }
        let groups = Groups::below(root.path());
        let board = groups
            .board(10_240)
            .map(|board| [board.total, board.overhead, board.reserve]);
        (board, groups.counters(CONTAINERS))
    }

    const EXPECTED: Counters = Counters {
        memory: 1300,
        cpu: Duration::from_micros(7),
    };

    #[test]
    fn version_2_counts_swap_but_no_page_cache() {
        let mut files = vec![
            ("cgroup.controllers", "cpu memory"),
            ("memory.stat", "anon 1500\nshmem 100"),
            (
                "bramble/memory.stat",
                "anon 900\nfile 5000\nshmem 100\nswapcached 50",
            ),
            ("bramble/memory.swap.current", "350\n"),
            ("bramble/memory.max", "8000\n"),
            ("bramble/cpu.stat", "usage_usec 7"),
        ];
        assert_eq!(read(&files), (Some([10_240, 3096, 2240]), Some(EXPECTED)));
        files.push(("memory.max", "5000\n"));
        assert_eq!(read(&files).0, Some([5000, 600, 0]), "in a container");
    }

    #[test]
    fn version_1_counts_the_same() {
        let mut files = vec![
            ("memory/memory.stat", "total_rss 1500\ntotal_shmem 100"),
            ("memory/memory.limit_in_bytes", "9223372036854771712"),
            (
                "memory/bramble/memory.stat",
                "total_cache 5000\ntotal_rss 900\ntotal_shmem 100\ntotal_swap 300",
            ),
            ("cpuacct/bramble/cpuacct.usage", "7000"),
        ];
        assert_eq!(
            read(&files),
            (Some([10_240, 600, 0]), Some(EXPECTED)),
            "in a container"
        );
        files.push(("memory/release_agent", ""));
        assert_eq!(read(&files).0, Some([10_240, 3096, 0]));
    }

    #[test]
    fn a_kernel_without_a_memory_controller_gives_no_figures() {
        assert_eq!(read(&[("cgroup.controllers", "cpu io pids")]), (None, None));
        assert_eq!(read(&[]), (None, None));
    }
}
