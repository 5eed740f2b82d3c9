//! The cluster that is updated: something of everything that users make.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, contains, docker, settled, until, words, words_with},
};

pub const BOARDS: usize = 3;
/// The published port of the service `web`.
pub const WEB: u16 = 8080;

/// The content of the secret `password`. The API never tells it: only a task can.
pub const SECRET: &str = "hunter2";

/// Keys that the lab itself does not need, after its own.
const SETTINGS: &str =
    "address-pool = \"10.20.0.0/16\"\ngeneric-resources = [\"camera=1\"]\n[labels]\nshelf = \"top\"\n";
/// A page whose text nobody can know who has not kept the volume.
const PAGE: &str = "test -f /data/page || cat /proc/sys/kernel/random/uuid >/data/page; \
                    cat /run/secrets/password >/data/secret; exec httpd -f -p 80 -h /data";
const FILE: &str =
    "test -f /things/file || cat /proc/sys/kernel/random/uuid >/things/file; exec sleep 100000";

/// Starts the boards and makes everything; returns when all of it runs.
pub fn found(lab: &Lab) -> Result<()> {
    for board in lab.boards() {
        let text = fs::read_to_string(board.config())?;
        fs::write(board.config(), text + SETTINGS)?;
    }
    lab.start_all()?;
    lab.ready()?;
    let [one, two, three] = [1, 2, 3].map(|number| lab.board(number));
    let file = one.state_dir().with_file_name("password");
    fs::write(&file, format!("{SECRET}\n"))?;
    let file = file.display();
    for (board, line) in [
        (
            one,
            "network create --driver overlay --attachable --label use=test back".to_owned(),
        ),
        (two, format!("secret create --label use=test password {file}")),
        (three, format!("config create --label use=test settings {file}")),
        (one, "node update --label-add room=kitchen board-2".to_owned()),
        (two, "volume create --label use=test things".to_owned()),
    ] {
        docker(board, &line)?;
    }
    services(one)?;
    containers(two)?;
    bramble(three, "context create --role admin --name upgrade --output")?;
    for (service, tasks) in [("web", 3), ("everywhere", 3), ("pages", 1)] {
        settled(lab, one, service, tasks)?;
    }
    until(lab, one, "service ps --format {{.CurrentState}} once", |said| {
        said.contains("Complete")
    })?;
    works(lab)
}

/// A daemon's protocol version. Daemons of protocol 1 name none.
pub fn protocol(daemon: &Path) -> Result<u32> {
    let version = lab::run(Command::new(daemon).arg("--version")).ok()?;
    match version.split_once("(node protocol ") {
        Some((_, rest)) => Ok(rest.split(')').next().unwrap_or(rest).parse()?),
        None => Ok(1),
    }
}

/// True if a board runs 97078229 or a later release, which has local volumes and image names in the store.
pub fn has_protocol_2(board: &Board) -> bool {
    lab::ask::bramble(board, &["--version"])
        .stdout
        .contains("node protocol")
}

fn services(board: &Board) -> Result<()> {
    let create = |options: &str, command: &[&str]| {
        let start = words("service create -d --stop-grace-period 1s --name");
        board
            .docker(&[&start, words(options).as_slice(), command].concat())
            .ok()
    };
    create(
        "web --replicas 3 --publish 8080:80 --network back --secret password --config settings --env COLOUR=blue \
         --label use=test --container-label of=web --limit-memory 64M --update-delay 1s --restart-delay 2s whoami",
        &[],
    )?;
    create("everywhere --mode global alpine sleep 100000", &[])?;
    create("once --mode replicated-job alpine echo done", &[])?;
    create(
        "nightly --mode replicated-job",
        &["--label", "bramble.schedule=0 3 * * *", "alpine", "echo", "done"],
    )?;
    create(
        "pages --network back --secret password --mount type=volume,source=data,target=/data alpine sh -c",
        &[PAGE],
    )?;
    Ok(())
}

fn containers(board: &Board) -> Result<()> {
    let run =
        "run -d --restart unless-stopped --network back --volume things:/things --name plain alpine sh -c";
    board.docker(&words_with(run, FILE)).ok()?;
    docker(
        board,
        "run -d --restart unless-stopped --publish 8081:80 --name published whoami",
    )?;
    docker(board, "run -d --name stopped whoami")?;
    docker(board, "stop stopped")?;
    docker(board, "run --name ended alpine echo goodbye")?;
    Ok(())
}

/// The bramble command of the version that the board runs, with the file for client certificates behind its line.
fn bramble(board: &Board, line: &str) -> Result<()> {
    let (program, file) = (board.daemon(), context_file(board));
    let mut words = vec![program.to_str().context("the path is not UTF-8")?];
    words.extend(line.split_whitespace());
    words.push(file.to_str().context("the path is not UTF-8")?);
    board.sh(&words).ok()?;
    Ok(())
}

fn context_file(board: &Board) -> std::path::PathBuf {
    board.state_dir().with_file_name("upgrade.dockercontext")
}

/// Checks from every board that all that was made does its work.
pub fn works(lab: &Lab) -> Result<()> {
    for (service, tasks) in [("web", 3), ("everywhere", 3), ("pages", 1)] {
        settled(lab, lab.board(1), service, tasks)?;
    }
    for board in lab.boards() {
        for port in [WEB, 8081] {
            lab.wait_for(&format!("{}:{port}", board.name()), TIMEOUT, || {
                Ok(Some(lab.get((board.address(), port).into(), "/")?.ok()?))
            })?;
        }
        // By name, over the overlay network, from a container that may be on another board.
        until(lab, board, "exec plain wget -q -O - http://pages/page", |said| {
            said.len() > 30
        })?;
        until(
            lab,
            board,
            "exec plain wget -q -O - http://pages/secret",
            |said| said == SECRET,
        )?;
        contains(&docker(board, "logs ended")?, "goodbye")?;
        contains(
            &docker(board, "ps -a --filter name=stopped --format {{.Status}}")?,
            "Exited",
        )?;
    }
    remote(lab)
}

/// Asks over TCP with the client certificate that the old version made.
fn remote(lab: &Lab) -> Result<()> {
    let (client, file) = (lab.board(1), context_file(lab.board(3)));
    let folder = file.with_extension("");
    let on_client = |line: &str| {
        let whole = format!("docker --config {} {line}", folder.display());
        client.sh(&words(&whole))
    };
    if !folder.exists() {
        on_client(&format!("context import home {}", file.display())).ok()?;
    }
    let said = lab.wait_for("the API over TCP", TIMEOUT, || {
        Ok(Some(on_client("--context home node ls").ok()?))
    })?;
    ensure!(said.matches("Ready").count() == BOARDS, "{said}");
    Ok(())
}
