//! From the first sign-in to Gitea over HTTPS, in a real browser and with a slow registry.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, follow};
use bramble_e2e::{TIMEOUT, contains};
use lab::Lab;
use lab::faults::slow_registry;
use lab::ready_images::ReadyImage;
use std::path::PathBuf;

/// A signed-in browser that finds local names, as a phone does by mDNS.
fn device(lab: &Lab, authorities: &[PathBuf]) -> Result<Browser> {
    let board = lab.board(1);
    let mut browser = Browser::trusting(lab, authorities, &format!("MAP *.local {}", board.address()))?;
    browser.go(&format!("http://{}:2378/", board.address()))?;
    page::enter(lab, &mut browser, &page::password(board, &[])?)?;
    Ok(browser)
}

/// Goes where Open leads, once that is `url`.
fn open(lab: &Lab, browser: &mut Browser, url: &str) -> Result<()> {
    page::go(browser, "/apps")?;
    browser.until(&format!(
        "document.querySelector('#app-gitea .open')?.href === '{url}'"
    ))?;
    page::has_no_complaints(browser)?;
    browser.go(url)?;
    lab.wait_for("Gitea's page", TIMEOUT, || {
        contains(&browser.text()?, "Powered by Gitea").map(Some)
    })
}

#[test]
fn the_first_app_downloads_calmly_and_opens() -> Result<()> {
    let lab = &Lab::up("page-first", 1)?;
    ReadyImage::install(lab, "gitea/gitea")?;
    slow_registry::begin(lab, 5)?;
    let browser = &mut device(lab, &[])?;
    browser.until("document.querySelectorAll('#suggested .card').length === 6")?;
    page::counting(browser, "the first app", 4, |browser| {
        follow(browser, "/add")?;
        follow(browser, "/add/ready/gitea")?;
        browser.click("#ready button")?;
        follow(browser, "/apps/gitea")
    })?;
    browser.until("document.querySelector('meter[data-pull] + p')?.innerText.endsWith('left.')")?;
    ensure!(
        browser
            .value("document.querySelector('main .bad, #attention')")?
            .is_null(),
        "{}",
        browser.text()?
    );
    audit(browser, "downloading")?;

    lab.wait_for("Gitea", TIMEOUT * 2, || {
        Ok((browser.value("document.querySelector('#head .open') !== null")? == true).then_some(()))
    })?;
    follow(browser, "/trust")?;
    browser.until("document.querySelector('#device-linux').open")?;
    audit(browser, "trust")?;
    let authority = browser.download("main a[href$='.crt']")?;
    open(lab, browser, "http://git.local/")?;

    let trusting = &mut device(lab, &[authority])?;
    page::go(trusting, "/trust")?;
    trusting.sees("This device trusts the cluster.")?;
    open(lab, trusting, "https://git.local/")
}
