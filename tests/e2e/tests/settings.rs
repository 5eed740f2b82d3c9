//! Settings of the cluster that boards need.

use crate::data_disks::command;
use anyhow::{Result, ensure};
use bramble_e2e::{TIMEOUT, contains, docker, manager_and_worker, notice_soon};
use lab::{Board, Lab};
use std::fs;

/// Leaves the time zone as `bramble setup` does at a boot.
fn set_up(board: &Board) -> Result<()> {
    let folder = board.hardware().join("run/bramble");
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder)?;
    Ok(fs::write(folder.join("timezone"), "Etc/UTC\n")?)
}

fn has_zone(lab: &Lab, board: &Board, zone: &str) -> Result<()> {
    let folder = board.hardware().join("run/bramble");
    lab.wait_for(&format!("{} to have {zone}", board.name()), TIMEOUT, || {
        ensure!(fs::read_to_string(folder.join("timezone"))?.trim() == zone);
        ensure!(fs::read_link(folder.join("localtime"))?.ends_with(zone));
        Ok(Some(()))
    })
}

#[test]
fn a_setting_reaches_every_board_and_holds_without_a_leader() -> Result<()> {
    let lab = &Lab::prepare("settings", 2)?;
    for board in lab.boards() {
        board.insert_card(crate::disks::MEGABYTES)?;
        set_up(board)?;
        board.start()?;
    }
    lab.ready()?;
    let (manager, worker) = manager_and_worker(lab);
    let (manager, worker) = (lab.board(manager), lab.board(worker));
    let set = |zone: &str| command(manager, &format!("swarm settings timezone={zone}"));

    contains(
        &set("../../etc/shadow").fails()?,
        "must be a time zone such as Europe/Berlin",
    )?;
    for (typed, zone) in [
        ("europe/berlin", "Europe/Berlin"),
        ("", "Etc/UTC"),
        ("Asia/Tokyo", "Asia/Tokyo"),
    ] {
        set(typed).ok()?;
        lab.boards()
            .iter()
            .try_for_each(|board| has_zone(lab, board, zone))?;
    }

    // A board that waits for its card to save a setting still sends heartbeats.
    notice_soon(manager)?;
    std::thread::scope(|scope| {
        let stall = scope.spawn(|| worker.stall_card(15));
        for zone in ["Europe/Oslo", "Europe/Rome"]
            .into_iter()
            .cycle()
            .take_while(|_| !stall.is_finished())
        {
            set(zone).ok()?;
            let states = docker(manager, "node ls --format {{.Status}}")?;
            ensure!(states.lines().all(|state| state == "Ready"), "{states}");
        }
        stall
            .join()
            .map_err(|_| anyhow::anyhow!("the stall has panicked"))?
    })?;
    set("America/Lima").ok()?;
    has_zone(lab, worker, "America/Lima")?;

    manager.power_off()?;
    worker.power_off()?;
    set_up(worker)?;
    worker.start()?;
    has_zone(lab, worker, "America/Lima")
}
