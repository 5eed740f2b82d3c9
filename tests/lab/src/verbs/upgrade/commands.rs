//! The `bramble` command of one release against a cluster of the other.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use lab::{
    Board, Lab,
    ask::{TIMEOUT, bramble, contains, docker, script, words},
    cargo::daemon_binary,
    packages::{HIDE_DOCKER_PLUGINS, compose},
};

/// The program writes its version's number once, so the file tells which backup the volume comes from.
const FILE: &str = "services:
  web:
    image: alpine
    command: sh -c 'test -f /data/first || echo ${NUMBER} >/data/first; exec sleep 100000'
    stop_signal: SIGKILL
    volumes: ['data:/data']
volumes: {data: {}}
";

/// Has the earlier release's command deploy, save, restore and roll back an app on today's boards.
pub fn old_command_works(lab: &Lab, old: &Path) -> Result<()> {
    let (board, program) = (lab.board(1), old.to_string_lossy());
    let command = |line: &str| board.sh(&[&[&*program], &words(line)[..]].concat()).ok();

    let file = board.state_dir().with_file_name("diary.yaml");
    fs::write(&file, FILE)?;
    let deploy = format!("app deploy diary --file {} --yes --env NUMBER", file.display());

    command(&format!("{deploy}=1"))?;
    command("backup")?;
    in_app(lab, "echo spoiled >/data/first")?;
    command(&format!("{deploy}=2"))?;
    command("app rollback diary --yes")?;

    command("restore --app diary --yes")?;
    let first = in_app(lab, "cat /data/first")?;
    ensure!(first == "1", "the restored volume has {first:?}");

    // These commands read and write the status of the place as labels.
    command("backup --schedule off")?;
    command("backup release --all")?;
    contains(&command("backup ls")?, "diary_data")?;
    contains(&command("operation ls")?, "diary")?;

    command("app rm diary --yes").map(drop)
}

/// Has today's command end holds under a leader that lacks the route for that.
pub fn new_command_works(board: &Board) -> Result<()> {
    contains(
        &bramble(board, &words("backup release --all")).ok()?,
        "No backups are kept",
    )
}

/// Has today's command ask a cluster of the last release for what that release lacks.
pub fn new_command_names_its_release(board: &Board) -> Result<()> {
    let program = daemon_binary().display().to_string();
    for line in [
        "swarm rename cellar",
        "swarm settings backup_tracing=false",
        "board rename board-2 cellar",
        "board restart board-2 --yes",
        "board move-system board-2 sda --dry-run",
        "board retire board-2 --yes",
        "undo",
        "share ls",
    ] {
        let refused = board.sh(&[&[&*program], &words(line)[..]].concat()).fails()?;
        contains(&refused, "to 0.5.0").context(line)?;
    }
    Ok(())
}

/// Has today's command deploy and remove an app on boards that read no compose file for it, and set no files aside.
pub fn new_command_deploys(board: &Board) -> Result<()> {
    let file = board.state_dir().with_file_name("notes.yaml");
    fs::write(&file, FILE)?;
    let program = daemon_binary().display().to_string();
    let deploy = format!(
        "{program} app deploy notes --file {} --yes --env NUMBER=1",
        file.display()
    );

    let without_compose = format!("{HIDE_DOCKER_PLUGINS}; PATH=/absent DOCKER_CONFIG=/absent exec {deploy}");
    let refused = board.sh(&["unshare", "--mount", "sh", "-c", &without_compose]);
    contains(&refused.fails()?, "update the cluster to 0.5.0")?;

    let plugins = compose()?.with_file_name("");
    script(board, &format!("PATH={}:$PATH {deploy}", plugins.display()))?;
    let said = script(board, &format!("{program} app rm notes --volumes --forget --yes"))?;
    ensure!(!said.contains("bramble undo"), "an undo is promised:\n{said}");
    Ok(())
}

fn in_app(lab: &Lab, lines: &str) -> Result<String> {
    lab.wait_for("the app's container", TIMEOUT, || {
        for board in lab.boards() {
            if let Some(id) = docker(board, "ps -qf name=diary_web")?.lines().next() {
                return board.docker(&["exec", id, "sh", "-c", lines]).ok().map(Some);
            }
        }
        Ok(None)
    })
}
