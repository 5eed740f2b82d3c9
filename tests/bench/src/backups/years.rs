//! A night's backup after three years of nights, on a server that has deleted old backups and on an append-only server, beside restic.

use anyhow::{Context as _, Result};
use jiff::{SignedDuration, Timestamp};
use lab::{Board, Lab, Repository};
use model::SnapshotTag;
use std::fs;
use std::path::PathBuf;

use super::files::{create_volume, data_of};
use super::history::History;
use super::library::{BRAMBLE, Bench, RESTIC, night};
use super::restic::Restic;
use super::server::Server;
use crate::Tell;
use crate::measure::noise;

const NIGHTS: i64 = 3 * 365;
/// Each night has another folder of photos, which stay.
const PHOTOS: usize = 5;
/// These volumes have one file, which is new each night, as is the cluster's state.
const DATABASES: [&str; 2] = ["mail", "notes"];
const FILE_SIZE: usize = 20_000;

pub fn all(lab: &Lab, rounds: usize, tell: Tell<'_>) -> Result<()> {
    let board = lab.board(1);
    let mut volumes = Vec::new();
    for name in DATABASES.into_iter().chain(["photos"]) {
        volumes.push(create_volume(board, name)?);
    }

    for (kind, is_append_only) in [("append-only", true), ("pruned", false)] {
        let server = Server::start(lab, is_append_only)?;
        let repository = server.init(board, kind)?;
        write_history(board, &repository)?;
        if !is_append_only {
            Restic::prune_on_disk(lab, &repository)?;
        }
        let restic = Restic::on_copy_of(lab, &server, &repository)?;

        let mut bench = Bench {
            lab,
            server,
            tell: &mut *tell,
        };
        // The first night fills the caches.
        for round in 0..=rounds {
            let row = format!(
                "{kind}, {}",
                if round == 0 { "the first night" } else { "a night" }
            );
            live_a_day(board, &format!("{kind}-{round}"))?;
            bench.measure(BRAMBLE, &row, || night(board))?;
            bench.measure(RESTIC, &row, || {
                restic.night_of_years(&[&volumes], is_append_only)
            })?;
        }

        // Bramble saves each volume at a moment of its own. restic's first run of a path has no parent.
        let each: Vec<&[PathBuf]> = volumes.chunks(1).collect();
        restic.night_of_years(&each, is_append_only)?;
        live_a_day(board, &format!("{kind}-last"))?;
        let row = format!("{kind}, a night with a run for each volume");
        bench.measure(RESTIC, &row, || restic.night_of_years(&each, is_append_only))?;

        repository.check()?;
        (bench.tell)(
            BRAMBLE,
            &format!("{kind}: restic check --read-data"),
            "passed".to_owned(),
        );
    }
    Ok(())
}

/// Writes the photos of a day into their volume. Returns their names and contents.
fn take_photos(board: &Board, day: &str) -> Result<Vec<(String, Vec<u8>)>> {
    let folder: PathBuf = data_of(board, "photos").join(day);
    fs::create_dir_all(&folder)?;

    let photos: Vec<_> = (0..PHOTOS)
        .map(|number| (format!("{number}.jpg"), noise(FILE_SIZE)))
        .collect();
    for (name, content) in &photos {
        fs::write(folder.join(name), content)?;
    }
    Ok(photos)
}

fn live_a_day(board: &Board, day: &str) -> Result<()> {
    for name in DATABASES {
        fs::write(data_of(board, name).join("db"), noise(FILE_SIZE))?;
    }
    take_photos(board, day).map(drop)
}

/// Each night has a job for the volumes, and a job for the cluster.
fn write_history(board: &Board, repository: &Repository) -> Result<()> {
    let swarm = board.api("GET", "/swarm", None)?.ok()?.json()?;
    let tags = [SnapshotTag::Cluster.with(swarm["ID"].as_str().context("the cluster has no ID")?)];
    let (mut history, mut days) = (History::open(repository)?, Vec::new());

    for ago in (1..=NIGHTS).rev() {
        let time = Timestamp::now() - SignedDuration::from_hours(24 * ago);
        let day = time.strftime("%F").to_string();
        let photos = take_photos(board, &day)?.into_iter();
        let photos: Vec<_> = photos
            .map(|(name, content)| history.file(&name, content))
            .collect();
        days.push(history.folder(&day, &photos));

        let data = history.folder("_data", &days);
        history.snapshot("/volumes/photos", vec![data], time, &tags)?;
        for name in DATABASES {
            let file = history.file("db", noise(FILE_SIZE));
            let data = history.folder("_data", &[file]);
            history.snapshot(&format!("/volumes/{name}"), vec![data], time, &tags)?;
        }
        history.end_job()?;

        let state = history.file("state", noise(FILE_SIZE));
        history.snapshot("/cluster", vec![state], time, &tags)?;
        history.end_job()?;
    }

    Ok(())
}
