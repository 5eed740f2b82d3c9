//! Nothing of a removed container runs on.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, docker, until};
use lab::Lab;

/// Needs a board without containers.
pub fn services_that_are_removed_while_they_start_leave_no_shims(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for round in 0..3 {
        let name = format!("brief-{round}");
        let options = "-d --replicas 8 --stop-grace-period 0s";
        docker(
            board,
            &format!("service create --name {name} {options} busybox:latest sleep 600"),
        )?;
        until(
            lab,
            board,
            &format!("service ps {name} --format {{{{.CurrentState}}}}"),
            |said| said.contains("Starting") || said.contains("Running"),
        )?;
        docker(board, &format!("service rm {name}"))?;
    }
    let is_shim = |process: &i32| {
        let name = std::fs::read_to_string(format!("/proc/{process}/comm"));
        name.is_ok_and(|name| name.starts_with("containerd-shim"))
    };
    until(lab, board, "ps --all --quiet", |said| said.trim().is_empty())?;
    lab.wait_for("all shims to end", TIMEOUT, || {
        let shims: Vec<i32> = board.processes().into_iter().filter(is_shim).collect();
        ensure!(shims.is_empty(), "these run on: {shims:?}");
        Ok(Some(()))
    })
}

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
