//! PostgreSQL in a stack file without constraints keeps its rows, whatever happens to its task, its board and the cluster.

use anyhow::{Context as _, Result, ensure};
use bramble_e2e::{TIMEOUT, bramble, docker, manager_and_worker, notice_soon, running, settled, until};
use lab::{Board, Lab, Postgres, Repository, run, run_with};
use serde_json::Value;
use std::fs;

const SERVICE: &str = "app_db";
const STACK: &str = r#"
services:
  db:
    image: IMAGE
    environment: {RELEASE: "NUMBER"}
    ports: ["5432:5432"]
    volumes: ["rows:/data"]
volumes: {rows: {}}
"#;
/// Rows that are added after each event.
const BATCH: usize = 100;

struct Database<'a> {
    lab: &'a Lab,
    clients: Postgres,
    rows: usize,
}

#[test]
fn postgresql_keeps_its_rows() -> Result<()> {
    let lab = &Lab::prepare("database", 2)?;
    // The daemon takes the join key off a card.
    let cards = lab.boards().iter().map(|board| fs::read(board.config()));
    let cards = cards.collect::<std::io::Result<Vec<_>>>()?;
    lab.start_all()?;
    lab.ready()?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let mut database = Database::start(lab, manager, worker)?;

    lab.part("an update", || {
        let old = settled(lab, manager, SERVICE, 1)?;
        deploy(manager, 2)?;
        replaced(lab, manager, &old[0])?;
        database.check()
    })?;
    lab.part("stack rm and deploy", || {
        docker(manager, "stack rm app")?;
        until(lab, worker, "ps -aq --filter name=app_", str::is_empty)?;
        until(lab, manager, "network ls -q --filter name=app_", str::is_empty)?;
        deploy(manager, 3)?;
        database.check()
    })?;
    lab.part("a power cut", || {
        notice_soon(manager)?;
        worker.power_off()?;
        until(lab, manager, "node ls", |nodes| nodes.contains("Down"))?;
        until(lab, manager, "service ps --no-trunc app_db", |tasks| {
            tasks.contains("app_rows") && tasks.contains("Pending")
        })?;
        docker(manager, "swarm update --dispatcher-heartbeat 5s")?;
        worker.start()?;
        database.check()
    })?;
    lab.part("a drain", || {
        let old = settled(lab, manager, SERVICE, 1)?;
        docker(
            manager,
            &format!("node update --availability drain {}", worker.name()),
        )?;
        let new = replaced(lab, manager, &old[0])?;
        ensure!(new["NodeID"] != old[0]["NodeID"], "it stays on the drained board");
        database.check()
    })?;
    lab.part("a fire", || {
        let repository = Repository::init(lab, manager)?;
        bramble(manager, &["backup"]).ok()?;
        repository.check()?;
        restore_on_new_cards(lab, &cards, &repository)?;
        database.check()
    })
}

impl<'a> Database<'a> {
    /// Starts it on the worker, which then gets more tasks than the manager: without its volume, its next task would go to the manager.
    fn start(lab: &'a Lab, manager: &Board, worker: &Board) -> Result<Self> {
        let clients = Postgres::install(lab)?;
        let offer = |availability| format!("node update --availability {availability} {}", manager.name());
        docker(manager, &offer("pause"))?;
        deploy(manager, 1)?;
        let ballast = format!(
            "service create -d --name ballast --replicas 2 --constraint node.hostname=={} whoami",
            worker.name()
        );
        docker(manager, &ballast)?;
        settled(lab, manager, SERVICE, 1)?;
        docker(manager, &offer("active"))?;
        let mut database = Database {
            lab,
            clients,
            rows: 0,
        };
        database.wait()?;
        database.ask("CREATE TABLE records (number integer PRIMARY KEY)")?;
        database.check()?;
        Ok(database)
    }

    fn ask(&self, statement: &str) -> Result<String> {
        let mut psql = self.clients.client("psql")?;
        psql.args([
            "--no-psqlrc",
            "--tuples-only",
            "--no-align",
            "--command",
            statement,
        ]);
        run(&mut psql)
            .ok()
            .context("see postgresql.log among the lab's logs")
    }

    fn wait(&self) -> Result<()> {
        let answers = || self.ask("SELECT 1").map(Some);
        self.lab.wait_for("PostgreSQL", TIMEOUT, answers).map(drop)
    }

    /// Checks that the first server that answers has all rows, and adds more.
    fn check(&mut self) -> Result<()> {
        self.wait()?;
        let found = self.ask("SELECT count(*) FROM records");
        let found = found.context("PostgreSQL runs without its table")?;
        ensure!(
            found == self.rows.to_string(),
            "{found} of {} rows are left",
            self.rows
        );
        let (first, last) = (self.rows + 1, self.rows + BATCH);
        self.ask(&format!(
            "INSERT INTO records SELECT generate_series({first}, {last})"
        ))?;
        self.rows = last;
        Ok(())
    }
}

fn deploy(board: &Board, release: u32) -> Result<()> {
    let file = board.state_dir().with_file_name("stack.yml");
    let stack = STACK.replace("IMAGE", Postgres::IMAGE);
    fs::write(&file, stack.replace("NUMBER", &release.to_string()))?;
    docker(
        board,
        &format!("stack deploy --compose-file {} app", file.display()),
    )
    .map(drop)
}

/// Waits for the running task that replaces `old`.
fn replaced(lab: &Lab, board: &Board, old: &Value) -> Result<Value> {
    lab.wait_for("the next task of the database", TIMEOUT, || {
        let mut tasks = running(board, SERVICE)?.into_iter();
        Ok(tasks.find(|task| task["ID"] != old["ID"]))
    })
}

/// The steps of "After a fire" in the manual of backups.
fn restore_on_new_cards(lab: &Lab, cards: &[Vec<u8>], repository: &Repository) -> Result<()> {
    lab.power_off_all()?;
    for (board, card) in lab.boards().iter().zip(cards) {
        fs::remove_dir_all(board.state_dir())?;
        fs::write(board.config(), card)?;
    }
    let first = lab.board(1);
    first.start()?;
    until(lab, first, "version", |_| true)?;
    let key = first.state_dir().with_file_name("key");
    fs::write(&key, repository.key())?;
    let (program, folder) = (first.daemon(), repository.folder().to_string_lossy());
    let mut restore = first.command(&[&program.to_string_lossy(), "restore", "--cluster", &folder])?;
    run_with(&mut restore, fs::File::open(key)?.into()).ok()?;
    until(lab, first, "service ls", |services| services.contains(SERVICE))?;
    lab.board(2).start()
}
