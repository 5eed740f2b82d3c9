//! The size of the web page: the bytes that a browser gets until somebody sees the cluster, and the memory that the daemon takes for it.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page;
use lab::ask::TIMEOUT;
use lab::{Board, Lab};

/// Bytes over the wire, with the heads of answers. The page may have 200,000; this limit notices growth sooner.
const MAX_BYTES: u64 = 90_000;
/// The most that the daemon's memory may grow by.
const MAX_MEMORY_KB: u64 = 3_000;
/// Windows that are opened one after the other.
const WINDOWS: usize = 20;

fn number(browser: &mut Browser, expression: &str) -> Result<u64> {
    let number = browser.value(&format!("Math.round({expression})"))?;
    number
        .as_u64()
        .with_context(|| format!("{expression} is {number}"))
}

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
    let bytes = number(
        &mut browser,
        "[...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')] \
         .reduce((sum, { transferSize }) => sum + transferSize, 0)",
    )?;
    for _ in 0..WINDOWS {
        browser.go(&format!("http://{}:2378/", board.address()))?;
        browser.sees("Sign out")?;
    }
    let more = memory(lab, board)?.saturating_sub(before);
    println!("{bytes} bytes, {more} KB more memory");
    ensure!(bytes < MAX_BYTES, "{bytes} bytes");
    ensure!(more < MAX_MEMORY_KB, "{more} KB more memory");
    Ok(())
}
