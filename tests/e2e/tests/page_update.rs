//! The boards' systems updated on the web page, in a real browser. The board is played (`src/appliance.rs`).

use anyhow::{Result, ensure};
use bramble_e2e::appliance::{appliances, bundle};
use bramble_e2e::browser::Browser;
use bramble_e2e::web::Web;
use bramble_e2e::{bramble, page};
use lab::Lab;
use std::time::Duration;

/// For a whole update.
const LONG: Duration = Duration::from_secs(180);

/// The board that carries out the update restarts in the middle of it, and goes on.
#[test]
fn a_bundle_chosen_on_the_page_updates_the_board_that_serves_it() -> Result<()> {
    let lab = Lab::prepare("pageupdate", 1)?;
    let mut boards = appliances(&lab, "1")?;
    let board = lab.board(1);
    let mut browser = page::open(&lab, board)?;
    page::follow(&mut browser, "/boards")?;
    page::follow(&mut browser, "/boards/update")?;
    browser.click("#update [value=check]")?;
    browser.sees("Choose a bundle")?;
    let is_taken = browser.value(
        "(() => { const dragged = new DataTransfer(); dragged.items.add(new File(['x'], 'a.raucb')); \
         document.dispatchEvent(new DragEvent('drop', { dataTransfer: dragged, cancelable: true })); \
         return document.querySelector('main [type=file]').files[0]?.name === 'a.raucb'; })()",
    )?;
    ensure!(is_taken == true, "a bundle can't be dropped");
    progress_is_told_at_its_form_only(&mut browser)?;
    browser.choose("main [type=file]", &bundle(&board.state_dir(), "2")?)?;
    ensure!(!browser.text()?.contains("too large"), "it is no stack file");
    browser.click("#update [value=check]")?;
    browser.sees("Version 2, one board after the other")?;
    page::audit(&mut browser, "update")?;
    browser.click("main [data-plan] button")?;
    browser.sees("To version 2")?;
    let mut restarts = 0;
    lab.wait_for("the update to end", LONG, || {
        restarts += usize::from(boards[0].firmware()?);
        Ok(browser
            .text()?
            .contains("All boards run version 2.")
            .then_some(()))
    })?;
    ensure!(restarts == 1, "{restarts} restarts");
    browser.until("document.querySelector('#lost').hidden")?;
    a_release_is_offered(&lab, &mut browser)?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

fn a_release_is_offered(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let folder = lab.name().dir().join("releases");
    bundle(&folder, "3")?;
    let web = Web::serve(lab, &folder)?;
    bramble(lab.board(1), &["update", "--releases-url", &web.url("3.raucb")?]).ok()?;
    browser.sees("Bramble 3 is out")?;
    browser.click("#latest [value=check]")?;
    browser.sees("Version 3, one board after the other")?;
    page::audit(browser, "update-release")?;
    browser.click("#latest [data-plan] button")?;
    browser.sees("To version 3")
}

/// Somebody looks at a board while a bundle is sent.
fn progress_is_told_at_its_form_only(browser: &mut Browser) -> Result<()> {
    browser.value(
        "(() => { const real = XMLHttpRequest; window.XMLHttpRequest = class extends real { \
         send() { window.sending = this; window.XMLHttpRequest = real; } }; })()",
    )?;
    browser.click("#update [value=check]")?;
    browser.until("window.sending !== undefined")?;
    browser.click(".back")?;
    browser.until("document.querySelector('#boards') !== null")?;
    let is_hidden = browser.value(
        "sending.upload.onprogress({ loaded: 1, total: 2 }), document.querySelector('#said').hidden",
    )?;
    ensure!(
        is_hidden == true,
        "another place tells how much of a bundle was sent"
    );
    page::follow(browser, "/boards/update")?;
    browser.value("sending.onerror()").map(drop)
}
