//! An owner's tasks of the first year, each on the web page alone. Every task begins at the first place, and its clicks are counted; those into
//! fields are not.

use anyhow::{Result, ensure};
use bramble_e2e::browser::Browser;
use bramble_e2e::page::{self, audit, fill, follow};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, settled, until};
use lab::inboxes::Inboxes;
use lab::{Board, Lab};
use std::fs;

const BLOG: &str = "services:
  web:
    image: nginx:1.10
    environment:
      COLOUR: ${COLOUR:-red}
    deploy:
      update_config: { monitor: 1s }
  db:
    image: busybox
    command: sh -c 'echo what a fine day; echo another line; exec sleep 100000'
    stop_signal: SIGKILL
    volumes:
      - ./data:/data
    deploy:
      placement: { constraints: [node.hostname != board-3] }
";

/// A file of the blog, below a board's state.
const NOTE: &str = "volumes/blog_data/_data/posts/<b>note";

struct Owner<'a> {
    lab: &'a Lab,
    /// It serves the page, and is not the leader.
    board: &'a Board,
    browser: Browser,
}

type Task = fn(&mut Owner<'_>) -> Result<()>;

/// Each task with the most clicks that it may take.
const TASKS: [(&str, usize, Task); 20] = [
    ("start an image", 3, start_an_image),
    ("start a compose file", 4, start_a_file),
    ("read, search and download a log", 3, read_a_log),
    ("scale, update and undo", 6, scale_update_and_undo),
    ("see and edit an app's file", 4, edit_the_file),
    ("go back to a version", 4, go_back),
    ("change a variable", 3, change_a_variable),
    ("see memory and processor", 0, see_usage),
    ("give an app a name with HTTPS", 4, name_an_app),
    ("see volumes and sizes", 1, see_volumes),
    ("replicate a volume", 4, replicate),
    ("set up and check backups", 8, set_up_backups),
    ("browse and restore a backup", 9, restore),
    ("move a volume", 4, move_a_volume),
    ("add a secret", 3, add_a_secret),
    ("log in to a registry", 4, log_in),
    ("get alerts, by ntfy and by a webhook", 5, get_alerts),
    ("see last night's events", 1, see_events),
    ("free disk space", 3, free_space),
    ("add a board by a file on its card", 4, add_a_board),
];

#[test]
fn an_owner_runs_the_cluster_without_a_terminal() -> Result<()> {
    let lab = &Lab::prepare("page-tasks", 4)?;
    lab.boards().iter().try_for_each(crate::page::become_a_pi)?;
    lab.boards()[..3].iter().try_for_each(Board::start)?;
    until(
        lab,
        lab.board(1),
        "node ls --format {{.Status}}={{.ManagerStatus}}",
        |nodes| nodes.matches("Ready=Reachable").count() == 2,
    )?;
    let board = lab.board(leader(lab, lab.board(1))? % 3 + 1);
    let mut owner = Owner {
        lab,
        board,
        browser: page::open(lab, board)?,
    };
    for (name, most, task) in TASKS {
        lab.part(name, || {
            page::go(&mut owner.browser, "/apps")?;
            owner.browser.clicks = 0;
            task(&mut owner)?;
            let clicks = owner.browser.clicks;
            println!("{name}: {clicks} clicks");
            ensure!(clicks <= most, "it takes {clicks} clicks");
            Ok(())
        })?;
    }
    page::has_no_complaints(&owner.browser)
}

impl Owner<'_> {
    /// Waits until a service's specification has a text.
    fn has(&self, service: &str, text: &str) -> Result<()> {
        let line = format!("service inspect --format {{{{.Spec|json}}}} {service}");
        until(self.lab, self.board, &line, |spec| spec.contains(text)).map(drop)
    }

    /// The board that has the blog's volume, and the file `note` in it.
    fn note(&self) -> Result<(&Board, std::path::PathBuf)> {
        let place = |board: &Board| board.state_dir().join("volumes/blog_data/_data");
        self.lab.wait_for("the volume", TIMEOUT, || {
            let board = self.lab.boards().iter().find(|board| place(board).exists());
            Ok(board.map(|board| (board, board.state_dir().join(NOTE))))
        })
    }
}

fn start_an_image(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/add")?;
    follow(browser, "/add/image")?;
    fill(
        browser,
        "#image",
        &[
            ("image", "whoami"),
            ("name", "photos"),
            ("inside", "80"),
            ("outside", "8080"),
        ],
    )?;
    browser.click("#image button")?;
    browser.sees("It starts")?;
    settled(owner.lab, owner.board, "photos", 1).map(drop)
}

fn start_a_file(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/add")?;
    follow(browser, "/add/file")?;
    fill(browser, "#editor", &[("name", "blog"), ("file", BLOG)])?;
    browser.click("[value=check]")?;
    browser.click("[data-plan] button")?;
    browser.sees("Version 1 of blog is applied")?;
    settled(owner.lab, owner.board, "blog_db", 1)?;
    settled(owner.lab, owner.board, "blog_web", 1)?;
    audit(browser, "app")?;
    let note = owner.note()?.1;
    fs::create_dir_all(note.with_file_name(""))?;
    Ok(fs::write(note, "precious".repeat(375_000))?)
}

fn read_a_log(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/blog")?;
    follow(browser, "/apps/blog/log")?;
    browser.sees("another line")?;
    audit(browser, "log")?;
    browser.fill(".log input", "FINE")?;
    browser.until(
        r"/^[^\n]*\d\d:\d\d:\d\d what a fine day\s*$/.test(document.querySelector('.log pre').innerText)",
    )?;
    page::download(browser, ".log button", "another line").map(drop)
}

fn scale_update_and_undo(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/photos")?;
    follow(browser, "/apps/photos/settings")?;
    audit(browser, "app-settings")?;
    for (field, text, said) in [
        ("replicas", "2", "The settings are saved."),
        ("image", "nginx:1.11", "updated to nginx:1.11"),
    ] {
        browser.fill(&format!("[name='photos:{field}']"), text)?;
        browser.click("[value=save-settings]")?;
        browser.sees(said)?;
    }
    follow(browser, "/apps/photos/overview")?;
    browser.click("[value=rollback]")?;
    owner.has("photos", "whoami")?;
    owner.has("photos", "\"Replicas\":2")
}

fn edit_the_file(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/blog")?;
    follow(browser, "/apps/blog/file")?;
    browser.until(&format!(
        "document.querySelector('#file')?.value === {}",
        serde_json::json!(BLOG)
    ))?;
    browser.fill("#file", &BLOG.replace("1.10", "1.11"))?;
    browser.click("[value=check]")?;
    browser.until(
        "/image: nginx:1.10\\s+image: nginx:1.11/.test(document.querySelector('.difference')?.innerText)",
    )?;
    let plan = browser.text()?;
    ensure!(
        plan.contains("Updates the service web") && !plan.contains("the service db"),
        "{plan}"
    );
    audit(browser, "editor-difference")?;
    browser.click("[data-plan] button")?;
    browser.sees("Version 2 of blog is applied")?;
    owner.has("blog_web", "nginx:1.11")
}

fn go_back(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/blog")?;
    follow(browser, "/apps/blog/versions")?;
    browser.click("#back-1 [value=check]")?;
    browser.sees("What happens")?;
    audit(browser, "versions")?;
    browser.click("#back-1 [value=start]")?;
    browser.sees("Version 3 of blog is applied")?;
    owner.has("blog_web", "nginx:1.10")
}

fn change_a_variable(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/photos")?;
    follow(browser, "/apps/photos/settings")?;
    browser.fill("#app-settings textarea", "TZ=Europe/Rome\nCOLOUR=blue")?;
    browser.click("[value=save-settings]")?;
    owner.has("photos", r#"["TZ=Europe/Rome","COLOUR=blue"]"#)
}

fn see_usage(owner: &mut Owner<'_>) -> Result<()> {
    owner.browser.show_on(bramble_e2e::browser::LAPTOP, "light")?;
    let is_shown = r"['#app-blog', '#app-photos'].every((app) => /[1-9]\d* [kM]B · \d+\s% CPU/.test(document.querySelector(app).innerText))";
    owner.browser.until(is_shown)?;
    audit(&mut owner.browser, "apps")
}

/// One click is for a name that not all systems could resolve.
fn name_an_app(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/apps/photos")?;
    follow(browser, "/apps/photos/settings")?;
    browser.fill("[name='photos:route']", "photos.home.local")?;
    browser.click("[value=save-settings]")?;
    page::mistake(browser, "photos:route", "such as photos-home.local")?;
    browser.fill("[name='photos:route']", "photos-home.local")?;
    browser.click("[value=save-settings]")?;
    browser.until("document.querySelector('#head .open')?.href === 'https://photos-home.local/'")
}

fn see_volumes(owner: &mut Owner<'_>) -> Result<()> {
    follow(&mut owner.browser, "/storage")?;
    owner.browser.until(
        r"/blog's data\s+blog · board-\d\s+3 MB/.test(document.querySelector('#volumes').innerText)",
    )?;
    audit(&mut owner.browser, "storage")
}

/// The lab's boards have no DRBD, so the leader's refusal shows that the request has arrived.
fn replicate(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/storage")?;
    follow(browser, "/storage/blog_data")?;
    browser.click("#replicate summary")?;
    audit(browser, "volume")?;
    browser.click("[value=replicate]")?;
    browser.sees("can't hold replicated volumes")
}

fn set_up_backups(owner: &mut Owner<'_>) -> Result<()> {
    let folder = owner.lab.board(1).state_dir().join("usb");
    let browser = &mut owner.browser;
    follow(browser, "/backups")?;
    browser.click("#folder summary")?;
    browser.value("document.querySelector('#folder select').value = 'board-1'")?;
    fill(browser, "#folder", &[("place", &folder.to_string_lossy())])?;
    audit(browser, "backups-set-up")?;
    browser.click("#folder button")?;
    browser.sees("Print this page")?;
    let key = bramble(owner.board, &["backup", "key"]).ok()?;
    browser.sees(key.lines().next().unwrap_or("a key"))?;
    audit(browser, "backups-key")?;
    browser.click("main .first")?;
    browser.sees("Daily at 03:00")?;
    browser.click("[value=run]")?;
    page::is_done(&mut owner.browser)?;
    follow(&mut owner.browser, "/backups")?;
    owner.browser.sees("1 backup")?;
    audit(&mut owner.browser, "backups")?;
    owner.browser.click("[value=check]")?;
    page::is_done(&mut owner.browser)
}

fn restore(owner: &mut Owner<'_>) -> Result<()> {
    let note = owner.note()?.1;
    fs::write(&note, "spoilt")?;
    let browser = &mut owner.browser;
    follow(browser, "/backups")?;
    follow(browser, "/backups/volume/blog_data")?;
    browser.click("#files a")?;
    browser.sees("<b>note")?;
    audit(browser, "backup")?;
    page::download(browser, "#files button", "precious")?;
    browser.click("#replace summary")?;
    browser.click("#replace [value=scale]")?;
    browser.click("[value=replace]")?;
    browser.click("[value=replace-anyway]")?;
    page::is_done(&mut owner.browser)?;
    owner.browser.click("[value=scale]")?;
    settled(owner.lab, owner.board, "blog_db", 1)?;
    ensure!(
        fs::read_to_string(note)?.starts_with("precious"),
        "the file was not restored"
    );
    Ok(())
}

fn move_a_volume(owner: &mut Owner<'_>) -> Result<()> {
    let to = if owner.note()?.0.name() == "board-1" {
        "board-2"
    } else {
        "board-1"
    };
    let browser = &mut owner.browser;
    follow(browser, "/storage")?;
    follow(browser, "/storage/blog_data")?;
    browser.click("#move summary")?;
    browser.value(&format!("[...document.querySelector('#move select').options].find(({{ text }}) => text === '{to}').selected = true"))?;
    browser.click("[value=move]")?;
    page::is_done(&mut owner.browser)?;
    let has_note = |board: &Board| board.name() == to && board.state_dir().join(NOTE).exists();
    ensure!(owner.lab.boards().iter().any(has_note), "{to} lacks the file");
    Ok(())
}

fn add_a_secret(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/settings")?;
    follow(browser, "/settings/secrets")?;
    fill(browser, "#secret", &[("name", "door"), ("value", "open sesame")])?;
    browser.click("#secret button")?;
    browser.until("document.querySelector('#secrets h3')?.innerText === 'door' && document.querySelector('#secret textarea').value === ''")?;
    audit(browser, "secrets")?;
    let create =
        "service create -d --name reader --secret door --mode replicated-job busybox cat /run/secrets/door";
    docker(owner.board, create)?;
    until(owner.lab, owner.board, "service logs --raw reader", |log| {
        log.contains("open sesame")
    })?;
    docker(owner.board, "service rm reader").map(drop)
}

/// One click is for a wrong password.
fn log_in(owner: &mut Owner<'_>) -> Result<()> {
    let server = format!("{}:5001", owner.board.address());
    crate::registry::start_private(owner.board, &server)?;
    owner.lab.wait_for("the registry", TIMEOUT, || {
        owner.lab.get(server.parse()?, "/").map(Some)
    })?;
    let browser = &mut owner.browser;
    follow(browser, "/settings")?;
    follow(browser, "/settings/secrets")?;
    for (password, said) in [("wrong", "does not accept"), ("sesame", "is logged in")] {
        fill(
            browser,
            "#login",
            &[("registry", &server), ("user", "ali"), ("password", password)],
        )?;
        browser.click("#login button")?;
        browser.sees(said)?;
    }
    let form = format!("name=private&image={server}/library/nginx:1.11");
    ensure!(crate::page_roles::send(browser, "/start", &form)? == 200);
    owner.has("private", "@sha256:")?;
    settled(owner.lab, owner.board, "private", 1)?;
    docker(owner.board, "service rm private").map(drop)
}

fn get_alerts(owner: &mut Owner<'_>) -> Result<()> {
    let inboxes = Inboxes::start(owner.lab)?;
    let browser = &mut owner.browser;
    follow(browser, "/settings/alerts")?;
    browser.click("#ntfy summary")?;
    fill(browser, "#ntfy", &[("url", &inboxes.open_url("phone"))])?;
    audit(browser, "alerts")?;
    browser.click("#ntfy button")?;
    browser.sees("its server took it")?;
    ensure!(!inboxes.topic("open-phone")?.is_empty(), "no message has arrived");
    browser.click("#webhook summary")?;
    fill(browser, "#webhook", &[("url", &inboxes.open_url("hook"))])?;
    browser.click("#webhook button")?;
    browser.sees("A test was sent to webhook")?;
    ensure!(!inboxes.topic("open-hook")?.is_empty(), "no request has arrived");
    page::go(browser, "/apps")?;
    browser.until("document.querySelectorAll('.step.done').length === 2")
}

fn add_a_board(owner: &mut Owner<'_>) -> Result<()> {
    let browser = &mut owner.browser;
    follow(browser, "/boards")?;
    follow(browser, "/boards/add")?;
    audit(browser, "add-a-board")?;
    browser.click("#by-file > summary")?;
    let settings = page::download(browser, "[value=card]", "hostname = \"board-4\"")?;
    // Of its own card, the board keeps only what ties it to the lab.
    let new = owner.lab.board(4);
    let card = fs::read_to_string(new.config())?;
    let is_replaced = |line: &str| {
        ["cluster", "join-key", "boards", "hostname"]
            .iter()
            .any(|key| line.starts_with(key))
    };
    let of_lab: Vec<&str> = card.lines().filter(|line| !is_replaced(line)).collect();
    fs::write(new.config(), settings + &of_lab.join("\n"))?;
    new.start()?;
    browser.sees("The cluster has 4 boards now.")?;
    until(
        owner.lab,
        owner.board,
        "node ls --format {{.Hostname}}={{.Status}}",
        |nodes| nodes.contains("board-4=Ready"),
    )
    .map(drop)
}

fn see_events(owner: &mut Owner<'_>) -> Result<()> {
    follow(&mut owner.browser, "/activity")?;
    owner
        .browser
        .until(r"/\d\d:\d\d\s+photos\s+updated/i.test(document.querySelector('#page main').innerText)")?;
    audit(&mut owner.browser, "activity")
}

fn free_space(owner: &mut Owner<'_>) -> Result<()> {
    docker(owner.board, "pull -q ubuntu:14.04")?;
    follow(&mut owner.browser, "/storage")?;
    owner.browser.click("#prune summary")?;
    owner.browser.click("[value=prune]")?;
    owner.browser.sees("Unused images are deleted")?;
    let images = docker(owner.board, "images --all --format {{.Repository}}")?;
    ensure!(!images.contains("ubuntu"), "{images}");
    contains(&images, "busybox")
}
