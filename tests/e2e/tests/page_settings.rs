//! An app's settings on the page: one Save, mistakes at their fields, two users, and drafts.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{contains, docker, page};
use lab::Lab;
use serde_json::{Value, json};

const PLACE: &str = "/apps/shop/settings";
const SAVE: &str = "[value=save-settings]";
const SHOP: &str = "services:\n  web:\n    image: nginx:1.10\n  db:\n    image: nginx:1.10\n";

#[test]
fn an_apps_settings_have_one_save() -> Result<()> {
    let lab = &Lab::up("page-settings", 1)?;
    let browser = &mut page::open(lab, lab.board(1))?;
    page::go(browser, "/add/file")?;
    page::fill(browser, "#editor", &[("name", "shop"), ("file", SHOP)])?;
    browser.click("[value=check]")?;
    browser.click("[data-plan] button")?;
    browser.sees("Version 1 of shop is applied")?;
    lab.part("the owner's words", || {
        internal_names_are_only_in_the_details(browser)
    })?;
    lab.part("one save", || all_edits_are_saved_or_none(lab, browser))?;
    lab.part("two users", || another_users_change_is_kept(lab, browser))?;
    lab.part("drafts", || {
        a_draft_outlasts_its_connection_and_session(lab, browser)
    })?;
    lab.part("S3", || a_wrong_secret_is_shown_at_its_field(lab, browser))?;
    page::has_no_complaints(browser)
}

fn spec(lab: &Lab, service: &str) -> Result<Value> {
    let found: Value = lab
        .board(1)
        .api("GET", &format!("/services/{service}"), None)?
        .json()?;
    Ok(found["Spec"].clone())
}

fn fill(browser: &mut Browser, fields: &[(&str, &str)]) -> Result<()> {
    page::fill(browser, "#app-settings", fields)
}

/// Waits until the board has rendered a field with this text.
fn has_saved(browser: &mut Browser, field: &str, text: &str) -> Result<()> {
    browser.until(&format!(
        "document.querySelector(\"[name='{field}']\")?.defaultValue === {}",
        json!(text)
    ))
}

fn internal_names_are_only_in_the_details(browser: &mut Browser) -> Result<()> {
    for place in [PLACE, "/apps/shop"] {
        page::go(browser, place)?;
        browser.sees("shop's db")?;
        browser.until("!/shop_|sha256|task/.test(document.querySelector('main').innerText)")?;
    }
    browser.click("[id^=details-] summary")?;
    browser.sees("shop_db")?;
    page::audit(browser, "app-details")
}

fn all_edits_are_saved_or_none(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let before = [spec(lab, "shop_db")?, spec(lab, "shop_web")?];
    page::go(browser, PLACE)?;
    fill(
        browser,
        &[
            ("shop_db:environment", "COLOUR"),
            ("shop_web:image", "nginx:none"),
            ("shop_web:route", "shop.home.local"),
        ],
    )?;
    browser.sees("3 unsaved changes")?;
    browser.click(SAVE)?;
    page::mistake(browser, "shop_db:environment", "invalid environment variable")?;
    browser.sees("manifest for nginx:none not found")?;
    page::audit(browser, "settings-mistakes")?;

    fill(
        browser,
        &[
            ("shop_db:environment", "COLOUR=red"),
            ("shop_web:image", "nginx:1.11"),
        ],
    )?;
    browser.click(SAVE)?;
    page::mistake(browser, "shop_web:route", "such as shop-home.local")?;
    fill(browser, &[("shop_web:route", "shop.local")])?;
    browser.click("[name='shop_web:reach']")?;
    browser.click(SAVE)?;
    browser.sees("Continue anyway")?;
    ensure!(
        before == [spec(lab, "shop_db")?, spec(lab, "shop_web")?],
        "saved before the answer"
    );

    browser.click(".question .danger")?;
    browser.sees("The settings are saved.")?;
    has_saved(browser, "shop_db:environment", "COLOUR=red")?;
    let web = spec(lab, "shop_web")?.to_string();
    ["nginx:1.11", "shop.local", "internet"]
        .into_iter()
        .try_for_each(|part| contains(&web, part))
}

fn another_users_change_is_kept(lab: &Lab, browser: &mut Browser) -> Result<()> {
    page::go(browser, PLACE)?;
    fill(
        browser,
        &[("shop_db:replicas", "3"), ("shop_db:environment", "COLOUR=blue")],
    )?;
    docker(
        lab.board(1),
        "service update -d --replicas 2 --env-add SIZE=9 --label-add bramble.update=notify shop_db",
    )?;
    has_saved(browser, "shop_db:replicas", "2")?;
    browser.click(SAVE)?;
    browser.sees("changed to \"2\"")?;
    browser.picture("settings-conflict")?;
    ensure!(spec(lab, "shop_db")?["Mode"]["Replicated"]["Replicas"] == 2);
    browser.click(".question .danger")?;
    browser.sees("The settings are saved.")?;
    has_saved(browser, "shop_db:replicas", "3")?;
    has_saved(browser, "shop_db:environment", "SIZE=9\nCOLOUR=blue")?;
    ensure!(spec(lab, "shop_db")?["Labels"]["bramble.update"] == "notify");
    Ok(())
}

fn a_draft_outlasts_its_connection_and_session(lab: &Lab, browser: &mut Browser) -> Result<()> {
    page::go(browser, PLACE)?;
    fill(browser, &[("shop_web:environment", "DRAFT=1")])?;
    page::go(browser, "/apps/shop/usage")?;
    page::go(browser, PLACE)?;

    browser.value(
        "window.connected = fetch, window.fetch = () => Promise.reject(new TypeError('offline')), 0",
    )?;
    browser.click(SAVE)?;
    browser.sees("This board does not answer.")?;
    browser.value("window.fetch = connected, localStorage.setItem('session', 'expired'), dispatchEvent(new Event('online'))")?;
    browser.sees("Your session has ended.")?;
    page::enter(lab, browser, &page::password(lab.board(1), &[])?)?;

    browser.sees("1 unsaved change")?;
    browser.click(SAVE)?;
    has_saved(browser, "shop_web:environment", "DRAFT=1")
}

fn a_wrong_secret_is_shown_at_its_field(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let _server = crate::backup_servers::serve_strict_s3(lab)?;
    page::go(browser, "/backups")?;
    browser.click("#s3 summary")?;
    page::fill(
        browser,
        "#s3",
        &[
            ("place", "http://127.0.0.1:9797/backups/home"),
            ("id", "owner"),
            ("secret", "wrong"),
        ],
    )?;
    browser.click("#s3 [value=set-up]")?;
    page::mistake(browser, "secret", "does not match the access key")?;
    browser.until("document.querySelector('#s3 [name=id]').value === 'owner'")
}
