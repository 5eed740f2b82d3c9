//! The time from a board's loss of power until its tasks run on the other boards.

use anyhow::{Context, Result};
use lab::ask::{docker, leader, running, settled};
use lab::{Lab, Stopwatch};
use std::time::Duration;

use crate::system::{self, System};
use crate::{TIMEOUT, measure};

const BOARDS: usize = 3;
/// The time that the cluster rests before a board is lost.
const REST: Duration = Duration::from_secs(3);

/// Measures the loss of a follower and of the leader, on new boards with one task each.
pub fn all(system: System, rounds: usize, mut tell: impl FnMut(&str, String)) -> Result<()> {
    let lab = system.up(BOARDS)?;
    for (what, after_leader) in [
        ("a board loses power, until its tasks run elsewhere", 1),
        ("the same if it is the leader", 0),
    ] {
        for _ in 0..rounds {
            let lost = (leader(&lab, lab.board(1))? - 1 + after_leader) % BOARDS + 1;
            tell(what, format!("{:.2} s", lose(&lab, lost)?));
        }
    }
    lab.down()
}

/// Gives the seconds, and leaves the cluster whole.
fn lose(lab: &Lab, number: usize) -> Result<f64> {
    let (lost, other) = (lab.board(number), lab.board(number % BOARDS + 1));
    let create = "service create -d --name lost --stop-grace-period 0s";
    docker(
        other,
        &format!("{create} --replicas {BOARDS} nginx:1.10 sleep 100000"),
    )?;
    let node = docker(lost, "info --format {{.Swarm.NodeID}}")?;
    let tasks = settled(lab, other, "lost", BOARDS)?;
    let task = tasks.iter().find(|task| task["NodeID"] == node.trim());
    task.context("the board has no task")?;
    measure::rest(lab, REST)?;

    let since = Stopwatch::now();
    lost.power_off()?;
    lab.wait_for("its tasks elsewhere", TIMEOUT, || {
        let tasks = running(other, "lost")?;
        let elsewhere = tasks.iter().filter(|task| task["NodeID"] != node.trim());
        Ok((elsewhere.count() == BOARDS).then_some(()))
    })?;
    let seconds = since.seconds();

    lost.start()?;
    system::whole(lab, BOARDS)?;
    docker(other, "service rm lost")?;
    lab.ready()?;
    Ok(seconds)
}
