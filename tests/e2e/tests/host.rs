//! A board outside of a swarm is a Docker host, and what it has stays when it founds one, and when it leaves it.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, notice_soon, refused, script, until};
use lab::Lab;

const STATE: &str = "info --format {{.Swarm.LocalNodeState}}";

#[test]
fn a_board_by_itself() -> Result<()> {
    let lab = Lab::prepare_by_hand("host", 2)?;
    lab.start_all()?;
    let (board, other) = (lab.board(1), lab.board(2));
    lab.wait_for("both APIs", TIMEOUT, || {
        Ok(Some(()).filter(|()| board.docker(&["info"]).success() && other.docker(&["info"]).success()))
    })?;
    assert_eq!(docker(board, "run --rm busybox echo hi")?, "hi");
    assert_eq!(docker(board, STATE)?, "inactive");
    let lines = "docker network create own >/dev/null && docker network inspect --format '{{.Driver}} {{.Scope}}' own; \
                 docker run -d --name web --network own -p 8080:80 -v data:/data nginx:1.10 >/dev/null; \
                 docker exec web sh -c 'echo kept >/data/file; echo kept >/layer'";
    assert_eq!(script(board, lines)?, "bridge local");
    until(
        &lab,
        board,
        "run --rm --network own busybox wget -qO- http://web",
        |page| page.contains("nginx"),
    )?;
    let id = docker(board, "ps -q --no-trunc")?;
    let started = docker(board, "inspect --format {{.State.StartedAt}} web")?;
    let image = script(board, "tar c -C /etc passwd | docker import - mine:1")?;
    let same = |when: &str| -> Result<()> {
        assert_eq!(docker(board, "images -q --no-trunc mine:1")?, image, "{when}");
        assert_eq!(docker(board, "ps -q --no-trunc")?, id, "{when}");
        assert_eq!(
            docker(board, "inspect --format {{.State.StartedAt}} web")?,
            started,
            "{when}"
        );
        assert_eq!(
            docker(board, "exec web cat /data/file /layer")?,
            "kept\nkept",
            "{when}"
        );
        assert_eq!(
            docker(board, "network ls -q --filter name=own")?.lines().count(),
            1,
            "{when}"
        );
        lab.wait_for("its port", TIMEOUT, || {
            Ok(lab.get((board.address(), 8080).into(), "/").ok())
        })?;
        Ok(())
    };
    same("by itself")?;

    // There is no swarm, whatever is asked of one.
    for line in [
        "node ls",
        "service ls",
        "swarm join-token worker",
        "secret ls",
        "network create -d overlay x",
    ] {
        contains(
            &refused(board, line)?,
            "This node is not a swarm manager. Use \"docker swarm init\"",
        )?;
    }
    contains(&refused(board, "swarm leave")?, "not part of a swarm")?;
    let networks = docker(board, "network ls --format {{.Name}}")?;
    ensure!(!networks.contains("ingress"), "{networks}");

    board.stop()?;
    board.start()?;
    until(&lab, board, STATE, |said| said == "inactive")?;
    until(&lab, board, "ps -q --no-trunc", |said| said == id)?;
    same("after a restart")?;

    contains(&docker(board, "swarm init")?, "Swarm initialized")?;
    assert_eq!(docker(board, STATE)?, "active");
    same("in its own swarm")?;
    docker(
        board,
        "service create -d --name api --stop-grace-period 1s busybox sleep 1000",
    )?;
    script(other, "tar c -C /etc passwd | docker import - brought:1")?;
    let token = docker(board, "swarm join-token -q worker")?;
    docker(
        other,
        &format!("swarm join --token {} {}:2377", token.trim(), board.address()),
    )?;
    until(&lab, board, "node ls", |said| {
        said.matches(" Ready ").count() == 2
    })?;
    notice_soon(board)?;
    // The name counts once the worker is trusted, and stays on its board when that leaves.
    assert_eq!(docker(board, "images -q brought:1")?, "");
    bramble(board, &["swarm", "update", "--trusted-workers", "all"]).ok()?;
    until(&lab, board, "images -q brought:1", |said| !said.is_empty())?;
    docker(board, "tag brought:1 brought:2")?;
    docker(other, "swarm leave")?;
    until(&lab, board, "node ls", |said| said.contains("Down"))?;
    docker(board, "node rm board-2")?;
    contains(&refused(board, "create brought:2 /none")?, "docker rmi brought:2")?;
    docker(board, "rmi brought:2")?;
    assert_eq!(
        docker(other, "images --format {{.Tag}} brought")?.lines().count(),
        2
    );

    docker(board, "swarm leave --force")?;
    assert_eq!(docker(board, STATE)?, "inactive");
    until(&lab, board, "ps -q --no-trunc", |said| said == id)?;
    same("after it left")?;

    // Another swarm has a service at its port: it is refused, and nothing has changed.
    docker(other, "swarm init")?;
    docker(
        other,
        "service create -d --name blocker -p 8080:80 busybox sleep 1000",
    )?;
    let token = docker(other, "swarm join-token -q worker")?;
    let join = format!("swarm join --token {} {}:2377", token.trim(), other.address());
    contains(
        &refused(board, &join)?,
        "container web of this board can't join the swarm: port '8080'",
    )?;
    assert_eq!(docker(board, STATE)?, "inactive");
    same("after it was refused")?;
    assert_eq!(docker(other, "node ls -q")?.lines().count(), 1);
    docker(other, "service rm blocker")?;

    // It joins with all that it has, though the names and the subnet are taken there.
    docker(other, "network create -d overlay --attachable own")?;
    docker(other, "run -d --name web --network own busybox sleep 1000")?;
    docker(board, &join)?;
    until(&lab, other, "node ls", |said| {
        said.matches(" Ready ").count() == 2
    })?;
    assert_eq!(docker(board, STATE)?, "active");
    let of_board = "ps --no-trunc --format {{.ID}}|{{.Names}} --filter name=web-board-1";
    let shown = format!("{id}|web-board-1,board-1/web-board-1");
    until(&lab, other, of_board, |said| said == shown)?;
    let began = docker(board, "inspect --format {{.State.StartedAt}} web-board-1")?;
    assert_eq!(began, started, "it was not restarted");
    assert_eq!(
        docker(board, "exec web-board-1 cat /data/file /layer")?,
        "kept\nkept"
    );
    lab.wait_for("its port in the swarm", TIMEOUT, || {
        Ok(lab.get((board.address(), 8080).into(), "/").ok())
    })?;
    // In its network it is found by both names, from another board too.
    for name in ["web", "web-board-1"] {
        let line = format!("run --rm --network own-board-1 busybox wget -qO /dev/null http://{name}");
        lab.wait_for("its names", TIMEOUT, || Ok(docker(other, &line).ok()))?;
    }

    board.stop()?;
    board.start()?;
    until(&lab, other, of_board, |said| said == shown)?;
    assert_eq!(docker(board, "volume ls -q")?, "data");
    Ok(())
}
