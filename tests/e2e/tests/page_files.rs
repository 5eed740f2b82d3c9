//! A volume's files on the web page, in a real browser. One board serves the page, and the other has the volume.

use crate::data_disks::{checksum, disk};
use crate::files::photos_on;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{TIMEOUT, bramble, contains, script};
use lab::data_disk::{LoopDisk, image};
use lab::{Board, Lab, Repository, Stopwatch};
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

const PHOTOS: usize = 2_000;
const PHOTO_SIZE: usize = 200_000;
/// More than 32 bits can count.
const FILM_SIZE: u64 = 4_300_000_000;
const MAX_GROWTH_KB: u64 = 20_000;

#[test]
fn files_are_uploaded_edited_and_put_back() -> Result<()> {
    let lab = &Lab::up("page-files", 2)?;
    let volume = &photos_on(lab.board(2))?;
    let browser = &mut page::open(lab, lab.board(1))?;
    lab.part("a text", || a_text_is_edited_and_put_back(lab, browser, volume))?;
    lab.part("a folder's name", || {
        activity_keeps_a_folders_name(lab, browser, volume)
    })?;
    lab.part("HTML and SVG", || markup_never_runs(browser, volume))?;
    lab.part("a dropped folder", || {
        a_dropped_folder_keeps_its_empty_folders(browser, volume)
    })?;
    lab.part("exFAT and NTFS", || disks_are_only_read(lab, browser, volume))?;
    lab.part("large uploads", || {
        large_uploads_take_little_memory(lab, browser, volume)
    })?;
    lab.part("a large folder", || a_large_folder_opens(browser, volume))?;
    page::has_no_complaints(browser)
}

fn go(browser: &mut Browser, path: &str) -> Result<()> {
    page::go(browser, &format!("/files/photos/%2F{path}"))
}

fn a_text_is_edited_and_put_back(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    let file = volume.join("app.ini");
    fs::write(&file, "a=1\r\n")?;
    Repository::init(lab, lab.board(1))?;
    bramble(lab.board(1), &["backup", "photos"]).ok()?;
    follow(browser, "/storage")?;
    follow(browser, "/storage/photos")?;
    follow(browser, "/files/photos")?;
    browser.click("#entries a")?;
    browser.fill("#text textarea", "a=2\n")?;
    audit(browser, "file")?;
    browser.click("[value=save]")?;
    browser.sees("app.ini is saved")?;
    ensure!(
        fs::read_to_string(&file)? == "a=2\r\n",
        "the file has other line ends"
    );

    browser.click("#entries a")?;
    browser.until("document.querySelector('#text textarea')?.value === 'a=2\\n'")?;
    browser.fill("#text textarea", "a=3\n")?;
    fs::write(&file, "the app's own change")?;
    browser.click("[value=save]")?;
    page::mistake(browser, "text", "Nothing was saved")?;
    browser.until("document.querySelector('#text textarea').value === 'a=3\\n'")?;

    browser.click("#put-back summary")?;
    browser.click("[value=put-back]")?;
    browser.click("[value=put-back-replacing]")?;
    page::is_done(browser)?;
    ensure!(
        fs::read_to_string(&file)? == "a=1\r\n",
        "the backup's file is not back"
    );
    Ok(())
}

/// The name has a word that the page avoids in the cluster's own sentences.
fn activity_keeps_a_folders_name(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    let folder = volume.join("Week 3 tasks");
    fs::create_dir(&folder)?;
    fs::write(folder.join("list"), "a")?;
    bramble(lab.board(1), &["backup", "photos"]).ok()?;

    bramble(
        lab.board(1),
        &["files", "put-back", "photos:/Week 3 tasks", "--replace"],
    )
    .ok()?;

    page::go(browser, "/activity")?;
    browser.sees("Week 3 tasks: done")?;
    Ok(fs::remove_dir_all(folder)?)
}

fn markup_never_runs(browser: &mut Browser, volume: &Path) -> Result<()> {
    const MARKUP: &str = "</textarea><svg xmlns='http://www.w3.org/2000/svg' onload='localStorage.ran=1'/>";
    for name in ["a.html", "a.svg"] {
        fs::write(volume.join(name), MARKUP)?;
        go(browser, name)?;
        let saved = browser.download("[value=download]")?;
        ensure!(
            saved.ends_with(name) && fs::read_to_string(&saved)? == MARKUP,
            "{saved:?}"
        );
    }
    // A link that is opened by itself, without the page's attribute `download`.
    let answer = browser.value(
        "fetch('/act/files', { method: 'POST', body: new URLSearchParams('act=download&volume=photos&path=a.svg'), \
         headers: { Authorization: `Bearer ${localStorage.session}` } }).then((offer) => fetch(offer.headers.get('Bramble-Download'))) \
         .then(({ headers }) => `${headers.get('Content-Type')} ${headers.get('Content-Disposition')} ${localStorage.ran}`)",
    )?;
    contains(
        answer.as_str().unwrap_or_default(),
        "application/octet-stream attachment; filename*=UTF-8''a.svg undefined",
    )
}

fn a_dropped_folder_keeps_its_empty_folders(browser: &mut Browser, volume: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let database = folder.path().join("database");
    fs::create_dir_all(database.join("pg_logical/snapshots"))?;
    fs::write(database.join("PG_VERSION"), "17")?;
    go(browser, "")?;
    browser.until("document.querySelector('[data-files]') !== null")?;
    browser.drop_file(&database)?;
    browser.until("document.querySelector('#uploads').innerText.includes('Uploaded 2 of 2')")?;
    ensure!(
        volume.join("database/pg_logical/snapshots").is_dir(),
        "the empty folder is missing"
    );
    browser.click("#uploads button")
}

/// A disk with two photos, one of them with a name that is not ASCII.
fn camera(lab: &Lab, board: &Board, make: &str, driver: &str) -> Result<LoopDisk> {
    let file = image(lab, driver, 64, false)?;
    let (name, point) = (file.display(), file.with_extension("mounted"));
    let fill = format!(
        "set -e; export LC_ALL=C.UTF-8; {make} {name}; mkdir {point}; mount -t {driver} -o loop {name} {point}; \
         mkdir {point}/DCIM; seq 500000 >{point}/DCIM/1.jpg; echo sea >{point}/DCIM/Küste.jpg; umount {point}",
        point = point.display()
    );
    script(board, &fill)?;
    LoopDisk::new(file)
}

fn disks_are_only_read(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    lab::setup::foreign_disks()?;
    let board = lab.board(2);
    for (label, make, driver) in [
        ("CAMERA", "mkfs.exfat -L CAMERA", "exfat-fuse"),
        ("WINDOWS", "mkntfs -FQ -L WINDOWS", "ntfs-3g"),
    ] {
        let plugged = camera(lab, board, make, driver)?;
        let before = checksum(&plugged.file)?;
        board.plug(&plugged)?;
        disk(lab, board, "unused", label)?;
        go(browser, "")?;
        follow(browser, "/import")?;
        browser.sees(&format!("Copy all of {label}"))?;
        browser.sees("DCIM")?;
        audit(browser, "import")?;
        browser.click("[value=import]")?;
        page::is_done(browser)?;
        let photo = volume.join(label).join("DCIM/Küste.jpg");
        ensure!(
            fs::read_to_string(&photo)? == "sea\n" && photo.metadata()?.uid() == 1000,
            "{photo:?}"
        );
        script(
            board,
            &format!("seq 500000 | cmp - {}", photo.with_file_name("1.jpg").display()),
        )?;
        let again = bramble(lab.board(1), &["files", "import", &format!("photos:/{label}")]).ok()?;
        contains(&again, "2 files of the disk are in the volume; 0")?;
        board.unplug(&plugged)?;
        ensure!(checksum(&plugged.file)? == before, "the disk was written to");
    }
    Ok(())
}

fn large_uploads_take_little_memory(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (holidays, film) = (
        folder.path().join("Holidays"),
        folder.path().join("Holidays/film.mp4"),
    );
    fs::create_dir(&holidays)?;
    for number in 0..PHOTOS {
        fs::write(
            holidays.join(format!("IMG_{number:04}.jpg")),
            format!("{number:04}").repeat(PHOTO_SIZE / 4),
        )?;
    }
    File::create(&film)?.write_all_at(b"the end", FILM_SIZE)?;
    go(browser, "")?;
    let memory = || [1, 2].map(|number| lab.board(number).daemon_memory().unwrap_or_default());
    let (before, mut growth, began) = (memory(), [0; 2], Stopwatch::now());
    browser.until("document.querySelector('[webkitdirectory]') !== null")?;
    browser.choose("[webkitdirectory]", &holidays)?;
    let mut is_interrupted = false;
    let said = lab.wait_for("the uploads", TIMEOUT * 10, || {
        let now = memory();
        growth = [0, 1].map(|at| growth[at].max(now[at].saturating_sub(before[at])));
        let said = browser
            .value("document.querySelector('#uploads:not([hidden])')?.innerText ?? ''")?
            .to_string();
        if !is_interrupted && said.contains(", 9") && !said.contains(", 9 %") {
            is_interrupted = true;
            lab.board(2).kill().and_then(|()| lab.board(2).start())?;
        }
        Ok(said.contains("Uploaded").then_some(said))
    })?;
    println!(
        "{said} in {:.0} s; the daemons grew by {growth:?} KB",
        began.seconds()
    );
    contains(&said, "Uploaded 2001 of 2001 files.")?;
    ensure!(
        is_interrupted && growth.iter().all(|growth| *growth < MAX_GROWTH_KB),
        "{growth:?}"
    );
    lab::call(
        "diff",
        &[
            "-r",
            &holidays.to_string_lossy(),
            &volume.join("Holidays").to_string_lossy(),
        ],
    )?;
    go(browser, "")?;
    browser.sees("Holidays")?;
    audit(browser, "files")?;
    browser.click("#uploads button")
}

fn a_large_folder_opens(browser: &mut Browser, volume: &Path) -> Result<()> {
    let folder = volume.join("many");
    fs::create_dir(&folder)?;
    (0..100_000).try_for_each(|number| fs::write(folder.join(format!("{number:05}.jpg")), ""))?;
    let began = Stopwatch::now();
    go(browser, "many")?;
    browser.sees("Next page (99500 more)")?;
    println!("100,000 files: the first page after {:.1} s", began.seconds());
    browser.click("#next")?;
    browser.sees("00500.jpg")?;
    fill(browser, "#find", &[("search", "99999")])?;
    browser.enter()?;
    browser.sees("99999.jpg")
}
