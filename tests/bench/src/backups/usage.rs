//! The time and memory that Bramble's jobs or restic use on a board, sampled from outside.

use anyhow::{Context as _, Result};
use lab::ask::{bramble, words};
use lab::{Board, Stopwatch};
use std::collections::BTreeMap;
use std::thread;
use std::time::Duration;

use crate::measure::{megabytes, process_name};

const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);
/// Listing a board's processes costs much more than a sample.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);
/// The daemon starts its jobs as /proc/self/exe.
const JOB_NAMES: [&str; 2] = ["exe", "restic"];

pub struct Usage {
    pub seconds: f64,
    /// Of the whole board.
    pub cpu_seconds: f64,
    /// The peak resident megabytes of each job, by its process ID.
    peaks: BTreeMap<i32, f64>,
}

impl Usage {
    /// Measures a `bramble` command.
    pub fn of_command(board: &Board, line: &str) -> Result<Self> {
        Self::of(board, || bramble(board, &words(line)).ok().map(drop))
    }

    /// Measures work, which begins with an idle disk.
    pub fn of(board: &Board, work: impl FnOnce() -> Result<()> + Send) -> Result<Self> {
        nix::unistd::sync();
        Self::sampled(board, work, |_| Ok(()))
    }

    /// Measures work, and calls `sample` with the jobs' process IDs all the while.
    pub fn sampled(
        board: &Board,
        work: impl FnOnce() -> Result<()> + Send,
        mut sample: impl FnMut(&[i32]) -> Result<()>,
    ) -> Result<Self> {
        let (cpu_before, since) = (board.cpu_seconds()?, Stopwatch::now());
        thread::scope(|scope| {
            let worker = scope.spawn(move || work().map(|()| since.seconds()));
            let (mut jobs, mut searched, mut peaks) = (Vec::new(), since, BTreeMap::new());
            while !worker.is_finished() {
                if searched.elapsed() >= SEARCH_INTERVAL {
                    jobs = board.processes();
                    jobs.retain(|pid| JOB_NAMES.contains(&process_name(*pid).as_str()));
                    searched = Stopwatch::now();
                }
                for &pid in &jobs {
                    if let Ok(peak) = megabytes(pid, "VmHWM:") {
                        peaks.insert(pid, peak);
                    }
                }
                sample(&jobs)?;
                thread::park_timeout(SAMPLE_INTERVAL);
            }
            Ok(Self {
                seconds: worker.join().ok().context("the work's thread panicked")??,
                cpu_seconds: board.cpu_seconds()? - cpu_before,
                peaks,
            })
        })
    }

    /// The peak of the largest job, in megabytes.
    pub fn memory(&self) -> f64 {
        self.peaks.values().copied().fold(0.0, f64::max)
    }

    /// The peaks of all jobs in the order of their starts, as a table's cell.
    pub fn memory_of_each(&self) -> String {
        let peaks: Vec<String> = self.peaks.values().map(|peak| format!("{peak:.0} MB")).collect();
        peaks.join(", ")
    }
}

/// The seconds that a `sync` takes now. Bramble syncs the files that it restores, and restic does not.
pub fn sync_seconds() -> f64 {
    let since = Stopwatch::now();
    nix::unistd::sync();
    since.seconds()
}
