//! The verbs for a whole app, on an app with two volumes, a file that its program rewrites, and a service in another's network.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, notice_soon, page, script, until};
use lab::{Lab, Repository};

const FILE: &str = r#"
name: shop
x-usual: &usual
  image: busybox
  stop_signal: SIGKILL
  command: [sleep, "100000"]
  deploy:
    placement: {constraints: [node.hostname == board-2]}
    restart_policy: {delay: 0s}
services:
  vpn: {<<: *usual, command: [httpd, -f, -h, /etc]}
  web: {<<: *usual, network_mode: "service:vpn", user: "1000", volumes: ["./data:/data"]}
  db: {<<: *usual, volumes: ["rows:/data"]}
volumes: {rows: {}}
"#;

fn has_data(project: &Project<'_>, rows: &str) -> Result<()> {
    let read = |service, file| project.inside(service, &format!("cat /data/{file}"));
    ensure!(read("shop_db", "rows")? == rows, "the rows are not {rows}");
    ensure!(
        read("shop_web", "settings.yaml")? == "first\npaired",
        "the program's settings are gone"
    );
    shares_network(project)
}

fn shares_network(project: &Project<'_>) -> Result<()> {
    let ask = || project.inside("shop_web", "wget -qO- http://127.0.0.1/hostname && nslookup db.");
    project
        .lab
        .wait_for("the other service on the loopback address", TIMEOUT, || {
            ask().map(Some)
        })
        .map(drop)
}

fn runs_on(project: &Project<'_>, board: &str) -> Result<()> {
    let line = "stack ps shop --filter desired-state=running --format {{.Node}}:{{.CurrentState}}";
    until(project.lab, project.board, line, |tasks| {
        tasks.matches(&format!("{board}:Running")).count() == 3
    })
    .map(drop)
}

#[test]
fn an_app_is_stopped_moved_and_continued_as_a_whole() -> Result<()> {
    let lab = &Lab::up("whole-apps", 3)?;
    let project = &Project::new(lab, lab.board(1))?;
    project.write("compose.yaml", FILE)?;
    project.write("data/settings.yaml", "first\n")?;
    project.app("deploy").ok()?;
    project.inside("shop_db", "echo 1 >/data/rows")?;
    project.inside(
        "shop_web",
        "cd /data; { cat settings.yaml; echo paired; } >new; mv new settings.yaml; touch settings.yaml",
    )?;

    lab.part("stop and start", || stop_and_start(project))?;
    lab.part("a restart of the shared network", || {
        docker(
            project.board,
            "service update -q --force --update-monitor 1s shop_vpn",
        )?;
        shares_network(project)
    })?;
    lab.part("move", || {
        contains(&project.app("move shop board-2").fails()?, "already on board-2")?;
        contains(
            &project.app("move shop board-3").ok()?,
            "move shop to board-3: done",
        )?;
        runs_on(project, "board-3")?;
        has_data(project, "1")?;
        contains(
            &project.app("show shop").ok()?,
            "only board-3 has shop_rows, shop_data",
        )?;
        contains(&project.app("protect shop").fails()?, "kernel module drbd")
    })?;
    lab.part("a move during a start", || move_while_starting(project))?;
    lab.part("continue", || continue_after_a_loss(project))?;
    lab.part("a changed file", || {
        project.write("compose.yaml", &FILE.replace("board-2", "board-1"))?;
        let warnings = || project.app("deploy --dry-run").stderr;
        ensure!(!warnings().contains("your change replaces"), "{}", warnings());

        project.write("data/settings.yaml", "second\n")?;
        contains(&warnings(), "web: your change replaces /data/settings.yaml.")?;
        project.app("deploy").ok()?;
        let files = project.inside("shop_web", "cat /data/settings.yaml /data/settings.yaml.replaced")?;
        contains(&files, "second\nfirst\npaired")
    })?;
    lab.part("a project of docker compose", || {
        stop_and_start_containers(project)
    })
}

fn stop_and_start(project: &Project<'_>) -> Result<()> {
    project.inside("shop_db", "echo before the stop >/proc/1/fd/1")?;
    let has_log = || contains(&docker(project.board, "service logs shop_db")?, "before the stop");
    contains(&project.app("stop shop").ok()?, "shop is stopped")?;
    ensure!(
        docker(project.lab.board(2), "ps -q")?.is_empty(),
        "a container still runs"
    );
    contains(&docker(project.board, "service ls")?, "0/0")?;
    contains(&project.app("ls").ok()?, "stopped")?;
    has_log()?;
    contains(&project.app("deploy").ok()?, "bramble app start shop")?;
    contains(&project.app("start shop").ok()?, "shop is running")?;
    contains(&project.app("start nothing").fails()?, "app nothing not found")?;
    has_log()?;
    has_data(project, "1")
}

/// The program only becomes healthy on its new board.
fn move_while_starting(project: &Project<'_>) -> Result<()> {
    script(
        project.board,
        "docker service create -d --name slow --constraint node.hostname==board-2 --hostname '{{.Node.Hostname}}' --stop-signal SIGKILL \
         --health-cmd 'hostname | grep board-1' --health-interval 1s --health-start-period 10m --mount source=slow,target=/data \
         busybox sh -c 'hostname >>/data/boards; exec sleep 100000'",
    )?;
    until(project.lab, project.board, "service ps slow", |tasks| {
        tasks.contains("Starting")
    })?;
    project.lab.wait_for("the file", TIMEOUT, || {
        project.inside("slow", "cat /data/boards").map(Some)
    })?;
    project.app("move slow board-1").ok()?;
    contains(&project.inside("slow", "cat /data/boards")?, "board-2\nboard-1")?;
    docker(project.board, "service rm slow").map(drop)
}

fn continue_after_a_loss(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    Repository::init(lab, board)?;
    bramble(board, &["backup"]).ok()?;
    project.inside("shop_db", "echo 2 >/data/rows")?;
    notice_soon(board)?;
    lab.board(3).power_off()?;
    until(lab, board, "service ps --no-trunc shop_vpn", |tasks| {
        tasks.contains("bramble app continue shop board-")
    })?;
    docker(board, "swarm update --dispatcher-heartbeat 5s")?;
    let asked = project.app("continue shop board-1").fails();
    let continued = continue_on_the_page(lab);
    lab.board(3).start()?;
    contains(&asked?, "All changes to shop_rows since")?;
    continued?;
    contains(
        &project.app("continue shop board-1 --yes").fails()?,
        "has lost no board",
    )?;
    lab.ready()?;
    runs_on(project, "board-1")?;
    has_data(project, "1")
}

fn continue_on_the_page(lab: &Lab) -> Result<()> {
    let browser = &mut page::open(lab, lab.board(1))?;
    page::go(browser, "/apps/shop")?;
    browser.click("#continue-app > summary")?;
    browser.sees("rows since")?;
    page::audit(browser, "app-lost")?;
    browser.value("[...document.querySelectorAll('#continue-app option')].find((one) => one.text === 'board-1').selected = true")?;
    browser.click("#continue-app button")?;
    page::is_done(browser)?;
    page::go(browser, "/apps/shop")?;
    browser.sees("only board-1 has")?;
    browser.click("#run-app button[value=stop]")?;
    browser.click("#run-app button[value=start]")?;
    browser.sees("Stop the app")?;
    browser.click("#protect-app summary")?;
    page::audit(browser, "app-whole")?;
    page::has_no_complaints(browser)
}

fn stop_and_start_containers(project: &Project<'_>) -> Result<()> {
    let run = "run -d --name tool-1 --label com.docker.compose.project=tool --stop-signal SIGKILL busybox sleep 100000";
    docker(project.board, run)?;
    for (verb, state) in [("stop", "exited"), ("stop", "exited"), ("start", "running")] {
        project.app(&format!("{verb} tool")).ok()?;
        contains(
            &docker(project.board, "inspect --format {{.State.Status}} tool-1")?,
            state,
        )?;
    }
    Ok(())
}
