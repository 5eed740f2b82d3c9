//! An app of a store learns of a newer file, and takes it with its owner's answers and edits.

use crate::compose_apps::Project;
use crate::held_backup::HeldBackup;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, script};
use lab::Lab;

const SERVER: &str =
    "run --detach --name store --publish 8099:8099 --stop-signal SIGKILL alpine httpd -f -p 8099 -h /tmp";

fn file(edition: u32, colour: &str) -> String {
    format!(
        "services:
  web:
    image: alpine
    command: sleep 100000
    stop_signal: SIGKILL
    environment:
      EDITION: edition-{edition}
      OWNER: ${{USERNAME}}
      PASSWORD: ${{PASSWORD}}
      COLOUR: {colour}
    deploy:
      update_config: {{monitor: 1s}}
"
    )
}

/// Puts a file into the store, and runs `bramble store` with these words.
fn publish(site: &Project<'_>, file: &str, words: &str) -> Result<()> {
    site.write("apps/notes.yaml", file)?;
    site.write(
        "apps/notes.toml",
        "title = \"Notes\"\nsummary = \"Keeps notes\"\ncategory = \"Tools\"\n",
    )?;
    let folder = site.lab.name().dir().join("project");
    script(
        site.board,
        &format!(
            "cd '{}' && tar czf apps.tar.gz apps && docker cp apps.tar.gz store:/tmp/",
            folder.display()
        ),
    )?;
    let words: Vec<&str> = ["store"].into_iter().chain(words.split(' ')).collect();
    site.lab
        .wait_for("the store", TIMEOUT, || {
            bramble(site.board, &words).ok().map(Some)
        })
        .map(drop)
}

fn has_hint(site: &Project<'_>, expected: bool) -> Result<()> {
    site.lab.wait_for("the change of the hint", TIMEOUT, || {
        let all = site
            .board
            .api("GET", "/bramble/conditions", None)?
            .json()?
            .to_string();
        ensure!(all.contains("app-file-newer") == expected, "{all}");
        Ok(Some(()))
    })
}

fn runs(site: &Project<'_>, expected: &str) -> Result<()> {
    let expected = format!("{expected} ann correct-horse");
    site.lab.wait_for(&expected, TIMEOUT, || {
        contains(
            &site.inside("notes_web", "echo $EDITION $COLOUR $OWNER $PASSWORD")?,
            &expected,
        )
        .map(Some)
    })
}

#[test]
#[ignore = "takes a minute: cargo lab test a_newer_file_keeps_answers"]
fn a_newer_file_keeps_answers_and_edits_or_shows_the_conflict() -> Result<()> {
    let lab = &Lab::up("newer-files", 1)?;
    let site = &Project::new(lab, lab.board(1))?;
    docker(site.board, SERVER)?;
    publish(
        site,
        &file(1, "red"),
        &format!("add club http://{}:8099/apps.tar.gz", site.board.address()),
    )?;
    site.app("install club/notes --env USERNAME=ann --env PASSWORD=correct-horse")
        .ok()?;
    site.write("compose.yaml", &file(1, "green"))?;
    site.app("deploy notes").ok()?;
    contains(&site.app("upgrade notes").ok()?, "has the newest file")?;
    lab.part("a merge", || {
        publish(site, &file(2, "red"), "refresh")?;
        has_hint(site, true)?;
        contains(
            &site.app("upgrade notes --dry-run").ok()?,
            "+      EDITION: edition-2",
        )?;
        runs(site, "edition-1 green")?;
        site.app("install club/notes --upgrade").ok()?;
        runs(site, "edition-2 green")?;
        contains(&site.app("versions notes").ok()?, ", edited")?;
        has_hint(site, false)
    })?;
    lab.part("a conflict", || {
        publish(site, &file(3, "blue"), "refresh")?;
        contains(&site.app("upgrade notes --yes").fails()?, "your edits conflict")?;
        contains(&site.app("upgrade notes").stdout, "theirs |       COLOUR: blue")?;
        runs(site, "edition-2 green")?;
        site.app("upgrade notes --conflicts mine").ok()?;
        runs(site, "edition-3 green")
    })?;
    lab.part("a conflict on the page", || {
        publish(site, &file(4, "<b>black</b>"), "refresh")?;
        has_hint(site, true)?;
        lab::Repository::init(lab, site.board)?;
        let backup = HeldBackup::start(lab, site.board)?;
        let browser = &mut page::open(lab, site.board)?;
        page::go(browser, "/apps/notes")?;
        browser.sees("See the newer file")?;
        browser.click(".entry a[href='#/apps/notes/versions']")?;
        browser.click("#upgrade-form button[value=check]")?;
        browser.sees("COLOUR: <b>black</b>")?;
        crate::page_stacks::choose_edits(browser, "theirs")?;
        browser.click("#upgrade-form button[value=start]")?;
        runs(site, "edition-4 <b>black</b>")?;
        backup.finish()
    })
}
