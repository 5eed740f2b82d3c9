//! Where a secret's value, keys and old passwords may not go, and what the history says of who did what.

use crate::compose_apps::Project;
use crate::data_disks::{command, disk, field};
use crate::lost_card::sign_in;
use crate::routes::on_switch;
use anyhow::{Result, ensure};
use bramble_e2e::page::choose_password;
use bramble_e2e::{TIMEOUT, contains, docker, manager_and_worker, script, settled, until, words};
use lab::data_disk::{LoopDisk, image};
use lab::inboxes::Inboxes;
use lab::{Board, Lab, must_become};

const MARKED: &str = "marked-7f3k9q2";

/// Each service lets the secret out in another way.
const CARELESS: &str = r#"
services:
  command: {image: busybox, command: ["redis-server --requirepass ${DB_PASSWORD}"]}
  check:
    image: busybox
    init: true
    command: [sleep, "600"]
    healthcheck: {test: [CMD, "ping-db ${DB_PASSWORD}"], interval: 1s, retries: 3}
  output:
    image: busybox
    init: true
    command: [sh, -c, "sleep 600; true", "${DB_PASSWORD}"]
    environment: {DB_PASSWORD: "${DB_PASSWORD}"}
    healthcheck: {test: [CMD-SHELL, "echo refused $$DB_PASSWORD; false"], interval: 1s, retries: 1000}
"#;

#[test]
fn a_secrets_value_is_in_no_output() -> Result<()> {
    let lab = &Lab::up("marked-secret", 1)?;
    let (board, inboxes) = (lab.board(1), Inboxes::start(lab)?);
    command(board, "alert set --wait 1s").ok()?;
    command(board, &format!("alert add webhook {}", inboxes.open_url("hook"))).ok()?;
    let project = Project::new(lab, board)?;
    project.write("compose.yaml", CARELESS)?;
    project
        .app(&format!("deploy shop --env DB_PASSWORD={MARKED} --detach"))
        .ok()?;
    until(lab, board, "service ps --no-trunc shop_command", |said| {
        said.contains("{{secret")
    })?;
    must_become("an alert about the failure", TIMEOUT, || {
        contains(&format!("{:?}", inboxes.topic("open-hook")?), "{{secret")
    })?;
    let checked = |service: &str, log: &str| {
        let id = until(lab, board, &format!("ps -q --filter name=shop_{service}"), |id| {
            !id.is_empty()
        })?;
        must_become("a check's output", TIMEOUT, || {
            contains(
                &script(
                    board,
                    &format!("docker inspect --format '{{{{json .State.Health}}}}' {id}"),
                )?,
                log,
            )
        })?;
        anyhow::Ok(id)
    };
    checked("check", "ping-db {{secret")?;
    let running = checked("output", "refused {{secret")?;

    let mut outputs = vec![format!("{:?}", inboxes.topic("open-hook")?)];
    for path in "info tasks services containers/json?all=1 bramble/conditions bramble/history bramble/apps bramble/alerts metrics".split(' ') {
        outputs.push(board.api("GET", &format!("/{path}"), None)?.ok()?.body);
    }
    let report = board.state_dir().join("report");
    for line in [
        "app ls",
        "app show shop",
        &format!("doctor --offline --report {}", report.display()),
    ] {
        let ran = command(board, line);
        outputs.extend([ran.stdout, ran.stderr]);
    }
    let containers = "docker inspect $(docker ps -aq) 2>&1; docker events --since 1 --until $(date +%s)";
    outputs.extend([
        script(board, containers)?,
        docker(board, &format!("top {running}"))?,
    ]);
    outputs.extend([
        std::fs::read_to_string(report)?,
        std::fs::read_to_string(board.log())?,
    ]);
    let leaks: Vec<&str> = outputs
        .iter()
        .flat_map(|text| text.lines())
        .filter(|line| line.contains(MARKED))
        .collect();
    ensure!(leaks.is_empty(), "{leaks:#?}");
    Ok(())
}

#[test]
fn trust_is_not_given_by_a_name_and_ends_when_it_is_withdrawn() -> Result<()> {
    let lab = &Lab::up("trust", 2)?;
    let (first, second) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(first), lab.board(second));
    for (name, board) in [("vault", manager), ("blog", worker)] {
        let options = format!(
            "--label bramble.route={name} --constraint node.hostname=={}",
            board.name()
        );
        docker(
            worker,
            &format!("service create -d --name {name} {options} whoami"),
        )?;
        settled(lab, manager, name, 1)?;
    }
    lab.part("the internet", || {
        only_administrators_open_a_service(lab, manager, worker)
    })?;
    lab.part("a stranger's disk", || {
        a_disk_with_the_clusters_id_is_not_mounted(lab, manager)
    })?;
    lab.part("an untrusted worker", || {
        an_untrusted_worker_loses_passwords_and_keys(lab, manager, worker)
    })
}

fn history_has(board: &Board, text: &str) -> Result<()> {
    must_become("the history's entry", TIMEOUT, || {
        contains(&command(board, "history").ok()?, text)
    })
}

fn only_administrators_open_a_service(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path().display();
    command(
        manager,
        &format!("context create --name ann --role deploy --output {folder}/ann"),
    )
    .ok()?;
    let client = |line: &str| {
        worker.sh(&words(&format!(
            "env -u DOCKER_HOST docker --config {folder} {line}"
        )))
    };
    client(&format!("context import ann {folder}/ann")).ok()?;
    let ann = |line: &str| client(&format!("--context ann service {line}"));
    lab.wait_for("the API over TCP", TIMEOUT, || ann("ls").ok().map(Some))?;
    let open = "update -d --label-add bramble.reach=internet blog";
    contains(&ann(open).fails()?, "needs the role admin")?;
    docker(worker, &format!("service {open}"))?;
    history_has(
        manager,
        &format!("opened to the internet, by a command on {}", worker.name()),
    )?;
    ann("update -d --label-add note=mine blog").ok()?;
    history_has(manager, "updated, by ann (deploy)")?;
    docker(manager, "service update -d --label-rm bramble.reach blog")?;
    contains(&ann("rollback -d blog").fails()?, "needs the role admin")
}

fn a_disk_with_the_clusters_id_is_not_mounted(lab: &Lab, board: &Board) -> Result<()> {
    let id = docker(board, "info --format {{.Swarm.Cluster.ID}}")?;
    let (file, content) = (image(lab, "gift", 100, false)?, tempfile::tempdir()?);
    let (path, content) = (file.display(), content.path().display());
    let forge = format!(
        "mkdir -p {content}/volumes/db && ln -s {content} {content}/volumes/db/_data && \
         printf 'label: gpt\\nstart=2048, size=90MiB, name=bramble-{id}\\n' | sfdisk -q {path} && \
         mke2fs -q -t ext4 -d {content} -E offset=1048576 {path} 90M"
    );
    script(board, &forge)?;
    let gift = LoopDisk::new(file)?;
    board.plug(&gift)?;
    let name = field(&disk(lab, board, "other-cluster", &gift.name)?, "Name");
    contains(
        &command(board, &format!("disk use {name} --adopt")).fails()?,
        "is a symbolic link",
    )?;
    board.unplug(&gift)
}

fn an_untrusted_worker_loses_passwords_and_keys(lab: &Lab, manager: &Board, worker: &Board) -> Result<()> {
    let https = |name: &str| {
        let line = format!(
            "curl -qsSkf --noproxy * -m 10 --resolve {name}:443:{} https://{name}",
            worker.address()
        );
        on_switch(lab, &words(&line))
    };
    choose_password(manager, "admin", "the-old-password").ok()?;
    lab.wait_for("a session", TIMEOUT, || {
        sign_in(lab, worker, "the-old-password").map(Some)
    })?;
    lab.wait_for("HTTPS", TIMEOUT, || https("vault.local").map(Some))?;
    ensure!(sign_in(lab, worker, "a-guess").is_err());
    history_has(manager, "10.9.0.1 signed in on the web page with the role admin")?;
    history_has(manager, "10.9.0.1 gave a wrong password")?;

    command(manager, "swarm update --trusted-workers none").ok()?;
    must_become("the end of the trust", TIMEOUT, || {
        ensure!(
            sign_in(lab, worker, "the-old-password").is_err(),
            "the password opens it"
        );
        ensure!(
            https("vault.local").is_err(),
            "it has the key of another board's route"
        );
        https("blog.local").map(drop)
    })
}
