//! Docker's volume options are shares of the cluster. A bind mount whose device begins with `//` stands in for a server's folder; `nas` has the
//! real servers.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, refused, running, script, until, words};
use lab::{Board, Lab, must_become};
use std::fs;
use std::path::Path;

fn app_file(volume: &str) -> String {
    let web = "{ image: busybox, init: true, command: sleep 9999, volumes: [\"photos:/photos\"] }";
    format!("services:\n  web: {web}\nvolumes:\n  photos: {volume}\n")
}

/// A volume with options for the folder `name` of the NAS.
fn declared(nas: &Path, name: &str) -> String {
    format!(
        "{{ name: photos, driver_opts: {{ type: none, o: \"bind,password=sesame\", device: /{}/{name} }} }}",
        nas.display()
    )
}

fn sees(project: &Project<'_>, folder: &str) -> Result<()> {
    must_become("the share's files", TIMEOUT, || {
        contains(&project.inside("album_web", "cat /photos/where")?, folder)
    })
}

#[test]
fn a_share_means_the_same_files_on_every_board() -> Result<()> {
    let lab = &Lab::up("shares", 2)?;
    let (board, nas) = (lab.board(1), &lab.name().dir().join("nas"));
    for name in ["old", "new", "third"] {
        fs::create_dir_all(nas.join(name))?;
        fs::write(nas.join(name).join("where"), name)?;
    }
    let project = &Project::new(lab, board)?;

    lab.part("a drain", || the_share_follows_its_task(lab, project, nas))?;
    lab.part("new options", || new_options_take_effect(lab, project, nas))?;
    lab.part("the password", || no_viewer_reads_the_password(lab, board))?;
    lab.part("a missing folder", || {
        an_app_waits_for_its_share(project, board, nas)
    })?;
    lab.part("removal", || only_an_unused_share_is_removed(lab, project, nas))
}

fn the_share_follows_its_task(lab: &Lab, project: &Project<'_>, nas: &Path) -> Result<()> {
    let board = lab.board(1);
    docker(
        lab.board(2),
        &format!(
            "volume create -o type=none -o o=bind -o device=/{}/old photos",
            nas.display()
        ),
    )?;
    let listed = docker(board, "volume ls -q")?;
    ensure!(listed.trim() == "photos", "{listed}");

    project.write("compose.yaml", &app_file("{ external: true }"))?;
    project.app("deploy album --yes").ok()?;
    sees(project, "old")?;

    // No container follows another to its board for a share.
    let run = "run -v photos:/photos -e constraint:node==board";
    docker(
        board,
        &format!("{run}-1 --detach --name viewer busybox sleep 9999"),
    )?;
    docker(board, &format!("{run}-2 --rm busybox cat /photos/where"))?;
    docker(board, "rm --force viewer")?;

    let first = running(board, "album_web")?[0]["NodeID"].clone();
    let node = first.as_str().unwrap_or_default();
    docker(board, &format!("node update --availability drain {node}"))?;
    lab.wait_for("the other board", TIMEOUT, || {
        let tasks = running(board, "album_web")?;
        Ok((tasks.len() == 1 && tasks[0]["NodeID"] != first).then_some(()))
    })?;
    sees(project, "old")?;
    docker(board, &format!("node update --availability active {node}")).map(drop)
}

fn new_options_take_effect(lab: &Lab, project: &Project<'_>, nas: &Path) -> Result<()> {
    let board = lab.board(1);
    project.write("compose.yaml", &app_file(&declared(nas, "new")))?;
    contains(
        &project.app("deploy album --yes 2>&1").ok()?,
        "the share photos changes from",
    )?;
    sees(project, "new")?;

    let mount = format!(
        "source=photos,target=/x,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=/{}/third",
        nas.display()
    );
    contains(
        &refused(
            board,
            &format!("service create -d --name other --mount {mount} busybox true"),
        )?,
        "album uses that share",
    )?;

    // Its containers restart with the new options, and keep their tasks.
    bramble(board, &words("share set photos --options bind,ro")).ok()?;
    must_become("a read-only share", TIMEOUT, || {
        contains(
            &project.inside("album_web", "touch /photos/x 2>&1 || true")?,
            "Read-only",
        )
    })?;
    bramble(board, &words("share set photos --options bind"))
        .ok()
        .map(drop)
}

fn no_viewer_reads_the_password(lab: &Lab, board: &Board) -> Result<()> {
    let folder = lab.name().dir().join("viewer");
    fs::create_dir_all(&folder)?;
    let file = format!("{}/view.dockercontext", folder.display());
    bramble(board, &["context", "create", "--role", "view", "--output", &file]).ok()?;
    let client = format!("env -u DOCKER_HOST docker --config {}", folder.display());
    script(board, &format!("{client} context import view {file}"))?;

    contains(&docker(board, "service inspect album_web")?, "password=sesame")?;
    let task = docker(board, "service ps -q -f desired-state=running album_web")?;
    for request in ["service inspect album_web", &format!("inspect {}", task.trim())] {
        let read = || script(board, &format!("{client} --context view {request}")).map(Some);
        let said = lab.wait_for("the API over TCP", TIMEOUT, read)?;
        ensure!(
            said.contains("password=********") && !said.contains("sesame"),
            "{said}"
        );
    }
    ensure!(!docker(board, "volume inspect photos")?.contains("sesame"));
    Ok(())
}

fn an_app_waits_for_its_share(project: &Project<'_>, board: &Board, nas: &Path) -> Result<()> {
    project.app("stop album").ok()?;
    fs::rename(nas.join("new"), nas.join("away"))?;
    docker(
        board,
        &format!(
            "volume create -o type=none -o o=bind,noatime -o device=/{}/new photos",
            nas.display()
        ),
    )?;
    board
        .api("PUT", "/bramble/applications/album/start", None)?
        .ok()?;

    let conditions = || Ok::<_, anyhow::Error>(board.api("GET", "/bramble/conditions", None)?.ok()?.body);
    must_become("the task's wait", TIMEOUT, || {
        contains(
            &docker(board, "service ps --no-trunc album_web")?,
            "share photos: the path",
        )
    })?;
    must_become("the condition", TIMEOUT, || {
        contains(&conditions()?, "share-unavailable")
    })?;
    ensure!(!conditions()?.contains("tasks-failing"), "{}", conditions()?);

    fs::rename(nas.join("away"), nas.join("new"))?;
    sees(project, "new")?;
    must_become("the condition's end", TIMEOUT, || {
        ensure!(!conditions()?.contains("share-unavailable"));
        Ok(())
    })
}

fn only_an_unused_share_is_removed(lab: &Lab, project: &Project<'_>, nas: &Path) -> Result<()> {
    let board = lab.board(2);
    contains(&refused(board, "volume rm photos")?, "in use - [album]")?;
    project.app("rm album --yes --forget").ok()?;
    docker(board, "volume rm photos")?;

    until(lab, board, "volume ls -q", |listed| listed.trim().is_empty())?;
    ensure!(fs::read_to_string(nas.join("new/where"))? == "new");
    Ok(())
}
