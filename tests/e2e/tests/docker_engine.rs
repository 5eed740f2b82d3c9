//! Behaviour of Docker Engine that its clients rely on: images and their names, pulls, networks, mounts, and the versions of the API.

use anyhow::{Result, ensure};
use bramble_e2e::{contains, docker, refused, script, settled};
use lab::{Board, Lab};
use serde_json::Value;

pub fn the_engine_behaves_as_clients_expect(lab: &Lab) -> Result<()> {
    let board = lab.board(2);
    lab.part("names of images", || a_name_that_moves_leaves_its_image(board))?;
    lab.part("pulls", || the_client_decides_on_a_pull(board))?;
    lab.part("network options", || network_options_hold_or_are_refused(board))?;
    lab.part("interfaces", || the_first_network_is_eth0(lab, board))?;
    lab.part("mounts", || parts_of_volumes_and_images_are_mounted(board))?;
    lab.part("processes", || processes_get_what_was_asked_for(board))?;
    lab.part("versions", || each_version_gets_its_fields(lab))
}

fn prints(board: &Board, lines: &str, expected: &str) -> Result<()> {
    let printed = script(board, lines)?;
    ensure!(
        printed.trim() == expected,
        "{lines}\nprinted {printed:?}, not {expected:?}"
    );
    Ok(())
}

fn a_name_that_moves_leaves_its_image(board: &Board) -> Result<()> {
    let import = |name: &str, label: &str| {
        script(
            board,
            &format!("tar -C /etc -c passwd | docker import -c 'LABEL moved={label}' - {name}"),
        )
    };
    import("other:1", "other")?;
    docker(board, "create --name base busybox true")?;
    for (label, line) in [
        ("tag", "docker tag other:1 alpine:latest"),
        (
            "commit",
            "docker commit -c 'LABEL moved=committed' base alpine:latest",
        ),
        ("pull", "docker pull -q alpine:latest"),
    ] {
        let earlier = import("alpine:latest", label)?;
        script(board, line)?;
        prints(
            board,
            &format!("docker image inspect -f '{{{{.RepoTags}}}}' {earlier}"),
            "[]",
        )?;
    }
    script(
        board,
        "docker rm base; docker image prune -af --filter label=moved",
    )?;
    import("used:1", "used")?;
    script(
        board,
        "docker tag used:1 used:2; docker create --name user -e constraint:node==board-2 used:1 true",
    )?;
    docker(board, "image prune -af --filter label=moved")?;
    prints(board, "docker images --format '{{.Tag}}' used", "1")?;
    script(board, "docker rm user; docker rmi used:1")?;
    prints(board, "docker images -aq --filter label=moved", "")
}

fn the_client_decides_on_a_pull(board: &Board) -> Result<()> {
    let remove = "docker rmi -f nginx:1.11 2>/dev/null; :";
    script(board, remove)?;
    contains(
        &refused(board, "create --pull never nginx:1.11")?,
        "No such image",
    )?;
    prints(board, "docker images -q nginx:1.11", "")?;
    contains(
        &script(board, "docker create --name shown nginx:1.11 2>&1")?,
        "Downloaded newer image",
    )?;
    let typo = refused(board, "run --network typo nginx:1.11")?;
    ensure!(
        typo.contains("network typo not found") && !typo.contains("Unable to find"),
        "{typo}"
    );
    script(board, &format!("docker rm shown; {remove}"))?;
    let create = |body| board.api("POST", "/containers/create?name=program", Some(body));
    assert_eq!(
        create(r#"{"Image":"nginx:1.11","HostConfig":{"NetworkMode":"typo"}}"#)?.status,
        400
    );
    assert_eq!(create(r#"{"Image":"nginx:1.11"}"#)?.status, 201);
    docker(board, "rm program").map(drop)
}

fn network_options_hold_or_are_refused(board: &Board) -> Result<()> {
    let option = "-o com.docker.network.bridge";
    contains(
        &refused(board, &format!("network create {option}.enable_icc=false apart"))?,
        "is not supported",
    )?;
    docker(
        board,
        &format!("network create {option}.host_binding_ipv4=127.0.0.1 {option}.name=br0 private"),
    )?;
    let run = "docker run -d --name private --network private -p 8123:80 -p 0.0.0.0:8124:81 whoami 2>&1";
    contains(
        &script(board, run)?,
        "network private: option com.docker.network.bridge.name has no effect",
    )?;
    prints(
        board,
        "docker port private 80; docker port private 81",
        "127.0.0.1:8123\n0.0.0.0:8124",
    )?;
    script(
        board,
        "docker kill private; docker network connect --alias known private private",
    )?;
    prints(
        board,
        "docker inspect -f '{{.NetworkSettings.Networks.private.Aliases}}' --type container private",
        "[known]",
    )?;
    docker(board, "rm private").map(drop)
}

fn the_first_network_is_eth0(lab: &Lab, board: &Board) -> Result<()> {
    docker(board, "network create --subnet 10.71.0.0/24 second")?;
    docker(
        board,
        "network create -d overlay --attachable --subnet 10.72.0.0/24 upper",
    )?;
    docker(
        board,
        "run -d --name linked --network upper -p 8125:80 busybox sleep 1000",
    )?;
    let link = |name: &str| docker(board, &format!("exec linked ip -4 -o address show {name}"));
    contains(&link("eth0")?, "10.72.0.")?;
    docker(board, "network connect second linked")?;
    let second = link("eth3")?;
    contains(&second, "10.71.0.")?;
    docker(board, "network disconnect upper linked")?;
    // The line begins with the link's index, which a new link would not have.
    assert_eq!(link("eth3")?, second);
    contains(
        &refused(board, "network connect none linked")?,
        "private (none) mode",
    )?;
    docker(board, "rm -f linked")?;
    let mac = "12:34:56:78:9a:bc";
    prints(
        board,
        &format!("docker run --name chosen --mac-address {mac} busybox cat /sys/class/net/eth0/address"),
        mac,
    )?;
    prints(
        board,
        "docker inspect -f '{{.NetworkSettings.Networks.bridge.MacAddress}}' chosen",
        mac,
    )?;

    let create =
        "docker service create -d --name linked --network upper -p 8125:80 --stop-signal KILL busybox";
    script(
        board,
        &format!("{create} sh -c 'ip -4 -o address show eth0; sleep 1000'"),
    )?;
    settled(lab, board, "linked", 1)?;
    bramble_e2e::until(lab, board, "service logs linked", |said| {
        said.contains("10.72.0.")
    })?;
    docker(board, "service rm linked").map(drop)
}

fn parts_of_volumes_and_images_are_mounted(board: &Board) -> Result<()> {
    script(
        board,
        "docker run --name base --entrypoint '' -v parts:/v busybox sh -c 'mkdir /v/empty /config; echo default >/config/file' &&
         docker commit base configured && docker rm base",
    )?;
    prints(
        board,
        "docker run --rm --mount src=parts,dst=/config,volume-subpath=empty configured cat /config/file",
        "default",
    )?;
    docker(
        board,
        "create --name early --mount src=parts,dst=/late,volume-subpath=late busybox true",
    )?;
    script(
        board,
        "docker run --rm -v parts:/v busybox mkdir /v/late && docker start -a early && docker rm early",
    )?;

    let mounts = "--mount type=image,src=configured,dst=/part,image-subpath=config --mount type=image,src=busybox,dst=/whole";
    let reader = "sh -c 'cat /part/file; test -e /whole/bin/sh && ! touch /whole/new 2>/dev/null'";
    prints(
        board,
        &format!("docker run --name reader {mounts} busybox {reader}"),
        "default",
    )?;
    contains(
        &refused(board, "rmi configured")?,
        "is using its referenced image",
    )?;
    docker(board, "rmi -f configured")?;
    prints(board, "docker start -a reader", "default")?;
    docker(board, "rm reader").map(drop)
}

fn processes_get_what_was_asked_for(board: &Board) -> Result<()> {
    let profile = r#"{"defaultAction":"SCMP_ACT_ALLOW","syscalls":[{"names":["mkdir","mkdirat"],"action":"SCMP_ACT_ERRNO"}]}"#;
    let options = "--privileged --security-opt seccomp=/run/profile -e constraint:node==board-1 --hostname mail --domainname example.test";
    script(
        board,
        &format!("echo '{profile}' >/run/profile; docker run -d --name asked {options} busybox sleep 1000"),
    )?;
    contains(
        &refused(board, "exec asked mkdir /new")?,
        "Operation not permitted",
    )?;
    prints(
        board,
        "docker exec asked sh -c 'hostname; hostname -f'",
        "mail\nmail.example.test",
    )?;
    let exec = board.api(
        "POST",
        "/containers/asked/exec",
        Some(r#"{"Cmd":["id"],"User":"stranger"}"#),
    )?;
    assert_eq!(exec.status, 400, "{}", exec.body);
    script(
        board,
        "for _ in 1 2 3 4 5; do tar -b 500 -C /etc -c passwd | docker cp - asked:/ || exit; done; docker rm -f asked",
    )?;
    for _ in 0..4 {
        let id = docker(board, "run -d busybox printf result")?;
        let ask = |path: &str| board.api("GET", &format!("/containers/{id}/{path}"), None);
        // Without a pause, as the log is closed a moment after the exit.
        let is_running = || Ok::<_, anyhow::Error>(ask("json")?.json()?["State"]["Running"] == true);
        for _ in 0..10_000 {
            if !is_running()? {
                break;
            }
        }
        contains(&ask("logs?stdout=1")?.body, "result")?;
        docker(board, &format!("rm {id}"))?;
    }
    Ok(())
}

fn each_version_gets_its_fields(lab: &Lab) -> Result<()> {
    let first = lab.board(1);
    docker(first, "network create --subnet 10.73.0.0/24 counted")?;
    docker(
        first,
        "run -d --name counted --network counted -e constraint:node==board-1 busybox sleep 1000",
    )?;
    for board in lab.boards() {
        let ask = |version: &str, path: &str| -> Result<Value> {
            board
                .api("GET", &format!("/v{version}{path}"), None)?
                .ok()?
                .json()
        };
        for (path, new, old) in [
            ("/system/df", "/ContainerUsage/TotalCount", "/Containers/0/Id"),
            (
                "/networks/counted",
                "/Status/IPAM/Subnets/10.73.0.0~124/IPsInUse",
                "/Name",
            ),
            ("/containers/json", "/0/Health/Status", "/0/Id"),
            ("/containers/counted/stats?stream=0&one-shot=1", "/os_type", "/id"),
        ] {
            for (version, is_new) in [("1.51", false), ("1.52", true)] {
                let answer = ask(version, path)?;
                let found = [new, old].map(|field| answer.pointer(field).is_some());
                assert_eq!(found, [is_new, true], "{version}{path}: {answer}");
            }
        }
        let aliases =
            &ask("1.41", "/containers/counted/json")?["NetworkSettings"]["Networks"]["counted"]["Aliases"];
        assert_eq!(aliases.as_array().map(Vec::len), Some(1), "{aliases}");
    }
    contains(
        &refused(first, "events --since 1m --until 2m")?,
        "cannot be after",
    )?;
    contains(&docker(first, "system df -v")?, "counted")?;
    let usage = docker(first, "system df --format {{.Type}}={{.Active}}")?;
    ensure!(
        usage.contains("Images=") && !usage.contains("Images=0"),
        "{usage}"
    );
    docker(
        first,
        "service create -d --name swapping --replicas 0 --limit-memory 64m --memory-swap 32m busybox",
    )?;
    prints(
        first,
        "docker service inspect -f '{{.Spec.TaskTemplate.Resources.SwapBytes}}' swapping",
        "33554432",
    )
}
