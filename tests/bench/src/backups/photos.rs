//! What an owner waits for with a volume: its first backup, the next one, a restore and a move. restic does the same on the same disk.

use anyhow::Result;
use lab::ask::docker;
use lab::{Lab, Repository};
use std::fs;

use super::files::{create_volume, fill};
use super::restic::Restic;
use super::usage::{Usage, sync_seconds};

pub const COLUMNS: [&str; 4] = ["Bramble", "restic", "restic, then sync", "Bramble's job"];
/// The name of each kind of volume, the number of its files, and the bytes of each.
const VOLUMES: [(&str, usize, usize); 2] = [
    ("1 GB of photos", 250, 4_000_000),
    ("20,000 files of 5 kB", 20_000, 5_000),
];

pub fn all(lab: &Lab, rounds: usize, mut tell: impl FnMut(usize, &str, String)) -> Result<()> {
    let (board, target) = (lab.board(1), lab.name().dir().join("restored"));
    Repository::init(lab, board)?;
    let restic = Restic::init(lab, lab.name().dir().join("restic").display().to_string())?;
    for (kind, files, size) in VOLUMES {
        for round in 0..rounds {
            let name = format!("files-{files}-{round}");
            let data = create_volume(board, &name)?;
            fill(&data, files, size)?;
            let mut compare = |work: &str, ours: Usage, theirs: Usage| {
                let row = format!("{kind}: {work}");
                tell(0, &row, seconds(ours.seconds));
                tell(1, &row, seconds(theirs.seconds));
                tell(2, &row, seconds(theirs.seconds + sync_seconds()));
                tell(3, &row, format!("{:.0} MB", ours.memory()));
            };
            for work in ["first backup", "second backup"] {
                let ours = Usage::of_command(board, &format!("backup {name}"))?;
                compare(work, ours, Usage::of(board, || restic.backup(&data))?);
            }
            let ours = Usage::of_command(board, &format!("restore --volume {name} --as {name}-back"))?;
            compare("restore", ours, Usage::of(board, || restic.restore(&target))?);
            let moved = Usage::of_command(board, &format!("volume move {name} {}", lab.board(2).name()))?;
            tell(0, &format!("{kind}: move"), seconds(moved.seconds));
            fs::remove_dir_all(&target)?;
            docker(board, &format!("volume rm {name}-back"))?;
        }
    }
    Ok(())
}

fn seconds(seconds: f64) -> String {
    format!("{seconds:.2} s")
}
