//! The web page in a real browser, as people meet it. With `LAB_PICTURES=1`, pictures of it are left in `target/screenshots`.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{password, sign_in};
use bramble_e2e::{TIMEOUT, docker, settled};
use lab::{Board, Lab};
use serde_json::json;
use std::fs;

/// Gives the board the files of a Pi 4.
fn become_a_pi(board: &Board) -> Result<()> {
    for (path, text) in [
        ("proc/device-tree/model", "Raspberry Pi 4 Model B Rev 1.4\0"),
        (
            "proc/meminfo",
            "MemTotal:        3884348 kB\nMemAvailable:    2262248 kB\n",
        ),
        ("sys/class/thermal/thermal_zone0/type", "cpu-thermal\n"),
        ("sys/class/thermal/thermal_zone0/temp", "48312\n"),
        ("sys/class/leds/ACT/trigger", "none timer [mmc0]\n"),
    ] {
        let path = board.hardware().join(path);
        fs::create_dir_all(path.parent().context("the path has no folder above it")?)?;
        fs::write(path, text)?;
    }
    Ok(())
}

/// Nothing is wider than a phone's window, once this one is as small.
fn fits(browser: &mut Browser) -> Result<()> {
    browser.until("innerWidth < 600 && document.documentElement.scrollWidth <= innerWidth")
}

#[test]
fn the_cluster_at_a_glance() -> Result<()> {
    let lab = Lab::prepare("page", 2)?;
    lab.boards().iter().try_for_each(become_a_pi)?;
    lab.start_all()?;
    lab.ready()?;
    let board = lab.board(1);
    let mut browser = Browser::open(&lab)?;
    browser.go(&format!("http://{}:2378/", board.address()))?;
    browser.sees("Sign in")?;
    browser.pictures("page-1-first-visit")?;
    // A worker that has just started does not know yet who may come in.
    lab.wait_for("the refusal of a wrong password", TIMEOUT, || {
        sign_in(&mut browser, "let me in")?;
        Ok(browser.text()?.contains("Wrong password.").then_some(()))
    })?;

    sign_in(&mut browser, &password(board, &[])?)?;
    for text in [
        "2 boards, all healthy",
        "Raspberry Pi 4 Model B",
        "48 °C",
        "board-2",
        "No services yet",
    ] {
        browser.sees(text)?;
    }
    start_a_service(&mut browser)?;
    settled(&lab, board, "web", 1)?;
    manage_it(&mut browser, &lab)?;
    what_people_write_is_text(&mut browser, board)?;
    browser.until(&format!(
        "document.querySelector('.ports a').href === 'http://{}:8080/'",
        board.address()
    ))?;
    lab.wait_for("the service's page", TIMEOUT, || {
        let answer = lab.get((board.address(), 8080).into(), "/")?;
        Ok((answer.status == 200).then_some(()))
    })?;
    browser.pictures("page-2-overview")?;
    find_a_board(&mut browser, &lab)?;
    change_the_password(&mut browser, board)?;
    browser.size(375, 800)?;
    fits(&mut browser)?;
    browser.click("[data-open='/panel/new/service']")?;
    browser.click("[data-open='/panel/new/stack']")?;
    escape_asks_before_a_form_is_lost(&mut browser)?;
    board.cut()?;
    // Also in front of the page, where somebody is typing.
    browser.until("!document.querySelector('#panel .lost').hidden")?;
    browser.sees("This board does not answer. Last updated")?;
    browser.sees("State unknown")?;
    board.heal()?;
    browser.until("document.querySelector('#lost').hidden")?;
    // Another password ends the sessions of the one before, on every board.
    let new = lab.wait_for("a new password", TIMEOUT, || {
        password(lab.board(2), &["--new"]).map(Some)
    })?;
    browser.sees("Your session has ended.")?;
    sign_in(&mut browser, &new)?;
    browser.until(
        "document.querySelector('#panel').open && document.querySelector('#sheet [name=file]').value === 'services: {}'",
    )?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

/// Leaves the form open, with a text in it.
fn escape_asks_before_a_form_is_lost(browser: &mut Browser) -> Result<()> {
    browser.fill("#sheet [name=file]", "services: {}")?;
    browser.value("window.asked = 0; window.confirm = () => { asked += 1; return false; }; 0")?;
    browser.escape()?;
    let found = browser.value("[asked, document.querySelector('#panel').open]")?;
    ensure!(
        found == json!([1, true]),
        "questions, and if the form is open: {found}"
    );
    Ok(())
}

/// By the form, as whoever has no docker command.
fn start_a_service(browser: &mut Browser) -> Result<()> {
    browser.click("[data-open='/panel/new/service']")?;
    browser.click("[data-open='/panel/new/image']")?;
    for (field, text) in [
        ("image", "nginx:1.10"),
        ("name", "web"),
        ("inside", "80"),
        ("outside", "8080"),
    ] {
        browser.fill(&format!("#sheet [name={field}]"), text)?;
    }
    browser.click("#sheet button.first")?;
    browser.sees("It starts")
}

/// Scales the service, has another one's log shown, and removes that.
fn manage_it(browser: &mut Browser, lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    browser.click("[data-open^='/panel/services/']")?;
    browser.fill("#sheet [type=number]", "2")?;
    browser.click("#sheet [value=scale]")?;
    browser.sees("web is set to 2 replicas.")?;
    // A button that is pressed keeps the focus, also once it does the opposite: people go on by keyboard from there.
    browser.until("document.activeElement.value === 'scale'")?;
    settled(lab, board, "web", 2)?;
    browser.sees("2 of 2 run")?;
    for (said, next) in [
        ("web is stopped.", "Start"),
        ("web is set to 2 replicas.", "Stop"),
    ] {
        browser.click("#sheet .buttons [value=scale]")?;
        browser.sees(said)?;
        let button = "document.querySelector('#sheet .buttons [value=scale]')?.innerText";
        browser.until(&format!("{button} === '{next}'"))?;
        browser.until("document.activeElement.value === 'scale'")?;
        browser.pictures(&format!("service-{}", next.to_lowercase()))?;
    }
    settled(lab, board, "web", 2)?;
    browser.click("#sheet [data-act=close]")?;

    let script = "while true; do echo what a fine day; sleep 1; done";
    let create = [
        "service", "create", "-d", "--name", "a-diary", "busybox", "sh", "-c", script,
    ];
    board.docker(&create).ok()?;
    browser.sees("a-diary")?;
    browser.click("[data-open^='/panel/services/']")?;
    browser.sees("what a fine day")?;
    browser.pictures("page-3-service")?;
    mark_beyond_the_panel(browser)?;
    browser.click("#sheet summary")?;
    browser.click("#sheet .danger")?;
    browser.until(
        "!document.querySelector('#panel').open && !document.querySelector('#page').innerText.includes('a-diary')",
    )?;
    browser.sees("a-diary: The service is removed.")
}

/// Whoever marks text may let go beside the panel.
fn mark_beyond_the_panel(browser: &mut Browser) -> Result<()> {
    let log = "(() => { const log = document.querySelector('#sheet pre').getBoundingClientRect(); return [log.x + 9, log.y + 9]; })()";
    let log = browser.value(log)?;
    for (kind, x, y) in [
        ("mousePressed", &log[0], &log[1]),
        ("mouseReleased", &json!(2), &json!(2)),
    ] {
        let event = json!({ "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1 });
        browser.call("Input.dispatchMouseEvent", &event)?;
    }
    let is_open = browser.value("document.querySelector('#panel').open")?;
    ensure!(is_open == true, "marking text has closed the panel");
    Ok(())
}

/// Lets its light blink.
fn find_a_board(browser: &mut Browser, lab: &Lab) -> Result<()> {
    browser.click("[data-open^='/panel/nodes/']")?;
    browser.click("#sheet [value=blink]")?;
    browser.sees("Its light blinks")?;
    let light = lab.board(1).hardware().join("sys/class/leds/ACT/delay_off");
    lab.wait_for("the light", TIMEOUT, || {
        Ok((fs::read_to_string(&light).unwrap_or_default() == "100").then_some(()))
    })?;
    browser.pictures("page-4-board")?;
    browser.click("#sheet [data-act=close]")
}

/// Changes the administrators' password on the page, which ends this session too.
fn change_the_password(browser: &mut Browser, board: &Board) -> Result<()> {
    let (old, new) = (password(board, &[])?, "correct horse");
    browser.click("[data-open='/panel/password/all']")?;
    for (field, text) in [("password", "let me in"), ("new", new), ("again", new)] {
        browser.fill(&format!("#sheet [name={field}]"), text)?;
    }
    browser.click("#sheet button.first")?;
    let said = "document.querySelector('#sheet [name=password] + .bad')?.innerText";
    browser.until(&format!("{said} === 'Wrong password.'"))?;
    browser.pictures("page-5-password")?;
    browser.fill("#sheet [name=password]", &old)?;
    browser.click("#sheet button.first")?;
    browser.until(
        "['Your session has ended.', 'The password is changed.'].every((text) => document.body.innerText.includes(text))",
    )?;
    sign_in(browser, new)?;
    browser.sees("Sign out")
}

/// The error of a program that is not there names it.
fn what_people_write_is_text(browser: &mut Browser, board: &Board) -> Result<()> {
    let evil = "<img/src=x/onerror=document.title=1>";
    docker(
        board,
        &format!("service create -d --name evil --label a={evil} busybox {evil}"),
    )?;
    browser.sees(evil)?;
    ensure!(browser.value("document.title")? != "1", "a script ran");
    docker(board, "service rm evil").map(drop)
}
