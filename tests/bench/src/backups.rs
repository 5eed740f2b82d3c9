//! Backups: how long a writer is paused, with and without many unchanged files beside its own.

use crate::measure::{megabytes, process_name};
use anyhow::{Context as _, Result};
use lab::ask::{bramble, docker, words_with};
use lab::{Board, Lab, Repository};
use std::fs;

pub const COLUMNS: [&str; 3] = [
    "one file",
    "100,000 more in 100 folders",
    "100,000 more in its folder",
];
/// The folders and the unchanged files of each column.
const LAYOUTS: [(usize, usize); 3] = [(0, 0), (100, 100_000), (0, 100_000)];

/// Keeps its file open, and notes the time since the boot as often as it can.
const WRITER: &str = "while :; do read now rest </proc/uptime; echo $now; usleep 2000; done >>/data/times";

pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let board = lab.board(1);
    Repository::init(lab, board)?;
    for (column, (folders, files)) in LAYOUTS.into_iter().enumerate() {
        let name = format!("volume-{column}");
        board
            .docker(&words_with(
                &format!("run -d --name {name} -v {name}:/data busybox sh -c"),
                WRITER,
            ))
            .ok()?;
        let data = board.state_dir().join("volumes").join(&name).join("_data");
        for number in 0..files {
            let folder = number
                .checked_rem(folders)
                .map_or(data.clone(), |folder| data.join(folder.to_string()));
            fs::create_dir_all(&folder)?;
            fs::write(folder.join(format!("photo-{number}")), number.to_string())?;
        }
        let (mut pauses, mut memory) = (Vec::new(), with_jobs(board, &["backup", &name])?);
        for _ in 0..rounds {
            fs::File::create(data.join("times"))?;
            memory = memory.max(with_jobs(board, &["backup", &name])?);
            pauses.push(format!(
                "{:.2}",
                longest_gap(&fs::read_to_string(data.join("times"))?)
            ));
        }
        tell(column, "the writer's longest gap, in s", pauses.join(", "));
        tell(column, "the job's peak memory", format!("{memory:.0} MB"));
        docker(board, &format!("rm --force {name}"))?;
    }
    Ok(())
}

/// Runs a `bramble` command, and returns the most megabytes that one of its jobs was seen to have had.
pub fn with_jobs(board: &Board, command: &[&str]) -> Result<f64> {
    std::thread::scope(|scope| {
        let (backup, mut peak) = (scope.spawn(|| bramble(board, command).ok()), 0.0);
        while !backup.is_finished() {
            // The daemon starts its jobs as /proc/self/exe.
            let jobs = board
                .processes()
                .into_iter()
                .filter(|pid| process_name(*pid) == "exe");
            peak = jobs
                .filter_map(|pid| megabytes(pid, "VmHWM:").ok())
                .fold(peak, f64::max);
            std::thread::park_timeout(std::time::Duration::from_millis(20));
        }
        backup
            .join()
            .ok()
            .context("the command's thread panicked")?
            .map(|_| peak)
    })
}

pub fn longest_gap(times: &str) -> f64 {
    let times: Vec<f64> = times.lines().filter_map(|line| line.parse().ok()).collect();
    times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max)
}
