//! Compose files keep their meaning through changes: digests, setup services, shared folders, passwords, and the authors of versions.

use crate::compose_apps::Project;
use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bramble_e2e::{TIMEOUT, contains, docker, manager_and_worker, script, tasks, until, words};
use lab::{CommandOutput, Lab, Repository, images::release_alpine, ready_images::ReadyImage};
use serde_json::Value;

/// The keys of a service that does nothing.
const IDLE: &str = "image: busybox, stop_signal: SIGKILL, command: sleep 100000";

#[test]
fn files_keep_their_meaning() -> Result<()> {
    let lab = &Lab::up("review-files", 2)?;
    let project = &Project::new(lab, lab.board(manager_and_worker(lab).0))?;
    Repository::init(lab, project.board)?;
    lab.part("a tag that has moved", || an_app_keeps_its_digest(project))?;
    lab.part("a setup service", || setup_runs_once(project))?;
    lab.part("the inner folder first", || {
        folders_are_shared(project, "films", true)
    })?;
    lab.part("the outer folder first", || {
        folders_are_shared(project, "songs", false)
    })?;
    lab.part("start-first", || a_volume_has_one_writer(project))
}

#[test]
fn passwords_and_access_stay_with_their_owners() -> Result<()> {
    let lab = &Lab::up("review-secrets", 1)?;
    let project = &Project::new(lab, lab.board(1))?;
    Repository::init(lab, project.board)?;
    lab.part("a second installation", || old_data_gets_no_new_password(project))?;
    lab.part("stored versions", || a_version_gives_no_access_unasked(project))?;
    lab.part("an env_file", || no_password_is_stored(project))
}

/// Deploys these services from a folder with the app's name.
fn deploy(project: &Project<'_>, app: &str, services: &str, options: &str) -> Result<CommandOutput> {
    project.write(
        &format!("{app}/compose.yaml"),
        &format!("services: {{{services}}}\n"),
    )?;
    Ok(project.app(&format!("deploy --file {app}/compose.yaml {options}")))
}

fn an_app_keeps_its_digest(project: &Project<'_>) -> Result<()> {
    const KEYS: &str = "{image: 'alpine:moving', stop_signal: SIGKILL, volumes: ['./data:/data'], labels: {bramble.update.healthy_time: 1s}}";
    let release = |number: u8| {
        let command = format!("echo {number} >>/data/releases; exec sleep 100000");
        release_alpine(project.lab, "moving", &["sh", "-c", &command])
    };
    let releases = || project.inside("blog_server", "sort -u /data/releases");
    release(1)?;
    deploy(project, "blog", &format!("web: {KEYS}"), "")?.ok()?;
    release(2)?;
    deploy(project, "blog", &format!("web: {KEYS}, worker: {KEYS}"), "")?.ok()?;
    let renamed = format!("server: {KEYS}");
    deploy(project, "blog", &renamed, "--yes")?.ok()?;
    assert_eq!(releases()?, "1");
    project.app("rm blog --yes").ok()?;
    deploy(project, "blog", &renamed, "")?.ok()?;
    assert_eq!(releases()?, "1");
    // The service has no label bramble.update.
    project.app("update blog").ok()?;
    assert_eq!(releases()?, "1\n2");
    Ok(())
}

fn setup_runs_once(project: &Project<'_>) -> Result<()> {
    let services = format!(
        "web: {{{IDLE}, volumes: ['./data:/data'], depends_on: [setup]}}, \
         setup: {{image: busybox, command: [sh, -c, 'echo run >>/data/runs'], volumes: ['./data:/data']}}"
    );
    deploy(project, "wiki", &services, "")?.ok()?;
    until(project.lab, project.board, "service ps wiki_setup", |all| {
        all.contains("Complete")
    })?;
    contains(
        &deploy(project, "wiki", &services, "")?.ok()?,
        "is deployed already",
    )?;
    // A restart would have its task by now, also during its delay.
    assert_eq!(tasks(project.board, "wiki_setup")?.len(), 1);
    assert_eq!(project.inside("wiki_web", "cat /data/runs")?, "run");
    Ok(())
}

/// One app writes inside the folders that another app mounts read-only.
fn folders_are_shared(project: &Project<'_>, name: &str, is_inner_first: bool) -> Result<()> {
    let mut apps = [
        ("play", format!("'../{name}:/near:ro', '/srv/{name}:/far:ro'")),
        ("get", format!("'../{name}/new:/near', '/srv/{name}/new:/far'")),
    ];
    if is_inner_first {
        apps.reverse();
    }
    for (app, mounts) in apps {
        deploy(
            project,
            &format!("{app}-{name}"),
            &format!("app: {{{IDLE}, volumes: [{mounts}]}}"),
            "",
        )?
        .ok()?;
    }
    project.inside(
        &format!("get-{name}_app"),
        "echo one >/near/file && echo two >/far/file",
    )?;
    let play = |script: &str| project.inside(&format!("play-{name}_app"), script);
    assert_eq!(play("cat /near/new/file /far/new/file")?, "one\ntwo");
    play("! touch /far/other && ! touch /far/new/other")?;
    let said = project.app(&format!("rm get-{name} --volumes --yes")).ok()?;
    contains(&said, &format!("stays, as play-{name} uses it too"))?;
    assert_eq!(play("cat /near/new/file /far/new/file")?, "one\ntwo");
    Ok(())
}

fn a_volume_has_one_writer(project: &Project<'_>) -> Result<()> {
    for round in ["first", "second"] {
        let service = format!(
            "db: {{image: busybox, volumes: ['./data:/data'], deploy: {{update_config: {{order: start-first}}}}, \
             command: [sh, -c, 'mkdir /data/running && echo {round} >>/data/alone; trap \"rmdir /data/running; exit\" TERM; sleep 100000 & wait']}}"
        );
        let deployed = deploy(project, "ledger", &service, "")?;
        contains(&deployed.stderr, "the old task stops first")?;
        deployed.ok()?;
    }
    assert_eq!(project.inside("ledger_db", "cat /data/alone")?, "first\nsecond");
    Ok(())
}

fn old_data_gets_no_new_password(project: &Project<'_>) -> Result<()> {
    ReadyImage::install(project.lab, "library/postgres")?;
    project.app("install postgres").ok()?;
    project.app("rm postgres --forget --yes").ok()?;
    let refusal = project.app("install postgres").fails()?;
    contains(&refusal, "postgres_data remains from an earlier installation")?;
    contains(&refusal, "add --yes")?;
    for kind in ["service", "secret", "config"] {
        assert_eq!(
            docker(project.board, &format!("{kind} ls -qf name=postgres"))?,
            ""
        );
    }
    contains(
        &project.app("rm postgres --volumes --yes").ok()?,
        "with all their files: postgres_data",
    )?;
    project.app("install postgres").ok()?;
    let login = "PGPASSWORD=$POSTGRES_PASSWORD psql -h 127.0.0.1 -U postgres -c 'SELECT 1'";
    project.inside("postgres_postgres", login).map(drop)
}

/// The environment of a client with the role `deploy`.
fn deployer(project: &Project<'_>) -> Result<String> {
    let (board, folder) = (project.board, project.lab.name().dir());
    let (program, folder) = (board.daemon(), folder.display());
    script(
        board,
        &format!(
            "{} context create --name ann --role deploy --output - | tar -xf - -C {folder} tls",
            program.display()
        ),
    )?;
    let variables = format!(
        "DOCKER_HOST=tcp://{}:2376 DOCKER_CERT_PATH={folder}/tls/docker",
        board.address()
    );
    project.lab.wait_for("the API over TCP", TIMEOUT, || {
        project.app_with(&variables, "show").ok().map(Some)
    })?;
    Ok(variables)
}

fn a_version_gives_no_access_unasked(project: &Project<'_>) -> Result<()> {
    let ann = &deployer(project)?;
    deploy(
        project,
        "clock",
        &format!("app: {{{IDLE}, volumes: ['/usr/share:/board:ro']}}"),
        "",
    )?
    .ok()?;
    deploy(project, "clock", &format!("app: {{{IDLE}}}"), "--yes")?.ok()?;
    project.write(
        "ann.yaml",
        &format!("services: {{app: {{{IDLE}, environment: [BY=ann]}}}}"),
    )?;
    project.app_with(ann, "deploy clock --file ann.yaml").ok()?;
    contains(&project.app("versions clock").ok()?, "(deploy)")?;

    let key = "secrets: {key: {external: true, name: bramble-backup}}";
    project.write(
        "ann.yaml",
        &format!("services: {{app: {{{IDLE}, secrets: [key]}}}}\n{key}"),
    )?;
    for line in ["deploy clock --file ann.yaml --yes", "rollback clock 1 --yes"] {
        contains(&project.app_with(ann, line).fails()?, "needs the role admin")?;
    }
    let by_hand = format!(
        "env {ann} docker --tlsverify config create -l com.bramble.app=clock -l com.bramble.app.version=4 clock.version-4 {}/project/ann.yaml",
        project.lab.name().dir().display()
    );
    contains(
        &project.board.sh(&words(&by_hand)).fails()?,
        "only a deployment sets it",
    )?;
    contains(
        &project.app("rollback clock 1").fails()?,
        "gives the service access to its board",
    )?;
    project.inside("clock_app", "test ! -e /board")?;
    contains(&project.app("rollback clock 1 --yes").ok()?, "Deployed version 4")?;
    project.inside("clock_app", "test -d /board").map(drop)
}

fn decoded(value: &Value) -> Result<String> {
    let text = value.as_str().with_context(|| format!("not a text: {value}"))?;
    Ok(String::from_utf8(BASE64_STANDARD.decode(text)?)?)
}

fn no_password_is_stored(project: &Project<'_>) -> Result<()> {
    project.write("mail/.env", "DB_PASSWORD=hush-same\n")?;
    project.write("mail/app.env", "DB_PASSWORD=hush-same\n#SMTP_PASSWORD=hush-old\nAPI_TOKEN=hush-first\nAPI_TOKEN=hush-again\nCOLOUR=red\n")?;
    let service =
        format!("web: {{{IDLE}, env_file: app.env, environment: ['DB_PASSWORD=${{DB_PASSWORD}}']}}");
    deploy(project, "mail", &service, "")?.ok()?;
    assert_eq!(
        project.inside("mail_web", "echo $DB_PASSWORD $API_TOKEN $COLOUR")?,
        "hush-same hush-again red"
    );
    let config = project
        .board
        .api("GET", "/configs/mail.version-1", None)?
        .ok()?
        .json()?;
    let version: Value = serde_json::from_str(&decoded(&config["Spec"]["Data"])?)?;
    let file = decoded(&version["Files"]["app.env"]["Content"]["Plain"])?;
    contains(&file, "COLOUR")?;
    for text in [
        file,
        version.to_string(),
        docker(project.board, "service inspect mail_web")?,
    ] {
        ensure!(!text.contains("hush"), "every role can read a password: {text}");
    }
    Ok(())
}
