//! A new cluster's first steps in a real browser: a name, a disk for backups in another board, an app, and its first backup.

use crate::data_disks::disk;
use anyhow::Result;
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{bramble, contains, script};
use lab::data_disk::{LoopDisk, image};
use lab::{Board, Lab};

const IS_GONE: &str = "document.querySelector('#head') && !document.querySelector('#first-steps, #pending')";

#[test]
fn the_first_steps_lead_to_an_app_with_a_backup() -> Result<()> {
    let lab = &Lab::up("page-steps", 2)?;
    let (board, other) = (lab.board(1), lab.board(2));
    let browser = &mut page::open(lab, board)?;

    lab.part("a name", || name_the_cluster(browser))?;
    let stick = used_disk(lab, other)?;
    lab.part("a disk", || choose_the_disk(lab, browser, other, &stick))?;
    lab.part("an app and its backup", || back_up_an_app(browser, board))?;
    lab.part("a cluster in use", || {
        a_cluster_in_use_is_not_asked(browser, board)
    })?;
    page::has_no_complaints(browser)
}

#[test]
fn the_first_steps_can_be_skipped_and_closed() -> Result<()> {
    let lab = &Lab::up("page-skips", 1)?;
    let board = lab.board(1);
    let browser = &mut page::open(lab, board)?;

    browser.click("#skip-name button")?;
    browser.click("#skip-disk button")?;
    browser.shows("#step-app[aria-current]")?;
    browser.click("#close-steps button")?;
    browser.until(IS_GONE)?;

    // The cluster remembers it, not the browser.
    let another = &mut page::open(lab, board)?;
    another.sees("Make your cluster safe")?;
    another.until(IS_GONE)?;
    page::has_no_complaints(browser)
}

fn name_the_cluster(browser: &mut Browser) -> Result<()> {
    browser.shows("#step-name[aria-current]")?;
    audit(browser, "steps-name")?;
    fill(browser, "#first-name", &[("name", "our home")])?;
    browser.click("#first-name button")?;
    page::mistake(browser, "name", "letters, digits")?;

    fill(browser, "#first-name", &[("name", "nest")])?;
    browser.click("#first-name button")?;
    browser.sees("This page is also at nest.local.")?;
    browser.sees("Plug a USB disk into any board")
}

/// A disk with somebody's files.
fn used_disk(lab: &Lab, board: &Board) -> Result<LoopDisk> {
    let file = image(lab, "stick", 200, false)?;
    let (name, files) = (file.display(), file.with_extension("files"));
    let make = format!(
        "set -e; mkdir -p {files}/Holidays; echo 42 >{files}/taxes.pdf; mke2fs -q -t ext4 -L OLD -d {files} {name}",
        files = files.display()
    );
    script(board, &make)?;
    LoopDisk::new(file)
}

fn choose_the_disk(lab: &Lab, browser: &mut Browser, board: &Board, stick: &LoopDisk) -> Result<()> {
    board.plug(stick)?;
    disk(lab, board, "unused", "OLD")?;

    page::counting(browser, "a disk for backups", 3, |browser| {
        browser.click("#first-disk [value=disk]")?;
        browser.sees("Holidays, taxes.pdf")?;
        audit(browser, "steps-disk")?;
        disk(lab, board, "unused", "OLD")?;

        browser.click("[value=use-disk]")?;
        browser.sees("Print this page")?;
        browser.click("main a.button[href='#/apps']")?;
        browser.shows("#step-disk.done")
    })?;
    contains(&bramble(board, &["backup", "ls"]).ok()?, "daily at")
}

fn back_up_an_app(browser: &mut Browser, board: &Board) -> Result<()> {
    audit(browser, "steps-app")?;
    browser.click("#first-app button")?;
    browser.until("document.querySelector('#page').dataset.at === '/add'")?;
    let program = "echo precious >/data/note; exec sleep 1000";
    script(
        board,
        &format!("docker run -d --name notes -v notes:/data busybox sh -c '{program}'"),
    )?;

    follow(browser, "/apps")?;
    browser.shows("#first-backup button")?;
    audit(browser, "steps-backup")?;
    browser.click("#first-backup button")?;
    page::is_done(browser)?;
    contains(&bramble(board, &["backup", "ls"]).ok()?, "notes")?;

    follow(browser, "/apps")?;
    browser.until(IS_GONE)
}

/// As a cluster that comes from an earlier release: it has an app and no name, and has never seen the steps.
fn a_cluster_in_use_is_not_asked(browser: &mut Browser, board: &Board) -> Result<()> {
    bramble(board, &["swarm", "settings", "first_steps=", "name="]).ok()?;

    browser.reload()?;
    browser.until("document.querySelector('header b')?.innerText !== 'nest'")?;
    browser.sees("Make your cluster safe")?;
    browser.until(IS_GONE)
}
