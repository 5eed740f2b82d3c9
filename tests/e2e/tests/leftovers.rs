//! Nothing of a removed container runs on.

use anyhow::{Context, Result};
use bramble_e2e::{TIMEOUT, docker};
use lab::Lab;

/// As `runc init` is left when a start is broken off at the wrong moment.
pub fn a_process_that_containerd_does_not_know_ends_with_its_container(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let groups = docker(
        board,
        "run --name left --cgroupns host busybox cat /proc/self/cgroup",
    )?;
    let group = groups.lines().find_map(|line| line.split_once(":/bramble/"));
    let (_, id) = group.with_context(|| format!("no control group of a container in {groups}"))?;
    let leave = format!(
        "cd /sys/fs/cgroup; [ ! -d pids ] || cd pids; mkdir -p bramble/{id}; \
         sleep 600 >/dev/null 2>&1 & echo $! >bramble/{id}/cgroup.procs; echo $!"
    );
    let process = board.sh(&["sh", "-ec", &leave]).ok()?;
    docker(board, "rm left")?;
    lab.wait_for("the process to end", TIMEOUT, || {
        // One that has ended has no command line, also while its parent has not noticed.
        let command = std::fs::read(format!("/proc/{}/cmdline", process.trim()));
        Ok(command.unwrap_or_default().is_empty().then_some(()))
    })
}
