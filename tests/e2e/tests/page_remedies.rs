//! The remedies on the page's first place, each pressed while a backup is held in its hook. `page_bad_days` counts the clicks.

use crate::compose_apps::Project;
use crate::data_disks::{command, condition, disk, erase, field};
use crate::held_backup::HeldBackup;
use crate::turns::spawn;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, inspect};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, notice_soon, settled};
use lab::data_disk::{LoopDisk, image};
use lab::{Lab, Repository, Running};

/// Each app with its board.
const APPS: [(&str, usize); 3] = [("family", 2), ("gitea", 2), ("photos", 3)];
const APP: &str = "
name: NAME
services:
  web:
    image: busybox
    command: sleep 100000
    stop_signal: SIGKILL
    volumes: ['data:/data']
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
    let backup = HeldBackup::start(lab, project.board)?;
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
    backup.finish()?;
    page::has_no_complaints(browser)
}

#[test]
fn half_restored_apps_and_settings_are_mended_while_a_backup_runs() -> Result<()> {
    let lab = &Lab::up("remedies-restores", 3)?;
    let project = &Project::new(lab, lab.board(1))?;
    deploy_and_save(project)?;
    command(project.board, "backup photos").ok()?;
    let backup = HeldBackup::start(lab, project.board)?;
    let browser = &mut page::open(lab, project.board)?;
    let gitea = BlockedRestore::start(project, "gitea", 2)?;
    let photos = BlockedRestore::start(project, "photos", 3)?;
    // The restores take about two minutes to give up: these parts run meanwhile.
    lab.part("routes", || routes_lead_to_their_settings(project, browser))?;
    lab.part("alerts", || a_silent_target_leads_to_the_alerts(project, browser))?;
    lab.part("protection", || protection_names_what_it_lacks(browser))?;
    lab.part("a repeated restore", || {
        gitea.press(lab, browser, "repeat-restore")?;
        page::is_done(browser)?;
        has_note(project, "gitea_web", "saved")
    })?;
    lab.part("a start on mixed data", || {
        photos.press(lab, browser, "start-mixed")?;
        condition(lab, project.board, "restore-unfinished", false)?;
        has_note(project, "photos_web", "saved")
    })?;
    backup.finish()?;
    page::has_no_complaints(browser)
}

/// An app's restore whose swap fails, as the volume's folder is immutable.
struct BlockedRestore {
    app: &'static str,
    folder: String,
    command: Running,
}

impl BlockedRestore {
    fn start(project: &Project<'_>, app: &'static str, board: usize) -> Result<Self> {
        project.inside(&format!("{app}_web"), "echo later >/data/note")?;
        let folder = format!(
            "{}/volumes/{app}_data",
            project.lab.board(board).state_dir().display()
        );
        lab::call("chattr", &["+i", folder.as_str()])?;
        let command = spawn(project.board, &format!("restore --app {app} --yes"))?;
        Ok(Self { app, folder, command })
    }

    /// Waits until the app is half restored, and agrees to a question that has the backup's date.
    fn press(mut self, lab: &Lab, browser: &mut Browser, act: &str) -> Result<()> {
        let code = lab.wait_for("the restore to give up", TIMEOUT * 3, || self.command.ended())?;
        ensure!(
            code == 3,
            "the restore is not incomplete: {}",
            self.command.said()
        );
        page::go(browser, &format!("/apps/{}", self.app))?;
        browser.click(&format!("#{act} > summary"))?;
        browser.until(&format!(
            r"/, \d\d:\d\d/.test(document.querySelector('#{act}').innerText)"
        ))?;
        // Not earlier, or the cluster's next attempt could end the restore by itself.
        drop(self);
        browser.click(&format!("#{act} .danger"))
    }
}

impl Drop for BlockedRestore {
    fn drop(&mut self) {
        if let Err(error) = lab::call("chattr", &["-i", self.folder.as_str()]) {
            println!("{} stays immutable: {error:#}", self.folder);
        }
    }
}

/// Follows a condition's link to a part of the settings.
fn follow_remedy(browser: &mut Browser, settings: &str) -> Result<()> {
    page::go(browser, "/apps")?;
    browser.click(&format!(".entry a[href='#/settings/{settings}']"))?;
    browser.shows(&format!("#page[data-at='/settings/{settings}']"))
}

fn routes_lead_to_their_settings(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    docker(
        project.board,
        "service create -d --name shop -l bramble.route=shop.example.org -l bramble.sign_in=true whoami",
    )?;
    follow_remedy(browser, "addresses")?;
    browser.sees("shop.example.org")?;
    follow_remedy(browser, "devices")?;
    page::fill(
        browser,
        "#apps-password-form",
        &[("password", "for the whole family")],
    )?;
    browser.click("#apps-password-form [value=password]")?;
    condition(project.lab, project.board, "no-sign-in-password", false)
}

/// The alert is about the files that `family` has lost.
fn a_silent_target_leads_to_the_alerts(project: &Project<'_>, browser: &mut Browser) -> Result<()> {
    let silent = project.lab.listen()?;
    let add = format!(
        "alert add webhook http://{}/ --name silent --no-test",
        silent.local_addr()?
    );
    command(project.board, &add).ok()?;
    command(project.board, "alert set --wait 2s").ok()?;
    follow_remedy(browser, "alerts")?;
    browser.click("#target-silent [value=remove]")?;
    condition(project.lab, project.board, "alert-failed", false)
}

/// The lab's boards have no DRBD.
fn protection_names_what_it_lacks(browser: &mut Browser) -> Result<()> {
    page::go(browser, "/apps/family")?;
    browser.click("#protect-app > summary")?;
    browser.click("#protect-app [value=protect]")?;
    browser.sees("kernel module drbd")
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
    // On board-1 the restore would wait for the backup's hook.
    browser.value("[...document.querySelectorAll('[id^=continue-gitea] option')].find((one) => one.text === 'board-3').selected = true")?;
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
