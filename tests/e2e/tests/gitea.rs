//! Gitea with PostgreSQL as one app: a failed migration is undone, and the protected app outlives a power cut.

use crate::compose_apps::Project;
use crate::held_backup::HeldBackup;
use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, page};
use lab::ready_images::ReadyImage;
use lab::{Lab, Repository};
use serde_json::Value;

const FILE: &str = r#"
name: git
x-deploy: &deploy
  labels: {bramble.update: notify, bramble.update.healthy_time: 2s}
  placement: {constraints: [node.hostname == board-2]}
  update_config: {monitor: 1s}
  rollback_config: {monitor: 1s}
services:
  web:
    image: gitea/gitea:1-rootless
    environment:
      GITEA__database__DB_TYPE: postgres
      GITEA__database__HOST: db
      GITEA__database__NAME: gitea
      GITEA__database__USER: gitea
      GITEA__database__PASSWD: ${DATABASE_PASSWORD}
      GITEA__security__INSTALL_LOCK: "true"
      GITEA__security__PASSWORD_HASH_ALGO: pbkdf2_v1
    ports: ["3000:3000"]
    volumes: [files:/var/lib/gitea, ./settings:/etc/gitea]
    depends_on: [db]
    healthcheck: {test: "wget -qO /dev/null http://127.0.0.1:3000/api/healthz", interval: 5s, start_interval: 1s, timeout: 60s}
    deploy: *deploy
  db:
    image: postgres:17
    environment: {POSTGRES_USER: gitea, POSTGRES_PASSWORD: "${DATABASE_PASSWORD}"}
    volumes: [rows:/var/lib/postgresql/data]
    healthcheck: {test: "pg_isready --host 127.0.0.1 --username gitea", interval: 5s, start_interval: 1s, timeout: 60s}
    stop_signal: SIGKILL
    deploy: *deploy
volumes: {files: {}, rows: {}}
"#;
pub const GOOD_RELEASE: &str = "test -e /etc/gitea/installed || { gitea migrate; \
    gitea admin user create --admin --username owner --password correct-horse --email owner@home.local --must-change-password=false; \
    touch /etc/gitea/installed; }; exec gitea web";
/// It changes rows and files, and then fails.
const BAD_RELEASE: &str = "gitea admin user change-password --username owner --password migrated-halfway; \
    rm -r /var/lib/gitea/data/gitea-repositories/owner; exit 3";

struct Site<'a> {
    project: Project<'a>,
    web: ReadyImage,
    db: ReadyImage,
}

impl<'a> Site<'a> {
    fn new(lab: &'a Lab) -> Result<Self> {
        let site = Self {
            project: Project::new(lab, lab.board(1))?,
            web: ReadyImage::install(lab, "gitea/gitea")?,
            db: ReadyImage::install(lab, "library/postgres")?,
        };
        site.web.release(lab, GOOD_RELEASE)?;
        Ok(site)
    }

    /// Runs the app on board-2, and gives it a repository that has a file.
    fn start(&self, file: &str) -> Result<()> {
        let project = &self.project;
        project.write("compose.yaml", file)?;
        project
            .app("deploy --detach --env DATABASE_PASSWORD=battery-staple")
            .ok()?;
        project
            .lab
            .wait_for("Gitea", TIMEOUT * 2, || self.ask("version", None).map(Some))
            .with_context(|| self.log())?;
        self.ask(
            "user/repos",
            Some(r#"{"name":"notes","auto_init":true,"readme":"Default","license":"MIT"}"#),
        )
        .with_context(|| self.log())
        .map(drop)
    }

    fn log(&self) -> String {
        bramble_e2e::script(self.project.board, "docker service logs --tail 20 git_web 2>&1")
            .unwrap_or_default()
    }

    fn ask(&self, path: &str, body: Option<&str>) -> Result<String> {
        let board = self.project.board;
        let url = format!("http://{}:3000/api/v1/{path}", board.address());
        let mut words = vec![
            "curl",
            "-qsS",
            "--fail-with-body",
            "--max-time",
            "120",
            "--noproxy",
            "*",
            "-u",
            "owner:correct-horse",
            &url,
        ];
        words.extend(body.into_iter().flat_map(|body| ["--json", body]));
        board.sh(&words).ok()
    }

    fn add_issues(&self, count: usize) -> Result<()> {
        (0..count).try_for_each(|_| {
            self.ask("repos/owner/notes/issues", Some(r#"{"title":"a row"}"#))
                .map(drop)
        })
    }

    /// Checks the first Gitea that answers.
    fn has(&self, issues: usize) -> Result<()> {
        let listed = self.project.lab.wait_for("Gitea", TIMEOUT * 2, || {
            self.ask("repos/owner/notes/issues", None).map(Some)
        });
        let listed: Vec<Value> = serde_json::from_str(&listed.with_context(|| self.log())?)?;
        ensure!(
            listed.len() == issues,
            "{} of {issues} issues are left",
            listed.len()
        );
        contains(&self.ask("repos/owner/notes/raw/LICENSE", None)?, "MIT License")
    }

    fn images(&self) -> Result<String> {
        docker(
            self.project.board,
            "service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Image}} git_db git_web",
        )
    }
}

#[test]
#[ignore = "takes minutes: cargo lab test gitea::"]
fn a_failed_migration_is_undone_with_every_row_and_file() -> Result<()> {
    let lab = &Lab::up("gitea", 2)?;
    let site = &Site::new(lab)?;
    site.start(FILE)?;
    let repository = Repository::init(lab, lab.board(1))?;
    site.add_issues(5)?;
    let before = site.images()?;
    let digests = [
        site.db.release(lab, "newer")?,
        site.web.release(lab, BAD_RELEASE)?,
    ];
    contains(
        &site.project.app("update git").fails()?,
        "update git (2 services) failed: rolled back for git_web",
    )?;
    ensure!(site.images()? == before, "not all images went back");
    lab.wait_for("the damage", TIMEOUT, || {
        contains(&format!("{:?}", site.ask("user", None)), "401").map(Some)
    })?;
    let browser = &mut page::open(lab, lab.board(1))?;
    let backup = HeldBackup::start(lab, lab.board(1))?;
    page::counting(browser, "a failed update", 2, |browser| {
        browser.click("#attention [id^=restore-] summary")?;
        page::audit(browser, "failed-update")?;
        browser.click("#attention [value=restore]")?;
        page::is_done(browser)
    })?;
    backup.finish()?;
    page::has_no_complaints(browser)?;
    site.has(5)?;

    let fixed = site.web.release(lab, &format!("{GOOD_RELEASE} # fixed"))?;
    contains(
        &site.project.app("update git").ok()?,
        "update git (2 services): done",
    )?;
    [&digests[0], &fixed]
        .into_iter()
        .try_for_each(|digest| contains(&site.images()?, digest))?;
    site.has(5)?;
    repository.check()
}

/// A pull takes an emulated board minutes, so both boards pull at the same time.
fn pull_on_machines(lab: &Lab) -> Result<()> {
    let pull = |number| {
        ["postgres:17", "gitea/gitea:1-rootless"]
            .iter()
            .try_for_each(|image| docker(lab.board(number), &format!("pull -q {image}")).map(drop))
    };
    std::thread::scope(|scope| {
        let other = scope.spawn(|| pull(3));
        pull(2).and(other.join().expect("the pull on board-3"))
    })
}

#[test]
#[ignore = "needs boards that are machines: tests/vm/run protected-app"]
fn on_machines_a_protected_app_outlives_a_power_cut() -> Result<()> {
    std::env::var_os("MACHINE_DAEMON").context("run this test with tests/vm/run protected-app")?;
    let lab = &Lab::up("gitea-machines", 3)?;
    // Its kernel has no DRBD.
    docker(lab.board(1), "node update --availability pause board-1")?;
    let site = &Site::new(lab)?;
    pull_on_machines(lab)?;
    // Each check takes an emulated processor seconds.
    site.start(&FILE.replace(
        "interval: 5s, start_interval: 1s",
        "interval: 60s, start_interval: 10s",
    ))?;
    site.add_issues(2)?;
    contains(&site.project.app("show git").ok()?, "would not survive")?;
    contains(
        &site
            .project
            .app("protect git --size git_files=128m --size git_settings=64m --size git_rows=256m")
            .ok()?,
        "It would survive the loss of a board.",
    )?;
    site.has(2)?;
    site.add_issues(3)?;
    let database = bramble_e2e::settled(lab, lab.board(1), "git_db", 1)?;
    let board = docker(
        lab.board(1),
        &format!(
            "node inspect --format {{{{.Description.Hostname}}}} {}",
            database[0]["NodeID"].as_str().unwrap_or_default()
        ),
    )?;
    lab.boards()
        .iter()
        .find(|one| one.name() == board)
        .context("the database's board")?
        .power_off()?;
    site.has(5)
}
