//! The page shows apps by their own icons and titles, and neither runs as the page.

use crate::compose_apps::Project;
use crate::routes::on_switch;
use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::{TIMEOUT, bramble, contains, docker, page, script, settled, words};
use lab::Lab;
use serde_json::json;

/// Has a published port, and serves the store too.
const SHELF: &str =
    "run --detach --name shelf --publish 8099:8099 --stop-signal SIGKILL alpine httpd -f -p 8099 -h /tmp";
/// Named as a ready app, and reached by a route.
const GITEA: &str = r#"
name: gitea
services:
  gitea:
    image: alpine
    command: httpd -f -p 80 -h /data
    stop_signal: SIGKILL
    volumes: ["data:/data"]
    labels: {bramble.route: "git:80"}
  db: {image: alpine, command: sleep 100000, stop_signal: SIGKILL}
volumes: {data: {}}
"#;
const DIARY: &str = "services:\n  web: {image: alpine, command: sleep 100000, stop_signal: SIGKILL}\n";
const DIARY_TITLE: &str = "<img src=x onerror=top.hasRun=1>";
/// The lines of a place that have one of Docker's names or a digest. Closed details have no `innerText`.
const LEFTOVERS: &str = r"document.querySelector('#page main').innerText.split('\n').filter((line) => /(gitea|diary)_|sha256/i.test(line) && !/(bramble|docker) /.test(line))";

/// An icon that the test recognises by its width.
fn icon(width: u32, content: &str) -> String {
    format!(
        r#"<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{width}" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1" fill="teal"/>{content}</svg>"#
    )
}

#[test]
fn apps_have_their_own_icons_and_names() -> Result<()> {
    let lab = &Lab::up("page-icons", 1)?;
    let site = &Project::new(lab, lab.board(1))?;
    install(site)?;
    let browser = &mut page::open(lab, site.board)?;
    lab.part("from a store", || shows_icon(browser, "diary", 41))?;
    lab.part("from a port", || shows_icon(browser, "shelf", 42))?;
    lab.part("a sleeping app", || the_app_sleeps_on(site, browser))?;
    lab.part("from a route", || {
        site.app("sleep gitea --after 1h").ok()?;
        site.inside("gitea_gitea", "true")?;
        shows_icon(browser, "gitea", 43)?;
        page::audit(browser, "icons")
    })?;
    lab.part("the owner's words", || places_have_the_owners_words(browser))?;
    lab.part("scripts", || icons_and_titles_do_not_run(browser))?;
    lab.part("falling asleep", || looks_let_the_app_fall_asleep(site))?;
    page::has_no_complaints(browser)
}

/// Installs three apps, and waits until Gitea sleeps.
fn install(site: &Project<'_>) -> Result<()> {
    let (lab, board) = (site.lab, site.board);
    site.write("compose.yaml", GITEA)?;
    site.app("deploy").ok()?;
    let files = format!(
        "echo '<link rel=manifest href=app.json>' >/data/index.html; echo '{}' >/data/app.json; echo '{}' >/data/logo.svg",
        json!({ "icons": [{ "src": "logo.svg" }] }),
        icon(43, "")
    );
    site.inside("gitea_gitea", &files)?;
    site.app("sleep gitea --after 3s").ok()?;

    bramble(board, &words("swarm settings household=gitea")).ok()?;

    docker(board, SHELF)?;
    site.write("favicon.ico", &icon(42, "<script>top.hasRun = 1</script>"))?;
    site.write("apps/diary.yaml", DIARY)?;
    site.write("apps/diary.toml", &format!("title = \"{DIARY_TITLE}\"\n"))?;
    site.write("apps/diary.svg", &icon(41, ""))?;
    let folder = lab.name().dir().join("project");
    let publish =
        "tar czf apps.tar.gz apps && docker cp apps.tar.gz shelf:/tmp/ && docker cp favicon.ico shelf:/tmp/";
    script(board, &format!("cd '{}' && {publish}", folder.display()))?;
    let url = format!("http://{}:8099/apps.tar.gz", board.address());
    lab.wait_for("the store", TIMEOUT, || {
        bramble(board, &["store", "add", "club", &url]).ok().map(Some)
    })?;
    site.app("install club/diary").ok()?;
    settled(lab, board, "diary_web", 1)?;
    lab.wait_for("Gitea's sleep", TIMEOUT, || {
        contains(&site.app("ls").ok()?, "sleeping").map(Some)
    })
}

fn shows_icon(browser: &mut Browser, app: &str, width: u32) -> Result<()> {
    browser.until(&format!(
        "document.querySelector('#app-{app} .icon .own')?.naturalWidth === {width}"
    ))
}

/// The expression that asks for an app's icon with the session.
fn request(app: &str) -> String {
    format!(
        "fetch('/apps/{app}/icon', {{ headers: {{ Authorization: 'Bearer ' + localStorage.getItem('session') }} }})"
    )
}

/// A request that woke the app would have got the icon.
fn the_app_sleeps_on(site: &Project<'_>, browser: &mut Browser) -> Result<()> {
    let status = browser.value(&format!("{}.then((answer) => answer.status)", request("gitea")))?;
    ensure!(status == 204, "the status is {status}");
    contains(&look_at_the_household(site)?, "204 No Content")?;
    contains(&ask_as_the_board(site)?, "is asleep")?;
    contains(&site.app("ls").ok()?, "sleeping")
}

/// The head and body of the board's response to a request from the LAN.
fn get(site: &Project<'_>, request: &str) -> Result<String> {
    let line = format!(
        "curl -qsSi --noproxy * -m 20 --connect-to ::{}: {request}",
        site.board.address()
    );
    on_switch(site.lab, &words(&line))
}

/// Makes the requests of the household's page, and returns the response with Gitea's icon.
fn look_at_the_household(site: &Project<'_>) -> Result<String> {
    let url = format!("http://{}/household", site.board.address());
    contains(&get(site, &url)?, "Gitea")?;
    get(site, "http://git.local/.well-known/bramble/probe")?;
    get(site, &format!("{url}/icons/gitea"))
}

/// The board's own request for the icon, which its cache makes rare.
fn ask_as_the_board(site: &Project<'_>) -> Result<String> {
    get(site, "-A bramble-icons http://git.local/logo.svg")
}

fn looks_let_the_app_fall_asleep(site: &Project<'_>) -> Result<()> {
    contains(&ask_as_the_board(site)?, "<svg")?;
    site.app("sleep gitea --after 3s").ok()?;
    site.lab.wait_for("Gitea's sleep", TIMEOUT, || {
        contains(&look_at_the_household(site)?, "<svg")?;
        contains(&ask_as_the_board(site)?, "is asleep").map(Some)
    })
}

fn places_have_the_owners_words(browser: &mut Browser) -> Result<()> {
    let mut leftovers = Vec::new();
    for (place, text) in [
        ("/apps", "Gitea"),
        ("/apps/gitea", "Gitea"),
        ("/apps/gitea/data", "Gitea"),
        ("/apps/gitea/settings", "Gitea"),
        ("/apps/gitea/usage", "Gitea"),
        ("/apps/diary", DIARY_TITLE),
        ("/boards", "board-1"),
        ("/boards/usage", "board-1"),
        ("/storage", "Gitea's data"),
        ("/storage/gitea_data", "Gitea's data"),
        ("/files/gitea_data", "logo.svg"),
        ("/backups", "Backups"),
        ("/activity", "Gitea's db"),
        ("/settings", "Gitea, port 80"),
    ] {
        page::go(browser, place)?;
        browser.sees(text)?;
        browser.until("!document.querySelector('#page main').innerText.includes('Loading')")?;
        let lines = browser.value(LEFTOVERS)?;
        if lines != json!([]) {
            leftovers.push(format!("{place}: {lines}"));
        }
    }
    ensure!(leftovers.is_empty(), "{leftovers:#?}");
    Ok(())
}

fn icons_and_titles_do_not_run(browser: &mut Browser) -> Result<()> {
    page::go(browser, "/apps")?;
    browser.sees(DIARY_TITLE)?;
    shows_icon(browser, "shelf", 42)?;
    ensure!(browser.value("!window.hasRun && !document.querySelector('main script, [onerror]')")? == true);
    let headers = browser.value(&format!(
        "{}.then((answer) => [...answer.headers].join())",
        request("shelf")
    ))?;
    for header in [
        "content-security-policy,sandbox;",
        "content-type,image/svg+xml",
        "nosniff",
        "private, max-age",
    ] {
        contains(&headers.to_string(), header)?;
    }
    ensure!(browser.value("fetch('/apps/shelf/icon').then((answer) => answer.status)")? == 401);
    Ok(())
}
