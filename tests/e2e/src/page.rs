//! The web page of a lab's cluster, as whoever knows its password has it.

use crate::TIMEOUT;
use crate::browser::{Browser, LAPTOP, PHONE, Screen, are_pictures_wanted};
use anyhow::{Context as _, Result, ensure};
use lab::{Board, CommandOutput, Lab};
use serde_json::json;
use std::fs;
use std::path::PathBuf;

/// Each screen in each color scheme. The last two have both screens and both schemes between them.
const LOOKS: [(Screen, &str); 4] = [
    (LAPTOP, "dark"),
    (PHONE, "light"),
    (PHONE, "dark"),
    (LAPTOP, "light"),
];

/// The command that shows or changes the password, on a board.
///
/// # Errors
/// If it fails.
pub fn password(board: &Board, arguments: &[&str]) -> Result<String> {
    let program = lab::cargo::daemon_binary();
    let program = program.to_str().context("the path is not UTF-8")?;
    board.sh(&[&[program, "password"], arguments].concat()).ok()
}

/// Chooses a role's password by the command.
pub fn choose_password(board: &Board, role: &str, password: &str) -> CommandOutput {
    let program = lab::cargo::daemon_binary();
    let script = "echo \"$1\" | \"$0\" password --role \"$2\" --stdin";
    board.sh(&["sh", "-c", script, &program.to_string_lossy(), password, role])
}

/// Signs in with a password, and waits for the answer.
///
/// # Errors
/// If there is no form for that, or no answer.
pub fn sign_in(browser: &mut Browser, password: &str) -> Result<()> {
    browser.fill("#entrance [type=password]", password)?;
    browser.enter()?;
    browser.until("!document.querySelector('#entrance button').disabled")
}

/// A browser that shows a board's page, signed in as administrator.
///
/// # Errors
/// If the page is not shown.
pub fn open(lab: &Lab, board: &Board) -> Result<Browser> {
    open_with(lab, board, &password(board, &[])?)
}

/// A browser that shows a board's page, signed in with this password.
///
/// # Errors
/// If the page is not shown.
pub fn open_with(lab: &Lab, board: &Board, password: &str) -> Result<Browser> {
    let mut browser = Browser::open(lab)?;
    browser.go(&format!("http://{}:2378/", board.address()))?;
    enter(lab, &mut browser, password)?;
    Ok(browser)
}

/// Signs in, and waits for the page.
///
/// # Errors
/// If the page does not take the password in time.
pub fn enter(lab: &Lab, browser: &mut Browser, password: &str) -> Result<()> {
    // A worker that has just started does not know yet who may come in, and a new password takes a moment.
    lab.wait_for("signing in", TIMEOUT, || {
        sign_in(browser, password)?;
        Ok((browser.value("localStorage.getItem('session') !== null")? == true).then_some(()))
    })?;
    browser.sees("Sign out")
}

/// Waits until the page shows the place that the address names.
fn arrive(browser: &mut Browser) -> Result<()> {
    browser.until("document.querySelector('#page').dataset.at === location.hash.slice(1)")
}

/// Goes to a place, such as `/apps/blog`, as by a bookmark.
///
/// # Errors
/// If the page does not show it.
pub fn go(browser: &mut Browser, place: &str) -> Result<()> {
    browser.value(&format!("location.hash = {}", json!(place)))?;
    arrive(browser)
}

/// Clicks the first link whose address begins with `place`, and waits for its place.
///
/// # Errors
/// If there is no such link.
pub fn follow(browser: &mut Browser, place: &str) -> Result<()> {
    browser.click(&format!(":is(main, .places) a[href^='#{place}']"))?;
    browser.until(&format!(
        "location.hash.startsWith({})",
        json!(format!("#{place}"))
    ))?;
    arrive(browser)
}

/// Types into the fields of a form.
///
/// # Errors
/// If a field is missing.
pub fn fill(browser: &mut Browser, form: &str, fields: &[(&str, &str)]) -> Result<()> {
    let mut fields = fields.iter();
    fields.try_for_each(|(name, text)| browser.fill(&format!("{form} [name='{name}']"), text))
}

/// Waits for a message at a field.
///
/// # Errors
/// If it does not appear there.
pub fn mistake(browser: &mut Browser, field: &str, text: &str) -> Result<()> {
    browser.until(&format!(
        "document.querySelector(\"main [name='{field}'][aria-invalid]\")?.form.querySelector('[data-said]')?.innerText.includes({})",
        json!(text)
    ))
}

/// Does a task from the first place on, and fails if it takes more clicks than `most`. Clicks into fields don't count.
///
/// # Errors
/// Those of the task.
pub fn counting(
    browser: &mut Browser,
    name: &str,
    most: usize,
    task: impl FnOnce(&mut Browser) -> Result<()>,
) -> Result<()> {
    go(browser, "/apps")?;
    browser.clicks = 0;
    task(browser)?;
    println!("{name}: {} clicks", browser.clicks);
    ensure!(browser.clicks <= most, "{name} takes {} clicks", browser.clicks);
    Ok(())
}

/// Waits until the operation that a button has started is done.
///
/// # Errors
/// If the operation fails, or is not done in time.
pub fn is_done(browser: &mut Browser) -> Result<()> {
    const STATE: &str = "document.querySelector('#head .state')?.innerText";
    // A failure must not look like a timeout, which gets a retry.
    browser.until(&format!(
        "document.querySelector('#page')?.dataset.at?.includes('/operation/') && ['Done', 'Failed'].includes({STATE})"
    ))?;
    let has_failed = browser.value(STATE)? == "Failed";
    ensure!(!has_failed, "the operation has failed: {}", browser.text()?);
    Ok(())
}

/// Clicks a button, and waits for a download that has a text. Returns the whole download.
///
/// # Errors
/// If there is no such download.
pub fn download(browser: &mut Browser, button: &str, text: &str) -> Result<String> {
    let saved = fs::read_to_string(browser.download(button)?)?;
    crate::contains(&saved, text).map(|()| saved)
}

/// The folder `node_modules` with the tools in the page's `package.json`.
///
/// # Errors
/// If npm cannot install them.
pub fn tools() -> Result<PathBuf> {
    let source = lab::repository().join("daemon/clients/web");
    let stamp = fs::read_to_string(source.join("package-lock.json"))?;
    let mut install = lab::packages::with_node("npm".as_ref())?;
    let folder = lab::packages::once("page-tools", &stamp, |folder| {
        for name in ["package.json", "package-lock.json"] {
            fs::copy(source.join(name), folder.join(name))?;
        }
        install.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
        lab::run(install.current_dir(folder))
            .ok()
            .context("cannot install the page's tools; they need Node.js 26")
            .map(drop)
    })?;
    Ok(folder.join("node_modules"))
}

/// Checks the current view on a phone and on a laptop, light and dark: axe finds nothing, and nothing is wider than the window. With
/// `LAB_PICTURES=1`, keeps the pictures `NAME-WIDTH-SCHEME.png`. Ends on the laptop, light.
///
/// # Errors
/// If the checks cannot run. Findings become complaints of the browser.
pub fn inspect(browser: &mut Browser, name: &str) -> Result<()> {
    check_looks(browser, name, &LOOKS)
}

/// [`inspect`] in half the time: checks only the dark phone and the light laptop, but keeps all four pictures.
///
/// # Errors
/// As [`inspect`].
pub fn audit(browser: &mut Browser, name: &str) -> Result<()> {
    check_looks(browser, name, &LOOKS[2..])
}

fn check_looks(browser: &mut Browser, name: &str, looks: &[(Screen, &str)]) -> Result<()> {
    const FINDINGS: &str = "axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations \
        .flatMap(({ id, nodes }) => nodes.map(({ html, any }) => `${id}: ${html.slice(0, 200)} ${any[0]?.message ?? ''}`)) \
        .concat(document.documentElement.scrollWidth > WIDTH ? ['it is too wide'] : []))";
    // A message covers the view.
    browser.value("document.querySelector('#said')?.setAttribute('hidden', '')")?;
    if are_pictures_wanted() {
        for (screen, scheme) in LOOKS {
            browser.show_on(screen, scheme)?;
            browser.picture(&format!("{name}-{}-{scheme}", screen.0))?;
        }
    }
    if browser.value("window.axe === undefined")? == true {
        browser.value(&(fs::read_to_string(tools()?.join("axe-core/axe.min.js"))? + "\n;0"))?;
    }
    for &(screen @ (width, _), scheme) in looks {
        browser.show_on(screen, scheme)?;
        let found = browser.value(&FINDINGS.replace("WIDTH", &width.to_string()))?;
        if found != json!([]) {
            browser.complain(format!("{name} at {width} px, {scheme}: {found}"));
        }
    }
    Ok(())
}

/// With `LAB_PICTURES=1`, keeps pictures of a place, for a test that needs no browser otherwise.
///
/// # Errors
/// If the page does not show the place.
pub fn picture_of(lab: &Lab, board: &Board, place: &str, name: &str) -> Result<()> {
    if !are_pictures_wanted() {
        return Ok(());
    }
    let browser = &mut open(lab, board)?;
    go(browser, place)?;
    audit(browser, name)
}

/// With `LAB_PICTURES=1`, keeps the current view on a light laptop and a dark phone, side by side, as `page.png`.
///
/// # Errors
/// If a picture can't be taken.
pub fn picture_for_readme(lab: &Lab, browser: &mut Browser) -> Result<()> {
    const GAP: u32 = 16;
    if !are_pictures_wanted() {
        return Ok(());
    }
    let mut images = String::new();
    for (width, scheme) in [(LAPTOP.0, "light"), (PHONE.0, "dark")] {
        browser.show_on((width, PHONE.1), scheme)?;
        images += &format!("<img src='data:image/png;base64,{}'>", browser.screenshot()?);
    }
    // The page's policy would refuse these images and styles.
    let mut blank = Browser::open(lab)?;
    blank.show_on((LAPTOP.0 + GAP + PHONE.0, PHONE.1), "light")?;
    blank.value(&format!(
        "Object.assign(document.body, {{ style: 'margin: 0; display: flex; gap: {GAP}px', innerHTML: {} }}), \
         Promise.all([...document.images].map((image) => image.decode()))",
        json!(images)
    ))?;
    blank.picture("page")?;
    browser.show_on(LAPTOP, "light")
}

/// [`picture_of`] the newest operation.
///
/// # Errors
/// If there is no operation, or the page does not show it.
pub fn picture_of_operation(lab: &Lab, board: &Board, name: &str) -> Result<()> {
    let ids = crate::bramble(board, &["operation", "ls", "-q"]).ok()?;
    let id = ids.lines().last().context("no operation is listed")?;
    picture_of(lab, board, &format!("/activity/operation/{id}"), name)
}

/// Fails if a script has thrown, the page's policy was violated, or an audit has found something.
///
/// # Errors
/// With all complaints.
pub fn has_no_complaints(browser: &Browser) -> Result<()> {
    ensure!(browser.complaints().is_empty(), "{:#?}", browser.complaints());
    Ok(())
}
