//! The web page's other places for backups, and its other way to restore. `page_tasks` has the usual ones.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{bramble, contains, docker, script};
use lab::data_disk::{LoopDisk, image};

use lab::{Board, Lab, SshServer};

#[test]
fn backups_go_to_a_server_and_to_a_disk() -> Result<()> {
    let lab = &Lab::up("page-backups", 1)?;
    let board = lab.board(1);
    script(
        board,
        "docker run --rm -v notes:/data busybox sh -c 'echo precious >/data/note'",
    )?;
    let browser = &mut page::open(lab, board)?;
    let folder = tempfile::tempdir()?;
    let server = SshServer::start(board, folder.path())?;
    lab.part("a server", || set_up_on_a_server(browser, &server))?;
    lab.part("a schedule", || change_the_schedule(browser, board))?;
    lab.part("a new volume", || restore_as_a_new_volume(browser, board))?;
    let disk = LoopDisk::new(image(lab, "stick", 200, false)?)?;
    board.plug(&disk)?;
    lab.part("a disk", || move_to_a_disk(browser, board))?;
    page::has_no_complaints(browser)
}

fn back_up(browser: &mut Browser) -> Result<()> {
    page::go(browser, "/backups")?;
    browser.click("[value=run]")?;
    page::is_done(browser)
}

fn set_up_on_a_server(browser: &mut Browser, server: &SshServer) -> Result<()> {
    follow(browser, "/backups")?;
    browser.click("#sftp summary")?;
    fill(browser, "#sftp", &[("place", &server.place("backups"))])?;
    browser.click("[value=introduce]")?;
    browser.sees("authorized_keys")?;
    audit(browser, "backups-server")?;
    browser.click("#sftp [value=set-up]")?;
    page::mistake(browser, "place", "does not accept")?;
    let key = browser.value("document.querySelector('#sftp pre').innerText")?;
    server.let_in(key.as_str().context("the page shows no key")?)?;
    browser.click("#sftp [value=set-up]")?;
    browser.sees("Print this page")?;
    back_up(browser)
}

fn change_the_schedule(browser: &mut Browser, board: &Board) -> Result<()> {
    follow(browser, "/backups")?;
    browser.click("#schedule summary")?;
    browser.value("document.querySelector('#schedule [name=time]').value = '04:30'")?;
    fill(browser, "#schedule", &[("days", "30")])?;
    browser.click("[value=schedule]")?;
    browser.sees("kept for 30 days")?;
    contains(&bramble(board, &["backup", "ls"]).ok()?, "daily at 04:30")
}

fn restore_as_a_new_volume(browser: &mut Browser, board: &Board) -> Result<()> {
    follow(browser, "/backups/volume/notes")?;
    browser.click("#copy summary")?;
    browser.click("[value=restore]")?;
    page::is_done(browser)?;
    let note = docker(board, "run --rm -v notes-restored:/data busybox cat /data/note")?;
    contains(&note, "precious")
}

fn move_to_a_disk(browser: &mut Browser, board: &Board) -> Result<()> {
    follow(browser, "/storage")?;
    browser.click("[id^=erase-] summary")?;
    browser.click("[value=erase]")?;
    browser.sees("The disk is formatted")?;
    follow(browser, "/backups")?;
    follow(browser, "/backups/place")?;
    browser.click("#disk summary")?;
    browser.click("#disk [value=set-up]")?;
    browser.sees("Print this page")?;
    back_up(browser)?;
    let listed = bramble(board, &["backup", "ls"]).ok()?;
    ensure!(
        listed.contains("notes-restored") && listed.contains("daily at 04:30") && !listed.contains("sftp"),
        "{listed}"
    );
    Ok(())
}
