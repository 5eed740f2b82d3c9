//! The disk of the backups is the same repository in whichever board it is plugged.

use crate::compose_apps::Project;
use crate::data_disks::{command, disk, erase, field};
use anyhow::{Result, ensure};
use bramble_e2e::page;
use bramble_e2e::{TIMEOUT, contains, notice_soon, script, settled};
use lab::Lab;
use lab::data_disk::{LoopDisk, image};

const APP: &str = "name: notes\nvolumes: {data: {}}\nservices: {web: {image: busybox, command: [httpd, -f, -h, /data], stop_signal: SIGKILL, \
    ports: ['8080:80'], volumes: ['data:/data'], deploy: {placement: {constraints: [node.hostname == board-3]}}}}";

#[test]
fn the_backups_follow_their_disk_from_a_lost_board() -> Result<()> {
    let lab = &Lab::up("backup-disk", 3)?;
    let (board, heir, lost) = (lab.board(1), lab.board(2), lab.board(3));
    // First, so that the volume is on the card, and only the backups make the disk known.
    let project = &Project::new(lab, board)?;
    project.write("compose.yaml", APP)?;
    project.app("deploy --detach").ok()?;
    settled(lab, board, "notes_web", 1)?;
    project.inside("notes_web", "echo saved >/data/note")?;
    let usb = &LoopDisk::new(image(lab, "usb", 2000, false)?)?;
    lost.plug(usb)?;
    erase(board, &disk(lab, lost, "unused", &usb.name)?).ok()?;
    let used = &disk(lab, lost, "in-use", &usb.name)?;
    let name = &field(used, "Name");
    command(
        board,
        &format!("backup init board-3:{}/backups", field(used, "Path")),
    )
    .ok()?;
    command(board, "backup").ok()?;

    notice_soon(board)?;
    lost.power_off()?;
    lab.wait_for("the advice to move the disk", TIMEOUT, || {
        let advice = "the backups are on board-3, which does not answer: switch it on, or plug its disk into another board";
        contains(&command(board, "backup ls").fails()?, advice).map(Some)
    })?;
    lost.unplug(usb)?;
    heir.plug(usb)?;
    disk(lab, heir, "in-use", name)?;
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/storage")?;
    browser.sees("This disk has backups.")?;
    let offer = browser.value("document.querySelector('[value=erase], [value=adopt]') !== null")?;
    ensure!(offer == false, "the page takes the disk for a stranger's");
    page::go(browser, "/backups")?;
    browser.sees("board-2:/")?;

    page::go(browser, "/apps")?;
    browser.click(crate::page_remedies::GONE)?;
    browser.click("#attention [value=continue]")?;
    page::is_done(browser)?;
    lab.wait_for("the app's data", TIMEOUT, || {
        contains(&lab.get((board.address(), 8080).into(), "/note")?.body, "saved").map(Some)
    })?;
    command(board, "backup notes").ok()?;
    lab.part("another cluster's disk", || {
        erasing_names_the_backups(lab, usb, name)
    })?;
    page::has_no_complaints(browser)
}

fn erasing_names_the_backups(lab: &Lab, usb: &LoopDisk, name: &str) -> Result<()> {
    let board = lab.board(2);
    command(board, &format!("disk eject {name}")).ok()?;
    board.unplug(usb)?;
    let relabel = format!(
        "sfdisk -q --no-tell-kernel --part-label /dev/{} 1 bramble-other",
        usb.name
    );
    script(board, &relabel)?;
    board.plug(usb)?;
    disk(lab, board, "other-cluster", name)?;
    let asked = command(board, &format!("disk use {name}")).fails()?;
    contains(&asked, "backups (a restic repository)")?;
    contains(&asked, "--erase backups-")
}
