//! Stop-first updates: the old task serves until the new one is prepared.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, running, settled, until};
use lab::{Board, Lab};

const STATE: &str = "service inspect --format {{.UpdateStatus.State}} site";

/// The service has a host port, a reservation and a limit of replicas, so its new task only fits in place of the old one.
pub fn a_failed_update_leaves_the_old_task_running(lab: &Lab, board: &Board) -> Result<()> {
    let name = board.name();
    let memory = docker(
        board,
        &format!("node inspect -f {{{{.Description.Resources.MemoryBytes}}}} {name}"),
    )?;
    let reserved = memory.trim().parse::<u64>()? / 4 * 3;
    let create = format!(
        "service create -d --name site --publish mode=host,published=8828,target=80 --publish 8829:80 --replicas-max-per-node 1 \
         --constraint node.hostname=={name} --reserve-memory {reserved} --update-monitor 1s --rollback-monitor 1s \
         --stop-grace-period 1s nginx:1.10"
    );
    docker(board, &create)?;
    let old = settled(lab, board, "site", 1)?[0]["ID"].clone();
    answers(lab, board, "1.10")?;
    for (change, error) in [
        ("--image nginx:1.1O", "nginx:1.1O"),
        (
            "--mount-add type=bind,source=/nowhere,target=/x",
            "bind source path does not exist",
        ),
        (
            "--constraint-add node.labels.ssd==true --label-add bramble.start_limit=1s",
            "scheduling constraints not satisfied",
        ),
    ] {
        docker(board, &format!("service update -d {change} site"))?;
        until(lab, board, STATE, |state| state.trim() == "paused")?;
        let message = docker(board, "service inspect --format {{.UpdateStatus.Message}} site")?;
        contains(&message, error)?;
        let runs = running(board, "site")?;
        ensure!(
            runs.len() == 1 && runs[0]["ID"] == old,
            "the old task does not run after {change}: {runs:?}"
        );
        answers(lab, board, "1.10")?;
        docker(board, "service rollback -d site")?;
        until(lab, board, STATE, |state| state.trim() == "rollback_completed")?;
    }
    assert_eq!(running(board, "site")?[0]["ID"], old);

    docker(board, "service update -d --image nginx:1.11 site")?;
    until(lab, board, STATE, |state| state.trim() == "completed")?;
    answers(lab, board, "1.11")
}

/// Waits until this version of nginx answers at the host port and at the port of the mesh.
fn answers(lab: &Lab, board: &Board, version: &str) -> Result<()> {
    let expected = format!("nginx {version}");
    [8828, 8829].into_iter().try_for_each(|port| {
        lab.wait_for(&format!("{expected} at port {port}"), TIMEOUT, || {
            let page = lab.get((board.address(), port).into(), "/")?;
            Ok(page.body.contains(&expected).then_some(()))
        })
    })
}
