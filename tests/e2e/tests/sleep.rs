//! A web server and its PostgreSQL sleep as one app. Clients ask once, so a request that is lost fails the test.

use crate::compose_apps::Project;
use crate::page_roles::send;
use crate::routes::on_switch;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, settled};
use lab::{Board, Lab, Postgres, Repository, Stopwatch, patience, pause};
use std::io::{Read as _, Write as _};
use std::net::{TcpStream, UdpSocket};
use std::time::Duration;

/// `web` fails unless it reaches `db` at its start. It does not listen while its volume has the file `hold`.
const FILE: &str = r#"
name: notes
x-deploy: &deploy
  placement: {constraints: [node.hostname == board-3]}
  labels: {bramble.update.healthy_time: 5s}
  update_config: {monitor: 1s}
services:
  db:
    image: postgresql:17
    environment: {PGHOST: 127.0.0.1}
    volumes: ["rows:/data"]
    healthcheck: {test: pg_isready, interval: 2s, retries: 30}
    labels:
      bramble.backup.pre: psql -Atc 'SELECT count(*) FROM records' >/data/dump
    deploy: *deploy
  web:
    image: whoami
    hostname: notes
    command: [sh, -ec, "nc db 5432 </dev/null; while [ -e /data/hold ]; do sleep 0.1; done; exec /bin/whoami"]
    depends_on: [db]
    ports: ["8080:80", "8080:80/udp"]
    volumes: ["files:/data"]
    labels: {bramble.route: "notes:80"}
    deploy: *deploy
volumes: {rows: {}, files: {}}
"#;
/// The app's board.
const HOME: usize = 3;
const ROUTE: u16 = 80;
const PUBLISHED: u16 = 8080;
const SWITCH_ON: &str = "sleep notes --after 3s";
/// An app that keeps its processes for this long is not merely about to fall asleep.
const SEVERAL_IDLE_TIMES: Duration = Duration::from_secs(9);

#[test]
fn requests_wake_a_sleeping_app() -> Result<()> {
    let lab = &Lab::up("sleep-requests", 3)?;
    Postgres::install(lab)?;
    let app = &install(lab)?;
    let tasks = task_ids(app)?;
    app.app(SWITCH_ON).ok()?;
    lab.part("health", || a_sleeping_app_is_healthy(app))?;
    lab.part("routes and ports", || every_way_wakes_the_app(app))?;
    lab.part("a monitor", || a_monitor_lets_the_app_fall_asleep(app))?;
    lab.part("a slow start", || a_browser_gets_a_waiting_page(app))?;
    lab.part("an open connection", || {
        a_silent_connection_keeps_the_app_awake(app)
    })?;
    lab.part("requests while it falls asleep", || {
        falling_asleep_loses_no_request(app)
    })?;
    lab.part("exec", || falls_asleep(app).and_then(|()| has_rows(app)))?;
    lab.part("the daily commands", || only_exec_wakes_the_app(app))?;
    lab.part("the switch", || the_switch_takes_the_role_deploy(app))?;
    assert_eq!(task_ids(app)?, tasks, "sleep has replaced a task");
    Ok(())
}

#[test]
fn a_sleeping_app_outlasts_faults_and_operations() -> Result<()> {
    let lab = &Lab::up("sleep-faults", 3)?;
    Postgres::install(lab)?
        .with_tag("next")
        .release(lab, "exec start-postgresql")?;
    let repository = &Repository::init(lab, lab.board(1))?;
    let app = &install(lab)?;
    app.app(SWITCH_ON).ok()?;
    lab.part("a backup", || a_backup_runs_the_hook(app, repository))?;
    lab.part("an update", || an_update_keeps_the_switch(app))?;
    lab.part("the daemon's restart", || a_request_waits_for_the_daemon(app))?;
    lab.part("no quorum", || waking_needs_no_quorum(app))?;
    lab.part("a power cut", || the_app_sleeps_again_after_a_power_cut(app))?;
    lab.part("a move", || the_app_moves_in_its_sleep(app))
}

fn install(lab: &Lab) -> Result<Project<'_>> {
    let app = Project::new(lab, lab.board(1))?;
    app.write("compose.yaml", FILE)?;
    app.app("deploy").ok()?;
    app.inside(
        "notes_db",
        "psql -c 'CREATE TABLE records AS SELECT generate_series(1, 100)'",
    )?;
    app.inside("notes_web", "echo milk >/data/notes; sync")?;
    is_reachable(&app)?;
    Ok(app)
}

fn task_ids(app: &Project<'_>) -> Result<String> {
    docker(app.board, "stack ps -q notes")
}

/// The process IDs of a program on a board.
fn processes(board: &Board, program: &str) -> Vec<i32> {
    let name = |pid: &i32| std::fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    board
        .processes()
        .into_iter()
        .filter(|pid| name(pid).trim_end() == program)
        .collect()
}

/// Asks the kernel, which also knows without a daemon.
fn has_processes(lab: &Lab) -> bool {
    let runs = |board: &Board| {
        ["whoami", "postgres"]
            .iter()
            .any(|program| !processes(board, program).is_empty())
    };
    lab.boards().iter().any(runs)
}

fn falls_asleep(app: &Project<'_>) -> Result<()> {
    let ended = app.lab.wait_for("the end of the app's processes", TIMEOUT, || {
        Ok((!has_processes(app.lab)).then_some(()))
    });
    ended.map_err(|error| error.context(app.app("show notes").stdout))
}

/// Checks that the web server keeps its process.
fn stays_awake(app: &Project<'_>) -> Result<()> {
    let web = || processes(app.lab.board(HOME), "whoami");
    let first = app.lab.wait_for("the web server", TIMEOUT, || Ok(web().pop()))?;
    let since = Stopwatch::now();
    while since.elapsed() < SEVERAL_IDLE_TIMES {
        ensure!(web() == [first], "the app has fallen asleep");
        pause();
    }
    Ok(())
}

/// The head and body of the response to one request from the LAN.
fn get(lab: &Lab, board: usize, port: u16, options: &[&str]) -> Result<String> {
    let url = format!("http://{}:{port}/notes", lab.board(board).address());
    let curl = [
        "curl",
        "-qsSi",
        "--noproxy",
        "*",
        "-m",
        "60",
        "-H",
        "Host: notes.local",
        &url,
    ];
    on_switch(lab, &[&curl, options].concat())
}

fn answers(lab: &Lab, board: usize, port: u16) -> Result<()> {
    contains(&get(lab, board, port, &[])?, "\r\n\r\nmilk")
}

/// Waits until all boards know the way to a new task.
fn is_reachable(app: &Project<'_>) -> Result<()> {
    let ask = |board, port| contains(&get(app.lab, board, port, &["-m", "5"])?, "milk");
    app.lab.wait_for("answers at every board", TIMEOUT, || {
        (1..=3)
            .try_for_each(|board| ask(board, ROUTE).and_then(|()| ask(board, PUBLISHED)))
            .map(Some)
    })
}

fn sleeps_and_wakes(app: &Project<'_>, board: usize, port: u16) -> Result<()> {
    falls_asleep(app)?;

    let began = Stopwatch::now();
    answers(app.lab, board, port)?;
    println!("woken by board-{board}, port {port}: {:.2} s", began.seconds());
    Ok(())
}

fn has_rows(app: &Project<'_>) -> Result<()> {
    contains(
        &app.inside("notes_db", "psql -Atc 'SELECT count(*) FROM records'")?,
        "100",
    )
}

fn a_sleeping_app_is_healthy(app: &Project<'_>) -> Result<()> {
    let (lab, board) = (app.lab, app.board);
    falls_asleep(app)?;
    lab.wait_for("the leader's knowledge", TIMEOUT, || {
        contains(&app.app("ls").ok()?, "sleeping")?;
        let usage = crate::room::usage_of(board, "Apps", "notes")?;
        ensure!(usage["IsAsleep"] == true && usage["Memory"] == 0, "{usage}");
        Ok(Some(()))
    })?;
    assert_eq!(docker(board, "service ls --format {{.Replicas}}")?, "1/1\n1/1");
    contains(
        &board.docker(&["service", "logs", "notes_db"]).stderr,
        "database system is shut down",
    )?;
    contains(&docker(lab.board(HOME), "stats --no-stream")?, "notes_web")?;
    contains(&get(lab, 1, ROUTE, &["-A", "Uptime-Kuma/1.23"])?, "HTTP/1.1 200")?;
    ensure!(!has_processes(lab), "a monitor or a look at the app has woken it");
    Ok(())
}

fn only_exec_wakes_the_app(app: &Project<'_>) -> Result<()> {
    falls_asleep(app)?;
    app.lab.wait_for("the status", TIMEOUT, || {
        contains(&bramble(app.board, &["status"]).stdout, "1 sleeping (notes)").map(Some)
    })?;
    contains(&app.app("logs notes db").ok()?, "database system is shut down")?;
    // A request could start the database at any moment.
    contains(&app.app("run notes db true").fails()?, "second writer")?;
    contains(
        &app.app("run --read-only notes web cat /data/notes").ok()?,
        "milk",
    )?;
    ensure!(!has_processes(app.lab), "status, logs or run has woken the app");
    contains(
        &app.app("exec notes db psql -Atc 'SELECT count(*) FROM records'")
            .ok()?,
        "100",
    )
}

fn every_way_wakes_the_app(app: &Project<'_>) -> Result<()> {
    for (board, port) in [(1, ROUTE), (2, PUBLISHED)] {
        sleeps_and_wakes(app, board, port)?;
    }
    falls_asleep(app)?;
    let address = app.board.address();
    let answer = app.lab.on_switch(move || {
        let (socket, mut buffer) = (UdpSocket::bind("0.0.0.0:0")?, [0; 256]);
        socket.set_read_timeout(Some(patience(TIMEOUT)))?;
        socket.send_to(b"the only datagram", (address, PUBLISHED))?;
        let length = socket.recv(&mut buffer)?;
        Ok(String::from_utf8_lossy(&buffer[..length]).into_owned())
    })?;
    contains(&answer, "the only datagram")
}

fn a_monitor_lets_the_app_fall_asleep(app: &Project<'_>) -> Result<()> {
    let lab = app.lab;
    let check = || get(lab, 1, ROUTE, &["-A", "Uptime-Kuma/1.23"]);
    lab.wait_for("the app's own answer", TIMEOUT, || {
        answers(lab, 1, ROUTE)?;
        contains(&check()?, "milk").map(Some)
    })?;
    lab.wait_for("the proxy's answer", TIMEOUT, || {
        contains(&check()?, "asleep").map(Some)
    })
}

fn a_browser_gets_a_waiting_page(app: &Project<'_>) -> Result<()> {
    let lab = app.lab;
    falls_asleep(app)?;
    let home = lab.board(HOME);
    let hold = docker(home, "volume inspect --format {{.Mountpoint}}/hold notes_files")?;
    home.sh(&["touch", &hold]).ok()?;
    let browser = Browser::trusting(lab, &[], &format!("MAP notes.local {}", app.board.address()));
    let waiting = browser.and_then(|mut browser| {
        browser.go("http://notes.local/notes")?;
        browser.sees("is waking up").map(|()| browser)
    });
    home.sh(&["rm", &hold]).ok()?;
    waiting?.sees("milk")
}

fn a_silent_connection_keeps_the_app_awake(app: &Project<'_>) -> Result<()> {
    falls_asleep(app)?;
    let address = app.board.address();
    let mut stream = app
        .lab
        .on_switch(move || Ok(TcpStream::connect((address, PUBLISHED))?))?;
    stays_awake(app)?;
    stream.set_read_timeout(Some(patience(TIMEOUT)))?;
    stream.write_all(b"GET /notes HTTP/1.0\r\n\r\n")?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    contains(&answer, "milk")
}

/// The web server stops first, so its end marks the middle of the app's way into sleep.
fn falling_asleep_loses_no_request(app: &Project<'_>) -> Result<()> {
    let lab = app.lab;
    for port in [ROUTE, ROUTE, PUBLISHED, PUBLISHED] {
        lab.wait_for("the web server's end", TIMEOUT, || {
            Ok(processes(lab.board(HOME), "whoami").is_empty().then_some(()))
        })?;
        answers(lab, HOME, port)?;
    }
    Ok(())
}

fn the_switch_takes_the_role_deploy(app: &Project<'_>) -> Result<()> {
    let (lab, board) = (app.lab, app.board);
    falls_asleep(app)?;
    contains(&app.app("sleep nothing").fails()?, "nothing")?;
    contains(&app.app("sleep notes --after soon").fails()?, "soon")?;
    let open = |role| page::open_with(lab, board, &page::password(board, &["--role", role, "--new"])?);
    let guest = &mut open("view")?;
    guest.sees("Sleeping")?;
    assert_eq!(send(guest, "/act/app", "act=sleep&name=notes&after=")?, 403);
    let friend = &mut open("deploy")?;
    page::go(friend, "/apps/notes")?;
    friend.click("#sleep-app summary")?;
    page::audit(friend, "app-sleeping")?;
    ensure!(!has_processes(lab), "the page has woken the app");
    friend.value("document.querySelector('#sleep-app select').value = ''")?;
    friend.click("#sleep-app button[value=sleep]")?;
    stays_awake(app)?;
    page::has_no_complaints(friend)
}

fn a_backup_runs_the_hook(app: &Project<'_>, repository: &Repository) -> Result<()> {
    falls_asleep(app)?;
    let said = bramble(app.board, &["backup", "notes"]).ok()?;
    contains(&said, "notes_rows saved")?;
    contains(&said, "notes_files saved")?;
    contains(&repository.restic(&["find", "dump"])?, "/dump")?;
    contains(&app.inside("notes_db", "cat /data/dump")?, "100")?;
    sleeps_and_wakes(app, 1, ROUTE)
}

fn an_update_keeps_the_switch(app: &Project<'_>) -> Result<()> {
    falls_asleep(app)?;
    app.write("compose.yaml", &FILE.replace(Postgres::IMAGE, "postgresql:next"))?;
    app.app("deploy").ok()?;
    sleeps_and_wakes(app, 1, ROUTE)?;
    let tasks = settled(app.lab, app.board, "notes_db", 1)?;
    contains(&tasks[0]["Spec"].to_string(), "postgresql:next")?;
    has_rows(app)
}

fn a_request_waits_for_the_daemon(app: &Project<'_>) -> Result<()> {
    let (lab, home) = (app.lab, app.lab.board(HOME));
    falls_asleep(app)?;
    let tasks = task_ids(app)?;
    home.stop()?;
    home.start()?;
    lab.ready()?;
    ensure!(!has_processes(lab), "the daemon's start has woken the app");

    home.kill()?;
    let url = format!("http://{}:{PUBLISHED}/notes", home.address());
    let mut client = app
        .board
        .spawn(&["curl", "-qsS", "--noproxy", "*", "-m", "80", &url])?;
    lab.wait_for("the client's attempt to connect", TIMEOUT, || {
        let connecting = app.board.sh(&["ss", "-Htn", "state", "syn-sent"]).ok()?;
        contains(&connecting, &format!(":{PUBLISHED}")).map(Some)
    })?;
    home.start()?;
    lab.wait_for("the client's end", TIMEOUT, || client.ended())?;
    contains(&client.stop(), "milk")?;
    lab.ready()?;
    assert_eq!(task_ids(app)?, tasks);
    Ok(())
}

fn waking_needs_no_quorum(app: &Project<'_>) -> Result<()> {
    let (lab, home) = (app.lab, app.lab.board(HOME));
    let others = [lab.board(1), lab.board(2)];
    falls_asleep(app)?;
    others.iter().try_for_each(|board| board.power_off())?;
    answers(lab, HOME, ROUTE)?;
    // No manager tells the new daemon that the app may sleep.
    home.kill()?;
    home.start()?;
    sleeps_and_wakes(app, HOME, PUBLISHED)?;
    others.iter().try_for_each(|board| board.start())?;
    lab.ready()
}

fn the_app_sleeps_again_after_a_power_cut(app: &Project<'_>) -> Result<()> {
    falls_asleep(app)?;
    app.lab.board(HOME).power_off()?;
    app.lab.board(HOME).start()?;
    app.lab.ready()?;
    is_reachable(app)?;
    sleeps_and_wakes(app, 2, ROUTE)?;
    has_rows(app)
}

fn the_app_moves_in_its_sleep(app: &Project<'_>) -> Result<()> {
    falls_asleep(app)?;
    contains(&app.app("move notes board-2").ok()?, "done")?;
    is_reachable(app)?;
    sleeps_and_wakes(app, HOME, PUBLISHED)?;
    assert_eq!(
        crate::room::boards_of(app.board, "notes_web notes_db")?,
        ["board-2"]
    );
    has_rows(app)
}
