//! Options of `docker run` are in force, `docker inspect` shows them, and a container is made anew from that.

use anyhow::{Result, ensure};
use bramble_e2e::{contains, docker, refused, script};
use lab::{Board, Lab};
use serde_json::{Value, json};

pub fn settings_of_containers_are_in_force_and_shown(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "pull -q busybox")?;
    made_anew(board)?;
    leaves_none(board)?;
    in_force(board)?;
    shared_with_others(board)?;
    without_effect(board)
}

fn shown(board: &Board, container: &str) -> Result<Value> {
    let all: Value = serde_json::from_str(&docker(board, &format!("inspect {container}"))?)?;
    Ok(all[0].clone())
}

/// As Watchtower and its like do it: from what `inspect` says.
fn made_anew(board: &Board) -> Result<()> {
    script(
        board,
        "docker run -d --name old --init --entrypoint sh --add-host nas:192.0.2.10 --add-host tv:192.0.2.11 -v data:/data:ro -v /anon \
         --tmpfs /scratch:size=1m --device /dev/null:/dev/ttyACM0 --cpu-shares 512 --stop-timeout 3 --hostname web \
         --domainname home.example --log-opt max-size=1m --cap-add SYS_TIME -e A=b --label x=y --restart unless-stopped busybox \
         -c 'sleep 1000'",
    )?;
    let old = shown(board, "old")?;
    assert_eq!(old["Config"]["Entrypoint"], json!(["sh"]));
    assert_eq!(old["Config"]["Cmd"], json!(["-c", "sleep 1000"]));
    assert_eq!(old["HostConfig"]["Binds"], json!(["data:/data:ro"]));
    assert_eq!(
        old["HostConfig"]["ExtraHosts"],
        json!(["nas:192.0.2.10", "tv:192.0.2.11"])
    );
    let mut mounts = old["Mounts"].as_array().into_iter().flatten();
    let data = mounts.find(|mount| mount["Destination"] == "/data");
    assert_eq!(data.map(|mount| &mount["RW"]), Some(&json!(false)));
    let env = &old["Config"]["Env"];
    ensure!(!env.to_string().contains("HOME="), "{env}");

    let mut body = old["Config"].clone();
    body["HostConfig"] = old["HostConfig"].clone();
    body["NetworkingConfig"] = json!({ "EndpointsConfig": old["NetworkSettings"]["Networks"] });
    let answer = board.api("POST", "/containers/create?name=new", Some(&body.to_string()))?;
    assert_eq!(answer.status, 201, "{}", answer.body);
    docker(board, "network disconnect --force bridge new")?;
    docker(board, "network connect bridge new")?;
    docker(board, "start new")?;
    let new = shown(board, "new")?;
    for part in ["Config", "HostConfig"] {
        assert_eq!(new[part], old[part], "{part}");
    }
    docker(board, "rm -f -v old new").map(drop)
}

fn leaves_none(board: &Board) -> Result<()> {
    docker(
        board,
        "create --name alone --network none busybox ls /sys/class/net",
    )?;
    for (network, has_link) in [("none", false), ("bridge", true)] {
        docker(board, "network disconnect none alone")?;
        docker(board, &format!("network connect {network} alone"))?;
        assert_eq!(docker(board, "start -a alone")?.contains("eth0"), has_link);
        let networks = &shown(board, "alone")?["NetworkSettings"]["Networks"];
        ensure!(networks[network].is_object(), "{networks}");
    }
    docker(board, "rm -f alone").map(drop)
}

fn in_force(board: &Board) -> Result<()> {
    let said = docker(
        board,
        "run --rm --hostname web --domainname home.example busybox cat /proc/sys/kernel/hostname /proc/sys/kernel/domainname",
    )?;
    assert_eq!(said, "web\nhome.example");
    let said = docker(
        board,
        "run --rm --cpuset-cpus 0 busybox grep Cpus_allowed_list /proc/self/status",
    )?;
    contains(&said, "\t0")?;
    contains(
        &refused(board, "run --rm --cpuset-cpus 900 busybox true")?,
        "Requested CPUs are not available - requested 900",
    )?;
    contains(
        &docker(
            board,
            "run --rm --cgroup-parent /docker/buildx --cgroupns host busybox cat /proc/self/cgroup",
        )?,
        "/docker/buildx/",
    )?;
    // Compose puts an id before a name while it makes a container anew.
    let name = "n".repeat(80);
    docker(board, &format!("run --rm --name {name} busybox true"))?;
    docker(
        board,
        "run -d --name limits --pids-limit 50 --cpu-shares 200 busybox sleep 1000",
    )?;
    docker(board, "update --cpu-shares 300 limits")?;
    refused(board, "update --cpu-shares 400 --cpuset-mems 63 limits")?;
    assert_eq!(shown(board, "limits")?["HostConfig"]["CpuShares"], 300);
    docker(board, "rm -f limits").map(drop)
}

fn shared_with_others(board: &Board) -> Result<()> {
    script(
        board,
        "docker run -d --name giver --ipc shareable -v /files busybox sh -c 'echo file >/files/f; echo memory >/dev/shm/m; exec sleep 1234'",
    )?;
    let said = script(
        board,
        "docker run --rm --volumes-from giver:ro --ipc container:giver --pid container:giver busybox sh -c \
         'cat /files/f /dev/shm/m; ps; touch /files/g || echo read-only'",
    )?;
    for word in ["file", "memory", "sleep 1234", "read-only"] {
        contains(&said, word)?;
    }
    docker(board, "stop -t 0 giver")?;
    for (option, says) in [("--pid", "is not running"), ("--network", "running")] {
        contains(
            &refused(board, &format!("run --rm {option} container:giver busybox true"))?,
            says,
        )?;
    }
    // A volume that nobody named goes with the last container that has it.
    let volume = docker(board, "inspect --format {{range.Mounts}}{{.Name}}{{end}} giver")?;
    docker(board, "create --name taker --volumes-from giver busybox true")?;
    docker(board, "rm -v giver")?;
    contains(&docker(board, "volume ls -q")?, &volume)?;
    docker(board, "rm -v taker")?;
    let left = docker(board, "volume ls -q")?;
    ensure!(!left.contains(&volume), "{left}");
    Ok(())
}

/// Options without effect here give a warning and no error.
fn without_effect(board: &Board) -> Result<()> {
    let ran = board.docker(&[
        "run",
        "--rm",
        "--log-driver",
        "syslog",
        "--storage-opt",
        "size=1G",
        "--userns",
        "host",
        "busybox",
        "echo",
        "ran",
    ]);
    assert_eq!((ran.code, ran.stdout.trim()), (Some(0), "ran"), "{}", ran.stderr);
    contains(&ran.stderr, "Logging driver syslog is discarded")?;
    contains(&ran.stderr, "--storage-opt is discarded")
}
