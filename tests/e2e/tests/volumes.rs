//! Volumes, with the docker command: made, filled, kept when a task is replaced, removed.

use anyhow::Result;
use bramble_e2e::{bramble, contains, docker, manager_and_worker, refused, running, settled, tasks, until};
use lab::{Board, Lab};

const NO_BOARD: &str = "no board can hold replicated volumes";

#[test]
fn volumes_outlive_tasks() -> Result<()> {
    let lab = Lab::up("volumes", 2)?;
    let (first, second) = manager_and_worker(&lab);
    let (board, worker) = (lab.board(first), lab.board(second));

    // On any board, also one that is no manager, for itself.
    assert_eq!(
        docker(worker, "volume create --label use=test --label x=1 mine")?.trim(),
        "mine"
    );
    assert_eq!(docker(worker, "volume create mine")?.trim(), "mine");
    contains(&docker(worker, "volume inspect mine")?, "\"use\": \"test\"")?;
    contains(
        &docker(worker, "volume ls --filter label=use=test")?,
        "local     mine",
    )?;
    contains(&docker(board, "volume ls")?, "local     mine")?;
    contains(&docker(board, "volume inspect mine")?, &worker.name())?;
    a_worker_finds_and_frees_its_own(worker)?;
    // Managers get its name.
    lab.wait_for("managers to know of it", bramble_e2e::TIMEOUT, || {
        let nodes = board.api("GET", "/nodes", None)?.ok()?.json()?;
        let mut known = nodes.as_array().into_iter().flatten();
        Ok(Some(()).filter(|()| known.any(|node| node["Description"]["BrambleVolumes"][0] == "mine")))
    })?;
    contains(
        &refused(board, "volume create _x")?,
        "includes invalid characters for a local volume name",
    )?;
    contains(
        &refused(board, "volume create --driver nosuch xx")?,
        "plugin \"nosuch\" not found",
    )?;
    contains(
        &refused(board, "volume create --opt type=tmpfs xx")?,
        "missing required option",
    )?;
    contains(&refused(board, "volume inspect none")?, "no such volume")?;
    contains(&refused(board, "volume rm none")?, "no such volume")?;

    // Filled from the image once, with what it has there; kept when the task is replaced.
    let sh = |options: &str, script: &str| -> Result<String> {
        let mut args = bramble_e2e::words("service create -d --stop-grace-period 1s");
        let options = options.replace("ITSELF", &format!("node.hostname==board-{first}"));
        let options = options.replace("OTHER", &format!("node.hostname==board-{second}"));
        args.extend(options.split_whitespace());
        args.extend(["nginx:1.10", "sh", "-c", script]);
        board.docker(&args).ok()
    };
    sh(
        "--name web --mount type=volume,source=pages-{{.Task.Slot}},target=/usr/share/nginx/html,volume-label=of={{.Service.Name}} \
         --mount type=volume,target=/scratch --constraint ITSELF",
        "cat /usr/share/nginx/html/50x.html; echo $(ls /usr/share/nginx/html | wc -l) files; touch /usr/share/nginx/html/more; \
         trap exit TERM; sleep 1000 & wait",
    )?;
    settled(&lab, board, "web", 1)?;
    assert_eq!(docker(board, r"ps -qf name=^web\.1\.")?.lines().count(), 1);
    assert_eq!(docker(board, "ps -qf name=^eb")?, "");
    let before = running(board, "web")?[0]["ID"].clone();
    until(&lab, board, "service logs web", |said| {
        said.contains("<h1>error</h1>") && said.contains("1 files")
    })?;
    contains(&docker(board, "volume inspect pages-1")?, "\"of\": \"web\"")?;
    let in_use = refused(board, "volume rm pages-1")?;
    contains(&in_use, "remove pages-1: volume is in use - [")?;
    assert_eq!(docker(board, "volume ls -q")?.lines().count(), 3);
    docker(board, "service update -d --force web")?;
    until(&lab, board, "service logs web", |said| said.contains("2 files"))?;
    lab.wait_for("another task", bramble_e2e::TIMEOUT, || {
        let now = running(board, "web")?;
        Ok(Some(()).filter(|()| now.len() == 1 && now[0]["ID"] != before))
    })?;

    // A file system of its own, shared by those that use it, gone with the last of them.
    docker(
        board,
        "volume create --opt type=tmpfs --opt device=tmpfs --opt o=size=1m,mode=0750 ram",
    )?;
    sh(
        "--name fast --restart-condition none --mount type=volume,source=ram,target=/ram,volume-nocopy \
         --mount type=tmpfs,target=/t,tmpfs-size=64k,tmpfs-mode=1770 --constraint ITSELF",
        "grep -E ' /(ram|t) ' /proc/mounts; stat -c %a /t",
    )?;
    let said = until(&lab, board, "service logs --raw fast", |said| {
        said.contains("1770")
    })?;
    for part in ["size=1024k,mode=750", "size=64k,mode=1770", "noexec"] {
        contains(&said, part)?;
    }
    let data = board.state_dir().join("volumes/ram/_data");
    lab.wait_for("the file system is gone", bramble_e2e::TIMEOUT, || {
        let table = board.sh(&["cat", "/proc/self/mountinfo"]).ok()?;
        Ok(Some(()).filter(|()| !table.contains(&data.display().to_string())))
    })?;

    // Binds: what is not there is said; read-only holds below as well.
    sh(
        "--name lost --restart-condition none --mount type=bind,source=/nowhere,target=/x",
        "true",
    )?;
    until(&lab, board, "service ps --no-trunc lost", |said| {
        said.contains("bind source path does not exist: /nowhere")
    })?;
    let folder = worker.state_dir().join("bound");
    std::fs::create_dir_all(&folder)?;
    sh(
        &format!(
            "--name bound --restart-condition none --mount type=bind,source={},target=/b,readonly,bind-propagation=rprivate \
             --constraint OTHER",
            folder.display()
        ),
        "touch /b/x 2>&1",
    )?;
    until(&lab, board, "service logs bound", |said| {
        said.contains("Read-only file system")
    })?;

    a_part_of_a_volume_is_never_outside_of_it(&lab, board)?;

    // Gone with their containers, or with prune.
    docker(board, "service rm web fast lost bound")?;
    lab.wait_for("the tasks to be gone", bramble_e2e::TIMEOUT, || {
        Ok(Some(()).filter(|()| tasks(board, "web").is_ok_and(|tasks| tasks.is_empty())))
    })?;
    until(&lab, board, "volume ls -q --filter dangling=true", |said| {
        said.lines().count() == 3
    })?;
    until(&lab, board, "volume rm pages-1", |said| said.contains("pages-1"))?;
    // By itself only what nobody named goes.
    docker(board, "volume prune --force")?;
    assert_eq!(docker(board, "volume ls -q")?, "mine\nram");
    contains(&docker(board, "volume prune --force --filter all=1")?, "ram")?;
    assert_eq!(docker(board, "volume ls -q")?, "");
    lab.part("replicated volumes are refused", || {
        boards_without_the_kernels_module_refuse_with_an_explanation(&lab)
    })
}

/// On its way to volumes and images the docker command asks for networks: a worker answers for the cluster.
fn a_worker_finds_and_frees_its_own(worker: &Board) -> Result<()> {
    assert_eq!(docker(worker, "volume ls -qf name=^mine$")?.trim(), "mine");
    assert_eq!(docker(worker, "volume ls -qf name=^ine")?, "");
    let networks = docker(worker, "network ls --format {{.Name}}")?;
    assert_eq!(
        bramble_e2e::words(&networks),
        ["bridge", "host", "ingress", "none"]
    );
    contains(&docker(worker, "inspect mine")?, "\"use\": \"test\"")?;
    contains(&docker(worker, "system prune --force")?, "Total reclaimed space")
}

/// Whoever shares a volume may put links into it; another container that mounts a part of it gets no more than the volume.
fn a_part_of_a_volume_is_never_outside_of_it(lab: &Lab, board: &Board) -> Result<()> {
    let script = "mkdir /all/sub; echo inside > /all/sub/file; ln -s / /all/root; ln -s sub /all/link";
    let here = format!("constraint:node=={}", board.name());
    let mut args = vec!["run", "--rm", "-e", &here, "-v", "shared:/all"];
    args.extend(["busybox", "sh", "-c", script]);
    board.docker(&args).ok()?;
    for (path, says) in [
        ("sub", "inside"),
        ("link", "inside"),
        ("root", "escapes the base directory"),
        ("root/etc", "escapes the base directory"),
        ("none", "no such file or directory"),
    ] {
        let mount = format!("type=volume,source=shared,target=/part,volume-subpath={path}");
        let name = format!("part-{}", path.replace('/', "-"));
        let mut args = vec!["run", "--name", &name, "--mount", &mount];
        args.extend(["busybox", "cat", "/part/file"]);
        let ran = board.docker(&args);
        contains(&format!("{}{}", ran.stdout, ran.stderr), says)?;
        // One that could not be made may be gone already.
        let _ = board.docker(&["rm", "-f", &name]);
    }
    until(lab, board, "volume rm shared", |said| said.contains("shared"))?;
    Ok(())
}

/// Replicated volumes where no board can hold one, as in the lab: the kernel's DRBD knows no namespaces. `tests/vm/run replication` has
/// boards that can.
fn boards_without_the_kernels_module_refuse_with_an_explanation(lab: &Lab) -> Result<()> {
    let create = "volume create --driver replicated db";
    for board in lab.boards() {
        contains(&refused(board, create)?, NO_BOARD)?;
    }
    let board = lab.board(1);
    let mount = "--mount type=volume,source=db,target=/data,volume-driver=replicated";
    for line in [
        format!("service create --detach --name web {mount} nginx:1.10"),
        format!("run --detach {mount} nginx:1.10"),
        "run --detach --volume-driver replicated --volume db:/data nginx:1.10".to_owned(),
    ] {
        contains(&refused(board, &line)?, NO_BOARD)?;
    }
    assert_eq!(docker(board, "volume ls --quiet")?, "");

    // A name is the cluster's, whatever the driver.
    docker(lab.board(2), "volume create db")?;
    contains(
        &refused(board, create)?,
        "board board-2 has a local volume of this name",
    )?;
    let accept = ["volume", "accept-outdated", "db", "--board", "board-2"];
    contains(&bramble(board, &accept).fails()?, "db is a local volume")?;

    let replicate = bramble(board, &["volume", "replicate", "db"]).fails()?;
    contains(
        &replicate,
        "db is on board-2, which can't hold replicated volumes",
    )?;

    // Volumes without a driver are what the cluster's setting says. (`docker volume create` always names one.)
    let driver = |name| bramble(board, &["swarm", "update", "--volume-driver", name]).ok();
    driver("replicated")?;
    let run = "run --rm --volume web:/data busybox:latest true";
    contains(&refused(board, run)?, NO_BOARD)?;
    driver("local")?;
    docker(board, run).map(drop)
}
