//! The reasons of errors reach clients on any board.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, manager_and_worker};
use lab::Lab;
use serde_json::json;

/// The worker forwards every request. For the bind mount, the reason first travels from the worker's agent to the leader.
pub fn reasons_survive_forwarding(lab: &Lab) -> Result<()> {
    let worker = lab.board(manager_and_worker(lab).1);
    let check = |path: &str, body: serde_json::Value, status: u16, reason: &str, message: &str| {
        let answer = worker.api("POST", path, Some(&body.to_string()))?;
        let got = (answer.status, answer.header("bramble-reason"));
        ensure!(got == (status, Some(reason)), "{path}: {got:?}: {}", answer.body);
        let fields = answer.json()?.as_object().map(serde_json::Map::len);
        ensure!(
            fields == Some(1),
            "Docker's body has only a message: {}",
            answer.body
        );
        contains(&answer.body, message)
    };
    docker(worker, "service create -d --name taken --replicas 0 busybox")?;
    let spec = json!({ "Name": "taken", "TaskTemplate": { "ContainerSpec": { "Image": "busybox" } } });
    let exists = "rpc error: code = AlreadyExists desc = name conflicts";
    check("/services/create", spec.clone(), 409, "already-exists", exists)?;
    check(
        "/services/taken/update?version=1",
        spec,
        500,
        "out-of-sequence",
        "update out of sequence",
    )?;
    check("/nosuch", json!({}), 404, "unknown-route", "page not found")?;

    for (options, reason) in [
        ("--restart-condition none busybox false", "non-zero-exit"),
        ("--restart-condition none nosuch:1", "image-not-found"),
        (
            "--health-cmd false --health-interval 100ms --stop-signal KILL busybox sleep 1000",
            "unhealthy",
        ),
        ("--constraint node.hostname==none busybox", "no-suitable-node"),
        ("--label bramble.depends_on=taken busybox", "waits-for-service"),
    ] {
        docker(
            worker,
            &format!("service create -d --no-resolve-image --name {reason} {options}"),
        )?;
        lab.wait_for(reason, TIMEOUT, || {
            let tasks = worker.api("GET", "/tasks", None)?.body;
            contains(&tasks, &format!("\"BrambleReason\":\"{reason}\"")).map(Some)
        })?;
        docker(worker, &format!("service rm {reason}"))?;
    }

    let mount = json!({ "Type": "bind", "Source": "/nowhere", "Target": "/x" });
    let container = json!({ "Image": "busybox", "HostConfig": { "Mounts": [mount] } });
    let missing = "bind source path does not exist";
    check(
        "/containers/create",
        container,
        500,
        "missing-bind-source",
        missing,
    )
}
