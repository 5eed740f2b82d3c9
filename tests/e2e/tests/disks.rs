//! Cards that are full, slow or read-only: the board reports it, the others go on, and it comes back by itself.

use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, insist, leader, settled, until};
use lab::{Board, Lab};
use std::fs;
use std::io::Read as _;

/// The size of the boards' cards: enough for the lab's images many times over.
pub const MEGABYTES: u64 = 600;
const WEB: &str = "service create -d --name web --replicas 3 --stop-grace-period 1s busybox sleep 1000";

/// Waits until a board says of itself that `what` is wrong; nothing is wrong with it if that is empty.
fn says(lab: &Lab, board: &Board, what: &str) -> Result<()> {
    lab.wait_for(&format!("{} to say {what:?}", board.name()), TIMEOUT, || {
        let report = board.api("GET", "/bramble/board", None)?.ok()?.json()?;
        let said = report["Problems"].to_string();
        let fits = match what {
            "" => said == "null" || said == "[]",
            what => said.contains(what),
        };
        ensure!(fits, "{said}");
        Ok(Some(()))
    })
}

/// Waits until a board refuses to answer for the cluster, and says why.
fn refuses(lab: &Lab, board: &Board, why: &str) -> Result<()> {
    lab.wait_for(&format!("{} to refuse: {why}", board.name()), TIMEOUT, || {
        let said = board.docker(&["node", "ls"]).fails()?;
        ensure!(said.contains(why), "{said}");
        Ok(Some(()))
    })
}

fn create(lab: &Lab, ask: &Board, name: &str, file: &str) -> Result<()> {
    insist(lab, ask, &["config", "create", name, file]).map(drop)
}

/// The state of a manager, as the others see it.
fn is(lab: &Lab, ask: &Board, board: &Board, reachability: &str) -> Result<()> {
    let inspect = format!(
        "node inspect --format {{{{.ManagerStatus.Reachability}}}} {}",
        board.name()
    );
    until(lab, ask, &inspect, |said| said.trim() == reachability).map(drop)
}

pub fn a_board_whose_card_fails_comes_back_by_itself(lab: &Lab) -> Result<()> {
    const SMALL: &str = "/etc/hostname";
    let first = leader(lab, lab.board(1))?;
    let (ill, asked) = (lab.board(first), lab.board(first % 3 + 1));
    docker(asked, WEB)?;
    settled(lab, asked, "web", 3)?;

    // The leader's is full to the last byte, and the reserve for its store is used up.
    fs::create_dir_all(asked.hardware())?;
    let large = asked.hardware().join("large");
    // Random, as the store compresses its log.
    let mut random = fs::File::open("/dev/urandom")?.take(400_000);
    std::io::copy(&mut random, &mut fs::File::create(&large)?)?;
    let large = large.display().to_string();
    let reserve = ill.state_dir().join("raft/reserve").display().to_string();
    ill.sh(&["rm", &reserve]).ok()?;
    ill.fill_card()?;
    for number in 0..8 {
        create(lab, asked, &format!("large-{number}"), &large)?;
    }
    is(lab, asked, ill, "unreachable")?;
    says(lab, ill, "full")?;
    refuses(lab, ill, "the data partition is full")?;
    until(lab, asked, "node ls", |said| said.contains("(full)"))?;
    settled(lab, asked, "web", 3)?;
    ill.free_card()?;
    is(lab, asked, ill, "reachable")?;
    says(lab, ill, "")?;

    // All of them are full: managers can still write what helps.
    lab.boards().iter().try_for_each(Board::fill_card)?;
    until(lab, asked, "node ls", |said| said.matches("(full)").count() == 3)?;
    create(lab, asked, "while-all-are-full", SMALL)?;
    docker(asked, "service rm web")?;
    lab.boards().iter().try_for_each(Board::free_card)?;
    lab.boards().iter().try_for_each(|board| says(lab, board, ""))?;
    docker(asked, WEB)?;
    settled(lab, asked, "web", 3)?;

    // The leader's takes its time.
    let slow = lab.board(leader(lab, asked)?);
    std::thread::scope(|scope| {
        let stalls = scope.spawn(|| slow.stall_card(5));
        create(lab, asked, "while-one-is-slow", SMALL)?;
        stalls.join().unwrap_or_else(|_| Ok(()))
    })?;
    lab.ready()?;

    // Read-only: the board says to restart it, which helps.
    ill.break_card()?;
    create(lab, asked, "while-one-is-read-only", SMALL)?;
    says(lab, ill, "read-only")?;
    refuses(lab, ill, "read-only")?;
    ill.power_off()?;
    ill.start()?;
    lab.ready()?;
    let configs = docker(ill, "config ls --format {{.Name}}")?;
    for name in [
        "large-7",
        "while-all-are-full",
        "while-one-is-slow",
        "while-one-is-read-only",
    ] {
        contains(&configs, name)?;
    }
    Ok(())
}
