//! The size of the web page: the bytes that a browser gets, all from the board, and the memory that the daemon takes for it.

use anyhow::{Result, ensure};
use bramble_e2e::page;
use lab::ask::TIMEOUT;
use lab::{Board, Lab};
use std::collections::BTreeMap;

/// For the first view with all scripts, styles and drawings, uncompressed.
const MAX_BYTES: u64 = 200_000;
/// The size of each URL that the page has loaded, or that its scripts and styles load on demand.
const SIZES: &str = r#"(async () => {
    const loaded = [...performance.getEntriesByType("navigation"), ...performance.getEntriesByType("resource")];
    const sizes = new Map();
    for (const { name, decodedBodySize } of loaded) sizes.set(name, Math.max(decodedBodySize, sizes.get(name) ?? 0));
    for (const url of sizes.keys()) {
        if (new URL(url).origin !== location.origin || !/\.(js|css|svg)$/.test(url)) continue;
        const file = await (await fetch(url)).blob();
        sizes.set(url, file.size);
        for (const [, path] of (await file.text()).matchAll(/["(]([\w.:/-]+\.(?:js|css|svg))[")]/g)) {
            const { href } = new URL(path, url);
            if (!sizes.has(href)) sizes.set(href, 0);
        }
    }
    return Object.fromEntries(sizes);
})()"#;
/// The most that the daemon's memory may grow by.
const MAX_MEMORY_KB: u64 = 3_000;
/// Windows that are opened one after the other.
const WINDOWS: usize = 20;

/// The daemon's memory once it changes no more: a daemon that has just started has other work.
fn memory(lab: &Lab, board: &Board) -> Result<u64> {
    let (mut last, mut same) = (0, 0);
    lab.wait_for("the daemon's memory to stay the same", TIMEOUT, || {
        let now = board.daemon_memory()?;
        same = if now.abs_diff(last) < 50 { same + 1 } else { 0 };
        last = now;
        Ok((same == 20).then_some(now))
    })
}

pub fn the_page_is_small(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    let before = memory(lab, board)?;
    let mut browser = page::open(lab, board)?;
    let sizes: BTreeMap<String, u64> = serde_json::from_value(browser.value(SIZES)?)?;
    let (bytes, home) = (
        sizes.values().sum::<u64>(),
        format!("http://{}:2378/", board.address()),
    );
    ensure!(
        sizes.keys().all(|url| url.starts_with(&home)),
        "the page uses another host: {sizes:#?}"
    );
    ensure!(
        sizes.contains_key(&format!("{home}terminal.js")),
        "scripts that load on demand are not counted: {sizes:#?}"
    );
    for _ in 0..WINDOWS {
        browser.go(&home)?;
        browser.sees("Sign out")?;
    }
    let more = memory(lab, board)?.saturating_sub(before);
    println!("{bytes} bytes, {more} KB more memory");
    ensure!(bytes < MAX_BYTES, "{bytes} bytes: {sizes:#?}");
    ensure!(more < MAX_MEMORY_KB, "{more} KB more memory");
    // A request that the page's policy has blocked is a complaint.
    page::has_no_complaints(&browser)
}
