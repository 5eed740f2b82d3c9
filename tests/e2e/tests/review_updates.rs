//! PostgreSQL gets a tag whose release migrates the rows and then fails. By every way, the old image returns, and one command brings the rows back.

use crate::app_updates::BAD_RELEASE;
use crate::compose_apps::Project;
use crate::data_disks::command;
use crate::turns::spawn;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, leader, page, settled, until, words};
use lab::{Board, Lab, Postgres, Repository};
use serde_json::Value;

/// Its backup waits while the file `/tmp/hold` exists.
const SHOP: &str = r#"
name: shop
services:
  db:
    image: IMAGE
    environment: {PGHOST: 127.0.0.1}
    volumes: ["rows:/data"]
    healthcheck: {test: pg_isready, interval: 1s, retries: 30}
    labels:
      bramble.backup.pre: 'touch /tmp/saving; while test -e /tmp/hold; do sleep 1; done'
    deploy:
      placement: {constraints: [node.hostname == BOARD]}
      rollback_config: {monitor: 1s}
volumes: {rows: {}}
"#;
const WIKI: &str =
    "services: {web: {image: whoami, ports: ['8200:80'], labels: {bramble.route: wiki.example.org}}}";
const BAD_IMAGE: &str = "postgresql:next";

#[test]
fn a_release_that_migrates_and_fails_loses_no_row() -> Result<()> {
    let lab = &Lab::up("review-updates", 3)?;
    Postgres::install(lab)?
        .with_tag("next")
        .release(lab, BAD_RELEASE)?;
    let board = lab.board(leader(lab, lab.board(1))? % 3 + 1);
    let repository = Repository::init(lab, board)?;
    let shop = &Project::new(lab, board)?;
    write_file(shop, Postgres::IMAGE)?;
    shop.app("deploy").ok()?;
    ask(
        shop,
        "CREATE TABLE records AS SELECT generate_series(1, 100), 'original' AS note",
    )?;

    lab.part("a tag in the file", || deployments_are_undone(shop))?;
    lab.part("the page", || page_shows_the_review(shop))?;
    lab.part("the leader dies", || {
        hold_outlasts_daemon(shop, lab.board(leader(lab, board)?))
    })?;
    lab.part("the database's daemon dies", || hold_outlasts_daemon(shop, board))?;
    lab.part("a backup is running", || update_meets_a_backup(shop))?;
    repository.check()
}

fn write_file(shop: &Project<'_>, image: &str) -> Result<()> {
    shop.write(
        "compose.yaml",
        &SHOP.replace("IMAGE", image).replace("BOARD", &shop.board.name()),
    )
}

/// Repeats a script in the database's container until it succeeds.
fn in_db(shop: &Project<'_>, script: &str) -> Result<String> {
    shop.lab
        .wait_for(script, TIMEOUT, || shop.inside("shop_db", script).map(Some))
}

fn ask(shop: &Project<'_>, statement: &str) -> Result<String> {
    in_db(shop, &format!("psql -Atc \"{statement}\""))
}

fn rows(shop: &Project<'_>) -> Result<String> {
    ask(
        shop,
        "SELECT count(*), note FROM records GROUP BY note ORDER BY note",
    )
}

/// Waits until the newest update has gone back, and restores the rows.
fn recovers(shop: &Project<'_>, expected: &str) -> Result<()> {
    let status: Value = shop.lab.wait_for("the update's failure", TIMEOUT, || {
        let all = shop.board.api("GET", "/bramble/operations", None)?.ok()?.json()?;
        let newest = all
            .as_array()
            .into_iter()
            .flatten()
            .rfind(|one| one["Spec"].get("UpdateApp").is_some());
        let status = &newest.context("no update is listed")?["Status"];
        ensure!(status["State"] == "failed", "{status}");
        Ok(Some(status.clone()))
    })?;
    contains(&status.to_string(), "rolled back for shop_db")?;
    let tasks = settled(shop.lab, shop.board, "shop_db", 1)?;
    contains(
        &tasks[0]["Spec"]["ContainerSpec"]["Image"].to_string(),
        Postgres::IMAGE,
    )?;
    // Nothing is restored unasked.
    contains(&rows(shop)?, "migrated")?;
    contains(
        &shop.app("show shop").ok()?,
        "bramble restore --before-update shop",
    )?;
    shop.app("restore shop --yes").ok()?;
    assert_eq!(rows(shop)?, expected);
    settled(shop.lab, shop.board, "shop_db", 1).map(drop)
}

/// The second attempt finds migrated rows, so the offer has to keep the first attempt's backup.
fn deployments_are_undone(shop: &Project<'_>) -> Result<()> {
    write_file(shop, BAD_IMAGE)?;
    for number in [2, 3] {
        let said = shop.app("deploy").fails()?;
        contains(&said, "the change runs as an update")?;
        contains(&said, &format!("version {number} of shop was undone"))?;
        contains(&said, "bramble restore --before-update shop")?;
    }
    recovers(shop, "100|original")?;
    let versions = shop.app("versions shop").ok()?;
    let outcomes: Vec<&str> = versions
        .split_whitespace()
        .filter(|word| ["ran", "failed", "undone"].contains(word))
        .collect();
    assert_eq!(outcomes, ["undone", "undone", "ran"], "{versions}");
    contains(&shop.app("show shop --file").ok()?, Postgres::IMAGE)?;
    contains(
        &shop.app("rollback shop --dry-run").stderr,
        "has gone back to version 1",
    )
}

fn page_shows_the_review(shop: &Project<'_>) -> Result<()> {
    shop.write("wiki.yaml", WIKI)?;
    shop.app("deploy wiki --file wiki.yaml").ok()?;
    let browser = &mut page::open(shop.lab, shop.board)?;
    page::go(browser, "/apps/shop/versions")?;
    browser.sees("Try this version again")?;
    browser.until("/current.*ran/is.test(document.querySelector('#version-1 .title').innerText)")?;
    page::audit(browser, "review-versions")?;

    page::go(browser, "/apps/wiki/settings")?;
    browser.click("[name='wiki_web:reach']")?;
    browser.click("[value=save-settings]")?;
    browser.sees("Continue anyway")?;
    browser.picture("review-question")?;
    let spec = docker(shop.board, "service inspect wiki_web")?;
    ensure!(
        !spec.contains("bramble.reach"),
        "changed before the answer: {spec}"
    );
    browser.click(".question .danger")?;
    until(shop.lab, shop.board, "service inspect wiki_web", |spec| {
        spec.contains("bramble.reach")
    })?;

    page::go(browser, "/apps/wiki")?;
    browser.until("document.querySelector('#entrances')?.innerText.includes('internet') === true")?;
    browser.value("document.querySelector('#entrances').scrollIntoView({ block: 'center' })")?;
    browser.picture("review-entrances")?;
    page::has_no_complaints(browser)
}

fn update_by_docker(shop: &Project<'_>) -> Result<()> {
    let line = format!("service update -d --image {BAD_IMAGE} shop_db");
    insist(shop.lab, shop.board, &words(&line)).map(drop)
}

fn hold_outlasts_daemon(shop: &Project<'_>, victim: &Board) -> Result<()> {
    in_db(shop, "rm -f /tmp/saving; touch /tmp/hold")?;
    update_by_docker(shop)?;
    in_db(shop, "test -e /tmp/saving")?;
    victim.kill()?;
    victim.start()?;
    shop.lab.ready()?;
    let image = "service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} shop_db";
    contains(&insist(shop.lab, shop.board, &words(image))?, BAD_IMAGE)?;
    ask(shop, "INSERT INTO records VALUES (0, 'during the hold')")?;
    let expected = rows(shop)?;
    // Only the old container has this file.
    in_db(shop, "mv /tmp/hold /tmp/released")?;
    recovers(shop, &expected)
}

fn update_meets_a_backup(shop: &Project<'_>) -> Result<()> {
    ask(shop, "INSERT INTO records VALUES (0, 'before the backup')")?;
    let expected = rows(shop)?;
    in_db(shop, "rm -f /tmp/saving; touch /tmp/hold")?;
    let mut saving = spawn(shop.board, "backup shop")?;
    in_db(shop, "test -e /tmp/saving")?;
    update_by_docker(shop)?;
    in_db(shop, "mv /tmp/hold /tmp/released")?;
    recovers(shop, &expected)?;
    // Its hook may meet the failing release, so either exit code is right.
    shop.lab
        .wait_for("the backup's end", TIMEOUT, || saving.ended())?;
    command(shop.board, "backup shop").ok().map(drop)
}
