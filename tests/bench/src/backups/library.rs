//! A library with a folder for each file, and many small files, on a distant server: time, requests and memory beside restic's.

use anyhow::{Result, ensure};
use lab::ask::{bramble, words};
use lab::{Board, Lab};
use model::OperationId;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use super::files::{create_volume, data_of, fill, scatter};
use super::restic::Restic;
use super::server::Server;
use super::usage::{Usage, sync_seconds};
use crate::Tell;
use crate::measure::cost;

pub const COLUMNS: [&str; 3] = ["Bramble", "restic", "ratio"];
pub(super) const BRAMBLE: usize = 0;
pub(super) const RESTIC: usize = 1;
const RATIO: usize = 2;

const LIBRARY_FILES: usize = 30_000;
const LIBRARY_FILE_SIZE: usize = 1_000;
const SMALL_FILES: usize = 20_000;
const SMALL_FILE_SIZE: usize = 5_000;
const OPERATION_TIMEOUT: Duration = Duration::from_secs(3600);

pub fn beside_restic(lab: &Lab, rounds: usize, tell: Tell<'_>) -> Result<()> {
    let mut bench = Bench::start(lab, tell)?;
    bench.library(rounds)?;
    (0..rounds).try_for_each(|round| bench.small_files(round))
}

/// Bramble alone, with ten times the files.
pub fn tenfold(lab: &Lab, tell: Tell<'_>) -> Result<()> {
    let (mut bench, board) = (Bench::start(lab, tell)?, lab.board(1));
    bench.server.init(board, "library")?;
    let data = create_volume(board, "library")?;
    scatter(&data, 10 * LIBRARY_FILES, LIBRARY_FILE_SIZE)?;
    bench.command("first backup", "backup library")?;
    bench.measure(BRAMBLE, "whole night", || night(board))?;
    bench.command("restore", "restore --volume library --as restored")?;
    check_equal(&data, &data_of(board, "restored"))
}

pub(super) struct Bench<'a, 'tell> {
    pub lab: &'a Lab,
    pub server: Server,
    pub tell: Tell<'tell>,
}

impl<'a, 'tell> Bench<'a, 'tell> {
    fn start(lab: &'a Lab, tell: Tell<'tell>) -> Result<Self> {
        let server = Server::start(lab, false)?;
        Ok(Self { lab, server, tell })
    }

    fn library(&mut self, rounds: usize) -> Result<()> {
        let (lab, board) = (self.lab, self.lab.board(1));
        let repository = self.server.init(board, "library")?;
        let restic = Restic::init(lab, self.server.location("restic-library"))?;
        let data = create_volume(board, "library")?;
        scatter(&data, LIBRARY_FILES, LIBRARY_FILE_SIZE)?;
        let ours = self.command("first backup", "backup library")?;
        self.compare("first backup", ours, || restic.backup(&data))?;
        for _ in 0..rounds {
            let ours = self.measure(BRAMBLE, "whole night", || night(board))?;
            self.compare("whole night", ours, || restic.night(&data))?;
            let spec = json!({ "Volumes": ["library"] });
            let ours = self.measure(BRAMBLE, "backup alone", || run_backup(board, &spec))?;
            self.compare("backup alone", ours, || restic.backup(&data))?;
        }
        // Restores come last, as a night would save their volumes. Nothing is removed: ext4 is slow to reuse fresh inodes.
        for round in 0..rounds {
            let name = format!("restored-{round}");
            let ours = self.command("restore", &format!("restore --volume library --as {name}"))?;
            let target = lab.name().dir().join(&name);
            let synced = self.compare("restore", ours, || restic.restore(&target))? + sync_seconds();
            (self.tell)(RESTIC, "restore, then sync", format!("{synced:.2} s"));
            (self.tell)(RATIO, "restore, then sync", format!("{:.2}", ours / synced));
            check_equal(&data, &data_of(board, &name))?;
        }
        repository.check()?;
        (self.tell)(BRAMBLE, "restic check --read-data", "passed".to_owned());
        Ok(())
    }

    fn small_files(&mut self, round: usize) -> Result<()> {
        let (board, name) = (self.lab.board(1), format!("small-{round}"));
        let repository = self.server.init(board, &name)?;
        let restic = Restic::init(self.lab, self.server.location(&format!("restic-{name}")))?;
        let data = create_volume(board, &name)?;
        fill(&data, SMALL_FILES, SMALL_FILE_SIZE)?;
        let row = "first backup of small files";
        let ours = self.command(row, &format!("backup {name}"))?;
        self.compare(row, ours, || restic.backup(&data))?;
        repository.check()
    }

    /// Measures a `bramble` command, and returns its seconds.
    fn command(&mut self, row: &str, line: &str) -> Result<f64> {
        let board = self.lab.board(1);
        self.measure(BRAMBLE, row, || bramble(board, &words(line)).ok().map(drop))
    }

    /// Measures restic at work that took Bramble `ours` seconds, and returns restic's seconds.
    fn compare(&mut self, row: &str, ours: f64, work: impl FnOnce() -> Result<()> + Send) -> Result<f64> {
        let theirs = self.measure(RESTIC, row, work)?;
        (self.tell)(RATIO, row, format!("{:.2}", ours / theirs));
        Ok(theirs)
    }

    pub fn measure(
        &mut self,
        column: usize,
        row: &str,
        work: impl FnOnce() -> Result<()> + Send,
    ) -> Result<f64> {
        self.server.line.take_traffic();
        let usage = Usage::of(self.lab.board(1), work)?;
        let traffic = self.server.line.take_traffic();
        let traffic = format!(
            "{} requests, {:.1} MB",
            traffic.requests,
            traffic.bytes as f64 / 1e6
        );
        (self.tell)(column, row, cost(usage.seconds, usage.cpu_seconds));
        (self.tell)(column, &format!("{row}: traffic"), traffic);
        (self.tell)(
            column,
            &format!("{row}: memory of each job"),
            usage.memory_of_each(),
        );
        Ok(usage.seconds)
    }
}

/// Runs the schedule's operation: a check, backups of all volumes and of the cluster, and a prune.
pub(super) fn night(board: &Board) -> Result<()> {
    run_backup(board, &json!({ "Nightly": true }))
}

/// Runs a backup as the schedule does, without the command line.
fn run_backup(board: &Board, spec: &Value) -> Result<()> {
    let path = format!("/bramble/operations/{}", OperationId::generate(&mut rand::rng()));
    let body = json!({ "Backup": spec }).to_string();
    board.api("PUT", &path, Some(&body))?.ok()?;
    let status = lab::wait_for("the backup's end", OPERATION_TIMEOUT, || {
        let status = board.api("GET", &path, None)?.ok()?.json()?["Status"].take();
        let has_ended = matches!(
            status["State"].as_str(),
            Some("done" | "incomplete" | "failed" | "cancelled")
        );
        Ok(has_ended.then_some(status))
    })?;
    ensure!(status["State"] == "done", "the backup did not succeed: {status}");
    Ok(())
}

fn check_equal(saved: &Path, restored: &Path) -> Result<()> {
    let mut diff = Command::new("diff");
    diff.args(["--recursive", "--brief"]).args([saved, restored]);
    lab::run(&mut diff).ok().map(drop)
}
