//! Faults while services run, and the recovery from them.

use anyhow::{Context, Result, bail, ensure};
use bramble_e2e::{TIMEOUT, docker, leader, mdns, notice_soon, running, script, settled, until};
use lab::{Board, Lab};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::BTreeSet;

fn containers(lab: &Lab, ask: usize, service: &str) -> Result<BTreeSet<String>> {
    let tasks = running(lab.board(ask), service)?;
    Ok(tasks
        .iter()
        .map(|task| task["Status"]["ContainerStatus"]["ContainerID"].to_string())
        .collect())
}

/// Three boards with a service, `web`, that has a task on each.
fn three_boards(name: &str) -> Result<Lab> {
    let lab = Lab::up(name, 3)?;
    let board = lab.board(1);
    docker(board, "service create -d --name web --replicas 3 nginx:1.10")?;
    settled(&lab, board, "web", 3)?;
    Ok(lab)
}

#[test]
fn services_go_on_while_managers_fail() -> Result<()> {
    let lab = &three_boards("managers")?;
    lab.part("the leader is killed", || the_leader_is_killed(lab))?;
    lab.part("the leader is killed while a container is created", || {
        a_container_outlives_the_leader_that_began_it(lab)
    })?;
    lab.part("a store is damaged", || a_store_is_damaged(lab))?;
    lab.part("the quorum is lost and found", || quorum_is_lost_and_found(lab))?;
    lab.part("the last manager goes on alone", || {
        the_last_manager_goes_on_alone(lab)
    })
}

#[test]
fn services_go_on_while_boards_are_off_or_out_of_reach() -> Result<()> {
    let lab = &three_boards("boards")?;
    lab.part("all boards lose power", || all_boards_lose_power(lab))?;
    lab.part("containerd is killed", || containerd_is_killed(lab))?;
    lab.part("a board is cut off", || a_board_is_cut_off(lab))?;
    lab.part("the board with the cluster's name is off", || {
        the_cluster_s_name_leads_to_a_board_that_is_on(lab)
    })?;
    lab.part("a leader is removed while it is cut off", || {
        a_leader_is_removed_while_it_is_cut_off(lab)
    })
}

/// kill -9 of the leader: another leads, the docker command works on the others, no task notices.
fn the_leader_is_killed(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let before = containers(lab, first, "web")?;

    lab.board(first).kill()?;
    let other = first % 3 + 1;
    let second = leader(lab, lab.board(other))?;
    assert_ne!(first, second);
    docker(lab.board(other), "service update -d --label-add seen=yes web")?;

    lab.board(first).start()?;
    until(lab, lab.board(first), "node ls", |said| {
        said.matches("Reachable").count() == 2
    })?;
    settled(lab, lab.board(first), "web", 3)?;
    assert_eq!(containers(lab, first, "web")?, before, "no task was touched");
    Ok(())
}

/// `docker run` goes on with the next leader, and the container is there once.
fn a_container_outlives_the_leader_that_began_it(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let (ask, there) = (lab.board(first % 3 + 1), lab.board((first + 1) % 3 + 1));
    // Its board can't make it meanwhile.
    let engine = containerd(there)?;
    kill(engine, Signal::SIGSTOP)?;
    let on = format!("constraint:node=={}", there.name());
    let mut run = ask.docker_spawn(&["run", "-d", "--name", "begun", "-e", &on, "nginx:1.10"])?;
    lab.wait_for("the leader to give it to its board", TIMEOUT, || {
        let said = std::fs::read_to_string(lab.board(first).log())?;
        let given = |line: &str| line.contains("begun.1") && line.contains("is assigned to");
        Ok(said.lines().any(given).then_some(()))
    })?;
    lab.board(first).kill()?;
    leader(lab, ask)?;
    kill(engine, Signal::SIGCONT)?;
    let code = lab.wait_for("docker run to end", TIMEOUT, || run.ended())?;
    let said = run.stop();
    ensure!(code == 0, "{said}");
    let listed = "ps -a --no-trunc --filter name=begun --format {{.ID}}";
    // The id follows the lines of a pull.
    until(lab, ask, listed, |listed| {
        said.lines().last() == Some(listed.trim())
    })?;
    docker(ask, "rm -f begun")?;
    lab.board(first).start()?;
    lab.ready()
}

/// Cuts off the board that `choose` picks by the leader's number, until it is down on a witness's word. Gives its number, and another board's.
/// On a machine that stalls, the leader rightly leaves it to the heartbeats: then the board is cut off again.
fn cut_off(lab: &Lab, choose: impl Fn(usize) -> usize) -> Result<(usize, usize)> {
    lab.wait_for("a witness to confirm the loss of a board", 2 * TIMEOUT, || {
        lab.ready()?;
        let gone = choose(leader(lab, lab.board(1))?);
        let (board, ask) = (lab.board(gone), gone % 3 + 1);
        board.cut()?;
        let status = format!(
            "node inspect --format {{{{.Status.State}}}}:{{{{.Status.Message}}}} {}",
            board.name()
        );
        let said = until(lab, lab.board(ask), &status, |said| said.starts_with("down"))?;
        if !said.contains("answers neither the leader nor board-") {
            board.heal()?;
            bail!("{said}");
        }
        // `cargo lab chaos` reads this line.
        let logs = lab
            .boards()
            .iter()
            .map(|board| std::fs::read_to_string(board.log()));
        assert!(logs.flatten().any(|log| log.contains("node is down: a witness")));
        Ok(Some((gone, ask)))
    })
}

/// A board is cut off: its tasks are replaced elsewhere; when it is back, the surplus is stopped.
fn a_board_is_cut_off(lab: &Lab) -> Result<()> {
    let (gone, ask) = cut_off(lab, |leader| leader % 3 + 1)?;
    let name = lab.board(gone).name();
    let id = docker(
        lab.board(ask),
        &format!("node inspect --format {{{{.ID}}}} {name}"),
    )?;
    let elsewhere = lab.wait_for("three tasks on the other boards", TIMEOUT, || {
        let tasks = running(lab.board(ask), "web")?;
        let others: Vec<_> = tasks
            .into_iter()
            .filter(|task| task["NodeID"] != id.trim())
            .collect();
        Ok(Some(others).filter(|others| others.len() == 3))
    })?;

    lab.board(gone).heal()?;
    until(lab, lab.board(ask), "node ls", |said| {
        said.matches(" Ready ").count() == 3
    })?;
    lab.wait_for("the surplus is stopped", TIMEOUT, || {
        let listed = lab
            .board(ask)
            .docker(&["node", "ps", &name, "--format", "{{.Name}} {{.CurrentState}}"])
            .ok()?;
        Ok(Some(()).filter(|()| !listed.lines().any(|line| line.contains("Running"))))
    })?;
    assert_eq!(settled(lab, lab.board(ask), "web", 3)?.len(), elsewhere.len());
    Ok(())
}

/// The leader is cut off, and removed by the others. Once its cable is back it learns of that, though it takes itself for the leader, and its
/// tasks end.
fn a_leader_is_removed_while_it_is_cut_off(lab: &Lab) -> Result<()> {
    let (gone, ask) = cut_off(lab, |leader| leader)?;
    let (gone, ask) = (lab.board(gone), lab.board(ask));
    let name = gone.name();
    docker(ask, &format!("node demote {name}"))?;
    // It leaves the quorum first.
    until(lab, ask, &format!("node rm {name}"), |_| true)?;

    gone.heal()?;
    until(lab, gone, "info --format {{.Swarm.LocalNodeState}}", |said| {
        said.trim() == "inactive"
    })?;
    assert!(workers(gone).is_empty(), "its tasks have ended");
    Ok(())
}

/// All boards lose power at once: the same cluster and the same services come back with no hands.
fn all_boards_lose_power(lab: &Lab) -> Result<()> {
    let ids = |lab: &Lab| -> Result<BTreeSet<String>> {
        Ok(docker(lab.board(1), "node ls -q")?
            .lines()
            .map(str::to_owned)
            .collect())
    };
    let before = ids(lab)?;
    let cluster = docker(lab.board(1), "info --format {{.Swarm.Cluster.ID}}")?;
    let written = |lines: usize| {
        until(lab, lab.board(1), "service logs --raw web", |said| {
            said.lines().count() == lines
        })
    };
    let starts = written(3)?;

    lab.power_off_all()?;
    lab.start_all()?;
    lab.ready()?;
    assert_eq!(ids(lab)?, before);
    assert_eq!(
        docker(lab.board(1), "info --format {{.Swarm.Cluster.ID}}")?,
        cluster
    );
    settled(lab, lab.board(1), "web", 3)?;
    // Each has started twice, and what it said before is still there.
    let again = written(6)?;
    assert_eq!(
        again.matches(starts.lines().next().unwrap_or("nothing")).count(),
        6
    );
    Ok(())
}

/// The web page is at the cluster's name (`http://home.local`), on whichever board answers for it.
fn the_cluster_s_name_leads_to_a_board_that_is_on(lab: &Lab) -> Result<()> {
    let name = format!("{}.local", lab.name());
    let found = || mdns::resolve(lab, &name);
    let first = lab.wait_for("the cluster's name", TIMEOUT, found)?;
    let of = |address| lab.boards().iter().find(|board| board.address() == address);
    let board = of(first).with_context(|| format!("{first} is no board"))?;
    board.power_off()?;
    let other = |address: &_| *address != first;
    let second = lab.wait_for("another board", TIMEOUT, || Ok(found()?.filter(other)))?;
    ensure!(of(second).is_some(), "{second} is no board");
    board.start()?;
    lab.ready()
}

/// Two of three managers are lost for good: the third goes on alone after `docker swarm init --force-new-cluster`, with all
/// services. Boards that come back after all are workers at first, and the quorum grows again.
fn the_last_manager_goes_on_alone(lab: &Lab) -> Result<()> {
    notice_soon(lab.board(1))?;
    let last = leader(lab, lab.board(1))? % 3 + 1;
    let lost: Vec<usize> = (1..=3).filter(|number| *number != last).collect();
    let board = lab.board(last);
    let cluster = docker(board, "info --format {{.Swarm.Cluster.ID}}")?;
    for named in lab.boards() {
        let import = format!("tar c -C /etc passwd | docker import - named:{}", named.name());
        script(named, &import)?;
    }
    for number in &lost {
        lab.board(*number).power_off()?;
    }

    let said = docker(board, "swarm init --force-new-cluster")?;
    assert!(said.contains("is now a manager"), "{said}");
    assert_eq!(docker(board, "info --format {{.Swarm.Cluster.ID}}")?, cluster);
    let counts = docker(board, "info --format {{.Swarm.Managers}}/{{.Swarm.Nodes}}")?;
    assert_eq!(counts.trim(), "1/3");
    settled(lab, board, "web", 3)?;
    docker(board, "service update -d --label-add after=yes web")?;

    for number in &lost {
        lab.board(*number).start()?;
    }
    until(lab, board, "node ls", |said| {
        said.matches(" Ready ").count() == 3 && said.matches("Reachable").count() == 2
    })?;
    docker(lab.board(lost[0]), "service inspect web")?;
    until(lab, board, "images -q named", |said| said.lines().count() == 3)?;
    // It is a quorum as any other.
    board.kill()?;
    docker(lab.board(lost[0]), "service update -d --label-add again=yes web").or_else(|_| {
        let second = leader(lab, lab.board(lost[0]))?;
        docker(lab.board(second), "service update -d --label-add again=yes web")
    })?;
    Ok(())
}

/// Two of three managers stop: reads and writes say that quorum is lost, tasks go on, and one manager more heals it.
fn quorum_is_lost_and_found(lab: &Lab) -> Result<()> {
    lab.board(2).stop()?;
    lab.board(3).stop()?;
    for (method, path, body) in [
        ("GET", "/v1.41/services", None),
        ("POST", "/v1.41/services/create", Some(SPEC)),
    ] {
        lab.wait_for("a clear 503", TIMEOUT, || {
            let answer = lab.board(1).api(method, path, body)?;
            assert_eq!(
                answer.json()?["message"].as_str().map(str::is_empty),
                Some(false),
                "{}",
                answer.body
            );
            let says = "more than half of the managers are online";
            Ok((answer.status == 503 && answer.body.contains(says)).then_some(()))
        })?;
    }
    // Its container's processes are the lab's to see.
    let server = "httpd";
    let alive = lab.board(2).processes().into_iter().any(|pid| {
        std::fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains(server))
    });
    assert!(alive, "tasks go on");
    lab.board(2).start()?;
    until(lab, lab.board(1), "service ls", |said| said.contains("web"))?;
    docker(lab.board(1), "service update -d --label-add healed=yes web").context("a write after healing")?;
    lab.board(3).start()?;
    lab.ready()
}

const SPEC: &str = r#"{"Name":"late","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"nginx:1.10"}}}"#;

/// A card loses what it wrote: the manager gets the store anew from the others, under another number, and holds it again.
fn a_store_is_damaged(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let broken = lab.board(first % 3 + 1);

    broken.kill()?;
    std::fs::write(broken.state_dir().join("raft/raft.redb"), "no store")?;
    broken.start()?;
    until(lab, broken, "service ls", |said| said.contains("web"))?;
    until(lab, broken, "node ls", |said| {
        said.matches("Reachable").count() == 2 && said.contains("Leader")
    })?;
    // Three that vote: the cluster bears the loss of one.
    lab.board(first).kill()?;
    leader(lab, broken)?;
    docker(broken, "service update -d --label-add stored=yes web")?;
    lab.board(first).start()?;
    lab.ready()
}

/// containerd dies under a board's tasks: they go on, and can be ended as ever.
fn containerd_is_killed(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let others = workers(board);
    docker(
        board,
        "service create -d --name own --replicas 3 --constraint node.hostname==board-1 nginx:1.10",
    )?;
    settled(lab, board, "own", 3)?;
    let tasks = || {
        docker(
            board,
            "service ps --no-trunc --format {{.ID}}{{.DesiredState}} own",
        )
    };
    // Until the stand-in for nginx has started its server, the script's children have the script's name.
    until(lab, board, "service logs --raw own", |said| {
        said.lines().count() == 3
    })?;
    let processes = lab.wait_for("three more servers", TIMEOUT, || {
        Ok(Some(workers(board)).filter(|now| now.difference(&others).count() == 3))
    })?;
    let before = tasks()?;
    kill(containerd(board)?, Signal::SIGKILL)?;
    lab.wait_for("the daemon to notice", TIMEOUT, || {
        let said = std::fs::read_to_string(board.log())?;
        Ok((said.matches("watching a container failed").count() >= 3).then_some(()))
    })?;
    until(lab, board, "ps -q --filter name=own", |said| {
        said.lines().count() == 3
    })?;
    assert_eq!((tasks()?, workers(board)), (before, processes));
    docker(board, "service rm own")?;
    lab.wait_for("its containers to end", TIMEOUT, || {
        Ok((workers(board) == others).then_some(()))
    })
}

/// The process of a board's containerd.
fn containerd(board: &Board) -> Result<Pid> {
    let is_containerd = |pid: &i32| {
        let name = std::fs::read_to_string(format!("/proc/{pid}/comm"));
        name.is_ok_and(|name| name.trim() == "containerd")
    };
    let engine = board.processes().into_iter().find(is_containerd);
    Ok(Pid::from_raw(
        engine.context("containerd does not run on the board")?,
    ))
}

/// The processes of nginx on a board.
fn workers(board: &Board) -> BTreeSet<i32> {
    let all = board.processes().into_iter();
    all.filter(|pid| {
        std::fs::read_to_string(format!("/proc/{pid}/comm")).is_ok_and(|name| name.trim() == "nginx")
    })
    .collect()
}
