//! The web page's buttons that need a server, a disk or another computer. Each part checks the button's effect outside the page.

use crate::backup::with_volume;
use crate::backup_servers::{SECRET, serve, serve_strict_s3};
use crate::data_disks::{command, condition, disk, erase, field};
use crate::held_backup::HeldBackup;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, fill, follow, inspect};
use bramble_e2e::{
    TIMEOUT, contains, docker, manager_and_worker, notice_soon, script, settled, until, words,
};
use lab::acme::{KEY, KEY_NAME, Servers, ZONE};
use lab::data_disk::{LoopDisk, image};
use lab::images::release_alpine;
use lab::inboxes::{Inboxes, PASSWORD, USER};
use lab::{Board, Lab, Repository, packages};
use std::fs;

/// The line of `.htpasswd` for the user `ali` with the password `open s@same`, which needs escaping in a URL.
const REST_LOGIN: &str = "ali:{SHA}184W5wDX2CA1T4F/VEEqyXqU7f4=\n";

#[test]
fn buttons_reach_servers() -> Result<()> {
    let lab = &Lab::up("page-servers", 1)?;
    let inboxes = &trusted_inboxes(lab)?;
    with_volume(lab.board(1), "notes", "echo precious >/data/note")?;
    let browser = &mut page::open(lab, lab.board(1))?;
    let _s3 = serve_strict_s3(lab)?;
    lab.part("mail", || a_test_mail_arrives(lab, browser, inboxes))?;
    lab.part("S3", || backups_go_to_s3(lab, browser))?;
    lab.part("a REST server", || {
        a_rest_server_is_the_second_place(lab, browser)
    })?;
    lab.part("ACME", || a_failed_order_is_repeated(lab, browser))?;
    page::has_no_complaints(browser)
}

#[test]
fn buttons_act_on_apps_volumes_and_disks() -> Result<()> {
    let lab = &Lab::up("page-buttons", 2)?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let ssd = &LoopDisk::new(image(lab, "ssd", 1024, false)?)?;
    let browser = &mut page::open(lab, manager)?;
    lab.part("a dropped file", || a_dropped_compose_file_starts(lab, browser))?;
    Repository::init(lab, manager)?;
    let backup = HeldBackup::start(lab, manager)?;
    lab.part("a newer image", || a_newer_image_is_installed(lab, browser))?;
    lab.part("a failed update", || a_failed_update_is_dismissed(lab, browser))?;
    lab.part("a client certificate", || {
        a_certificate_works_until_it_is_revoked(lab, browser)
    })?;
    lab.part("two copies", || {
        the_owner_chooses_a_copy(lab, browser, manager, worker)
    })?;
    lab.part("the backup", || backup.finish())?;
    lab.part("another cluster's disk", || a_disk_is_adopted(lab, browser, ssd))?;
    page::has_no_complaints(browser)
}

/// The page has no field for a private authority, so the servers' authority replaces the board's own list.
fn trusted_inboxes(lab: &Lab) -> Result<Inboxes<'_>> {
    let (board, inboxes) = (lab.board(1), Inboxes::start(lab)?);
    let authority = inboxes.authority().display().to_string();
    board
        .sh(&[
            "mount",
            "--bind",
            &authority,
            "/etc/ssl/certs/ca-certificates.crt",
        ])
        .ok()?;
    // A daemon reads the list only once.
    board.stop()?;
    board.start()?;
    lab.ready()?;
    Ok(inboxes)
}

fn a_test_mail_arrives(lab: &Lab, browser: &mut Browser, inboxes: &Inboxes<'_>) -> Result<()> {
    let url = inboxes.mail_url();
    page::go(browser, "/settings/alerts")?;
    browser.click("#mail summary")?;
    fill(
        browser,
        "#mail",
        &[
            ("url", url.as_str()),
            ("to", "ann@example.test"),
            ("user", USER),
            ("secret", "wrong"),
        ],
    )?;
    browser.click("#mail button[value=mail]")?;
    page::mistake(browser, "secret", "the server refused the login")?;
    inspect(browser, "mail-refused")?;
    // The other fields have kept their text.
    fill(browser, "#mail", &[("secret", PASSWORD)])?;
    browser.click("#mail button[value=mail]")?;
    browser.sees("A test was sent to mail")?;
    let count = inboxes.mails()?.len();
    ensure!(count > 0, "no mail has arrived");
    browser.click("#target-mail [value=test]")?;
    lab.wait_for("another mail", TIMEOUT, || {
        Ok((inboxes.mails()?.len() > count).then_some(()))
    })?;
    browser.click("#target-mail [value=remove]")?;
    browser.sees("Nowhere yet.")
}

/// Presses Back up now, and reads the note from the place that `flags` name.
fn back_up(lab: &Lab, browser: &mut Browser, flags: &str) -> Result<()> {
    browser.sees("Print this page")?;
    page::go(browser, "/backups")?;
    browser.click("#run [value=run]")?;
    page::is_done(browser)?;
    // The page shows only the backup to the first place.
    lab.wait_for("the saved note", TIMEOUT, || {
        let note = command(
            lab.board(1),
            &format!("restore {flags} --volume notes --file note"),
        )
        .ok()?;
        contains(&note, "precious").map(Some)
    })
}

fn backups_go_to_s3(lab: &Lab, browser: &mut Browser) -> Result<()> {
    page::go(browser, "/backups")?;
    browser.click("#s3 summary")?;
    fill(
        browser,
        "#s3",
        &[
            ("place", "http://127.0.0.1:9797/backups/home"),
            ("id", "owner"),
            ("secret", "wrong"),
        ],
    )?;
    browser.click("#s3 [value=set-up]")?;
    browser.shows("#s3 [name=secret][aria-invalid]")?;
    inspect(browser, "s3-refused")?;
    fill(browser, "#s3", &[("secret", SECRET)])?;
    browser.click("#s3 [value=set-up]")?;
    back_up(lab, browser, "")
}

fn a_rest_server_is_the_second_place(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let program = packages::debian("restic-rest-server")?.join("usr/bin/restic-rest-server");
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join(".htpasswd"), REST_LOGIN)?;
    let (program, path) = (program.display().to_string(), folder.path().display().to_string());
    let _server = serve(
        lab,
        8800,
        &[
            program.as_str(),
            "--listen=127.0.0.1:8800",
            "--path",
            path.as_str(),
        ],
    )?;
    page::go(browser, "/backups")?;
    follow(browser, "/backups/second")?;
    browser.click("#rest summary")?;
    fill(
        browser,
        "#rest",
        &[
            ("place", "http://127.0.0.1:8800/"),
            ("user", "ali"),
            ("password", "open s@same"),
        ],
    )?;
    browser.click("#rest [value=set-up]")?;
    back_up(lab, browser, "--second")?;
    page::go(browser, "/backups")?;
    browser.click("[value=end-second]")?;
    until(lab, lab.board(1), "secret ls --format {{.Name}}", |names| {
        !names.contains("second")
    })
    .map(drop)
}

/// The command chooses the lab's ACME server, since the page's own form always orders from Let's Encrypt.
fn a_failed_order_is_repeated(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let (board, servers) = (lab.board(1), Servers::start(lab, &[], 90 * 86_400)?);
    let (name, address) = (format!("shop.{ZONE}"), board.address());
    docker(
        board,
        &format!("service create -d --name shop -l bramble.route={name} nginx:1.10"),
    )?;
    settled(lab, board, "shop", 1)?;
    let set_up = format!(
        "https acme --directory {} --root {}",
        servers.directory(),
        servers.server_authority().display()
    );
    contains(&command(board, &set_up).fails()?, "the ACME server refused")?;
    page::go(browser, "/settings/addresses")?;
    browser.shows("[value=renew]")?;
    inspect(browser, "order-failed")?;

    let record = format!("server 10.9.0.1\nzone {ZONE}.\nupdate add {name}. 1 A {address}\nsend");
    script(
        board,
        &format!("echo '{record}' | knsupdate -y hmac-sha256:{KEY_NAME}:{KEY}"),
    )?;
    browser.click("[value=renew]")?;
    let (place, url) = (format!("{name}:443:{address}"), format!("https://{name}/"));
    // Without the button, the next order would begin after five minutes.
    lab.wait_for("the certificate", TIMEOUT, || {
        servers
            .curl(&servers.issuing_root(), &["--resolve", &place, &url])
            .ok()
            .map(Some)
    })?;

    browser.click("#acme-off summary")?;
    browser.click("#acme-off [value=off]")?;
    browser.sees("orders no more certificates")?;
    let status = board.api("GET", "/bramble/https", None)?.ok()?.body;
    ensure!(!status.contains(&servers.directory()), "{status}");
    Ok(())
}

fn a_dropped_compose_file_starts(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("compose.yaml");
    fs::write(&file, "services:\n  web:\n    image: whoami\n")?;
    page::go(browser, "/apps")?;
    browser.drop_file(&file)?;
    browser.until("document.querySelector('#file')?.value.includes('image: whoami')")?;
    fill(browser, "#editor", &[("name", "wiki")])?;
    browser.click("#editor [value=check]")?;
    browser.click("[data-plan] button")?;
    browser.sees("Version 1 of wiki is applied")?;
    settled(lab, lab.board(1), "wiki_web", 1).map(drop)
}

fn a_newer_image_is_installed(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const CREATE: &str = "service create -d --name clock --constraint node.role==worker --stop-signal KILL --update-monitor 1s -l bramble.update.healthy_time=1s alpine:clock";
    let board = lab.board(1);
    let release = |number: u8| {
        release_alpine(
            lab,
            "clock",
            &["sh", "-c", &format!("echo release {number}; exec sleep 100000")],
        )
    };
    release(1)?;
    docker(board, CREATE)?;
    settled(lab, board, "clock", 1)?;
    release(2)?;
    page::go(browser, "/apps/clock")?;
    browser.click("[value=check-updates]")?;
    browser.shows("[value=install]")?;
    inspect(browser, "newer-image")?;
    browser.click("[value=install]")?;
    page::is_done(browser)?;
    until(lab, board, "service logs --raw clock", |log| {
        log.contains("release 2")
    })
    .map(drop)
}

fn a_failed_update_is_dismissed(lab: &Lab, browser: &mut Browser) -> Result<()> {
    release_alpine(lab, "clock", &["false"])?;
    command(lab.board(1), "app update clock").fails()?;
    page::go(browser, "/apps")?;
    browser.sees("the update to another image")?;
    browser.click("#attention [value=dismiss]")?;
    condition(lab, lab.board(1), "app-update-failed", false)
}

fn a_certificate_works_until_it_is_revoked(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let client = |line: &str| {
        lab.board(2).sh(&words(&format!(
            "env -u DOCKER_HOST docker --config {} {line}",
            folder.path().display()
        )))
    };
    page::go(browser, "/settings/access")?;
    browser.click("#context summary")?;
    fill(browser, "#context", &[("name", "anns-laptop")])?;
    let file = browser.download("#context [value=create]")?;
    client(&format!("context import ann {}", file.display())).ok()?;
    lab.wait_for("the API over TCP", TIMEOUT, || {
        client("--context ann service ls").ok().map(Some)
    })?;
    browser.click("#contexts [id^=grant-] summary")?;
    inspect(browser, "client-certificate")?;
    browser.click("#contexts [value=revoke]")?;
    browser.sees("The certificate is revoked.")?;
    lab::must_become("the refusal", TIMEOUT, || {
        client("--context ann service ls").fails().map(drop)
    })
}

/// An app starts without its data while its board is off, and goes back to that data later.
fn the_owner_chooses_a_copy(lab: &Lab, browser: &mut Browser, manager: &Board, worker: &Board) -> Result<()> {
    const CREATE: &str = "service create -d --name diary --stop-signal KILL -p 8080:80 --mount source=diary,target=/data busybox httpd -f -h /data";
    let note_has_status = |status: u16| {
        lab.wait_for(&format!("the status {status} for the note"), TIMEOUT, || {
            Ok((lab.get((manager.address(), 8080).into(), "/note")?.status == status).then_some(()))
        })
    };
    with_volume(worker, "diary", "echo precious >/data/note")?;
    docker(manager, CREATE)?;
    note_has_status(200)?;
    notice_soon(manager)?;
    worker.power_off()?;
    until(
        lab,
        manager,
        "service ps --no-trunc --format {{.Error}} diary",
        |errors| errors.contains("which is down"),
    )?;
    page::go(browser, "/apps/diary")?;
    browser.shows("[id^=row-] a[href='/manual/condition/waits-for-data.html']")?;

    page::go(browser, "/storage/diary")?;
    browser.click("#start-empty summary")?;
    browser.click("#start-empty [value=start-empty]")?;
    note_has_status(404)?;

    worker.start()?;
    lab.ready()?;
    page::go(browser, "/storage")?;
    follow(browser, &format!("/storage/{}%2Fdiary", worker.name()))?;
    browser.click("#use summary")?;
    inspect(browser, "other-copy")?;
    browser.click("#use [value=use]")?;
    note_has_status(200)
}

fn a_disk_is_adopted(lab: &Lab, browser: &mut Browser, ssd: &LoopDisk) -> Result<()> {
    let board = lab.board(2);
    board.plug(ssd)?;
    erase(lab.board(1), &disk(lab, board, "unused", &ssd.name)?).ok()?;
    let name = field(&disk(lab, board, "in-use", &ssd.name)?, "Name");
    with_volume(board, "films", "echo holiday >/data/title")?;
    disk(lab, board, "in-use", "films")?;
    command(board, &format!("disk eject {name}")).ok()?;
    board.unplug(ssd)?;
    // The partition's label names the disk's cluster.
    script(
        board,
        &format!(
            "sfdisk -q --no-tell-kernel --part-label /dev/{} 1 bramble-other",
            ssd.name
        ),
    )?;
    board.plug(ssd)?;
    page::go(browser, "/storage")?;
    browser.click("[id^=adopt-] summary")?;
    inspect(browser, "adopt")?;
    browser.click("[value=adopt]")?;
    disk(lab, board, "in-use", "films")?;
    lab::must_become("the disk's volume", TIMEOUT, || {
        contains(&with_volume(board, "films", "cat /data/title")?, "holiday")
    })
}
