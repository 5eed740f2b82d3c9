//! The web page on a slow board, with a connection that breaks off, and on an old phone: in a real browser, which holds answers back and
//! lacks what such phones lack.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{password, sign_in};
use bramble_e2e::{TIMEOUT, docker, page};
use lab::{Board, Lab};
use serde_json::json;

/// Answers to requests whose path begins like `slow` wait for `release` or `fail`. Once the page has dealt with one, `answered` counts it.
/// `log` is the signal that ends the last request for a log.
/// Phones that get no newer system than iOS 15 have no `AbortSignal.timeout`, and
/// their `FormData` knows nothing of buttons.
const SLOW: &str = "(() => { \
    const [real, later] = [window.fetch, window.setTimeout]; \
    Object.assign(window, { slow: '', waiting: [], shown: [], released: 0, answered: 0 }); \
    document.querySelector('#page').addEventListener('shown', ({ target }) => shown.push(target.dataset.at)); \
    delete AbortSignal.timeout; \
    window.FormData = class extends FormData { constructor(form) { super(form); } }; \
    window.fetch = async (path, options) => { \
        if (path.startsWith('/logs/')) window.log = options.signal; \
        if (!slow || !path.startsWith(slow)) return real(path, options); \
        await new Promise((go, fail) => waiting.push({ go, fail })); \
        const answer = await real(path, { ...options, signal: undefined }); \
        const text = answer.text.bind(answer); \
        answer.text = async () => { const all = await text(); later(() => (answered += 1), 0); return all; }; \
        return answer; \
    }; \
    window.release = () => { \
        [slow, answered, released] = ['', 0, waiting.length]; \
        for (const { go } of waiting.splice(0)) go(); \
    }; \
    window.fail = () => { for (const { fail } of waiting.splice(0)) fail(new TypeError('Failed to fetch')); }; \
})()";

/// Holds back the answers to requests whose path begins so.
fn hold(browser: &mut Browser, path: &str) -> Result<()> {
    browser.value(&format!("slow = {}", json!(path))).map(drop)
}

/// Lets what was held back come, and waits until the page has dealt with it.
fn release(browser: &mut Browser) -> Result<()> {
    browser.until("waiting.length > 0")?;
    browser.value("release()")?;
    browser.until("answered === released")
}

pub fn a_slow_board_does_what_was_chosen_last(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "run -d --name box nginx:1.10")?;
    docker(board, "service create -d --name web nginx:1.10")?;
    let mut browser = page::open(lab, board)?;
    browser.value(SLOW)?;
    the_last_place_wins(&mut browser)?;
    a_log_ends_with_its_place(&mut browser)?;
    a_result_is_told_elsewhere(&mut browser)?;
    typed_text_is_never_lost(&mut browser, board)?;
    a_phone_that_slept_is_not_alarmed(&mut browser)?;
    somebody_signs_in(&mut browser, board)?;
    the_place_comes_back_with_its_page(&mut browser, lab)?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

fn the_last_place_wins(browser: &mut Browser) -> Result<()> {
    hold(browser, "/view?at=%2Fboards")?;
    browser.click(".places [href='#/boards']")?;
    browser.until("waiting.length > 0")?;
    browser.click(".places [href='#/storage']")?;
    release(browser)?;
    browser.until("document.querySelector('#page h1').innerText === 'Storage'")?;
    let was_shown = browser.value("shown.includes('/boards')")?;
    ensure!(was_shown == false, "a late answer was shown");
    Ok(())
}

/// Browsers have six connections to a board at a time.
fn a_log_ends_with_its_place(browser: &mut Browser) -> Result<()> {
    page::go(browser, "/apps/box/log")?;
    browser.until("window.log?.aborted === false")?;
    page::go(browser, "/apps/box")?;
    browser.until("window.log.aborted")
}

fn a_result_is_told_elsewhere(browser: &mut Browser) -> Result<()> {
    hold(browser, "/act/")?;
    browser.click("[value=stop]")?;
    page::go(browser, "/apps/web")?;
    release(browser)?;
    browser.sees("box: The container is stopped.")
}

/// Neither by leaving the place, nor by a change of the app, nor by its removal.
fn typed_text_is_never_lost(browser: &mut Browser, board: &Board) -> Result<()> {
    const IS_KEPT: &str = "document.querySelector('#app-settings textarea')?.value === 'A=1'";
    page::go(browser, "/apps/web/settings")?;
    browser.fill("#app-settings textarea", "A=1")?;
    page::go(browser, "/apps")?;
    docker(board, "service scale -d web=2")?;
    page::go(browser, "/apps/web/settings")?;
    browser.until(&format!(
        "document.querySelector('[type=number]').value === '2' && {IS_KEPT}"
    ))?;
    docker(board, "service rm web")?;
    page::go(browser, "/apps")?;
    browser.until("document.querySelector('#app-web') === null")?;
    page::go(browser, "/apps/web/settings")?;
    browser.until(IS_KEPT)?;
    page::go(browser, "/apps/web")?;
    browser.sees("does not exist any more")
}

/// Its connection breaks off while nobody looks.
fn a_phone_that_slept_is_not_alarmed(browser: &mut Browser) -> Result<()> {
    browser.value(
        "(() => { const lost = document.querySelector('#lost'); window.alarmed = false; window.asleep = false; \
         new MutationObserver(() => (alarmed ||= !lost.hidden)).observe(lost, { attributes: true }); \
         Object.defineProperty(document, 'hidden', { configurable: true, get: () => asleep }); \
         window.sleeps = (now) => { asleep = now; document.dispatchEvent(new Event('visibilitychange')); }; })()",
    )?;
    hold(browser, "/view")?;
    browser.until("waiting.length > 0")?;
    browser.value("sleeps(true), fail()")?;
    browser.value("sleeps(false)")?;
    release(browser)?;
    ensure!(browser.value("alarmed")? == false, "the page was alarmed");
    Ok(())
}

fn somebody_signs_in(browser: &mut Browser, board: &Board) -> Result<()> {
    browser.click("[data-act=sign-out]")?;
    hold(browser, "/view")?;
    sign_in(browser, &password(board, &[])?)?;
    browser.until(
        "document.querySelector('#entrance').hidden && getComputedStyle(document.body, '::before').content.includes('One moment')",
    )?;
    release(browser)?;
    browser.sees("Sign out")
}

/// The board has another page after an update, which the browser loads by itself, but not while somebody types.
fn the_place_comes_back_with_its_page(browser: &mut Browser, lab: &Lab) -> Result<()> {
    page::go(browser, "/apps/box/settings")?;
    browser.click("[id^=another] summary")?;
    browser.fill("[id^=another] input", "nginx:1.11")?;
    browser.value("document.documentElement.dataset.edition = 'the last one'")?;
    // The second one is asked for by the same page.
    for _ in 0..2 {
        hold(browser, "/view")?;
        browser.value("dispatchEvent(new Event('online'))")?;
        release(browser)?;
    }
    browser.value("document.querySelector('[data-edited]').removeAttribute('data-edited'), dispatchEvent(new Event('online'))")?;
    lab.wait_for("the same place on a new page", TIMEOUT, || {
        // There may be no page at this moment.
        let value = browser
            .value("window.slow === undefined && document.querySelector('#page h1')?.innerText === 'box'");
        Ok(value.ok().filter(|value| *value == true).map(drop))
    })
}
