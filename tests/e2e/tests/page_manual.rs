//! The manual on the board, in a real browser and under the board's content security policy.

use anyhow::Result;
use bramble_e2e::browser::{Browser, LAPTOP, PHONE};
use bramble_e2e::{docker, page};
use lab::Lab;

#[test]
fn the_manual_is_searched_without_a_sign_in_and_conditions_lead_to_their_remedies() -> Result<()> {
    let lab = &Lab::up("page-manual", 1)?;
    let board = lab.board(1);
    let daemon = board.daemon().canonicalize()?;
    let prefix = daemon.ancestors().nth(2).unwrap_or(&daemon);
    let builder = lab::repository().join("image/manual").display().to_string();
    lab::call(
        &builder,
        &[
            "--output".as_ref(),
            prefix.join("share/bramble/manual").as_os_str(),
        ],
    )?;

    lab.part("search", || {
        let browser = &mut Browser::open(lab)?;
        browser.go(&format!("http://{}:2378/", board.address()))?;
        browser.click("#entrance a[href='/manual/']")?;
        browser.sees("The Bramble manual")?;
        browser.click("#mdbook-search-toggle")?;
        for (words, anchor) in [
            ("SD card died", "a-card-has-died"),
            ("overheating", "a-board-is-hot"),
            ("static IP", "the-boards-settings"),
            ("forgotten password", "forgotten-page-password"),
        ] {
            browser.fill("#mdbook-searchbar", words)?;
            // The book searches when a key is released, and Enter would open the last search's first result.
            browser.value(
                "document.querySelector('#mdbook-searchbar').dispatchEvent(new KeyboardEvent('keyup'))",
            )?;
            browser.shows(&format!(
                "#mdbook-searchresults li:nth-child(-n+3) a[href*='#{anchor}']"
            ))?;
        }
        browser.picture("manual-search")?;

        browser.go(&format!("http://{}:2378/manual/guide/page.html", board.address()))?;
        browser.until(
            "document.images.length > 0 && [...document.images].every((image) => image.naturalWidth > 0)",
        )?;
        for (screen, scheme) in [(PHONE, "dark"), (LAPTOP, "light")] {
            browser.show_on(screen, scheme)?;
            browser.reload()?;
            browser.picture(&format!("manual-{scheme}"))?;
        }
        page::has_no_complaints(browser)
    })?;

    lab.part("a condition", || {
        docker(
            board,
            "service create --detach --name broken --restart-delay 100ms busybox false",
        )?;
        let browser = &mut page::open(lab, board)?;
        let link = "a[href='/manual/condition/tasks-failing.html']";
        browser.shows(link)?;
        page::audit(browser, "manual-link")?;
        // The test follows one tab.
        browser.value(&format!(
            "location.assign(document.querySelector(\"{link}\").href)"
        ))?;
        browser.until("document.querySelector(':target')?.matches('h2, h3') === true")?;
        page::has_no_complaints(browser)
    })
}
