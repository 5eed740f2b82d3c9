//! Backups: how long a writer is paused, with and without many unchanged files beside its own.

use anyhow::Result;
use lab::ask::{docker, words_with};
use lab::{Lab, Repository};
use std::fs;

use super::files::data_of;
use super::usage::Usage;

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
        let data = data_of(board, &name);
        for number in 0..files {
            let folder = number
                .checked_rem(folders)
                .map_or(data.clone(), |folder| data.join(folder.to_string()));
            fs::create_dir_all(&folder)?;
            fs::write(folder.join(format!("photo-{number}")), number.to_string())?;
        }
        let backup = format!("backup {name}");
        let (mut pauses, mut memory) = (Vec::new(), Usage::of_command(board, &backup)?.memory());
        for _ in 0..rounds {
            fs::File::create(data.join("times"))?;
            memory = memory.max(Usage::of_command(board, &backup)?.memory());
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

pub fn longest_gap(times: &str) -> f64 {
    let times: Vec<f64> = times.lines().filter_map(|line| line.parse().ok()).collect();
    times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max)
}
