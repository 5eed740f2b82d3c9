//! Prunes and clean-ups keep what services need, and what their tasks have written.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, refused, script, settled, until, words_with};
use lab::{Board, Lab};

const PRUNE: &str = "docker system prune -af --volumes && docker volume prune -f --filter all=1";

/// On a cluster of a manager and a worker. The service runs on `home`.
pub fn prunes_keep_what_a_resting_service_names(lab: &Lab, home: &Board, other: &Board) -> Result<()> {
    let make = "set -e; docker create --name from busybox; for n in 1 2 3 4; do docker commit -c \"LABEL n=$n\" from rests:$n; done; \
        docker rm from; for n in before now unused; do docker network create -d overlay $n; docker volume create $n; done";
    script(home, make)?;
    let create = format!(
        "service create -d --name rests --network before --stop-grace-period 1s --constraint node.hostname=={} \
         --mount src=rows-{{{{.Task.Slot}}}},dst=/data --mount src=before,dst=/before rests:1 sh -c",
        home.name()
    );
    let program = "echo row >>/data/rows; echo $(grep -c row /data/rows) rows; exec sleep 3600";
    home.docker(&words_with(&create, program)).ok()?;
    until(lab, home, "service logs rests", |said| said.contains("1 rows"))?;
    docker(
        home,
        "service update -d --replicas 0 --image rests:2 --network-rm before --network-add now --mount-rm /before \
         --mount-add src=now,dst=/now rests",
    )?;
    until(lab, home, "ps -aq", str::is_empty)?;
    // No task has ever run this image, and only its digest stays the same.
    docker(home, "service create -d --name never --replicas 0 rests:4 true")?;
    script(home, "docker tag rests:4 rests:5 && docker rmi rests:4")?;
    assert_eq!(docker(other, "volume ls -qf dangling=true")?, "unused");

    for board in [other, home] {
        script(board, PRUNE)?;
        let left = "docker images --format {{.Tag}} rests | sort; docker volume ls -q | sort; \
            docker network ls -f type=custom --format {{.Name}} | sort";
        let left = script(board, left)?.replace('\n', " ");
        assert_eq!(left.trim(), "1 2 5 before now rows-1 before ingress now");
    }
    docker(home, "service rollback -d rests")?;
    until(lab, home, "service logs rests", |said| said.contains("2 rows"))?;
    docker(home, "service rm rests never")?;
    until(lab, home, "ps -aq", str::is_empty)?;
    script(other, PRUNE)?;
    assert_eq!(
        script(home, "docker images --all -q rests; docker volume ls -q")?,
        ""
    );
    Ok(())
}

/// The worker can't know what services need while its only manager is off.
pub fn a_prune_without_a_leader_removes_nothing(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    docker(worker, "volume create maybe")?;
    manager.stop()?;
    let said = refused(worker, "volume prune -f --filter all=1");
    let named = crate::images::naming_needs_a_leader_and_pulling_does_not(worker);
    manager.start()?;
    named?;
    contains(&said?, "can't tell which images and volumes")?;
    lab.ready()?;
    contains(&docker(worker, "volume ls -q")?, "maybe")
}

/// On a board with a card of its own.
pub fn anonymous_volumes_outlive_their_tasks(lab: &Lab, board: &Board) -> Result<()> {
    let create = |name: &str, program: &str| {
        let line = format!(
            "service create -d --name {name} --constraint node.hostname=={} --stop-grace-period 1s --restart-delay 1ms \
             --mount type=volume,dst=/data --mount type=volume,dst=/empty busybox sh -c",
            board.name()
        );
        board.docker(&words_with(&line, program)).ok()
    };
    let left = |service: &str| format!("volume ls -qf label=com.docker.swarm.service.name={service}");
    create("writes", "echo row >/data/rows; echo written; exec sleep 3600")?;
    settled(lab, board, "writes", 1)?;
    until(lab, board, "service logs writes", |said| said.contains("written"))?;
    // Exit code 0 has no backoff.
    create("loops", "echo junk >/data/junk")?;
    until(lab, board, &left("loops"), |said| said.lines().count() >= 3)?;
    docker(board, "service rm writes loops")?;
    until(lab, board, "ps -aq", str::is_empty)?;
    // The task that was stopped may have left one more than the crash loop.
    until(lab, board, &left("loops"), |said| {
        (3..=4).contains(&said.lines().count())
    })?;
    let kept = docker(board, &left("writes"))?;
    ensure!(kept.lines().count() == 1, "volumes of the task: {kept}");
    let read = format!("run --rm -v {kept}:/data busybox cat /data/rows");
    assert_eq!(docker(board, &read)?, "row");

    board.fill_card()?;
    let freed = lab.wait_for("the room of the leftovers", TIMEOUT, || {
        Ok((docker(board, "volume ls -q")?.lines().count() == 1).then_some(()))
    });
    board.free_card()?;
    freed?;
    // The volume that a container has mounted by its name is no leftover any more.
    assert_eq!(docker(board, "volume ls -q")?, kept);
    contains(&docker(board, "volume prune -f")?, &kept)
}
