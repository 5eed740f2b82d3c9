//! Raft snapshots between managers of two releases.

use std::{collections::BTreeSet, ffi::OsString, fs, path::Path};

use anyhow::{Result, bail};
use lab::{
    Board, Lab, Options,
    ask::{TIMEOUT, docker, insist, script, words},
};

use super::{BOARDS, update};

/// Configs that stay, so that the snapshot has several pieces.
const KEPT_CONFIGS: usize = 3;
/// Many times what a log may have before it is cut short.
const MOST_CONFIGS: usize = 100;

/// Has a manager of each release catch up by a snapshot from a leader of the other. The lab has no services, which would move meanwhile.
pub fn cross_releases(old: &Path) -> Result<()> {
    let options = Options {
        daemon: old.to_owned(),
        ..Options::new(BOARDS)
    };
    let lab = &Lab::owned("upgrade-snapshots", options)?;
    lab.start_all()?;
    lab.ready()?;

    // Both managers that stay have the release that is to send. Only today's daemon logs a transfer.
    update(lab, 2)?;
    catches_up(lab, 2, [1, 3])?;
    has_logged(lab, &[2], "received the leader's snapshot")?;

    update(lab, 3)?;
    catches_up(lab, 1, [2, 3])?;
    has_logged(lab, &[2, 3], "sent a snapshot to a manager that lagged")
}

fn has_logged(lab: &Lab, boards: &[usize], line: &str) -> Result<()> {
    lab.wait_for(&format!("the log line '{line}'"), TIMEOUT, || {
        for &number in boards {
            if fs::read_to_string(lab.board(number).log())?.contains(line) {
                return Ok(Some(()));
            }
        }
        Ok(None)
    })
}

fn catches_up(lab: &Lab, lagging: usize, others: [usize; 2]) -> Result<()> {
    let (lagging, [sender, third]) = (lab.board(lagging), others.map(|number| lab.board(number)));
    lagging.stop()?;
    let prefix = format!("missed-by-{}", lagging.name());
    let commit = |label: &str| {
        insist(
            lab,
            sender,
            &words(&format!("node update --label-add {prefix}={label} board-1")),
        )
    };
    commit("stopped")?;
    fill_log(sender, &prefix)?;

    // Without the third manager, a commit needs the snapshot's receiver.
    third.stop()?;
    lagging.start()?;
    commit("started")?;
    third.start()?;
    lab.ready()
}

/// Writes large configs until the manager has replaced its log by a snapshot.
fn fill_log(manager: &Board, prefix: &str) -> Result<()> {
    let before = snapshot_files(manager)?;
    for number in 0..MOST_CONFIGS {
        let name = format!("{prefix}-{number}");
        script(
            manager,
            &format!("head -c 900000 /dev/urandom | docker config create {name} -"),
        )?;
        if number >= KEPT_CONFIGS {
            docker(manager, &format!("config rm {name}"))?;
        }
        if snapshot_files(manager)? != before {
            return Ok(());
        }
    }
    bail!("{} has taken no snapshot", manager.name())
}

fn snapshot_files(board: &Board) -> Result<BTreeSet<OsString>> {
    let mut names = BTreeSet::new();
    for entry in fs::read_dir(board.state_dir().join("raft"))? {
        names.insert(entry?.file_name());
    }
    names.retain(|name| name.to_string_lossy().starts_with("snapshot-"));
    Ok(names)
}
