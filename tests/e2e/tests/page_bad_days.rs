//! Bad days, each mended on the web page alone, from its first place. `disaster_recovery` has the day after a fire, and `gitea` a failed update.

use crate::compose_apps::Project;
use crate::data_disks::{condition, disk, erase};
use crate::held_backup::HeldBackup;
use crate::page_remedies::{GONE, agree};
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, counting, follow};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, notice_soon, script, settled};
use lab::data_disk::{LoopDisk, image};
use lab::{Lab, Repository};

/// Each app is named as a ready app, so that the page shows its title and icon.
const APPS: [(&str, usize); 4] = [
    ("pi-hole", 1),
    ("home-assistant", 1),
    ("immich", 2),
    ("vaultwarden", 3),
];

#[test]
fn each_bad_day_has_its_button() -> Result<()> {
    let lab = &Lab::prepare("family", 3)?;
    lab.board(3).insert_card(crate::disks::MEGABYTES)?;
    lab.boards().iter().try_for_each(crate::page::become_a_pi)?;
    lab.start_all()?;
    lab.ready()?;
    let (board, ssd) = (lab.board(1), &LoopDisk::new(image(lab, "ssd", 2000, false)?)?);
    lab.board(2).plug(ssd)?;
    erase(board, &disk(lab, lab.board(2), "unused", &ssd.name)?).ok()?;
    let project = &Project::new(lab, board)?;
    deploy(project)?;
    let browser = &mut page::open(lab, board)?;
    lab.part("a good day", || a_good_day(project, browser))?;
    lab.part("a full card", || a_full_card(lab, browser))?;
    lab.part("a full disk", || a_full_disk(lab, browser))?;
    lab.part("no quorum", || no_quorum(lab, browser))?;
    lab.part("a lost disk", || {
        lab.board(2).unplug(ssd)?;
        a_loss(lab, browser, "immich", "forget")
    })?;
    lab.part("a lost board", || {
        notice_soon(board)?;
        lab.board(3).power_off()?;
        a_loss(lab, browser, "vaultwarden", "remove")
    })?;
    page::has_no_complaints(browser)
}

fn deploy(project: &Project<'_>) -> Result<()> {
    for (at, (name, board)) in APPS.into_iter().enumerate() {
        let file = format!(
            "name: {name}\nvolumes: {{data: {{}}}}\nservices: {{web: {{image: busybox, command: [httpd, -f, -h, /data], stop_signal: SIGKILL, \
             ports: ['808{at}:80'], volumes: ['data:/data'], deploy: {{placement: {{constraints: [node.hostname == board-{board}]}}}}}}}}"
        );
        project.write("compose.yaml", &file)?;
        project.app("deploy --detach").ok()?;
    }
    for (name, _) in APPS {
        settled(project.lab, project.board, &format!("{name}_web"), 1)?;
        project.inside(&format!("{name}_web"), "echo saved >/data/note")?;
    }
    docker(
        project.board,
        "service create -d --name homepage --replicas 2 -p 8090:80 whoami",
    )?;
    Repository::init(project.lab, project.board)?;
    bramble(project.board, &["backup"]).ok().map(drop)
}

fn has_its_data(lab: &Lab, app: &str) -> Result<()> {
    let port = APPS
        .iter()
        .zip(8080..)
        .find(|((name, _), _)| *name == app)
        .map_or(0, |(_, port)| port);
    lab.wait_for("the app's data", TIMEOUT, || {
        contains(
            &lab.get((lab.board(1).address(), port).into(), "/note")?.body,
            "saved",
        )
        .map(Some)
    })
}

fn a_good_day(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    project.inside("pi-hole_web", "echo spoilt >/data/note")?;
    counting(browser, "restore an app", 5, |browser| {
        follow(browser, "/apps/pi-hole")?;
        follow(browser, "/apps/pi-hole/data")?;
        browser.click("#restore-app > summary")?;
        browser.sees("Take the whole app back to")?;
        audit(browser, "app-data")?;
        browser.click("[value=restore-app]")?;
        browser.sees("newer than this backup, and will go")?;
        browser.click("[value=restore-app-after-loss]")?;
        page::is_done(browser)
    })?;
    has_its_data(project.lab, "pi-hole")?;
    counting(browser, "prove a backup", 2, |browser| {
        follow(browser, "/apps/immich")?;
        browser.click("[value=rehearse]")?;
        page::is_done(browser)
    })?;
    page::go(browser, "/apps")?;
    browser.until("document.querySelector('#headline').innerText.includes('saved')")?;
    browser.until("document.querySelector('[data-board=board-2] [data-app=immich]') !== null")?;
    audit(browser, "cluster")
}

fn a_full_card(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let board = lab.board(3);
    lab.add_large_image("library/large", 100)?;
    docker(
        board,
        "run --rm -e constraint:node==board-3 --entrypoint true large:1",
    )?;
    let backup = HeldBackup::start(lab, lab.board(1))?;
    board.fill_card()?;
    counting(browser, "a full card", 2, |browser| {
        browser.click("#attention [id^=prune-] > summary")?;
        audit(browser, "full-card")?;
        browser.click("[value=prune]")?;
        browser.sees("Unused images are deleted")
    })?;
    condition(lab, lab.board(1), "full", false)?;
    board.free_card()?;
    backup.finish()
}

/// The volume `films` fills the disk of board-2, and moves to another board.
fn a_full_disk(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const FILL: &str = "docker run --rm -e constraint:node==board-2 -v films:/data busybox sh -c \
        'n=0; while fallocate -l 50M /data/$n; do n=$((n+1)); done; cat /dev/zero >/data/rest; test $n -gt 0'";
    script(lab.board(1), FILL)?;
    counting(browser, "a full disk", 3, |browser| {
        browser.sees("is nearly full")?;
        follow(browser, "/storage/films")?;
        browser.click("#move summary")?;
        browser.value("[...document.querySelectorAll('#move option')].find((one) => one.text === 'board-1').selected = true")?;
        browser.click("[value=move]")?;
        page::is_done(browser)
    })?;
    // A board looks at the old files of moved volumes once a minute.
    let is_free = || condition(lab, lab.board(1), "disk-full", false).map(Some);
    lab.wait_for("the disk's space to be free", TIMEOUT * 2, is_free)?;
    docker(lab.board(1), "volume rm films").map(drop)
}

/// After a power cut, only one board starts again.
fn no_quorum(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const SENTENCE: &str = "board-2 and board-3 do not answer. Switch one of them on";
    counting(browser, "no quorum", 0, |browser| {
        lab.board(2).power_off()?;
        lab.board(3).power_off()?;
        browser.sees(SENTENCE)?;
        lab.board(1).power_off()?;
        browser.sees("This board does not answer.")?;
        lab.board(1).start()?;
        browser.until("document.querySelector('#lost').hidden")?;
        browser.sees(SENTENCE)?;
        browser.sees("On board-2, offline")?;
        audit(browser, "no-quorum")?;
        let text = browser.text()?;
        ensure!(
            !["swarm", "os error"].iter().any(|word| text.contains(word)),
            "{text}"
        );
        lab.board(2).start()?;
        lab.board(3).start()?;
        browser.sees("Add an app")
    })?;
    lab.ready()?;
    APPS.iter()
        .try_for_each(|(name, _)| settled(lab, lab.board(1), &format!("{name}_web"), 1).map(drop))
}

/// The app continues from its backup, and then the owner gives up the lost disk or board with the button `giving_up`.
fn a_loss(lab: &Lab, browser: &mut Browser, app: &str, giving_up: &str) -> Result<()> {
    counting(browser, &format!("continue {app}"), 2, |browser| {
        browser.click(GONE)?;
        browser.sees("data since")?;
        audit(browser, &format!("lost-{app}"))?;
        let text = browser.text()?;
        ensure!(!text.contains("bramble "), "the page prints commands: {text}");
        browser.click("#attention [value=continue]")?;
        page::is_done(browser)
    })?;
    has_its_data(lab, app)?;
    counting(browser, giving_up, 3, |browser| {
        browser.click(GONE)?;
        agree(browser, giving_up)
    })
}
