//! A shell in a container, on the web page in a real browser.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, docker, page};
use lab::Lab;
use serde_json::json;

/// The shell waits for a line.
const PROMPT: &str = "document.querySelector('.shell pre')?.innerText.trim().length > 0";

/// Types a line where the focus is.
fn type_line(browser: &mut Browser, line: &str) -> Result<()> {
    browser.call("Input.insertText", &json!({ "text": line }))?;
    browser.enter()
}

pub fn a_shell_ends_with_its_window(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "run -d --name box busybox sleep 100000")?;
    let mut browser = page::open(lab, board)?;
    page::follow(&mut browser, "/apps/box")?;
    page::follow(&mut browser, "/apps/box/shell/")?;
    browser.until(PROMPT)?;
    // What is typed is seen too: words that are waited for are written with quotes in them.
    type_line(
        &mut browser,
        "echo $((6 * 7)) $TERM; echo over | sed s/over/do''ne/",
    )?;
    browser.sees("42 xterm")?;
    browser.sees("done")?;
    // A program that uses the whole screen gives it back.
    type_line(
        &mut browser,
        "printf '\\033[?1049h\\033[2;3Hme''nu'; read key; printf '\\033[?1049l'; echo ba''ck",
    )?;
    browser.sees("menu")?;
    browser.enter()?;
    browser.sees("back")?;
    ensure!(!browser.text()?.contains("menu"), "{}", browser.text()?);
    // A phone has buttons for the keys that it lacks.
    type_line(&mut browser, "echo wa''its; sleep 100000")?;
    browser.sees("waits")?;
    browser.value("document.querySelector('.shell [data-key=c]').click()")?;
    type_line(&mut browser, "echo fr''ee")?;
    browser.sees("free")?;
    page::audit(&mut browser, "shell")?;
    let pastes = browser.value(
        "document.querySelector('.shell textarea').dispatchEvent(new KeyboardEvent('keydown', { key: 'v', ctrlKey: true, cancelable: true }))",
    )?;
    ensure!(pastes == true, "the browser can't paste");
    let processes = || docker(board, "top box");
    ensure!(processes()?.lines().count() == 3, "{}", processes()?);
    page::go(&mut browser, "/apps")?;
    lab.wait_for("the shell's end", TIMEOUT, || {
        Ok((processes()?.lines().count() == 2).then_some(()))
    })?;

    // In a task of another board.
    let far = lab.board(2).name();
    let create = format!(
        "service create --name far --update-monitor 1s --constraint node.hostname=={far} busybox sleep 100000"
    );
    docker(board, &create)?;
    page::follow(&mut browser, "/apps/far")?;
    page::follow(&mut browser, "/apps/far/shell/")?;
    browser.sees(&format!("Shell in far on {far}"))?;
    // Somebody who types at once loses nothing.
    browser.until("document.activeElement.matches('.shell textarea')")?;
    type_line(&mut browser, "echo $((617 * 16))")?;
    browser.sees("9872")?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}
