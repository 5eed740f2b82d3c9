//! Standalone containers: the docker command's first page (`docker run`, `ps`, `exec` …) over all boards of a cluster.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{contains, docker, refused, script, until, words, words_with};
use lab::{Board, Lab, patience};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

/// The board (1-based) that has a container.
fn board_of(lab: &Lab, container: &str) -> Result<usize> {
    let said = docker(
        lab.board(1),
        &format!("inspect --format {{{{.Node.Name}}}} {container}"),
    )?;
    let name = said.trim();
    let found = lab.boards().iter().position(|board| board.name() == name);
    Ok(found.with_context(|| format!("no board {name}"))? + 1)
}

pub fn run_covers_all_boards(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    answers(board)?;
    kill_waits_for_the_exit(board)?;
    spread(lab)?;
    events(lab)?;
    taken_over(lab)?;
    kept(lab)?;
    images(lab)?;
    volumes(lab)?;
    copied(lab)?;
    refusals(board)?;
    // Those that run stay.
    docker(board, "container prune -f")?;
    let left = docker(board, "ps -a --format {{.State}}")?;
    ensure!(left.lines().all(|state| state == "running"), "{left}");
    let all = docker(board, "ps -aq")?;
    docker(board, &format!("rm -f {}", words(&all).join(" ")))?;
    assert_eq!(docker(board, "ps -aq")?, "");
    // No service was ever seen of them.
    assert_eq!(docker(board, "service ls -q")?, "");
    lab.part("restart policies", || restart_policies_are_kept(lab))
}

/// In the foreground: output, input, codes and terminals are the container's.
fn answers(board: &Board) -> Result<()> {
    // Several at once, as `docker compose up` asks for them.
    let pulls = "for try in 1 2 3 4; do docker pull -q busybox & pulls=\"$pulls $!\"; done; for pull in $pulls; do wait $pull || \
                 echo failed; done";
    let pulled = script(board, pulls)?;
    ensure!(!pulled.contains("failed"), "{pulled}");
    assert_eq!(docker(board, "run --rm busybox echo hi")?, "hi");
    let lines = "echo in | docker run -i --rm busybox cat; \
                 docker run --rm busybox sh -c 'echo out; echo err >&2; exit 7' 2>/dev/null; echo code $?; \
                 head -c 3000000 /dev/zero | docker run -i --rm busybox wc -c; \
                 docker run --rm busybox head -c 3000000 /dev/zero | wc -c; \
                 docker run --rm busybox nosuch 2>/dev/null; echo code $?";
    assert_eq!(
        script(board, lines)?,
        "in\nout\ncode 7\n3000000\n3000000\ncode 127"
    );
    let lines = "script -qec \"docker run --rm -it busybox sh -c 'tty; exit 5'\" /dev/null; echo code $?";
    let said = script(board, lines)?;
    contains(&said, "/dev/pts/")?;
    contains(&said, "code 5")?;
    // A stop goes on also if the client that asked for it disconnects.
    let lines = "docker run -d --name deaf busybox sh -c 'trap : TERM; while :; do sleep 0.1; done' > /dev/null; docker stop -t 2 \
                 deaf > /dev/null & stops=$!; until docker events --since 1h --until 0s --filter container=deaf --filter event=kill \
                 --format {{.Action}} | grep -q kill; do sleep 0.1; done; kill $stops; docker wait deaf; docker rm deaf";
    assert_eq!(script(board, lines)?, "137\ndeaf");
    // A paused container gets its stop signal.
    let lines = "docker run -d --name still busybox sh -c 'trap \"exit 3\" TERM; echo set; while :; do sleep 0.1; done' \
                 >/dev/null; until docker logs still | grep -q set; do sleep 0.1; done; \
                 docker pause still; docker stop -t 60 still; docker wait still; docker rm still";
    assert_eq!(script(board, lines)?, "still\nstill\n3\nstill");
    // Who is not root may listen at any port, and ping (which the image's own program only does as root).
    let lines =
        "docker run --rm --user 1000 busybox sh -c 'httpd -p 80 && cat /proc/sys/net/ipv4/ping_group_range'";
    assert_eq!(words(&script(board, lines)?), ["0", "2147483647"]);
    assert_eq!(docker(board, "ps -aq")?, "");
    Ok(())
}

/// Clients remove a container right after they have killed it.
fn kill_waits_for_the_exit(board: &Board) -> Result<()> {
    // The kernel takes a while to end so many processes.
    let lines = "docker run -d --name many busybox sh -c 'for n in $(seq 1000); do sleep 600 & done; echo set; wait'; \
                 until docker logs many | grep -q set; do sleep 0.1; done";
    script(board, lines)?;
    let killed = board.api("POST", "/containers/many/kill", None)?;
    let removed = board.api("DELETE", "/containers/many", None)?;
    ensure!(
        (killed.status, removed.status) == (204, 204),
        "{killed:?}, {removed:?}"
    );
    Ok(())
}

/// In the background: one access point for all boards, whichever has the container.
fn spread(lab: &Lab) -> Result<()> {
    let mut homes = Vec::new();
    for number in 1..=3 {
        let run = format!("run -d --name web{number} -p {}:80 nginx:1.10", 8070 + number);
        let id = docker(lab.board(number), &run)?;
        ensure!(id.trim().len() == 64, "{id}");
        homes.push(board_of(lab, &format!("web{number}"))?);
    }
    let boards = BTreeSet::from_iter(&homes);
    assert_eq!(boards.len(), 3, "as many boards as containers");
    for (at, board) in lab.boards().iter().enumerate() {
        let names = docker(board, "ps --format {{.Names}}={{.State}}")?;
        let mut names: Vec<&str> = names.lines().collect();
        names.sort_unstable();
        assert_eq!(
            names,
            ["web1=running", "web2=running", "web3=running"],
            "on board {}",
            at + 1
        );
        for number in 1..=3 {
            let address = SocketAddr::from((board.address(), 8070 + number));
            lab.wait_for("the published port", bramble_e2e::TIMEOUT, || {
                Ok(lab.get(address, "/").ok().filter(|answer| answer.status == 200))
            })?;
        }
        let next = (at + 1) % 3 + 1;
        let of_next = homes.iter().position(|home| *home == next);
        let web = format!("web{}", of_next.context("the next board has no container")? + 1);
        assert_eq!(docker(board, &format!("exec {web} echo {web}"))?.trim(), web);
        contains(&docker(board, &format!("logs {web}"))?, "serving on port 80")?;
        contains(&docker(board, &format!("top {web}"))?, "httpd")?;
    }
    let where_it_is = docker(lab.board(1), "ps --no-trunc --format {{.Names}}")?;
    let place = format!("{}/web1", lab.board(board_of(lab, "web1")?).name());
    contains(&where_it_is, &place)?;
    // In and out of a container on another board, with input and a terminal.
    let far = (1..=3).find(|number| board_of(lab, &format!("web{number}")).is_ok_and(|board| board != 1));
    let far = format!("web{}", far.context("no container runs on another board")?);
    let lines = format!(
        "echo in | docker exec -i {far} cat; echo x > /tmp/$$; docker cp -q /tmp/$$ {far}:/tmp/x; rm /tmp/$$; docker exec {far} cat \
         /tmp/x; docker exec {far} sh -c 'exit 3'; echo code $?; script -qec \"docker exec -it {far} tty\" /dev/null"
    );
    // `script` types the end of its own input, which the container's terminal may show before what the program says.
    let said = script(lab.board(1), &lines)?.replace("^@", "");
    contains(&said, "in\nx\ncode 3\n/dev/pts/")?;
    // A client that sends input which is not read does not delay others on the same connection between boards.
    let limit = patience(Duration::from_secs(60)).as_secs();
    let lines = format!(
        "(head -c 9000000 /dev/zero | docker exec -i {far} sleep 1000) & docker exec {far} sleep 1; \
         timeout {limit} docker exec {far} echo free; docker exec {far} killall sleep"
    );
    contains(&script(lab.board(1), &lines)?, "free")?;
    let stats = docker(
        lab.board(1),
        &format!("stats --no-stream --format {{{{.Name}}}} {far}"),
    )?;
    assert_eq!(stats.trim(), far);
    let lines = "docker run --rm -e constraint:node==$(docker info --format {{.Name}}) busybox true; echo $?";
    assert_eq!(script(lab.board(2), lines)?, "0");
    Ok(())
}

/// Events of containers come from every manager, as `docker compose up` waits for them.
fn events(lab: &Lab) -> Result<()> {
    let asked = lab.board(board_of(lab, "web1")? % 3 + 1);
    let now = "seen=$(mktemp); docker events --filter container=web1 --filter event=exec_die --format {{.Action}} > $seen & listens=$!; \
               for try in $(seq 100); do grep -qs . $seen && break; docker exec web1 true; done; kill $listens; head -n 1 $seen; rm $seen";
    assert_eq!(script(asked, now)?, "exec_die");
    let past = "docker events --since 1h --until 0s --filter container=web1 --filter event=start --format {{.Action}}";
    assert_eq!(script(asked, past)?, "start");
    // All events, named and ordered as Docker's. The command names whole seconds: the running one is waited for.
    let lines = "id=$(docker run -d --name seen busybox sleep 1000); (docker restart -t 0 seen; docker rename seen known; docker \
                 update --memory 64m --memory-swap 64m known; docker rm -f known) > /dev/null; docker events --since 1h --until \
                 $(($(date +%s) + 1)) --filter type=container --filter container=$id --format {{.Action}} | xargs";
    assert_eq!(
        script(asked, lines)?,
        "create start kill kill die stop start restart rename update kill die destroy"
    );
    Ok(())
}

/// A container may be made with the port of another, and have it when that one has ended: so `docker compose up` replaces them.
fn taken_over(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "run -d --name old -p 8074:80 nginx:1.10")?;
    docker(board, "create --name new -p 8074:80 nginx:1.10")?;
    contains(&refused(board, "start new")?, "port is already allocated")?;
    docker(board, "rm -f old")?;
    docker(board, "start new")?;
    let address = SocketAddr::from((board.address(), 8074));
    lab.wait_for("the new container", bramble_e2e::TIMEOUT, || {
        Ok(lab.get(address, "/").ok().filter(|answer| answer.status == 200))
    })?;
    docker(board, "rm -f new").map(drop)
}

/// Files that a container wrote stay with it until it is removed.
fn kept(lab: &Lab) -> Result<()> {
    let (one, other) = (lab.board(1), lab.board(2));
    let run = "docker run --name keep busybox sh -c 'echo x >> /data; wc -l < /data'; docker start -a keep; docker \
               rename keep kept; docker restart kept";
    assert_eq!(script(one, run)?, "1\n2\nkept");
    until(lab, other, "logs kept", |said| said == "1\n2\n3")?;
    assert_eq!(docker(other, "wait kept")?.trim(), "0");
    contains(&docker(other, "ps -a --filter name=kept")?, "Exited (0)")?;
    // One that goes when it ends stays when it is restarted.
    docker(one, "run -d --rm --name brief busybox sleep 1000")?;
    docker(other, "restart -t 0 brief")?;
    contains(&docker(one, "ps --format {{.Names}}")?, "brief")?;
    docker(other, "stop -t 0 brief")?;
    until(lab, one, "ps -a --format {{.Names}}", |said| {
        !said.contains("brief")
    })?;
    docker(other, "container prune -f --filter label=none")?;
    docker(other, "run -d --name long busybox sleep 1000")?;
    contains(&refused(one, "rm long")?, "container is running")?;
    docker(one, "stop -t 0 long")?;
    contains(&docker(other, "ps -a --filter name=long")?, "Exited (137)")?;
    docker(other, "start long")?;
    docker(one, "pause long")?;
    contains(&docker(other, "ps --filter name=long")?, "(Paused)")?;
    docker(one, "rm -f long kept")?;
    contains(&refused(other, "logs long")?, "No such container")
}

/// A volume's name means the same on every board, and what nobody named stays for whoever got it by its name.
fn volumes(lab: &Lab) -> Result<()> {
    let (one, other, third) = (lab.board(1), lab.board(2), lab.board(3));
    docker(one, "volume create --label of=test box")?;
    docker(one, "run --rm -v box:/box busybox touch /box/seen")?;
    // As docker compose asks for it, by way of another board, and with another volume that is new.
    docker(other, "volume create box")?;
    docker(other, "volume create more")?;
    let run = "run --rm -v box:/box -v more:/more busybox ls /box";
    assert_eq!(docker(other, run)?, "seen");
    assert_eq!(docker(third, "volume ls -q")?, "box\nmore");
    let shown = docker(third, "volume inspect box")?;
    contains(&shown, &format!("\"Board: {}\": {{}}", one.name()))?;
    contains(&shown, "\"of\": \"test\"")?;
    docker(third, "create --name user -v box:/box busybox true")?;
    contains(&refused(other, "volume rm box")?, "volume is in use")?;
    docker(one, "rm -v user")?;
    docker(other, "volume rm box more")?;

    // docker compose hands an anonymous volume on when it makes a container anew.
    let name = "inspect --format {{range.Mounts}}{{.Name}}{{end}} old";
    docker(one, "run --name old -v /data busybox touch /data/seen")?;
    let volume = docker(other, name)?;
    let volume = volume.trim();
    docker(
        third,
        &format!("create --name new -v {volume}:/data busybox ls /data"),
    )?;
    docker(other, "rm -v old")?;
    assert_eq!(docker(other, "start -a new")?, "seen");
    docker(other, "rm -v new")?;
    contains(&docker(third, "volume prune -f")?, volume)?;
    // Else it goes with the container if that is asked for, and only then.
    for (remove, stays) in [
        ("rm", true),
        ("container prune -f --filter label=old #", true),
        ("rm -v", false),
    ] {
        docker(one, "run --name old -l old -v /data busybox true")?;
        let volume = docker(one, name)?;
        script(one, &format!("docker {remove} old"))?;
        let left = docker(one, "volume ls -q")?;
        assert_eq!(left.contains(volume.trim()), stays, "{remove}");
    }
    docker(one, "run --rm -v /data busybox true")?;
    contains(&docker(other, "volume prune -f")?, "Total reclaimed space")?;
    assert_eq!(docker(third, "volume ls -q")?, "");
    Ok(())
}

/// Files go into a container and out of it as if it ran, and by the names that the docker command gives them.
fn copied(lab: &Lab) -> Result<()> {
    let lines = "cd $(mktemp -d); echo new >new; mkdir conf; echo well >conf/app.conf
        docker create --name cp -v box:/data -v $PWD/conf:/conf:ro busybox sh -c 'cat /data/new /etc/new/app.conf' >/dev/null
        docker cp -q new cp:/data/; tar c -C conf --transform s,^,etc/new/, app.conf | docker cp -q - cp:/; docker start -a cp
        docker cp -q cp:/data/. there; docker cp -q cp:/conf there; ls there there/conf
        docker cp new cp:/conf/ 2>&1 | tail -n 1; rm -r $PWD";
    let said = script(lab.board(1), lines)?;
    let expected = "new\nwell\nthere:\nconf\nnew\n\nthere/conf:\napp.conf\n";
    ensure!(said.starts_with(expected), "{said}");
    contains(&said, "mounted volume is marked read-only")?;
    docker(lab.board(2), "rm -v cp")?;
    docker(lab.board(3), "volume rm box")?;

    // A volume that is mounted stays so until the first start.
    let lines = "cd $(mktemp -d); echo new >new
        docker create --name cp --mount type=volume,src=ram,dst=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs \
        busybox cat /data/new >/dev/null
        docker cp -q new cp:/data/; docker start -a cp; rm -r $PWD";
    assert_eq!(script(lab.board(1), lines)?, "new");
    docker(lab.board(2), "rm cp")?;
    docker(lab.board(3), "volume rm ram")?;
    Ok(())
}

/// Containers that end are started again if that was asked for, and not if a person stopped them.
fn restart_policies_are_kept(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "run -d --name fails --restart on-failure:2 busybox false")?;
    let ends = "trap 'exit 3' USR1; while true; do sleep 0.1; done";
    let run = "run -d --name lasts --restart always busybox sh -c";
    board.docker(&words_with(run, ends)).ok()?;
    let count = "inspect --format {{.State.Status}}/{{.RestartCount}} fails";
    until(lab, board, count, |said| said.trim() == "exited/2")?;
    docker(board, "kill --signal USR1 lasts")?;
    let lasts = "inspect --format {{.State.Status}}/{{.RestartCount}} lasts";
    until(lab, board, lasts, |said| said.trim() == "running/1")?;
    // Without a manager in reach, and after the board's power was gone.
    let home = board_of(lab, "lasts")?;
    let asked = lab.board(home % 3 + 1);
    let runs_since = "inspect --format {{.State.Status}}/{{.State.StartedAt}} lasts";
    let before = docker(asked, runs_since)?;
    lab.board(home).power_off()?;
    lab.board(home).start()?;
    until(lab, asked, runs_since, |said| {
        said.starts_with("running/") && said != before
    })?;
    docker(asked, "stop -t 0 lasts")?;
    docker(asked, "start lasts")?;
    docker(asked, "update --restart no --memory 32m --memory-swap 32m lasts")?;
    contains(
        &docker(asked, "stats --no-stream --format {{.MemUsage}} lasts")?,
        "/ 32MiB",
    )?;
    docker(asked, "stop -t 0 lasts")?;
    contains(&docker(asked, "ps -a --filter name=lasts")?, "Exited")?;
    docker(asked, "rm fails lasts")?;
    Ok(())
}

/// An image is what a board has by its name, and not what the registry has. One of the user's own runs where it is, whoever asks.
fn images(lab: &Lab) -> Result<()> {
    let lines = "docker pull -q busybox; docker tag busybox nginx:1.11; for node in $(docker node ls --format {{.Hostname}}); do \
                 docker run --rm -e constraint:node==$node nginx:1.11 sh -c '[ -e /usr/sbin/nginx ] || echo mine'; done";
    let said = script(lab.board(1), lines)?;
    assert_eq!(said.matches("mine").count(), 3, "{said}");
    let other = lab.board(2).name();
    let lines = format!(
        "docker run --name made -e constraint:node=={other} busybox sh -c 'echo hello >/file'; docker commit made own:1; docker rm made"
    );
    script(lab.board(1), &lines)?;
    contains(&docker(lab.board(2), "images own")?, "own")?;
    for board in lab.boards() {
        assert_eq!(docker(board, "run --rm own:1 cat /file")?, "hello");
    }
    let third = format!(
        "run --rm -e constraint:node=={} own:1 cat /file",
        lab.board(3).name()
    );
    assert_eq!(docker(lab.board(1), &third)?, "hello");
    docker(lab.board(1), "rmi nginx:1.11")?;
    docker(lab.board(2), "rmi own:1")?;
    Ok(())
}

fn refusals(board: &Board) -> Result<()> {
    docker(board, "run -d --name one busybox sleep 1000")?;
    contains(
        &refused(board, "run --name one busybox true")?,
        "is already in use by container",
    )?;
    contains(&refused(board, "run nosuch:1")?, "nosuch")?;
    contains(&refused(board, "run -p localhost:80:80 busybox true")?, "invalid")?;
    contains(
        &refused(board, "run -e constraint:node==nowhere busybox true")?,
        "no suitable node",
    )?;
    // Nothing is left of those.
    assert_eq!(docker(board, "ps -aq --filter name=nosuch")?, "");
    docker(board, "rm -f one")?;
    Ok(())
}
