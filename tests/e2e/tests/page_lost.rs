//! The web page when its board stops answering, in a real browser. `page` has a board whose cable is pulled.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page;
use lab::Lab;
use lab::faults::hang;
use serde_json::json;

/// True if any state or gauge has the colour of a healthy one.
const IS_GREEN: &str = "(() => { const well = (one) => getComputedStyle(one).getPropertyValue('--well'); \
    return [...document.querySelectorAll('.well, meter')].some((one) => well(one) === well(document.documentElement)); })()";

pub fn a_page_without_its_board_is_not_green(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let mut browser = page::open(lab, board)?;
    is_current(&mut browser)?;
    board.kill()?;
    let refused = is_stale(&mut browser);
    board.start()?;
    refused?;
    is_current(&mut browser)?;
    hang::begin(board)?;
    let hanging = is_stale(&mut browser).and_then(|()| browser.picture("lost"));
    hang::end(board);
    hanging?;
    is_current(&mut browser)
}

fn is_current(browser: &mut Browser) -> Result<()> {
    browser.sees("all healthy")?;
    browser.until(&format!("document.querySelector('#lost').hidden && {IS_GREEN}"))
}

fn is_stale(browser: &mut Browser) -> Result<()> {
    browser.sees("This board does not answer.")?;
    let text = browser.text()?;
    ensure!(
        text.contains("Last updated") && !text.contains("all healthy"),
        "{text}"
    );
    ensure!(browser.value(IS_GREEN)? == false, "the page is still green");
    Ok(())
}

pub fn a_page_recovers_from_a_lost_script(lab: &Lab) -> Result<()> {
    let mut browser = Browser::open(lab)?;
    browser.call("Network.enable", &json!({}))?;
    browser.call("Network.setBlockedURLs", &json!({ "urls": ["*/forms.js"] }))?;
    browser.go(&format!("http://{}:2378/", lab.board(1).address()))?;
    browser.until("performance.getEntriesByName(`${location.origin}/forms.js`).length > 0")?;
    ensure!(browser.value("document.querySelector('#entrance').hidden")? == true);

    browser.call("Network.setBlockedURLs", &json!({ "urls": [] }))?;
    browser.until("document.querySelector('#entrance')?.hidden === false")
}
