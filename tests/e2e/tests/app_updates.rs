//! PostgreSQL follows its tag in a registry with a password: a good release, and one that changes the rows and crashes.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, contains, docker, leader, refused, settled};
use lab::inboxes::Inboxes;
use lab::{Board, Lab, Postgres, Repository, run};
use serde_json::{Value, json};
use std::path::PathBuf;

/// `sesame`, as the registry keeps it (bcrypt).
const PASSWORDS: &str = "ali:$2y$05$abcdefghijklmnopqrstuuKcS.CYWVYVaLiiCKrrc0A5s3mGesJ9O\n";
pub const BAD_RELEASE: &str =
    "echo \"UPDATE records SET note = 'migrated'\" | postgres --single -c jit=off postgres; exit 3";

struct Site<'a> {
    lab: &'a Lab,
    board: &'a Board,
    postgres: Postgres,
    passwords: PathBuf,
}

#[test]
#[ignore = "takes a minute: cargo lab test postgresql_updates_itself"]
fn postgresql_updates_itself_and_comes_back_from_a_bad_release() -> Result<()> {
    let lab = &Lab::up("app-updates", 3)?;
    // It accepts connections, and never answers.
    let silent = lab.listen()?;
    let site = &Site::start(lab)?;
    let image = format!("{}/app:1@sha256:{}", silent.local_addr()?, "0".repeat(64));
    let create = "service create -d --name stuck --replicas 0 --no-resolve-image --label bramble.update=auto";
    docker(site.board, &format!("{create} {image}"))?;

    lab.part("labels", || misplaced_labels_are_reported(site))?;
    lab.part("only telling", || newer_image_is_announced(site))?;
    lab.part("a good release", || {
        update_needs_a_backup_and_survives_its_leader(site)
    })?;
    lab.part("a bad release", || bad_release_is_rolled_back(site))?;
    lab.part("the owner is told", || owner_is_told(site))?;
    lab.part("the data of before", || {
        offered_restore_works_after_a_nightly_backup(site)
    })?;
    lab.part("registries that refuse or hang", || {
        std::fs::write(&site.passwords, PASSWORDS.replace("ali:", "other:"))?;
        contains(&bramble(site.board, &["app", "check", "db"]).fails()?, "db")?;
        contains(&site.condition("db", "app-check-failed")?, "pull access denied")?;
        contains(&site.condition("stuck", "app-check-failed")?, "does not answer")
    })
}

fn owner_is_told(site: &Site<'_>) -> Result<()> {
    let inboxes = Inboxes::start(site.lab)?;
    bramble(site.board, &["alert", "set", "--wait", "1s"]).ok()?;
    bramble(site.board, &["alert", "add", "ntfy", &inboxes.open_url("apps")]).ok()?;
    site.lab.wait_for("the alert", TIMEOUT, || {
        contains(
            &format!("{:?}", inboxes.topic("open-apps")?),
            "bramble restore --before-update db",
        )
        .map(Some)
    })
}

impl<'a> Site<'a> {
    fn start(lab: &'a Lab) -> Result<Self> {
        let postgres = Postgres::install(lab)?;
        // Not the leader, so that steps and their login cross the network.
        let board = lab.board(leader(lab, lab.board(1))? % 3 + 1);
        let (server, folder) = (
            format!("{}:5001", board.address()),
            board.state_dir().join("private"),
        );
        let (passwords, settings) = (folder.join("passwords"), folder.join("settings.yml"));
        std::fs::create_dir_all(&folder)?;
        std::fs::write(&passwords, PASSWORDS)?;
        let text = json!({
            "version": 0.1,
            "log": { "level": "warn", "accesslog": { "disabled": true } },
            "storage": { "filesystem": { "rootdirectory": lab.name().dir().join("registry") } },
            "auth": { "htpasswd": { "realm": "lab", "path": passwords } },
            "http": { "addr": server, "secret": "lab" },
        });
        std::fs::write(&settings, text.to_string())?;
        let start = format!("docker-registry serve {} >/dev/null 2>&1 &", settings.display());
        board.sh(&["sh", "-c", &start]).ok()?;
        let login = format!("login -u ali -p sesame {server}");
        lab.wait_for("the registry", TIMEOUT, || docker(board, &login).map(Some))?;
        let create = format!(
            "service create -d --name db --with-registry-auth --constraint node.hostname=={} --publish 5432:5432 \
             --mount source=rows,target=/data --rollback-monitor 1s --update-monitor 1s --label bramble.update=notify \
             --label bramble.update.interval=1s --label bramble.update.healthy_time=1h {server}/library/{}",
            board.name(),
            Postgres::IMAGE
        );
        docker(board, &create)?;
        docker(board, &format!("logout {server}"))?;
        let site = Self {
            lab,
            board,
            postgres,
            passwords,
        };
        site.ask("CREATE TABLE records AS SELECT generate_series(1, 100), 'original' AS note")?;
        Ok(site)
    }

    /// Runs a statement once PostgreSQL answers.
    fn ask(&self, statement: &str) -> Result<String> {
        let psql = |statement: &str| {
            let mut psql = self.postgres.client("psql")?;
            run(psql.args([
                "--no-psqlrc",
                "--tuples-only",
                "--no-align",
                "--command",
                statement,
            ]))
            .ok()
        };
        self.lab
            .wait_for("PostgreSQL", TIMEOUT, || psql("SELECT 1").map(Some))?;
        psql(statement).context("see postgresql.log among the lab's logs")
    }

    fn has_rows(&self, expected: &str) -> Result<()> {
        let found = self.ask("SELECT count(*), note FROM records GROUP BY note")?;
        ensure!(found == expected, "the rows are {found}, not {expected}");
        Ok(())
    }

    fn get(&self, path: &str) -> Result<Value> {
        self.board.api("GET", path, None)?.ok()?.json()
    }

    /// Waits until a part of a route's answer exists, and returns that part.
    fn wait(&self, what: &str, path: &str, find: impl Fn(&Value) -> Option<&Value>) -> Result<Value> {
        self.lab.wait_for(what, TIMEOUT, || {
            let answer = self.get(path)?;
            let found = find(&answer).with_context(|| answer.to_string())?;
            Ok(Some(found.clone()))
        })
    }

    fn condition(&self, service: &str, kind: &str) -> Result<String> {
        let is_meant = |one: &&Value| one["Kind"] == kind && one["Subject"]["Name"] == service;
        let found = self.wait(kind, "/bramble/conditions", |all| {
            all.as_array()?.iter().find(is_meant)
        })?;
        Ok(found.to_string())
    }

    fn state_becomes(&self, state: &str) -> Result<Value> {
        self.wait(state, "/bramble/apps/db", |app| {
            Some(app).filter(|app| app["State"] == state)
        })
    }

    fn last_operation(&self, field: &str, value: &str) -> Result<Value> {
        self.wait(value, "/bramble/operations", |all| {
            all.as_array()?.last().filter(|one| one["Status"][field] == value)
        })
    }

    /// Waits until the leader has polled the registry twice more.
    fn polls_pass(&self) -> Result<()> {
        for _ in 0..2 {
            let last = self.get("/bramble/apps/db")?["Check"]["At"].clone();
            self.wait("a poll", "/bramble/apps/db", |app| {
                app["Check"].get("At").filter(|at| **at != last)
            })?;
        }
        Ok(())
    }

    fn label(&self, label: &str) -> Result<()> {
        let words = ["service", "update", "-d", "--label-add", label, "db"];
        bramble_e2e::insist(self.lab, self.board, &words).map(drop)
    }

    /// The image of the running task.
    fn image(&self) -> Result<String> {
        let tasks = settled(self.lab, self.board, "db", 1)?;
        Ok(tasks[0]["Spec"]["ContainerSpec"]["Image"].to_string())
    }
}

fn misplaced_labels_are_reported(site: &Site<'_>) -> Result<()> {
    let line = "service update -d --label-add bramble.update.window=noon db";
    contains(&refused(site.board, line)?, "invalid window noon")?;
    let body = json!({ "Image": "whoami", "Labels": { "bramble.update": "auto" } }).to_string();
    docker(site.board, "pull -q whoami")?;
    let created = site.board.api("POST", "/containers/create", Some(&body))?.ok()?;
    contains(&created.body, "only services update themselves")
}

fn newer_image_is_announced(site: &Site<'_>) -> Result<()> {
    site.state_becomes("current")?;
    contains(
        &bramble(site.board, &["app", "update", "db"]).ok()?,
        "db is up to date",
    )?;
    let (image, service) = (site.image()?, site.get("/services/db")?);
    site.polls_pass()?;
    ensure!(
        site.get("/services/db")? == service,
        "a poll without news has written"
    );
    let digest = site.postgres.release(site.lab, "exec start-postgresql")?;
    contains(&site.condition("db", "app-update-available")?, "\"hint\"")?;
    let listed = bramble(site.board, &["app", "check", "db"]).ok()?;
    contains(&listed, &format!("{} is available", &digest[7..19]))?;
    ensure!(site.image()? == image, "the service was updated unasked");
    Ok(())
}

fn update_needs_a_backup_and_survives_its_leader(site: &Site<'_>) -> Result<()> {
    let (lab, board, old) = (site.lab, site.board, site.image()?);
    site.label("bramble.update=auto")?;
    contains(
        &site.condition("db", "app-update-blocked")?,
        "bramble backup init",
    )?;
    contains(
        &bramble(board, &["app", "update", "db"]).fails()?,
        "no backups are set up",
    )?;
    Repository::init(lab, board)?;
    site.last_operation("Phase", "watching")?;
    lab.wait_for("the new task", TIMEOUT, || {
        Ok((site.image()? != old).then_some(()))
    })?;
    let leader = lab.board(leader(lab, board)?);
    leader.kill()?;
    leader.start()?;
    lab.ready()?;
    site.label("bramble.update.healthy_time=1s")?;
    site.last_operation("State", "done")?;
    site.state_becomes("current")?;
    site.has_rows("100|original")
}

fn bad_release_is_rolled_back(site: &Site<'_>) -> Result<()> {
    let good = site.image()?;
    site.label("bramble.update.healthy_time=1h")?;
    site.postgres.release(site.lab, BAD_RELEASE)?;
    let warning = site.condition("db", "app-update-failed")?;
    for part in [
        "\"warning\"",
        "non-zero exit (3)",
        "bramble restore --before-update db",
    ] {
        contains(&warning, part)?;
    }
    let failed = site.last_operation("State", "failed")?;
    ensure!(site.image()? == good, "the old image does not run");
    // Nothing is restored unasked.
    site.has_rows("100|migrated")?;
    site.state_becomes("skipped")?;
    println!("{}", bramble(site.board, &["app"]).ok()?);
    ensure!(
        site.last_operation("State", "failed")? == failed,
        "the digest was retried"
    );
    Ok(())
}

fn offered_restore_works_after_a_nightly_backup(site: &Site<'_>) -> Result<()> {
    let board = site.board;
    // Half a day away: the test starts the nightly backup itself.
    let hour = (std::time::UNIX_EPOCH.elapsed()?.as_secs() / 3600 + 12) % 24;
    bramble(
        board,
        &["backup", "--schedule", &format!("{hour}:00"), "--keep", "1"],
    )
    .ok()?;
    let (id, nightly) = (
        "n".repeat(25),
        json!({ "Backup": { "Volumes": ["rows"], "Nightly": true } }),
    );
    let path = format!("/bramble/operations/{id}");
    board.api("PUT", &path, Some(&nightly.to_string()))?.ok()?;
    bramble(board, &["operation", "follow", &id]).ok()?;
    // Snapshots of the last 48 hours stay, whatever the retention.
    let left = std::fs::read_dir(site.lab.name().dir().join("usb/snapshots"))?.count();
    ensure!(left == 3, "{left} snapshots are left");

    contains(
        &bramble(board, &["app", "restore", "db"]).fails()?,
        "nothing was changed",
    )?;
    println!("{}", bramble(board, &["app", "restore", "db", "--yes"]).ok()?);
    site.has_rows("100|original")?;
    site.polls_pass()?;
    let app = site.state_becomes("skipped")?;
    ensure!(app["Updates"]["Failure"].is_null(), "the warning stays: {app}");
    contains(&site.last_operation("State", "done")?.to_string(), "RestoreApp")?;
    bramble(board, &["app", "dismiss", "db"]).ok()?;

    let restore = crate::undo::newest(site.lab, board, "restore of rows")?;
    bramble(board, &["undo", &restore, "--yes"]).ok()?;
    site.has_rows("100|migrated")
}
