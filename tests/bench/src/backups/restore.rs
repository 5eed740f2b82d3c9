//! The restore of an app whose files have hardly changed: what it fetches, the room that it takes, and how long the app is stopped.

use anyhow::{Context as _, Result, ensure};
use lab::ask::{bramble, words, words_with};
use lab::{Board, Lab, Repository, Stopwatch};
use std::fs;
use std::path::Path;
use std::time::Duration;

use super::files::{data_of, fill};
use super::writer::longest_gap;
use crate::TIMEOUT;

pub const COLUMNS: [&str; 1] = ["2 GB with 20 MB changed"];
const FILES: usize = 500;
const CHANGED: usize = 5;
const FILE_SIZE: usize = 4_000_000;

/// Notes the time since the boot, outside of its volume.
const HEARTBEAT: &str =
    "while :; do read now rest </proc/uptime; echo $now; usleep 10000; done >>/seen/times";

pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let (board, seen) = (lab.board(1), lab.name().dir().join("seen"));
    Repository::init(lab, board)?;
    fs::create_dir(&seen)?;
    let create = format!(
        "service create -d --name album --stop-signal KILL --mount type=volume,source=photos,target=/data \
         --mount type=bind,source={},target=/seen busybox sh -c",
        seen.display()
    );
    board.docker(&words_with(&create, HEARTBEAT)).ok()?;
    let (times, data) = (seen.join("times"), data_of(board, "photos"));
    wait_for_heartbeat(lab, &times)?;
    fill(&data, FILES, FILE_SIZE)?;
    bramble(board, &words("backup album")).ok()?;
    let saved = fs::read(data.join("0/0.jpg"))?;
    for _ in 0..rounds {
        fill(&data, CHANGED, FILE_SIZE)?;
        nix::unistd::sync();
        fs::File::create(&times)?;
        wait_for_heartbeat(lab, &times)?;
        let since = Stopwatch::now();
        let (notes, room) = restore(board)?;
        tell(0, "the whole restore", format!("{:.1} s", since.seconds()));
        wait_for_heartbeat(lab, &times)?;
        ensure!(
            fs::read(data.join("0/0.jpg"))? == saved,
            "a changed file did not come back"
        );
        let note = notes
            .lines()
            .find_map(|line| line.split_once("photos: ")?.1.split_once(" fetched"));
        let (fetched, _) = note.with_context(|| format!("no note says what was fetched: {notes}"))?;
        tell(0, "fetched", fetched.to_owned());
        tell(0, "peak extra room", format!("{} MB", room / 1_000_000));
        let stopped = longest_gap(&fs::read_to_string(&times)?);
        tell(0, "the app was stopped for", format!("{stopped:.2} s"));
    }
    Ok(())
}

fn wait_for_heartbeat(lab: &Lab, times: &Path) -> Result<()> {
    let length = || fs::metadata(times).map_or(0, |file| file.len());
    let before = length();
    lab.wait_for("the app's heartbeat", TIMEOUT, || {
        Ok((length() > before).then_some(()))
    })
}

/// Restores the app. Returns the command's output, and the most bytes by which the board's free space has shrunk.
fn restore(board: &Board) -> Result<(String, u64)> {
    let state = board.state_dir();
    let free = || -> Result<u64> {
        let stat = nix::sys::statvfs::statvfs(&*state)?;
        Ok(stat.blocks_available() * stat.fragment_size())
    };
    let before = free()?;
    std::thread::scope(|scope| {
        let command = scope.spawn(|| bramble(board, &words("restore --app album --yes")).ok());
        let mut least = before;
        while !command.is_finished() {
            least = least.min(free()?);
            std::thread::park_timeout(Duration::from_millis(20));
        }
        let notes = command.join().ok().context("the command's thread panicked")??;
        Ok((notes, before - least))
    })
}
