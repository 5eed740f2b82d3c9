//! Compose files, ready apps and images on the web page, in a real browser.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{contains, docker, manager_and_worker, notice_soon, page, settled};
use lab::{Board, Lab};
use serde_json::json;

const SELECTED: &str = "(({ value, selectionStart, selectionEnd }) => value.slice(selectionStart, selectionEnd))(document.querySelector('#file'))";
/// As it is copied from a web page: in a Markdown fence, with a no-break space.
const SHOP: &str = "```yaml\nservices:\n  web:\n    image:\u{a0}nginx:1.10\n    ports: ['8082:80']\n    volumes: ['./data:/data']\n    \
    env_file: web.env\n    environment: ['COLOUR=${COLOUR:?}', 'DB_PASSWORD=${DB_PASSWORD:?}']\n```\n";

/// Puts a text into the editor, and has it checked.
fn check(browser: &mut Browser, file: &str) -> Result<()> {
    browser.fill("#file", file)?;
    browser.click("[value=check]")
}

pub fn a_compose_file_is_checked_before_it_starts(lab: &Lab) -> Result<()> {
    // A worker says for a moment that it is no manager, whenever the leader is slow to answer it.
    let (manager, worker) = manager_and_worker(lab);
    let board = lab.board(manager);
    docker(board, "service create -d --name blog -p 8081:80 nginx:1.10")?;
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/add/file")?;
    page::fill(browser, "#editor", &[("name", "shop")])?;
    for (line, said) in [("    prots: [80]", "prots"), ("    ports: ['8081:80']", "blog")] {
        check(
            browser,
            &format!("services:\n  web:\n    image: nginx:1.10\n{line}\n"),
        )?;
        page::mistake(browser, "file", said)?;
        browser.until(&format!("{SELECTED} === {}", json!(line)))?;
    }
    page::audit(browser, "editor-mistake")?;
    variables_and_files_become_fields(browser)?;
    ensure!(
        !docker(board, "service ls")?.contains("shop"),
        "checking is not starting"
    );
    browser.click("[data-plan] button")?;
    browser.sees("Version 1 of shop is applied")?;
    settled(lab, board, "shop_web", 1)?;
    let spec = board
        .api("GET", "/services/shop_web", None)?
        .ok()?
        .json()?
        .to_string();
    ensure!(
        spec.contains("COLOUR=<i>red") && spec.contains("SIZE=9") && !spec.contains("sesame"),
        "{spec}"
    );
    page::follow(browser, "/apps/shop/file")?;
    browser.sees("Kept as a secret")?;
    ensure!(browser.value("document.documentElement.outerHTML.includes('sesame')")? == false);

    only_a_plan_that_was_seen_is_applied(browser, board)?;
    empty_values_and_hidden_passwords_survive_the_form(lab, browser, board)?;

    page::go(browser, "/apps/shop/settings")?;
    remove(browser, "shop")?;
    contains(&docker(board, "volume ls -q")?, "shop_data")?;
    page::follow(browser, "/add")?;
    page::follow(browser, "/apps/shop/file")?;
    browser.until("document.querySelector('#file')?.value.includes('./data')")?;

    // For the cluster, a board that has left is one that is off.
    notice_soon(board)?;
    docker(lab.board(worker), "swarm leave")?;
    page::go(browser, "/boards")?;
    browser.click(".board:has(.state.bad) .name")?;
    remove(browser, &format!("board-{worker}"))?;
    browser.sees("1 board, all healthy")?;
    page::has_no_complaints(browser)
}

/// Leaves the plan of [`SHOP`] in the editor.
fn variables_and_files_become_fields(browser: &mut Browser) -> Result<()> {
    check(browser, SHOP)?;
    page::fill(
        browser,
        "#editor",
        &[("variable:COLOUR", "<i>red"), ("variable:DB_PASSWORD", "sesame")],
    )?;
    browser.click("[value=check]")?;
    browser.until("document.querySelector('#editor :disabled') === null")?;
    page::fill(browser, "#editor", &[("file:web.env", "SIZE=9\n")])?;
    browser.click("[value=check]")?;
    for text in [
        "Creates the service web",
        "Keeps the folder data in the volume data",
    ] {
        browser.sees(text)?;
    }
    page::audit(browser, "editor-plan")
}

/// The editor shows version 1 of [`SHOP`].
fn only_a_plan_that_was_seen_is_applied(browser: &mut Browser, board: &Board) -> Result<()> {
    check(browser, &SHOP.replace("./data:", "./data/web:"))?;
    browser.sees("no longer finds its files at /data")?;
    page::audit(browser, "editor-question")?;
    browser.click("[data-plan] [value=keep]")?;
    browser.sees("Keeps the folder data/web in the volume data\n")?;
    docker(board, "service update -d --label-add owner=anna shop_web")?;
    browser.click("[data-plan] button")?;
    browser.sees("you had not seen this plan")?;
    contains(&docker(board, "service inspect shop_web")?, "anna")?;
    let service = format!("/act/services/{}", docker(board, "service ls -qf name=shop_web")?);
    ensure!(
        crate::page_roles::send(browser, &service, "act=scale&value=2")? == 400,
        "a second writer"
    );
    Ok(())
}

/// The values of a `.env` become fields, and come back from there when the app is started.
fn empty_values_and_hidden_passwords_survive_the_form(
    lab: &Lab,
    browser: &mut Browser,
    board: &Board,
) -> Result<()> {
    const FILE: &str = "services:\n  web:\n    image: nginx:1.10\n    environment: ['A=${SMTP_PASSWORD}', 'B=${MAP_TOKEN}', 'C=${DSN}']\n";
    const ENV: &str = "SMTP_PASSWORD=\nDB_PASSWORD=correct-horse-battery\nDSN=\"password=${DB_PASSWORD}\"\n";
    page::go(browser, "/add/file")?;
    browser.click("#env summary")?;
    page::fill(browser, "#editor", &[("name", "mail"), ("env", ENV)])?;
    check(browser, FILE)?;
    page::mistake(browser, "variable:MAP_TOKEN", "needs a value")?;
    browser.click("[name='empty:MAP_TOKEN']")?;
    page::audit(browser, "editor-variables")?;
    browser.click("[value=check]")?;
    browser.click("[data-plan] button")?;
    browser.sees("Version 1 of mail is applied")?;
    settled(lab, board, "mail_web", 1)?;
    let spec = docker(board, "service inspect mail_web")?;
    ensure!(
        spec.contains("\"A=\"") && !spec.contains("correct-horse"),
        "{spec}"
    );
    docker(board, "service rm mail_web").map(drop)
}

fn remove(browser: &mut Browser, name: &str) -> Result<()> {
    browser.click("#remove summary")?;
    browser.click("#remove .danger")?;
    browser.sees(&format!("{name} is removed."))
}

pub fn a_mistake_is_shown_at_its_field(lab: &Lab) -> Result<()> {
    let board = lab.board(1);
    docker(board, "service create -d --name blog -p 8081:80 nginx:1.10")?;
    let mut browser = page::open(lab, board)?;
    page::go(&mut browser, "/add/image")?;
    browser.fill("main [name=inside]", "80")?;
    for (field, wrong, said, right) in [
        (
            "image",
            "nginx:none",
            "manifest for nginx:none not found",
            "other",
        ),
        ("image", "Nginx", "invalid image name", "nginx:1.10"),
        (
            "volumes",
            "data:x",
            "invalid volume specification: 'data:x'",
            "data:/data",
        ),
        (
            "environment",
            "COLOUR",
            "invalid environment variable: COLOUR",
            "COLOUR=red",
        ),
        ("name", "My Photos", "Try my-photos.", "shop"),
        ("name", "blog", "service blog already exists", "shop"),
        (
            "outside",
            "8081",
            "port '8081' is already in use by service 'blog'",
            "8082",
        ),
    ] {
        browser.fill(&format!("main [name={field}]"), wrong)?;
        browser.click("#image button.first")?;
        page::mistake(&mut browser, field, said)?;
        browser.fill(&format!("main [name={field}]"), right)?;
        browser.until("document.querySelector('[data-said]') === null")?;
    }
    page::audit(&mut browser, "image")?;
    browser.click("#image button.first")?;
    browser.sees("It starts")?;
    settled(lab, board, "shop", 1)?;
    let spec = docker(
        board,
        "service inspect shop --format {{.Spec.TaskTemplate.ContainerSpec}}",
    )?;
    ensure!(spec.contains("COLOUR=red") && spec.contains("/data"), "{spec}");

    // The message stays while the place is refreshed.
    page::go(&mut browser, "/apps/blog/settings")?;
    let image = "[name='blog:image']";
    browser.fill(image, "nginx:none")?;
    browser.click("[value=save-settings]")?;
    browser.sees("manifest for nginx:none not found")?;
    docker(board, "service scale -d blog=2")?;
    browser.sees("2 of 2 run")?;
    browser.sees("manifest for nginx:none not found")?;
    browser.click("#save-bar [type=reset]")?;
    page::go(&mut browser, "/apps/blog")?;
    browser.click("[id^=details-] summary")?;
    browser.click("main [value=image]")?;
    browser.sees("blog has the newest nginx:1.10 already.")?;
    a_container_gets_another_image(&mut browser, board)?;
    ensure!(browser.complaints().is_empty(), "{:?}", browser.complaints());
    Ok(())
}

/// The old one comes back if the new one ends at once, as a shell does that nobody types in.
fn a_container_gets_another_image(browser: &mut Browser, board: &Board) -> Result<()> {
    docker(board, "run -d --name box -v /notes -e COLOUR=red nginx:1.10")?;
    let volume = "inspect --format {{range.Mounts}}{{.Name}}{{end}} box";
    let notes = docker(board, volume)?;
    for (image, said, now) in [
        (
            "busybox",
            "box has its old image again: with the new one",
            "nginx:1.10",
        ),
        (
            "nginx:1.10",
            "box has the newest nginx:1.10 already.",
            "nginx:1.10",
        ),
        ("nginx:1.11", "box has the image nginx:1.11 now.", "nginx:1.11"),
    ] {
        let id = docker(board, "inspect --format {{.Id}} box")?;
        let form = format!("#another-{}", id.trim());
        page::go(browser, "/apps")?;
        browser.until(
            "document.querySelector('#app-box') !== null && !document.body.innerText.includes('box-old')",
        )?;
        page::go(browser, "/apps/box/settings")?;
        // Another image costs what was written: it is not in sight at first.
        if browser.value(&format!("document.querySelector('{form}')?.open"))? != true {
            browser.click(&format!("{form} summary"))?;
        }
        browser.fill(&format!("{form} input"), image)?;
        browser.click("[value=image]")?;
        // A new image for the volume's files may raise a question first.
        let is_asked = "document.querySelector('.question') !== null";
        browser.until(&format!(
            "{is_asked} || document.body.innerText.includes({})",
            json!(said)
        ))?;
        if browser.value(is_asked)? == true {
            browser.click(".question .danger")?;
        }
        browser.sees(said)?;
        let shown = docker(
            board,
            "inspect --format {{.Config.Image}}/{{.State.Running}}/{{.Config.Env}} box",
        )?;
        ensure!(shown.starts_with(now) && shown.contains("/true/"), "{shown}");
        ensure!(shown.contains("COLOUR=red"), "{shown}");
    }
    ensure!(docker(board, volume)? == notes, "its files are gone");
    Ok(())
}

/// The apps themselves are tested in `ready_apps`.
pub fn a_ready_app_is_found_and_installed(lab: &Lab) -> Result<()> {
    const VISIBLE: &str = "[...document.querySelectorAll('.ready h3')].filter((one) => one.checkVisibility()).map((one) => one.innerText)";
    let board = lab.board(1);
    let browser = &mut page::open(lab, board)?;
    page::go(browser, "/add")?;
    browser.until(&format!(
        "{VISIBLE}.length >= 25 && [...document.images].every((image) => image.naturalWidth > 0)"
    ))?;
    page::audit(browser, "catalogue")?;
    browser.fill("#search", "no such app")?;
    browser.sees("No ready app matches")?;
    browser.fill("#search", "iCloud photos")?;
    browser.until(&format!("{VISIBLE}.join() === 'Immich'"))?;

    page::go(browser, "/add/ready/pi-hole")?;
    page::fill(browser, "#ready", &[("TZ", "Europe/Lodnon")])?;
    browser.click("#ready button")?;
    page::mistake(browser, "TZ", "such as Europe/")?;
    page::audit(browser, "ready")?;
    page::fill(browser, "#ready", &[("TZ", "Europe/London")])?;
    browser.click("#ready button")?;
    browser.sees("Write it down")?;
    page::audit(browser, "installed")?;
    contains(&docker(board, "service ls")?, "pi-hole_")?;
    an_edited_app_takes_the_catalogs_file(lab, browser)?;
    page::go(browser, "/apps/pi-hole/settings")?;
    remove(browser, "Pi-hole")?;
    page::has_no_complaints(browser)
}

/// Chooses what an upgrade does with the owner's edits, and asks for the plan.
pub fn choose_edits(browser: &mut Browser, choice: &str) -> Result<()> {
    let field = "document.querySelector('#upgrade-form [name=edits]')";
    browser.until(&format!("{field} !== null"))?;
    browser.value(&format!(
        "{field}.value = '{choice}', {field}.dispatchEvent(new Event('input', {{ bubbles: true }}))"
    ))?;
    browser.click("#upgrade-form button[value=check]")
}

fn an_edited_app_takes_the_catalogs_file(lab: &Lab, browser: &mut Browser) -> Result<()> {
    let file = || bramble_e2e::bramble(lab.board(1), &["app", "show", "pi-hole", "--file"]).ok();
    page::go(browser, "/apps/pi-hole/file")?;
    browser.fill("#file", &format!("# my edit\n{}", file()?))?;
    browser.click("#editor button[value=check]")?;
    browser.click("#editor button[value=start]")?;
    browser.sees("is applied")?;
    page::go(browser, "/add/ready/pi-hole")?;
    browser.click("#upgrade-form button[value=check]")?;
    browser.sees("pi-hole has the newest file")?;
    choose_edits(browser, "discard")?;
    browser.sees("What happens")?;
    page::audit(browser, "upgrade")?;
    contains(&file()?, "my edit")?;
    browser.click("#upgrade-form button[value=start]")?;
    browser.sees("Go to the app")?;
    anyhow::ensure!(!file()?.contains("my edit"), "the app has its edited file");
    Ok(())
}
