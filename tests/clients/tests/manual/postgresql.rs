//! The guide to a new major version of PostgreSQL, followed with the real 17 and 18.

use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use bramble_clients::manual_page::{self, Item};
use lab::{Lab, Repository, ask::TIMEOUT, ready_images::ReadyImage};

use super::{OptionChecker, Terminal, read};

pub const PAGE: &str = "guide/postgresql";
const SHOP: &str = r#"
services:
  web:
    image: whoami
    stop_signal: SIGKILL
    depends_on: [db]
  db:
    image: postgres:17
    environment: {POSTGRES_USER: shop, POSTGRES_PASSWORD: "${PASSWORD}"}
    volumes: ["data:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s}
volumes:
  data:
"#;
const PASSWORD: &str = "correct-horse";

fn guide() -> std::io::Result<String> {
    read(&format!("{PAGE}.md"))
}

#[test]
fn rows_and_passwords_outlast_a_new_major_version() -> Result<()> {
    let lab = &Lab::up("major", 1)?;
    for tag in ["17", "18"] {
        ReadyImage::install(lab, &format!("library/postgres:{tag}"))?;
    }
    Repository::init(lab, lab.board(1))?;
    let terminal = &Terminal::new(lab)?;
    let mut checker = OptionChecker::new(terminal);
    for item in manual_page::items(&guide()?)? {
        if let Item::Check(line) = item {
            checker.check(&line)?;
        }
    }
    fs::write(terminal.folder.join("first.yaml"), SHOP)?;
    let [own, ready] =
        [("shop", "shop_db"), ("postgres", "postgres_postgres")].map(|(app, service)| Reader {
            lab,
            terminal,
            app,
            service,
        });
    // Both readers mostly wait.
    thread::scope(|scope| {
        let other = scope.spawn(|| {
            ready.change_version("install postgres")?;
            ready.follow("Clean up")?;
            ready.has_rows_in(18)
        });
        own.change_version("deploy shop --file first.yaml")?;
        own.follow("Go back")?;
        own.has_rows_in(17)?;
        other.join().ok().context("the ready app's reader panicked")?
    })
}

/// A reader of the guide, whose app and database user have one name.
struct Reader<'a> {
    lab: &'a Lab,
    terminal: &'a Terminal<'a>,
    app: &'a str,
    service: &'a str,
}

impl Reader<'_> {
    fn change_version(&self, install: &str) -> Result<()> {
        self.terminal
            .shell(&format!("bramble app {install} --env PASSWORD={PASSWORD}"))
            .ok()?;
        self.ask("CREATE TABLE orders AS SELECT generate_series(1, 1000)")?;
        self.has_rows_in(17)?;
        self.follow("Steps")?;
        self.has_rows_in(18)
    }

    /// Types a section's commands, and makes the replacements of its tables in the app's file.
    fn follow(&self, heading: &str) -> Result<()> {
        let page = guide()?
            .replace("shop_db", self.service)
            .replace("shop", self.app)
            .replace("home-", "board-");
        let section = page.split("\n## ").find(|section| section.starts_with(heading));
        for paragraph in section
            .with_context(|| format!("no section {heading}"))?
            .split("\n\n")
        {
            for row in paragraph.lines() {
                if let ["| ", old, " | ", new, ..] = row.trim().split('`').collect::<Vec<_>>()[..] {
                    self.replace(old, new)?;
                }
            }
            for item in manual_page::items(paragraph)? {
                if let Item::Run(line) = item {
                    println!("{line}");
                    self.terminal.ensure_runnable(&line)?;
                    self.terminal.shell(&line).ok()?;
                }
            }
        }
        Ok(())
    }

    fn replace(&self, old: &str, new: &str) -> Result<()> {
        let path = self.terminal.folder.join(format!("{}.yaml", self.app));
        let file = fs::read_to_string(&path)?;
        ensure!(file.contains(old), "{old} is not in:\n{file}");
        Ok(fs::write(path, file.replace(old, new))?)
    }

    /// Connects by TCP, which needs the password.
    fn ask(&self, statement: &str) -> Result<String> {
        let Self { app, service, .. } = self;
        let line = format!(
            "docker exec $(docker ps -qf name={service}) psql postgresql://{app}:{PASSWORD}@127.0.0.1 -Atc \"{statement}\""
        );
        self.lab
            .wait_for(statement, TIMEOUT, || self.terminal.shell(&line).ok().map(Some))
    }

    fn has_rows_in(&self, version: u8) -> Result<()> {
        let found =
            self.ask("SELECT current_setting('server_version_num')::int / 10000, count(*) FROM orders")?;
        ensure!(
            found == format!("{version}|1000"),
            "{} has the version and rows {found}",
            self.app
        );
        Ok(())
    }
}
