//! Devices and privileges, which Swarm has no options for: services ask for them by labels.

use anyhow::Result;
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, manager_and_worker, refused, settled, until, words_with,
};
use lab::Lab;

/// A service goes where its device is, reads it, gets it again after a reset, and waits when it is pulled out.
pub fn a_service_follows_its_device(lab: &Lab) -> Result<()> {
    let (manager, worker) = manager_and_worker(lab);
    let (board, second) = (lab.board(manager), lab.board(worker));
    // A stick, of the same kind as /dev/zero, that only this board sees.
    let plug = "mount -t tmpfs stick /dev/net && mknod -m 660 /dev/net/stick c 1 5";
    second.sh(&["sh", "-c", plug]).ok()?;

    contains(
        &refused(
            board,
            "service create -d --label bramble.device=/dev/net/stick busybox",
        )?,
        "label bramble.device: not known",
    )?;
    let script = "head -c 4 /dev/stick | od -An -tx1; stat -c device\\ %t,%T /dev/stick; sleep 1000";
    let create = "service create -d --name=reader --stop-grace-period=1s --label=bramble.devices=/dev/net/stick:/dev/stick:r \
                  busybox:latest sh -c";
    board.docker(&words_with(create, script)).ok()?;
    let found = settled(lab, board, "reader", 1)?;
    let name = second.name();
    let id = docker(board, &format!("node inspect --format {{{{.ID}}}} {name}"))?;
    assert_eq!(found[0]["NodeID"], id.trim());
    until(lab, board, "service logs reader", |said| {
        said.contains("00 00 00 00")
    })?;

    // Back under another number between two reports, as a stick that has reset: now it is of the same kind as /dev/null.
    let replace = "mknod -m 660 /dev/net/next c 1 3 && mv /dev/net/next /dev/net/stick";
    second.sh(&["sh", "-c", replace]).ok()?;
    until(lab, board, "service logs reader", |said| {
        said.contains("device 1,3")
    })?;
    assert_eq!(settled(lab, board, "reader", 1)?[0]["ID"], found[0]["ID"]);
    lab.wait_for("the restart in the history", TIMEOUT, || {
        let history = bramble(board, &["history", "--service", "reader"]).ok()?;
        contains(&history, "/dev/net/stick was reset or plugged in again").map(Some)
    })?;

    // Pulled out: the task ends, and the next one waits with a reason.
    second.sh(&["umount", "/dev/net"]).ok()?;
    until(lab, board, "service ps --no-trunc reader", |said| {
        said.contains("device not found on 2 nodes") && said.contains("Shutdown")
    })?;
    second.sh(&["sh", "-c", plug]).ok()?;
    settled(lab, board, "reader", 1)?;

    let script =
        "mkdir /m; mount -t tmpfs x /m && echo mounted; df -k /dev/shm; ls /dev/net/stick; sleep 1000";
    let privileged = format!(
        "service create -d --name=free --label=bramble.privileged=true --label=bramble.shm_size=1m \
         --constraint=node.hostname=={name} busybox:latest sh -c"
    );
    board.docker(&words_with(&privileged, script)).ok()?;
    let said = until(lab, board, "service logs free", |said| {
        said.contains("/dev/net/stick")
    })?;
    contains(&said, "mounted")?;
    contains(&said, " 1024 ")?;
    Ok(())
}
