//! What an owner waits for with a volume: its first backup, the next one, a restore and a move. restic does the same on the same disk.

use anyhow::Result;
use lab::ask::{docker, words};
use lab::{Lab, Repository, Stopwatch};
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::backups::with_jobs;
use crate::measure::noise;

pub const COLUMNS: [&str; 4] = ["Bramble", "restic", "restic, then sync", "Bramble's job"];
const RESTIC: &str = "restic=0.18";
/// The name of each kind of volume, the number of its files, and the bytes of each.
const VOLUMES: [(&str, usize, usize); 2] = [
    ("1 GB of photos", 250, 4_000_000),
    ("20,000 files of 5 kB", 20_000, 5_000),
];

pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let (board, program) = (lab.board(1), lab::packages::conda(RESTIC)?.join("bin/restic"));
    Repository::init(lab, board)?;
    let own = lab.name().dir().join("restic");
    fs::create_dir(&own)?;
    let restic = |arguments: &[&str]| {
        let mut command = Command::new(&program);
        command
            .args(["--quiet", "--repo=repository", "--cache-dir=cache"])
            .args(arguments);
        lab::run(command.current_dir(&own).env("RESTIC_PASSWORD", "bench")).ok()
    };
    restic(&["init"])?;
    for (kind, files, size) in VOLUMES {
        for round in 0..rounds {
            let name = format!("files-{files}-{round}");
            docker(board, &format!("volume create {name}"))?;
            let data = board.state_dir().join("volumes").join(&name).join("_data");
            fill(&data, files, size)?;
            let (save, restore) = (
                format!("backup {name}"),
                format!("restore --volume {name} --as {name}-back"),
            );
            let data = data.to_string_lossy();
            for (work, ours, theirs) in [
                ("first backup", &save, &["backup", &data][..]),
                ("second backup", &save, &["backup", &data]),
                ("restore", &restore, &["restore", "latest", "--target=back"]),
                (
                    "move",
                    &format!("volume move {name} {}", lab.board(2).name()),
                    &[],
                ),
            ] {
                let row = format!("{kind}: {work}");
                let (since, memory) = timed(|| with_jobs(board, &words(ours)))?;
                tell(0, &row, seconds(since));
                if !theirs.is_empty() {
                    tell(3, &row, format!("{memory:.0} MB"));
                    let (since, _) = timed(|| restic(theirs))?;
                    tell(1, &row, seconds(since));
                    nix::unistd::sync();
                    tell(2, &row, seconds(since));
                }
            }
            fs::remove_dir_all(own.join("back"))?;
            docker(board, &format!("volume rm {name}-back"))?;
        }
    }
    Ok(())
}

/// Writes files that don't shrink, a hundred in each folder.
pub fn fill(data: &Path, files: usize, size: usize) -> Result<()> {
    for number in 0..files {
        let folder = data.join((number / 100).to_string());
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(format!("{number}.jpg")), noise(size))?;
    }
    Ok(())
}

/// Does some work, which begins with an idle disk. Returns its beginning and its result.
fn timed<T>(work: impl FnOnce() -> Result<T>) -> Result<(Stopwatch, T)> {
    nix::unistd::sync();
    Ok((Stopwatch::now(), work()?))
}

fn seconds(since: Stopwatch) -> String {
    format!("{:.2} s", since.seconds())
}
