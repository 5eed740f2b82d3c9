//! Photos in a volume, in a real browser. One board serves the page, and the other has the volume.

use crate::files::photos_on;
use anyhow::{Context as _, Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit};
use bramble_e2e::{bramble, script};
use lab::{Lab, Repository, Stopwatch};
use serde_json::json;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

/// More tiles than the window has room for.
const MAX_FETCHED: u64 = 80;
/// The bytes that a preview reads of a camera's photo.
const HEAD: u64 = 66_000;

#[test]
fn photos_are_viewed_downloaded_and_deleted() -> Result<()> {
    let lab = &Lab::up("page-photos", 2)?;
    let volume = &photos_on(lab.board(2))?;
    let browser = &mut page::open(lab, lab.board(1))?;
    browser.size(1200, 800)?;
    browser.value(include_str!("../programs/camera.js"))?;
    // First, so that the backup need not read the album.
    lab.part("deleting", || {
        deleting_compares_with_the_backup(lab, browser, volume)
    })?;
    lab.part("archives and modes", || {
        a_folder_is_downloaded_and_unpacked(lab, browser, volume)
    })?;
    lab.part("other formats", || other_formats_show_or_explain(browser, volume))?;
    lab.part("2,000 photos", || {
        only_visible_photos_are_fetched(browser, volume)?;
        a_redraw_keeps_previews_and_selection(browser, volume)?;
        the_viewer_reaches_every_page(browser)
    })?;
    page::has_no_complaints(browser)
}

fn go(browser: &mut Browser, path: &str) -> Result<()> {
    page::go(browser, &format!("/files/photos/%2F{path}"))
}

fn inside(lab: &Lab, volume: &Path, commands: &str) -> Result<String> {
    script(
        lab.board(2),
        &format!("set -e; cd {}; {commands}", volume.display()),
    )
}

fn shoot(browser: &mut Browser, kind: &str) -> Result<Vec<u8>> {
    let url = browser.value(&format!("camera.{kind}()"))?;
    let (_, data) = url
        .as_str()
        .and_then(|url| url.split_once(','))
        .context("the camera returned no data URL")?;
    Ok(BASE64_STANDARD.decode(data)?)
}

fn key(browser: &mut Browser, key: &str, code: u32) -> Result<()> {
    let event = json!({ "type": "rawKeyDown", "key": key, "windowsVirtualKeyCode": code });
    browser.call("Input.dispatchKeyEvent", &event).map(drop)
}

fn views(browser: &mut Browser, name: &str) -> Result<()> {
    browser.until(&format!(
        "document.querySelector('#viewer[open] img')?.alt === {}",
        json!(name)
    ))
}

fn deleting_compares_with_the_backup(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    inside(
        lab,
        volume,
        "mkdir -p old/day; cd old; echo a >edited; echo a >kept; cd day; seq 1200 | xargs touch",
    )?;
    Repository::init(lab, lab.board(1))?;
    bramble(lab.board(1), &["backup", "photos"]).ok()?;
    inside(lab, volume, "echo b >old/edited; touch -d 2020-02-02 old/new")?;
    for (name, verdict) in [
        ("kept", "A backup has this file as it is now"),
        ("edited", "only an older version"),
        ("new", "This has no backup"),
        ("day", "A backup has all 1200 files"),
    ] {
        go(browser, &format!("old%2F{name}"))?;
        browser.click("#remove [value=remove]")?;
        browser.sees(verdict)?;
        browser.click("[data-act=keep-files]")?;
    }
    go(browser, "old")?;
    browser.click("[data-act=select-all]")?;
    browser.click("[data-name=kept] input")?;
    browser.click("#selection [value=remove]")?;
    browser.sees("lacks 2 of these 1202 files as they are now: edited, new.")?;
    audit(browser, "photos-delete")?;
    fs::write(volume.join("old/day/late"), "")?;
    browser.click("[value=remove-agreed]")?;
    browser.sees("Nothing was deleted")?;
    browser.click("[value=remove-agreed]")?;
    browser.sees("Deleted 3 items")?;
    let left = inside(lab, volume, "ls old")?;
    ensure!(left.trim() == "kept", "{left}");
    Ok(())
}

fn a_folder_is_downloaded_and_unpacked(lab: &Lab, browser: &mut Browser, volume: &Path) -> Result<()> {
    inside(
        lab,
        volume,
        "mkdir -p trip/day/empty; seq 300000 >trip/day/1; echo sea >'trip/Küste #1 & 5%'; tar czf tarred.tar.gz -C trip .",
    )?;
    go(browser, "trip")?;
    let saved = browser.download("#download-folder button")?;
    ensure!(saved.ends_with("trip.zip"), "{saved:?}");
    fs::copy(saved, volume.join("zipped.zip"))?;
    inside(
        lab,
        volume,
        "python3 -X utf8 -m zipfile -e zipped.zip opened; diff -r trip opened",
    )?;
    for (archive, folder) in [("zipped.zip", "zipped"), ("tarred.tar.gz", "tarred")] {
        go(browser, archive)?;
        browser.click("#unpack button")?;
        browser.sees("Küste #1 & 5%")?;
        inside(lab, volume, &format!("diff -r trip {folder}"))?;
    }
    fs::write(volume.join("tarred/day/1"), "edited")?;
    go(browser, "tarred.tar.gz")?;
    browser.click("#unpack button")?;
    browser.sees("Left out")?;
    ensure!(
        fs::read(volume.join("tarred/day/1"))? == b"edited",
        "unpacking has replaced a file"
    );
    go(browser, "tarred")?;
    browser.click("#permissions summary")?;
    browser.fill("[name=mode]", "999")?;
    browser.click("[value=set-permissions]")?;
    page::mistake(browser, "mode", "octal")?;
    page::fill(browser, "#permissions", &[("mode", "750"), ("owner", "12:34")])?;
    browser.click("[value=set-permissions]")?;
    browser.sees("The permissions are saved")?;
    let facts = volume.join("tarred").metadata()?;
    ensure!(
        (facts.mode() & 0o7777, facts.uid(), facts.gid()) == (0o750, 12, 34),
        "{facts:?}"
    );
    Ok(())
}

fn other_formats_show_or_explain(browser: &mut Browser, volume: &Path) -> Result<()> {
    const ODD: &str = "1 \"<b>&+#%.jpg";
    const SVG: &str =
        "<svg xmlns='http://www.w3.org/2000/svg' width='9' height='9' onload='localStorage.ran=1'/>";
    let (folder, video) = (volume.join("mixed"), shoot(browser, "video")?);
    fs::create_dir(&folder)?;
    fs::write(folder.join(ODD), shoot(browser, "plain")?)?;
    fs::write(folder.join("2.png"), SVG)?;
    fs::write(folder.join("3.webm"), &video)?;
    go(browser, "mixed")?;
    browser.click("#entries canvas")?;
    views(browser, ODD)?;
    key(browser, "ArrowRight", 39)?;
    browser.sees("This browser can't show this file")?;
    key(browser, "ArrowRight", 39)?;
    browser.until("document.querySelector('#viewer video')?.videoWidth === 320 && !localStorage.ran")?;
    let range = browser.value(
        "fetch(document.querySelector('video').src, { headers: { Range: 'bytes=1000-1009' }, cache: 'no-store' }) \
         .then((answer) => answer.arrayBuffer()).then((bytes) => [...new Uint8Array(bytes)])",
    )?;
    ensure!(range == json!(video.get(1000..1010)), "{range}");
    let saved = browser.download("#viewer [data-act=save]")?;
    ensure!(fs::read(saved)? == video, "the download differs from the video");
    browser.click("#viewer [data-act=close]")
}

fn only_visible_photos_are_fetched(browser: &mut Browser, volume: &Path) -> Result<()> {
    const FETCHED: &str = "performance.getEntriesByType('resource').filter(({ name }) => name.includes('/content/')) \
        .reduce(([count, bytes], one) => [count + 1, bytes + one.encodedBodySize], [0, 0])";
    let (original, photo) = (volume.join("original.jpg"), shoot(browser, "turned")?);
    fs::write(&original, &photo)?;
    fs::create_dir(volume.join("album"))?;
    for number in 0..2000 {
        fs::hard_link(&original, volume.join(format!("album/IMG_{number:04}.jpg")))?;
    }
    browser.value("performance.clearResourceTimings()")?;
    let began = Stopwatch::now();
    go(browser, "album")?;
    browser.until("document.querySelectorAll('#entries canvas').length >= 12")?;
    let seconds = began.seconds();
    let [_, bytes]: [u64; 2] = serde_json::from_value(browser.value(FETCHED)?)?;
    println!(
        "2,000 photos of {} bytes: 12 previews after {seconds:.2} s and {bytes} bytes",
        photo.len()
    );
    audit(browser, "photos")?;
    let [count, bytes]: [u64; 2] = serde_json::from_value(browser.value(FETCHED)?)?;
    ensure!(
        (12..=MAX_FETCHED).contains(&count) && bytes <= count * HEAD,
        "{count} requests fetched {bytes} bytes"
    );
    // Blue is at the lower right only if the preview was turned.
    browser.until(
        "document.querySelector('#entries canvas').getContext('2d').getImageData(90, 90, 1, 1).data[2] > 150",
    )
}

fn a_redraw_keeps_previews_and_selection(browser: &mut Browser, volume: &Path) -> Result<()> {
    browser.click("[data-name='IMG_0001.jpg'] input")?;
    browser.value(
        "document.querySelector('[data-name=\"IMG_0003.jpg\"] input').dispatchEvent(new MouseEvent('click', { bubbles: true, shiftKey: true }))",
    )?;
    browser.value("void (window.kept = document.querySelector('#entries canvas'))")?;
    fs::rename(volume.join("album/IMG_0009.jpg"), volume.join("album/First.jpg"))?;
    browser.sees("First.jpg")?;
    browser.until("kept.isConnected && document.querySelectorAll('#entries :checked').length === 3")?;
    let saved = browser.download("#selection [value=download-selected]")?;
    let photos = saved.metadata()?.len() / volume.join("original.jpg").metadata()?.len();
    ensure!(photos == 3, "{saved:?} has the size of {photos} photos");
    browser.click("[data-act=select-none]")
}

fn the_viewer_reaches_every_page(browser: &mut Browser) -> Result<()> {
    for last in [499, 999, 1499] {
        browser.click("#entries li:last-child a")?;
        views(browser, &format!("IMG_{last:04}.jpg"))?;
        browser.click("[aria-label=Next]")?;
        views(browser, &format!("IMG_{:04}.jpg", last + 1))?;
        key(browser, "Escape", 27)?;
    }
    browser.click("#entries li:last-child a")?;
    views(browser, "IMG_1999.jpg")?;
    for (kind, points) in [
        ("touchStart", json!([{ "x": 300, "y": 300 }])),
        ("touchMove", json!([{ "x": 400, "y": 300 }])),
        ("touchEnd", json!([])),
    ] {
        browser.call(
            "Input.dispatchTouchEvent",
            &json!({ "type": kind, "touchPoints": points }),
        )?;
    }
    views(browser, "IMG_1998.jpg")?;
    audit(browser, "photos-viewer")
}
