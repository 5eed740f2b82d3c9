//! An app keeps its files on the server, whichever board it runs on.

use super::home::{Home, init_backups, set_availability, step, with_input};
use super::writer::Writer;
use anyhow::Result;
use bramble_e2e::{bramble, notice_soon};

#[test]
#[ignore = "needs boards that are machines: tests/vm/run shares"]
fn on_machines_a_writer_outlives_a_drain_a_lost_board_and_the_servers_restart() -> Result<()> {
    let home = &Home::start("nas-moving", 2)?;
    let (manager, worker) = home.manager_and_worker();
    home.add_shares()?;
    set_availability(manager, worker, "pause")?;
    let mut writer = Writer::deploy(home, manager)?;

    step("a drain", || {
        set_availability(manager, worker, "active")?;
        set_availability(manager, manager, "drain")?;
        writer.starts_anew()?;
        writer.runs_on(manager, worker)?;
        writer.check_lines(&[manager, worker])
    })?;

    step("the server loses power", || {
        home.nas().power_off()?;
        home.nas().start()?;
        home.wait_for_nas()?;
        writer.continues()?;
        writer.check_lines(&[worker])?;
        Writer::never_failed(manager)
    })?;

    step("a lost board", || {
        set_availability(manager, manager, "active")?;
        notice_soon(manager)?;
        worker.power_off()?;
        writer.starts_anew()?;
        writer.runs_on(manager, manager)?;
        writer.check_lines(&[manager])
    })
}

#[test]
#[ignore = "needs boards that are machines: tests/vm/run shares"]
fn on_machines_a_cluster_is_restored_from_a_share_with_its_shares() -> Result<()> {
    const PLACE: &str = "share:backups/cluster";
    const ADD: &str = "add backups nas.local:/volume1/backups";

    let home = &Home::start("nas-restore", 1)?;
    let board = home.lab.board(1);
    home.add_shares()?;
    let mut writer = Writer::deploy(home, board)?;

    // This export replaces root, as most do.
    home.share(ADD, "").ok()?;
    let key = init_backups(board, PLACE)?;
    bramble(board, &["backup"]).ok()?;
    home.on_nas("test -e backups/cluster/config")?;
    writer.continues()?;

    board.power_off()?;
    board.replace_disk()?;
    board.start()?;
    home.wait_for_boards()?;

    // The owner names only the share with the backup. The others come from there, with the password.
    home.share(ADD, "").ok()?;
    with_input(board, &format!("restore --cluster {PLACE}"), &key).ok()?;
    writer.starts_anew()?;
    writer.check_lines(&[board])
}
