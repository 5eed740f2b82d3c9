//! A program never starts without its data: tasks stay with their local volumes and folders.

use crate::operations;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, insist, running, script, until, words, words_with};
use lab::{Board, Lab};

const PORT: u16 = 8827;

#[test]
fn programs_keep_their_data() -> Result<()> {
    let lab = &Lab::up("data", 3)?;
    lab.part("updates and drains", || {
        database_keeps_its_rows_without_a_constraint(lab)
    })?;
    lab.part("folders", || container_is_recreated_where_its_folder_is(lab))?;
    lab.part("faults in a move", || operations::move_ends_done_or_undone(lab))?;
    lab.part("a lost board", || {
        service_of_a_lost_board_waits_for_a_decision(lab)
    })
}

fn deploy(lab: &Lab, release: u32) -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let stack = format!(
        "services:\n  db:\n    image: whoami\n    environment: {{RELEASE: \"{release}\"}}\n    ports: [\"{PORT}:80\"]\n    \
         volumes: [\"rows:/data\"]\nvolumes: {{rows: {{}}}}\n"
    );
    std::fs::write(&file, stack)?;
    let line = format!("stack deploy --detach=true -c {} shop", file.path().display());
    insist(lab, lab.board(1), &words(&line)).map(drop)
}

/// Waits until a service runs another task than `before`. Returns that task's id, and its board.
pub fn next_task<'a>(lab: &'a Lab, ask: &Board, service: &str, before: &str) -> Result<(String, &'a Board)> {
    lab.wait_for(&format!("another task of {service}"), TIMEOUT, || {
        let tasks = running(ask, service).unwrap_or_default();
        let Some(task) = tasks
            .first()
            .filter(|task| tasks.len() == 1 && task["ID"] != before)
        else {
            return Ok(None);
        };
        let node = task["NodeID"].as_str().context("a running task has a node")?;
        let name = docker(
            ask,
            &format!("node inspect --format {{{{.Description.Hostname}}}} {node}"),
        )?;
        let board = lab.boards().iter().find(|board| board.name() == name);
        Ok(task["ID"].as_str().map(str::to_owned).zip(board))
    })
}

/// The first answer of the database.
fn ask(lab: &Lab, board: &Board, path: &str) -> Result<String> {
    lab.wait_for("the database answers", TIMEOUT, || {
        Ok(lab
            .get((board.address(), PORT).into(), path)
            .ok()
            .map(|answer| answer.body))
    })
}

fn database_keeps_its_rows_without_a_constraint(lab: &Lab) -> Result<()> {
    let first = lab.board(1);
    deploy(lab, 1)?;
    let (task, home) = next_task(lab, first, "shop_db", "")?;
    ask(lab, home, "/notes/first-row")?;
    // Any other board is emptier now.
    let other = format!(
        "service create -d --name other --replicas 2 --constraint node.hostname=={} whoami",
        home.name()
    );
    insist(lab, first, &words(&other))?;

    deploy(lab, 2)?;
    let (task, board) = next_task(lab, first, "shop_db", &task)?;
    contains(&ask(lab, board, "/notes")?, "first-row")?;
    assert_eq!(board.name(), home.name());

    docker(first, "stack rm shop")?;
    until(lab, first, "network ls --format {{.Name}}", |names| {
        !names.contains("shop_")
    })?;
    deploy(lab, 3)?;
    let (task, board) = next_task(lab, first, "shop_db", &task)?;
    contains(&ask(lab, board, "/notes")?, "first-row")?;

    docker(
        first,
        &format!("node update --availability drain {}", home.name()),
    )?;
    let (_, board) = next_task(lab, first, "shop_db", &task)?;
    ensure!(board.name() != home.name(), "it is on the drained board");
    contains(&ask(lab, board, "/notes")?, "first-row")?;
    let title = format!("move shop_rows from {} to {}", home.name(), board.name());
    contains(&bramble(first, &["operation", "ls"]).ok()?, &title)?;
    assert_eq!(docker(first, "volume ls -q")?, "shop_rows");
    docker(
        first,
        &format!("node update --availability active {}", home.name()),
    )?;
    docker(first, "service rm other shop_db")?;
    until(lab, first, "volume rm shop_rows", |_| true).map(drop)
}

/// As `docker compose up` does it: under another name, and by way of whichever board is asked. Only `/run` is each board's own in the lab.
fn container_is_recreated_where_its_folder_is(lab: &Lab) -> Result<()> {
    let (first, second) = (lab.board(1), lab.board(2));
    let run = |board: &Board, options: &str, last: &str| {
        let line = format!(
            "run {options} -v /run/photos/db:/rows -v /etc/localtime:/etc/localtime:ro busybox sh -c"
        );
        board.docker(&words_with(&line, last)).ok()
    };
    let project = "--label com.docker.compose.project=photos";
    run(
        first,
        &format!("--name photos-db {project}"),
        "echo first-row >/rows/table",
    )?;
    until_known(lab, second, "/run/photos/db")?;
    docker(first, "rm photos-db")?;
    assert_eq!(
        run(
            second,
            &format!("--name 12ab_photos-db {project}"),
            "cat /rows/table"
        )?,
        "first-row"
    );
    // Another program means the folder of the board that it asks.
    assert_eq!(run(second, "--rm", "ls /rows")?, "");
    script(first, "docker rm 12ab_photos-db").map(drop)
}

fn until_known(lab: &Lab, board: &Board, name: &str) -> Result<()> {
    lab.wait_for(&format!("the store knows {name}"), TIMEOUT, || {
        let known = board.api("GET", "/bramble/local-volumes", None)?.json()?;
        let mut known = known.as_array().into_iter().flatten();
        Ok(known.any(|volume| volume["Name"] == name).then_some(()))
    })
}

/// After the part before it, only one board is a manager.
fn service_of_a_lost_board_waits_for_a_decision(lab: &Lab) -> Result<()> {
    let manager = lab.board(bramble_e2e::leader(lab, lab.board(1))?);
    let create = format!(
        "service create -d --name db -p {PORT}:80 --constraint node.role==worker --mount source=db,target=/data whoami"
    );
    insist(lab, manager, &words(&create))?;
    let (task, lost) = next_task(lab, manager, "db", "")?;
    ask(lab, lost, "/notes/first-row")?;
    contains(
        &bramble(manager, &words("volume start-empty db")).fails()?,
        "on no board that is down",
    )?;
    lab::ask::notice_soon(manager)?;
    lost.power_off()?;
    let waits = format!("volume db is on {}, which is down", lost.name());
    let errors = until(
        lab,
        manager,
        "service ps --no-trunc --format {{.Error}} db",
        |errors| errors.contains(&waits),
    )?;
    contains(&errors, "the cluster knows no backup")?;
    assert_eq!(running(manager, "db")?.len(), 0);

    bramble(manager, &words("volume start-empty db")).ok()?;
    let (task, board) = next_task(lab, manager, "db", &task)?;
    ask(lab, board, "/notes/new-row")?;
    lost.start()?;
    operations::all_ready(lab, manager)?;
    until(lab, manager, "volume ls -q", |names| {
        names == format!("{}/db\ndb", lost.name())
    })?;
    assert_eq!(ask(lab, board, "/notes")?.trim(), "new-row");

    bramble(manager, &["volume", "use", "db", &lost.name()]).ok()?;
    let (_, board) = next_task(lab, manager, "db", &task)?;
    assert_eq!(board.name(), lost.name());
    let notes = std::fs::read_to_string(lost.state_dir().join("volumes/db/_data/notes"))?;
    contains(&notes, "first-row")
}
