//! The memory that all containers share, and the reserve that they leave to the system.
//!
//! Without a common limit, a hungry container makes the kernel drop the daemon's program pages long before it kills anything.

use crate::usage::Groups;
use std::fs;
use std::path::{Path, PathBuf};

/// The control group above all containers. The limit needs cgroup v2.
const CONTAINERS: &str = "/sys/fs/cgroup/bramble";
/// What the kernel, systemd, containerd and the daemon need, with their program pages.
const RESERVE: u64 = 224 << 20;
/// The share of a minute, in percent, in which all containers that want to run wait for memory.
const LASTING_PRESSURE: f64 = 10.0;

/// The board's memory, in bytes. For a daemon in a container, that is the container's limit. Blocks.
pub(crate) fn total() -> Option<u64> {
    let physical = nix::sys::sysinfo::sysinfo().ok()?.ram_total();
    Some(Groups::below(Path::new("/")).total(physical))
}

/// The reserve on a board with Bramble's image. A board of 512 MB leaves half to its containers.
pub fn default_reserve() -> u64 {
    RESERVE.min(total().unwrap_or_default() / 2)
}

/// The bytes that containers may have: at least a tenth, whatever the settings say.
pub(crate) fn for_containers(total: u64, reserve: u64) -> u64 {
    total.saturating_sub(reserve).max(total / 10)
}

/// Limits the containers to their share, or lifts the limit if there is no reserve. Blocks.
pub(crate) fn limit_containers(reserve: u64) -> std::io::Result<()> {
    let group = Path::new(CONTAINERS);
    let Some(total) = total().filter(|_| is_unified() && (reserve > 0 || group.join("memory.max").exists()))
    else {
        return Ok(());
    };
    fs::write(group.with_file_name("cgroup.subtree_control"), "+memory")?;
    fs::create_dir_all(group)?;
    let limit = |bytes: u64| {
        if reserve > 0 {
            bytes.to_string()
        } else {
            "max".to_owned()
        }
    };
    fs::write(group.join("memory.max"), limit(for_containers(total, reserve)))?;
    // The swap is in memory too, where no control group pays for it. A kernel without swap lacks the file.
    let _ = fs::write(group.join("memory.swap.max"), limit(total / 8));
    Ok(())
}

fn is_unified() -> bool {
    Path::new(CONTAINERS)
        .with_file_name("cgroup.subtree_control")
        .exists()
}

/// A control group beside the containers, for work that competes with them and not with the system. Blocks.
pub fn background_group() -> Option<PathBuf> {
    let group = Path::new(CONTAINERS).join("background.jobs");
    (is_unified() && fs::create_dir_all(&group).is_ok()).then(|| {
        for parent in group
            .ancestors()
            .skip(1)
            .take(2)
            .collect::<Vec<_>>()
            .into_iter()
            .rev()
        {
            for controller in ["+cpu", "+io"] {
                // A kernel may lack either.
                let _ = fs::write(parent.join("cgroup.subtree_control"), controller);
            }
        }
        group
    })
}

/// True if the containers have been waiting for memory for a good part of the last minute. Blocks.
pub fn is_under_pressure() -> bool {
    fs::read_to_string(Path::new(CONTAINERS).join("memory.pressure")).is_ok_and(|text| is_lasting(&text))
}

/// True if the kernel has cgroup v2 with PSI turned off, which is Raspberry Pi OS's default. Blocks.
pub(crate) fn lacks_pressure_readings() -> bool {
    is_unified() && fs::read("/proc/pressure/memory").is_err()
}

fn is_lasting(pressure: &str) -> bool {
    let full = pressure.lines().find_map(|line| line.strip_prefix("full "));
    let share = full.and_then(|full| {
        full.split(' ')
            .find_map(|word| word.strip_prefix("avg60=")?.parse::<f64>().ok())
    });
    share.is_some_and(|share| share >= LASTING_PRESSURE)
}

/// The bytes that a container has in memory and in swap, without the page cache. Blocks.
pub fn used_by(container: &model::LocalContainer) -> u64 {
    crate::usage::task_counters(&container.task).map_or(0, |counters| counters.memory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stall_of_all_containers_that_lasts_is_pressure() {
        let pressure = |full: &str| {
            format!("some avg10=90.00 avg60=80.00 avg300=1.00 total=9\nfull {full} avg300=0.00 total=9\n")
        };
        assert!(is_lasting(&pressure("avg10=0.00 avg60=12.50")));
        assert!(!is_lasting(&pressure("avg10=60.00 avg60=9.99")) && !is_lasting(""));
    }

    #[test]
    fn a_reserve_that_is_too_large_leaves_containers_a_tenth() {
        assert_eq!(
            [0, 200, 5000].map(|reserve| for_containers(1000, reserve)),
            [1000, 800, 100]
        );
    }
}
