//! The remedies on the page's first place, each pressed while a backup is held in its hook. `page_bad_days` counts the clicks.

use crate::compose_apps::Project;
use crate::data_disks::{condition, disk, erase, field};
use crate::turns::spawn;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, inspect};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, notice_soon, settled};
use lab::data_disk::{LoopDisk, image};
use lab::{Lab, Repository};

/// Each app with its board. The backup of `album` never ends.
const APPS: [(&str, usize); 4] = [("album", 1), ("family", 2), ("gitea", 2), ("photos", 3)];
const APP: &str = "
name: NAME
services:
  web:
    image: busybox
    command: sleep 100000
    stop_signal: SIGKILL
    volumes: ['data:/data']
    labels:
      bramble.backup.pre: 'touch /tmp/saving; while test NAME = album; do sleep 1; done'
    deploy:
      placement: {constraints: [node.hostname == board-NUMBER]}
volumes: {data: {}}
";
const WIKI: &str = "
name: wiki
services:
  db:
    image: busybox
    command: sleep 100000
    stop_signal: SIGKILL
    healthcheck: {test: [CMD, test, -e, /ready], interval: 2s, start_period: 20m}
  web:
    image: busybox
    command: sleep 100000
    stop_signal: SIGKILL
    depends_on: {db: {condition: service_healthy}}
";
/// Opens "It is gone for good".
pub const GONE: &str = "#attention [id^=gone-] > summary";

type Day = fn(&Project<'_>, &mut Browser) -> Result<()>;

#[test]
fn remedies_work_while_a_backup_runs() -> Result<()> {
    let lab = &Lab::prepare("remedies", 3)?;
    lab.board(3).insert_card(crate::disks::MEGABYTES)?;
    lab.boards().iter().try_for_each(crate::page::become_a_pi)?;
    lab.start_all()?;
    lab.ready()?;
    let project = &Project::new(lab, lab.board(1))?;
    deploy_and_save(project)?;
    let mut saving = spawn(project.board, "backup album")?;
    lab.wait_for("the backup's hook", TIMEOUT, || {
        project.inside("album_web", "test -e /tmp/saving").map(Some)
    })?;
    let browser = &mut page::open(lab, project.board)?;
    let days: [(&str, Day); 9] = [
        ("lost files", lost_files_are_dismissed),
        ("a first start", a_first_start_is_calm),
        ("a crash loop", a_crash_loop_leads_to_its_log),
        ("a paused update", a_paused_update_is_undone),
        ("a disk", a_disk_is_used_again_and_forgotten),
        ("a full card", the_largest_app_leaves_a_full_card),
        ("a lost board", one_app_continues_and_one_waits),
        ("no backup", a_second_backup_is_accepted),
        ("a removal", a_lost_board_is_removed),
    ];
    for (name, day) in days {
        lab.part(name, || {
            page::go(browser, "/apps")?;
            day(project, browser)
        })?;
    }
    ensure!(
        saving.ended()?.is_none(),
        "the backup has ended: {}",
        saving.said()
    );
    page::has_no_complaints(browser)
}

/// `family` loses its photos between two backups.
fn deploy_and_save(project: &Project<'_>) -> Result<()> {
    for (name, board) in APPS {
        project.write(
            "compose.yaml",
            &APP.replace("NAME", name).replace("NUMBER", &board.to_string()),
        )?;
        project.app("deploy --detach").ok()?;
    }
    for (name, _) in APPS {
        settled(project.lab, project.board, &format!("{name}_web"), 1)?;
        project.inside(&format!("{name}_web"), "echo saved >/data/note")?;
    }
    Repository::init(project.lab, project.board)?;
    for change in [
        "for i in $(seq 200); do seq $i >/data/$i.jpg; done",
        "rm /data/*.jpg",
    ] {
        project.inside("family_web", change)?;
        bramble(project.board, &["backup", "family"]).ok()?;
    }
    bramble(project.board, &["backup", "gitea"]).ok().map(drop)
}

/// Opens the question before an action, and agrees. Until then the button must be out of sight.
pub fn agree(browser: &mut Browser, act: &str) -> Result<()> {
    let button = format!("#attention .danger[value={act}]");
    browser.until(&format!(
        "document.querySelector('{button}')?.checkVisibility() === false"
    ))?;
    browser.click(&format!(
        "#attention details:has(> div > form > [value={act}]) > summary"
    ))?;
    browser.click(&button)?;
    browser.until(&format!("document.querySelector('{button}') === null"))
}

fn has_note(project: &Project<'_>, service: &str, text: &str) -> Result<()> {
    project.lab.wait_for("the app's data", TIMEOUT, || {
        contains(&project.inside(service, "cat /data/note")?, text).map(Some)
    })
}

fn lost_files_are_dismissed(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    browser.sees("has lost 200 files")?;
    agree(browser, "dismiss-loss")?;
    condition(project.lab, project.board, "volume-shrunk", false)
}

fn a_first_start_is_calm(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    project.write("compose.yaml", WIKI)?;
    project.app("deploy --detach").ok()?;
    page::follow(browser, "/apps/wiki")?;
    browser.sees("Starting: waits for its database")?;
    browser.sees("Starting: waits for its health check")?;
    let is_calm = browser.value("document.querySelector('main .bad, #attention') === null")?;
    ensure!(is_calm == true, "{}", browser.text()?);
    inspect(browser, "first-start")?;
    for path in ["/bramble/conditions", "/bramble/history"] {
        let told = project.lab.wait_for(path, TIMEOUT, || {
            let told = project.board.api("GET", path, None)?.ok()?.body;
            contains(&told, "starting: waits for its database").map(|()| Some(told))
        })?;
        ensure!(!told.contains("tasks-failing"), "{told}");
    }
    project.inside("wiki_db", "touch /ready")?;
    settled(project.lab, project.board, "wiki_web", 1)?;
    condition(project.lab, project.board, "starting", false)?;
    project.app("rm wiki --forget --yes").ok().map(drop)
}

fn a_crash_loop_leads_to_its_log(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    docker(
        project.board,
        "service create -d --name recipes busybox cat /settings.ini",
    )?;
    browser.sees("The program exited with code 1.")?;
    inspect(browser, "bad-day-crash-loop")?;
    page::follow(browser, "/apps/recipes/log")?;
    browser.sees("No such file")?;
    docker(project.board, "service rm recipes").map(drop)
}

fn a_paused_update_is_undone(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    let (lab, board) = (project.lab, project.board);
    docker(
        board,
        "service create -d --name clock --stop-signal SIGKILL busybox sleep 100000",
    )?;
    settled(lab, board, "clock", 1)?;
    docker(board, "service update -d --args false clock")?;
    browser.click("#attention [value=rollback]")?;
    condition(lab, board, "update-paused", false)?;
    settled(lab, board, "clock", 1)?;
    docker(board, "service rm clock").map(drop)
}

fn a_disk_is_used_again_and_forgotten(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    let (lab, owner) = (project.lab, project.lab.board(2));
    let ssd = &LoopDisk::new(image(lab, "ssd", 2000, false)?)?;
    owner.plug(ssd)?;
    erase(project.board, &disk(lab, owner, "unused", &ssd.name)?).ok()?;
    let name = field(&disk(lab, owner, "in-use", &ssd.name)?, "Name");
    bramble(project.board, &["disk", "eject", &name]).ok()?;
    browser.click("#hints [value=use]")?;
    disk(lab, owner, "in-use", &name)?;
    owner.unplug(ssd)?;
    browser.sees("Plug board-2's disk back in")?;
    browser.click(GONE)?;
    agree(browser, "forget")?;
    condition(lab, project.board, "disk-missing", false)
}

fn the_largest_app_leaves_a_full_card(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    const FILL: &str = "fallocate -l $(($(stat -f -c '%a * %S' /data) - 15000000)) /data/film.mp4";
    project.inside("photos_web", FILL)?;
    browser.until(
        r"/card is full.*photos.* uses \d+ of \d+ MB/i.test(document.querySelector('#attention')?.innerText)",
    )?;
    browser.until("document.querySelector('#attention :is([data-missing], [value=prune])') === null")?;
    inspect(browser, "bad-day-full-card")?;
    contains(&bramble(project.board, &["status"]).stdout, "photos_data uses")?;
    page::follow(browser, "/files/photos_data")?;
    browser.sees("film.mp4")?;
    page::go(browser, "/apps")?;
    browser.click("#attention [id^=move-] > summary")?;
    browser.click("#attention [value=move]")?;
    page::is_done(browser)?;
    has_note(project, "photos_web", "saved")?;
    // A board looks at the old files of moved volumes once a minute.
    let is_free = || condition(project.lab, project.board, "full", false).map(Some);
    project
        .lab
        .wait_for("the card's space to be free", TIMEOUT * 2, is_free)
}

fn one_app_continues_and_one_waits(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    let lost = project.lab.board(2);
    project.inside("family_web", "echo later >/data/note")?;
    notice_soon(project.board)?;
    lost.power_off()?;
    browser.sees("Switch board-2 on: family and Gitea wait for it")?;
    let card = browser
        .value("document.querySelector('#attention').innerText")?
        .to_string();
    ensure!(
        card.matches("Gitea").count() == 1 && !card.contains("gitea_") && !card.contains("Continue"),
        "{card}"
    );
    inspect(browser, "bad-day-lost-board")?;
    browser.click(GONE)?;
    browser.sees("All changes to")?;
    inspect(browser, "bad-day-gone-for-good")?;
    browser.click("[id^=continue-gitea] .danger")?;
    page::is_done(browser)?;
    lost.start()?;
    project.lab.ready()?;
    has_note(project, "gitea_web", "saved")?;
    has_note(project, "family_web", "later")?;
    page::go(browser, "/apps")?;
    page::follow(browser, "/storage/gitea_data")?;
    browser.sees("Use this copy")
}

fn a_second_backup_is_accepted(_: &Project<'_>, browser: &mut Browser) -> Result<()> {
    browser.click("[id^=remedy-no-backup] [value=run]")?;
    browser.sees("Cancel this operation")
}

fn a_lost_board_is_removed(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    project.lab.board(2).power_off()?;
    browser.click(GONE)?;
    browser.until(
        "document.querySelector('[id^=give-up-]')?.textContent.includes('No backup has the changes since')",
    )?;
    agree(browser, "remove")?;
    let nodes = docker(project.board, "node ls")?;
    ensure!(!nodes.contains("board-2"), "{nodes}");
    Ok(())
}
