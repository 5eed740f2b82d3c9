//! Processes in a container's control group that containerd does not know of.
//!
//! When the daemon ends during a start, containerd kills `runc create`, which may already have made the container's first process.
//! That one, `runc init`, would wait for its start until the board is switched off. So would one that runc has failed to delete.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;

/// The only hierarchy of cgroup v2, and the folder of all hierarchies of v1.
const ROOT: &str = "/sys/fs/cgroup";

/// Kills all that is in the control group of a container that has no process in containerd, and removes the group once it is empty.
/// Returns whether there was anything to kill. Blocks.
pub(crate) fn clear(group: &str) -> bool {
    let below = fs::read_dir(ROOT).into_iter().flatten().flatten();
    let hierarchies = below.map(|entry| entry.path()).chain([PathBuf::from(ROOT)]);
    let mut killed = false;
    for folder in hierarchies.map(|hierarchy| hierarchy.join(group.trim_start_matches('/'))) {
        let Ok(listed) = fs::read_to_string(folder.join("cgroup.procs")) else {
            continue;
        };
        for process in processes(&listed) {
            killed |= kill(process, Signal::SIGKILL).is_ok();
        }
        // That fails while they are ending. The container's removal comes here again.
        let _ = fs::remove_dir(folder);
    }
    killed
}

/// Ends a freeze that was begun and has failed. Blocks.
pub(crate) fn thaw(group: &str) {
    // A group of cgroup v1 lacks the file, and the OCI runtime has thawed it.
    let _ = fs::write(format!("{ROOT}{group}/cgroup.freeze"), "0");
}

/// The processes in a control group, without those in groups below it. Blocks.
pub(crate) fn members(group: &str) -> BTreeSet<i32> {
    let lists = ["", "/pids", "/memory"].map(|hierarchy| format!("{ROOT}{hierarchy}{group}/cgroup.procs"));
    let listed = lists.iter().find_map(|list| fs::read_to_string(list).ok());
    processes(&listed.unwrap_or_default()).map(Pid::as_raw).collect()
}

/// True if no container of this board has a process. Needs no containerd. Blocks.
pub(crate) fn is_idle() -> bool {
    let mut groups = Vec::from(
        ["", "/pids", "/memory"].map(|hierarchy| PathBuf::from(format!("{ROOT}{hierarchy}/bramble"))),
    );
    while let Some(group) = groups.pop() {
        match fs::read_to_string(group.join("cgroup.procs")) {
            Ok(listed) if listed.is_empty() => {}
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
            _ => return false,
        }
        let entries = fs::read_dir(group).into_iter().flatten().flatten();
        groups.extend(entries.map(|entry| entry.path()).filter(|path| path.is_dir()));
    }
    true
}

/// The processes of a `cgroup.procs`. Those of other namespaces are listed as 0, which to `kill` means the daemon's own group.
fn processes(listed: &str) -> impl Iterator<Item = Pid> {
    let numbers = listed.lines().filter_map(|line| line.parse().ok());
    numbers.filter(|number| *number > 0).map(Pid::from_raw)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_that_can_not_be_named_is_not_signalled() {
        let found: Vec<Pid> = processes("412\n0\n7\n").collect();
        assert_eq!(found, [412, 7].map(Pid::from_raw));
    }
}
