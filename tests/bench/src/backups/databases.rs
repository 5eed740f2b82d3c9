//! Large, busy databases. Each transaction adds an amount to a random account, and records the amount and the time in a history.

use anyhow::{Context as _, Result, ensure};
use lab::ask::{docker, words};
use lab::{Board, Lab, Postgres};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::Background;
use super::files::create_volume;
use crate::TIMEOUT;

/// The name of a database's container, and of its volume.
pub const NAME: &str = "database";

/// A database whose table or view `commits` has each transaction's time in the column `seconds`.
pub trait Database {
    fn query(&self, statements: &str) -> Result<String>;

    /// Stops the database, and directs queries to the restored files of its volume.
    fn switch_to(&mut self, restored: &Path) -> Result<()>;

    /// Looks for damaged pages, and for pages of different moments.
    fn verify(&self) -> Result<()>;
}

fn check_sums(row: &str) -> Result<()> {
    let (first, others) = row.split_once('|').unwrap_or_default();
    let are_equal = !first.is_empty() && others.split('|').all(|sum| sum == first);
    ensure!(
        are_equal,
        "the sums of the balances and of the history differ: {row}"
    );
    Ok(())
}

/// PostgreSQL with 2 GB, under pgbench.
pub struct Postgresql<'a> {
    board: &'a Board,
    clients: Postgres,
    pgbench: Option<Background>,
}

impl<'a> Postgresql<'a> {
    /// `rate`: transactions a second.
    pub fn start(lab: &'a Lab, rate: u32) -> Result<Self> {
        let mut database = Self {
            board: lab.board(1),
            clients: Postgres::install(lab)?,
            pgbench: None,
        };
        database.serve(NAME, NAME)?;
        database.run(
            "pgbench",
            &words("--initialize --init-steps=dtgp --scale=130 --quiet"),
        )?;
        database.query(
            "CREATE VIEW commits AS SELECT extract(epoch FROM mtime) AS seconds FROM pgbench_history",
        )?;
        let mut pgbench = database.clients.client("pgbench")?;
        pgbench.args([
            "--no-vacuum",
            "--client=4",
            "--time=86400",
            &format!("--rate={rate}"),
        ]);
        database.pgbench = Some(Background(pgbench.stdout(Stdio::null()).spawn()?));
        Ok(database)
    }

    /// Starts a server on a volume or a folder.
    fn serve(&self, name: &str, source: &str) -> Result<()> {
        let mount = format!("--volume={source}:/data");
        let run = [
            "run",
            "--detach",
            "--network=host",
            "--name",
            name,
            &mount,
            Postgres::IMAGE,
        ];
        self.board.docker(&run).ok()?;
        let answered = lab::wait_for("PostgreSQL", TIMEOUT, || self.query("SELECT 1").map(Some));
        answered
            .map(drop)
            .with_context(|| self.board.docker(&["logs", "--tail=20", name]).stderr)
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Result<String> {
        lab::run(
            self.clients
                .client(program)?
                .args(arguments)
                .stderr(Stdio::piped()),
        )
        .ok()
    }
}

impl Database for Postgresql<'_> {
    fn query(&self, statements: &str) -> Result<String> {
        self.run(
            "psql",
            &[
                "--no-psqlrc",
                "--tuples-only",
                "--no-align",
                "--command",
                statements,
            ],
        )
    }

    fn switch_to(&mut self, restored: &Path) -> Result<()> {
        drop(self.pgbench.take());
        docker(self.board, &format!("kill {NAME}"))?;
        docker(self.board, &format!("wait {NAME}"))?;
        self.serve("restored", &restored.to_string_lossy())
    }

    fn verify(&self) -> Result<()> {
        check_sums(&self.query(
            "SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers), \
             (SELECT sum(bbalance) FROM pgbench_branches), (SELECT sum(delta) FROM pgbench_history)",
        )?)?;
        self.run(
            "pg_amcheck",
            &words("--install-missing --jobs=2 --database=postgres"),
        )?;
        // A base backup verifies the checksum of every page.
        let options = words("--target=blackhole --wal-method=none --checkpoint=fast --no-manifest");
        self.run("pg_basebackup", &options).map(drop)
    }
}

const SQLITE_FILE: &str = "bank.db";
/// Each account fills a page.
const SQLITE_SCHEMA: &str = "
    CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, filler);
    CREATE TABLE commits (account, amount, seconds);
    INSERT INTO accounts SELECT value, 0, randomblob(4000) FROM generate_series(0, 249999);
    CREATE TRIGGER book AFTER INSERT ON commits BEGIN
        UPDATE accounts SET balance = balance + new.amount, filler = randomblob(4000) WHERE id = new.account;
    END;
    PRAGMA journal_mode = WAL;";
/// Feeds transactions to the command in its arguments.
const SQLITE_WRITER: &str = r#"
    while echo "INSERT INTO commits VALUES (abs(random() % 250000), random() % 5000, unixepoch('subsec'));"; do
        usleep $INTERVAL
    done | "$@""#;

/// SQLite with one file of 1 GB and a write-ahead log.
pub struct Sqlite<'a> {
    board: &'a Board,
    /// The command of SQLite's shell, which brings its own libraries and so runs in any container.
    shell: Vec<String>,
    folder: PathBuf,
}

impl<'a> Sqlite<'a> {
    /// `rate`: the most transactions a second.
    pub fn start(lab: &'a Lab, rate: u32) -> Result<Self> {
        ensure!(
            std::env::consts::ARCH == "x86_64",
            "the benchmark of SQLite only runs on amd64"
        );
        let (board, root) = (lab.board(1), lab::packages::debian_with_libraries(&["sqlite3"])?);
        let root = root.display();
        let libraries = format!("{root}/usr/lib/x86_64-linux-gnu");
        let (loader, program) = (
            format!("{libraries}/ld-linux-x86-64.so.2"),
            format!("{root}/usr/bin/sqlite3"),
        );
        let shell = [
            loader.as_str(),
            "--library-path",
            &libraries,
            &program,
            "-bail",
            "-cmd",
            ".timeout 60000",
        ];
        let database = Self {
            board,
            shell: shell.map(str::to_owned).to_vec(),
            folder: create_volume(board, NAME)?,
        };
        database.query(SQLITE_SCHEMA)?;
        let interval = 1_000_000 / rate;
        let options = format!(
            "run --detach --name {NAME} --volume {NAME}:/data --workdir /data --env INTERVAL={interval}"
        );
        let mount = format!("--volume={root}:{root}:ro");
        let mut run = words(&options);
        run.extend([mount.as_str(), "busybox", "sh", "-c", SQLITE_WRITER, "sh"]);
        run.extend(shell);
        run.push(SQLITE_FILE);
        board.docker(&run).ok()?;
        Ok(database)
    }
}

impl Database for Sqlite<'_> {
    fn query(&self, statements: &str) -> Result<String> {
        let mut command = Command::new(&self.shell[0]);
        command.args(&self.shell[1..]).arg(self.folder.join(SQLITE_FILE));
        lab::run(command.arg(statements)).ok()
    }

    fn switch_to(&mut self, restored: &Path) -> Result<()> {
        restored.clone_into(&mut self.folder);
        docker(self.board, &format!("kill {NAME}")).map(drop)
    }

    fn verify(&self) -> Result<()> {
        let found = self.query("PRAGMA integrity_check")?;
        ensure!(found == "ok", "SQLite's integrity check failed: {found}");
        check_sums(
            &self.query("SELECT (SELECT sum(balance) FROM accounts), (SELECT sum(amount) FROM commits)")?,
        )
    }
}
