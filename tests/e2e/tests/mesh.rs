//! The routing mesh: exact turns, the client's own address, and nothing dropped while things change.

use anyhow::{Context, Result, ensure};
use bramble_e2e::{HEALTH_CHECK, TIMEOUT, docker, leader, settled, tasks, until, words_with};
use lab::{Lab, Stopwatch, Style, Tally};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

const PORT: u16 = 8080;
/// The downtime of a daemon that restarts slowly. It is longer than a leader waits for a daemon that is connected.
const SLOW_RESTART: Duration = Duration::from_secs(9);

fn at(lab: &Lab, boards: &[usize]) -> Vec<SocketAddr> {
    let address = |number: &usize| (lab.board(*number).address(), PORT).into();
    boards.iter().map(address).collect()
}

/// The first line of an answer: who gave it.
fn who(lab: &Lab, target: SocketAddr) -> Result<(String, String)> {
    let answer = lab.get(target, "/")?.ok()?;
    let mut lines = answer.body.lines().map(str::to_owned);
    Ok((
        lines.next().context("there is no name in the answer")?,
        lines.next().context("there is no address in the answer")?,
    ))
}

/// The tasks that answer two rounds of requests, if so many take turns.
fn answering(lab: &Lab, target: SocketAddr, tasks: usize) -> Result<BTreeSet<String>> {
    (0..2 * tasks).map(|_| Ok(who(lab, target)?.0)).collect()
}

/// Waits until each board sends to exactly so many tasks.
fn in_turn(lab: &Lab, boards: &[usize], tasks: usize) -> Result<()> {
    for target in at(lab, boards) {
        lab.wait_for(&format!("{tasks} tasks behind {target}"), TIMEOUT, || {
            Ok((answering(lab, target, tasks)?.len() == tasks).then_some(()))
        })?;
    }
    Ok(())
}

/// Three tasks behind the port of every board.
fn serving(lab: &Lab, options: &str) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        &format!(
            "service create -d --name web --replicas 3 {HEALTH_CHECK} {options} -p 8080:80 whoami:latest"
        ),
    )?;
    settled(lab, board, "web", 3)?;
    in_turn(lab, &[1, 2, 3], 3)
}

#[test]
fn a_published_port_leads_to_all_tasks_from_every_board() -> Result<()> {
    let lab = &Lab::up("mesh", 3)?;
    lab.part("connections take turns", || {
        boards_take_exact_turns_and_tasks_see_the_client_itself(lab)
    })?;
    docker(lab.board(1), "service rm web")?;
    lab.part("datagrams from one port", || {
        datagrams_from_one_port_go_on_while_tasks_change(lab)
    })?;
    docker(lab.board(1), "service rm web")?;
    lab.part("another target port", || {
        a_port_that_is_to_lead_elsewhere_is_served_until_it_does(lab)
    })?;
    docker(lab.board(1), "service rm web")?;
    lab.part("datagrams came before", || {
        datagrams_that_came_before_their_port_was_published_find_it(lab)
    })
}

#[test]
fn a_published_port_is_served_while_tasks_and_boards_change() -> Result<()> {
    let lab = &Lab::up("mesh-load", 3)?;
    lab.part("tasks, daemons and the leader change", || {
        nothing_is_dropped_while_things_change(lab)
    })?;
    docker(lab.board(1), "service rm web")?;
    lab.part("new tasks start first", || {
        services_reach_each_other_also_while_tasks_are_replaced(lab)
    })?;
    docker(lab.board(1), "service rm web client")?;
    lab.part("a board is cut off", || {
        a_board_that_is_cut_off_takes_only_its_own_connections_along(lab)
    })?;
    lab.part("a board returns while there is no leader", || {
        a_returning_board_gets_connections_without_a_leader(lab)
    })
}

fn boards_take_exact_turns_and_tasks_see_the_client_itself(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    serving(lab, "")?;
    for target in at(lab, &[1, 2, 3]) {
        let mut counts = std::collections::BTreeMap::new();
        for _ in 0..99 {
            let (name, seen) = who(lab, target)?;
            ensure!(seen == "10.9.0.1", "{target} hid the client behind {seen}");
            *counts.entry(name).or_insert(0) += 1;
        }
        ensure!(counts.values().all(|count| *count == 33), "{target}: {counts:?}");
    }
    // From a board itself, by its own address, by another's and by the loopback's; also where no task runs.
    // Not detached: the task that scaling leaves may be replaced next.
    docker(
        board,
        "service update --update-monitor 1s --constraint-add node.hostname==board-3 --replicas 1 web",
    )?;
    in_turn(lab, &[1, 2, 3], 1)?;
    for from in lab.boards() {
        for to in [[127, 0, 0, 1].into(), from.address(), lab.board(2).address()] {
            let answer = from.get((to, PORT).into(), "/")?;
            ensure!(answer.status == 200, "{} to {to}: {answer:?}", from.name());
        }
    }
    Ok(())
}

fn nothing_is_dropped_while_things_change(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    serving(lab, "--update-delay 0s --update-monitor 1s")?;

    under_load(lab, "a rolling update", || {
        docker(board, "service update --env-add ROUND=2 web")?;
        Ok(())
    })?;
    under_load(lab, "scaling", || {
        docker(board, "service scale web=10")?;
        docker(board, "service scale web=2")?;
        settled(lab, board, "web", 2).map(drop)
    })?;
    docker(board, "service scale web=3")?;
    under_load(lab, "a drain", || {
        docker(board, "node update --availability drain board-2")?;
        lab.wait_for("board 2 to be empty", TIMEOUT, || {
            let tasks = docker(board, "node ps board-2 --filter desired-state=running -q")?;
            Ok(Some(()).filter(|()| tasks.trim().is_empty()))
        })?;
        settled(lab, board, "web", 3)?;
        docker(board, "node update --availability active board-2").map(drop)
    })?;
    under_load(lab, "kill -9 of a daemon and of the leader's", || {
        let first = leader(lab, board)?;
        let other = first % 3 + 1;
        lab.board(other).kill()?;
        lab.board(other).start()?;
        lab.ready()?;
        lab.board(first).kill()?;
        leader(lab, lab.board(other))?;
        lab.board(first).start()?;
        lab.ready()
    })?;
    // The end of a task that the old leader had not passed on yet waits under the new one too.
    under_load(lab, "a rolling update whose leader is killed", || {
        let first = leader(lab, board)?;
        let other = lab.board(first % 3 + 1);
        docker(other, "service update -d --env-add ROUND=3 web")?;
        lab.wait_for("the first of the new tasks", TIMEOUT, || {
            let new = |task: &serde_json::Value| {
                let env = &task["Spec"]["ContainerSpec"]["Env"];
                task["Status"]["State"] == "running" && env.to_string().contains("ROUND=3")
            };
            Ok(tasks(other, "web").ok().filter(|found| found.iter().any(new)))
        })?;
        lab.board(first).kill()?;
        leader(lab, other)?;
        // Meanwhile its kernel goes on forwarding connections to the tasks that it knew.
        let downtime = Stopwatch::now();
        while downtime.elapsed() < SLOW_RESTART {
            lab::pause();
        }
        lab.board(first).start()?;
        until(
            lab,
            other,
            "service inspect --format {{.UpdateStatus.State}} web",
            |said| said.contains("completed"),
        )?;
        lab.ready()
    })?;
    Ok(())
}

fn datagrams_from_one_port_go_on_while_tasks_change(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    serving(lab, "--update-delay 0s --update-monitor 1s -p 8080:80/udp")?;
    let targets = at(lab, &[1, 2, 3]);
    for (what, line) in [
        ("a rolling update", "service update --env-add ROUND=2 web"),
        ("scaling up", "service scale web=9"),
        ("scaling down", "service scale web=2"),
    ] {
        let flows = lab.flows(&targets, 4)?;
        docker(board, line)?;
        // A flow that never pauses is never forgotten by the kernel: nobody may be left with a task that is gone.
        flows.all_answered(TIMEOUT)?;
        let heard = flows.stop()?;
        println!("{what}: {} of {} datagrams lost", heard.lost, heard.sent);
    }
    Ok(())
}

fn a_port_that_is_to_lead_elsewhere_is_served_until_it_does(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    serving(lab, "--update-delay 0s --update-monitor 1s")?;
    let update = |program: &str| {
        let check = "wget -qO- 127.0.0.1:8080";
        let words = [
            "service",
            "update",
            "-d",
            "--args",
            program,
            "--health-cmd",
            check,
        ];
        let ports = ["--publish-rm", "80", "--publish-add", "8080:8080", "web"];
        board.docker(&[&words[..], &ports].concat()).ok()
    };
    let until_it_is = |state: &str| {
        let line = "service inspect --format {{.UpdateStatus.State}} web";
        until(lab, board, line, |said| said.trim() == state)
    };
    under_load(lab, "an update to a program that fails", || {
        update("false")?;
        until_it_is("paused").map(drop)
    })?;
    in_turn(lab, &[1, 2, 3], 2)?;
    under_load(lab, "an update to a program that listens elsewhere", || {
        update("whoami 8080")?;
        until_it_is("completed").map(drop)
    })?;
    in_turn(lab, &[1, 2, 3], 3)
}

fn datagrams_that_came_before_their_port_was_published_find_it(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let flows = lab.flows(&at(lab, &[1, 2, 3]), 4)?;
    docker(board, "service create -d --name web -p 8080:80/udp whoami:latest")?;
    settled(lab, board, "web", 1)?;
    flows.all_answered(TIMEOUT)?;
    docker(board, "service rm web")?;
    let port = "--publish published=8080,target=80,protocol=udp,mode=host";
    docker(
        board,
        &format!("service create -d --name each --mode global {port} whoami:latest"),
    )?;
    settled(lab, board, "each", 3)?;
    flows.all_answered(TIMEOUT)?;
    docker(board, "service update --update-monitor 1s --env-add ROUND=2 each")?;
    flows.all_answered(TIMEOUT)?;
    flows.stop().map(drop)
}

fn a_board_that_is_cut_off_takes_only_its_own_connections_along(lab: &Lab) -> Result<()> {
    // With a period that a user has set, tasks stay until the heartbeats are missed, and only the mesh reacts.
    docker(lab.board(1), "swarm update --dispatcher-heartbeat 5100ms")?;
    serving(lab, "")?;
    let first = leader(lab, lab.board(1))?;
    cut_off(lab, first, "the leader's board")?;
    lab.board(first).heal()?;
    lab.ready()?;
    in_turn(lab, &[1, 2, 3], 3)?;
    let follower = leader(lab, lab.board(1))? % 3 + 1;
    cut_off(lab, follower, "a board that follows")?;
    a_board_that_starts_gets_no_connections_before_its_daemon_is_there(lab, follower)
}

/// Its kernel answers long before its tasks do.
fn a_board_that_starts_gets_no_connections_before_its_daemon_is_there(lab: &Lab, cut: usize) -> Result<()> {
    let others: Vec<usize> = (1..=3).filter(|number| *number != cut).collect();
    let load = lab.load(&at(lab, &others), Style::connecting())?;
    lab.board(cut).power_off()?;
    lab.board(cut).power_on()?;
    lab.board(cut).heal()?;
    let status = format!("node inspect board-{cut} --format {{{{.Status.State}}}}:{{{{.Status.Message}}}}");
    let said = until(lab, lab.board(others[0]), &status, |said| {
        said.starts_with("down")
    })?;
    ensure!(said.trim() == "down:heartbeat failure", "{said}");
    load.stop()?.clean()?;
    lab.board(cut).start()?;
    lab.ready()
}

/// The only manager drops a board from the mesh, and is lost before that board returns.
fn a_returning_board_gets_connections_without_a_leader(lab: &Lab) -> Result<()> {
    let first = leader(lab, lab.board(1))?;
    let (far, near) = (first % 3 + 1, (first + 1) % 3 + 1);
    let manager = lab.board(first);
    docker(manager, &format!("node demote board-{far} board-{near}"))?;
    let only_far = format!("--constraint-add node.hostname==board-{far} --replicas 1");
    docker(manager, &format!("service update -d {only_far} web"))?;
    until(lab, manager, "node ls", |said| !said.contains("Reachable"))?;
    until(
        lab,
        manager,
        "service ps web -f desired-state=running --format {{.Node}}",
        |said| said.trim() == format!("board-{far}"),
    )?;
    settled(lab, manager, "web", 1)?;
    in_turn(lab, &[near], 1)?;

    // Its task must not be replaced, however slow this machine is.
    docker(manager, "swarm update --dispatcher-heartbeat 10m")?;
    lab.board(far).cut()?;
    lab.wait_for("the port to refuse connections", TIMEOUT, || {
        let error = who(lab, at(lab, &[near])[0]).err();
        Ok(error
            .filter(|error| format!("{error:#}").contains("refused"))
            .map(drop))
    })?;
    manager.kill()?;
    lab.board(far).heal()?;
    in_turn(lab, &[near], 1)
}

fn cut_off(lab: &Lab, cut: usize, which: &str) -> Result<()> {
    let others: Vec<usize> = (1..=3).filter(|number| *number != cut).collect();
    let load = lab.load(&at(lab, &others), Style::connecting())?;
    lab.board(cut).cut()?;
    in_turn(lab, &others, 2)?;
    let tally = load.stop()?;
    println!(
        "{which} was cut off: {} of {} requests failed, the last {:.1} s after, the slowest took {:?}\n{:?}",
        tally.failed,
        tally.failed + tally.answered,
        tally.last_failure.unwrap_or_default(),
        tally.slowest,
        tally.failures,
    );
    let load = lab.load(&at(lab, &others), Style::connecting())?;
    in_turn(lab, &others, 2)?;
    load.stop()?.clean()?;
    Ok(())
}

/// Does something while clients of both styles ask all boards; none may be failed.
fn under_load(lab: &Lab, what: &str, act: impl FnOnce() -> Result<()>) -> Result<()> {
    let (targets, since) = (at(lab, &[1, 2, 3]), Stopwatch::now());
    let loads = [Style::keeping(), Style::connecting()].map(|style| lab.load(&targets, style));
    let acted = act();
    let seconds = since.seconds();
    for load in loads {
        let tally: Tally = load?.stop()?.clean().with_context(|| what.to_owned())?;
        println!(
            "{what}: {} requests in {seconds:.1} s, the slowest took {:?}",
            tally.answered, tally.slowest
        );
    }
    acted.with_context(|| what.to_owned())
}

fn services_reach_each_other_also_while_tasks_are_replaced(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "network create -d overlay onet")?;
    serving(
        lab,
        "--network name=onet,alias=site --update-order start-first --update-monitor 1s",
    )?;
    let ask = "service create -d --name client --network onet busybox:latest sh -c";
    let script = "while :; do wget -q -O - http://web/; wget -q -O - http://site/; sleep 1; done";
    board.docker(&words_with(ask, script)).ok()?;
    let old = lab.wait_for(
        "answers of all three tasks by the virtual address",
        TIMEOUT,
        || {
            let said = board
                .docker(&["service", "logs", "--raw", "client"])
                .ok()
                .unwrap_or_default();
            let names: BTreeSet<String> = said
                .lines()
                .filter(|line| line.starts_with(|c: char| c.is_ascii_hexdigit()) && !line.contains('.'))
                .map(str::to_owned)
                .collect();
            Ok(Some(names).filter(|names| names.len() == 3))
        },
    )?;

    under_load(lab, "an update that starts new tasks first", || {
        docker(board, "service update --force web")?;
        // The command returns when the last new task runs; boards hear of that task a moment later.
        for target in at(lab, &[1, 2, 3]) {
            lab.wait_for(&format!("only new tasks behind {target}"), TIMEOUT, || {
                let names = answering(lab, target, 3)?;
                Ok((names.len() == 3 && names.is_disjoint(&old)).then_some(()))
            })?;
        }
        Ok(())
    })
}
