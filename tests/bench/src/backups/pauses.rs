//! How long a backup to a distant server pauses a large, busy database, and whether restic restores that database intact.

use anyhow::{Context as _, Result, ensure};
use lab::ask::bramble;
use lab::{Board, Lab};

use super::databases::{Database, NAME, Postgresql, Sqlite};
use super::files::data_of;
use super::freezer::Freezer;
use super::server::Server;
use super::usage::Usage;
use crate::{TIMEOUT, Tell};

pub const COLUMNS: [&str; 2] = ["first backup", "later backups"];

#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Program {
    Postgresql,
    Sqlite,
}

/// Makes a first backup and `rounds` more, at `rate` transactions a second.
pub fn all(lab: &Lab, program: Program, rate: u32, rounds: usize, tell: Tell<'_>) -> Result<()> {
    let (board, server) = (lab.board(1), Server::start(lab, false)?);
    let repository = server.init(board, NAME)?;
    let mut database: Box<dyn Database + '_> = match program {
        Program::Postgresql => Box::new(Postgresql::start(lab, rate)?),
        Program::Sqlite => Box::new(Sqlite::start(lab, rate)?),
    };
    let size = lab::call(
        "du",
        &["--summarize", "--si", &*data_of(board, NAME).to_string_lossy()],
    )?;
    tell(0, "the volume", size.split('\t').take(1).collect());
    // Only the database's creation is flushed: each backup meets the dirty pages of the transactions before it.
    nix::unistd::sync();
    let (mut column, mut begun) = (0, 0.0);
    for round in 0..=rounds {
        (column, begun) = (round.min(1), next_commit(&*database)?);
        let mut tell = |what: &str, value: String| tell(column, what, value);
        backup(board, &server, &mut tell)?;
        tell_commits(&*database, begun, &mut tell)?;
    }

    let (path, target) = (format!("volumes/{NAME}"), lab.name().dir().join("restored"));
    let options = [
        format!("--path=/{path}"),
        format!("--target={}", target.display()),
    ];
    repository.restic(&["restore", "latest", &options[0], &options[1]])?;
    database.switch_to(&target.join(path).join("_data"))?;
    ensure!(
        last_commit(&*database)? >= begun,
        "the restored database lacks commits from before its backup"
    );
    database.verify()?;
    tell(column, "the last backup, restored by restic", "intact".to_owned());
    repository.check()?;
    tell(column, "restic check --read-data", "passed".to_owned());
    Ok(())
}

fn backup(board: &Board, server: &Server, tell: &mut impl FnMut(&str, String)) -> Result<()> {
    let mut freezer = Freezer::of(board, NAME)?;
    server.line.take_traffic();
    let work = || {
        bramble(board, &["backup", NAME])
            .ok()
            .map(|notes| println!("{notes}"))
    };
    let usage = Usage::sampled(board, work, |jobs| freezer.sample(jobs))?;
    let (pauses, traffic) = (freezer.pauses(), server.line.take_traffic());
    let megabytes = |bytes: f64| format!("{:.1} MB", bytes / 1e6);
    tell("the whole backup", format!("{:.1} s", usage.seconds));
    tell("traffic", megabytes(traffic.bytes as f64));
    tell("the job's peak memory", format!("{:.0} MB", usage.memory()));
    tell("pauses", pauses.len().to_string());
    for pause in pauses {
        tell("frozen for", format!("{:.2} s", pause.seconds));
        tell("meanwhile the job read", megabytes(pause.read));
        tell("meanwhile the job wrote", megabytes(pause.written));
        tell(
            "meanwhile the job used",
            format!("{:.2} CPU-s", pause.cpu_seconds),
        );
    }
    Ok(())
}

/// Reports how the database has fared since its commit at the time `begun`.
fn tell_commits(database: &dyn Database, begun: f64, tell: &mut impl FnMut(&str, String)) -> Result<()> {
    next_commit(database)?;
    let gaps = format!(
        "SELECT seconds - lag(seconds) OVER (ORDER BY seconds) AS gap FROM commits WHERE seconds >= {begun}"
    );
    let longest = number(database, &format!("SELECT max(gap) FROM ({gaps}) AS gaps"))?;
    let rate = number(database, &format!("SELECT 1 / avg(gap) FROM ({gaps}) AS gaps"))?;
    tell("the longest gap between transactions", format!("{longest:.2} s"));
    tell("transactions a second", format!("{rate:.0}"));
    Ok(())
}

/// Waits for a new commit, which proves that the writer runs, and returns its time.
fn next_commit(database: &dyn Database) -> Result<f64> {
    let before = last_commit(database)?;
    lab::wait_for("the database's next commit", TIMEOUT, || {
        let last = last_commit(database)?;
        Ok((last > before).then_some(last))
    })
}

fn last_commit(database: &dyn Database) -> Result<f64> {
    number(database, "SELECT coalesce(max(seconds), 0) FROM commits")
}

fn number(database: &dyn Database, query: &str) -> Result<f64> {
    let answer = database.query(query)?;
    answer
        .parse::<f64>()
        .with_context(|| format!("`{query}` returned {answer:?}, which is not a number"))
}
