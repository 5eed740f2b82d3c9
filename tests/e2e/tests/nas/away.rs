//! The NAS's cable is pulled while a board has dirty pages for it.

use super::home::{Home, in_machine, init_backups, set_availability, step};
use super::writer::Writer;
use crate::backup::with_volume;
use anyhow::Result;
use bramble_e2e::{TIMEOUT, bramble, contains, docker};
use lab::Board;

#[test]
#[ignore = "needs boards that are machines: tests/vm/run shares"]
fn on_machines_an_app_waits_for_its_server_and_holds_up_no_backup_and_no_drain() -> Result<()> {
    let home = &Home::start("nas-away", 2)?;
    let (manager, worker) = home.manager_and_worker();
    home.add_shares()?;
    set_availability(manager, manager, "pause")?;
    let mut writer = Writer::deploy(home, manager)?;
    with_volume(worker, "notes", "echo one >/data/note")?;
    init_backups(manager, "/srv/backups")?;

    step("one condition, a backup, and the same program continues", || {
        home.nas().cut()?;
        contains(&home.unavailable(manager, 1)?[0].to_string(), "nas.local")?;
        contains(&docker(worker, "system df --verbose")?, "notes")?;
        contains(&bramble(manager, &["backup"]).ok()?, "notes saved")?;
        home.unavailable(manager, 1)?;

        home.nas().heal()?;
        writer.continues()?;
        home.unavailable(manager, 0).map(drop)
    })?;

    step("a drain, whose new task waits", || {
        home.nas().cut()?;
        set_availability(manager, manager, "active")?;
        set_availability(manager, worker, "drain")?;
        writer.has_left(manager, worker)?;
        // Nothing is left that would hold up the board's restart.
        in_machine(worker, "sync")?;
        home.unavailable(manager, 1)?;

        home.nas().heal()?;
        writer.starts_anew()?;
        writer.runs_on(manager, manager)?;
        home.unavailable(manager, 0)?;
        Writer::never_failed(manager)
    })?;
    writer.check_lines(&[manager, worker])
}

#[test]
#[ignore = "needs boards that are machines: tests/vm/run shares"]
fn on_machines_a_board_shuts_down_and_starts_without_its_server() -> Result<()> {
    let home = &Home::start("nas-shutdown", 1)?;
    let board = home.lab.board(1);
    home.add_shares()?;
    let mut writer = Writer::deploy(home, board)?;

    home.nas().cut()?;
    shut_down(home, board)?;

    board.start()?;
    contains(&home.unavailable(board, 1)?[0].to_string(), "nas.local")?;
    home.nas().heal()?;
    writer.starts_anew()?;
    home.unavailable(board, 0)?;
    writer.check_lines(&[board])
}

/// Does what systemd does. Once the daemon has ended, the machine syncs all file systems and switches itself off.
fn shut_down(home: &Home, board: &Board) -> Result<()> {
    let folder = board.hardware().join("usr/bin");
    let steps = [
        &format!("mkdir -p '{0}' && cd '{0}'", folder.display()),
        r"printf '#!/bin/sh\necho stopping\n' >systemctl && chmod +x systemctl",
        "kill $(pgrep --oldest --full '^/bramble daemon')",
    ];
    in_machine(board, &steps.join(" && "))?;

    let is_off = || Ok(board.daemon_pid().is_none().then_some(()));
    home.lab.wait_for("the board to be off", TIMEOUT, is_off)?;
    board.power_off()
}
