//! Shares on the page and in the command: the list, the files, and a ready app's library. The lab's kernel has no NFS and no SMB, so a
//! bind mount whose device begins with `//` stands in for a server's folder.

use crate::compose_apps::Project;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, fill, follow, mistake};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, script, words};
use lab::{Board, Lab};
use std::fs;
use std::path::Path;

/// A board's own port, at which nothing listens.
const NO_SERVER: &str = "smb://127.0.0.1:9/films";

#[test]
fn shares_are_managed_and_browsed_on_the_page() -> Result<()> {
    let lab = &Lab::up("page-shares", 2)?;
    let (board, nas) = (lab.board(1), &lab.name().dir().join("nas"));
    add_share(lab, "music", nas)?;

    lab.part("the command", || the_command_lists_and_checks(board))?;
    let browser = &mut page::open(lab, board)?;
    lab.part("the form", || mistakes_are_shown_at_their_fields(board, browser))?;
    lab.part("the files", || files_are_on_the_server(lab, browser, nas))?;
    lab.part("a library", || a_share_is_a_library(lab, browser))?;
    lab.part("a server that is away", || {
        a_warning_leads_to_its_share(board, browser)
    })?;
    page::has_no_complaints(browser)
}

#[test]
fn shares_hold_media_folders_and_warn_of_databases() -> Result<()> {
    let lab = &Lab::up("share-plans", 1)?;
    let project = Project::new(lab, lab.board(1))?;
    let nas = lab.name().dir().join("nas");
    add_share(lab, "folder_DATA.Media", &nas)?;

    let file =
        |mount: &str| format!("services:\n  web:\n    image: nginx:1.10\n    volumes: [\"{mount}\"]\n");
    project.write("compose.yaml", &file("/DATA/Media/album:/album"))?;
    project.app("deploy player --yes").ok()?;
    contains(&project.inside("player_web", "cat /album/song.txt")?, "la la")?;

    project.write("compose.yaml", &file("/DATA/Media:/var/lib/mysql"))?;
    let plan = project.app("deploy shop --dry-run 2>&1").ok()?;
    contains(&plan, "shop_web keeps a database on the share folder_DATA.Media")?;

    // An app that writes to its library has a volume of its own, unless the owner names a share.
    docker(lab.board(1), "pull -q nginx:1.10")?;
    docker(lab.board(1), "tag nginx:1.10 photoprism/photoprism:latest")?;
    let plan = |option: &str| project.app(&format!("install photoprism --dry-run {option}"));
    contains(&plan("").ok()?, "photoprism_originals")?;
    let on_share = plan("--env LIBRARY=folder_DATA.Media").ok()?;
    ensure!(
        on_share.contains("folder_DATA.Media") && !on_share.contains("photoprism_originals"),
        "{on_share}"
    );
    contains(
        &plan("--env LIBRARY=flims").fails()?,
        "The volume flims is external, but the cluster does not have it",
    )
}

/// Adds a share with the file `album/song.txt`, and waits until every board has it.
fn add_share(lab: &Lab, name: &str, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder.join("album"))?;
    fs::write(folder.join("album/song.txt"), "la la")?;
    let options = format!("-o type=none -o o=bind -o device=/{}", folder.display());
    docker(lab.board(1), &format!("volume create {options} {name}"))?;

    for board in lab.boards() {
        let listing = || {
            bramble(board, &["files", "ls", &format!("{name}:/album")])
                .ok()
                .map(Some)
        };
        contains(&lab.wait_for("the share's files", TIMEOUT, listing)?, "song.txt")?;
    }
    Ok(())
}

fn the_command_lists_and_checks(board: &Board) -> Result<()> {
    let run = |line: &str| bramble(board, &words(line));
    let volumes = run("volume ls").ok()?;
    let rows: Vec<Vec<&str>> = volumes
        .lines()
        .skip(1)
        .map(|line| line.split_whitespace().collect())
        .collect();
    ensure!(rows == [["music", "share", "-", "-", "-"]], "{volumes}");
    contains(&run("volume move music board-2").fails()?, "music is a share")?;

    let checked = run("share check music").ok()?;
    ensure!(checked.matches("can read and write").count() == 2, "{checked}");

    contains(&run("share add old nas --user pi").fails()?, "invalid address")?;
    let add = format!(
        "echo 'pass, word' | {} share add old {NO_SERVER} --user pi --password-stdin",
        board.daemon().display()
    );
    ensure!(script(board, &add).is_err(), "a share without a server was added");
    contains(&script(board, &format!("{add} --force"))?, "Its apps wait")?;
    run("share check old").fails()?;
    run("share set old --user ann --force").ok()?;

    let listed = run("share ls --json").ok()?;
    ensure!(
        listed.contains(r#""User":"ann","HasPassword":true"#) && !listed.contains("pass,"),
        "{listed}"
    );
    run("share rm old").ok().map(drop)
}

fn mistakes_are_shown_at_their_fields(board: &Board, browser: &mut Browser) -> Result<()> {
    const FORM: &str = "#add-share-form";
    follow(browser, "/storage")?;
    browser.click("#add-share summary")?;
    for (name, address, user, field, text) in [
        ("my films", NO_SERVER, "", "name", "invalid"),
        ("music", NO_SERVER, "", "name", "music"),
        ("films", "nas", "", "address", "invalid address"),
        ("films", "127.0.0.1:/films", "pi", "user", "NFS has no user"),
        ("films", NO_SERVER, "pi", "address", "127.0.0.1"),
    ] {
        fill(
            browser,
            FORM,
            &[("name", name), ("address", address), ("user", user)],
        )?;
        browser.click("[value=add]")?;
        mistake(browser, field, text)?;
    }
    audit(browser, "shares")?;

    fill(browser, FORM, &[("password", "pass, word")])?;
    browser.click("#new-share-options summary")?;
    browser.click("[name=force]")?;
    browser.click("[value=add]")?;
    browser.sees("The share films is added")?;

    browser.click("#change-share summary")?;
    fill(browser, "#change-share-form", &[("user", "ann")])?;
    browser.click("#share-options summary")?;
    browser.click("[name=force]")?;
    audit(browser, "share-change")?;
    browser.click("[value=change]")?;
    browser.sees("The share films is saved")?;
    contains(
        &bramble(board, &["share", "ls", "--json"]).ok()?,
        r#""User":"ann","HasPassword":true"#,
    )?;

    browser.click("#remove-share summary")?;
    browser.click("[value=remove]")?;
    browser.sees("The share films is removed")
}

fn files_are_on_the_server(lab: &Lab, browser: &mut Browser, nas: &Path) -> Result<()> {
    page::go(browser, "/storage/music")?;
    follow(browser, "/files/music")?;
    browser.sees("album")?;
    page::go(browser, "/files/music/%2Falbum%2Fsong.txt")?;
    browser.fill("#text textarea", "la la la")?;
    browser.click("[value=save]")?;
    browser.sees("song.txt is saved")?;
    contains(&fs::read_to_string(nas.join("album/song.txt"))?, "la la la")?;

    let cover = lab.name().dir().join("cover.txt");
    fs::write(&cover, "blue")?;
    bramble(
        lab.board(2),
        &["files", "upload", &cover.to_string_lossy(), "music:/album"],
    )
    .ok()?;
    contains(&fs::read_to_string(nas.join("album/cover.txt"))?, "blue")?;
    let deleted = bramble(lab.board(2), &["files", "rm", "music:/album/cover.txt"]);
    contains(&deleted.stderr, "No undo is possible")?;
    ensure!(
        !nas.join("album/cover.txt").exists(),
        "the file is still on the server"
    );
    Ok(())
}

fn a_share_is_a_library(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let project = Project::new(lab, lab.board(1))?;
    docker(lab.board(1), "pull -q nginx:1.10")?;
    docker(lab.board(1), "tag nginx:1.10 deluan/navidrome:latest")?;

    page::go(browser, "/add/ready/navidrome")?;
    browser.shows("[name=LIBRARY]")?;
    browser.value("document.querySelector('[name=LIBRARY]').value = 'music'")?;
    audit(browser, "share-library")?;
    browser.click("#ready button")?;
    browser.sees("Copy music to music")?;
    contains(
        &project.inside("navidrome_navidrome", "cat /music/album/song.txt")?,
        "la la",
    )?;

    let shown = project.app("show navidrome").ok()?;
    ensure!(
        shown.lines().filter(|line| line.starts_with("music ")).count() == 1,
        "{shown}"
    );
    page::go(browser, "/apps/navidrome")?;
    follow(browser, "/storage/music")?;
    browser.click("[value=check]")?;
    browser.sees("2: can read and write")?;
    browser.click("#share-use summary")?;
    audit(browser, "share")?;
    ensure!(
        browser.value("document.querySelector('#remove-share') === null")? == true,
        "a share in use can be removed"
    );
    Ok(())
}

fn a_warning_leads_to_its_share(board: &Board, browser: &mut Browser) -> Result<()> {
    bramble(board, &["share", "add", "films", NO_SERVER, "--force"]).ok()?;
    docker(
        board,
        "service create -d --name player --mount src=films,dst=/films nginx:1.10",
    )?;

    page::go(browser, "/storage")?;
    browser.shows("#attention a[href='#/storage/films']")?;
    audit(browser, "shares-away")?;
    browser.click("#attention a[href='#/storage/films']")?;
    browser.click("[value=check]")?;
    browser.sees("failed: 127.0.0.1 does not answer")?;
    audit(browser, "share-away")?;
    contains(&bramble(board, &["share", "ls"]).ok()?, "server offline")
}
