//! The rarer tasks of an owner's year on the web page, in a real browser. The board is played (`src/appliance.rs`).

use anyhow::Result;
use bramble_e2e::appliance::appliances;
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, counting, fill, follow};
use bramble_e2e::{TIMEOUT, contains, docker, insist, until, words_with};
use lab::Lab;

const WIKI: &str =
    "services:\n  web:\n    image: whoami\n    deploy: {labels: {bramble.route: wiki.example.org}}\n";

#[test]
fn settings_last_and_boards_shut_down() -> Result<()> {
    let lab = &Lab::prepare("page-year", 1)?;
    let _boards = appliances(lab, "1")?;
    let browser = &mut page::open(lab, lab.board(1))?;
    lab.part("a setting", || {
        a_setting_survives_an_edit_of_the_file(lab, browser)
    })?;
    lab.part("a log", || a_log_is_in_order_after_restarts(lab, browser))?;
    lab.part("the boards", || boards_are_set_up_and_shut_down(lab, browser))?;
    page::has_no_complaints(browser)
}

fn apply(browser: &mut Browser, file: &str, version: u8) -> Result<()> {
    browser.fill("#file", file)?;
    browser.click("#editor [value=check]")?;
    browser.click("[data-plan] button")?;
    browser.sees(&format!("Version {version} of wiki is applied"))
}

fn a_setting_survives_an_edit_of_the_file(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const INSPECT: &str = "service inspect --format {{.Spec|json}} wiki_web";
    const REACH: &str = r#""bramble.reach":"internet""#;
    page::go(browser, "/add/file")?;
    fill(browser, "#editor", &[("name", "wiki")])?;
    apply(browser, WIKI, 1)?;
    page::go(browser, "/apps/wiki/settings")?;
    browser.click("[name='wiki_web:reach']")?;
    browser.click("[value=save-settings]")?;
    browser.sees("Continue anyway")?;
    page::audit(browser, "question")?;
    browser.click(".question .danger")?;
    until(lab, lab.board(1), INSPECT, |spec| spec.contains(REACH))?;
    page::go(browser, "/apps/wiki/file")?;
    apply(browser, &format!("{WIKI}    environment: [COLOUR=red]\n"), 2)?;
    contains(
        &until(lab, lab.board(1), INSPECT, |spec| spec.contains("COLOUR=red"))?,
        REACH,
    )?;
    page::go(browser, "/apps/wiki")?;
    browser.click("[value=check-updates]")?;
    browser.sees("No update of wiki was found.")
}

fn a_log_is_in_order_after_restarts(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let create = "service create -d --name count --restart-delay 0s --mount source=count,target=/data --stop-signal KILL busybox sh -c";
    let script =
        "echo >>/data/runs; runs=$(wc -l </data/runs); echo run $runs; test $runs -lt 4 || sleep 100000";
    insist(lab, lab.board(1), &words_with(create, script))?;
    until(lab, lab.board(1), "service logs --raw count", |log| {
        log.contains("run 4")
    })?;
    page::go(browser, "/apps/count/log")?;
    browser.until("/run 1.*run 2.*run 3.*run 4/s.test(document.querySelector('.log pre').innerText)")
}

fn boards_are_set_up_and_shut_down(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let board = lab.board(1);
    counting(browser, "the time zone, with one mistake", 4, |browser| {
        follow(browser, "/boards")?;
        browser.click("#time-zone summary")?;
        fill(browser, "#time-zone", &[("zone", "Europe/Lodnon")])?;
        browser.click("[value=time-zone]")?;
        page::mistake(browser, "zone", "such as Europe/")?;
        fill(browser, "#time-zone", &[("zone", "Europe/London")])?;
        browser.click("[value=time-zone]")?;
        browser.sees("Time zone: Europe/London")
    })?;
    contains(&board.api("GET", "/swarm", None)?.ok()?.body, "Europe/London")?;
    counting(browser, "Wi-Fi", 4, |browser| {
        follow(browser, "/boards")?;
        browser.click("#boards .name")?;
        browser.click("#wifi summary")?;
        fill(
            browser,
            "#wifi",
            &[
                ("ssid", "At home"),
                ("passphrase", "correct horse"),
                ("country", "GB"),
            ],
        )?;
        audit(browser, "wifi")?;
        browser.click("[value=wifi]")?;
        browser.sees("The network is on the board's card.")
    })?;
    contains(&std::fs::read_to_string(board.config())?, "At home")?;
    docker(board, "service rm count wiki_web")?;
    counting(browser, "shut down", 3, |browser| {
        follow(browser, "/boards")?;
        browser.click("#shut-down summary")?;
        browser.click("[value=shut-down]")?;
        browser.sees("The boards are shutting down.")
    })?;
    lab.wait_for("the board to switch off", TIMEOUT, || {
        Ok(board.hardware().join("systemctl-poweroff").exists().then_some(()))
    })
}
