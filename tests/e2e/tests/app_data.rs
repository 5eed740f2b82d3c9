//! No change of an app gives a program other data than it had, or a second writer, without a question.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, until};
use lab::Lab;

const APP: &str = "notes";
const SERVICE: &str = "notes_db";

/// Deploys a file with the one service `db`, which has these keys.
fn deploy(project: &Project<'_>, keys: &str, options: &str) -> Result<lab::CommandOutput> {
    let service = format!("stop_signal: SIGKILL, command: [sleep, '100000'], {keys}");
    project.write(
        "compose.yaml",
        &format!("name: {APP}\nservices:\n  db: {{{service}}}\n"),
    )?;
    Ok(project.app(&format!("deploy {options}")))
}

/// Builds `notes:1` from busybox with a line of a Dockerfile.
fn import(project: &Project<'_>, change: &str) -> Result<()> {
    let line = format!(
        "set -e; id=$(docker create busybox true); docker export $id | docker import -c '{change}' - notes:1; docker rm $id"
    );
    script(project.board, &line).map(drop)
}

fn has_rows(project: &Project<'_>, path: &str) -> Result<()> {
    contains(&project.inside(SERVICE, &format!("cat {path}/rows"))?, "precious")
}

fn conditions(project: &Project<'_>) -> Result<String> {
    Ok(project
        .board
        .api("GET", "/bramble/conditions", None)?
        .ok()?
        .json()?
        .to_string())
}

fn remove(project: &Project<'_>, options: &str) -> Result<()> {
    project.app(&format!("rm {APP} --yes {options}")).ok()?;
    project
        .lab
        .boards()
        .iter()
        .try_for_each(|board| until(project.lab, board, "ps -q", str::is_empty).map(drop))
}

#[test]
fn an_apps_programs_keep_their_data() -> Result<()> {
    let lab = &Lab::up("app-data", 2)?;
    let project = &Project::new(lab, lab.board(2))?;
    lab.part("an image's volume", || {
        the_volume_of_an_image_is_named_and_adopted(project)
    })?;
    lab.part("a renamed folder", || a_renamed_folder_is_asked_about(project))?;
    lab.part("the docker command", || the_docker_command_is_warned(project))?;
    lab.part("a rollback", || a_rollback_brings_the_image_back(project))?;
    lab.part("another platform's image", || {
        only_an_image_for_the_boards_is_new(project)
    })?;
    lab.part("as under Compose", || a_file_behaves_as_under_compose(project))
}

/// The service starts as an earlier release would have made it: with an anonymous volume. Its board is not the one that is asked.
fn the_volume_of_an_image_is_named_and_adopted(project: &Project<'_>) -> Result<()> {
    import(project, "VOLUME /own")?;
    let create = "service create --stop-signal SIGKILL --label com.docker.stack.namespace=notes --constraint node.hostname==board-1 \
                  --name notes_db notes:1 sleep 100000";
    docker(project.board, create)?;
    project.inside(SERVICE, "echo precious >/own/rows")?;
    // The leader must know of those files. A board reports its volumes at intervals, and when a task ends.
    let job =
        "service create --name report --mode replicated-job --constraint node.hostname==board-1 busybox true";
    docker(project.board, job)?;
    // By the boards' loads alone, the next task would go to the other board.
    let load = "service create -d --name load --replicas 2 --stop-signal SIGKILL --constraint node.hostname==board-1 busybox sleep 100000";
    docker(project.board, load)?;
    deploy(project, "image: 'notes:1'", "")?.ok()?;
    docker(project.board, "service rm report load")?;
    has_rows(project, "/own")?;
    remove(project, "")?;
    deploy(project, "image: 'notes:1'", "")?.ok()?;
    has_rows(project, "/own")?;
    remove(project, "--forget")?;
    contains(
        &deploy(project, "image: 'notes:1'", "--dry-run")?.ok()?,
        "mount /own: volume notes_db-own",
    )
}

fn a_renamed_folder_is_asked_about(project: &Project<'_>) -> Result<()> {
    let (first, renamed) = (
        "image: busybox, volumes: ['./db:/data']",
        "image: busybox, volumes: ['./data/db:/data']",
    );
    deploy(project, first, "")?.ok()?;
    project.inside(SERVICE, "echo precious >/data/rows")?;
    let question = "no longer finds its files at /data: it gets the volume notes_data.db, and the files stay in the volume notes_db";
    contains(&deploy(project, renamed, "")?.fails()?, question)?;
    remove(project, "")?;
    contains(&deploy(project, renamed, "")?.fails()?, question)?;
    deploy(project, renamed, "--keep-volumes")?.ok()?;
    has_rows(project, "/data")?;
    contains(&deploy(project, renamed, "")?.ok()?, "is deployed already")?;
    let scaled = format!("{renamed}, deploy: {{replicas: 2}}");
    contains(
        &deploy(project, &scaled, "")?.fails()?,
        "several replicas write to the volume notes_db",
    )
}

fn the_docker_command_is_warned(project: &Project<'_>) -> Result<()> {
    let update = |options: &str| {
        script(
            project.board,
            &format!("docker service update -d {options} {SERVICE} 2>&1"),
        )
    };
    let version = "service inspect --format {{.UpdateStatus}} notes_db";
    let (tasks, before) = (
        docker(project.board, "service ps -q notes_db")?,
        docker(project.board, version)?,
    );
    update("--label-add colour=red")?;
    contains(
        &update("--replicas 2")?,
        "several replicas write to the volume notes_db",
    )?;
    lab::must_become("the warning", TIMEOUT, || {
        contains(&conditions(project)?, "several-writers")
    })?;
    let two = until(project.lab, project.board, "service ps -q notes_db", |all| {
        all.lines().count() >= 2
    })?;
    ensure!(
        two.lines().count() == 2 && two.contains(&tasks) && docker(project.board, version)? == before,
        "a label or a scaling has replaced the task: {two}"
    );
    contains(
        &update("--replicas 1 --mount-add src=empty,dst=/data")?,
        "the files stay in the volume notes_db",
    )?;
    project.lab.wait_for("the hint", TIMEOUT, || {
        Ok(conditions(project)?.contains("data-left-behind").then_some(()))
    })?;
    remove(project, "--forget")
}

fn a_rollback_brings_the_image_back(project: &Project<'_>) -> Result<()> {
    let keys = "image: 'notes:1', pull_policy: always";
    for release in ["1", "2"] {
        import(project, &format!("ENV RELEASE={release}"))?;
        deploy(project, keys, "")?.ok()?;
        contains(&project.inside(SERVICE, "echo $RELEASE")?, release)?;
    }
    project.app("rollback notes").ok()?;
    contains(&project.inside(SERVICE, "echo $RELEASE")?, "1")?;
    // No registry has an imported image.
    contains(
        &bramble(project.board, &["app", "update", APP]).fails()?,
        &format!("checking {SERVICE} for a newer image failed"),
    )?;
    remove(project, "--forget")
}

fn only_an_image_for_the_boards_is_new(project: &Project<'_>) -> Result<()> {
    project.lab.add_image_for("several", &["amd64", "arm64", "386"])?;
    deploy(
        project,
        "image: 'several:1', labels: {bramble.update: notify}",
        "",
    )?
    .ok()?;
    project
        .lab
        .add_image_for("several", &["amd64", "arm64", "s390x"])?;
    contains(&project.app("update notes").ok()?, "notes is up to date")?;
    project.lab.add_image_for("several", &["386", "s390x"])?;
    contains(&project.app("check notes").ok()?, "is available")?;
    remove(project, "--forget")
}

/// Settings of Compose in `.env`, a user's folder, and a health check that calls its service by name.
fn a_file_behaves_as_under_compose(project: &Project<'_>) -> Result<()> {
    let file = "services:\n  db:\n    image: busybox\n    profiles: [extra]\n    user: '1000:1000'\n    stop_signal: SIGKILL\n    \
                command: httpd -f -p 8080 -h /etc\n    environment: [FROM_SHELL]\n    \
                healthcheck: {test: 'wget -qO /dev/null http://db:8080/passwd', interval: 200ms}\n";
    project.write("base.yaml", file)?;
    project.write("storage.yaml", "services: {db: {volumes: ['./own:/own']}}")?;
    project.write(
        ".env",
        "COMPOSE_FILE=base.yaml:storage.yaml\nCOMPOSE_PROFILES=extra\nCOMPOSE_PROJECT_NAME=notes\n",
    )?;
    project.app_with("FROM_SHELL=given", "deploy").ok()?;
    contains(
        &project.inside(SERVICE, "touch /own/file && echo $FROM_SHELL")?,
        "given",
    )
}
