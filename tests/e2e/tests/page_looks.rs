//! The web page on a good day: three boards of different sizes with eight apps, all of them saved. Gitea is real; the other apps are stand-ins.
//!
//! With `LAB_PICTURES=1`, this test also makes the pictures of the README and the manual.

use crate::compose_apps::Project;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::browser::{Browser, LAPTOP, PHONE};
use bramble_e2e::page::{self, follow, inspect};
use bramble_e2e::{TIMEOUT, bramble, docker, leader, settled, words, words_with};
use lab::ready_images::ReadyImage;
use lab::{Lab, Repository};
use std::fs;

/// Each board's model, and its memory in MiB.
const BOARDS: [(&str, u64); 3] = [
    ("5 Model B Rev 1.0", 4096),
    ("4 Model B Rev 1.4", 2048),
    ("3 Model B Plus Rev 1.3", 1024),
];
/// Each stand-in's name, its board, and the MiB that it holds.
const APPS: [(&str, usize, u32); 7] = [
    ("immich", 1, 900),
    ("jellyfin", 1, 350),
    ("nextcloud", 1, 300),
    ("home-assistant", 2, 450),
    ("mealie", 2, 100),
    ("pi-hole", 3, 60),
    ("vaultwarden", 3, 40),
];
const HOUSEHOLD: [&str; 4] = ["immich", "jellyfin", "home-assistant", "mealie"];
/// The program does not stop while its volume has the file `busy`, so a move lasts as long as the test needs.
const STAND_IN: &str = r#"
name: NAME
volumes: {data: {}}
services:
  web:
    image: busybox
    command:
      - sh
      - -c
      - |
        trap 'while [ -e /data/busy ]; do sleep 0.1; done; exit 0' TERM
        echo NAME is ready | tee /data/index.html
        httpd -f -h /data &
        dd if=/dev/zero bs=SIZEM count=1 | sleep 100000 &
        wait
    stop_grace_period: 2m
    ports: ["PORT:80"]
    volumes: ["data:/data"]
    deploy: {placement: {constraints: [node.hostname == BOARD]}}
"#;
const GITEA: &str = r#"
name: gitea
volumes: {data: {}, config: {}}
services:
  web:
    image: gitea/gitea:1-rootless
    environment: {GITEA__database__DB_TYPE: sqlite3, GITEA__security__INSTALL_LOCK: "true"}
    ports: ["3000:3000"]
    volumes: ["data:/var/lib/gitea", "config:/etc/gitea"]
    healthcheck: {test: "wget -qO /dev/null http://127.0.0.1:3000/api/healthz", interval: 5s, start_period: 5m, timeout: 60s}
    deploy: {placement: {constraints: [node.hostname == board-2]}}
"#;
/// The views that no other part inspects.
const VIEWS: [&str; 22] = [
    "/apps/immich",
    "/apps/immich/data",
    "/apps/immich/log",
    "/apps/immich/file",
    "/apps/immich/versions",
    "/apps/immich/settings",
    "/add",
    "/add/ready/grafana",
    "/boards",
    "/boards/add",
    "/boards/usage",
    "/storage",
    "/storage/immich_data",
    "/backups",
    "/backups/volume/immich_data",
    "/activity",
    "/settings/addresses",
    "/settings/household",
    "/settings/devices",
    "/settings/alerts",
    "/settings/secrets",
    "/settings/access",
];

#[test]
fn a_good_day() -> Result<()> {
    let lab = &three_pis()?;
    // The restart of this board must not cause an election.
    let board = lab.board(leader(lab, lab.board(1))? % 3 + 1);
    let project = &Project::new(lab, board)?;
    move_in(project)?;
    let browser = &mut page::open(lab, board)?;
    lab.part("an app's own icon", || browser.shows("#app-gitea .icon img.own"))?;
    lab.part("the first screen", || {
        the_first_screen_shows_boards_and_apps(browser)
    })?;
    inspect(browser, "good-day")?;
    page::picture_for_readme(lab, browser)?;
    lab.part("a phone", || a_phones_first_screen_has_apps(browser))?;
    lab.part("the household", || the_household_sees_its_apps(lab))?;
    lab.part("every view", || every_view_is_inspected(browser))?;
    lab.part("a note", || a_dismissed_note_stays_away(browser))?;
    lab.part("a month", || graphs_have_a_month(project, browser))?;
    lab.part("live load", || a_boards_load_is_live(lab, browser))?;
    lab.part("a move", || a_move_can_be_watched(lab, browser))?;
    page::has_no_complaints(browser)
}

fn three_pis() -> Result<Lab> {
    let lab = Lab::prepare("our-home", BOARDS.len())?;
    for (board, (model, memory)) in lab.boards().iter().zip(BOARDS) {
        crate::page::become_a_pi(board)?;
        board.cap_memory(memory)?;
        let (folder, kilobytes) = (board.hardware().join("proc"), memory * 1024);
        fs::write(
            folder.join("device-tree/model"),
            format!("Raspberry Pi {model}\0"),
        )?;
        fs::write(
            folder.join("meminfo"),
            format!(
                "MemTotal: {kilobytes} kB\nMemAvailable: {} kB\n",
                kilobytes * 6 / 10
            ),
        )?;
    }
    lab.start_all()?;
    lab.ready()?;
    Ok(lab)
}

fn move_in(project: &Project<'_>) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    ReadyImage::install(lab, "gitea/gitea")?.release(lab, "exec gitea web")?;
    project.write("compose.yaml", GITEA)?;
    project.app("deploy --detach").ok()?;
    for ((name, number, size), port) in APPS.into_iter().zip(8080_u16..) {
        let file = STAND_IN
            .replace("NAME", name)
            .replace("BOARD", &lab.board(number).name());
        project.write(
            "compose.yaml",
            &file
                .replace("SIZE", &size.to_string())
                .replace("PORT", &port.to_string()),
        )?;
        project.app("deploy --detach").ok()?;
    }
    for (name, ..) in APPS {
        settled(lab, board, &format!("{name}_web"), 1)?;
    }
    settled(lab, board, "gitea_web", 1)?;
    Repository::init(lab, lab.board(1))?;
    let household = format!("swarm settings household={}", HOUSEHOLD.join(","));
    for line in [
        "backup",
        "backup --schedule 03:00",
        household.as_str(),
        "app sleep mealie --after 3s",
    ] {
        bramble(board, &words(line)).ok()?;
    }
    Ok(())
}

/// The selector of an app's icon on a board.
fn seat(app: &str, board: usize) -> String {
    format!("#cluster [data-board=board-{board}] [data-app={app}]")
}

/// The expression for the percentage of a board's memory that is in use.
fn memory(board: usize) -> String {
    format!("document.querySelector('[data-board=board-{board}] [data-load=Memory] meter')?.value")
}

fn the_first_screen_shows_boards_and_apps(browser: &mut Browser) -> Result<()> {
    for (app, board, _) in APPS {
        browser.shows(&seat(app, board))?;
        browser.until(&format!(
            "document.querySelector('#app-{app} .icon img')?.naturalWidth > 0"
        ))?;
    }
    browser.shows(&format!("{}.asleep", seat("mealie", 2)))?;
    browser.until(&format!(
        "{} > 35 && {} > 20 && {} > 5",
        memory(1),
        memory(2),
        memory(3)
    ))?;
    browser.until("/All is well.*saved/s.test(document.querySelector('#headline').textContent)")?;
    let text = browser.text()?;
    ensure!(
        !["_web", "Not proved", "Stops with"]
            .iter()
            .any(|words| text.contains(words)),
        "{text}"
    );
    Ok(())
}

fn a_phones_first_screen_has_apps(browser: &mut Browser) -> Result<()> {
    browser.show_on(PHONE, "light")?;
    // A name behind the navigation does not count.
    let seen = browser.until(
        "[...document.querySelectorAll('#apps .name')].filter((name) => { const { x, width, bottom } = name.getBoundingClientRect(); \
         return name.closest('li').contains(document.elementFromPoint(x + width / 2, bottom - 1)); }).length >= 3",
    );
    browser.show_on(LAPTOP, "light").and(seen)
}

fn the_household_sees_its_apps(lab: &Lab) -> Result<()> {
    let browser = &mut Browser::open(lab)?;
    browser.go(&format!("http://{}/", lab.board(1).address()))?;
    for app in HOUSEHOLD {
        browser.shows(&format!("[data-app={app}]"))?;
    }
    browser.until("document.readyState === 'complete'")?;
    inspect(browser, "good-household")?;
    assert_eq!(
        browser.value("document.querySelectorAll('[data-app]').length")?,
        HOUSEHOLD.len()
    );
    page::has_no_complaints(browser)
}

fn every_view_is_inspected(browser: &mut Browser) -> Result<()> {
    for place in VIEWS {
        page::go(browser, place)?;
        browser.until("!document.querySelector('[data-missing]') && !/Loading|Could not load/.test(document.querySelector('#page').innerText)")?;
        inspect(browser, &format!("good{}", place.replace('/', "-")))?;
    }
    page::go(browser, "/apps")?;
    browser.click("[data-board=board-1] .name")?;
    browser.shows("#past figure")?;
    inspect(browser, "good-board")
}

fn a_dismissed_note_stays_away(browser: &mut Browser) -> Result<()> {
    const IS_HIDDEN: &str = "document.querySelector('[data-note=steps]')?.checkVisibility() === false";
    page::go(browser, "/apps")?;
    browser.click("[data-note=steps] [data-act=dismiss]")?;
    browser.until(IS_HIDDEN)?;
    browser.reload()?;
    browser.shows("#app-immich")?;
    browser.until(IS_HIDDEN)?;
    browser.click("[data-act=show-notes]")?;
    browser.shows("[data-note=steps]")
}

fn graphs_have_a_month(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    // A manager takes a sample at its start, and then only every five minutes.
    project.board.stop()?;
    project.board.start()?;
    project.lab.ready()?;
    project.lab.wait_for("a sample with the apps", TIMEOUT, || {
        let month = bramble(project.board, &words("top --period month --json")).ok()?;
        Ok(month.contains("immich").then_some(()))
    })?;
    page::go(browser, "/apps/immich/usage")?;
    follow(browser, "/apps/immich/usage/month")?;
    browser.sees("30 days ago")?;
    browser.until("document.querySelector('#past [data-measure=Memory] path')?.getBBox().width > 0")?;
    inspect(browser, "good-month")
}

fn a_boards_load_is_live(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const CREATE: &str = "service create -d --name hungry --stop-signal KILL --constraint node.hostname==board-3 busybox sh -c";
    let (board, memory) = (lab.board(1), memory(3));
    page::go(browser, "/apps")?;
    browser.until(&format!("{memory} > 0"))?;
    let raised = browser.value(&memory)?.as_f64().context("board-3 has no meter")? + 15.0;
    board
        .docker(&words_with(
            CREATE,
            "dd if=/dev/zero bs=300M count=1 | sleep 100000",
        ))
        .ok()?;
    browser.until(&format!("{memory} > {raised}"))?;
    docker(board, "service rm hungry")?;
    browser.until(&format!("{memory} < {raised}"))
}

fn a_move_can_be_watched(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let busy = lab.board(1).state_dir().join("volumes/nextcloud_data/_data/busy");
    fs::write(&busy, "")?;
    page::go(browser, "/apps/nextcloud")?;
    browser.click("#move-app summary")?;
    browser.value("[...document.querySelectorAll('#move-app option')].find(({ text }) => text.startsWith('board-2')).selected = true")?;
    browser.click("#move-app [value=move]")?;
    browser.until("location.hash.includes('/operation/')")?;
    page::go(browser, "/apps")?;
    browser.sees("Nextcloud is moving to board-2")?;
    browser.shows(&seat("nextcloud", 1))?;
    browser.shows(&format!("{}.arriving", seat("nextcloud", 2)))?;
    inspect(browser, "good-move")?;
    // A flight is too short to be polled for.
    browser.value(
        "document.querySelector('#page').addEventListener('shown', () => { window.hasFlown ||= document.getAnimations() \
         .some((animation) => animation.constructor === Animation && animation.effect.target.dataset.app === 'nextcloud'); })",
    )?;
    fs::remove_file(busy)?;
    browser.shows(&format!("{}.running", seat("nextcloud", 2)))?;
    browser.until(&format!(
        "window.hasFlown && !document.querySelector('.transit, {}')",
        seat("nextcloud", 1)
    ))
}
