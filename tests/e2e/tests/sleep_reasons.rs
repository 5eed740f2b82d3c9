//! What keeps an app awake and what doesn't, and which app sleeps early for another.

use crate::compose_apps::Project;
use crate::room::boards_with;
use anyhow::Result;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script};
use lab::{Lab, must_become};
use serde_json::Value;

#[test]
fn sleep_explains_itself() -> Result<()> {
    let lab = &boards_with("sleep-reasons", &[1000])?;
    let project = &Project::new(lab, lab.board(1))?;
    deploy(
        project,
        "db",
        "command: [httpd, -f, -h, /etc], ports: ['8325:80']",
        "",
    )?;

    lab.part("checks", || a_health_check_is_no_use(project))?;
    lab.part("own traffic", || the_last_use_is_named(project))?;
    lab.part("hours", || an_app_wakes_in_its_hours(project))?;
    lab.part("room", || only_a_lack_of_room_ends_an_app_early(project))
}

fn deploy(project: &Project<'_>, app: &str, keys: &str, deploy: &str) -> Result<()> {
    let file = format!("services:\n  web: {{image: busybox, init: true, {keys}, deploy: {{{deploy}}}}}\n");
    project.write("compose.yaml", &file)?;
    project.app(&format!("deploy {app} --yes")).ok().map(drop)
}

fn says(project: &Project<'_>, app: &str, text: &str) -> Result<()> {
    must_become("the app's sleep", TIMEOUT, || {
        contains(&project.app(&format!("show {app}")).ok()?, text)
    })
}

fn call_to_db(lab: &Lab) -> String {
    format!(
        "wget -qO /dev/null http://{}:8325/hostname",
        lab.board(1).address()
    )
}

fn a_health_check_is_no_use(project: &Project<'_>) -> Result<()> {
    let keys = format!(
        "command: [httpd, -f], healthcheck: {{test: '{}', interval: 1s}}",
        call_to_db(project.lab)
    );
    deploy(project, "checked", &keys, "labels: {bramble.sleep: 4s}")?;
    says(project, "checked", "is sleeping")
}

fn the_last_use_is_named(project: &Project<'_>) -> Result<()> {
    let keys = format!(
        "command: [sh, -c, 'while sleep 1; do {}; done']",
        call_to_db(project.lab)
    );
    deploy(project, "poller", &keys, "labels: {bramble.sleep: 8s}")?;
    says(
        project,
        "poller",
        &format!("by its own traffic with {}:8325", project.board.address()),
    )?;
    project.app("rm poller --yes").ok().map(drop)
}

fn an_app_wakes_in_its_hours(project: &Project<'_>) -> Result<()> {
    let window = script(
        project.board,
        "echo $(date -ud -1hour +%H:%M)-$(date -ud +1hour +%H:%M)",
    )?;
    docker(
        project.board,
        &format!("service update -d --label-add com.bramble.awake={window} checked_web"),
    )?;
    says(project, "checked", "by its hours of being awake")?;
    project.app("rm checked --yes").ok().map(drop)
}

fn only_a_lack_of_room_ends_an_app_early(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    let holds = |mebibytes: u32| {
        format!(
            "shm_size: 600m, command: [sh, -c, 'dd if=/dev/zero of=/dev/shm/state bs=1M count={mebibytes}; exec httpd -f']"
        )
    };
    let sleeper = "labels: {bramble.sleep: 3s}, resources: {limits: {memory: 32M}}";
    deploy(project, "tiny", "command: [httpd, -f]", sleeper)?;
    says(project, "tiny", "is sleeping")?;
    deploy(project, "work", &holds(400), "labels: {bramble.sleep: 2h}")?;
    let process = || project.inside("work_web", "cut -d ' ' -f 22 /proc/1/stat");
    let before = process()?;

    // The daemon forgets the sizes that it has measured.
    board.stop()?;
    board.start()?;
    lab.ready()?;
    project.inside("tiny_web", "true")?;
    says(project, "tiny", "is sleeping")?;
    assert_eq!(process()?, before);

    deploy(
        project,
        "large",
        &holds(400),
        "labels: {bramble.sleep: 2h, com.bramble.memory: 600M}",
    )?;
    says(
        project,
        "work",
        "was put to sleep early, as large needed the memory",
    )?;
    must_become("the history", TIMEOUT, || {
        let history: Value = serde_json::from_str(&bramble(board, &["history", "--json"]).ok()?)?;
        contains(&history.to_string(), "as large needed the memory")
    })
}
