//! The addresses in the settings of the web page, in a real browser.

use anyhow::Result;
use bramble_e2e::{docker, page};
use lab::Lab;

const FLOATING: &str = "10.9.0.100";
const FIELD: &str = "#set-address input";

pub fn the_floating_address_is_set_and_routes_are_listed(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(
        board,
        "service create -d --name photos --label bramble.route=photos,photos.example.org whoami",
    )?;
    docker(board, "run -d --name notes --label bramble.route=notes whoami")?;
    let mut browser = page::open(lab, board)?;
    for name in ["photos", "notes"] {
        browser.until(&format!(
            "!!document.querySelector('#apps a[href=\"https://{name}.local/\"]')"
        ))?;
    }
    page::follow(&mut browser, "/settings")?;
    for text in ["None yet", "photos, port 80", "valid until", "HTTP only"] {
        browser.sees(text)?;
    }
    // The second address is the switch's.
    for (address, mistake) in [
        ("home", "invalid"),
        ("10.9.0.1", "in use"),
        ("192.0.2.7", "subnet"),
    ] {
        browser.fill(FIELD, address)?;
        browser.enter()?;
        browser.until(&format!(
            "document.querySelector('#set-address:has([aria-invalid]) .note')?.textContent.includes('{mistake}')"
        ))?;
    }
    browser.fill(FIELD, FLOATING)?;
    browser.enter()?;
    browser.until("/10\\.9\\.0\\.100.*board-1/s.test(document.querySelector('#floating').innerText)")?;
    lab.get(format!("{FLOATING}:2378").parse()?, "/")?;
    page::audit(&mut browser, "addresses")?;

    // The lab has no DHCP server.
    browser.click("main [value=dhcp]")?;
    browser.sees("waiting for DHCP")?;
    browser.click("#remove-address summary")?;
    browser.click("main [value=remove]")?;
    browser.sees("None yet")?;
    page::has_no_complaints(&browser)?;
    docker(board, "rm -f notes")?;
    docker(board, "service rm photos").map(drop)
}
