//! Containers of tasks, by the docker command of their board.

use anyhow::{Context, Result};
use bramble_e2e::{contains, docker, refused, script, settled, until, words, words_with};
use lab::{Board, Lab};

fn first(board: &Board, filter: &str) -> Result<String> {
    let said = docker(board, &format!("ps -q --no-trunc --filter {filter}"))?;
    Ok(said
        .lines()
        .next()
        .context("docker ps lists no container")?
        .to_owned())
}

fn sh(board: &Board, container: &str, script: &str) -> Result<String> {
    board.docker(&["exec", container, "sh", "-c", script]).ok()
}

#[test]
fn images_and_containers_are_handled_as_on_any_docker_host() -> Result<()> {
    let lab = &Lab::up("board", 1)?;
    lab.part("images", || images(lab))?;
    docker(lab.board(1), "service rm made mine")?;
    lab.part("containers of tasks", || containers(lab))
}

/// Containers of tasks are looked at, entered and ended on their board; what ends is replaced.
fn containers(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        "service create -d --name web -p mode=host,target=80 --env A=1 --container-label c=d --health-cmd true \
         --health-interval 300ms nginx:1.10",
    )?;
    docker(
        board,
        "service create -d --name tty -t --stop-grace-period 1s busybox:latest sh -c echo${IFS}hi;sleep${IFS}1000",
    )?;
    settled(lab, board, "web", 1)?;
    settled(lab, board, "tty", 1)?;
    let web = first(board, "label=com.docker.swarm.service.name=web")?;
    let tty = first(board, "name=tty.1")?;

    seen(lab, board, &web)?;
    entered(board, &web, &tty)?;
    refusals(board, &web)?;

    copied(board, &web)?;

    // Frozen, then ended: the policy starts another.
    docker(board, &format!("pause {tty}"))?;
    contains(&docker(board, "ps --filter status=paused")?, "(Paused)")?;
    contains(&refused(board, &format!("exec {tty} ls"))?, "is paused")?;
    docker(board, &format!("unpause {tty}"))?;
    docker(board, &format!("kill {tty}"))?;
    assert_eq!(docker(board, &format!("wait {tty}"))?.trim(), "137");
    until(lab, board, "ps -q --no-trunc --filter name=tty.1", |said| {
        said.lines().count() == 1 && !said.contains(&tty)
    })?;
    contains(&docker(board, "ps -a")?, "Exited (137)")?;
    stopped_though_paused(lab, board)?;

    let events = docker(
        board,
        &format!("events --since 10m --until 0s --filter container={tty}"),
    )?;
    for action in [" container start ", " container pause ", " container die "] {
        contains(&events, action)?;
    }
    contains(
        &docker(board, "events --since 10m --until 0s --filter type=service")?,
        " service create ",
    )?;
    Ok(())
}

/// A paused task gets its stop signal, and is not killed only when its grace period is over.
fn stopped_though_paused(lab: &Lab, board: &Board) -> Result<()> {
    let create = "service create -d --name still --stop-grace-period 1h busybox:latest sh -c";
    let waits = "trap 'exit 3' TERM; echo set; while :; do sleep 0.1; done";
    board.docker(&words_with(create, waits)).ok()?;
    settled(lab, board, "still", 1)?;
    let still = first(board, "name=still.1")?;
    until(lab, board, &format!("logs {still}"), |said| said.contains("set"))?;
    docker(board, &format!("pause {still}"))?;
    docker(board, "service update -d --force still")?;
    until(lab, board, "ps -a --filter name=still.1", |said| {
        said.contains("Exited (3)")
    })?;
    docker(board, "service rm still")?;
    Ok(())
}

fn seen(lab: &Lab, board: &Board, web: &str) -> Result<()> {
    until(lab, board, "ps --filter health=healthy", |said| {
        said.contains("web.1.")
    })?;
    let said = docker(
        board,
        &format!(
            "inspect --format {{{{.State.Health.Status}}}}/{{{{.Config.Labels.c}}}}/{{{{.State.Running}}}} {web}"
        ),
    )?;
    assert_eq!(said.trim(), "healthy/d/true");
    contains(&docker(board, &format!("port {web}"))?, "80/tcp -> 0.0.0.0:")?;
    contains(&docker(board, &format!("logs {web}"))?, "serving on port 80")?;
    contains(
        &docker(board, &format!("logs -t --tail 1 {}", &web[..12]))?,
        "Z nginx",
    )?;
    contains(&docker(board, &format!("top {web}"))?, "httpd -f -p 80")?;
    let stats = docker(
        board,
        &format!("stats --no-stream --format {{{{.CPUPerc}}}}|{{{{.MemUsage}}}}|{{{{.PIDs}}}} {web}"),
    )?;
    let columns: Vec<&str> = stats.trim().split('|').collect();
    assert!(
        columns[0].ends_with('%') && columns[1].contains("B / ") && columns[2] != "0",
        "{stats}"
    );
    Ok(())
}

fn entered(board: &Board, web: &str, tty: &str) -> Result<()> {
    assert_eq!(sh(board, web, "echo $A; id -u")?.trim(), "1\n0");
    let ran = board.docker(&["exec", web, "sh", "-c", "echo out; echo err >&2; exit 3"]);
    assert!(ran.ok().is_err());
    let exec = format!("exec -e X=1 -w /tmp -u 33:34 {web} sh -c");
    let said = board
        .docker(&words_with(&exec, "echo $X $(pwd) $(id -u):$(id -g)"))
        .ok()?;
    assert_eq!(said.trim(), "1 /tmp 33:34");
    let said = script(board, &format!("docker exec {web} nosuch; echo code $?"))?;
    contains(&said, "executable file not found in $PATH")?;
    contains(&said, "code 127")?;
    let said = script(board, &format!("docker exec -w relative {web} ls; echo code $?"))?;
    contains(&said, "absolute path")?;
    docker(board, &format!("exec -d {web} touch /tmp/detached"))?;
    // A command that ends before its input does, and one whose input ends first; larger than any pipe.
    let lines = format!(
        "head -c 3000000 /dev/zero | docker exec -i {web} wc -c; docker exec {web} head -c 3000000 /dev/zero | wc -c; \
        docker exec {web} sh -c 'exit 7'; echo code $?"
    );
    assert_eq!(script(board, &lines)?.trim(), "3000000\n3000000\ncode 7");
    // In a terminal.
    let lines = format!("script -qec \"docker exec -it {tty} sh -c 'tty; exit 5'\" /dev/null; echo code $?");
    let said = script(board, &lines)?;
    contains(&said, "/dev/pts/")?;
    contains(&said, "code 5")
}

/// Files go in and come out, also of a folder, and never by a link out of the container.
fn copied(board: &Board, web: &str) -> Result<()> {
    let lines = format!(
        "set -e; d=$(mktemp -d); trap 'rm -rf $d' EXIT; cd $d; mkdir in; echo hello >in/file; ln -s file in/link; \
         docker cp in {web}:/tmp/folder; docker cp in/file {web}:/tmp/one; docker exec {web} ln -s /etc/passwd /tmp/pw; \
         docker cp {web}:/tmp/folder out; cat out/file; readlink out/link; docker cp {web}:/tmp/one - | tar t; \
         docker cp -L {web}:/tmp/pw pw; docker exec {web} cat /etc/passwd | cmp - pw && echo same; \
         docker diff {web} | grep one; docker export {web} | tar t | grep -c usr/sbin/nginx"
    );
    assert_eq!(
        script(board, &lines)?.trim(),
        "hello\nfile\none\nsame\nA /tmp/one\n1"
    );
    contains(
        &refused(board, &format!("cp {web}:/none -"))?,
        "Could not find the file /none",
    )
}

/// Images come, get names, go out and in again, and are kept while a container is of them.
fn images(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    contains(
        &docker(board, "pull busybox:latest")?,
        "Downloaded newer image for busybox:latest",
    )?;
    contains(&docker(board, "pull busybox:latest")?, "Image is up to date")?;
    docker(board, "tag busybox:latest mine:1")?;
    contains(&docker(board, "history mine:1")?, "cargo lab images")?;
    containers_of_images(board)?;
    pruned(lab, board)?;
    let lines = "set -e; d=$(mktemp -d); trap 'rm -rf $d' EXIT; cd $d; id=$(docker images -q mine:1); docker save -o x.tar mine:1; \
        docker rmi mine:1 busybox:latest; docker load -i x.tar; [ $(docker images -q mine:1) = $id ] && echo the same id; \
        gzip x.tar; docker load -i x.tar.gz; mkdir bin; cp $(command -v busybox) bin/sleep; \
        tar cJ bin | docker import -c 'CMD [\"/bin/sleep\",\"1000\"]' - made:1";
    let said = script(board, lines)?;
    contains(&said, "Untagged: mine:1")?;
    assert_eq!(said.matches("Loaded image: mine:1").count(), 2, "{said}");
    contains(&said, "the same id")?;

    // A service runs what was brought by hand.
    docker(
        board,
        "service create -d --no-resolve-image --stop-grace-period 1s --name made made:1",
    )?;
    docker(
        board,
        "service create -d --no-resolve-image --stop-grace-period 1s --name mine mine:1 sleep 1000",
    )?;
    settled(lab, board, "made", 1)?;
    settled(lab, board, "mine", 1)?;
    contains(&refused(board, "rmi mine:1")?, "must force")?;
    let id = docker(board, "images -q made")?;
    contains(
        &refused(board, &format!("rmi -f {}", id.trim()))?,
        "cannot be forced",
    )?;
    contains(&docker(board, "image prune -af")?, "Total reclaimed space")?;
    contains(&docker(board, "images")?, "made")?;
    let counted = docker(board, "info --format {{.ContainersRunning}}/{{.Images}}")?;
    assert_eq!(counted.trim(), "2/2");
    contains(&docker(board, "system df")?, "Images")?;
    for (line, says) in [
        ("rmi nosuch", "No such image: nosuch:latest"),
        ("image inspect nosuch", "No such image: nosuch:latest"),
        ("tag made:1 UPPER:1", "must be lowercase"),
        (
            "push nosuch:1",
            "An image does not exist locally with the tag: nosuch",
        ),
        ("pull nosuchimage:1", "nosuchimage:1"),
    ] {
        contains(&refused(board, line)?, says)?;
    }
    Ok(())
}

/// Containers are made of what is here, by any of its names, and images of containers; no registry is asked for that.
fn containers_of_images(board: &Board) -> Result<()> {
    board
        .sh(&["ip", "route", "add", "blackhole", "10.9.0.1/32"])
        .ok()?;
    let lines = "set -e; id=$(docker images -q --no-trunc busybox); short=$(docker images -q library/busybox); \
        for name in busybox docker.io/library/busybox mine:1 $id ${id#sha256:} $short; do \
            docker run --rm --pull never $name echo ran; done; \
        docker run --name made -e A=1 busybox sh -c 'echo hello >/file; rm /bin/wc'; \
        docker commit -a me -m why -c 'CMD [\"cat\",\"/file\"]' made own:1; docker rm made; \
        docker run --rm own:1; docker run --rm own:1 sh -c 'echo $A; ls /bin/wc' 2>&1 || true; \
        docker images --format '{{.Repository}}:{{.Tag}}' mine; docker rmi own:1";
    let said = script(board, lines)?;
    assert_eq!(said.matches("ran\n").count(), 6, "{said}");
    for line in ["hello", "1", "ls: /bin/wc: No such file or directory", "mine:1"] {
        assert!(said.lines().any(|said| said == line), "{line}: {said}");
    }
    board
        .sh(&["ip", "route", "del", "blackhole", "10.9.0.1/32"])
        .ok()?;
    Ok(())
}

/// An image that a service leaves behind has no tag, and goes.
fn pruned(lab: &Lab, board: &Board) -> Result<()> {
    docker(board, "service create -d --name gone nginx:1.10")?;
    settled(lab, board, "gone", 1)?;
    contains(
        &docker(board, "images --all --format {{.Repository}}:{{.Tag}} nginx")?,
        "nginx:<none>",
    )?;
    docker(board, "service rm gone")?;
    until(lab, board, "ps -aq", str::is_empty)?;
    contains(&docker(board, "image prune -f")?, "untagged: nginx@sha256:")?;
    assert_eq!(docker(board, "images --all -q nginx")?, "");
    Ok(())
}

fn refusals(board: &Board, web: &str) -> Result<()> {
    for (line, says) in [
        ("exec x ls".to_owned(), "No such container: x"),
        ("logs x".to_owned(), "No such container: x"),
        ("top x".to_owned(), "No such container: x"),
        (format!("rm -f {web}"), "service web"),
        (format!("rename {web} x"), "failed to rename"),
        (format!("kill -s NONSENSE {web}"), "invalid signal"),
        (format!("top {web} -o comm"), "couldn't find PID"),
        ("ps --filter colour=red".to_owned(), "invalid filter"),
    ] {
        let said = board.docker(&words(&line)).fails()?;
        contains(&said, says)?;
    }
    Ok(())
}
