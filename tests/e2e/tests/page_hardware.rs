//! The web page's buttons for hardware that comes and goes: a data disk, and a manager that is lost.

use crate::held_backup::HeldBackup;
use crate::two_boards::start_pair;
use anyhow::Result;
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, follow};
use bramble_e2e::{TIMEOUT, bramble, contains, until};
use lab::data_disk::{LoopDisk, image};
use lab::{Board, Lab, Repository};

#[test]
fn an_owner_uses_a_disk_and_takes_over_on_the_page() -> Result<()> {
    let lab = &Lab::prepare("page-hardware", 3)?;
    let (manager, standby) = start_pair(lab)?;
    let password = page::password(manager, &[])?;
    let browser = &mut page::open_with(lab, standby, &password)?;
    let disk = LoopDisk::new(image(lab, "stick", 200, true)?)?;
    standby.plug(&disk)?;
    lab.part("a disk", || use_a_disk(lab, standby, browser))?;
    page::has_no_complaints(browser)?;

    lab.part("a takeover", || {
        Repository::init(lab, standby)?;
        // Its command loses the manager, so only the takeover is checked.
        let _backup = HeldBackup::start(lab, standby)?;
        browser.click("[data-act=sign-out]")?;
        browser.sees("Sign in")?;
        manager.power_off()?;
        lab.wait_for("the loss of the manager", TIMEOUT, || {
            let conditions = standby.api("GET", "/bramble/conditions", None)?.ok()?.body;
            contains(&conditions, "manager-lost").map(Some)
        })?;
        page::enter(lab, browser, &password)?;
        follow(browser, "/apps")?;
        follow(browser, "/boards/takeover")?;
        browser.click("#pledge input")?;
        browser.picture("takeover")?;
        browser.click("[value=take-over]")?;
        let leads = format!("{}=Leader", standby.name());
        let nodes = "node ls --format {{.Hostname}}={{.ManagerStatus}}";
        until(lab, standby, nodes, |said| said.contains(&leads)).map(drop)
    })
}

fn use_a_disk(lab: &Lab, board: &Board, browser: &mut Browser) -> Result<()> {
    let is = |state: &str| {
        lab.wait_for(&format!("the disk to be {state}"), TIMEOUT, || {
            contains(&bramble(board, &["disk", "ls"]).ok()?, state).map(Some)
        })
    };
    is("PHOTOS")?;
    follow(browser, "/storage")?;
    browser.click("[id^=erase-] summary")?;
    browser.sees("Everything on this disk is lost. It has: partition 1: vfat \"PHOTOS\"")?;
    audit(browser, "disk")?;
    browser.click("[value=erase]")?;
    is("in use")?;
    browser.click("[id^=eject-] summary")?;
    browser.click("[value=eject]")?;
    is("ejected")?;
    browser.click("[id^=use-] [value=use]")?;
    is("in use")
}
