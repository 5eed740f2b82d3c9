//! A share as the place of backups, and a share in the backups. The lab's kernel has no NFS and no SMB, so a bind mount whose device begins
//! with `//` stands in for a server's folder.

use crate::backup::with_volume;
use crate::compose_apps::Project;
use crate::data_disks::command;
use anyhow::{Result, ensure};
use bramble_e2e::page::{self, audit};
use bramble_e2e::{TIMEOUT, contains, docker, settled, until};
use lab::{Board, Lab, Repository};
use std::fs;
use std::path::Path;

/// A board's own port, at which nothing listens.
const NO_SERVER: &str = "smb://127.0.0.1:9/films";
const APP: &str = "name: player\nvolumes: {data: {}, films: {external: true}}\nservices: {web: {image: busybox, command: [sleep, '9999'], \
    stop_signal: SIGKILL, volumes: ['data:/data', 'films:/films'], \
    labels: {bramble.backup.include: /films, bramble.backup.exclude: /films/cache}}}";

#[test]
fn shares_hold_backups_and_are_saved() -> Result<()> {
    let lab = &Lab::prepare("backup-shares", 2)?;
    // As they are written: later the join key is taken off them.
    let cards = lab
        .boards()
        .iter()
        .map(|board| fs::read_to_string(board.config()));
    let cards = cards.collect::<std::io::Result<Vec<String>>>()?;
    lab.start_all()?;
    lab.ready()?;

    let (board, nas) = (lab.board(1), &lab.name().dir().join("nas"));
    let films = &nas.join("films");
    for (path, text) in [("old/a.txt", "a"), ("old/deep/b.txt", "b"), ("cache/c", "c")] {
        fs::create_dir_all(films.join(path).with_file_name(""))?;
        fs::write(films.join(path), text)?;
    }
    add_share(lab, "films", films)?;
    add_share(lab, "vault", &nas.join("vault"))?;

    let project = &Project::new(lab, board)?;
    project.write("compose.yaml", APP)?;
    project.app("deploy --detach --yes").ok()?;
    settled(lab, board, "player_web", 1)?;
    project.inside("player_web", "echo saved >/data/note")?;

    contains(
        &command(board, "backup init share:flims").fails()?,
        "no share flims",
    )?;
    lab.part("the page", || a_share_is_chosen_on_the_page(lab))?;
    let repository = Repository::init_at(board, "share:vault/backups", &nas.join("vault/backups"))?;
    lab.part("a backup", || the_share_is_saved_once(board, &repository))?;
    lab.part("files", || files_come_back(lab, films))?;
    lab.part("servers that are away", || a_dead_share_fails_alone(lab))?;
    lab.part("new boards", || {
        the_cluster_comes_back(lab, &cards, nas, repository.key())
    })
}

/// Adds a share, and waits until every board can mount it.
fn add_share(lab: &Lab, name: &str, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    let options = format!("-o type=none -o o=bind -o device=/{}", folder.display());
    docker(lab.board(1), &format!("volume create {options} {name}"))?;
    lab.wait_for("the share", TIMEOUT, || {
        command(lab.board(1), &format!("share check {name}"))
            .ok()
            .map(Some)
    })?;
    Ok(())
}

fn a_share_is_chosen_on_the_page(lab: &Lab) -> Result<()> {
    let browser = &mut page::open(lab, lab.board(2))?;
    page::go(browser, "/backups")?;
    browser.click("#share summary")?;
    browser.value("document.querySelector('#share [name=share]').value = 'vault'")?;
    audit(browser, "backups-share")?;
    browser.click("#share [value=set-up]")?;
    browser.sees("Add the share vault again")?;
    page::has_no_complaints(browser)
}

fn the_share_is_saved_once(board: &Board, repository: &Repository) -> Result<()> {
    let said = command(board, "backup").ok()?;
    ensure!(said.matches("films saved").count() == 1, "{said}");
    repository.check()?;
    let files = repository.restic(&["ls", "latest", "--path", "/volumes/films"])?;
    ensure!(
        files.contains("deep/b.txt") && !files.contains("cache/c"),
        "{files}"
    );

    let shown = command(board, "app show player").ok()?;
    let row = shown.lines().find(|line| line.contains("(a share)"));
    ensure!(row.is_some_and(|row| !row.contains("never")), "{shown}");
    contains(
        &command(board, "share rm vault").fails()?,
        "backups go to the share vault",
    )
}

fn files_come_back(lab: &Lab, films: &Path) -> Result<()> {
    let board = lab.board(2);
    fs::remove_dir_all(films.join("old"))?;
    fs::write(films.join("new.txt"), "new")?;

    command(board, "restore --app player --yes").ok()?;
    contains(
        &command(board, "restore --volume films --replace").fails()?,
        "films is a share",
    )?;
    ensure!(films.join("new.txt").exists() && !films.join("old").exists());

    assert_eq!(
        command(board, "restore --volume films --file old/a.txt").ok()?,
        "a"
    );
    command(board, "files put-back films:/old").ok()?;
    assert_eq!(fs::read_to_string(films.join("old/deep/b.txt"))?, "b");
    command(board, "restore --volume films --as films-old --board board-2").ok()?;
    assert_eq!(with_volume(board, "films-old", "cat /data/old/a.txt")?, "a");
    Ok(())
}

fn a_dead_share_fails_alone(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    command(board, "backup init --second share:films/backups").ok()?;
    contains(&command(board, "backup").ok()?, "which is on that share")?;

    command(board, &format!("share set films --address {NO_SERVER} --force")).ok()?;
    let said = lab.wait_for("the boards' new address", TIMEOUT, || {
        let line = format!("! {} backup player 2>&1", board.daemon().display());
        board.sh(&["sh", "-c", &line]).ok().map(Some)
    })?;
    contains(&said, "player_data saved")?;
    contains(&said, "films: share films:")?;
    contains(&said, "127.0.0.1")
}

fn the_cluster_comes_back(lab: &Lab, cards: &[String], nas: &Path, key: &str) -> Result<()> {
    lab.power_off_all()?;
    for (board, card) in lab.boards().iter().zip(cards) {
        fs::remove_dir_all(board.state_dir())?;
        fs::write(board.config(), card)?;
        board.start()?;
    }
    let board = lab.board(1);
    until(lab, board, "node ls --format {{.Status}}", |said| {
        said == "Ready\nReady"
    })?;

    // The backups are at another address than the saved cluster knows.
    fs::rename(nas.join("vault"), nas.join("moved"))?;
    fs::write(nas.join("films/newest.txt"), "newest")?;
    add_share(lab, "vault", &nas.join("moved"))?;
    let restore = format!(
        "echo {key} | {} restore --cluster share:vault/backups",
        board.daemon().display()
    );
    contains(
        &board.sh(&["sh", "-c", &restore]).ok()?,
        "player_data is restored",
    )?;

    settled(lab, board, "player_web", 1)?;
    let seen = Project::new(lab, board)?.inside("player_web", "cat /data/note /films/newest.txt")?;
    assert_eq!(seen, "saved\nnewest");
    contains(&command(board, "backup player").ok()?, "films saved")
}
