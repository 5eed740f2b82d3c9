//! The web page in a real browser, as people meet it. With `LAB_PICTURES=1`, pictures of it are left in `target/screenshots`.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, password, sign_in};
use bramble_e2e::{TIMEOUT, docker, settled};
use lab::{Board, Lab};
use std::fs;

/// Gives the board the files of a Pi 4.
pub fn become_a_pi(board: &Board) -> Result<()> {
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
    page::audit(&mut browser, "sign-in")?;
    // A worker that has just started does not know yet who may come in.
    lab.wait_for("the refusal of a wrong password", TIMEOUT, || {
        sign_in(&mut browser, "let me in")?;
        Ok(browser.text()?.contains("Wrong password.").then_some(()))
    })?;

    sign_in(&mut browser, &password(board, &[])?)?;
    for text in ["2 boards, all healthy", "No apps yet", "Set up your cluster"] {
        browser.sees(text)?;
    }
    page::audit(&mut browser, "first-visit")?;
    browser.click("#close-steps button")?;
    browser.sees("Back up every night")?;
    browser.sees("Get alerts")?;
    docker(board, "service create -d --name web -p 8080:80 nginx:1.10")?;
    settled(&lab, board, "web", 1)?;
    manage_it(&mut browser, &lab)?;
    what_people_write_is_text(&mut browser, board)?;
    browser.until(&format!(
        "document.querySelector('#app-web .open')?.href === 'http://{}:8080/'",
        board.address()
    ))?;
    lab.wait_for("the service's page", TIMEOUT, || {
        let answer = lab.get((board.address(), 8080).into(), "/")?;
        Ok((answer.status == 200).then_some(()))
    })?;
    find_a_board(&mut browser, &lab)?;
    change_the_password(&mut browser, board)?;
    page::go(&mut browser, "/add/file")?;
    browser.fill("#file", "services: {}")?;
    board.cut()?;
    browser.sees("This board does not answer. Last updated")?;
    browser.sees("State unknown")?;
    browser.sees("Try another board")?;
    board.heal()?;
    browser.until("document.querySelector('#lost').hidden")?;
    // Another password ends the sessions of the one before, on every board.
    let new = lab.wait_for("a new password", TIMEOUT, || {
        password(lab.board(2), &["--new"]).map(Some)
    })?;
    browser.sees("Your session has ended.")?;
    sign_in(&mut browser, &new)?;
    browser.until("document.querySelector('#file')?.value === 'services: {}'")?;
    page::has_no_complaints(&browser)
}

/// Stops and starts the service, and removes another.
fn manage_it(browser: &mut Browser, lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    page::follow(browser, "/apps/web")?;
    for (said, next) in [("web is stopped.", "Start"), ("web is set to 1 replica.", "Stop")] {
        browser.click("[value=scale]")?;
        browser.sees(said)?;
        // A button that is pressed keeps the focus, also once it does the opposite: people go on by keyboard from there.
        browser.until(&format!("document.activeElement.innerText === '{next}'"))?;
    }
    settled(lab, board, "web", 1)?;
    browser.value("history.back()")?;
    browser.until("document.activeElement.innerText === 'Apps'")?;

    docker(
        board,
        "service create -d --name typo --no-resolve-image ngnix:1.10",
    )?;
    browser.until("/Image not found: ngnix:1.10\\..* Next try in \\d+ s/.test(document.querySelector('#app-typo')?.innerText)")?;
    page::audit(browser, "failure")?;
    // The button of its next step.
    page::follow(browser, "/apps/typo/settings")?;
    browser.click("[id^=remove] summary")?;
    browser.click(".danger")?;
    browser.sees("The service is removed.")?;
    browser
        .until("document.querySelector('#app-web') !== null && document.querySelector('#app-typo') === null")
}

/// Lets its light blink.
fn find_a_board(browser: &mut Browser, lab: &Lab) -> Result<()> {
    page::follow(browser, "/boards")?;
    for text in ["Raspberry Pi 4 Model B", "48 °C", "board-2"] {
        browser.sees(text)?;
    }
    page::audit(browser, "boards")?;
    browser.click("#boards .name")?;
    browser.click("[value=blink]")?;
    browser.sees("Its light blinks")?;
    let light = lab.board(1).hardware().join("sys/class/leds/ACT/delay_off");
    lab.wait_for("the light", TIMEOUT, || {
        Ok((fs::read_to_string(&light).unwrap_or_default() == "100").then_some(()))
    })?;
    browser.sees("of 3.9 GB used")?;
    page::audit(browser, "board")
}

/// Changes the administrators' password on the page, which ends this session too.
fn change_the_password(browser: &mut Browser, board: &Board) -> Result<()> {
    let (old, new) = (password(board, &[])?, "correct horse");
    page::go(browser, "/settings/access")?;
    page::fill(
        browser,
        "#password",
        &[("password", "let me in"), ("new", new), ("again", new)],
    )?;
    browser.click("#password button")?;
    page::mistake(browser, "password", "Wrong password.")?;
    page::audit(browser, "access")?;
    page::fill(browser, "#password", &[("password", &old)])?;
    browser.click("#password button")?;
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

#[test]
fn the_scripts_pass_their_type_check_and_lints() -> Result<()> {
    let (tools, web) = (page::tools()?, lab::repository().join("daemon/clients/web"));
    // Beside the modules that it imports.
    let rules = tools.with_file_name("eslint.config.mjs");
    std::fs::copy(web.join("eslint.config.mjs"), &rules)?;
    let rules = format!("--config={}", rules.display());
    for (program, arguments) in [
        ("tsc", &["--project", "."][..]),
        ("eslint", &[&rules, "--max-warnings=0", "src/assets"]),
    ] {
        let mut command = lab::packages::with_node(&tools.join(".bin").join(program))?;
        let output = lab::run(command.args(arguments).current_dir(&web));
        ensure!(output.success(), "{program}:\n{}{}", output.stdout, output.stderr);
    }
    Ok(())
}
