//! Silence and hangs that must cost nothing: on a manager and its standby, so that no witness confirms a loss.

use crate::data_disks::condition;
use crate::routes::on_switch;
use crate::shims::by_shim;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{
    TIMEOUT, bramble, contains, docker, insist, manager_and_worker, mdns, settled, until, words, words_with,
};
use lab::{Board, Lab, must_become, patience};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

const FLOATING: Ipv4Addr = Ipv4Addr::new(10, 9, 0, 100);

fn connect(lab: &Lab, board: &Board, port: u16) -> Result<TcpStream> {
    let to = SocketAddr::from((board.address(), port));
    let stream = lab.on_switch(move || Ok(TcpStream::connect_timeout(&to, Duration::from_secs(1))?))?;
    stream.set_read_timeout(Some(patience(Duration::from_secs(120))))?;
    Ok(stream)
}

fn echo(mut stream: &TcpStream) -> std::io::Result<()> {
    stream.write_all(b"x")?;
    stream.read_exact(&mut [0])
}

/// Starts a service of one task on a board, which runs a shell's line for each connection.
fn serve(lab: &Lab, asked: &Board, on: &Board, name: &str, options: &str, line: &str) -> Result<()> {
    let create = format!(
        "service create -d --name {name} --init --constraint node.hostname=={} {options} busybox nc -ll -p 80 -e sh -c",
        on.name()
    );
    insist(lab, asked, &words_with(&create, line))?;
    settled(lab, asked, name, 1).map(drop)
}

#[test]
fn a_silent_board_loses_only_the_connections_of_tasks_that_end() -> Result<()> {
    let lab = &Lab::up("hiccups", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    docker(manager, "network create -d overlay --attachable back")?;
    serve(
        lab,
        manager,
        worker,
        "db",
        "--network back -p 8001:80 --mount src=db,dst=/data",
        "cat",
    )?;
    serve(lab, manager, worker, "web", "-p 8002:80", "cat")?;
    let open = |port| {
        lab.wait_for("a connection", TIMEOUT, || {
            let stream = connect(lab, manager, port)?;
            Ok(Some(echo(&stream).map(|()| stream)?))
        })
    };
    let (db, web) = (open(8001)?, open(8002)?);
    let run = format!(
        "run -d --init --name app --network back -e constraint:node=={} busybox sh -c",
        manager.name()
    );
    insist(
        lab,
        manager,
        &words_with(
            &run,
            "while sleep 0.2; do cat /say 2>/dev/null; echo; done | nc db 80",
        ),
    )?;
    let says = |word: &str| {
        insist(
            lab,
            manager,
            &words_with("exec app sh -c", &format!("echo {word} >/say")),
        )?;
        until(lab, manager, "logs app", |log| log.contains(word)).map(drop)
    };
    says("before")?;

    // The board must not count as down, however slow this machine is.
    docker(manager, "swarm update --dispatcher-heartbeat 10m")?;
    worker.cut()?;
    must_become("new connections to be refused", TIMEOUT, || {
        let refusal = connect(lab, manager, 8001).err().context("it was accepted")?;
        contains(&format!("{refusal:#}"), "refused")
    })?;
    (&db).write_all(b"x")?;
    docker(manager, "service rm web")?;
    let end = echo(&web).err().context("a removed task has answered")?;
    ensure!(end.kind() == ErrorKind::ConnectionReset, "{end}");
    worker.heal()?;
    (&db)
        .read_exact(&mut [0])
        .context("the connection by the published port")?;
    says("after").context("the connection by the service's name")
}

#[test]
fn late_answers_arrive_and_a_hang_stays_in_its_container() -> Result<()> {
    let lab = &Lab::up("hangs", 1)?;
    let board = lab.board(1);
    docker(board, "network create -d overlay --attachable back")?;
    // Longer than the kernel tracks a half-closed connection by default.
    let late = "read n; cat >/dev/null; sleep $n; echo late";
    serve(lab, board, board, "slow", "--network back -p 8001:80", late)?;
    let ask = |seconds: u8| {
        let mut stream = connect(lab, board, 8001)?;
        writeln!(stream, "{seconds}")?;
        stream.shutdown(Shutdown::Write)?;
        anyhow::Ok(stream)
    };
    must_become("an answer", TIMEOUT, || {
        contains(&std::io::read_to_string(ask(0)?)?, "late")
    })?;
    let outside = ask(65)?;
    let run = "run -d --name inside --network back busybox sh -c";
    insist(lab, board, &words_with(run, "echo 65 | nc slow 80"))?;
    lab.part("a hang", || {
        a_hang_is_a_condition_and_holds_up_no_neighbour(lab, board)
    })?;
    contains(&std::io::read_to_string(outside)?, "late")?;
    until(lab, board, "logs inside", |log| log.contains("late")).map(drop)
}

/// A stopped shim stands in for one whose runtime waits in the folder of a dead NAS.
fn a_hang_is_a_condition_and_holds_up_no_neighbour(lab: &Lab, board: &Board) -> Result<()> {
    let nas = tempfile::tempdir_in(board.state_dir())?;
    let mount = format!("--mount type=bind,src={},dst=/srv,readonly", nas.path().display());
    for options in [
        &format!("--name films {mount} --health-cmd true --health-interval 1s --health-retries 1000"),
        "--name others --replicas 4",
    ] {
        docker(
            board,
            &format!("service create -d --init {options} busybox sleep 600"),
        )?;
    }
    settled(lab, board, "films", 1)?;
    settled(lab, board, "others", 4)?;
    let (own, others) = (by_shim(board, "films")?, by_shim(board, "others")?);
    let shim = Pid::from_raw(*own.keys().next().context("no shim")?);
    kill(shim, Signal::SIGSTOP)?;
    let meanwhile = (|| {
        for id in others.values().flatten() {
            docker(board, &format!("exec {id} true"))?;
        }
        docker(board, "service scale -d others=6")?;
        settled(lab, board, "others", 6)?;
        condition(lab, board, "container-hangs", true)
    })();
    kill(shim, Signal::SIGCONT)?;
    meanwhile?;
    condition(lab, board, "container-hangs", false)
}

#[test]
fn the_floating_address_has_its_own_mac_all_ports_and_the_routes_names() -> Result<()> {
    let lab = &Lab::up("floating-pair", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    bramble(manager, &words(&format!("address set {FLOATING}"))).ok()?;
    let create = format!(
        "service create -d --name photos --label bramble.route=photos --constraint node.hostname=={} \
         -p mode=host,published=8001,target=80 whoami",
        worker.name()
    );
    docker(manager, &create)?;
    let status = manager.api("GET", "/bramble/address", None)?.ok()?.json()?;
    let mac = status["MAC"].as_str().context("no MAC address")?;
    let answers_with_mac = || {
        must_become("the host port", TIMEOUT, || {
            lab.get((FLOATING, 8001).into(), "/")?.ok().map(drop)
        })?;
        contains(
            &on_switch(lab, &["ip", "neighbour", "show", &FLOATING.to_string()])?,
            mac,
        )
    };
    must_become("the manager to hold the address", TIMEOUT, || {
        contains(
            &bramble(manager, &["address"]).ok()?,
            &format!("Holder:  {}", manager.name()),
        )
    })?;
    answers_with_mac()?;
    // As a router that forwards to a device: it never asks for the MAC address again.
    let pin = format!("ip neighbour replace {FLOATING} lladdr {mac} dev br0 nud permanent");
    on_switch(lab, &words(&pin))?;
    manager.power_off()?;
    manager.cut()?;
    answers_with_mac()?;
    must_become("the route's name", TIMEOUT, || {
        let found = mdns::resolve(lab, "photos.local")?;
        ensure!(found == Some(FLOATING), "photos.local is {found:?}");
        Ok(())
    })
}
