//! Folders come back from backups, by the command and on the page. One board is asked, and the other has the volume.

use crate::data_disks::command;
use crate::files::photos_on;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit};
use bramble_e2e::{contains, docker, script};
use lab::{Lab, Repository};
use std::fs;
use std::path::Path;

const ALBUM: &str = "mkdir -p album/empty album/day && echo one >album/1.jpg && echo two >album/day/2.jpg && ln -s 1.jpg album/best \
    && chown -hR 1234:4321 album && chmod 750 album && chmod 600 album/1.jpg && find album -exec touch -h -d 2020-02-02 {} +";

#[test]
fn a_folder_comes_back_beside_or_over_todays_files() -> Result<()> {
    let lab = &Lab::up("put-back", 2)?;
    let (board, volume) = (lab.board(1), &photos_on(lab.board(2))?);
    docker(board, "run -d --name viewer -v photos:/data busybox sleep 1000")?;
    let process = || docker(board, "inspect --format {{.State.Pid}} viewer");
    let before = process()?;
    inside(lab, volume, ALBUM)?;
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/files/photos/%2Falbum")?;
    browser.click("#remove [value=remove]")?;
    browser.sees("This has no backup")?;

    Repository::init(lab, board)?;
    let second = lab.name().dir().join("second-place");
    command(board, &format!("backup init --second {}", second.display())).ok()?;
    command(board, "backup").ok()?;
    let saved = &facts(lab, volume, "album")?;
    lab.part("the command", || by_the_command(lab, volume, saved))?;
    lab.part("the page", || on_the_page(lab, browser, volume, saved))?;
    ensure!(process()? == before, "the app was restarted");
    let folder = lab.board(2).state_dir().join("volumes");
    let left = script(lab.board(2), &format!("ls -A {}", folder.display()))?;
    let without_set_aside = left.lines().filter(|name| !name.starts_with(".aside-"));
    ensure!(without_set_aside.eq(["photos"]), "{left}");
    page::has_no_complaints(browser)
}

fn inside(lab: &Lab, folder: &Path, commands: &str) -> Result<String> {
    script(lab.board(2), &format!("cd {} && {commands}", folder.display()))
}

/// The names, kinds, owners, modes, times and links in a folder, and its own.
fn facts(lab: &Lab, volume: &Path, folder: &str) -> Result<String> {
    inside(
        lab,
        &volume.join(folder),
        "find . -printf '%p %y %U:%G %m %Ts %l\\n' | sort",
    )
}

fn by_the_command(lab: &Lab, volume: &Path, saved: &str) -> Result<()> {
    let put_back = |rest: &str| command(lab.board(1), &format!("files put-back photos:{rest}"));
    fs::remove_dir_all(volume.join("album"))?;
    put_back("/album").ok()?;
    assert_eq!(facts(lab, volume, "album")?, saved);

    inside(
        lab,
        volume,
        "echo edited >album/1.jpg && echo new >album/day/3.jpg",
    )?;
    contains(&put_back("/album").fails()?, "--beside")?;
    contains(&put_back("/album --beside --second").ok()?, "/album-restored")?;
    assert_eq!(facts(lab, volume, "album-restored")?, saved);
    assert_eq!(fs::read_to_string(volume.join("album/1.jpg"))?, "edited\n");

    put_back("/album --replace").ok()?;
    assert_eq!(fs::read_to_string(volume.join("album/1.jpg"))?, "one\n");
    assert_eq!(fs::read_to_string(volume.join("album/day/3.jpg"))?, "new\n");

    inside(lab, volume, "rm -r album/empty album/best")?;
    put_back("/album/empty").ok()?;
    put_back("/album/best").ok()?;
    inside(lab, volume, "test -d album/empty -a -L album/best")?;
    contains(&put_back("/never").fails()?, "does not contain /never")
}

fn on_the_page(lab: &Lab, browser: &mut Browser, volume: &Path, saved: &str) -> Result<()> {
    page::go(browser, "/files/photos/%2Falbum-restored")?;
    browser.click("#remove [value=remove]")?;
    browser.sees("This has no backup")?;
    page::go(browser, "/files/photos/%2Falbum")?;
    browser.click("#remove [value=remove]")?;
    browser.sees("lacks 1 of these 3 files as they are now: album/day/3.jpg.")?;

    page::go(browser, "/backups/volume/photos")?;
    browser.click("[aria-label='Put back album']")?;
    browser.sees("Replace files")?;
    audit(browser, "put-back")?;
    browser.click("[value=put-back-beside]")?;
    page::is_done(browser)?;
    assert_eq!(facts(lab, volume, "album-restored-2")?, saved);
    Ok(())
}
