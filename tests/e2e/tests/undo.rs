//! What a restore, a put-back, a deletion or a removal takes away can be brought back.

use crate::compose_apps::Project;
use crate::data_disks::command;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, page};
use lab::{Board, Lab, Repository};

/// The folder is on the second board too, as the lab's boards share this machine's files.
const SHOP: &str = r#"
name: shop
services:
  web:
    image: busybox
    init: true
    command: sleep 9999
    environment: {DATABASE_PASSWORD: "${DATABASE_PASSWORD}"}
    volumes: ["db:/db", "photos:/photos", "MAIL:/mail"]
    labels: {bramble.backup.include: /mail}
    deploy: {placement: {constraints: [node.hostname == board-2]}}
volumes: {db: {}, photos: {}}
"#;

/// Waits until the newest action that can be undone has this title, and returns its ID.
pub fn newest(lab: &Lab, board: &Board, title: &str) -> Result<String> {
    lab.wait_for(&format!("the {title}"), TIMEOUT, || {
        let all = board.api("GET", "/bramble/undo", None)?.ok()?.json()?;
        let is_ready = all[0]["Title"] == title && all[0]["Notices"][0]["Kind"] == "set-aside";
        ensure!(is_ready, "{all}");
        Ok(Some(all[0]["ID"].as_str().context("no ID")?.to_owned()))
    })
}

struct Shop<'a> {
    project: Project<'a>,
    mail: String,
}

impl Shop<'_> {
    fn run(&self, script: &str) -> Result<String> {
        let project = &self.project;
        project.lab.wait_for("the shop", TIMEOUT, || {
            project.inside("shop_web", script).map(Some)
        })
    }

    fn files(&self) -> Result<String> {
        self.run("find /db /photos /mail -type f | sort | xargs md5sum")
    }

    fn command(&self, line: &str) -> Result<String> {
        command(self.project.board, line).ok()
    }

    fn newest(&self, title: &str) -> Result<String> {
        newest(self.project.lab, self.project.board, title)
    }

    fn undo(&self, title: &str) -> Result<String> {
        self.command(&format!("undo {} --yes", self.newest(title)?))
    }

    fn restore_title(&self) -> String {
        format!("restore of {}, shop_db, shop_photos", self.mail)
    }
}

#[test]
fn mistakes_are_undone() -> Result<()> {
    let lab = &Lab::prepare("undo", 2)?;
    lab.boards().iter().try_for_each(Board::use_own_system)?;
    lab.start_all()?;
    lab.ready()?;

    let board = lab.board(1);
    let repository = Repository::init(lab, board)?;
    let mail = lab.name().dir().join("home/mail");
    std::fs::create_dir_all(&mail)?;
    let shop = &Shop {
        project: Project::new(lab, board)?,
        mail: mail.display().to_string(),
    };
    shop.project
        .write("compose.yaml", &SHOP.replace("MAIL", &shop.mail))?;
    shop.project
        .app("deploy --env DATABASE_PASSWORD=first --yes")
        .ok()?;

    shop.run("mkdir /photos/2026 && echo good | tee /db/rows /photos/2026/old.jpg /mail/old")?;
    shop.command("backup shop")?;
    contains(&shop.command("undo")?, "Nothing can be undone")?;

    // Files count as newer from the second after their backup.
    let saved = shop.run("date +%s")?;
    shop.run(&format!("test $(date +%s) -gt $(({saved} + 1))"))?;
    shop.run("echo bad >/db/rows && echo new | tee /photos/2026/wedding.jpg /mail/new")?;

    lab.part("a restore", || restore(shop))?;
    lab.part("one volume of a restore", || one_volume(shop))?;
    lab.part("a deletion and a put-back", || files(shop))?;
    lab.part("a removal", || removal(shop))?;
    lab.part("a forgotten app", || forgotten(shop))?;
    lab.part("the page", || on_the_page(shop))?;
    repository.check()
}

fn restore(shop: &Shop<'_>) -> Result<()> {
    let before = shop.files()?;
    let said = shop.command("restore --app shop --yes")?;
    contains(&said, "1 file in shop_photos is newer than this backup")?;
    contains(&said, "You can undo this for 7 days")?;
    ensure!(
        shop.run("cat /db/rows && ls /photos/2026 /mail | grep -c -e new -e wedding; true")? == "good\n0"
    );

    shop.run("echo scribbled | tee -a /photos/2026/old.jpg /mail/old")?;
    shop.undo(&shop.restore_title())?;
    ensure!(shop.files()? == before);
    Ok(())
}

fn one_volume(shop: &Shop<'_>) -> Result<()> {
    let undo = shop.newest(&shop.restore_title())?;
    shop.command(&format!("undo {undo} --delete --yes"))?;
    shop.command("restore --app shop --yes")?;

    let restore = shop.newest(&shop.restore_title())?;
    shop.command(&format!("undo {restore} --volume shop_photos --yes"))?;
    ensure!(shop.run("cat /db/rows /photos/2026/wedding.jpg")? == "good\nnew");

    shop.run("echo bad >/db/rows")?;
    shop.command("restore --app shop --without shop_photos --yes")?;
    ensure!(shop.run("cat /db/rows /photos/2026/wedding.jpg")? == "good\nnew");
    Ok(())
}

fn files(shop: &Shop<'_>) -> Result<()> {
    shop.run("echo edited >/photos/2026/old.jpg")?;
    let before = shop.files()?;

    shop.command("files rm --recursive shop_photos:/2026")?;
    ensure!(shop.run("ls /photos")?.is_empty());
    shop.undo("deletion of /2026 in shop_photos")?;
    ensure!(shop.files()? == before);

    for path in ["/2026", "/2026/old.jpg"] {
        shop.command(&format!("files put-back shop_photos:{path} --replace"))?;
        ensure!(shop.run("cat /photos/2026/old.jpg")? == "good");
        shop.undo(&format!("replacement of {path} in shop_photos"))?;
        ensure!(shop.files()? == before);
    }

    shop.run("touch /photos/secret")?;
    shop.command("files rm --for-good shop_photos:/secret")?;
    let state = shop.project.lab.board(2).state_dir();
    ensure!(lab::call("find", &[&state.to_string_lossy(), "-name", "secret"])?.is_empty());
    Ok(())
}

fn removal(shop: &Shop<'_>) -> Result<()> {
    let before = shop.files()?;
    let said = shop.command("app rm shop --volumes --yes")?;
    contains(&said, "2 files in shop_photos will go")?;
    contains(&said, "\"bramble undo\" lists the files")?;

    let (lab, worker) = (shop.project.lab, shop.project.lab.board(2));
    worker.power_off()?;
    worker.start()?;
    lab.ready()?;

    shop.undo("removal of shop")?;
    ensure!(shop.files()? == before);
    Ok(())
}

/// An app that is installed anew has another password than its database.
fn forgotten(shop: &Shop<'_>) -> Result<()> {
    let before = shop.files()?;
    shop.command("backup")?;
    let saved = shop.run("date +%s")?;
    shop.run(&format!("test $(date +%s) -gt {saved}"))?;

    shop.command("app rm shop --volumes --forget --yes")?;
    shop.project
        .app("deploy --env DATABASE_PASSWORD=second --yes")
        .ok()?;
    let declined = command(shop.project.board, "restore --app shop");
    contains(&declined.stdout, "from an earlier installation of shop")?;

    shop.command("app rm shop --volumes --forget --yes")?;
    shop.command("restore --app shop --yes")?;
    ensure!(shop.files()? == before);
    ensure!(shop.run("echo $DATABASE_PASSWORD")? == "first");
    Ok(())
}

fn on_the_page(shop: &Shop<'_>) -> Result<()> {
    let before = shop.files()?;
    shop.command("files rm shop_photos:/2026/wedding.jpg")?;
    let id = shop.newest("deletion of /2026/wedding.jpg in shop_photos")?;

    let browser = &mut page::open(shop.project.lab, shop.project.board)?;
    page::go(browser, "/storage")?;
    browser.click(&format!("#undo-{id} > summary"))?;
    page::audit(browser, "undo")?;
    browser.click(&format!("#undo-{id} [value=undo]"))?;
    browser.sees("The files are back")?;
    ensure!(shop.files()? == before);
    Ok(())
}
