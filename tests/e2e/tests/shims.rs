//! Containers share a few shims, and crun starts them as runc would.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, running, script, settled, until};
use lab::{Board, Lab};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::collections::BTreeMap;

/// The containers of a service's running tasks, by the process IDs of their shims.
pub fn by_shim(board: &Board, service: &str) -> Result<BTreeMap<i32, Vec<String>>> {
    let mut shims: BTreeMap<i32, Vec<String>> = BTreeMap::new();
    for task in running(board, service)? {
        let container: &Value = &task["Status"]["ContainerStatus"];
        let status = std::fs::read_to_string(format!("/proc/{}/status", container["PID"]))?;
        let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"));
        let shim = parent.context("a process without a parent")?.trim().parse()?;
        let id = container["ContainerID"]
            .as_str()
            .context("a task without a container")?;
        shims.entry(shim).or_default().push(id.to_owned());
    }
    Ok(shims)
}

/// Needs a board without containers, and leaves none.
pub fn a_killed_shim_takes_only_some_replicas(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    for options in [
        "--name web --replicas 4",
        "--name db --mount type=volume,target=/data",
    ] {
        let quick = "--restart-delay 0s --stop-grace-period 0s";
        docker(
            board,
            &format!("service create -d {options} {quick} busybox:latest sleep 600"),
        )?;
    }
    settled(lab, board, "web", 4)?;
    // The next daemon must know where the replicas are.
    board.kill()?;
    board.start()?;
    lab.ready()?;
    until(lab, board, "service scale -d web=6", |_| true)?;
    settled(lab, board, "web", 6)?;
    settled(lab, board, "db", 1)?;
    let (web, db) = (by_shim(board, "web")?, by_shim(board, "db")?);
    assert_eq!(web.values().map(Vec::len).collect::<Vec<_>>(), [2, 2, 2]);
    ensure!(db.keys().all(|shim| !web.contains_key(shim)), "{db:?} {web:?}");

    let (killed, lost) = web.first_key_value().context("no shim")?;
    let name = std::fs::read_to_string(format!("/proc/{killed}/comm"))?;
    ensure!(
        name.starts_with("containerd-shim") && board.processes().contains(killed),
        "{name}"
    );
    kill(Pid::from_raw(*killed), Signal::SIGKILL)?;
    let after = lab.wait_for("the lost replicas to be replaced", TIMEOUT, || {
        let now = by_shim(board, "web")?;
        let is_whole = now.values().flatten().filter(|id| !lost.contains(id)).count() == 6;
        Ok(is_whole.then_some(now))
    })?;
    assert_eq!(after.len(), 3, "{after:?}");
    for (shim, containers) in web.iter().skip(1) {
        ensure!(
            containers.iter().all(|id| after[shim].contains(id)),
            "{web:?} {after:?}"
        );
    }
    assert_eq!(by_shim(board, "db")?, db);
    contains(&docker(board, "service ps --no-trunc web")?, "its shim has ended")?;

    // A shim outlives the container that it was started for, though its working folder is that container's.
    let (shim, containers) = web.last_key_value().context("no shim")?;
    let arguments = std::fs::read_to_string(format!("/proc/{shim}/cmdline"))?;
    let (first, others): (Vec<_>, Vec<_>) = containers.iter().partition(|id| arguments.contains(*id));
    docker(board, &format!("kill {}", first[0]))?;
    let successor = lab.wait_for("a successor in the same shim", TIMEOUT, || {
        let now = by_shim(board, "web")?.remove(shim).unwrap_or_default();
        Ok(now.into_iter().find(|id| !containers.contains(id)))
    })?;
    for id in [others[0], &successor] {
        assert_eq!(docker(board, &format!("exec {id} echo alive"))?, "alive");
    }
    docker(board, "service rm web db")?;
    until(lab, board, "ps --all --quiet", str::is_empty).map(drop)
}

/// What a container and its user can tell of the runtime. `$1` is the option that chooses it.
const LOOK: &str = r#"look() {
    docker run -d --name look $1 --cap-add NET_ADMIN --tmpfs /scratch --memory 64m --cpus 1 --pids-limit 50 --oom-score-adj 200 \
        busybox sleep 600 >/dev/null
    docker exec look sh -c 'grep -E "^(Umask|Cap|Seccomp:|NoNewPrivs)" /proc/self/status
        stat -c %a /scratch /dev/shm; mknod /dev/tun c 10 200; cat /dev/tun 2>&1; mknod /dev/mem c 1 1; cat /dev/mem 2>&1; true'
    docker exec -i look sh -c 'cat; cat /proc/self/oom_score_adj' </dev/null
    docker run --rm $1 --pids-limit -1 --cpu-quota -1 busybox cat /proc/self/oom_score_adj
    for program in nosuch /nosuch /etc/hosts /etc; do
        docker run --rm $1 busybox $program 2>/dev/null; echo run $program $?
        docker exec look $program >/dev/null 2>&1; echo exec $program $?
    done
    docker update --memory 128m --memory-swap 256m --cpus 0.5 --pids-limit -1 look
    docker pause look; docker unpause look; docker top look | grep -c 'sleep 600'
    docker exec look sh -c 'cd /sys/fs/cgroup; cat pids/pids.max pids.max memory/memory.limit_in_bytes memory.max \
        cpu/cpu.cfs_quota_us cpu.max 2>/dev/null; true' | sed s/^4194304/max/
    cat /run/bramble/containerd/state/*.task/bramble/$(docker inspect --format {{.Id}} look)/runtime
    docker rm -f look >/dev/null
}; look"#;

pub fn both_runtimes_behave_alike(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    contains(&docker(board, "version")?, "crun")?;
    let by_runc = script(board, &format!("{LOOK} --runtime=runc"))?;
    for part in [
        "\n200\n",
        "run nosuch 127",
        "run /etc/hosts 126",
        "exec nosuch 127",
        "max\n134217728\n50000",
    ] {
        contains(&by_runc, part)?;
    }
    // The shim notes another runtime than runc in the container's bundle.
    let by_crun = script(board, LOOK)?;
    assert_eq!(by_crun.trim().strip_suffix("\ncrun"), Some(by_runc.trim()));
    Ok(())
}
